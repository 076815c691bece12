//! One operator's node, second by second: its watch, its stored queue, four places for comparisons and one for builds.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::time::Duration;

use quorate_proto::{Digest, Timestamp};
use quorate_schedule::pauses::{self, between};
use quorate_schedule::{BuildNeed, Comparison, Job, Lane, Pause};

use super::registry::{Content, Registry, UPLOADS_END};
use super::rules::{Rules, Signed};
use super::{DAY, HOUR, Id, seconds_below};
use crate::random::Random;

const COMPARISONS_AT_ONCE: usize = 4;
const JOURNAL_MAX: usize = 60_000;
/// How many releases the watch can read in a second.
const WATCH_SPEED: usize = 50;
/// Nodes get some hours for what was uploaded last, and for the pauses after failures.
const END: i64 = UPLOADS_END + 12 * HOUR;

/// What an operator has done.
#[derive(Default)]
pub(super) struct Record {
    /// For each release, whether its comparison was signed.
    pub(super) is_compared: Vec<bool>,
    /// For each release, the number of its finished builds.
    pub(super) builds: Vec<u8>,
    pub(super) repeated_comparisons: usize,
    pub(super) jobs_max: usize,
    /// The most jobs that the scheduler has had in memory beyond those in the queue.
    pub(super) leaked_max: usize,
    pub(super) paused_seconds: u64,
    /// The time in which a release had waited for hours without an attempt, and the node did not say that it was behind.
    pub(super) silent_seconds: u64,
}

/// A job in the queue's files.
struct Stored {
    job: Job<Id>,
    failures: u32,
    /// The release's age at its latest comparison. A restart forgets it.
    compared_at_age: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Attempt {
    Fails,
    ListsRefs,
    Compares,
}

pub(super) struct Operator<'r, R> {
    registry: &'r Registry,
    random: Random,
    rules: R,
    queue: BTreeMap<Id, Stored>,
    /// Paused jobs by the true second at which they wake, because the node moves its pauses when its clock jumps.
    paused: BTreeSet<(i64, Id)>,
    journal: VecDeque<Signed>,
    comparing: BTreeSet<(i64, Id, Attempt)>,
    building: Option<(i64, Id)>,
    /// The number of the next release in the feed.
    cursor: u32,
    /// The releases without any attempt, each with the second at which a node without a backlog would have queued it.
    untried: BTreeMap<Id, i64>,
    downtimes: Vec<Range<i64>>,
    /// When the clock is wrong, and by how many seconds.
    wrong_clock: (Range<i64>, i64),
    second: i64,
    record: Record,
}

impl<'r, R: Rules> Operator<'r, R> {
    pub(super) fn new(registry: &'r Registry, mut random: Random, has_outage: bool) -> Self {
        let jump = if random.chance(500) { 2 * HOUR } else { -2 * HOUR };
        let mut period = |length| {
            let start = seconds_below(&mut random, 5 * DAY);
            start..start + length
        };
        let count = registry.releases.len();
        Self {
            registry,
            rules: R::start(std::iter::empty()),
            queue: BTreeMap::new(),
            paused: BTreeSet::new(),
            journal: VecDeque::new(),
            comparing: BTreeSet::new(),
            building: None,
            cursor: 0,
            untried: BTreeMap::new(),
            downtimes: [5, 60, 600].into_iter().chain(has_outage.then_some(DAY)).map(&mut period).collect(),
            wrong_clock: (period(3 * HOUR), jump),
            second: 0,
            record: Record { is_compared: vec![false; count], builds: vec![0; count], ..Record::default() },
            random,
        }
    }

    pub(super) fn run(mut self) -> Record {
        while self.second < END {
            if let Some(downtime) = self.downtimes.iter().find(|downtime| downtime.contains(&self.second)) {
                self.second = downtime.end;
                self.restart();
            }
            self.watch();
            self.wake();
            self.finish_work();
            while let Some(id) = self.rules.surplus() {
                self.remove(id);
            }
            self.begin_work();
            self.observe();
            self.second += 1;
        }
        self.record
    }

    fn now(&self) -> Timestamp {
        let (period, jump) = &self.wrong_clock;
        time(self.second + if period.contains(&self.second) { *jump } else { 0 })
    }

    fn age(&self, id: Id) -> Duration {
        between(time(self.registry.releases[number(id)].uploaded), self.now())
    }

    fn restart(&mut self) {
        let now = self.now();
        self.comparing.clear();
        self.building = None;
        self.rules = R::start(self.journal.iter().copied());
        for stored in self.queue.values_mut() {
            stored.compared_at_age = Duration::ZERO;
            self.rules.add(stored.job, now);
        }
    }

    fn watch(&mut self) {
        let now = self.now();
        for _ in 0..WATCH_SPEED {
            let id = self.cursor.to_be_bytes();
            let Some(release) = self.registry.releases.get(number(id)).filter(|release| release.uploaded <= self.second) else { return };
            self.untried.entry(id).or_insert(self.second);
            if self.rules.load(now).pauses_watch() {
                self.record.paused_seconds += 1;
                return;
            }
            let released_at = Some(time(release.uploaded));
            let comparison = Comparison::Required;
            let job =
                Job { id, lane: Lane::Feed, kind: "npm", added: now, released_at, turn: now, comparison, pause: None, is_ready: true };
            self.queue.insert(id, Stored { job, failures: 0, compared_at_age: Duration::ZERO });
            self.rules.add(job, now);
            self.cursor += 1;
        }
    }

