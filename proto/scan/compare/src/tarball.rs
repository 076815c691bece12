//! Reads tar archives from untrusted sources, with limits on their size. Nothing here writes to disk.

pub mod commit_id;
pub mod meter;

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::ops::ControlFlow;
use std::path::Path;

use flate2::read::MultiGzDecoder;
use lzma_rust2::XzReader;
use tar::{Entry, EntryType};

use meter::{HEADERS_BYTES_MAX, Meter};

/// The maximum number of entries in a source archive.
pub const ENTRIES_MAX: usize = 200_000;
/// The maximum unpacked size of a source archive, in bytes.
pub const UNPACKED_BYTES_MAX: u64 = 4 << 30;
/// The memory limit of the xz decoder, in KiB. The highest compression level needs 65 MiB, but a crafted header can ask for gigabytes.
const XZ_MEMORY_KIB_MAX: u32 = 256 << 10;

/// The reason why an archive could not be read or unpacked.
#[derive(Debug, thiserror::Error)]
pub enum UnpackError {
    /// The file name does not have the extension of a supported archive format.
    #[error("cannot unpack {0}: expected .tar, .tar.gz or .tar.xz")]
    UnknownCompression(String),
    /// The archive is damaged, or this machine's disk failed. [`UnpackError::is_ours`] tells them apart.
    #[error("unpacking failed")]
    Io(#[from] io::Error),
    /// An entry is unsafe to unpack, for example because its path leads out of the target directory or it is not a file, directory or link.
    #[error("archive entry {entry:?} is not safe to unpack: {reason}")]
    Refused {
        /// The entry's name.
        entry: String,
        /// The reason why the entry is unsafe.
        reason: &'static str,
    },
    /// The archive is too large.
    #[error("the archive has more than {limit} {what}")]
    TooLarge {
        /// What was counted, such as `entries` or `bytes`.
        what: &'static str,
        /// The maximum that is allowed.
        limit: u64,
    },
}

impl UnpackError {
    /// Returns whether the error was caused by this machine, for example by a full disk, instead of by the archive.
    pub fn is_ours(&self) -> bool {
        matches!(self, Self::Io(error) if is_ours(error))
    }
}

/// Returns whether an I/O error was caused by this machine instead of by the data: a full, read-only or broken disk, too little memory, or
/// too many open files.
pub fn is_ours(error: &io::Error) -> bool {
    use io::ErrorKind::{OutOfMemory, QuotaExceeded, ReadOnlyFilesystem, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded | ReadOnlyFilesystem | OutOfMemory) || has_machine_error_number(error)
}

#[cfg(unix)]
fn has_machine_error_number(error: &io::Error) -> bool {
    use rustix::io::Errno;
    matches!(Errno::from_io_error(error), Some(Errno::IO | Errno::MFILE | Errno::NFILE))
}

/// Returns whether the error has an operating system error code. The decompressors never report one, so this machine caused the error.
#[cfg(not(unix))]
fn has_machine_error_number(error: &io::Error) -> bool {
    error.raw_os_error().is_some()
}

/// The limits on how much is read from one archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The maximum number of entries.
    pub entries: usize,
    /// The maximum unpacked size, in bytes.
    pub bytes: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self { entries: ENTRIES_MAX, bytes: UNPACKED_BYTES_MAX }
    }
}

/// Opens the tar archive at `path`, and returns a reader of its decompressed bytes. The extension of the file name `name` determines the
/// compression format.
pub fn reader(path: &Path, name: &str) -> Result<Box<dyn Read>, UnpackError> {
    let file = BufReader::new(File::open(path)?);
    match name.rsplit('.').next() {
        Some("gz" | "tgz") => Ok(Box::new(MultiGzDecoder::new(file))),
        Some("xz") => Ok(Box::new(xz(file))),
        Some("tar") => Ok(Box::new(file)),
        _ => Err(UnpackError::UnknownCompression(name.to_owned())),
    }
}

/// Returns a reader that decompresses the xz stream `packed`, and fails if the stream needs more than 256 MiB of memory.
pub fn xz(packed: impl Read) -> impl Read {
    Bounded(XzReader::new_mem_limit(packed, true, XZ_MEMORY_KIB_MAX))
}

/// Wraps the xz decoder and turns its `OutOfMemory` errors into `InvalidData`. Otherwise `is_ours` would blame this machine when an archive
/// asks for more memory than the limit allows.
struct Bounded<R>(R);

impl<R: Read> Read for Bounded<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let of_archive = |error: io::Error| match error.kind() {
            io::ErrorKind::OutOfMemory => io::Error::new(io::ErrorKind::InvalidData, error),
            _ => error,
        };
        self.0.read(buffer).map_err(of_archive)
    }
}

/// Returns whether an archive is a Python source distribution, which is recognised by a `PKG-INFO` file in its top-level directory.
pub fn is_source_distribution(path: &Path, name: &str) -> Result<bool, UnpackError> {
    let mut found = false;
    walk(path, name, |entry| {
        found |= below_top(&entry_name(entry)).is_some_and(|inside| inside == "PKG-INFO");
        Ok(())
    })?;
    Ok(found)
}

