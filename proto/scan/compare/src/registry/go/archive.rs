//! Reads a Go module's zip, and writes zips in the same layout as Go.

use std::io::{self, Cursor, Read as _, Write as _};
use std::ops::Range;
use std::path::Path;

use flate2::Compression;
use flate2::bufread::DeflateDecoder;
use flate2::write::DeflateEncoder;
use quorate_proto::{Digest, ModuleSum};
use quorate_rules::git::blob::{blob_id, is_sha256, sha256_blob_id};
use zip::{CompressionMethod, ZipArchive};

use crate::release::ARTIFACT_BYTES_MAX;

/// Go's limit on the total uncompressed size of a module's files, in bytes.
pub(super) const CONTENTS_BYTES_MAX: u64 = 500 << 20;
const FILES_MAX: usize = 250_000;

/// A published module zip, held in memory together with a list of its files.
#[derive(Debug)]
pub(super) struct Archive {
    bytes: Vec<u8>,
    pub(super) files: Vec<File>,
}

/// A file in a module zip.
#[derive(Debug)]
pub(super) struct File {
    /// The file's full name in the zip, which begins with `MODULE@VERSION/`.
    pub(super) name: String,
    pub(super) digest: Digest,
    /// The git blob ID of the file's content.
    pub(super) blob: String,
    crc: u32,
    size: usize,
    stream: Range<usize>,
    is_deflated: bool,
}

/// The content of a file that is written to a zip.
pub(super) enum Content<'a> {
    /// The file is identical to this one in the published zip. Its compressed bytes are copied from there, because no other deflate
    /// implementation produces the same bytes as Go's.
    AsPublished(&'a File),
    Other(Vec<u8>),
}

impl Archive {
    pub(super) fn read(path: &Path) -> io::Result<Self> {
        let refused = |text: String| Err(io::Error::other(text));
        if path.metadata()?.len() > ARTIFACT_BYTES_MAX {
            return refused(format!("it has more than {ARTIFACT_BYTES_MAX} bytes"));
        }
        let bytes = std::fs::read(path)?;
        let mut zip =
            ZipArchive::new(Cursor::new(&bytes)).map_err(|error| io::Error::other(format!("it is cut off or damaged: {error}")))?;
        if zip.len() > FILES_MAX {
            return refused(format!("it has more than {FILES_MAX} files"));
        }
        let (mut files, mut left) = (Vec::new(), CONTENTS_BYTES_MAX);
        for index in 0..zip.len() {
            let member = zip.by_index_raw(index)?;
            let (name, is_deflated) =
                (String::from_utf8_lossy(member.name_raw()).into_owned(), member.compression() == CompressionMethod::DEFLATE);
            let Some(rest) = left.checked_sub(member.size()) else {
                return refused(format!("its files have more than {CONTENTS_BYTES_MAX} bytes"));
            };
            let start = member.data_start().unwrap_or(u64::MAX);
            let [start, end] = [start, start.saturating_add(member.compressed_size())].map(|at| usize::try_from(at).unwrap_or(usize::MAX));
            let content = bytes.get(start..end).and_then(|stream| unpacked(stream, is_deflated, member.size()));
            let Some(content) = content.filter(|content| crc32fast::hash(content) == member.crc32()) else {
                return refused(format!("its member {name:?} is damaged"));
            };
            left = rest;
            let (digest, blob, crc) = (Digest::of(&content), blob_id(&content), member.crc32());
            files.push(File { name, digest, blob, crc, size: content.len(), stream: start..end, is_deflated });
        }
        Ok(Self { bytes, files })
    }

    pub(super) fn sum(&self) -> ModuleSum {
        ModuleSum::of(self.files.iter().map(|file| (&*file.name, file.digest)))
    }

    /// Returns whether `file` has the content of the git object `id`.
    pub(super) fn is_blob(&self, file: &File, id: &str) -> bool {
        if is_sha256(id) { sha256_blob_id(&self.content(file)) == id } else { file.blob == id }
    }

    pub(super) fn content(&self, file: &File) -> Vec<u8> {
        unpacked(&self.bytes[file.stream.clone()], file.is_deflated, file.size as u64).unwrap_or_default()
    }

