//! Watches the version tags of GitHub Actions, and queues a job for each new release and each moved tag.
//!
//! The inspector lists the tags, remembers their commits and decides what counts as a move. [`plan`] decides which jobs follow.
//! SPEC action-comparison: In a network.

mod plan;
mod state;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use quorate_engine::pipeline::Job;
use quorate_inspect::Inspector;
use quorate_proto::Purl;
use quorate_proto::action::ActionName;
use quorate_report::text::plain;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

use super::actor::{IsSigned, now};
use super::backoff::{self, Jitter};
use super::board::Board;
use super::machine::Backlog;
use super::pulse::Failure;
use super::status::explain;
use crate::queue::{Enqueued, Lane, Queue, QueueError};
use plan::{Cause, Tag, Wanted};
pub(super) use state::RepositoryState;

/// How many repositories are listed at the same time.
const LISTINGS_MAX: usize = 2;

/// The watched actions, by repository.
#[derive(Debug, Default)]
pub(crate) struct WatchedActions(BTreeMap<Purl, BTreeSet<ActionName>>);

/// What the watches of all repositories share.
pub(crate) struct TagWatcher {
    pub(crate) inspector: Inspector,
    pub(crate) data_dir: PathBuf,
    pub(crate) queue: Queue,
    pub(crate) is_signed: IsSigned,
    pub(crate) every: Duration,
    pub(crate) backlog: Backlog,
}

/// The watch of one repository.
pub(super) struct RepositoryWatch {
    watcher: Arc<TagWatcher>,
    turns: Arc<Semaphore>,
    repository: Purl,
    actions: BTreeSet<ActionName>,
}

impl WatchedActions {
    /// Collects the actions among the entries of a watch list. An entry with a version only asks for that release.
    pub(crate) fn among<'p>(entries: impl Iterator<Item = &'p Purl>) -> Self {
        let mut repositories = BTreeMap::<_, BTreeSet<_>>::new();
        for action in entries.filter(|entry| entry.version().is_none()).filter_map(ActionName::selected_by) {
            repositories.entry(action.package()).or_default().insert(action);
        }
        Self(repositories)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes the files of all other repositories from a data directory.
    pub(crate) fn sweep(&self, data_dir: &Path) -> io::Result<()> {
        state::sweep(data_dir, self.0.keys())
    }

    pub(super) fn watches(self, watcher: TagWatcher) -> impl Iterator<Item = RepositoryWatch> {
        let watcher = Arc::new(watcher);
        let turns = Arc::new(Semaphore::new(LISTINGS_MAX));
        self.0.into_iter().map(move |(repository, actions)| RepositoryWatch {
            watcher: Arc::clone(&watcher),
            turns: Arc::clone(&turns),
            repository,
            actions,
        })
    }
}

impl RepositoryWatch {
    /// Polls the repository until the task is dropped.
    ///
    /// If the file of the watch cannot be read, the tags are still polled, because a moved tag is found without it. That file is never
    /// replaced, since a newer release may have written it.
    pub(super) async fn run(self, board: Board, seed: u64) {
        let mut state = RepositoryState::new(&self.repository);
        let mut unreadable = self.load(&mut state).err();
        if let Some(problem) = &unreadable {
            tracing::error!(package = %self.repository, "watch: {problem}");
        }
        let mut jitter = Jitter::new(seed);
        // Watches restart whenever the network's list changes, which must not cause a request for every repository.
        let mut pause = self.rest_of_pause(&state);
        loop {
            // Each failure after the first one has followed a pause of at least one interval, also before a restart.
            let lasted = self.watcher.every.saturating_mul(state.failures.saturating_sub(1));
            let problem = unreadable.clone().or_else(|| state.problem.clone());
            board.show_repository(&self.repository, problem.map(|problem| Failure::new(problem, lasted)));
            tokio::time::sleep(pause).await;
            unreadable = unreadable.and_then(|_| self.load(&mut state).err());
            self.poll(&mut state).await;
            if unreadable.is_none() {
                self.save(state.clone()).await;
            }
            pause = jitter.spread(backoff::rest(self.watcher.every, state.failures));
        }
    }

