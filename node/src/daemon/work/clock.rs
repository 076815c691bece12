//! Moves the pauses of jobs when the system clock jumps, also if it was set back while the node was stopped.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use quorate_proto::Timestamp;

use crate::clock::Reading;
use crate::queue::{Jobs, QueueError};

/// How often the time is stored. After a restart with an earlier clock, a pause is longer by up to this, plus the downtime.
const STORE_EVERY: Duration = Duration::from_mins(1);

/// The clock that the pauses in the queue refer to.
#[derive(Debug)]
pub(in crate::daemon) struct QueueClock {
    /// The file with the time that the clock showed last.
    path: PathBuf,
    reference: Reading,
    stored_at: Option<Instant>,
}

impl QueueClock {
    /// The file is only a hint. Without it, the clock counts as unchanged since the last run.
    pub(in crate::daemon) fn open(data_dir: &Path, start: Reading) -> Self {
        let path = data_dir.join("clock");
        let stored = std::fs::read_to_string(&path).ok().and_then(|text| text.trim_end().parse::<Timestamp>().ok());
        let wall = stored.map_or(start.wall, |stored| stored.max(start.wall));
        Self { path, reference: Reading { wall, ..start }, stored_at: None }
    }

    /// Moves the pauses by the jump since the last call, if there was one. After an error, the next call tries again.
    pub(super) fn follow(&mut self, jobs: &mut dyn Jobs, reading: Reading) -> Result<(), QueueError> {
        if let Some(jump) = reading.jump_since(self.reference) {
            jobs.move_pauses(jump.seconds, jump.now)?;
            tracing::warn!(seconds = jump.seconds, "the system clock has jumped; pauses keep their length");
            self.reference = reading;
            self.stored_at = None;
        }
        if self.stored_at.is_none_or(|at| at.elapsed() >= STORE_EVERY) {
            self.stored_at = Some(reading.monotonic);
            if let Err(error) = quorate_durable::replace(&self.path, format!("{}\n", reading.wall.whole_seconds()).as_bytes()) {
                tracing::debug!(%error, "cannot store the time, so pauses are not moved if the clock is set back before the next start");
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]

    use quorate_engine::pipeline::Job;

    use super::*;
    use crate::clock::TEST_JUMPS;
    use crate::queue::{Completed, Failure, Lane, Queue};

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_unix_seconds(1_700_000_000 + seconds)
    }

    #[test]
    fn a_failed_job_is_tried_again_after_its_pause_whatever_the_clock_does() {
        let while_running = TEST_JUMPS.map(|jump| (jump, false));
        let while_stopped = TEST_JUMPS.into_iter().filter(|jump| *jump < 0).map(|jump| (jump, true));
        for (jump, restarts) in while_running.into_iter().chain(while_stopped) {
            let dir = tempfile::tempdir().unwrap();
            let queue = Queue::open(dir.path()).unwrap();
            queue.enqueue(&Job::of("pkg:pypi/a@1".parse().unwrap()), Lane::Watched).unwrap();
            let before = Reading { wall: at(0), monotonic: Instant::now() };
            let mut jobs = queue.run(None, at(0)).unwrap();
            let mut clock = QueueClock::open(dir.path(), before);
            clock.follow(&mut *jobs, before).unwrap();
            let (claim, _) = jobs.claim(at(0)).unwrap().unwrap();
            let failure = Failure::Temporary("status 503".to_owned());
            assert_eq!(jobs.complete(&claim, Err(&failure), at(0)).unwrap(), Completed::Postponed(at(30)));
            drop(claim);

            let after = Reading { wall: at(jump), ..before };
            if restarts {
                jobs = queue.run(None, after.wall).unwrap();
                clock = QueueClock::open(dir.path(), after);
            }
            clock.follow(&mut *jobs, after).unwrap();
            for (seconds, is_ready) in [(29, false), (30, true)] {
                jobs.refresh(at(jump + seconds)).unwrap();
                assert_eq!(jobs.claim(at(jump + seconds)).unwrap().is_some(), is_ready, "{jump} {restarts}");
            }
        }
    }
}
