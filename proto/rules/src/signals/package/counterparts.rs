//! Pairs members with those of an earlier release, across ABI tags and hashed names.

use std::collections::{HashMap, HashSet};

use crate::contents::file_kinds::{extension, file_name, is_machine_code, module_name};
use crate::contents::{Contents, PackageFile};
use crate::releases::baseline::{Baseline, Known};

/// A shorter part of a name is taken for a word, and not for a hash.
const HASH_BYTES_MIN: usize = 8;

/// What an earlier release had in the place of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Counterpart {
    /// A member that its commit lacked.
    Generated,
    /// A file of its commit.
    Source,
    /// None, but it generated others of this kind.
    Kin {
        /// Whether each of those was named after a file of the commit.
        has_namesakes: bool,
    },
    /// Nothing like it.
    None,
}

/// The members of an earlier release.
pub(crate) struct Counterparts<'a> {
    baseline: &'a Baseline,
    by_name: HashMap<String, &'a Known>,
    /// For each kind that it generated, whether all such members had namesakes.
    kinds: HashMap<Kind<'a>, bool>,
    /// The import names that several members of the release share, unless the earlier one compiled its modules in place too.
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
            // The loader prefers it to the other member.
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

/// The import names that more than one of these paths has. Python imports no file without an extension, and no JSON.
fn shared_names<'p>(paths: impl Iterator<Item = &'p str>) -> HashSet<&'p str> {
    let mut seen = HashSet::new();
    let modules = paths.filter(|path| ["py", "so", "pyd"].contains(&extension(path)));
    modules.filter_map(module_name).filter(|name| !seen.insert(*name)).collect()
}

/// A path without hashes. Machine code also loses its extensions, which name the interpreter and the platform.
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
