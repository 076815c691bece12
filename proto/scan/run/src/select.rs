//! The first stage: reads the dependency files and the user's settings, and selects the packages to check.

pub(crate) mod actions;
pub mod against;
mod crates;
pub mod files;
pub(crate) mod named;
pub mod project;
pub mod public;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_audit::{Installed, Selection};
use quorate_lockfile::PrivateScopes;
use quorate_lockfile::project::Item;
use quorate_manual::say;
use quorate_projects::settings::withheld;
use quorate_report::Report;
use quorate_report::text::visible;
use quorate_tally::Policy;

use crate::settings::accepted::{self, Accepted};
use crate::settings::advice::Advice;
use crate::settings::file::Settings;
use crate::settings::options::{Invocation, ScanOptions};
use crate::settings::standards::Standards;
use crate::work::workspace::LazyWorkspace;
use actions::Resolved;
use project::Project;

/// What is left to do once the command line has been read.
pub(crate) enum Start {
    /// `--accept` added findings to `.quorate-accepted`, so there is nothing to check.
    Accepted,
    /// The report is already complete, because no package was selected, or because the user passed `--against`, which only looks the
    /// packages up in a list.
    Reported(Box<Report>),
    /// There are packages to check.
    Selected(Box<Project>),
}

/// The inputs that `quorate audit` has in place of a scan's named packages and settings.
pub struct VerdictAudit<'a> {
    /// The packages that package managers have installed.
    pub installed: Installed,
    /// The Python version or interpreter whose wheels are checked, if the user has named one.
    pub python: Option<&'a str>,
    /// The policy under which the verdicts are counted.
    pub policy: &'a Policy,
    /// Whether the user allows requests to the registries' indexes.
    pub asks_index: bool,
}

/// Selects the packages of `quorate scan` or `quorate-node audit`.
///
/// `moved_among` chooses those of the unchanged actions that are checked because their tags have moved.
pub(crate) async fn for_scan(
    invocation: Invocation<'_>,
    has_coordinator: bool,
    moved_among: impl AsyncFnOnce(Vec<Item>) -> anyhow::Result<Vec<Item>>,
    workspace: &LazyWorkspace<'_>,
) -> anyhow::Result<Start> {
    let Invocation { options, sources, policy, mode, .. } = invocation;
    if !options.accept.is_empty() {
        Accepted::read(None)?.add(&options.accept)?;
        say!("Accepted in {}. Commit that file: scans in this directory obey it.", accepted::FILE);
        if options.accept.iter().any(accepted::Acceptance::is_record) {
            say!("note: an ID accepts only a malware record of OSV. A signed advisory with that ID still fails the release.");
        }
        return Ok(Start::Accepted);
    }
    let mut audit = options.audit.clone();
    if mode.is_scan() {
        audit.include_actions_by_default();
    }
    let (packages, paths) = named::split(&audit.files)?;
    audit.files = paths;
    let named = look_up_named(packages, &audit.files, invocation, workspace).await?;
    if !audit.against.is_empty() {
        let mut notes = Vec::new();
        let report = against::against_lists(&audit, &named, sources, &mut notes).await?;
        tell(&notes);
        return Ok(Start::Reported(Box::new(report)));
    }
    let settings = options.settings()?;
    audit.exclusion = settings.exclusion()?;
    let mut selection = audit.read(named)?;
    crates::ask_indexes(&mut selection, invocation, workspace).await?;
    tell(&selection.notes);
    actions::skip_running(&mut selection.items);
    actions::skip_running(&mut selection.unchanged_actions);
    let unchanged = std::mem::take(&mut selection.unchanged_actions);
    if !unchanged.is_empty() {
        selection.items.extend(moved_among(unchanged).await?);
    }
    if selection.items.is_empty() {
        return Ok(Start::Reported(Box::new(selection.comparison.mark(Report::of_empty_scan()))));
    }
    let accepted = Accepted::read(None)?;
    // If the earlier list cannot be read, all acceptances are reported as new.
    let accepted_before = audit.since.as_deref().map(|revision| Accepted::read(Some(revision)).unwrap_or_default());
    let advice = Advice::load(policy, options.pack.as_ref(), has_coordinator)?;
    let standards = Standards::new(invocation, settings, &advice.policy);
    take_mirrors(&mut selection.items, sources.registry_urls()).await;
    let private = mark_private(&mut selection.items, &standards.private, &options.audit.files)?;
    let python = sources.target_python();
    let reading = Reading { selection, advice, standards, private, python: python.as_deref() };
    Ok(Start::Selected(Box::new(Project { accepted, accepted_before, ..reading.resolve(options, workspace).await? })))
}

