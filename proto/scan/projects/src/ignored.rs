//! Applies the `.gitignore` files of a project, so that every machine reads the same files.
//!
//! The directory walker could do that itself, but it follows a `.gitignore` that is a link out of the project. Git follows no such link.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use ignore::DirEntry;
use ignore::gitignore::Gitignore;

/// The `.gitignore` files that one walk has read, by their directories.
#[derive(Default)]
pub(crate) struct IgnoreFiles(Mutex<HashMap<PathBuf, Gitignore>>);

impl IgnoreFiles {
    /// Returns whether an entry is ignored. The nearest file with a matching pattern decides, up to the directory where the walk began.
    pub(crate) fn ignore(&self, entry: &DirEntry) -> bool {
        let is_directory = entry.file_type().is_some_and(|kind| kind.is_dir());
        let mut files = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let answer_of = |directory: &Path| {
            let found = files.entry(directory.to_owned()).or_insert_with(|| read(directory)).matched(entry.path(), is_directory);
            (!found.is_none()).then(|| found.is_ignore())
        };
        entry.path().ancestors().skip(1).take(entry.depth()).find_map(answer_of).unwrap_or(false)
    }
}

/// Reads the patterns of a directory. A line that is not a valid pattern ignores nothing.
fn read(directory: &Path) -> Gitignore {
    let path = directory.join(".gitignore");
    if path.symlink_metadata().is_ok_and(|metadata| metadata.is_file()) { Gitignore::new(path).0 } else { Gitignore::empty() }
}
