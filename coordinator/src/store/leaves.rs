//! Reads the published log: leaves from entry bundles, and hashes from tiles.
//!
//! A partial tile or bundle is the beginning of every wider one. Therefore it can still be read after a wider one has replaced it on
//! disk.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use quorate_tlog::tile::TILE_WIDTH;
use quorate_tlog::{BundlePath, EntryBundle, TilePath, TileReader, TileWidth, TreeHead};
use tokio::sync::watch;

use super::files::{Paths, Publication};
use super::objects::{Objects, missing};
use crate::store::cache::Bounded;

/// Bundles whose entry offsets are cached: 1 KiB each.
const OFFSETS_KEPT: usize = 2_048;

/// The newest durable checkpoint. Readers see the log up to its size.
#[derive(Clone, Debug)]
pub struct Published {
    /// Size and root.
    pub head: TreeHead,
    /// The signed checkpoint.
    pub note: Bytes,
    /// The last bundle, if it is a partial one.
    pub(crate) edge: Option<Arc<EntryBundle>>,
}

/// The checkpoint that is served. With witnesses it is the last one that a quorum has cosigned, else that of [`Published`].
#[derive(Clone, Debug)]
pub struct Shown {
    /// Size and root.
    pub head: TreeHead,
    /// The signed checkpoint with its cosignatures. Empty before the first.
    pub note: Bytes,
}

/// Reads the published log.
#[derive(Debug)]
pub struct LeafReader {
    objects: Arc<dyn Objects>,
    published: watch::Sender<Arc<Published>>,
    /// The last cosigned checkpoint. `None` where no witnesses are asked.
    witnessed: Option<watch::Sender<Shown>>,
    /// Ends of the entries of full bundles.
    offsets: Bounded<u64, Arc<Vec<u32>>>,
}

impl LeafReader {
    pub(super) fn new(paths: &Paths, objects: Arc<dyn Objects>) -> Self {
        let nothing = Published { head: TreeHead::empty(), note: Bytes::new(), edge: None };
        let unseen = || watch::Sender::new(Shown { head: TreeHead::empty(), note: Bytes::new() });
        Self {
            objects,
            published: watch::Sender::new(Arc::new(nothing)),
            witnessed: (paths.publication() == Publication::Witnessed).then(unseen),
            offsets: Bounded::new(OFFSETS_KEPT),
        }
    }

    /// The newest durable checkpoint. Clients get [`Self::shown`].
    pub fn published(&self) -> Arc<Published> {
        Arc::clone(&self.published.borrow())
    }

    /// A channel of every later [`Self::published`].
    pub fn follow(&self) -> watch::Receiver<Arc<Published>> {
        self.published.subscribe()
    }

    /// A channel of every later cosigned checkpoint. `None` where no witnesses are asked.
    pub fn follow_witnessed(&self) -> Option<watch::Receiver<Shown>> {
        self.witnessed.as_ref().map(watch::Sender::subscribe)
    }

    pub(crate) fn publish(&self, published: Published) {
        self.published.send_replace(Arc::new(published));
    }

    /// The checkpoint that is served.
    pub fn shown(&self) -> Shown {
        if let Some(witnessed) = &self.witnessed {
            return witnessed.borrow().clone();
        }
        let published = self.published();
        Shown { head: published.head, note: published.note.clone() }
    }

    /// Serves a cosigned checkpoint from now on, unless a larger one is served. Returns whether it does.
    pub(crate) fn show(&self, shown: Shown) -> bool {
        let Some(witnessed) = &self.witnessed else { return false };
        witnessed.send_if_modified(|before| {
            let grows = shown.head.size >= before.head.size;
            if grows {
                *before = shown;
            }
            grows
        })
    }

    /// The bytes of a published leaf. Complexity: one read, if the offsets of its bundle are cached.
    pub fn leaf(&self, index: u64) -> io::Result<Vec<u8>> {
        let published = self.published();
        let width = u64::from(TILE_WIDTH);
        if index >= published.head.size {
            return Err(missing(format!("leaf {index} of {}", published.head.size)));
        }
        let (bundle, entry) = (index / width, usize::try_from(index % width).map_err(io::Error::other)?);
        if bundle == published.head.size / width {
            let entries = published.edge.as_ref().map_or(&[][..], |edge| edge.entries());
            return entries.get(entry).map(|entry| entry.as_bytes().to_vec()).ok_or_else(|| missing(format!("leaf {index}")));
        }
        self.leaf_of_full_bundle(bundle, entry)
    }

