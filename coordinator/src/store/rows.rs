//! The keys and values of index rows: one function for each key, and one type for each value with its reader and writer.
//!
//! Keys begin with a letter and a slash. Texts of any length are hashed, so that keys and values stay short. A changed key or value
//! is a new version of the index. Hashes are SHA-256, and numbers are big-endian.

// Keys leave out qualifiers and subpath, because a mirror's copy of a bad release is as bad.
pub(crate) use quorate_lockfile::release::unqualified;
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, ModuleSum, NodeId, OperatorId, Purl, Timestamp};
use quorate_tally::history::{self, Past};
use quorate_tally::share::Kind;
use quorate_tally::{ENGINE, Mark, State};

use super::index::IndexError;
pub(crate) use feed::{EquivocationRow, FEED_CHUNK, FeedRow, NodeRow};
pub(crate) use share::{Entering, ShareRow};
pub use verdict::{VerdictRow, flag_bit, flag_named, needs_attention, state_named};
use verdict::{state_byte, state_of};

pub(super) mod comparison;
mod feed;
pub(super) mod report;
mod share;
mod verdict;

/// A slot in the index: a hash of package and file name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SlotKey([u8; 32]);

/// An artifact in the index: its digest and its slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ArtifactKey {
    /// The digest of the published file.
    pub digest: Digest,
    /// Where it is published.
    pub slot: SlotKey,
}

/// The purpose for which a result names a file of evidence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Provenance,
    Report,
    Environment,
}

impl SlotKey {
    /// The 32 raw bytes.
    pub(crate) fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    /// The key of a slot.
    pub fn of(slot: &ArtifactSlot) -> Self {
        Self(*Digest::of(format!("{}\n{}", slot.package, slot.file).as_bytes()).as_bytes())
    }

    /// The keys of all slots whose results count in `slot`: its own, and that of its [former](ArtifactSlot::former) name.
    pub(crate) fn counted_in(slot: &ArtifactSlot) -> Vec<Self> {
        let former = slot.former();
        [Some(slot), former.as_ref()].into_iter().flatten().map(Self::of).collect()
    }
}

impl ArtifactKey {
    /// The key of an artifact.
    pub fn of(artifact: &ArtifactId) -> Self {
        Self { digest: artifact.digest, slot: SlotKey::of(&artifact.slot) }
    }

    fn bytes(&self) -> Vec<u8> {
        [self.digest.as_bytes().as_slice(), &self.slot.0].concat()
    }

    fn read(bytes: &[u8]) -> Result<Self, IndexError> {
        let (digest, slot) = bytes.split_first_chunk::<32>().ok_or(IndexError::Row("artifact key"))?;
        let slot = slot.try_into().map_err(|_| IndexError::Row("artifact key"))?;
        Ok(Self { digest: Digest::from_bytes(*digest), slot: SlotKey(slot) })
    }
}

fn key(kind: u8, parts: &[&[u8]]) -> Vec<u8> {
    let mut key = vec![kind, b'/'];
    for part in parts {
        key.extend_from_slice(part);
    }
    key
}

// Log and tally.
pub(crate) const TALLIED_KEY: &[u8] = b"m/tallied";
/// The size of the log, and the number of bytes that its last entry bundle has at that size.
pub(crate) const BUNDLE_KEY: &[u8] = b"m/bundle";
pub(crate) const NODE_PREFIX: &[u8] = b"h/";
pub(crate) const EQUIVOCATION_PREFIX: &[u8] = b"e/";
pub(crate) const LISTING_PREFIX: &[u8] = b"l/";
pub(crate) const ATTENTION_PREFIX: &[u8] = b"!/";
pub(crate) const GRACE_PREFIX: &[u8] = b"G/";
pub(crate) const WANTED_PREFIX: &[u8] = b"w/";

/// The leaf that the tally has reached, with policy and version of the rules. Under others, all verdicts are counted again.
pub(crate) fn tallied_value(leaf: u64, policy: Digest) -> Vec<u8> {
    [leaf.to_be_bytes().as_slice(), history::rules(policy, ENGINE).as_bytes()].concat()
}

