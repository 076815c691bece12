//! Finds the workspaces that reach beyond what a scan of changes reads. Without an item, a change to the unread part would pass.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_lockfile::project::{Item, NAMES};

use crate::File;
use crate::coverage::parse;
use crate::earlier::Earlier;
use crate::locks::Locks;
use crate::names::{Kind, kind};
use crate::search::Found;
use crate::unlocked::for_review;

const LOCK_ABOVE: &str = "its workspace's lock file is above the scanned directory: scan the directory that has that lock file";
const MEMBERS_OUTSIDE: &str = "its workspace has members outside of its directory, and the scan does not compare those with its lock file";

/// Returns an item for each such workspace, even if nothing in it has changed.
pub(crate) fn workspaces(folder: &Earlier, now: &Found) -> Vec<Item> {
    let members = now.files.iter().filter(|file| file.path.parent() == Some(folder.path()) && has_lock_above(file, folder));
    let members = members.map(|file| Item::unread(&file.path, Some(1), LOCK_ABOVE.to_owned()));
    members
        .chain(now.compared.iter().filter(|file| has_members_outside(file)).map(|file| for_review(file, MEMBERS_OUTSIDE.to_owned())))
        .collect()
}

/// Returns whether a lock file between the scanned directory and the top of the checkout covers a manifest in the scanned directory.
fn has_lock_above(file: &File, folder: &Earlier) -> bool {
    let (Some(Kind::Manifest(family)), Ok(manifest)) = (kind(&file.path), file.path.canonicalize()) else { return false };
    let above = manifest.ancestors().skip(2).take(folder.depth());
    let paths: BTreeSet<PathBuf> =
        above.flat_map(|directory| NAMES.map(|name| directory.join(name))).filter(|path| path.exists()).collect();
    let open = |path: &Path| file.open(path);
    !paths.is_empty() && Locks::among(&paths, &open).cover(family, &manifest)
}

fn has_members_outside(file: &File) -> bool {
    // Few manifests have two dots in a row, so most need no parsing.
    let bytes = file.open(&file.path).ok().filter(|bytes| bytes.windows(2).any(|pair| pair == b".."));
    let manifest = bytes.and_then(|bytes| parse(&file.path, &bytes));
    manifest.is_some_and(|manifest| manifest.member_patterns().any(|pattern| pattern.trim_start_matches("./").starts_with("..")))
}
