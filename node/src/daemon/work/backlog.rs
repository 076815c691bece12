//! Tells the scheduler what has changed in the queue, and gives up the jobs for which it has no room.

use quorate_schedule::{List, Load, Pause};

use super::{Work, now};
use crate::daemon::DaemonError;
use crate::queue::{Change, JobId};

/// The most jobs that one round gives up, so that a very long queue from an earlier release does not stall the node.
const GIVEN_UP_AT_ONCE: usize = 200;
/// The most rejected jobs from change feeds that the queue remembers.
const REJECTED_MAX: usize = 20_000;
const QUEUE_IS_FULL: &str = "the node gave up this job, because its queue was full; `quorate-node enqueue` requests it again";

impl Work {
    pub(in crate::daemon) fn load(&self) -> Load {
        self.scheduler.load(now())
    }

    /// Moves a job up because somebody has reported a mismatch for its file.
    pub(in crate::daemon) fn call(&mut self, id: JobId) {
        self.scheduler.call(id, now());
    }

    pub(super) fn follow_queue(&mut self) {
        for change in self.jobs.changes() {
            match change {
                // A restart of the database may have undone a claim whose build still runs.
                Change::Waits(job) if self.claims.contains_key(&job.id) => {}
                Change::Waits(job) => {
                    if job.pause != Some(Pause::Source) {
                        self.searches.remove(&job.id);
                    }
                    self.scheduler.add(job, now());
                }
                Change::Gone(id) => {
                    self.searches.remove(&id);
                    self.scheduler.remove(id);
                    self.gone_count += 1;
                }
            }
        }
    }

    pub(super) fn limit_queue(&mut self) -> Result<(), DaemonError> {
        for _ in 0..GIVEN_UP_AT_ONCE {
            let Some((id, list)) = self.scheduler.surplus() else { break };
            // A job of these lists has a result already, or it is the turn of other operators. A volunteer owes no job to anybody.
            if matches!(list, List::Sourceless | List::Standby) || self.sample.is_some() {
                self.jobs.finish(id)?;
            } else {
                self.jobs.reject(id, QUEUE_IS_FULL.to_owned(), now())?;
                self.results.build_given_up();
            }
            tracing::info!(job = %id, list = list.name(), "gave up a job, because its list is full");
            self.scheduler.remove(id);
        }
        // In a database this reads all rejected jobs, so it is not done in every round.
        if self.gone_count >= GIVEN_UP_AT_ONCE {
            self.jobs.forget_rejected_from_feeds(REJECTED_MAX)?;
            self.gone_count = 0;
        }
        Ok(())
    }
}
