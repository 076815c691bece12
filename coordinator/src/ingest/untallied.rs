//! The queue between the writer and the tally: slots whose verdicts may be out of date.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use quorate_proto::Timestamp;

use crate::store::rows::SlotKey;

/// Pause between the time for which a slot is scheduled and its tally. Times are compared in whole seconds.
const COME_DUE_AFTER: Duration = Duration::from_secs(1);

/// The longest wait between two looks at the system clock, which may have been set in between.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// How many of the latest tallies are remembered, to repeat them if the clock turns out to have been ahead.
const RECENT_MAX: usize = 65_536;

/// How far the clock must be set back for that.
const SET_BACK_MIN: Duration = Duration::from_secs(30);

/// How long slots may wait without any round being logged.
const STALLED_AFTER: Duration = Duration::from_mins(5);

/// The number of earlier verdicts that a recount puts into the queue at a time.
const RECOUNT_PAGE: usize = 256;

/// The entry of a slot that has no new result, but whose time has come.
const DUE: u64 = 1 << 62;

/// The entry of a recounted slot is this plus the leaf of its verdict, so it comes after all others.
const RECOUNTED: u64 = 1 << 63;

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
    /// The same slots in the order of those entries.
    order: BTreeSet<(u64, SlotKey)>,
    /// The leaf from which verdicts remain to be counted under a changed policy.
    recount_from: Option<u64>,
    /// How many recounts have begun.
    recounts: u64,
    /// Slots to tally again at a time, when a promise in them may be broken or a vouch or grace time has ended.
    later: BTreeSet<(Timestamp, SlotKey)>,
    /// First log entry of a batch that is being published. Its slots are not in the queue yet.
    held_from: Option<u64>,
    /// The slots that were taken last, in that order, each with the time that the clock showed.
    recent: VecDeque<(Timestamp, SlotKey)>,
    /// When the first round began that has not been logged since.
    unlogged_since: Option<Instant>,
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

    /// Has every verdict counted again, whenever no new result waits.
    pub(crate) fn begin_recount(&self) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.recount_from = Some(0);
        state.recounts += 1;
        self.changed.notify_one();
    }

    /// Adds the next page of a recount if the queue is short. `read` gets a leaf and a count, and runs without the lock.
    pub(crate) fn continue_recount<E>(&self, read: impl FnOnce(u64, usize) -> Result<Vec<(SlotKey, u64)>, E>) -> Result<(), E> {
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(from) = state.recount_from.filter(|_| state.slots.len() < RECOUNT_PAGE) else { return Ok(()) };
        let recounts = state.recounts;
        drop(state);
        let page = read(from, RECOUNT_PAGE)?;
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if state.recounts == recounts {
            state.recount_from = page.get(RECOUNT_PAGE - 1).map(|(_, leaf)| leaf + 1);
            state.add(page.into_iter().map(|(slot, leaf)| (slot, RECOUNTED + leaf)));
        }
        Ok(())
    }

    pub(crate) fn is_recounting(&self) -> bool {
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.recount_from.is_some() || state.order.last().is_some_and(|(leaf, _)| *leaf >= DUE)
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
            let next = state.come_due(Timestamp::from(SystemTime::now())).map_or(LOOK_EVERY, |next| next.min(LOOK_EVERY));
            if !state.slots.is_empty() || state.recount_from.is_some() || state.stopped {
                return !state.stopped;
            }
            state = self.changed.wait_timeout(state, next).unwrap_or_else(PoisonError::into_inner).0;
        }
    }

    /// Removes and returns at most `most` slots, those with the oldest results first.
    ///
    /// In a long queue, as after a revocation, every second slot is one of the newest, so that an alert does not wait for all others.
    pub(crate) fn take(&self, most: usize) -> Vec<(SlotKey, u64)> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        // Starting with the newest ones alone would let a slot wait for ever while new results keep coming in others.
        let mut order = Vec::new();
        let is_long = state.order.len() > most;
        while order.len() < most {
            let newest = state.order.iter().rev().take_while(|_| is_long && order.len() % 2 == 1).find(|(leaf, _)| *leaf < RECOUNTED);
            let Some(&(leaf, slot)) = newest.or(state.order.first()) else { break };
            state.order.remove(&(leaf, slot));
            order.push((slot, leaf));
        }
        let now = Timestamp::from(SystemTime::now());
        for (slot, _) in &order {
            state.slots.remove(slot);
            state.recent.push_back((now, *slot));
        }
        let surplus = state.recent.len().saturating_sub(RECENT_MAX);
        state.recent.drain(..surplus);
        state.unlogged_since.get_or_insert_with(Instant::now);
        order
    }

    /// Records that the round of the slots that were taken last is logged.
    pub(crate) fn note_logged(&self) {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).unlogged_since = None;
    }

    /// Whether the tally hangs, has ended in a round, or keeps failing.
    pub(crate) fn is_stalled(&self, now: Instant) -> bool {
        let since = self.state.lock().unwrap_or_else(PoisonError::into_inner).unlogged_since;
        since.is_some_and(|since| now.saturating_duration_since(since) > STALLED_AFTER)
    }

    /// Returns the log entry before which verdicts cover every result, once a round at log size `size` is logged.
    pub(crate) fn reflected(&self, size: u64) -> u64 {
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.order.first().map(|(leaf, _)| *leaf).into_iter().chain(state.held_from).min().map_or(size, |first| first.min(size))
    }
}

