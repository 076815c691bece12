//! `quorate-node rebuild`: rebuilds one artifact or a list of them, without peers.

mod attempts;
mod batch;
pub(super) mod report;
mod standalone;
mod table;

use std::io::Read as _;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use quorate_engine::finding::Finding;
use quorate_engine::pipeline::time_limit::within;
use quorate_engine::pipeline::{Disposition, Engine, Job, Progress, RebuildError, Step, WrittenRecipe, recipe_of};
use quorate_lockfile::selector::parse_selector;
use quorate_proto::account::{Account, Conclusion};
use quorate_proto::build_witness::Salt;
use quorate_proto::order::way::BuildOverrides;
use quorate_proto::result::Outcome;
use quorate_proto::{Digest, FileName, Purl};
use quorate_registries::cache::Cache;
use serde_json::{Value, json};

use super::engine::EngineArgs;
use super::{Format, print};
use attempts::Attempts;

/// Exit code if the rebuilt file differs, or the account accuses the release.
pub(super) const DIFFERENT: u8 = 1;
/// Exit code if the file is not verified.
pub(super) const NOT_ENOUGH_EVIDENCE: u8 = 3;
/// The time limit for each artifact of a list, unless one is given.
const LISTED_TIME_LIMIT: Duration = Duration::from_mins(30);
/// Version of the JSON output.
const SCHEMA_VERSION: u32 = 1;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The release, such as `pkg:pypi/click@8.1.8` or `github:actions/checkout@v4`
    #[arg(required_unless_present_any = ["list", "image", "provenance"], value_parser = release)]
    purl: Option<Purl>,
    #[command(flatten)]
    standalone: standalone::Args,
    /// Rebuild a JSON list of artifacts, and write the results to `--out`
    ///
    /// Each row has the fields `ecosystem`, `name`, `version`, `artifact` and `sha256`.
    ///
    /// The optional field `mirrorEnds` says when the repository's mirror was last updated.
    ///
    /// Artifacts that have a result in `--out` are not built again.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["purl", "artifact"], requires = "out")]
    list: Option<PathBuf>,
    /// Number of listed artifacts to rebuild in parallel [default: number of cores + 1]
    #[arg(long, value_name = "N", requires = "list")]
    jobs: Option<NonZeroUsize>,
    /// Judges the inputs of each build as if its release were this many seconds old, for the benchmark
    #[arg(long, value_name = "S", requires = "list", hide = true)]
    inputs_at_age: Option<u64>,
    /// Seconds for each artifact. The default applies only with `--list` [default: 1800]
    #[arg(long, value_name = "S")]
    time_limit: Option<u64>,
    /// Published file: its name in the registry, or a copy on this machine
    #[arg(long, value_name = "FILE")]
    artifact: Option<PathBuf>,
    /// Build without this release of a tool, such as `pkg:pypi/flit-core@3.10.1`. Can be repeated
    #[arg(long, value_name = "PURL", conflicts_with = "list")]
    without: Vec<Purl>,
    /// Build from this commit of the package's repository
    #[arg(long, value_name = "COMMIT", conflicts_with = "list")]
    commit: Option<String>,
    /// Build with the current tools, instead of the versions from the time of publication
    #[arg(long, conflicts_with = "list")]
    newest_tools: bool,
    /// Print the recipe of the first attempt, and build nothing
    #[arg(long, conflicts_with_all = ["list", "image", "provenance", "out", "format"])]
    print_recipe: bool,
    /// Build by this recipe, instead of an inferred or committed one
    #[arg(long, value_name = "FILE", conflicts_with_all = ["list", "image", "provenance"])]
    recipe: Option<PathBuf>,
    #[command(flatten)]
    engine: EngineArgs,
    /// Directory for the rebuilt file, the differences, the recipe and the provenance
    ///
    /// With `--list`, a file for the results.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Output format
    #[arg(long, value_enum, default_value = "human")]
    format: Format,
}

