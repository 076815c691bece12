//! Finds the lock files that stand for a manifest.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use quorate_lockfile::declared::{Manifest, is_script};
use quorate_lockfile::project::Open;

use crate::manifest::{comparable, mentions, required};
use crate::names::{Family, Kind, is_unknown_lock, kind};

/// The lock files of each family, by the folder of their project.
pub(crate) struct Locks<'p> {
    open: Open<'p>,
    paths: BTreeMap<(Family, &'p Path), Vec<&'p Path>>,
    /// The text of those that were needed last. A workspace's members all need the same.
    last: Option<((Family, &'p Path), String)>,
    /// All files that were found.
    found: &'p BTreeSet<PathBuf>,
    /// The names in their `package.json` files. Yarn 1 does not list the packages of a workspace.
    own_names: OnceCell<BTreeSet<String>>,
}

/// Returns the directory of the project that a lock file belongs to.
///
/// `requirements/base.txt`, `gradle/dependency-locks/compile.lockfile` and the lock files of Rush belong to a directory above their own.
pub(crate) fn project_of(lock: &Path) -> &Path {
    let is_of_rush = |directory: &&Path| ["common/config/rush", "common/config/subspaces"].iter().any(|name| directory.ends_with(name));
    let own = lock.ancestors().skip(1).take(2).find(|folder| ["requirements", "gradle"].iter().any(|name| folder.ends_with(name)));
    let rush = lock.ancestors().skip(1).take(3).find(is_of_rush).and_then(|directory| directory.ancestors().nth(2));
    rush.or(own).unwrap_or(lock).parent().unwrap_or(lock)
}

/// Returns the Python script that a lock file belongs to, if it is not that of a project.
pub(crate) fn script_of(lock: &Path) -> Option<PathBuf> {
    let is_of_script = is_unknown_lock(lock) || lock.to_string_lossy().ends_with(".py.lock");
    Some(lock.with_extension("")).filter(|script| is_of_script && is_script(script))
}

impl<'p> Locks<'p> {
    pub(crate) fn among(paths: &'p BTreeSet<PathBuf>, open: Open<'p>) -> Self {
        let mut locks = Self { open, paths: BTreeMap::new(), last: None, found: paths, own_names: OnceCell::new() };
        for path in paths {
            let Some(Kind::Lock(Some(family))) = kind(path) else { continue };
            locks.paths.entry((family, project_of(path))).or_default().push(path);
        }
        locks
    }

    /// Whether a manifest has no dependencies, or the lock files of its folder or of a workspace above have them.
    pub(crate) fn cover(&mut self, family: Family, manifest: &'p Path) -> bool {
        let Some(text) = text_of(manifest, self.open) else { return false };
        let Some(names) = required(&manifest.file_name().unwrap_or_default().to_string_lossy(), &text) else { return true };
        let own = manifest.parent().unwrap_or(manifest);
        own.ancestors().any(|folder| {
            let Some(lock) = self.text(family, folder) else { return false };
            let member = own.strip_prefix(folder).unwrap_or(own).to_string_lossy().replace('\\', "/");
            let is_of_yarn_1 = lock.contains("# yarn lockfile v1");
            // Cargo, Yarn 1 and Rush with npm do not write where the members are.
            let is_member = member.is_empty() || family == Family::Cargo || is_of_yarn_1 || lock.contains("@rush-temp/");
            let is_member = is_member || mentions(lock, &comparable(family, &member));
            let missing: Vec<_> = names.iter().filter(|name| is_member && !mentions(lock, &comparable(family, name))).collect();
            is_member && missing.into_iter().all(|name| is_of_yarn_1 && self.own_names().contains(name))
        })
    }

    fn own_names(&self) -> &BTreeSet<String> {
        let name_in = |path: &PathBuf| Some(Manifest::parse("package.json", &text_of(path, self.open)?)?.own()?.0.to_owned());
        self.own_names.get_or_init(|| self.found.iter().filter(|path| path.ends_with("package.json")).filter_map(name_in).collect())
    }

    /// Whether this is a file of constraints that another file includes. Then only what is required counts.
    pub(crate) fn include(&self, path: &'p Path) -> bool {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let others =
            || path.ancestors().filter_map(|folder| self.paths.get(&(Family::Python, folder))).flatten().filter(|other| **other != path);
        let is_include = |line: &str| line.trim_start().starts_with('-') && line.contains(&*name);
        name.contains("constraints") && others().filter_map(|other| text_of(other, self.open)).any(|text| text.lines().any(is_include))
    }

    fn text(&mut self, family: Family, folder: &'p Path) -> Option<&str> {
        let paths = self.paths.get(&(family, folder))?;
        if self.last.as_ref().is_none_or(|(key, _)| *key != (family, folder)) {
            let texts: Vec<_> = paths.iter().filter_map(|path| text_of(path, self.open)).collect();
            self.last = Some(((family, folder), comparable(family, &texts.join("\n"))));
        }
        self.last.as_ref().map(|(_, text)| text.as_str())
    }
}

fn text_of(path: &Path, open: Open<'_>) -> Option<String> {
    quorate_lockfile::decode(&open(path).ok()?)
}
