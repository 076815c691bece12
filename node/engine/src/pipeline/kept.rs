//! Keeps a release's source comparison for the rebuild that follows it in the same run, so that the rebuild asks no question twice.
//!
//! A comparison serves one rebuild. If that rebuild flags the release, the git hosts are asked whether their tags have changed since.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Mutex;
use std::time::Instant;

use quorate_inspect::Inspector;
use quorate_inspect::comparison::SourceComparison;
use quorate_inspect::git::scope::Sightings;
use quorate_inspect::release::Release;
use quorate_proto::Digest;

use super::Engine;
use crate::build_dir::locked;

/// The maximum memory for all comparisons that wait, in bytes. Any further release is compared again.
const KEPT_BYTES_MAX: usize = 256 << 20;

/// The comparisons that wait for their rebuilds. The default keeps none.
#[derive(Default)]
pub(super) struct KeptComparisons {
    bytes_max: usize,
    waiting: Mutex<BTreeMap<Digest, Waiting>>,
}

struct Waiting {
    comparison: SourceComparison,
    sightings: Sightings,
    since: Instant,
    size_bytes: usize,
}

impl Engine {
    /// Lets a rebuild continue with what the [account](Self::account) of the same file has found within the last hour. Use it if
    /// both belong to one run with the same reviews, such as an audit.
    #[must_use]
    pub fn keeping_surveys(self) -> Self {
        Self { comparisons: KeptComparisons { bytes_max: KEPT_BYTES_MAX, waiting: Mutex::default() }, ..self }
    }
}

impl KeptComparisons {
    /// Keeps a comparison if there is room. Call this as part of the job that made it.
    pub(super) fn keep<F>(&self, release: &Release<F>, comparison: SourceComparison) {
        let comparison = comparison.shrunk();
        let size_bytes = comparison.size_bytes();
        let mut waiting = locked(&self.waiting);
        if size_bytes + waiting.values().map(|one| one.size_bytes).sum::<usize>() <= self.bytes_max {
            waiting.insert(key(release), Waiting { comparison, sightings: Sightings::of_job(), since: Instant::now(), size_bytes });
        }
    }

    /// Takes a release's comparison, unless it is too old or a copy of a repository was replaced. Call this as part of the rebuild's job.
    pub(super) fn take<F>(&self, release: &Release<F>) -> Option<SourceComparison> {
        let Waiting { comparison, sightings, since, .. } = locked(&self.waiting).remove(&key(release))?;
        (since.elapsed() < Inspector::LISTING_LIFETIME && sightings.adopt()).then_some(comparison)
    }
}

impl fmt::Debug for KeptComparisons {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeptComparisons").field("bytes_max", &self.bytes_max).finish_non_exhaustive()
    }
}

fn key<F>(release: &Release<F>) -> Digest {
    let Release { package, file, digest, registry, settings, way, .. } = release;
    Digest::of(format!("{:?}", (package, file, digest, registry.published_at, settings, way)).as_bytes())
}
