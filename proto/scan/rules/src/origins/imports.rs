//! Finds files that Python or Node.js would import in place of another module.
//!
//! Such a file can change what a package does even if it is empty, or if the commit has the same content somewhere else.

use std::collections::HashMap;

use quorate_proto::account::Effect;
use quorate_proto::result::canonical_tool_name;

use super::Evidence;
use crate::contents::PackageFile;
use crate::contents::file_kinds::{extension, file_name, installed_path, module_name};
use crate::packaging::npm::manifest;
use crate::releases::baseline::Baseline;

/// What Node.js appends to an imported name, in the order in which it looks for the files.
const NODE_ENDINGS: [&str; 8] = ["", ".js", ".json", ".node", "/package.json", "/index.js", "/index.json", "/index.node"];

impl Evidence<'_> {
    /// Returns whether a published file was copied from another path of the commit in order to take the place of other code.
    ///
    /// Such a file either differs from the rebuilt file at its path, or can shadow a module. An empty file can shadow a module too.
    pub(crate) fn has_swapped_member(&self) -> bool {
        let made: HashMap<_, _> = self.rebuilt.iter().flat_map(|rebuilt| &rebuilt.members).map(|member| (&member.key, member)).collect();
        self.published.members.iter().filter(|member| member.is_code()).any(|member| match made.get(&member.key) {
            Some(made) => self.tree.has_only_elsewhere(member) && !member.is_stored_like(made),
            None => self.hides_own_module(member) || self.can_hide_a_dependency(member),
        })
    }

    /// Returns whether `member` is a copy or an empty file that can take the place of a module of the package or of a dependency.
    pub(crate) fn could_replace_a_module(&self, member: &PackageFile) -> bool {
        self.hides_own_module(member) || self.can_hide_a_dependency(member) || self.is_copied_over_a_dependency(member)
    }

    /// Returns whether `member` is a [new copy](Self::new_copy) with the same import name as a file of the previous release.
    pub(crate) fn hides_own_module(&self, member: &PackageFile) -> bool {
        let Some((name, nearest)) = self.new_copy(member) else { return false };
        // A new `a.json` shadows nothing if there is an `a.js`, because Node.js prefers `a.js`.
        let script = format!("{name}.js");
        let is_hidden_itself = extension(&member.key) == "json" && self.published.members.iter().any(|other| other.key == script);
        let is_for_python = |path: &str| ["py", "so", "pyd"].contains(&extension(path));
        let is_hidden = |path: &str| module_name(path) == Some(name) && is_for_python(path) == is_for_python(&member.key);
        !is_hidden_itself && nearest.paths().any(is_hidden)
    }

    /// Returns whether `member` is a [new copy](Self::new_copy) that can shadow a dependency.
    ///
    /// That is the case if the file is in `node_modules`, or if it adds a top-level module to a wheel.
    pub(crate) fn can_hide_a_dependency(&self, member: &PackageFile) -> bool {
        let Some((name, nearest)) = self.new_copy(member) else { return false };
        let is_top_of_wheel = !self.published.has_top_folder && extension(&member.key) == "py" && !name.contains('/');
        let folder = format!("{name}/");
        name.split('/').any(|part| part == "node_modules") || (is_top_of_wheel && !nearest.paths().any(|path| path.starts_with(&folder)))
    }

    /// If `member` is a new copy, returns its import name and the nearest previous release.
    ///
    /// A new copy is a code file at a path that no previous release has, and is either empty or copied from elsewhere in the commit. An
    /// attacker can add such a file without pushing a commit.
    fn new_copy<'m>(&self, member: &'m PackageFile) -> Option<(&'m str, &Baseline)> {
        let needs_no_commit = self.tree.has_only_elsewhere(member) || self.is_marker(member);
        let is_new = member.is_code() && needs_no_commit && self.alike().all(|baseline| !baseline.has_path(member));
        module_name(&member.key).zip(self.alike().next()).filter(|_| is_new)
    }

    /// Returns whether `member` would newly be imported in place of a committed module or a dependency.
    ///
    /// For example, a new `a/__init__.py` shadows `a.py`. Always false if there is a rebuild.
    pub(super) fn takes_over_an_import(&self, member: &PackageFile) -> bool {
        let Some(nearest) = self.alike().next().filter(|_| self.rebuilt.is_none()) else { return false };
        let is_new = !nearest.has_path(member);
        let path = member.path.as_str();
        let has_source = |folder: &str| {
            let is_there = |other: &&PackageFile| other.path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'));
            let mut files = self.published.members.iter().filter(is_there).filter(|other| file_name(&other.path) != "package.json");
            files.any(|other| other.is_code() && self.tree.has_in_place(other))
        };
        // A directory with nothing but a manifest only points to another module.
        let is_module = |rival: &&String| self.tree.has_own_path(rival) && rival.strip_suffix("/package.json").is_none_or(has_source);
        // Either file can be the new one.
        let is_newly_hidden = |rival: &String| {
            if nearest.paths().any(|known| known == rival) {
                is_new
            } else {
                !is_new && self.published.members.iter().any(|other| other.path == *rival)
            }
        };
        // A `node_modules` directory matters only next to committed code. Bundlers also copy dependencies into their output directory, but
        // no committed code imports them from there.
        let hides_a_dependency = || path.split_once("/node_modules/").is_some_and(|(folder, _)| has_source(folder));
        rivals_of(member).iter().filter(is_module).any(is_newly_hidden)
            || (is_new && (hides_a_dependency() || self.overwrites_a_dependency(member)))
    }

    /// Returns whether `member` is empty or copied from elsewhere in the commit, and would overwrite a dependency's module.
    ///
    /// Such a file can disable the dependency, although it has no code that the commit lacks. Always false if there is a rebuild.
    pub(super) fn is_copied_over_a_dependency(&self, member: &PackageFile) -> bool {
        self.rebuilt.is_none() && (self.tree.has_only_elsewhere(member) || self.is_marker(member)) && self.overwrites_a_dependency(member)
    }

    /// Returns whether `member` adds a module to a wheel under the name of one of the wheel's own dependencies.
    ///
    /// Installers unpack all wheels into one directory, so such a file replaces the dependency's code. The manifest does mention the name,
    /// but as a dependency, and not as an output of the build.
    fn overwrites_a_dependency(&self, member: &PackageFile) -> bool {
        if self.published.has_top_folder || !matches!(extension(&member.path), "py" | "pyc" | "pyd" | "so") {
            return false;
        }
        let is_dependency = |name: &String| self.published.fields().any(|field| field.effect == Effect::Dependency && field.name == *name);
        let is_new = |name: &String| self.alike().all(|earlier| earlier.paths().all(|path| !project_names(path).contains(name)));
        project_names(&member.path).iter().any(|name| is_dependency(name) && is_new(name))
    }
}

/// Returns the names of the Python projects that a path in a wheel suggests: `google` and `google-auth` for `google/auth/jwt.py`.
fn project_names(path: &str) -> Vec<String> {
    let module = installed_path(path).split('.').next().unwrap_or_default();
    let parts: Vec<_> = module.split('/').collect();
    (1..=parts.len()).map(|count| canonical_tool_name(&parts[..count].join("-"))).collect()
}

/// Returns the paths of the modules that `member` would hide.
fn rivals_of(member: &PackageFile) -> Vec<String> {
    let mut rivals = Vec::from_iter(member.path.strip_suffix("/__init__.py").map(|module| format!("{module}.py")));
    let is_loaded = file_name(&member.path) != "package.json" || manifest(member.content()).get("main").is_some();
    for (rank, ending) in NODE_ENDINGS.iter().enumerate() {
        let Some(module) = member.path.strip_suffix(ending) else { continue };
        // A directory takes the place of a script that the package leaves out.
        rivals.extend(ending.starts_with('/').then(|| format!("{module}.js")));
        rivals.extend(NODE_ENDINGS[rank + 1..].iter().filter(|_| is_loaded).map(|later| format!("{module}{later}")));
    }
    rivals
}
