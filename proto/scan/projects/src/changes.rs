//! Selects the packages that dependency files add or change since a git revision.
//!
//! A package is left out only if an entry of that revision [covers](Entry::is_covered_by) it. Only the packages of files that differ stay
//! in memory. If no file differs, no earlier file is parsed.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use quorate_lockfile::cargo::Index;
use quorate_lockfile::project::{Item, Open, Project, ProjectError};
use quorate_lockfile::release::unqualified;
use quorate_lockfile::{EarlierOrigins, Entry, Source, patches};

use crate::earlier::{Earlier, Revision};
use crate::names::{Kind, kind};
use crate::review::{States, has_same_dependencies};
use crate::search::{Search, SearchError};
use crate::{CargoChange, Error, File, Origin, unlocked};

/// The difference between the working tree and a revision.
#[derive(Debug)]
#[non_exhaustive]
pub struct Changes {
    /// The packages that were added or changed, and what was not read of the files that differ.
    pub project: Project,
    /// The number of packages that are the same at the revision. The project's own folders do not count.
    pub left_out: usize,
    /// The files that are the same at the revision, and of which something cannot be read.
    pub unread: BTreeSet<String>,
    /// The versions that the changed packages had.
    pub earlier: EarlierVersions,
    /// The number of dependency files that the project's settings exclude.
    pub excluded: usize,
    /// The actions among the packages that are left out. Their tags can move, and so can those of the actions that they use.
    pub unchanged_actions: Vec<Item>,
    /// The changed cargo projects, whose findings the registries' indexes can make exact.
    pub cargo_changes: Vec<CargoChange>,
}

/// The versions that packages had at a revision.
#[derive(Debug, Default)]
pub struct EarlierVersions {
    then: Versions,
    now: Versions,
}

/// The versions in the files that differ, by package and then by file.
#[derive(Debug, Default)]
struct Versions(HashMap<String, HashMap<String, BTreeSet<String>>>);

/// A dependency file of the revision.
struct EarlierFile {
    folder: Rc<Earlier>,
    file: File,
    is_same_now: bool,
}

/// A comparison in progress.
#[derive(Default)]
struct Comparison {
    /// The items of the files that differ.
    candidates: Vec<Item>,
    earlier_files: Vec<EarlierFile>,
    /// Hashes of the packages that are left out. Several files can include the same one.
    left_out: HashSet<u64>,
    hasher: RandomState,
    unread: BTreeSet<String>,
    /// The settings and manifests whose change needs a review.
    unlocked: Vec<Item>,
    /// A file that can open each file of the `candidates`, by that file's path.
    openers: HashMap<String, Rc<File>>,
    unchanged_actions: Vec<Item>,
    cargo_changes: Vec<CargoChange>,
    notes: BTreeSet<String>,
    excluded: usize,
}

/// Reads the files that [`project`](crate::project()) reads, and compares them with `revision` itself, as `git diff` does.
pub fn changes(paths: &[PathBuf], excluded: &[String], revision: &str) -> Result<Changes, Error> {
    Search::new(paths, excluded).changes(revision)
}

