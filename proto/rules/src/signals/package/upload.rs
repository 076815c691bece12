//! Compares the properties of an upload that need no repository, such as install scripts and dependencies.
//!
//! SPEC track-record: The upload.

use quorate_proto::account::Effect;
use quorate_proto::track_record::{Departure, DepartureKind, Weight};

use super::counterparts::Counterpart;
use super::{Backing, ReleaseComparison, weight};
use crate::contents::file_kinds::is_machine_code;
use crate::contents::{Declared, Field, PackageFile, REGISTRY_ENTRY, Role};
use crate::origins::generated::{Generated, Known};
use crate::releases::habits::Habits;
use crate::signals::capability::{Capability, used_by};
use crate::signals::source_changes::SourceChanges;

impl<'a> ReleaseComparison<'a> {
    pub(super) fn of_upload(&self) -> Vec<Departure> {
        let mut found = self.new_hooks();
        if self.changes.is_none() && !self.nearest.paths().any(|path| path == REGISTRY_ENTRY) {
            let indexed = self.origins.only_indexed().filter_map(|open| open.change.field.as_deref());
            found.extend(indexed.map(|name| Departure::new(Weight::Downgraded, DepartureKind::RegistryEntry).about(name)));
        }
        if let Some(usual) = self.nearest.habits() {
            found.extend(self.new_capabilities(usual));
            found.extend(self.of_form(usual).into_iter().filter(|_| self.backing != Backing::Rebuild));
        }
        found
    }

    /// Returns the dependencies that were added since the earlier release (`self.nearest`).
    ///
    /// Each comes with the severity that its signal gets if the dependency turns out to be a recently registered package.
    pub(crate) fn new_dependencies(&self) -> Vec<(&'a Field, Weight)> {
        let is_new = |(_, field): &(_, &Field)| field.effect == Effect::Dependency && !self.nearest.installs(field);
        let mut found: Vec<_> =
            self.fields().filter(is_new).map(|(member, field)| (field, weight(self.is_declared(member, field)))).collect();
        found.sort();
        found.dedup_by(|(one, _), (other, _)| one.name == other.name);
        found
    }

    /// Returns a signal for each script or file that runs at installation or start-up, and that the earlier release did not have.
    fn new_hooks(&self) -> Vec<Departure> {
        let hook = |effect, subject: &str, is_committed: bool| {
            let kind = if effect == Effect::StartupFile { DepartureKind::StartupFile } else { DepartureKind::InstallScript };
            Departure::new(weight(is_committed && !self.is_off_branch), kind).about(subject)
        };
        let mut found = Vec::new();
        for (place, member) in self.evidence.published.members.iter().enumerate() {
            if let Role::Hook(effect) = member.role
                && effect.runs_unasked()
                && !self.nearest.has_path(member)
            {
                let is_generated = self.is_newly_generated(member);
                let is_of_commit = !self.origins.unproven.contains(&place) || is_generated;
                found.push(hook(effect, &member.path, self.is_backed(is_of_commit)));
            }
        }
        for (member, field) in self.fields().filter(|(_, field)| field.effect.runs_unasked()) {
            if !self.nearest.has_field(field, &self.evidence.published.version) {
                let is_changed = self.nearest.has_field_named(field.effect, &field.name);
                let subject = if is_changed { format!("{} with another command", field.name) } else { field.name.clone() };
                found.push(hook(field.effect, &subject, self.is_declared(member, field)));
            }
        }
        found
    }

    fn new_capabilities(&self, usual: &Habits) -> Vec<Departure> {
        let members = &self.evidence.published.members;
        let departure = |capability: &Capability| {
            let uses = |member: &&PackageFile| member.is_code() && used_by(&member.path, member.content()).contains_key(capability);
            let subject = capability.used_in(&members.iter().find(uses)?.path);
            Some(Departure::new(Weight::Notable, DepartureKind::Capability).about(&subject))
        };
        self.habits.capabilities.difference(&usual.capabilities).filter_map(departure).collect()
    }

    /// Returns signals for changes that keep a node from rebuilding the package.
    ///
    /// There are three: the package is platform-specific for the first time, it has machine code for the first time, or it no longer states
    /// the version of a build tool.
    fn of_form(&self, usual: &Habits) -> Vec<Departure> {
        let begins_to_compile = self.backing == Backing::Commit && self.changes.is_some_and(SourceChanges::begins_to_compile);
        let mut found = Vec::new();
        if let Some(platform) = self.habits.platform.as_ref().filter(|_| usual.platform.is_none()) {
            let is_harmless = begins_to_compile || !self.has_changed_code();
            found.push(Departure::new(weight(is_harmless), DepartureKind::PlatformFile).about(platform));
        }
        for (_, member) in self.changed().filter(|(_, member)| !usual.has_machine_code && is_machine_code(&member.path, member.content())) {
            let is_generated = self.is_newly_generated(member);
            found.push(Departure::new(weight(self.is_backed(is_generated)), DepartureKind::MachineCode).about(&member.path));
        }
        // The tool's version is needed only for a rebuild, so its absence matters only if there is a source to build.
        for tool in usual.tools.difference(&self.habits.tools).filter(|_| self.changes.is_some() && self.has_changed_code()) {
            found.push(Departure::new(weight(self.has_changed_build()), DepartureKind::UnnamedTool).about(tool));
        }
        found
    }

    /// Returns whether the commit shows that its build generates this file, although the previous release had no file of this kind.
    fn is_newly_generated(&self, member: &PackageFile) -> bool {
        let known = self.changes.map(|changes| Known::SourceChanges { counterpart: Counterpart::None, changes });
        known.is_some_and(|known| self.evidence.could_be_generated(member, known) == Generated::Newly)
    }

    fn fields(&self) -> impl Iterator<Item = (&'a PackageFile, &'a Field)> {
        self.evidence.published.members.iter().flat_map(|member| member.fields().iter().map(move |field| (member, field)))
    }

    /// Returns whether the release's source explains this manifest field.
    ///
    /// It does if a rebuild reproduced the package, if the commit declares the field, or if the release has a commit and the field is a
    /// dependency that the package's release tools usually write.
    fn is_declared(&self, member: &PackageFile, field: &Field) -> bool {
        let open = self.origins.open.iter().find(|open| open.change.member == member.packed.name && open.is_about(field));
        let is_of_source = self.evidence.packer.declares(&self.evidence.tree.manifests, field) != Declared::No;
        self.is_backed(is_of_source || open.is_some_and(|open| open.is_generated && field.effect == Effect::Dependency))
    }

    /// Returns whether a change needed more than a registry token: a rebuild reproduced it, or the release's commit contains it.
    fn is_backed(&self, is_of_commit: bool) -> bool {
        self.backing == Backing::Rebuild || (self.backing == Backing::Commit && is_of_commit)
    }
}
