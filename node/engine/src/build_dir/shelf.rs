//! Keeps what a build has made for later builds of the same commit, for a few minutes. Nothing outlasts the process.
//!
//! An item is only ever found under its own repository and commit, so a hostile build cannot reach another project's result.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use quorate_proto::result::Source;
use tokio::sync::OwnedMutexGuard;

/// Most items on a shelf. Each may take gigabytes of disk. A new item pushes out the oldest.
const ITEMS_MAX: usize = 3;
/// How long an item stays without being used.
const LIFETIME: Duration = Duration::from_mins(10);
/// Longest wait for another build of the same commit.
const WAIT_MAX: Duration = Duration::from_mins(5);

/// A commit of a repository.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Origin {
    repository: String,
    commit: String,
}

/// Items that one build at a time can take.
#[derive(Debug)]
pub(crate) struct Shelf<T> {
    /// The oldest first.
    items: Arc<Mutex<Vec<Item<T>>>>,
    queues: Mutex<BTreeMap<Origin, Weak<tokio::sync::Mutex<()>>>>,
}

#[derive(Debug)]
struct Item<T> {
    origin: Origin,
    since: Instant,
    content: T,
}

impl Origin {
    /// `None` for a source without a commit.
    pub(crate) fn of(source: &Source) -> Option<Self> {
        Some(Self { repository: source.uri.clone(), commit: source.commit.clone()? })
    }
}

impl<T> Default for Shelf<T> {
    fn default() -> Self {
        Self { items: Arc::default(), queues: Mutex::default() }
    }
}

impl<T: Send + 'static> Shelf<T> {
    /// Waits for the builds of this commit that came earlier. Later ones wait until the guard is dropped. `None` after a long wait.
    pub(crate) async fn queue(&self, origin: &Origin) -> Option<OwnedMutexGuard<()>> {
        let queue = {
            let mut queues = locked(&self.queues);
            queues.retain(|_, queue| queue.strong_count() > 0);
            let queue = queues.get(origin).and_then(Weak::upgrade).unwrap_or_default();
            queues.insert(origin.clone(), Arc::downgrade(&queue));
            queue
        };
        tokio::time::timeout(WAIT_MAX, queue.lock_owned()).await.ok()
    }

    /// Takes the newest item of this commit that suits.
    pub(crate) fn take(&self, origin: &Origin, suits: impl Fn(&T) -> bool) -> Option<T> {
        let mut items = locked(&self.items);
        let at = items.iter().rposition(|item| item.origin == *origin && suits(&item.content))?;
        Some(items.remove(at).content)
    }

    pub(crate) fn put(&self, origin: Origin, content: T) {
        let mut items = locked(&self.items);
        items.push(Item { origin, since: Instant::now(), content });
        let oldest = (items.len() > ITEMS_MAX).then(|| items.remove(0));
        // Deleting an item takes seconds, so the lock goes first.
        drop((items, oldest));
        let items = Arc::downgrade(&self.items);
        tokio::spawn(async move {
            tokio::time::sleep(LIFETIME).await;
            let Some(items) = items.upgrade() else { return };
            let expired: Vec<_> = locked(&items).extract_if(.., |item| item.since.elapsed() >= LIFETIME).collect();
            tokio::task::spawn_blocking(move || drop(expired));
        });
    }
}

/// Locks a mutex whose value stays valid after a panic.
pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn origin(repository: &str, commit: &str) -> Origin {
        Origin { repository: repository.to_owned(), commit: commit.to_owned() }
    }

    #[tokio::test]
    async fn an_item_goes_once_to_its_own_repository_and_commit() {
        let shelf = Shelf::default();
        shelf.put(origin("a", "1"), 7);
        let taken = [("fork", "1"), ("a", "2"), ("a", "1"), ("a", "1")].map(|(name, commit)| shelf.take(&origin(name, commit), |_| true));
        assert_eq!(taken, [None, None, Some(7), None]);
    }

    #[tokio::test]
    async fn a_full_shelf_loses_its_oldest_item() {
        let shelf = Shelf::default();
        (0..=ITEMS_MAX).for_each(|item| shelf.put(origin("a", "1"), item));
        assert_eq!([0, 1].map(|wanted| shelf.take(&origin("a", "1"), |item| *item == wanted)), [None, Some(1)]);
    }
}
