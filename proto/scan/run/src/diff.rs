//! `quorate diff`: shows two releases of a package file by file, with the origin of each change.

mod render;

use std::time::Duration;

use anyhow::Context as _;
use quorate_inspect::inspector::changes::{Before, ChangeQuery, ChangedFile, FileStatus, TextDiff};
use quorate_lockfile::release::Releases;
use quorate_manual::say;
use quorate_projects::settings::{ProjectState, nearest, withheld};
use quorate_proto::FileName;
use quorate_proto::action::ActionName;
use quorate_proto::result::Outcome;
use quorate_proto::version::Versions;
use quorate_report::text::{Paint, sentence};

use crate::clock::now;
use crate::collect::findings::Evidence;
use crate::collect::upgrades;
use crate::select::files;
use crate::select::named::{self, Named};
use crate::settings::sources::SourceOptions;
use crate::work::workspace::Workspace;
use render::Page;

/// The arguments of `quorate diff`.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct DiffOptions {
    /// The package, such as npm:zod, pypi:click, cargo:serde, go:MODULE or github:OWNER/REPO
    package: Named,
    /// The old and the new version [default: the previous and the newest]
    #[arg(value_name = "VERSION", num_args = 0..=2)]
    versions: Vec<String>,
    /// The published file of the new version, if it has several
    #[arg(long, value_name = "NAME")]
    file: Option<FileName>,
    /// Show only the files whose path contains this text
    #[arg(long, value_name = "TEXT")]
    path: Option<String>,
    /// List the changed files without their lines
    #[arg(long)]
    summary: bool,
    /// Also show the lines of documentation and other files that cannot run
    #[arg(long, conflicts_with = "summary")]
    all: bool,
}

/// Chooses the default branch's settings if the checkout has committed others, because a pull request could name a registry with other code.
fn trusted_state() -> ProjectState<'static> {
    const DEFAULT_BRANCH: &str = "origin/HEAD";
    if nearest(Some(DEFAULT_BRANCH)).is_ok_and(|merged| nearest(Some("HEAD")).is_ok_and(|own| own != merged)) {
        say!("note: this branch edits `quorate.toml`, so the settings of {DEFAULT_BRANCH} apply");
        return ProjectState::Revision(DEFAULT_BRANCH);
    }
    ProjectState::WorkingTree
}

/// Compares two releases, and returns the text for a terminal.
pub async fn diff(options: &DiffOptions, sources: &SourceOptions, paint: Paint) -> anyhow::Result<String> {
    sources.make_interactive()?;
    sources.read_company(trusted_state())?;
    let workspace = Workspace::open(sources)?;
    let _in_use = workspace.cache.lock_for_use().context("locking the cache")?;
    let inspector = &workspace.inspector;
    let (old, mut new) = options.old_and_new()?;
    let mut private = sources.private();
    withheld::add(&mut private, [])?;
    let action = options.package.action.as_ref();
    anyhow::ensure!(
        action.is_none() || !private.covers(&new.package),
        "`quorate.toml` declares this action private, so it is not looked up"
    );
    let located = private.locate(new.package.clone());
    anyhow::ensure!(
        located == new.package || private.withheld(&located).is_none(),
        "a `quorate.toml` that does not apply declares this package private, so name its registry: quorate diff '{located}'"
    );
    new.package = located;
    quorate_registries::private::declare(&private);
    let package = named::release(new, inspector).await?;
    let inspection = inspector.inspect(&package, options.file.clone().or_else(|| action.map(ActionName::file_name))).await?;
    files::require_available(&inspection.outcome)?;
    if let (Some(_), None, Outcome::SourceUnavailable { summary }) = (action, inspection.action(), &inspection.outcome) {
        anyhow::bail!("{package} cannot be compared: {}", sentence(summary));
    }

    let evidence = Evidence::of(&inspection);
    let query = ChangeQuery {
        checks: &upgrades::checks(&inspection, &evidence),
        signals: evidence.signals(),
        base: old,
        cooldown: Duration::ZERO,
        now: now(),
        looks_past_base: false,
        diffs_max: if options.summary { 0 } else { usize::MAX },
    };
    let changes =
        upgrades::changes(inspector, &inspection, query).await?.with_context(|| format!("{package} is too large to be compared"))?;
    if let Some(old) = old {
        let order = |base: &String| package.version_order().and_then(|order| order.compare(base, old));
        let is_found = changes.base.as_ref().is_some_and(|base| base == old || order(base).is_some_and(std::cmp::Ordering::is_eq));
        let hint = "check the version, and name the old version first";
        let holder = if action.is_some() { "repository" } else { "registry" };
        anyhow::ensure!(is_found, "the {holder} does not serve version {old} of {} to compare with: {hint}", package.path());
    }
    Ok(Page { slot: &inspection.artifact.slot, changes: &changes, options, paint }.render())
}

impl DiffOptions {
    /// Returns the old version, if the user named it, and the new release.
    fn old_and_new(&self) -> anyhow::Result<(Option<&str>, Releases)> {
        let named = &self.package.releases;
        let release = |version: &String| Releases { package: named.package.clone(), versions: Versions::One(version.clone()) };
        Ok(match (&named.versions, &self.versions[..]) {
            (_, []) => (None, named.clone()),
            (Versions::Any, [new]) => (None, release(new)),
            (Versions::Any, [old, new]) | (Versions::One(old), [new]) => (Some(old), release(new)),
            _ => anyhow::bail!("name two versions at most, as in `quorate diff npm:zod 4.1.0 4.1.1`"),
        })
    }
}

/// Returns the word for a file's status. A file without a status has been removed.
pub(crate) const fn status_word(status: Option<FileStatus>) -> &'static str {
    match status {
        Some(FileStatus::Unexplained) => "unexplained",
        Some(FileStatus::Unchecked) => "unchecked",
        Some(FileStatus::Checked) => "checked",
        Some(FileStatus::NotCode) => "not-code",
        None => "removed",
    }
}

/// Says what a file's lines are compared with, or why it has no lines.
pub(crate) fn comparison_note(file: &ChangedFile) -> String {
    let compared = match &file.before {
        Before::Commit => "compared with the source".to_owned(),
        Before::Release(version) if file.is_added => format!("new since {version}"),
        Before::Release(version) => format!("compared with {version}"),
        Before::Nothing => "whole file".to_owned(),
    };
    match &file.diff {
        Some(TextDiff::Lines { is_formatted: true, .. }) => format!("{compared}, formatted"),
        Some(TextDiff::Binary { bytes_before, bytes_after }) => format!("{compared}, binary, {bytes_after} bytes, earlier {bytes_before}"),
        Some(TextDiff::TooLarge) => format!("{compared}, too large to show"),
        Some(TextDiff::Lines { .. }) | None => compared,
    }
}
