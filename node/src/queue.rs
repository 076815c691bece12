//! The durable queue of jobs. It is a folder of files, so jobs can be added while the node is stopped.
//!
//! | file | content |
//! |---|---|
//! | `<id>.job` | the job; `<id>` is derived from package and file, so a job exists once |
//! | `<id>.staged` | the outcome of its build, stored before anything is signed, so that a restart does not build again |
//! | `<id>.retry` | when to try again after a temporary failure, to look again for a missing source, or to step in for others |
//! | `<id>.rejected` | a job that was given up, and why |
//!
//! A job is done when the own feed has a result for the same bytes that its build examined. Then its files are removed. The
//! running node sees the queue as [`Jobs`]: a [`Backlog`] keeps the order of these files, and a [`Table`] moves them into PostgreSQL.
//! Both report each [`Change`] to the scheduler of [`quorate_schedule`].

mod backlog;
mod changes;
mod failures;
mod jobs;
mod line;
mod lock;
mod news;
mod revisit;
mod table;
mod triage;

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::fs::{self, File, TryLockError};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_durable::{self as durable, Access, Draft, Flush};
use quorate_engine::finding::Finding;
use quorate_engine::pipeline::{Job, KINDS};
use quorate_proto::action::ActionName;
use quorate_proto::format::Format;
use quorate_proto::order::way::BuildOverrides;
use quorate_proto::{ArtifactId, Digest, Timestamp};
use quorate_tally::crew::Standby;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::migrate;
use crate::stored::{self, StoredError};
pub use backlog::{Backlog, Counts};
pub use changes::Change;
pub(crate) use changes::has_comparisons;
pub use failures::{Failure, Retry};
pub use jobs::{Completed, Jobs};
use line::{Line, Ticket};
use lock::Unlocking;
pub use quorate_schedule::Lane;
pub use revisit::Sourceless;
pub use table::Table;
pub use triage::{Arrival, Triage};

/// The newest versions of the files.
const JOB: Format = Format { name: "quorate-job", version: 4 };
const STAGED: Format = Format { name: "quorate-staged", version: 1 };

/// Why a package under `[[private]]` gets no job.
pub const IS_PRIVATE: &str =
    "it is listed under [[private]], and a node's attestations are public: check it with `quorate scan --rebuild` instead";

/// Identifies a job: the SHA-256 of its package URL, a line feed, and its file name, which may be empty. Then a line feed and each
/// thing that was ordered about the build: its name, `=` and its value, or only the value if it is a release to go without.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct JobId(Digest);

/// The folder of jobs.
#[derive(Clone, Debug)]
pub struct Queue {
    dir: PathBuf,
}

/// A job that is not done.
#[derive(Clone, Debug)]
pub struct Pending {
    /// Its id.
    pub id: JobId,
    /// The artifact to rebuild.
    pub job: Job,
    /// The time when it was added.
    pub added: Timestamp,
    /// When its file was published, if a watch has said so.
    pub released_at: Option<Timestamp>,
    /// Who wants it.
    pub lane: Lane,
    /// Its failed attempts, if there are any.
    pub retry: Option<Retry>,
    /// The next step.
    pub state: State,
}

/// The content of a `.job` file.
#[derive(Serialize, Deserialize)]
struct Stored {
    #[serde(flatten)]
    job: Job,
    #[serde(default)]
    lane: Lane,
    #[serde(default, rename = "releasedAt", skip_serializing_if = "Option::is_none")]
    released_at: Option<Timestamp>,
}

/// Marks a job as being built, until this is dropped or the process ends.
#[derive(Debug)]
pub struct Claim {
    id: JobId,
    hold: Hold,
}

#[derive(Debug)]
enum Hold {
    Lock {
        _file: Unlocking,
    },
    /// The fence of a lease in the database. The lease is renewed for as long as this exists.
    Lease(Arc<i64>),
}

/// The next step for a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// Build it.
    Ready,
    /// Wait for its build to end.
    Building,
    /// Sign its outcome.
    Staged,
    /// Wait after a temporary failure, or for a source to appear.
    Resting {
        /// The end of the pause.
        until: Timestamp,
    },
    /// Nothing: it was given up. It begins anew when it is added again.
    Rejected,
}

/// The files of the queue's folder, one by one, because there may be millions.
#[derive(Debug)]
struct Files {
    dir: PathBuf,
    entries: fs::ReadDir,
}

