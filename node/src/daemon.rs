//! The running node: one loop that connects queue, builds, feeds and mesh.
//!
//! A job is queued, built, staged, signed and published. Each step is durable before the next one begins. A start after
//! `kill -9` needs no code of its own: every round reads the files and continues from there.

mod actions;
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
mod safety;
mod share;
mod show;
mod sight;
mod spans;
mod tasks;
mod work;
pub mod worker;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::OptionFuture;
use quorate_durable as durable;
use quorate_engine::pipeline::Job;
use quorate_gossip::{LimitedAddresses, Mesh, MeshConfig, MeshError, Reach};
use quorate_proto::NodeId;
use quorate_registries::cache::memory::MemoryFolder;
use quorate_registries::http::authorities;
use quorate_schedule::Scheduler;
use quorate_tally::{Policy, PolicyError};
use quorate_tlog::VerifierKey;
use serde::{Deserialize, Serialize};
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, MissedTickBehavior};

use crate::blob::{BlobError, BlobStore};
use crate::clock::Reading;
use crate::comparisons::{Journal, Limits};
use crate::config::{Config, ConfigError};
use crate::farm::Farm;
use crate::farm::link::Welcome;
use crate::farm::roster::Roster;
use crate::farm::service;
use crate::feed::{FeedError, Feeds, Own};
use crate::intermediates::{Kept, KeptError};
use crate::key::KeyFileError;
use crate::logs::Logs;
use crate::mesh::{self, MeshStore};
use crate::queue::{self, Counts, Lane, Queue, QueueError};
use crate::submit::comparisons::ComparisonSubmitter;
use crate::submit::logged::{Log, Logged, Subject};
use crate::submit::standing::Standing;
use crate::submit::{Submitter, link};
use crate::watch::settings::Kind;
use crate::watch::{WatchError, Watches};
use crate::witness::{self, Serving};
use engines::{Engines, Recipe};
use figures::Results;
use guard::{Guard, Sources};
use health::Signing;
use identity::Identity;
pub use identity::IdentityError;
use membership::{Membership, News};
use monitoring::{Monitoring, Watched};
use moves::Moves;
use orders::Orders;
use outage::Outage;
pub use safety::FirstSignature;
use sight::Sight;
use work::{Comparing, Parts, Shared, Work};

/// How often the queue is looked at. A new job waits at most this long.
const QUEUE_EVERY: Duration = Duration::from_millis(150);

/// How often jobs and watches are looked at for `/metrics` and `/readyz`.
const COUNT_EVERY: Duration = Duration::from_secs(1);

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

/// Runs a node until SIGTERM or SIGINT, or until an error that it must not continue after.
pub async fn run(config: Config, first: FirstSignature) -> Result<(), DaemonError> {
    // Before the start: a node whose `ready.json` exists must end cleanly.
    let stop = quorate_listen::stop_signal().map_err(|source| DaemonError::Io { path: "signals".into(), source })?;
    let mut daemon = Daemon::start(config, first).await?;
    let outcome = daemon.work(stop).await;
    daemon.stop().await;
    outcome
}

struct Daemon {
    config: Config,
    feeds: Feeds,
    mesh: Mesh,
    work: Work,
    watches: Watches,
    membership: Membership,
    queue: Queue,
    witness: Option<Serving>,
    showing: JoinHandle<()>,
    guard: Guard,
    signing: watch::Sender<Signing>,
    counts: watch::Sender<Counts>,
    sight: watch::Sender<Sight>,
    monitoring: Option<Monitoring>,
    workers: Option<service::Serving>,
    outage: Outage,
    ready: PathBuf,
}

fn read_policy(config: &Config) -> Result<Policy, DaemonError> {
    let path = || config.node.policy.clone();
    let text =
        std::fs::read(path()).and_then(quorate_lockfile::decode_exact).map_err(|source| DaemonError::NoPolicy { path: path(), source })?;
    Policy::parse(&text).map_err(|source| DaemonError::Policy { path: path(), source })
}

