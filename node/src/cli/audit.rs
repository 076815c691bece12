//! `quorate-node audit`: runs the scan of `quorate scan`, and by default also rebuilds each package and signs the results.
//! It needs no peers, no coordinator and no configuration.

mod first;
mod listed;
mod memo;
mod passes;
mod results;
mod shared;
mod task;
mod unpublished;

use std::cell::OnceCell;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::Context as _;
use futures::future::LocalBoxFuture;
use quorate_engine::build_dir::BuildDir;
use quorate_engine::pipeline::{Engine, EngineConfig};
use quorate_engine::toolchain::download::{self, Downloads};
use quorate_inspect::Services;
use quorate_inspect::registry::go::GoEnvSource;
use quorate_lockfile::target::Names;
use quorate_registries::cache::Cache;
use quorate_report::text::{Paint, count};
use quorate_report::{Format, Report};
use quorate_scan::collect::findings::{CheckedRelease, Findings};
use quorate_scan::collect::known::KnownProject;
use quorate_scan::collect::rebuilds::{RebuildRequest, Rebuilder, Rebuilt, audit_arguments};
use quorate_scan::select::project::Project;
use quorate_scan::settings::advice::Advice;
use quorate_scan::work::failure::Failures;
use quorate_scan::{Extension, Invocation, Mode, Rebuilds, ScanOptions};

use super::doctor;
use super::engine::EngineArgs;
use memo::Memo;
use results::Results;
pub(super) use results::may_change;
use shared::Audit;
use task::Task;

/// The headings of the help, each with the names of its options. Any other option is listed first.
const HEADINGS: [(&str, &str); 7] = [
    ("Selecting packages", "actions no-actions against mirror platform python all-files"),
    ("Accepting findings", "allow-unknown allow-unverified min-age baseline accept-holds accept-all old-findings no-config"),
    ("Speed and cache", "jobs time-limit all-history cache-limit cache-dir refresh again"),
    ("Attestations and policy", "pack policy results dir"),
    (
        "Registries and repositories",
        "registry git-mirror git-mirror-ends git-mirror-ends-file git-forge git-token git-all-public git-public-repository git-direct \
         no-git-direct",
    ),
    ("Build settings", "definitions build-image build-image-repository machine-toolchains"),
    ("Debian", "buildinfo-dir buildinfo-url snapshot-url debian-mirror debian-security no-debian"),
];

fn under_heading(option: clap::Arg) -> clap::Arg {
    match HEADINGS.iter().find(|(_, names)| names.split(' ').any(|name| option.get_long() == Some(name))) {
        Some((heading, _)) => option.help_heading(*heading),
        None => option,
    }
}

#[derive(clap::Args)]
#[command(mut_args(under_heading))]
#[command(mut_arg("python", |arg| arg.help("Python version to check for, such as 3.12, or an interpreter to build with")))]
#[command(mut_arg("platform", |arg| arg.help("Platform to check for, such as macos-arm64; repeatable [default: this machine]")))]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command line")]
pub(crate) struct Args {
    #[command(flatten)]
    options: ScanOptions,
    /// Only run source comparisons, as `quorate scan` does; needs no sandbox or build tools
    #[arg(long, conflicts_with = "results")]
    no_build: bool,
    /// Pass packages whose source comparison has no findings, even without a matching rebuild
    #[arg(long)]
    allow_unverified: bool,
    /// Rebuilds the files that `quorate scan --rebuild` lists on standard input, and prints the results as JSON
    #[arg(long, hide = true, conflicts_with = "no_build")]
    listed_files: bool,
    /// Retry the packages that failed to build or did not match in earlier runs
    #[arg(long)]
    again: bool,
    /// Policy whose advisories and approvals count [default: that of `quorate`, if there is one]
    #[arg(long, value_name = "FILE")]
    policy: Option<PathBuf>,
    /// File for the rebuild attestations, which others can use with `quorate scan --verdicts-only --results`
    ///
    /// Default: `audit.results` in the directory given by `--dir`.
    #[arg(long, value_name = "FILE")]
    results: Option<PathBuf>,
    /// Directory for the key and the attestations [default: ~/.local/share/quorate/audit]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    #[command(flatten)]
    engine: EngineArgs,
    /// Output format: human, json, sarif, junit, markdown or csv
    #[arg(long, default_value = "human")]
    format: Format,
}

