//! The running node: one loop that connects queue, builds, feeds and mesh.
//!
//! A job is queued, built, staged, signed and published. Each step is durable before the next one begins. A start after
//! `kill -9` needs no code of its own: every round reads the files and continues from there.

mod actions;
mod allowance;
mod builds;
mod catch_up;
mod disk;
mod engines;
pub mod expiry;
mod figures;
mod guard;
mod health;
mod identity;
mod membership;
mod monitoring;
mod moves;
mod orders;
mod outage;
mod ports;
mod reporter;
mod safety;
mod share;
mod show;
mod sight;
mod spans;
mod start;
mod state;
mod tasks;
mod work;
pub mod worker;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use quorate_gossip::{Mesh, MeshError};
use quorate_proto::NodeId;
use quorate_proto::node_report::RequestTerms;
use quorate_schedule::Role;
use quorate_tally::PolicyError;
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::MissedTickBehavior;

use crate::blob::BlobError;
use crate::clock::Reading;
use crate::config::{Config, ConfigError, Participation};
use crate::farm::service;
use crate::feed::{FeedError, Feeds};
use crate::intermediates::KeptError;
use crate::key::KeyFileError;
use crate::mesh;
use crate::queue::{Counts, JobId, Queue, QueueError};
use crate::watch::{WatchError, Watches};
use crate::witness::{self, Serving};
use allowance::{Allowance, Usage};
use guard::Guard;
use health::Signing;
pub use identity::IdentityError;
use membership::{Membership, News};
use monitoring::Monitoring;
use outage::Outage;
use reporter::Reporter;
pub use safety::FirstSignature;
use sight::Sight;
use work::Work;

/// How often the queue is looked at. A new job waits at most this long.
const QUEUE_EVERY: Duration = Duration::from_millis(150);

/// How often jobs and watches are looked at for `/metrics` and `/readyz`.
const COUNT_EVERY: Duration = Duration::from_secs(1);

const READY: &str = "ready.json";

/// The file `ready.json` in the data folder. It exists while the node listens.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Ready {
    /// Version of the file: `quorate-ready/v1`.
    pub schema: String,
    /// The node.
    pub node: NodeId,
    /// The libp2p identity of the node.
    pub peer_id: String,
    /// Addresses that peers can dial.
    pub addresses: Vec<String>,
    /// Address and key of the witness, if the node is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub witness: Option<witness::Listening>,
    /// Address of `/healthz`, `/readyz` and `/metrics`, if the node serves them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub monitoring: Option<String>,
    /// Host and port on which workers connect, if the node has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workers: Option<String>,
    /// The id of the process.
    pub pid: u32,
}