    /// Writes a zip with the same headers as Go's `archive/zip`: no timestamps, no file modes, and a data descriptor after each file.
    pub(super) fn write<'a>(&self, files: impl IntoIterator<Item = (String, Content<'a>)>) -> io::Result<Vec<u8>> {
        let (mut zip, mut directory, mut count) = (Vec::with_capacity(self.bytes.len()), Vec::new(), 0_u64);
        let long = |number: usize| u32::try_from(number).map(u32::to_le_bytes).map_err(io::Error::other);
        for (name, content) in files {
            let (crc, size, stream) = match content {
                Content::AsPublished(file) if file.is_deflated => (file.crc, file.size, self.bytes[file.stream.clone()].to_vec()),
                Content::AsPublished(file) => packed(&self.content(file))?,
                Content::Other(content) => packed(&content)?,
            };
            let is_utf8 = name.bytes().any(|byte| !(0x20..=0x7d).contains(&byte) || byte == b'\\');
            // The fields that the local and the central header share: zip version 2.0, the flags, the deflate method, and a zero timestamp.
            let common = [20, 0, 8, if is_utf8 { 8 } else { 0 }, 8, 0, 0, 0, 0, 0];
            let (sizes, length) = ([crc.to_le_bytes(), long(stream.len())?, long(size)?].concat(), long(name.len())?);
            let name = name.as_bytes();
            directory.extend([&b"PK\x01\x02\x14\0"[..], &common, &sizes, &length, &[0; 10], &long(zip.len())?, name].concat());
            zip.extend([&b"PK\x03\x04"[..], &common, &[0; 12], &length, name, &stream, b"PK\x07\x08", &sizes].concat());
            count += 1;
        }
        let (size, start) = (directory.len(), zip.len());
        zip.extend(directory);
        let (short, place) = if let Some(count) = u16::try_from(count).ok().filter(|count| *count < u16::MAX) {
            (count.to_le_bytes(), [long(size)?, long(start)?].concat())
        } else {
            let [count, size, start, end] = [count, size as u64, start as u64, zip.len() as u64].map(u64::to_le_bytes);
            zip.extend([&b"PK\x06\x06"[..], &44_u64.to_le_bytes(), b"\x2d\0\x2d\0", &[0; 8], &count, &count, &size, &start].concat());
            zip.extend([&b"PK\x06\x07\0\0\0\0"[..], &end, &[1, 0, 0, 0]].concat());
            ([0xff; 2], vec![0xff; 8])
        };
        zip.extend([&b"PK\x05\x06\0\0\0\0"[..], &short, &short, &place, &[0; 2]].concat());
        Ok(zip)
    }
}

/// Returns the uncompressed content of a zip entry. Returns `None` if `stream` is corrupt, expands to more than `limit` bytes, or has
/// trailing bytes.
fn unpacked(stream: &[u8], is_deflated: bool, limit: u64) -> Option<Vec<u8>> {
    if !is_deflated {
        return (stream.len() as u64 <= limit).then(|| stream.to_vec());
    }
    let (mut decoder, mut content) = (DeflateDecoder::new(stream), Vec::new());
    decoder.by_ref().take(limit + 1).read_to_end(&mut content).ok()?;
    (content.len() as u64 <= limit && decoder.total_in() == stream.len() as u64).then_some(content)
}

fn packed(content: &[u8]) -> io::Result<(u32, usize, Vec<u8>)> {
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(content)?;
    Ok((crc32fast::hash(content), content.len(), encoder.finish()?))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;

    use super::*;

    fn written(count: usize) -> Vec<u8> {
        let files = (0..count).map(|number| (format!("m@v1/{number}"), Content::Other(b"package m".into())));
        Archive { bytes: Vec::new(), files: Vec::new() }.write(files).unwrap()
    }

    fn read(bytes: &[u8]) -> io::Result<Archive> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, bytes).unwrap();
        Archive::read(file.path())
    }

    #[test]
    fn more_files_than_a_plain_zip_can_count_are_written() {
        let small = read(&written(1)).unwrap();
        let files = (0..70_000).map(|number| (number.to_string(), Content::AsPublished(&small.files[0])));
        assert_eq!(ZipArchive::new(Cursor::new(small.write(files).unwrap())).unwrap().len(), 70_000);
    }

    proptest! {
        #[test]
        fn damage_never_gives_another_content(at: prop::sample::Index, byte: u8) {
            let mut bytes = written(2);
            *at.get_mut(&mut bytes) = byte;
            prop_assert!(read(&bytes).iter().all(|zip| zip.files.iter().all(|file| zip.content(file) == b"package m")));
        }
    }
}
