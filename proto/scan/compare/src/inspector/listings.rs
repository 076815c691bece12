//! Lets the jobs for one release share the lists of refs (branches and tags) that they fetched from git hosts.
//!
//! A list fetched before a job started can show that a tag exists, but not that a tag is missing, because the tag may have been pushed
//! since. So if a job flags a release based on an older list, the list is fetched again.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use quorate_proto::account::Account;
use quorate_proto::{Digest, Purl};

use super::Inspector;
use crate::error::InspectError;
use crate::git::scope::{LISTING_LIFETIME, Scope};
use crate::recent::Recent;

/// For each release, the start time of an inspection that found the release's tag and did not flag it. Later jobs may reuse the lists of
/// refs fetched since that time.
static TAG_FOUND: Recent<SystemTime> = Recent::new(1 << 20);

impl Inspector {
    /// How long later jobs for the same release may reuse the lists of refs that an inspection has fetched.
    pub const LISTING_LIFETIME: Duration = LISTING_LIFETIME;

    /// Creates the [`Scope`] for a new job's git requests. The job does not reuse the lists of refs that earlier jobs for the release have
    /// shared.
    pub fn scope(&self, package: &Purl) -> Arc<Scope> {
        Scope::begin(Arc::clone(&self.forges), self.services.cache.clone(), package.clone(), None)
    }

    /// Runs `job` for a release, and runs it a second time if it flagged the release based on a list of refs that has changed since.
    ///
    /// `account` extracts the source comparison from the job's result. Returns the job's result, and a time for [`Self::share_listings`]:
    /// the job used only lists of refs that were fetched after that time.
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
        if is_flagged
            && scope.run(Box::pin(self.services.git.has_outdated_listing(&self.services.cache))).await.map_err(InspectError::from)?
        {
            scope = self.scope(package);
            result = scope.run(Box::pin(job())).await?;
        }
        scope.check_copies().map_err(InspectError::disk("reading the copy of a repository"))?;
        Ok((result, scope.since()))
    }

    /// Lets later jobs for a release reuse the lists of refs fetched since `since`. Call this only if those lists had the release's tag.
    pub fn share_listings(&self, package: &Purl, since: SystemTime) {
        TAG_FOUND.keep(self.key(package), since, 0);
    }

    fn key(&self, package: &Purl) -> Digest {
        Digest::of(format!("{} {package}", self.services.cache.derived("").display()).as_bytes())
    }
}
