//! An order of comparisons for programs that use this library. It stays because it is public: the node uses [`quorate_schedule`].

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_proto::Timestamp;
use quorate_schedule::pauses::{AGE_MAX, NEW, after_failed_comparison, between};

use super::{JobId, Lane, Pending};

/// Most jobs that wait for an account. Of more, the least urgent ones wait for their build.
const WAITING_MAX: usize = 16_384;

/// A job that has become ready, and deserves an account before its turn. The most urgent one is the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Arrival {
    is_older: bool,
    lane: Lane,
    /// When there was last something new to find: the upload, or the time of another search for the source.
    since: Reverse<Timestamp>,
    id: JobId,
    released_at: Timestamp,
}

/// The order of accounts, and of the builds that they have found urgent.
#[derive(Debug, Default)]
pub struct Triage {
    waiting: BTreeSet<Arrival>,
    /// Accounts that failed, by the end of their pause.
    resting: BTreeSet<(Timestamp, Arrival)>,
    running: BTreeMap<JobId, Arrival>,
    front: VecDeque<JobId>,
}

impl Arrival {
    /// Returns `None` for an ordered build, and for a release that is not known to be young. Accounts for a whole backlog would use up
    /// the patience of forges, which new releases need.
    pub(crate) fn of(job: &Pending, now: Timestamp) -> Option<Self> {
        let search = job.retry.as_ref().filter(|_| job.awaits_source()).map(|retry| retry.not_before);
        let is_wanted = search.is_some() || job.lane == Lane::Asked;
        // A registry's clock may be ahead.
        let released_at = job.released_at.or(is_wanted.then_some(job.added))?.min(job.added);
        let age = between(released_at, now);
        let is_older = age >= NEW || (job.released_at.is_none() && search.is_none());
        let arrival = Self { is_older, lane: job.lane, since: Reverse(search.unwrap_or(released_at)), id: job.id, released_at };
        (job.job.way.is_usual() && age < AGE_MAX).then_some(arrival)
    }

    /// The job.
    pub fn id(self) -> JobId {
        self.id
    }
}

impl Triage {
    /// Adds jobs that have become ready, and those whose pause has ended.
    pub fn add(&mut self, arrivals: Vec<Arrival>, now: Timestamp) {
        self.waiting.extend(arrivals);
        while let Some(&(_, arrival)) = self.resting.first().filter(|(until, _)| *until <= now) {
            self.resting.pop_first();
            self.waiting.insert(arrival);
        }
        while self.waiting.len() > WAITING_MAX {
            self.waiting.pop_last();
        }
    }

    /// Takes out the job whose account is next.
    ///
    /// An older release of a listed package waits until no account runs, so that a new one finds a free place. One from a change feed does
    /// not, because the node must catch up with the registry.
    pub fn next_account(&mut self) -> Option<Arrival> {
        let yields = |job: &Arrival| job.is_older && job.lane != Lane::Feed;
        self.waiting.first().filter(|first| !yields(first) || self.running.is_empty())?;
        self.waiting.pop_first()
    }

    /// Notes that an account has begun.
    pub fn begin(&mut self, arrival: Arrival) {
        self.running.insert(arrival.id, arrival);
    }

    /// Notes that the work on a job has ended.
    pub fn end(&mut self, id: JobId) {
        self.running.remove(&id);
    }

    /// Notes that an account has failed. That of a new release is tried again soon.
    pub fn fail(&mut self, id: JobId, now: Timestamp) {
        let Some(arrival) = self.running.remove(&id) else { return };
        let pause = after_failed_comparison(between(arrival.released_at, now)).filter(|_| self.resting.len() < WAITING_MAX);
        self.resting.extend(pause.map(|pause| (now.plus(pause), arrival)));
    }

    /// Puts the build of a job before all that wait for their turn.
    pub fn hurry(&mut self, id: JobId) {
        if self.front.len() < WAITING_MAX && !self.front.contains(&id) {
            self.front.push_back(id);
        }
    }

    /// Takes out the next build that goes before all others.
    pub fn next_build(&mut self) -> Option<JobId> {
        self.front.pop_front()
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_engine::pipeline::Job;

    use super::*;
    use crate::queue::{Retry, State};

    const DAY: i64 = 86_400;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_unix_seconds(100 * DAY + seconds)
    }

    fn job(name: &str, lane: Lane, released: Option<i64>) -> Pending {
        let job = Job::of(format!("pkg:pypi/{name}@1").parse().unwrap());
        Pending { id: JobId::of(&job), job, added: at(0), released_at: released.map(at), lane, retry: None, state: State::Ready }
    }

    fn triage(jobs: &[Pending]) -> Triage {
        let mut triage = Triage::default();
        triage.add(jobs.iter().filter_map(|job| Arrival::of(job, at(0))).collect(), at(0));
        triage
    }

    #[test]
    fn a_new_release_is_first_among_thousands_and_old_ones_wait_for_their_build() {
        let search = Retry { attempts: 0, denials: 0, not_before: at(0), reason: String::new(), standby: None };
        let expected = [
            Pending { retry: Some(search), ..job("untagged", Lane::Watched, Some(-300)) },
            job("new", Lane::Watched, Some(-30)),
            job("earlier", Lane::Watched, Some(-600)),
            job("feed", Lane::Feed, Some(-5)),
            job("asked", Lane::Asked, None),
            job("recent", Lane::Watched, Some(-3 * DAY)),
        ];
        let backlog = (0..3000).map(|number| job(&format!("p{number}"), Lane::Watched, (number % 2 == 0).then_some(-20 * DAY)));
        let mut triage = triage(&backlog.chain(expected.iter().rev().cloned()).collect::<Vec<_>>());
        let order: Vec<_> = std::iter::from_fn(|| triage.next_account()).map(Arrival::id).collect();
        assert_eq!(order, expected.map(|job| job.id));
    }

    #[test]
    fn older_releases_leave_a_place_free_and_only_new_ones_are_tried_again() {
        let mut triage = triage(&[job("a", Lane::Watched, Some(-DAY)), job("b", Lane::Watched, Some(-2 * DAY))]);
        let older = triage.next_account().unwrap();
        triage.begin(older);
        assert_eq!(triage.next_account(), None);
        let new = Arrival::of(&job("new", Lane::Feed, Some(0)), at(0)).unwrap();
        triage.add(vec![new], at(0));
        assert_eq!(triage.next_account(), Some(new));
        triage.begin(new);
        for failed in [older, new] {
            triage.fail(failed.id, at(1));
        }
        triage.add(Vec::new(), at(15));
        assert!(triage.next_account().is_some_and(|next| ![older, new].contains(&next)));
        triage.add(Vec::new(), at(DAY));
        assert_eq!([triage.next_account(), triage.next_account()], [Some(new), None]);
    }
}