/// Whether the queue already had a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Enqueued {
    /// The job was added.
    New,
    /// The job was there before.
    Already,
}

/// Why the queue cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum QueueError {
    /// The disk failed.
    #[error("queue file `{path}`")]
    Io {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// A newer release wrote the data folder or a file of the queue.
    #[error(transparent)]
    Stored(#[from] StoredError),
    /// The database failed. It may work again later.
    #[error(transparent)]
    Database(#[from] quorate_postgres::DatabaseError),
    /// The job names a package without a version, which cannot be rebuilt.
    #[error("package URL `{0}` has no version: add one, such as `@1.0`")]
    NoVersion(String),
    /// The node does not support this kind of package.
    #[error("cannot rebuild `{0}`: supported package types are {kinds}", kinds = KINDS.join(", "))]
    Kind(String),
}

impl QueueError {
    /// Leaves out a job that another user has written, so that it does not stop the node.
    fn unless_forbidden(self) -> Result<Option<Pending>, Self> {
        match self {
            Self::Io { path, source } if source.kind() == io::ErrorKind::PermissionDenied => {
                tracing::error!(path = %path.display(), "job cannot be read, and is left out: give it to the user of the node, and restart");
                Ok(None)
            }
            other => Err(other),
        }
    }
}

impl State {
    /// Every [`State::name`].
    pub const NAMES: [&str; 5] = ["ready", "building", "built", "waiting", "rejected"];

    /// The state in one word.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Building => "building",
            Self::Staged => "built",
            Self::Resting { .. } => "waiting",
            Self::Rejected => "rejected",
        }
    }
}

impl Pending {
    /// Whether its finding is signed, and it stays only because the release's source may still appear.
    pub fn awaits_source(&self) -> bool {
        self.retry.as_ref().is_some_and(|retry| retry.attempts == 0 && retry.standby.is_none())
    }

    /// What it waits for, if it is the share of other operators.
    pub fn standby(&self) -> Option<Standby> {
        self.retry.as_ref()?.standby
    }

    /// Returns when the job was added, or when its latest pause ends. A job is compared once in each turn, because its source may change.
    pub(crate) fn turn(&self) -> Timestamp {
        self.retry.as_ref().map_or(self.added, |retry| retry.not_before)
    }

    /// Whether adding it again ends its pause.
    fn begins_anew_in(&self, lane: Lane) -> bool {
        matches!(self.state, State::Resting { .. }) && (self.awaits_source() || (self.standby().is_some() && lane < self.lane))
    }

    fn ticket(&self) -> Ticket {
        // A job that failed or stood by waits behind those that have not been tried yet. One that awaits its source keeps its place,
        // so that a late tag is found before the alert.
        let since = self.retry.as_ref().filter(|_| !self.awaits_source()).map_or(self.added, |retry| retry.not_before);
        Ticket { id: self.id, lane: self.lane, kind: line::kind_of(&self.job.package), since }
    }
}

impl Claim {
    /// The claimed job.
    pub fn id(&self) -> JobId {
        self.id
    }
}

impl JobId {
    /// Derives the id of a job.
    pub fn of(job: &Job) -> Self {
        let file = job.file.as_ref().map_or("", |file| file.as_str());
        let BuildOverrides { without, commit, newest_tools } = &job.way;
        let without = without.iter().map(ToString::to_string);
        let commit = commit.iter().map(|commit| format!("commit={commit}"));
        let tools = newest_tools.then(|| "tools=newest".to_owned());
        let way: String = without.chain(commit).chain(tools).flat_map(|text| ["\n".to_owned(), text]).collect();
        Self(Digest::of(format!("{}\n{file}{way}", job.package).as_bytes()))
    }
}

impl AsRef<[u8]> for JobId {
    fn as_ref(&self) -> &[u8] {
        self.0.as_bytes()
    }
}

impl fmt::Display for JobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.to_hex())
    }
}

impl Queue {
    /// Opens the queue of a data folder, and creates it if it is missing.
    pub fn open(data_dir: &Path) -> Result<Self, QueueError> {
        migrate::check(data_dir)?;
        let dir = data_dir.join("queue");
        // Staged outcomes contain the digests of intermediates, which prove a build. Other users must not read them.
        durable::private_dir(&dir).map_err(|source| QueueError::Io { path: dir.clone(), source })?;
        Ok(Self { dir })
    }

