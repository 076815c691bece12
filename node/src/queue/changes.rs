//! What the queue tells the scheduler about its jobs.

use quorate_proto::{PackageType, Purl};
use quorate_schedule::{Comparison, Pause};

use super::{Arrival, JobId, Pending, State};

/// A change of one job.
#[derive(Clone, Copy, Debug)]
pub enum Change {
    /// The job is ready or paused.
    Waits(quorate_schedule::Job<JobId>),
    /// The job is done, or was given up.
    Gone(JobId),
}

/// What has happened since somebody last asked. A caller reads either of the two lists, which empties both.
#[derive(Debug, Default)]
pub(super) struct Unreported {
    pub(super) changes: Vec<Change>,
    pub(super) arrivals: Vec<Arrival>,
}

impl Unreported {
    /// Records the present state of a job that this node is not working on. `job` is `None` if it does not exist.
    pub(super) fn note(&mut self, id: JobId, job: Option<&Pending>) {
        let waiting = job.filter(|job| !matches!(job.state, State::Staged | State::Rejected));
        self.changes.push(waiting.map_or(Change::Gone(id), |job| Change::Waits(scheduled(job))));
    }
}

/// Returns whether nodes sign source comparisons for this type of package.
pub(crate) fn has_comparisons(package: &Purl) -> bool {
    package.is_action() || matches!(package.kind(), Some(PackageType::Pypi | PackageType::Npm | PackageType::Cargo | PackageType::Maven))
}

fn scheduled(job: &Pending) -> quorate_schedule::Job<JobId> {
    let usual = if has_comparisons(&job.job.package) { Comparison::Required } else { Comparison::Optional };
    let comparison = if job.job.way.is_usual() { usual } else { Comparison::Never };
    let pause = job.retry.as_ref().map(|retry| match retry.standby {
        Some(_) => Pause::Standby,
        None if job.awaits_source() => Pause::Source,
        None => Pause::Failure,
    });
    let Pending { id, lane, added, released_at, state, .. } = *job;
    let is_ready = !matches!(state, State::Resting { .. });
    quorate_schedule::Job { id, lane, kind: job.ticket().kind, added, released_at, turn: job.turn(), comparison, pause, is_ready }
}
