//! Finds the changes that can decide what is installed although no lock file shows them: in the settings of package clients, in
//! manifests, and in the dependencies that a lock file leaves open.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_lockfile::cargo::Index;
use quorate_lockfile::client_settings::{self, FILE_NAMES, SettingsChange};
use quorate_lockfile::declared::{Manifest, is_script};
use quorate_lockfile::project::{Item, Open, shown};
use quorate_lockfile::{decode, unanswered};

use crate::cargo::{self, CargoChange};
use crate::coverage::Coverage;
use crate::earlier::Earlier;
use crate::locks::script_of;
use crate::manifest::parse;
use crate::names::{family, is_installed_by_yarn, is_searched_lock, lock_family};
use crate::read::is_missing;
use crate::removals::{Removal, loses_extras, may_need_less};
use crate::review::{States, for_review, listed};
use crate::search::Found;
use crate::tracked::Tracked;
use crate::{File, Origin, beyond, outdated, unpinned};

/// What a change does apart from the entries of lock files.
pub(crate) struct Unlocked {
    /// The findings about files whose change needs a review.
    pub(crate) items: Vec<Item>,
    /// The manifests without a lock file whose own item is not needed, because they were compared with the lock files that install them.
    pub(crate) locked_elsewhere: BTreeSet<PathBuf>,
    /// The changed cargo projects, whose findings are not among the `items`.
    pub(crate) cargo_changes: Vec<CargoChange>,
}

/// Compares the files that a search has found with those of the revision. `above` has the settings in the directories above the searched one.
pub(crate) fn changes(states @ States { folder, now, then }: States<'_>, above: &[File], notes: &mut BTreeSet<String>) -> Unlocked {
    let (changed, coverage) = (changed_files(states), Coverage::of(now, &File::open));
    let (outdated, mut cargo) = (outdated::compare(states, &coverage, &changed), cargo::compare(states));
    notes.extend(outdated.notes.into_iter().chain(unpinned::notes(states, &coverage, &changed)));
    let of_cargo: Vec<_> = cargo.changes.iter().flat_map(|change| change.findings(&Index::new()).items).collect();
    let explained: BTreeSet<_> = outdated.items.iter().chain(&cargo.items).chain(&of_cargo).map(|item| item.file.clone()).collect();
    let mut seen = BTreeSet::new();
    let files = now.compared.iter().chain(&then.compared).chain(above).chain(&outdated.followed).filter(|file| seen.insert(&file.path));
    let changes_of = |file: &File| {
        let of_lock = is_searched_lock(&file.path).then(|| change_of_lock(file, folder)).flatten();
        of_lock.into_iter().chain(change_of_settings(file, folder))
    };
    let mut items: Vec<_> = files.flat_map(changes_of).chain(outdated.items).chain(cargo.items).collect();
    items.extend(
        of_removals(folder, now, &changed, &mut cargo.changes, notes).into_iter().chain(beyond::workspaces(folder, now, &coverage)),
    );
    items.extend(
        unlocked_scripts(now, then).chain(uncompiled_inputs(now, then)).chain(orphaned_locks(folder, now)).chain(newly_excluded(now, then)),
    );
    items.extend(changed_look_alikes(states));
    let followed = outdated.followed.iter().map(|file| &file.path).chain(cargo.followed.difference(&cargo.members));
    Unlocked { items, locked_elsewhere: locked_elsewhere(states, followed, &explained), cargo_changes: cargo.changes }
}

/// Returns the manifests without a lock file that a finding has `explained`, or that need no more than to be `followed` as a dependency.
fn locked_elsewhere<'p>(
    states: States<'_>,
    followed: impl Iterator<Item = &'p PathBuf>,
    explained: &BTreeSet<String>,
) -> BTreeSet<PathBuf> {
    let followed: BTreeSet<_> = followed.filter_map(|path| path.canonicalize().ok()).collect();
    let is_installed = |file: &File| file.path.canonicalize().is_ok_and(|path| followed.contains(&path)) && !needs_own_lock(file, states);
    let unlocked = states.now.files.iter().filter(|file| matches!(file.origin, Origin::Unreadable(_)));
    unlocked.filter(|file| explained.contains(&shown(&file.path)) || is_installed(file)).map(|file| file.path.clone()).collect()
}

/// Returns whether a local dependency newly leaves something unpinned that only its developers install, such as a test library.
fn needs_own_lock(file: &File, States { folder, then, .. }: States<'_>) -> bool {
    let had_no_lock = then.files.iter().any(|earlier| earlier.path == file.path);
    let earlier = folder.open(&file.path).ok().filter(|_| had_no_lock).and_then(|bytes| parse(&file.path, &bytes));
    let now = file.open(&file.path).ok().and_then(|bytes| parse(&file.path, &bytes));
    now.is_none_or(|now| now.differs_for_developers(earlier.as_ref()))
}

