//! Compares commits with the wanted release. Results are cached, so a commit that several searches find is inspected only once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::Wanted;
use super::blobs::Blobs;
use super::order::{self, Fit};
use super::package::{self, Contradiction, Package};
use crate::repository::{Commit, GitError};

/// Time limit for all searches in one repository.
const SEARCH_MAX: Duration = Duration::from_mins(4);

/// The result of comparing one commit with the wanted release.
#[derive(Debug)]
pub(super) struct InspectedCommit {
    pub(super) commit: Commit,
    /// The wanted package, or why this commit cannot be its source.
    pub(super) package: Result<Package, Contradiction>,
    pub(super) fit: Fit,
}

/// Inspects the commits of one repository, and caches the results.
pub(super) struct CommitInspector<'a> {
    pub(super) blobs: Blobs,
    pub(super) wanted: &'a Wanted<'a>,
    inspected: BTreeMap<String, Arc<InspectedCommit>>,
    until: Instant,
}

impl<'a> CommitInspector<'a> {
    pub(super) fn new(blobs: Blobs, wanted: &'a Wanted<'a>) -> Self {
        Self { blobs, wanted, inspected: BTreeMap::new(), until: Instant::now() + SEARCH_MAX }
    }

    /// Inspects the commit that `revision` resolves to.
    pub(super) async fn inspect(&mut self, revision: &str) -> Result<Arc<InspectedCommit>, GitError> {
        if let Some(inspection) = self.inspected.get(revision) {
            return Ok(Arc::clone(inspection));
        }
        self.check_time()?;
        let commit = self.blobs.repository.commit(revision).await?;
        let entries = self.blobs.repository.entries(&commit.id).await?;
        let package = package::find(&self.blobs, &entries, self.wanted).await?;
        let directory = package.as_ref().map_or("", |package| &package.directory);
        let inspection = Arc::new(InspectedCommit { fit: order::fit(&self.wanted.members, &entries, directory), package, commit });
        for name in [revision.to_owned(), inspection.commit.id.clone()] {
            self.inspected.insert(name, Arc::clone(&inspection));
        }
        Ok(inspection)
    }

    /// Returns an error if the time limit for the search has passed.
    pub(super) fn check_time(&self) -> Result<(), GitError> {
        if self.left().is_zero() { Err(GitError::TooLong { command: "search".to_owned(), limit: SEARCH_MAX }) } else { Ok(()) }
    }

    /// Restarts the time limit. Callers do this after a fetch, because fetches have their own time limit.
    pub(super) fn restart_clock(&mut self) {
        self.until = Instant::now() + SEARCH_MAX;
    }

    /// Returns how much of [`SEARCH_MAX`] remains.
    pub(super) fn left(&self) -> Duration {
        self.until.saturating_duration_since(Instant::now())
    }

    /// Returns whether the manifests at `revision` are consistent with the wanted package name and version.
    pub(super) async fn holds(&mut self, revision: &str) -> Result<bool, GitError> {
        Ok(self.inspect(revision).await?.package.is_ok())
    }
}
