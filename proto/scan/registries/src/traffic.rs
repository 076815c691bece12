//! Counts what one rebuild downloads: requests, bytes, repositories and roots.
//!
//! Many rebuilds share one HTTP client, so the count belongs to the rebuild's task and not to the client. A new task of the
//! rebuild, such as a proxy, takes over the count with [`current`] and [`within`]. Work outside a rebuild counts only towards
//! [`process_bytes`].

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use serde::{Deserialize, Serialize};

tokio::task_local! {
    static CURRENT: Arc<Traffic>;
}

static PROCESS_BYTES: AtomicU64 = AtomicU64::new(0);

/// The running count of one rebuild.
#[derive(Debug, Default)]
pub struct Traffic {
    requests: AtomicU64,
    unchanged: AtomicU64,
    bytes: AtomicU64,
    repositories: AtomicU64,
    roots: AtomicU64,
}

/// The downloads of one rebuild.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Fetched {
    /// HTTP requests, including repeated ones.
    pub requests: u64,
    /// Requests that were answered with "not modified", and so without content.
    pub unchanged: u64,
    /// Bytes of downloaded content.
    pub size_bytes: u64,
    /// Connections of git to remote repositories: listings and fetches.
    pub repositories: u64,
    /// Build roots whose packages were downloaded.
    pub roots: u64,
}

/// Runs `work`, and returns its result with its downloads.
pub async fn counted<T>(work: impl Future<Output = T>) -> (T, Fetched) {
    let traffic = Arc::new(Traffic::default());
    let done = CURRENT.scope(Arc::clone(&traffic), work).await;
    (done, traffic.sum())
}

/// The count of the current task.
pub fn current() -> Option<Arc<Traffic>> {
    CURRENT.try_with(Arc::clone).ok()
}

/// Runs `work` as part of the rebuild that `traffic` counts.
pub async fn within<T>(traffic: Option<Arc<Traffic>>, work: impl Future<Output = T>) -> T {
    match traffic {
        Some(traffic) => CURRENT.scope(traffic, work).await,
        None => work.await,
    }
}

/// Counts an HTTP request.
pub fn request() {
    add(|traffic| &traffic.requests, 1);
}

/// Counts an answer "not modified".
pub fn unchanged() {
    add(|traffic| &traffic.unchanged, 1);
}

/// Counts downloaded bytes.
pub fn bytes(count: u64) {
    add(|traffic| &traffic.bytes, count);
    other_bytes(count);
}

/// Counts downloaded bytes that a rebuild does not state, such as those of git and of change feeds.
pub fn other_bytes(count: u64) {
    PROCESS_BYTES.fetch_add(count, Ordering::Relaxed);
}

/// Returns how many bytes this process has downloaded since its start.
pub fn process_bytes() -> u64 {
    PROCESS_BYTES.load(Ordering::Relaxed)
}

/// Counts a connection of git to a remote repository.
pub fn repository() {
    add(|traffic| &traffic.repositories, 1);
}

/// Counts a build root whose packages are downloaded.
pub fn root() {
    add(|traffic| &traffic.roots, 1);
}

fn add(slot: impl FnOnce(&Traffic) -> &AtomicU64, count: u64) {
    let _ = CURRENT.try_with(|traffic| slot(traffic).fetch_add(count, Ordering::Relaxed));
}

impl Traffic {
    fn sum(&self) -> Fetched {
        let get = |slot: &AtomicU64| slot.load(Ordering::Relaxed);
        Fetched {
            requests: get(&self.requests),
            unchanged: get(&self.unchanged),
            size_bytes: get(&self.bytes),
            repositories: get(&self.repositories),
            roots: get(&self.roots),
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[tokio::test]
    async fn downloads_of_a_task_belong_to_the_rebuild_that_started_it() {
        let one = counted(async {
            request();
            let traffic = current();
            tokio::spawn(within(traffic, async { bytes(5) })).await.unwrap();
            tokio::spawn(async { bytes(7) }).await.unwrap();
        });
        let (((), one), ((), other)) = tokio::join!(one, counted(async { unchanged() }));
        assert_eq!(one, Fetched { requests: 1, size_bytes: 5, ..Fetched::default() });
        assert_eq!(other, Fetched { unchanged: 1, ..Fetched::default() });
        assert!(current().is_none());
    }
}
