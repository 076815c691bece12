//! The running coordinator: builds the parts, connects them, and announces when they are ready.

mod lobby;
mod reload;
mod restored;
mod server;

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::Context as _;
use bytes::Bytes;
use prometheus_client::registry::Registry;
use quorate_gossip::{LimitedAddresses, Mesh, MeshConfig, Reach};
use quorate_proto::SecretKey;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::{JoinHandle, JoinSet};

use self::server::{Ready, Server};
use crate::alerts::receivers::{AlertSources, Receivers};
use crate::attendance::roll_call::RollCall;
use crate::config::log_key::key_of;
use crate::config::log_settings::LogSettings;
use crate::config::{Config, MeshSection, SharedSection, load_key, make_key};
use crate::ingest::door::Door;
use crate::ingest::inbox::Inbox;
use crate::ingest::untallied::Untallied;
use crate::ingest::views::Views;
use crate::ingest::{Ingest, Watchers, resume_tally};
use crate::members::joining::Joining;
use crate::members::{invitations, volunteers};
use crate::metrics::Metrics;
use crate::peers::confirmers::Confirmers;
use crate::peers::mesh::{MeshStore, tell_checkpoints};
use crate::peers::old_copy::{Elsewhere, OldCopy};
use crate::peers::others::Others;
use crate::peers::witnesses::{Cosigning, Witnesses};
use crate::serve::router;
use crate::serve::site::{App, Limits, Site};
use crate::serve::survey::Surveyor;
pub use crate::store::PolicyText;
use crate::store::files::{Paths, Publication, write_new};
use crate::store::shared::Shared;
use crate::store::state::{InForce, POLICY, State};
use crate::store::{LogKey, StoreError, Writer};
use crate::verdicts::Tallier;
use crate::verdicts::drill::{self, Desk};

/// Time for open requests to end after the process was told to stop.
const GRACE: Duration = Duration::from_secs(5);

/// Everything that a coordinator needs apart from its sockets. Tests and benchmarks use it too.
pub struct Parts {
    /// The data folder.
    pub data_dir: PathBuf,
    /// The log's origin.
    pub origin: String,
    /// The key that signs checkpoints.
    pub log_key: SecretKey,
    /// The key that signs verdicts.
    pub statement_key: SecretKey,
    /// The policy that verdicts are made under.
    pub policy: PolicyText,
    /// Time after which an HTTP answer is given up.
    pub request_timeout: Duration,
    /// Witnesses that must cosign a checkpoint before it is published.
    pub witnesses: Option<Witnesses>,
}

impl Parts {
    fn paths(&self) -> Paths {
        Paths::new(&self.data_dir).publishing(if self.witnesses.is_some() { Publication::Witnessed } else { Publication::AtOnce })
    }

    /// The log's key and origin. Refuses those that contradict the data folder or the witnesses.
    fn key(&self) -> anyhow::Result<LogKey> {
        let key = key_of(&self.origin, &self.log_key, &self.data_dir)?;
        if let Some(witnesses) = &self.witnesses {
            witnesses.check(key.signer.verifier()).context("reading the witnesses")?;
        }
        Ok(key)
    }
}

/// A running coordinator that does not listen yet.
pub struct Core {
    /// The state that all handlers share.
    pub app: App,
    /// Resolves when the writer has ended.
    pub ended: oneshot::Receiver<Result<(), StoreError>>,
    untallied: Arc<Untallied>,
    tally: std::thread::JoinHandle<()>,
    cosigning: Option<Cosigning>,
    /// Polls publishers and answers other front ends, until it is dropped.
    inbox: JoinSet<()>,
    /// Whether the log was empty at this start.
    is_new: bool,
    /// The newest checkpoint that others have.
    pub elsewhere: Arc<Elsewhere>,
}

/// Lets the writer begin. If it is dropped, nothing is ever written.
type Go = oneshot::Sender<()>;

impl Core {
    /// Opens the store, and starts the writer and the tally. Blocks, and needs a tokio runtime around it.
    pub fn start(parts: Parts) -> anyhow::Result<Self> {
        let (core, go) = Self::open(parts, None, false, LogSettings::default())?;
        begin_writing(&core.app, go);
        Ok(core)
    }

