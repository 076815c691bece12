//! Writes a file atomically: readers see the old content or the new one, never a part.
//!
//! A [`Draft`] is written under a temporary name and then renamed. [`replace`] and [`create`] cover the usual cases.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

use std::fs::{self, File};
use std::io::{self, Write as _};
#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown};
use std::path::Path;

use tempfile::{NamedTempFile, TempPath};

/// The beginning of every temporary name that this crate chooses.
pub const UNFINISHED: &str = ".unfinished-";

/// The permissions of a new file on Unix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// As the umask allows.
    Umask,
    /// For its owner only.
    Private,
    /// This mode, whatever the umask is: another user may have to read the file.
    Mode(u32),
}

/// The parts of a write that are on disk when it returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flush {
    /// A power failure may lose or empty the file.
    Nothing,
    /// A power failure leaves the old content or the new one.
    Content,
    /// A power failure leaves the new content. On Windows this is the same as [`Flush::Content`]: see [`sync_dir`].
    ContentAndName,
}

/// A file under a temporary name. Dropping it removes the file.
#[derive(Debug)]
pub struct Draft(NamedTempFile);

impl Draft {
    /// Begins a file with a unique name. `folder` must be on the file system of the final path.
    pub fn new(folder: &Path, access: Access) -> io::Result<Self> {
        Self(tempfile::Builder::new().prefix(UNFINISHED).make_in(folder, |path| open_new(path, access))?).allowing(access)
    }

    /// Begins a file under a name that no other writer uses. It replaces the leftover of an interrupted write, so none pile up.
    pub fn named(temporary: &Path, access: Access) -> io::Result<Self> {
        let file = match open_new(temporary, access) {
            // A leftover is not opened: it may be a link, or readable by others.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                fs::remove_file(temporary).and_then(|()| open_new(temporary, access))
            }
            opened => opened,
        };
        Self::of(file?, temporary)?.allowing(access)
    }

    /// Takes over an open file that has a temporary name.
    pub fn of(file: File, temporary: &Path) -> io::Result<Self> {
        Ok(Self(NamedTempFile::from_parts(file, TempPath::try_from_path(temporary)?)))
    }

    /// The open file.
    pub fn file(&self) -> &File {
        self.0.as_file()
    }

    /// The temporary name.
    pub fn path(&self) -> &Path {
        self.0.path()
    }

    /// Opens the same file once more, with a position of its own.
    pub fn reopen(&self) -> io::Result<File> {
        self.0.reopen()
    }

    /// Appends bytes.
    pub fn write(self, bytes: &[u8]) -> io::Result<Self> {
        self.file().write_all(bytes).map(|()| self)
    }

    /// Takes the mode and, if possible, the owner of the file at `path`. Does nothing if there is none.
    pub fn inherit(self, path: &Path) -> io::Result<Self> {
        if let Some(old) = found(fs::metadata(path))? {
            self.file().set_permissions(old.permissions())?;
            // Only root can give a file away. Anybody else who may replace it may own it as well.
            #[cfg(unix)]
            let _ = fchown(self.file(), Some(old.uid()), Some(old.gid()));
        }
        Ok(self)
    }

    /// Moves the file to `path`, in place of any file there.
    pub fn replace(self, path: &Path, flush: Flush) -> io::Result<()> {
        self.finish(path, flush, |file| rename_over(file, path))
    }

    /// Moves the file to `path`. An existing file is the error [`io::ErrorKind::AlreadyExists`].
    pub fn create(self, path: &Path, flush: Flush) -> io::Result<()> {
        self.finish(path, flush, |file| Ok(file.persist_noclobber(path).map(drop)?))
    }

    fn finish(self, path: &Path, flush: Flush, rename: impl FnOnce(NamedTempFile) -> io::Result<()>) -> io::Result<()> {
        // The content must be on disk before the name is. Otherwise a power failure could leave an empty file.
        if flush != Flush::Nothing {
            self.file().sync_all()?;
        }
        rename(self.0)?;
        if flush == Flush::ContentAndName { sync_dir(parent(path)) } else { Ok(()) }
    }

    #[cfg_attr(not(unix), expect(clippy::unnecessary_wraps, reason = "only Unix has modes"))]
    fn allowing(self, access: Access) -> io::Result<Self> {
        match access {
            #[cfg(unix)]
            Access::Mode(mode) => self.file().set_permissions(fs::Permissions::from_mode(mode)).map(|()| self),
            _ => Ok(self),
        }
    }
}

/// Replaces or creates `path` durably. Everybody may read it.
pub fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    Draft::new(parent(path), Access::Mode(0o644))?.write(bytes)?.replace(path, Flush::ContentAndName)
}

