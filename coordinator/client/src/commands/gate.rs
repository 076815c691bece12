//! `quorate gate`: runs the proxy of [`quorate_gate`] between package clients and their registries.

pub(crate) mod admission;
pub(crate) mod doctor;
pub(crate) mod run;
pub(crate) mod setup;

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use quorate_gate::judge::Judge;
use quorate_gate::upstreams::{self, Registry};
use quorate_gate::{Gate, PolicyFile, Rebuild, Verdicts};
use quorate_projects::settings::{Company, ProjectState};
use quorate_proto::{PackageType, Purl};
use quorate_tally::policy::{GateMode, GateRules, Unknown};
use quorate_verify::{Server, Trust};
use tokio::net::TcpListener;

use crate::input::settings::keeping_findings;
use crate::input::settings::user_folder;
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::logging;

/// `gate`.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Args {
    /// What to do instead of running the gate
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
    #[command(flatten)]
    pub(crate) serve: Serve,
}

impl Args {
    pub(crate) fn of(command: Command) -> Self {
        Self { command: Some(command), serve: clap::Parser::parse_from(["gate"]) }
    }
}

/// What to do instead of running the gate.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Point package clients at the gate, or undo that
    Setup(setup::Args),
    /// Find settings and lock files that bypass the gate
    Doctor(doctor::Args),
    /// Run one command through the gate, and change no setting
    Run(run::Args),
    /// Run a Kubernetes webhook that admits only the images that your policy allows
    Admission(Box<admission::Args>),
}

/// The arguments of `quorate gate`.
#[derive(Debug, clap::Parser)]
pub(crate) struct Serve {
    /// Where to listen for package clients
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:8620")]
    pub(crate) listen: SocketAddr,
    /// Directory for downloads and decisions [default: ~/.cache/quorate/gate]
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<PathBuf>,
    /// Size limit of the cached downloads, in GiB
    #[arg(long, value_name = "GIB", default_value = "20")]
    pub(crate) cache_gib: u64,
    /// Use this offline verdict database instead of a server
    #[arg(long, value_name = "FILE")]
    pub(crate) pack: Option<PathBuf>,
    /// Upstream registry to use. KIND is pypi, npm, cargo, go, maven or apt
    #[arg(long = "registry", value_name = "KIND=URL")]
    pub(crate) registries: Vec<Registry>,
    /// Your node's data directory, for the rule `unknown = "rebuild"`
    #[arg(long, value_name = "DIR")]
    pub(crate) node: Option<PathBuf>,
}

/// Runs the gate until it is told to end. `trust` was loaded from `policy_path`.
pub(crate) async fn serve(trust: Trust, policy_path: Option<PathBuf>, server: Option<Server>, args: &Serve) -> anyhow::Result<Answer> {
    let policy = trust.policy.clone();
    let server = server.map(|server| keeping_findings(server, args.data.clone()));
    // A pipe can be read only once.
    let followed = policy_path.filter(|path| path.is_file()).map(|path| policy_file(&path, server.clone(), args));
    let (folder, judge) = start(trust, server, (args.data.as_deref(), "gate"), args.pack.as_deref(), args.node.as_deref())?;
    let rules = policy.gate();
    let company = Company::read(ProjectState::WorkingTree)?;
    let upstreams = upstreams::find(&with_company(&company, &args.registries)?).await?;
    let listener = TcpListener::bind(args.listen).await.with_context(|| format!("listening on {}", args.listen))?;
    let address = listener.local_addr().context("reading the gate's own address")?;
    eprint!("{}", greeting(&address.to_string(), &rules, &upstreams));
    if company.private != quorate_lockfile::PrivateScopes::default() {
        eprintln!("Private packages come from their own registries, and the gate compares them with their source itself.");
    }
    let gate = Gate::open(&folder, args.cache_gib << 30, &policy, Box::new(judge), rebuild(args.node.clone()))
        .with_context(|| format!("opening the directory `{}`", folder.display()))?;
    let stop = quorate_listen::stop_signal().context("waiting for signals")?;
    quorate_gate::serve_following(listener, gate, upstreams.found, followed, stop).await.context("answering package clients")?;
    Ok(Answer { stdout: String::new(), notes: Vec::new(), exit: Exit::Met })
}

