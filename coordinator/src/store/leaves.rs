//! Reads the published log: leaves from entry bundles, and hashes from tiles.
//!
//! A partial tile or bundle is the beginning of every wider one. Therefore it can still be read after a wider one has replaced it on
//! disk.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use quorate_durable::found;
use quorate_tlog::tile::TILE_WIDTH;
use quorate_tlog::{BundlePath, EntryBundle, TilePath, TileReader, TileWidth, TreeHead};
use tokio::sync::watch;

use super::files::{Paths, Publication};
use super::shared::Bucket;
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
    folder: PathBuf,
    /// Has the files in place of the folder, in a shared store.
    bucket: Option<Bucket>,
    published: watch::Sender<Arc<Published>>,
    /// The last cosigned checkpoint. `None` where no witnesses are asked.
    witnessed: Option<watch::Sender<Shown>>,
    /// Ends of the entries of full bundles.
    offsets: Bounded<u64, Arc<Vec<u32>>>,
}

impl LeafReader {
    pub(crate) fn new(paths: &Paths, bucket: Option<Bucket>) -> Self {
        let nothing = Published { head: TreeHead::empty(), note: Bytes::new(), edge: None };
        let unseen = || watch::Sender::new(Shown { head: TreeHead::empty(), note: Bytes::new() });
        Self {
            folder: paths.log(),
            bucket,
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

    /// Fetches the bundles of these leaves side by side, if they are in a bucket.
    pub(crate) fn prefetch(&self, leaves: impl Iterator<Item = u64>) {
        let Some(bucket) = &self.bucket else { return };
        let size = self.published().head.size;
        let paths = leaves.filter_map(|leaf| BundlePath::in_tree(leaf / u64::from(TILE_WIDTH), size)).filter(|path| path.width().is_full());
        bucket.prefetch(paths.map(|path| format!("log/{path}")));
    }

    fn leaf_of_full_bundle(&self, bundle: u64, entry: usize) -> io::Result<Vec<u8>> {
        let name = BundlePath::new(bundle, TileWidth::FULL).path();
        let ends = match self.offsets.get(&bundle) {
            Some(ends) => ends,
            None => self.offsets_of(bundle, &self.read(&name)?)?,
        };
        let (start, end) = (if entry == 0 { 0 } else { ends[entry - 1] } + 2, ends[entry]);
        if self.bucket.is_some() {
            return self.read(&name)?.get(start as usize..end as usize).map(<[u8]>::to_vec).ok_or_else(|| missing(name));
        }
        let mut bytes = vec![0; (end - start) as usize];
        File::open(self.folder.join(name))?.read_exact_at(&mut bytes, u64::from(start))?;
        Ok(bytes)
    }

    /// Reads a file of the log.
    fn read(&self, name: &str) -> io::Result<Bytes> {
        match &self.bucket {
            Some(bucket) => bucket.cached(&format!("log/{name}"))?.ok_or_else(|| missing(format!("the bucket lacks `log/{name}`"))),
            None => fs::read(self.folder.join(name)).map(Bytes::from),
        }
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
            return self.read(&path.path()).map(Vec::from);
        }
        self.bundle_on_disk(path).map(|bundle| bundle.encode())
    }

    /// Reads a bundle, which need not be published yet, and cuts it to the width in `path`.
    pub(crate) fn bundle_on_disk(&self, path: &BundlePath) -> io::Result<EntryBundle> {
        let held = self.in_bucket(|size| BundlePath::in_tree(path.index(), size)).filter(|held| held.width() >= path.width());
        let bytes = self.read_widest(&held.as_ref().unwrap_or(path).path())?;
        let mut entries = EntryBundle::parse(&bytes).map_err(io::Error::other)?.entries().to_vec();
        entries.truncate(usize::from(path.width().get()));
        EntryBundle::new(entries).map_err(io::Error::other)
    }

    /// A path in the published tree, if the files are in a bucket. Other partial files there may be of a batch that a restore has undone.
    fn in_bucket<P>(&self, path: impl FnOnce(u64) -> Option<P>) -> Option<P> {
        self.bucket.as_ref().and_then(|_| path(self.published().head.size))
    }

    /// Reads a file of the log, or the wider one that has replaced it.
    fn read_widest(&self, name: &str) -> io::Result<Bytes> {
        let Some((base, _)) = name.split_once(".p/") else { return self.read(name) };
        if let Some(bytes) = found(self.read(name))? {
            return Ok(bytes);
        }
        if self.bucket.is_some() {
            return self.read(base);
        }
        let partials = self.folder.join(format!("{base}.p"));
        // The widest one may be replaced between the look and the read. Each repetition needs another batch in between.
        for _ in 0..3 {
            if let Some(bytes) = found(self.read(base))? {
                return Ok(bytes);
            }
            if let Some(widest) = widest_in(&partials)?
                && let Ok(bytes) = fs::read(partials.join(widest.to_string()))
            {
                return Ok(bytes.into());
            }
        }
        Err(missing(name.to_owned()))
    }
}

impl TileReader for LeafReader {
    type Error = io::Error;

    fn read_tile(&self, path: &TilePath) -> io::Result<Vec<u8>> {
        let held = self.in_bucket(|size| TilePath::in_tree(path.level(), path.index(), size)).filter(|held| held.width() >= path.width());
        let mut bytes = Vec::from(self.read_widest(&held.as_ref().unwrap_or(path).path())?);
        bytes.truncate(usize::from(path.width().get()) * quorate_tlog::hash::HASH_BYTES);
        Ok(bytes)
    }
}

fn widest_in(folder: &Path) -> io::Result<Option<u16>> {
    let Some(entries) = found(fs::read_dir(folder))? else { return Ok(None) };
    let mut widest = None;
    for entry in entries {
        let width = entry?.file_name().to_string_lossy().parse::<u16>().ok();
        widest = widest.max(width);
    }
    Ok(widest)
}

fn missing(what: String) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, what)
}
