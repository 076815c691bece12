//! Searches the history of the package manifest for the range of commits in which it declared the wanted version.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::Timestamp;

use super::inspect::{CommitInspector, InspectedCommit};
use super::package;
use super::version::VersionRule;
use crate::repository::history::OWN;
use crate::repository::remote::BLOBS_AT_ONCE_MAX;
use crate::repository::{GitError, Logged};

/// Time limit for one `git log` search.
pub(super) const SEARCH_MAX: Duration = Duration::from_secs(90);
/// Allowed clock skew between committers and registries.
pub(super) const CLOCKS_APART: Duration = Duration::from_hours(1);
/// Limits how many commits that add or remove the version string are inspected.
const COMMITS_MAX: &str = "--max-count=24";
/// The start of a search is rounded down to a multiple of 90 days, so that the searches for many releases share one cached answer.
const SHARED_SECONDS: i64 = 90 * 86_400;
/// Maximum number of commits made after the release to inspect.
const LATE_MAX: usize = 8;

/// Python files that may contain the version if the manifest reads it at build time.
const PYTHON_VERSION_FILES: [&str; 4] = ["__init__.py", "__about__.py", "_version.py", "version.py"];

/// The part of a repository's history that a search reads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Extent<'a> {
    /// The package's directory. `None` selects the manifests of all directories.
    folder: Option<&'a str>,
    /// The upload time of the previous release. `None` selects all commits.
    since: Option<Timestamp>,
}

impl<'a> Extent<'a> {
    /// Returns the extents to search in order: the package's directory since the previous release, that directory, and the `widest` one.
    ///
    /// The wider ones are needed because a publisher can state a wrong directory, and a registry mirror a wrong time.
    pub(super) fn widening(folder: Option<&'a str>, since: Option<Timestamp>, widest: Self) -> Vec<Self> {
        let mut extents = vec![Self { folder, since }, Self { folder, since: None }, widest];
        extents.dedup();
        extents
    }

    /// Returns the directory that the publisher states if the package was there at the time of the release, and otherwise everything.
    pub(super) async fn widest(inspector: &CommitInspector<'a>) -> Result<Self, GitError> {
        let Some(folder) = inspector.wanted.directory.map(|folder| folder.trim_matches('/')) else { return Ok(Self::default()) };
        let Some(commit) = newest(inspector).await? else { return Ok(Self::default()) };
        let is_there = package::is_in(&inspector.blobs, &commit, folder, inspector.wanted).await?;
        Ok(Self { folder: Some(folder).filter(|_| is_there), since: None })
    }

    /// Returns the pathspecs of the manifests named `file`. Those above the package's directory count, because it can inherit a version.
    fn manifests(self, file: &str) -> Vec<String> {
        let Some(folder) = self.folder else { return vec![format!(":(glob)**/{file}")] };
        let folders = Path::new(folder).ancestors().map(Path::to_string_lossy);
        folders.map(|above| if above.is_empty() { format!(":(literal){file}") } else { format!(":(literal){above}/{file}") }).collect()
    }

    /// Returns the pathspec of the files named `file` anywhere in the package.
    fn files(self, file: &str) -> String {
        match self.folder.filter(|folder| !folder.is_empty() && !folder.contains(['*', '?', '[', '\\'])) {
            Some(folder) => format!(":(glob){folder}/**/{file}"),
            None => format!(":(glob)**/{file}"),
        }
    }
}

/// Returns `git log` arguments that limit a search to commits made before the release.
///
/// There is no lower bound, because a registry mirror may report when it copied the release, which can be years after publication.
pub(super) fn bounds(inspector: &CommitInspector<'_>) -> Vec<String> {
    let published = inspector.wanted.published_at;
    everywhere(published.map(|published| format!("--until={}", git_date(published.plus(CLOCKS_APART).unix_seconds()))))
}

/// Returns `git log` arguments that search all of the project's branches and tags. `limit` is an optional `--since` or `--until`.
fn everywhere(limit: Option<String>) -> Vec<String> {
    OWN.iter().chain(&["--full-history"]).map(ToString::to_string).chain(limit).collect()
}

/// Formats a Unix time for git. The value is raised to at least 100,000,000 (in 1973), because git does not read smaller numbers as
/// seconds.
pub(super) fn git_date(seconds: i64) -> String {
    format!("@{}", seconds.max(100_000_000))
}

/// Returns commits that have the wanted version.
///
/// First come the newest commits that still had that version before the release, then the commits that introduced the version.
pub(super) async fn commits(inspector: &mut CommitInspector<'_>, extent: Extent<'_>) -> Result<Vec<String>, GitError> {
    let until = inspector.wanted.published_at.map_or(i64::MAX, |published| published.plus(CLOCKS_APART).unix_seconds());
    let touched = touching(inspector, extent.since.map_or(i64::MIN, Timestamp::unix_seconds)..=until, extent).await?;
    let (mut last, mut first) = (Vec::new(), Vec::new());
    for commit in &touched {
        if changes_version_of_sibling(inspector, commit).await? {
            continue;
        }
        let before = match &commit.parent {
            Some(parent) if inspector.holds(parent).await? => Some(parent.clone()),
            _ => None,
        };
        match (inspector.holds(&commit.id).await?, before) {
            (true, None) => first.push(commit.id.clone()),
            (false, Some(parent)) => last.push(parent),
            // Both the commit and its parent qualify, which happens when the manifest does not declare a version.
            (true, Some(parent)) => {
                first.push(commit.id.clone());
                last.push(parent);
            }
            (false, None) => {}
        }
    }
    if let Some(newest) = last_descendant(inspector, &first).await?
        && inspector.holds(&newest).await?
    {
        last.insert(0, newest);
    }
    last.extend(first);
    let mut seen = BTreeSet::new();
    last.retain(|id| seen.insert(id.clone()));
    Ok(last)
}

