//! The node's scheduler and a simpler queue behind one interface. The simpler one shows that the week's promises can fail.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::Timestamp;
use quorate_schedule::{BuildNeed, Builders, Job, Load, Role, Scheduler};

use super::Id;

/// A comparison in the node's journal: the job, its turn and the outcome.
pub(super) type Signed = (Id, Timestamp, BuildNeed);

pub(super) trait Rules {
    /// Whether a search lists the refs before it compares a release again.
    const LISTS_REFS: bool;

    fn start(role: Role, secret: [u8; 32], journal: impl Iterator<Item = Signed>) -> Self;
    fn add(&mut self, job: Job<Id>, now: Timestamp);
    fn call(&mut self, id: Id, now: Timestamp);
    fn remove(&mut self, id: Id);
    fn compared(&mut self, id: Id, need: BuildNeed, now: Timestamp);
    fn next_comparison(&mut self, now: Timestamp) -> Option<Id>;
    fn next_build(&mut self) -> Option<Id>;
    fn surplus(&self) -> Option<Id>;
    fn load(&self, now: Timestamp) -> Load;
    fn job_count(&self) -> usize;
}

impl Rules for Scheduler<Id> {
    const LISTS_REFS: bool = true;

    fn start(role: Role, secret: [u8; 32], journal: impl Iterator<Item = Signed>) -> Self {
        Self::new(role, secret, journal)
    }

    fn call(&mut self, id: Id, now: Timestamp) {
        self.call(id, now);
    }

    fn add(&mut self, job: Job<Id>, now: Timestamp) {
        self.add(job, now);
    }

    fn remove(&mut self, id: Id) {
        self.remove(id);
    }

    fn compared(&mut self, id: Id, need: BuildNeed, now: Timestamp) {
        self.compared(id, need, now);
    }

    fn next_comparison(&mut self, now: Timestamp) -> Option<Id> {
        self.next_comparison(now)
    }

    fn next_build(&mut self) -> Option<Id> {
        self.next_build(Builders { free: 1, can_compare: true })
    }

    fn surplus(&self) -> Option<Id> {
        self.surplus().map(|(id, _)| id)
    }

    fn load(&self, now: Timestamp) -> Load {
        self.load(now)
    }

    fn job_count(&self) -> usize {
        self.job_count()
    }
}

/// All waiting jobs share one limit. The newest is compared first, and the oldest of the most needed is built first.
#[derive(Default)]
pub(super) struct SingleLimit {
    compared: BTreeMap<Id, (Timestamp, BuildNeed)>,
    waiting: BTreeSet<(BuildNeed, Id)>,
    comparisons: BTreeSet<Id>,
    builds: BTreeSet<(std::cmp::Reverse<BuildNeed>, Id)>,
}

impl SingleLimit {
    const JOBS_MAX: usize = 20_000;

    fn need(&self, id: Id) -> BuildNeed {
        self.compared.get(&id).map_or(BuildNeed::Unknown, |(_, need)| *need)
    }

    fn hand_out(&mut self, id: Id) -> Id {
        let need = self.need(id);
        self.waiting.remove(&(need, id));
        self.comparisons.remove(&id);
        self.builds.remove(&(std::cmp::Reverse(need), id));
        id
    }
}

impl Rules for SingleLimit {
    const LISTS_REFS: bool = false;

    fn call(&mut self, _id: Id, _now: Timestamp) {}

    fn start(_role: Role, _secret: [u8; 32], journal: impl Iterator<Item = Signed>) -> Self {
        Self { compared: journal.map(|(id, turn, need)| (id, (turn, need))).collect(), ..Self::default() }
    }

    fn add(&mut self, job: Job<Id>, _now: Timestamp) {
        let need = self.need(job.id);
        self.waiting.insert((need, job.id));
        if self.compared.get(&job.id).is_some_and(|(turn, _)| *turn == job.turn) {
            self.builds.insert((std::cmp::Reverse(need), job.id));
        } else if job.is_ready {
            self.comparisons.insert(job.id);
            self.compared.insert(job.id, (job.turn, need));
        }
    }

    fn remove(&mut self, id: Id) {
        self.hand_out(id);
        self.compared.remove(&id);
    }

    fn compared(&mut self, id: Id, need: BuildNeed, _now: Timestamp) {
        self.compared.entry(id).and_modify(|(_, latest)| *latest = need);
    }

    fn next_comparison(&mut self, _now: Timestamp) -> Option<Id> {
        self.comparisons.last().copied().map(|id| self.hand_out(id))
    }

    fn next_build(&mut self) -> Option<Id> {
        let &(need, id) = self.builds.first()?;
        (need.0 == BuildNeed::Flagged || self.comparisons.is_empty()).then(|| self.hand_out(id))
    }

    fn surplus(&self) -> Option<Id> {
        self.waiting.first().filter(|_| self.waiting.len() > Self::JOBS_MAX).map(|(_, id)| *id)
    }

    fn load(&self, _now: Timestamp) -> Load {
        Load::default()
    }

    fn job_count(&self) -> usize {
        self.waiting.len()
    }
}