/// Why a node does not start, or stops.
#[derive(Debug, thiserror::Error)]
pub enum DaemonError {
    /// The configuration is not valid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A key file cannot be used.
    #[error(transparent)]
    Key(#[from] KeyFileError),
    /// The certificate cannot be used.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The policy cannot be read.
    #[error("cannot read policy `{path}`: it names the operators whose results count, this node's included")]
    NoPolicy {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
    /// The policy is not valid.
    #[error("policy `{path}` is not valid")]
    Policy {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: PolicyError,
    },
    /// A file cannot be read or written.
    #[error("cannot use `{path}`")]
    Io {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
    /// The content store failed.
    #[error(transparent)]
    Blob(#[from] BlobError),
    /// The feeds cannot be used.
    #[error(transparent)]
    Feed(#[from] FeedError),
    /// The queue cannot be used.
    #[error(transparent)]
    Queue(#[from] QueueError),
    /// Watching cannot begin.
    #[error(transparent)]
    Watch(#[from] WatchError),
    /// The stored intermediates cannot be used.
    #[error(transparent)]
    Intermediates(#[from] KeptError),
    /// The witness cannot start.
    #[error(transparent)]
    Witness(#[from] witness::StartError),
    /// The node cannot listen for `/healthz`, `/readyz` and `/metrics`.
    #[error("cannot listen on {address}: choose another address in `monitoring.listen`")]
    Monitoring {
        /// The address.
        address: SocketAddr,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
    /// Workers cannot be served.
    #[error("cannot serve workers")]
    Workers(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The mesh cannot start.
    #[error(transparent)]
    Mesh(#[from] MeshError),
    /// The coordinator's address is not valid.
    #[error("`coordinator.submit` is not a valid address")]
    Submit(#[source] tonic::transport::Error),
    /// A task of the node has ended, which is a fault in this program.
    #[error("a task of the node has ended unexpectedly: restart the node, and report this")]
    Task,
}

/// Why a node has ended in good order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Ended {
    /// It was told to stop.
    Told,
    /// A volunteer has become a voter, or the reverse. The process must start again, because the two run different tasks.
    RoleChanged,
}

/// Runs a node until SIGTERM or SIGINT, or until an error that it must not continue after.
pub async fn run(config: Config, first: FirstSignature) -> Result<(), DaemonError> {
    Box::pin(run_with(config, Participation::default(), first)).await.map(drop)
}

/// The same, with the settings that [`Config`] has no field for.
pub async fn run_with(config: Config, participation: Participation, first: FirstSignature) -> Result<Ended, DaemonError> {
    // Before the start: a node whose `ready.json` exists must end cleanly.
    let stop = quorate_listen::stop_signal().map_err(|source| DaemonError::Io { path: "signals".into(), source })?;
    let mut daemon = Box::pin(Daemon::start(config, participation, first)).await?;
    let outcome = daemon.work(stop).await;
    Box::pin(daemon.stop()).await;
    outcome
}

struct Daemon {
    config: Config,
    role: Role,
    feeds: Feeds,
    mesh: Mesh,
    work: Work,
    watches: Watches,
    /// False while the daily limit of downloads stops the watches.
    is_watching: bool,
    allowance: Allowance,
    membership: Membership,
    queue: Queue,
    /// The jobs that mismatches have called.
    called: mpsc::UnboundedReceiver<JobId>,
    reporter: Option<Reporter>,
    requests: watch::Receiver<RequestTerms>,
    witness: Option<Serving>,
    showing: JoinHandle<()>,
    guard: Guard,
    signing: watch::Sender<Signing>,
    counts: watch::Sender<Counts>,
    sight: watch::Sender<Sight>,
    monitoring: Option<Monitoring>,
    workers: Option<service::Serving>,
    outage: Outage,
}

impl Daemon {
    async fn work(&mut self, stop: impl Future<Output = ()>) -> Result<Ended, DaemonError> {
        let mut stop = std::pin::pin!(stop);
        let mut halted = self.feeds.halted();
        let mut round = tokio::time::interval(QUEUE_EVERY);
        round.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut count = tokio::time::interval(COUNT_EVERY);
        while self.membership.role() == self.role {
            tokio::select! {
                () = &mut stop => return Ok(Ended::Told),
                // A peer may have shown a second history before this loop began.
                reason = async { halted.wait_for(Option::is_some).await.map(|reason| reason.clone().unwrap_or_default()) } => {
                    return Err(FeedError::Halted { reason: reason.map_err(|_| DaemonError::Task)? }.into());
                }
                () = self.watches.ended() => return Err(DaemonError::Task),
                news = self.membership.changed() => self.follow(news).await?,
                () = self.work.progress() => self.round().await?,
                _ = round.tick() => self.round().await?,
                Some(id) = self.called.recv() => self.work.call(id),
                _ = count.tick(), if self.monitoring.is_some() || self.reporter.is_some() => self.take_stock(),
            }
        }
        Ok(Ended::RoleChanged)
    }

    /// Applies a change of the network's operators, watch list or beacon.
    async fn follow(&mut self, news: News) -> Result<(), DaemonError> {
        self.work.set_share(self.membership.share(&self.config));
        self.work.moves.set_debian(self.membership.debian());
        if news.members {
            self.feeds.enrol(self.membership.enrolled());
            self.work.set_terms(self.config.commit.terms(&self.membership.members));
        }
        if news.list { self.restart_watches().await } else { Ok(()) }
    }

    async fn restart_watches(&mut self) -> Result<(), DaemonError> {
        self.watches.stop().await;
        if self.is_watching {
            self.watches = self.membership.watch(&self.config, &self.queue, &self.feeds)?;
        }
        Ok(())
    }

    /// Applies the limits on the processor and on downloads. The watches stop too, because following a registry takes gigabytes a day.
    async fn keep_limits(&mut self) -> Result<(), DaemonError> {
        self.allowance.note(Usage::now(self.work.is_busy()));
        self.work.is_resting = self.allowance.must_rest();
        let may_watch = !self.allowance.has_used_downloads();
        if std::mem::replace(&mut self.is_watching, may_watch) == may_watch {
            return Ok(());
        }
        if !may_watch {
            tracing::warn!("the node has reached `limits.download_bytes_per_day`, and continues at midnight UTC");
        }
        self.restart_watches().await
    }

    /// Checks build witnesses of others, signs staged outcomes, and starts builds.
    async fn round(&mut self) -> Result<(), DaemonError> {
        self.keep_limits().await?;
        self.work.checked_clock = Reading::now();
        let signing =
            Signing { certificate: self.work.certified(), danger: self.guard.danger().await?, is_removed: self.membership.is_removed };
        let may_sign = signing.danger.is_none();
        self.signing.send_replace(signing);
        if may_sign {
            self.work.check().await?;
        }
        match self.work.round(&self.config, may_sign).await {
            Err(DaemonError::Queue(QueueError::Database(error))) => {
                self.outage.note(&error);
                self.work.note_queue_failure();
                tokio::time::sleep(QUEUE_EVERY).await;
            }
            Ok(()) => self.outage.end(),
            other => other?,
        }
        Ok(())
    }

    async fn stop(self) {
        // Scripts take this file for a running node, so it goes first.
        let _ = std::fs::remove_file(self.config.data_dir.join(READY));
        if let Some(witness) = self.witness {
            witness.stop();
        }
        if let Some(monitoring) = self.monitoring {
            monitoring.stop();
        }
        drop(self.workers);
        self.showing.abort();
        // A write may still be running. It would create the file again after its removal.
        let _ = self.showing.await;
        let _ = std::fs::remove_file(mesh::status::path(&self.config.data_dir));
        self.work.stop().await;
        self.mesh.stop().await;
        tracing::info!("node ends");
    }
}
