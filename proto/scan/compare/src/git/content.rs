//! Searches for commits by content: looks for commits that contain published files which the best commit so far is missing.
//!
//! A commit found this way was selected because it matches, which is weaker evidence than a commit that the publisher names. The commit is
//! therefore marked as `FoundBy::Content`.

use super::history::{SEARCH_MAX, bounds, newest};
use super::inspect::CommitInspector;
use super::order::Fit;
use crate::repository::GitError;

/// Maximum number of published files to search for in one round.
const FILES_MAX: usize = 4;
/// Limits the number of commits that `git log` returns for one file.
const COMMITS_MAX: &str = "--max-count=12";

/// Returns commits that contain more published files than `best` does, best match first.
pub(super) async fn commits(inspector: &mut CommitInspector<'_>, best: Option<&Fit>) -> Result<Vec<String>, GitError> {
    let mut held: Vec<String> = newest(inspector).await?.into_iter().collect();
    for blob in telling(inspector, best).await? {
        let mut args = bounds(inspector);
        args.extend([COMMITS_MAX.to_owned(), format!("--find-object={blob}")]);
        let args: Vec<&str> = args.iter().map(String::as_str).collect();
        for commit in inspector.blobs.repository.log(&args, SEARCH_MAX.min(inspector.left())).await? {
            // `--find-object` lists the commits that add or remove the blob. If a commit removed the blob, its parent contains it.
            held.extend([Some(commit.id), commit.parent].into_iter().flatten());
        }
    }
    let mut found: Vec<(usize, i64, String)> = Vec::new();
    for id in held {
        let inspection = inspector.inspect(&id).await?;
        let is_better = best.is_none_or(|best| inspection.fit.matched > best.matched);
        if is_better && inspection.package.is_ok() && found.iter().all(|(.., known)| *known != id) {
            found.push((inspection.fit.matched, inspection.commit.committed_at, id));
        }
    }
    // Among equal matches, prefer the newest commit, which is closest to the release. If the publication time is unknown, prefer the
    // oldest commit, which introduced these contents.
    let is_dated = inspector.wanted.published_at.is_some();
    found.sort_by_key(|(matched, time, _)| (std::cmp::Reverse(*matched), if is_dated { time.saturating_neg() } else { *time }));
    Ok(found.into_iter().map(|(.., id)| id).collect())
}

/// Chooses the blobs to search for: published files that exist somewhere in the repository but not in the best commit.
///
/// Files that the best commit has at the same path with different content come first, because they distinguish versions best.
async fn telling(inspector: &CommitInspector<'_>, best: Option<&Fit>) -> Result<Vec<String>, GitError> {
    let ids: Vec<String> = match best {
        Some(best) => best.changed.iter().chain(&best.absent).cloned().collect(),
        None => by_manifest_first(inspector),
    };
    let known = inspector.blobs.known(&ids.iter().map(String::as_str).collect::<Vec<_>>()).await?;
    Ok(ids.into_iter().filter(|id| known.contains(id)).take(FILES_MAX).collect())
}

/// Returns the blob IDs of all non-empty published files, manifests first.
///
/// A manifest contains the version number, so its blob narrows the search to few commits.
fn by_manifest_first(inspector: &CommitInspector<'_>) -> Vec<String> {
    let files = inspector.wanted.manifest.files();
    let is_manifest = |path: &str| files.iter().any(|file| path.rsplit('/').next() == Some(file));
    let mut members: Vec<_> = inspector.wanted.members.iter().filter(|member| member.blob != super::order::EMPTY_BLOB).collect();
    members.sort_by_key(|member| !is_manifest(&member.path));
    members.into_iter().map(|member| member.stored_blob().clone()).collect()
}