    /// The same on a shared store. It sequences once the lease is free, if its policy is the one in force there.
    pub fn start_shared(parts: Parts, section: &SharedSection) -> anyhow::Result<Self> {
        let shared = Shared::open(section)?;
        shared.state().get_or_put(POLICY, parts.policy.bytes.clone())?;
        let (core, go) = Self::open(parts, Some(shared), false, LogSettings::default())?;
        begin_writing(&core.app, go);
        Ok(core)
    }

    /// The same, but the writer waits for [`Go`]. So does a new policy, if peers or mirrors (`may_be_old`) or
    /// witnesses may have seen more of the log.
    fn open(parts: Parts, shared: Option<Arc<Shared>>, may_be_old: bool, settings: LogSettings) -> anyhow::Result<(Self, Go)> {
        let key = parts.key()?;
        let paths = parts.paths().storing(settings.bundle_form);
        let vkey = key.signer.verifier().to_string();
        let PolicyText { bytes: policy_bytes, policy } = parts.policy;
        let policy = Arc::new(policy);
        let mut writer = open_store(paths, key, shared.as_ref())?;
        let held = writer.store().log().published().head.size;
        let elsewhere = Arc::new(Elsewhere::check(writer.store().paths(), &vkey.parse().context("reading the log's own key")?, held)?);
        if let Some(witnesses) = &parts.witnesses
            && let Some(longer) = Handle::current().block_on(witnesses.find_longer(writer.store())).context("asking witnesses")?
        {
            return Err(longer.into());
        }
        if !writer.store().paths().vkey().exists() {
            write_new(&writer.store().paths().vkey(), &format!("{vkey}\n"), 0o644).context("writing the log's verifier key")?;
        }
        let door = Arc::new(Door::new(policy.enrolled().clone()).with_comparisons(settings.logs_comparisons(writer.store())?));
        let untallied = Arc::new(Untallied::default());
        // A front end does this when it takes over.
        if shared.is_none() {
            if !may_be_old && (held == 0 || parts.witnesses.is_none()) {
                writer.put_in_force(&policy_bytes).context("logging the policy")?;
            }
            let adopted = writer.adopt_blobs().context("indexing evidence")?;
            let open = resume_tally(&writer, &untallied, policy.digest()).context("looking for results without a verdict")?;
            tracing::info!(adopted, untallied = open, "continuing with unindexed evidence and untallied slots");
        }

        let mut registry = Registry::default();
        let metrics = Metrics::register(&mut registry);
        let views = Arc::new(Views::default());
        let watchers = Watchers { untallied: Arc::clone(&untallied), views: Arc::clone(&views), policy: policy.digest() };
        let cosigning = match parts.witnesses {
            Some(witnesses) => Some(Cosigning::start(witnesses, Arc::clone(writer.store()), metrics.clone()).context("asking witnesses")?),
            None => None,
        };
        let (go, start) = oneshot::channel();
        let (ingest, ended) =
            Ingest::start_with(Some(policy_bytes.clone()), writer, door, watchers, metrics, start).context("starting the writer")?;
        ingest.comparison_counters().register(&mut registry);
        let id = format!("urn:quorate:coordinator:{}", parts.origin);
        let tallier = Tallier { policy: Arc::clone(&policy), key: parts.statement_key, id: id.clone() };
        let tally = tallier.start(ingest.clone(), Arc::clone(&untallied)).context("starting the tally")?;
        let mut inbox: JoinSet<()> = std::iter::once(crate::publishers::follow(&ingest, &policy, &mut registry)).collect();
        if let Some(shared) = shared {
            let log = (parts.log_key.node_id(), parts.origin.clone());
            inbox.spawn(Inbox { ingest: ingest.clone(), policy: Arc::clone(&policy), log }.serve(shared));
        }
        let site = Site {
            ingest,
            views,
            policy,
            policy_bytes: Bytes::from(policy_bytes),
            started: quorate_proto::Timestamp::from(std::time::SystemTime::now()).whole_seconds(),
            vkey,
            log_key: parts.log_key,
            id,
            registry,
            mesh: OnceLock::new(),
            joining: OnceLock::new(),
            confirmed: OnceLock::new(),
            beacon: std::sync::Mutex::default(),
            request_timeout: parts.request_timeout,
            limits: Limits::default(),
            untallied: Arc::clone(&untallied),
            first: None,
            is_policy_refused: Arc::default(),
            roll_call: RollCall::default(),
            surveyor: Surveyor::default(),
            address: OnceLock::new(),
        };
        Ok((Self { app: Arc::new(site), ended, untallied, tally, cosigning, inbox, is_new: held == 0, elsewhere }, go))
    }