pub(crate) fn read_tallied(value: &[u8], policy: Digest) -> Option<(u64, bool)> {
    let (leaf, under) = value.split_first_chunk::<8>()?;
    Some((u64::from_be_bytes(*leaf), under == history::rules(policy, ENGINE).as_bytes()))
}

pub(crate) fn policy(digest: Digest) -> Vec<u8> {
    key(b'y', &[digest.as_bytes()])
}

pub(crate) fn node(node: NodeId) -> Vec<u8> {
    key(b'h', &[node.as_bytes()])
}

pub(crate) fn equivocation(node: NodeId) -> Vec<u8> {
    key(b'e', &[node.as_bytes()])
}

pub(crate) fn operator_prefix(operator: OperatorId) -> Vec<u8> {
    key(b'o', &[operator.as_bytes()])
}

pub(crate) fn operator_node(operator: OperatorId, node: NodeId) -> Vec<u8> {
    key(b'o', &[operator.as_bytes(), node.as_bytes()])
}

/// Posting list of the slots in which an operator has results.
pub(crate) fn operator_slots_prefix(operator: OperatorId) -> Vec<u8> {
    key(b'u', &[operator.as_bytes()])
}

/// Reads a value of that posting list.
pub(crate) fn slots_in(value: &[u8]) -> Result<impl Iterator<Item = SlotKey>, IndexError> {
    let (slots, rest) = value.as_chunks::<32>();
    if rest.is_empty() { Ok(slots.iter().map(|bytes| SlotKey(*bytes))) } else { Err(IndexError::Row("operator's slots")) }
}

pub(crate) fn feed_chunk(node: NodeId, sequence: u64) -> Vec<u8> {
    key(b'f', &[node.as_bytes(), &(sequence / FEED_CHUNK).to_be_bytes()])
}

pub(crate) fn feed_prefix(node: NodeId) -> Vec<u8> {
    key(b'f', &[node.as_bytes()])
}

// Artifacts.
pub(crate) fn artifact_prefix(digest: Digest) -> Vec<u8> {
    key(b'a', &[digest.as_bytes()])
}

pub(crate) const ARTIFACT_PREFIX: &[u8] = b"a/";

/// The artifact at the end of its row's key.
pub(crate) fn artifact_at_end(key: &[u8]) -> Result<ArtifactKey, IndexError> {
    ArtifactKey::read(key.get(ARTIFACT_PREFIX.len()..).ok_or(IndexError::Row("artifact"))?)
}

pub(crate) fn artifact(artifact: &ArtifactKey) -> Vec<u8> {
    key(b'a', &[&artifact.bytes()])
}

/// The shares of all operators in a slot, for entries of a kind.
pub(crate) fn shares_prefix(slot: SlotKey, kind: Kind) -> Vec<u8> {
    key(shares_letter(kind), &[&slot.0])
}

/// An operator's share in a slot.
pub(crate) fn share(slot: SlotKey, kind: Kind, operator: OperatorId) -> Vec<u8> {
    key(shares_letter(kind), &[&slot.0, operator.as_bytes()])
}

/// Results and commitments stand in one row, because they come from the same nodes.
fn shares_letter(kind: Kind) -> u8 {
    match kind {
        Kind::Result | Kind::Commitment => b's',
        Kind::Check => b'd',
    }
}

pub(crate) const OPEN_PREFIX: &[u8] = b"k/";

/// A commitment that no result has revealed.
pub(crate) fn open_commitment(node: NodeId, sequence: u64) -> Vec<u8> {
    key(b'k', &[node.as_bytes(), &sequence.to_be_bytes()])
}

/// Its slot, and the time until which it must be revealed.
pub(crate) fn open_value(slot: SlotKey, until: Timestamp) -> Vec<u8> {
    [slot.0.as_slice(), &until.unix_seconds().to_be_bytes()].concat()
}

