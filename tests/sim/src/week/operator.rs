//! One operator's node, second by second: its watch, its stored queue, four places for comparisons and one for builds.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::time::Duration;

use quorate_proto::Timestamp;
use quorate_schedule::pauses::{self, between};
use quorate_schedule::{BuildNeed, CallLimit, Comparison, Job, Lane, Pause, Role};

use super::calls::{Call, Calls};
use super::registry::{Content, Registry, UPLOADS_END};
use super::rules::{Rules, Signed};
use super::{DAY, HOUR, Id, seconds_below};
use crate::random::Random;

const COMPARISONS_AT_ONCE: usize = 4;
const JOURNAL_MAX: usize = 60_000;
/// How many releases the watch can read in a second.
const WATCH_SPEED: usize = 50;
/// Nodes get some hours for what was uploaded last, and for the pauses after failures.
pub(super) const END: i64 = UPLOADS_END + 12 * HOUR;

/// What an operator has done.
#[derive(Default)]
pub(super) struct Record {
    /// For each release, whether its comparison was signed.
    pub(super) is_compared: Vec<bool>,
    /// The second at which each build has ended, by the number of its release.
    builds: BTreeMap<usize, i64>,
    pub(super) repeated_builds: usize,
    /// The day in which the node is down. Empty if it only restarts.
    pub(super) outage: Range<i64>,
    pub(super) repeated_comparisons: usize,
    pub(super) jobs_max: usize,
    /// The most jobs that the scheduler has had in memory beyond those in the queue.
    pub(super) leaked_max: usize,
    /// The time in which a release had waited for hours without an attempt, and the node did not say that it was behind.
    pub(super) silent_seconds: u64,
}

impl Record {
    pub(super) fn built_at(&self, release: usize) -> Option<i64> {
        self.builds.get(&release).copied()
    }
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
    role: Role,
    rules: R,
    call_limit: CallLimit<Id>,
    /// How many calls of voters, and of volunteers, the node has read.
    calls_read: [usize; 2],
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
    /// The last second in which the node has run.
    second: i64,
    pub(super) record: Record,
}

impl<'r, R: Rules> Operator<'r, R> {
    pub(super) fn new(registry: &'r Registry, mut random: Random, role: Role, has_outage: bool) -> Self {
        let jump = if random.chance(500) { 2 * HOUR } else { -2 * HOUR };
        let mut period = |length| {
            let start = seconds_below(&mut random, 5 * DAY);
            start..start + length
        };
        let outage = if has_outage { period(DAY) } else { 0..0 };
        let downtimes = [5, 60, 600].into_iter().map(&mut period).chain([outage.clone()]).collect();
        let wrong_clock = (period(3 * HOUR), jump);
        Self {
            registry,
            role,
            rules: R::start(role, secret(&mut random), std::iter::empty()),
            call_limit: CallLimit::default(),
            calls_read: [0; 2],
            queue: BTreeMap::new(),
            paused: BTreeSet::new(),
            journal: VecDeque::new(),
            comparing: BTreeSet::new(),
            building: None,
            cursor: 0,
            untried: BTreeMap::new(),
            downtimes,
            wrong_clock,
            second: -1,
            record: Record { is_compared: vec![false; registry.releases.len()], outage, ..Record::default() },
            random,
        }
    }

    /// Plays one second.
    pub(super) fn play(&mut self, second: i64, calls: &mut Calls<'_>) {
        if self.downtimes.iter().any(|downtime| downtime.contains(&second)) {
            return;
        }
        if std::mem::replace(&mut self.second, second) + 1 < second {
            self.restart(calls);
        }
        self.watch();
        self.wake();
        if self.role == Role::Voter {
            self.follow_calls(calls);
        }
        self.finish_work(calls);
        while let Some(id) = self.rules.surplus() {
            self.untried.remove(&id);
            self.remove(id);
        }
        self.begin_work();
        self.observe();
    }

    fn now(&self) -> Timestamp {
        let (period, jump) = &self.wrong_clock;
        time(self.second + if period.contains(&self.second) { *jump } else { 0 })
    }

    fn age(&self, id: Id) -> Duration {
        between(time(self.registry.releases[number(id)].uploaded), self.now())
    }

