//! `quorate-node audit`: examines the packages of dependency files on this machine, and prints the report of `quorate audit`.
//! Needs no peers, no coordinator and no configuration.

mod accepted;
mod advisories;
mod first;
mod given;
mod known;
mod memo;
mod passes;
mod pins;
mod progress;
mod results;
mod review;
mod rows;
mod task;

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use quorate_audit::{AuditOptions, Comparison, Installed, Selection};
use quorate_engine::build_dir::BuildDir;
use quorate_engine::pipeline::{Engine, EngineConfig};
use quorate_lockfile::project::Item;
use quorate_lockfile::target::Python;
use quorate_lockfile::{Entry, Target};
use quorate_proto::Purl;
use quorate_registries::cache::Cache;
use quorate_report::text::{Paint, count, visible};
use quorate_report::{Facts, Format, Outcome as Standing, Report, Row};

use super::doctor;
use super::engine::{EngineArgs, scratch};
use accepted::{Acceptance, Accepted};
use advisories::{Advice, AdvisoryArgs};
use given::Given;
use known::{Audit, Depth};
use memo::Memo;
use passes::Failures;
use results::Results;
use rows::Rows;
use task::Task;

/// The default of `--python`.
const PYTHON: &str = "python3";

#[derive(clap::Args)]
#[command(mut_arg("python", |arg| arg.help("Python to judge for: a version such as 3.12, or an interpreter, which also builds")))]
#[command(mut_arg("platform", |arg| arg.help("Platform to judge for, such as macos-arm64; can be repeated [default: this machine]")))]
pub(crate) struct Args {
    #[command(flatten)]
    options: AuditOptions,
    /// Only compare with repositories and earlier releases. Needs no sandbox and no build tools
    #[arg(long, conflicts_with = "results")]
    no_build: bool,
    /// Pass packages that were examined and are as usual, although they are not verified
    #[arg(long)]
    allow_unverified: bool,
    /// Add a reviewed finding to `.quorate-accepted`, as the report prints it; can be repeated
    #[arg(long, value_name = "FINDING", exclusive = true)]
    accept: Vec<Acceptance>,
    /// Packages to rebuild at once [default: number of cores]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    /// Time limit for each package, in seconds
    #[arg(long, value_name = "S", default_value = "1800")]
    time_limit: u64,
    /// Try again at once what could not be rebuilt in earlier runs, or came out different
    #[arg(long)]
    again: bool,
    #[command(flatten)]
    advisories: AdvisoryArgs,
    /// File for the signed results, which others can use with `quorate audit --results`
    ///
    /// Default: `audit.results` in the folder of `--dir`.
    #[arg(long, value_name = "FILE")]
    results: Option<PathBuf>,
    /// Folder for the key and all results [default: ~/.local/share/quorate/audit]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    #[command(flatten)]
    engine: EngineArgs,
    /// Output format: human, json, sarif, junit, markdown or csv
    #[arg(long, default_value = "human")]
    format: Format,
}

pub(crate) async fn run(args: Args) -> anyhow::Result<ExitCode> {
    if !args.accept.is_empty() {
        Accepted::read()?.add(&args.accept)?;
        eprintln!("Accepted in {}. Commit that file: audits in this folder obey it.", accepted::FILE);
        return Ok(ExitCode::SUCCESS);
    }
    if !args.options.against.is_empty() {
        let mut notes = Vec::new();
        let report = args.options.against_lists(&Installed::default(), &mut notes)?;
        tell(&notes);
        return args.conclude(&report);
    }
    let Selection { items, notes, comparison, .. } = args.options.read(Installed::default())?;
    tell(&notes);
    if items.is_empty() {
        return args.conclude(&comparison.mark(Report::of_nothing()));
    }
    Box::pin(examine(&args, items, &comparison)).await
}

