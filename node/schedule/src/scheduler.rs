//! Keeps all jobs sorted by the rules of `entry`, and hands them out.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_proto::Timestamp;

use crate::entry::{Entry, Position, Priority, Urgency, Worth, rank, released_at};
use crate::job::{BuildNeed, Job, Lane, List, Pause, Role};
use crate::pauses::{self, NEW, between};
use crate::turns::Turns;

/// The most comparisons that run in the background. A machine has four places.
const BACKGROUND_MAX: usize = 3;

/// How long a job of class 1 or 2 waits for the build of an unlisted release. Most builds end sooner, and stopping one wastes its work.
const PATIENCE: Duration = Duration::from_mins(5);

/// The order of a node's work. It stores nothing: after a restart, the queue [announces](Self::add) its jobs again.
#[derive(Debug)]
pub struct Scheduler<Id> {
    entries: BTreeMap<Id, Entry<Id>>,
    comparisons: BTreeSet<(Urgency, Id)>,
    builds: BTreeMap<Priority, Turns<(Position, Id)>>,
    lists: [BTreeSet<(Worth, Id)>; List::ALL.len()],
    /// The requested and listed packages that wait for their first comparison, the oldest first.
    listed_uncompared: BTreeSet<(Timestamp, Id)>,
    /// The jobs of class 1 and 2 that wait for a builder, the oldest first.
    pressing: BTreeSet<(Timestamp, Id)>,
    /// The comparisons that are running.
    running: BTreeMap<Id, Urgency>,
    /// The failed comparisons of listed packages, by the end of their pause.
    repeats: BTreeSet<(Timestamp, Id)>,
    /// The comparisons from before the restart whose jobs have not been announced.
    recalled: BTreeMap<Id, (Timestamp, BuildNeed)>,
    /// The jobs that were called before they were announced.
    called_early: BTreeSet<Id>,
    role: Role,
    secret: [u8; 32],
}

/// The builders that ask for a job.
#[derive(Clone, Copy, Debug)]
pub struct Builders {
    /// How many of them are free.
    pub free: usize,
    /// Whether comparisons are being made. Otherwise no build waits for one.
    pub can_compare: bool,
}

/// How far a node is behind its change feeds and watch lists.
#[derive(Clone, Copy, Debug, Default)]
pub struct Load {
    lengths: [usize; List::ALL.len()],
    /// How many jobs of any lane wait for their first comparison.
    pub uncompared: usize,
    /// The longest time that a job has waited for its first comparison.
    pub delay: Duration,
    /// The longest time that a job of class 1 or 2 has waited for a builder.
    pub build_delay: Duration,
}

impl Load {
    /// Counts the jobs in a list.
    pub const fn length(&self, list: List) -> usize {
        self.lengths[list as usize]
    }

    /// Returns whether the node's operator should know.
    pub fn is_behind(&self) -> bool {
        self.delay.max(self.build_delay) > NEW || self.uncompared >= List::Uncompared.limit() / 2
    }
}

impl<Id: Copy + Ord + AsRef<[u8]>> Scheduler<Id> {
    /// `secret` orders the node's sample. It must be random, so that no uploader can choose a version that sorts late.
    ///
    /// `signed` has the job, the turn and the outcome of each comparison from before the start, the oldest first.
    pub fn new(role: Role, secret: [u8; 32], signed: impl IntoIterator<Item = (Id, Timestamp, BuildNeed)>) -> Self {
        Self {
            entries: BTreeMap::new(),
            comparisons: BTreeSet::new(),
            builds: BTreeMap::new(),
            lists: Default::default(),
            listed_uncompared: BTreeSet::new(),
            pressing: BTreeSet::new(),
            running: BTreeMap::new(),
            repeats: BTreeSet::new(),
            recalled: signed.into_iter().map(|(id, turn, need)| (id, (turn, need))).collect(),
            called_early: BTreeSet::new(),
            role,
            secret,
        }
    }

