//! The rows of comparison attestations: each node's latest comparison of a file, and the lists that find them.

use std::ops::Range;

use quorate_proto::source_comparison::VerifiedComparison;
use quorate_proto::{ArtifactId, Digest, NodeId, OperatorId, Purl, Timestamp};
use quorate_tally::comparisons::ComparisonAnswer;
use quorate_tally::share::NODES_OF_AN_OPERATOR_MAX;

use super::{ArtifactKey, IndexError, key, unqualified};

/// The prefix of the list of releases that have comparisons.
pub(crate) const RELEASES_PREFIX: &[u8] = b"R/";

/// Length of the shortened hashes in these keys. Nobody can find another text for a given hash of this length.
const HASH_BYTES: usize = 16;

/// Length of a rank: the time of signing (8), the answer (1) and the start of the envelope's digest (8).
const RANK_BYTES: usize = 17;

/// Length of one node's part of a row.
const LATEST_BYTES: usize = 32 + RANK_BYTES + 8 + 8 + 4 + 2;

/// A node's latest comparison of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Latest {
    node: [u8; 32],
    /// Orders a node's comparisons as [`tally_comparisons`](quorate_tally::comparisons::tally_comparisons) does.
    rank: [u8; RANK_BYTES],
    pub(crate) leaf: u64,
    pub(crate) certificate: u64,
    /// Where the envelope ends in its entry bundle, or 0 if that is not known.
    end: u32,
    /// Length of the envelope.
    pub(crate) bytes: u16,
}

/// The latest comparisons of one file by the nodes of one operator.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ComparedRow {
    pub(crate) nodes: Vec<Latest>,
}

fn short_hash(bytes: &[u8]) -> [u8; HASH_BYTES] {
    *Digest::of(bytes).as_bytes().first_chunk().expect("a digest is longer")
}

/// Returns the hash of a package's name, followed by that of the release if `package` has a version. Qualifiers have no effect.
fn release_hashes(package: &Purl) -> Vec<u8> {
    let mut hashes = short_hash(unqualified(&package.without_version()).as_bytes()).to_vec();
    if package.version().is_some() {
        hashes.extend(short_hash(unqualified(package).as_bytes()));
    }
    hashes
}

/// The key of a logged comparison, by its envelope. The value is its leaf.
pub(crate) fn logged(envelope: Digest) -> Vec<u8> {
    key(b'C', &[envelope.as_bytes()])
}

/// The key of a release in the list of releases. Without a version, it is the prefix of all releases of the package.
pub(crate) fn release(package: &Purl) -> Vec<u8> {
    [RELEASES_PREFIX, &release_hashes(package)].concat()
}

/// The prefix of all [`ComparedRow`]s of a release.
pub(crate) fn files_prefix(release: &Purl) -> Vec<u8> {
    key(b'c', &[&release_hashes(release)])
}

/// The key of a [`ComparedRow`].
pub(crate) fn file(artifact: &ArtifactId, operator: OperatorId) -> Vec<u8> {
    let file = short_hash(&ArtifactKey::of(artifact).bytes());
    [files_prefix(&artifact.slot.package).as_slice(), operator.as_bytes(), &file].concat()
}

/// Returns the part of a [`ComparedRow`]'s key that the rows of one operator share.
pub(crate) fn operator_part(key: &[u8]) -> &[u8] {
    &key[..key.len().saturating_sub(HASH_BYTES)]
}

/// The key of the latest time at which a node has signed a comparison.
pub(crate) fn last_signed(node: NodeId) -> Vec<u8> {
    key(b'L', &[node.as_bytes()])
}

impl Latest {
    pub(crate) fn of(comparison: &VerifiedComparison, leaf: u64, certificate: u64, bytes: usize, end: u32) -> Self {
        let mut rank = [0; RANK_BYTES];
        rank[..8].copy_from_slice(&comparison.signed_at().unix_seconds().max(0).to_be_bytes());
        rank[8] = match ComparisonAnswer::of(comparison.findings()) {
            ComparisonAnswer::Checked => 0,
            ComparisonAnswer::Unchecked => 1,
            _ => 2,
        };
        rank[9..].copy_from_slice(&comparison.digest().as_bytes()[..8]);
        Self { node: *comparison.node().as_bytes(), rank, leaf, certificate, end, bytes: u16::try_from(bytes).unwrap_or(u16::MAX) }
    }

    pub(crate) fn signed_at(&self) -> Timestamp {
        Timestamp::from_unix_seconds(i64::from_be_bytes(*self.rank.first_chunk().expect("a rank begins with the time")))
    }

    /// Returns the place of the envelope in its entry bundle, if that is known.
    pub(crate) fn range(&self) -> Option<Range<u32>> {
        self.end.checked_sub(self.bytes.into()).map(|start| start..self.end)
    }

    fn read(bytes: &[u8]) -> Option<Self> {
        let (node, rest) = bytes.split_first_chunk()?;
        let (rank, rest) = rest.split_first_chunk()?;
        let (leaf, rest) = rest.split_first_chunk()?;
        let (certificate, rest) = rest.split_first_chunk()?;
        let (end, rest) = rest.split_first_chunk()?;
        Some(Self {
            node: *node,
            rank: *rank,
            leaf: u64::from_be_bytes(*leaf),
            certificate: u64::from_be_bytes(*certificate),
            end: u32::from_be_bytes(*end),
            bytes: u16::from_be_bytes(rest.try_into().ok()?),
        })
    }
}

impl ComparedRow {
    /// Adds a comparison, unless its node has a later one, or the row has no room for another node.
    pub(crate) fn insert(&mut self, new: Latest) {
        if let Some(held) = self.nodes.iter_mut().find(|held| held.node == new.node) {
            if new.rank > held.rank {
                *held = new;
            }
        } else if self.nodes.len() < NODES_OF_AN_OPERATOR_MAX {
            self.nodes.push(new);
        }
    }

    pub(crate) fn write(&self) -> Vec<u8> {
        let mut value = Vec::with_capacity(self.nodes.len() * LATEST_BYTES);
        for latest in &self.nodes {
            value.extend(latest.node);
            value.extend(latest.rank);
            value.extend(latest.leaf.to_be_bytes());
            value.extend(latest.certificate.to_be_bytes());
            value.extend(latest.end.to_be_bytes());
            value.extend(latest.bytes.to_be_bytes());
        }
        value
    }

    pub(crate) fn read(value: &[u8]) -> Result<Self, IndexError> {
        let nodes = value.chunks(LATEST_BYTES).map(Latest::read).collect::<Option<_>>();
        nodes.map(|nodes| Self { nodes }).ok_or(IndexError::Row("comparisons"))
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn latest(node: u8, rank: u8, leaf: u64) -> Latest {
        Latest { node: [node; 32], rank: [rank; RANK_BYTES], leaf, certificate: 1, end: 9_000, bytes: 2_000 }
    }

    #[test]
    fn a_row_keeps_the_latest_comparison_of_the_first_eight_nodes() {
        let mut row = ComparedRow::default();
        for node in 0..20 {
            row.insert(latest(node, 5, node.into()));
        }
        row.insert(latest(0, 4, 100));
        row.insert(latest(1, 6, 101));
        assert_eq!(row.nodes.iter().map(|latest| latest.leaf).collect::<Vec<_>>(), [0, 101, 2, 3, 4, 5, 6, 7]);
        let value = row.write();
        assert_eq!(ComparedRow::read(&value).unwrap(), row);
        assert!(ComparedRow::read(&value[1..]).is_err());
    }
}
