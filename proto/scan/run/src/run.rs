//! Runs the four stages. The commands differ only in their [`Mode`], and in the sources of evidence that their [`Extension`] supplies.

mod rebuild_choice;

use std::cell::LazyCell;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context as _;
use futures::future::LocalBoxFuture;
use quorate_inspect::Services;
use quorate_inspect::registry::go::GoEnvSource;
use quorate_lockfile::project::Item;
use quorate_manual::say;
use quorate_report::Report;
use quorate_report::advice::findings_id;
use quorate_report::text::count;

use crate::collect::findings::Findings;
use crate::collect::known::KnownProject;
use crate::collect::network::lookup::NetworkLookup;
use crate::collect::package::PackageFacts;
use crate::collect::rebuilds::{RebuildRequest, Rebuilder};
use crate::collect::tenure::Tenure;
use crate::collect::verdicts::VerdictSource;
use crate::collect::{EvidenceStore, moved_actions};
use crate::decide::{Criteria, Decided, FindingAge, decide};
use crate::print;
use crate::select::project::Project;
use crate::select::{self, Start};
use crate::settings::accepted::Accepted;
use crate::settings::options::Invocation;
use crate::work::workspace::{LazyWorkspace, Workspace};

/// What a program adds to the pipeline. `quorate` can verify a network's evidence, and `quorate-node` has a sandbox.
pub trait Extension {
    /// Returns the verdicts that take the place of all checks on this machine, for `Mode::Verdicts`.
    fn verdicts(&self) -> Option<&dyn VerdictSource> {
        None
    }

    /// Returns the means to ask the user's coordinator, if one is configured.
    fn coordinator(&self) -> Option<&dyn NetworkLookup> {
        None
    }

    /// Returns the means to rebuild packages, and which ones to rebuild.
    fn rebuilder(&self) -> Option<(&dyn Rebuilder, Rebuilds)> {
        None
    }

    /// Returns the results of earlier rebuilds on this machine. Packages with such a result are not compared.
    fn earlier_results(&self, _project: &Project) -> anyhow::Result<Findings> {
        Ok(Findings::new())
    }

    /// Returns the cache directory for a user who has no home directory.
    fn fallback_cache_dir(&self) -> Option<PathBuf> {
        None
    }

    /// Returns a source of Go's default settings, for machines on which Go is not installed.
    fn go_env(&self, _services: &Services) -> Option<GoEnvSource> {
        None
    }
}

/// The packages to rebuild.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Rebuilds {
    /// After the source comparisons, those whose result a rebuild could change.
    Needed,
    /// After the source comparisons, all.
    All,
    /// All, without comparing them first. Each rebuild includes its own source comparison.
    Only,
}

/// Checks a project's packages. Returns `None` if the command only added findings to `.quorate-accepted`.
pub fn scan<'a>(invocation: Invocation<'a>, extension: &'a dyn Extension) -> LocalBoxFuture<'a, anyhow::Result<Option<Report>>> {
    Box::pin(async move {
        let workspace = workspace(invocation, extension);
        let project = match select(invocation, extension, &workspace).await? {
            Start::Accepted => return Ok(None),
            Start::Reported(report) => return Ok(Some(*report)),
            Start::Selected(project) => *project,
        };
        match extension.verdicts() {
            Some(source) => by_verdicts(&project, source).await.map(Some),
            None => Box::pin(by_checks(project, invocation, extension, workspace.get()?)).await.map(Some),
        }
    })
}

/// Runs only the first stage, for a command that makes no report. Returns `None` if there is no package to check.
pub fn select_project<'a>(
    invocation: Invocation<'a>,
    extension: &'a dyn Extension,
) -> LocalBoxFuture<'a, anyhow::Result<Option<KnownProject>>> {
    Box::pin(async move {
        match select(invocation, extension, &workspace(invocation, extension)).await? {
            Start::Selected(project) => KnownProject::ask(*project, extension.coordinator()).await.map(Some),
            Start::Accepted | Start::Reported(_) => Ok(None),
        }
    })
}

fn workspace<'a>(invocation: Invocation<'a>, extension: &'a dyn Extension) -> LazyWorkspace<'a> {
    LazyWorkspace::new(move || {
        let cache_dir = invocation.sources.cache_dir().or_else(|| extension.fallback_cache_dir());
        Workspace::open_in(cache_dir, invocation.sources, |services| extension.go_env(services))
    })
}

async fn select(invocation: Invocation<'_>, extension: &dyn Extension, workspace: &LazyWorkspace<'_>) -> anyhow::Result<Start> {
    for path in &invocation.options.audit.files {
        quorate_programs::distrust_checkout_of(path);
    }
    invocation.sources.make_interactive()?;
    invocation.sources.read_company(invocation.options.project_state())?;
    if let Some(source) = extension.verdicts() {
        return Box::pin(select::for_verdicts(invocation, source.audit()?, workspace)).await;
    }
    let moved_among = async |unchanged| moved_actions::among(unchanged, invocation, extension.coordinator(), workspace).await;
    Box::pin(select::for_scan(invocation, extension.coordinator().is_some(), moved_among, workspace)).await
}

/// Collects, decides and prints for `quorate audit`.
async fn by_verdicts(project: &Project, source: &dyn VerdictSource) -> anyhow::Result<Report> {
    let verdicts = source.look_up(project).await?;
    anyhow::ensure!(verdicts.len() == project.items.len(), "the verdicts on some packages were not looked up");
    let facts: Vec<_> = project.items.iter().zip(verdicts).map(|(item, verdicts)| verdicts.into_facts(item, project)).collect();
    Ok(print::of_verdicts(&decide_all(&facts, project, &project.accepted), project))
}

