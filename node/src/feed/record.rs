//! The layout of a feed file: `docs/spec/storage.md`, section "Journal files".
//!
//! After [`MAGIC`] come the records. A record has the length of its content, the CRC-32 of length and content, and the
//! content, which is an encoded `FeedItem`. Both numbers have four bytes, little-endian.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _};
use std::path::Path;

use quorate_durable as durable;
use quorate_proto::format::{Format, FormatError};
use quorate_proto::wire::FEED_ITEM_BYTES_MAX;

use crate::stored::{self, StoredError};

/// The newest version of a feed file.
const FORMAT: Format = Format { name: "QFEED", version: 1 };

/// The first line of a feed file.
pub const MAGIC: &[u8; 8] = b"QFEED/1\n";

/// The same for a file that has only the newest entries of a feed.
const TAIL: Format = Format { name: "QTAIL", version: 2 };
pub(super) const TAIL_MAGIC: &[u8; 8] = b"QTAIL/1\n";

/// The first line of an own feed whose oldest entries the node has removed. It differs from that of a peer's copy, which must not replace
/// the own feed, and it makes earlier releases refuse the file by its version.
pub(super) const OWN_TAIL_MAGIC: &[u8; 8] = b"QTAIL/2\n";

const MAGICS: [&[u8; 8]; 3] = [MAGIC, TAIL_MAGIC, OWN_TAIL_MAGIC];

/// Bytes of length and checksum.
pub(super) const HEADER_BYTES: usize = 8;

/// Encodes `content` as a record.
pub fn encode(content: &[u8]) -> Vec<u8> {
    let length = u32::try_from(content.len()).expect("items are at most 64 KiB").to_le_bytes();
    let mut record = Vec::with_capacity(HEADER_BYTES + content.len());
    record.extend(length);
    record.extend(checksum(length, content).to_le_bytes());
    record.extend(content);
    record
}

/// A complete record of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Found<'a> {
    /// Offset of the content in the file.
    pub offset: usize,
    /// The content.
    pub content: &'a [u8],
}

/// Returns an error for the file of a newer release, and for one that is no feed file. A file that ends within its first line
/// was never finished, and counts as empty.
pub fn check(file: &[u8]) -> Result<(), FormatError> {
    let format = if file.starts_with(TAIL.name.as_bytes()) { TAIL } else { FORMAT };
    if MAGIC.starts_with(file) { Ok(()) } else { stored::first_line(format, file).map(drop) }
}

/// Returns the complete records of a file, and the number of bytes up to the end of the last one. The bytes behind it belong
/// to an unfinished record, or are damaged.
pub fn scan(file: &[u8]) -> (Vec<Found<'_>>, usize) {
    let mut found = Vec::new();
    if magic_of(file).is_none() {
        return (found, 0);
    }
    let mut at = MAGIC.len();
    while let Some(content) = content_at(file, at) {
        found.push(Found { offset: at + HEADER_BYTES, content });
        at += HEADER_BYTES + content.len();
    }
    (found, at)
}

/// Reads the records of a file one at a time, so that a large feed is never in memory as a whole.
pub(super) struct Reader {
    file: BufReader<File>,
    /// The first line, or `None` if the file ends within it.
    pub(super) magic: Option<&'static [u8; 8]>,
    /// The number of bytes up to the end of the last record that was read.
    pub(super) good: usize,
    size: u64,
    record: Vec<u8>,
}

impl Reader {
    /// Opens a file and [checks](check) its version. Returns `None` if the file is missing.
    pub(super) fn open(path: &Path) -> Result<Option<Self>, StoredError> {
        let Some(file) = durable::found(File::open(path)).map_err(StoredError::io(path))? else { return Ok(None) };
        let size = file.metadata().map_err(StoredError::io(path))?.len();
        let mut file = BufReader::new(file);
        let beginning = file.fill_buf().map_err(StoredError::io(path))?;
        check(beginning).map_err(StoredError::format(path))?;
        let magic = magic_of(beginning);
        let good = magic.map_or(0, |magic| magic.len());
        file.consume(good);
        Ok(Some(Self { file, magic, good, size, record: Vec::new() }))
    }

