//! Opens the node's files, and starts its tasks.

use std::path::PathBuf;
use std::sync::Arc;

use futures::future::OptionFuture;
use quorate_durable as durable;
use quorate_engine::pipeline::Job;
use quorate_gossip::{LimitedAddresses, Mesh, MeshConfig, Reach};
use quorate_proto::OperatorId;
use quorate_proto::node_report::RequestTerms;
use quorate_registries::cache::memory::MemoryFolder;
use quorate_registries::http::authorities;
use quorate_schedule::{Role, Scheduler};
use quorate_tally::Policy;
use quorate_tlog::VerifierKey;
use tokio::sync::{Notify, mpsc, watch};

use super::allowance::{Allowance, Usage};
use super::catch_up::CatchUp;
use super::engines::{Engines, Recipe};
use super::figures::Results;
use super::guard::{Guard, Sources};
use super::health::Signing;
use super::identity::Identity;
use super::membership::Membership;
use super::monitoring::{Monitoring, Watched};
use super::moves::Moves;
use super::orders::{self, Orders, Signers};
use super::outage::Outage;
use super::reporter::Reporter;
use super::work::{self, Comparing, Parts, Shared, Work};
use super::{Daemon, DaemonError, FirstSignature, READY, Ready, disk, ports, show, tasks};
use crate::blob::BlobStore;
use crate::clock::Reading;
use crate::comparisons::{Journal, Limits};
use crate::config::{Config, MeshSection, Participation};
use crate::farm::link::Welcome;
use crate::farm::roster::Roster;
use crate::farm::{Farm, service};
use crate::feed::{FeedError, Feeds, Own};
use crate::intermediates::Kept;
use crate::logs::Logs;
use crate::mesh::MeshStore;
use crate::queue::{self, Counts, JobId, Lane, Queue, QueueError};
use crate::submit::comparisons::ComparisonSubmitter;
use crate::submit::logged::{Log, Logged, Subject};
use crate::submit::standing::Standing;
use crate::submit::{Submitter, link};
use crate::watch::WatchError;
use crate::watch::settings::Kind;
use crate::witness::Serving;

/// What the node opens first, and all later parts need.
struct Base {
    config: Config,
    participation: Participation,
    policy: Policy,
    operator: OperatorId,
    membership: Membership,
    feeds: Feeds,
    queue: Queue,
    results: Results,
}

/// The daemon's ends of the tasks that take work from the coordinator.
struct Followers {
    called: mpsc::UnboundedReceiver<JobId>,
    reporter: Option<Reporter>,
    requests: watch::Receiver<RequestTerms>,
}

impl Base {
    fn open(mut config: Config, participation: Participation) -> Result<(Self, Identity), DaemonError> {
        std::fs::create_dir_all(&config.data_dir).map_err(|source| DaemonError::Io { path: config.data_dir.clone(), source })?;
        let policy = read_policy(&config)?;
        let identity = Identity::load(&config.node.key, &config.node.certificate)?;
        let operator = identity.operator();
        let mut membership = Membership::load(&config, participation, &policy, operator)?;
        if membership.role() == Role::Volunteer {
            tracing::info!("this node is a volunteer: it rebuilds a secret sample, and its mismatches call the operators who vote");
            // Peers take nothing from a volunteer, and it needs nothing from them.
            let listen = "/ip4/127.0.0.1/tcp/0".parse().into_iter().collect();
            config.mesh = MeshSection { listen, ..MeshSection::default() };
        }
        config.source.git_warning().inspect(|warning| tracing::warn!("{warning}"));
        let blobs = BlobStore::open(&config.data_dir.join("blobs"))?;
        let feeds = Feeds::open(&config.data_dir, Own { node: identity.node(), operator }, membership.enrolled(), blobs)?;
        // This process holds the lock from here on, so the file of an earlier process is out of date.
        let _ = std::fs::remove_file(config.data_dir.join(READY));
        trust_authorities(&config)?;
        membership.follow(&config, &policy);
        let queue = Queue::open(&config.data_dir)?;
        queue_unlisted(&config, &queue, &feeds)?;
        Ok((Self { config, participation, policy, operator, membership, feeds, queue, results: Results::default() }, identity))
    }

    /// Prepares the reports. A voter also begins to follow rebuild requests and calls.
    fn start_followers(&self) -> Result<Followers, DaemonError> {
        let Self { config, membership, queue, feeds, .. } = self;
        let (terms, requests) = watch::channel(RequestTerms::default());
        let (to_scheduler, called) = mpsc::unbounded_channel();
        let (to_catch_up, of_volunteers) = mpsc::unbounded_channel();
        let Some(coordinator) = config.coordinator.submit.clone() else { return Ok(Followers { called, reporter: None, requests }) };
        let reporter = Reporter::new(&coordinator, membership.role(), to_catch_up);
        let reporter = reporter.inspect_err(|error| tracing::error!("the node sends no reports: {error:#}")).ok();
        if membership.role() == Role::Voter {
            let places = config.watch_places_with(&membership.debian())?;
            let network = self.participation.follows_requests.then(|| membership.news());
            if let Some(orders) = Orders::begin(config, Signers::new(self.policy.clone(), network, places.clone()), terms, queue, feeds) {
                tasks::spawn(orders::FOLLOWS_ORDERS, orders.run());
            }
            let catch_up = CatchUp {
                operator: self.operator,
                coordinator,
                places,
                data_dir: config.data_dir.clone(),
                queue: queue.clone(),
                feeds: feeds.clone(),
                results: self.results.clone(),
                called: to_scheduler,
            };
            tasks::spawn("follows the mismatches of others", catch_up.run(membership.news(), of_volunteers));
        }
        Ok(Followers { called, reporter, requests })
    }
}

