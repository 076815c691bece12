//! The log on disk: adds a batch to the tree, and publishes the new files.
//!
//! Decides which files a batch changes, and in which order they appear: bundles and tiles first, the checkpoint last. The commit
//! rule (`writer.rs`) decides when.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use quorate_tlog::bundle::{BundleWrite, append_entries};
use quorate_tlog::tile::TILE_WIDTH;
use quorate_tlog::{BundlePath, Checkpoint, EntryBundle, Origin, SignedNote, Signer, TilePath, TileReader as _, Tree, TreeHead};

use super::StoreError;
use super::files::{Disk, Paths, Point};
use super::leaves::{LeafReader, Published};
use super::stage::{self, Stage};

/// The tree, and its last entry bundle if that is a partial one.
#[derive(Clone, Debug)]
pub(crate) struct Log {
    tree: Tree,
    edge: Option<Arc<EntryBundle>>,
}

/// The log with a batch added, in memory only, and the files to be written for it.
#[derive(Debug)]
pub(crate) struct Grown {
    pub log: Log,
    pub files: Vec<(String, Vec<u8>)>,
}

/// The key that signs checkpoints.
pub struct LogKey {
    /// The origin line.
    pub origin: Origin,
    /// The signer. Its name is the origin.
    pub signer: Signer,
}

impl Log {
    /// Reads the log up to `head` from its files.
    pub(crate) fn resume(head: &TreeHead, reader: &LeafReader) -> Result<Self, StoreError> {
        let tree = Tree::resume(head, reader).map_err(|error| StoreError::Resume(error.to_string()))?;
        let width = head.size % u64::from(TILE_WIDTH);
        let edge = if width == 0 { None } else { Some(Arc::new(edge_bundle(head.size, reader)?)) };
        Ok(Self { tree, edge })
    }

    pub(crate) fn head(&self) -> TreeHead {
        self.tree.head()
    }

    pub(crate) fn size(&self) -> u64 {
        self.tree.size()
    }

    /// Adds a batch. Deterministic: after a crash the same leaves give the same bytes again.
    pub(crate) fn grow(&self, stage: &Stage) -> Result<Grown, StoreError> {
        let appended = self.tree.append(stage.hashes()).map_err(|_| StoreError::Full)?;
        let bundles = append_entries(self.tree.size(), self.edge.as_deref(), stage.leaves()).map_err(StoreError::Entry)?;
        let edge = edge_of(&bundles)?;
        let mut files: Vec<_> = bundles.into_iter().map(|write| (write.path.path(), write.bytes)).collect();
        files.extend(appended.tiles.into_iter().map(|tile| (tile.path.path(), tile.bytes)));
        Ok(Grown { log: Self { tree: appended.tree, edge }, files })
    }

    /// The view of readers once the batches in this log are published.
    pub(crate) fn published(&self, note: Bytes) -> Published {
        Published { head: self.head(), note, edge: self.edge.clone() }
    }
}

/// Signs the checkpoint of `head`, which the register must have or have had.
pub(crate) fn sign(key: &LogKey, head: TreeHead) -> Result<Bytes, StoreError> {
    let checkpoint = Checkpoint::new(key.origin.clone(), head).map_err(StoreError::Checkpoint)?;
    let note = checkpoint.sign(&key.signer).map_err(StoreError::Checkpoint)?;
    Ok(Bytes::from(note.to_string()))
}

/// The size and root that a checkpoint of this store claims.
pub(crate) fn unverified_head(note: &[u8]) -> Option<TreeHead> {
    Some(*Checkpoint::parse(SignedNote::parse(note).ok()?.unverified_text()).ok()?.head())
}

fn edge_of(bundles: &[BundleWrite]) -> Result<Option<Arc<EntryBundle>>, StoreError> {
    match bundles.last() {
        Some(last) if !last.path.width().is_full() => Ok(Some(Arc::new(EntryBundle::parse(&last.bytes).map_err(StoreError::Entry)?))),
        _ => Ok(None),
    }
}

fn edge_bundle(size: u64, reader: &LeafReader) -> Result<EntryBundle, StoreError> {
    let path = BundlePath::in_tree(size / u64::from(TILE_WIDTH), size).ok_or(StoreError::Full)?;
    let failed = StoreError::io("reading the last entry bundle");
    let bundle = reader.bundle_on_disk(&path).map_err(failed)?;
    // `Tree::resume` has checked the tiles against the root. Here the entries are checked against their tile.
    let tile = TilePath::in_tree(0, path.index(), size).ok_or(StoreError::Full)?;
    let hashes = reader.read_tile(&tile).map_err(StoreError::io("reading the last tile"))?;
    let own: Vec<u8> = bundle.leaf_hashes().iter().flat_map(|hash| *hash.as_bytes()).collect();
    if own == hashes { Ok(bundle) } else { Err(StoreError::Resume("the last entry bundle does not match its tile".to_owned())) }
}

