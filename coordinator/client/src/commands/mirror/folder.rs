//! Writes the folder of a mirror, so that a crash or a power failure at any moment leaves a valid copy.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use quorate_durable::{Access, Draft, Flush, parent, sweep, sync_dir};

/// A mirror's folder, which only this process writes.
pub(super) struct Folder {
    path: PathBuf,
    _lock: Option<File>,
}

impl Folder {
    /// Creates and locks the folder. A second writer could replace a checkpoint with an older one.
    pub(super) fn open(path: &Path) -> anyhow::Result<Self> {
        create_folders(path).with_context(|| format!("creating directory `{}`", path.display()))?;
        // Windows and some network file systems cannot lock a folder.
        let lock = File::open(path).ok();
        match lock.as_ref().map(File::try_lock) {
            Some(Ok(())) => sweep(path).with_context(|| format!("removing unfinished files from `{}`", path.display()))?,
            Some(Err(TryLockError::WouldBlock)) => bail!("another `quorate log mirror` is writing to `{}`", path.display()),
            Some(Err(TryLockError::Error(_))) | None => {}
        }
        Ok(Self { path: path.to_owned(), _lock: lock })
    }

    /// Writes a file durably, unless it already has this content.
    pub(super) fn write(&self, name: &str, bytes: &[u8]) -> anyhow::Result<()> {
        let path = self.path.join(name);
        let write = || {
            if fs::read(&path).is_ok_and(|held| held == bytes) {
                // An interrupted run may have left the name unsynced.
                return sync_dir(parent(&path));
            }
            create_folders(parent(&path))?;
            Draft::new(&self.path, Access::Umask)?.write(bytes)?.replace(&path, Flush::ContentAndName)
        };
        write().with_context(|| format!("writing `{}`", path.display()))
    }

    /// Removes the partial files that a full tile or entry bundle has replaced. Call it once the checkpoint covers the full one.
    pub(super) fn remove_partials(&self, full: &str) {
        // A leftover only takes up room.
        let _ = fs::remove_dir_all(self.path.join(format!("{full}.p")));
    }
}

/// Creates a folder with its parents, and makes their names durable.
fn create_folders(folder: &Path) -> io::Result<()> {
    if folder.is_dir() {
        return Ok(());
    }
    create_folders(parent(folder))?;
    fs::create_dir_all(folder)?;
    sync_dir(parent(folder))
}
