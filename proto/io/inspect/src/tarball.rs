//! Reads tar archives from untrusted sources, with limits on their size. Nothing here writes to disk.

pub mod commit_id;
pub mod meter;

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;

use flate2::read::MultiGzDecoder;
use lzma_rust2::XzReader;
use tar::{Entry, EntryType};

use meter::{HEADERS_BYTES_MAX, Meter};

/// The maximum number of entries in a source archive.
pub const ENTRIES_MAX: usize = 200_000;
/// The maximum unpacked size of a source archive, in bytes.
pub const UNPACKED_BYTES_MAX: u64 = 4 << 30;
/// The memory limit of the xz decoder. The highest compression level needs 65 MiB, but a crafted header can ask for gigabytes.
const XZ_MEMORY_KIB_MAX: u32 = 256 << 10;

/// Why an archive was not unpacked.
#[derive(Debug, thiserror::Error)]
pub enum UnpackError {
    /// The file name does not tell a supported compression.
    #[error("cannot unpack {0}: expected .tar, .tar.gz or .tar.xz")]
    UnknownCompression(String),
    /// The archive is damaged, or this machine's disk failed. [`UnpackError::is_ours`] tells them apart.
    #[error("unpacking failed")]
    Io(#[from] io::Error),
    /// A path leads out of the folder, or an entry is not a file, folder or link.
    #[error("archive entry {entry:?} is not safe to unpack: {reason}")]
    Refused {
        /// The entry's name.
        entry: String,
        /// Why.
        reason: &'static str,
    },
    /// The archive is too large.
    #[error("the archive has more than {limit} {what}")]
    TooLarge {
        /// The unit that is limited.
        what: &'static str,
        /// The limit.
        limit: u64,
    },
}

impl UnpackError {
    /// Whether this machine failed, so that the error says nothing about the archive.
    pub fn is_ours(&self) -> bool {
        matches!(self, Self::Io(error) if is_ours(error))
    }
}

/// Whether an error comes from this machine and not from the data: a full or broken disk, or too many open files.
pub fn is_ours(error: &io::Error) -> bool {
    use io::ErrorKind::{OutOfMemory, QuotaExceeded, ReadOnlyFilesystem, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded | ReadOnlyFilesystem | OutOfMemory) || has_machine_error_number(error)
}

#[cfg(unix)]
fn has_machine_error_number(error: &io::Error) -> bool {
    use rustix::io::Errno;
    matches!(Errno::from_io_error(error), Some(Errno::IO | Errno::MFILE | Errno::NFILE))
}

/// The decoders never report an operating system's error, so any such error comes from this machine.
#[cfg(not(unix))]
fn has_machine_error_number(error: &io::Error) -> bool {
    error.raw_os_error().is_some()
}

/// The limits for one archive.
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

/// Opens a compressed tar. The ending of `name` tells the compression.
pub fn reader(path: &Path, name: &str) -> Result<Box<dyn Read>, UnpackError> {
    let file = BufReader::new(File::open(path)?);
    match name.rsplit('.').next() {
        Some("gz" | "tgz") => Ok(Box::new(MultiGzDecoder::new(file))),
        Some("xz") => Ok(Box::new(xz(file))),
        Some("tar") => Ok(Box::new(file)),
        _ => Err(UnpackError::UnknownCompression(name.to_owned())),
    }
}

/// Unpacks xz with limited memory.
pub fn xz(packed: impl Read) -> impl Read {
    Bounded(XzReader::new_mem_limit(packed, true, XZ_MEMORY_KIB_MAX))
}

/// Reports an exceeded memory limit as invalid data. `OutOfMemory` would blame this machine, but the archive asked for too
/// much.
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

/// Whether an archive is a Python source distribution: only these have `PKG-INFO` at the top.
pub fn is_source_distribution(path: &Path, name: &str) -> Result<bool, UnpackError> {
    let mut found = false;
    walk(path, name, |entry| {
        found |= below_top(&entry_name(entry)).is_some_and(|inside| inside == "PKG-INFO");
        Ok(())
    })?;
    Ok(found)
}

/// Calls `take` for every entry of the archive at `path`, within the default limits. The file name `name` tells the compression.
pub fn walk(
    path: &Path,
    name: &str,
    take: impl FnMut(&mut Entry<'_, Box<dyn Read>>) -> Result<(), UnpackError>,
) -> Result<(), UnpackError> {
    walk_tar(reader(path, name)?, Limits::default(), take)
}

/// Like [`walk`], for an uncompressed tar.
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
        // `headers` expects that the content was read to its end.
        io::copy(&mut entry, &mut io::sink())?;
    }
    Ok(())
}

/// Returns the name of an entry as text. Bytes that are not UTF-8 are replaced.
pub(crate) fn entry_name<R: Read>(entry: &Entry<'_, R>) -> String {
    String::from_utf8_lossy(&entry.path_bytes()).into_owned()
}

/// Splits a name from an archive into its components. The first one is empty if the name is absolute.
///
/// [`Path`] is not used, because on Windows it also splits at `\` and reads `C:` as a drive. The same archive would have other files there.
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

/// Returns an entry's path without the archive's top directory, or `None` if the path leads out of the archive.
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
