//! Finds the capabilities of a package's code, without the files that nothing loads.
//!
//! Users can import any module of a package, so every module counts, with one exception. An *auxiliary* file, such as a test, a benchmark
//! or a maintainer's script, counts only if an entry point, an install script or another module can reach it.

#[cfg(test)]
mod tests;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashSet};

use quorate_proto::account::Effect;

use super::references::{self, Referrer, has_word};
use crate::capability::{Capability, aside_marker, has_patterns, patterns_in};
use crate::contents::file_kinds::{file_name, is_settings};
use crate::contents::{Contents, Field, Loading, PackageFile, PackagingRules, Role};
use crate::syntax::{Language, without_comments};

/// The names of further auxiliary directories. They count only at the top of a package, and only if they are not Python packages.
const TOP_DIRECTORIES: [&str; 4] = ["bench", "benchmark", "script", "scripts"];
/// The largest product of the number of auxiliary files and the size of all code, in bytes, for which references are searched.
///
/// In a larger package, all auxiliary files count.
const SEARCH_MAX: u64 = 2 << 30;

/// The capabilities of a package, each with the path of the first file that uses it.
#[derive(Debug, Default)]
pub(crate) struct Uses<'a> {
    /// The capabilities of the files that are not auxiliary.
    pub(crate) main: BTreeMap<Capability, &'a str>,
    /// The further capabilities of the auxiliary files that can be loaded.
    pub(crate) auxiliary: BTreeMap<Capability, &'a str>,
}

impl<'a> Uses<'a> {
    /// Finds the capabilities of a published package.
    pub(crate) fn of(published: &'a Contents, packaging: &dyn PackagingRules) -> Self {
        let layout = Layout::of(published, packaging);
        let mut uses = Self::default();
        let mut pending = Vec::new();
        for (place, member) in published.members.iter().enumerate().filter(|(_, member)| member.is_code()) {
            for capability in patterns_in(&member.path, member.content()).into_keys() {
                if layout.is_auxiliary(member) {
                    pending.push((capability, place));
                } else {
                    add_first_use(&mut uses.main, capability, member);
                }
            }
        }
        pending.retain(|(capability, _)| !uses.main.contains_key(capability));

        // The declarations of most packages mention modules such as `http`, and this check is much cheaper than the one after it.
        let only_types = published.only_types(pending.iter().map(|(_, place)| *place));
        pending.retain(|(_, place)| !only_types.contains(place));
        if !pending.is_empty() {
            let unloaded = layout.unloaded();
            for (capability, place) in pending.into_iter().filter(|(_, place)| !unloaded.contains(place)) {
                add_first_use(&mut uses.auxiliary, capability, &published.members[place]);
            }
        }
        uses
    }
}

/// Records the first file that uses a capability, unless a parser shows that only its comments or docstrings mention it.
fn add_first_use<'a>(uses: &mut BTreeMap<Capability, &'a str>, capability: Capability, member: &'a PackageFile) {
    if let Entry::Vacant(first) = uses.entry(capability) {
        let code = without_comments(&member.path, member.content());
        if code.is_none_or(|code| patterns_in(&member.path, code.as_bytes()).contains_key(&capability)) {
            first.insert(&member.path);
        }
    }
}

/// The facts about a package that decide which of its files are auxiliary.
struct Layout<'a> {
    published: &'a Contents,
    packaging: &'a dyn PackagingRules,
    /// The directories that have an `__init__.py`.
    python_packages: HashSet<&'a str>,
    has_install_script: bool,
}

impl<'a> Layout<'a> {
    fn of(published: &'a Contents, packaging: &'a dyn PackagingRules) -> Self {
        Self {
            published,
            packaging,
            python_packages: published.members.iter().filter_map(|member| member.path.strip_suffix("/__init__.py")).collect(),
            has_install_script: published.members.iter().any(PackageFile::runs_unasked),
        }
    }

