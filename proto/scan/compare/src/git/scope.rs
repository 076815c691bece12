//! State that all git searches of one job share: the git host settings, the job's start time, and what the searches have read.
//!
//! The state is task-local, because adding a field to the public [`GitAccess`](super::GitAccess) struct would be a breaking change. A
//! search outside a job has no token and shares no state.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use quorate_proto::{Digest, Purl, Timestamp};
use quorate_registries::cache::Cache;

use super::fetched::{self, MirrorEnd};
use super::{Forges, batch};
use crate::notes::{Note, now};
use crate::repository::Repository;

/// How long a job may reuse the lists of refs that an earlier one has fetched for the same release.
pub(crate) const LISTING_LIFETIME: Duration = Duration::from_hours(1);

tokio::task_local! {
    static CURRENT: Arc<Scope>;
}

/// The shared state of one job.
pub struct Scope {
    forges: Arc<Forges>,
    cache: Cache,
    package: Purl,
    began: SystemTime,
    /// When an earlier job began to compare the same release with its source. Set only if that job found the release's tag.
    accounted: Option<SystemTime>,
    /// When each mirror was last updated, according to the operator's file. The file is read when the job begins, because a mirror that is
    /// updated during the job would otherwise look newer than the data that was searched.
    ends: Vec<MirrorEnd>,
    seen: Mutex<Seen>,
}

#[derive(Default)]
struct Seen {
    /// The URLs of repositories that were searched using a list of branches and tags cached before the job began, each with its digest.
    older: BTreeMap<String, Digest>,
    sightings: Sightings,
    /// Git's error message for each URL that is confirmed to be private or missing.
    denials: BTreeMap<String, String>,
    /// The last fetch time of each mirror directory, as read before the job first searched that mirror.
    fetched: BTreeMap<String, Option<Timestamp>>,
}

/// The ref listings and cached clones that a job's results depend on.
#[derive(Clone, Default)]
pub struct Sightings {
    /// The repository URLs that were searched, each with the digest of the first ref listing used.
    listings: BTreeMap<String, Digest>,
    /// The paths of the cached clones that were opened, each with the clone's creation time.
    copies: BTreeMap<PathBuf, Option<SystemTime>>,
}

impl Sightings {
    /// Returns the listings and clones that the current job has used so far.
    pub fn of_job() -> Self {
        current().map_or_default(|scope| scope.seen().sightings.clone())
    }

    /// Adds these listings and clones to the current job, so that it can reuse the results of the earlier job that recorded them.
    ///
    /// Returns `false` if the results must not be reused, because a clone has since been corrupted or replaced or no job is running.
    pub fn adopt(self) -> bool {
        let Some(scope) = current().filter(|_| self.spoilt_copy().is_none()) else { return false };
        let mut seen = scope.seen();
        seen.older.extend(self.listings);
        seen.sightings.copies.extend(self.copies);
        true
    }

    /// Returns the path of a clone that has been corrupted or replaced since it was opened, if any.
    fn spoilt_copy(&self) -> Option<&Path> {
        let is_same = |folder: &Path, made_at| Repository::open(folder).is_some_and(|copy| copy.is_sound() && copy.made_at() == made_at);
        self.copies.iter().find(|(folder, made_at)| !is_same(folder, **made_at)).map(|(folder, _)| folder.as_path())
    }
}

impl Scope {
    /// Creates the state for a new job.
    ///
    /// `accounted` is when an earlier job, which found the release's tag, began. Lists of branches and tags that were fetched since then
    /// may be reused to find tags, but not to conclude that a tag is missing.
    pub(crate) fn begin(forges: Arc<Forges>, cache: Cache, package: Purl, accounted: Option<SystemTime>) -> Arc<Self> {
        let ends = forges.mirror_ends_file().map_or_default(fetched::in_file);
        let began = earlier_scan().or_else(batch::began).unwrap_or_else(SystemTime::now);
        Arc::new(Self { forges, cache, package, began, accounted, ends, seen: Mutex::default() })
    }

    /// Runs `work` with this scope as the current job.
    pub fn run<F: Future>(self: &Arc<Self>, work: F) -> impl Future<Output = F::Output> + use<F> {
        CURRENT.scope(Arc::clone(self), work)
    }

