//! `quorate-node doctor`: checks whether this machine can rebuild, and prints what to install.

mod registries;

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use anyhow::Context as _;
use quorate_engine::doctor::{self, DoctorConfig, Finding, Weight};
use quorate_node::config::{Config, Participation, SourceConfig, WatchConfig};
use quorate_node::daemon::expiry;
use quorate_node::network::{Known, Vetted};
use quorate_node::watch;
use quorate_node::watch::source::Places;
use quorate_proto::Purl;
use quorate_tally::Policy;
use quorate_tally::crew::Sharing;

use super::{FAILED, Format};

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The Python interpreter for builds
    #[arg(long, default_value = "python3", conflicts_with = "config")]
    python: PathBuf,
    /// A node's data directory, to check its certificate and its watched registries too
    #[arg(long, conflicts_with = "config")]
    dir: Option<PathBuf>,
    /// A node's configuration file, to check the node with its own settings
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Output format
    #[arg(long, value_enum, default_value = "human")]
    format: Format,
}

/// The things to check.
struct Patient {
    /// `None` for a node that builds nothing itself.
    machine: Option<DoctorConfig>,
    dir: Option<PathBuf>,
    certificate: Option<PathBuf>,
    source: Option<SourceConfig>,
    /// The findings about its work and its network.
    work: Vec<Finding>,
    places: Places,
}

pub(crate) async fn run(args: Args) -> anyhow::Result<ExitCode> {
    let format = args.format;
    let Patient { machine, dir, certificate, source, work, places } = patient(args).await?;
    let mut findings = machine.as_ref().map_or_default(doctor::examine);
    findings.extend(registries::findings(&places).await);
    findings.extend(source.as_ref().map(cloning));
    findings.extend(work);
    findings.extend(certificate.map(|path| expiry::finding(&path, SystemTime::now().into())));
    if let Some(dir) = &dir {
        findings.extend(watch::status(dir).context("cannot read the state of the watched registries")?.findings());
    }
    let text = match format {
        Format::Human if machine.is_none() => doctor::render_for("sign what workers build", &findings),
        Format::Human => doctor::render_human(&findings),
        Format::Json => doctor::render_json(&findings),
    };
    let text = if format == Format::Human { quorate_manual::wrap::for_stdout(&text) } else { text };
    writeln!(std::io::stdout().lock(), "{}", text.trim_end())?;
    Ok(if doctor::is_ready(&findings) { ExitCode::SUCCESS } else { ExitCode::from(FAILED) })
}

/// Fails with the remedy if the sandbox cannot start, or git does not run.
pub(super) fn require_sandbox(config: &quorate_engine::sandbox::Config) -> anyhow::Result<()> {
    require("rebuild packages", &[doctor::bubblewrap(config), doctor::git()])
}

fn require(task: &str, findings: &[Finding]) -> anyhow::Result<()> {
    let missing: Vec<_> = findings.iter().filter(|finding| finding.found.is_err()).cloned().collect();
    anyhow::ensure!(missing.is_empty(), "nothing was checked\n{}", doctor::render_for(task, &missing).trim_end());
    Ok(())
}

fn cloning(source: &SourceConfig) -> Finding {
    Finding {
        need: "git cloning",
        weight: Weight::Optional,
        found: source.git_warning().map_or_else(|| Ok("on".to_owned()), Err),
        install: None,
        why: "without a release's repository, the node cannot detect an upload with a stolen token",
    }
}

fn known(config: &Config) -> Known {
    let policy = std::fs::read_to_string(&config.node.policy).ok().and_then(|text| Policy::parse(&text).ok());
    policy.and_then(|policy| Known::load(&config.data_dir, &policy).ok()).unwrap_or_default()
}

fn work(config: &Config, known: &Known) -> Finding {
    Finding {
        need: "work",
        weight: Weight::Optional,
        found: config.watch.work(known.list()).map(|work| work + &share(config, known).unwrap_or_default()).map_err(str::to_owned),
        install: None,
        why: "a node rebuilds the new releases of the packages that it watches",
    }
}

