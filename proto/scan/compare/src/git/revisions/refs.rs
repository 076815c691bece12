//! Says which branches and tags lead to a commit, for callers to which a repository's refs are the releases themselves.

use std::collections::BTreeMap;

use quorate_registries::cache::Cache;

use super::Revisions;
use crate::git::location::Age;
use crate::git::target::Target;
use crate::git::{GitAccess, lacks};
use crate::repository::history::OWN;
use crate::repository::{Commit, GitError, Tag};
use crate::source::{Lack, ResolveError};

/// The directories in which a mirror may keep the refs of pull requests among those of its remote's branches.
const PULL_REQUESTS: [&str; 3] = ["pr/", "pull/", "merge-requests/"];

/// What has a commit in its history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reach {
    Branch,
    /// A tag, but no branch.
    Tag,
    /// No branch or tag. The commit may come from a fork, or may not exist.
    Nothing,
}

impl GitAccess {
    /// Lists the branches and tags that the repository at `address` has now.
    pub(crate) async fn current_refs(&self, address: &str, cache: &Cache) -> Result<String, ResolveError> {
        Ok(self.find(address, Age::OfJob, cache).await?.references().await?)
    }

    /// Opens the repository at `address` with a listing that was fetched since the current job began. An older one could hide a move.
    pub(crate) async fn current_revisions(&self, address: &str, cache: &Cache) -> Result<Revisions, ResolveError> {
        let target = self.find(address, Age::OfJob, cache).await.inspect(Target::note_use)?;
        Ok(Revisions { tags: target.usable_tags().await?, target })
    }
}

impl Revisions {
    /// Returns the repository's new URL if it has moved.
    pub(crate) fn moved(&self) -> Option<&str> {
        self.target.moved.as_deref()
    }

    /// Returns the newest commit of each branch, by the branch's name.
    pub(crate) async fn branches(&self) -> Result<BTreeMap<String, String>, GitError> {
        let references = self.target.references().await?;
        let mut branches = BTreeMap::new();
        for (id, name) in references.lines().filter_map(|line| line.split_once([' ', '\t'])) {
            let is_own = |name: &&str| *name != "HEAD" && !PULL_REQUESTS.iter().any(|prefix| name.starts_with(prefix));
            // The remote's branches are listed last, and replace local ones, which a mirror's updates leave behind.
            if let Some(branch) = name.strip_prefix("refs/heads/").or(name.strip_prefix("refs/remotes/origin/").filter(is_own)) {
                branches.insert(branch.to_owned(), id.to_owned());
            }
        }
        Ok(branches)
    }

    /// Fetches the history, and says what has the commit `id` in it. A commit with the same tree is not enough.
    pub(crate) async fn reach(&self, id: &str) -> Result<Reach, GitError> {
        self.target.fetch_history().await?;
        Ok(if self.exact_commit(id).await?.is_none() {
            Reach::Nothing
        } else if self.repository().branch_with(id).await?.is_some() {
            Reach::Branch
        } else if self.repository().reaches(&OWN, id).await? {
            Reach::Tag
        } else {
            Reach::Nothing
        })
    }

    /// Fetches the history, and returns whether the default branch has the commit `id` in it.
    pub(crate) async fn is_on_default_branch(&self, id: &str) -> Result<bool, GitError> {
        self.target.fetch_history().await?;
        let Some(tip) = self.target.default_tip().await? else { return Ok(false) };
        self.repository().reaches(&[&tip], id).await
    }

    /// Fetches the history, and returns whether `ancestor` is `commit` or one of its ancestors.
    pub(crate) async fn descends(&self, commit: &str, ancestor: &str) -> Result<bool, GitError> {
        self.target.fetch_history().await?;
        self.repository().descends(commit, ancestor).await
    }

    /// Fetches a tag with its commit. If that fails, the history is fetched instead, as in [`Self::fetched`].
    pub(crate) async fn fetch_tag(&self, tag: &Tag) -> Result<(), GitError> {
        match self.target.fetch_tags(std::slice::from_ref(tag)).await {
            Ok(()) => Ok(()),
            Err(_) => self.target.fetch_history().await,
        }
    }

    /// Returns the commit `id`, and fetches it if necessary. It need not be on a branch or tag.
    pub(crate) async fn fetched(&self, id: &str) -> Result<Option<Commit>, GitError> {
        if let Err(error) = self.target.fetch_commit(id).await {
            // A mirror that lacks a large file cannot send the whole commit, but can still send the history without blobs.
            self.target.fetch_history().await?;
            return self.exact_commit(id).await?.ok_or(error).map(Some);
        }
        self.exact_commit(id).await
    }

    /// Returns the commit that the annotated tag with this ID points to, even if no ref names that tag any longer.
    pub(crate) async fn commit_of_tag_object(&self, id: &str) -> Result<Option<String>, GitError> {
        self.target.fetch_commit(id).await?;
        // A ref can have a name that looks like an ID, but git prefers the object.
        Ok(self.repository().find_commit(id).await?.map(|commit| commit.id).filter(|commit| commit != id))
    }

    /// Reads blobs, and fetches the missing ones in one request. An element is `None` if the blob is missing or larger than `limit` bytes.
    pub(crate) async fn contents(&self, ids: &[&str], limit: u64) -> Result<Vec<Option<Vec<u8>>>, GitError> {
        self.target.blobs.fetch(ids).await?;
        self.repository().objects(ids, limit).await
    }

    /// Lists what a checkout of `commit` would be missing.
    pub(crate) async fn lacks(&self, commit: &Commit) -> Result<Vec<Lack>, GitError> {
        lacks::of(self.repository(), &commit.id, &[]).await
    }

    /// Returns the commit `id`, unless that is the ID of a tag object or of something else.
    async fn exact_commit(&self, id: &str) -> Result<Option<Commit>, GitError> {
        Ok(self.repository().find_commit(id).await?.filter(|commit| commit.id == id))
    }
}
