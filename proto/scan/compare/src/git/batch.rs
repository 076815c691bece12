//! Lets all inspections of one command share their requests to git hosts.
//!
//! A scan often checks several packages of one repository, and several releases of each. Within a batch, a repository's branches and tags
//! are listed once, and the tags that any inspection is waiting for are fetched in the same request.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use super::version::VersionRule;
use crate::repository::memo::Memo;

tokio::task_local! {
    static CURRENT: Arc<Batch>;
}

/// The state that the inspections of one command share.
#[derive(Debug)]
pub(crate) struct Batch {
    began: SystemTime,
    /// The releases whose tags will be needed, by the repository's URL in lower case.
    expected: Mutex<BTreeMap<String, Vec<ExpectedRelease>>>,
    /// The repositories of actions whose tags this machine did not remember when the batch began.
    unknown: Mutex<BTreeSet<String>>,
    memo: Arc<Memo>,
}

/// A release whose tag an inspection is going to ask for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ExpectedRelease {
    /// The forms of the package's name that a tag may use.
    pub(crate) names: Vec<String>,
    pub(crate) version: String,
    pub(crate) rule: VersionRule,
}

impl Batch {
    pub(crate) fn begin() -> Arc<Self> {
        Arc::new(Self { began: SystemTime::now(), expected: Mutex::default(), unknown: Mutex::default(), memo: Arc::default() })
    }

    fn expected(&self) -> MutexGuard<'_, BTreeMap<String, Vec<ExpectedRelease>>> {
        self.expected.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Runs `work` as a part of `batch`, or by itself if there is no batch.
pub(crate) async fn within<T>(batch: Option<&Arc<Batch>>, work: impl Future<Output = T>) -> T {
    match batch {
        Some(batch) => CURRENT.scope(Arc::clone(batch), batch.memo.run(work)).await,
        None => work.await,
    }
}

/// Returns when the current batch began. Every release of the batch was published by then, so any later list of tags is fresh enough.
pub(super) fn began() -> Option<SystemTime> {
    CURRENT.try_with(|batch| batch.began).ok()
}

/// Returns whether the tags of `repository` were remembered before the current batch. `is_known` says whether they are remembered now.
pub(crate) fn was_known_before(repository: &str, is_known: bool) -> bool {
    let Ok(batch) = CURRENT.try_with(Arc::clone) else { return is_known };
    let mut unknown = batch.unknown.lock().unwrap_or_else(PoisonError::into_inner);
    if !is_known {
        unknown.insert(repository.to_owned());
    }
    !unknown.contains(repository)
}

/// Has the next fetch of tags from the repository at `address` include the tag of `release`. Does nothing outside a batch.
pub(crate) fn expect(address: &str, release: ExpectedRelease) {
    let Ok(batch) = CURRENT.try_with(Arc::clone) else { return };
    let mut expected = batch.expected();
    let releases = expected.entry(address.to_lowercase()).or_default();
    if !releases.contains(&release) {
        releases.push(release);
    }
}

/// Removes and returns the releases that are expected from the repository at `address`.
pub(super) fn take_expected(address: &str) -> Vec<ExpectedRelease> {
    CURRENT.try_with(|batch| batch.expected().remove(&address.to_lowercase())).ok().flatten().unwrap_or_default()
}
