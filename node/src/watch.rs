//! Watches registries and adds new releases to the node's job queue.
//!
//! Each release is noticed exactly once, even if the node is killed at any moment. Jobs are stored before the cursor
//! moves, and processed files are known by package, name and checksum. [`store`] says what happens if a write fails.
//!
//! Data flows in one direction. [`source`] polls a registry. [`machine`], the pure core, decides what is new and when the
//! cursor moves. Results go to the queue and to [`store`]. Each ecosystem reads its registry in its own `watch.rs`, with
//! the types of [`quorate_engine::changes`]. Nothing is rebuilt here. GitHub Actions have no registry, so `actions` polls their tags.

pub(crate) mod actions;
mod actor;
pub mod backoff;
mod board;
pub mod machine;
pub(crate) mod pulse;
pub mod settings;
pub mod source;
pub mod status;
pub mod store;
mod summary;
pub mod unfollowed;

use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_engine::changes::wire::Wire;
use quorate_engine::pipeline::Job;
use quorate_proto::network::WatchList;
use quorate_proto::{Purl, Timestamp};
use quorate_registries::maven::FOLLOW_WARNING;
use tokio::task::{JoinSet, spawn_blocking};

use crate::clock::Reading;
use crate::queue::{Lane, Queue};
use actions::{TagWatcher, WatchedActions};
pub use actor::IsSigned;
use actor::{Actor, Shared, now};
use backoff::Jitter;
pub use board::Health;
use board::{Board, Row};
use machine::{Follow, Machine, Settings};
use pulse::Failure;
use settings::Kind;
use source::{Places, Plan, Source, plans};
use status::explain;
use store::Store;
use summary::Summary;

