//! Keeps the cache of a scan below its size limit, and lists and clears its contents.
//!
//! A scan shares its cache directory with the commands of `quorate-node`. It leaves their toolchains and build environments alone, because
//! those commands manage them, and because an offline machine could not download them again.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::Path;
use std::time::{Duration, SystemTime};

use quorate_durable::found;
use quorate_proto::Timestamp;
use serde::{Deserialize, Serialize};

use super::memory::{FORMER_KINDS, MemoryFolder};
use super::parts::{Part, surplus};
use super::{Cache, Currency};
use crate::owner::user_id;

/// The prefix of the derived files in which a scan stores its facts.
pub const FACTS_PREFIX: &str = "facts-";
/// The longest time for which a scan reuses facts.
pub const FACTS_LIFETIME: Duration = Duration::from_hours(30 * 24);

/// The prefix of the derived files that record that a rebuild has flagged a file.
pub const FLAGGED_PREFIX: &str = "flagged-";

/// The prefixes of the derived files that record when a release was first seen, that a repository's history was once readable, and what
/// rebuilds have flagged.
const REMEMBERED_PREFIXES: [&str; 3] = ["seen-", "history-read-", FLAGGED_PREFIX];
/// The prefixes of the copies of repositories, of their lists of refs, and of the indexes of their files.
const REPOSITORY_PREFIXES: [&str; 3] = ["git-", "forge-", "blobs-"];

/// How long a measurement of the cache's size is used to estimate its current size.
const MEASUREMENT_LIFETIME: Duration = Duration::from_hours(1);
/// The space that the inspection of one package is assumed to add. Few packages need this much, even with their repository.
const INSPECTION_BYTES: u64 = 100_000_000;

/// A kind of content in the cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ContentKind {
    /// Downloaded packages.
    Downloads,
    /// Copies of git repositories.
    Repositories,
    /// Copies of registry pages.
    Pages,
    /// What scans have found about settled packages.
    Facts,
    /// Other files that can be made again, and unfinished files.
    Other,
    /// The toolchains and build environments of `quorate-node`.
    BuildTools,
    /// The remembered releases and first-seen times, which later scans compare with.
    Remembered,
}

/// The result of the last measurement of the cache.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Measurement {
    at: Timestamp,
    size_bytes: u64,
    /// The number of packages that have been inspected since then.
    inspections: u64,
}

impl ContentKind {
    /// All kinds, in the order in which they are shown.
    pub const ALL: [Self; 7] =
        [Self::Downloads, Self::Repositories, Self::Pages, Self::Facts, Self::Other, Self::BuildTools, Self::Remembered];

    /// Returns whether content of this kind counts towards the size limit, and may be removed.
    pub const fn is_removable(self) -> bool {
        !matches!(self, Self::BuildTools | Self::Remembered)
    }

    /// Returns the name of this kind for people.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Downloads => "downloaded packages",
            Self::Repositories => "git repositories",
            Self::Pages => "registry pages",
            Self::Facts => "facts about packages",
            Self::Other => "other files",
            Self::BuildTools => "build tools",
            Self::Remembered => "remembered releases",
        }
    }
}

impl Measurement {
    /// Returns whether the cache may have more than `bytes_max` bytes by now.
    fn may_exceed(&self, bytes_max: u64, now: Timestamp) -> bool {
        let is_outdated = self.inspections > 0 && !Currency::Within(MEASUREMENT_LIFETIME).allows(self.at, now);
        is_outdated || self.size_bytes.saturating_add(self.inspections.saturating_mul(INSPECTION_BYTES)) > bytes_max
    }
}

impl Cache {
    /// Opens the cache at `root` if there is one, so that a mistyped path neither gets a cache nor loses any file.
    pub fn open_existing(root: &Path) -> io::Result<Option<Self>> {
        let exists = root.join("derived").try_exists()? && root.join("locks").try_exists()?;
        exists.then(|| Self::open(root)).transpose()
    }

    /// Returns the size of each kind of content that the cache has.
    pub fn usage(&self) -> io::Result<BTreeMap<ContentKind, u64>> {
        let mut sizes = BTreeMap::new();
        for part in self.parts()? {
            *sizes.entry(self.kind_of(&part.path)).or_default() += part.size_bytes;
        }
        if let Some(memory) = self.part(MemoryFolder::in_cache(self).path) {
            *sizes.entry(ContentKind::Remembered).or_default() += memory.size_bytes;
        }
        Ok(sizes)
    }