/// Adds the registries of the settings files after the `named` ones, and sends each private name to its own registry.
fn with_company(company: &Company, named: &[Registry]) -> anyhow::Result<Vec<Registry>> {
    quorate_registries::private::declare(&company.private);
    let mut registries = named.to_vec();
    for (kind, url) in company.registries.by_type() {
        let kind = if kind == PackageType::Golang { "go" } else { kind.as_str() };
        registries.push(format!("{kind}={url}").parse().map_err(anyhow::Error::msg)?);
    }
    Ok(registries)
}

/// The policy file at `path`, whose changes must pass the same checks as the policy at the start.
fn policy_file(path: &Path, server: Option<Server>, args: &Serve) -> PolicyFile {
    let pack = args.pack.clone();
    let node = args.node.clone();
    let make_judge = move |trust: Trust| -> anyhow::Result<Box<dyn Judge>> {
        Ok(Box::new(verdicts(trust, server.clone(), pack.as_deref(), node.as_deref())?))
    };
    PolicyFile::new(path, args.pack.as_deref(), Arc::new(make_judge))
}

/// Begins to log, and returns the data folder and the source of verdicts.
pub(super) fn start(
    trust: Trust,
    server: Option<Server>,
    (data, name): (Option<&Path>, &str),
    pack: Option<&Path>,
    node: Option<&Path>,
) -> anyhow::Result<(PathBuf, Verdicts)> {
    logging::start("warn,quorate=info");
    let usual = || Some(user_folder("XDG_CACHE_HOME", ".cache")?.join(name));
    let folder = data.map(Path::to_owned).or_else(usual).context("there is no home directory: pass `--data DIR`")?;
    let server = server.map(|server| keeping_findings(server, data.map(Path::to_owned)));
    Ok((folder, verdicts(trust, server, pack, node)?))
}

/// Returns the source of verdicts for a policy, if the options suffice for that policy.
fn verdicts(trust: Trust, server: Option<Server>, pack: Option<&Path>, node: Option<&Path>) -> anyhow::Result<Verdicts> {
    let rules = trust.policy.gate();
    let judge = match (pack, server) {
        (Some(path), _) => Verdicts::from_pack(trust, path)?,
        (None, Some(server)) => Verdicts::from_server(trust, server),
        (None, None) => anyhow::bail!("the gate needs verdicts: pass `--server URL` or `--pack FILE`"),
    };
    let needs_node = rules.unknown == Unknown::Rebuild && rules.mode == GateMode::Enforce;
    ensure!(node.is_some() || !needs_node, "your policy lets a node rebuild what is unknown: pass its data directory with `--node`");
    Ok(judge)
}

fn greeting(address: &str, rules: &GateRules, upstreams: &upstreams::Discovery) -> String {
    let mode = match rules.mode {
        GateMode::Observe => "everything passes, and is written down",
        GateMode::Enforce => "your policy decides what passes",
    };
    let mut text = format!("The gate is open at http://{address}/: {mode}.\n");
    for (name, registry) in &upstreams.shown {
        let _ = writeln!(text, "  {name:<6} {registry}");
    }
    let now = quorate_proto::Timestamp::from(std::time::SystemTime::now());
    for expired in rules.exception.iter().filter(|exception| exception.until < now) {
        let _ = writeln!(text, "The exception for {} ended at {}.", expired.package, expired.until.to_minute());
    }
    text + "Point your package clients at it with `quorate gate setup all`.\n"
}

/// Hands releases to the queue of the user's own node.
pub(super) fn rebuild(node: Option<PathBuf>) -> Rebuild {
    Box::new(move |release| {
        if let Some(folder) = node.clone() {
            let release = release.clone();
            tokio::task::spawn_blocking(move || enqueue(&folder, &release));
        }
    })
}

fn enqueue(folder: &Path, release: &Purl) {
    let node = quorate_programs::in_current_directory("quorate-node");
    match node.and_then(|mut node| node.args(["enqueue", &release.to_string(), "--dir"]).arg(folder).output()) {
        Ok(output) if output.status.success() => tracing::info!(%release, "your node rebuilds this"),
        Ok(output) => tracing::warn!(%release, "`quorate-node enqueue` failed: {}", String::from_utf8_lossy(&output.stderr).trim()),
        Err(error) => tracing::warn!(%release, "`quorate-node` cannot be started: {error}"),
    }
}
