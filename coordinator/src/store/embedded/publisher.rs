//! Writes the files of the log into the data folder, without a sync, and remembers which of them must be settled.
//!
//! Bundles and tiles appear first, and the checkpoint last.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;

use quorate_tlog::tile::TILE_WIDTH;
use quorate_tlog::{BundlePath, TilePath};

use super::log_files;
use crate::store::files::{Disk, Paths, Point};
use crate::store::objects::BatchFiles;
use crate::store::stage;

/// Publishes batches, and remembers the files that must be settled.
#[derive(Debug, Default)]
pub(super) struct Publisher {
    unsettled: Unsettled,
    /// Partial tiles and bundles on disk, by the name of the full ones. All widths stay until the full one is there, because a
    /// reader may still have an older checkpoint.
    partials: BTreeMap<String, Vec<PathBuf>>,
}

/// Published files that are not settled. They were written without a sync. Once they are synced, the stage files that could bring
/// them back are removed.
#[derive(Debug, Default)]
pub(super) struct Unsettled {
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
    /// Writes the files of consecutive batches. The checkpoint comes last.
    pub(super) fn publish(&mut self, disk: &Disk, paths: &Paths, batches: &[BatchFiles<'_>], note: &[u8]) -> io::Result<()> {
        self.publish_tiles(disk, paths, batches)?;
        disk.write_atomic(Point::Publish, &paths.newest_checkpoint(), note)
    }

    /// Writes bundles and tiles. A file that a later batch replaces is not written at all.
    pub(super) fn publish_tiles(&mut self, disk: &Disk, paths: &Paths, batches: &[BatchFiles<'_>]) -> io::Result<()> {
        self.unsettled.stages.extend(batches.iter().map(|batch| batch.start));
        let mut widest = BTreeMap::new();
        for (name, bytes) in batches.iter().flat_map(|batch| batch.files) {
            let base = name.split(".p/").next().unwrap_or(name);
            widest.insert(base, (name, bytes));
        }
        for (base, (name, bytes)) in widest {
            let path = log_files::write(disk, paths, name, bytes)?;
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
    pub(super) fn at(size: u64, paths: &Paths) -> Self {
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
    pub(super) fn is_settled(&self) -> bool {
        self.unsettled.stages.is_empty()
    }

    /// The amount to settle, in percent of that at which settling is due.
    pub(super) fn fullness_percent(&self) -> u64 {
        let stages = 100 * self.unsettled.stages.len() as u64 / UNSETTLED_STAGES;
        stages.max(100 * self.unsettled.bytes / UNSETTLED_BYTES)
    }

    /// Takes out everything that is to be settled.
    pub(super) fn take_unsettled(&mut self) -> Unsettled {
        std::mem::take(&mut self.unsettled)
    }
}

impl Unsettled {
    /// Makes the published files durable.
    pub(super) fn sync(&mut self, disk: &Disk, paths: &Paths) -> io::Result<()> {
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
    pub(super) fn release(self, disk: &Disk, paths: &Paths) -> io::Result<()> {
        stage::retire(disk, paths, &self.stages)?;
        // Readers fall back to the full file. A leftover only takes up room.
        for old in &self.replaced {
            let _ = std::fs::remove_file(old);
        }
        Ok(())
    }
}
