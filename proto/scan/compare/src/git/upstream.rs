//! Queries on a project's repository that need no manifest, such as which blobs its history contains and which files a tag has.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::Timestamp;
use quorate_registries::cache::Cache;

use super::batch::ExpectedRelease;
use super::blobs::Blobs;
use super::tags::{self, TagName};
use super::target::Target;
use super::{ChangedFile, GitAccess, VersionRule, Wanted, on_demand};
use crate::notes::{Note, now};
use crate::repository::history::OWN;
use crate::repository::{Entry, EntryKind, GitError, Repository, Tag};
use crate::source::{ResolveError, miss};

/// Maximum size of a file that is read for comparison or text search.
pub(super) const FILE_BYTES_MAX: u64 = 1 << 20;

/// A repository with the history of its branches and tags. It does not hold the cached clone's lock between calls.
#[derive(Clone, Debug)]
pub struct Upstream {
    address: String,
    moved: Option<String>,
    blobs: Blobs,
    /// The newest commit of the default branch.
    tip: Option<String>,
    /// Whether the creator of this value already holds the clone's lock, in which case methods must not take the lock again.
    is_locked: bool,
}

/// A failure to open a repository with its history.
#[derive(Debug)]
pub(crate) struct UnreadHistory {
    pub(crate) error: ResolveError,
    /// Whether fetching the history exceeded a size or time limit, and nothing on this machine shows that it could be fetched before.
    ///
    /// The difference matters because an attacker with push access can inflate a history in order to hide what is in it.
    pub(crate) is_oversized: bool,
}

/// The files in a tagged commit.
#[derive(Clone, Debug)]
pub struct TaggedTree {
    /// A local repository that has the files' blobs.
    pub repository: Repository,
    /// The ID of the tagged commit.
    pub commit: String,
    /// The entries of the commit's tree, listed recursively.
    pub entries: Vec<Entry>,
}

impl GitAccess {
    /// Returns the trees of the tags for `version` of a project with one of these `names`, best match first. Fetches no history.
    pub async fn tagged(&self, address: &str, names: &[String], version: &str, cache: &Cache) -> Result<Vec<TaggedTree>, ResolveError> {
        let target = self.locate(address, None, cache).await?;
        // Use PEP 440 for any project, because it allows any number of components and most spellings of pre-releases.
        let tags = target.tags(names, version, VersionRule::Pep440).await?;
        target.fetch_tags(&tags).await?;
        let mut trees = Vec::new();
        for tag in tags {
            let repository = target.repository().clone();
            let Some(commit) = repository.find_commit(&tag.commit).await? else { continue };
            target.blobs.complete(&commit.id).await?;
            trees.push(TaggedTree { entries: repository.entries(&commit.id).await?, repository, commit: commit.id });
        }
        Ok(trees)
    }

    /// Opens the repository at `address` with its history, recent enough for a release published at `published_at`.
    ///
    /// Fails with [`Miss::TooLong`](super::Miss::TooLong) if the history is too large to fetch.
    pub async fn upstream(&self, address: &str, published_at: Option<Timestamp>, cache: &Cache) -> Result<Upstream, ResolveError> {
        self.open_history(address, published_at, cache).await.map_err(|unread| unread.error)
    }

    /// Returns whether the repository at `address` lists a tag that is named after `release`. Fetches nothing but the list.
    pub(crate) async fn lists_tag(
        &self,
        address: &str,
        release: &ExpectedRelease,
        published_at: Option<Timestamp>,
        cache: &Cache,
    ) -> Result<bool, ResolveError> {
        let target = self.locate(address, published_at, cache).await?;
        Ok(!target.tags(&release.names, &release.version, release.rule).await?.is_empty())
    }

    /// Returns the tags of the repository at `address`. Fetches nothing but the list.
    pub(crate) async fn listed_tags(
        &self,
        address: &str,
        published_at: Option<Timestamp>,
        cache: &Cache,
    ) -> Result<Vec<Tag>, ResolveError> {
        Ok(self.locate(address, published_at, cache).await?.usable_tags().await?)
    }

