//! The steps of a recovery that both stores take: read back what was written before, and check it against the tree.

use std::sync::Arc;

use quorate_tlog::{BundlePath, Checkpoint, Entry, TilePath, TileReader as _, TreeHead, TreeView};

use super::batch::{Ledger, NodeState};
use super::index::Order;
use super::leaves::LeafReader;
use super::rows::{self, NodeRow};
use super::writer::Writer;
use super::{StoreError, leaf};

impl Writer {
    /// Refuses a log that does not begin with everything that was published before.
    pub(super) fn refuse_second_root(&self, published: TreeHead) -> Result<(), StoreError> {
        let view = TreeView::new(self.log.head(), self.store.log()).map_err(|error| StoreError::Resume(error.to_string()))?;
        let root = view.root_at(published.size).map_err(|error| StoreError::Resume(error.to_string()))?;
        if root == published.root {
            return Ok(());
        }
        Err(StoreError::Resume(format!("the published checkpoint has another root at size {}", published.size)))
    }

    pub(super) fn head_of(&self, note: &[u8]) -> Result<TreeHead, StoreError> {
        if note.is_empty() {
            return Ok(TreeHead::empty());
        }
        let checkpoint = Checkpoint::open(note, self.key.signer.verifier()).map_err(StoreError::Checkpoint)?;
        Ok(*checkpoint.head())
    }

    pub(super) fn load_ledger(&self) -> Result<Ledger, StoreError> {
        let mut ledger = Ledger::default();
        for row in self.store.index.scan(rows::NODE_PREFIX, Order::Ascending) {
            let (key, value) = row?;
            let (node, row) = (rows::node_at_end(&key)?, NodeRow::read(&value)?);
            let bytes = self.store.log().leaf(row.certificate).map_err(StoreError::io("reading a certificate"))?;
            let certificate = Arc::new(leaf::certificate(&bytes)?);
            ledger.nodes.insert(node, NodeState { row, certificate });
        }
        Ok(ledger)
    }
}

/// The entries of a bundle, which must have the hashes in the tree.
pub(super) fn checked_bundle(log: &LeafReader, index: u64, size: u64) -> Result<Vec<Entry>, StoreError> {
    let reading = StoreError::io("reading the log");
    let path = BundlePath::in_tree(index, size).ok_or(StoreError::Full)?;
    let tile = TilePath::in_tree(0, index, size).ok_or(StoreError::Full)?;
    let bundle = log.bundle_on_disk(&path).map_err(reading)?;
    let hashes: Vec<u8> = bundle.leaf_hashes().iter().flat_map(|hash| *hash.as_bytes()).collect();
    if log.read_tile(&tile).map_err(reading)? != hashes {
        return Err(StoreError::Resume(format!("entry bundle `{path}` does not match its tile: restore both from a backup or a mirror")));
    }
    Ok(bundle.entries().to_vec())
}
