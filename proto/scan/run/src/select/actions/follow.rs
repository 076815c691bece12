//! Collects everything that one `uses:` key of the project leads to, level by level.

use std::collections::BTreeSet;

use quorate_inspect::inspector::action::Resolution;
use quorate_lockfile::actions::{ActionUse, NESTING_MAX, UseTarget};
use quorate_lockfile::project::Item;
use quorate_lockfile::{Entry, Fault, PrivateScopes};

use super::references::References;

/// The most references that are followed from one `uses:` key of the project.
const NESTED_MAX: usize = 200;

/// One of the project's dependencies and, if it is an action, what it uses.
pub(super) struct Tree {
    file: String,
    /// The project's own entry, and then the nested ones, level by level.
    entries: Vec<Entry>,
    /// The number of `entries` whose own uses have been added.
    followed: usize,
    /// The references and comments of the `entries`. Each is listed once, which also ends a cycle.
    seen: BTreeSet<(UseTarget, Option<String>)>,
    /// Whether [`NESTED_MAX`] has been exceeded and reported.
    is_full: bool,
}

impl Tree {
    pub(super) fn new(Item { file, mut entry }: Item, private: &PrivateScopes) -> Self {
        if entry.action().is_some() {
            private.apply(&mut entry);
        }
        Self { file, seen: identity(&entry).into_iter().collect(), entries: vec![entry], followed: 0, is_full: false }
    }

    /// Returns the references that must be looked up before the tree can advance.
    pub(super) fn pending(&self) -> impl Iterator<Item = &ActionUse> {
        let public = self.entries[self.followed..].iter().filter(|entry| entry.privacy().is_none());
        public.filter_map(Entry::action).filter(|action| action.reference().is_some())
    }

    /// Resolves the pending entries, and adds the next level.
    pub(super) fn advance(&mut self, references: &References, private: &PrivateScopes) -> anyhow::Result<()> {
        let level = self.followed..self.entries.len();
        self.followed = level.end;
        for place in level {
            let entry = &mut self.entries[place];
            let Some(resolution) = references.resolution(entry) else { continue };
            entry.resolve_action(&resolution.commit, &resolution.version, &resolution.full_tags)?;
            let parent = entry.clone();
            self.add_uses(&parent, resolution, private);
        }
        Ok(())
    }

    fn add_uses(&mut self, parent: &Entry, resolution: &Resolution, private: &PrivateScopes) {
        let depth = parent.action().map_or(0, |action| action.used_by().len()) + 1;
        for used in &resolution.uses {
            let mut entry = parent.nested_action(used.clone());
            if self.is_full || identity(&entry).is_some_and(|identity| !self.seen.insert(identity)) {
                continue;
            }
            let unread = |reason| parent.nested_fault(&Fault { line: used.line, reason });
            if self.seen.len() > NESTED_MAX + 1 {
                self.is_full = true;
                entry = unread(format!("the limit of {NESTED_MAX} nested actions is exceeded, so the remaining ones were not checked"));
            } else if depth > NESTING_MAX {
                entry = unread(format!("actions are nested more than {NESTING_MAX} levels deep, so the next level was not checked"));
            }
            private.apply(&mut entry);
            self.entries.push(entry);
        }
        // One fault is enough to stop the scan, and the project cannot correct any of them.
        self.entries.extend(resolution.faults.first().map(|fault| parent.nested_fault(fault)));
    }

    pub(super) fn into_items(self) -> impl Iterator<Item = Item> {
        self.entries.into_iter().map(move |entry| Item { file: self.file.clone(), entry })
    }
}

fn identity(entry: &Entry) -> Option<(UseTarget, Option<String>)> {
    entry.action().map(|action| (action.target().clone(), action.comment().map(str::to_owned)))
}
