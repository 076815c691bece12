//! `quorate-node attest build`: rebuilds the public packages that the published file lacks, and writes the findings.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use anyhow::Context as _;
use quorate_proto::Timestamp;
use quorate_publishers::{Findings, FolderUrl, fetch_with_own_key};
use quorate_report::text::count;
use quorate_scan::collect::known::KnownProject;
use tokio::time::Instant;
use url::Url;

use super::privacy::{self, Registries};
use super::published;
use crate::cli::audit;

/// The options of `audit` that shape its report, or that select only a part of the project.
const REPORT_OPTIONS: [&str; 15] = [
    "accept",
    "accept_holds",
    "against",
    "allow_unknown",
    "allow_unverified",
    "baseline",
    "format",
    "listed_files",
    "min_age",
    "no_build",
    "pack",
    "policy",
    "report",
    "results",
    "since",
];

/// The exit code of a run that leaves nothing to publish.
const NO_RESULTS: u8 = 3;

#[derive(clap::Args)]
#[command(mut_args(|arg| if REPORT_OPTIONS.contains(&arg.get_id().as_str()) { arg.hide(true) } else { arg }))]
pub(crate) struct BuildArgs {
    /// File for the unsigned results
    #[arg(long, value_name = "FILE", conflicts_with_all = REPORT_OPTIONS)]
    out: PathBuf,
    /// URL of your published directory; packages with an attestation there are skipped
    #[arg(long)]
    url: Option<FolderUrl>,
    /// Stop rebuilding after this many seconds, and write the results so far
    #[arg(long, value_name = "S")]
    stop_after: Option<u32>,
    /// Also rebuild the newest release of each package, and do that first, so that its result is ready before anybody upgrades
    #[arg(long)]
    newest: bool,
    /// Internal registry that serves only public packages; can be repeated
    ///
    /// By default, nothing from a registry with credentials or a private address is published.
    #[arg(long, value_name = "URL")]
    public_registry: Vec<Url>,
    #[command(flatten)]
    audit: audit::Args,
}

pub(super) async fn run(args: &BuildArgs) -> anyhow::Result<ExitCode> {
    let deadline = args.stop_after.map(|seconds| Instant::now() + Duration::from_secs(seconds.into()));
    let (mut findings, is_in_vain) = match args.audit.select().await? {
        Some(known) => Box::pin(rebuild(args, known, deadline)).await?,
        None => (Findings::new(Vec::new()), true),
    };
    let removed = findings.shorten_to_fit();
    if removed > 0 {
        eprintln!("note: {} must wait for the next run, because the findings have reached their size limit", count(removed, "result"));
    }
    let writing = || format!("writing `{}`", args.out.display());
    std::fs::create_dir_all(quorate_durable::parent(&args.out)).with_context(writing)?;
    quorate_durable::replace(&args.out, &findings.to_bytes()).with_context(writing)?;
    eprintln!("Wrote {} to {}.", count(findings.results.len(), "unsigned result"), args.out.display());
    if is_in_vain {
        eprintln!("error: there is nothing to publish, because no public package has a result");
        return Ok(ExitCode::from(NO_RESULTS));
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the findings, and whether they leave nothing to publish. A run without new results still renews or withdraws earlier ones.
async fn rebuild(args: &BuildArgs, known: KnownProject, deadline: Option<Instant>) -> anyhow::Result<(Findings, bool)> {
    let now = Timestamp::from(SystemTime::now());
    let mut packages = privacy::public_packages(known.project.packages()).await;
    let mut registries = Registries::new(&args.public_registry, args.audit.sources());
    let pinned = registries.with_public_registry(&packages).await;
    let newest = if args.newest { args.audit.newest_releases(&known, &pinned).await? } else { BTreeSet::new() };
    packages.extend(newest.iter().cloned());
    // The file only decides what is rebuilt and what is dropped. Its host could do as much harm by deleting it, so any key will do.
    let previous = match &args.url {
        Some(url) => fetch_with_own_key(url, now).await.inspect_err(|error| eprintln!("note: all packages are rebuilt: {error}")).ok(),
        None => None,
    };
    let drop_runs = previous.iter().flat_map(|previous| published::runs_to_drop(previous, &packages, now)).collect();
    let kept = published::kept_results(previous.as_ref(), &drop_runs);
    let lasting = kept.values().filter(|result| published::is_lasting(result.result(), args.audit.repeats_failures(), now));
    let lasting = lasting.map(|result| result.artifact().clone()).collect();
    let mut results = args.audit.rebuild_unpublished(known, &pinned, &newest, lasting, deadline).await?;
    results.retain(|result| published::is_news(result, &kept));

    let mut findings = Findings::new(Vec::new());
    findings.drop_runs = drop_runs;
    findings.withdrawn = previous.iter().flat_map(published::results_to_withdraw).collect();
    findings.continues = previous.is_some();
    for result in results {
        findings.results.extend(registries.publishable(result).await);
    }
    let is_in_vain = findings.results.is_empty() && kept.is_empty() && findings.withdrawn.is_empty() && findings.drop_runs.is_empty();
    Ok((findings, is_in_vain))
}
