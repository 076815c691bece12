//! Removes the oldest entries of the own feed, and their evidence. SPEC feed: Pruning.
//!
//! The caller proves that the transparency log has the entries and that the coordinator has their evidence. This module decides which
//! entries are old enough, and removes them in an order that is safe to interrupt.

use std::collections::HashSet;
use std::ops::Range;
use std::time::Duration;

use quorate_proto::{Digest, NodeId, Purl, Timestamp};

use super::file::FeedFile;
use super::{FeedError, Feeds, Inner, State, record};
use crate::stored::disk_bytes;

/// How long an entry stays at least, so that a coordinator that is restored from a backup can get it again.
const AGE_MIN: Duration = Duration::from_hours(3 * 24);

/// A removal rewrites the feed file, so it waits until it frees one part in this many.
const FREED_PART: u64 = 8;

impl Feeds {
    /// The disk space of the own feed and its evidence, in bytes. Blocks while an entry is written.
    pub(crate) fn own_bytes(&self) -> u64 {
        self.0.lock().own_bytes(self.0.own)
    }

    /// Sets the packages of the watch lists. The node remembers its results for listed releases after their entries are removed.
    pub(crate) fn set_listed(&self, packages: impl IntoIterator<Item = Purl>) {
        self.0.lock().index.set_listed(packages);
    }

    /// The own entries that may be removed once they are proved to be in the log. Blocks while an entry is written.
    pub(crate) fn own_removable(&self, now: Timestamp) -> Range<u64> {
        self.0.lock().own_removable(self.0.own, now)
    }

    /// Removes the own entries before `proved` that are [removable](Self::own_removable), if that frees enough space. Blocks.
    pub(crate) fn trim_own(&self, proved: u64, now: Timestamp) -> Result<(), FeedError> {
        let inner = &*self.0;
        let mut state = inner.lock();
        let removable = state.own_removable(inner.own, now);
        let end = proved.min(removable.end);
        let Some(feed) = state.feeds.get(&inner.own).filter(|_| end > removable.start) else { return Ok(()) };
        let count = usize::try_from(feed.head().next() - end).unwrap_or(usize::MAX);
        let before = state.own_bytes(inner.own);
        let left = state.own_evidence.weights(feed)[count - 1];
        if before.saturating_sub(left) < before / FREED_PART {
            return Ok(());
        }
        // The feed file is replaced last. Until then a restart finds all entries, and repeats these steps.
        let State { feeds, index, holds, .. } = &mut *state;
        index.preserve(&feeds[&inner.own], end)?;
        holds.end_before(end)?;
        state.release_evidence(inner, count)?;
        state.feed(inner, inner.own).keep_newest(count, record::OWN_TAIL_MAGIC)?;
        tracing::info!(first = end, bytes = left, "removed the oldest own entries, because the transparency log has them");
        Ok(())
    }
}

impl State {
    /// Counts a file as evidence of the own feed. It stays, even if other nodes name it too.
    pub(super) fn keep_as_own(&mut self, digest: Digest, size: Option<u64>) {
        self.evidence.remove(digest);
        self.own_evidence.insert(digest, disk_bytes(size.unwrap_or(0)));
    }

    fn own_bytes(&self, own: NodeId) -> u64 {
        self.own_evidence.bytes() + self.feeds.get(&own).map_or(0, FeedFile::bytes)
    }

    /// The oldest entries, up to the first that is too young, is a commitment that may still be revealed, or is the last one.
    fn own_removable(&self, own: NodeId, now: Timestamp) -> Range<u64> {
        let Some(feed) = self.feeds.get(&own) else { return 0..0 };
        let is_old = |time: Timestamp| time.plus(AGE_MIN) <= now;
        let old_count = feed.entries().iter().take_while(|entry| is_old(entry.signed_at)).count();
        let open = self.holds.commitments().filter(|(_, promise)| !is_old(promise.reveal_by)).map(|(sequence, _)| sequence);
        let last = feed.head().next().saturating_sub(1);
        feed.first()..open.fold(last.min(feed.first() + old_count as u64), u64::min)
    }

    /// Removes the evidence that none of the newest `count` own entries names. If another node names a file, it counts as that node's.
    fn release_evidence(&mut self, inner: &Inner, count: usize) -> Result<(), FeedError> {
        let newest = self.feeds[&inner.own].entries().iter().rev().take(count);
        let named: HashSet<Digest> = newest.flat_map(|entry| entry.evidence.iter().copied()).collect();
        let named_by_others = self.named_evidence(|node| node != inner.own);
        for digest in self.own_evidence.except(&named) {
            if !named_by_others.contains(&digest) {
                inner.blobs.remove(digest)?;
                self.wanted.remove(digest);
            } else if let Some(size) = inner.blobs.size(digest) {
                self.evidence.insert(digest, size);
            }
            self.own_evidence.remove(digest);
        }
        Ok(())
    }
}