/// Returns the paths at which clients look for settings in the directory of `folder`, and above it in the same checkout.
pub(crate) fn settings_above(folder: &Earlier) -> Vec<PathBuf> {
    let directories = std::iter::successors(Some(folder.path().to_owned()), |directory| Some(directory.join("..")));
    directories.take(folder.depth() + 1).flat_map(|directory| FILE_NAMES.map(|name| directory.join(name))).collect()
}

/// Returns an item if a change to the file can decide what a package client installs or runs.
fn change_of_settings(file: &File, folder: &Earlier) -> Option<Item> {
    let path = &file.path;
    let now = file.open(path);
    if folder.has_same(path, &now) {
        return None;
    }
    let then = folder.open(path);
    // An untracked file is no part of the change. CI jobs often write one.
    let was_committed = !then.as_ref().is_err_and(is_missing);
    let has_shared_settings = || (client_settings::is_settings_file(path) || is_script(path)) && (was_committed || Tracked::has(path));
    let now = match now {
        Err(error) if is_missing(&error) => Vec::new(),
        // A link out of the project leads to the user's own settings.
        Err(_) if then.as_ref().is_err_and(|error| !is_missing(error)) => return None,
        Err(error) => return has_shared_settings().then(|| Item::unread(path, Some(1), error.to_string())),
        Ok(now) => now,
    };
    let then = then.unwrap_or_default();
    let reason = match client_settings::change(path, &then, &now).filter(|_| has_shared_settings())? {
        SettingsChange::Keys(keys) => format!("it changes {}, which can decide what a package client installs or runs", listed(&keys)),
        SettingsChange::Whole => "a package client runs it or takes settings from it, and its content cannot be checked".to_owned(),
    };
    Some(for_review(file, reason))
}

/// Returns an item for each changed file that a package client may read, because the scan cannot say then that nothing has changed.
fn changed_look_alikes(states @ States { now, then, .. }: States<'_>) -> impl Iterator<Item = Item> {
    let is_gone = |file: &&File| now.look_alikes.iter().chain(&now.files).all(|other| other.path != file.path);
    let gone = then.look_alikes.iter().filter(is_gone).map(|file| File { sparse: now.sparse.clone(), ..file.clone() });
    let is_shared = move |file: &File| states.folder.open(&file.path).is_ok() || Tracked::has(&file.path);
    let changed = now.look_alikes.iter().cloned().chain(gone).filter(move |file| !states.is_unchanged(file) && is_shared(file));
    changed.map(|file| {
        let reason = if is_installed_by_yarn(&file.path) {
            "Yarn loads packages from it, and the scan cannot compare it with the registry: run `yarn install --immutable --check-cache` \
             and then `git diff --exit-code` in CI, and exclude it in quorate.toml"
        } else {
            "the scan cannot read it, and its name suggests that it decides what is installed: review it, or exclude it in quorate.toml"
        };
        for_review(&file, reason.to_owned())
    })
}

/// Returns an item for each Python script that still has dependencies, and has lost its lock file.
fn unlocked_scripts(now: &Found, then: &Found) -> impl Iterator<Item = Item> {
    let has_lost_lock = |script: &&File| is_script(&script.path) && now.compared.iter().all(|file| file.path != script.path);
    let scripts = then.compared.iter().filter(has_lost_lock).map(|script| File { sparse: now.sparse.clone(), ..script.clone() });
    let has_dependencies = |script: &File| {
        script.open(&script.path).is_ok_and(|bytes| parse(&script.path, &bytes).is_none_or(|manifest| !manifest.declared().is_empty()))
    };
    scripts.filter(has_dependencies).map(|script| for_review(&script, "no lock file pins its dependencies any longer".to_owned()))
}

/// Returns an item for each input of pip-compile that has lost its compiled file.
fn uncompiled_inputs(now: &Found, then: &Found) -> impl Iterator<Item = Item> {
    // The search finds such an input only if it has no compiled file.
    let inputs = now.files.iter().filter(|file| file.path.extension().is_some_and(|extension| extension == "in"));
    let was_compiled = |input: &&File| then.files.iter().any(|earlier| earlier.path == input.path.with_extension("txt"));
    inputs
        .filter(was_compiled)
        .map(|input| for_review(input, "its compiled file is gone, so nothing pins its indirect dependencies".to_owned()))
}

