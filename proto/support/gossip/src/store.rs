//! The interface between the mesh and the storage of feeds.

use std::future::{Future, ready};
use std::time::Duration;

use quorate_proto::feed::FeedHead;
use quorate_proto::source_comparison::VerifiedComparison;
use quorate_proto::verified::{FeedItem, RejectError};
use quorate_proto::wire::{Beginning, BeginningWanted, Notice, Told};
use quorate_proto::{Digest, NodeId, Timestamp};

/// The age above which a node does not forward a comparison. Otherwise anybody could replay the whole log, because nodes store none.
const COMPARISON_AGE_MAX: Duration = Duration::from_mins(30);

/// The reasons for a refusal that can apply to an item from an honest peer.
const FAULTLESS: [&str; 6] = ["unknown-operator", reason::FORK, reason::FUTURE, reason::STALE, reason::OWN_FEED, reason::UNKNOWN_LOG];

/// The result of storing an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Accepted {
    /// The item is valid, continues its feed, and is durable.
    New,
    /// The store already had the item.
    Duplicate,
    /// The item is valid, but earlier entries of its feed are missing. Nothing changed.
    Gap {
        /// Sequence number of the next expected entry.
        expected: u64,
    },
    /// The item is valid, but its node has signed another entry with the same sequence number. The proof of that is new and
    /// durable. The feed itself did not change.
    Equivocation,
    /// The item is refused. The reason is a `RejectError::name()` or one of [`reason`]. Nothing changed.
    Rejected(&'static str),
    /// The store failed. The item may be stored again later.
    Unavailable,
}

/// What gossip does with an item after the store has checked it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Passing {
    /// Passes it on.
    On,
    /// Drops it without a penalty for the sender.
    Ignored,
    /// Drops it, and adds a penalty for the sender.
    Punished,
}

impl Accepted {
    /// Returns the outcome of a comparison at a peer that only forwards it.
    pub fn of_comparison(verified: &Result<VerifiedComparison, RejectError>, now: Timestamp) -> Self {
        match verified {
            Err(error) => Self::Rejected(error.name()),
            Ok(comparison) if comparison.is_ahead_of(now) => Self::Rejected(reason::FUTURE),
            Ok(comparison) if comparison.signed_at().plus(COMPARISON_AGE_MAX) < now => Self::Rejected(reason::STALE),
            Ok(_) => Self::New,
        }
    }

    /// Returns what gossip does with the item:
    /// - Valid and new items are passed on, even if earlier entries are missing here.
    /// - Items that no honest peer passes on cause a penalty.
    /// - All others are dropped. For example, other peers may have enrolled an operator that is unknown here.
    pub fn passing(self) -> Passing {
        match self {
            Self::New | Self::Gap { .. } | Self::Equivocation => Passing::On,
            Self::Duplicate | Self::Unavailable => Passing::Ignored,
            Self::Rejected(reason) if FAULTLESS.contains(&reason) => Passing::Ignored,
            Self::Rejected(_) => Passing::Punished,
        }
    }
}

/// Reasons for refusing an item, in addition to those of `RejectError::name()`.
pub mod reason {
    /// The entry belongs to a second history of a feed, and the proof of that is already stored.
    pub const FORK: &str = "fork";
    /// The time of signing is in the future.
    pub const FUTURE: &str = "future";
    /// The comparison was signed too long ago to be forwarded.
    pub const STALE: &str = "stale";
    /// The entry belongs to the receiver's own feed, but the receiver does not have it.
    pub const OWN_FEED: &str = "own-feed";
    /// The notice is about a log that is not configured here.
    pub const UNKNOWN_LOG: &str = "unknown-log";
    /// The checkpoint or proof in a notice is not valid.
    pub const BAD_NOTICE: &str = "bad-notice";
}