pub(crate) async fn run(args: Args) -> anyhow::Result<ExitCode> {
    let scratch = super::engine::scratch()?;
    let mut engine = args.engine.engine(scratch.path())?.judging_inputs_at_age(args.inputs_at_age.map(Duration::from_secs));
    if let Some(path) = &args.recipe {
        let recipe = read_recipe(path).with_context(|| format!("cannot use the recipe {}", path.display()))?;
        engine = engine.with_recipe(recipe, &path.file_name().unwrap_or_default().to_string_lossy());
    }
    let engine = Arc::new(engine);
    let time_limit = args.time_limit.map(Duration::from_secs);
    let _in_use = engine.cache().lock_for_use().context("locking the cache")?;
    engine.accept_signers(&args.standalone.signers()?)?;
    if let (Some(list), Some(out)) = (&args.list, &args.out) {
        let options = batch::Options { jobs: args.jobs, time_limit: time_limit.unwrap_or(LISTED_TIME_LIMIT) };
        return batch::run(engine, list, out, options, args.format).await;
    }
    let provenance = args.standalone.documents()?;
    let job = job(&args, &engine, &provenance).await?;
    if args.print_recipe {
        print(&engine.recipe(&job).await.map_err(with_hint)?)?;
        return Ok(ExitCode::SUCCESS);
    }
    let attempts = Arc::new(Attempts::beside(StderrProgress));
    let rebuild = {
        let (engine, attempts) = (Arc::clone(&engine), Arc::clone(&attempts));
        async move { engine.rebuild_attested(&job, &provenance, &*attempts).await }
    };
    let finding = match within(time_limit.unwrap_or(Duration::MAX), rebuild).await {
        Ok(Ok(finding)) => finding,
        Err(stopped) => {
            eprintln!("error: {stopped}: pass a longer --time-limit");
            attempts.made().iter().for_each(|attempt| eprintln!("{:>8}  {}", "attempt", super::clean(&attempts::line(attempt))));
            return Ok(ExitCode::from(NOT_ENOUGH_EVIDENCE));
        }
        Ok(Err(error @ (RebuildError::Waiting(_) | RebuildError::Resolve(_)))) => {
            eprintln!("error: {}", super::clean(&format!("{:#}", with_hint(error))));
            return Ok(ExitCode::from(NOT_ENOUGH_EVIDENCE));
        }
        Ok(Err(error)) => return Err(with_hint(error)),
    };
    if let Some(out) = &args.out {
        keep(engine.cache(), &finding, out).with_context(|| format!("writing to {}", out.display()))?;
    }
    match args.format {
        Format::Json => print(&(serde_json::to_string_pretty(&view(&finding))? + "\n"))?,
        Format::Human => print(&report::report(&finding))?,
    }
    Ok(ExitCode::from(exit_code(&finding)))
}

fn read_recipe(path: &Path) -> anyhow::Result<WrittenRecipe> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(WrittenRecipe::BYTES_MAX + 1).read_to_end(&mut bytes)?;
    Ok(WrittenRecipe::parse(&bytes)?)
}

/// Prints each step on stderr.
pub(super) struct StderrProgress;

impl Progress for StderrProgress {
    fn step(&self, step: Step, detail: &str) {
        eprintln!("{:>8}  {detail}", word(step));
    }
}

/// The name of a step.
pub(super) const fn word(step: Step) -> &'static str {
    match step {
        Step::Release => "release",
        Step::Resolve => "source",
        Step::Fetch => "fetch",
        Step::Build => "build",
        Step::Compare => "compare",
    }
}

/// Reads a package URL, or an action with its reference. An action's directory becomes the qualifier that chooses a file.
fn release(text: &str) -> anyhow::Result<Purl> {
    let package = parse_selector(text)?;
    anyhow::ensure!(!package.is_action() || package.version().is_some(), "an action needs a tag, branch or commit, such as `@v4`");
    Ok(package)
}

async fn job(args: &Args, engine: &Engine, provenance: &[Vec<u8>]) -> anyhow::Result<Job> {
    let job = args.standalone.job(args.purl.as_ref(), args.artifact.as_deref(), (engine, provenance)).await?;
    let way = BuildOverrides { without: args.without.clone(), commit: args.commit.clone(), newest_tools: args.newest_tools };
    way.check(std::slice::from_ref(&job.package)).map_err(anyhow::Error::msg)?;
    let mut job = Job { way, ..job };
    if let Some(artifact) = &args.artifact {
        let name =
            artifact.file_name().and_then(|name| name.to_str()).with_context(|| format!("`{}` is not a file name", artifact.display()))?;
        job.file = Some(name.parse::<FileName>()?);
        if artifact.is_file() {
            job.artifact_path = Some(std::path::absolute(artifact)?);
        } else if artifact.components().count() > 1 {
            anyhow::bail!("file `{}` does not exist", artifact.display());
        }
    }
    Ok(job)
}