pub(crate) fn read_open(value: &[u8]) -> Result<(SlotKey, Timestamp), IndexError> {
    let (slot, seconds) = value.split_first_chunk::<32>().ok_or(IndexError::Row("open commitment"))?;
    let seconds = seconds.try_into().map(i64::from_be_bytes).map_err(|_| IndexError::Row("open commitment"))?;
    Ok((SlotKey(*slot), Timestamp::from_unix_seconds(seconds)))
}

/// All marks of an operator.
pub(crate) fn marks_prefix(operator: OperatorId) -> Vec<u8> {
    key(b'b', &[operator.as_bytes()])
}

/// All marks of an operator in a slot.
pub(crate) fn slot_marks_prefix(operator: OperatorId, slot: SlotKey) -> Vec<u8> {
    key(b'b', &[operator.as_bytes(), &slot.0])
}

/// A mark. The value holds it as JSON.
pub(crate) fn mark(mark: &Mark, slot: SlotKey) -> Vec<u8> {
    let shown_by: Vec<u8> = mark.shown_by.iter().flat_map(|digest| *digest.as_bytes()).collect();
    let which = Digest::of(&[mark.kind.name().as_bytes(), mark.node.as_bytes(), &shown_by].concat());
    key(b'b', &[mark.operator.as_bytes(), &slot.0, which.as_bytes()])
}

pub(crate) const DRILL_PREFIX: &[u8] = b"q/";

/// A step of a drill, by its leaf.
pub(crate) fn drill(leaf: u64) -> Vec<u8> {
    key(b'q', &[&leaf.to_be_bytes()])
}

pub(crate) const DECLARATION_PREFIX: &[u8] = b"j/";

/// A declaration, by its envelope. The value is the leaf.
pub(crate) fn declaration(envelope: Digest) -> Vec<u8> {
    key(b'j', &[envelope.as_bytes()])
}

/// The first verdict that proved a vote of the operator to be its own.
pub(crate) fn owner(operator: OperatorId) -> Vec<u8> {
    key(b'g', &[operator.as_bytes()])
}

/// The leaf at the end of a key.
pub(crate) fn leaf_at_end(key: &[u8]) -> Result<u64, IndexError> {
    key.last_chunk::<8>().map(|bytes| u64::from_be_bytes(*bytes)).ok_or(IndexError::Row("leaf"))
}

/// The artifacts for which a result has this sum.
pub(crate) fn sum_prefix(sum: ModuleSum) -> Vec<u8> {
    key(b'S', &[sum.0.as_bytes()])
}

pub(crate) fn sum(sum: ModuleSum, artifact: &ArtifactKey) -> Vec<u8> {
    [sum_prefix(sum), artifact.bytes()].concat()
}

/// The artifact at the end of a sum's row.
pub(crate) fn artifact_of_sum(key: &[u8]) -> Result<ArtifactKey, IndexError> {
    ArtifactKey::read(key.get(2 + 32..).ok_or(IndexError::Row("sum"))?)
}

/// The artifacts of a package from all registries: in its version, or in all versions if it has none. Go modules whose paths differ
/// in case share it.
pub(crate) fn package_prefix(package: &Purl) -> Vec<u8> {
    let name = Digest::of(unqualified(&package.without_version().folded()).as_bytes());
    let version = package.version().map(version_key);
    key(b'p', &[name.as_bytes(), version.as_ref().map_or(&[], |version| version)])
}

/// Spares a search the other versions of a package. Two versions with one key do no harm.
fn version_key(version: &str) -> [u8; 8] {
    *Digest::of(version.as_bytes()).as_bytes().first_chunk().expect("a digest is longer")
}

pub(crate) fn package(package: &Purl, artifact: &ArtifactKey) -> Vec<u8> {
    [&package_prefix(&package.without_version())[..], &version_key(package.version().unwrap_or_default()), &artifact.bytes()].concat()
}

/// The artifact at the end of a package's row.
pub(crate) fn artifact_of_package(key: &[u8]) -> Result<ArtifactKey, IndexError> {
    ArtifactKey::read(key.get(2 + 32 + 8..).ok_or(IndexError::Row("package"))?)
}

