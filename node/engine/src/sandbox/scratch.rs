//! A temporary folder that is removed even if its process is killed.
//!
//! A lock protects a folder while it is in use. Folders of killed processes have no lock, and the next one removes them.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use super::removal::{lock_folder, remove_abandoned, remove_tree};

/// Attempts to make a folder. Another process can remove one before it is locked.
const ATTEMPTS: usize = 5;

/// A folder that is removed when this value is dropped.
#[derive(Debug)]
pub struct Scratch {
    folder: PathBuf,
    _in_use: File,
}

impl Scratch {
    /// Makes a folder whose name begins with `prefix`, and removes the abandoned ones with that prefix.
    pub fn below(parent: &Path, prefix: &str) -> io::Result<Self> {
        if let Err(error) = remove_abandoned(parent, prefix) {
            tracing::warn!(%error, folder = %parent.display(), "cannot remove the temporary folders of killed processes");
        }
        for _ in 0..ATTEMPTS {
            let folder = tempfile::Builder::new().prefix(prefix).tempdir_in(parent)?;
            if let Some(in_use) = lock_folder(folder.path()).filter(|_| folder.path().exists()) {
                return Ok(Self { folder: folder.keep(), _in_use: in_use });
            }
        }
        Err(io::Error::new(io::ErrorKind::ResourceBusy, format!("folders in `{}` cannot be locked", parent.display())))
    }

    /// The folder.
    pub fn path(&self) -> &Path {
        &self.folder
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = remove_tree(&self.folder) {
            tracing::warn!(%error, folder = %self.folder.display(), "cannot remove a temporary folder");
        }
    }
}
