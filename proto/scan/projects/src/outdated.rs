//! Finds the JavaScript and Python lock files that a change leaves outdated, because they lack something that a manifest newly requires.

use std::cell::{Cell, LazyCell};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use quorate_lockfile::declared::{Manifest, Subject};
use quorate_lockfile::project::{Item, shown};
use serde_json::json;

use crate::coverage::{Coverage, Missing, is_of_pip};
use crate::directories::too_many;
use crate::review::{States, for_review_in, has_same_dependencies, listed};
use crate::{File, builds};

const UPDATE: &str = "update the lock file, or check that this adds no package";

/// Why a lock file may lack what a manifest requires.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    New(Subject),
    ChangedExtras,
    Unread,
    Computed,
}

/// What lock files may lack for one manifest.
struct Lacking {
    manifest: File,
    locks: BTreeSet<String>,
    /// The required packages, or the changed files from which a build may compute them.
    names: BTreeSet<String>,
    /// What a reviewer accepts together with the manifest. Other files can change it.
    circumstances: BTreeSet<String>,
}

/// The result of comparing all manifests with their lock files.
#[derive(Default)]
pub(crate) struct Outdated {
    pub(crate) items: Vec<Item>,
    /// The manifests of the local dependencies that were followed.
    pub(crate) followed: Vec<File>,
    pub(crate) notes: BTreeSet<String>,
    lacking: BTreeMap<(String, Cause), Lacking>,
}

/// Compares each manifest with its lock files. `changed` has the manifests, settings and lock files that differ from the revision.
pub(crate) fn compare(states: States<'_>, coverage: &Coverage<'_>, changed: &BTreeSet<&Path>) -> Outdated {
    let open_then = |_: &File, path: &Path| states.folder.open(path);
    let earlier = LazyCell::new(|| Coverage::of(states.then, &open_then));
    let files: Vec<_> = states.now.compared.iter().chain(Coverage::files_of_pip(states.now)).collect();
    if let Some(followed) = changed.is_empty().then(|| unchanged_dependencies(states, coverage, &files)).flatten() {
        return Outdated { followed, ..Outdated::default() };
    }
    let mut outdated = Outdated::default();
    for file @ File { path, .. } in files {
        let Some(project) = coverage.project_of(path) else { continue };
        // A manifest that the lock file does not cover, such as an example's, counts only if another manifest installs it.
        if !coverage.is_root(path) && states.now.files.iter().any(|file| file.path == *path) {
            continue;
        }
        let has_change = changed.iter().any(|file| file.starts_with(project) || file.ends_with("pnpm-workspace.yaml"));
        let missing = if has_change || coverage.may_need_other_files(path) { coverage.missing(path) } else { continue };
        let linked = &missing.linked;
        outdated.followed.extend(linked.manifests.keys().map(|other| file.at(other)));
        outdated.items.extend(linked.is_incomplete.then(|| too_many(path)));
        if !(missing.requirements.is_empty() && linked.unread.is_empty() && linked.computed.is_empty()) {
            let known = earlier.missing(path);
            outdated.add_declared(file, &missing, &known);
            outdated.add_unknown(file, &missing, &known, states);
        }
    }
    let lacking = std::mem::take(&mut outdated.lacking);
    outdated.items.extend(lacking.into_iter().map(|((_, cause), lacking)| lacking.into_item(cause)));
    outdated
}

/// Returns the manifests of all local dependencies, unless one of them has changed or a build computes its requirements.
///
/// Many projects of a repository can share a library, so this reads each manifest once instead of following each project on its own.
fn unchanged_dependencies(states: States<'_>, coverage: &Coverage<'_>, files: &[&File]) -> Option<Vec<File>> {
    let is_same = Cell::new(true);
    let open = |file: &File, path: &Path| {
        let content = file.open(path);
        is_same.set(is_same.get() && states.folder.has_same(path, &content));
        content
    };
    let (mut seen, mut followed) = (BTreeSet::new(), Vec::new());
    for file in files {
        let linked = coverage.linked(&file.path, &open, &mut seen);
        let reads_other_files = coverage.manifest(&file.path).is_some_and(Manifest::has_dynamic_requirements);
        if !is_same.get() || reads_other_files || linked.is_incomplete || !linked.computed.is_empty() {
            return None;
        }
        followed.extend(linked.manifests.keys().map(|other| file.at(other)));
    }
    Some(followed)
}