    /// Returns the versions of the `wanted` package for which the repository at `address` lists a tag. Fetches nothing but the list.
    pub(crate) async fn tagged_versions(&self, address: &str, wanted: &Wanted<'_>, cache: &Cache) -> Result<Vec<String>, ResolveError> {
        let all = self.listed_tags(address, wanted.published_at, cache).await?;
        let version_of = |tag: &Tag| {
            let version = TagName::parse(&tag.name)?.version;
            let is_own = !tags::matching(std::iter::once(tag.name.as_str()), &wanted.names, version, wanted.versions).is_empty();
            is_own.then(|| version.to_owned())
        };
        Ok(all.iter().filter_map(version_of).collect())
    }

    /// Opens a repository in order to compare the files of two `commits`. The history is not fetched if both commits came with their tags.
    pub(crate) async fn open_commits(
        &self,
        address: &str,
        commits: [&str; 2],
        published_at: Option<Timestamp>,
        cache: &Cache,
    ) -> Result<Upstream, ResolveError> {
        let target = self.locate(address, published_at, cache).await?;
        let held = target.held_tags().await?;
        if !commits.iter().all(|commit| held.iter().any(|tag| tag.commit == *commit)) {
            return Ok(Upstream { is_locked: false, ..Upstream::within(&target).await.map_err(|unread| unread.error)? });
        }
        Ok(Upstream {
            address: target.address.clone(),
            moved: target.moved.clone(),
            blobs: target.blobs.clone(),
            tip: None,
            is_locked: false,
        })
    }

    /// Works like [`Self::upstream`], but a failure also says whether the history has always been too large.
    pub(crate) async fn open_history(
        &self,
        address: &str,
        published_at: Option<Timestamp>,
        cache: &Cache,
    ) -> Result<Upstream, UnreadHistory> {
        let target = self.locate(address, published_at, cache).await.map_err(|error| UnreadHistory { error, is_oversized: false })?;
        Ok(Upstream { is_locked: false, ..Upstream::within(&target).await? })
    }
}

impl Upstream {
    /// Fetches the history of an open repository. `target` holds the clone's lock, so it must outlive the result.
    pub(super) async fn within(target: &Target) -> Result<Self, UnreadHistory> {
        // The note outlives the cached clone, which is replaced from time to time.
        let note = Note::of(&target.blobs.cache, "history-read", &target.address);
        let is_noted = note.read::<Timestamp>().is_some();
        let unread = |error| {
            let is_over_limit = matches!(error, GitError::TooLarge { .. } | GitError::TooLong { .. });
            let was_readable = is_noted || target.has_history() || target.blobs.url.is_none();
            UnreadHistory { error: miss::of_search(&target.address, error), is_oversized: is_over_limit && !was_readable }
        };
        target.fetch_history().await.map_err(unread)?;
        let tip = target.default_tip().await.map_err(unread)?;
        if !is_noted && target.has_history() {
            note.write(&now());
        }
        Ok(Self { address: target.address.clone(), moved: target.moved.clone(), blobs: target.blobs.clone(), tip, is_locked: true })
    }

    /// Returns the repository's new URL if it has moved: the target of a redirect, or the `origin` of a mirror directory.
    pub fn moved(&self) -> Option<&str> {
        self.moved.as_deref()
    }

    /// Returns the IDs in `blobs` that are reachable from a branch or tag.
    pub async fn holding(&self, blobs: &[&str]) -> Result<BTreeSet<String>, ResolveError> {
        self.blobs.in_history(blobs).await.map_err(|error| self.failure(error))
    }

    /// Reads the file at `path` from the tip of the default branch. Returns `None` if the file is missing or larger than 1 MiB.
    pub async fn at_tip(&self, path: &str) -> Result<Option<Vec<u8>>, ResolveError> {
        let Some(tip) = &self.tip else { return Ok(None) };
        let entries = self.blobs.repository.entries(tip).await.map_err(|error| self.failure(error))?;
        let file = entries.iter().find(|entry| entry.path == path && matches!(entry.kind, EntryKind::File | EntryKind::Executable));
        let Some(file) = file else { return Ok(None) };
        Ok(self.contents(&[&file.id], FILE_BYTES_MAX).await?.pop().flatten())
    }