/// Returns whether `commit` sets or replaces the wanted version in the manifest of another package.
///
/// If the wanted package's manifest declares no version, it is consistent with every commit. Without this check, an uploader could select
/// an old commit by publishing the version that a sibling had at that time.
async fn changes_version_of_sibling(inspector: &mut CommitInspector<'_>, commit: &Logged) -> Result<bool, GitError> {
    for id in [Some(&commit.id), commit.parent.as_ref()].into_iter().flatten() {
        if inspector.inspect(id).await?.package.as_ref().is_ok_and(|package| package.is_version_of_sibling) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the earliest commit made after the release that has the wanted version.
///
/// Such a commit exists when a project has rewritten its history and committed the released files again.
pub(super) async fn late(inspector: &mut CommitInspector<'_>) -> Result<Option<Arc<InspectedCommit>>, GitError> {
    let Some(published) = inspector.wanted.published_at else { return Ok(None) };
    let after = published.plus(CLOCKS_APART).unix_seconds()..=i64::MAX;
    let touched = touching(inspector, after, Extent::widest(inspector).await?).await?;
    for commit in touched.iter().rev().take(LATE_MAX) {
        if inspector.holds(&commit.id).await? {
            return inspector.inspect(&commit.id).await.map(Some);
        }
    }
    Ok(None)
}

/// Returns the commits in a `period` of Unix seconds that add or remove the version string in a manifest.
///
/// The costly part, the list of changes to manifests, depends neither on the version nor on the period, so it is usually cached.
async fn touching(inspector: &CommitInspector<'_>, period: RangeInclusive<i64>, extent: Extent<'_>) -> Result<Vec<Logged>, GitError> {
    let repository = &inspector.blobs.repository;
    let mut paths = vec!["--".to_owned()];
    paths.extend(inspector.wanted.manifest.files().iter().flat_map(|file| extent.manifests(file)));
    if inspector.wanted.versions == VersionRule::Pep440 {
        paths.extend(PYTHON_VERSION_FILES.iter().map(|file| extent.files(file)));
    }
    let since = extent.since.map(|since| format!("--since={}", git_date(since.unix_seconds() / SHARED_SECONDS * SHARED_SECONDS)));
    let revisions = everywhere(since);
    let args: Vec<&str> = revisions.iter().chain(&paths).map(String::as_str).collect();
    let mut changes = repository.changes(&args, SEARCH_MAX.min(inspector.left())).await?;
    changes.retain(|change| period.contains(&change.committed_at));

    let ids: BTreeSet<&str> = changes.iter().flat_map(|change| &change.blobs).map(String::as_str).collect();
    for some in Vec::from_iter(ids).chunks(BLOBS_AT_ONCE_MAX) {
        inspector.check_time()?;
        inspector.blobs.fetch(some).await?;
    }
    let text = format!("-S{}", whole_version(&inspector.wanted.version));
    // `--no-walk` must follow `--max-count`, which switches it off.
    let options = [COMMITS_MAX, &text, "--pickaxe-regex", "--full-history", "--no-walk=unsorted"];
    let args: Vec<&str> = options.into_iter().chain(paths.iter().map(String::as_str)).collect();
    let commits: Vec<&str> = changes.iter().map(|change| change.commit.as_str()).collect();
    repository.log_of(&commits, &args, SEARCH_MAX.min(inspector.left())).await
}

/// Returns a regular expression for `version` that does not match the start of another one, such as `1.2.1-dev` or `1.2.10` for `1.2.1`.
///
/// Git only counts the matches, so it would otherwise miss the commit that turns a development version into the release.
fn whole_version(version: &str) -> String {
    let literal: String = version.chars().flat_map(|c| r".+*?()[]{}|^$\".contains(c).then_some('\\').into_iter().chain([c])).collect();
    format!(r"{literal}(\.0)*([^-._0-9A-Za-z]|$)")
}

/// Returns the newest commit made before the release, or `None` if the publication time is unknown.
pub(super) async fn newest(inspector: &CommitInspector<'_>) -> Result<Option<String>, GitError> {
    let Some(published) = inspector.wanted.published_at else { return Ok(None) };
    let until = format!("--until={}", git_date(published.unix_seconds()));
    let args = [&OWN[..], &["--max-count=1", &until]].concat();
    Ok(inspector.blobs.repository.log(&args, SEARCH_MAX.min(inspector.left())).await?.pop().map(|commit| commit.id))
}

/// Returns the newest commit made before the release that descends from `first[0]`, the commit that set the version.
async fn last_descendant(inspector: &CommitInspector<'_>, first: &[String]) -> Result<Option<String>, GitError> {
    let (Some(set), Some(published)) = (first.first(), inspector.wanted.published_at) else { return Ok(None) };
    let (until, not) = (format!("--until={}", git_date(published.unix_seconds())), format!("^{set}"));
    let args = [&OWN[..], &["--ancestry-path", "--max-count=1", &until, &not]].concat();
    Ok(inspector.blobs.repository.log(&args, SEARCH_MAX.min(inspector.left())).await?.pop().map(|commit| commit.id))
}
