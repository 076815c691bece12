//! Progress bars for long work.

use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _};
use indicatif::{ProgressBar, ProgressDrawTarget};

/// Packages that are asked about at the same time.
const AT_ONCE: usize = 16;

/// A progress bar on stderr, shown if that is a terminal and there is more than one step. Dropping it clears it.
pub(crate) fn progress(steps: usize) -> ProgressBar {
    if steps > 1 { ProgressBar::with_draw_target(Some(steps as u64), ProgressDrawTarget::stderr()) } else { ProgressBar::hidden() }
}

/// Runs `step` for [`AT_ONCE`] items at a time, with a progress bar. Keeps their order, and stops at the first error.
pub(crate) async fn try_map<I, T>(items: I, step: impl AsyncFn(I::Item) -> anyhow::Result<T>) -> anyhow::Result<Vec<T>>
where
    I: IntoIterator<IntoIter: ExactSizeIterator>,
{
    let items = items.into_iter();
    let bar = progress(items.len());
    futures::stream::iter(items).map(|item| step(item).inspect(|_| bar.inc(1))).buffered(AT_ONCE).try_collect().await
}
