//! `quorate-node audit`: rebuilds the packages of dependency files on this machine, signs the results, and prints the table of
//! `quorate audit`. Needs no peers, no coordinator and no configuration.

mod advisories;
mod progress;
mod results;

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use quorate_engine::build_dir::BuildDir;
use quorate_engine::pipeline::Engine;
use quorate_lockfile::project::{self, Item, Project};
use quorate_proto::account::Conclusion;
use quorate_proto::result::Outcome;
use quorate_proto::{Digest, Purl};
use quorate_report::text::{Paint, plain};
use quorate_report::{Facts, Format, Outcome as Standing, Report, Row};
use quorate_tally::decision::Question;
use quorate_tally::{Disposition, State};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinSet;

use super::engine::EngineArgs;
use advisories::AdvisoryArgs;
use progress::{Line, Progress};
use results::Results;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// Lock files, requirements or bills of materials [default: the lock files of this folder]
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Packages to rebuild at once [default: number of cores]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    /// Time limit for each package, in seconds
    #[arg(long, value_name = "S", default_value = "1800")]
    time_limit: u64,
    /// Try again what could not be rebuilt in earlier runs, or came out different
    #[arg(long)]
    again: bool,
    /// Exit with 0 if packages only lack evidence. Advisories and findings against a package still count
    #[arg(long)]
    allow_unknown: bool,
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

/// Packages to rebuild, each with the digests of its files that are pinned.
type Wanted = BTreeMap<Purl, BTreeSet<Digest>>;

/// Packages without a result, and why.
type Failures = BTreeMap<Purl, String>;

pub(crate) async fn run(args: Args) -> anyhow::Result<ExitCode> {
    let open = |path: &Path| std::fs::read(path);
    let Project { items, notes } = Project::of(project::open(&args.files, &open)?, &open)?;
    for note in &notes {
        eprintln!("note: {}", plain(note));
    }
    anyhow::ensure!(!items.is_empty(), "no file names a package");
    let advised = args.advisories.load()?;
    let dir = args.dir.clone().or_else(|| Some(super::data_home()?.join("audit"))).context("there is no home folder: pass --dir DIR")?;
    let results = Arc::new(Results::open(&dir).with_context(|| format!("opening `{}`", dir.display()))?);
    if args.again {
        results.retry_failures();
    }
    let (policy, advisories) = advised.unwrap_or_else(|| (results.policy().clone(), Arc::default()));
    let facts = Facts { policy: &policy, advisories: &advisories, known: &[] };
    let packages: BTreeSet<_> = wanted(items.iter()).into_keys().collect();
    // No rebuild changes the answer about a package that an advisory names.
    let wanted = wanted(items.iter().filter(|item| Row::of(&item.file, &item.entry, facts).outcome != Standing::Violated));
    let failures = rebuild(&args, &dir, &results, wanted).await?;
    let rows = items.iter().map(|item| row(item, facts, &results, &failures)).collect();
    let report = Report::new(rows, args.allow_unknown, results.policy().digest());
    super::print(&report.render(args.format, if console::colors_enabled() { Paint::Colour } else { Paint::Plain }))?;
    let path = args.results.unwrap_or_else(|| dir.join("audit.results"));
    if results.write(&path, &packages)? > 0 {
        hand_over(&path, &args.files, &results);
    }
    Ok(ExitCode::from(report.outcome().code()))
}

/// The packages that a registry can be asked about. One that several files name is built once.
fn wanted<'i>(items: impl Iterator<Item = &'i Item>) -> Wanted {
    let mut wanted = Wanted::new();
    for Item { entry, .. } in items.filter(|item| Row::outside(&item.file, &item.entry).is_none()) {
        if let Some(purl) = entry.purl.clone().filter(|purl| purl.version().is_some()) {
            wanted.entry(purl).or_default().extend(entry.sha256());
        }
    }
    wanted
}

