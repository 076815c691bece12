//! A repository for a caller that knows the name of its tag or commit, and compares trees itself.

use std::collections::BTreeSet;

use quorate_proto::result::{FoundBy, Source, SourceKind};
use quorate_registries::cache::Cache;

use super::history::SEARCH_MAX;
use super::target::Target;
use super::upstream::Upstream;
use super::{GitAccess, SourceKeys, signature};
use crate::git::repository::history::OWN;
use crate::git::repository::{Commit, GitError, Repository, Tag};
use crate::source::{Candidate, Material, ResolveError};

/// Most commits that one search lists.
const COMMITS_MAX: &str = "--max-count=12";
/// Names of branches from which projects release. A version may follow.
const RELEASE_BRANCHES: [&str; 8] = ["main", "master", "trunk", "next", "stable", "latest", "lts", "support"];

/// An open repository. A copy of a forge's repository is locked until this is dropped.
#[derive(Debug)]
pub struct Revisions {
    target: Target,
    /// All its tags.
    pub tags: Vec<Tag>,
}

impl GitAccess {
    /// Opens the repository at `address`, as it is now.
    pub async fn revisions(&self, address: &str, cache: &Cache) -> Result<Revisions, ResolveError> {
        let target = self.locate(address, None, cache).await?;
        Ok(Revisions { tags: target.all_tags().await?, target })
    }
}

impl Revisions {
    /// The repository on this machine.
    pub fn repository(&self) -> &Repository {
        self.target.repository()
    }

    /// The commit of a tag.
    pub async fn tagged(&self, tag: &Tag) -> Result<Option<Commit>, GitError> {
        self.target.fetch_tags(std::slice::from_ref(tag)).await?;
        self.repository().find_commit(&tag.commit).await
    }

    /// The commit whose name begins with these digits, if a branch or tag contains it or its tree.
    pub async fn own_commit(&self, digits: &str) -> Result<Option<Commit>, GitError> {
        self.target.fetch_history().await?;
        // A branch or tag may be named like a commit.
        let Some(commit) = self.repository().find_commit(digits).await?.filter(|commit| commit.id.starts_with(digits)) else {
            return Ok(None);
        };
        Ok(self.repository().contains(&OWN, &commit).await?.then_some(commit))
    }

    /// Commits of branches and tags that were made in this second.
    pub async fn made_at(&self, seconds: i64) -> Result<Vec<String>, GitError> {
        self.search(&[&format!("--since=@{seconds}"), &format!("--until=@{seconds}")], false).await
    }

    /// The newest of a commit's first parents that was made up to this second.
    pub(crate) async fn ancestor_at(&self, commit: &Commit, seconds: i64) -> Result<Option<String>, GitError> {
        self.target.fetch_history().await?;
        let arguments = ["--first-parent", "--max-count=1", &format!("--until=@{seconds}"), &commit.id];
        Ok(self.repository().log(&arguments, SEARCH_MAX).await?.pop().map(|ancestor| ancestor.id))
    }

    /// Commits of branches and tags that add or remove a content, and their parents.
    pub async fn changing(&self, blob: &str) -> Result<Vec<String>, GitError> {
        self.search(&["--full-history", "-m", &format!("--find-object={blob}")], true).await
    }

    async fn search(&self, arguments: &[&str], with_parents: bool) -> Result<Vec<String>, GitError> {
        self.target.fetch_history().await?;
        let found = self.repository().log(&[&OWN, &[COMMITS_MAX][..], arguments].concat(), SEARCH_MAX).await?;
        Ok(found.into_iter().flat_map(|commit| [Some(commit.id), commit.parent.filter(|_| with_parents)]).flatten().collect())
    }

    /// Selects the contents that some commit of a branch or tag has.
    pub async fn holding(&self, blobs: &[&str]) -> Result<BTreeSet<String>, GitError> {
        self.target.fetch_history().await?;
        self.target.blobs.in_history(blobs).await
    }

    /// Whether the default branch or a release branch contains the commit, or one with the same tree.
    ///
    /// Whoever pushes a branch chooses its name. So this serves only files and images, which have no predecessors to ask.
    pub async fn is_on_release_branch(&self, commit: &Commit) -> Result<bool, GitError> {
        self.target.fetch_history().await?;
        let references = self.repository().references().await?;
        if self.repository().contains(&release_tips(&references).collect::<Vec<_>>(), commit).await? {
            return Ok(true);
        }
        self.repository().contains(self.target.default_tip().await?.as_deref().as_slice(), commit).await
    }

    /// The repository with its history. Use it only while `self` lives, which holds the lock.
    pub(crate) async fn upstream(&self) -> Result<Upstream, GitError> {
        Upstream::within(&self.target).await
    }

    /// Reads a file's content.
    pub async fn content(&self, blob: &str, limit: u64) -> Result<Option<Vec<u8>>, GitError> {
        self.target.blobs.fetch(&[blob]).await?;
        self.repository().object(blob, limit).await
    }

    /// Makes sure that the repository on this machine has the contents of a commit.
    pub async fn complete(&self, commit: &Commit) -> Result<(), GitError> {
        self.target.blobs.complete(&commit.id).await
    }

    /// Describes a commit as a source.
    pub async fn candidate(&self, commit: &Commit, by: FoundBy, tag: Option<&Tag>, keys: &SourceKeys) -> Result<Candidate, GitError> {
        let tag_object = tag.filter(|tag| tag.object != commit.id).map(|tag| tag.object.as_str());
        let source = Source {
            kind: SourceKind::Git,
            uri: self.target.address.clone(),
            commit: Some(commit.id.clone()),
            tree: Some(commit.tree.clone()),
            reference: tag.map(|tag| format!("refs/tags/{}", tag.name)),
            directory: None,
            digest: None,
            found_by: by,
            evidence: self.target.moved.as_ref().map(|to| format!("the repository is now {to}")),
            signature: signature::of(self.repository(), tag_object, &commit.id, keys).await?,
        };
        let material = Material::Commit { repository: self.repository().clone(), commit: commit.id.clone(), submodules: Vec::new() };
        Ok(Candidate { source, material, time: Some(commit.committed_at), fetched_from: None, directory: None, lacks: Vec::new() })
    }
}

/// The newest commits of the release branches among a repository's references.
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
