//! Compares the checksums of npm's lock files with the published file. Results name only its SHA-256, which those files lack.

use data_encoding::{BASE64, HEXLOWER};
use quorate_lockfile::Entry;
use quorate_proto::{Digest, PackageType};
use quorate_registries::cache::Cache;
use quorate_registries::integrity::Integrity;

/// Whether an entry pins its file only by such checksums.
pub(crate) fn has_only_others(entry: &Entry) -> bool {
    entry.purl.as_ref().is_some_and(|purl| purl.kind() == Some(PackageType::Npm)) && !entry.digests.is_empty() && entry.sha256().is_empty()
}

/// Whether the published file has every checksum of the entry. `None` if the cache lacks the file.
pub(crate) fn are_kept(entry: &Entry, published: Digest, cache: &Cache) -> Option<bool> {
    let bytes = std::fs::read(cache.get(published)?).ok()?;
    let is_kept = |pinned: &str| {
        let (algorithm, hex) = pinned.split_once(':')?;
        let integrity = Integrity::parse(&format!("{algorithm}-{}", BASE64.encode(&HEXLOWER.decode(hex.as_bytes()).ok()?)), None);
        Some(integrity.verify(bytes.as_slice()).ok()?.is_none())
    };
    entry.digests.iter().try_fold(true, |so_far, pinned| Some(is_kept(pinned.as_str())? && so_far))
}
