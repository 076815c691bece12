//! Searches the manifest's history for the commits between which it had the wanted version.

use std::sync::Arc;
use std::time::Duration;

use super::inspect::{CommitInspector, InspectedCommit};
use super::version::VersionRule;
use crate::git::repository::history::OWN;
use crate::git::repository::remote::BLOBS_AT_ONCE_MAX;
use crate::git::repository::{GitError, Logged};

/// Time limit of one search through a history.
pub(super) const SEARCH_MAX: Duration = Duration::from_secs(90);
/// Allowed difference between the clocks of committers and registries.
pub(super) const CLOCKS_APART: Duration = Duration::from_hours(1);
/// Most commits that change the version's text and are inspected.
const COMMITS_MAX: &str = "--max-count=24";
/// Most commits after the release that are inspected.
const LATE_MAX: usize = 8;

/// Python files that may contain the version if the manifest reads it at build time.
const PYTHON_VERSION_FILES: [&str; 4] = ["__init__.py", "__about__.py", "_version.py", "version.py"];

/// Arguments that limit a search to commits before the release. There is no lower limit, because a copied registry may
/// state the time of the copy, which can be years too late.
pub(super) fn bounds(inspector: &CommitInspector<'_>) -> Vec<String> {
    let published = inspector.wanted.published_at;
    everywhere(published.map(|published| format!("--until={}", git_date(published.plus(CLOCKS_APART).unix_seconds()))))
}

/// Arguments that search all of the project's history, within a limit.
fn everywhere(limit: Option<String>) -> Vec<String> {
    OWN.iter().chain(&["--full-history"]).map(ToString::to_string).chain(limit).collect()
}

/// Formats a time for git, which reads a number as seconds only from 100,000,000 (the year 1973) on.
fn git_date(seconds: i64) -> String {
    format!("@{}", seconds.max(100_000_000))
}

/// Finds commits that have the wanted version: first the last one before the release, then those that set the version.
pub(super) async fn commits(inspector: &mut CommitInspector<'_>) -> Result<Vec<String>, GitError> {
    let touched = touching(inspector, bounds(inspector)).await?;
    let (mut last, mut first) = (Vec::new(), Vec::new());
    for commit in &touched {
        let before = match &commit.parent {
            Some(parent) if inspector.holds(parent).await? => Some(parent.clone()),
            _ => None,
        };
        match (inspector.holds(&commit.id).await?, before) {
            (true, None) => first.push(commit.id.clone()),
            (false, Some(parent)) => last.push(parent),
            // Both sides fit, because the manifest does not state a version.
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
    let mut seen = std::collections::BTreeSet::new();
    last.retain(|id| seen.insert(id.clone()));
    Ok(last)
}

/// Finds the first commit of the version among those after the release. A project that rewrote its history committed the
/// released files again.
pub(super) async fn late(inspector: &mut CommitInspector<'_>) -> Result<Option<Arc<InspectedCommit>>, GitError> {
    let Some(published) = inspector.wanted.published_at else { return Ok(None) };
    let after = format!("--since={}", git_date(published.plus(CLOCKS_APART).unix_seconds()));
    let touched = touching(inspector, everywhere(Some(after))).await?;
    for commit in touched.iter().rev().take(LATE_MAX) {
        if inspector.holds(&commit.id).await? {
            return inspector.inspect(&commit.id).await.map(Some);
        }
    }
    Ok(None)
}

/// Finds commits that add or remove the version's text in a manifest.
async fn touching(inspector: &CommitInspector<'_>, mut args: Vec<String>) -> Result<Vec<Logged>, GitError> {
    args.push("--".to_owned());
    args.extend(inspector.wanted.manifest.files().iter().map(|file| format!(":(glob)**/{file}")));
    if inspector.wanted.versions == VersionRule::Pep440 {
        args.extend(PYTHON_VERSION_FILES.iter().map(|file| format!(":(glob)**/{file}")));
    }
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    if inspector.blobs.is_partial() {
        let versions = inspector.blobs.repository.changed_blobs(&args, SEARCH_MAX.min(inspector.left())).await?;
        let ids: Vec<_> = versions.iter().map(String::as_str).collect();
        for some in ids.chunks(BLOBS_AT_ONCE_MAX) {
            inspector.check_time()?;
            inspector.blobs.fetch(some).await?;
        }
    }
    let text = format!("-S{}", inspector.wanted.version);
    let args = [&[COMMITS_MAX, &text][..], &args].concat();
    inspector.blobs.repository.log(&args, SEARCH_MAX.min(inspector.left())).await
}

/// Finds the newest commit before the release.
pub(super) async fn newest(inspector: &CommitInspector<'_>) -> Result<Option<String>, GitError> {
    let Some(published) = inspector.wanted.published_at else { return Ok(None) };
    let until = format!("--until={}", git_date(published.unix_seconds()));
    let args = [&OWN[..], &["--max-count=1", &until]].concat();
    Ok(inspector.blobs.repository.log(&args, SEARCH_MAX.min(inspector.left())).await?.pop().map(|commit| commit.id))
}

/// Finds the newest commit before the release that descends from the one that set the version.
async fn last_descendant(inspector: &CommitInspector<'_>, first: &[String]) -> Result<Option<String>, GitError> {
    let (Some(set), Some(published)) = (first.first(), inspector.wanted.published_at) else { return Ok(None) };
    let (until, not) = (format!("--until={}", git_date(published.unix_seconds())), format!("^{set}"));
    let args = [&OWN[..], &["--ancestry-path", "--max-count=1", &until, &not]].concat();
    Ok(inspector.blobs.repository.log(&args, SEARCH_MAX.min(inspector.left())).await?.pop().map(|commit| commit.id))
}
