//! Holds each member and field that no source explains against its counterpart. SPEC track-record: Members.

use std::cell::LazyCell;
use std::collections::{BTreeSet, HashSet};

use quorate_proto::Digest;
use quorate_proto::account::Effect;
use quorate_proto::track_record::{Departure, DepartureKind, Weight};

use super::changes::SourceChanges;
use super::counterparts::{Counterpart, Counterparts};
use super::{Comparison, weight};
use crate::account::baseline::Baseline;
use crate::account::control::text::words;
use crate::account::inventory::{Inventory, Member, REGISTRY_ENTRY, Role};
use crate::account::kinds::{extension, file_name, is_machine_code, names_a_platform, stem};
use crate::account::ledger::Open;
use crate::account::stray;

/// Extensions of the members that programs import. Losing one can change what the package does.
const MODULES: [&str; 6] = ["py", "js", "cjs", "mjs", "json", "rs"];

impl<'a> Comparison<'a> {
    pub(super) fn of_members(&self, changes: &SourceChanges) -> Vec<Departure> {
        let members = &self.evidence.published.members;
        let counterparts = Counterparts::of(self.nearest, self.evidence.published);
        let known_words = LazyCell::new(|| self.known_words());
        let (mut found, mut unexplained) = (Vec::new(), BTreeSet::new());
        for (place, member) in self.changed() {
            let counterpart = counterparts.find(member);
            if self.ledger.stale.contains(&place) {
                found.push(Departure::new(Weight::Downgraded, DepartureKind::OldCode).about(&member.path));
            } else if !self.is_usual(member, counterpart, changes) {
                if self.is_newly_generated(member, counterpart, changes) {
                    found.push(Departure::new(Weight::Notable, DepartureKind::NewlyGenerated).about(&member.path));
                } else {
                    unexplained.insert(place);
                }
            } else if let Some(kind) = self.unprompted_change(member, changes, &|| self.has_foreign_words(member, changes, &known_words)) {
                found.push(Departure::new(Weight::Downgraded, kind).about(&member.path));
            }
        }
        let stray = &stray::among(self.evidence, &(&unexplained | &self.ledger.stray)) | &self.ledger.stray;
        let about = |weight, kind| move |place: &usize| Departure::new(weight, kind).about(&members[*place].path);
        found.extend(stray.iter().map(about(Weight::Notable, DepartureKind::StrayMember)));
        found.extend(unexplained.difference(&stray).map(about(Weight::Downgraded, DepartureKind::UnexplainedMember)));
        found.extend(self.ledger.open.iter().filter_map(|open| self.of_field(open, changes)));
        if !changes.has_changed_build() || !self.evidence.tree.is_versioned {
            found.extend(self.removed().map(|path| Departure::new(Weight::Downgraded, DepartureKind::RemovedMember).about(path)));
        }
        found
    }

    /// Whether the nearest release generated such a member too.
    fn is_usual(&self, member: &Member, counterpart: Counterpart, changes: &SourceChanges) -> bool {
        match counterpart {
            Counterpart::Generated => true,
            Counterpart::Kin { .. } if member.role != Role::Plain => false,
            Counterpart::Kin { .. } if is_machine_code(&member.path, member.content()) => changes.has_changed_input_of(member),
            Counterpart::Kin { has_namesakes } => {
                !has_namesakes || self.evidence.tree.has_namesake(&member.path) || changes.has_word(stem(&member.path))
            }
            Counterpart::Source => self.evidence.may_be_rewritten(member),
            Counterpart::None => false,
        }
    }

    /// Whether the commit shows that its build makes a member which earlier builds did not.
    pub(super) fn is_newly_generated(&self, member: &Member, counterpart: Counterpart, changes: &SourceChanges) -> bool {
        let tree = self.evidence.tree;
        let is_named = changes.newly_names(file_name(&member.path));
        if is_machine_code(&member.path, member.content()) {
            return is_named || changes.begins_to_compile();
        }
        let overwrites_it = |rebuilt: &Inventory| rebuilt.members.iter().any(|made| made.key == member.key && !tree.has(made));
        match counterpart {
            _ if member.role != Role::Plain => is_named,
            Counterpart::Source if self.evidence.rebuilt.is_some_and(overwrites_it) => true,
            // The project may have stopped committing a file that it generates.
            Counterpart::Source => !tree.has_path(&member.path) && (changes.has_changed_build() || tree.expects_file(&member.path)),
            Counterpart::Generated | Counterpart::Kin { .. } => changes.has_changed_build(),
            Counterpart::None => {
                let is_expected = tree.expects(&member.path) || tree.lacks(&member.path) || self.evidence.packer.may_make(&member.path);
                is_named || tree.translates_to(&member.path) || (changes.has_changed_build() && is_expected)
            }
        }
    }