async fn examine(args: &Args, mut items: Vec<Item>, comparison: &Comparison) -> anyhow::Result<ExitCode> {
    let before: Vec<_> = items.iter().map(|item| comparison.before(item)).collect();
    let (accepted, advice) = (Accepted::read()?, args.advisories.load()?);
    let mirrors = [args.engine.registries(), quorate_registries::mirrors::for_items(&items).await].concat();
    for item in &mut items {
        item.entry.take_as_public(&mirrors);
    }
    let temporary = args.no_build.then(scratch).transpose()?;
    let dir = match &temporary {
        Some(temporary) => temporary.path().to_owned(),
        None => args.dir().context("there is no home folder: pass --dir DIR")?,
    };
    let (audit, config) = open(args, &dir, &items, &before, advice.as_ref())?;
    let audit = Arc::new(audit);
    // A pull request can add a package for the machines of colleagues, and a look needs no such machine.
    if args.no_build && args.options.since.is_some() && args.options.platform.is_empty() {
        for Item { entry, .. } in items.iter_mut().filter(|item| audit.choice(&item.entry).is_left_out) {
            entry.install_everywhere();
        }
    }
    let (policy, advisories) = advice.map_or_else(|| (audit.results.policy().clone(), Arc::default()), |it| (it.policy, it.advisories));
    let facts = Facts { policy: &policy, advisories: &advisories, known: &[] };
    // No rebuild changes the answer about a package that an advisory names.
    let is_open =
        |Item { file, entry }: &&Item| Row::of(file, entry, facts).outcome != Standing::Violated && !audit.choice(entry).is_left_out;
    let failures = work(args, &config, &audit, by_package(items.iter().filter(is_open))).await?;

    let rules = policy.gate();
    let tolerance = args.options.tolerance(&rules);
    let holds_archives = args.no_build || args.allow_unverified || args.options.since.is_some();
    let lines = Rows { audit: &audit, facts, tolerance, failures: &failures, accepted: &accepted, holds_archives };
    let mut rows: Vec<_> = items.iter().zip(before).map(|(item, before)| Row { before, ..lines.of(item) }).collect();
    args.options.apply_baseline(&mut rows)?;
    if args.shows_commits() && rows.iter().any(|row| !row.before.is_empty()) {
        let engine = Engine::for_accounts(config)?.with_forges(args.engine.forges()?);
        let _in_use = engine.cache().lock_for_use().context("locking the cache")?;
        review::add_commits(&mut rows, &audit, &engine).await;
    }
    let report = comparison.mark(Report::under(rows, tolerance, audit.results.policy().digest()).for_target(&audit.target));
    if args.no_build {
        return args.conclude(&report.without_builds());
    }
    let code = args.conclude(&report)?;
    let path = args.results.clone().unwrap_or_else(|| dir.join("audit.results"));
    if audit.results.write(&path, &by_package(items.iter()).into_keys().collect())? > 0 {
        hand_over(&path, &args.options.files, &audit, &items);
    }
    Ok(code)
}

impl Args {
    fn dir(&self) -> Option<PathBuf> {
        self.dir.clone().or_else(|| Some(super::data_home()?.join("audit")))
    }

    /// Whether a report has the commits of upgrades, which cost further requests.
    fn shows_commits(&self) -> bool {
        let mut formats = self.options.report.iter().map(|(format, _)| *format).chain([self.format]);
        formats.any(|format| matches!(format, Format::Markdown | Format::Json))
    }

    /// Prints the report, writes those of `--report`, and returns the exit code.
    fn conclude(&self, report: &Report) -> anyhow::Result<ExitCode> {
        self.options.write_reports(report)?;
        let printed = super::print(&report.render(self.format, if console::colors_enabled() { Paint::Colour } else { Paint::Plain }));
        match printed {
            // A reader that stops early, as `head` does, must not turn a finding into a success.
            Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => Err(error.into()),
            _ => Ok(ExitCode::from(report.exit())),
        }
    }
}

fn tell(notes: &[String]) {
    for note in notes {
        eprintln!("note: {}", visible(note));
    }
}

/// Opens the results in `dir`, and all else that an audit knows before it begins.
fn open(args: &Args, dir: &Path, items: &[Item], before: &[Vec<String>], advice: Option<&Advice>) -> anyhow::Result<(Audit, EngineConfig)> {
    let opening = |dir: &Path| format!("opening `{}`", dir.display());
    let mut config = args.engine.config(dir);
    let target = target(args, &mut config, items)?;
    let cache = match Cache::open(&config.cache_dir) {
        // The user of a container may have no home to write to.
        Err(error) if args.no_build => {
            eprintln!("note: nothing is cached, because `{}` cannot be used: {error}", config.cache_dir.display());
            config.cache_dir = dir.join("cache");
            Cache::open(&config.cache_dir)
        }
        cache => cache,
    };
    let cache = cache.with_context(|| opening(&config.cache_dir))?;
    let results = Results::open(dir, advice).with_context(|| opening(dir))?;
    let earlier = match args.dir().filter(|_| args.no_build && !args.again) {
        Some(dir) => Results::read(&dir, advice).with_context(|| opening(&dir))?,
        None => None,
    };
    if args.again {
        results.retry_failures();
    }
    let pack = advice.and_then(|advice| advice.pack.as_ref());
    let is_repinned =
        |entry: &Entry, before: &[String]| pins::has_only_others(entry) && entry.version.iter().any(|own| before.contains(own));
    let repinned = items.iter().zip(before).filter(|(item, before)| is_repinned(&item.entry, before));
    let audit = Audit {
        depth: if args.no_build { Depth::Account } else { Depth::Build },
        // With `--min-age`, the age decides about such packages.
        allows_unverified: (args.no_build || args.allow_unverified) && args.options.min_age.is_none(),
        given: Given::of(&by_package(items.iter()), pack, earlier.as_ref()).context("reading the pack")?,
        results,
        earlier,
        memo: Memo::open(dir),
        cache,
        repinned: repinned.filter_map(|(item, _)| item.entry.purl.clone()).collect(),
        target,
        settings: format!("{} {} {config:?} {:?}", env!("CARGO_PKG_VERSION"), args.time_limit, args.engine.image_repositories()),
        time_limit: Duration::from_secs(args.time_limit),
    };
    Ok((audit, config))
}