    /// Stops the tally, and then the writer, which ends when the last handle of the app is dropped. Blocks.
    pub fn stop(self) {
        drop((self.cosigning, self.inbox));
        self.untallied.stop();
        drop(self.app);
        // A tally that panicked has printed its message already.
        let _ = self.tally.join();
        let _ = self.ended.blocking_recv();
    }
}

/// Opens the shared store if there is one, and else the store in the data folder.
fn open_store(paths: Paths, key: LogKey, shared: Option<&Arc<Shared>>) -> anyhow::Result<Writer> {
    let opened = match shared {
        Some(shared) => Writer::open_shared(paths, key, shared).map(|writer| (writer, "shared".to_owned())),
        None => Writer::open(paths, key).map(|(writer, rung)| (writer, rung.to_string())),
    };
    let (writer, rung) = opened.context("opening the store")?;
    tracing::info!(index = %rung, size = writer.store().log().published().head.size, "the store is open");
    Ok(writer)
}

impl Joining {
    /// For a coordinator with its log in the data folder. `listening` are the addresses of the mesh. The receiver resolves when the
    /// policy has changed.
    pub fn new(config: &Config, listening: &[String]) -> (Self, oneshot::Receiver<()>) {
        Self::with(InForce::new(&config.policy, State::Files(config.data_dir.clone())), config, listening)
    }
}

/// Why a coordinator has ended in good order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// It was told to stop.
    Told,
    /// Never returned, because a running coordinator follows its policy. It remains for programs that match on it.
    PolicyChanged,
    /// Another front end has taken over. This one must be started again, to follow it.
    Deposed,
}

/// When a coordinator begins to sign.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstSignature {
    /// Once a peer, witness or mirror has answered, if it knows any.
    Confirmed,
    /// At once: its owner says that the data folder is not an old copy.
    Alone,
}

/// Runs a coordinator until it is told to stop, or until another front end takes over.
pub async fn run(config: Config) -> anyhow::Result<Ended> {
    run_with(config, FirstSignature::Confirmed).await
}

/// As [`run`], with a choice of when it begins to sign.
pub async fn run_with(config: Config, first: FirstSignature) -> anyhow::Result<Ended> {
    run_with_settings(config, first, LogSettings::default()).await
}

/// As [`run_with`], with a configuration file. This also applies the keys that [`Config`] has no field for.
pub async fn run_file(path: &Path, first: FirstSignature) -> anyhow::Result<Ended> {
    let loading = || format!("loading configuration `{}`", path.display());
    let config = Config::load(path).with_context(loading)?;
    let settings = LogSettings::load(path).with_context(loading)?;
    run_with_settings(config, first, settings).await
}

