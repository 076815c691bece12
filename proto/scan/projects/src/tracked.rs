//! Lists the files that git tracks in a working tree.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_programs::MissingObjects;

use crate::git::{self, GitError, nearest_checkout};
use crate::sparse::{LeftOut, absolute};

/// The tracked files of one checkout, without those of its submodules. All paths are absolute.
#[derive(Default)]
pub(crate) struct Tracked {
    /// The files, including symbolic links.
    pub(crate) files: BTreeSet<PathBuf>,
    pub(crate) links: Vec<PathBuf>,
    /// The submodules that are checked out.
    pub(crate) submodules: Vec<PathBuf>,
    /// The other submodules, each with its commit.
    pub(crate) absent_submodules: Vec<(PathBuf, String)>,
    /// The files that a sparse checkout leaves out.
    pub(crate) left_out: BTreeMap<PathBuf, LeftOut>,
}

impl Tracked {
    /// Reads the index of the checkout that contains `directory`, which is absolute and has no links. Nothing is tracked outside a
    /// checkout, or on a machine without git.
    pub(crate) fn around(directory: &Path) -> Result<Self, GitError> {
        let mut tracked = Self::default();
        let Some(top) = nearest_checkout(directory) else { return Ok(tracked) };
        let listing = match git::run(top, &["ls-files", "-z", "-t", "--stage"], MissingObjects::Leave) {
            Err(GitError::NoGit) => return Ok(tracked),
            listing => listing?,
        };
        let shared_top = Arc::from(top);
        // Each entry is `STATUS MODE ID STAGE`, a tab, and the path.
        for entry in listing.split(|byte| *byte == 0) {
            let Some(tab) = entry.iter().position(|byte| *byte == b'\t') else { continue };
            let path = top.join(path_from(&entry[tab + 1..]));
            let about = String::from_utf8_lossy(&entry[..tab]);
            let [status, mode, id, _] = about.split(' ').collect::<Vec<_>>()[..] else { continue };
            if mode == "160000" {
                if path.join(".git").exists() {
                    tracked.submodules.push(path);
                } else {
                    tracked.absent_submodules.push((path, id.to_owned()));
                }
                continue;
            }
            let is_link = mode == "120000";
            if is_link {
                tracked.links.push(path.clone());
            }
            if status == "S" {
                tracked.left_out.insert(path.clone(), LeftOut { top: Arc::clone(&shared_top), is_link });
            }
            tracked.files.insert(path);
        }
        Ok(tracked)
    }

    /// Returns whether git may track the file at `path`.
    pub(crate) fn has(path: &Path) -> bool {
        absolute(path).is_none_or(|path| Self::around(&path).ok().is_none_or(|tracked| tracked.files.contains(&path)))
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
