//! The register: holds the size and root of the committed log, and the index rows that belong to it.
//!
//! Its [`swap`](Register::swap) is the commit of a batch. Nothing is signed before the swap, so no size of the log gets two roots.
//! The embedded store has its register in sled, and a shared store in PostgreSQL.

use std::path::PathBuf;

use quorate_tlog::TreeHead;

use super::StoreError;
use super::batch::Census;
use super::files::Disk;
use super::index::{Index, Rows};
use super::stage::Stage;

/// One step of the log, from `old` to `new`.
pub(super) struct Swap<'a> {
    pub(super) old: TreeHead,
    pub(super) new: TreeHead,
    /// The leaves between the two.
    pub(super) stage: &'a Stage,
    pub(super) rows: Rows,
    /// The numbers of artifacts after this step.
    pub(super) census: Census,
}

/// How urgent it is to settle.
#[derive(Clone, Copy, Debug)]
pub(super) enum Settle {
    /// Only if so much has gathered that it cannot wait for a quiet moment.
    IfDue,
    /// In the background.
    Aside,
    /// The caller waits for the end.
    Now,
}

/// A register. Only the writer changes it. After an error the outcome of a change is in doubt, and the writer must recover.
pub(super) trait Register: Send + Sync {
    /// Loads the present size of the log. It is larger than `published`, the size that this process serves, only if another process
    /// writes the log.
    fn load(&self, published: u64) -> Result<u64, StoreError>;

    /// Makes the leaves of a batch durable, unless the swap itself does that.
    fn stage(&self, disk: &Disk, stage: &Stage) -> Result<(), StoreError>;

    /// Durably replaces the old size and root with the new ones, or changes nothing. Readers see the rows from then on.
    fn swap(&self, disk: &Disk, swap: Swap<'_>) -> Result<(), StoreError>;

    /// Adds rows that come without leaves to the log of `head`. A crash may lose them.
    fn add_rows(&self, disk: &Disk, head: TreeHead, rows: Rows) -> Result<(), StoreError>;

    /// Fails if another process has taken over the log. An answer that needs no swap needs this check.
    fn confirm(&self) -> Result<(), StoreError>;

    /// The rows for one batch. The register may call `rehearse` to learn which rows the batch will read, and fetch them together.
    fn prepared(&self, rehearse: &dyn Fn(&Index)) -> Result<Index, StoreError>;

    /// Makes the files and rows of the log up to `size` durable, and drops the staged leaves from which they could be derived.
    fn settle(&self, urgency: Settle, size: u64) -> Result<(), StoreError>;

    /// Fails if another thread has met a fault from which only the writer can recover.
    fn refuse_doubt(&self) -> Result<(), StoreError>;

    /// The damaged file of rows that a reader has met, if any.
    fn damaged(&self) -> Option<PathBuf>;

    /// Whether answers from the rows could be out of date.
    fn is_stale(&self) -> bool;

    /// Ends the work of this process as the writer, so that another one can begin at once.
    fn close(&self);
}
