//! Runs a job with the settings for forges, and lets the rebuild of a release use the listing that its account has made.
//!
//! A listing older than the job serves only for the tags that it has. If the job then accuses, the forge must answer again.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use quorate_proto::{Digest, Purl};

use super::{Engine, RebuildError};
use crate::finding::Finding;
use crate::resolve::git::Forges;
use crate::resolve::git::scope::Scope;
use crate::source::recent::Recent;

/// How long the listing of an account serves further jobs for the same release.
pub(super) const ACCOUNT_SERVES: Duration = Duration::from_hours(1);

/// When the accounts began that have found a release's tag and no objection.
static ACCOUNTED: Recent<SystemTime> = Recent::new(1 << 20);

impl Engine {
    /// Sets tokens and further settings for forges. Without this call the engine has no token.
    #[must_use]
    pub fn with_forges(self, forges: Forges) -> Self {
        Self { forges: Arc::new(forges), ..self }
    }

    /// Begins a job that has no account before it.
    pub(super) fn scope(&self, package: &Purl) -> Arc<Scope> {
        Scope::begin(Arc::clone(&self.forges), self.cache().clone(), package.clone(), None)
    }

    /// Examines a release, and does so again if it was accused by a listing that has changed since.
    /// Also returns the time since which listings were used.
    pub(super) async fn with_listings<F>(&self, package: &Purl, examine: impl Fn() -> F) -> Result<(Finding, SystemTime), RebuildError>
    where
        F: Future<Output = Result<Finding, RebuildError>>,
    {
        let accounted = ACCOUNTED.get(self.key(package)).filter(|began| began.elapsed().is_ok_and(|age| age < ACCOUNT_SERVES));
        let mut scope = Scope::begin(Arc::clone(&self.forges), self.cache().clone(), package.clone(), accounted);
        let mut finding = scope.run(Box::pin(examine())).await?;
        if accuses(&finding) && scope.run(Box::pin(scope.has_outdated_listing(&self.context.git))).await? {
            scope = self.scope(package);
            finding = scope.run(Box::pin(examine())).await?;
        }
        scope.check_copies().map_err(RebuildError::disk("reading the copy of a repository"))?;
        Ok((finding, scope.since()))
    }

    /// Lets the next jobs for a release use the listings of its account, if that has found the tag.
    pub(super) fn hand_on(&self, package: &Purl, account: &Finding, since: SystemTime) {
        if account.source.as_ref().is_some_and(|source| source.reference.is_some()) && !accuses(account) {
            ACCOUNTED.keep(self.key(package), since, 0);
        }
    }

    fn key(&self, package: &Purl) -> Digest {
        Digest::of(format!("{} {package}", self.cache().derived("").display()).as_bytes())
    }
}

fn accuses(finding: &Finding) -> bool {
    finding.account.as_ref().is_some_and(|account| account.conclusion.accuses())
}