    /// Adds a job durably, or moves it up if it is wanted more than before. A job that was given up, or that awaits its source, begins
    /// anew.
    pub fn enqueue(&self, job: &Job, lane: Lane) -> Result<(JobId, Enqueued), QueueError> {
        self.enqueue_released(job, lane, None)
    }

    /// The same, with the time at which the file was published. A young release gets its account before the builds that wait.
    pub fn enqueue_released(&self, job: &Job, lane: Lane, released_at: Option<Timestamp>) -> Result<(JobId, Enqueued), QueueError> {
        if job.package.version().is_none() {
            return Err(QueueError::NoVersion(job.package.to_string()));
        }
        if !KINDS.contains(&job.package.package_type()) {
            return Err(QueueError::Kind(job.package.to_string()));
        }
        let stored = Stored { job: job.without_secret(), lane, released_at };
        let id = JobId::of(&stored.job);
        if quorate_registries::private::covers(&job.package) {
            tracing::warn!(package = %stored.job.package, "a private package is not rebuilt, because attestations are public");
            return Ok((id, Enqueued::Already));
        }
        let path = self.path(id, "job");
        let again = |before: &Pending| {
            stored::encode(JOB, &Stored { job: stored.job.clone(), lane, released_at: released_at.or(before.released_at) })
        };
        match durable::create(&path, &stored::encode(JOB, &stored), 0o644) {
            Ok(()) => Ok((id, Enqueued::New)),
            Err(e) if e.kind() == io::ErrorKind::AlreadyExists => match self.job(&path, Timestamp::from_unix_seconds(0))? {
                Some(before) if before.begins_anew_in(lane) => {
                    remove(&self.path(id, "retry"))?;
                    let renewed = durable::replace(&path, &again(&before));
                    renewed.map(|()| (id, Enqueued::New)).map_err(|source| QueueError::Io { path, source })
                }
                // Also while it is claimed: after an account it goes back into the line.
                Some(before) if lane < before.lane => {
                    let moved = replace_content(&path, &again(&before));
                    moved.map(|()| (id, Enqueued::Already)).map_err(|source| QueueError::Io { path, source })
                }
                Some(_) => Ok((id, Enqueued::Already)),
                // It was damaged, or it is done by now.
                None => self.enqueue_released(job, lane, released_at),
            },
            Err(source) => Err(QueueError::Io { path, source }),
        }
    }

    /// Returns all jobs in the order in which they are built. Those that wait after a failure come last.
    pub fn pending(&self, now: Timestamp) -> Result<Vec<Pending>, QueueError> {
        let mut jobs = Vec::new();
        for path in self.files()? {
            let path = path?;
            jobs.extend(if extension(&path) == Some("job") { self.job(&path, now)? } else { None });
        }
        Ok(in_order(jobs))
    }

    /// The jobs in the files and in the node's database, if it has one: those that are [pending](Self::pending), and those that were
    /// [rejected](Self::rejected).
    pub fn listed(&self, now: Timestamp) -> Result<(Vec<Pending>, Vec<Pending>), QueueError> {
        let (mut pending, mut rejected) = (self.pending(now)?, self.rejected()?);
        if let Some(table) = Table::in_use(self)? {
            let added: HashSet<_> = pending.iter().map(|job| job.id).collect();
            for job in table.all(now)? {
                match job.state {
                    State::Rejected if added.contains(&job.id) => {}
                    State::Rejected => rejected.push(job),
                    _ => pending.push(job),
                }
            }
        }
        Ok((in_order(pending), rejected))
    }

