//! The builds that run on this machine, each with the fence of its lease.

use std::collections::HashMap;

use futures::TryFutureExt as _;
use quorate_engine::ecosystem::ListError;
use quorate_engine::finding::Finding;
use quorate_engine::pipeline::time_limit::OutOfTime;
use quorate_engine::pipeline::{ComparisonDetails, Disposition, Engine, RebuildError, Silent};
use quorate_engine::release::ChoiceError;
use quorate_proto::result::Outcome;
use tokio::task::{self, AbortHandle, JoinError, JoinSet};
use tokio::time::timeout;

use super::disk;
use crate::farm::{Assignment, Delivery, Stage};
use crate::queue::Failure;

/// The running builds.
#[derive(Default)]
pub(super) struct Builds {
    tasks: JoinSet<Delivery>,
    fences: HashMap<task::Id, (u64, AbortHandle)>,
}

impl Builds {
    pub(super) fn begin(&mut self, fence: u64, build: impl Future<Output = Delivery> + Send + 'static) {
        let task = self.tasks.spawn(build);
        self.fences.insert(task.id(), (fence, task));
    }

    /// Stops one build. It keeps its place until [`Self::next`] has returned it.
    pub(super) fn abort(&self, fence: u64) {
        for (_, task) in self.fences.values().filter(|(own, _)| *own == fence) {
            task.abort();
        }
    }

    pub(super) fn count(&self) -> usize {
        self.tasks.len()
    }

    /// Waits for the next build to end. Returns `None` if none is running. A build that panicked counts as a temporary failure,
    /// so that its job is tried again and not lost.
    pub(super) async fn next(&mut self) -> Option<(u64, Delivery)> {
        let (task, outcome) = match self.tasks.join_next_with_id().await? {
            Ok((task, outcome)) => (task, outcome),
            Err(error) => (error.id(), Delivery::of(Err(Failure::Temporary(describe(error))))),
        };
        Some((self.fences.remove(&task)?.0, outcome))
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

/// Compares a job's file with its source, or builds it.
pub(super) async fn examine(engine: &Engine, assignment: &Assignment, stage: Stage, cache_bytes_max: u64) -> Delivery {
    match run(engine, assignment, stage, cache_bytes_max).await {
        Ok((finding, comparison)) => Delivery { comparison, ..Delivery::of(about_a_file(finding)) },
        Err(failure) => Delivery::of(Err(failure)),
    }
}

async fn run(
    engine: &Engine,
    assignment: &Assignment,
    stage: Stage,
    cache_bytes_max: u64,
) -> Result<(Finding, Option<ComparisonDetails>), Failure> {
    if let Err(error) = engine.accept_signers(&assignment.signers) {
        tracing::warn!(%error, "the policy's `[provenance]` is not used");
    }
    let cache = engine.cache();
    let in_use = disk::enter(cache, stage).await.map_err(|error| Failure::Temporary(format!("cannot use the cache: {error}")))?;
    let limit = engine.job_time_limit();
    let finding = match stage {
        Stage::Account => timeout(limit, engine.compare(&assignment.job)).await,
        Stage::Build => timeout(limit, engine.rebuild(&assignment.job, &Silent).map_ok(|finding| (finding, None))).await,
    };
    drop(in_use);
    disk::request_trim(cache.clone(), cache_bytes_max);
    // Another try would take as long.
    let finding = finding.map_err(|_| Failure::Final(format!("{}: raise `limits.wall_seconds`", OutOfTime(limit))))?;
    finding.map_err(failure)
}

/// Passes on only findings about a file that the node has got. A registry may list a file some time before or after it serves
/// it, and a signed result would keep the node from signing a later one about the same file.
fn about_a_file(finding: Finding) -> Result<Finding, Failure> {
    match finding.outcome {
        Outcome::ArtifactUnavailable { summary } => Err(Failure::Denied(summary)),
        _ => Ok(finding),
    }
}

/// Only a job that nobody could do is final. A package client that fails to name its registry, for example, is a fault of this
/// machine, and may work the next time.
pub(super) fn failure(error: RebuildError) -> Failure {
    let disposition = error.disposition();
    let new: fn(String) -> Failure = match &error {
        RebuildError::Ecosystem(_) => Failure::Final,
        RebuildError::List { source: ListError::Choice(choice), .. } => match choice {
            ChoiceError::UnknownVersion { .. } | ChoiceError::UnknownFile { .. } => Failure::Denied,
            _ => Failure::Final,
        },
        RebuildError::List { source: ListError::Address(_), .. } => Failure::Temporary,
        _ if disposition == Disposition::Reject || error.is_contradiction() => Failure::Denied,
        _ => Failure::Temporary,
    };
    new(format!("{:#}", anyhow::Error::new(error)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_proto::Purl;
    use quorate_registries::address::AddressError;

    #[test]
    fn only_a_job_that_nobody_could_do_is_given_up_at_once() {
        let package = || Box::new("pkg:pypi/sample@1".parse::<Purl>().expect("a package URL"));
        let list = |source| RebuildError::List { package: package(), source };
        let pip_failed = AddressError::Unknown { client: "pip config".to_owned() };
        assert!(matches!(failure(list(pip_failed.into())), Failure::Temporary(reason) if reason.contains("pip config")));
        let waiting = failure(RebuildError::Waiting("the mirror ends before the release".to_owned()));
        assert!(matches!(waiting, Failure::Temporary(_)));
        let unlisted = ChoiceError::UnknownVersion { package: package(), index: "registry.example".to_owned() };
        assert!(matches!(failure(list(unlisted.into())), Failure::Denied(_)));
        assert!(matches!(failure(list(ChoiceError::NoVersion(package()).into())), Failure::Final(_)));
        assert!(matches!(failure(RebuildError::Ecosystem(package())), Failure::Final(_)));
    }

    #[tokio::test]
    async fn a_build_that_panics_is_tried_again_later_and_frees_its_slot() {
        let mut builds = Builds::default();
        builds.begin(1, async { panic!("an archive of {} parts", 0) });
        builds.begin(2, std::future::pending());
        let ended = builds.next().await.map(|(fence, delivery)| (fence, delivery.outcome));
        assert!(matches!(ended, Some((1, Err(Failure::Temporary(reason)))) if reason.contains("an archive of 0 parts")));
        assert_eq!(builds.count(), 1);
    }
}
