//! Compares the checksums in npm lock files with the published file.
//!
//! Results identify a file only by its SHA-256, while npm lock files use other algorithms such as SHA-512, so the file must be hashed
//! again.

use data_encoding::{BASE64, HEXLOWER};
use quorate_lockfile::Entry;
use quorate_proto::{Digest, PackageType};
use quorate_registries::cache::Cache;
use quorate_registries::integrity::Integrity;

/// Returns whether `entry` is an npm package that is pinned only by checksums other than SHA-256.
pub(crate) fn has_only_others(entry: &Entry) -> bool {
    entry.purl.as_ref().is_some_and(|purl| purl.kind() == Some(PackageType::Npm)) && !entry.digests.is_empty() && entry.sha256().is_empty()
}

/// Returns whether the published file matches every checksum in `entry`.
///
/// Returns `None` if the file is not in the cache or a checksum cannot be evaluated.
pub(crate) fn are_kept(entry: &Entry, published: Digest, cache: &Cache) -> Option<bool> {
    let bytes = std::fs::read(cache.get(published)?).ok()?;
    let is_kept = |pinned: &str| {
        let (algorithm, hex) = pinned.split_once(':')?;
        let integrity = Integrity::parse(&format!("{algorithm}-{}", BASE64.encode(&HEXLOWER.decode(hex.as_bytes()).ok()?)), None);
        Some(integrity.verify(bytes.as_slice()).ok()?.is_none())
    };
    entry.digests.iter().try_fold(true, |so_far, pinned| Some(is_kept(pinned.as_str())? && so_far))
}
