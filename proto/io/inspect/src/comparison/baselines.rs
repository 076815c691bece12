//! Keeps the baselines of releases in the cache. Each release is the predecessor of several later ones, and reading it is slow.

use quorate_proto::Digest;
use quorate_registries::cache::Cache;
use quorate_rules::releases::baseline::Baseline;

use crate::error::InspectError;
use crate::release::Release;
use crate::source::Candidate;

/// The place for the baseline of one file against one commit.
pub(super) struct CachedBaseline<'a> {
    cache: &'a Cache,
    name: String,
}

impl<'a> CachedBaseline<'a> {
    pub(super) fn of(cache: &'a Cache, release: &Release<()>, candidate: &Candidate) -> Self {
        let Candidate { source, directory, lacks, .. } = candidate;
        // Another version of the program may read the same files in another way.
        let key =
            format!("{:?}", (env!("CARGO_PKG_VERSION"), &release.package, &release.file, release.digest, &source.commit, directory, lacks));
        let user = quorate_registries::owner::user_id();
        Self { cache, name: format!("baseline-3-{user}-{}", Digest::of(key.as_bytes()).to_hex()) }
    }

    pub(super) fn read(&self) -> Option<Baseline> {
        serde_json::from_slice(&self.cache.own_derived_bytes(&self.name)?).ok()
    }

    pub(super) fn write(&self, baseline: &Baseline) -> Result<(), InspectError> {
        let bytes = serde_json::to_vec(baseline).expect("a baseline is plain data");
        self.cache.put_own_derived(&self.name, &[&bytes]).map_err(InspectError::disk("storing the members of a release"))
    }
}