    /// Returns the next record, or `None` at the end of the complete records.
    pub(super) fn next_record(&mut self) -> io::Result<Option<Found<'_>>> {
        self.record.clear();
        self.file.by_ref().take(HEADER_BYTES as u64).read_to_end(&mut self.record)?;
        let Some(length) = self.record.first_chunk::<4>().copied().filter(|_| self.magic.is_some()) else { return Ok(None) };
        let length = u64::from(u32::from_le_bytes(length)).min(FEED_ITEM_BYTES_MAX as u64);
        self.file.by_ref().take(length).read_to_end(&mut self.record)?;
        let Some(content) = content_at(&self.record, 0) else { return Ok(None) };
        let offset = self.good + HEADER_BYTES;
        self.good = offset + content.len();
        Ok(Some(Found { offset, content }))
    }

    /// The number of bytes behind the last record that was read.
    pub(super) fn tail_bytes(&self) -> u64 {
        self.size.saturating_sub(self.good as u64)
    }
}

fn magic_of(file: &[u8]) -> Option<&'static [u8; 8]> {
    MAGICS.into_iter().find(|magic| file.starts_with(*magic))
}

fn content_at(file: &[u8], at: usize) -> Option<&[u8]> {
    let header = file.get(at..at + HEADER_BYTES)?;
    let length: [u8; 4] = header[..4].try_into().ok()?;
    let expected = u32::from_le_bytes(header[4..].try_into().ok()?);
    let bytes = usize::try_from(u32::from_le_bytes(length)).ok().filter(|bytes| (1..=FEED_ITEM_BYTES_MAX).contains(bytes))?;
    let content = file.get(at + HEADER_BYTES..at + HEADER_BYTES + bytes)?;
    (checksum(length, content) == expected).then_some(content)
}

fn checksum(length: [u8; 4], content: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&length);
    hasher.update(content);
    hasher.finalize()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use proptest::prelude::*;

    fn file(contents: &[Vec<u8>]) -> Vec<u8> {
        let mut file = MAGIC.to_vec();
        for content in contents {
            file.extend(encode(content));
        }
        file
    }

    proptest! {
        #[test]
        fn records_round_trip(contents in prop::collection::vec(prop::collection::vec(any::<u8>(), 1..40), 0..6)) {
            let file = file(&contents);
            let (found, good) = scan(&file);
            prop_assert_eq!(good, file.len());
            prop_assert_eq!(found.iter().map(|f| f.content.to_vec()).collect::<Vec<_>>(), contents);
        }

        #[test]
        fn a_file_cut_anywhere_yields_the_whole_records_before_the_cut(cut: prop::sample::Index) {
            let contents: Vec<Vec<u8>> = vec![vec![1; 5], vec![2; 30], vec![3; 1]];
            let whole = file(&contents);
            let cut = cut.index(whole.len());
            let (found, good) = scan(&whole[..cut]);
            prop_assert!(good <= cut);
            prop_assert_eq!(found.iter().map(|f| f.content.to_vec()).collect::<Vec<_>>(), &contents[..found.len()]);
        }

        #[test]
        fn a_flipped_bit_hides_its_record(at: prop::sample::Index, bit in 0_u8..8) {
            let contents: Vec<Vec<u8>> = vec![vec![1; 5], vec![2; 30]];
            let mut bytes = file(&contents);
            let at = at.index(bytes.len());
            bytes[at] ^= 1 << bit;
            let (found, _) = scan(&bytes);
            prop_assert!(found.len() < 2);
        }

        #[test]
        fn foreign_bytes_never_panic(mut bytes: Vec<u8>) {
            let _ = scan(&bytes);
            bytes.splice(0..0, *MAGIC);
            let _ = scan(&bytes);
        }
    }

    #[test]
    fn the_version_is_read_before_the_records() {
        assert_eq!(*MAGIC, *format!("{}\n", FORMAT.marker()).as_bytes());
        assert!((0..=MAGIC.len()).all(|cut| check(&MAGIC[..cut]).is_ok()));
        assert!(matches!(check(b"QFEED/2\nanything"), Err(FormatError::Newer { found: 2, .. })));
        assert!(matches!(check(b"QFEEX/1\nanything"), Err(FormatError::Foreign { .. })));
    }

    #[test]
    fn the_layout_is_as_the_spec_shows_it() {
        let bytes = file(&[b"abc".to_vec()]);
        assert_eq!(bytes[..12], *b"QFEED/1\n\x03\0\0\0");
        assert_eq!(u32::from_le_bytes(bytes[12..16].try_into().unwrap()), crc32fast::hash(b"\x03\0\0\0abc"));
        assert_eq!(&bytes[16..], b"abc");
    }
}