/// Returns an item for each lock file whose script is gone. uv runs a renamed script without its lock file.
fn orphaned_locks(folder: &Earlier, now: &Found) -> impl Iterator<Item = Item> {
    let is_orphaned =
        |lock: &&File| script_of(&lock.path).is_some_and(|script| lock.open(&script).is_err() && folder.open(&script).is_ok());
    now.files.iter().filter(is_orphaned).map(|lock| for_review(lock, "its script is gone: rename or remove it too".to_owned()))
}

/// Returns an item for each file that the revision's scan covered, and that the change makes look like a part of a vendored package.
fn newly_excluded(now: &Found, then: &Found) -> impl Iterator<Item = Item> {
    let was_covered = |file: &&File| then.files.iter().chain(&then.compared).any(|earlier| earlier.path == file.path);
    now.excluded.iter().filter(was_covered).map(|file| for_review(file, "it now counts as vendored, so scans skip it".to_owned()))
}

/// Returns an item if a lock file no longer answers a dependency of one of its packages. Removing an override can cause that too.
fn change_of_lock(lock: &File, folder: &Earlier) -> Option<Item> {
    let inputs = [lock.path.clone(), lock.path.with_file_name("package.json"), lock.path.with_file_name(".npmrc")];
    if inputs.iter().all(|path| folder.has_same(path, &lock.open(path))) {
        return None;
    }
    let requests = |open: Open<'_>| {
        let [text, manifest, settings] = inputs.each_ref().map(|path| open(path).ok().and_then(|bytes| decode(&bytes)).unwrap_or_default());
        let manifest = Manifest::parse("package.json", &manifest);
        let overridden: BTreeSet<_> = manifest.iter().flat_map(Manifest::overridden).collect();
        let ignores_peers = settings.lines().any(|line| line.replace(' ', "") == "legacy-peer-deps=true");
        let mut all = unanswered::unanswered(&lock.path.file_name().unwrap_or_default().to_string_lossy(), &text);
        all.retain(|request| !((request.has_other_version && overridden.contains(&request.name)) || (request.is_peer && ignores_peers)));
        all
    };
    let now = Some(requests(&|path| lock.open(path))).filter(|now| !now.is_empty())?;
    let names: BTreeSet<_> = now.difference(&requests(&|path| folder.open(path))).map(|request| request.name.clone()).collect();
    let reason =
        format!("it lacks a version of {} that its packages require, so a client may install any: update the lock file", listed(&names));
    (!names.is_empty()).then(|| for_review(lock, reason))
}

/// Returns the manifests, settings and lock files that differ from the revision.
fn changed_files(states @ States { now, then, .. }: States<'_>) -> BTreeSet<&Path> {
    let locks = now.files.iter().chain(&then.files).filter(|file| lock_family(&file.path).is_some());
    let files = now.compared.iter().chain(&now.excluded_manifests).chain(&then.compared).chain(locks);
    files.filter(|file| !states.is_unchanged(file)).map(|file| file.path.as_path()).collect()
}

/// Returns an item for each lock file that loses packages for no visible reason. Any other removal that may be incomplete gets a note.
fn of_removals(
    folder: &Earlier,
    now: &Found,
    changed: &BTreeSet<&Path>,
    cargo_changes: &mut [CargoChange],
    notes: &mut BTreeSet<String>,
) -> Vec<Item> {
    let mut items = Vec::new();
    for lock in now.files.iter().filter(|file| changed.contains(file.path.as_path())) {
        let Some(Removal { names, needs_changed_manifest, required_by, strict_option }) = Removal::of(lock, folder) else { continue };
        let input = lock.path.with_extension("in");
        let manifests = changed.iter().copied().filter(|other| *other != lock.path && family(other) == family(&lock.path));
        let manifests: Vec<_> = manifests.chain([input.as_path()]).collect();
        let is_still_required = required_by.iter().any(|parent| !loses_extras(parent, &manifests, lock, folder));
        let has_changed_manifest = manifests.iter().any(|manifest| may_need_less(manifest, lock, folder));
        let names = listed(&names);
        let item = (is_still_required || (needs_changed_manifest && !has_changed_manifest)).then(|| {
            for_review(
                lock,
                format!("it drops or narrows the pin of {names}, which may still be needed, so a client may install any version"),
            )
        });
        if let Some(change) = cargo_changes.iter_mut().find(|change| change.lock_file() == lock.path) {
            change.removal = item;
        } else if let Some(item) = item {
            items.push(item);
        } else {
            let file = shown(&lock.path);
            notes.insert(format!(
                "`{file}` drops {names}, and the scan cannot tell whether another package still needs that: install with `{strict_option}`"
            ));
        }
    }
    items
}