/// Calls `take` for every entry of the archive at `path`, and fails if the archive exceeds the default [`Limits`]. The extension of the
/// file name `name` determines the compression format.
pub fn walk(
    path: &Path,
    name: &str,
    take: impl FnMut(&mut Entry<'_, Box<dyn Read>>) -> Result<(), UnpackError>,
) -> Result<(), UnpackError> {
    walk_tar(reader(path, name)?, Limits::default(), take)
}

/// Calls `take` for every entry of the uncompressed stream `tar`, and fails if the archive exceeds `limits`.
pub fn walk_tar(
    tar: impl Read + 'static,
    limits: Limits,
    mut take: impl FnMut(&mut Entry<'_, Box<dyn Read>>) -> Result<(), UnpackError>,
) -> Result<(), UnpackError> {
    let (reader, meter) = Meter::before(tar.take(limits.bytes), limits.bytes);
    let mut archive = tar::Archive::new(Box::new(reader) as Box<dyn Read>);
    let mut entries = archive.entries()?;
    for count in 0.. {
        meter.headers();
        let Some(entry) = entries.next() else { break };
        if count >= limits.entries {
            return Err(UnpackError::TooLarge { what: "entries", limit: limits.entries as u64 });
        }
        let mut entry = entry?;
        let is_headers = matches!(entry.header().entry_type(), EntryType::XGlobalHeader | EntryType::XHeader);
        if is_headers && entry.size() > HEADERS_BYTES_MAX {
            return Err(UnpackError::TooLarge { what: "bytes of headers", limit: HEADERS_BYTES_MAX });
        }
        meter.content(entry.size()).map_err(|_| UnpackError::TooLarge { what: "bytes", limit: limits.bytes })?;
        take(&mut entry)?;
        // Read the rest of the entry's content, because `meter.headers()` would otherwise count it against the size limit for headers.
        io::copy(&mut entry, &mut io::sink())?;
    }
    Ok(())
}

/// Calls `take` for the entries of the uncompressed stream `tar`, until it breaks. Reads at most `bytes_max` bytes.
///
/// This is for readers that only collect hints. Unlike [`walk_tar`], it limits neither the number of entries nor the size of a pax header.
pub(crate) fn read_entries(
    tar: impl Read,
    bytes_max: u64,
    mut take: impl FnMut(&mut Entry<'_, &mut dyn Read>) -> io::Result<ControlFlow<()>>,
) -> io::Result<()> {
    let (mut reader, meter) = Meter::before(tar.take(bytes_max), bytes_max);
    let mut archive = tar::Archive::new(&mut reader as &mut dyn Read);
    for entry in archive.entries()? {
        let mut entry = entry?;
        meter.content(entry.size())?;
        if take(&mut entry)?.is_break() {
            break;
        }
        io::copy(&mut entry, &mut io::sink())?;
        meter.headers();
    }
    Ok(())
}

/// Reads at most the first `limit` bytes of an archive's entry.
pub(crate) fn content(entry: impl Read, limit: u64) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    entry.take(limit).read_to_end(&mut content)?;
    Ok(content)
}

/// Returns the path of an entry as text. Invalid UTF-8 is replaced with U+FFFD.
pub(crate) fn entry_name<R: Read>(entry: &Entry<'_, R>) -> String {
    String::from_utf8_lossy(&entry.path_bytes()).into_owned()
}

/// Splits the path of an archive entry into its components. The first component is empty if the path is absolute.
///
/// [`Path`] is not used, because on Windows it also splits at `\` and reads `C:` as a drive. The same archive would then appear to contain
/// different files on Windows than on other systems.
pub(crate) fn components(name: &str) -> Vec<&str> {
    let is_component = |(place, part): &(usize, &str)| *place == 0 || !matches!(*part, "" | ".");
    name.split('/').enumerate().filter(is_component).map(|(_, part)| part).collect()
}

/// Returns the file name of an entry that is directly inside the archive's top directory, such as `PKG-INFO` for `demo-1.0/PKG-INFO`.
pub(crate) fn top_file_name(name: &str) -> Option<&str> {
    match components(name)[..] {
        [_, file] => Some(file),
        _ => None,
    }
}

/// Returns an entry's path without the archive's top-level directory, or `None` if the path is absolute or contains `..`.
pub(crate) fn below_top(name: &str) -> Option<String> {
    let parts = components(name);
    if name.starts_with('/') || parts.contains(&"..") {
        return None;
    }
    Some(parts.into_iter().filter(|part| *part != ".").skip(1).collect::<Vec<_>>().join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_slash_separates_the_components_of_a_name() {
        assert_eq!(below_top("./demo//src/./a.py").as_deref(), Some("src/a.py"));
        assert_eq!(below_top("demo/src\\..\\a.py").as_deref(), Some("src\\..\\a.py"));
        assert_eq!(below_top("C:/CON").as_deref(), Some("CON"));
        assert_eq!([below_top("/demo/a"), below_top("demo/../a")], [None, None]);
        assert_eq!([top_file_name("demo/PKG-INFO"), top_file_name("demo\\PKG-INFO")], [Some("PKG-INFO"), None]);
    }
}