    /// Returns whether a file counts only if something reaches it.
    fn is_auxiliary(&self, member: &PackageFile) -> bool {
        let path = member.path.as_str();
        // An install script can start a tool such as `make`, which finds its own input.
        let is_program = has_patterns(path) || Language::of(path, member.content()).is_some();
        let is_tool_input = !is_program && !is_settings(path) && !self.has_install_script;
        member.role == Role::Plain && (self.marker(path).is_some() || self.packaging.is_foreign_source(path) || is_tool_input)
    }

    /// Returns the part of a path that marks the file as auxiliary, such as `tests` or `a.test`. A reference to the file must have it.
    fn marker<'p>(&self, path: &'p str) -> Option<&'p str> {
        let top = path.split_once('/').map(|(top, _)| top).filter(|_| self.published.has_top_folder);
        top.filter(|top| TOP_DIRECTORIES.contains(top) && !self.python_packages.contains(top)).or_else(|| aside_marker(path))
    }

    /// Returns the indices of the auxiliary files that nothing can load.
    fn unloaded(&self) -> BTreeSet<usize> {
        let members = &self.published.members;
        let code = || members.iter().enumerate().filter(|(_, member)| !member.is_data());
        let auxiliary: BTreeSet<_> = code().filter(|(_, member)| self.is_auxiliary(member)).map(|(place, _)| place).collect();
        let bytes: usize = code().map(|(_, member)| member.content().len()).sum();
        // A file whose content was not kept in memory could refer to any other file.
        let is_all_read = code().all(|(_, member)| member.packed.content.is_some());
        if !is_all_read || (bytes as u64).saturating_mul(auxiliary.len() as u64) > SEARCH_MAX {
            return BTreeSet::new();
        }
        references::unreached(self.published, self.packaging, auxiliary, &|referrer, member, loading| self.loads(referrer, member, loading))
    }

    fn loads(&self, referrer: &Referrer<'_>, member: &PackageFile, loading: Loading) -> bool {
        let own = referrer.member;
        let marker = self.marker(&member.path).map(str::to_ascii_lowercase);
        if let Role::Manifest(fields) = &own.role {
            return fields.iter().any(|field| field_loads(field, &member.path.to_ascii_lowercase(), marker.as_deref()));
        }
        if is_settings(&own.path) && file_name(&own.path) != "package.json" {
            return false;
        }
        // A script in another language is started by its file name, but it can import its own modules.
        let is_started = loading == Loading::Never || self.packaging.is_foreign_source(&member.path) || !has_patterns(&member.path);
        let loading = if is_started && !self.is_auxiliary(own) { Loading::Never } else { Loading::ByName };
        let is_imported = has_patterns(&member.path) && loading == Loading::ByName && referrer.may_import(member);
        is_imported || (marker.is_none_or(|marker| referrer.enters(&marker)) && referrer.reaches(member, loading))
    }
}

/// Returns whether a manifest field can load the file at `path`. Scripts such as `npm test` are not among the fields.
fn field_loads(field: &Field, path: &str, marker: Option<&str>) -> bool {
    let name = file_name(path);
    let value = field.value.to_ascii_lowercase();
    let setting = field.name.to_ascii_lowercase();
    let has_marker = |text: &str| marker.is_some_and(|marker| has_word(text, marker));
    match field.effect {
        Effect::Dependency => false,
        effect if effect.runs_unasked() && value.contains('*') => true,
        // The field is a whole setting of a Python build backend, which may name a hook or the directory of the backend.
        Effect::ChangedCode => {
            let is_for_build = setting.starts_with("build-system.") || setting.starts_with("[options]") || setting.contains("hooks");
            is_for_build && (has_word(&setting, name) || has_marker(&setting))
        }
        _ if marker.is_some() => has_marker(&value),
        _ => has_word(&value, name.rsplit_once('.').map_or(name, |(stem, _)| stem)),
    }
}