    /// Removes the least recently used content until the rest has at most `bytes_max` bytes. Does nothing while another process uses the
    /// cache.
    ///
    /// `inspections` is the number of packages that the caller has inspected. Measuring the cache reads all of its directories, so that is
    /// skipped if the last measurement shows that these packages cannot have filled it.
    pub fn enforce_limit(&self, bytes_max: u64, inspections: u64) -> io::Result<()> {
        let never = Measurement { at: SystemTime::UNIX_EPOCH.into(), size_bytes: 0, inspections: 0 };
        let last = self.own_derived_bytes(&measurement_name()).and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or(never);
        let last = Measurement { inspections: last.inspections.saturating_add(inspections), ..last };
        if last.may_exceed(bytes_max, SystemTime::now().into())
            && let Some(_alone) = self.try_lock_all()?
        {
            let (size_bytes, outcome) = self.shrink(self.removable_parts()?, bytes_max);
            self.record(&Measurement { at: SystemTime::now().into(), size_bytes, inspections: 0 })?;
            return outcome;
        }
        if inspections > 0 { self.record(&last) } else { Ok(()) }
    }

    /// Removes all [removable](ContentKind::is_removable) content, and returns its size. Returns `None`, and removes nothing, while
    /// another process uses the cache.
    pub fn clear(&self) -> io::Result<Option<u64>> {
        let Some(_alone) = self.try_lock_all()? else { return Ok(None) };
        let parts = self.removable_parts()?;
        let size_bytes = parts.iter().map(|part| part.size_bytes).sum();
        self.shrink(parts, 0).1.map(|()| Some(size_bytes))
    }

    /// Removes the `parts` that exceed `bytes_max`. Returns the remaining size, and the last error: one part that cannot be removed, such
    /// as another user's, must not keep the others in the cache.
    fn shrink(&self, parts: Vec<Part>, bytes_max: u64) -> (u64, io::Result<()>) {
        let mut size_bytes: u64 = parts.iter().map(|part| part.size_bytes).sum();
        let mut outcome = Ok(());
        for part in surplus(parts, bytes_max) {
            match self.remove(&part.path) {
                Ok(()) => size_bytes -= part.size_bytes,
                Err(error) => outcome = Err(io::Error::new(error.kind(), format!("cannot remove `{}`: {error}", part.path.display()))),
            }
        }
        (size_bytes, outcome)
    }

    fn removable_parts(&self) -> io::Result<Vec<Part>> {
        let removable = |part: Part| match self.kind_of(&part.path) {
            // Facts are small and save the most work, so they count as used until they expire.
            ContentKind::Facts => Some(Part { used_at: part.used_at.checked_add(FACTS_LIFETIME)?, ..part }),
            kind => kind.is_removable().then_some(part),
        };
        Ok(self.parts()?.into_iter().filter_map(removable).collect())
    }

    fn kind_of(&self, path: &Path) -> ContentKind {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let has_prefix = |prefixes: &[&str]| prefixes.iter().any(|prefix| name.starts_with(prefix));
        if path.starts_with(self.root.join("sha256")) {
            ContentKind::Downloads
        } else if path.starts_with(self.root.join("incoming")) {
            ContentKind::Other
        } else if has_prefix(&REMEMBERED_PREFIXES) || has_prefix(&FORMER_KINDS) {
            ContentKind::Remembered
        } else if has_prefix(&REPOSITORY_PREFIXES) {
            ContentKind::Repositories
        } else if name.starts_with("document-") {
            ContentKind::Pages
        } else if name.starts_with(FACTS_PREFIX) {
            ContentKind::Facts
        } else if path.starts_with(self.toolchains()) || path.is_dir() {
            ContentKind::BuildTools
        } else {
            ContentKind::Other
        }
    }

