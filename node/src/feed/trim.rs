//! Keeps the feeds and evidence of other nodes below a limit, by removing the oldest entries. SPEC feed: Pruning.
//!
//! Proofs of equivocation and the last entry of every feed always stay. The own feed and its evidence have a limit of their own.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use quorate_proto::{Digest, NodeId, OperatorId};

use super::file::{Entry, FeedFile};
use super::{FeedError, Feeds, State, record};
use crate::blob::BlobStore;

/// Evidence files and their sizes.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    sizes: HashMap<Digest, u64>,
    bytes: u64,
    /// What was left after the last trim. It can be above the limit, and is then not trimmed again at once.
    floor: u64,
}

impl Evidence {
    pub(super) fn insert(&mut self, digest: Digest, size: u64) {
        self.remove(digest);
        self.sizes.insert(digest, size);
        self.bytes += size;
    }

    pub(super) fn remove(&mut self, digest: Digest) {
        self.bytes -= self.sizes.remove(&digest).unwrap_or(0);
    }

    pub(super) fn contains(&self, digest: Digest) -> bool {
        self.sizes.contains_key(&digest)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The files that are not in `named`.
    pub(super) fn except(&self, named: &HashSet<Digest>) -> Vec<Digest> {
        self.sizes.keys().filter(|digest| !named.contains(digest)).copied().collect()
    }

    /// The bytes of a feed's newest entry with its evidence, then of the two newest, and so on.
    pub(super) fn weights(&self, feed: &FeedFile) -> Vec<u64> {
        let (mut counted, mut sum) = (HashSet::new(), 0);
        let add = |entry: &Entry| {
            let files = entry.evidence.iter().filter(|digest| counted.insert(**digest));
            sum += entry.bytes() + files.filter_map(|digest| self.sizes.get(digest)).sum::<u64>();
            sum
        };
        feed.entries().iter().rev().map(add).collect()
    }
}

impl Feeds {
    /// If the feeds and evidence of other nodes have more than `bytes_max`, cuts them down to three quarters of that. Blocks.
    pub fn trim(&self, bytes_max: u64) -> Result<(), FeedError> {
        let (inner, mut state) = (&*self.0, self.0.lock());
        if state.bytes_of_others(inner.own) <= bytes_max.max(state.evidence.floor + bytes_max / 8) {
            return Ok(());
        }
        let kept = state.fair_counts(inner.own, &inner.door.enrolled(), bytes_max / 4 * 3);
        let newest = |(node, count): (&NodeId, &usize)| state.feeds[node].entries().iter().rev().take(*count);
        let named: HashSet<Digest> = kept.iter().flat_map(newest).flat_map(|entry| entry.evidence.iter().copied()).collect();
        // Evidence goes first: after a crash it is fetched again, while a file that no entry names would stay for ever.
        for digest in state.evidence.except(&named) {
            inner.blobs.remove(digest)?;
            state.evidence.remove(digest);
        }
        state.wanted.retain(|digest| named.contains(&digest));
        for (node, count) in kept {
            state.feed(inner, node).keep_newest(count, record::TAIL_MAGIC)?;
        }
        state.evidence.floor = state.bytes_of_others(inner.own);
        tracing::info!(bytes = state.evidence.floor, "removed the oldest entries of other nodes; the coordinator has them");
        Ok(())
    }
}

impl State {
    /// Finds the stored evidence at a start. It is no longer wanted.
    pub(super) fn find_evidence(&mut self, own: NodeId, blobs: &BlobStore) {
        for digest in self.named_evidence(|node| node == own) {
            self.keep_as_own(digest, blobs.size(digest));
        }
        for digest in self.named_evidence(|node| node != own) {
            if !self.own_evidence.contains(digest)
                && let Some(size) = blobs.size(digest)
            {
                self.evidence.insert(digest, size);
            }
        }
        self.wanted.retain(|digest| !self.evidence.contains(digest) && !blobs.has(digest));
    }

    /// The evidence that the feeds of the selected nodes name.
    pub(super) fn named_evidence(&self, is_selected: impl Fn(NodeId) -> bool) -> HashSet<Digest> {
        let feeds = self.feeds.values().filter(|feed| is_selected(feed.node()));
        feeds.flat_map(FeedFile::entries).flat_map(|entry| entry.evidence.iter().copied()).collect()
    }

    fn bytes_of_others(&self, own: NodeId) -> u64 {
        self.evidence.bytes + self.feeds.values().filter(|feed| feed.node() != own).map(FeedFile::bytes).sum::<u64>()
    }

    /// How many entries of each other feed fit into a budget. Enrolled operators get equal parts, and so do the nodes of each: one
    /// that floods the mesh pushes out only its own entries.
    fn fair_counts(&self, own: NodeId, enrolled: &BTreeSet<OperatorId>, budget: u64) -> BTreeMap<NodeId, usize> {
        let mut operators: BTreeMap<Option<OperatorId>, Vec<(NodeId, Vec<u64>)>> = BTreeMap::new();
        for feed in self.feeds.values().filter(|feed| feed.node() != own) {
            let operator = feed.operator().filter(|operator| enrolled.contains(operator));
            operators.entry(operator).or_default().push((feed.node(), self.evidence.weights(feed)));
        }
        let sizes = |feeds: &[(NodeId, Vec<u64>)]| feeds.iter().filter_map(|(_, weights)| weights.last().copied()).collect::<Vec<_>>();
        let members = operators.iter().filter(|(operator, _)| operator.is_some());
        let part = fair_part(members.map(|(_, feeds)| sizes(feeds).iter().sum()).collect(), budget);
        let mut counts = BTreeMap::new();
        for (operator, feeds) in &operators {
            let part = fair_part(sizes(feeds), if operator.is_some() { part } else { 0 });
            counts.extend(feeds.iter().map(|(node, weights)| (*node, weights.partition_point(|bytes| *bytes <= part).max(1))));
        }
        counts
    }
}

/// The largest part that everybody may keep of `sizes` within a budget. What small ones leave goes to the others.
fn fair_part(mut sizes: Vec<u64>, mut budget: u64) -> u64 {
    sizes.sort_unstable_by(|a, b| b.cmp(a));
    while let Some(smallest) = sizes.last().copied() {
        let equal = budget / sizes.len() as u64;
        if smallest > equal {
            return equal;
        }
        budget -= smallest;
        sizes.pop();
    }
    u64::MAX
}
