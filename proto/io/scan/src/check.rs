//! Checks a project's packages by source comparison, without building them and without running any of their code.

mod compared;
mod task;

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Context as _;
use quorate_inspect::registry::go::GoEnvSource;
use quorate_inspect::{Inspector, Services};
use quorate_registries::cache::Cache;
use quorate_report::Report;
use tempfile::TempDir;

use crate::advice::Advice;
use crate::concurrent::Runner;
use crate::failure::Failures;
use crate::findings::Findings;
use crate::options::Invocation;
use crate::progress::Progress;
use crate::project::{Checked, Project, Start};
use compared::{Compared, ComparedRelease};
use task::Task;

/// Hooks through which a program extends a scan. `quorate-node` uses them to supply data that only a machine with a build sandbox has.
pub trait Extension {
    /// Returns the results of earlier rebuilds on this machine. The scan skips packages that already have such a result.
    fn earlier_results(&self, _advice: &Advice) -> anyhow::Result<Option<Box<dyn Findings>>> {
        Ok(None)
    }

    /// Returns a source of Go's default settings, for machines on which Go is not installed.
    fn go_env(&self, _services: &Services) -> Option<GoEnvSource> {
        None
    }
}

/// The default extension, which adds nothing to a scan.
impl Extension for () {}

/// Runs a scan. Returns `None` if the command only added findings to `.quorate-accepted`.
pub async fn scan(invocation: Invocation<'_>, extension: &dyn Extension) -> anyhow::Result<Option<Report>> {
    let mut opened = None;
    let open_inspector = || Ok(opened.insert(Workspace::open(invocation, extension)?).inspector.clone());
    let mut project = match Project::select(invocation, open_inspector).await? {
        Start::Accepted => return Ok(None),
        Start::Reported(report) => return Ok(Some(*report)),
        Start::Selected(project) => *project,
    };
    let workspace = opened.map_or_else(|| Workspace::open(invocation, extension), Ok)?;
    let Workspace { inspector, cache, .. } = &workspace;
    inspector.accept_moves(project.advice.accepted_moves());

    let earlier = extension.earlier_results(&project.advice)?;
    let given = Arc::new(project.given(earlier.as_deref())?);
    let mut compared = Compared { releases: BTreeMap::new(), given: Arc::clone(&given), earlier };
    // With `--since` and no `--platform`, check the packages of all platforms. A pull request can add a package that is installed only on
    // colleagues' machines, and a source comparison works on any machine.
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

    let checked =
        Checked { findings: &compared, failures: &failures, cache, allows_unverified: true, policy: project.advice.policy.digest() };
    Ok(Some(project.report(invocation, checked, || Ok(inspector.clone())).await?.without_builds()))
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

/// The inspector of a scan, with its cache.
struct Workspace {
    inspector: Inspector,
    cache: Cache,
    /// The temporary directory that holds the cache if the normal cache directory cannot be used. It is removed when the scan ends.
    _temporary: Option<TempDir>,
}

impl Workspace {
    fn open(invocation: Invocation<'_>, extension: &dyn Extension) -> anyhow::Result<Self> {
        // Fall back to a temporary cache, because a user inside a container may have no writable home directory.
        let usual = invocation.sources.cache_dir().and_then(|dir| {
            let unusable = |error| eprintln!("note: nothing is cached, because `{}` cannot be used: {error}", dir.display());
            Cache::open(&dir).map_err(unusable).ok()
        });
        let (cache, temporary) = if let Some(cache) = usual {
            (cache, None)
        } else {
            let dir = TempDir::with_prefix("quorate-scan-").context("making a temporary directory; TMPDIR can name another place")?;
            (Cache::open(dir.path()).context("opening a temporary cache")?, Some(dir))
        };
        let services = invocation.sources.services(&cache)?;
        let go_env = extension.go_env(&services);
        let inspector = go_env.into_iter().fold(invocation.sources.inspector(services)?, Inspector::with_go_env);
        Ok(Self { inspector, cache, _temporary: temporary })
    }
}