    /// Takes in a job that is new, has changed, or has come back.
    pub fn add(&mut self, job: Job<Id>, now: Timestamp) {
        self.running.remove(&job.id);
        let known = self.take(job.id).unwrap_or_else(|| Entry {
            job,
            role: self.role,
            is_called: self.called_early.remove(&job.id),
            compared: self.recalled.remove(&job.id),
            urgency: None,
            rank: rank(&self.secret, job.id.as_ref()),
            interrupted_at: None,
            is_out: false,
        });
        let entry = Entry { job, is_out: false, ..known };
        self.put(Entry { urgency: entry.urgency_at(now).filter(|_| entry.need().is_none()), ..entry });
    }

    /// Moves a job up because somebody has reported a mismatch: a listed one into class 2, and an unlisted one into class 4.
    pub fn call(&mut self, id: Id, now: Timestamp) {
        if !self.entries.contains_key(&id) {
            self.called_early.insert(id);
        }
        self.update(id, |entry| {
            entry.is_called = true;
            entry.urgency = entry.urgency_at(now).filter(|_| entry.need().is_none());
        });
    }

    /// Forgets a job that is done or was given up.
    pub fn remove(&mut self, id: Id) {
        self.running.remove(&id);
        self.called_early.remove(&id);
        self.take(id);
    }

    /// Undoes the handing out of a job.
    pub fn put_back(&mut self, id: Id) {
        self.running.remove(&id);
        self.update(id, |entry| entry.is_out = false);
    }

    /// Hands out the next job to compare.
    pub fn next_comparison(&mut self, now: Timestamp) -> Option<Id> {
        // No pause is that long, so the clock has been set back.
        let is_due = |(until, _): &(Timestamp, Id)| *until <= now || between(now, *until) > pauses::urgent(NEW);
        for (_, id) in self.repeats.extract_if(.., is_due).collect::<Vec<_>>() {
            self.update(id, |entry| entry.urgency = entry.urgency.or_else(|| entry.urgency_at(now)));
        }
        let &(urgency, id) = self.comparisons.first()?;
        if urgency.is_background() && self.running.values().filter(|other| other.is_background()).count() >= BACKGROUND_MAX {
            return None;
        }
        self.running.insert(id, urgency);
        Some(self.hand_out(id))
    }

    /// Records the outcome of a comparison. The job stays out until the queue announces it again.
    ///
    /// If the comparison of a job from a change feed has failed, the caller must pause that job.
    pub fn compared(&mut self, id: Id, need: BuildNeed, now: Timestamp) {
        self.running.remove(&id);
        let Some(entry) = self.take(id) else { return };
        if need == BuildNeed::Unknown && entry.job.lane != Lane::Feed {
            let pause = pauses::after_failed_comparison(between(released_at(&entry.job), now));
            self.repeats.extend(pause.map(|pause| (now.plus(pause), id)));
        }
        self.put(Entry { compared: Some((entry.job.turn, need)), urgency: None, ..entry });
    }

    /// Hands out the next job to build. Returns `None` also if the builders should wait for a comparison.
    pub fn next_build(&mut self, builders: Builders) -> Option<Id> {
        let (priority, (_, (_, id))) = self.builds.iter().find_map(|(priority, turns)| Some((*priority, turns.peek()?)))?;
        if builders.can_compare && self.entries[&id].awaits_comparison() {
            self.update(id, |entry| entry.urgency = Some(Urgency::Awaited));
            return None;
        }
        // Comparisons and builds share the processor, and a listed package must not lose its builder while it is compared.
        let has_comparison = self.comparisons.first().is_some_and(|(urgency, _)| !urgency.is_background());
        let awaited = self.running.values().filter(|urgency| **urgency == Urgency::Awaited).count();
        if priority >= Priority::Sample && builders.can_compare && (has_comparison || awaited >= builders.free) {
            return None;
        }
        self.builds.get_mut(&priority)?.take();
        Some(self.hand_out(id))
    }

    /// Hands out a job for a build in place of its comparison. This is for a node whose only builders cannot compare.
    pub fn next_build_without_comparison(&mut self) -> Option<Id> {
        let &(_, id) = self.comparisons.first()?;
        Some(self.hand_out(id))
    }

