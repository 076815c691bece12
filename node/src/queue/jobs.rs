//! The queue as the running node uses it, whether it is kept in files or in a database.

use quorate_engine::finding::Finding;
use quorate_postgres::Settings;
use quorate_proto::Timestamp;
use quorate_tally::crew::{Release, Standby};

use super::{Arrival, Backlog, Change, Claim, Counts, Failure, JobId, Pending, Queue, QueueError, Sourceless, Table};

/// Most releases that one call takes up again when sharing has ended.
pub(super) const CALLED_MAX: usize = 1000;

/// The jobs of a running node. Every method blocks.
pub trait Jobs: Send + Sync {
    /// Takes in new jobs and those whose pause has ended, and keeps claims alive. It has to be called every few seconds.
    fn refresh(&mut self, now: Timestamp) -> Result<(), QueueError>;

    /// Claims the next job for a build.
    fn claim(&mut self, now: Timestamp) -> Result<Option<(Claim, Pending)>, QueueError>;

    /// Takes out the jobs that have become ready since the last call, and deserve an account before their turn.
    fn arrivals(&mut self) -> Vec<Arrival>;

    /// Claims a job before its turn. Returns `None` unless it is ready.
    fn claim_early(&mut self, id: JobId, now: Timestamp) -> Result<Option<(Claim, Pending)>, QueueError>;

    /// Ends a claim without an outcome. The job gets back its place in the line.
    fn give_back(&mut self, claim: &Claim, now: Timestamp) -> Result<(), QueueError>;

    /// Stores the outcome of a build durably. A job with a finding is signed from here on, and not built again.
    fn complete(&mut self, claim: &Claim, outcome: Result<&Finding, &Failure>, now: Timestamp) -> Result<Completed, QueueError>;

    /// Leaves a claimed job to other operators for some time.
    fn stand_by(&mut self, claim: Claim, standby: Standby, until: Timestamp, now: Timestamp) -> Result<(), QueueError>;

    /// Ends the pause of the jobs that stand by for these releases, or for any. Returns the number of releases.
    fn call(&mut self, releases: Option<&[Release]>, now: Timestamp) -> Result<usize, QueueError>;

    /// The jobs whose finding waits to be signed, with the time when each was added, the oldest first.
    fn built(&mut self) -> Result<Vec<(Timestamp, JobId)>, QueueError>;

    /// The finding of a job. If it is damaged, the job is built again.
    fn staged(&mut self, id: JobId, now: Timestamp) -> Result<Option<Finding>, QueueError>;

    /// Gives up a job whose finding cannot be signed.
    fn reject(&mut self, id: JobId, reason: String, now: Timestamp) -> Result<(), QueueError>;

    /// Removes a job that is done.
    fn finish(&mut self, id: JobId) -> Result<(), QueueError>;

    /// Keeps a signed job for another search for its source, or finishes it if none is due any more.
    fn revisit(&mut self, id: JobId, finding: &Sourceless, now: Timestamp) -> Result<(), QueueError>;

    /// Counts the jobs.
    fn counts(&mut self) -> Result<Counts, QueueError>;

    /// Moves the ends of pauses and claims, after the system clock has jumped by some seconds to `now`.
    fn move_pauses(&mut self, _seconds: i64, _now: Timestamp) -> Result<(), QueueError> {
        Ok(())
    }

    /// Takes out the changes since the last call, in their order. After the start, every waiting job is among them.
    fn changes(&mut self) -> Vec<Change> {
        Vec::new()
    }

    /// Has every waiting job reported again. Call it after an error, because a change may have happened although its answer was lost.
    fn report_all_again(&mut self) {}

    /// Forgets the jobs from change feeds that were given up, except for the latest `count_max`.
    fn forget_rejected_from_feeds(&mut self, _count_max: usize) -> Result<(), QueueError> {
        Ok(())
    }
}

/// What became of a job after its build.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Completed {
    /// Its finding waits to be signed.
    Staged,
    /// It is tried again at this time.
    Postponed(Timestamp),
    /// It was given up.
    Rejected,
    /// Nothing: the claim had ended.
    TooLate,
}

impl Queue {
    /// The jobs, for the process that holds the data folder. Jobs move into the database, or back from one that is no longer used.
    pub fn run(&self, database: Option<&Settings>, now: Timestamp) -> Result<Box<dyn Jobs>, QueueError> {
        if let Some(settings) = database {
            return Ok(Box::new(Table::open(self.clone(), settings)?));
        }
        if let Some(table) = Table::in_use(self)? {
            table.close(now)?;
        }
        Ok(Box::new(Backlog::open(self.clone(), now)?))
    }
}
