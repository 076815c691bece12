//! Safe access to the files of an untrusted directory tree.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Component, Path, PathBuf};

use rustix::fs::{CWD, Mode, OFlags, ResolveFlags, openat, openat2};

/// The number of directory levels that are searched for packages, including the root.
const DEPTH_MAX: usize = 4;

/// Opens a regular file below `root`, following only symlinks that stay inside `root`.
///
/// Returns `None` if the path does not exist, is not a regular file, or leads out of `root`.
pub fn open(root: &Path, relative: &Path) -> io::Result<Option<File>> {
    let folder = openat(CWD, root, OFlags::DIRECTORY | OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?;
    // Without `NONBLOCK`, opening a FIFO would block until another process opens it for writing.
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NONBLOCK;
    let opened = match openat2(&folder, relative, flags, Mode::empty(), ResolveFlags::BENEATH | ResolveFlags::NO_MAGICLINKS) {
        Ok(opened) => File::from(opened),
        Err(rustix::io::Errno::NOENT | rustix::io::Errno::NOTDIR | rustix::io::Errno::XDEV | rustix::io::Errno::LOOP) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    Ok(opened.metadata()?.is_file().then_some(opened))
}

/// Reads a regular file below `root`. Returns `None` if [`open`] finds no file, and fails if the file has more than `limit` bytes.
pub fn read(root: &Path, relative: impl AsRef<Path>, limit: u64) -> io::Result<Option<Vec<u8>>> {
    let Some(file) = open(root, relative.as_ref())? else { return Ok(None) };
    let mut bytes = Vec::new();
    file.take(limit + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > limit {
        return Err(io::Error::other(format!("{} has more than {limit} bytes", relative.as_ref().display())));
    }
    Ok(Some(bytes))
}

/// Creates the directory `relative` below `root`, including missing parents, and returns its full path.
///
/// Returns `None` if a file or symlink is in the way, or if the path could lead out of `root` or into a `.git` directory.
pub fn make_folder(root: &Path, relative: &Path) -> io::Result<Option<PathBuf>> {
    let mut folder = root.to_owned();
    for part in relative.components() {
        let Some(name) = Some(part).filter(|part| matches!(part, Component::Normal(name) if *name != ".git")) else { return Ok(None) };
        folder.push(name);
        match folder.symlink_metadata() {
            Ok(meta) if meta.is_dir() => {}
            Ok(_) => return Ok(None),
            Err(error) if error.kind() == io::ErrorKind::NotFound => fs::create_dir(&folder)?,
            Err(error) => return Err(error),
        }
    }
    Ok(Some(folder))
}

/// Lists the entries of `folder` in order, as paths relative to `root`. An unreadable directory has none.
///
/// Use [`open`] or [`read`] for these paths, because they follow no symlink out of `root`.
pub fn entries(root: &Path, folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<_> = fs::read_dir(root.join(folder)).into_iter().flatten().flatten().map(|it| folder.join(it.file_name())).collect();
    paths.sort();
    paths
}

/// Lists the directories that contain a Python manifest, as paths relative to `root`, shallowest first.
pub fn package_folders(root: &Path) -> Vec<PathBuf> {
    let has = |folder: &Path, name| root.join(folder).join(name).symlink_metadata().is_ok();
    let is_package = |folder: &PathBuf| ["pyproject.toml", "setup.py", "setup.cfg"].iter().any(|name| has(folder, name));
    levels(root, &[".git"]).take(DEPTH_MAX).flatten().filter(is_package).collect()
}

/// Walks the directories below `root` breadth-first, and yields one sorted list of relative paths per depth, starting with `root`.
///
/// Symlinks are not followed, and directories whose name is in `skipped` are left out.
pub fn levels(root: &Path, skipped: &[&str]) -> impl Iterator<Item = Vec<PathBuf>> {
    std::iter::successors(Some(vec![PathBuf::new()]), move |level| {
        let mut next = Vec::new();
        for folder in level {
            let entries = fs::read_dir(root.join(folder)).into_iter().flatten().flatten();
            let folders = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir())).map(|entry| entry.file_name());
            next.extend(folders.filter(|name| !skipped.iter().any(|skip| name == skip)).map(|name| folder.join(name)));
        }
        next.sort();
        (!next.is_empty()).then_some(next)
    })
}

/// Sets every file and directory below `root` to mode 644 or 755, the only file modes that git records. Symlinks are left unchanged.
///
/// Build tools copy file modes into the archives that they create, so the modes must not depend on this machine's umask.
pub fn reset_modes(root: &Path) -> io::Result<()> {
    for entry in fs::read_dir(root)? {
        let entry = entry?;
        let (kind, path) = (entry.file_type()?, entry.path());
        if kind.is_symlink() {
            continue;
        }
        let is_open = kind.is_dir() || entry.metadata()?.permissions().mode() & 0o100 != 0;
        fs::set_permissions(&path, fs::Permissions::from_mode(if is_open { 0o755 } else { 0o644 }))?;
        if kind.is_dir() {
            reset_modes(&path)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_link_out_of_the_tree_is_not_followed() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("secret"), b"key").unwrap();
        let root = dir.path().join("tree");
        fs::create_dir(&root).unwrap();
        fs::write(root.join("plain"), b"text").unwrap();
        std::os::unix::fs::symlink("../secret", root.join("out")).unwrap();
        std::os::unix::fs::symlink("plain", root.join("in")).unwrap();
        assert_eq!(read(&root, "plain", 10).unwrap().as_deref(), Some(b"text".as_slice()));
        assert_eq!(read(&root, "in", 10).unwrap().as_deref(), Some(b"text".as_slice()));
        assert_eq!(read(&root, "out", 10).unwrap(), None);
        assert_eq!(read(&root, "absent", 10).unwrap(), None);
        assert!(read(&root, "plain", 3).is_err());
    }

    #[test]
    fn modes_are_those_of_git_for_every_umask() {
        let dir = tempfile::tempdir().unwrap();
        let [folder, program, text, link] = ["folder", "folder/program", "folder/text", "folder/link"].map(|name| dir.path().join(name));
        fs::create_dir(&folder).unwrap();
        fs::write(&program, b"").unwrap();
        fs::write(&text, b"").unwrap();
        std::os::unix::fs::symlink("/nowhere", link).unwrap();
        for (path, mode) in [(&program, 0o700), (&text, 0o640), (&folder, 0o750)] {
            fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
        }
        reset_modes(dir.path()).unwrap();
        let modes = [&folder, &program, &text].map(|path| path.metadata().unwrap().permissions().mode() & 0o7777);
        assert_eq!(modes, [0o755, 0o755, 0o644]);
    }
}
