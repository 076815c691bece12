//! Looks up paths in a commit the way a runner's file system and Node.js would.
//!
//! Letter case is ignored, because on Windows and macOS `INDEX.js` can overwrite `index.js`.

use std::collections::BTreeMap;

use crate::contents::file_kinds::{file_name, parent, resolved};
use crate::git::Entry;

/// What Node.js appends to a path in order to find a module.
const MODULE_SUFFIXES: [&str; 7] = ["", ".js", ".json", ".node", "/index.js", "/index.json", "/index.node"];

/// The files of a commit, indexed by path and by file name in lower case.
pub(super) struct Tree<'a> {
    by_path: BTreeMap<String, Vec<&'a Entry>>,
    by_name: BTreeMap<String, Vec<&'a Entry>>,
}

impl<'a> Tree<'a> {
    pub(super) fn of(entries: &'a [Entry]) -> Self {
        let mut tree = Self { by_path: BTreeMap::new(), by_name: BTreeMap::new() };
        for entry in entries {
            tree.by_path.entry(entry.path.to_lowercase()).or_default().push(entry);
            tree.by_name.entry(file_name(&entry.path).to_lowercase()).or_default().push(entry);
        }
        tree
    }

    /// Returns the entries at `path`.
    pub(super) fn at(&self, path: &str) -> Vec<&'a Entry> {
        self.by_path.get(&path.to_lowercase()).cloned().unwrap_or_default()
    }

    /// Returns the entries with this file name, in any directory.
    pub(super) fn named(&self, name: &str) -> Vec<&'a Entry> {
        self.by_name.get(&name.to_lowercase()).cloned().unwrap_or_default()
    }

    /// Returns everything below `directory`, and a link or submodule in its place.
    pub(super) fn below(&self, directory: &str) -> Vec<&'a Entry> {
        let prefix = child(directory, "").to_lowercase();
        let inside = self.by_path.range(prefix.clone()..).take_while(|(path, _)| path.starts_with(&prefix));
        inside.flat_map(|(_, entries)| entries).copied().chain(self.at(directory)).collect()
    }

    /// Returns every file that Node.js might load for `path`, and every link or submodule on the way to it.
    ///
    /// The first match is not enough, because `.gitattributes` can keep that file out of the archive that the runner downloads.
    pub(super) fn modules(&self, path: &str) -> Vec<&'a Entry> {
        let files = MODULE_SUFFIXES.iter().flat_map(|suffix| self.at(format!("{path}{suffix}").trim_start_matches('/')));
        files.chain(directories(path).flat_map(|directory| self.at(directory))).collect()
    }
}

/// Lists the directories that contain `path`, from the nearest to the root.
pub(super) fn directories(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(parent(path)), |directory| (!directory.is_empty()).then(|| parent(directory)))
}

pub(super) fn child(directory: &str, name: &str) -> String {
    if directory.is_empty() { name.to_owned() } else { format!("{directory}/{name}") }
}

/// Resolves a relative path. Returns `None` if it is absolute or leaves the repository.
pub(super) fn joined(directory: &str, relative: &str) -> Option<String> {
    if relative.starts_with(['/', '\\']) {
        return None;
    }
    resolved(directory.split('/').chain(relative.split(['/', '\\'])))
}
