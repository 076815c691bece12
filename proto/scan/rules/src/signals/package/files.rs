//! Compares each file and manifest field that no source explains with its counterpart in an earlier release.
//!
//! SPEC risk-signals: Trust downgrades.

use std::cell::LazyCell;
use std::collections::{BTreeSet, HashSet};

use quorate_proto::Digest;
use quorate_proto::account::Effect;
use quorate_proto::track_record::{Departure, DepartureKind, Weight};

use super::{ReleaseComparison, weight};
use crate::capability::aside_marker;
use crate::contents::file_kinds::{extension, is_inert, is_machine_code, names_a_platform};
use crate::contents::vocabulary::words;
use crate::contents::{Contents, PackageFile, PackagingRules, REGISTRY_ENTRY};
use crate::origins::UnexplainedChange;
use crate::origins::generated::{Generated, Known};
use crate::origins::unreferenced;
use crate::releases::baseline::Baseline;
use crate::releases::counterparts::Counterparts;
use crate::releases::source_changes::SourceChanges;
use crate::signals::subject::field_in;
use crate::syntax::{has_only_constants, without_comments};

/// The extensions of files that programs import.
const MODULES: [&str; 6] = ["py", "js", "cjs", "mjs", "json", "rs"];

/// Returns whether removing the file at `path` can change what a package does. Frameworks search a jar for any of its resources.
pub(crate) fn is_module(path: &str, packaging: &dyn PackagingRules) -> bool {
    MODULES.contains(&extension(path)) || path == "pyproject.toml" || !(packaging.is_unpacked() || is_inert(path, b""))
}

impl<'a> ReleaseComparison<'a> {
    pub(super) fn of_members(&self, changes: &SourceChanges) -> Vec<Departure> {
        let members = &self.evidence.published.members;
        let counterparts = Counterparts::of(self.nearest, self.evidence.published);
        let known_words = LazyCell::new(|| self.known_words());
        let inert = LazyCell::new(|| self.evidence.inert_files());
        let (mut found, mut unexplained) = (Vec::new(), BTreeSet::new());
        for (place, member) in self.changed() {
            if self.origins.stale.contains(&place) {
                found.push(Departure::new(Weight::Downgraded, DepartureKind::OldCode).about(&member.path));
                continue;
            }
            if self.nearest.known(member).is_some_and(|known| known.is_version_file) && !has_only_constants(&member.path, member.content())
            {
                // A new template or tool can explain the code, and then the repository shows that change.
                let has_cause = changes.has_changed_build() || changes.has_changed_input_of(member);
                found.push(Departure::new(weight(has_cause), DepartureKind::CodeInVersionFile).about(&member.path));
            }
            match self.evidence.could_be_generated(member, Known::SourceChanges { counterpart: counterparts.find(member), changes }) {
                Generated::Usually => {
                    let kind = self.unprompted_change(member, changes, &|| self.has_foreign_words(member, changes, &known_words));
                    found.extend(kind.map(|kind| Departure::new(Weight::Downgraded, kind).about(&member.path)));
                }
                _ if inert.contains(&place) => {}
                Generated::Newly if self.evidence.could_replace_a_module(member) => {
                    found.push(Departure::new(Weight::Notable, DepartureKind::UnexplainedMember).about(&member.path));
                }
                Generated::Newly => found.push(Departure::new(Weight::Notable, DepartureKind::NewlyGenerated).about(&member.path)),
                Generated::Unclear | Generated::Unlikely | Generated::No => _ = unexplained.insert(place),
            }
        }
        let stray = &unreferenced::among(self.evidence, &(&unexplained | &self.origins.stray)) | &self.origins.stray;
        let about = |weight, kind| move |place: &usize| Departure::new(weight, kind).about(&members[*place].path);
        found.extend(stray.iter().map(about(Weight::Notable, DepartureKind::StrayMember)));
        found.extend(unexplained.difference(&stray).map(about(Weight::Downgraded, DepartureKind::UnexplainedMember)));
        found.extend(self.origins.open.iter().filter_map(|open| self.of_field(open, changes)));
        let may_be_excluded = changes.has_changed_build() && self.evidence.tree.is_versioned;
        // Projects often stop publishing their tests and benchmarks.
        let removed = self.removed().filter(|path| !may_be_excluded || aside_marker(path).is_none());
        found.extend(removed.map(|path| Departure::new(weight(may_be_excluded), DepartureKind::RemovedMember).about(path)));
        found
    }

    /// Returns the kind of signal to raise if a generated file has changed although nothing in the repository explains the change.
    fn unprompted_change(
        &self,
        member: &PackageFile,
        changes: &SourceChanges,
        has_foreign_words: &dyn Fn() -> bool,
    ) -> Option<DepartureKind> {
        if changes.has_changed_input_of(member) {
            None
        } else if is_machine_code(&member.path, member.content()) {
            self.was_constant(member).then_some(DepartureKind::ConstantMember)
        } else if changes.is_empty() {
            has_foreign_words().then_some(DepartureKind::NewWords)
        } else {
            (self.was_constant(member) && has_foreign_words()).then_some(DepartureKind::ConstantMember)
        }
    }