/// What the node adds to the scan's pipeline.
struct Sandbox<'a> {
    args: &'a Args,
    /// The audit and its project, once packages have been rebuilt.
    ended: OnceCell<(Arc<Audit>, Arc<KnownProject>)>,
}

pub(crate) async fn run(args: Args) -> anyhow::Result<ExitCode> {
    if args.listed_files {
        return Box::pin(listed::run(&args)).await;
    }
    let sandbox = Sandbox { args: &args, ended: OnceCell::new() };
    let Some(report) = quorate_scan::scan(args.invocation(), &sandbox).await? else { return Ok(ExitCode::SUCCESS) };
    let code = args.conclude(&report)?;
    if let Some((audit, known)) = sandbox.ended.get() {
        let project = &known.project;
        let releases = project.packages().into_keys().collect();
        audit.hand_over(&args.results_path()?, &releases, &audit_arguments(project, &args.options.audit.files))?;
    }
    Ok(code)
}

impl Args {
    fn invocation(&self) -> Invocation<'_> {
        Invocation {
            mode: self.mode(),
            options: &self.options,
            sources: &self.engine.sources,
            policy: self.policy.as_ref(),
            format: self.format,
        }
    }

    const fn mode(&self) -> Mode {
        if self.no_build || self.allow_unverified { Mode::Audit } else { Mode::StrictAudit }
    }

    fn dir(&self) -> anyhow::Result<PathBuf> {
        self.dir.clone().or_else(|| Some(super::data_home()?.join("audit"))).context("there is no home directory: pass --dir DIR")
    }

    fn results_path(&self) -> anyhow::Result<PathBuf> {
        self.results.clone().map_or_else(|| Ok(self.dir()?.join("audit.results")), Ok)
    }

    fn config(&self, dir: &Path) -> EngineConfig {
        EngineConfig { python: self.engine.sources.interpreter().to_owned(), ..self.engine.config(dir) }
    }

    /// Prints the report, writes those of `--report`, and returns the exit code.
    fn conclude(&self, report: &Report) -> anyhow::Result<ExitCode> {
        self.options.audit.write_reports(report)?;
        let printed = super::print(&report.render(self.format, if console::colors_enabled() { Paint::Colour } else { Paint::Plain }));
        match printed {
            // A reader that stops early, as `head` does, must not turn a finding into a success.
            Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => Err(error.into()),
            _ => Ok(ExitCode::from(report.exit())),
        }
    }
}

impl Rebuilder for Sandbox<'_> {
    fn rebuild<'a>(&'a self, request: RebuildRequest<'a>) -> LocalBoxFuture<'a, anyhow::Result<Option<Rebuilt>>> {
        Box::pin(async move {
            let RebuildRequest { known, wanted, .. } = request;
            let audit = Arc::new(open(self.args, &known.project.advice)?);
            let failures = work(self.args, &audit, Task::of_project(&audit, known, wanted)).await?;
            let rebuilt = audit.rebuilt(known.project.packages().keys(), failures);
            self.ended.get_or_init(|| (audit, Arc::clone(known)));
            Ok(Some(rebuilt))
        })
    }
}

impl Extension for Sandbox<'_> {
    fn rebuilder(&self) -> Option<(&dyn Rebuilder, Rebuilds)> {
        (!self.args.no_build).then_some((self, Rebuilds::Only))
    }

    /// An audit with builds reads these results itself, because it also repeats those that are due.
    fn earlier_results(&self, project: &Project) -> anyhow::Result<Findings> {
        let Some(dir) = self.args.dir().ok().filter(|_| self.args.no_build && !self.args.again) else { return Ok(Findings::new()) };
        let Some(results) = Results::read(&dir, &project.advice).with_context(|| opening(&dir))? else { return Ok(Findings::new()) };
        let lasting = |package| {
            let files = results.lasting_files(&package);
            (package, CheckedRelease::new(Names::new(), files, None))
        };
        Ok(project.packages().into_keys().map(lasting).collect())
    }

    fn fallback_cache_dir(&self) -> Option<PathBuf> {
        Some(self.args.config(&self.args.dir().ok().filter(|_| !self.args.no_build)?).cache_dir)
    }

    fn go_env(&self, services: &Services) -> Option<GoEnvSource> {
        let channel = services.registries.get(download::REGISTRY).cloned();
        let downloads = Downloads::new(services.http.clone(), services.cache.clone(), channel);
        self.args.engine.downloads_toolchains().then(|| quorate_engine::go_modules::downloaded_go_env(downloads))
    }
}

