//! Finds the settings with which a project makes cargo compile a directory in place of a registry's crate.
//!
//! `Cargo.lock` does not show them, and no checksum of the lock file covers the files in such a directory.

use std::io::ErrorKind::{NotADirectory, NotFound};
use std::path::Path;

use quorate_proto::Digest;
use toml::{Table, Value};

use crate::decode;
use crate::hosts::is_fetched;
use crate::project::{Item, Open, Refusal};
use crate::syntax::from_toml;

const CONFIGURATIONS: [&str; 2] = [".cargo/config", ".cargo/config.toml"];
/// The keys that override crates, or that name further files with settings.
const OVERRIDES: [&str; 3] = ["include", "patch", "paths"];
/// The keys of a `[source]` table with which cargo still verifies each crate's checksum.
const VERIFIED: [&str; 7] = ["branch", "git", "local-registry", "registry", "replace-with", "rev", "tag"];

/// Marks the crates of `lock_file` as patched if a configuration in its directory or above may override any of them.
pub(super) fn mark(lock_file: &Path, items: &mut [Item], open: Open<'_>) {
    if !lock_file.ends_with("Cargo.lock") {
        return;
    }
    // A relative path does not name the directories above the current one, whose settings apply too.
    let depth = std::path::absolute(lock_file).map_or(0, |path| path.ancestors().skip(1).count());
    let directories = std::iter::successors(Some(lock_file.with_file_name("")), |directory| Some(directory.join("..")));
    let paths = directories.take(depth).flat_map(|directory| CONFIGURATIONS.map(|name| directory.join(name)));
    let overrides: Vec<_> = paths.filter_map(|path| overrides_in(&path, open)).collect();
    for item in items.iter_mut().filter(|item| !overrides.is_empty() && is_fetched(&item.entry)) {
        item.entry.patched = true;
        item.entry.installation.fingerprints.extend(overrides.iter().copied());
    }
}

/// Returns a digest of the overrides in a configuration, or `None` if it has none. A file that cannot be read may have any.
fn overrides_in(path: &Path, open: Open<'_>) -> Option<Digest> {
    let content = match open(path) {
        Ok(content) => content,
        // A file outside of the project holds the user's own settings.
        Err(error) if matches!(error.kind(), NotFound | NotADirectory) || Refusal::of(&error).is_some() => return None,
        Err(_) => return Some(Digest::of(b"\0unreadable configuration")),
    };
    let Some(mut settings) = decode(&content).and_then(|text| from_toml::<Table>(&text).ok()) else { return Some(Digest::of(&content)) };
    let is_verified = |source: &Value| source.as_table().is_some_and(|source| source.keys().all(|key| VERIFIED.contains(&key.as_str())));
    let are_verified = |sources: &Value| sources.as_table().is_some_and(|sources| sources.values().all(is_verified));
    settings.retain(|key, value| OVERRIDES.contains(&key) || (key == "source" && !are_verified(value)));
    (!settings.is_empty()).then(|| Digest::of(format!("{settings:?}").as_bytes()))
}
