//! Manages the roots in a cache: which are in use, and which are removed when there are too many.
//!
//! Each root has two locks:
//! - *making* is exclusive, and is held while a root is looked for or made.
//! - *using* is shared by all builds in the root, and is taken while the first is held. The time of its file shows when
//!   the root was last used.
//!
//! To remove a root, both locks are taken exclusively. So a root never disappears during a build.

use std::fs;
use std::io;
use std::path::PathBuf;
use std::time::SystemTime;

use quorate_registries::cache::{Cache, CacheLock};

use crate::sandbox::remove_tree;

/// Most roots to keep. Each has about half a gigabyte. If a node needs more different roots in turn, it makes each one
/// again.
const ROOTS_MAX: usize = 12;
const PREFIX: &str = "rootfs-";
/// Ends the name of a root that is incomplete or is being removed.
const PARTIAL: &str = ".partial";

/// The place of one root in the cache.
#[derive(Clone, Debug)]
pub(super) struct CacheEntry {
    cache: Cache,
    name: String,
}

impl CacheEntry {
    pub(super) fn new(cache: &Cache, key: &str) -> Self {
        Self { cache: cache.clone(), name: format!("{PREFIX}{key}") }
    }

    /// The path of the complete root.
    pub(super) fn whole(&self) -> PathBuf {
        self.cache.derived(&self.name)
    }

    /// The path at which it is made.
    pub(super) fn partial(&self) -> PathBuf {
        self.cache.derived(&format!("{}{PARTIAL}", self.name))
    }

    /// Waits until nobody else looks for this root or makes it. Blocks.
    pub(super) fn lock_for_making(&self) -> io::Result<CacheLock> {
        self.cache.lock(&self.name)
    }

    /// Protects the root from removal. The caller must have the lock for making.
    pub(super) fn use_it(&self) -> io::Result<CacheLock> {
        self.cache.lock_shared(&using(&self.name))
    }

    /// Removes incomplete roots, and those that were not used for the longest time. Blocks.
    pub(super) fn tidy(&self) -> io::Result<()> {
        self.tidy_to(ROOTS_MAX)
    }

    fn tidy_to(&self, kept: usize) -> io::Result<()> {
        let mut roots: Vec<(SystemTime, String)> = Vec::new();
        for entry in fs::read_dir(self.cache.derived(""))? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            match name.strip_suffix(PARTIAL) {
                _ if !name.starts_with(PREFIX) => {}
                Some(whole) => self.remove(whole, &name)?,
                None => roots.push((self.cache.locked_at(&using(&name)), name)),
            }
        }
        roots.sort();
        let excess = roots.len().saturating_sub(kept);
        roots[..excess].iter().try_for_each(|(_, name)| self.remove(name, name))
    }

    /// Removes `folder`, which has the complete or partial root `name`. Does nothing if the root is in use.
    fn remove(&self, name: &str, folder: &str) -> io::Result<()> {
        let (Some(_making), Some(_using)) = (self.cache.try_lock(name)?, self.cache.try_lock(&using(name))?) else { return Ok(()) };
        let gone = self.cache.derived(&format!("{name}{PARTIAL}"));
        if folder == name {
            // Rename it first: a crash during the removal must not leave an incomplete root under its final name.
            remove_tree(&gone)?;
            fs::rename(self.cache.derived(folder), &gone)?;
        }
        remove_tree(&gone)
    }
}

fn using(name: &str) -> String {
    format!("{name}.used")
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use std::time::Duration;

    #[test]
    fn the_least_recently_used_root_is_removed_unless_it_is_in_use() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::open(dir.path()).unwrap();
        let entries: Vec<CacheEntry> = ["a", "b", "c", "d"].map(|key| CacheEntry::new(&cache, key)).into();
        for (age, entry) in entries.iter().rev().enumerate() {
            fs::create_dir_all(entry.whole().join("root/usr")).unwrap();
            drop(entry.use_it().unwrap());
            let then = SystemTime::now() - Duration::from_hours(1 + age as u64);
            fs::File::options().write(true).open(dir.path().join("locks").join(using(&entry.name))).unwrap().set_modified(then).unwrap();
        }
        fs::create_dir(CacheEntry::new(&cache, "e").partial()).unwrap();
        fs::write(cache.derived("other"), "").unwrap();
        // The oldest root is in use, and its lock file has the current time.
        let in_use = entries[0].use_it().unwrap();
        entries[0].tidy_to(2).unwrap();
        let left: Vec<bool> = entries.iter().map(|entry| entry.whole().exists()).collect();
        assert_eq!(left, [true, false, false, true]);
        entries[0].tidy_to(0).unwrap();
        assert!(entries[0].whole().exists() && !entries[3].whole().exists());
        drop(in_use);
        entries[0].tidy_to(0).unwrap();
        let mut rest: Vec<_> = fs::read_dir(cache.derived("")).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        rest.sort();
        assert_eq!(rest, ["other"]);
    }
}