pub(crate) fn verdict(artifact: &ArtifactKey) -> Vec<u8> {
    key(b'v', &[&artifact.bytes()])
}

/// A row of a list that is newest first: its keys count down.
pub(crate) fn listing(prefix: &[u8], leaf: u64) -> Vec<u8> {
    [prefix, &(u64::MAX - leaf).to_be_bytes()].concat()
}

pub(crate) fn listed_leaf(key: &[u8]) -> Result<u64, IndexError> {
    let number = key.last_chunk::<8>().ok_or(IndexError::Row("listing"))?;
    Ok(u64::MAX - u64::from_be_bytes(*number))
}

/// The value in a list of verdicts: the artifact, and what lists are filtered by.
pub(crate) fn listing_value(artifact: &ArtifactKey, row: &VerdictRow) -> Vec<u8> {
    [artifact.bytes(), vec![state_byte(row.state), row.flags]].concat()
}

pub(crate) fn read_listing(value: &[u8]) -> Result<(ArtifactKey, State, u8), IndexError> {
    let (artifact, &[state, flags]) = value.split_last_chunk::<2>().ok_or(IndexError::Row("listing"))?;
    Ok((ArtifactKey::read(artifact)?, state_of(state)?, flags))
}

/// The list of the verdicts in force on all files of a package.
pub(crate) fn history_prefix(release: &Purl) -> Vec<u8> {
    key(b'r', &[history::package(release).as_bytes()])
}

/// The part of a verdict that the history of its package needs.
pub(crate) fn past_value(past: &Past) -> Vec<u8> {
    [past.rules.as_bytes().as_slice(), past.release.as_bytes(), &[state_byte(past.state)]].concat()
}

pub(crate) fn read_past(value: &[u8]) -> Result<Past, IndexError> {
    let malformed = IndexError::Row("history");
    let (digests, [state]) = value.as_chunks::<32>() else { return Err(malformed) };
    let [rules, release] = digests else { return Err(malformed) };
    Ok(Past { rules: Digest::from_bytes(*rules), release: Digest::from_bytes(*release), state: state_of(*state)? })
}

// Evidence and incidents.
pub(crate) fn naming_prefix(blob: Digest) -> Vec<u8> {
    key(b'n', &[blob.as_bytes()])
}

pub(crate) fn naming(blob: Digest, leaf: u64) -> Vec<u8> {
    key(b'n', &[blob.as_bytes(), &leaf.to_be_bytes()])
}

/// The one naming of a report or an environment. Its number is larger than that of any leaf.
pub(crate) fn role_naming(blob: Digest, role: Role) -> Vec<u8> {
    naming(blob, u64::from(role.byte()) << 56)
}

/// The purpose of a naming, whether the file is indexed for it, and the node that names a provenance.
pub(crate) fn naming_value(role: Role, node: Option<NodeId>, indexed: bool) -> Vec<u8> {
    let mut value = vec![role.byte(), u8::from(indexed)];
    value.extend(node.iter().flat_map(NodeId::as_bytes));
    value
}

pub(crate) fn wanted(blob: Digest) -> Vec<u8> {
    key(b'w', &[blob.as_bytes()])
}

/// Leaves whose files stand in one row.
const FILES_CHUNK: u64 = 64;

/// The published files that the results among 64 leaves are about.
pub(crate) fn files_chunk(leaf: u64) -> Vec<u8> {
    key(b'F', &[&(leaf / FILES_CHUNK).to_be_bytes()])
}

/// A file in that row: the place of the result's leaf, and the file's digest.
pub(crate) fn file_entry(leaf: u64, file: Digest) -> [u8; 33] {
    let mut entry = [0; 33];
    entry[0] = place_in_chunk(leaf);
    entry[1..].copy_from_slice(file.as_bytes());
    entry
}

/// Reads the file that a result is about.
pub(crate) fn file_in(chunk: &[u8], leaf: u64) -> Option<Digest> {
    let entry = chunk.as_chunks::<33>().0.iter().find(|entry| entry[0] == place_in_chunk(leaf))?;
    entry.last_chunk::<32>().map(|digest| Digest::from_bytes(*digest))
}

