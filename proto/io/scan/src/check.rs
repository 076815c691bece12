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
use crate::failure::Failures;
use crate::options::Invocation;
use crate::progress::Progress;
use crate::project::{Checked, Project, Start};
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
        let mut project = match Project::select(invocation, open_inspector).await? {
            Start::Accepted => return Ok(Start::Accepted),
            Start::Reported(report) => return Ok(Start::Reported(report)),
            Start::Selected(project) => *project,
        };
        let workspace = opened.map_or_else(|| Workspace::open(invocation.sources, extension), Ok)?;
        let Workspace { inspector, cache, .. } = &workspace;
        inspector.accept_moves(project.advice.accepted_moves());

        let earlier = extension.earlier_results(&project.advice)?;
        let given = Arc::new(project.given(earlier.as_deref())?);
        let mut compared = Compared { releases: BTreeMap::new(), given: Arc::clone(&given), earlier };
        // With `--since` and no `--platform`, check the packages of all platforms. A pull request can add a package that is installed only
        // on colleagues' machines, and a source comparison works on any machine.
        if invocation.options.audit.since.is_some() && invocation.options.audit.platform.is_empty() {
            project.include_other_platforms(&compared);
        }
        let project = Arc::new(project);
        let tasks = project.packages_to_check(&compared).into_iter().map(|(package, entries)| Task {
            project: Arc::clone(&project),
            given: Arc::clone(&given),
            inspector: inspector.clone(),
            cache: cache.clone(),
            package,
            entries,
        });
        let tasks: Vec<_> = tasks.filter(|task| !task.is_settled()).collect();
        let failures = compare_all(invocation, tasks, cache, &mut compared).await?;
        Ok(Start::Selected(Box::new(Self { project, compared, failures, workspace })))
    }

    /// Builds the report from the source comparisons alone.
    pub async fn report(&self, invocation: Invocation<'_>) -> anyhow::Result<Report> {
        Ok(self.project.report(invocation, self.checked(), || Ok(self.workspace.inspector.clone())).await?.without_builds())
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
async fn compare_all(invocation: Invocation<'_>, tasks: Vec<Task>, cache: &Cache, compared: &mut Compared) -> anyhow::Result<Failures> {
    let mut failures = Failures::new();
    if tasks.is_empty() {
        return Ok(failures);
    }
    quorate_inspect::git::repository::version()
        .await
        .context("nothing was checked, because git does not run: install git, and make sure that it is in PATH")?;
    let _in_use = cache.lock_for_use().context("locking the cache")?;
    let progress = Progress::begin(tasks.len(), 0);
    let tasks = tasks.into_iter().map(|task| {
        let line = progress.line(&task.package);
        task.run(invocation.options.time_limit(), line)
    });
    let ended = |release: ComparedRelease| {
        progress.accounted(None);
        failures.extend(release.failure.clone().map(|failure| (release.package.clone(), failure)));
        compared.releases.insert(release.package.clone(), release);
    };
    Runner::default().each(tasks, invocation.options.comparisons_at_once(), ended).await?;
    Ok(failures)
}
