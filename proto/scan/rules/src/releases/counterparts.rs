//! Pairs each file of a release with its counterpart in an earlier release, even if an ABI tag or a hash in its name has changed.

use std::collections::{HashMap, HashSet};

use super::baseline::{Baseline, Known};
use crate::contents::file_kinds::{extension, file_name, is_machine_code, module_name};
use crate::contents::{Contents, PackageFile};

/// The minimum length of a hash in a file name. Shorter parts of a name are treated as ordinary words.
const HASH_BYTES_MIN: usize = 8;

/// What an earlier release had in place of a file of the current release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Counterpart {
    /// A generated file, which the earlier release's commit did not contain.
    Generated,
    /// A file from the earlier release's commit.
    Source,
    /// No corresponding file, but the earlier release generated other files of the same kind.
    Kin {
        /// Whether each of those generated files was named after a file in the commit, as `a.js` is after `a.ts`.
        has_namesakes: bool,
    },
    /// No corresponding file, and no generated file of the same kind.
    None,
}

/// The files of an earlier release, indexed to find the one that corresponds to a file of the current release.
pub(crate) struct Counterparts<'a> {
    baseline: &'a Baseline,
    by_name: HashMap<String, &'a Known>,
    /// For each kind of file that the earlier release generated: whether all files of that kind were named after a file in the commit.
    kinds: HashMap<Kind<'a>, bool>,
    /// The import names that several files of the current release share, such as `a` for `a.py` and `a.so`.
    ///
    /// Empty if the earlier release also had compiled modules next to their sources.
    shared: HashSet<&'a str>,
}

#[derive(PartialEq, Eq, Hash)]
enum Kind<'a> {
    MachineCode,
    Other { first_folder: &'a str, extension: &'a str },
}

impl<'a> Counterparts<'a> {
    pub(crate) fn of(baseline: &'a Baseline, release: &'a Contents) -> Self {
        let (mut by_name, mut kinds) = (HashMap::new(), HashMap::new());
        for (path, known) in baseline.members().filter(|(_, known)| known.is_generated) {
            by_name.insert(steady_name(path, known.is_machine_code), known);
            *kinds.entry(Kind::of(path, known.is_machine_code)).or_insert(true) &= known.has_namesake;
        }
        let shared_before = shared_names(baseline.paths());
        let has_compiled_in_place = baseline
            .members()
            .any(|(path, known)| known.is_machine_code && module_name(path).is_some_and(|name| shared_before.contains(name)));
        let shared = shared_names(release.members.iter().map(|member| member.key.as_str()).filter(|_| !has_compiled_in_place));
        Self { baseline, by_name, kinds, shared }
    }

    pub(crate) fn find(&self, member: &'a PackageFile) -> Counterpart {
        let is_machine_code = is_machine_code(&member.path, member.content());
        let is_alike = |known: &&Known| known.is_machine_code == is_machine_code;
        if self.baseline.known(member).is_some_and(|known| !known.is_generated) {
            Counterpart::Source
        } else if is_machine_code
            && !self.baseline.has_path(member)
            && module_name(&member.key).is_some_and(|name| self.shared.contains(name))
        {
            // Python would import this new compiled module in place of the other file with the same import name.
            Counterpart::None
        } else if self.by_name.get(&steady_name(&member.key, is_machine_code)).is_some_and(is_alike) {
            Counterpart::Generated
        } else if let Some(has_namesakes) = self.kinds.get(&Kind::of(&member.key, is_machine_code)).copied() {
            Counterpart::Kin { has_namesakes }
        } else if !is_machine_code && self.baseline.generates(member) {
            Counterpart::Kin { has_namesakes: false }
        } else {
            Counterpart::None
        }
    }
}

impl<'a> Kind<'a> {
    fn of(path: &'a str, is_machine_code: bool) -> Self {
        let first_folder = path.split_once('/').map_or("", |(folder, _)| folder);
        if is_machine_code { Self::MachineCode } else { Self::Other { first_folder, extension: extension(path) } }
    }
}

/// Returns the Python import names that more than one of `paths` has.
///
/// Only `.py`, `.so` and `.pyd` files count, because Python imports neither JSON nor files without an extension.
fn shared_names<'p>(paths: impl Iterator<Item = &'p str>) -> HashSet<&'p str> {
    let mut seen = HashSet::new();
    let modules = paths.filter(|path| ["py", "so", "pyd"].contains(&extension(path)));
    modules.filter_map(module_name).filter(|name| !seen.insert(*name)).collect()
}

/// Normalizes a path so that it stays the same across releases, by replacing each hash in the file name with `*`.
///
/// Machine code also loses its extensions, because they name the interpreter and the platform.
fn steady_name(path: &str, is_machine_code: bool) -> String {
    let name = file_name(path);
    let folder = &path[..path.len() - name.len()];
    let name = if is_machine_code { name.split('.').next().unwrap_or_default() } else { name };
    let is_hash = |part: &str| part.len() >= HASH_BYTES_MIN && part.bytes().any(|byte| byte.is_ascii_digit());
    let parts: Vec<_> = name.split(['.', '-', '_']).map(|part| if is_hash(part) { "*" } else { part }).collect();
    format!("{folder}{}", parts.join("."))
}

#[cfg(test)]
mod tests {
    use super::steady_name;

    #[test]
    fn names_pair_across_interpreters_and_hashes() {
        assert_eq!(steady_name("a/fast.cpython-311-x86_64-linux-gnu.so", true), steady_name("a/fast.cp313-win_amd64.pyd", true));
        assert_eq!(steady_name("a.libs/libz-0a1b2c3d.so.1", true), steady_name("a.libs/libz-99ffee00.so.1.3", true));
        assert_eq!(steady_name("dist/chunk-B7xQ2kLm.js", false), steady_name("dist/chunk-9fKpQ1aa.js", false));
        assert_ne!(steady_name("a/fast.abi3.so", true), steady_name("a/core.abi3.so", true));
        assert_ne!(steady_name("dist/index.js", false), steady_name("dist/index.mjs", false));
    }
}
