//! The file operations of the cache that differ between Unix and Windows.

use std::fs::{File, FileTimes};
use std::io;
#[cfg(windows)]
use std::os::windows::fs::OpenOptionsExt as _;
use std::path::Path;
use std::time::SystemTime;

/// Opens a regular file for reading. Refuses a symbolic link, and does not wait for the writer of a named pipe.
pub(super) fn open_regular(path: &Path) -> io::Result<File> {
    let file = open_without_following(path)?;
    if file.metadata()?.is_file() { Ok(file) } else { Err(io::Error::other("it is not a regular file")) }
}

/// Sets a file's access time to now, because many file systems do not record every read.
pub(super) fn record_use(path: &Path) -> io::Result<()> {
    open_to_set_times(path)?.set_times(FileTimes::new().set_accessed(SystemTime::now()))
}

#[cfg(unix)]
fn open_without_following(path: &Path) -> io::Result<File> {
    use rustix::fs::{Mode, OFlags};
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    Ok(File::from(rustix::fs::open(path, flags, Mode::empty())?))
}

#[cfg(windows)]
fn open_without_following(path: &Path) -> io::Result<File> {
    const FILE_FLAG_OPEN_REPARSE_POINT: u32 = 0x0020_0000;
    File::options().read(true).custom_flags(FILE_FLAG_OPEN_REPARSE_POINT).open(path)
}

#[cfg(unix)]
fn open_to_set_times(path: &Path) -> io::Result<File> {
    File::open(path)
}

/// Windows does not set times through a handle that was opened only for reading.
#[cfg(windows)]
fn open_to_set_times(path: &Path) -> io::Result<File> {
    const FILE_READ_DATA: u32 = 0x0001;
    const FILE_WRITE_ATTRIBUTES: u32 = 0x0100;
    File::options().access_mode(FILE_READ_DATA | FILE_WRITE_ATTRIBUTES).open(path)
}
