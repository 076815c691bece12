//! The file contents of a repository. History is copied from a forge without them, so they are fetched when needed, many at once.

use std::collections::BTreeSet;

use quorate_proto::Digest;
use quorate_registries::cache::Cache;

use super::access::Access;
use crate::git::repository::{EntryKind, GitError, Repository};

/// Access to the file contents of one repository.
#[derive(Clone, Debug)]
pub(super) struct Blobs {
    pub(super) repository: Repository,
    /// The forge's address, if the repository is a copy.
    pub(super) url: Option<String>,
    pub(super) cache: Cache,
}

impl Blobs {
    /// Whether the repository is a copy that may lack contents.
    pub(super) fn is_partial(&self) -> bool {
        self.url.is_some() && self.repository.is_partial()
    }

    /// Fetches the contents that the copy lacks. The caller holds the copy's lock.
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

    /// Fetches all contents of a commit.
    pub(super) async fn complete(&self, commit: &str) -> Result<(), GitError> {
        if !self.is_partial() {
            return Ok(());
        }
        let entries = self.repository.entries(commit).await?;
        let files = entries.iter().filter(|entry| entry.kind != EntryKind::Submodule);
        self.fetch(&files.map(|entry| entry.id.as_str()).collect::<Vec<_>>()).await
    }

    /// Selects the contents that the history may have. Some may belong to a stranger's commit.
    pub(super) async fn known(&self, ids: &[&str]) -> Result<BTreeSet<String>, GitError> {
        if self.is_partial() { self.in_history(ids).await } else { Ok(self.present(ids).await?.into_iter().map(str::to_owned).collect()) }
    }

    /// Selects the contents that a commit of a branch or tag has.
    pub(super) async fn in_history(&self, ids: &[&str]) -> Result<BTreeSet<String>, GitError> {
        if ids.is_empty() || (!self.repository.is_partial() && self.present(ids).await?.is_empty()) {
            return Ok(BTreeSet::new());
        }
        let wanted: BTreeSet<_> = ids.iter().copied().collect();
        let index = self.index().await?;
        Ok(index.lines().filter_map(|line| line.strip_prefix('~')).filter(|id| wanted.contains(id)).map(str::to_owned).collect())
    }

    /// Selects the contents that the history has and the copy lacks.
    pub(super) async fn lacking_in_history(&self, ids: &[&str]) -> Result<BTreeSet<String>, GitError> {
        let present = self.present(ids).await?;
        self.in_history(&ids.iter().copied().filter(|id| !present.contains(id)).collect::<Vec<_>>()).await
    }

    async fn present<'a>(&self, ids: &[&'a str]) -> Result<BTreeSet<&'a str>, GitError> {
        Ok(ids.iter().zip(self.repository.sizes(ids).await?).filter_map(|(id, size)| size.map(|_| *id)).collect())
    }

    /// Lists all contents of the history. That reads every tree, so the list is cached until a branch or tag changes.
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
