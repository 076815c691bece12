//! Keeps the survey of an account for the rebuild that follows it in the same run, so that the rebuild asks no question twice.
//!
//! A survey serves one rebuild. If that accuses the release, the forges are asked whether their listings have changed since.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use quorate_proto::Digest;

use super::Engine;
use super::forges::ACCOUNT_SERVES;
use super::lineage::Ancestry;
use super::survey::Survey;
use crate::release::Release;
use crate::resolve::git::Descent;
use crate::resolve::git::scope::Sightings;

/// Most memory for all surveys that wait, in bytes. Further releases are surveyed again.
const KEPT_BYTES_MAX: usize = 256 << 20;

/// Everything that an account has found out, and that no build changes.
pub(super) struct Surveyed {
    pub(super) survey: Survey,
    pub(super) ancestry: Ancestry,
    pub(super) descended: Option<Descended>,
}

/// The descent of a release's commit, with the commits that it was asked for: the release's own first.
pub(super) struct Descended {
    pub(super) commits: Vec<String>,
    pub(super) descent: Option<Descent>,
}

/// The surveys that wait for their rebuilds. The default keeps none.
#[derive(Default)]
pub(super) struct Surveys {
    bytes_max: usize,
    waiting: Mutex<BTreeMap<Digest, Waiting>>,
}

struct Waiting {
    surveyed: Surveyed,
    sightings: Sightings,
    since: Instant,
    size_bytes: usize,
}

impl Engine {
    /// Lets a rebuild continue with what the [account](Self::account) of the same file has found within the last hour. Use it if
    /// both belong to one run with the same reviews, such as an audit.
    #[must_use]
    pub fn keeping_surveys(self) -> Self {
        Self { surveys: Surveys { bytes_max: KEPT_BYTES_MAX, waiting: Mutex::default() }, ..self }
    }
}

impl Surveys {
    /// Keeps a survey if there is room. Call it as part of the account's job.
    pub(super) fn keep<F>(&self, release: &Release<F>, surveyed: Surveyed) {
        let size_bytes = surveyed.survey.size_bytes();
        let mut waiting = self.waiting();
        if size_bytes + waiting.values().map(|one| one.size_bytes).sum::<usize>() <= self.bytes_max {
            waiting.insert(key(release), Waiting { surveyed, sightings: Sightings::of_job(), since: Instant::now(), size_bytes });
        }
    }

    /// Takes the survey of a release, unless it is too old or a copy of a repository was replaced. Call it as part of the rebuild's job.
    pub(super) fn take<F>(&self, release: &Release<F>) -> Option<Surveyed> {
        let Waiting { surveyed, sightings, since, .. } = self.waiting().remove(&key(release))?;
        (since.elapsed() < ACCOUNT_SERVES && sightings.adopt()).then_some(surveyed)
    }

    fn waiting(&self) -> MutexGuard<'_, BTreeMap<Digest, Waiting>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Surveys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Surveys").field("bytes_max", &self.bytes_max).finish_non_exhaustive()
    }
}

fn key<F>(release: &Release<F>) -> Digest {
    let Release { package, file, digest, registry, settings, way, .. } = release;
    Digest::of(format!("{:?}", (package, file, digest, registry.published_at, settings, way)).as_bytes())
}