    /// Lists the files and submodules that differ between two commits. Returns `None` if the repository is missing either commit.
    pub async fn changed_files(&self, from: &str, to: &str) -> Result<Option<Vec<ChangedFile>>, ResolveError> {
        if self.is_left_over(from).await.map_err(|error| self.failure(error))? {
            return Ok(None);
        }
        match self.repository().changed_files(from, to).await {
            Ok(files) => Ok(Some(files)),
            Err(error @ GitError::Failed { .. }) if !error.is_temporary() => Ok(None),
            Err(error) => Err(self.failure(error)),
        }
    }

    /// Returns the author, committer and subject of `commit` and of its most recent ancestors, one line per commit.
    pub async fn log(&self, commit: &str) -> Result<String, ResolveError> {
        self.repository().people_and_subjects(commit).await.map_err(|error| self.failure(error))
    }

    /// Reads blobs, fetching them if necessary. An element is `None` if the blob is missing or larger than `limit` bytes.
    pub async fn contents(&self, ids: &[&str], limit: u64) -> Result<Vec<Option<Vec<u8>>>, ResolveError> {
        self.read(ids, limit).await.map_err(|error| self.failure(error))
    }

    /// Fetches those of the blobs `ids` that belong to the `commits` of releases, if a comparison reads files on demand.
    pub(crate) async fn fetch_files(&self, commits: &[&str], ids: &[&str]) -> Result<(), ResolveError> {
        Ok(on_demand::fetch_files(self.repository(), commits, |file| ids.contains(&file.id.as_str())).await?)
    }

    /// Reads the old and new contents of `files`, keyed by blob ID. Omits blobs that are too large or not valid UTF-8.
    pub(super) async fn texts(&self, files: &[&ChangedFile]) -> Result<BTreeMap<String, String>, GitError> {
        let ids: BTreeSet<_> = files.iter().flat_map(|file| [file.before.as_deref(), file.after.as_deref()]).flatten().collect();
        let ids = Vec::from_iter(ids);
        let contents = ids.iter().zip(self.read(&ids, FILE_BYTES_MAX).await?);
        Ok(contents.filter_map(|(id, content)| Some(((*id).to_owned(), String::from_utf8(content?).ok()?))).collect())
    }

    async fn read(&self, ids: &[&str], limit: u64) -> Result<Vec<Option<Vec<u8>>>, GitError> {
        if self.blobs.is_partial() {
            let _lock = if self.is_locked { None } else { self.blobs.lock().await? };
            // Request only blobs that are in the history. An ID may be a submodule's commit, which belongs to another repository and
            // would make the git host refuse the whole request.
            let known = self.blobs.lacking_in_history(ids).await?;
            self.blobs.fetch(&known.iter().map(String::as_str).collect::<Vec<_>>()).await?;
        }
        self.repository().objects(ids, limit).await
    }

    pub(super) fn repository(&self) -> &Repository {
        &self.blobs.repository
    }

    /// Returns whether `commit` is only a leftover in the cached clone from before a force push or a ref deletion.
    ///
    /// A fresh clone would not contain such a commit.
    pub(super) async fn is_left_over(&self, commit: &str) -> Result<bool, GitError> {
        if self.blobs.url.is_none() {
            return Ok(false);
        }
        let Some(commit) = self.repository().find_commit(commit).await? else { return Ok(false) };
        Ok(!self.repository().contains(&OWN, &commit).await?)
    }

    /// Returns the ID of the newest commit on the default branch.
    pub(super) fn tip(&self) -> Option<&str> {
        self.tip.as_deref()
    }

    pub(super) fn failure(&self, error: GitError) -> ResolveError {
        miss::of_search(&self.address, error)
    }
}
