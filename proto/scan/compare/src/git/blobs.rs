//! Provides the blobs of a repository. History is cloned without blobs, so they are fetched on demand, in batches.

use std::collections::BTreeSet;

use data_encoding::HEXLOWER;
use quorate_proto::Digest;
use quorate_registries::cache::{Cache, CacheLock};
use quorate_registries::secret::redacted;

use super::access::Access;
use crate::repository::{Entry, EntryKind, GitError, Repository};

/// Access to the blobs of one repository.
#[derive(Clone, Debug)]
pub(super) struct Blobs {
    pub(super) repository: Repository,
    /// The remote URL if the repository is a cached clone, or `None` if it is a local mirror directory.
    pub(super) url: Option<String>,
    pub(super) cache: Cache,
}

impl Blobs {
    /// Returns whether the repository is a cached partial clone, which may be missing blobs.
    pub(super) fn is_partial(&self) -> bool {
        self.url.is_some() && self.repository.is_partial()
    }

    /// Locks the repository if it is a cached clone.
    pub(super) async fn lock(&self) -> Result<Option<CacheLock>, GitError> {
        let Some(url) = &self.url else { return Ok(None) };
        lock(url, &self.cache).await.map(Some).map_err(|source| GitError::Run { command: "fetch".to_owned(), source })
    }

    /// Fetches the blobs in `ids` that the cached clone is missing. The caller must hold the clone's lock.
    pub(super) async fn fetch(&self, ids: &[&str]) -> Result<(), GitError> {
        let Some(url) = self.url.as_ref().filter(|_| self.is_partial()) else { return Ok(()) };
        let present = self.present(ids).await?;
        let missing: BTreeSet<_> = ids.iter().copied().filter(|id| !present.contains(id)).collect();
        if missing.is_empty() {
            return Ok(());
        }
        let missing = Vec::from_iter(missing);
        Access { url, cache: &self.cache }.download(|| self.repository.copy_blobs(url, &missing)).await
    }

    /// Fetches every blob of `commit` that the cached clone is missing.
    pub(super) async fn complete(&self, commit: &str) -> Result<(), GitError> {
        self.fetch_files(&[commit], |_| {}).await
    }

    /// Works like [`Self::fetch`] for the files of `commits`. `narrow` removes the unwanted ones from the list of each commit's files.
    pub(super) async fn fetch_files(&self, commits: &[&str], narrow: impl Fn(&mut Vec<Entry>)) -> Result<(), GitError> {
        if !self.is_partial() {
            return Ok(());
        }
        let mut wanted = Vec::new();
        for commit in commits {
            let mut files = self.repository.entries(commit).await?;
            files.retain(|entry| entry.kind != EntryKind::Submodule);
            narrow(&mut files);
            wanted.extend(files);
        }
        self.fetch(&wanted.iter().map(|file| file.id.as_str()).collect::<Vec<_>>()).await
    }

    /// Returns the blobs in `ids` that may be in the project's history.
    ///
    /// For a full clone this only checks that the object exists, so a returned blob may belong to a commit from a fork or pull request.
    pub(super) async fn known(&self, ids: &[&str]) -> Result<BTreeSet<String>, GitError> {
        if self.is_partial() { self.in_history(ids).await } else { Ok(self.present(ids).await?.into_iter().map(str::to_owned).collect()) }
    }

    /// Returns the blobs in `ids` that are reachable from a branch or tag.
    pub(super) async fn in_history(&self, ids: &[&str]) -> Result<BTreeSet<String>, GitError> {
        if ids.is_empty() || (!self.repository.is_partial() && self.present(ids).await?.is_empty()) {
            return Ok(BTreeSet::new());
        }
        let wanted: BTreeSet<_> = ids.iter().copied().collect();
        let index = self.index().await?;
        Ok(index.lines().filter_map(|line| line.strip_prefix('~')).filter(|id| wanted.contains(id)).map(str::to_owned).collect())
    }

    /// Returns the blobs in `ids` that are reachable from a branch or tag but have not been fetched yet.
    pub(super) async fn lacking_in_history(&self, ids: &[&str]) -> Result<BTreeSet<String>, GitError> {
        let present = self.present(ids).await?;
        self.in_history(&ids.iter().copied().filter(|id| !present.contains(id)).collect::<Vec<_>>()).await
    }

    async fn present<'a>(&self, ids: &[&'a str]) -> Result<BTreeSet<&'a str>, GitError> {
        Ok(ids.iter().zip(self.repository.sizes(ids).await?).filter_map(|(id, size)| size.map(|_| *id)).collect())
    }

    /// Lists every blob in the project's history. This reads every tree, so the list is cached until a branch or tag changes.
    async fn index(&self) -> Result<String, GitError> {
        let place = Digest::of(self.repository.path().as_os_str().as_encoded_bytes()).to_hex();
        let name = format!("blobs-{}-{place}", quorate_registries::owner::user_id());
        let state = format!("{place} {}\n", Digest::of(self.repository.references().await?.as_bytes()));
        if let Some(index) = self.cache.own_derived(&name).filter(|index| index.starts_with(&state)) {
            return Ok(index);
        }
        let index = self.repository.own_blobs().await?;
        let stored = self.cache.put_own_derived(&name, &[state.as_bytes(), index.as_bytes()]);
        stored.map_err(|source| GitError::Run { command: "rev-list".to_owned(), source })?;
        Ok(index)
    }
}

/// Locks the cached clone of the repository at `url`.
pub(super) async fn lock(url: &str, cache: &Cache) -> std::io::Result<CacheLock> {
    let (cache, name) = (cache.clone(), copy_name(url));
    tokio::task::spawn_blocking(move || cache.lock(&name)).await.map_err(std::io::Error::other)?
}

pub(super) fn copy_name(url: &str) -> String {
    format!("git-{}", HEXLOWER.encode(&Digest::of(redacted(url).as_bytes()).as_bytes()[..16]))
}