    fn wake(&mut self) {
        let now = self.now();
        while let Some(&(_, id)) = self.paused.first().filter(|(until, _)| *until <= self.second) {
            self.paused.pop_first();
            if let Some(stored) = self.queue.get_mut(&id) {
                stored.job.is_ready = true;
                self.rules.add(stored.job, now);
            }
        }
    }

    fn begin_work(&mut self) {
        let now = self.now();
        while self.comparing.len() < COMPARISONS_AT_ONCE
            && let Some(id) = self.rules.next_comparison(now)
        {
            let Stored { job, compared_at_age, .. } = self.queue[&id];
            let (seconds, attempt) = if !self.registry.can_read(self.registry.releases[number(id)], self.second) {
                (1, Attempt::Fails)
            } else if R::LISTS_REFS && job.pause == Some(Pause::Source) && !pauses::is_full_search_due(self.age(id), compared_at_age) {
                (1, Attempt::ListsRefs)
            } else {
                (1 + seconds_below(&mut self.random, 5), Attempt::Compares)
            };
            self.comparing.insert((self.second + seconds, id, attempt));
        }
        if self.building.is_none() {
            let next = self.rules.next_build(Digest::from_bytes([(self.second / DAY).to_le_bytes()[0]; 32]));
            // That is 5,000 builds a day.
            self.building = next.map(|id| (self.second + 5 + seconds_below(&mut self.random, 25), id));
        }
    }

    fn finish_work(&mut self) {
        while let Some(&(_, id, attempt)) = self.comparing.first().filter(|(end, ..)| *end <= self.second) {
            self.comparing.pop_first();
            self.untried.remove(&id);
            match attempt {
                Attempt::Fails => {
                    self.rules.compared(id, BuildNeed::Unknown, self.now());
                    self.pause(id, Pause::Failure);
                }
                Attempt::ListsRefs => self.pause(id, Pause::Source),
                Attempt::Compares => self.sign_comparison(id),
            }
        }
        let Some((_, id)) = self.building.take_if(|(end, _)| *end <= self.second) else { return };
        if self.registry.can_read(self.registry.releases[number(id)], self.second) {
            self.record.builds[number(id)] += 1;
            self.remove(id);
        } else {
            self.pause(id, Pause::Failure);
        }
    }

    fn sign_comparison(&mut self, id: Id) {
        let content = self.registry.releases[number(id)].content;
        let need = match content {
            Content::Checked => BuildNeed::Optional,
            Content::Unchecked | Content::HiddenHijack => BuildNeed::UncheckedChanges,
            Content::NoCommit | Content::VisibleHijack => BuildNeed::Flagged,
        };
        let job = self.queue[&id].job;
        self.rules.compared(id, need, self.now());
        if std::mem::replace(&mut self.record.is_compared[number(id)], true) {
            self.record.repeated_comparisons += usize::from(content == Content::NoCommit);
        } else {
            self.journal.push_back((id, job.turn, need));
            self.journal.drain(..self.journal.len().saturating_sub(JOURNAL_MAX));
        }
        if content == Content::NoCommit {
            self.queue.insert(id, Stored { job, failures: 0, compared_at_age: self.age(id) });
            self.pause(id, Pause::Source);
        } else {
            self.rules.add(job, self.now());
        }
    }

    fn pause(&mut self, id: Id, pause: Pause) {
        let now = self.now();
        let age = self.age(id);
        let stored = self.queue.get_mut(&id).expect("a job that was handed out is in the queue");
        let length = if pause == Pause::Failure { pauses::after_failure(stored.failures, Some(age)) } else { pauses::urgent(age) };
        stored.failures += u32::from(pause == Pause::Failure);
        stored.job = Job { turn: now.plus(length), pause: Some(pause), is_ready: false, ..stored.job };
        self.paused.insert((self.second + length.as_secs().cast_signed(), id));
        self.rules.add(stored.job, now);
    }

    fn remove(&mut self, id: Id) {
        self.queue.remove(&id);
        self.rules.remove(id);
    }

    fn observe(&mut self) {
        self.record.jobs_max = self.record.jobs_max.max(self.queue.len());
        self.record.leaked_max = self.record.leaked_max.max(self.rules.job_count().saturating_sub(self.queue.len()));
        // The node allows one hour, and its clock may be wrong by two.
        let is_behind = self.untried.values().next().is_some_and(|since| self.second - since > 3 * HOUR + 60);
        let is_at_work = self.untried.keys().next().is_some_and(|id| self.comparing.iter().any(|(_, other, _)| other == id));
        self.record.silent_seconds += u64::from(is_behind && !is_at_work && !self.rules.load(self.now()).is_behind());
    }
}

fn number(id: Id) -> usize {
    u32::from_be_bytes(id) as usize
}

fn time(second: i64) -> Timestamp {
    Timestamp::from_unix_seconds(20_000 * DAY + second)
}
