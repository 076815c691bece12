//! The store: the log as plain files, an index beside it, and evidence by digest.
//!
//! In scope: the commit rule, recovery, migrations, look-ups. `docs/spec/storage.md`.
//! Out of scope: whether an item is accepted (`ingest/door.rs`), the size of batches (`ingest.rs`), verdicts.
//! Everything here blocks: async tasks call it through `spawn_blocking`.
//!
//! The [`writer`] and the readers work with a `register` (load, swap) and `objects` (get, put). Two stores implement both: `embedded` in
//! the data folder, and `shared` in PostgreSQL and a bucket. `startup` chooses one.
//!
//! Reading order: [`files`], `formats`, `migrate`, [`stage`], [`leaf`], `log`, [`index`], [`rows`], [`batch`], `register`, `objects`,
//! [`writer`], `read`, `blobs`, `state`.

pub mod batch;
pub mod cache;
pub mod files;
pub mod index;
pub mod leaf;
pub mod leaves;
pub mod rows;
pub mod stage;
pub mod writer;

pub(crate) mod access_list;
mod affected;
pub(crate) mod backup;
mod blobs;
mod budget;
mod comparisons;
mod coverage;
mod declarations;
mod drills;
mod embedded;
mod formats;
mod history;
mod log;
mod marks;
mod migrate;
mod objects;
mod outside;
mod policies;
mod policy_text;
mod read;
mod recount;
mod register;
mod resume;
mod search;
pub(crate) mod shared;
mod startup;
pub(crate) mod state;
mod terms;

#[cfg(test)]
mod damage;
#[cfg(test)]
mod faults;
#[cfg(test)]
mod old_data;

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;

use quorate_proto::certificate::VerifiedCertificate;
use quorate_proto::entry::{VerifiedCheck, VerifiedCommitment, VerifiedSignature};
use quorate_proto::feed::EquivocationProof;
use quorate_proto::format::FormatError;
use quorate_proto::verified::VerifiedStatement;
use quorate_tally::{Declarations, Drills, OutsideResults};
use quorate_tlog::bundle::BundleError;
use quorate_tlog::checkpoint::CheckpointError;
use quorate_tlog::{Checkpoint, VerifierKey};

use affected::Found;
pub use affected::{Affected, AffectedQuery, AffectedResult, EmptyQuery, Reach, Span};
pub(crate) use batch::AdmittedComparison;
pub use batch::{Admitted, Census, SignedVerdict};
pub use blobs::BlobRefused;
pub(crate) use blobs::{Glance, provenance_in};
pub use budget::Budget;
use cache::Bounded;
pub use comparisons::{LoggedComparison, ReleaseComparisons};
use coverage::CachedCoverage;
pub(crate) use coverage::{Coverage, Covered, DayCoverage, RegistryCoverage};
pub use drills::KeepError;
pub(crate) use drills::prepare as prepare_drills;
pub use embedded::inspect::Inspection;
pub(crate) use embedded::refuse_shared;
pub use files::DurableWrites;
use files::{Disk, Paths};
use index::{CommitError, Index, IndexError};
use leaf::LeafError;
use leaves::{LeafReader, Shown};
pub use log::LogKey;
pub use marks::StoredMark;
use objects::Objects;
pub use policy_text::PolicyText;
pub use read::{NodeSummary, SlotResults, VerdictFilter, VerdictPage, VerdictView};
use register::Register;
use stage::StageError;
use startup::{Backend, StoreParts};
use state::State;
pub use writer::Writer;

/// Verified certificates in the cache, about 2 KiB each. Every result that is read back from the log needs the one of its node.
const CERTIFICATES_KEPT: usize = 1_024;

/// Verified statements in the cache, about 5 KiB each. The cache may hold twice as many. At a usual pace of ingest, results are
/// tallied from it and need not be verified again.
const STATEMENTS_KEPT: usize = 4_096;

/// Verified signatures in the cache, about 50 bytes each. The cache may hold twice as many. While many nodes catch up, a result
/// has often left the cache before its slot is tallied, and checking a signature takes longer than all else that the tally does.
const SIGNATURES_KEPT: usize = 100_000;

/// Verified commitments in the cache, less than 1 KiB each.
const COMMITMENTS_KEPT: usize = 4_096;

/// Verified checks of build witnesses in the cache, less than 1 KiB each.
const CHECKS_KEPT: usize = 4_096;

