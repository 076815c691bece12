//! Finds the workspaces that reach beyond what a scan of changes reads. Without an item, a change to the unread part would pass.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_lockfile::declared::Manifest;
use quorate_lockfile::project::{Item, NAMES};

use crate::File;
use crate::coverage::Coverage;
use crate::earlier::Earlier;
use crate::locks::Locks;
use crate::names::{Family, Kind, kind};
use crate::review::for_review;
use crate::search::Found;

const LOCK_ABOVE: &str = "its workspace's lock file is above the scanned directory: scan the directory that has that lock file";
const MEMBERS_OUTSIDE: &str = "its workspace has members outside of its directory, and the scan does not compare those with its lock file";

/// Returns an item for each such workspace, even if nothing in it has changed.
pub(crate) fn workspaces(folder: &Earlier, now: &Found, coverage: &Coverage<'_>) -> Vec<Item> {
    let members = now.files.iter().filter(|file| file.path.parent() == Some(folder.path()) && has_lock_above(file, folder));
    let roots = now.compared.iter().filter(|file| coverage.manifest(&file.path).is_some_and(has_members_outside));
    members.map(|file| lock_above(&file.path)).chain(roots.map(|file| for_review(file, MEMBERS_OUTSIDE.to_owned()))).collect()
}

/// Returns the item for a workspace's member that is scanned alone.
pub(crate) fn lock_above(manifest: &Path) -> Item {
    Item::unread(manifest, Some(1), LOCK_ABOVE.to_owned())
}

/// Returns whether a lock file between the scanned directory and the top of the checkout covers a manifest in the scanned directory.
fn has_lock_above(file: &File, folder: &Earlier) -> bool {
    let (Some(Kind::Manifest(family)), Ok(manifest)) = (kind(&file.path), file.path.canonicalize()) else { return false };
    let above = manifest.ancestors().skip(2).take(folder.depth());
    let paths: BTreeSet<PathBuf> =
        above.flat_map(|directory| NAMES.map(|name| directory.join(name))).filter(|path| path.exists()).collect();
    let open = |path: &Path| file.open(path);
    // A `Cargo.lock` does not say where its members are, so their manifests decide.
    family != Family::Cargo && !paths.is_empty() && Locks::among(&paths, &open).cover(family, &manifest)
}

fn has_members_outside(manifest: &Manifest) -> bool {
    manifest.member_patterns().any(|pattern| pattern.trim_start_matches("./").starts_with(".."))
}
