//! Finds the packages that a change removes from a lock file whose client would silently install them again, in any version.
//!
//! `Cargo.lock` and requirements files do not prove what their packages need, so a scan cannot tell every such removal from an honest one.

use std::collections::BTreeSet;
use std::path::Path;

use quorate_lockfile::project::Open;
use quorate_lockfile::{Format, decode};
use quorate_proto::Purl;

use crate::File;
use crate::earlier::Earlier;

/// The packages that a lock file has lost.
pub(crate) struct Removal {
    pub(crate) names: BTreeSet<String>,
    /// Whether a tool writes the file, and no package has another version. Only a changed manifest can then explain the removal.
    pub(crate) needs_changed_manifest: bool,
    /// The option with which the client refuses an incomplete file.
    pub(crate) strict_option: &'static str,
}

impl Removal {
    /// Compares `lock` with its earlier state. Returns `None` if it has lost nothing, or if its client would refuse it as incomplete.
    pub(crate) fn of(lock: &File, folder: &Earlier) -> Option<Self> {
        let earlier = decode(&folder.open(&lock.path).ok()?)?;
        let is_of_cargo = match Format::of(&lock.path.to_string_lossy(), &earlier) {
            Format::CargoLock => true,
            Format::Requirements if lock.path.extension()? != "in" => false,
            _ => return None,
        };
        let entries = |open: Open<'_>| Some(lock.items_from(open).ok()?.into_iter().map(|item| item.entry).collect::<Vec<_>>());
        let now = entries(&|path: &Path| lock.open(path))?;
        let then = entries(&|path: &Path| folder.open(path))?;
        // One hash makes pip require a line for every package.
        if now.is_empty() || (!is_of_cargo && now.iter().any(|entry| !entry.digests.is_empty())) {
            return None;
        }
        // A new environment marker removes the pin on some machines.
        let kept: BTreeSet<_> = now.iter().filter_map(|entry| Some((entry.purl.as_ref()?.without_version(), &entry.marker))).collect();
        let is_kept =
            |package: &Purl, marker| [&None, marker].into_iter().any(|marker| kept.contains(&(package.without_version(), marker)));
        let removed = then.iter().filter(|entry| entry.purl.as_ref().is_some_and(|package| !is_kept(package, &entry.marker)));
        let names: BTreeSet<_> = removed.filter_map(|entry| entry.name.clone()).collect();
        let releases: BTreeSet<_> = now.iter().filter_map(|entry| entry.purl.as_ref()).collect();
        let packages: BTreeSet<_> = releases.iter().map(|release| release.without_version()).collect();
        let is_upgraded = |release: &Purl| !releases.contains(release) && packages.contains(&release.without_version());
        let is_generated = is_of_cargo || earlier.contains("# via");
        (!names.is_empty()).then(|| Self {
            names,
            needs_changed_manifest: is_generated && !then.iter().filter_map(|entry| entry.purl.as_ref()).any(is_upgraded),
            strict_option: if is_of_cargo { "--locked" } else { "--no-deps" },
        })
    }
}

/// Returns whether a manifest's change can make a package unnecessary. Comments and added lines cannot, unless they turn features off.
pub(crate) fn may_need_less(manifest: &Path, lock: &File, folder: &Earlier) -> bool {
    let [now, then] = [lock.open(manifest), folder.open(manifest)].map(|bytes| {
        let text = bytes.ok().and_then(|bytes| decode(&bytes)).unwrap_or_default();
        let lines = text.lines().filter_map(|line| line.split('#').next()).map(str::trim).filter(|line| !line.is_empty());
        lines.map(str::to_owned).collect::<Vec<_>>()
    });
    let turned_off = |lines: &[String]| lines.iter().filter(|line| line.contains("false") || line.contains("exclude")).count();
    let mut remaining = now.iter();
    !then.iter().all(|line| remaining.any(|other| other == line)) || turned_off(&now) > turned_off(&then)
}
