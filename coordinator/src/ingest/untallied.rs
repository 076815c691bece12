//! The queue between the writer and the tally: slots whose verdicts may be out of date.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use quorate_proto::Timestamp;

use crate::store::rows::SlotKey;

/// Pause between the time for which a slot is scheduled and its tally. Times are compared in whole seconds.
const COME_DUE_AFTER: Duration = Duration::from_secs(1);

/// Slots that wait for a tally. It cannot grow beyond the number of slots in the log.
#[derive(Debug, Default)]
pub struct Untallied {
    state: Mutex<Waiting>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct Waiting {
    /// Each slot with the log entry of its first result that no verdict covers.
    slots: BTreeMap<SlotKey, u64>,
    /// Slots to tally again at a time, when a promise in them may be broken or a vouch or grace time has ended.
    later: BTreeSet<(Timestamp, SlotKey)>,
    /// First log entry of a batch that is being published. Its slots are not in the queue yet.
    held_from: Option<u64>,
    stopped: bool,
}

impl Untallied {
    /// Adds slots, each with the log entry of its first new result.
    pub(crate) fn mark(&self, slots: impl IntoIterator<Item = (SlotKey, u64)>) {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).add(slots);
        self.changed.notify_one();
    }

    /// Announces that log entries from `from` on are about to be published. Until [`Self::release`] no round claims to cover them.
    /// Otherwise a stop in between would lose their verdicts.
    pub fn hold(&self, from: u64) {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).held_from = Some(from);
    }

    /// Adds the slots of the published entries, and ends [`Self::hold`].
    pub fn release(&self, slots: BTreeMap<SlotKey, u64>) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.add(slots);
        state.held_from = None;
        self.changed.notify_one();
    }

    /// Schedules a slot for a tally after a time. Its verdict may change then although no result arrives.
    pub fn later(&self, slot: SlotKey, at: Timestamp) {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).later.insert((at, slot));
        self.changed.notify_one();
    }

    /// Ends [`Self::wait`], and with it the tally.
    pub fn stop(&self) {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).stopped = true;
        self.changed.notify_all();
    }

    /// Returns the number of waiting slots.
    pub fn len(&self) -> usize {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).slots.len()
    }

    /// Whether no slot waits.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Blocks until there are slots. Returns false when the queue is stopped.
    pub(crate) fn wait(&self) -> bool {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        loop {
            let next = state.come_due(Timestamp::from(SystemTime::now()));
            if !state.slots.is_empty() || state.stopped {
                return !state.stopped;
            }
            state = match next {
                Some(wait) => self.changed.wait_timeout(state, wait).unwrap_or_else(PoisonError::into_inner).0,
                None => self.changed.wait(state).unwrap_or_else(PoisonError::into_inner),
            };
        }
    }

    /// Removes and returns at most `most` slots, those with the oldest results first.
    pub(crate) fn take(&self, most: usize) -> Vec<(SlotKey, u64)> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let mut order: Vec<_> = state.slots.iter().map(|(slot, leaf)| (*slot, *leaf)).collect();
        // Otherwise a slot could wait for ever while new results keep coming in others.
        order.sort_unstable_by_key(|(slot, leaf)| (*leaf, *slot));
        order.truncate(most);
        for (slot, _) in &order {
            state.slots.remove(slot);
        }
        order
    }

    /// Returns the log entry before which verdicts cover every result, once a round at log size `size` is logged.
    pub(crate) fn reflected(&self, size: u64) -> u64 {
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.slots.values().copied().chain(state.held_from).min().map_or(size, |first| first.min(size))
    }
}

impl Waiting {
    /// Moves scheduled slots into the queue when their time is over. Returns how long the next one still has to wait.
    fn come_due(&mut self, now: Timestamp) -> Option<Duration> {
        while let Some((at, slot)) = self.later.first().copied() {
            if at >= now {
                let seconds = at.unix_seconds().saturating_sub(now.unix_seconds()).max(0).unsigned_abs();
                return Some(Duration::from_secs(seconds) + COME_DUE_AFTER);
            }
            self.later.pop_first();
            // There is no new result to cover, so this slot must not limit `reflected`.
            self.slots.entry(slot).or_insert(u64::MAX);
        }
        None
    }

    fn add(&mut self, slots: impl IntoIterator<Item = (SlotKey, u64)>) {
        for (slot, leaf) in slots {
            self.slots.entry(slot).and_modify(|first| *first = leaf.min(*first)).or_insert(leaf);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_proto::ArtifactSlot;

    fn slot(name: &str) -> SlotKey {
        let package = format!("pkg:pypi/{name}@1").parse().expect("a package URL");
        SlotKey::of(&ArtifactSlot { package, file: "file".parse().expect("a file name") })
    }

    #[test]
    fn a_kill_between_publication_and_marking_loses_no_verdict() {
        let untallied = Untallied::default();
        assert_eq!(untallied.reflected(10), 10);
        // A batch from entry 10 on is being published. The tally sees size 12, but not yet the slot.
        untallied.hold(10);
        assert!(untallied.take(9).is_empty());
        assert_eq!(untallied.reflected(12), 10);
        // A round that could not be logged puts its slots back. This does not end the hold.
        untallied.mark(BTreeMap::from([(slot("a"), 11)]));
        assert_eq!(untallied.reflected(12), 10);
        untallied.release(BTreeMap::from([(slot("b"), 10)]));
        assert_eq!(untallied.reflected(12), 10);
        assert_eq!(untallied.take(9).len(), 2);
        assert_eq!(untallied.reflected(12), 12);
    }

    #[test]
    fn a_new_result_counts_even_if_its_slot_waits_for_another_reason() {
        let (untallied, now) = (Untallied::default(), Timestamp::from(SystemTime::now()));
        untallied.later(slot("a"), now);
        untallied.state.lock().expect("no other thread").come_due(now.plus(Duration::from_mins(1)));
        untallied.mark(BTreeMap::from([(slot("a"), 7)]));
        assert_eq!(untallied.reflected(12), 7);
    }
}
