//! Watches registries and adds new releases to the node's job queue.
//!
//! Each release is noticed exactly once, even if the node is killed at any moment. Jobs are stored before the cursor
//! moves, and processed files are known by package, name and checksum. `docs/spec/watching.md` lists every write and
//! what happens if it fails.
//!
//! Data flows in one direction. [`source`] polls a registry. [`machine`], the pure core, decides what is new and when the
//! cursor moves. Results go to the queue and to [`store`]. Each ecosystem reads its registry in its own `watch.rs`, with
//! the types of [`quorate_engine::changes`]. Nothing is rebuilt here.

mod actor;
pub mod backoff;
pub mod machine;
pub mod settings;
pub mod source;
pub mod status;
pub mod store;

use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_engine::changes::wire::Wire;
use tokio::task::{JoinSet, spawn_blocking};

use crate::queue::Queue;
pub use actor::IsSigned;
use actor::{Actor, now};
use backoff::Jitter;
use machine::Machine;
use source::{Places, Plan, Source, plans};
use store::Store;

/// Reasons why watching cannot start.
#[derive(Debug, thiserror::Error)]
pub enum WatchError {
    /// The watch folder cannot be used.
    #[error("the watch folder in `{path}` cannot be used")]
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
}

impl Watches {
    /// Starts the configured watches, or continues them. Only the process that has locked the data folder may call this.
    pub fn start(data_dir: &Path, places: &Places, queue: &Queue, is_signed: &IsSigned) -> Result<Self, WatchError> {
        store::sweep(data_dir).map_err(|source| WatchError::Folder { path: data_dir.to_owned(), source })?;
        let wire = Wire::new().map_err(WatchError::Client)?;
        let mut tasks = JoinSet::new();
        for plan in plans(&places.watch) {
            let watch = Watch {
                plan,
                places: places.clone(),
                data_dir: data_dir.to_owned(),
                wire: wire.clone(),
                queue: queue.clone(),
                is_signed: IsSigned::clone(is_signed),
            };
            tasks.spawn(watch.run());
        }
        Ok(Self { tasks })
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
    data_dir: PathBuf,
    wire: Wire,
    queue: Queue,
    is_signed: IsSigned,
}

impl Watch {
    /// Finds the registry and watches it. Repeats the search until it succeeds.
    async fn run(self) {
        let seed = Self::seed();
        let sources = self.sources(seed).await;
        let watches = sources.into_iter().map(|registry| self.watch(registry, seed));
        futures::future::join_all(watches).await;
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
                    failures += 1;
                    let rest: Duration = backoff::rest(self.places.watch.every(), failures);
                    tokio::time::sleep(jitter.spread(rest)).await;
                }
            }
        }
    }

    async fn watch(&self, source: Source, seed: u64) {
        let (data_dir, watched) = (self.data_dir.clone(), source.watched());
        let opened = spawn_blocking(move || Store::open(&data_dir, watched)).await;
        match opened {
            Ok(Ok((store, saved, keys))) => {
                let machine = Machine::new(self.plan.settings(&self.places.watch, seed), saved, keys, now());
                Actor::new(source, self.wire.clone(), machine, store, self.queue.clone(), IsSigned::clone(&self.is_signed)).run().await;
            }
            Ok(Err(error)) => tracing::error!(
                error = &error as &dyn std::error::Error,
                "watch: this registry is not watched because its files cannot be used"
            ),
            Err(error) => tracing::error!(%error, "watch: this registry is not watched because of an internal error"),
        }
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
