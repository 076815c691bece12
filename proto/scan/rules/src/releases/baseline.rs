//! Records the files of an earlier release and which of them came from its commit. Does no I/O.
//!
//! The files that did not come from the commit show what the package's build usually generates.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::Digest;
use quorate_proto::account::Effect;
use serde::{Deserialize, Serialize};

use super::habits::Habits;
use crate::commit_files::CommitFiles;
use crate::contents::file_kinds::{extension, file_name, is_compiled, is_machine_code, is_named_for_the_version, namespace_of};
use crate::contents::vocabulary::words;
use crate::contents::{Contents, Declared, Field, PackageFile, PackagingRules, REGISTRY_ENTRY, Role};
use crate::syntax::{differs_only_in_comments, has_only_constants};

/// The size of the largest text file for which a digest of its words is kept, in bytes.
const SMALL_BYTES_MAX: usize = 4 << 10;

/// A summary of the files and manifest fields of an earlier release.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Baseline {
    /// Whether all files of the package were in one top-level directory, as recorded in its [`Contents`].
    pub has_top_folder: bool,
    members: BTreeMap<String, Known>,
    fields: Vec<(Field, Declared)>,
    /// Those of `fields` that only the registry's metadata had.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    entry: Vec<Field>,
    /// The settings that the release's tools added to its manifests, and that are not known to be harmless.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) unknown_settings: BTreeSet<String>,
    /// For each group of code files (see [`families`]): the number of generated files minus the number of files from the source.
    surplus: BTreeMap<String, i64>,
    /// Whether the release had compiled code that its commit lacks.
    pub compiles: bool,
    /// The release's platform, build tools and capabilities. `None` if this summary was cached by an older version of the node, which did
    /// not record them.
    #[serde(default)]
    habits: Option<Habits>,
}

/// The facts about one file of an earlier release.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about one member")]
pub(crate) struct Known {
    digest: Digest,
    unstamped: Digest,
    pub(crate) is_generated: bool,
    #[serde(default)]
    pub(crate) is_machine_code: bool,
    /// Whether the commit has a source file with the same name, ignoring directories and extensions.
    #[serde(default)]
    pub(crate) has_namesake: bool,
    /// Whether the file is the committed file with other comments, or without any.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_stripped: bool,
    /// Whether the file is a generated version file that holds nothing but constants.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_version_file: bool,
    /// The SHA-256 of the words in a small generated text file. Versions, timestamps and hashes do not affect this digest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) words: Option<Digest>,
}

impl Baseline {
    /// Summarizes a published release by comparing it with its own commit.
    pub fn of(published: &Contents, tree: &CommitFiles, packaging: &dyn PackagingRules) -> Self {
        let mut baseline =
            Self { has_top_folder: published.has_top_folder, habits: Some(Habits::of(published, packaging)), ..Self::default() };
        baseline.unknown_settings = tree.unknown_settings(published, packaging);
        for member in &published.members {
            // A file comes from the commit only if its name matches as well as its content, because a compiler's output can equal its
            // input: `index.js` may be identical to `index.ts`.
            let is_generated = !tree.has_by_name(member) && tree.stamp(member, &published.version).is_none();
            let committed = tree.originals.get(&member.path).and_then(Option::as_deref);
            let known = Known {
                is_stripped: committed.is_some_and(|committed| differs_only_in_comments(&member.path, committed, member.content())),
                digest: member.packed.digest,
                unstamped: member.unstamped,
                is_generated,
                is_machine_code: is_machine_code(&member.path, member.content()),
                is_version_file: is_generated
                    && is_named_for_the_version(&member.path)
                    && has_only_constants(&member.path, member.content()),
                has_namesake: tree.has_namesake(&member.path),
                words: is_generated.then(|| words_of_small_text(member)).flatten(),
            };
            baseline.members.insert(member.key.clone(), known);
            for field in member.fields() {
                let declared = if is_generated { tree.declares(field, packaging) } else { Declared::Yes };
                baseline.fields.push((field.unstamped(&published.version), declared));
                baseline.entry.extend((member.path == REGISTRY_ENTRY).then(|| field.unstamped(&published.version)));
            }
            if is_compiled(&member.path, member.content()) {
                baseline.compiles |= is_generated;
            } else if member.role == Role::Plain && !member.is_data() {
                for family in families(&member.key) {
                    *baseline.surplus.entry(family).or_default() += if is_generated { 1 } else { -1 };
                }
            }
        }
        baseline
    }

    /// Returns the release's platform, build tools and capabilities, or `None` if the node that cached this summary did not record them.
    pub fn habits(&self) -> Option<&Habits> {
        self.habits.as_ref()
    }

    /// Returns the release's files with their paths, in which a placeholder replaces the version.
    pub(crate) fn members(&self) -> impl Iterator<Item = (&str, &Known)> {
        self.members.iter().map(|(path, known)| (path.as_str(), known))
    }

    /// Returns the earlier release's file at the same path as `member`.
    ///
    /// For the start-up file (`.pth`) of a namespace package, the Python version in the file name is ignored.
    pub(crate) fn known(&self, member: &PackageFile) -> Option<&Known> {
        let of_other_python = || {
            let own = namespace_of(&member.key)?;
            self.members.iter().find(|(key, _)| namespace_of(key) == Some(own)).map(|(_, known)| known)
        };
        self.members.get(&member.key).or_else(of_other_python)
    }

