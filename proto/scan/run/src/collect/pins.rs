//! Compares the hashes in dependency files with the published file.
//!
//! Results identify a file only by its SHA-256, while npm lock files use other algorithms such as SHA-512, so the file must be hashed
//! again. The checksums that match are stored with the facts about the file.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::Path;

use data_encoding::{BASE64, HEXLOWER};
use quorate_lockfile::Entry;
use quorate_proto::{Digest, ModuleSum, PackageType};
use quorate_registries::cache::Cache;
use quorate_registries::integrity::Integrity;

/// Whether the dependency files pin a certain file. Among several entries, the greatest value counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PinMatch {
    Same,
    /// An entry has no hash that can be compared with the file, so it installs whatever the registry publishes.
    Unpinned,
    Different,
}

impl PinMatch {
    pub(crate) const fn of(is_same: bool) -> Self {
        if is_same { Self::Same } else { Self::Different }
    }
}

/// Returns whether `entry` is an npm package that is pinned only by checksums other than SHA-256.
pub(crate) fn has_only_others(entry: &Entry) -> bool {
    entry.purl.as_ref().is_some_and(|purl| purl.kind() == Some(PackageType::Npm)) && !entry.digests.is_empty() && entry.sha256().is_empty()
}

/// Compares the hashes in `entries` with a file that has this SHA-256, these other `checksums` and, if it is a Go module, this `sum`.
pub(crate) fn compare(entries: &[Entry], digest: Digest, checksums: &BTreeSet<String>, sum: Option<ModuleSum>) -> PinMatch {
    // Go verifies a module against `go.sum`, whichever of the project's files names the module.
    let mut sums = entries.iter().flat_map(Entry::sums).peekable();
    if sums.peek().is_some() {
        return PinMatch::of(sums.all(|pinned| sum == Some(pinned)));
    }
    compare_file(entries, digest, checksums)
}

/// Compares the hashes in `entries` with a file that has this SHA-256 and these other `checksums`. The sums of Go modules are ignored.
pub(crate) fn compare_file(entries: &[Entry], digest: Digest, checksums: &BTreeSet<String>) -> PinMatch {
    // The actions of one repository share a release, and each pins only its own file.
    if entries.iter().any(|entry| entry.action().is_some()) {
        return PinMatch::of(entries.iter().any(|entry| entry.sha256().contains(&digest)));
    }
    let of_entry = |entry: &Entry| match entry.sha256() {
        _ if has_only_others(entry) => PinMatch::of(are_among(entry, checksums)),
        pinned if pinned.is_empty() => PinMatch::Unpinned,
        pinned => PinMatch::of(pinned.contains(&digest)),
    };
    entries.iter().map(of_entry).max().unwrap_or(PinMatch::Unpinned)
}

/// Returns the checksums other than SHA-256 in `entries` that the published file matches. There are none if it is not in the cache.
pub(crate) fn matching(entries: &[Entry], published: Digest, cache: &Cache) -> BTreeSet<String> {
    let entries = entries.iter().filter(|entry| has_only_others(entry));
    let pinned: BTreeSet<_> = entries.flat_map(|entry| &entry.digests).map(|pinned| pinned.as_str().to_owned()).collect();
    let Some(path) = (!pinned.is_empty()).then(|| cache.get(published)).flatten() else { return BTreeSet::new() };
    pinned.into_iter().filter(|pinned| is_kept(pinned, &path) == Some(true)).collect()
}

/// Returns whether the published file matches every checksum in `entry`. The file is not read if its `known` checksums tell.
///
/// Returns `None` if the file is needed but not in the cache, or if a checksum cannot be evaluated.
pub(crate) fn are_kept(entry: &Entry, published: Digest, known: Option<&BTreeSet<String>>, cache: &Cache) -> Option<bool> {
    if let Some(answer) = known.and_then(|known| by_checksums(entry, known)) {
        return Some(answer);
    }
    let path = cache.get(published)?;
    entry.digests.iter().try_fold(true, |so_far, pinned| Some(is_kept(pinned.as_str(), &path)? && so_far))
}

/// Returns whether a file with these `known` checksums matches every checksum in `entry`, or `None` if they lack an algorithm for that.
pub(crate) fn by_checksums(entry: &Entry, known: &BTreeSet<String>) -> Option<bool> {
    let algorithms: BTreeSet<_> = known.iter().filter_map(|checksum| checksum.split(':').next()).collect();
    let is_comparable = |pinned: &str| pinned.split(':').next().is_some_and(|algorithm| algorithms.contains(algorithm));
    entry.digests.iter().all(|pinned| is_comparable(pinned.as_str())).then(|| are_among(entry, known))
}

fn are_among(entry: &Entry, checksums: &BTreeSet<String>) -> bool {
    entry.digests.iter().all(|pinned| checksums.contains(pinned.as_str()))
}

fn is_kept(pinned: &str, path: &Path) -> Option<bool> {
    let (algorithm, hex) = pinned.split_once(':')?;
    let integrity = Integrity::parse(&format!("{algorithm}-{}", BASE64.encode(&HEXLOWER.decode(hex.as_bytes()).ok()?)), None);
    Some(integrity.verify(File::open(path).ok()?).ok()?.is_none())
}
