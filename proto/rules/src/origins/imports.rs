//! Finds files that Python or Node.js would import in place of another module.
//!
//! Such a file can change what a package does even if it is empty, or if the commit has the same content somewhere else.

use std::collections::HashMap;

use super::Evidence;
use crate::contents::PackageFile;
use crate::contents::file_kinds::{extension, module_name};
use crate::releases::baseline::Baseline;

impl Evidence<'_> {
    /// Whether a file from another place of the commit stands where the rebuild has other code, or can hide a module.
    pub(crate) fn has_swapped_member(&self) -> bool {
        let made: HashMap<_, _> = self.rebuilt.iter().flat_map(|rebuilt| &rebuilt.members).map(|member| (&member.key, member)).collect();
        self.published.members.iter().filter(|member| member.is_code()).any(|member| match made.get(&member.key) {
            Some(made) => self.tree.has_only_elsewhere(member) && !member.is_stored_like(made),
            None => self.hides_own_module(member) || self.can_hide_a_dependency(member),
        })
    }

    /// Whether a [new copy](Self::new_copy) is imported under the name of another member of the predecessor.
    pub(crate) fn hides_own_module(&self, member: &PackageFile) -> bool {
        let Some((name, nearest)) = self.new_copy(member) else { return false };
        // Node.js prefers `a.js` to `a.json`.
        let script = format!("{name}.js");
        let is_hidden_itself = extension(&member.key) == "json" && self.published.members.iter().any(|other| other.key == script);
        let is_for_python = |path: &str| ["py", "so", "pyd"].contains(&extension(path));
        let is_hidden = |path: &str| module_name(path) == Some(name) && is_for_python(path) == is_for_python(&member.key);
        !is_hidden_itself && nearest.paths().any(is_hidden)
    }

    /// Whether a [new copy](Self::new_copy) is in `node_modules`, or is a new top-level name of a wheel.
    pub(crate) fn can_hide_a_dependency(&self, member: &PackageFile) -> bool {
        let Some((name, nearest)) = self.new_copy(member) else { return false };
        let is_top_of_wheel = !self.published.has_top_folder && extension(&member.key) == "py" && !name.contains('/');
        let folder = format!("{name}/");
        name.split('/').any(|part| part == "node_modules") || (is_top_of_wheel && !nearest.paths().any(|path| path.starts_with(&folder)))
    }

    /// The import name of a member that needs no commit, at a path that no predecessor has: it is empty, or a file from another place
    /// of the commit. Returns the nearest predecessor too.
    fn new_copy<'m>(&self, member: &'m PackageFile) -> Option<(&'m str, &Baseline)> {
        let needs_no_commit = self.tree.has_only_elsewhere(member) || self.is_marker(member);
        let is_new = member.is_code() && needs_no_commit && self.alike().all(|baseline| !baseline.has_path(member));
        module_name(&member.key).zip(self.alike().next()).filter(|_| is_new)
    }

    /// Whether there is no rebuild, and a new member would be imported in place of a committed module or of a dependency.
    pub(super) fn takes_over_an_import(&self, member: &PackageFile) -> bool {
        let is_new = self.rebuilt.is_none() && self.alike().next().is_some_and(|nearest| !nearest.has_path(member));
        let path = member.path.as_str();
        let hidden = match path.rsplit_once('/') {
            Some((module, "index.js" | "index.json" | "index.node" | "package.json")) => format!("{module}.js"),
            Some((module, "__init__.py")) => format!("{module}.py"),
            _ => format!("{path}.js"),
        };
        let was_published = || self.alike().next().is_some_and(|nearest| nearest.paths().any(|known| known == hidden));
        // Bundlers copy dependencies into their own output folder, where no committed code imports them.
        let is_beside_source = |(folder, _): (&str, &str)| {
            let is_there = |other: &&PackageFile| other.path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'));
            self.published.members.iter().filter(is_there).any(|other| other.is_code() && self.tree.has_in_place(other))
        };
        is_new && ((self.tree.has_own_path(&hidden) && was_published()) || path.split_once("/node_modules/").is_some_and(is_beside_source))
    }
}
