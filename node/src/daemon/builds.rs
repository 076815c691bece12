//! The running builds, each with its job.

use std::collections::HashMap;

use quorate_engine::finding::Finding;
use tokio::task::{self, JoinError, JoinSet};

use crate::queue::{Claim, JobId};

/// A build that has ended.
pub(super) struct Built {
    pub(super) id: JobId,
    pub(super) outcome: Result<Finding, Failure>,
}

/// Why a build gave no finding.
pub(super) enum Failure {
    /// A retry may succeed.
    Temporary(String),
    /// The registry says that the release or the file does not exist, or serves it wrongly. It may lag behind its own feed.
    Denied(String),
    /// The job itself cannot be understood.
    Final(String),
}

/// The running builds.
#[derive(Default)]
pub(super) struct Builds {
    tasks: JoinSet<Result<Finding, Failure>>,
    jobs: HashMap<task::Id, Claim>,
}

impl Builds {
    pub(super) fn begin(&mut self, job: Claim, build: impl Future<Output = Result<Finding, Failure>> + Send + 'static) {
        let task = self.tasks.spawn(build);
        self.jobs.insert(task.id(), job);
    }

    pub(super) fn count(&self) -> usize {
        self.tasks.len()
    }

    /// Waits for the next build to end. Returns `None` if none is running. A build that panicked counts as a temporary failure,
    /// so that its job is tried again and not lost.
    pub(super) async fn next(&mut self) -> Option<Built> {
        loop {
            let (task, outcome) = match self.tasks.join_next_with_id().await? {
                Ok((task, outcome)) => (task, outcome),
                Err(error) => (error.id(), Err(Failure::Temporary(describe(error)))),
            };
            if let Some(job) = self.jobs.remove(&task) {
                return Some(Built { id: job.id(), outcome });
            }
        }
    }

    pub(super) async fn stop(mut self) {
        self.tasks.shutdown().await;
    }
}

fn describe(error: JoinError) -> String {
    match error.try_into_panic() {
        Ok(panic) => {
            let text = panic.downcast_ref::<&str>().map(ToString::to_string).or_else(|| panic.downcast_ref::<String>().cloned());
            format!("the build crashed: {}", text.unwrap_or_default())
        }
        Err(error) => format!("the build was stopped: {error}"),
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::queue::{Lane, Queue, State};
    use quorate_engine::pipeline::Job;
    use quorate_proto::Timestamp;

    #[tokio::test]
    async fn a_build_that_panics_is_tried_again_later_and_frees_its_slot() {
        let dir = tempfile::tempdir().unwrap();
        let queue = Queue::open(dir.path()).unwrap();
        let claim = |package: &str| {
            let (id, _) = queue.enqueue(&Job::of(package.parse().unwrap()), Lane::Asked).unwrap();
            queue.claim(id).unwrap().unwrap()
        };
        let (poison, other) = (claim("pkg:pypi/poison@1"), claim("pkg:pypi/other@1"));
        let poisoned = poison.id();
        let mut builds = Builds::default();
        builds.begin(poison, async { panic!("an archive of {} parts", 0) });
        builds.begin(other, std::future::pending());
        let built = builds.next().await.unwrap();
        assert_eq!(built.id, poisoned);
        assert!(matches!(built.outcome, Err(Failure::Temporary(reason)) if reason.contains("an archive of 0 parts")));
        let mut states: Vec<_> = queue.pending(Timestamp::from_unix_seconds(0)).unwrap();
        // Both may have been queued within one second.
        states.sort_by_key(|job| job.id != poisoned);
        assert_eq!(states.into_iter().map(|job| job.state).collect::<Vec<_>>(), [State::Ready, State::Building]);
        assert_eq!(builds.count(), 1);
    }
}