    /// Returns the earliest fetch time at which a list of branches and tags counts as fresh for this job.
    ///
    /// This is when an earlier job that found the release's tag began, or else when this job began.
    pub(crate) fn since(&self) -> SystemTime {
        self.accounted.unwrap_or(self.began)
    }

    /// Fails if a cached clone was corrupted or replaced while the job read it, because the job may then have missed commits or files.
    pub(crate) fn check_copies(&self) -> std::io::Result<()> {
        let seen = self.seen();
        let Some(folder) = seen.sightings.spoilt_copy() else { return Ok(()) };
        Err(std::io::Error::other(format!("{} was damaged or replaced; the next try makes a new copy", folder.display())))
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn current() -> Option<Arc<Scope>> {
    CURRENT.try_with(Arc::clone).ok()
}

pub(super) fn forges() -> Arc<Forges> {
    current().map_or_default(|scope| Arc::clone(&scope.forges))
}

/// Returns whether the current job checks one of the user's private packages, and may therefore read private repositories.
pub(super) fn is_private() -> bool {
    current().is_some_and(|scope| quorate_registries::private::is_own(&scope.package))
}

/// Returns when an earlier scan of the same CI job began. Its lists of refs count as fresh, so that this scan needs no token to repeat them.
fn earlier_scan() -> Option<SystemTime> {
    let seconds = std::env::var("QUORATE_LISTED_SINCE").ok().filter(|_| quorate_registries::interactive::is_enabled())?;
    let began = SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(seconds.parse().ok()?))?;
    began.elapsed().is_ok_and(|age| age < LISTING_LIFETIME).then_some(began)
}

/// Returns when the current job began, or `None` outside a job.
pub(crate) fn began() -> Option<SystemTime> {
    current().map(|scope| scope.began)
}

/// Returns the start time of an earlier job that compared the release with its source and found its tag, if there was one.
pub(super) fn accounted() -> Option<SystemTime> {
    current()?.accounted
}

/// Records that the current job's results depend on the cached clone `copy` of the repository at `address`, and on its ref `listing`.
pub(super) fn note_use(address: &str, copy: &Repository, listing: Digest) {
    let Some(scope) = current() else { return };
    let sightings = &mut scope.seen().sightings;
    sightings.copies.entry(copy.path().to_owned()).or_insert_with(|| copy.made_at());
    sightings.listings.entry(address.to_owned()).or_insert(listing);
}

/// Records that the current job has used a ref `listing` that was cached before the job began.
pub(super) fn note_older_listing(address: &str, listing: Digest) {
    if let Some(scope) = current() {
        scope.seen().older.entry(address.to_owned()).or_insert(listing);
    }
}

pub(super) fn older_listings() -> BTreeMap<String, Digest> {
    current().map_or_default(|scope| scope.seen().older.clone())
}

pub(super) fn denial(url: &str) -> Option<String> {
    current()?.seen().denials.get(url).cloned()
}

pub(super) fn note_denial(url: &str, message: &str) {
    if let Some(scope) = current() {
        scope.seen().denials.insert(url.to_owned(), message.to_owned());
    }
}

/// Returns when each mirror was last updated, as the operator's file stated when the current job began.
pub(super) fn stated_ends() -> Vec<MirrorEnd> {
    current().map_or_default(|scope| scope.ends.clone())
}

/// Returns when the mirror for `address` was last fetched. Calls `read` only once per job and URL, and reuses that result.
pub(super) fn fetched(address: &str, read: impl FnOnce() -> Option<Timestamp>) -> Option<Timestamp> {
    let Some(scope) = current() else { return read() };
    let mut seen = scope.seen();
    *seen.fetched.entry(address.to_owned()).or_insert_with(read)
}

/// Returns when this node first called this function for the current job's release.
///
/// This is an upper bound on the publication time, for registries that do not report one.
pub(super) fn first_seen() -> Option<Timestamp> {
    let scope = current()?;
    let note = Note::of(&scope.cache, "seen", &scope.package.to_string());
    let first = note.read::<Timestamp>().unwrap_or_else(now);
    note.write(&first);
    Some(first)
}