    /// The departure, if a generated member has changed without a cause in the repository.
    fn unprompted_change(&self, member: &Member, changes: &SourceChanges, has_foreign_words: &dyn Fn() -> bool) -> Option<DepartureKind> {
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

    /// Whether the earlier files all had one content at the member's path. Machine code counts only for the same platform.
    fn was_constant(&self, member: &Member) -> bool {
        let earlier = || self.others.iter().copied().chain([self.nearest]);
        let is_constant =
            |read: &dyn Fn(&Baseline) -> Option<Digest>| read(self.nearest).is_some_and(|own| earlier().all(|one| read(one) == Some(own)));
        let is_equal = is_constant(&|one| one.unstamped(member));
        if is_machine_code(&member.path, member.content()) {
            is_equal && earlier().all(|one| one.habits().is_some_and(|its| self.habits.would_compile_like(its, &member.path)))
        } else {
            is_equal || is_constant(&|one| one.known(member)?.words)
        }
    }

    /// Whether changed code has a word that neither the nearest release, nor a changed source, nor the rebuild has.
    pub(crate) fn has_any_foreign_words(&self) -> bool {
        let known = LazyCell::new(|| self.known_words());
        self.changes.is_some_and(|changes| self.changed().any(|(_, member)| self.has_foreign_words(member, changes, &known)))
    }

    fn has_foreign_words(&self, member: &Member, changes: &SourceChanges, known: &HashSet<&str>) -> bool {
        self.nearest_file.is_some() && words_of(member).any(|word| !known.contains(word) && !changes.has_word(word))
    }

    /// The words of the nearest release, of the rebuild, of all members that the commit has, and of the paths.
    fn known_words(&self) -> HashSet<&'a str> {
        let members = &self.evidence.published.members;
        let proven = members.iter().enumerate().filter(|(place, member)| member.is_code() && !self.ledger.unproven.contains(place));
        let others = self.nearest_file.into_iter().chain(self.evidence.rebuilt).flat_map(|file: &Inventory| &file.members);
        let texts = others.chain(proven.map(|(_, member)| member)).flat_map(words_of);
        texts.chain(members.iter().flat_map(|member| words(&member.path))).collect()
    }

    /// The departure, if release tools have not written such a field before, or the commit has no cause for it.
    fn of_field(&self, open: &Open, changes: &SourceChanges) -> Option<Departure> {
        let (effect, name) = (open.change.effect, open.change.field.as_deref()?);
        let is_indexed = open.change.member == REGISTRY_ENTRY;
        let has_cause = match effect {
            Effect::Dependency if !names_a_platform(name) => words(name).all(|word| changes.has_word(word)),
            _ => changes.has_changed_build(),
        };
        let is_usual = self.nearest.adds(effect) && (self.nearest.has_field_named(effect, name) || (has_cause && !changes.is_empty()));
        let kind = if is_indexed { DepartureKind::RegistryEntry } else { DepartureKind::UnexplainedMember };
        let is_committed = !is_indexed && has_cause && changes.has_changed_build() && self.evidence.tree.is_versioned;
        let subject = if is_indexed { name.to_owned() } else { format!("{name} in {}", file_name(&open.change.member)) };
        (!is_usual && !effect.runs_unasked()).then(|| Departure::new(weight(is_committed), kind).about(&subject))
    }

    /// The paths of the modules that the earlier releases took from their commits, and that this commit still has.
    pub(crate) fn removed(&self) -> impl Iterator<Item = &'a str> {
        let own: HashSet<_> = self.evidence.published.members.iter().map(|member| member.key.as_str()).collect();
        let is_alike = self.nearest.has_top_folder == self.evidence.published.has_top_folder
            && self.nearest.habits().is_none_or(|its| its.platform == self.habits.platform);
        let (tree, others) = (self.evidence.tree, self.others);
        let of_source = self.nearest.members().filter(move |(_, known)| is_alike && !known.is_generated).map(|(path, _)| path);
        let lost = of_source.filter(move |path| MODULES.contains(&extension(path)) && !own.contains(path) && tree.has_own_path(path));
        lost.filter(move |path| others.iter().all(|other| other.paths().any(|its| its == *path)))
    }
}

/// The words of a text, or the names and strings of a Java class.
fn words_of(member: &Member) -> impl Iterator<Item = &str> {
    let content = member.content();
    let has_words = extension(&member.path) == "class" || !content.contains(&0);
    content.utf8_chunks().take_while(move |_| has_words).flat_map(|chunk| words(chunk.valid()))
}
