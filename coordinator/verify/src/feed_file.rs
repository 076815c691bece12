//! Files with signed entries: the feeds of nodes, and the results of `quorate-node audit`. SPEC storage: Journal files.

use quorate_proto::format::{Format, FormatError};
use quorate_proto::verified::FeedItem;
use quorate_proto::wire::{FEED_ITEM_BYTES_MAX, WireError};

/// The name and newest version of the format.
const FEED: Format = Format { name: "QFEED", version: 1 };

/// The first line of a file.
const MAGIC: &[u8] = b"QFEED/1\n";

/// The format of a feed whose oldest entries were removed, and the first line that it has at the feed's own node.
const TAIL: Format = Format { name: "QTAIL", version: 2 };
const OWN_TAIL_MAGIC: &[u8] = b"QTAIL/2\n";

/// The entries of a file. Nothing is verified.
#[derive(Debug)]
pub struct FeedFile {
    /// The entries, in the order of the file.
    pub items: Vec<FeedItem>,
    /// Whether the file ends within a record. A node may be writing it.
    pub is_cut: bool,
}

/// Bytes that are not a valid feed file.
#[derive(Debug, thiserror::Error)]
pub enum FeedFileError {
    /// The version cannot be read by this release.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// The file is of another kind.
    #[error("not a feed file, nor results of `quorate scan --rebuild`")]
    Foreign,
    /// The record with this index exceeds the size limit.
    #[error("record {0} is damaged: it has {1} bytes")]
    TooLarge(usize, usize),
    /// The record with this index cannot be decoded.
    #[error("record {0} is damaged")]
    Record(usize, #[source] WireError),
}

impl FeedFile {
    /// Parses the bytes of a file.
    pub fn parse(bytes: &[u8]) -> Result<Self, FeedFileError> {
        FEED.read_first_line(bytes)?;
        TAIL.read_first_line(bytes)?;
        let mut rest = bytes.strip_prefix(MAGIC).or_else(|| bytes.strip_prefix(OWN_TAIL_MAGIC)).ok_or(FeedFileError::Foreign)?;
        let mut items = Vec::new();
        while let Some((head, behind)) = rest.split_at_checked(8) {
            // A record has a length and a checksum of four bytes each. The checksum protects the node against torn writes;
            // here signatures and digests decide.
            let length = u32::from_le_bytes(head[..4].try_into().expect("four of eight bytes")) as usize;
            if length > FEED_ITEM_BYTES_MAX {
                return Err(FeedFileError::TooLarge(items.len(), length));
            }
            let Some((content, behind)) = behind.split_at_checked(length) else { break };
            items.push(FeedItem::decode(content).map_err(|source| FeedFileError::Record(items.len(), source))?);
            rest = behind;
        }
        Ok(Self { items, is_cut: !rest.is_empty() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_read_only_from_a_marker_of_the_same_format() {
        assert_eq!(FEED.read_first_line(b"QFEED/1\nrest"), Ok(Some(1)));
        assert!(matches!(FEED.read_first_line(b"QFEED/2\n\xff"), Err(FormatError::Newer { found: 2, known: 1, .. })));
        assert_eq!(FEED.read_first_line(b"QFEED/x\n"), Err(FormatError::Foreign { name: "QFEED" }));
        for other in [b"".as_slice(), b"QFEED", b"quorate.example/log\n", b"\xff\n"] {
            assert_eq!(FEED.read_first_line(other), Ok(None));
        }
    }
}
