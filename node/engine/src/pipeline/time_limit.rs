//! Stops a whole job at its time limit: the search for the source, the fetches, the builds and the control.
//!
//! A job that is stopped has no finding. A part of its evidence could accuse a release that the rest would have cleared.

use std::sync::mpsc;
use std::time::Duration;

use tokio::task::{JoinSet, spawn_blocking};

use super::Engine;

/// Longest wait for a stopped job to remove its folders. A large tree takes minutes, and is removed in the background.
const CLEANUP_MAX: Duration = Duration::from_secs(2);
/// A node's job may take as long as this many commands that each use up their own limit.
const COMMANDS_MAX: u32 = 8;

/// A job has reached this time limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("stopped after {} seconds, so it is not known whether the release is sound", .0.as_secs())]
pub struct OutOfTime(pub Duration);

impl Engine {
    /// The time limit of a job for which nobody has set one. It follows from the limit of one command.
    pub fn job_time_limit(&self) -> Duration {
        self.context.limits.wall.saturating_mul(COMMANDS_MAX)
    }
}

/// Runs a job as a task of its own, so that the answer comes in time even while the job is busy. Dropping the future stops the job.
pub async fn within<T: Send + 'static>(limit: Duration, job: impl Future<Output = T> + Send + 'static) -> Result<T, OutOfTime> {
    let mut running = JoinSet::new();
    running.spawn(job);
    let ended = tokio::select! {
        biased;
        ended = running.join_next() => ended,
        () = alarm(limit) => None,
    };
    match ended {
        Some(Ok(answer)) => return Ok(answer),
        Some(Err(error)) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        Some(Err(_)) | None => {}
    }
    tokio::select! {
        () = running.shutdown() => {}
        () = alarm(CLEANUP_MAX) => {}
    }
    Err(OutOfTime(limit))
}

/// Waits in a thread of its own, because one busy task can hold up all timers of the runtime.
async fn alarm(after: Duration) {
    let (_waiting, dropped) = mpsc::channel::<()>();
    let _ = spawn_blocking(move || dropped.recv_timeout(after)).await;
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_job_that_blocks_its_thread_does_not_delay_the_answer() {
        let (release, blocked) = mpsc::channel::<()>();
        let limit = Duration::from_millis(200);
        assert_eq!(within(limit, async move { blocked.recv().is_ok() }).await, Err(OutOfTime(limit)));
        drop(release);
        assert_eq!(within(Duration::MAX, async { 7 }).await.unwrap(), 7);
    }
}