    /// Reads the job in a file. Returns `None` if the file is gone since the folder was listed, or is damaged.
    fn job(&self, path: &Path, now: Timestamp) -> Result<Option<Pending>, QueueError> {
        let failed = |source| QueueError::Io { path: path.to_owned(), source };
        let Some(mut file) = durable::found(File::open(path)).map_err(failed)? else { return Ok(None) };
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).map_err(failed)?;
        let stored = stored::decode::<Stored>(JOB, path, &bytes)?;
        let Some(Stored { job, lane, released_at }) = stored.filter(|stored| path == self.path(JobId::of(&stored.job), "job")) else {
            tracing::warn!(path = %path.display(), "job file is damaged or has a wrong name: renaming it to `.malformed`");
            put_aside(path)?;
            return Ok(None);
        };
        let id = JobId::of(&job);
        let added = file.metadata().and_then(|metadata| metadata.modified()).map_err(failed)?.into();
        let (retry, file) = (self.failures(id)?, Unlocking(file));
        let state = match &retry {
            _ if matches!(file.0.try_lock_shared(), Err(TryLockError::WouldBlock)) => State::Building,
            _ if self.path(id, "staged").exists() => State::Staged,
            Some(retry) if retry.not_before > now => State::Resting { until: retry.not_before },
            _ => State::Ready,
        };
        Ok(Some(Pending { id, job, added, released_at, lane, retry, state }))
    }

    /// Claims a job for a build. Returns `None` if the job is gone, or if another process looks at it at this moment.
    pub fn claim(&self, id: JobId) -> Result<Option<Claim>, QueueError> {
        let path = self.path(id, "job");
        match File::open(&path).and_then(|file| file.try_lock().map(|()| file).map_err(io::Error::from)) {
            Ok(file) => Ok(Some(Claim { id, hold: Hold::Lock { _file: Unlocking(file) } })),
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::WouldBlock) => Ok(None),
            Err(source) => Err(QueueError::Io { path, source }),
        }
    }

    /// Stores an outcome durably. From here on the job is signed, and not built again.
    pub fn stage(&self, id: JobId, finding: &Finding) -> Result<(), QueueError> {
        let path = self.path(id, "staged");
        durable::replace(&path, &stored::encode(STAGED, finding)).map_err(|source| QueueError::Io { path, source })
    }

    /// Returns the outcome of a job. If it is damaged, the job is built again.
    pub fn staged(&self, id: JobId) -> Result<Option<Finding>, QueueError> {
        let path = self.path(id, "staged");
        let finding = read_json(STAGED, &path)?;
        if finding.is_none() && path.exists() {
            tracing::warn!(job = %id, "staged outcome is damaged: renaming it to `.malformed` and building again");
            put_aside(&path)?;
        }
        Ok(finding)
    }

    /// Removes the files of a job that is done. The `.job` file goes first. If a crash interrupts this, either the feed shows that
    /// the job is done, or the next [`Backlog`] removes the files that are left.
    pub fn finish(&self, id: JobId) -> Result<(), QueueError> {
        ["job", "staged", "retry"].into_iter().try_for_each(|ending| remove(&self.path(id, ending)))
    }

    fn path(&self, id: JobId, ending: &str) -> PathBuf {
        self.dir.join(format!("{id}.{ending}"))
    }

    /// The files in the folder.
    fn files(&self) -> Result<Files, QueueError> {
        let dir = self.dir.clone();
        match fs::read_dir(&dir) {
            Ok(entries) => Ok(Files { dir, entries }),
            Err(source) => Err(QueueError::Io { path: dir, source }),
        }
    }
}

impl Iterator for Files {
    type Item = Result<PathBuf, QueueError>;

    fn next(&mut self) -> Option<Self::Item> {
        let entry = self.entries.next()?;
        Some(entry.map(|entry| entry.path()).map_err(|source| QueueError::Io { path: self.dir.clone(), source }))
    }
}

/// Puts jobs into the order in which they are built. Of two with one id, the later one counts.
fn in_order(jobs: Vec<Pending>) -> Vec<Pending> {
    let mut jobs: HashMap<_, _> = jobs.into_iter().map(|job| (job.id, job)).collect();
    let (mut line, mut resting) = (Line::default(), Vec::new());
    for job in jobs.values() {
        match job.state {
            State::Resting { until } => resting.push((until, job.id)),
            _ => {
                line.put(job.ticket());
            }
        }
    }
    resting.sort_unstable();
    let ids = std::iter::from_fn(|| line.take()).map(|ticket| ticket.id).chain(resting.into_iter().map(|(_, id)| id));
    ids.filter_map(|id| jobs.remove(&id)).collect()
}