/// Keeps copies and caches within their limits. Returns the folders whose free space is reported.
fn look_after_disk(config: &Config, feeds: &Feeds) -> Result<[(&'static str, PathBuf); 3], DaemonError> {
    let engine = config.engine()?;
    let folders = [("data", config.data_dir.clone()), ("work", engine.work_dir.clone()), ("cache", engine.cache_dir.clone())];
    MemoryFolder::sweep_in_data(&config.data_dir).map_err(|source| DaemonError::Io { path: config.data_dir.clone(), source })?;
    tasks::spawn("limits the feeds of other nodes", disk::limit_others(feeds.clone(), config.mesh.others_bytes_max));
    tasks::spawn("cleans the cache", disk::tidy(engine, Some(config.data_dir.clone()), config.build.cache_bytes_max));
    Ok(folders)
}

impl Daemon {
    async fn start(config: Config, first: FirstSignature) -> Result<Self, DaemonError> {
        let io = |source| DaemonError::Io { path: config.data_dir.clone(), source };
        std::fs::create_dir_all(&config.data_dir).map_err(io)?;
        let ready = config.data_dir.join("ready.json");
        let policy = read_policy(&config)?;
        let identity = Identity::load(&config.node.key, &config.node.certificate)?;
        let mut membership = Membership::load(&config, &policy, identity.operator())?;
        config.source.git_warning().inspect(|warning| tracing::warn!("{warning}"));
        let blobs = BlobStore::open(&config.data_dir.join("blobs"))?;
        let own = Own { node: identity.node(), operator: identity.operator() };
        let feeds = Feeds::open(&config.data_dir, own, membership.enrolled(), blobs)?;
        // This process holds the lock from here on, so the file of an earlier process is out of date.
        let _ = std::fs::remove_file(&ready);
        trust_authorities(&config)?;
        membership.follow(&config, &policy);
        let queue = Queue::open(&config.data_dir)?;
        queue_unlisted(&config, &queue, &feeds)?;
        let policy_log = policy.log().map(|log| log.key.as_str());
        let logs = Logs::open(&config.data_dir, &log_keys(&config, policy_log)).map_err(io)?;
        let witness = start_witness(&config, policy_log, &logs).await?;
        let store = MeshStore::new(feeds.clone(), logs.clone(), &config.data_dir);
        let mesh = start_mesh(&config, &identity, store)?;
        let signed = Arc::new(Notify::new());
        let log = policy.log().and_then(Log::of);
        let subject = log.map(|log| Subject { feeds: feeds.clone(), node: identity.node(), log, logs: logs.clone() });
        let (own, standing) = start_submitter(&config, &feeds, &signed, subject)?.unzip();
        if let Some(orders) = Orders::begin(&config, &policy, &queue, &feeds) {
            tasks::spawn(orders::FOLLOWS_ORDERS, orders.run());
        }
        let showing = tokio::spawn(show::run(mesh.clone(), feeds.clone(), logs, own.flatten(), config.data_dir.clone()));
        let farm = Farm::new(&config.workers, config.build.jobs > 0);
        let moves = Arc::new(Moves::new(&policy, config.coordinator.submit.as_deref()));
        moves.set_debian(membership.debian());
        let (jobs, results) = (queue.run(config.queue.postgres.as_ref(), work::now())?, Results::default());
        let workers = serve_workers(&config, &farm, &moves)?;
        let parts = open_work_parts(&config)?;
        let shared = Shared { feeds: feeds.clone(), jobs, farm, mesh: mesh.clone(), signed, results: results.clone(), parts };
        let mut work = Work::new(shared, identity, config.commit.terms(&membership.members), moves);
        work.follow_network(membership.share(&config), membership.beacon());
        let watches = membership.begin_work(&config, &queue, &feeds)?;
        let folders = look_after_disk(&config, &feeds)?;
        let sources = Sources { feeds: feeds.clone(), mesh: mesh.clone(), standing };
        let mut guard = Guard::new(first, &config, sources).await;
        let (signing, may_sign) =
            watch::channel(Signing { certificate: work.certified(), danger: guard.danger().await?, is_removed: membership.is_removed });
        let (counts, outage) = first_look(&mut work)?;
        let (service, sight) = (workers.as_ref().map(|serving| serving.service.clone()), watch::Sender::default());
        let (seen, jobs, away) = (sight.subscribe(), counts.subscribe(), outage.clone());
        let state = Watched { signing: may_sign, sight: seen, outage: away, results, jobs, workers: service, mesh: mesh.clone(), folders };
        let monitoring = OptionFuture::from(config.monitoring.listen.map(|address| Monitoring::start(address, state))).await.transpose()?;
        let daemon = Self {
            config,
            feeds,
            mesh,
            work,
            watches,
            membership,
            queue,
            witness,
            showing,
            guard,
            signing,
            counts,
            sight,
            monitoring,
            workers,
            outage,
            ready,
        };
        daemon.write_ready().await.map(|()| daemon)
    }

    /// Writes `ready.json`.
    async fn write_ready(&self) -> Result<(), DaemonError> {
        let addresses: Vec<String> = self.mesh.listening().await?.iter().map(ToString::to_string).collect();
        ports::remember(&self.config.data_dir, &addresses);
        let ready = Ready {
            schema: "quorate-ready/v1".to_owned(),
            node: self.work.node(),
            peer_id: self.mesh.peer_id().to_string(),
            addresses,
            witness: self.witness.as_ref().map(|witness| witness.listening.clone()),
            monitoring: self.monitoring.as_ref().map(|monitoring| monitoring.url.clone()),
            workers: self.workers.as_ref().map(|workers| workers.address.to_string()),
            pid: std::process::id(),
        };
        let json = serde_json::to_vec_pretty(&ready).expect("texts and numbers always serialise");
        durable::replace(&self.ready, &json).map_err(|source| DaemonError::Io { path: self.ready.clone(), source })?;
        tracing::info!(node = %ready.node, addresses = ?ready.addresses, "node listens");
        Ok(())
    }

    async fn work(&mut self, stop: impl Future<Output = ()>) -> Result<(), DaemonError> {
        let mut stop = std::pin::pin!(stop);
        let mut halted = self.feeds.halted();
        let mut round = tokio::time::interval(QUEUE_EVERY);
        round.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut count = tokio::time::interval(COUNT_EVERY);
        loop {
            tokio::select! {
                () = &mut stop => return Ok(()),
                // A peer may have shown a second history before this loop began.
                reason = async { halted.wait_for(Option::is_some).await.map(|reason| reason.clone().unwrap_or_default()) } => {
                    return Err(FeedError::Halted { reason: reason.map_err(|_| DaemonError::Task)? }.into());
                }
                () = self.watches.ended() => return Err(DaemonError::Task),
                news = self.membership.changed() => self.follow(news).await?,
                () = self.work.progress() => self.round().await?,
                _ = round.tick() => self.round().await?,
                _ = count.tick(), if self.monitoring.is_some() => self.take_stock(),
            }
        }
    }

    /// Counts the jobs, and looks at the watches.
    fn take_stock(&mut self) {
        // The next round reports a database that is away.
        if let Ok(counts) = self.work.counts() {
            self.counts.send_replace(counts);
        }
        let (watches, every) = (self.watches.health(), self.config.watch.every());
        let actions = self.watches.failing_repositories();
        self.sight.send_modify(|sight| {
            *sight = sight.after(watches, actions, every, Instant::now().into_std());
            sight.unfollowed = self.watches.unfollowed();
            sight.load = self.work.load();
        });
    }

    /// Applies a change of the network's operators, watch list or beacon.
    async fn follow(&mut self, news: News) -> Result<(), DaemonError> {
        self.work.follow_network(self.membership.share(&self.config), self.membership.beacon());
        self.work.moves.set_debian(self.membership.debian());
        if news.members {
            self.feeds.enrol(self.membership.enrolled());
            self.work.set_terms(self.config.commit.terms(&self.membership.members));
        }
        if news.list {
            self.watches.stop().await;
            self.watches = self.membership.watch(&self.config, &self.queue, &self.feeds)?;
        }
        Ok(())
    }

    /// Checks build witnesses of others, signs staged outcomes, and starts builds.
    async fn round(&mut self) -> Result<(), DaemonError> {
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
        self.queue.set_full(self.work.load().pauses_watch());
        Ok(())
    }

    async fn stop(self) {
        // Scripts take this file for a running node, so it goes first.
        let _ = std::fs::remove_file(&self.ready);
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

/// Counts the jobs at the start. A database that is away does not end the node: it waits.
fn first_look(work: &mut Work) -> Result<(watch::Sender<Counts>, Outage), DaemonError> {
    let outage = Outage::default();
    let counts = match work.counts() {
        Err(DaemonError::Queue(QueueError::Database(error))) => {
            outage.note(&error);
            Counts { states: queue::State::NAMES.map(|state| (state, 0)), ..Counts::default() }
        }
        counted => counted?,
    };
    Ok((watch::Sender::new(counts), outage))
}

/// Queues the listed releases of registries that are not watched. Releases with a result are left out: only `enqueue` builds
/// them again.
fn queue_unlisted(config: &Config, queue: &Queue, feeds: &Feeds) -> Result<(), DaemonError> {
    let signed = feeds.signed();
    for package in config.watch.packages.iter().filter(|package| Kind::of(package).is_none() && package.version().is_some()) {
        let job = Job::of(package.clone());
        if !queue::is_done(&job, signed.keys()) {
            queue.enqueue(&job, Lane::Watched)?;
        }
    }
    Ok(())
}

fn engines(config: &Config) -> Result<Engines, DaemonError> {
    let data_dir = Some(config.data_dir.clone());
    let image_repositories = config.build.image_repositories.clone();
    Ok(Engines::new(Recipe { config: config.engine()?, forges: config.forges()?, image_repositories, data_dir, shared_cache: None }))
}

fn trust_authorities(config: &Config) -> Result<(), DaemonError> {
    let authorities = config.authorities()?;
    authorities::trust(&authorities);
    let shared = authorities::share_with_git(&authorities, &config.data_dir.join("git-authorities.pem"));
    shared.map_err(|source| DaemonError::Io { path: config.data_dir.clone(), source })
}

fn serve_workers(config: &Config, farm: &Farm, moves: &Arc<Moves>) -> Result<Option<service::Serving>, DaemonError> {
    let Some(address) = config.workers.listen else { return Ok(None) };
    let welcome = Welcome {
        name: String::new(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        lease_seconds: config.workers.lease_seconds,
        wall_seconds: config.limits.wall_seconds,
        memory_bytes: config.limits.memory_bytes,
        process_count_max: config.limits.process_count_max,
        contact: config.registry.contact.clone().unwrap_or_default(),
    };
    tasks::spawn("follows declarations", Arc::clone(moves).follow());
    let serving = service::Serving::start(address, farm.clone(), Roster::of(&config.data_dir), welcome);
    serving.map(Some).map_err(|error| DaemonError::Workers(error.into()))
}

async fn start_witness(config: &Config, policy_log: Option<&str>, logs: &Logs) -> Result<Option<Serving>, DaemonError> {
    let Some(section) = &config.witness else { return Ok(None) };
    Ok(Some(Serving::start(section, &config.data_dir, policy_log, Some(logs.clone())).await?))
}

fn start_mesh(config: &Config, identity: &Identity, store: MeshStore) -> Result<Mesh, DaemonError> {
    let mesh = MeshConfig {
        listen: config.mesh.listen.clone(),
        bootstrap: config.mesh.bootstrap.clone(),
        peers_wanted: config.mesh.peers_wanted,
        external: config.mesh.external.clone(),
        // A relay must be reachable without help: only other relays could confirm its address.
        reach: if config.mesh.relay { Reach::Open } else { config.mesh.reach.into() },
        relay: config.mesh.relay,
        connections_max: config.mesh.connections_max,
        limited: LimitedAddresses::Public,
        memory_bytes_max: config.mesh.memory_bytes_max,
        seed: u64::from(std::process::id()),
    };
    let (store, listen) = (Arc::new(store), ports::as_before(&config.data_dir, &mesh.listen));
    // Another program may have taken an earlier port.
    let as_before = Mesh::start(identity.key(), MeshConfig { listen, ..mesh.clone() }, Arc::clone(&store));
    let (mesh, _task) = as_before.or_else(|_| Mesh::start(identity.key(), mesh, store))?;
    Ok(mesh)
}

/// The keys of the followed logs: the policy's log and the witnessed ones. Invalid keys are left out, because the start of
/// the witness reports them.
fn log_keys(config: &Config, policy_log: Option<&str>) -> Vec<VerifierKey> {
    let witnessed = config.witness.iter().flat_map(|witness| &witness.logs).map(String::as_str);
    witnessed.chain(policy_log).filter_map(|text| text.parse().ok()).collect()
}

/// What the coordinator says about the own feed: which entries are in its log, if the policy names one, and its [`Standing`].
type Heard = (Option<watch::Receiver<Logged>>, watch::Receiver<Option<Standing>>);

/// Starts to submit own entries, and to ask about them.
fn start_submitter(config: &Config, feeds: &Feeds, signed: &Arc<Notify>, subject: Option<Subject>) -> Result<Option<Heard>, DaemonError> {
    if config.coordinator.submit.is_none() || subject.is_none() {
        tokio::spawn(crate::submit::logged::warn_without_log(feeds.clone()));
    }
    let Some(link) = coordinator_link(config)? else { return Ok(None) };
    let submitter = Submitter::new(feeds.clone(), link, config.data_dir.join("submitted"), Arc::clone(signed));
    let standing = submitter.standing();
    let sought = subject.map(|subject| submitter.seeker(subject, config.data_dir.join("logged")));
    tasks::spawn("submits results", submitter.run());
    let logged = sought.map(|(seeker, shown)| {
        tasks::spawn("looks for results in the log", seeker.run());
        shown
    });
    Ok(Some((logged, standing)))
}

fn coordinator_link(config: &Config) -> Result<Option<link::Link>, DaemonError> {
    let Some(address) = &config.coordinator.submit else { return Ok(None) };
    let plain = tonic::transport::Endpoint::new(address.clone()).map_err(DaemonError::Submit)?;
    Ok(Some(link::to(address, plain).map_err(WatchError::Client)?))
}

/// Opens what only the work on jobs uses, and starts to submit the journal of comparisons.
fn open_work_parts(config: &Config) -> Result<Parts, DaemonError> {
    let (journal, rankings) = Journal::open(&config.data_dir.join("comparisons"), Limits::DEFAULT).map_err(QueueError::from)?;
    let signed = Arc::new(Notify::new());
    if let Some(link) = coordinator_link(config)? {
        tasks::spawn("submits comparisons", ComparisonSubmitter::new(journal.clone(), link, Arc::clone(&signed)).run());
    }
    let clock = work::QueueClock::open(&config.data_dir, Reading::now());
    Ok(Parts {
        clock,
        kept: Kept::open(&config.data_dir)?,
        engines: engines(config)?,
        comparing: Comparing::new(journal, config.coordinator.submit.is_some(), signed),
        scheduler: Scheduler::new(rankings.into_iter().map(|ranking| (ranking.job, ranking.turn, ranking.need))),
    })
}