impl Waiting {
    /// Moves scheduled slots into the queue when their time is over. Returns how long the next one still has to wait.
    fn come_due(&mut self, now: Timestamp) -> Option<Duration> {
        // A tally under a clock that was ahead has taken vouches and grace times as ended.
        while let Some((_, slot)) = self.recent.back().copied().filter(|(at, _)| *at > now.plus(SET_BACK_MIN)) {
            self.recent.pop_back();
            self.add([(slot, DUE)]);
        }
        while let Some((at, slot)) = self.later.first().copied() {
            if at >= now {
                let seconds = at.unix_seconds().saturating_sub(now.unix_seconds()).max(0).unsigned_abs();
                return Some(Duration::from_secs(seconds) + COME_DUE_AFTER);
            }
            self.later.pop_first();
            // There is no new result to cover, so this slot must not limit `reflected`.
            self.add([(slot, DUE)]);
        }
        None
    }

    fn add(&mut self, slots: impl IntoIterator<Item = (SlotKey, u64)>) {
        for (slot, leaf) in slots {
            let first = self.slots.entry(slot).or_insert(leaf);
            self.order.remove(&(*first, slot));
            *first = leaf.min(*first);
            self.order.insert((*first, slot));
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
    fn a_slot_that_was_tallied_while_the_clock_was_ahead_is_tallied_again_once() {
        let untallied = Untallied::default();
        untallied.mark(BTreeMap::from([(slot("a"), 7)]));
        untallied.take(9);
        let now = Timestamp::from(SystemTime::now()).unix_seconds();
        let mut state = untallied.state.lock().expect("no other thread");
        for (set_back_seconds, slots) in [(0, 0), (7200, 1), (7200, 0)] {
            state.come_due(Timestamp::from_unix_seconds(now - set_back_seconds));
            assert_eq!(std::mem::take(&mut state.slots).len(), slots);
        }
    }

    #[test]
    fn a_new_result_waits_neither_for_a_recount_nor_for_a_long_queue() {
        let untallied = Untallied::default();
        let old = |from: u64, count| Ok::<_, ()>((from..300).take(count).map(|leaf| (slot(&format!("old{leaf}")), leaf)).collect());
        untallied.begin_recount();
        assert!(untallied.continue_recount(old).is_ok());
        untallied.mark([(slot("new"), 400)]);
        assert_eq!((untallied.take(1), untallied.reflected(401)), (vec![(slot("new"), 400)], 401));
        assert_eq!((untallied.take(999).len(), untallied.is_recounting()), (RECOUNT_PAGE, true));
        assert!(untallied.continue_recount(old).is_ok());
        assert_eq!((untallied.take(999).len(), untallied.is_recounting()), (300 - RECOUNT_PAGE, false));

        untallied.mark(old(0, 300).into_iter().flatten().chain([(slot("new"), 400)]));
        assert_eq!(untallied.take(2), [(slot("old0"), 0), (slot("new"), 400)]);
    }

    #[test]
    fn the_tally_has_stalled_if_no_round_is_logged_for_five_minutes() {
        let untallied = Untallied::default();
        let later = Instant::now() + Duration::from_mins(6);
        untallied.mark(BTreeMap::from([(slot("a"), 7)]));
        untallied.take(9);
        assert_eq!([Instant::now(), later].map(|now| untallied.is_stalled(now)), [false, true]);
        untallied.note_logged();
        assert!(!untallied.is_stalled(later));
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