    /// Reads a published leaf as [`Self::leaf`] does. If its `range` in its bundle is known, the rest of the bundle is never read.
    pub(super) fn leaf_in(&self, index: u64, range: Option<Range<u32>>) -> io::Result<Vec<u8>> {
        let bundle = BundlePath::in_tree(index / u64::from(TILE_WIDTH), self.published().head.size);
        match bundle.filter(|bundle| bundle.width().is_full()).zip(range) {
            Some((bundle, range)) => self.objects.get_log_range(&bundle.path(), range),
            None => self.leaf(index),
        }
    }

    /// Lets the object store fetch the bundles of these leaves side by side.
    pub(crate) fn prefetch(&self, leaves: impl Iterator<Item = u64>) {
        let size = self.published().head.size;
        let paths = leaves.filter_map(|leaf| BundlePath::in_tree(leaf / u64::from(TILE_WIDTH), size)).filter(|path| path.width().is_full());
        self.objects.prefetch(&mut paths.map(|path| path.path()));
    }

    fn leaf_of_full_bundle(&self, bundle: u64, entry: usize) -> io::Result<Vec<u8>> {
        let name = BundlePath::new(bundle, TileWidth::FULL).path();
        let ends = match self.offsets.get(&bundle) {
            Some(ends) => ends,
            None => self.offsets_of(bundle, &self.objects.get_log_file(&name)?)?,
        };
        // Each entry begins with two bytes for its length.
        let start = if entry == 0 { 0 } else { ends[entry - 1] } + 2;
        self.objects.get_log_range(&name, start..ends[entry])
    }

    fn offsets_of(&self, bundle: u64, bytes: &[u8]) -> io::Result<Arc<Vec<u32>>> {
        let parsed = EntryBundle::parse(bytes).map_err(io::Error::other)?;
        let mut end = 0;
        let mut ends = Vec::with_capacity(parsed.entries().len());
        for entry in parsed.entries() {
            end += 2 + u32::try_from(entry.as_bytes().len()).map_err(io::Error::other)?;
            ends.push(end);
        }
        if ends.len() != usize::from(TILE_WIDTH) {
            return Err(io::Error::other(format!("bundle {bundle} has {} entries", ends.len())));
        }
        let ends = Arc::new(ends);
        self.offsets.put(bundle, Arc::clone(&ends));
        Ok(ends)
    }

    /// The bytes of a published tile, cut to the width in `path`.
    pub fn tile(&self, path: &TilePath) -> io::Result<Vec<u8>> {
        let size = self.published().head.size;
        let held = TilePath::in_tree(path.level(), path.index(), size).filter(|held| held.width() >= path.width());
        held.ok_or_else(|| missing(path.path()))?;
        self.read_tile(path)
    }

    /// The bytes of a published entry bundle, cut to the width in `path`.
    pub fn bundle(&self, path: &BundlePath) -> io::Result<Vec<u8>> {
        let size = self.published().head.size;
        let held = BundlePath::in_tree(path.index(), size).filter(|held| held.width() >= path.width());
        held.ok_or_else(|| missing(path.path()))?;
        if path.width().is_full() {
            return self.objects.get_log_file(&path.path()).map(Vec::from);
        }
        self.bundle_on_disk(path).map(|bundle| bundle.encode())
    }

    /// Reads a bundle, which need not be published yet, and cuts it to the width in `path`.
    pub(crate) fn bundle_on_disk(&self, path: &BundlePath) -> io::Result<EntryBundle> {
        let published = BundlePath::in_tree(path.index(), self.published().head.size);
        let wider = published.filter(|held| held.width() >= path.width()).map(|held| held.path());
        let bytes = self.objects.get_log_file_or_wider(&path.path(), wider.as_deref())?;
        let mut entries = EntryBundle::parse(&bytes).map_err(io::Error::other)?.entries().to_vec();
        entries.truncate(usize::from(path.width().get()));
        EntryBundle::new(entries).map_err(io::Error::other)
    }
}

impl TileReader for LeafReader {
    type Error = io::Error;

    fn read_tile(&self, path: &TilePath) -> io::Result<Vec<u8>> {
        let published = TilePath::in_tree(path.level(), path.index(), self.published().head.size);
        let wider = published.filter(|held| held.width() >= path.width()).map(|held| held.path());
        let mut bytes = Vec::from(self.objects.get_log_file_or_wider(&path.path(), wider.as_deref())?);
        bytes.truncate(usize::from(path.width().get()) * quorate_tlog::hash::HASH_BYTES);
        Ok(bytes)
    }
}
