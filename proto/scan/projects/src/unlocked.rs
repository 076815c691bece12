//! Finds the changes that can decide what is installed although no lock file shows them: in the settings of package clients, and in
//! manifests. Implements `docs/spec/cli.md`, section "Changed files".

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_lockfile::client_settings::{self, FILE_NAMES, SettingsChange};
use quorate_lockfile::declared::{Locked, Manifest};
use quorate_lockfile::project::Item;
use quorate_lockfile::{Source, decode};
use quorate_proto::PackageType;

use crate::earlier::Earlier;
use crate::locks::project_of;
use crate::manifest::mentions;
use crate::names::{Family, Kind, kind};
use crate::read::is_missing;
use crate::search::Found;
use crate::tracked::Tracked;
use crate::{File, Origin};

/// The most keys or packages that a row names.
const NAMED_MAX: usize = 5;

/// Returns an item for each settings file or manifest whose change needs a review. `then` has those of the revision, and `above` the
/// settings in the directories above the searched one.
pub(crate) fn changes(folder: &Earlier, now: &Found, then: &[File], above: &[File]) -> Vec<Item> {
    let mut seen = BTreeSet::new();
    let files = now.compared.iter().chain(then).chain(above).filter(|file| seen.insert(&file.path));
    files.filter_map(|file| change_of(file, folder, now)).collect()
}

/// Returns the paths at which clients look for settings in the directory of `folder`, and above it in the same checkout.
pub(crate) fn settings_above(folder: &Earlier) -> Vec<PathBuf> {
    let directories = std::iter::successors(Some(folder.path().to_owned()), |directory| Some(directory.join("..")));
    directories.take(folder.depth() + 1).flat_map(|directory| FILE_NAMES.map(|name| directory.join(name))).collect()
}

/// Returns whether a manifest without a lock file has the dependencies that it had at the revision.
pub(crate) fn has_same_dependencies(file: &File, folder: &Earlier) -> bool {
    let states = file.open(&file.path).ok().zip(folder.open(&file.path).ok());
    let manifests = states.and_then(|(now, then)| manifest(&file.path, &now).zip(manifest(&file.path, &then)));
    manifests.is_some_and(|(now, then)| now.has_dependencies_of(&then))
}

fn change_of(file: &File, folder: &Earlier, found: &Found) -> Option<Item> {
    let path = &file.path;
    let now = file.open(path);
    if folder.has_same(path, &now) {
        return None;
    }
    let then = folder.open(path);
    // An untracked file is no part of the change. CI jobs often write one.
    let was_committed = !then.as_ref().is_err_and(is_missing);
    let has_shared_settings = || client_settings::is_settings_file(path) && (was_committed || Tracked::has(path));
    let now = match now {
        Err(error) if is_missing(&error) => Vec::new(),
        // A link out of the project leads to the user's own settings.
        Err(_) if then.as_ref().is_err_and(|error| !is_missing(error)) => return None,
        Err(error) => return has_shared_settings().then(|| Item::unread(path, Some(1), error.to_string())),
        Ok(now) => now,
    };
    let then = then.unwrap_or_default();
    let reason = match client_settings::change(path, &then, &now).filter(|_| has_shared_settings()) {
        Some(SettingsChange::Keys(keys)) => {
            format!("it changes {}, which can decide what a package client installs or runs", listed(&keys))
        }
        Some(SettingsChange::Whole) => "a package client runs it or takes settings from it, and its content cannot be checked".to_owned(),
        None => {
            let names = unlocked_dependencies(path, &then, &now, found)?;
            format!("its lock file does not have what it now requires of {}: update the lock file", listed(&names))
        }
    };
    let mut item = Item::unread(path, Some(1), reason);
    item.entry.make_reviewable(file.digest_of(path));
    Some(item)
}

/// Returns the packages for which a changed manifest asks anew, and that the lock files of its project do not cover.
fn unlocked_dependencies(path: &Path, then: &[u8], now: &[u8], found: &Found) -> Option<BTreeSet<String>> {
    let now = manifest(path, now)?;
    let earlier = manifest(path, then).map(|then| then.declared()).unwrap_or_default();
    let mut new = &now.declared() - &earlier;
    // A manifest that no lock file covers has an item already.
    if new.is_empty() || found.files.iter().any(|file| file.path == path) {
        return None;
    }
    let mut locked = locked_for(path, now.kind(), found)?;
    new.retain(|declared| !locked.covers(declared));
    for sibling in found.compared.iter().filter(|other| !new.is_empty() && other.path.file_name() == path.file_name()) {
        let sibling = sibling.open(&sibling.path).ok().and_then(|bytes| manifest(path, &bytes));
        if let Some((name, version)) = sibling.as_ref().and_then(Manifest::own) {
            locked.add_package(name, version);
        }
    }
    let names: BTreeSet<_> = new.into_iter().filter(|declared| !locked.covers(declared)).map(|declared| declared.name).collect();
    (!names.is_empty()).then_some(names)
}

/// Reads the lock files that are nearest to a manifest, and those further up that name its directory. Returns `None` if it has none.
fn locked_for(manifest: &Path, ecosystem: PackageType, found: &Found) -> Option<Locked> {
    let family = match ecosystem {
        PackageType::Npm => Family::Npm,
        PackageType::Cargo => Family::Cargo,
        _ => Family::Python,
    };
    let is_lock = |file: &&File| file.origin == Origin::Found && kind(&file.path) == Some(Kind::Lock(Some(family)));
    let locks: Vec<_> = found.files.iter().filter(is_lock).collect();
    let nearest = manifest.ancestors().find(|directory| locks.iter().any(|lock| project_of(&lock.path) == *directory))?;
    let mut locked = Locked::new(ecosystem);
    for lock in locks {
        let project = project_of(&lock.path);
        let Some(member) = manifest.parent().and_then(|own| own.strip_prefix(project).ok()) else { continue };
        let text = lock.open(&lock.path).ok().and_then(|bytes| decode(&bytes)).unwrap_or_default();
        if project != nearest && !mentions(&text, &member.to_string_lossy().replace('\\', "/")) {
            continue;
        }
        locked.add_text(&text);
        for Item { entry, .. } in lock.items_from(&|path| lock.open(path)).unwrap_or_default() {
            // A link has no version, so the manifest that it leads to decides.
            let version = entry.version.as_deref().or((entry.source != Some(Source::Registry)).then_some("0.0.0"));
            for name in entry.name.iter().chain(&entry.alias) {
                locked.add_package(name, version);
            }
        }
    }
    Some(locked)
}

fn manifest(path: &Path, bytes: &[u8]) -> Option<Manifest> {
    Manifest::parse(&path.file_name()?.to_string_lossy(), &decode(bytes)?)
}

fn listed(names: &BTreeSet<String>) -> String {
    let shown: Vec<_> = names.iter().take(NAMED_MAX).map(|name| format!("`{name}`")).collect();
    format!("{}{}", shown.join(", "), if names.len() > NAMED_MAX { " and more" } else { "" })
}