/// Collects, decides and prints for the commands that check packages on this machine.
async fn by_checks(
    project: Project,
    invocation: Invocation<'_>,
    extension: &dyn Extension,
    workspace: &Workspace,
) -> anyhow::Result<Report> {
    let options = invocation.options;
    let rebuilder = extension.rebuilder();
    let compares = rebuilder.is_none_or(|(_, which)| which != Rebuilds::Only);
    let mut known = KnownProject::ask(project, extension.coordinator()).await?;
    known.add_earlier(extension.earlier_results(&known.project)?);
    // With `--since` and no `--platform`, check the packages of all platforms. A pull request can add a package that is installed only
    // on colleagues' machines, and a source comparison works on any machine.
    known.counts_unusual_files = compares && options.audit.platform.is_empty();
    if known.counts_unusual_files && options.audit.since.is_some() {
        known.include_other_platforms();
    }
    let known = Arc::new(known);
    let project = &known.project;
    let mut store = EvidenceStore::new(&known, workspace);
    if compares {
        store.compare(invocation).await?;
    }
    let mut policy_of_rebuilds = None;
    if let Some((rebuilder, which)) = rebuilder {
        let wanted = match which {
            Rebuilds::Only => store.packages_to_check(),
            _ => rebuild_choice::after_comparisons(&store, &decide_all(&facts(&store), project, &project.accepted), which),
        };
        let request = RebuildRequest { known: &known, wanted, findings: &store.findings, cache: &workspace.cache };
        if let Some(rebuilt) = rebuilder.rebuild(request).await? {
            policy_of_rebuilds = Some(rebuilt.policy);
            store.add_rebuilds(rebuilt.findings);
        }
    }
    let in_use = workspace.cache.lock_for_use().context("locking the cache")?;
    store.complete().await;
    let mut facts = facts(&store);
    if invocation.shows_commits() {
        store.add_commits(&mut facts).await;
    }
    drop(in_use);

    let is_accepting = options.accept_holds || options.accept_all.is_some();
    let newly_accepted = is_accepting.then(|| accept(&decide_all(&facts, project, &project.accepted), invocation)).transpose()?;
    let decided = decide_all(&facts, project, newly_accepted.as_ref().unwrap_or(&project.accepted));
    if let signed @ 1.. = store.count_unverified_signatures() {
        say!(
            "note: {} had a signed tag or commit. The scan did not verify those signatures, and no result relies on them",
            count(signed, "package")
        );
    }
    store.trim_cache(options.cache_limit.bytes());
    Ok(print::of_checks(&decided, &store, options.audit.baseline.as_deref(), policy_of_rebuilds))
}

/// Returns the facts about each package. The project's history is slow to search, so it is read only where it can change a decision.
fn facts<'a>(store: &EvidenceStore<'a>) -> Vec<PackageFacts<'a>> {
    let project = &store.known.project;
    let criteria = criteria(project, &project.accepted);
    let uncommitted = LazyCell::new(|| project.standards.uncommitted_entries());
    let tenure_of = |item: &Item| match &*uncommitted {
        None => Tenure::Unpinned,
        Some(entries) if entries.contains(&(item.file.clone(), item.entry.purl.clone())) => Tenure::Uncommitted,
        Some(_) => Tenure::Committed,
    };
    let of_item = |item| {
        let mut facts = store.facts(item);
        let decided = decide(&facts, &criteria);
        let (is_waiting, finding_age) = (decided.hold_ends().is_some(), decided.finding_age);
        if is_waiting {
            facts.start_cooldown_at_first_pin(project);
        }
        if finding_age == Some(FindingAge::Uncommitted) {
            facts.tenure = tenure_of(item);
        }
        facts
    };
    project.items.iter().map(of_item).collect()
}

fn decide_all<'a>(packages: &'a [PackageFacts<'a>], project: &Project, accepted: &Accepted) -> Vec<Decided<'a>> {
    let criteria = criteria(project, accepted);
    packages.iter().map(|facts| decide(facts, &criteria)).collect()
}

fn criteria<'a>(project: &'a Project, accepted: &'a Accepted) -> Criteria<'a> {
    let standards = &project.standards;
    let is_of_change = standards.since().is_some();
    Criteria {
        mode: standards.mode,
        is_of_change,
        old_findings: standards.old_findings,
        tolerance: standards.tolerance(),
        signal_rules: standards.signal_rules(),
        accepted,
        baseline: &project.baseline,
    }
}

/// Adds the findings that `--accept-all` or `--accept-holds` chooses to `.quorate-accepted`, and returns the new list.
fn accept(decided: &[Decided<'_>], invocation: Invocation<'_>) -> anyhow::Result<Accepted> {
    let Some(reviewed) = &invocation.options.accept_all else {
        return Accepted::with_new(decided.iter().filter(|one| one.hold_ends().is_some()).filter_map(|one| one.acceptance.clone()), "hold");
    };
    let chosen = decided.iter().filter(|one| one.decision.stops() && one.finding_age != Some(FindingAge::Young));
    let lines: Vec<_> = chosen.filter_map(|one| one.acceptance.clone()).collect();
    anyhow::ensure!(
        findings_id(lines.iter().map(|line| line.command(invocation.mode.command()))) == *reviewed,
        "nothing was accepted, because the findings differ from those of the reviewed report: scan again, and review the new report"
    );
    Accepted::with_new(lines.into_iter(), "finding")
}