fn opening(dir: &Path) -> String {
    format!("opening `{}`", dir.display())
}

/// Opens the results of earlier audits, and all else that an audit knows before it begins.
fn open(args: &Args, advice: &Advice) -> anyhow::Result<Audit> {
    let dir = args.dir()?;
    let config = args.config(&dir);
    let cache = Cache::open(&config.cache_dir).with_context(|| opening(&config.cache_dir))?;
    let results = Results::open(&dir, advice).with_context(|| opening(&dir))?;
    if args.again {
        results.retry_failures();
    }
    let time_limit = args.options.time_limit();
    Ok(Audit {
        // With `--min-age`, the age decides about such packages.
        allows_unverified: args.allow_unverified && args.options.audit.min_age.is_none(),
        has_pack: advice.pack.is_some(),
        accepted_moves: advice.accepted_moves(),
        advisories: advice.advisories.with_those_of(&advice.policy),
        results,
        published: Vec::new(),
        memo: Memo::open(&dir),
        cache,
        settings: format!("{} {} {config:?} {:?}", env!("CARGO_PKG_VERSION"), time_limit.as_secs(), args.engine.image_repositories()),
        time_limit,
    })
}

/// Rebuilds packages, and stores what is flagged in the cache, where scans without rebuilds find it.
async fn work(args: &Args, audit: &Audit, tasks: Vec<Task>) -> anyhow::Result<Failures> {
    let names = tasks.iter().map(|task| task.package.clone()).collect();
    let failures = Box::pin(run_tasks(args, audit, tasks)).await;
    // The findings so far are kept even if the user has interrupted the audit.
    if let Err(error) = audit.results.record_flags(&names, &audit.cache) {
        eprintln!("note: later scans may not know what these rebuilds have found, because the cache cannot be written: {error}");
    }
    failures
}

/// Works on the packages that have no result yet, unless they wait for their next try.
async fn run_tasks(args: &Args, audit: &Audit, tasks: Vec<Task>) -> anyhow::Result<Failures> {
    let all = tasks.len();
    let (settled, open): (Vec<_>, Vec<_>) = tasks.into_iter().partition(Task::is_settled);
    let (waiting, due): (Vec<_>, Vec<_>) = open.into_iter().partition(|task| !args.again && task.waits());
    let packed = settled.iter().filter(|task| task.has_verdicts()).count();
    if packed > 0 {
        let source = if audit.has_pack { "the pack" } else { "the network" };
        eprintln!("note: {source} has verdicts on {packed} of {all} packages");
    }
    if settled.len() > packed {
        eprintln!("note: {} of {all} packages have results from earlier runs; `--again` repeats failures", settled.len() - packed);
    }
    if !waiting.is_empty() {
        eprintln!("note: an earlier run found no commit, no tag or no result for {}; `--again` tries now", count(waiting.len(), "package"));
    }
    let mut failures: Failures =
        waiting.into_iter().filter_map(|task| Some((task.package.clone(), audit.memo.failure(&task.package)?))).collect();
    if !due.is_empty() {
        let config = args.config(&args.dir()?);
        // Stored results stand if they cannot be tried again, so they alone need no sandbox.
        if args.again || due.iter().any(|task| !task.has_verdicts() && audit.results.conclusions(&task.package).is_empty()) {
            let advice = "`quorate scan`, or `--no-build`, compares packages with their repositories, and needs no sandbox";
            doctor::require_sandbox(&config.sandbox).map_err(|error| anyhow::anyhow!("{error}\n{advice}"))?;
        }
        let engine = Arc::new(engine(args, config, audit)?);
        let _in_use = engine.cache().lock_for_use().context("locking the cache")?;
        let ended = passes::run(due, &engine, args).await;
        audit.memo.save()?;
        failures.extend(ended?);
    }
    Ok(failures)
}

fn engine(args: &Args, config: EngineConfig, audit: &Audit) -> anyhow::Result<Engine> {
    let work_dir = config.work_dir.clone();
    let engine = args.engine.engine_with(config)?.keeping_surveys();
    engine.accept_moves(audit.accepted_moves.clone());
    engine.accept_advisories(audit.advisories.clone());
    engine.accept_signers(&audit.results.signers())?;
    BuildDir::remove_abandoned(&work_dir).context("removing what a killed run has left")?;
    Ok(engine)
}