impl Outdated {
    /// Adds the requirements that are `missing` for `file`, unless they were `known` to be, and nothing can have switched them on.
    fn add_declared(&mut self, file: &File, missing: &Missing, known: &Missing) {
        let has_switched = missing.switches.iter().any(|(other, its)| known.switches.get(other) != Some(its));
        // A compiler may leave extras out of a requirements file, so a new package is the only sign that it has resolved them.
        let is_recompiled = !missing.pins.is_subset(&known.pins);
        let open = || missing.requirements.iter().filter(|(_, declared)| !(is_recompiled && declared.subject() == Subject::Extra));
        // Installing a compiled file switches on no extra, unless the file also names the manifest's directory.
        let installs_extras = missing.pins.is_empty() || is_of_pip(&file.path);
        // One update of the lock file settles all of a manifest's declarations, so the finding names only those of the first subject.
        let mut first_subjects = BTreeMap::new();
        for (member, declared) in open().filter(|requirement| !known.requirements.contains(requirement)) {
            first_subjects.entry(member).and_modify(|first| *first = declared.subject().min(*first)).or_insert(declared.subject());
        }
        for requirement @ (member, declared) in open() {
            let subject = declared.subject();
            let (cause, is_named) = match first_subjects.get(member).filter(|_| !known.requirements.contains(requirement)) {
                Some(&first) => (Cause::New(first), subject == first),
                None if has_switched && (subject == Subject::Version || (subject == Subject::Extra && installs_extras)) => {
                    (Cause::ChangedExtras, true)
                }
                None => continue,
            };
            let lacking = self.about(file.at(member), cause, missing);
            lacking.names.extend(is_named.then(|| declared.label()));
            lacking.circumstances.insert(json!(declared).to_string());
        }
    }

    /// Adds the packages whose requirements the scan does not know, if those may have changed.
    fn add_unknown(&mut self, file: &File, missing: &Missing, known: &Missing, states: States<'_>) {
        let has_new_extra = !missing.requested_extras().is_subset(&known.requested_extras());
        for other in missing.linked.unread.iter().map(|other| file.at(other)) {
            let is_same = states.is_unchanged(&other) || has_same_dependencies(&other, states.folder);
            if has_new_extra || !is_same || !known.linked.unread.contains(&other.path) {
                self.about(other, Cause::Unread, missing);
            }
        }
        for other in missing.linked.computed.iter().map(|other| file.at(other)) {
            match builds::changed_inputs(&other, &missing.locks, states) {
                Err(error) => self.items.push(Item::unread(&other.path, Some(1), error.to_string())),
                Ok(inputs) if inputs.is_empty() && !has_new_extra && known.linked.computed.contains(&other.path) => {
                    self.notes.insert(format!(
                        "a build computes the requirements of `{}`, so the scan does not know them: \
                         install with uv's `--locked` or pip's `--no-deps`",
                        shown(&other.path)
                    ));
                }
                Ok(inputs) => {
                    let lacking = self.about(other, Cause::Computed, missing);
                    for (name, input) in inputs {
                        lacking.names.insert(shown(&name));
                        lacking.circumstances.insert(json!([shown(&name), input.digest_of(&input.path)]).to_string());
                    }
                }
            }
        }
    }

    /// Returns the finding about a manifest, after adding the lock file that may lack something for it.
    fn about(&mut self, manifest: File, cause: Cause, missing: &Missing) -> &mut Lacking {
        let (locks, names, circumstances) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        // Two projects can reach one manifest on different paths.
        let lacking = self.lacking.entry((shown(&manifest.path), cause)).or_insert(Lacking { manifest, locks, names, circumstances });
        lacking.locks.extend(missing.locks.first().map(PathBuf::as_path).map(shown));
        // A reviewer of unknown requirements confirms that the lock files have them.
        for lock in missing.locks.iter().filter(|_| matches!(cause, Cause::Unread | Cause::Computed)) {
            lacking.circumstances.extend(lacking.manifest.digest_of(lock).map(|digest| digest.to_string()));
        }
        lacking.circumstances.insert(json!(missing.switches.values().collect::<Vec<_>>()).to_string());
        lacking
    }
}

impl Lacking {
    fn into_item(self, cause: Cause) -> Item {
        let (names, locks) = (listed(&self.names), listed(&self.locks));
        let reason = match cause {
            Cause::New(Subject::Version) => format!("it now requires a version of {names} that is missing from {locks}: {UPDATE}"),
            Cause::New(Subject::Setting) => format!("{locks} was resolved for another value of {names}: {UPDATE}"),
            Cause::New(Subject::Extra) => format!("it now requires {names}, which {locks} does not record: {UPDATE}"),
            Cause::New(Subject::Platforms) => format!("{locks} does not record that it requires {names} on all of its platforms: {UPDATE}"),
            Cause::ChangedExtras => format!("its requirement of {names} is missing from {locks}, and may no longer be optional: {UPDATE}"),
            Cause::Computed if !self.names.is_empty() => format!(
                "its build computes its requirements, so the scan cannot tell whether the change to {names} adds one that is missing \
                 from {locks}: review the change, or list the requirements under `[project]` in pyproject.toml"
            ),
            Cause::Unread | Cause::Computed => {
                format!("the scan does not read requirements in this form: check that they are all in {locks}")
            }
        };
        for_review_in(&self.manifest, reason, &json!([self.locks, self.circumstances]))
    }
}