/// Rebuilds what has no result yet, several packages at a time. Each result is signed and on disk before the next one counts.
async fn rebuild(args: &Args, dir: &Path, results: &Arc<Results>, mut wanted: Wanted) -> anyhow::Result<Failures> {
    let all = wanted.len();
    wanted.retain(|package, pinned| !results.has(package, pinned));
    if wanted.len() < all {
        eprintln!("note: {} of {all} packages have results from earlier runs; `--again` repeats failures", all - wanted.len());
    }
    let mut failures = Failures::new();
    if wanted.is_empty() {
        return Ok(failures);
    }
    let config = args.engine.config(dir);
    let work_dir = config.work_dir.clone();
    let engine = Arc::new(Engine::new(config)?);
    BuildDir::remove_abandoned(&work_dir).context("removing what a killed run has left")?;
    let _in_use = engine.cache().lock_for_use().context("locking the cache")?;
    let jobs = args.jobs.or_else(|| std::thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get);
    let progress = Progress::begin(wanted.len());
    // One listener for the whole run: a new one for each package would miss a signal that comes in between.
    let mut interrupt = signal(SignalKind::interrupt()).context("waiting for signals")?;
    let (mut left, mut running) = (wanted.into_iter(), JoinSet::new());
    loop {
        for (package, pinned) in left.by_ref().take(jobs - running.len()) {
            let line = progress.line(&package);
            let task = Task { engine: Arc::clone(&engine), results: Arc::clone(results), line, package, pinned };
            running.spawn(task.run(Duration::from_secs(args.time_limit)));
        }
        let ended = tokio::select! {
            ended = running.join_next() => ended,
            _ = interrupt.recv() => {
                running.shutdown().await;
                anyhow::bail!("stopped: run the same command again to go on");
            }
        };
        let Some(ended) = ended else { return Ok(failures) };
        let (package, ended) = ended.context("a rebuild crashed")?;
        let words = match ended {
            Ok(words) => words,
            Err(error) => {
                let reason = format!("{error:#}");
                failures.insert(package.clone(), reason.clone());
                reason
            }
        };
        progress.ended(&package, &words);
    }
}

/// One package to rebuild.
struct Task {
    engine: Arc<Engine>,
    results: Arc<Results>,
    line: Line,
    package: Purl,
    pinned: BTreeSet<Digest>,
}

impl Task {
    async fn run(self, time_limit: Duration) -> (Purl, anyhow::Result<String>) {
        let limited = tokio::time::timeout(time_limit, self.rebuild()).await;
        let stopped = || anyhow::anyhow!("stopped after {} seconds: pass a longer --time-limit", time_limit.as_secs());
        let ended = limited.unwrap_or_else(|_| Err(stopped()));
        (self.package, ended)
    }

    /// Rebuilds each pinned file, or the usual one of the release if none is pinned. Returns the outcomes in a few words.
    async fn rebuild(&self) -> anyhow::Result<String> {
        let jobs = self.engine.jobs(&self.package, &self.pinned).await?;
        anyhow::ensure!(!jobs.is_empty(), "its registry has none of the files that are pinned");
        let mut words = Vec::new();
        for job in jobs {
            if job.file.as_ref().is_some_and(|file| self.results.has_file(&self.package, file, &self.pinned)) {
                continue;
            }
            let finding = self.engine.rebuild(&job, &self.line).await?;
            if let Outcome::ArtifactUnavailable { summary } = &finding.outcome {
                anyhow::bail!("its registry does not serve the file: {summary}");
            }
            let accusation = finding.account.as_ref().map(|account| account.conclusion).filter(|conclusion| conclusion.accuses());
            words.push(accusation.map_or(finding.outcome.class(), Conclusion::name));
            self.results.sign(finding)?;
        }
        // Files that only another machine can build are looked for again by each run.
        Ok(if words.is_empty() { "as before".to_owned() } else { words.join(", ") })
    }
}

/// The line of a package: what its results say, or why there is none.
fn row(Item { file, entry }: &Item, facts: Facts<'_>, results: &Results, failures: &Failures) -> Row {
    let mut known = entry.purl.as_ref().map(|package| results.conclusions(package)).unwrap_or_default();
    // This operator's own tally knows no advisories, but a compromised file holds back the rest of its release.
    for file in &mut known {
        let question = Question { digest: Some(file.artifact.digest), ..Question::default() };
        if let Some(advisory) = facts.advisories.against(facts.policy, question).first() {
            (file.state, file.disposition, file.reason) = (State::Compromised, Disposition::Violated, advisory.to_string());
        }
    }
    let mut row = Row::of(file, entry, Facts { known: &known, ..facts });
    let is_open = row.outcome == Standing::NotEnoughEvidence && Row::outside(file, entry).is_none();
    if let Some(failure) = entry.purl.as_ref().and_then(|package| failures.get(package)).filter(|_| is_open) {
        let is_unknown = row.state == "unknown" && row.details.caveat.is_none();
        row.reason = if is_unknown { failure.clone() } else { format!("{}; this run: {failure}", row.reason) };
    }
    row
}

/// Prints the commands with which others use the results.
fn hand_over(path: &Path, files: &[PathBuf], results: &Results) {
    let paths = std::iter::once(path).chain(files.iter().map(PathBuf::as_path));
    let paths: Vec<_> = paths.map(|path| path.display().to_string()).collect();
    eprintln!(
        "\nSigned results: {path}\nOthers can use them, and need no node:\n  quorate policy init --operator {name}={key}\n  quorate audit --results {paths}",
        paths = paths.join(" "),
        path = path.display(),
        name = results.name(),
        key = results.operator(),
    );
}
