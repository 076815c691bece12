//! The stored feeds: their heads when the store was last read, and later progress.

use std::collections::BTreeMap;

use quorate_proto::feed::FeedHead;
use quorate_proto::wire::heads_digest;
use quorate_proto::{Digest, NodeId};

#[derive(Debug, Default)]
pub(super) struct Held {
    /// The head of each feed when the store was last read.
    heads: BTreeMap<NodeId, FeedHead>,
    /// The next sequence number of each feed, including later progress.
    next: BTreeMap<NodeId, u64>,
}

impl Held {
    pub(super) fn new(heads: Vec<(NodeId, FeedHead)>) -> Self {
        let next = heads.iter().map(|(node, head)| (*node, head.next())).collect();
        Self { heads: heads.into_iter().collect(), next }
    }

    pub(super) fn next(&self, node: &NodeId) -> u64 {
        self.next.get(node).copied().unwrap_or(0)
    }

    /// Sets the next sequence number of a feed.
    pub(super) fn set_next(&mut self, node: NodeId, next: u64) {
        self.next.insert(node, next);
    }

    pub(super) fn feeds(&self) -> impl Iterator<Item = (NodeId, u64)> {
        self.next.iter().map(|(node, next)| (*node, *next))
    }

    pub(super) fn digest(&self) -> Digest {
        heads_digest(self.heads.iter().map(|(node, head)| (*node, *head)))
    }

    /// Returns whether a copy with this head has entries that ours does not have: later ones, or those of another history.
    pub(super) fn lacks(&self, node: &NodeId, head: &FeedHead) -> bool {
        self.heads.get(node).map_or(0, FeedHead::next) < head.next() || self.contradicts(node, head)
    }

    /// Returns whether a copy with this head has the same length as ours but another history.
    pub(super) fn contradicts(&self, node: &NodeId, head: &FeedHead) -> bool {
        self.heads.get(node).is_some_and(|own| own.next() == head.next() && own != head)
    }
}
