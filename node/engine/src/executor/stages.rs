//! Keeps the files that a stage has made under the digest of everything that precedes it, for a few minutes.
//!
//! A stage is only ever found under its own repository and commit, so a hostile build cannot reach the result of another. Nothing outlasts
//! the process.

mod snapshot;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use quorate_proto::Digest;
use quorate_proto::result::Source;
use serde::Serialize;
use tokio::sync::OwnedMutexGuard;
use tokio::task::spawn_blocking;

use crate::build_dir::{BuildDir, Tools, locked};
use snapshot::{Listing, Snapshot};

/// The maximum number of stages. Those of one commit share their installed files, which may take gigabytes.
const STAGES_MAX: usize = 6;
/// How long a stage stays without being used.
const LIFETIME: Duration = Duration::from_mins(10);
/// The longest wait for another build of the same commit.
const WAIT_MAX: Duration = Duration::from_mins(5);

/// The digest of everything that precedes a stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StageKey(pub(crate) Digest);

/// The stages of recent builds. `N` is what a stage keeps besides its files.
#[derive(Debug)]
pub(crate) struct StageCache<N> {
    /// The stage that was used longest ago comes first.
    stages: Arc<Mutex<Vec<Stage<N>>>>,
    commits: Mutex<BTreeMap<StageKey, Weak<tokio::sync::Mutex<()>>>>,
}

#[derive(Debug)]
struct Stage<N> {
    key: StageKey,
    files: Arc<Snapshot>,
    notes: N,
    /// The builds that have made or used the stage.
    users: BTreeSet<String>,
    used_at: Instant,
}

/// One build's use of the stages of its commit. Other builds of that commit wait for it, because they may want its result.
#[derive(Debug)]
pub(crate) struct Lease<N> {
    stages: Arc<Mutex<Vec<Stage<N>>>>,
    /// Stands for the repository, the commit and the form in which its files are laid out.
    source: StageKey,
    /// The build directory before any stage.
    base: Arc<Listing>,
    tools: Tools,
    _commit: OwnedMutexGuard<()>,
}

impl Default for StageKey {
    fn default() -> Self {
        Self(Digest::of(b""))
    }
}

impl StageKey {
    /// Returns the key of a stage that follows this one, and that depends on `inputs` too.
    pub(crate) fn then(self, inputs: &impl Serialize) -> Self {
        Self(Digest::of(&serde_json::to_vec(&(self.0, inputs)).expect("the inputs of a stage are plain data")))
    }
}

impl<N> Default for StageCache<N> {
    fn default() -> Self {
        Self { stages: Arc::default(), commits: Mutex::default() }
    }
}

impl<N> StageCache<N> {
    /// Waits for earlier builds of the commit, and lists these `folders` of the build directory. Returns `None` if nothing can be shared.
    pub(crate) async fn lease(&self, source: &Source, dir: &BuildDir, folders: &'static [&'static str]) -> Option<Lease<N>> {
        let commit = StageKey::default().then(&(&source.uri, source.commit.as_ref()?));
        let queue = {
            let mut commits = locked(&self.commits);
            commits.retain(|_, queue| queue.strong_count() > 0);
            let queue = commits.get(&commit).and_then(Weak::upgrade).unwrap_or_default();
            commits.insert(commit, Arc::downgrade(&queue));
            queue
        };
        let guard = tokio::time::timeout(WAIT_MAX, queue.lock_owned()).await.ok()?;
        let root = dir.folder().to_owned();
        let base = Arc::new(if_possible(move || Listing::of(&root, folders)).await?);
        Some(Lease {
            stages: Arc::clone(&self.stages),
            source: commit.then(&base.shape()),
            base,
            tools: dir.settings().clone(),
            _commit: guard,
        })
    }
}

impl<N: Clone + Send + 'static> Lease<N> {
    /// Puts the files of a stage into the build directory, unless one of the `users` has had them before, or the notes do not suit.
    ///
    /// Returns the notes and the earlier users.
    pub(crate) async fn restore(
        &self,
        key: StageKey,
        users: &[String],
        suits: impl Fn(&N) -> bool,
    ) -> io::Result<Option<(N, Vec<String>)>> {
        let key = self.source.then(&key.0);
        let is_usable = |stage: &Stage<N>| stage.key == key && users.iter().all(|user| !stage.users.contains(user)) && suits(&stage.notes);
        let Some(mut stage) = locked(&self.stages).extract_if(.., |stage| is_usable(stage)).next() else { return Ok(None) };
        let (files, root) = (Arc::clone(&stage.files), self.base.root().to_owned());
        if !spawn_blocking(move || files.restore(&root)).await.map_err(io::Error::other)?? {
            spawn_blocking(move || drop(stage));
            return Ok(None);
        }
        let found = (stage.notes.clone(), stage.users.iter().cloned().collect());
        stage.users.extend(users.iter().cloned());
        self.put(stage);
        Ok(Some(found))
    }

    /// Keeps the build directory's changes as a stage. A failure only costs later builds their time.
    pub(crate) async fn save(&self, key: StageKey, users: &[String], notes: N) {
        let (base, tools) = (Arc::clone(&self.base), self.tools.clone());
        let Some(files) = if_possible(move || Snapshot::take(&base, tools)).await else { return };
        let (key, users) = (self.source.then(&key.0), users.iter().cloned().collect());
        self.put(Stage { key, files: Arc::new(files), notes, users, used_at: Instant::now() });
    }

    fn put(&self, mut stage: Stage<N>) {
        let mut stages = locked(&self.stages);
        let mut removed: Vec<_> = stages.extract_if(.., |other| other.key == stage.key).collect();
        stage.users.extend(removed.iter().flat_map(|other| other.users.clone()));
        stages.push(Stage { used_at: Instant::now(), ..stage });
        removed.extend((stages.len() > STAGES_MAX).then(|| stages.remove(0)));
        // Deleting a stage takes seconds.
        spawn_blocking(move || drop(removed));
        let stages = Arc::downgrade(&self.stages);
        tokio::spawn(async move {
            tokio::time::sleep(LIFETIME).await;
            let Some(stages) = stages.upgrade() else { return };
            let expired: Vec<_> = locked(&stages).extract_if(.., |stage| stage.used_at.elapsed() >= LIFETIME).collect();
            spawn_blocking(move || drop(expired));
        });
    }
}

/// Does blocking work that only saves time, so that its failure is no error.
async fn if_possible<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> Option<T> {
    let done = spawn_blocking(work).await.ok()?;
    done.inspect_err(|error| tracing::debug!(%error, "cannot keep a stage of a build")).ok()
}