impl Search<'_> {
    /// Compares the files that the search finds with `revision`, as [`changes`] does.
    pub fn changes(self, revision: &str) -> Result<Changes, Error> {
        let mut at = Revision::named(revision)?;
        let mut comparison = Comparison::default();
        let (mut has_files, mut searched) = (false, BTreeSet::new());
        for root in self.for_changes().roots()? {
            let folder = Rc::new(at.folder_of(&root)?);
            let mut now = root.files();
            let then = folder.files(&root, &now.files);
            has_files |= !now.files.is_empty()
                || !now.excluded.is_empty()
                || now.compared.iter().any(|file| matches!(kind(&file.path), Some(Kind::Manifest(_))));
            comparison.excluded += now.excluded.len();
            // The root may have had another name.
            if then.files.is_empty() && searched.insert(folder.top().path().to_owned()) {
                comparison.add_removed(folder.top(), self)?;
            }
            let above = unlocked::settings_above(&folder).into_iter().filter(|path| !root.leaves_out(path));
            let above = above.map(|path| File { sparse: now.sparse.clone(), ..root.file_at(path) });
            let states = States { folder: &folder, now: &now, then: &then };
            let unlocked = unlocked::changes(states, &above.collect::<Vec<_>>(), &mut comparison.notes);
            comparison.unlocked.extend(unlocked.items);
            comparison.cargo_changes.extend(unlocked.cargo_changes);
            now.files.retain(|file| !unlocked.locked_elsewhere.contains(&file.path));
            for (path, _) in now.absent_submodules.iter().filter(|(path, commit)| !folder.has_submodule_at(path, commit)) {
                let name = path.strip_prefix(folder.top().path()).unwrap_or(path).display();
                comparison.notes.insert(format!("the submodule `{name}` has changed but is not checked out, so its files were not read"));
            }
            comparison.add(&folder, &now.files, then.files)?;
        }
        if has_files { Ok(comparison.finish(revision)) } else { Err(SearchError::no_file(self.paths).into()) }
    }
}

impl Comparison {
    /// Adds the files of one root. Those that are the same at the revision are left out at once.
    fn add(&mut self, folder: &Rc<Earlier>, now: &[File], then: Vec<File>) -> Result<(), ProjectError> {
        let origins: HashMap<_, _> = then.iter().map(|file| (&file.path, file.origin)).collect();
        let mut same = HashSet::new();
        for file in now {
            let is_same = Cell::new(origins.get(&file.path) == Some(&file.origin));
            let open = |path: &Path| {
                let content = file.open(path);
                is_same.set(is_same.get() && folder.has_same(path, &content));
                content
            };
            if matches!(file.origin, Origin::Unreadable(_)) && !has_same_dependencies(file, folder) {
                // Nothing reads it, but it must be compared.
                let _ = open(&file.path);
            }
            let mut items = items_of(file, &open)?;
            let has_same_entries = is_same.replace(true);
            let unread_manifests = patches::mark(&file.path, &mut items, &open);
            let has_same_patches = is_same.get();
            // A changed manifest or patch file affects only the patched packages of a lock file that has not changed.
            let items = items.into_iter().map(|item| (has_same_entries && (has_same_patches || !item.entry.patched), item));
            let mut is_unaffected = has_same_entries;
            let opener = Rc::new(file.clone());
            for (is_unchanged, item) in items.chain(unread_manifests.into_iter().map(|item| (has_same_patches, item))) {
                if is_unchanged {
                    self.leave_out(&item);
                } else {
                    is_unaffected = false;
                    self.openers.entry(item.file.clone()).or_insert_with(|| Rc::clone(&opener));
                    self.candidates.push(item);
                }
            }
            if is_unaffected {
                same.insert(&file.path);
            }
        }
        let earlier = |file: File| EarlierFile { folder: Rc::clone(folder), is_same_now: same.contains(&file.path), file };
        self.earlier_files.extend(then.into_iter().map(earlier));
        Ok(())
    }

    /// Adds the files of a whole checkout that the working tree no longer has.
    fn add_removed(&mut self, top: Earlier, search: Search<'_>) -> Result<(), SearchError> {
        let removed = top.files(&search.root(top.path())?, &[]).files.into_iter().filter(|file| !file.path.exists());
        let top = Rc::new(top);
        self.earlier_files.extend(removed.map(|file| EarlierFile { folder: Rc::clone(&top), file, is_same_now: false }));
        Ok(())
    }

    fn leave_out(&mut self, item @ Item { file, entry }: &Item) {
        if entry.action().is_some_and(|action| action.reference().is_some()) {
            self.unchanged_actions.push(item.clone());
        }
        if entry.unread.is_some() {
            self.unread.insert(file.clone());
        } else if !entry.gomod_only && !entry.is_toolchain() && entry.source != Some(Source::Path) {
            self.left_out.insert(self.hasher.hash_one((file, entry.line, &entry.purl, &entry.name, &entry.location)));
        }
    }