    /// Replaces `state` with the stored one, or returns why that cannot be read.
    fn load(&self, state: &mut RepositoryState) -> Result<(), String> {
        let loaded = RepositoryState::load(&self.watcher.data_dir, &self.repository);
        *state =
            loaded.map_err(|error| format!("the file of the watch cannot be read, so its progress is not stored: {}", explain(&error)))?;
        Ok(())
    }

    fn rest_of_pause(&self, state: &RepositoryState) -> Duration {
        let has_begun = self.actions.iter().all(|action| state.progress.actions.contains(&action.file_name()));
        let elapsed = state.succeeded_at.filter(|_| has_begun).and_then(|at| u64::try_from(now().unix_seconds() - at.unix_seconds()).ok());
        elapsed.map_or(Duration::ZERO, |seconds| self.watcher.every.saturating_sub(Duration::from_secs(seconds)))
    }

    async fn poll(&self, state: &mut RepositoryState) {
        let package = &self.repository;
        let problem = self.queue_news(state).await.err().map(|error| plain(&format!("{error:#}")));
        match (&state.problem, &problem) {
            (None, Some(problem)) => tracing::warn!(%package, problem, "watch: cannot list the tags, so a moved tag would go unnoticed"),
            (Some(_), None) => tracing::info!(%package, "watch: the tags can be listed again"),
            _ => {}
        }
        state.polled_at = Some(now().whole_seconds());
        state.succeeded_at = if problem.is_none() { state.polled_at } else { state.succeeded_at };
        state.failures = if problem.is_none() { 0 } else { state.failures.saturating_add(1) };
        state.problem = problem;
    }

    async fn save(&self, state: RepositoryState) {
        let watcher = Arc::clone(&self.watcher);
        if let Ok(Err(error)) = spawn_blocking(move || state.save(&watcher.data_dir)).await {
            tracing::warn!(package = %self.repository, %error, "watch: cannot store the state of the watch");
        }
    }

    /// Stores the jobs before it records the progress, so that a crash in between only repeats some jobs.
    async fn queue_news(&self, state: &mut RepositoryState) -> anyhow::Result<()> {
        let turn = self.turns.acquire().await?;
        let listing = self.watcher.inspector.action_tags(&self.repository).await?;
        drop(turn);
        let tags = listing.tags.into_iter().map(|tag| Tag { name: tag.name, commit: tag.commit, moved_from: tag.moved_from });
        let tags: Vec<_> = tags.collect();
        let wanted = state.progress.wanted(&self.actions, &tags, self.watcher.backlog);
        let watcher = Arc::clone(&self.watcher);
        spawn_blocking(move || wanted.into_iter().try_for_each(|wanted| watcher.enqueue(wanted))).await??;
        state.progress.advance(&self.actions, &tags);
        state.moved = tags.into_iter().filter(|tag| tag.moved_from.is_some()).map(|tag| tag.name).collect();
        Ok(())
    }
}

impl TagWatcher {
    fn enqueue(&self, wanted: Wanted) -> Result<(), QueueError> {
        let Wanted { artifact, commit, cause } = wanted;
        if (self.is_signed)(&artifact) {
            return Ok(());
        }
        let job = Job { file: Some(artifact.slot.file), ..Job::of(artifact.slot.package) };
        // A move is never left to other operators, because they may not remember the tag's earlier commit.
        let lane = if matches!(cause, Cause::Moved(_)) { Lane::Asked } else { Lane::Watched };
        // This time only makes the job urgent. It is never signed, so no cooldown counts from it.
        let noticed_at = (cause != Cause::Backlog).then(now);
        let (id, enqueued) = self.queue.enqueue_released(&job, lane, noticed_at)?;
        match cause {
            _ if enqueued == Enqueued::Already => {}
            Cause::Moved(from) => tracing::warn!(package = %job.package, %from, to = %commit, job = %id, "watch: a version tag has moved"),
            Cause::Released | Cause::Backlog => tracing::info!(package = %job.package, %commit, job = %id, "watch: new release queued"),
        }
        Ok(())
    }
}
