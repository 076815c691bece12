//! Keeps a match in the cache while its result waits for an input or a tag, so that the release is not built again for each check.

use quorate_inspect::release::Release;
use quorate_inspect::source::Candidate;
use quorate_proto::Digest;
use quorate_proto::account::Account;
use quorate_proto::result::uncounted;
use quorate_registries::cache::Cache;

use crate::finding::{Finding, builder};

/// The place in the cache for the match of one file with one list of sources.
pub(super) struct WaitingMatch<'c> {
    cache: &'c Cache,
    name: String,
}

impl<'c> WaitingMatch<'c> {
    pub(super) fn of<F>(cache: &'c Cache, release: &Release<F>, candidates: &[Candidate]) -> Self {
        let Release { package, file, digest, registry, settings, way, .. } = release;
        let sources: Vec<_> = candidates.iter().map(|candidate| &candidate.source).collect();
        let key = format!("{:?}", (builder().version, package, file, digest, registry.published_at, settings, way, sources));
        Self { cache, name: format!("match-{}", Digest::of(key.as_bytes()).to_hex()) }
    }

    /// Returns the finding of the earlier build, if there is one.
    pub(super) fn read<F>(&self, release: &Release<F>) -> Option<Finding> {
        let built: Finding = serde_json::from_slice(&self.cache.own_derived_bytes(&self.name)?).ok()?;
        Some(Finding { registry: release.registry.clone(), ..built })
    }

    /// Keeps the finding of the build if `result` will be checked again, and removes it otherwise. A failure only costs another build.
    pub(super) fn update(&self, built: &Finding, result: &Finding) {
        let is_waiting = uncounted::recheck_at(&result.assists).is_some() || result.account.as_deref().is_some_and(Account::awaits_tag);
        let _ = match serde_json::to_vec(built).ok().filter(|_| is_waiting && built.outcome.reproduces()) {
            Some(bytes) => self.cache.put_own_derived(&self.name, &[&bytes]),
            None => std::fs::remove_file(self.cache.derived(&self.name)),
        };
    }
}
