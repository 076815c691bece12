//! Stores the intermediates of own builds, so that later build witnesses of others can be checked.
//!
//! The file `intermediates/<task hex>.<environment class>` holds [`MAGIC`], the CRC-32 (ISO-HDLC, four bytes, little-endian) of
//! the rest, and the sorted digests, 32 bytes each. Only the node's user can read it: anyone who has these digests can claim a
//! build that they never ran. A damaged file counts as missing.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use quorate_durable as durable;
use quorate_proto::build_witness::{INTERMEDIATES_MAX, Intermediate, Intermediates};
use quorate_proto::format::{Format, FormatError};
use quorate_proto::result::EnvironmentClass;
use quorate_proto::{Digest, TaskId};

use crate::stored::{StoredError, disk_bytes};

/// The newest version of a file. Its first line has no slash: `QINTER1`.
const FORMAT: Format = Format { name: "QINTER", version: 1 };
/// The first line of a file.
const MAGIC: &[u8; 8] = b"QINTER1\n";
/// Most disk space of all files together. When there are more, the oldest files are removed. The only effect is that the node no
/// longer checks build witnesses for their tasks.
const BYTES_MAX: u64 = 1 << 30;
/// Most bytes that are left after the oldest files were removed.
const BYTES_LEFT: u64 = BYTES_MAX / 10 * 9;

/// The folder. Clones share the count of its bytes.
#[derive(Clone, Debug)]
pub struct Kept {
    dir: PathBuf,
    held_bytes: Arc<Mutex<u64>>,
    bytes_max: u64,
}

/// Why intermediates cannot be stored or read.
#[derive(Debug, thiserror::Error)]
pub enum KeptError {
    /// The disk failed.
    #[error("intermediates `{path}`")]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// A newer release wrote the file.
    #[error(transparent)]
    Stored(#[from] StoredError),
}

impl Kept {
    /// Opens the folder of a data folder, and creates it if it is missing.
    pub fn open(data_dir: &Path) -> Result<Self, KeptError> {
        let dir = data_dir.join("intermediates");
        let opened = || {
            fs::create_dir_all(&dir)?;
            fs::set_permissions(&dir, fs::Permissions::from_mode(0o700))?;
            durable::sweep(&dir)?;
            Ok(files(&dir)?.iter().map(|(_, size_bytes, _)| size_bytes).sum())
        };
        let held_bytes = opened().map_err(|source| KeptError::Io { path: dir.clone(), source })?;
        Ok(Self { dir, held_bytes: Arc::new(Mutex::new(held_bytes)), bytes_max: BYTES_MAX })
    }

    /// Stores the intermediates of a build durably. They replace those of an earlier build of the same task.
    pub fn put(&self, task: &TaskId, class: EnvironmentClass, left: &Intermediates) -> Result<(), KeptError> {
        // Returns an error if a newer release wrote the file, which must stay.
        self.get(task, class)?;
        let path = self.path(task, class);
        let failed = |source| KeptError::Io { path: path.clone(), source };
        let bytes = encode(left);
        let mut held_bytes = self.held_bytes.lock().unwrap_or_else(PoisonError::into_inner);
        durable::replace(&path, &bytes).map_err(failed)?;
        // The size of a replaced file stays in the sum, so the sum may be too high. `prune` counts the files again.
        *held_bytes += disk_bytes(bytes.len() as u64);
        if *held_bytes > self.bytes_max {
            *held_bytes = self.prune(&path).map_err(failed)?;
        }
        Ok(())
    }

    /// Returns the intermediates of an own build, if they are stored.
    pub fn get(&self, task: &TaskId, class: EnvironmentClass) -> Result<Option<Intermediates>, KeptError> {
        let path = self.path(task, class);
        let found = durable::found(fs::read(&path)).map_err(|source| KeptError::Io { path: path.clone(), source })?;
        let Some(bytes) = found else { return Ok(None) };
        Ok(decode(&bytes).map_err(StoredError::format(&path))?)
    }

    fn path(&self, task: &TaskId, class: EnvironmentClass) -> PathBuf {
        let class = match class {
            EnvironmentClass::Host => "host",
            EnvironmentClass::Rootfs => "rootfs",
        };
        self.dir.join(format!("{}.{class}", task.to_hex()))
    }

