//! What the searches of one job share: the settings for forges, the job's beginning, and what they have seen.
//!
//! [`GitAccess`] cannot gain a field, so this belongs to the job's task. A search outside of a job has no token, and shares nothing.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use quorate_proto::{Digest, Purl, Timestamp};
use quorate_registries::cache::Cache;

use super::location::Age;
use super::target::Target;
use super::{Forges, GitAccess, MirrorEnd, fetched};
use crate::git::repository::Repository;
use crate::notes::{Note, now};
use crate::source::ResolveError;

tokio::task_local! {
    static CURRENT: Arc<Scope>;
}

/// The shared state of one job.
pub struct Scope {
    forges: Arc<Forges>,
    cache: Cache,
    package: Purl,
    began: SystemTime,
    /// The beginning of an account of the same release that has found its tag.
    accounted: Option<SystemTime>,
    /// The ends in the operator's file. They are read before any mirror is, which may be updated meanwhile.
    ends: Vec<MirrorEnd>,
    seen: Mutex<Seen>,
}

#[derive(Default)]
struct Seen {
    /// The addresses that were searched with a listing older than the job, each with the digest of that listing.
    older: BTreeMap<String, Digest>,
    sightings: Sightings,
    /// Git's message for each address whose denial is confirmed.
    denials: BTreeMap<String, String>,
    /// The time that each mirror folder has stated before its first search.
    fetched: BTreeMap<String, Option<Timestamp>>,
}

/// The listings and copies on which the answers of a job rest.
#[derive(Clone, Default)]
pub struct Sightings {
    /// The addresses that were searched, each with the digest of its first listing.
    listings: BTreeMap<String, Digest>,
    /// The copies that were opened, each with the time at which it was made.
    copies: BTreeMap<PathBuf, Option<SystemTime>>,
}

impl Sightings {
    /// Those of the running job so far.
    pub fn of_job() -> Self {
        current().map(|scope| scope.seen().sightings.clone()).unwrap_or_default()
    }

    /// Adds them to the running job, which takes over the answers of an earlier one. Returns false if those no longer hold.
    pub fn adopt(self) -> bool {
        let Some(scope) = current().filter(|_| self.spoilt_copy().is_none()) else { return false };
        let mut seen = scope.seen();
        seen.older.extend(self.listings);
        seen.sightings.copies.extend(self.copies);
        true
    }

    /// A copy that was damaged or replaced since it was opened.
    fn spoilt_copy(&self) -> Option<&Path> {
        let is_same = |folder: &Path, made_at| Repository::open(folder).is_some_and(|copy| copy.is_sound() && copy.made_at() == made_at);
        self.copies.iter().find(|(folder, made_at)| !is_same(folder, **made_at)).map(|(folder, _)| folder.as_path())
    }
}

impl Scope {
    /// Begins a job. Listings since `accounted` serve it for the tags that they have.
    pub(crate) fn begin(forges: Arc<Forges>, cache: Cache, package: Purl, accounted: Option<SystemTime>) -> Arc<Self> {
        let ends = forges.mirror_ends_file().map(fetched::in_file).unwrap_or_default();
        Arc::new(Self { forges, cache, package, began: SystemTime::now(), accounted, ends, seen: Mutex::default() })
    }

    /// Runs work as part of the job.
    pub fn run<F: Future>(self: &Arc<Self>, work: F) -> impl Future<Output = F::Output> + use<F> {
        CURRENT.scope(Arc::clone(self), work)
    }

    /// The time since which listings have served the job.
    pub(crate) fn since(&self) -> SystemTime {
        self.accounted.unwrap_or(self.began)
    }

    /// Fails if a copy was damaged or replaced while the job read it. The job may then have missed commits or files.
    pub(crate) fn check_copies(&self) -> std::io::Result<()> {
        let seen = self.seen();
        let Some(folder) = seen.sightings.spoilt_copy() else { return Ok(()) };
        Err(std::io::Error::other(format!("{} was damaged or replaced; the next try makes a new copy", folder.display())))
    }

    /// Asks the forges again whose older listings were used. Returns whether one has changed. Call it as part of the job.
    pub(crate) async fn has_outdated_listing(&self, git: &GitAccess) -> Result<bool, ResolveError> {
        let older = self.seen().older.clone();
        for (address, digest) in older {
            match git.find(&address, Age::OfJob, &self.cache).await {
                Ok(target) if target.listing_digest() == digest => {}
                Ok(_) | Err(ResolveError::Missing(_)) => return Ok(true),
                Err(error) => return Err(error),
            }
        }
        Ok(false)
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn current() -> Option<Arc<Scope>> {
    CURRENT.try_with(Arc::clone).ok()
}

pub(super) fn forges() -> Arc<Forges> {
    current().map(|scope| Arc::clone(&scope.forges)).unwrap_or_default()
}

/// The beginning of the job.
pub(super) fn began() -> Option<SystemTime> {
    current().map(|scope| scope.began)
}

/// The beginning of the account that has found the release's tag.
pub(super) fn accounted() -> Option<SystemTime> {
    current()?.accounted
}

/// Notes that the job reads from an open repository.
pub(super) fn note_use(target: &Target) {
    let Some(scope) = current().filter(|_| target.blobs.url.is_some()) else { return };
    let (mut seen, copy) = (scope.seen(), target.repository());
    seen.sightings.copies.entry(copy.path().to_owned()).or_insert_with(|| copy.made_at());
    seen.sightings.listings.entry(target.address.clone()).or_insert_with(|| target.listing_digest());
    if target.is_stored {
        seen.older.entry(target.address.clone()).or_insert_with(|| target.listing_digest());
    }
}

pub(super) fn denial(url: &str) -> Option<String> {
    current()?.seen().denials.get(url).cloned()
}

pub(super) fn note_denial(url: &str, message: &str) {
    if let Some(scope) = current() {
        scope.seen().denials.insert(url.to_owned(), message.to_owned());
    }
}

/// The ends in the operator's file.
pub(super) fn stated_ends() -> Vec<MirrorEnd> {
    current().map(|scope| scope.ends.clone()).unwrap_or_default()
}

/// The time that the mirror of `address` states. Only the job's first call reads it.
pub(super) fn fetched(address: &str, read: impl FnOnce() -> Option<Timestamp>) -> Option<Timestamp> {
    let Some(scope) = current() else { return read() };
    let mut seen = scope.seen();
    *seen.fetched.entry(address.to_owned()).or_insert_with(read)
}

/// A time by which the job's release was published, for registries that name none: when this node first needed to know.
pub(super) fn first_seen() -> Option<Timestamp> {
    let scope = current()?;
    let note = Note::of(&scope.cache, "seen", &scope.package.to_string());
    let first = note.read::<Timestamp>().unwrap_or_else(now);
    note.write(&first);
    Some(first)
}