pub(super) fn with_hint(error: RebuildError) -> anyhow::Error {
    let hint = match (&error, error.disposition()) {
        (RebuildError::Sandbox(_) | RebuildError::Environment(_), _) => "run `quorate-node doctor` to see what this machine lacks",
        (RebuildError::Lacking(_) | RebuildError::Image(_), Disposition::Reject) => return error.into(),
        (RebuildError::Waiting(_), _) => "a release is judged only with its repository at hand",
        (_, Disposition::Retry) => "the same command may succeed later",
        (_, Disposition::Reject) => "check the package URL, the file name and the registry's address",
    };
    eprintln!("hint: {hint}");
    error.into()
}

pub(super) fn exit_code(finding: &Finding) -> u8 {
    let conclusion = finding.account.as_ref().map_or_default(|account| account.conclusion);
    if conclusion.accuses() || (conclusion.admits_a_match() && matches!(finding.outcome, Outcome::Different { .. })) {
        DIFFERENT
    } else if conclusion == Conclusion::NoObjection && finding.outcome.reproduces() {
        0
    } else {
        NOT_ENOUGH_EVIDENCE
    }
}

/// What is new about the release. `None` if its account has neither an objection nor a departure.
pub(super) fn headline(finding: &Finding) -> Option<String> {
    let is_telling = |account: &&Account| account.conclusion != Conclusion::NoObjection || account.departure().is_some();
    let account = finding.account.as_deref().filter(is_telling)?;
    let version = finding.package.version().unwrap_or_default();
    let uncounted = account.headline_if_uncounted(version, &finding.assists);
    Some(uncounted.unwrap_or_else(|| account.headline_with(version, &finding.outcome, finding.source.as_ref())))
}

/// The result as `--format json` prints it.
pub(super) fn view(finding: &Finding) -> Value {
    let mut outcome = serde_json::to_value(&finding.outcome).unwrap_or_default();
    let taken = |outcome: &mut Value, key: &str| outcome.get_mut(key).map_or_default(Value::take);
    let (passes, differences) = (taken(&mut outcome, "passes"), taken(&mut outcome, "differences"));
    json!({
        "schemaVersion": SCHEMA_VERSION,
        "package": finding.package,
        "artifact": finding.file,
        "published": finding.published,
        "rebuilt": finding.outcome.rebuilt().map(|rebuilt| rebuilt.digest),
        "result": finding.outcome.class(),
        "level": finding.outcome.level(),
        "phase": outcome["phase"],
        "reason": outcome["reason"],
        "summary": outcome["summary"],
        "source": finding.source,
        "account": finding.account,
        "headline": headline(finding),
        "departure": finding.account.as_deref().and_then(Account::departure),
        "publishedAt": finding.registry.published_at,
        "exitCode": exit_code(finding),
        "toolchain": finding.toolchain,
        "passes": if passes.is_null() { json!([]) } else { passes },
        "assists": finding.assists,
        "anomalies": finding.anomalies,
        "violations": finding.violations,
        "differences": differences,
        "environment": finding.environment,
        // With this public salt, two results of one machine can be compared. They prove nothing to other nodes.
        "intermediates": finding.intermediates.as_ref().map(|left| left.witness(&Salt::nobody())),
        "seconds": finding.seconds,
        "fetched": finding.fetched,
        "attempts": finding.attempts,
    })
}

pub(super) fn keep(cache: &Cache, finding: &Finding, out: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(out)?;
    if let Some(path) = finding.outcome.rebuilt().and_then(|rebuilt| cache.get(rebuilt.digest)) {
        std::fs::copy(path, out.join(finding.file.as_str()))?;
    }
    let json = |value: Value| serde_json::to_vec_pretty(&value).map_err(std::io::Error::other);
    std::fs::write(out.join("finding.json"), json(view(finding))?)?;
    if let Some(provenance) = &finding.provenance {
        std::fs::write(out.join("provenance.json"), json(json!(provenance))?)?;
    }
    if let Some(recipe) = recipe_of(finding) {
        std::fs::write(out.join("recipe.toml"), recipe)?;
    }
    for blob in &finding.blobs {
        let name = match Digest::of(blob) {
            digest if digest == finding.environment.digest => "environment.json",
            digest if finding.account.as_ref().is_some_and(|account| account.report == Some(digest)) => "changes.json",
            _ => "differences.json",
        };
        std::fs::write(out.join(name), blob)?;
    }
    Ok(())
}
