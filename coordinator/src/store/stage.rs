//! Stage files: the leaves of one batch, made durable before the log signs anything about them.
//!
//! Once a stage file has its final name, its leaves are the next ones of the log. Recovery commits them and accepts no others
//! in their place: that is why one size never gets two roots.
//!
//! Format: `docs/spec/storage.md`, section "Stage files".

use std::fs;
use std::io::{self, Write};
use std::path::PathBuf;

use quorate_proto::Digest;
use quorate_proto::format::FormatError;
use quorate_tlog::{Entry, Hash, TreeHead};

use super::files::{Disk, Paths, Point, is_scratch};
use super::formats::{STAGE, split_version};

/// The first line of version 2.
const MAGIC: &[u8; 16] = b"quorate-stage/2\n";
const HEADER_BYTES: usize = MAGIC.len() + 8 + 32 + 4;
const CHECKSUM_BYTES: usize = 32;

/// One batch of leaves and where it goes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Stage {
    /// Index of the first leaf: the size of the log before the batch.
    pub start: u64,
    /// Root of the log before the batch.
    pub root: Hash,
    /// The leaves, in order.
    leaves: Vec<Entry>,
    /// The leaves' hashes in the tree.
    hashes: Vec<Hash>,
}

/// A stage file that cannot be used. Fatal: the log cannot go on without the leaves in it.
#[derive(Debug, thiserror::Error)]
pub enum StageError {
    /// The file system failed.
    #[error("the stage directory cannot be read")]
    Io(#[source] io::Error),
    /// The file is not as it was written.
    #[error("stage file `{}` is damaged ({what}): restore it from a backup, since its results are acknowledged and stand nowhere else", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        what: &'static str,
    },
    /// A release before 0.1.0 wrote it.
    #[error("stage file `{}` has version 1: start the release that wrote it once more, and stop it with SIGTERM", .0.display())]
    TooOld(PathBuf),
    /// A later release wrote it.
    #[error("stage file `{}` cannot be used by this release", path.display())]
    Format {
        /// The file, which stays as it is.
        path: PathBuf,
        /// Both versions, and what to do.
        #[source]
        source: FormatError,
    },
}

impl Stage {
    /// The batch that follows the log of `head`.
    pub(crate) fn new(head: TreeHead, leaves: Vec<Entry>) -> Self {
        let hashes = leaves.iter().map(Entry::leaf_hash).collect();
        Self { start: head.size, root: head.root, leaves, hashes }
    }

    /// Makes the batch durable.
    pub(crate) fn write(&self, disk: &Disk, paths: &Paths) -> io::Result<()> {
        disk.put_together_durable(Point::Stage, &paths.stage().join(name_of(self.start)), |file| self.encode(file))
    }

    pub(crate) fn encode(&self, out: &mut impl Write) -> io::Result<()> {
        let mut header = Vec::with_capacity(HEADER_BYTES);
        header.extend_from_slice(MAGIC);
        header.extend_from_slice(&self.start.to_be_bytes());
        header.extend_from_slice(self.root.as_bytes());
        let count = u32::try_from(self.leaves.len()).expect("a batch holds far fewer leaves");
        header.extend_from_slice(&count.to_be_bytes());
        out.write_all(&header)?;
        for leaf in &self.leaves {
            let length = u16::try_from(leaf.as_bytes().len()).expect("an entry is at most 65,535 bytes");
            out.write_all(&length.to_be_bytes())?;
            out.write_all(leaf.as_bytes())?;
        }
        out.write_all(self.checksum(&header).as_bytes())
    }

    /// Hash of the header and of the leaves' hashes. The tree needs those anyway, so no leaf is hashed twice.
    fn checksum(&self, header: &[u8]) -> Digest {
        let hashes = self.hashes.iter().flat_map(Hash::as_bytes).copied();
        Digest::of(&header.iter().copied().chain(hashes).collect::<Vec<_>>())
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, &'static str> {
        let (body, checksum) = bytes.split_last_chunk::<CHECKSUM_BYTES>().ok_or("too short")?;
        let rest = body.strip_prefix(MAGIC).ok_or("another format")?;
        let (start, rest) = rest.split_first_chunk::<8>().ok_or("too short")?;
        let (root, rest) = rest.split_first_chunk::<32>().ok_or("too short")?;
        let (count, mut rest) = rest.split_first_chunk::<4>().ok_or("too short")?;
        let mut leaves = Vec::new();
        for _ in 0..u32::from_be_bytes(*count) {
            let (length, after) = rest.split_first_chunk::<2>().ok_or("a leaf is cut")?;
            let (leaf, after) = after.split_at_checked(usize::from(u16::from_be_bytes(*length))).ok_or("a leaf is cut")?;
            leaves.push(Entry::new(leaf.to_vec()).map_err(|_| "a leaf is too long")?);
            rest = after;
        }
        if !rest.is_empty() || leaves.is_empty() {
            return Err("no leaves, or bytes behind them");
        }
        let stage = Self::new(TreeHead { size: u64::from_be_bytes(*start), root: Hash::from_bytes(*root) }, leaves);
        if stage.checksum(&body[..HEADER_BYTES]).as_bytes() != checksum {
            return Err("the checksum does not match");
        }
        Ok(stage)
    }

