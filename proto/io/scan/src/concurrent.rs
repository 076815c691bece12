//! Works on several packages at once, until all are done or the user presses Ctrl-C.

use anyhow::Context as _;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use tokio::task::JoinSet;

/// Runs batches of tasks concurrently. Use a single runner for a whole command, so that a Ctrl-C between two batches is not lost.
pub struct Runner {
    interrupt: BoxFuture<'static, std::io::Result<()>>,
}

impl Default for Runner {
    fn default() -> Self {
        Self { interrupt: tokio::signal::ctrl_c().boxed() }
    }
}

impl Runner {
    /// Runs `tasks` in order, at most `at_once` at a time, and passes each result to `ended`. Fails if the user presses Ctrl-C.
    pub async fn each<T: Send + 'static>(
        &mut self,
        mut tasks: impl Iterator<Item = impl Future<Output = T> + Send + 'static>,
        at_once: usize,
        mut ended: impl FnMut(T),
    ) -> anyhow::Result<()> {
        let mut running = JoinSet::new();
        loop {
            for task in tasks.by_ref().take(at_once - running.len()) {
                running.spawn(task);
            }
            let result = tokio::select! {
                biased;
                interrupt = &mut self.interrupt => {
                    interrupt.context("waiting for signals")?;
                    running.shutdown().await;
                    anyhow::bail!("stopped: run the same command again to go on");
                }
                result = running.join_next() => result,
            };
            let Some(result) = result else { return Ok(()) };
            ended(result.context("the work on a package crashed")?);
        }
    }
}
