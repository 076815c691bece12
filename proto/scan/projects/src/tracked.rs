//! Lists the files that git tracks in a working tree.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_programs::MissingObjects;

use crate::git::{self, GitError, nearest_checkout};

/// The tracked files of one checkout, without those of its submodules. All paths are absolute.
#[derive(Default)]
pub(crate) struct Tracked {
    /// The files, including symbolic links.
    pub(crate) files: BTreeSet<PathBuf>,
    pub(crate) links: Vec<PathBuf>,
    /// The submodules that are checked out.
    pub(crate) submodules: Vec<PathBuf>,
}

impl Tracked {
    /// Reads the index of the checkout that contains `directory`, which is absolute and has no links. Nothing is tracked outside a
    /// checkout, or on a machine without git.
    pub(crate) fn around(directory: &Path) -> Result<Self, GitError> {
        let mut tracked = Self::default();
        let Some(top) = nearest_checkout(directory) else { return Ok(tracked) };
        let listing = match git::run(top, &["ls-files", "-z", "--stage"], MissingObjects::Leave) {
            Err(GitError::NoGit) => return Ok(tracked),
            listing => listing?,
        };
        // Each entry is `MODE ID STAGE`, a tab, and the path.
        for entry in listing.split(|byte| *byte == 0) {
            let Some(tab) = entry.iter().position(|byte| *byte == b'\t') else { continue };
            let path = top.join(path_from(&entry[tab + 1..]));
            if entry.starts_with(b"160000 ") {
                tracked.submodules.extend(path.join(".git").exists().then_some(path));
                continue;
            }
            if entry.starts_with(b"120000 ") {
                tracked.links.push(path.clone());
            }
            tracked.files.insert(path);
        }
        Ok(tracked)
    }

    /// If `link` points to a directory of the checkout, returns each tracked file in it together with its path through the link.
    pub(crate) fn behind(&self, link: &Path) -> Vec<(&Path, PathBuf)> {
        let Some(target) = link.canonicalize().ok().filter(|target| target.is_dir()) else { return Vec::new() };
        let files = self.files.range(target.clone()..);
        files.map_while(|file| Some((file.as_path(), link.join(file.strip_prefix(&target).ok()?)))).collect()
    }
}

/// A name need not be UTF-8 on Unix, and a file must not escape the search by having such a name in its path.
#[cfg(unix)]
fn path_from(bytes: &[u8]) -> PathBuf {
    <std::ffi::OsStr as std::os::unix::ffi::OsStrExt>::from_bytes(bytes).into()
}

#[cfg(not(unix))]
fn path_from(bytes: &[u8]) -> PathBuf {
    String::from_utf8_lossy(bytes).split('/').collect()
}
