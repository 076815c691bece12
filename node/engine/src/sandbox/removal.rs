//! Removes the folders that a build left, however it nested or protected them.
//!
//! A folder 100,000 levels deep has a path that the kernel does not accept, and recursion would run out of descriptors
//! or stack. A folder without permissions stops an ordinary user. So each folder gets its permissions back and is
//! moved to the top before it is emptied. No path then has more than two names below the top.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use rustix::fs::{FlockOperation, flock};

/// Removes the folder `dir` and everything below it. Removes links without following them. Succeeds if `dir` does not
/// exist. No build may be running in the tree: it could exchange folders for links meanwhile.
pub fn remove_tree(dir: &Path) -> io::Result<()> {
    match fs::symlink_metadata(dir) {
        Ok(data) if data.is_dir() => {}
        Ok(_) => return fs::remove_file(dir),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error),
    }
    open_up(dir)?;
    let mut moved = Moved { top: dir.to_owned(), count: 0 };
    let mut rest = vec![dir.to_owned()];
    while let Some(folder) = rest.pop() {
        moved.empty(&folder, &mut rest)?;
        if folder != dir {
            fs::remove_dir(&folder)?;
        }
    }
    fs::remove_dir(dir)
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

struct Moved {
    top: PathBuf,
    count: u64,
}

impl Moved {
    /// Removes the files of a folder and moves its folders to the top, where they wait in `rest`.
    fn empty(&mut self, folder: &Path, rest: &mut Vec<PathBuf>) -> io::Result<()> {
        let children = fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
        for child in children {
            let path = child.path();
            if !child.file_type()?.is_dir() {
                fs::remove_file(&path)?;
                continue;
            }
            // Moving a folder changes its `..`, for which it must be writable.
            open_up(&path)?;
            if folder == self.top {
                rest.push(path);
            } else {
                let free = self.free_name();
                fs::rename(&path, &free)?;
                rest.push(free);
            }
        }
        Ok(())
    }

    /// An unused name at the top.
    fn free_name(&mut self) -> PathBuf {
        loop {
            self.count += 1;
            let path = self.top.join(format!(".removed-{}", self.count));
            if fs::symlink_metadata(&path).is_err() {
                return path;
            }
        }
    }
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