async fn run_with_settings(config: Config, first: FirstSignature, settings: LogSettings) -> anyhow::Result<Ended> {
    let _traces = quorate_traces::start("quorate-coordinator");
    // Before the policy is read, so that no later request is lost. Usually there is none.
    let _ = std::fs::remove_file(Paths::new(&config.data_dir).reload());
    let shared = config.shared.as_ref().map(Shared::open).transpose().context("opening the shared store")?;
    let in_force =
        InForce::new(&config.policy, shared.as_ref().map_or_else(|| State::Files(config.data_dir.clone()), |shared| shared.state()));
    let loading = format!("loading policy `{}`", in_force.place().display());
    let policy = in_force.read().context(loading.clone())?;
    let (config, policy) = after_restore(config, settings, in_force.clone(), policy).await?;
    in_force.note_other_file(&policy);
    if let Err(error) = crate::store::state::watch_list::refuse_newer(&in_force.state) {
        tracing::error!("the watch list cannot be changed: {error:#}");
    }
    let Some(anybody) = PolicyText::with_anybody(&policy) else {
        let parts = parts_of(&config, PolicyText::parse(policy).context(loading)?)?;
        return serve(config, first, settings, parts, shared, in_force, None).await;
    };
    // Checked before anybody joins, because a join uses up its invitation.
    let vkey = parts_of(&config, anybody)?.key()?.signer.verifier().to_string();
    let mut server = Server::bind(&config).await?;
    let Some(policy) = lobby::run(&config, &vkey, in_force.clone(), policy, &mut server).await? else {
        server.stop().await;
        return Ok(Ended::Told);
    };
    // Nobody can have seen more of a new log. But a log may have been restored into the data folder in the meantime.
    let first = if Paths::new(&config.data_dir).has_log() { first } else { FirstSignature::Alone };
    let (config, policy) = after_restore(config, settings, in_force.clone(), policy.bytes).await?;
    let parts = parts_of(&config, PolicyText::parse(policy).context(loading)?)?;
    serve(config, first, settings, parts, shared, in_force, Some(server)).await
}

/// Returns the configuration and the policy to run with, which is the log's last one if `held` comes from a backup.
async fn after_restore(config: Config, settings: LogSettings, in_force: InForce, held: Vec<u8>) -> anyhow::Result<(Config, Vec<u8>)> {
    let restored = move || restored::policy(&config, settings, &in_force, held).map(|policy| (config, policy));
    tokio::task::spawn_blocking(restored).await?.context("opening the store")
}

/// Runs a coordinator whose policy has operators. It has a `server` already if it has waited for the first of them.
async fn serve(
    config: Config,
    first: FirstSignature,
    settings: LogSettings,
    parts: Parts,
    shared: Option<Arc<Shared>>,
    in_force: InForce,
    server: Option<Server>,
) -> anyhow::Result<Ended> {
    let paths = Paths::new(&parts.data_dir);
    // Wrong TLS files are reported before the store is opened, which can take long.
    config.load_tls()?;
    let (log_key, witnesses) = (SecretKey::from_seed(&parts.log_key.seed()), parts.witnesses.clone());
    let has_peers = config.mesh.as_ref().is_some_and(|mesh| must_have_peers(mesh, &paths) || paths.peers().exists());
    let may_be_old = first == FirstSignature::Confirmed && (has_peers || !config.log.mirrors.is_empty());
    let (core, go) = tokio::task::spawn_blocking(move || Core::open(parts, shared, may_be_old, settings)).await??;
    let upkeep = start_upkeep(&config, &core.app)?;
    // Before the writer begins: a new receiver gets every verdict from now on.
    let receivers = start_receivers(&config, &core.app)?;
    let mesh = match &config.mesh {
        Some(section) => Some(start_mesh(&config, section, &core)?),
        None => None,
    };
    let desk =
        Desk { ingest: core.app.ingest.clone(), key: log_key, origin: config.log.origin.clone(), policy: Arc::clone(&core.app.policy) };
    let drills = drill::serve(desk, &paths).context("listening for drills")?;
    let mut server = match server {
        Some(server) => server,
        None => Server::bind(&config).await?,
    };
    let listening = addresses(mesh.as_ref().map(|(mesh, _)| mesh)).await?;
    let (joining, _) = Joining::with(in_force.clone(), &config, &listening);
    // This is the only place that sets them.
    let _ = core.app.address.set(server.public_address(&config));
    let _ = core.app.joining.set(Arc::new(joining.beside(Arc::clone(core.app.store()))));
    invitations::follow_log(core.app.store());
    let ready = Ready { http: server.url.clone(), mesh: listening, vkey: &core.app.vkey, pid: std::process::id() };
    let others = others(&config, &core, mesh.as_ref().map(|(mesh, _)| mesh), witnesses).await?;
    let others = Some(others).filter(|others| first == FirstSignature::Confirmed && !others.is_empty());
    if others.is_none() {
        // Whoever reads the announcement finds it ready.
        confirm(&core.app);
    }
    server.answer_with(router(&core.app));
    server.announce(&paths, &ready)?;
    // Last: a writer that has begun cannot end in good order if a later step of the start fails.
    let reloading = reload::follow(in_force, Arc::clone(&core.app), server.routes.clone());
    let mut following = tokio::spawn(write_and(reloading, Arc::clone(&core.app), others, Arc::clone(&core.elsewhere), go));

    let Core { app, mut ended, untallied, tally, cosigning, inbox, elsewhere, .. } = core;
    let end = tokio::select! {
        outcome = &mut ended => End::Writer(outcome.ok().and_then(Result::err)),
        longer = elsewhere.found() => End::OldCopy(longer),
        () = &mut server.told_to_stop => End::Told,
        outcome = &mut following => End::Policy(outcome.map_or_else(anyhow::Error::from, |Err(error)| error)),
    };
    following.abort();
    tracing::info!("stopping");
    server.stop_accepting();
    app.views.stop();
    drop((receivers, upkeep));
    untallied.stop();
    if let Some((mesh, task)) = mesh {
        mesh.stop().await;
        task.abort();
    }
    server.stop().await;
    drop((cosigning, inbox));
    drills.stop().await;
    drop(app);
    let _ = tokio::task::spawn_blocking(move || tally.join()).await;
    if !matches!(end, End::Writer(_)) {
        // The writer settles published files. If it takes too long, the next start does that.
        let _ = tokio::time::timeout(GRACE, ended).await;
    }
    end.outcome()
}