    /// Returns whether the earlier release had the same file at the same path, ignoring each release's own version.
    pub fn has(&self, member: &PackageFile) -> bool {
        self.known(member).is_some_and(|known| known.digest == member.packed.digest || known.unstamped == member.unstamped)
    }

    /// Returns whether the earlier release had a file at the path of `member`.
    pub fn has_path(&self, member: &PackageFile) -> bool {
        self.known(member).is_some()
    }

    /// Like [`Self::has_path`], but also true if the project has since moved its modules into `src`, which an installation drops.
    pub(crate) fn has_installed_path(&self, member: &PackageFile) -> bool {
        self.has_path(member) || member.key.strip_prefix("src/").is_some_and(|key| self.members.contains_key(key))
    }

    /// Returns whether the earlier release had exactly `content` at the path of `member`.
    pub(crate) fn has_at_path(&self, member: &PackageFile, content: Digest) -> bool {
        self.known(member).is_some_and(|known| known.digest == content)
    }

    /// Returns the paths of the release's files, in which a placeholder replaces the version.
    pub(crate) fn paths(&self) -> impl Iterator<Item = &str> {
        self.members.keys().map(String::as_str)
    }

    /// Returns the SHA-256 of the earlier release's file at the path of `member`, computed with a placeholder for the version.
    pub fn unstamped(&self, member: &PackageFile) -> Option<Digest> {
        self.known(member).map(|known| known.unstamped)
    }

    /// Returns whether the earlier release had a file with the same name as `member`, in any directory.
    pub fn has_name(&self, member: &PackageFile) -> bool {
        self.members.keys().any(|key| file_name(key) == file_name(&member.key))
    }

    /// Returns whether the earlier release generated the file at the path of `member`.
    ///
    /// If it had no file at that path, returns whether it generated most files in the closest group of similar files, such as `dist/*.js`.
    pub fn generates(&self, member: &PackageFile) -> bool {
        match self.known(member) {
            Some(known) => known.is_generated,
            None if member.role != Role::Plain => false,
            None => families(&member.key).iter().find_map(|family| self.surplus.get(family)).is_some_and(|surplus| *surplus > 0),
        }
    }

    /// Returns whether the earlier release had the same manifest field, ignoring each release's own version.
    pub fn has_field(&self, field: &Field, version: &str) -> bool {
        let unstamped = field.unstamped(version);
        self.fields.iter().any(|(known, _)| *known == unstamped || known == field)
    }

    /// Returns whether the registry's metadata for the earlier release had the same field, while its own manifest did not.
    pub(crate) fn has_in_entry(&self, field: &Field, version: &str) -> bool {
        self.entry.contains(field) || self.entry.contains(&field.unstamped(version))
    }

    /// Returns the names of the earlier release's dependencies.
    pub(crate) fn dependencies(&self) -> impl Iterator<Item = &str> {
        self.fields.iter().filter(|(known, _)| known.effect == Effect::Dependency).map(|(known, _)| known.name.as_str())
    }

    /// Returns whether the earlier release had a manifest field with this effect and name, whatever its value.
    pub(crate) fn has_field_named(&self, effect: Effect, name: &str) -> bool {
        self.fields.iter().any(|(known, _)| known.effect == effect && known.name == name)
    }

    /// Returns whether a default installation of the earlier release included the same package as `dependency`, in any version.
    pub(crate) fn installs(&self, dependency: &Field) -> bool {
        let mut alike = self.fields.iter().filter(|(known, _)| known.effect == dependency.effect && known.name == dependency.name);
        alike.any(|(known, _)| known.place() == dependency.place())
            && self.habits().is_none_or(|habits| habits.installs_by_default(dependency))
    }

    /// Returns whether the earlier release had a manifest field with this effect that its source did not declare.
    pub fn adds(&self, effect: Effect) -> bool {
        self.fields.iter().any(|(known, declared)| known.effect == effect && *declared != Declared::Yes)
    }

    /// Returns whether the earlier release's tools generated manifest fields like `field`.
    ///
    /// An entry point qualifies if they generated the one with this name, or all entry points. A dependency qualifies if they generated all
    /// dependencies. Other fields, such as install scripts, never do.
    pub fn generates_field(&self, field: &Field) -> bool {
        let alike = || self.fields.iter().filter(|(known, _)| known.effect == field.effect);
        let writes_all = alike().next().is_some() && alike().all(|(_, declared)| *declared == Declared::No);
        match field.effect {
            Effect::EntryPoint => writes_all || alike().any(|(known, declared)| known.name == field.name && *declared == Declared::No),
            Effect::Dependency => writes_all,
            _ => false,
        }
    }
}

/// Returns the SHA-256 of the words in a small text file, such as a version file. Returns `None` for large or binary files.
fn words_of_small_text(member: &PackageFile) -> Option<Digest> {
    let text = std::str::from_utf8(member.packed.content.as_deref().filter(|content| content.len() <= SMALL_BYTES_MAX)?).ok()?;
    Some(Digest::of(words(text).collect::<Vec<_>>().join(" ").as_bytes()))
}

/// Returns the groups of similar files that `path` belongs to, the narrowest first.
///
/// For example, `a/b/c.js` belongs to `a/b/*.js`, `a/b/`, `a/*.js` and `a/`. The top-level file `c.js` belongs only to `*.js`.
fn families(path: &str) -> Vec<String> {
    let extension = extension(path);
    if !path.contains('/') {
        return vec![format!("*.{extension}")];
    }
    path.rmatch_indices('/').flat_map(|(at, _)| [format!("{}/*.{extension}", &path[..at]), format!("{}/", &path[..at])]).collect()
}