/// Finds the target. If `--python` is a version, builds get the usual interpreter.
fn target(args: &Args, config: &mut EngineConfig, items: &[Item]) -> anyhow::Result<Target> {
    let python = config.python.to_string_lossy().into_owned();
    if Python::of_version(&python).is_some() {
        config.python = PYTHON.into();
    }
    let mut notes = Vec::new();
    let target = args.options.target(Some(python.as_str()).filter(|python| *python != PYTHON), items, &mut notes)?;
    tell(&notes);
    Ok(target)
}

/// The packages that a registry can be asked about. One that several files name is built once.
fn by_package<'i>(items: impl Iterator<Item = &'i Item>) -> BTreeMap<Purl, Vec<Entry>> {
    let mut packages: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for Item { entry, .. } in items.filter(|item| Row::outside(&item.file, &item.entry).is_none()) {
        if let Some(purl) = entry.purl.clone().filter(|purl| purl.version().is_some()) {
            packages.entry(purl).or_default().push(entry.clone());
        }
    }
    packages
}

/// Works on the packages that have no result yet, unless they wait for their next try.
async fn work(args: &Args, config: &EngineConfig, audit: &Arc<Audit>, packages: BTreeMap<Purl, Vec<Entry>>) -> anyhow::Result<Failures> {
    let all = packages.len();
    let is_given = |package: &&Purl| !audit.given.digests(package).is_empty();
    let given: BTreeSet<_> = packages.keys().filter(is_given).cloned().collect();
    let tasks = packages.into_iter().map(|(package, entries)| Task::new(Arc::clone(audit), package, entries));
    let (settled, open): (Vec<_>, Vec<_>) = tasks.partition(Task::is_settled);
    let (waiting, due): (Vec<_>, Vec<_>) = open.into_iter().partition(|task| !args.again && task.waits());
    let packed = settled.iter().filter(|task| !args.no_build && given.contains(&task.package)).count();
    if packed > 0 {
        eprintln!("note: the pack has verdicts on {packed} of {all} packages");
    }
    if settled.len() > packed && !args.no_build {
        eprintln!("note: {} of {all} packages have results from earlier runs; `--again` repeats failures", settled.len() - packed);
    }
    if !waiting.is_empty() {
        eprintln!("note: an earlier run found no commit or no result for {}; `--again` tries now", count(waiting.len(), "package"));
    }
    let mut failures: Failures =
        waiting.into_iter().filter_map(|task| Some((task.package.clone(), audit.memo.failure(&task.package)?))).collect();
    if !due.is_empty() {
        let jobs = args.jobs.or_else(|| std::thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get);
        // Stored results stand if they cannot be tried again, so they alone need no sandbox.
        if !args.no_build && (args.again || due.iter().any(|task| audit.conclusions(&task.package).is_empty())) {
            let without = |error| anyhow::anyhow!("{error}\n`--no-build` compares packages with their repositories, and needs no sandbox");
            doctor::require_sandbox(&config.sandbox).map_err(without)?;
        }
        let engine = Arc::new(engine(args, config.clone(), audit)?);
        let _in_use = engine.cache().lock_for_use().context("locking the cache")?;
        let ended = passes::run(due, &engine, audit.depth, jobs).await;
        audit.memo.save()?;
        failures.extend(ended?);
    }
    Ok(failures)
}

fn engine(args: &Args, config: EngineConfig, audit: &Audit) -> anyhow::Result<Engine> {
    let work_dir = config.work_dir.clone();
    let engine = match audit.depth {
        Depth::Account => {
            doctor::require_git()?;
            Engine::for_accounts(config)?
        }
        Depth::Build => Engine::new(config)?.keeping_surveys(),
    };
    let engine = engine.with_forges(args.engine.forges()?).with_image_repositories(args.engine.image_repositories());
    engine.accept_moves(audit.results.accepted_moves());
    engine.accept_signers(&audit.results.signers())?;
    BuildDir::remove_abandoned(&work_dir).context("removing what a killed run has left")?;
    Ok(engine)
}

/// Prints the commands with which others use the results.
fn hand_over(path: &Path, files: &[PathBuf], audit: &Audit, items: &[Item]) {
    // The results name only the files that were judged.
    let is_nameless = |Item { entry, .. }: &Item| entry.lacks_names() && entry.sha256().len() > 1;
    let index = if audit.target.name().is_some() && items.iter().any(is_nameless) { " --ask-index" } else { "" };
    let results = &audit.results;
    let paths = std::iter::once(path).chain(files.iter().map(PathBuf::as_path));
    let paths: Vec<_> = paths.map(|path| path.display().to_string()).collect();
    eprintln!(
        "\nSigned results: {path}\nOthers can use them, and need no node:\n  quorate policy init --operator {name}={key}\n  quorate audit --results {paths}{index}",
        paths = paths.join(" "),
        path = path.display(),
        name = results.name(),
        key = results.operator(),
    );
}
