//! Caches the baseline of each release: the summary of its files that later releases are compared with.
//!
//! Computing a baseline is slow, and several later releases need the same baseline.

use quorate_proto::Digest;
use quorate_registries::cache::Cache;
use quorate_rules::releases::baseline::Baseline;

use crate::error::InspectError;
use crate::release::Release;
use crate::source::Candidate;

/// The cache entry for the baseline of one published package, as compared with one commit.
pub(super) struct CachedBaseline<'a> {
    cache: &'a Cache,
    name: String,
}

impl<'a> CachedBaseline<'a> {
    pub(super) fn of(cache: &'a Cache, release: &Release<()>, candidate: &Candidate) -> Self {
        let Candidate { source, directory, lacks, .. } = candidate;
        // The key includes this program's version, because another version may compute a different baseline from the same files.
        let key =
            format!("{:?}", (env!("CARGO_PKG_VERSION"), &release.package, &release.file, release.digest, &source.commit, directory, lacks));
        let user = quorate_registries::owner::user_id();
        Self { cache, name: format!("baseline-6-{user}-{}", Digest::of(key.as_bytes()).to_hex()) }
    }

    pub(super) fn read(&self) -> Option<Baseline> {
        serde_json::from_slice(&self.cache.own_derived_bytes(&self.name)?).ok()
    }

    pub(super) fn write(&self, baseline: &Baseline) -> Result<(), InspectError> {
        let bytes = serde_json::to_vec(baseline).expect("a baseline is plain data");
        self.cache.put_own_derived(&self.name, &[&bytes]).map_err(InspectError::disk("storing the members of a release"))
    }
}