/// How long those three caches keep an entry that nobody uses. Most results about a file arrive within this time.
const ENTRIES_KEPT_FOR: Duration = Duration::from_mins(2);

/// Answers to incident queries in the cache, 16 bytes for each result: at most 32 MB each, and usually a few kilobytes. Without it
/// every page would search again.
const ANSWERS_KEPT: usize = 4;

/// The store fails. Every error is fatal for the batch under way: the writer has to recover.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The file system failed.
    #[error("{activity}")]
    Io {
        /// The activity that failed, such as `reading a leaf`.
        activity: &'static str,
        /// Why it failed.
        #[source]
        source: io::Error,
    },
    /// The index failed.
    #[error(transparent)]
    Index(#[from] IndexError),
    /// The index transaction failed, or its outcome is unknown.
    #[error(transparent)]
    Commit(#[from] CommitError),
    /// A stage file cannot be used.
    #[error(transparent)]
    Stage(#[from] StageError),
    /// A log entry that this release would not have logged.
    #[error(transparent)]
    Leaf(#[from] LeafError),
    /// An entry that is too long for the log, or a damaged bundle.
    #[error("a log entry is too long, or an entry bundle is damaged")]
    Entry(#[source] BundleError),
    /// The log's key cannot sign a checkpoint, or did not sign a stored one.
    #[error("a checkpoint cannot be signed or verified with the log's key")]
    Checkpoint(#[source] CheckpointError),
    /// The files of the log contradict each other.
    #[error("the log cannot be opened: {0}")]
    Resume(String),
    /// The log has as many entries as its format allows.
    #[error("the log is full: start a new one")]
    Full,
    /// A verdict for the history of a package is committed, but not published yet. The caller tries again.
    #[error("log entry {0} is not published yet")]
    Unpublished(u64),
    /// A later release wrote this file, or something else than a coordinator did.
    #[error("`{}` cannot be used by this release", path.display())]
    Format {
        /// The file, which stays as it is.
        path: PathBuf,
        /// Both versions, and what to do.
        #[source]
        source: FormatError,
    },
    /// Another process uses the data folder.
    #[error("`{}` is in use by another process", .0.display())]
    Locked(PathBuf),
    /// The log is in the other kind of store, or on its way there.
    #[error("{0}")]
    Elsewhere(String),
    /// Another front end of a shared store sequences now.
    #[error("another front end has taken over the log")]
    Deposed,
}

impl From<quorate_postgres::DatabaseError> for StoreError {
    fn from(error: quorate_postgres::DatabaseError) -> Self {
        Self::Index(error.into())
    }
}

/// The store, for all readers. Its one [`Writer`] writes to it.
pub struct Store {
    paths: Paths,
    disk: Arc<Disk>,
    /// Only for `startup`.
    backend: Backend,
    register: Arc<dyn Register>,
    objects: Arc<dyn Objects>,
    index: Index,
    state: State,
    /// Whether this process writes the log.
    leading: tokio::sync::watch::Sender<bool>,
    reader: LeafReader,
    backup: backup::Backup,
    certificates: Bounded<u64, Arc<VerifiedCertificate>>,
    signatures: Bounded<u64, VerifiedSignature>,
    statements: Bounded<u64, Arc<VerifiedStatement>>,
    commitments: Bounded<u64, Arc<VerifiedCommitment>>,
    checks: Bounded<u64, Arc<VerifiedCheck>>,
    /// Answers to incident queries that are longer than a page, each with the size of the log that it is about.
    answers: Bounded<String, (u64, Arc<Found>)>,
    census: Mutex<Census>,
    coverage: Mutex<Option<CachedCoverage>>,
    equivocations: RwLock<Arc<Vec<EquivocationProof>>>,
    drills: RwLock<Arc<Drills>>,
    declarations: RwLock<Arc<Declarations>>,
    outside: RwLock<OutsideResults>,
    wanted_turn: AtomicU64,
    /// Last, so that it is released after everything else is closed.
    _lock: File,
}

impl StoreError {
    /// The error and all its causes in one line.
    pub fn chain(&self) -> String {
        quorate_report::text::with_causes(self)
    }

    fn io(activity: &'static str) -> impl Fn(io::Error) -> Self + Copy {
        move |source| Self::Io { activity, source }
    }
}

impl Store {
    fn new(parts: StoreParts) -> Self {
        let StoreParts { backend, register, objects, index, state, is_leading, paths, disk, lock } = parts;
        Self {
            leading: tokio::sync::watch::Sender::new(is_leading),
            reader: LeafReader::new(&paths, Arc::clone(&objects)),
            backup: backup::Backup::default(),
            paths,
            disk,
            backend,
            register,
            objects,
            index,
            state,
            certificates: Bounded::new(CERTIFICATES_KEPT),
            signatures: Bounded::new(SIGNATURES_KEPT),
            statements: Bounded::brief(STATEMENTS_KEPT, ENTRIES_KEPT_FOR),
            commitments: Bounded::brief(COMMITMENTS_KEPT, ENTRIES_KEPT_FOR),
            checks: Bounded::brief(CHECKS_KEPT, ENTRIES_KEPT_FOR),
            answers: Bounded::new(ANSWERS_KEPT),
            census: Mutex::default(),
            coverage: Mutex::default(),
            equivocations: RwLock::default(),
            drills: RwLock::default(),
            declarations: RwLock::default(),
            outside: RwLock::default(),
            wanted_turn: AtomicU64::new(0),
            _lock: lock,
        }
    }

    /// What is kept beside the log.
    pub(crate) fn state(&self) -> State {
        self.state.clone()
    }

    /// Whether this process writes the log.
    pub(crate) fn is_leading(&self) -> bool {
        *self.leading.borrow()
    }

    /// Resolves once this process writes the log. In a shared store it may never do that.
    pub(crate) async fn leading(&self) {
        // The sender lives as long as `self`.
        let _ = self.leading.subscribe().wait_for(|leading| *leading).await;
    }

    /// Says whether this process writes the log. It is sent again after each recovery of a shared store.
    pub(crate) fn turns(&self) -> tokio::sync::watch::Receiver<bool> {
        self.leading.subscribe()
    }

    /// Whether somebody who has seen `size` entries has seen more than the store has. `None` if the store does not answer.
    pub(crate) fn is_shorter_than(&self, size: u64) -> Option<bool> {
        let published = self.reader.published().head.size;
        Some(size > published && size > self.register.load(published).ok()?)
    }

    /// Whether answers could be out of date, because the store has not answered lately or is catching up.
    pub(crate) fn is_stale(&self) -> bool {
        self.register.is_stale()
    }

    /// The index for a batch. `rehearse` shows which rows the batch will read, so that the register can fetch them together.
    pub(crate) fn prepared(&self, rehearse: impl Fn(&Index)) -> Result<Index, StoreError> {
        self.register.prepared(&rehearse)
    }

    /// The published log.
    pub fn log(&self) -> &LeafReader {
        &self.reader
    }

    /// Publishes a cosigned checkpoint, unless a larger one is published. The file is written first, so that a restart never serves a
    /// smaller checkpoint than before.
    pub(crate) fn show(&self, shown: Shown) -> Result<(), StoreError> {
        if shown.head.size < self.reader.shown().head.size {
            return Ok(());
        }
        let written = self.objects.put_cosigned(&self.disk, shown.head.size, &shown.note);
        written.map_err(StoreError::io("writing the checkpoint"))?;
        self.reader.show(shown);
        Ok(())
    }

    /// Serves the last published checkpoint. One that cannot be read was lost in a power cut: the next one replaces it.
    fn resume_shown(&self, note: Vec<u8>, log: &VerifierKey) {
        if let Ok(checkpoint) = Checkpoint::open(&note, log) {
            self.reader.show(Shown { head: *checkpoint.head(), note: note.into() });
        }
    }

    /// The damaged file of index rows that a reader has met, until the writer has derived its rows from the log again.
    /// Questions that need these rows cannot be answered meanwhile.
    pub fn damaged(&self) -> Option<PathBuf> {
        self.register.damaged()
    }

    /// The names of the files.
    pub fn paths(&self) -> &Paths {
        &self.paths
    }

    /// Numbers of durable writes by this process.
    pub fn durable_writes(&self) -> DurableWrites {
        self.disk.durable_writes()
    }

    /// Numbers of artifacts by state.
    pub fn census(&self) -> Census {
        self.lock_census().clone()
    }

    /// Every proof that a node signed two histories.
    pub fn equivocations(&self) -> Arc<Vec<EquivocationProof>> {
        Arc::clone(&self.equivocations.read().unwrap_or_else(PoisonError::into_inner))
    }

    fn lock_census(&self) -> MutexGuard<'_, Census> {
        self.census.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
