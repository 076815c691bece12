//! Works on several packages at once, until all are done or the user presses Ctrl-C.

use std::collections::HashMap;
use std::time::Duration;

use anyhow::Context as _;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use quorate_registries::http::limiter::{HostProblem, reopen_hosts};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::failure::{Failure, prepare_retry};
use super::progress::Progress;

/// How long a comparison runs before it counts as slow.
const SLOW_AFTER: Duration = Duration::from_secs(10);
/// How often the runner looks for tasks that have become slow.
const SLOW_CHECK: Duration = Duration::from_secs(1);

/// The error of a command that the user has stopped.
#[derive(Debug, thiserror::Error)]
#[error("stopped: run the same command again to go on")]
pub struct Interrupted;

/// Runs batches of tasks concurrently. Use a single runner for a whole command, so that a Ctrl-C between two batches is not lost.
pub struct Runner {
    interrupt: BoxFuture<'static, std::io::Result<()>>,
    /// The number of slow tasks that do not count towards the limit.
    slow_max: usize,
    slow_after: Duration,
}

impl Default for Runner {
    fn default() -> Self {
        Self { interrupt: tokio::signal::ctrl_c().boxed(), slow_max: 0, slow_after: SLOW_AFTER }
    }
}

impl Runner {
    /// Lets up to `slow_max` slow tasks run in addition to the others, so that packages that wait for one large repository block no others.
    #[must_use]
    pub fn overtaking(self, slow_max: usize) -> Self {
        Self { slow_max, ..self }
    }

    /// Runs `tasks` as [`Self::each`] does. A task that fails because of an outage is tried once more, after all others, unless
    /// its host is closed by then.
    ///
    /// `ended` gets the result of every try, and returns the failure in it, if there is one.
    pub(crate) async fn each_with_retry<T: Clone + Send + 'static, F: Future<Output: Send + 'static> + Send + 'static>(
        &mut self,
        tasks: Vec<T>,
        at_once: usize,
        start: impl Fn(T, &Progress) -> F,
        mut ended: impl FnMut(&T, F::Output) -> Option<Failure>,
    ) -> anyhow::Result<()> {
        let progress = Progress::begin(tasks.len(), 0);
        let run = |task: T| start(task.clone(), &progress).map(|output| (task, output));
        let mut retried = Vec::new();
        self.each(tasks.into_iter().map(run), at_once, |(task, output)| match ended(&task, output) {
            Some(failure) if failure.is_worth_retrying() => retried.push((task, failure)),
            _ => progress.accounted(None),
        })
        .await?;
        // In reverse order, so that packages which were never requested come before those that made a host look broken.
        let (tasks, causes): (Vec<_>, Vec<_>) = retried.into_iter().rev().unzip();
        prepare_retry(&causes, &progress).await;
        let is_given_up = |cause: &Failure| cause.host.as_ref().is_some_and(HostProblem::has_closed_host);
        let left = tasks.into_iter().zip(causes).filter(|(_, cause)| !is_given_up(cause));
        self.each(left.map(|(task, _)| run(task)), at_once, |(task, output)| {
            ended(&task, output);
            progress.accounted(None);
        })
        .await?;
        reopen_hosts();
        Ok(())
    }

    /// Runs `tasks` in order, at most `at_once` at a time, and passes each result to `ended`. Fails if the user presses Ctrl-C.
    pub async fn each<T: Send + 'static>(
        &mut self,
        mut tasks: impl Iterator<Item = impl Future<Output = T> + Send + 'static>,
        at_once: usize,
        mut ended: impl FnMut(T),
    ) -> anyhow::Result<()> {
        let mut running = JoinSet::new();
        let mut started: HashMap<_, Instant> = HashMap::new();
        loop {
            let slow = started.values().filter(|start| start.elapsed() >= self.slow_after).count().min(self.slow_max);
            for task in tasks.by_ref().take(at_once.saturating_add(slow).saturating_sub(running.len())) {
                started.insert(running.spawn(task).id(), Instant::now());
            }
            let result = tokio::select! {
                biased;
                interrupt = &mut self.interrupt => {
                    interrupt.context("waiting for signals")?;
                    running.shutdown().await;
                    return Err(Interrupted.into());
                }
                result = running.join_next_with_id() => result,
                () = tokio::time::sleep(SLOW_CHECK) => continue,
            };
            let Some(result) = result else { return Ok(()) };
            let (id, result) = result.context("the work on a package crashed")?;
            started.remove(&id);
            ended(result);
        }
    }
}

/// Spreads the tasks of each group evenly over the whole list.
///
/// The packages of one scope often share a repository. Started together, they would all hold their memory while they wait for it.
pub(crate) fn interleaved<T>(tasks: Vec<T>, group_of: impl Fn(&T) -> String) -> Vec<T> {
    let total = tasks.len();
    let mut sizes: HashMap<String, usize> = HashMap::new();
    let mut ranked = Vec::new();
    for task in tasks {
        let size = sizes.entry(group_of(&task)).or_default();
        ranked.push((*size, task));
        *size += 1;
    }
    ranked.sort_by_cached_key(|(rank, task)| rank * total / sizes[&group_of(task)]);
    ranked.into_iter().map(|(_, task)| task).collect()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::sync::Arc;

    use tokio::sync::Notify;

    use super::*;

    #[test]
    fn a_group_is_spread_out_and_keeps_its_order() {
        let tasks = interleaved(vec!["a1", "a2", "b1", "b2", "b3", "b4"], |task| task[..1].to_owned());
        assert_eq!(tasks, ["a1", "b1", "b2", "a2", "b3", "b4"]);
    }

    #[tokio::test]
    async fn a_task_overtakes_slow_ones_only_if_that_is_allowed() {
        for (slow_max, expected) in [(0, ["slow", "quick"]), (1, ["quick", "slow"])] {
            let last_has_started = Arc::new(Notify::new());
            let started = Arc::clone(&last_has_started);
            let slow = async move {
                // Without a free place for the other task, this one ends by its time limit.
                let _ = tokio::time::timeout(Duration::from_millis(if slow_max == 0 { 200 } else { 60_000 }), started.notified()).await;
                tokio::task::yield_now().await;
                "slow"
            };
            let quick = async move {
                last_has_started.notify_one();
                "quick"
            };
            let mut runner = Runner { slow_after: Duration::ZERO, ..Runner::default().overtaking(slow_max) };
            let mut order = Vec::new();
            runner.each([slow.boxed(), quick.boxed()].into_iter(), 1, |label| order.push(label)).await.unwrap();
            assert_eq!(order, expected);
        }
    }
}
