//! Finds the changes after which cargo would add crates to `Cargo.lock`, which the scan has then not seen.

mod local;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use quorate_lockfile::cargo::{Change, Crate, Effect, Index, LockGraph, Release, Snapshot};
use quorate_lockfile::decode;
use quorate_lockfile::project::{Item, Open, Project, shown};
use serde_json::json;

use crate::File;
use crate::beyond::lock_above;
use crate::directories::too_many;
use crate::names::{Family, lock_family};
use crate::review::{States, for_review_in, listed};
use local::{LocalCrates, Reader, absolute, is_manifest};

/// A cargo project whose manifests or lock file have changed.
///
/// Only a registry's index says what the features of its crates need, so the findings become exact as its answers arrive.
#[derive(Debug)]
pub struct CargoChange {
    lock: File,
    change: Change,
    /// The finding about crates that the lock file loses for no visible reason. It counts only while an index entry is missing.
    pub(crate) removal: Option<Item>,
}

/// The result of comparing all cargo projects below a directory.
#[derive(Default)]
pub(crate) struct Compared {
    pub(crate) changes: Vec<CargoChange>,
    /// The findings that no index can change.
    pub(crate) items: Vec<Item>,
    /// The manifests that were read for any project.
    pub(crate) followed: BTreeSet<PathBuf>,
    /// Those among them that are members of a project's workspace.
    pub(crate) members: BTreeSet<PathBuf>,
}

/// Compares each cargo project that the search has found with the revision.
pub(crate) fn compare(states: States<'_>) -> Compared {
    let of_cargo = states.now.files.iter().filter(|file| lock_family(&file.path) == Some(Family::Cargo));
    let locks: BTreeMap<_, _> = of_cargo.map(|file| (file.path.parent(), file)).collect();
    let mut manifests: Vec<_> = states.now.compared.iter().filter(|file| is_manifest(&file.path)).collect();
    // A workspace comes before its members, which need no comparison of their own.
    manifests.sort_by_key(|file| file.path.components().count());
    let mut compared = Compared::default();
    for manifest @ File { path, .. } in manifests {
        if path.parent() == Some(states.folder.path()) && has_lock_above(manifest) {
            compared.items.push(lock_above(path));
            continue;
        }
        let Some(lock) = path.ancestors().find_map(|directory| locks.get(&Some(directory))) else { continue };
        // The search takes a lock file further up for a crate's own if it names the crate's dependencies.
        let is_left_over = !compared.followed.contains(path) && states.now.files.iter().all(|file| file.path != *path);
        if is_left_over || (lock.path.parent() == path.parent() && !compared.members.contains(path)) {
            compared.add(manifest, lock, states);
        }
    }
    compared
}

/// Returns whether a crate is a member of a workspace outside of its own directory.
fn has_lock_above(manifest: &File) -> bool {
    let open = |path: &Path| manifest.open(path);
    let mut reader = Reader::new(&manifest.path, &open);
    let root = reader.workspace_of(&manifest.path).filter(|root| absolute(root) != absolute(&manifest.path));
    let lock = root.and_then(|root| decode(&open(&root.with_file_name("Cargo.lock")).ok()?));
    lock.zip(reader.read(&manifest.path))
        .is_some_and(|(lock, own)| own.own().is_some_and(|(name, _)| LockGraph::parse(&lock).0.releases_of(name).next().is_some()))
}

impl Compared {
    fn add(&mut self, manifest: &File, lock: &File, states: States<'_>) {
        let (open_now, open_then) = (|path: &Path| lock.open(path), |path: &Path| states.folder.open(path));
        let LocalCrates { workspace: now, unread, is_incomplete } = Reader::new(&manifest.path, &open_now).local_crates(states.now);
        let then = Reader::new(&manifest.path, &open_then).local_crates(states.then);
        self.followed.extend(now.crates.keys().cloned());
        self.members.extend(now.members.iter().cloned());
        self.items.extend(is_incomplete.then(|| too_many(&manifest.path)));
        for other in unread.iter().map(|other| lock.at(other)) {
            if !(then.unread.contains(&other.path) && states.is_unchanged(&other)) {
                let reason = format!("the scan cannot read its requirements, so they may be missing from `{}`", shown(&lock.path));
                self.items.push(for_review_in(&other, reason, &json!(shown(&lock.path))));
            }
        }
        if now != then.workspace || !states.is_unchanged(lock) {
            let graph = |open: Open<'_>| LockGraph::parse(&open(&lock.path).ok().and_then(|bytes| decode(&bytes)).unwrap_or_default()).0;
            let change = Change::new(
                Snapshot { workspace: now, lock: graph(&open_now) },
                Snapshot { workspace: then.workspace, lock: graph(&open_then) },
            );
            self.changes.push(CargoChange { lock: lock.clone(), change, removal: None });
        }
    }
}

impl CargoChange {
    /// Returns the path of the project's `Cargo.lock`.
    pub fn lock_file(&self) -> &Path {
        &self.lock.path
    }

    /// Returns the releases about which the indexes should be asked next.
    pub fn questions(&self, index: &Index) -> BTreeSet<Release> {
        self.change.effect(index).questions
    }

    /// Returns the findings and notes. [`Changes`](crate::Changes) already has those for an empty `index`.
    pub fn findings(&self, index: &Index) -> Project {
        let Effect { gaps, unknown_features, failure, has_unknown_crates, .. } = self.change.effect(index);
        let lock = shown(&self.lock.path);
        let mut by_file = BTreeMap::<_, (BTreeSet<_>, BTreeSet<_>, Vec<_>)>::new();
        for gap in gaps {
            let (path, parent) = match gap.parent {
                Crate::Local(manifest) => (manifest, None),
                Crate::Downloaded(release) => (self.lock.path.clone(), Some(release.name)),
            };
            let (names, parents, requests) = by_file.entry(path).or_default();
            names.insert(gap.name);
            parents.extend(parent);
            requests.push(gap.request);
        }
        let mut items: Vec<_> = self.removal.iter().filter(|_| has_unknown_crates).cloned().collect();
        for (path, (names, parents, requests)) in by_file {
            let reason = if parents.is_empty() {
                format!("it now requires a version of {} that is missing from `{lock}`: update the lock file", listed(&names))
            } else {
                format!("it lacks a version of {} for {}, so cargo may install any: update the lock file", listed(&names), listed(&parents))
            };
            items.push(for_review_in(&self.lock.at(&path), reason, &json!([lock, requests])));
        }
        if let Some(failure) = failure {
            let reason =
                format!("the scan needs the registry's index to tell whether it has every crate that cargo will install: {failure}");
            items.push(Item::unread(&self.lock.path, Some(1), reason));
        } else if !unknown_features.is_empty() {
            let reason = format!(
                "the change switches on {}, and the scan has no index entry that says which crates that adds: \
                 check the lock file with `cargo fetch --locked`",
                listed(&unknown_features)
            );
            items.push(for_review_in(&self.lock, reason, &json!(unknown_features)));
        }
        let note = (has_unknown_crates && items.is_empty()).then(|| {
            format!(
                "the scan has no index entry for some crates in `{lock}`, so it cannot tell whether they need others: build with `--locked`"
            )
        });
        Project { items, notes: note.into_iter().collect() }
    }
}
