//! Repository access for callers that already know which tag or commit they want, and that compare trees themselves.

pub(super) mod refs;

use std::collections::BTreeSet;

use quorate_proto::result::FoundBy;
use quorate_registries::cache::Cache;

use super::history::SEARCH_MAX;
use super::target::Target;
use super::upstream::{UnreadHistory, Upstream};
use super::{GitAccess, SourceKeys};
use crate::repository::history::OWN;
use crate::repository::{Commit, GitError, Repository, Tag};
use crate::source::{Candidate, ResolveError};

/// Limits the number of commits that one search returns.
const COMMITS_MAX: &str = "--max-count=12";
/// Common names of release branches. A version may follow the name, as in `stable/4.2.x`.
const RELEASE_BRANCHES: [&str; 8] = ["main", "master", "trunk", "next", "stable", "latest", "lts", "support"];

/// An open repository. If it is a cached clone, the clone stays locked until this value is dropped.
#[derive(Debug)]
pub struct Revisions {
    target: Target,
    /// All tags of the repository.
    pub tags: Vec<Tag>,
}

impl GitAccess {
    /// Opens the repository at `address` with an up-to-date listing of its branches and tags.
    pub async fn revisions(&self, address: &str, cache: &Cache) -> Result<Revisions, ResolveError> {
        let target = self.locate(address, None, cache).await?;
        Ok(Revisions { tags: target.all_tags().await?, target })
    }
}

impl Revisions {
    /// Returns the local repository.
    pub fn repository(&self) -> &Repository {
        self.target.repository()
    }

    /// Fetches `tag` and returns its commit, or `None` if the tag does not point to a commit.
    pub async fn tagged(&self, tag: &Tag) -> Result<Option<Commit>, GitError> {
        self.target.fetch_tags(std::slice::from_ref(tag)).await?;
        self.repository().find_commit(&tag.commit).await
    }

    /// Returns the commit whose ID starts with `digits`, if a branch or tag contains that commit or a commit with the same tree.
    pub async fn own_commit(&self, digits: &str) -> Result<Option<Commit>, GitError> {
        self.target.fetch_history().await?;
        // Check the resolved ID, because a branch or tag can have a name that looks like an abbreviated commit ID.
        let Some(commit) = self.repository().find_commit(digits).await?.filter(|commit| commit.id.starts_with(digits)) else {
            return Ok(None);
        };
        Ok(self.repository().contains(&OWN, &commit).await?.then_some(commit))
    }

    /// Returns the commits on any branch or tag whose commit time is exactly the Unix time `seconds`.
    pub async fn made_at(&self, seconds: i64) -> Result<Vec<String>, GitError> {
        self.search(&[&format!("--since=@{seconds}"), &format!("--until=@{seconds}")], false).await
    }

    /// Returns the newest commit in the first-parent history of `commit` that was made at or before the Unix time `seconds`.
    pub(crate) async fn ancestor_at(&self, commit: &Commit, seconds: i64) -> Result<Option<String>, GitError> {
        self.target.fetch_history().await?;
        let arguments = ["--first-parent", "--max-count=1", &format!("--until=@{seconds}"), &commit.id];
        Ok(self.repository().log(&arguments, SEARCH_MAX).await?.pop().map(|ancestor| ancestor.id))
    }

    /// Returns the commits on any branch or tag that add or remove `blob`, together with their first parents.
    pub async fn changing(&self, blob: &str) -> Result<Vec<String>, GitError> {
        self.search(&["--full-history", "-m", &format!("--find-object={blob}")], true).await
    }

    async fn search(&self, arguments: &[&str], with_parents: bool) -> Result<Vec<String>, GitError> {
        self.target.fetch_history().await?;
        let found = self.repository().log(&[&OWN, &[COMMITS_MAX][..], arguments].concat(), SEARCH_MAX).await?;
        Ok(found.into_iter().flat_map(|commit| [Some(commit.id), commit.parent.filter(|_| with_parents)]).flatten().collect())
    }

    /// Returns the IDs in `blobs` that are reachable from a branch or tag.
    pub async fn holding(&self, blobs: &[&str]) -> Result<BTreeSet<String>, GitError> {
        self.target.fetch_history().await?;
        self.target.blobs.in_history(blobs).await
    }

    /// Returns whether the default branch or a release branch contains `commit`, or a commit with the same tree.
    ///
    /// Release branches are recognised by name, and anyone with push access can choose a branch name. This weak check is therefore used
    /// only for standalone files and container images, which have no previous releases to compare with.
    pub async fn is_on_release_branch(&self, commit: &Commit) -> Result<bool, GitError> {
        self.target.fetch_history().await?;
        let references = self.repository().references().await?;
        if self.repository().contains(&release_tips(&references).collect::<Vec<_>>(), commit).await? {
            return Ok(true);
        }
        self.repository().contains(self.target.default_tip().await?.as_deref().as_slice(), commit).await
    }

    /// Fetches the history and returns an [`Upstream`] for it. The result must not outlive `self`, which holds the clone's lock.
    pub(crate) async fn upstream(&self) -> Result<Upstream, UnreadHistory> {
        Upstream::within(&self.target).await
    }

    /// Reads a blob, fetching it if necessary. Returns `None` if the blob is missing or larger than `limit` bytes.
    pub async fn content(&self, blob: &str, limit: u64) -> Result<Option<Vec<u8>>, GitError> {
        self.target.blobs.fetch(&[blob]).await?;
        self.repository().object(blob, limit).await
    }

    /// Fetches any blobs of `commit` that the local repository is missing.
    pub async fn complete(&self, commit: &Commit) -> Result<(), GitError> {
        self.target.blobs.complete(&commit.id).await
    }

    /// Describes `commit` as a possible source of a release, and checks the signature of its tag or commit against `keys`.
    pub async fn candidate(&self, commit: &Commit, by: FoundBy, tag: Option<&Tag>, keys: &SourceKeys) -> Result<Candidate, GitError> {
        self.target.candidate(commit, by, tag, keys).await
    }
}

/// Returns the tip commits of the release branches in `references`, the output of [`Repository::references`].
fn release_tips(references: &str) -> impl Iterator<Item = &str> {
    let branches =
        references.lines().filter_map(|line| line.split_once(" refs/heads/").or_else(|| line.split_once(" refs/remotes/origin/")));
    branches.filter(|(_, name)| is_release_branch(name)).map(|(id, _)| id)
}

fn is_release_branch(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let is_long_word = |word: &str| word.starts_with("release") || word.starts_with("maint");
    let is_number = |word: &str| word.trim_start_matches('v').trim_end_matches('x').parse::<u32>().is_ok();
    let fits = |word: &str| is_number(word) || is_long_word(word) || RELEASE_BRANCHES.contains(&word);
    let mut words = name.split(['/', '-', '_', '.']);
    is_long_word(&name) || (words.next().is_some_and(fits) && words.all(|word| fits(word) || ["x", "branch"].contains(&word)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_branches_are_known_by_their_names() {
        for name in ["main", "next", "stable/4.2.x", "release/demo-1", "maintenance/1.26.x", "1.x", "v2", "7-1-stable", "3.1-branch"] {
            assert!(is_release_branch(name), "{name}");
        }
        for name in ["fix", "123-fix-typo", "feature/main", "next-idea", "x", "v", "dependabot/npm/a-1.2"] {
            assert!(!is_release_branch(name), "{name}");
        }
    }
}