    /// Returns whether a running build should stop, because a more urgent one has no builder. Only unlisted releases give way.
    pub fn should_give_way(&self, id: Id, now: Timestamp) -> bool {
        let Some(entry) = self.entries.get(&id) else { return false };
        let Some(priority) = entry.priority().filter(|priority| *priority >= Priority::UnlistedFlagged) else { return false };
        let waits = |priority| self.builds.get(&priority).is_some_and(|turns| turns.peek().is_some());
        let is_ordinary = priority > Priority::UnlistedFlagged && entry.job.pause != Some(Pause::Source);
        waits(Priority::Flagged) || self.build_delay(now) >= PATIENCE || (is_ordinary && waits(Priority::UnlistedFlagged))
    }

    /// Records that a build was stopped for a more urgent one. The job stays out until the queue announces it again.
    pub fn gave_way(&mut self, id: Id, now: Timestamp) {
        self.update(id, |entry| entry.interrupted_at = Some(now));
    }

    /// Returns the next job to give up, with the list that is too long.
    pub fn surplus(&self) -> Option<(Id, List)> {
        let list = List::ALL.into_iter().find(|list| self.lists[*list as usize].len() > list.limit())?;
        self.lists[list as usize].first().map(|(_, id)| (*id, list))
    }

    /// Measures the backlog.
    pub fn load(&self, now: Timestamp) -> Load {
        let none = BTreeSet::new();
        // A volunteer leaves most releases uncompared on purpose.
        let of_feeds = if self.role == Role::Voter { &self.lists[List::Uncompared as usize] } else { &none };
        let oldest = [of_feeds.first().map(|((_, since), _)| *since), self.listed_uncompared.first().map(|(since, _)| *since)];
        Load {
            lengths: self.lists.each_ref().map(BTreeSet::len),
            uncompared: of_feeds.len() + self.listed_uncompared.len(),
            delay: between(oldest.into_iter().flatten().min().unwrap_or(now), now),
            build_delay: self.build_delay(now),
        }
    }

    fn build_delay(&self, now: Timestamp) -> Duration {
        self.pressing.first().map_or(Duration::ZERO, |(since, _)| between(*since, now))
    }

    /// Counts the jobs in memory.
    pub fn job_count(&self) -> usize {
        self.entries.len()
    }

    fn hand_out(&mut self, id: Id) -> Id {
        self.update(id, |entry| entry.is_out = true);
        id
    }

    fn update(&mut self, id: Id, change: impl FnOnce(&mut Entry<Id>)) {
        if let Some(mut entry) = self.take(id) {
            change(&mut entry);
            self.put(entry);
        }
    }

    fn put(&mut self, entry: Entry<Id>) {
        let id = entry.job.id;
        self.comparisons.extend(entry.place_among_comparisons().map(|urgency| (urgency, id)));
        if let Some((priority, kind, position)) = entry.place_among_builds() {
            self.builds.entry(priority).or_default().insert(kind, (position, id));
        }
        if let Some((list, worth)) = entry.place_in_list() {
            self.lists[list as usize].insert((worth, id));
        }
        self.listed_uncompared.extend(entry.listed_and_uncompared_since().map(|since| (since, id)));
        self.pressing.extend(entry.pressing_since().map(|since| (since, id)));
        self.entries.insert(id, entry);
    }

    fn take(&mut self, id: Id) -> Option<Entry<Id>> {
        let entry = self.entries.remove(&id)?;
        if let Some(urgency) = entry.place_among_comparisons() {
            self.comparisons.remove(&(urgency, id));
        }
        if let Some((priority, kind, position)) = entry.place_among_builds() {
            self.builds.entry(priority).or_default().remove(kind, (position, id));
        }
        if let Some((list, worth)) = entry.place_in_list() {
            self.lists[list as usize].remove(&(worth, id));
        }
        self.listed_uncompared.remove(&(entry.job.turn, id));
        self.pressing.remove(&(entry.job.turn, id));
        Some(entry)
    }
}

#[cfg(test)]
mod tests;
