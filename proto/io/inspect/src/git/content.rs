//! Searches for commits by content: those that contain published files which the commits found so far lack.
//!
//! Such a commit was chosen because it matches. That proves less than a commit named by the publisher, and the result says
//! so.

use super::history::{SEARCH_MAX, bounds, newest};
use super::inspect::CommitInspector;
use super::order::Fit;
use crate::git::repository::GitError;

/// Most published files that are searched for.
const FILES_MAX: usize = 4;
/// Most commits that are inspected for one file.
const COMMITS_MAX: &str = "--max-count=12";

/// Finds commits that contain more published files than `best`, the best first.
pub(super) async fn commits(inspector: &mut CommitInspector<'_>, best: Option<&Fit>) -> Result<Vec<String>, GitError> {
    let mut held: Vec<String> = newest(inspector).await?.into_iter().collect();
    for blob in telling(inspector, best).await? {
        let mut args = bounds(inspector);
        args.extend([COMMITS_MAX.to_owned(), format!("--find-object={blob}")]);
        let args: Vec<&str> = args.iter().map(String::as_str).collect();
        for commit in inspector.blobs.repository.log(&args, SEARCH_MAX.min(inspector.left())).await? {
            // `--find-object` lists commits that add or remove the file. If it was removed, the parent has it.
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
    // Prefer the commit nearest to the release. If its time is unknown, prefer the first one with these contents.
    let is_dated = inspector.wanted.published_at.is_some();
    found.sort_by_key(|(matched, time, _)| (std::cmp::Reverse(*matched), if is_dated { time.saturating_neg() } else { *time }));
    Ok(found.into_iter().map(|(.., id)| id).collect())
}

/// Chooses the files to search for: those that the repository has but the best commit lacks. Files whose path exists with
/// other content come first, because they tell most about the version.
async fn telling(inspector: &CommitInspector<'_>, best: Option<&Fit>) -> Result<Vec<String>, GitError> {
    let ids: Vec<String> = match best {
        Some(best) => best.changed.iter().chain(&best.absent).cloned().collect(),
        None => by_manifest_first(inspector),
    };
    let known = inspector.blobs.known(&ids.iter().map(String::as_str).collect::<Vec<_>>()).await?;
    Ok(ids.into_iter().filter(|id| known.contains(id)).take(FILES_MAX).collect())
}

/// Lists all published files, manifests first. A manifest contains the version, so hardly two commits have the same one.
fn by_manifest_first(inspector: &CommitInspector<'_>) -> Vec<String> {
    let files = inspector.wanted.manifest.files();
    let is_manifest = |path: &str| files.iter().any(|file| path.rsplit('/').next() == Some(file));
    let mut members: Vec<_> = inspector.wanted.members.iter().filter(|member| member.blob != super::order::EMPTY_BLOB).collect();
    members.sort_by_key(|member| !is_manifest(&member.path));
    members.into_iter().map(|member| member.stored_blob().clone()).collect()
}
