//! Describes an own entry that a peer has and this node lacks, and what the operator can do.
//!
//! Either this node has lost entries, or it has signed others in their place. Then two histories exist, and votes of the
//! operator stop counting until it revokes the entries that exist twice.

use quorate_proto::entry::EntryStatement;
use quorate_proto::feed::FeedPosition;
use quorate_proto::{Digest, Timestamp};

use super::file::FeedFile;

/// The entry that the peer has.
#[derive(Clone, Copy, Debug)]
pub(super) struct Unknown {
    pub(super) position: FeedPosition,
    pub(super) digest: Digest,
    pub(super) signed_at: Timestamp,
}

impl Unknown {
    /// The reason why the key must not sign again.
    pub(super) fn reason(&self, own: Option<&FeedFile>) -> String {
        let FeedPosition { node, sequence, .. } = self.position;
        let digest = self.digest;
        match own.and_then(|own| self.first_double(own)) {
            None => format!("a peer has entry {sequence} of this feed, which is lost here: {digest}"),
            Some(since) => format!(
                "a peer has another entry {sequence} of this feed: {digest}. Entries from {since} on exist twice, so votes of this \
                 operator do not count. To cure that, run `quorate incident declare revocation --node {node} --since {since} --reason \"restored \
                 from an old backup\" --key operator.key`"
            ),
        }
    }

    /// The first own sequence number that was used twice, if there is one.
    ///
    /// If the entry continues an own one, it is this number. Otherwise the histories part earlier. The second one began after
    /// the first had ended, so all its entries are younger than the peer's.
    fn first_double(&self, own: &FeedFile) -> Option<u64> {
        let sequence = self.position.sequence;
        let before = sequence.checked_sub(1).and_then(|before| own.digest(before));
        let older = || own.first() + own.entries().iter().take_while(|entry| entry.signed_at < self.signed_at).count() as u64;
        let since = if self.position.previous == before { sequence } else { older().min(sequence) };
        (since < own.head().next()).then_some(since)
    }
}

/// The time of signing, by the node's own clock.
pub(super) fn signed_at(entry: &EntryStatement) -> Timestamp {
    match entry {
        EntryStatement::Result(statement) => statement.predicate.finished_at,
        EntryStatement::Commitment(statement) => statement.predicate.signed_at,
        EntryStatement::Check(statement) => statement.predicate.signed_at,
    }
}
