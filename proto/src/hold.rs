//! Decides when a node may commit to a result, and when it reveals the result.
//!
//! A node commits only while it has seen no result of the task. It reveals its own result as soon as one of these holds:
//!
//! - Enough other operators have committed, and the others had a moment to see the same commitments.
//! - Somebody's result is published. Holding back protects nothing any more.
//! - The promised time is over.
//!
//! In scope: the order in which one node sees commitments and results. Out of scope: files, feeds and clocks. The caller passes
//! the time, and stores the [`Sighting`] of every result that it holds back.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::commitment::{Nonce, Promise, Reveals, SEEN_LISTED_MAX};
use crate::entry::VerifiedEntry;
use crate::{Digest, OperatorId, TaskId, Timestamp};

/// Most open tasks that are stored for the commitments of one operator. Further commitments are ignored, so that no operator
/// can fill the memory of others.
const OPEN_OF_AN_OPERATOR_MAX: usize = 4_096;

/// Most tasks with a result that are remembered. The oldest are forgotten.
const TOLD_MAX: usize = 1 << 19;

/// The rules by which a node holds results back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Terms {
    /// Commitments of this many other operators are enough.
    pub enough: u32,
    /// How long the node waits for them.
    pub hold: Duration,
    /// How long it still waits after it has seen enough, so that others see as many before the first result.
    pub settle: Duration,
}

/// The commitments to one task that a node saw before any result of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sighting {
    /// The envelope digest of each other operator's first commitment.
    pub seen: BTreeMap<OperatorId, Digest>,
    /// The envelope digest of the first result that the node saw. Nothing is added to `seen` afterwards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<Digest>,
}

/// Whether a node reveals a committed result now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Not yet. Ask again at `until`, or when a new entry arrives.
    Wait {
        /// When the waiting time ends.
        until: Timestamp,
    },
    /// Now. The result names the commitments of this sighting.
    Reveal(Sighting),
}

/// The sightings of all tasks of one node.
#[derive(Clone, Debug)]
pub struct Sightings {
    own: OperatorId,
    /// Tasks without a published result, and tasks whose own result is held back.
    open: BTreeMap<TaskId, Open>,
    /// How many open tasks each operator has committed to.
    counts: BTreeMap<OperatorId, usize>,
    /// Tasks with a published result.
    told: BTreeSet<TaskId>,
    /// The same, the oldest first.
    told_in_order: VecDeque<TaskId>,
}

#[derive(Clone, Debug, Default)]
struct Open {
    sighting: Sighting,
    /// When the node saw the last commitment.
    last_at: Option<Timestamp>,
    /// Whether the node holds back its own result.
    held: bool,
}

impl Terms {
    /// The promise of a node that commits at `now`.
    pub fn promise(&self, now: Timestamp) -> Promise {
        Promise::new(self.enough, self.hold, now)
    }
}

impl Sighting {
    /// Builds the part of a result that opens the commitment at `sequence`.
    pub fn reveals(&self, sequence: u64, nonce: Nonce) -> Reveals {
        let seen: BTreeSet<_> = self.seen.values().copied().collect();
        Reveals { sequence, nonce, seen: seen.into_iter().take(SEEN_LISTED_MAX).collect(), after: self.after }
    }
}

impl Sightings {
    /// Creates the empty state of a node of the operator `own`. Commitments of all nodes of `own` are ignored.
    pub fn new(own: OperatorId) -> Self {
        Self { own, open: BTreeMap::new(), counts: BTreeMap::new(), told: BTreeSet::new(), told_in_order: VecDeque::new() }
    }

    /// Records an entry. Call it for every entry, the node's own included, in the order in which the node accepts them.
    pub fn saw(&mut self, entry: &VerifiedEntry, now: Timestamp) {
        match entry {
            VerifiedEntry::Result(result) => {
                TaskId::ended_by(&result.artifact().slot).for_each(|task| self.saw_result(task, result.digest()));
            }
            VerifiedEntry::Commitment(entry) => self.saw_commitment(entry.task(), entry.operator(), entry.digest(), now),
            VerifiedEntry::Check(_) => {}
        }
    }

