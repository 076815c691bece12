//! Checks packages by source comparison, without building them and without running any of their code.

mod task;

use quorate_manual::say;
use std::sync::Arc;

use anyhow::Context as _;

use super::fact_cache::FactCache;
use super::findings::{CheckedRelease, Findings};
use super::known::KnownProject;
use crate::select::project::Packages;
use crate::settings::options::ScanOptions;
use crate::work::failure::require_git;
use crate::work::progress::Progress;
use crate::work::runner::{Runner, interleaved};
use crate::work::workspace::Workspace;
use task::Task;

/// A scan that inspects this many packages says at its start how to pass a token.
const LARGE_SCAN_PACKAGES: usize = 100;

/// Returns the results for those of `packages` that have no verdict yet. They come from the comparisons of a network's operators, from
/// stored facts, or else from an inspection.
pub(super) async fn compare(
    packages: Packages,
    known: &Arc<KnownProject>,
    facts: &Arc<FactCache>,
    workspace: &Workspace,
    options: &ScanOptions,
) -> anyhow::Result<Findings> {
    let tasks = packages.into_iter().map(|(package, entries)| Task {
        known: Arc::clone(known),
        facts: Arc::clone(facts),
        inspector: workspace.inspector.clone(),
        cache: workspace.cache.clone(),
        package,
        entries,
        failure: None,
    });
    let mut findings = Findings::new();
    let tasks = Task::unattested(tasks.filter(|task| !task.has_verdicts()).collect(), options, &mut findings).await?;
    let tasks = interleaved(Task::unsettled(tasks, &mut findings), |task| task.package.namespace());
    if tasks.is_empty() {
        return Ok(findings);
    }
    require_git().await?;
    if tasks.len() >= LARGE_SCAN_PACKAGES
        && let Some(advice) = workspace.inspector.token_advice().await
    {
        say!("note: GitHub may refuse to serve this many repositories without a token. To pass one, {advice}");
    }
    let in_use = workspace.cache.lock_for_use().context("locking the cache")?;
    let start = |task: Task, progress: &Progress| {
        let line = progress.line(&task.package);
        task.run(options.time_limit(), line)
    };
    let ended = |task: &Task, release: CheckedRelease| {
        let first = findings.entry(task.package.clone()).or_default();
        // A second try that fails earlier must not hide a finding of the first one.
        if release.failure.is_some() && first.files.len() > release.files.len() {
            first.failure = release.failure;
        } else {
            *first = release;
        }
        first.failure.clone()
    };
    let at_once = options.comparisons_at_once();
    Runner::default().overtaking(at_once.saturating_mul(2)).each_with_retry(tasks.clone(), at_once, start, ended).await?;
    drop(in_use);
    let with_failure = |task: Task| {
        let failure = findings.get(&task.package).filter(|release| release.files.is_empty())?.failure.clone()?;
        Some(Task { failure: Some(failure), ..task })
    };
    let failed = tasks.into_iter().filter_map(with_failure).collect();
    let mut stand_ins = Findings::new();
    Task::unattested(failed, options, &mut stand_ins).await?;
    findings.extend(stand_ins);
    Ok(findings)
}
