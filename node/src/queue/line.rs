//! The order in which the queue lists its jobs, and hands them to callers that have no scheduler.
//!
//! People come first, then watched packages, then feeds. Within a lane, ecosystems take turns, so that a busy registry does not
//! hold up the others. Of one ecosystem, the job that waits for the longest time comes first.

use quorate_engine::pipeline::KINDS;
use quorate_proto::{Purl, Timestamp};
use quorate_schedule::{Lane, Turns};

use super::JobId;

/// The place of a job in the line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ticket {
    pub(super) id: JobId,
    pub(super) lane: Lane,
    /// The type of the package, from [`kind_of`].
    pub(super) kind: &'static str,
    /// Since when it could be built.
    pub(super) since: Timestamp,
}

/// The jobs that could be built now.
#[derive(Debug, Default)]
pub(super) struct Line {
    lanes: [Turns<(Timestamp, JobId)>; Lane::ALL.len()],
}

/// The type of a package that this release can rebuild. Jobs of all other types share one turn, in which they are given up.
pub(super) fn kind_of(package: &Purl) -> &'static str {
    KINDS.iter().copied().find(|kind| *kind == package.package_type()).unwrap_or_default()
}

impl Line {
    /// Adds a job. If it waits in another lane, it leaves that one. Returns whether it is new in this lane.
    pub(super) fn put(&mut self, ticket: Ticket) -> bool {
        for lane in Lane::ALL.into_iter().filter(|lane| *lane != ticket.lane) {
            self.lanes[lane as usize].remove(ticket.kind, (ticket.since, ticket.id));
        }
        self.lanes[ticket.lane as usize].insert(ticket.kind, (ticket.since, ticket.id))
    }

    /// Takes out a job before its turn.
    pub(super) fn remove(&mut self, ticket: Ticket) {
        self.lanes[ticket.lane as usize].remove(ticket.kind, (ticket.since, ticket.id));
    }

    /// Takes out the job that is next.
    pub(super) fn take(&mut self) -> Option<Ticket> {
        Lane::ALL.into_iter().find_map(|lane| {
            let (kind, (since, id)) = self.lanes[lane as usize].take()?;
            Some(Ticket { id, lane, kind, since })
        })
    }

    /// Since when the first job waits.
    pub(super) fn oldest(&self) -> Option<Timestamp> {
        self.lanes.iter().filter_map(Turns::least).min().map(|(since, _)| since)
    }

    /// The number of jobs in a lane, for packages of a type from [`kind_of`].
    pub(super) fn count(&self, lane: Lane, kind: &str) -> usize {
        self.lanes[lane as usize].count(kind)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use quorate_engine::pipeline::Job;

    fn ticket(lane: Lane, package: &str, since: i64) -> Ticket {
        let package: Purl = package.parse().unwrap();
        let (kind, since) = (kind_of(&package), Timestamp::from_unix_seconds(since));
        Ticket { id: JobId::of(&Job::of(package)), lane, kind, since }
    }

    fn order(tickets: &[Ticket]) -> Vec<usize> {
        let mut line = Line::default();
        for ticket in tickets {
            line.put(*ticket);
        }
        std::iter::from_fn(|| line.take()).map(|taken| tickets.iter().position(|ticket| *ticket == taken).unwrap()).collect()
    }

    #[test]
    fn people_come_first_then_the_watch_list_then_feeds() {
        let tickets = [(Lane::Feed, 1), (Lane::Watched, 2), (Lane::Asked, 3), (Lane::Asked, 4)];
        let tickets = tickets.map(|(lane, added)| ticket(lane, &format!("pkg:pypi/a@{added}"), added));
        assert_eq!(order(&tickets), [2, 3, 1, 0]);
    }

    #[test]
    fn ecosystems_take_turns_and_the_oldest_job_of_each_comes_first() {
        let packages = ["pkg:npm/a@1", "pkg:npm/a@2", "pkg:npm/a@3", "pkg:pypi/a@1", "pkg:cargo/a@1", "pkg:pypi/a@2"];
        let tickets: Vec<_> = (0..).zip(packages).map(|(added, package)| ticket(Lane::Feed, package, added)).collect();
        assert_eq!(order(&tickets), [4, 0, 3, 1, 5, 2]);
    }

    #[test]
    fn a_job_that_moves_up_waits_in_one_lane_only() {
        let (feed, asked) = (ticket(Lane::Feed, "pkg:pypi/a@1", 1), ticket(Lane::Asked, "pkg:pypi/a@1", 1));
        let mut line = Line::default();
        line.put(feed);
        line.put(asked);
        assert_eq!(Lane::ALL.map(|lane| line.count(lane, "pypi")), [1, 0, 0]);
        assert_eq!((line.take(), line.take()), (Some(asked), None));
    }
}