    /// Records a commitment. Only an operator's first commitment to a task counts.
    pub fn saw_commitment(&mut self, task: TaskId, by: OperatorId, commitment: Digest, now: Timestamp) {
        let count = self.counts.entry(by).or_default();
        if by == self.own || self.told.contains(&task) || *count >= OPEN_OF_AN_OPERATOR_MAX {
            return;
        }
        let open = self.open.entry(task).or_default();
        if open.sighting.seen.len() < SEEN_LISTED_MAX
            && let Entry::Vacant(place) = open.sighting.seen.entry(by)
        {
            place.insert(commitment);
            *count += 1;
            open.last_at = Some(now);
        }
    }

    /// Records a result. Later commitments to its task are ignored, because they may be copies.
    pub fn saw_result(&mut self, task: TaskId, result: Digest) {
        // The sighting of a held result is still needed: the node publishes it with its own result.
        match self.open.get_mut(&task).filter(|open| open.held) {
            Some(open) => open.sighting.after = open.sighting.after.or(Some(result)),
            None => self.forget(&task),
        }
        if self.told.insert(task) {
            self.told_in_order.push_back(task);
        }
        if self.told.len() > TOLD_MAX
            && let Some(oldest) = self.told_in_order.pop_front()
        {
            self.told.remove(&oldest);
        }
    }

    /// Whether a commitment to the task still proves anything: no result of it was seen.
    pub fn may_commit(&self, task: &TaskId) -> bool {
        !self.told.contains(task)
    }

    /// Begins to hold back the node's own result, and keeps the sighting until [`Self::release`]. Returns `false` if a result of
    /// the task was already seen: then a commitment proves nothing.
    pub fn hold(&mut self, task: TaskId) -> bool {
        let may = self.may_commit(&task);
        if may {
            self.open.entry(task).or_default().held = true;
        }
        may
    }

    /// Restores the sighting of a result that the node held back before a restart. Call it before the stored entries are
    /// [recorded](Self::saw) again, and record results first: the feeds do not say in which order entries arrived.
    pub fn restore(&mut self, task: TaskId, sighting: Sighting) {
        for operator in sighting.seen.keys() {
            *self.counts.entry(*operator).or_default() += 1;
        }
        self.open.insert(task, Open { sighting, last_at: None, held: true });
    }

    /// Ends holding back: the node has revealed its result, or gives it up.
    pub fn release(&mut self, task: &TaskId) {
        if self.told.contains(task) {
            self.forget(task);
        } else if let Some(open) = self.open.get_mut(task) {
            open.held = false;
        }
    }

    /// The sighting of a task whose result is held back.
    pub fn sighting(&self, task: &TaskId) -> Option<&Sighting> {
        self.open.get(task).filter(|open| open.held).map(|open| &open.sighting)
    }

    /// Decides whether the node reveals its result of `task` at `now`. `promise` is that of its commitment.
    pub fn decide(&self, task: &TaskId, promise: &Promise, settle: Duration, now: Timestamp) -> Decision {
        let open = self.open.get(task).cloned().unwrap_or_default();
        let until = if open.sighting.seen.len() >= promise.enough as usize {
            // After a restart `last_at` is unknown. Then the node does not wait any longer.
            let settled = open.last_at.map_or(now, |at| at.plus(settle));
            settled.min(promise.hold_until)
        } else {
            promise.hold_until
        };
        if open.sighting.after.is_some() || now >= until { Decision::Reveal(open.sighting) } else { Decision::Wait { until } }
    }

