//! Checks a project's packages by source comparison, without building them and without running any of their code.

mod compared;
mod rebuilds;
mod task;

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Context as _;
use quorate_registries::cache::Cache;
use quorate_report::Report;

use crate::concurrent::Runner;
use crate::facts::FactCache;
use crate::failure::{Failure, Failures, prepare_retry, require_git};
use crate::malware::Malware;
use crate::options::Invocation;
use crate::progress::Progress;
use crate::project::{Checked, Project, Start};
use crate::publishers::Imported;
use crate::workspace::{Extension, Workspace};
use compared::{Compared, ComparedRelease};
use task::Task;

/// A project whose packages have been compared with their sources.
pub struct Scan {
    /// The project.
    pub project: Arc<Project>,
    compared: Compared,
    failures: Failures,
    workspace: Workspace,
}

/// Runs a scan without rebuilds. Returns `None` if the command only added findings to `.quorate-accepted`.
pub async fn scan(invocation: Invocation<'_>, extension: &dyn Extension) -> anyhow::Result<Option<Report>> {
    match Scan::compare(invocation, extension).await? {
        Start::Accepted => Ok(None),
        Start::Reported(report) => Ok(Some(*report)),
        Start::Selected(scan) => scan.report(invocation).await.map(Some),
    }
}

impl Scan {
    /// Selects the project's packages, and compares each with its source.
    pub async fn compare(invocation: Invocation<'_>, extension: &dyn Extension) -> anyhow::Result<Start<Self>> {
        let mut opened = None;
        let open_inspector = || Ok(opened.insert(Workspace::open(invocation.sources, extension)?).inspector.clone());
        let mut project = match Project::select_asking(invocation, extension.coordinator(), open_inspector).await? {
            Start::Accepted => return Ok(Start::Accepted),
            Start::Reported(report) => return Ok(Start::Reported(report)),
            Start::Selected(project) => *project,
        };
        let workspace = opened.map_or_else(|| Workspace::open(invocation.sources, extension), Ok)?;
        let Workspace { inspector, cache, .. } = &workspace;
        inspector.accept_moves(project.advice.accepted_moves());

        let earlier = extension.earlier_results(&project.advice)?;
        let given = Arc::new(project.given(earlier.as_deref()));
        let facts = Arc::new(FactCache::open(cache, &project, invocation.sources)?);
        let mut compared = Compared { releases: BTreeMap::new(), given: Arc::clone(&given), facts: Arc::clone(&facts), earlier };
        // With `--since` and no `--platform`, check the packages of all platforms. A pull request can add a package that is installed only
        // on colleagues' machines, and a source comparison works on any machine.
        if invocation.options.audit.since.is_some() && invocation.options.audit.platform.is_empty() {
            project.include_other_platforms(&compared);
        }
        let project = Arc::new(project);
        let tasks = project.packages_to_check(&compared).into_iter().map(|(package, entries)| Task {
            project: Arc::clone(&project),
            given: Arc::clone(&given),
            facts: Arc::clone(&facts),
            inspector: inspector.clone(),
            cache: cache.clone(),
            package,
            entries,
        });
        let tasks = Task::unattested(tasks.filter(|task| !task.has_verdicts()).collect(), invocation.options, &mut compared).await?;
        let tasks = Task::unsettled(tasks, &mut compared);
        let comparisons = compare_all(invocation, tasks, cache, &mut compared);
        let import = Box::pin(Imported::of(&project.standards.trust, &project.advice, project.packages().into_keys().collect(), cache));
        let (failures, malware, imported) = tokio::try_join!(comparisons, Box::pin(Malware::of(invocation, project.packages())), import)?;
        project.malware.get_or_init(|| malware);
        project.imported.get_or_init(|| imported);
        Ok(Start::Selected(Box::new(Self { project, compared, failures, workspace })))
    }

    /// Builds the report from the source comparisons alone.
    pub async fn report(&self, invocation: Invocation<'_>) -> anyhow::Result<Report> {
        Ok(self.finish(invocation, self.checked()).await?.without_builds())
    }

    /// Builds the report, and then enforces the cache's size limit.
    async fn finish(&self, invocation: Invocation<'_>, checked: Checked<'_>) -> anyhow::Result<Report> {
        let report = self.project.report(invocation, checked, || Ok(self.workspace.inspector.clone())).await?;
        let inspections = self.compared.releases.values().map(|release| release.inspections).sum();
        if let Err(error) = self.workspace.cache.enforce_limit(invocation.options.cache_limit.bytes(), inspections) {
            eprintln!("note: the cache may exceed its size limit: {error}");
        }
        Ok(report)
    }

    fn checked(&self) -> Checked<'_> {
        Checked {
            findings: &self.compared,
            failures: &self.failures,
            cache: &self.workspace.cache,
            policy: self.project.advice.policy.digest(),
        }
    }
}

/// Runs the source comparisons in `tasks` concurrently, adds their results to `compared`, and returns the packages that failed to finish.
///
/// A package that fails because of an outage is tried once more, after all others.
async fn compare_all(invocation: Invocation<'_>, tasks: Vec<Task>, cache: &Cache, compared: &mut Compared) -> anyhow::Result<Failures> {
    let mut failures = Failures::new();
    if tasks.is_empty() {
        return Ok(failures);
    }
    require_git().await?;
    let _in_use = cache.lock_for_use().context("locking the cache")?;
    let progress = Progress::begin(tasks.len(), 0);
    let at_once = invocation.options.comparisons_at_once();
    let mut runner = Runner::default().overtaking(at_once.saturating_mul(2));
    let mut pending = tasks;
    for is_last_try in [false, true] {
        let mut retried: Vec<(Task, Failure)> = Vec::new();
        let running = pending.into_iter().map(|task| {
            let line = progress.line(&task.package);
            let comparison = task.clone().run(invocation.options.time_limit(), line);
            async move { (task, comparison.await) }
        });
        let ended = |ended: (Task, ComparedRelease)| {
            let (task, release) = ended;
            match release.failure.clone() {
                Some(failure) if !is_last_try && failure.is_worth_retrying() => retried.push((task, failure)),
                failure => {
                    failures.extend(failure.map(|failure| (release.package.clone(), failure)));
                    progress.accounted(None);
                }
            }
            // A second try that fails earlier must not hide a finding of the first one.
            let first = compared.releases.get(&release.package).filter(|_| release.failure.is_some());
            if first.is_none_or(|first| first.files.len() <= release.files.len()) {
                compared.releases.insert(release.package.clone(), release);
            }
        };
        runner.each(running, at_once, ended).await?;
        // In reverse order, so that packages which were never requested come before those that made a host look broken.
        let (tasks, causes): (Vec<_>, Vec<_>) = retried.into_iter().rev().unzip();
        prepare_retry(&causes, &progress).await;
        pending = tasks;
    }
    Ok(failures)
}
