//! What an earlier release had, and which of it came from its commit. That tells which members a package generates. Does no I/O.

use std::collections::BTreeMap;

use quorate_proto::Digest;
use quorate_proto::account::Effect;
use serde::{Deserialize, Serialize};

use super::habits::Habits;
use crate::contents::file_kinds::{extension, file_name, is_compiled, is_machine_code, namespace_of};
use crate::contents::{Contents, Declared, Field, PackageFile, PackagingRules, Role};
use crate::differences::text::words;
use crate::origins::commit_files::CommitFiles;
use crate::origins::rewrite::only_lacks_comments;

/// Largest text whose words are kept, in bytes.
const SMALL_BYTES_MAX: usize = 4 << 10;

/// The members and fields of an earlier release.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Baseline {
    /// As in its [`Contents`].
    pub has_top_folder: bool,
    members: BTreeMap<String, Known>,
    fields: Vec<(Field, Declared)>,
    /// For each of the [`families`] of code: the number of generated members, less that of members from the source.
    surplus: BTreeMap<String, i64>,
    /// Whether it had machine code that its commit lacks.
    pub compiles: bool,
    /// `None` if an earlier version of the node has remembered it.
    #[serde(default)]
    habits: Option<Habits>,
}

/// A member of an earlier release.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about one member")]
pub(crate) struct Known {
    digest: Digest,
    unstamped: Digest,
    pub(crate) is_generated: bool,
    #[serde(default)]
    pub(crate) is_machine_code: bool,
    /// Whether the commit has a source file of its name, with any extension.
    #[serde(default)]
    pub(crate) has_namesake: bool,
    /// Whether it is the commit's file without comments.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_stripped: bool,
    /// SHA-256 of the words of a generated text. Versions, times and hashes have no effect on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) words: Option<Digest>,
}

impl Baseline {
    /// Holds a release against its own commit.
    pub fn of(published: &Contents, tree: &CommitFiles, packaging: &dyn PackagingRules) -> Self {
        let mut baseline =
            Self { has_top_folder: published.has_top_folder, habits: Some(Habits::of(published, packaging)), ..Self::default() };
        for member in &published.members {
            // A compiler's output can equal its input, as `index.js` does `index.ts`.
            let is_generated = !tree.has_by_name(member) && tree.stamp(member, &published.version).is_none();
            let committed = tree.originals.get(&member.path).and_then(Option::as_deref);
            let known = Known {
                is_stripped: committed.is_some_and(|committed| only_lacks_comments(&member.path, committed, member.content())),
                digest: member.packed.digest,
                unstamped: member.unstamped,
                is_generated,
                is_machine_code: is_machine_code(&member.path, member.content()),
                has_namesake: tree.has_namesake(&member.path),
                words: is_generated.then(|| words_of_small_text(member)).flatten(),
            };
            baseline.members.insert(member.key.clone(), known);
            for field in member.fields() {
                let declared = if is_generated { packaging.declares(&tree.manifests, field) } else { Declared::Yes };
                baseline.fields.push((field.unstamped(&published.version), declared));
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

    pub fn habits(&self) -> Option<&Habits> {
        self.habits.as_ref()
    }

    /// Its members by their paths, with a placeholder for the version.
    pub(crate) fn members(&self) -> impl Iterator<Item = (&str, &Known)> {
        self.members.iter().map(|(path, known)| (path.as_str(), known))
    }

    /// Its member at the same path. The start-up file of a namespace package may be named after another Python.
    pub(crate) fn known(&self, member: &PackageFile) -> Option<&Known> {
        let of_other_python = || {
            let own = namespace_of(&member.key)?;
            self.members.iter().find(|(key, _)| namespace_of(key) == Some(own)).map(|(_, known)| known)
        };
        self.members.get(&member.key).or_else(of_other_python)
    }

    /// Whether it had this member, at most with its own version in it.
    pub fn has(&self, member: &PackageFile) -> bool {
        self.known(member).is_some_and(|known| known.digest == member.packed.digest || known.unstamped == member.unstamped)
    }

    /// Whether it had a member at this path.
    pub fn has_path(&self, member: &PackageFile) -> bool {
        self.known(member).is_some()
    }

    /// Whether it had exactly this content at the member's path.
    pub(crate) fn has_at_path(&self, member: &PackageFile, content: Digest) -> bool {
        self.known(member).is_some_and(|known| known.digest == content)
    }

    /// The paths of its members, with a placeholder for the version.
    pub(crate) fn paths(&self) -> impl Iterator<Item = &str> {
        self.members.keys().map(String::as_str)
    }

    /// SHA-256 of its content at the member's path, with a placeholder for the version.
    pub fn unstamped(&self, member: &PackageFile) -> Option<Digest> {
        self.known(member).map(|known| known.unstamped)
    }

    /// Whether it had a member with this file name, in any folder.
    pub fn has_name(&self, member: &PackageFile) -> bool {
        self.members.keys().any(|key| file_name(key) == file_name(&member.key))
    }

    /// Whether it generated the member at this path, or else most members of the nearest family.
    pub fn generates(&self, member: &PackageFile) -> bool {
        match self.known(member) {
            Some(known) => known.is_generated,
            None if member.role != Role::Plain => false,
            None => families(&member.key).iter().find_map(|family| self.surplus.get(family)).is_some_and(|surplus| *surplus > 0),
        }
    }

    /// Whether it had this field, at most with its own version in it.
    pub fn has_field(&self, field: &Field, version: &str) -> bool {
        let unstamped = field.unstamped(version);
        self.fields.iter().any(|(known, _)| *known == unstamped || known == field)
    }

    /// Whether it had a field of this kind and name, with any value.
    pub(crate) fn has_field_named(&self, effect: Effect, name: &str) -> bool {
        self.fields.iter().any(|(known, _)| known.effect == effect && known.name == name)
    }

    /// Whether it installed the same package as this dependency, in any version.
    pub(crate) fn installs(&self, dependency: &Field) -> bool {
        let mut alike = self.fields.iter().filter(|(known, _)| known.effect == dependency.effect && known.name == dependency.name);
        alike.any(|(known, _)| known.place() == dependency.place())
    }

    /// Whether it had any field of this kind that its source does not declare.
    pub fn adds(&self, effect: Effect) -> bool {
        self.fields.iter().any(|(known, declared)| known.effect == effect && *declared != Declared::Yes)
    }

    /// Whether its release process wrote such fields: this entry point, or every field of this kind. Never an install script.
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

/// `None` for anything but a short text, such as a file with the version.
fn words_of_small_text(member: &PackageFile) -> Option<Digest> {
    let text = std::str::from_utf8(member.packed.content.as_deref().filter(|content| content.len() <= SMALL_BYTES_MAX)?).ok()?;
    Some(Digest::of(words(text).collect::<Vec<_>>().join(" ").as_bytes()))
}

/// The groups that a path belongs to, the narrowest first: in each folder above it, the members with its extension and then all.
/// A file at the top belongs only to those beside it with its extension.
fn families(path: &str) -> Vec<String> {
    let extension = extension(path);
    if !path.contains('/') {
        return vec![format!("*.{extension}")];
    }
    path.rmatch_indices('/').flat_map(|(at, _)| [format!("{}/*.{extension}", &path[..at]), format!("{}/", &path[..at])]).collect()
}