impl Daemon {
    pub(super) async fn start(config: Config, participation: Participation, first: FirstSignature) -> Result<Self, DaemonError> {
        let (base, identity) = Base::open(config, participation)?;
        let Followers { called, reporter, requests } = base.start_followers()?;
        let Base { config, policy, mut membership, feeds, queue, results, .. } = base;
        let role = membership.role();
        let policy_log = policy.log().map(|log| log.key.as_str());
        let logs = Logs::open(&config.data_dir, &log_keys(&config, policy_log));
        let logs = logs.map_err(|source| DaemonError::Io { path: config.data_dir.clone(), source })?;
        let witness = start_witness(&config, policy_log, &logs).await?;
        let mesh = start_mesh(&config, &identity, MeshStore::new(feeds.clone(), logs.clone(), &config.data_dir))?;
        let signed = Arc::new(Notify::new());
        let log = policy.log().and_then(Log::of);
        let subject = log.map(|log| Subject { feeds: feeds.clone(), node: identity.node(), log, logs: logs.clone() });
        let (own, standing) = if role == Role::Voter { start_submitter(&config, &feeds, &signed, subject)? } else { None }.unzip();
        let showing = tokio::spawn(show::run(mesh.clone(), feeds.clone(), logs, own.flatten(), config.data_dir.clone()));
        let farm = Farm::new(&config.workers, config.build.jobs > 0);
        let moves = Arc::new(Moves::new(&policy, config.coordinator.submit.as_deref()));
        moves.set_debian(membership.debian());
        let jobs = queue.run(config.queue.postgres.as_ref(), work::now())?;
        let workers = serve_workers(&config, &farm, &moves)?;
        let parts = open_work_parts(&config, role)?;
        let shared = Shared { feeds: feeds.clone(), jobs, farm, mesh: mesh.clone(), signed, results: results.clone(), parts };
        let mut work = Work::new(shared, identity, config.commit.terms(&membership.members), moves);
        work.set_share(membership.share(&config));
        let allowance = Allowance::open(&config.data_dir, participation, Usage::now(false)).map_err(QueueError::from)?;
        let watches = membership.watch(&config, &queue, &feeds)?;
        let folders = look_after_disk(&config, &feeds)?;
        let mut guard = Guard::new(first, &config, Sources { feeds: feeds.clone(), mesh: mesh.clone(), standing }).await;
        let (signing, may_sign) =
            watch::channel(Signing { certificate: work.certified(), danger: guard.danger().await?, is_removed: membership.is_removed });
        let (counts, outage) = first_look(&mut work)?;
        let (service, sight) = (workers.as_ref().map(|serving| serving.service.clone()), watch::Sender::default());
        let (seen, jobs, away) = (sight.subscribe(), counts.subscribe(), outage.clone());
        let state = Watched { signing: may_sign, sight: seen, outage: away, results, jobs, workers: service, mesh: mesh.clone(), folders };
        let monitoring = OptionFuture::from(config.monitoring.listen.map(|address| Monitoring::start(address, state))).await.transpose()?;
        let daemon = Self {
            config,
            role,
            feeds,
            mesh,
            work,
            watches,
            is_watching: true,
            allowance,
            membership,
            queue,
            called,
            reporter,
            requests,
            witness,
            showing,
            guard,
            signing,
            counts,
            sight,
            monitoring,
            workers,
            outage,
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
        let path = self.config.data_dir.join(READY);
        durable::replace(&path, &json).map_err(|source| DaemonError::Io { path, source })?;
        tracing::info!(node = %ready.node, addresses = ?ready.addresses, "node listens");
        Ok(())
    }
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
fn open_work_parts(config: &Config, role: Role) -> Result<Parts, DaemonError> {
    let (journal, rankings) = Journal::open(&config.data_dir.join("comparisons"), Limits::DEFAULT).map_err(QueueError::from)?;
    let signed = Arc::new(Notify::new());
    if let Some(link) = coordinator_link(config)?.filter(|_| role == Role::Voter) {
        tasks::spawn("submits comparisons", ComparisonSubmitter::new(journal.clone(), link, Arc::clone(&signed)).run());
    }
    let clock = work::QueueClock::open(&config.data_dir, Reading::now());
    let mut secret = [0; 32];
    getrandom::fill(&mut secret).map_err(|error| FeedError::Random(error.to_string()))?;
    Ok(Parts {
        role,
        clock,
        kept: Kept::open(&config.data_dir)?,
        engines: engines(config)?,
        comparing: Comparing::new(journal, config.coordinator.submit.is_some(), signed),
        scheduler: Scheduler::new(role, secret, rankings.into_iter().map(|ranking| (ranking.job, ranking.turn, ranking.need))),
    })
}