fn place_in_chunk(leaf: u64) -> u8 {
    (leaf % FILES_CHUNK).to_le_bytes()[0]
}

/// A name that terms have, such as `tool:setuptools`. Not hashed, so that similar names can be looked for.
pub(crate) fn name(term: &str) -> Vec<u8> {
    key(b'N', &[term.as_bytes()])
}

/// The name at the end of its key.
pub(crate) fn name_at_end(key: &[u8]) -> Result<&str, IndexError> {
    key.get(2..).and_then(|name| std::str::from_utf8(name).ok()).ok_or(IndexError::Row("name"))
}

/// All versions of a name.
pub(crate) fn versions_prefix(name: &str) -> Vec<u8> {
    key(b'V', &[Digest::of(name.as_bytes()).as_bytes()])
}

/// A version of a name.
pub(crate) fn version(name: &str, version: &str) -> Vec<u8> {
    [versions_prefix(name), version.as_bytes().to_vec()].concat()
}

/// The version at the end of its key.
pub(crate) fn version_at_end(key: &[u8]) -> Result<&str, IndexError> {
    key.get(2 + 32..).and_then(|version| std::str::from_utf8(version).ok()).ok_or(IndexError::Row("version"))
}

/// Posting list of the results with a term, such as `tool:setuptools@75`.
pub(crate) fn term_prefix(term: &str) -> Vec<u8> {
    key(b'i', &[Digest::of(term.as_bytes()).as_bytes()])
}

/// The files of evidence that have a term.
pub(crate) fn in_files_prefix(term: &str) -> Vec<u8> {
    key(b'x', &[Digest::of(term.as_bytes()).as_bytes()])
}

/// An environment's inventory or a report of differences that has the term.
pub(crate) fn in_file(term: &str, file: Digest) -> Vec<u8> {
    key(b'x', &[Digest::of(term.as_bytes()).as_bytes(), file.as_bytes()])
}

/// Posting list of the results that were finished in one hour.
pub(crate) fn hour_prefix(hour: u32) -> Vec<u8> {
    key(b't', &[&hour.to_be_bytes()])
}

/// Posting list of the results about files that were published in one hour.
pub(crate) fn publication_prefix(hour: u32) -> Vec<u8> {
    key(b'P', &[&hour.to_be_bytes()])
}

/// A 32-byte hash at the end of a key.
pub(crate) fn digest_at_end(key: &[u8]) -> Result<Digest, IndexError> {
    key.last_chunk::<32>().map(|bytes| Digest::from_bytes(*bytes)).ok_or(IndexError::Row("digest"))
}

/// A node at the end of a key.
pub(crate) fn node_at_end(key: &[u8]) -> Result<NodeId, IndexError> {
    let bytes = key.last_chunk::<32>().ok_or(IndexError::Row("node"))?;
    NodeId::from_bytes(*bytes).map_err(|_| IndexError::Row("node"))
}

/// Reads consecutive numbers of 8 bytes.
pub(crate) fn numbers(value: &[u8]) -> Vec<u64> {
    value.as_chunks::<8>().0.iter().map(|bytes| u64::from_be_bytes(*bytes)).collect()
}

fn array<const N: usize>(value: &[u8], what: &'static str) -> Result<[u64; N], IndexError> {
    numbers(value).try_into().map_err(|_| IndexError::Row(what))
}

impl Role {
    pub(crate) fn byte(self) -> u8 {
        match self {
            Self::Provenance => b'p',
            Self::Report => b'r',
            Self::Environment => b'e',
        }
    }

    pub(crate) fn read(value: &[u8]) -> Result<Self, IndexError> {
        match value.first() {
            Some(b'p') => Ok(Self::Provenance),
            Some(b'r') => Ok(Self::Report),
            Some(b'e') => Ok(Self::Environment),
            _ => Err(IndexError::Row("naming")),
        }
    }
}