    fn forget(&mut self, task: &TaskId) {
        for operator in self.open.remove(task).into_iter().flat_map(|open| open.sighting.seen.into_keys()) {
            if let Some(count) = self.counts.get_mut(&operator) {
                *count = count.saturating_sub(1);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::{ArtifactSlot, SecretKey};

    const TERMS: Terms = Terms { enough: 2, hold: Duration::from_mins(10), settle: Duration::from_secs(2) };

    fn operator(seed: u8) -> OperatorId {
        SecretKey::from_seed(&[seed; 32]).operator_id()
    }

    fn task(name: &str) -> TaskId {
        let package = format!("pkg:pypi/{name}@1").parse().unwrap();
        TaskId::of(&ArtifactSlot { package, file: "file".parse().unwrap() })
    }

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_unix_seconds(1_000_000 + seconds)
    }

    fn sightings() -> Sightings {
        Sightings::new(operator(0))
    }

    fn digests(seen: &[u8]) -> BTreeMap<OperatorId, Digest> {
        seen.iter().map(|seed| (operator(*seed), Digest::of(&[*seed]))).collect()
    }

    fn sees(sightings: &mut Sightings, seed: u8, now: i64) {
        sightings.saw_commitment(task("a"), operator(seed), Digest::of(&[seed]), at(now));
    }

    fn decide(sightings: &Sightings, now: i64) -> Decision {
        sightings.decide(&task("a"), &TERMS.promise(at(0)), TERMS.settle, at(now))
    }

    #[test]
    fn a_result_is_held_back_until_enough_others_have_committed_and_had_a_moment() {
        let mut sightings = sightings();
        sees(&mut sightings, 1, 0);
        assert!(sightings.hold(task("a")), "commitments from before the own one count");
        assert_eq!(decide(&sightings, 0), Decision::Wait { until: at(600) });
        sees(&mut sightings, 1, 1);
        sees(&mut sightings, 0, 1);
        assert_eq!(
            decide(&sightings, 1),
            Decision::Wait { until: at(600) },
            "an operator counts once, and the own operator does not count"
        );
        sees(&mut sightings, 2, 5);
        assert_eq!(decide(&sightings, 5), Decision::Wait { until: at(7) });
        let all = Sighting { seen: digests(&[1, 2]), after: None };
        assert_eq!(decide(&sightings, 7), Decision::Reveal(all));
    }

    #[test]
    fn the_promised_time_ends_the_wait_even_without_commitments() {
        let mut sightings = sightings();
        assert!(sightings.hold(task("a")));
        assert_eq!(decide(&sightings, 599), Decision::Wait { until: at(600) });
        assert_eq!(decide(&sightings, 600), Decision::Reveal(Sighting::default()));
    }

    #[test]
    fn a_result_ends_the_wait_and_no_commitment_after_it_is_named() {
        let mut sightings = sightings();
        assert!(sightings.hold(task("a")));
        sees(&mut sightings, 1, 1);
        sightings.saw_result(task("a"), Digest::of(b"result"));
        sightings.saw_result(task("a"), Digest::of(b"later"));
        sees(&mut sightings, 2, 2);
        let sighting = Sighting { seen: digests(&[1]), after: Some(Digest::of(b"result")) };
        assert_eq!(decide(&sightings, 2), Decision::Reveal(sighting));
        assert!(!sightings.hold(task("a")) && !sightings.may_commit(&task("a")), "a commitment after a result proves nothing");
        assert!(sightings.may_commit(&task("b")));
    }

    #[test]
    fn only_commitments_from_before_a_restart_are_named_after_it() {
        let mut sightings = sightings();
        sightings.restore(task("a"), Sighting { seen: digests(&[1]), after: None });
        sightings.saw_result(task("a"), Digest::of(b"result"));
        sees(&mut sightings, 2, 9);
        let sighting = Sighting { seen: digests(&[1]), after: Some(Digest::of(b"result")) };
        assert_eq!(decide(&sightings, 9), Decision::Reveal(sighting), "the second commitment may have come after the result");
    }

    #[test]
    fn an_operator_with_very_many_commitments_does_not_displace_others() {
        let mut sightings = sightings();
        for n in 0..2 * OPEN_OF_AN_OPERATOR_MAX {
            sightings.saw_commitment(task(&n.to_string()), operator(1), Digest::of(b"c"), at(0));
        }
        assert_eq!(sightings.open.len(), OPEN_OF_AN_OPERATOR_MAX);
        sees(&mut sightings, 1, 0);
        sees(&mut sightings, 2, 0);
        assert!(sightings.hold(task("a")));
        assert_eq!(sightings.sighting(&task("a")).unwrap().seen, digests(&[2]));
        sightings.saw_result(task("0"), Digest::of(b"result"));
        sees(&mut sightings, 1, 0);
        assert_eq!(sightings.sighting(&task("a")).unwrap().seen, digests(&[1, 2]), "a published result makes room for another commitment");
    }

    #[test]
    fn a_released_task_is_forgotten_except_that_it_has_a_result() {
        let mut sightings = sightings();
        assert!(sightings.hold(task("a")));
        sees(&mut sightings, 1, 1);
        sightings.saw_result(task("a"), Digest::of(b"own"));
        sightings.release(&task("a"));
        assert!(sightings.open.is_empty() && sightings.counts[&operator(1)] == 0);
        assert!(!sightings.may_commit(&task("a")));
    }
}
