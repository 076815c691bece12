//! The rules: where one job stands among the comparisons, among the builds, and in the bounded lists.

use std::cmp::Reverse;

use quorate_proto::{Digest, Timestamp};

use crate::job::{BuildNeed, Comparison, Job, Lane, List, Pause};
use crate::pauses::{AGE_MAX, NEW, between};

/// A job, with all that its places depend on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry<Id> {
    pub(crate) job: Job<Id>,
    /// The turn and the outcome of its latest comparison.
    pub(crate) compared: Option<(Timestamp, BuildNeed)>,
    /// How urgent its comparison is. `None` if it is compared only when a builder is free for it.
    pub(crate) urgency: Option<Urgency>,
    /// Its place in the order that all operators share. It is computed once the job can be built.
    pub(crate) rank: Option<u64>,
    /// Whether it was handed out, and has not come back.
    pub(crate) is_out: bool,
}

/// The order of comparisons.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// A free builder is waiting for it.
    Awaited,
    /// A release of the last hour. The newest is first, so that a backlog does not delay the alert about a new hijack.
    New(Lane, Reverse<Timestamp>),
    /// An older release from a change feed. The oldest is first, so that none waits for ever.
    Backlog(Timestamp),
    /// Any other job, and further attempts. These always leave a place free.
    Background(Lane, Timestamp),
}

/// The order of builds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Priority {
    Flagged(Lane),
    Listed(Lane),
    Unchecked,
    Optional,
}

/// The order of the builds that have one priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Position {
    Since(Timestamp),
    Rank(u64),
}

/// The order in which a full list gives up its jobs: the least needed, and of those the oldest.
pub(crate) type Worth = (BuildNeed, Timestamp);

impl<Id> Entry<Id> {
    /// Returns the outcome of its comparison in the current turn.
    pub(crate) fn need(&self) -> Option<BuildNeed> {
        let in_this_turn = self.compared.filter(|(turn, _)| *turn == self.job.turn).map(|(_, need)| need);
        if self.job.comparison == Comparison::Never { Some(BuildNeed::Unknown) } else { in_this_turn }
    }

    pub(crate) fn awaits_comparison(&self) -> bool {
        self.job.comparison == Comparison::Required && self.need().is_none()
    }

    pub(crate) fn is_available(&self) -> bool {
        self.job.is_ready && !self.is_out
    }

    pub(crate) fn place_among_comparisons(&self) -> Option<Urgency> {
        self.urgency.filter(|_| self.is_available())
    }

    /// Also returns the type of package whose turn the build takes.
    pub(crate) fn place_among_builds(&self) -> Option<(Priority, &'static str, Position)> {
        let Job { lane, kind, added, turn, pause, .. } = self.job;
        let is_search = pause == Some(Pause::Source);
        let priority = match (self.need(), lane) {
            _ if !self.is_available() => return None,
            (Some(BuildNeed::Flagged), _) => Priority::Flagged(lane),
            // A search rarely leads to a build, so no builder waits for it.
            (None, _) if is_search || lane == Lane::Feed => return None,
            (_, Lane::Asked | Lane::Watched) => Priority::Listed(lane),
            (Some(BuildNeed::Optional), Lane::Feed) => Priority::Optional,
            (_, Lane::Feed) => Priority::Unchecked,
        };
        let since = Position::Since(if is_search { added } else { turn });
        Some(if lane == Lane::Feed { (priority, "", Position::Rank(self.rank?)) } else { (priority, kind, since) })
    }

    /// Returns since when a requested or listed package has waited for its first comparison, unless that waits for a builder by design.
    pub(crate) fn listed_and_uncompared_since(&self) -> Option<Timestamp> {
        let is_due = self.place_among_comparisons().is_some_and(|urgency| urgency != Urgency::Awaited);
        (is_due && self.job.lane != Lane::Feed && self.job.pause.is_none() && self.awaits_comparison()).then_some(self.job.turn)
    }

    /// Requested and listed packages are in no list, because they are never given up.
    pub(crate) fn place_in_list(&self) -> Option<(List, Worth)> {
        let list = match self.job.pause {
            _ if self.job.lane != Lane::Feed || self.is_out => return None,
            Some(Pause::Source) => List::Sourceless,
            _ if self.job.is_ready && self.need().is_some() => List::Builds,
            Some(Pause::Failure) => List::Failed,
            Some(Pause::Standby) if !self.job.is_ready => List::Standby,
            Some(Pause::Standby) | None => return Some((List::Uncompared, (BuildNeed::Unknown, self.job.turn))),
        };
        Some((list, (self.compared.map_or(BuildNeed::Unknown, |(_, need)| need), released_at(&self.job))))
    }
}

impl Urgency {
    pub(crate) fn of<Id>(job: &Job<Id>, now: Timestamp) -> Option<Self> {
        let age = between(released_at(job), now);
        let is_dated = job.released_at.is_some();
        let background = Self::Background(job.lane, job.turn);
        match (job.pause, job.lane) {
            (Some(Pause::Source), _) if age < NEW => Some(Self::New(job.lane, Reverse(job.turn))),
            // Otherwise a git host that is down would take the places of the others.
            (Some(Pause::Source), _) | (Some(Pause::Failure), Lane::Feed) => Some(background),
            _ if is_dated && age < NEW => Some(Self::New(job.lane, Reverse(released_at(job)))),
            (_, Lane::Feed) => Some(Self::Backlog(job.turn)),
            (_, Lane::Asked) => Some(background),
            // Comparing all old releases of a list at once would use up the rate limit of the git host.
            (_, Lane::Watched) => (is_dated && age < AGE_MAX).then_some(background),
        }
    }

    pub(crate) const fn is_background(self) -> bool {
        matches!(self, Self::Background(..))
    }
}

/// A registry's clock may be ahead.
pub(crate) fn released_at<Id>(job: &Job<Id>) -> Timestamp {
    job.released_at.map_or(job.added, |time| time.min(job.added))
}

pub(crate) fn rank(beacon: Option<Digest>, id: &[u8]) -> u64 {
    let beacon = beacon.as_ref().map_or([0; 32].as_slice(), |beacon| beacon.as_bytes());
    let digest = Digest::of(&[b"quorate-build-order/v1\0", beacon, id].concat());
    u64::from_be_bytes(*digest.as_bytes().first_chunk().expect("a digest has 32 bytes"))
}
