//! The log's tree: adds a batch to it, and signs its checkpoint.
//!
//! Decides which files a batch changes. The commit rule (`writer.rs`) decides when they are written.

use std::sync::Arc;

use bytes::Bytes;
use quorate_tlog::bundle::{BundleWrite, append_entries};
use quorate_tlog::tile::TILE_WIDTH;
use quorate_tlog::{BundlePath, Checkpoint, EntryBundle, Origin, SignedNote, Signer, TilePath, TileReader as _, Tree, TreeHead};

use super::StoreError;
use super::leaves::{LeafReader, Published};
use super::objects::BatchFiles;
use super::stage::Stage;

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

impl Grown {
    /// The files for the object store. `start` is the position of the batch's first leaf.
    pub(super) fn batch_files(&self, start: u64) -> BatchFiles<'_> {
        BatchFiles { start, head: self.log.head(), files: &self.files }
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
