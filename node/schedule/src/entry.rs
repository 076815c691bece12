//! The rules: where one job stands among the comparisons, among the builds, and in the bounded lists.

use std::cmp::Reverse;

use quorate_proto::{Digest, Timestamp};

use crate::job::{BuildNeed, Comparison, Job, Lane, List, Pause, Role};
use crate::pauses::{AGE_MAX, NEW, between};

/// A job, with all that its places depend on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry<Id> {
    pub(crate) job: Job<Id>,
    pub(crate) role: Role,
    /// Whether somebody has reported a mismatch for its file.
    pub(crate) is_called: bool,
    /// The turn and the outcome of its latest comparison.
    pub(crate) compared: Option<(Timestamp, BuildNeed)>,
    /// How urgent its comparison is. `None` if it is compared only when a builder is free for it.
    pub(crate) urgency: Option<Urgency>,
    /// Its place in the node's secret order.
    pub(crate) rank: u64,
    /// When its build has given way to another one.
    pub(crate) interrupted_at: Option<Timestamp>,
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

/// The order of builds. Up to `UnlistedFlagged` it is the same on every node, so that those builds add up to quorums.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Priority {
    /// Class 1: a requested or listed release that is flagged.
    Flagged,
    /// Class 1: any other requested release.
    Requested,
    /// Class 2: a listed release of the last hour with unchecked changes, or a file with another operator's mismatch.
    New,
    /// Class 3: an older listed release with unchecked changes. A new list has thousands, which must not delay a new release.
    Late,
    /// Class 3: any other listed release.
    Listed,
    /// Class 4: an unlisted release that is flagged, or that has a volunteer's mismatch.
    UnlistedFlagged,
    /// Class 5: the sample of unlisted releases with unchecked changes.
    Sample,
    /// Class 6: any other unlisted release.
    Optional,
}

/// The order of the builds that have one priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Position {
    Since(Timestamp),
    Rank(u64),
    /// A build that has given way goes last, because a very long one would otherwise begin again and again.
    Interrupted(Timestamp),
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

    /// Returns how urgent its comparison is, or `None` if that waits until a builder is free for the job.
    pub(crate) fn urgency_at(&self, now: Timestamp) -> Option<Urgency> {
        if self.is_called && self.job.pause.is_none() {
            return Some(Urgency::New(self.job.lane, Reverse(self.job.turn)));
        }
        Urgency::of(&self.job, now).filter(|_| !self.is_sampled_by_volunteer())
    }

    /// Returns the class of its build, or `None` if no builder waits for it.
    pub(crate) fn priority(&self) -> Option<Priority> {
        let Job { lane, turn, pause, released_at: date, .. } = self.job;
        let need = self.need();
        if self.is_sampled_by_volunteer() {
            let is_built_by_voters = lane == Lane::Watched || need == Some(BuildNeed::Flagged);
            return Some(if is_built_by_voters || need == Some(BuildNeed::Optional) { Priority::Optional } else { Priority::Sample });
        }
        let is_new = date.is_some() && between(released_at(&self.job), turn) < NEW;
        Some(match (need, lane) {
            (Some(BuildNeed::Flagged), Lane::Asked | Lane::Watched) => Priority::Flagged,
            // A search rarely leads to a build, so no builder waits for it.
            (None, _) if pause == Some(Pause::Source) || lane == Lane::Feed => return None,
            (_, Lane::Asked) => Priority::Requested,
            (_, Lane::Watched) if self.is_called || (is_new && need != Some(BuildNeed::Optional)) => Priority::New,
            (Some(BuildNeed::UncheckedChanges), Lane::Watched) => Priority::Late,
            (_, Lane::Watched) => Priority::Listed,
            (_, Lane::Feed) if self.is_called || need == Some(BuildNeed::Flagged) => Priority::UnlistedFlagged,
            (Some(BuildNeed::Optional), Lane::Feed) => Priority::Optional,
            (_, Lane::Feed) => Priority::Sample,
        })
    }

    /// Also returns the type of package whose turn the build takes.
    pub(crate) fn place_among_builds(&self) -> Option<(Priority, &'static str, Position)> {
        let Job { kind, added, turn, pause, .. } = self.job;
        let priority = self.priority().filter(|_| self.is_available())?;
        let since = Position::Since(if pause == Some(Pause::Source) { added } else { turn });
        Some(match self.interrupted_at {
            _ if priority < Priority::UnlistedFlagged => (priority, kind, since),
            Some(time) => (priority, "", Position::Interrupted(time)),
            None if priority == Priority::UnlistedFlagged => (priority, "", since),
            None => (priority, "", Position::Rank(self.rank)),
        })
    }

    /// Returns since when a job of class 1 or 2 has waited for a builder.
    pub(crate) fn pressing_since(&self) -> Option<Timestamp> {
        self.place_among_builds().filter(|(priority, ..)| *priority <= Priority::New).map(|_| self.job.turn)
    }

    fn is_sampled_by_volunteer(&self) -> bool {
        self.role == Role::Volunteer && self.job.lane != Lane::Asked
    }

    /// Returns since when a requested or listed package has waited for its first comparison, unless that waits for a builder by design.
    pub(crate) fn listed_and_uncompared_since(&self) -> Option<Timestamp> {
        let is_due = self.place_among_comparisons().is_some() && self.urgency_at(self.job.turn).is_some();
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
        let need = if self.is_called { BuildNeed::Flagged } else { self.compared.map_or(BuildNeed::Unknown, |(_, need)| need) };
        Some((list, (need, released_at(&self.job))))
    }
}

impl Urgency {
    fn of<Id>(job: &Job<Id>, now: Timestamp) -> Option<Self> {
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

pub(crate) fn rank(secret: &[u8; 32], id: &[u8]) -> u64 {
    let digest = Digest::of(&[secret, id].concat());
    u64::from_be_bytes(*digest.as_bytes().first_chunk().expect("a digest has 32 bytes"))
}