/// Reasons why watching cannot start.
#[derive(Debug, thiserror::Error)]
pub enum WatchError {
    /// The watch folder cannot be used.
    #[error("the watch directory in `{path}` cannot be used")]
    Folder {
        /// The data folder.
        path: PathBuf,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
    /// The HTTP client cannot be created.
    #[error("an HTTP client for watching cannot be created")]
    Client(#[source] reqwest::Error),
}

/// All watches of a node. They end when this value is dropped.
#[derive(Debug)]
pub struct Watches {
    tasks: JoinSet<()>,
    board: Board,
    /// Why entries were left out before the watches started.
    pub(crate) left_out: Vec<String>,
}

impl Watches {
    /// Starts the configured watches, or continues them. Only the process that has locked the data folder may call this.
    pub fn start(data_dir: &Path, places: &Places, queue: &Queue, is_signed: &IsSigned) -> Result<Self, WatchError> {
        Self::start_with(&WatchList::default(), data_dir, places, queue, is_signed)
    }

    /// The same, with the watch list of a network too. Its pinned releases are queued.
    pub fn start_with(list: &WatchList, data_dir: &Path, places: &Places, queue: &Queue, is_signed: &IsSigned) -> Result<Self, WatchError> {
        store::sweep(data_dir).map_err(|source| WatchError::Folder { path: data_dir.to_owned(), source })?;
        let shared = Shared { wire: Wire::new().map_err(WatchError::Client)?, queue: queue.clone(), is_signed: IsSigned::clone(is_signed) };
        let mut tasks = JoinSet::new();
        let (own, all) = (plans(&places.watch), Places { watch: places.watch.with(list), ..places.clone() });
        let mut wanted = plans(&all.watch);
        for kind in Kind::ALL.into_iter().filter(|kind| list.packages.iter().any(|package| Kind::of(package) == Some(*kind))) {
            if !wanted.iter().any(|plan| plan.is_default(kind)) {
                wanted.push(Plan::of(kind));
            }
        }
        let patience = pulse::patience(places.watch.every());
        let summary = Summary::new(&wanted, places.watch.refused(list), Summary::read(data_dir).as_ref(), patience, now());
        let board = Board::new(data_dir, summary.clone(), patience);
        for (number, plan) in wanted.into_iter().enumerate() {
            let is_pinned = |package: &&Purl| package.version().is_some() && Kind::of(package).is_some_and(|kind| plan.is_default(kind));
            let watch = Watch {
                pinned: list.packages.iter().filter(is_pinned).cloned().collect(),
                own: own
                    .iter()
                    .find(|own| (own.kind, &own.repository) == (plan.kind, &plan.repository))
                    .map(|own| (own.clone(), places.clone())),
                whole_since: summary.whole_since.get(&plan.kind).copied(),
                plan,
                places: all.clone(),
                data_dir: data_dir.to_owned(),
                shared: shared.clone(),
                row: board.row(number),
            };
            tasks.spawn(watch.run());
        }
        Ok(Self { tasks, board, left_out: Vec::new() })
    }

    /// Starts a watch for each repository of `actions`.
    pub(crate) fn add_actions(&mut self, actions: WatchedActions, watcher: TagWatcher) {
        for watch in actions.watches(watcher) {
            self.tasks.spawn(watch.run(self.board.clone(), Watch::seed()));
        }
    }

    /// The health of each watch, also of those that cannot start. It reads no file.
    pub fn health(&self) -> Vec<Health> {
        self.board.health()
    }

    /// Why entries of the watch lists are not followed.
    pub(crate) fn unfollowed(&self) -> Vec<String> {
        self.board.private().into_iter().map(unfollowed::in_private_registry).chain(self.left_out.clone()).collect()
    }

    /// The registries in which the network's list is not followed, because they are private.
    pub(crate) fn private_registries(&self) -> Vec<Kind> {
        self.board.private().into_iter().collect()
    }

    /// The repositories of actions whose watch fails or has stalled.
    pub(crate) fn failing_repositories(&self) -> Vec<(Purl, Failure)> {
        self.board.failing_repositories()
    }

    /// Ends all watches.
    pub async fn stop(&mut self) {
        self.tasks.shutdown().await;
    }

    /// Waits until a watch has panicked, which is a fault in this program. Otherwise it waits for ever.
    pub async fn ended(&mut self) {
        loop {
            match self.tasks.join_next().await {
                Some(Err(error)) if error.is_panic() => return,
                // A watch with damaged files has logged that and ended. The others go on.
                Some(_) => {}
                None => std::future::pending().await,
            }
        }
    }
}

/// The start of one watch.
struct Watch {
    plan: Plan,
    places: Places,
    /// The same without the network's list, if the node's own settings name this registry.
    own: Option<(Plan, Places)>,
    /// Releases of the network's list.
    pinned: Vec<Purl>,
    data_dir: PathBuf,
    /// Since when the registry is followed whole.
    whole_since: Option<Timestamp>,
    shared: Shared,
    row: Row,
}

impl Watch {
    /// Finds the registry and watches it. Repeats the search until it succeeds.
    async fn run(mut self) {
        let seed = Self::seed();
        let mut sources = self.sources(seed).await;
        if self.places.bars_network_from(&sources) {
            if !self.pinned.is_empty()
                || self.own.as_ref().is_none_or(|(own, _)| own.list != self.plan.list || own.follow != self.plan.follow)
            {
                self.row.private(self.plan.kind);
                tracing::warn!(
                    kind = self.plan.kind.as_str(),
                    "watch: the network's list is not followed in a private registry; if it has only public packages, set `watch.network_in_private`"
                );
            }
            let Some(own) = self.own.take() else { return self.row.found(&self.plan, Vec::new()) };
            (self.plan, self.places) = own;
            sources = self.sources(seed).await;
        } else {
            self.queue_pinned().await;
        }
        if self.plan.kind == Kind::Maven && self.plan.follow == Follow::Feed {
            tracing::warn!("watch: {FOLLOW_WARNING}");
        }
        self.row.found(&self.plan, sources.iter().map(Source::watched).collect());
        let watches = sources.into_iter().map(|registry| self.watch(registry, seed));
        futures::future::join_all(watches).await;
    }

    async fn queue_pinned(&mut self) {
        let (pinned, queue) = (std::mem::take(&mut self.pinned), self.shared.queue.clone());
        let queued =
            spawn_blocking(move || pinned.into_iter().try_for_each(|release| queue.enqueue(&Job::of(release), Lane::Watched).map(drop)));
        if let Ok(Err(error)) = queued.await {
            tracing::error!(error = &error as &dyn std::error::Error, "watch: the network's pinned releases are queued at the next start");
        }
    }

    async fn sources(&self, seed: u64) -> Vec<Source> {
        let mut jitter = Jitter::new(seed);
        let mut failures = 0;
        loop {
            match self.plan.resolve(&self.places).await {
                Ok(sources) => return sources,
                Err(error) => {
                    if failures == 0 {
                        tracing::error!(
                            kind = self.plan.kind.as_str(),
                            error = &error as &dyn std::error::Error,
                            "watch: the registry's address was not found; trying again later"
                        );
                    }
                    self.row.lost(explain(&error));
                    failures += 1;
                    let rest: Duration = backoff::rest(self.places.watch.every(), failures);
                    tokio::time::sleep(jitter.spread(rest)).await;
                }
            }
        }
    }

    async fn watch(&self, source: Source, seed: u64) {
        let (data_dir, watched) = (self.data_dir.clone(), source.watched());
        let post = self.row.post(watched.clone());
        let reason = match spawn_blocking(move || Store::open(&data_dir, watched)).await {
            Ok(Ok((store, saved, keys))) => {
                let settings = self.plan.settings_at(&source, &self.places.watch, seed);
                let settings = Settings { whole_since: self.whole_since.unwrap_or(settings.whole_since), ..settings };
                let start = Reading::now();
                let machine = Machine::new(settings, saved, keys, start.wall).with_budget(self.plan.budget());
                return Actor::new(source, machine, store, post, &self.shared, start).run().await;
            }
            Ok(Err(error)) => format!("this registry is not watched because its files cannot be used: {}", explain(&error)),
            Err(error) => format!("this registry is not watched because of an internal error: {error}"),
        };
        tracing::error!("watch: {reason}");
        post.fail(reason);
    }

    /// A random seed. Nodes that start together then poll at different times.
    fn seed() -> u64 {
        let mut bytes = [0; 8];
        match getrandom::fill(&mut bytes) {
            Ok(()) => u64::from_le_bytes(bytes),
            Err(_) => u64::from(std::process::id()),
        }
    }
}

/// The state of all watches in a data folder.
pub fn status(data_dir: &Path) -> std::io::Result<status::Status> {
    status::Status::read(data_dir)
}
