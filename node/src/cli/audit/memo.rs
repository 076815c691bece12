//! What earlier audits learned besides results: the names of a release's files, and which packages wait for their next try.
//!
//! Nothing here is signed. Without the file, an audit only takes longer.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Context as _;
use quorate_lockfile::target::Names;
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_scan::work::failure::Failure;
use serde::{Deserialize, Serialize};

/// The wait after the first try. Each further one is twice as long.
const FIRST_WAIT: Duration = Duration::from_hours(1);

/// The longest wait, and the time for which a list of files is used.
const DAY: Duration = Duration::from_hours(24);

pub(super) struct Memo {
    path: PathBuf,
    packages: Mutex<BTreeMap<Purl, Kept>>,
}

#[derive(Default, Serialize, Deserialize)]
struct Kept {
    names: Names,
    listed_at: Option<Timestamp>,
    wait: Option<Wait>,
}

#[derive(Serialize, Deserialize)]
struct Wait {
    settings: Digest,
    tries: u32,
    until: Timestamp,
    failure: Option<String>,
    #[serde(default)]
    is_outage: bool,
}

/// A try that left a package without a lasting result.
pub(super) struct Try {
    /// Stands for everything that the user can change to get another answer.
    pub(super) settings: Digest,
    pub(super) at: Timestamp,
    /// When the release was published, if that is known.
    pub(super) published: Option<Timestamp>,
    /// Why there is no result. `None` if there is one, and the release's commit is awaited.
    pub(super) failure: Option<Failure>,
}

impl Memo {
    pub(super) fn open(dir: &Path) -> Self {
        let path = dir.join("memo.json");
        let packages = std::fs::read(&path).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        Self { path, packages: Mutex::new(packages.unwrap_or_default()) }
    }

    pub(super) fn save(&self) -> anyhow::Result<()> {
        let bytes = serde_json::to_vec(&*self.packages())?;
        quorate_durable::replace(&self.path, &bytes).with_context(|| format!("writing `{}`", self.path.display()))
    }

    /// The files that the registry listed for a release.
    pub(super) fn names(&self, package: &Purl) -> Names {
        self.packages().get(package).map_or_default(|kept| kept.names.clone())
    }

    /// Whether the list is recent. Files can be added to a release at any time.
    pub(super) fn is_listed(&self, package: &Purl, now: Timestamp) -> bool {
        self.packages().get(package).and_then(|kept| kept.listed_at).is_some_and(|at| now < at.plus(DAY))
    }

    pub(super) fn listed(&self, package: &Purl, names: Names, now: Timestamp) {
        let mut packages = self.packages();
        let kept = packages.entry(package.clone()).or_default();
        (kept.names, kept.listed_at) = (names, Some(now));
    }

    /// Whether the last try had the same settings, and is too recent to be repeated.
    pub(super) fn waits(&self, package: &Purl, settings: Digest, now: Timestamp) -> bool {
        self.packages().get(package).and_then(|kept| kept.wait.as_ref()).is_some_and(|wait| wait.settings == settings && now < wait.until)
    }

    /// Why the last try gave no result.
    pub(super) fn failure(&self, package: &Purl) -> Option<Failure> {
        let packages = self.packages();
        let wait = packages.get(package)?.wait.as_ref()?;
        Some(Failure::new(wait.failure.clone()?, wait.is_outage))
    }

    /// Lets a package wait. A release waits no longer than it is old, because a late tag usually comes within minutes.
    pub(super) fn postpone(&self, package: &Purl, Try { settings, at, published, failure }: Try) {
        let mut packages = self.packages();
        let kept = packages.entry(package.clone()).or_default();
        let tries = kept.wait.as_ref().filter(|wait| wait.settings == settings).map_or(0, |wait| wait.tries);
        let age = published.map(|published| Duration::from_secs((at.unix_seconds() - published.unix_seconds()).try_into().unwrap_or(0)));
        let wait = FIRST_WAIT.saturating_mul(2_u32.saturating_pow(tries)).min(DAY).min(age.unwrap_or(DAY));
        let (is_outage, failure) = (failure.as_ref().is_some_and(|failure| failure.is_outage), failure.map(|failure| failure.text));
        kept.wait = Some(Wait { settings, tries: tries.saturating_add(1), until: at.plus(wait), failure, is_outage });
    }

    /// Ends the wait of a package.
    pub(super) fn release(&self, package: &Purl) {
        if let Some(kept) = self.packages().get_mut(package) {
            kept.wait = None;
        }
    }

    fn packages(&self) -> MutexGuard<'_, BTreeMap<Purl, Kept>> {
        self.packages.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn waits_double_up_to_a_day_and_are_short_for_a_young_release() {
        let (dir, package, settings) = (tempfile::tempdir().unwrap(), Purl::pypi("a", "1").unwrap(), Digest::of(b""));
        let minute = |number: i64| Timestamp::from_unix_seconds(1_800_000_000 + 60 * number);
        let waited = |published| {
            let memo = Memo::open(dir.path());
            memo.postpone(&package, Try { settings, at: minute(0), published, failure: None });
            memo.save().unwrap();
            assert!(!memo.waits(&package, Digest::of(b"other settings"), minute(0)));
            (0..2000).find(|number| !memo.waits(&package, settings, minute(*number))).unwrap()
        };
        assert_eq!([(); 7].map(|()| waited(None)), [60, 120, 240, 480, 960, 1440, 1440]);
        assert_eq!(waited(Some(minute(-5))), 5);
    }
}