/// Whether the feed has a result for the job's file, or for any file of the release if the job names none. The registry may
/// serve other bytes by now; only a new build can tell.
pub fn is_done<'a>(job: &Job, signed: impl IntoIterator<Item = &'a ArtifactId>) -> bool {
    let is_of_job = |file| job.file.as_ref().is_none_or(|wanted| wanted == file);
    // A node may have signed millions. The name alone excludes almost all of them.
    let mut of_package = signed.into_iter().filter(|artifact| artifact.slot.package.name() == job.package.name());
    if let Some(action) = job.action() {
        // A commit's result is signed under one of its version tags, if it has any.
        let pinned = job.package.version().and_then(|version| version.parse().ok()).map(|commit| action.digest(&commit));
        let is_of_release = |artifact: &ArtifactId| pinned.map_or_else(|| artifact.slot.is_of(&job.package), |own| own == artifact.digest);
        return of_package.any(|artifact| {
            ActionName::of(&artifact.slot.package, Some(&artifact.slot.file)).as_ref() == Some(&action) && is_of_release(artifact)
        });
    }
    of_package.any(|artifact| is_of_job(&artifact.slot.file) && artifact.slot.is_of(&job.package))
}

/// Reads a JSON file. Returns `None` if it is missing or damaged.
fn read_json<T: DeserializeOwned>(format: Format, path: &Path) -> Result<Option<T>, QueueError> {
    let Some(bytes) = read(path)? else { return Ok(None) };
    Ok(stored::decode(format, path, &bytes)?)
}

/// Reads a file. Returns `None` if it is missing.
fn read(path: &Path) -> Result<Option<Vec<u8>>, QueueError> {
    durable::found(fs::read(path)).map_err(|source| QueueError::Io { path: path.to_owned(), source })
}

/// Replaces the content of an existing file durably, and keeps its time.
fn replace_content(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let draft = Draft::new(durable::parent(path), Access::Mode(0o644))?.write(bytes)?;
    draft.file().set_modified(fs::metadata(path)?.modified()?)?;
    draft.replace(path, Flush::ContentAndName)
}

fn remove(path: &Path) -> Result<(), QueueError> {
    durable::found(fs::remove_file(path)).map(drop).map_err(|source| QueueError::Io { path: path.to_owned(), source })
}

fn put_aside(path: &Path) -> Result<(), QueueError> {
    durable::found(fs::rename(path, path.with_extension("malformed")))
        .map(drop)
        .map_err(|source| QueueError::Io { path: path.to_owned(), source })
}