/// Why a coordinator stops.
enum End {
    /// The writer has ended, which it never does by itself, with an error if it has one.
    Writer(Option<StoreError>),
    OldCopy(OldCopy),
    /// A changed policy cannot be followed.
    Policy(anyhow::Error),
    Told,
}

impl End {
    fn outcome(self) -> anyhow::Result<Ended> {
        match self {
            Self::Writer(Some(StoreError::Deposed)) => Ok(Ended::Deposed),
            Self::Writer(Some(error @ StoreError::Elsewhere(_))) => Err(error.into()),
            Self::Writer(Some(error)) => Err(error).context("the store failed: start the coordinator again, which recovers it"),
            Self::Writer(None) => {
                anyhow::bail!("the writer stopped unexpectedly: start the coordinator again, and report this with its log")
            }
            Self::OldCopy(longer) => Err(longer.into()),
            Self::Policy(error) => Err(error),
            Self::Told => Ok(Ended::Told),
        }
    }
}

/// Whether there are peers even if the peer book names none. After a restore it may be as old as the backup, or lost.
fn must_have_peers(mesh: &MeshSection, paths: &Paths) -> bool {
    !mesh.bootstrap.is_empty() || paths.has_copied_log()
}

/// Those who must be heard before the first signature.
async fn others(config: &Config, core: &Core, mesh: Option<&Mesh>, witnesses: Option<Witnesses>) -> anyhow::Result<Others> {
    let has_peers = config.mesh.as_ref().is_some_and(|section| must_have_peers(section, core.app.store().paths()));
    let peers = match mesh {
        Some(mesh) if has_peers || mesh.has_met_peers().await => Some(mesh.clone()),
        _ => None,
    };
    let (store, log) = (Arc::clone(core.app.store()), core.app.vkey.parse().context("reading the log's own key")?);
    // Witnesses are told about a new log after its first start.
    let witnesses = witnesses.filter(|_| !core.is_new);
    let peers_for_copy =
        (peers.is_some() && store.paths().has_copied_log()).then(|| Confirmers::of(&core.app.policy, &store)).transpose()?;
    Ok(Others { peers, peers_for_copy, witnesses, mirrors: config.log.mirrors.clone(), log, store })
}

/// Lets the writer begin once the others have answered, and then runs `reloading`.
async fn write_and(
    reloading: impl Future<Output = anyhow::Result<Infallible>>,
    app: App,
    others: Option<Others>,
    elsewhere: Arc<Elsewhere>,
    go: Go,
) -> anyhow::Result<Infallible> {
    if let Some(others) = others {
        others.confirm(&elsewhere).await;
    }
    begin_writing(&app, go);
    reloading.await
}

fn confirm(app: &App) {
    // Usually there is none.
    let _ = std::fs::remove_file(app.store().paths().unconfirmed());
    let _ = app.confirmed.set(());
}

