//! Stores the small files that a node must not forget. Trimming a cache never removes them.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use quorate_durable::{Access, Draft, Flush, UNFINISHED, found, private_dir};

use super::Cache;
use crate::owner::{is_own, user_id};

/// The name of the folder in a data folder.
const IN_DATA: &str = "memory";

/// The file that marks a folder whose earlier files were carried over.
const CARRIED_OVER: &str = "carried-over";

/// The kinds of file that earlier programs kept among the derived files, as `KIND-USER-DIGEST`. Here they are `KIND-DIGEST`.
pub(super) const FORMER_KINDS: [&str; 3] = ["precedent-1", "origin-1", "sumdb"];

/// A folder of files that a node must not forget.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct MemoryFolder {
    pub(super) path: PathBuf,
}

impl MemoryFolder {
    /// The folder for programs without a data folder. It is in the cache, beside the parts that are trimmed.
    pub fn in_cache(cache: &Cache) -> Self {
        Self { path: cache.root.join(format!("memory-{}", user_id())) }
    }

    /// Opens the folder of [`Self::in_cache`]. The first call carries over the files of earlier programs.
    pub fn open_in_cache(cache: &Cache) -> io::Result<Self> {
        let folder = Self::in_cache(cache);
        private_dir(&folder.path)?;
        // Several users may share a cache, and another one could have made the folder first.
        if !is_own(&fs::symlink_metadata(&folder.path)?) {
            return Err(io::Error::other(format!("{} belongs to another user; remove it", folder.path.display())));
        }
        folder.carry_over_once(cache, || former_files(cache))?;
        Ok(folder)
    }

    /// Opens the folder in a node's data folder. The first call carries over what the cache has.
    pub fn open_in_data(data_dir: &Path, cache: &Cache) -> io::Result<Self> {
        let folder = Self { path: std::path::absolute(data_dir.join(IN_DATA))? };
        private_dir(&folder.path)?;
        folder.carry_over_once(cache, || Self::open_in_cache(cache)?.files())?;
        Ok(folder)
    }

    /// Removes the unfinished files of a killed node. Call it only while no other process or thread uses the data folder's memory.
    pub fn sweep_in_data(data_dir: &Path) -> io::Result<()> {
        found(quorate_durable::sweep(&data_dir.join(IN_DATA))).map(drop)
    }

    /// The content of a file. `None` if there is no such file.
    pub fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        found(fs::read(self.path.join(name)))
    }

    /// Replaces or creates a file. It is on disk when this returns.
    pub fn write(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        private_dir(&self.path)?;
        Draft::new(&self.path, Access::Private)?.write(bytes)?.replace(&self.path.join(name), Flush::ContentAndName)
    }

    /// Removes a file, if it exists.
    pub fn remove(&self, name: &str) -> io::Result<()> {
        found(fs::remove_file(self.path.join(name))).map(drop)
    }

    /// Leaves the old files in place, because other nodes may share the cache. After a crash, the next call begins again.
    fn carry_over_once(&self, cache: &Cache, list: impl FnOnce() -> io::Result<Vec<OldFile>>) -> io::Result<()> {
        let mark = self.path.join(CARRIED_OVER);
        if mark.try_exists()? {
            return Ok(());
        }
        let _in_use = cache.lock_for_use()?;
        for old in list()? {
            self.carry_over(&old)?;
        }
        quorate_durable::sync_dir(&self.path)?;
        fs::write(mark, "")
    }

    /// Links a file into this folder, or copies it from another file system. A file that is already here is newer, and stays.
    fn carry_over(&self, old: &OldFile) -> io::Result<()> {
        let path = self.path.join(&old.name);
        if path.try_exists()? || fs::hard_link(&old.path, &path).is_ok() {
            return Ok(());
        }
        let Some(bytes) = found(fs::read(&old.path))? else { return Ok(()) };
        match Draft::new(&self.path, Access::Private)?.write(&bytes)?.create(&path, Flush::Content) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
            created => created,
        }
    }

    fn files(&self) -> io::Result<Vec<OldFile>> {
        let mut files = Vec::new();
        for entry in fs::read_dir(&self.path)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if name != CARRIED_OVER && !name.starts_with(UNFINISHED) {
                files.push(OldFile { path: entry.path(), name });
            }
        }
        Ok(files)
    }
}

/// A file to carry over.
struct OldFile {
    path: PathBuf,
    /// Its name in the new folder.
    name: String,
}

/// Lists this user's files of the [`FORMER_KINDS`]. Skips those that another user could have written.
fn former_files(cache: &Cache) -> io::Result<Vec<OldFile>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(cache.derived(""))? {
        let entry = entry?;
        let former_name = entry.file_name().to_string_lossy().into_owned();
        let renamed = |kind: &&str| Some(format!("{kind}-{}", former_name.strip_prefix(&format!("{kind}-{}-", user_id()))?));
        if let Some(name) = FORMER_KINDS.iter().find_map(renamed)
            && cache.own_derived_bytes(&former_name).is_some()
        {
            files.push(OldFile { path: entry.path(), name });
        }
    }
    Ok(files)
}