/// Publishes batches, and remembers the files that must be settled.
#[derive(Debug, Default)]
pub(crate) struct Publisher {
    unsettled: Unsettled,
    /// Partial tiles and bundles on disk, by the name of the full ones. All widths stay until the full one is there, because a
    /// reader may still have an older checkpoint.
    partials: BTreeMap<String, Vec<PathBuf>>,
}

/// Published files that are not settled. They were written without a sync. Once they are synced, the stage files that could bring
/// them back are removed.
#[derive(Debug, Default)]
pub(crate) struct Unsettled {
    files: Vec<PathBuf>,
    stages: Vec<u64>,
    bytes: u64,
    /// Partial files that full ones have replaced. They are removed once the full ones are durable.
    replaced: Vec<PathBuf>,
}

/// Settle after this many batches or bytes, to limit what a restart has to read.
const UNSETTLED_STAGES: u64 = 64;
const UNSETTLED_BYTES: u64 = 64 * 1024 * 1024;

impl Publisher {
    /// Writes the files of consecutive batches, each given with its first leaf. The checkpoint comes last.
    pub(crate) fn publish(&mut self, disk: &Disk, paths: &Paths, batches: &[(u64, &Grown)], note: &[u8]) -> io::Result<()> {
        self.publish_tiles(disk, paths, batches)?;
        disk.write_atomic(Point::Publish, &paths.newest_checkpoint(), note)
    }

    /// Writes bundles and tiles. A file that a later batch replaces is not written at all.
    pub(crate) fn publish_tiles(&mut self, disk: &Disk, paths: &Paths, batches: &[(u64, &Grown)]) -> io::Result<()> {
        self.unsettled.stages.extend(batches.iter().map(|(start, _)| start));
        let mut widest = BTreeMap::new();
        for (name, bytes) in batches.iter().flat_map(|(_, grown)| &grown.files) {
            let base = name.split(".p/").next().unwrap_or(name);
            widest.insert(base, (name, bytes));
        }
        for (base, (name, bytes)) in widest {
            let path = paths.log().join(name);
            disk.write_atomic(Point::Publish, &path, bytes)?;
            self.unsettled.bytes += bytes.len() as u64;
            if name.contains(".p/") {
                self.partials.entry(base.to_owned()).or_default().push(path.clone());
            } else {
                self.unsettled.replaced.extend(self.partials.remove(base).unwrap_or_default());
            }
            self.unsettled.files.push(path);
        }
        Ok(())
    }

    /// A publisher for a log that was just opened at `size`.
    pub(crate) fn at(size: u64, paths: &Paths) -> Self {
        let tiles = (0..8).filter_map(|level| {
            let index = size.checked_shr(u32::from(level) * 8)? / u64::from(TILE_WIDTH);
            TilePath::in_tree(level, index, size).map(|path| path.path())
        });
        let bundle = BundlePath::in_tree(size / u64::from(TILE_WIDTH), size).map(|path| path.path());
        let on_disk = |base: &str| {
            let widths = std::fs::read_dir(paths.log().join(format!("{base}.p"))).into_iter().flatten().flatten();
            widths.map(|width| width.path()).collect()
        };
        let partials = tiles.chain(bundle).filter_map(|name| Some(name.split_once(".p/")?.0.to_owned()));
        let partials = partials.map(|base| (base.clone(), on_disk(&base)));
        Self { partials: partials.collect(), ..Self::default() }
    }

    /// Whether there is nothing to settle.
    pub(crate) fn is_settled(&self) -> bool {
        self.unsettled.stages.is_empty()
    }

    /// The amount to settle, in percent of that at which settling is due.
    pub(crate) fn fullness_percent(&self) -> u64 {
        let stages = 100 * self.unsettled.stages.len() as u64 / UNSETTLED_STAGES;
        stages.max(100 * self.unsettled.bytes / UNSETTLED_BYTES)
    }

    /// Takes out everything that is to be settled.
    pub(crate) fn take_unsettled(&mut self) -> Unsettled {
        std::mem::take(&mut self.unsettled)
    }
}

impl Unsettled {
    /// Makes the published files durable.
    pub(crate) fn sync(&mut self, disk: &Disk, paths: &Paths) -> io::Result<()> {
        if self.stages.is_empty() {
            return Ok(());
        }
        self.files.push(paths.newest_checkpoint());
        self.files.sort();
        self.files.dedup();
        // These are removed next, so they need no sync.
        let replaced: BTreeSet<_> = self.replaced.iter().collect();
        self.files.retain(|path| !replaced.contains(path));
        disk.sync(&self.files, paths.root())
    }

    /// Removes the stage files, whose leaves and rows are durable elsewhere by now.
    pub(crate) fn release(self, disk: &Disk, paths: &Paths) -> io::Result<()> {
        stage::retire(disk, paths, &self.stages)?;
        // Readers fall back to the full file. A leftover only takes up room.
        for old in &self.replaced {
            let _ = std::fs::remove_file(old);
        }
        Ok(())
    }
}