    /// Holds the candidates against each earlier file in turn.
    fn finish(mut self, revision: &str) -> Changes {
        let candidates = std::mem::take(&mut self.candidates);
        let (mut versions, mut notes) = (EarlierVersions::default(), std::mem::take(&mut self.notes));
        let mut open: HashMap<_, Vec<usize>> = HashMap::new();
        for (number, item) in candidates.iter().enumerate() {
            versions.now.add(item);
            open.entry((package(&item.entry), item.entry.version.clone())).or_default().push(number);
        }
        let mut origins = EarlierOrigins::default();
        let (mut with_new_command, mut new_extras) = (HashSet::<usize>::new(), HashMap::new());
        for earlier in self.earlier_files.iter().filter(|_| !candidates.is_empty()) {
            for item in earlier.items(revision, &mut notes) {
                origins.add(&item);
                if let Some(numbers) = open.get_mut(&(package(&item.entry), item.entry.version.clone())) {
                    with_new_command.extend(numbers.iter().filter(|number| candidates[**number].entry.adds_command_to(&item.entry)));
                    for &number in numbers.iter().filter(|number| candidates[**number].file == item.file) {
                        new_extras.extend(candidates[number].entry.extra_added_to(&item.entry).map(|extra| (number, extra.clone())));
                    }
                    numbers.retain(|number| !candidates[*number].entry.is_covered_by(&item.entry));
                }
                if !earlier.is_same_now {
                    versions.then.add(&item);
                }
            }
        }
        let open: HashSet<_> = open.into_values().flatten().collect();
        // A file that gains no package is the only sign that nobody has resolved a new extra.
        let added = candidates.iter().filter(|item| !new_extras.is_empty() && !versions.then.has(item));
        let with_new_package: HashSet<_> = added.map(|item| item.file.as_str()).collect();
        new_extras.retain(|number, _| !with_new_package.contains(candidates[*number].file.as_str()));
        let mut changed = Vec::new();
        for (number, mut item) in candidates.into_iter().enumerate() {
            // A file that differs can include one that does not.
            let is_unread_as_before = item.entry.unread.is_some() && self.unread.contains(&item.file);
            if open.contains(&number) && !is_unread_as_before {
                origins.compare(&mut item);
                changed.extend(not_understood(&item, with_new_command.contains(&number)));
                changed.extend(new_extras.get(&number).map(|extra| unresolved_extra(&item, extra)));
                changed.push(item);
            } else {
                self.leave_out(&item);
            }
        }
        let mut digests = HashMap::new();
        for Item { file, entry } in changed.iter_mut().filter(|item| item.entry.unread.is_some() && item.entry.line.is_some()) {
            let digest = digests.entry(file.clone()).or_insert_with(|| self.openers.get(file)?.digest_of(Path::new(file)));
            entry.make_reviewable(*digest);
        }
        for provisional in self.cargo_changes.iter().map(|change| change.findings(&Index::new())) {
            self.unlocked.extend(provisional.items);
            notes.extend(provisional.notes);
        }
        let project = Project { notes: notes.into_iter().collect(), ..changed.into_iter().chain(self.unlocked).collect() };
        let Self { left_out, unread, excluded, unchanged_actions, cargo_changes, .. } = self;
        Changes { project, left_out: left_out.len(), unread, earlier: versions, excluded, unchanged_actions, cargo_changes }
    }
}

/// Returns an item for the keys of a changed entry that the scan cannot judge.
fn not_understood(item: &Item, has_new_command: bool) -> Option<Item> {
    let key = item.entry.unknown_keys().next().or(has_new_command.then_some("bin"))?;
    let name = item.entry.name.as_deref().unwrap_or_default();
    let reason = format!("the entry of {name} sets `{key:.40}`, which may change what is installed or run and cannot be checked");
    Some(Item::unread(Path::new(&item.file), item.entry.line.or(Some(1)), reason))
}

