//! Lets the jobs for one release share the lists of branches and tags that they fetched from git hosts.
//!
//! A list that is older than a job is only trusted for the tags that it has. If the job then flags the release, the git host is asked
//! again, because the missing tag may have been pushed in the meantime.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use quorate_proto::account::Account;
use quorate_proto::{Digest, Purl};

use super::Inspector;
use crate::error::InspectError;
use crate::git::scope::Scope;
use crate::recent::Recent;

/// When each inspection began that found its release's tag and did not flag the release.
static TAG_FOUND: Recent<SystemTime> = Recent::new(1 << 20);

impl Inspector {
    /// How long the lists that an inspection has fetched serve later jobs for the same release.
    pub const LISTING_LIFETIME: Duration = Duration::from_hours(1);

    /// Begins a job that shares no list with an earlier one.
    pub fn scope(&self, package: &Purl) -> Arc<Scope> {
        Scope::begin(Arc::clone(&self.forges), self.services.cache.clone(), package.clone(), None)
    }

    /// Runs a job for a release. Runs it again if it flags the release because of a list that has changed since.
    ///
    /// `account` finds the conclusion in the job's result. The returned time says since when the job's lists were fetched.
    pub async fn with_listings<T, E: From<InspectError>, F: Future<Output = Result<T, E>>>(
        &self,
        package: &Purl,
        job: impl Fn() -> F,
        account: fn(&T) -> Option<&Account>,
    ) -> Result<(T, SystemTime), E> {
        let shared = TAG_FOUND.get(self.key(package)).filter(|began| began.elapsed().is_ok_and(|age| age < Self::LISTING_LIFETIME));
        let mut scope = Scope::begin(Arc::clone(&self.forges), self.services.cache.clone(), package.clone(), shared);
        let mut result = scope.run(Box::pin(job())).await?;
        let is_flagged = account(&result).is_some_and(|account| account.conclusion.accuses());
        if is_flagged && scope.run(Box::pin(scope.has_outdated_listing(&self.services.git))).await.map_err(InspectError::from)? {
            scope = self.scope(package);
            result = scope.run(Box::pin(job())).await?;
        }
        scope.check_copies().map_err(InspectError::disk("reading the copy of a repository"))?;
        Ok((result, scope.since()))
    }

    /// Lets later jobs for a release use the lists that were fetched since `since`. Call this only if they had the release's tag.
    pub fn share_listings(&self, package: &Purl, since: SystemTime) {
        TAG_FOUND.keep(self.key(package), since, 0);
    }

    fn key(&self, package: &Purl) -> Digest {
        Digest::of(format!("{} {package}", self.services.cache.derived("").display()).as_bytes())
    }
}