fn extension(path: &Path) -> Option<&str> {
    path.extension()?.to_str()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use quorate_proto::ArtifactSlot;
    use std::collections::BTreeSet;

    fn job(package: &str, file: Option<&str>) -> Job {
        Job { file: file.map(|file| file.parse().unwrap()), ..Job::of(package.parse().unwrap()) }
    }

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_unix_seconds(seconds)
    }

    #[test]
    fn the_same_job_twice_is_one_job() {
        let dir = tempfile::tempdir().unwrap();
        let queue = Queue::open(dir.path()).unwrap();
        let (id, first) = queue.enqueue(&job("pkg:pypi/Click@8.1.8", Some("a.whl")), Lane::Asked).unwrap();
        let (again, second) = queue.enqueue(&job("pkg:pypi/click@8.1.8", Some("a.whl")), Lane::Asked).unwrap();
        assert_eq!((id, first, second), (again, Enqueued::New, Enqueued::Already));
        assert_eq!(queue.pending(at(0)).unwrap().len(), 1);
        assert!(matches!(queue.enqueue(&job("pkg:pypi/click", None), Lane::Asked), Err(QueueError::NoVersion(_))));
        assert!(matches!(queue.enqueue(&job("pkg:gem/click@1", None), Lane::Asked), Err(QueueError::Kind(_))));
    }

    #[test]
    fn the_bytes_of_the_files_stay_the_same() {
        const GOLDEN: &str = include_str!("../tests/data/golden/staged.json");
        let dir = tempfile::tempdir().unwrap();
        let queue = Queue::open(dir.path()).unwrap();
        let (id, _) = queue.enqueue(&job("pkg:pypi/a@1", Some("a.whl")), Lane::Asked).unwrap();
        queue.postpone(id, "registry".to_owned(), at(1000)).unwrap();
        fs::write(queue.path(id, "staged"), GOLDEN.replacen(r#""file""#, r#""new":{"a":[1]},"file""#, 1)).unwrap();
        let finding = queue.staged(id).unwrap().expect("unknown members are ignored");
        queue.stage(id, &finding).unwrap();
        let file = |ending| fs::read_to_string(queue.path(id, ending)).unwrap();
        assert_eq!(id.to_string(), "9b666a32ae591253fbcf1afbcdfe2ff70eb571c8eeb40758797eafb29466b1a5");
        assert_eq!(file("job"), r#"{"format":"quorate-job/4","package":"pkg:pypi/a@1","file":"a.whl","lane":"asked"}"#);
        assert_eq!(file("retry"), r#"{"format":"quorate-retry/2","attempts":1,"notBefore":"1970-01-01T00:17:10Z","reason":"registry"}"#);
        assert_eq!(file("staged"), GOLDEN);
        queue.reject(id, "no digest".to_owned(), at(1000)).unwrap();
        let (begin, end) = file("rejected").split_once(r#","added":""#).map(|(begin, end)| (begin.to_owned(), end.to_owned())).unwrap();
        assert_eq!(begin, r#"{"format":"quorate-rejected/1","job":{"package":"pkg:pypi/a@1","file":"a.whl"}"#);
        assert!(end.ends_with(r#"","lane":"asked","attempts":2,"notBefore":"1970-01-01T00:17:40Z","reason":"no digest"}"#), "{end}");
    }

    #[test]
    fn jobs_of_earlier_versions_are_read() {
        let dir = tempfile::tempdir().unwrap();
        let queue = Queue::open(dir.path()).unwrap();
        let without: Vec<_> = vec!["pkg:pypi/b@2".parse().unwrap()];
        for (members, way) in [
            (r#""quorate-job/1""#, BuildOverrides::default()),
            (r#""quorate-job/3","newestTools":true"#, BuildOverrides { newest_tools: true, ..BuildOverrides::default() }),
            (r#""quorate-job/2","without":["pkg:pypi/b@2"]"#, BuildOverrides { without, ..BuildOverrides::default() }),
        ] {
            let wanted = Job { way, ..job("pkg:pypi/a@1", None) };
            let id = JobId::of(&wanted);
            fs::write(queue.path(id, "job"), format!(r#"{{"format":{members},"package":"pkg:pypi/a@1"}}"#)).unwrap();
            assert_eq!(queue.pending(at(0)).unwrap().iter().find(|pending| pending.id == id).unwrap().job, wanted);
        }
    }

    #[test]
    fn a_job_pauses_longer_after_each_failure_and_survives_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let queue = Queue::open(dir.path()).unwrap();
        let (id, _) = queue.enqueue(&job("pkg:pypi/a@1", None), Lane::Asked).unwrap();
        let mut pauses = Vec::new();
        for _ in 0..9 {
            pauses.push(queue.postpone(id, "registry".to_owned(), at(1000)).unwrap().unix_seconds() - 1000);
        }
        assert_eq!(pauses, [30, 60, 120, 240, 480, 960, 1920, 3600, 3600]);
        let again = Queue::open(dir.path()).unwrap();
        assert_eq!(again.pending(at(1000)).unwrap()[0].state, State::Resting { until: at(4600) });
        assert_eq!(again.pending(at(4600)).unwrap()[0].state, State::Ready);
    }

    #[test]
    fn a_job_that_registries_deny_for_a_day_is_given_up_until_it_is_added_again() {
        let dir = tempfile::tempdir().unwrap();
        let queue = Queue::open(dir.path()).unwrap();
        let wanted = job("pkg:pypi/a@1", Some("a.whl"));
        let (id, _) = queue.enqueue(&wanted, Lane::Asked).unwrap();
        let deny = |now| queue.deny(id, "status 404".to_owned(), now).unwrap();
        // An outage is no denial, however long it takes.
        let mut now = (0..50).fold(at(0), |now, _| queue.postpone(id, "unreachable".to_owned(), now).unwrap());
        let begin = now;
        while let Some(until) = deny(now) {
            now = until;
        }
        assert_eq!((now.unix_seconds() - begin.unix_seconds()) / 3600, 30);
        assert!(queue.pending(now).unwrap().is_empty());
        let rejected = queue.rejected().unwrap();
        assert_eq!((&rejected[0].job, rejected[0].state, rejected.len()), (&wanted, State::Rejected, 1));
        assert_eq!(rejected[0].retry.as_ref().map(|last| (last.attempts, last.reason.as_str())), Some((81, "status 404")));
        assert_eq!(queue.enqueue(&wanted, Lane::Asked).unwrap(), (id, Enqueued::New));
        assert!(queue.rejected().unwrap().is_empty());
        assert!(deny(now).is_some(), "it begins anew");
    }

    #[test]
    fn a_rejection_of_an_earlier_release_is_left_alone() {
        let dir = tempfile::tempdir().unwrap();
        let queue = Queue::open(dir.path()).unwrap();
        fs::write(queue.dir.join("x.rejected"), "status 404\n").unwrap();
        drop(Backlog::open(queue.clone(), at(0)).unwrap());
        assert!(queue.rejected().unwrap().is_empty());
        assert_eq!(fs::read_to_string(queue.dir.join("x.rejected")).unwrap(), "status 404\n");
    }

    #[test]
    fn a_kill_while_a_job_is_finished_does_not_cause_another_build() {
        for left in [&["staged"][..], &["retry"], &["staged", "retry"]] {
            let dir = tempfile::tempdir().unwrap();
            let queue = Queue::open(dir.path()).unwrap();
            let (id, _) = queue.enqueue(&job("pkg:pypi/a@1", None), Lane::Asked).unwrap();
            for ending in left {
                fs::write(queue.path(id, ending), b"{}").unwrap();
            }
            fs::remove_file(queue.path(id, "job")).unwrap();
            drop(Backlog::open(queue.clone(), at(0)).unwrap());
            assert_eq!(queue.files().unwrap().count(), 0, "{left:?}");
        }
    }

    #[test]
    fn damaged_files_are_renamed_and_other_jobs_go_on() {
        let dir = tempfile::tempdir().unwrap();
        let queue = Queue::open(dir.path()).unwrap();
        let (id, _) = queue.enqueue(&job("pkg:pypi/a@1", None), Lane::Asked).unwrap();
        fs::write(queue.dir.join("x.job"), b"{").unwrap();
        let (other, _) = queue.enqueue(&job("pkg:pypi/b@1", None), Lane::Asked).unwrap();
        fs::write(queue.path(other, "job"), b"{").unwrap();
        assert_eq!(queue.enqueue(&job("pkg:pypi/b@1", None), Lane::Asked).unwrap(), (other, Enqueued::New));
        queue.finish(other).unwrap();
        fs::write(queue.path(id, "staged"), b"{\"half\":").unwrap();
        assert_eq!(queue.pending(at(0)).unwrap()[0].state, State::Staged);
        assert!(queue.staged(id).unwrap().is_none());
        assert_eq!(queue.pending(at(0)).unwrap()[0].state, State::Ready);
        assert!(queue.dir.join("x.malformed").exists());
    }

    #[test]
    fn a_job_file_that_disappears_after_the_listing_is_skipped() {
        let dir = tempfile::tempdir().unwrap();
        let queue = Queue::open(dir.path()).unwrap();
        queue.enqueue(&job("pkg:pypi/a@1", None), Lane::Asked).unwrap();
        // The listing shows this file, but it cannot be read, as if another process had just removed it.
        std::os::unix::fs::symlink("gone", queue.dir.join("x.job")).unwrap();
        assert_eq!(queue.pending(at(0)).unwrap().len(), 1);
        assert!(queue.job(&queue.dir.join("y.job"), at(0)).unwrap().is_none());
        assert!(put_aside(&queue.dir.join("y.job")).is_ok(), "a file that is gone needs no renaming");
    }

    #[test]
    fn a_job_is_done_when_the_feed_has_its_result() {
        let slot = ArtifactSlot { package: "pkg:pypi/a@1".parse().unwrap(), file: "a.whl".parse().unwrap() };
        let signed = BTreeSet::from([ArtifactId { slot, digest: Digest::of(b"a") }]);
        assert!(is_done(&job("pkg:pypi/a@1", Some("a.whl")), &signed));
        assert!(is_done(&job("pkg:pypi/a@1", None), &signed));
        assert!(!is_done(&job("pkg:pypi/a@1", Some("b.whl")), &signed));
        assert!(!is_done(&job("pkg:pypi/a@2", None), &signed));
    }

    #[test]
    fn the_job_for_an_action_is_done_by_its_tag_or_by_its_commit() {
        let commit = "a".repeat(40);
        let name: ActionName = "team/deploy/setup".parse().unwrap();
        let signed = [name.artifact("v1.0.0", &commit.parse().unwrap()).unwrap()];
        for (version, expected) in [("v1.0.0", true), (&commit, true), ("v1.0.1", false), (&"b".repeat(40), false)] {
            assert_eq!(is_done(&Job::of(name.selector(Some(version)).unwrap()), &signed), expected, "{version}");
        }
        assert!(!is_done(&job("pkg:github/team/deploy@v1.0.0", None), &signed), "the action at the root is another one");
    }
}