/// Creates `path` durably. An existing file is an error.
pub fn create(path: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    Draft::new(parent(path), Access::Mode(mode))?.write(bytes)?.create(path, Flush::ContentAndName)
}

/// Creates a folder that only its owner can read. An existing folder keeps its mode.
#[cfg(unix)]
pub fn private_dir(dir: &Path) -> io::Result<()> {
    fs::create_dir_all(parent(dir))?;
    match fs::DirBuilder::new().mode(0o700).create(dir) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && dir.is_dir() => Ok(()),
        made => made,
    }
}

/// Creates a folder. It inherits the permissions of its parent, so it is private if it is in the user's profile.
#[cfg(not(unix))]
pub fn private_dir(dir: &Path) -> io::Result<()> {
    fs::create_dir_all(dir)
}

/// Makes new and changed names in `dir` durable. Windows has no documented way to flush a folder, so there it only has to exist.
pub fn sync_dir(dir: &Path) -> io::Result<()> {
    if cfg!(windows) { fs::metadata(dir).map(drop) } else { File::open(dir)?.sync_all() }
}

/// Removes temporary files of earlier runs. Only for a folder that no other process writes to.
pub fn sweep(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(UNFINISHED) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// The folder of a file: `.` for a bare name.
pub fn parent(path: &Path) -> &Path {
    path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Turns the error for a missing file into `None`.
pub fn found<T>(outcome: io::Result<T>) -> io::Result<Option<T>> {
    match outcome {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

fn rename_over(mut file: NamedTempFile, path: &Path) -> io::Result<()> {
    if cfg!(windows) {
        // On Windows, `persist` fails while a reader has the old file open. The standard library can replace such a file.
        fs::rename(file.path(), path)?;
        file.disable_cleanup(true);
    } else {
        file.persist(path)?;
    }
    Ok(())
}

#[cfg_attr(not(unix), expect(unused_variables, reason = "only Unix has modes"))]
fn open_new(path: &Path, access: Access) -> io::Result<File> {
    let mut options = File::options();
    // Narrowing the mode later would leave a moment in which others can open the file.
    #[cfg(unix)]
    options.mode(if access == Access::Umask { 0o666 } else { 0o600 });
    options.write(true).create_new(true).open(path)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[cfg(unix)]
    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().mode() & 0o777
    }

    #[cfg(unix)]
    #[test]
    fn a_file_gets_the_mode_that_was_asked_for_or_that_of_its_predecessor() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a");
        fs::write(&path, "").unwrap();
        for (access, expected) in [(Access::Umask, mode(&path)), (Access::Private, 0o600), (Access::Mode(0o666), 0o666)] {
            Draft::new(dir.path(), access).unwrap().replace(&path, Flush::Content).unwrap();
            assert_eq!(mode(&path), expected);
            assert_eq!(mode(Draft::new(dir.path(), Access::Private).unwrap().inherit(&path).unwrap().path()), expected);
        }
    }

    #[cfg(unix)]
    #[test]
    fn a_leftover_link_is_not_followed_and_a_failed_write_leaves_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let (other, temporary) = (dir.path().join("other"), dir.path().join("a.new"));
        fs::write(&other, "other").unwrap();
        std::os::unix::fs::symlink(&other, &temporary).unwrap();
        let draft = Draft::named(&temporary, Access::Private).unwrap().write(b"new").unwrap();
        assert!(draft.replace(&dir.path().join("missing/a"), Flush::Nothing).is_err());
        assert_eq!(fs::read(&other).unwrap(), b"other");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[cfg(unix)]
    #[test]
    fn a_new_private_folder_has_mode_700_and_an_existing_one_keeps_its_mode() {
        let dir = tempfile::tempdir().unwrap();
        let (made, there) = (dir.path().join("data/queue"), dir.path().join("there"));
        private_dir(&made).unwrap();
        private_dir(&made).unwrap();
        assert_eq!(fs::metadata(&made).unwrap().permissions().mode() & 0o777, 0o700);
        fs::create_dir(&there).unwrap();
        fs::set_permissions(&there, fs::Permissions::from_mode(0o755)).unwrap();
        private_dir(&there).unwrap();
        assert_eq!(fs::metadata(&there).unwrap().permissions().mode() & 0o777, 0o755);
    }

    #[test]
    fn creating_a_file_never_replaces_an_existing_one() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a");
        create(&path, b"first", 0o600).unwrap();
        assert_eq!(create(&path, b"second", 0o600).unwrap_err().kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(fs::read(&path).unwrap(), b"first");
        replace(&path, b"third").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"third");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1, "no temporary file is left");
    }

    #[test]
    fn only_temporary_files_are_swept() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(format!("{UNFINISHED}1-1")), b"half").unwrap();
        fs::write(dir.path().join("whole"), b"whole").unwrap();
        sweep(dir.path()).unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}
