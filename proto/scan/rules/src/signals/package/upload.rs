//! Compares the properties of an upload that need no repository, such as install scripts and the registry's metadata.
//!
//! SPEC track-record: The upload.

use quorate_proto::account::Effect;
use quorate_proto::track_record::{Departure, DepartureKind, Weight};

use super::{Backing, ReleaseComparison, weight};
use crate::contents::file_kinds::is_machine_code;
use crate::contents::{Declared, Field, PackageFile, REGISTRY_ENTRY, Role};
use crate::loading::capabilities::Uses;
use crate::loading::install_files;
use crate::origins::generated::{Generated, Known};
use crate::releases::counterparts::Counterpart;
use crate::releases::habits::Habits;
use crate::releases::source_changes::SourceChanges;
use crate::signals::subject::changed_script;

impl<'a> ReleaseComparison<'a> {
    pub(super) fn of_upload(&self) -> Vec<Departure> {
        let mut found = self.new_hooks();
        found.extend(self.changed_install_files());
        found.extend(self.of_registry_entry());
        if let Some(usual) = self.nearest.habits() {
            found.extend(self.new_capabilities(usual));
            found.extend(self.of_form(usual).into_iter().filter(|_| self.backing != Backing::Rebuild));
        }
        found
    }

    /// Returns a signal for each unexplained field that only the registry's metadata has, unless the earlier release had it there too.
    fn of_registry_entry(&self) -> Vec<Departure> {
        let is_usual = |field: &Field| {
            if self.evidence.packer.entry_repeats_manifest() {
                self.nearest.has_in_entry(field, &self.evidence.published.version)
            } else {
                // The metadata is an ordinary manifest. If there is a commit, `of_members` checks its fields.
                self.changes.is_some() || self.nearest.paths().any(|path| path == REGISTRY_ENTRY)
            }
        };
        let indexed = self.fields().filter(|(member, _)| member.path == REGISTRY_ENTRY).map(|(_, field)| field);
        let unusual = indexed.filter(|field| self.origins.only_indexed().any(|open| open.is_about(field)) && !is_usual(field));
        unusual.map(|field| Departure::new(Weight::Downgraded, DepartureKind::RegistryEntry).about(&field.name)).collect()
    }

    /// Returns a signal for each changed file that runs at installation or start-up, and that neither the commit nor a rebuild contains.
    ///
    /// Only the scripts that the earlier release had are followed, because a new script is a signal by itself.
    fn changed_install_files(&self) -> Vec<Departure> {
        let published = self.evidence.published;
        let is_known_script = |field: &&Field| field.effect.runs_unasked() && self.nearest.has_field(field, &published.version);
        let commands: Vec<_> = published.fields().filter(is_known_script).map(|field| field.value.as_str()).collect();
        let is_known_hook = |member: &PackageFile| member.is_automatic_hook() && self.nearest.has_path(member);
        let hooks: Vec<_> = (0..published.members.len()).filter(|place| is_known_hook(&published.members[*place])).collect();
        if (commands.is_empty() && hooks.is_empty()) || !self.has_changed_code() {
            return Vec::new();
        }
        let run = install_files::run_by(published, commands.into_iter(), hooks);
        let changed = self.changed().filter(|(place, member)| run.contains(place) && !self.evidence.only_states_the_version(member, None));
        changed.map(|(_, member)| Departure::new(Weight::Notable, DepartureKind::ChangedInstallFile).about(&member.path)).collect()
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
                let subject = if is_changed { changed_script(&field.name) } else { field.name.clone() };
                found.push(hook(field.effect, &subject, self.is_declared(member, field)));
            }
        }
        found
    }

    fn new_capabilities(&self, usual: &Habits) -> Vec<Departure> {
        let new = self.habits.capabilities_since(usual);
        if new.is_empty() {
            return Vec::new();
        }
        let Uses { mut main, mut auxiliary } = Uses::of(self.evidence.published, self.evidence.packer);
        main.append(&mut auxiliary);
        let subjects =
            main.into_iter().filter(|(capability, _)| new.contains(capability)).map(|(capability, path)| capability.used_in(path));
        subjects.map(|subject| Departure::new(Weight::Notable, DepartureKind::Capability).about(&subject)).collect()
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

    pub(super) fn fields(&self) -> impl Iterator<Item = (&'a PackageFile, &'a Field)> {
        self.evidence.published.members.iter().flat_map(|member| member.fields().iter().map(move |field| (member, field)))
    }

    /// Returns whether the release's source explains this manifest field.
    ///
    /// It does if a rebuild reproduced the package, if the commit declares the field, or if the release has a commit and the field is a
    /// dependency that the package's release tools usually write.
    pub(super) fn is_declared(&self, member: &PackageFile, field: &Field) -> bool {
        let open = self.origins.open.iter().find(|open| open.change.member == member.packed.name && open.is_about(field));
        let is_of_source = self.evidence.declares(field) != Declared::No;
        self.is_backed(is_of_source || open.is_some_and(|open| open.is_generated && field.effect == Effect::Dependency))
    }

    /// Returns whether a change needed more than a registry token: a rebuild reproduced it, or the release's commit contains it.
    fn is_backed(&self, is_of_commit: bool) -> bool {
        self.backing == Backing::Rebuild || (self.backing == Backing::Commit && is_of_commit)
    }
}