fn unresolved_extra(Item { file, entry }: &Item, extra: &str) -> Item {
    let name = entry.name.as_deref().unwrap_or_default();
    let reason =
        format!("it now requires `{name}[{extra}]`, but pins no new package: pin what that extra needs, or check that it needs none");
    Item::unread(Path::new(file), entry.line.or(Some(1)), reason)
}

impl EarlierFile {
    /// Its packages. A file that was missing or cannot be read has none.
    fn items(&self, revision: &str, notes: &mut BTreeSet<String>) -> Vec<Item> {
        let notes = RefCell::new(notes);
        let open = |path: &Path| {
            self.folder.open(path).or_else(|error| {
                if error.kind() != io::ErrorKind::NotFound && !self.is_same_now {
                    let note = format!("`{}` cannot be read at {revision}, so all of its packages count as new: {error}", path.display());
                    notes.borrow_mut().insert(note);
                }
                // The search for a local action must see that a manifest is missing.
                if self.file.has_actions() { Err(error) } else { Ok(Vec::new()) }
            })
        };
        let mut items = items_of(&self.file, &open).unwrap_or_default();
        // A manifest that could not be read at the revision declares no patches, so the current ones count as new.
        patches::mark(&self.file.path, &mut items, &|path| Ok(self.folder.open(path).unwrap_or_default()));
        items
    }
}

impl EarlierVersions {
    /// The versions that a changed item replaces. Empty for a package that was added.
    ///
    /// These are the versions in its own file, or else in the others that differ. Of several, its own is preferred, then those that are gone.
    pub fn of(&self, item: &Item) -> Vec<String> {
        let package = package(&item.entry);
        let Some(files) = self.then.0.get(&package) else { return Vec::new() };
        let had: BTreeSet<_> = files.get(&item.file).map_or_else(|| files.values().flatten().collect(), |own| own.iter().collect());
        if let Some(own) = stated_version(&item.entry).filter(|own| had.contains(own)) {
            return vec![own.clone()];
        }
        let kept = self.now.0.get(&package).and_then(|files| files.get(&item.file));
        let (kept, gone): (Vec<_>, Vec<_>) = had.into_iter().cloned().partition(|version| kept.is_some_and(|kept| kept.contains(version)));
        if gone.is_empty() { kept } else { gone }
    }
}

impl Versions {
    /// Returns whether the item's file has any version of its package. An entry without a version is never missed.
    fn has(&self, Item { file, entry }: &Item) -> bool {
        stated_version(entry).is_none() || self.0.get(&package(entry)).is_some_and(|files| files.contains_key(file))
    }

    fn add(&mut self, Item { file, entry }: &Item) {
        if let Some(version) = stated_version(entry).filter(|_| !entry.gomod_only) {
            self.0.entry(package(entry)).or_default().entry(file.clone()).or_default().insert(version.clone());
        }
    }
}

/// The items of a file. A module of `go.sum` counts as optional unless `go.mod` requires it, so that a new requirement is a change even
/// if its sum was there before.
fn items_of(file: &File, open: Open<'_>) -> Result<Vec<Item>, ProjectError> {
    let mut items = file.items_from(open)?;
    if file.path.ends_with("go.sum") {
        let module = file.beside("go.mod").reading_from(open).ok().flatten();
        let required: HashSet<_> = module.into_iter().flat_map(|module| module.entries).map(|entry| entry.respelt().purl).collect();
        for Item { entry, .. } in &mut items {
            entry.optional = Some(!required.contains(&entry.purl));
        }
    }
    Ok(items)
}

/// Returns the version of an entry, or else the moving tag or branch of an action.
fn stated_version(entry: &Entry) -> Option<&String> {
    entry.version.as_ref().or_else(|| entry.action().and(entry.constraint.as_ref()))
}

/// The name that all versions of a package share, from whichever registry.
fn package(entry: &Entry) -> String {
    entry.purl.as_ref().map_or_else(|| entry.name.clone().unwrap_or_default(), |purl| unqualified(&purl.without_version()))
}
