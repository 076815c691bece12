//! Removes the folders that a build left, however it nested or protected them.
//!
//! A folder 100,000 levels deep has a path that the kernel does not accept, and recursion would run out of descriptors
//! or stack. A folder without permissions stops an ordinary user. So each folder gets its permissions back and is
//! moved to the top before it is emptied. No path then has more than two names below the top.
//!
//! Several threads remove the folders of one depth. A file system that discards freed blocks at once takes milliseconds for each
//! folder, and an installation of npm has tens of thousands.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use rustix::fs::{FlockOperation, flock};

/// Most threads of one removal. They wait for the disk, so the number of cores does not matter.
const THREADS_MAX: usize = 16;
/// Fewest folders that are worth a thread.
const SHARE_MIN: usize = 4;

/// Removes the folder `dir` and everything below it. Removes links without following them. Succeeds if `dir` does not
/// exist. No build may be running in the tree: it could exchange folders for links meanwhile.
pub fn remove_tree(dir: &Path) -> io::Result<()> {
    match fs::symlink_metadata(dir) {
        Ok(data) if data.is_dir() => {}
        Ok(_) => return fs::remove_file(dir),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error),
    }
    let top = Top { path: dir, moved: AtomicU64::new(0) };
    let mut folders = Vec::new();
    unless_gone(open_up(dir).and_then(|()| top.empty(dir, &mut folders)))?;
    while !folders.is_empty() {
        folders = top.remove_side_by_side(&folders)?;
    }
    unless_gone(fs::remove_dir(dir))
}

/// Locks a folder, which protects it from [`remove_abandoned`]. `None` if another process has the lock.
pub fn lock_folder(folder: &Path) -> Option<File> {
    let file = File::open(folder).ok()?;
    flock(&file, FlockOperation::NonBlockingLockExclusive).ok().map(|()| file)
}

/// Removes the folders of this user's killed processes. Their names begin with `prefix`, and nobody has locked them.
pub fn remove_abandoned(parent: &Path, prefix: &str) -> io::Result<()> {
    let own = rustix::process::geteuid().as_raw();
    for entry in fs::read_dir(parent)? {
        let folder = entry?.path();
        let is_ours = folder.file_name().is_some_and(|name| name.to_string_lossy().starts_with(prefix));
        if !is_ours || !fs::symlink_metadata(&folder).is_ok_and(|meta| meta.is_dir() && meta.uid() == own) {
            continue;
        }
        if let Some(_abandoned) = lock_folder(&folder) {
            remove_tree(&folder)?;
        }
    }
    Ok(())
}

/// The folder that is being removed.
struct Top<'a> {
    path: &'a Path,
    moved: AtomicU64,
}

impl Top<'_> {
    /// Like [`Self::remove`], with as many threads as are worth it and can be started.
    fn remove_side_by_side(&self, folders: &[PathBuf]) -> io::Result<Vec<PathBuf>> {
        let mut shares = folders.chunks(folders.len().div_ceil(THREADS_MAX).max(SHARE_MIN));
        let own = shares.next().unwrap_or_default();
        thread::scope(|scope| {
            let start = |share| thread::Builder::new().spawn_scoped(scope, move || self.remove(share)).map_err(|_| share);
            let others: Vec<_> = shares.map(start).collect();
            let mut inner = self.remove(own)?;
            for other in others {
                inner.extend(match other {
                    Ok(thread) => thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?,
                    Err(share) => self.remove(share)?,
                });
            }
            Ok(inner)
        })
    }

    /// Removes folders at the top. Returns the folders that were in them, which are now at the top.
    fn remove(&self, folders: &[PathBuf]) -> io::Result<Vec<PathBuf>> {
        let mut inner = Vec::new();
        for folder in folders {
            unless_gone(self.empty(folder, &mut inner).and_then(|()| fs::remove_dir(folder)))?;
        }
        Ok(inner)
    }

    /// Removes the files of a folder and moves its folders to the top, where they wait in `inner`.
    fn empty(&self, folder: &Path, inner: &mut Vec<PathBuf>) -> io::Result<()> {
        for child in fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()? {
            let path = child.path();
            unless_gone(if child.file_type()?.is_dir() { self.lift(path).map(|path| inner.push(path)) } else { fs::remove_file(path) })?;
        }
        Ok(())
    }

    /// Moves a folder to an unused name at the top, unless it is there.
    fn lift(&self, folder: PathBuf) -> io::Result<PathBuf> {
        // Moving a folder changes its `..`, for which it must be writable.
        open_up(&folder)?;
        if folder.parent() == Some(self.path) {
            return Ok(folder);
        }
        loop {
            let free = self.path.join(format!(".removed-{}", self.moved.fetch_add(1, Ordering::Relaxed) + 1));
            if fs::symlink_metadata(&free).is_err() {
                return fs::rename(folder, &free).map(|()| free);
            }
        }
    }
}

