//! Stores the version tags of each action's repository, so that a tag that moves can be noticed. SPEC storage: Node.

use std::io;

use quorate_proto::{Digest, Purl};
use quorate_registries::cache::Cache;
use quorate_registries::cache::memory::MemoryFolder;
pub use quorate_rules::actions::tags::KnownTags;

/// This machine's store for the version tags of one repository. Its methods block.
///
/// Every write takes a lock in the cache, so that two processes cannot overwrite each other's tags.
#[derive(Clone, Debug)]
pub struct TagMemory {
    folder: MemoryFolder,
    cache: Cache,
    name: String,
}

impl TagMemory {
    /// Returns the store in `folder` for the repository that `package` names.
    pub fn in_folder(folder: &MemoryFolder, cache: &Cache, package: &Purl) -> Self {
        let name = format!("tags-1-{}", Digest::of(package.path().to_lowercase().as_bytes()).to_hex());
        Self { folder: folder.clone(), cache: cache.clone(), name }
    }

    /// Returns the remembered tags, or `None` if the repository has never been listed or its file is damaged.
    pub fn read(&self) -> io::Result<Option<KnownTags>> {
        super::read(&self.folder, &self.name)
    }

    /// Overwrites the remembered tags unconditionally. Passing `None` deletes them.
    pub fn replace(&self, tags: Option<&KnownTags>) -> io::Result<()> {
        let _lock = self.cache.lock(&self.name)?;
        super::replace(&self.folder, &self.name, tags)
    }

    /// Remembers those of `tags` that are not known yet. A known tag keeps its commit.
    pub fn keep(&self, tags: &KnownTags) -> io::Result<()> {
        loop {
            let known = self.read()?;
            let mut merged = known.clone().unwrap_or_default();
            merged.add_unknown(tags).map_err(io::Error::other)?;
            if self.update(known.as_ref(), &merged)? {
                return Ok(());
            }
        }
    }

    /// Replaces the tags `known` with `tags`. Returns `false` and writes nothing if another process has changed them since they were read.
    pub(crate) fn update(&self, known: Option<&KnownTags>, tags: &KnownTags) -> io::Result<bool> {
        if known == Some(tags) {
            return Ok(true);
        }
        let _lock = self.cache.lock(&self.name)?;
        if self.read()?.as_ref() != known {
            return Ok(false);
        }
        super::replace(&self.folder, &self.name, Some(tags))?;
        Ok(true)
    }
}
