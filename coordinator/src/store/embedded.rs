//! The embedded store: everything is in the data folder.
//!
//! Its register is stage files for the leaves, and an [`index`] with size and root in sled and rows in fjall. Its object store is the
//! [`folder`] itself. Each batch has two durable writes: the stage file, and the swap. Files and rows are made durable later, when
//! the store *settles*. Until then [`recover`] can derive them from the stage files.

mod compressed;
mod folder;
pub(super) mod index;
pub(super) mod inspect;
pub(super) mod log_files;
mod publisher;
mod recover;

use std::fs;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};

use quorate_tlog::TreeHead;

use super::StoreError;
use super::files::{Disk, Paths};
use super::index::{Index, IndexError, Rows, Rung};
use super::register::{Register, Settle, Swap};
use super::stage::Stage;
use folder::Folder;
use index::EmbeddedIndex;

/// Number of fresh rows at which they are folded. Each takes about 200 bytes of memory, and twice as much during the fold.
const FRESH_ROWS: usize = 131_072;

/// The amount to settle at which the writer waits, in percent of that at which settling is due.
const BEHIND_PERCENT: u64 = 200;

/// How much the thread that settles steps back behind the others: it gets about a third of what one of them gets.
const SETTLING_NICE: i32 = 5;

/// The thread that settles.
type Settling = JoinHandle<Result<(), StoreError>>;

/// An open embedded store.
pub(super) struct Embedded {
    pub(super) index: EmbeddedIndex,
    pub(super) folder: Arc<Folder>,
    disk: Arc<Disk>,
    /// Only the writer's thread uses it.
    settling: Mutex<Option<Settling>>,
}

impl Paths {
    /// Whether the folder has a log of its own.
    pub(crate) fn has_log(&self) -> bool {
        (self.checkpoint().exists() || self.waiting_checkpoint().exists()) && !self.shared().exists()
    }

    /// Whether the log was copied here, as from a mirror, and is not confirmed yet. It may be older or newer than all else in the folder.
    pub(crate) fn has_copied_log(&self) -> bool {
        self.has_log() && (self.unconfirmed().exists() || !(self.index().exists() || self.stage().exists()))
    }
}

impl Embedded {
    /// Opens the store in a locked data folder. The writer has to recover it next.
    pub(super) fn open(paths: &Paths, disk: &Arc<Disk>) -> Result<(Self, Rung), StoreError> {
        for folder in [paths.log(), paths.stage()] {
            fs::create_dir_all(folder).map_err(StoreError::io("preparing the data directory"))?;
        }
        let (index, rung) = EmbeddedIndex::open(&paths.index())?;
        let folder = Arc::new(Folder::new(paths));
        Ok((Self { index, folder, disk: Arc::clone(disk), settling: Mutex::default() }, rung))
    }

    fn settle_if_due(&self, size: u64) -> Result<(), StoreError> {
        let rows = 100 * self.index.rows.fresh_rows() as u64 / FRESH_ROWS as u64;
        let fullness = rows.max(self.folder.publisher().fullness_percent());
        if fullness < 100 {
            return Ok(());
        }
        if fullness >= BEHIND_PERCENT {
            self.await_settling()?;
        }
        self.begin_settling(size)
    }

    /// Settles the log up to `size` on a thread of its own. Begins nothing while the last settling still runs.
    fn begin_settling(&self, size: u64) -> Result<(), StoreError> {
        if self.settling().as_ref().is_some_and(|settling| !settling.is_finished()) {
            return Ok(());
        }
        self.await_settling()?;
        if self.folder.publisher().is_settled() && self.index.rows.is_folded() {
            return Ok(());
        }
        let mut unsettled = self.folder.publisher().take_unsettled();
        let disk = Arc::clone(&self.disk);
        let paths = self.folder.paths.clone();
        let rows = Arc::clone(&self.index.rows);
        rows.freeze();
        let work = move || {
            // Results come first. Linux changes the priority of this thread alone. If it cannot, only the pace differs.
            let _ = rustix::process::nice(SETTLING_NICE);
            unsettled.sync(&disk, &paths).map_err(StoreError::io("settling published files"))?;
            rows.fold(&disk, size)?;
            // Stage files are removed last, so that they still have all leaves after a crash in between.
            unsettled.release(&disk, &paths).map_err(StoreError::io("removing settled stage files"))
        };
        let begun = thread::Builder::new().name("settling".to_owned()).spawn(work);
        *self.settling() = Some(begun.map_err(StoreError::io("beginning to settle"))?);
        Ok(())
    }

    /// Waits for the thread that settles, if one runs.
    fn await_settling(&self) -> Result<(), StoreError> {
        let Some(settling) = self.settling().take() else { return Ok(()) };
        settling.join().map_err(|_| StoreError::io("settling")(io::Error::other("the thread panicked")))?
    }

    fn settling(&self) -> MutexGuard<'_, Option<Settling>> {
        self.settling.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Register for Embedded {
    /// The folder's lock keeps other writers out.
    fn load(&self, published: u64) -> Result<u64, StoreError> {
        Ok(published)
    }

    fn stage(&self, disk: &Disk, stage: &Stage) -> Result<(), StoreError> {
        stage.write(disk, &self.folder.paths).map_err(StoreError::io("staging a batch"))
    }

    fn swap(&self, disk: &Disk, swap: Swap<'_>) -> Result<(), StoreError> {
        Ok(self.index.commit(disk, [swap.old, swap.new], swap.rows)?)
    }

    fn add_rows(&self, _disk: &Disk, _head: TreeHead, rows: Rows) -> Result<(), StoreError> {
        self.index.rows.add(rows);
        Ok(())
    }

    /// The folder's lock keeps other writers out.
    fn confirm(&self) -> Result<(), StoreError> {
        Ok(())
    }

    fn prepared(&self, _rehearse: &dyn Fn(&Index)) -> Result<Index, StoreError> {
        Ok(self.index.index())
    }

    fn settle(&self, urgency: Settle, size: u64) -> Result<(), StoreError> {
        match urgency {
            Settle::IfDue => self.settle_if_due(size),
            Settle::Aside => self.begin_settling(size),
            Settle::Now => {
                self.await_settling()?;
                self.begin_settling(size)?;
                self.await_settling()
            }
        }
    }

    fn refuse_doubt(&self) -> Result<(), StoreError> {
        let Some(file) = self.damaged() else { return Ok(()) };
        Err(IndexError::Damaged { file, what: "a reader has met a damaged block".to_owned() }.into())
    }

    fn damaged(&self) -> Option<PathBuf> {
        self.index.rows.damaged()
    }

    fn is_stale(&self) -> bool {
        false
    }

    /// The thread that settles must end before the folder's lock is released.
    fn close(&self) {
        // After an error the next start settles again.
        let _ = self.await_settling();
    }
}

/// Refuses a folder whose log is in a shared store. Going on there would sign a second history.
pub(crate) fn refuse_shared(paths: &Paths) -> Result<(), StoreError> {
    if !paths.shared().exists() {
        return Ok(());
    }
    Err(StoreError::Elsewhere(format!(
        "the log of `{}` is in a shared store: keep `[shared]` in the configuration, or run `quorate-coordinator move --to folder` with it",
        paths.root().display()
    )))
}