/// Storage of feeds, and of the files that results name. One task at a time calls [`accept`](Self::accept); all other
/// methods can be called concurrently.
///
/// Methods must not block the thread. File and database access belongs into `spawn_blocking`.
pub trait FeedStore: Send + Sync + 'static {
    /// Returns the head of every stored feed.
    fn heads(&self) -> impl Future<Output = Vec<(NodeId, FeedHead)>> + Send;

    /// Returns consecutive entries of `node`, beginning with `from`. Their encoded length is at most `bytes_max` in total.
    fn entries(&self, node: NodeId, from: u64, bytes_max: usize) -> impl Future<Output = Vec<FeedItem>> + Send;

    /// Returns the file with this digest, if the store has it.
    fn blob(&self, digest: Digest) -> impl Future<Output = Option<Vec<u8>>> + Send;

    /// Verifies the items in the given order, and stores those that continue their feeds. Returns one result per item, in the
    /// same order. Cheap checks come first: size, form, certificate, signature, statement, sequence number.
    fn accept(&self, items: Vec<FeedItem>) -> impl Future<Output = Vec<Accepted>> + Send;

    /// Returns the files that stored results name and that are missing, most urgent first. The mesh requests them in this
    /// order, and ignores all after the first [`WANTED_MAX`]. So the store must mix the files of different nodes.
    fn wanted_blobs(&self) -> impl Future<Output = Vec<Digest>> + Send;

    /// Stores a file if a stored result names it. The caller has checked its digest and size.
    fn put_blob(&self, bytes: Vec<u8>) -> impl Future<Output = ()> + Send;

    /// Verifies comparison attestations, and returns one result for each, in the same order. Only [`Accepted::New`] ones are forwarded.
    ///
    /// By default, none is forwarded and no peer is penalised.
    fn accept_comparisons(&self, items: Vec<FeedItem>) -> impl Future<Output = Vec<Accepted>> + Send {
        ready(vec![Accepted::Unavailable; items.len()])
    }

    /// Returns the notices for all peers: the newest checkpoints of logs, and proofs of equivocation. New ones are gossiped.
    fn notices(&self) -> impl Future<Output = Vec<Told>> + Send {
        ready(Vec::new())
    }

    /// Checks a notice, and stores it if it is new.
    fn accept_notice(&self, _: Notice) -> impl Future<Output = Accepted> + Send {
        ready(Accepted::Rejected(reason::UNKNOWN_LOG))
    }

    /// Returns the questions about the history of logs, most urgent first. Peers are asked for the answers.
    fn wanted_beginnings(&self) -> impl Future<Output = Vec<BeginningWanted>> + Send {
        ready(Vec::new())
    }

    /// Answers a question about the history of a log, if the store has the log's tree.
    fn beginning(&self, _: BeginningWanted) -> impl Future<Output = Option<Beginning>> + Send {
        ready(None)
    }

    /// Processes the answer to a question about the history of a log.
    fn accept_beginning(&self, _: BeginningWanted, _: Beginning) -> impl Future<Output = Accepted> + Send {
        ready(Accepted::Duplicate)
    }

    /// Returns the stored peer book.
    fn peer_book(&self) -> impl Future<Output = Option<Vec<u8>>> + Send {
        ready(None)
    }

    /// Replaces the stored peer book atomically. After a failure the mesh works on, because peers can be found again.
    fn keep_peer_book(&self, _: Vec<u8>) -> impl Future<Output = ()> + Send {
        ready(())
    }
}

/// Number of missing files that the mesh considers at a time.
pub const WANTED_MAX: usize = 1024;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_items_that_no_honest_peer_passes_on_cause_a_penalty() {
        let judged = [
            (Accepted::Rejected("bad-signature"), Passing::Punished),
            (Accepted::Rejected("expired-certificate"), Passing::Punished),
            (Accepted::Rejected("unknown-operator"), Passing::Ignored),
            (Accepted::Rejected(reason::FUTURE), Passing::Ignored),
            (Accepted::Rejected(reason::UNKNOWN_LOG), Passing::Ignored),
            (Accepted::Gap { expected: 3 }, Passing::On),
        ];
        for (outcome, passing) in judged {
            assert_eq!(outcome.passing(), passing, "{outcome:?}");
        }
    }
}
