//! Reads a file, within the limit on a dependency file's size. Whether it may be read is the question of [`boundary`](crate::boundary).

use std::io::{self, Read as _};
use std::path::Path;

use quorate_lockfile::{FILE_BYTES_MAX, Unreadable};

/// Reads a file, after a look at its size. Of a pipe or device, one byte more than the limit is read.
pub(crate) fn read(path: &Path) -> io::Result<Vec<u8>> {
    let file = std::fs::File::open(path)?;
    let size = usize::try_from(file.metadata()?.len()).unwrap_or(usize::MAX);
    if size > FILE_BYTES_MAX {
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, format!("it {}", Unreadable::TooLong { got: size })));
    }
    let mut bytes = Vec::with_capacity(size + 1);
    file.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads a file that the user did not name. A pipe or terminal would keep the command waiting.
pub(crate) fn read_regular(path: &Path) -> io::Result<Vec<u8>> {
    if std::fs::metadata(path)?.is_file() { read(path) } else { Err(io::Error::other("it is not a regular file")) }
}

pub(crate) fn is_missing(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}