/// A stopped job may still be removing its folder when the program removes the one around it. Each then misses what the other has taken.
fn unless_gone(removed: io::Result<()>) -> io::Result<()> {
    removed.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

/// Gives the owner full permissions. Ignores a refusal, as for another user's folder: the removal itself then shows
/// whether it matters.
fn open_up(folder: &Path) -> io::Result<()> {
    let mode = fs::symlink_metadata(folder)?.permissions().mode();
    if mode & 0o700 != 0o700 {
        let _ = fs::set_permissions(folder, fs::Permissions::from_mode(0o700));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_tree_that_is_deeper_than_the_longest_path_is_removed() {
        let dir = tempfile::tempdir().unwrap();
        let name = "n".repeat(200);
        for _ in 0..3000 {
            // Grown at the top, because nothing can be named at the bottom.
            let (grown, inner) = (dir.path().join("grown"), dir.path().join("tree"));
            fs::create_dir(&grown).unwrap();
            if inner.exists() {
                fs::rename(&inner, grown.join(&name)).unwrap();
            }
            fs::rename(&grown, &inner).unwrap();
        }
        remove_tree(&dir.path().join("tree")).unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }

    #[test]
    fn a_wide_tree_is_removed_whole_and_a_folder_that_is_gone_meanwhile_is_no_error() {
        let dir = tempfile::tempdir().unwrap();
        let tree = dir.path().join("tree");
        for number in 0..=THREADS_MAX * SHARE_MIN {
            let folder = tree.join(format!("modules/{number}/lib"));
            fs::create_dir_all(&folder).unwrap();
            fs::write(folder.join("index.js"), "x").unwrap();
        }
        let top = Top { path: &tree, moved: AtomicU64::new(0) };
        let inner = top.remove_side_by_side(&[tree.join("gone"), tree.join("modules")]).unwrap();
        assert_eq!(inner.len(), THREADS_MAX * SHARE_MIN + 1);
        remove_tree(&tree).unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }

    #[test]
    fn folders_without_permission_and_links_to_elsewhere_are_removed_and_elsewhere_stays() {
        let (dir, elsewhere) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        fs::write(elsewhere.path().join("kept"), "x").unwrap();
        let tree = dir.path().join("tree");
        fs::create_dir_all(tree.join("a/b/c")).unwrap();
        fs::write(tree.join("a/b/.removed-1"), "x").unwrap();
        fs::create_dir(tree.join(".removed-1")).unwrap();
        std::os::unix::fs::symlink(elsewhere.path(), tree.join("a/b/link")).unwrap();
        for folder in ["a/b/c", "a/b", "a"] {
            fs::set_permissions(tree.join(folder), fs::Permissions::from_mode(0o000)).unwrap();
        }
        remove_tree(&tree).unwrap();
        assert!(!tree.exists() && elsewhere.path().join("kept").exists());
        remove_tree(&tree).unwrap();
    }
}