    /// The leaves, in order.
    pub(crate) fn leaves(&self) -> &[Entry] {
        &self.leaves
    }

    /// The leaves' hashes in the tree.
    pub(crate) fn hashes(&self) -> &[Hash] {
        &self.hashes
    }

    /// Index behind the last leaf.
    pub(crate) fn end(&self) -> u64 {
        self.start + self.leaves.len() as u64
    }
}

/// Reads every stage file, in the order of the log.
pub(crate) fn read_all(paths: &Paths) -> Result<Vec<Stage>, StageError> {
    let mut stages = Vec::new();
    for entry in fs::read_dir(paths.stage()).map_err(StageError::Io)? {
        let path = entry.map_err(StageError::Io)?.path();
        if !is_scratch(&path) {
            stages.push(read(path)?);
        }
    }
    stages.sort_by_key(|stage| stage.start);
    Ok(stages)
}

/// Removes leftovers of interrupted writes, and files that were kept to be written over.
pub(crate) fn remove_scratch(paths: &Paths) -> io::Result<()> {
    for entry in fs::read_dir(paths.stage())? {
        let path = entry?.path();
        if is_scratch(&path) {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}

fn read(path: PathBuf) -> Result<Stage, StageError> {
    let bytes = fs::read(&path).map_err(StageError::Io)?;
    // Before anything else: what a later release wrote is not damaged, and must not be called so.
    match split_version(&STAGE, &bytes) {
        Ok((version, _)) if version < STAGE.version => return Err(StageError::TooOld(path)),
        Ok(_) => {}
        Err(source) => return Err(StageError::Format { path, source }),
    }
    match Stage::decode(&bytes) {
        Ok(stage) if path.ends_with(name_of(stage.start)) => Ok(stage),
        Ok(_) => Err(StageError::Damaged { path, what: "it holds another batch than its name says" }),
        Err(what) => Err(StageError::Damaged { path, what }),
    }
}

/// Removes the stage files of the batches with these first leaves. Some are kept under scratch names, to be written over.
pub(crate) fn retire(disk: &Disk, paths: &Paths, starts: &[u64]) -> io::Result<()> {
    let files: Vec<_> = starts.iter().map(|start| paths.stage().join(name_of(*start))).collect();
    disk.retire(&paths.stage(), &files)
}

fn name_of(start: u64) -> String {
    format!("{start:020}")
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use proptest::prelude::*;

    fn stage(leaves: Vec<Vec<u8>>) -> Stage {
        let leaves = leaves.into_iter().map(|leaf| Entry::new(leaf).unwrap()).collect();
        Stage::new(TreeHead { size: 7, root: Hash::from_bytes([3; 32]) }, leaves)
    }

    fn encoded(stage: &Stage) -> Vec<u8> {
        let mut bytes = Vec::new();
        stage.encode(&mut bytes).unwrap();
        bytes
    }

    #[test]
    fn a_stage_file_of_version_1_is_refused_with_the_way_to_upgrade() {
        let folder = tempfile::tempdir().unwrap();
        let paths = Paths::new(folder.path());
        fs::create_dir(paths.stage()).unwrap();
        fs::write(paths.stage().join(name_of(0)), b"quorate-stage/1\nleaves").unwrap();
        assert!(matches!(read_all(&paths), Err(StageError::TooOld(path)) if path.ends_with(name_of(0))));
    }

    proptest! {
        #[test]
        fn a_batch_round_trips(leaves in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..200), 1..20)) {
            let stage = stage(leaves);
            prop_assert_eq!(Stage::decode(&encoded(&stage)), Ok(stage));
        }

        #[test]
        fn a_damaged_batch_is_never_read(flip: prop::sample::Index, bit in 0_u8..8, cut: prop::sample::Index) {
            let bytes = encoded(&stage(vec![b"one".to_vec(), b"two".to_vec()]));
            let mut flipped = bytes.clone();
            flipped[flip.index(bytes.len())] ^= 1 << bit;
            prop_assert!(Stage::decode(&flipped).is_err());
            prop_assert!(Stage::decode(&bytes[..cut.index(bytes.len())]).is_err());
        }
    }
}