    fn restart(&mut self, calls: &Calls<'_>) {
        let now = self.now();
        self.comparing.clear();
        self.building = None;
        self.rules = R::start(self.role, secret(&mut self.random), self.journal.iter().copied());
        // The scheduler has forgotten the calls, so the node reads those of voters from the last day again, and all of volunteers.
        let yesterday = calls.of_voters.partition_point(|call| call.second < self.second - DAY);
        self.calls_read = [self.calls_read[0].min(yesterday), 0];
        for stored in self.queue.values_mut() {
            stored.compared_at_age = Duration::ZERO;
            self.rules.add(stored.job, now);
        }
    }

    fn watch(&mut self) {
        for _ in 0..WATCH_SPEED {
            let id = self.cursor.to_be_bytes();
            let Some(release) = self.registry.releases.get(number(id)).filter(|release| release.uploaded <= self.second) else { return };
            // A call can reach the node before its watch does.
            let is_known = self.record.is_compared[number(id)] || self.queue.contains_key(&id);
            if release.uploaded >= 0 && self.role == Role::Voter && !is_known {
                self.untried.insert(id, self.second);
            }
            self.enqueue(id, if release.is_listed { Lane::Watched } else { Lane::Feed }, time(release.uploaded));
            self.cursor += 1;
        }
    }

    /// Adds a job unless its file has a result, or moves it up.
    fn enqueue(&mut self, id: Id, lane: Lane, released_at: Timestamp) {
        let (now, released_at) = (self.now(), Some(released_at));
        let job = match self.queue.get(&id) {
            None if self.record.built_at(number(id)).is_none() => Job {
                id,
                lane,
                kind: "npm",
                added: now,
                released_at,
                turn: now,
                comparison: Comparison::Required,
                pause: None,
                is_ready: true,
            },
            Some(stored) if lane < stored.job.lane => Job { lane, released_at, ..stored.job },
            _ => return,
        };
        self.queue.insert(id, Stored { job, failures: 0, compared_at_age: Duration::ZERO });
        // The queue announces a job that is being worked on when it comes back.
        if self.building.is_none_or(|(_, other)| other != id) && self.comparing.iter().all(|(_, other, _)| *other != id) {
            self.rules.add(job, now);
        }
    }

    fn follow_calls(&mut self, calls: &Calls<'_>) {
        let now = self.now();
        for (list, (all, lane)) in [(&calls.of_voters, Lane::Watched), (&calls.of_volunteers, Lane::Feed)].into_iter().enumerate() {
            while let Some(&Call { release, .. }) = all.get(self.calls_read[list]).filter(|call| call.second <= self.second) {
                self.calls_read[list] += 1;
                let id = u32::try_from(release).expect("a week has fewer releases").to_be_bytes();
                let is_open = calls.is_pending(release) && self.record.built_at(release).is_none();
                let is_listed = self.registry.releases[release].is_listed;
                if is_open && if lane == Lane::Feed { !is_listed } else { is_listed || self.call_limit.admits(id, now) } {
                    self.enqueue(id, lane, now);
                    self.rules.call(id, now);
                }
            }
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
        if self.building.is_none()
            && let Some(id) = self.rules.next_build()
        {
            // That is 5,000 builds a day for a voter. A build ends at once if its repository cannot be read.
            let seconds = (5 + seconds_below(&mut self.random, 25)) * if self.role == Role::Voter { 1 } else { 2 };
            let is_readable = self.registry.can_read(self.registry.releases[number(id)], self.second);
            self.building = Some((self.second + if is_readable { seconds } else { 1 }, id));
        }
    }

    fn finish_work(&mut self, calls: &mut Calls<'_>) {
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
            self.record.repeated_builds += usize::from(self.record.builds.insert(number(id), self.second).is_some());
            calls.vote(number(id), self.second);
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
        } else if self.role == Role::Voter {
            self.journal.push_back((id, job.turn, need));
            self.journal.drain(..self.journal.len().saturating_sub(JOURNAL_MAX));
        }
        if content == Content::NoCommit && self.role == Role::Volunteer {
            self.remove(id);
        } else if content == Content::NoCommit {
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

fn secret(random: &mut Random) -> [u8; 32] {
    std::array::from_fn(|_| random.draw().to_le_bytes()[0])
}

fn number(id: Id) -> usize {
    u32::from_be_bytes(id) as usize
}

fn time(second: i64) -> Timestamp {
    Timestamp::from_unix_seconds(20_000 * DAY + second)
}