    /// Moves a directory to the unfinished files before it removes it, because a crash must not leave half of a repository under its name.
    fn remove(&self, path: &Path) -> io::Result<()> {
        if !found(path.symlink_metadata())?.is_some_and(|metadata| metadata.is_dir()) {
            return found(fs::remove_file(path)).map(drop);
        }
        let unfinished = self.root.join("incoming").join(path.file_name().unwrap_or_default());
        if unfinished != path {
            found(fs::remove_dir_all(&unfinished))?;
            fs::rename(path, &unfinished)?;
        }
        fs::remove_dir_all(unfinished)
    }

    fn record(&self, measurement: &Measurement) -> io::Result<()> {
        self.put_own_derived(&measurement_name(), &[&serde_json::to_vec(measurement)?])
    }
}

fn measurement_name() -> String {
    format!("size-{}", user_id())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::fs::{File, FileTimes};

    use super::*;

    /// Writes a derived file of 1,000 bytes that was last used `age_days` ago.
    fn put(cache: &Cache, name: &str, age_days: u64) {
        cache.put_own_derived(name, &[&[0; 1000]]).unwrap();
        let then = SystemTime::now() - Duration::from_hours(24 * age_days);
        let file = File::options().write(true).open(cache.derived(name)).unwrap();
        file.set_times(FileTimes::new().set_accessed(then).set_modified(then)).unwrap();
    }

    #[test]
    fn the_least_recently_used_content_is_removed_first_and_valid_facts_last() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::open(dir.path()).unwrap();
        let files = [("facts-expired", 60), ("document-old", 3), ("document-new", 1), ("facts-valid", 20), ("seen-first", 90)];
        for (name, age_days) in files {
            put(&cache, name, age_days);
        }
        let remaining = || files.map(|(name, _)| cache.derived(name).exists());
        cache.enforce_limit(2500, 1).unwrap();
        assert_eq!(remaining(), [false, false, true, true, true]);
        cache.enforce_limit(1500, 0).unwrap();
        assert_eq!(remaining(), [false, false, false, true, true]);
    }

    #[test]
    fn the_cache_is_measured_only_if_it_may_be_full() {
        let at = Timestamp::from_unix_seconds(1_700_000_000);
        let may_exceed = |inspections, age_hours| {
            let now = at.plus(Duration::from_hours(age_hours));
            Measurement { at, size_bytes: INSPECTION_BYTES, inspections }.may_exceed(3 * INSPECTION_BYTES, now)
        };
        assert_eq!([may_exceed(0, 100), may_exceed(2, 0), may_exceed(3, 0), may_exceed(1, 2)], [false, false, true, true]);
    }

    #[test]
    fn nothing_is_removed_while_the_cache_is_in_use() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::open(dir.path()).unwrap();
        put(&cache, "document-a", 1);
        let in_use = cache.lock_for_use().unwrap();
        cache.enforce_limit(0, 1).unwrap();
        assert_eq!(cache.clear().unwrap(), None);
        assert!(cache.derived("document-a").exists());
        drop(in_use);
        // A program that another test is starting holds the inherited lock for a moment.
        drop(cache.lock(super::super::IN_USE).unwrap());
        cache.enforce_limit(0, 0).unwrap();
        assert!(!cache.derived("document-a").exists());
    }

    #[test]
    fn clearing_keeps_what_is_remembered_and_the_build_tools() {
        let dir = tempfile::tempdir().unwrap();
        assert!(Cache::open_existing(dir.path()).unwrap().is_none());
        let cache = Cache::open(dir.path()).unwrap();
        cache.put(b"download").unwrap();
        for name in ["facts-a", "document-a", "baseline-a", "seen-a", "history-read-a"] {
            put(&cache, name, 1);
        }
        for directory in ["git-a/objects", "toolchains/node/1.0.0", "root-a/usr"] {
            fs::create_dir_all(cache.derived(directory)).unwrap();
        }
        MemoryFolder::in_cache(&cache).write("precedent-1-a", b"release").unwrap();
        let before = cache.usage().unwrap();
        assert_eq!(before.keys().copied().collect::<Vec<_>>(), ContentKind::ALL);

        let (removable, kept): (BTreeMap<_, u64>, BTreeMap<_, u64>) = before.into_iter().partition(|(kind, _)| kind.is_removable());
        assert_eq!(cache.clear().unwrap(), Some(removable.values().sum()));
        assert_eq!(cache.usage().unwrap(), kept);
    }
}