/// Says that the network shares out its work, if it does. Groups and rules for packages make some crews larger.
fn share(config: &Config, known: &Known) -> Option<String> {
    let policy = known.members().filter(|_| config.watch.share && !config.node.pin_policy)?;
    let sharing = Sharing { policy, beacon: known.beacon()?.value, deadline: Duration::from_secs(config.watch.step_in_seconds) };
    let roster = sharing.roster(&Purl::of("pypi", "any", None).ok()?)?;
    Some(format!("; shared out: about {} of {} operators build a release", roster.crew, roster.order.len()))
}

/// Says whose rebuild requests the node accepts, and how many. A volunteer and a node without a coordinator get none.
fn requests(config: &Config, participation: Participation) -> Option<Finding> {
    config.coordinator.submit.as_ref().filter(|_| !participation.is_volunteer)?;
    let signers = if participation.follows_requests { "its own and the network's policy" } else { "its own policy" };
    Some(Finding {
        need: "requests",
        weight: Weight::Optional,
        found: Ok(format!("up to {} builds a day, for the signers in {signers}", config.coordinator.orders_per_day)),
        install: None,
        why: "responders ask for rebuilds during an incident",
    })
}

/// Returns a finding if the node clones from GitHub without a token, or if a token's file cannot be used.
async fn token(config: &Config) -> Option<Finding> {
    const LACKING: &str = "the node has no token for GitHub: create one without any permission at \
        https://github.com/settings/personal-access-tokens/new, save it in a file, and set `source.git_tokens = [\"github.com=FILE\"]`";
    let problem = match config.forges() {
        Ok(forges) => forges.lacks_github_token(&config.engine().ok()?.git).await.then(|| LACKING.to_owned())?,
        Err(error) => error.to_string(),
    };
    let why = "GitHub refuses some anonymous downloads, and their releases then wait";
    Some(Finding { need: "git token", weight: Weight::Optional, found: Err(problem), install: None, why })
}

fn unfollowed(problem: String) -> Finding {
    Finding { need: "watch list", weight: Weight::Optional, found: Err(problem), install: None, why: "names the packages to rebuild" }
}

/// An address of the network's list that this node leaves out.
fn refused(problem: String) -> Finding {
    Finding {
        need: "network",
        weight: Weight::Optional,
        found: Err(problem),
        install: None,
        why: "provides the URLs of change feeds and of Debian's services",
    }
}

async fn patient(args: Args) -> anyhow::Result<Patient> {
    if let Some(path) = args.config {
        let config = Config::load(&path).context("loading the configuration")?;
        super::company::obey(&path)?;
        let known = known(&config);
        let vetted = known.list().map_or_default(|list| Vetted::of(list, config.coordinator.submit.as_deref()));
        let mut work: Vec<_> = [work(&config, &known)].into_iter().chain(vetted.refusals.into_iter().map(refused)).collect();
        let places = config.watch_places_with(&vetted.list.debian)?;
        work.extend(watch::unfollowed::before_start(&vetted.list, &places).await.into_iter().map(unfollowed));
        work.extend(requests(&config, Participation::load(&path)?));
        work.extend(token(&config).await);
        let machine = (config.build.jobs > 0).then_some(DoctorConfig { sandbox: config.sandbox, python: config.build.python });
        return Ok(Patient {
            machine,
            dir: Some(config.data_dir),
            certificate: Some(config.node.certificate),
            source: Some(config.source),
            work,
            places,
        });
    }
    // The place in the example configuration. Another one is known only from a configuration.
    let certificate = args.dir.as_ref().map(|dir| dir.join("certificate.json")).filter(|path| path.exists());
    Ok(Patient {
        places: Places { watch: WatchConfig::default(), registries: BTreeMap::new(), python: args.python.clone() },
        machine: Some(DoctorConfig { python: args.python, ..DoctorConfig::default() }),
        dir: args.dir,
        certificate,
        source: None,
        work: Vec::new(),
    })
}
