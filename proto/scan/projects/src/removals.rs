//! Finds the packages that a change removes from a lock file whose client would silently install them again, in any version.
//!
//! `Cargo.lock` and requirements files do not prove what their packages need, so a scan cannot tell every such removal from an honest one.

use std::collections::BTreeSet;
use std::path::Path;

use quorate_lockfile::decode;
use quorate_lockfile::project::Open;

use crate::File;
use crate::earlier::Earlier;

/// The packages that a lock file has lost.
pub(crate) struct Removal {
    pub(crate) names: BTreeSet<String>,
    /// Whether a tool writes the file, and no package was added or upgraded. Only a changed manifest can then explain the removal.
    pub(crate) needs_changed_manifest: bool,
    /// The option with which the client refuses an incomplete file.
    pub(crate) strict_option: &'static str,
}

impl Removal {
    /// Compares `lock` with its earlier state. Returns `None` if it has lost nothing, or if its client would refuse it as incomplete.
    pub(crate) fn of(lock: &File, folder: &Earlier) -> Option<Self> {
        let is_of_cargo = lock.path.ends_with("Cargo.lock");
        if !is_of_cargo && lock.path.extension()? != "txt" {
            return None;
        }
        let entries = |open: Open<'_>| Some(lock.items_from(open).ok()?.into_iter().map(|item| item.entry).collect::<Vec<_>>());
        let now = entries(&|path: &Path| lock.open(path))?;
        let then = entries(&|path: &Path| folder.open(path))?;
        // One hash makes pip require a line for every package.
        if now.is_empty() || (!is_of_cargo && now.iter().any(|entry| !entry.digests.is_empty())) {
            return None;
        }
        let kept: BTreeSet<_> = now.iter().filter_map(|entry| Some(entry.purl.as_ref()?.without_version())).collect();
        let removed = then.iter().filter(|entry| entry.purl.as_ref().is_some_and(|purl| !kept.contains(&purl.without_version())));
        let names: BTreeSet<_> = removed.filter_map(|entry| entry.name.clone()).collect();
        let releases: BTreeSet<_> = then.iter().map(|entry| &entry.purl).collect();
        let is_generated = is_of_cargo || decode(&folder.open(&lock.path).ok()?)?.contains("# via");
        (!names.is_empty()).then(|| Self {
            names,
            needs_changed_manifest: is_generated && now.iter().all(|entry| releases.contains(&entry.purl)),
            strict_option: if is_of_cargo { "--locked" } else { "--no-deps" },
        })
    }
}