fn begin_writing(app: &App, go: Go) {
    confirm(app);
    // Fails only if the writer has ended.
    let _ = go.send(());
}

fn parts_of(config: &Config, policy: PolicyText) -> anyhow::Result<Parts> {
    let log_key = load_key(&config.log.key_file).context("loading the log's key")?;
    let statement_key = match &config.statement_key_file {
        Some(path) => load_key(path).context("loading the statement key")?,
        None => SecretKey::from_seed(&log_key.seed()),
    };
    let witnesses = config.witnesses.as_ref().map(Witnesses::load).transpose().context("loading the witnesses")?;
    Ok(Parts {
        data_dir: config.data_dir.clone(),
        origin: config.log.origin.clone(),
        log_key,
        statement_key,
        policy,
        request_timeout: Duration::from_secs(config.limits.request_seconds.max(1)),
        witnesses,
    })
}

/// Starts the tasks that watch the backup, the operators' attendance and the volunteers' calls.
fn start_upkeep(config: &Config, site: &Site) -> anyhow::Result<JoinSet<()>> {
    let store = site.store();
    let mut tasks = tokio::task::block_in_place(|| crate::backup::start(config, store)).context("watching the backup")?;
    tasks.spawn(site.roll_call.clone().run(Arc::clone(store), Arc::clone(&site.policy), site.ingest.reloads(), site.log_key.signer_id()));
    tasks.spawn(site.surveyor.clone().run(Arc::clone(store), Arc::clone(&site.policy), site.ingest.reloads(), site.roll_call.clone()));
    tasks.spawn(volunteers::calls::follow_verdicts(Arc::clone(store)));
    Ok(tasks)
}

fn start_receivers(config: &Config, site: &Site) -> anyhow::Result<Receivers> {
    let sources =
        AlertSources { ingest: &site.ingest, views: &site.views, policy: &site.policy, started: site.started, roll_call: &site.roll_call };
    Receivers::start(config, &sources).context("setting up the alert destinations")
}

fn start_mesh(config: &Config, section: &MeshSection, core: &Core) -> anyhow::Result<(Mesh, JoinHandle<()>)> {
    let path = section.key_file.clone().unwrap_or_else(|| config.data_dir.join("mesh.key"));
    if !path.exists() && core.app.store().paths().has_copied_log() {
        tracing::error!(
            "`{}` was not restored, and nodes do not connect to a new key: restore it, or put the address that is logged next into \
             `mesh.bootstrap` of each node",
            path.display()
        );
    }
    let key = if path.exists() { load_key(&path) } else { make_key(&path) }.context("loading the mesh key")?;
    let mesh_config = MeshConfig {
        listen: MeshSection::addresses(&section.listen)?,
        bootstrap: MeshSection::addresses(&section.bootstrap)?,
        peers_wanted: section.peers_wanted,
        external: MeshSection::addresses(&section.external)?,
        // A coordinator has a public address.
        reach: Reach::Open,
        relay: section.relay,
        connections_max: config.limits.mesh_connections_max,
        limited: LimitedAddresses::Public,
        memory_bytes_max: config.limits.memory_bytes_max,
        seed: u64::from_be_bytes(key.node_id().as_bytes()[..8].try_into().expect("eight of 32 bytes")),
    };
    let app = &core.app;
    let log = app.vkey.parse().context("reading the log's own key")?;
    let store = Arc::new(MeshStore::new(app.ingest.clone(), app.policy.enrolled().clone(), &log, Arc::clone(&core.elsewhere)));
    let (mesh, task) = Mesh::start(&key, mesh_config, store).context("starting the mesh")?;
    tokio::spawn(tell_checkpoints(mesh.clone(), Arc::clone(app.ingest.store())));
    // This is the only place that sets it.
    let _ = app.mesh.set(mesh.counters().clone());
    Ok((mesh, task))
}

/// Addresses on which the mesh listens.
async fn addresses(mesh: Option<&Mesh>) -> anyhow::Result<Vec<String>> {
    let Some(mesh) = mesh else { return Ok(Vec::new()) };
    Ok(mesh.listening().await.context("waiting for the mesh to listen")?.iter().map(ToString::to_string).collect())
}