/// Selects the packages of `quorate audit`.
pub(crate) async fn for_verdicts(
    invocation: Invocation<'_>,
    audit: VerdictAudit<'_>,
    workspace: &LazyWorkspace<'_>,
) -> anyhow::Result<Start> {
    let VerdictAudit { installed, python, policy, asks_index } = audit;
    let mut selection = invocation.options.audit.read(installed)?;
    if asks_index {
        crates::ask_indexes(&mut selection, invocation, workspace).await?;
    }
    tell(&selection.notes);
    if selection.items.is_empty() {
        return Ok(Start::Reported(Box::new(selection.comparison.mark(Report::of_decisions(Vec::new(), policy.digest())))));
    }
    take_mirrors(&mut selection.items, invocation.sources.registry_urls()).await;
    let private = actions::private_scopes(&selection.items)?;
    let reading = Reading {
        selection,
        advice: Advice::of(policy.clone()),
        standards: Standards::new(invocation, Settings::default(), policy),
        private,
        python,
    };
    Ok(Start::Selected(Box::new(reading.resolve(invocation.options, workspace).await?)))
}

/// A project whose files have been read, but whose actions have not been resolved yet.
struct Reading<'a> {
    selection: Selection,
    advice: Advice,
    standards: Standards,
    private: PrivateScopes,
    python: Option<&'a str>,
}

impl Reading<'_> {
    async fn resolve(self, options: &ScanOptions, workspace: &LazyWorkspace<'_>) -> anyhow::Result<Project> {
        let Self { selection: Selection { items, comparison, .. }, advice, standards, private, python } = self;
        let mut notes = Vec::new();
        let target = options.audit.target(python, &items, &mut notes)?;
        tell(&notes);
        let baseline = options.audit.read_baseline()?;
        let Resolved { items, references } = actions::resolve(items, &private, options, workspace).await?;
        Ok(Project {
            items,
            target,
            advice,
            standards,
            accepted: Accepted::default(),
            accepted_before: None,
            baseline,
            references,
            comparison,
        })
    }
}

/// Makes an item for each package that is named on the command line. `paths` are the other arguments.
async fn look_up_named(
    packages: Vec<named::Named>,
    paths: &[PathBuf],
    Invocation { options, sources, .. }: Invocation<'_>,
    workspace: &LazyWorkspace<'_>,
) -> anyhow::Result<Installed> {
    if packages.is_empty() {
        return Ok(Installed::default());
    }
    anyhow::ensure!(options.audit.since.is_none(), "a package that is named on the command line has no git history: leave out --since");
    let inspector = &workspace.get()?.inspector;
    let mut private = sources.private();
    withheld::add(&mut private, paths.iter().map(PathBuf::as_path))?;
    let mut items = Vec::new();
    for package in packages {
        items.push(named::item(package, &private, inspector).await?);
    }
    Ok(Installed { managers: 1, items })
}

/// Lets the `configured` registries, and those of this machine's package clients, count as the public ones.
async fn take_mirrors(items: &mut [Item], configured: Vec<String>) {
    let mirrors = [configured, quorate_registries::mirrors::for_items(items).await].concat();
    for item in items {
        item.entry.take_as_public(&mirrors);
    }
}

/// Marks the packages that the `declared` scopes or any other settings file in reach list as private. Returns all of those scopes.
fn mark_private(items: &mut [Item], declared: &PrivateScopes, arguments: &[PathBuf]) -> anyhow::Result<PrivateScopes> {
    let mut private = declared.clone();
    let files: BTreeSet<_> = items.iter().map(|item| Path::new(&item.file)).collect();
    tell(&withheld::add(&mut private, arguments.iter().map(PathBuf::as_path).chain(files))?);
    quorate_registries::private::declare(&private);
    for item in items {
        private.apply(&mut item.entry);
    }
    Ok(private)
}

/// Prints remarks for people on standard error.
pub fn tell(notes: &[String]) {
    for note in notes {
        say!("note: {}", visible(note));
    }
}