    /// Returns whether all earlier releases had the same content at this file's path.
    ///
    /// For machine code, all of those releases must also have been compiled for the same platform as this one.
    fn was_constant(&self, member: &PackageFile) -> bool {
        let earlier = || self.others.iter().chain([self.nearest]);
        let is_constant =
            |read: &dyn Fn(&Baseline) -> Option<Digest>| read(self.nearest).is_some_and(|own| earlier().all(|one| read(one) == Some(own)));
        let is_equal = is_constant(&|one| one.unstamped(member));
        if is_machine_code(&member.path, member.content()) {
            is_equal && earlier().all(|one| one.habits().is_some_and(|its| self.habits.would_compile_like(its, &member.path)))
        } else {
            is_equal || is_constant(&|one| one.known(member)?.words)
        }
    }

    /// Returns whether the changed code contains a word that occurs nowhere in the earlier release, the source or the rebuild.
    pub(crate) fn has_any_foreign_words(&self) -> bool {
        let known = LazyCell::new(|| self.known_words());
        self.changes.is_some_and(|changes| self.changed().any(|(_, member)| self.has_foreign_words(member, changes, &known)))
    }

    fn has_foreign_words(&self, member: &PackageFile, changes: &SourceChanges, known: &HashSet<&str>) -> bool {
        let is_foreign = |word: &str| !known.contains(word) && !changes.has_word(word);
        self.nearest_file.is_some()
            && words_of(member).any(is_foreign)
            && without_comments(&member.path, member.content()).is_none_or(|code| words(&code).any(is_foreign))
    }

    /// Returns the words that changed code may contain without raising suspicion.
    ///
    /// They come from the earlier release, the rebuild, the package's file paths, and those of its code files that a source explains.
    fn known_words(&self) -> HashSet<&'a str> {
        let members = &self.evidence.published.members;
        let proven = members.iter().enumerate().filter(|(place, member)| member.is_code() && !self.origins.unproven.contains(place));
        let others = self.nearest_file.into_iter().chain(self.evidence.rebuilt).flat_map(|file: &Contents| &file.members);
        let texts = others.chain(proven.map(|(_, member)| member)).flat_map(words_of);
        texts.chain(members.iter().flat_map(|member| words(&member.path))).collect()
    }

    /// Returns the signal for an unexplained manifest field.
    ///
    /// There is no signal if the earlier release also had undeclared fields of this kind, and either it had a field with this name or a
    /// source change explains the field. Install scripts are reported by `new_hooks` instead.
    fn of_field(&self, open: &UnexplainedChange, changes: &SourceChanges) -> Option<Departure> {
        let (effect, name) = (open.change.effect, open.change.field.as_deref()?);
        let is_indexed = open.change.member == REGISTRY_ENTRY;
        let has_cause = match effect {
            Effect::Dependency if !names_a_platform(name) => words(name).all(|word| changes.has_word_in_any_case(word)),
            _ => changes.has_changed_build(),
        };
        let is_usual = self.nearest.adds(effect) && (self.nearest.has_field_named(effect, name) || (has_cause && !changes.is_empty()));
        let kind = if is_indexed { DepartureKind::RegistryEntry } else { DepartureKind::UnexplainedMember };
        let is_committed = !is_indexed && has_cause && changes.has_changed_build() && self.evidence.tree.is_versioned;
        let subject = if is_indexed { name.to_owned() } else { field_in(name, &open.change.member) };
        (!is_usual && !effect.runs_unasked()).then(|| Departure::new(weight(is_committed), kind).about(&subject))
    }

    /// Returns the paths of the modules that this release lacks, although the earlier releases published them and the commit still has
    /// them.
    pub(crate) fn removed(&self) -> impl Iterator<Item = &'a str> {
        let own: HashSet<_> = self.evidence.published.members.iter().map(|member| member.key.as_str()).collect();
        let is_alike = self.nearest.has_top_folder == self.evidence.published.has_top_folder
            && self.nearest.habits().is_none_or(|its| its.platform == self.habits.platform);
        let (tree, packaging, others) = (self.evidence.tree, self.evidence.packer, self.others);
        let of_source = self.nearest.members().filter(move |(_, known)| is_alike && !known.is_generated).map(|(path, _)| path);
        let lost = of_source.filter(move |path| is_module(path, packaging) && !own.contains(path) && tree.has_own_path(path));
        lost.filter(move |path| !tree.is_export_ignored(path) && others.iter().all(|other| other.paths().any(|its| its == *path)))
    }
}

/// Returns the words of a text file, or the names and strings of a Java class. Other binary files have no words.
fn words_of(member: &PackageFile) -> impl Iterator<Item = &str> {
    let content = member.content();
    let has_words = extension(&member.path) == "class" || !content.contains(&0);
    content.utf8_chunks().take_while(move |_| has_words).flat_map(|chunk| words(chunk.valid()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::packaging::maven::MavenPackaging;
    use crate::packaging::pypi::PythonPackaging;

    #[test]
    fn build_settings_and_the_resources_of_a_jar_count_as_modules() {
        assert!(is_module("pyproject.toml", &PythonPackaging));
        assert!(!is_module("demo/security.xml", &PythonPackaging));
        assert!(is_module("META-INF/security.xml", &MavenPackaging));
        assert!(!is_module("META-INF/LICENSE", &MavenPackaging));
    }
}