    /// Removes the oldest files, except `newest`, until the rest is small enough. Returns the remaining size.
    fn prune(&self, newest: &Path) -> io::Result<u64> {
        let mut all = files(&self.dir)?;
        all.sort_by_key(|(_, _, modified)| *modified);
        let mut held_bytes = all.iter().map(|(_, size_bytes, _)| size_bytes).sum();
        for (path, size_bytes, _) in all.iter().filter(|(path, ..)| path != newest) {
            if held_bytes <= BYTES_LEFT.min(self.bytes_max) {
                break;
            }
            fs::remove_file(path)?;
            held_bytes -= size_bytes;
        }
        Ok(held_bytes)
    }
}

fn files(dir: &Path) -> io::Result<Vec<(PathBuf, u64, SystemTime)>> {
    let look = |entry: io::Result<fs::DirEntry>| {
        let entry = entry?;
        let data = entry.metadata()?;
        Ok((entry.path(), disk_bytes(data.len()), data.modified()?))
    };
    fs::read_dir(dir)?.map(look).collect()
}

fn encode(left: &Intermediates) -> Vec<u8> {
    let digests: Vec<u8> = left.as_slice().iter().flat_map(|one| *one.digest().as_bytes()).collect();
    let sum = crc32fast::hash(&digests).to_le_bytes();
    [MAGIC.as_slice(), &sum, &digests].concat()
}

/// Decodes a file. Returns `None` if it is damaged.
fn decode(bytes: &[u8]) -> Result<Option<Intermediates>, FormatError> {
    let line = bytes.split(|byte| *byte == b'\n').next().and_then(|line| std::str::from_utf8(line).ok());
    if let Some(version) = line.and_then(|line| line.strip_prefix(FORMAT.name)?.parse().ok()) {
        FORMAT.accept(version)?;
    }
    Ok(content(bytes))
}

fn content(bytes: &[u8]) -> Option<Intermediates> {
    let (sum, digests) = bytes.strip_prefix(MAGIC)?.split_first_chunk::<4>()?;
    let (digests, rest) = digests.as_chunks::<32>();
    let is_whole = rest.is_empty() && digests.len() <= INTERMEDIATES_MAX && digests.is_sorted_by(|one, next| one < next);
    if !is_whole || crc32fast::hash(digests.as_flattened()) != u32::from_le_bytes(*sum) {
        return None;
    }
    Intermediates::new(digests.iter().map(|digest| Intermediate::from_digest(Digest::from_bytes(*digest)))).ok()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use quorate_proto::ArtifactSlot;

    const CLASS: EnvironmentClass = EnvironmentClass::Host;

    fn task(version: usize) -> TaskId {
        let package = format!("pkg:pypi/a@{version}").parse().unwrap();
        TaskId::of(&ArtifactSlot { package, file: "a.whl".parse().unwrap() })
    }

    fn left(count: u8) -> Intermediates {
        Intermediates::new((0..count).map(|n| Intermediate::of(&[n], &Digest::of(&[n])))).unwrap()
    }

    #[test]
    fn stored_intermediates_survive_a_restart_and_belong_to_one_task_and_class() {
        let dir = tempfile::tempdir().unwrap();
        Kept::open(dir.path()).unwrap().put(&task(1), CLASS, &left(40)).unwrap();
        let kept = Kept::open(dir.path()).unwrap();
        assert_eq!(kept.get(&task(1), CLASS).unwrap(), Some(left(40)));
        assert_eq!(kept.get(&task(1), EnvironmentClass::Rootfs).unwrap(), None);
        assert_eq!(kept.get(&task(2), CLASS).unwrap(), None);
        kept.put(&task(1), CLASS, &left(3)).unwrap();
        assert_eq!(kept.get(&task(1), CLASS).unwrap(), Some(left(3)));
        let mode = fs::metadata(dir.path().join("intermediates")).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o700, "other users must not read the digests");
    }

    #[test]
    fn a_damaged_file_counts_as_missing() {
        let whole = encode(&left(5));
        assert_eq!(decode(&whole), Ok(Some(left(5))));
        for cut in 0..whole.len() {
            assert_eq!(decode(&whole[..cut]), Ok(None), "cut at {cut}");
        }
        for at in 0..whole.len() {
            let mut damaged = whole.clone();
            damaged[at] ^= 0x10;
            assert_eq!(decode(&damaged), Ok(None), "changed at {at}");
        }
        let unfinished = tempfile::tempdir().unwrap();
        let kept = Kept::open(unfinished.path()).unwrap();
        fs::write(kept.dir.join(format!("{}1-1", durable::UNFINISHED)), &whole).unwrap();
        drop(kept);
        assert_eq!(*Kept::open(unfinished.path()).unwrap().held_bytes.lock().unwrap(), 0);
    }

    #[test]
    fn the_bytes_of_a_file_stay_the_same() {
        let golden = [b"QINTER1\n".as_slice(), &[0x0c, 0x34, 0x81, 0x86], &[1; 32], &[2; 32]].concat();
        assert_eq!(encode(&decode(&golden).unwrap().unwrap()), golden);
    }

    #[test]
    fn the_file_of_a_newer_release_is_neither_read_nor_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let kept = Kept::open(dir.path()).unwrap();
        let path = kept.path(&task(1), CLASS);
        fs::write(&path, b"QINTER2\nanything").unwrap();
        assert!(matches!(kept.get(&task(1), CLASS), Err(KeptError::Stored(_))));
        assert!(matches!(kept.put(&task(1), CLASS, &left(3)), Err(KeptError::Stored(_))));
        assert_eq!(fs::read(path).unwrap(), b"QINTER2\nanything");
    }

    #[test]
    fn the_oldest_files_are_removed_when_there_are_too_many() {
        let dir = tempfile::tempdir().unwrap();
        let kept = Kept { bytes_max: 5_000, ..Kept::open(dir.path()).unwrap() };
        for version in 0..10 {
            kept.put(&task(version), CLASS, &left(40)).unwrap();
            let old = SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(version as u64);
            fs::File::options().write(true).open(kept.path(&task(version), CLASS)).unwrap().set_modified(old).unwrap();
        }
        let held: Vec<bool> = (0..10).map(|version| kept.get(&task(version), CLASS).unwrap().is_some()).collect();
        assert!(held[9] && !held[0] && held.is_sorted(), "{held:?}");
        assert!(files(&kept.dir).unwrap().iter().map(|(_, size, _)| size).sum::<u64>() <= 5_000);
    }
}
