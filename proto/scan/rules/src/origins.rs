//! Finds the origin of every file in a published package, and lists the files and manifest fields that remain unexplained. Does no I/O.
//!
//! Each file gets one of five origins:
//!
//! - *Source*: the release's commit contains the file.
//! - *Rebuilt*: a rebuild from the commit produced the same file.
//! - *Packaging tool*: the file is metadata, a manifest whose fields are all explained, an empty file such as `py.typed`, or a source file
//!   with the version stamped in.
//! - *Unchanged*: earlier releases had the same file.
//! - *Unexplained*: none of the above.
//!
//! Unexplained code is further divided into code that the package's build may have generated, such as a bundle in `dist/`, and new code.
//! New code is the main reason for flagging a release. Possibly generated code is checked by a rebuild, and by the risk signals, which can
//! hold the release for review.

pub(crate) mod generated;
mod imports;
pub(crate) mod rewrite;
#[cfg(test)]
mod tests;
pub(crate) mod unreferenced;
mod version_files;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::OnceLock;

use quorate_proto::account::{Change, Effect, Origins};

pub use crate::commit_files;
use crate::commit_files::CommitFiles;
use crate::contents::file_kinds::{is_compiled, is_for_a_tool, is_named_as_document};
use crate::contents::{Contents, Declared, Field, PackageFile, PackagingRules, REGISTRY_ENTRY, Role};
use crate::releases::baseline::Baseline;
use crate::syntax::is_declarations_only;
use generated::{Generated, Known};

/// Everything that can explain the files of a published package.
#[derive(Clone, Copy)]
pub struct Evidence<'a> {
    /// The packaging rules of the package's ecosystem.
    pub packer: &'a dyn PackagingRules,
    /// The published package.
    pub published: &'a Contents,
    /// The files of the release's commit, or of the commit that matches the release most closely.
    pub tree: &'a CommitFiles,
    /// The previous releases, the nearest first.
    pub baselines: &'a [&'a Baseline],
    /// The rebuilt package, if there is one.
    pub rebuilt: Option<&'a Contents>,
}

/// The origins of all files in a published package.
#[derive(Clone, Debug, Default)]
pub struct FileOrigins {
    /// The number of files with each origin.
    pub origins: Origins,
    /// The unexplained files and manifest fields.
    pub open: Vec<UnexplainedChange>,
    /// The indices in `Contents::members` of the files that are unexplained, or explained only by an earlier release.
    pub unproven: BTreeSet<usize>,
    /// The number of files in `unproven` that are compiled code.
    pub compiled: u32,
    /// The indices of the files that the commit lacks, but that nothing in the package refers to or loads. They are reported as data.
    pub stray: BTreeSet<usize>,
    /// The indices of the files that the release's commit lacks but another commit contains. They are reported as generated.
    ///
    /// Such files appear when a maintainer publishes from a stale checkout.
    pub(crate) stale: BTreeSet<usize>,
    /// The indices of the type declarations among `unproven` that cannot do anything. They are searched on first use.
    only_types: OnceLock<BTreeSet<usize>>,
}

/// A published file or manifest field that neither the commit, a rebuild, the packaging tool nor an earlier release explains.
#[derive(Clone, Debug)]
pub struct UnexplainedChange {
    /// The file or field and its effect, such as an added install script. The effect is stated as if the build had not generated it.
    pub change: Change,
    /// Whether the file or field is of a kind that the package's build generates.
    pub is_generated: bool,
    /// Whether this is a manifest field that release tools probably added.
    ///
    /// This requires that every previous release had an undeclared field with the same effect, and the rebuild wrote no field of this name.
    pub is_added_at_release: bool,
}

enum Origin {
    Source,
    Rebuilt,
    Packer,
    Unchanged,
    Unexplained(Vec<UnexplainedChange>),
}

impl FileOrigins {
    /// Finds the origin of every file in the published package.
    pub fn of(evidence: &Evidence<'_>) -> Self {
        let rebuilt = || evidence.rebuilt.into_iter().flat_map(|rebuilt| &rebuilt.members);
        let made: HashMap<_, _> = rebuilt().map(|member| (&member.path, member)).collect();
        let written: BTreeSet<_> = rebuilt().flat_map(PackageFile::fields).collect();
        let mut origins = Self::default();
        for (place, member) in evidence.published.members.iter().enumerate() {
            let origin = evidence.origin(member, made.get(&member.path).copied(), &written);
            if matches!(origin, Origin::Unchanged | Origin::Unexplained(_)) {
                origins.unproven.insert(place);
                origins.compiled += u32::from(is_compiled(&member.path, member.content()));
            }
            let count = match origin {
                Origin::Source => &mut origins.origins.source,
                Origin::Rebuilt => &mut origins.origins.rebuilt,
                Origin::Packer => &mut origins.origins.packer,
                Origin::Unchanged => &mut origins.origins.unchanged,
                Origin::Unexplained(open) => {
                    origins.open.extend(open);
                    &mut origins.origins.unexplained
                }
            };
            *count += 1;
        }
        origins.excuse_inert(evidence);
        origins.weigh_added(evidence, &made);
        origins
    }

    /// Stops counting the files that cannot run as new code, such as type declarations that nothing loads.
    fn excuse_inert(&mut self, evidence: &Evidence<'_>) {
        if self.has_new_code() {
            self.count_as_data(evidence.published, &evidence.inert_files());
        }
        // In a package that can run any file, a declaration that nothing names is still worth a short hold.
        let new: HashSet<_> =
            self.open.iter().filter(|open| !open.is_generated && open.change.effect.accuses()).map(|open| &open.change.member).collect();
        let published = evidence.published;
        let is_new_declaration =
            |place: &usize| new.contains(&published.members[*place].packed.name) && self.is_only_types(published, *place);
        self.set_aside(published, self.unproven.iter().copied().filter(is_new_declaration).collect());
    }

    /// Returns whether the unproven file with this index is a type declaration that cannot do anything.
    pub(crate) fn is_only_types(&self, published: &Contents, place: usize) -> bool {
        let member = &published.members[place];
        is_declarations_only(&member.path, member.content())
            && self.only_types.get_or_init(|| published.only_types(self.unproven.iter().copied())).contains(&place)
    }

    /// Stops counting the files that the commit lacks as new code, if they are all harmless for the same reason.
    ///
    /// Either nothing in the package refers to any of them, or other commits contain all of them. Does nothing if there is other new code.
    fn weigh_added(&mut self, evidence: &Evidence<'_>, made: &HashMap<&String, &PackageFile>) {
        let new: Vec<_> = self.open.iter().filter(|open| !open.is_generated && open.change.effect.accuses()).collect();
        let names: HashSet<_> = new.iter().map(|open| &open.change.member).collect();
        let members = &evidence.published.members;
        let is_added = |place: &usize| {
            names.contains(&members[*place].packed.name)
                && (!made.contains_key(&members[*place].path) || is_for_a_tool(&members[*place].path, members[*place].content()))
        };
        let added: BTreeSet<_> = self.unproven.iter().copied().filter(is_added).collect();
        if added.len() != new.len() {
            return;
        }
        if unreferenced::among(evidence, &added) == added {
            self.set_aside(evidence.published, added);
        } else if added.iter().all(|place| evidence.is_stale(&members[*place])) {
            self.open.iter_mut().filter(|open| open.change.effect.accuses()).for_each(|open| open.is_generated = true);
            self.stale = added;
        }
    }

    /// Records that nothing in the package refers to the files at the given indices. They then count as data, and not as code.
    pub fn set_aside(&mut self, published: &Contents, places: BTreeSet<usize>) {
        self.count_as_data(published, &places);
        self.stray.extend(places);
    }

    fn count_as_data(&mut self, published: &Contents, places: &BTreeSet<usize>) {
        let names: HashSet<_> = places.iter().map(|place| &published.members[*place].packed.name).collect();
        for open in self.open.iter_mut().filter(|open| names.contains(&open.change.member)) {
            (open.change.effect, open.is_generated) = (Effect::Data, false);
        }
    }

    /// Records that a rebuild reproduced the whole package, so that nothing remains unexplained.
    pub fn settle(&mut self) {
        let Origins { rebuilt, unchanged, unexplained, .. } = self.origins;
        let origins = Origins { rebuilt: rebuilt + unchanged + unexplained, unchanged: 0, unexplained: 0, ..self.origins };
        *self = Self { origins, ..Self::default() };
    }

    /// Records that a rebuild reproduced the whole package. Fields that appear only in the registry's metadata remain unexplained.
    pub fn settle_file(&mut self) {
        let entry: Vec<_> = self.only_indexed().cloned().collect();
        self.settle();
        self.origins.unexplained = u32::from(!entry.is_empty());
        self.origins.rebuilt -= self.origins.unexplained;
        self.open = entry;
    }

    /// Marks exactly the files and fields in `new` as new code, once a comparison with a rebuild has identified them.
    ///
    /// This applies even if they look like the build's usual output. All other unexplained code is then reported as generated.
    pub fn narrow<'a>(&mut self, new: impl Iterator<Item = (&'a PackageFile, Option<&'a Field>)>) {
        let before = self.open.clone();
        for open in self.open.iter_mut().filter(|open| open.change.effect.accuses()) {
            (open.change.effect, open.is_generated) = (Effect::Generated, true);
        }
        for (member, field) in new {
            let mut change = change(member, field.map_or(Effect::ChangedCode, |field| field.effect), field.map(|field| field.name.clone()));
            let is_it = |open: &UnexplainedChange| (&open.change.member, &open.change.field) == (&change.member, &change.field);
            self.open.retain(|open| !is_it(open));
            change.effect = before.iter().find(|open| is_it(open)).map_or(change.effect, |open| open.change.effect);
            self.open.push(UnexplainedChange { change, is_generated: false, is_added_at_release: false });
        }
    }

    /// Returns the unexplained fields that appear only in the registry's metadata, and not in the package's own manifest.
    pub fn only_indexed(&self) -> impl Iterator<Item = &UnexplainedChange> {
        self.open.iter().filter(|open| open.change.member == REGISTRY_ENTRY)
    }

    /// Returns the effect of each file or field that is new code: it is unexplained, and the package's build is unlikely to generate it.
    pub fn new_code(&self) -> impl Iterator<Item = Effect> {
        self.open.iter().filter(|open| !open.is_generated).map(|open| open.change.effect).filter(|effect| effect.accuses())
    }

    /// Returns whether the package has new code: unexplained code that its build is unlikely to have generated.
    pub fn has_new_code(&self) -> bool {
        self.new_code().next().is_some()
    }

    /// Returns whether the package has any unexplained code, including code that may be generated.
    pub fn has_open_code(&self) -> bool {
        self.open.iter().any(|open| open.change.effect.accuses())
    }
}

impl UnexplainedChange {
    /// Returns whether this change refers to the given manifest field.
    pub fn is_about(&self, field: &Field) -> bool {
        self.change.effect == field.effect && self.change.field.as_ref() == Some(&field.name)
    }
}

impl Evidence<'_> {
    /// Returns whether the commit's manifests declare a field of a published manifest.
    pub(crate) fn declares(&self, field: &Field) -> Declared {
        self.tree.declares(field, self.packer)
    }

    /// Returns the indices of the published files that cannot run.
    ///
    /// A committed file with other content is left out, because committed code may read it in a way that no parser shows. Release tools do
    /// rewrite documents such as the readme.
    pub(crate) fn inert_files(&self) -> BTreeSet<usize> {
        let is_edited = |member: &PackageFile| self.tree.originals.contains_key(&member.path) && !is_named_as_document(&member.path);
        let mut inert = self.published.inert_files();
        inert.retain(|place| !is_edited(&self.published.members[*place]));
        inert
    }

    /// Returns whether `member` was swapped for a file of the same name from another directory of the commit.
    ///
    /// A swap counts only if the previous release published the file that the commit has at `member`'s own path.
    fn displaces_a_file(&self, member: &PackageFile) -> bool {
        let own = self.tree.displaced.get(&member.path);
        own.zip(self.alike().next()).is_some_and(|(own, nearest)| nearest.has_at_path(member, *own))
    }

    /// Returns whether `member` looks like a leftover of a stale checkout: another commit contains it, and it replaces no file of the
    /// release's own commit.
    fn is_stale(&self, member: &PackageFile) -> bool {
        let is_changed = self.rebuilt.is_none() && self.tree.originals.contains_key(&member.path);
        let is_added = member.role == Role::Plain && !is_changed && !self.takes_over_an_import(member);
        is_added && member.blobs.iter().any(|blob| self.tree.former.contains(blob))
    }

    /// Returns whether `member` is an empty file that the commit lacks, such as `py.typed`.
    fn is_marker(&self, member: &PackageFile) -> bool {
        member.is_empty() && !self.tree.originals.contains_key(&member.path) && !self.tree.has_in_place(member)
    }

    fn origin(&self, member: &PackageFile, made: Option<&PackageFile>, written: &BTreeSet<&Field>) -> Origin {
        let is_made = made.is_some_and(|made| made.packed.digest == member.packed.digest);
        if !is_made && self.displaces_a_file(member) {
            return self.beyond_source(member, made);
        }
        if !is_made && (self.hides_own_module(member) || self.is_copied_over_a_dependency(member)) {
            // The file counts as possibly generated, because the package's build may have copied it to this path.
            let open =
                UnexplainedChange { change: change(member, Effect::AddedCode, None), is_generated: true, is_added_at_release: false };
            return Origin::Unexplained(vec![open]);
        }
        if self.tree.has(member) || member.blobs.iter().any(|blob| self.tree.elsewhere.contains(blob)) {
            return Origin::Source;
        }
        match &member.role {
            Role::Metadata => Origin::Packer,
            Role::Manifest(fields) => {
                let open = fields.iter().filter(|field| !written.contains(field)).filter_map(|field| self.field(member, field, written));
                Some(open.collect::<Vec<_>>()).filter(|open| !open.is_empty()).map_or(Origin::Packer, Origin::Unexplained)
            }
            _ if is_made => Origin::Rebuilt,
            _ if self.is_marker(member) || self.tree.stamp(member, &self.published.version).is_some() => Origin::Packer,
            _ => self.beyond_source(member, made),
        }
    }

    fn beyond_source(&self, member: &PackageFile, made: Option<&PackageFile>) -> Origin {
        let is_generated = self.could_be_generated(member, Known::Commit { rebuilt: made }) == Generated::Usually;
        // Generated code counts as unchanged if the nearest previous release has it. Other code must be in every previous release, so that
        // an attacker cannot get it accepted by uploading it twice.
        let is_in_all = || self.alike().all(|baseline| self.was_in(baseline, member));
        if self.alike().next().is_some_and(|nearest| self.was_in(nearest, member)) && (is_generated || is_in_all()) {
            return Origin::Unchanged;
        }
        let was_there = self.alike().next().is_some() && self.alike().all(|baseline| baseline.has_path(member));
        let effect = match member.role {
            Role::Hook(effect) => effect,
            _ if member.is_data() => Effect::Data,
            _ if made.is_some() || was_there || self.tree.originals.contains_key(&member.path) => Effect::ChangedCode,
            _ => Effect::AddedCode,
        };
        Origin::Unexplained(vec![UnexplainedChange {
            change: change(member, effect, None),
            is_generated: is_generated && effect != Effect::Data,
            is_added_at_release: false,
        }])
    }

    fn field(&self, member: &PackageFile, field: &Field, written: &BTreeSet<&Field>) -> Option<UnexplainedChange> {
        let always = |holds: &dyn Fn(&Baseline) -> bool| !self.baselines.is_empty() && self.baselines.iter().copied().all(holds);
        let declared = self.declares(field);
        if member.path == REGISTRY_ENTRY && self.packer.entry_repeats_manifest() {
            // Tools that rewrite a manifest write the result into both the package and the registry's metadata, so they explain no
            // mismatch. One that earlier releases had too is not flagged, but it stays open for the comparison with older releases.
            let is_generated = declared != Declared::No || always(&|known| known.has_in_entry(field, &self.published.version));
            let change = change(member, field.effect, Some(field.name.clone()));
            let is_committed = self.tree.declarations(self.packer).is_some_and(|parsed| parsed.declares_verbatim(field));
            return (!is_committed).then_some(UnexplainedChange { change, is_generated, is_added_at_release: false });
        }
        if declared == Declared::Yes || always(&|known| known.has_field(field, &self.published.version)) {
            return None;
        }
        let is_generated = declared == Declared::Derivable || always(&|known| known.generates_field(field));
        let is_added_at_release =
            is_generated && always(&|known| known.adds(field.effect)) && written.iter().all(|other| other.name != field.name);
        Some(UnexplainedChange { change: change(member, field.effect, Some(field.name.clone())), is_generated, is_added_at_release })
    }

    /// Returns the previous releases that are the same kind of package, so that a wheel is not compared with a source distribution.
    fn alike(&self) -> impl Iterator<Item = &Baseline> {
        self.baselines.iter().copied().filter(|baseline| baseline.has_top_folder == self.published.has_top_folder)
    }
}

fn change(member: &PackageFile, effect: Effect, field: Option<String>) -> Change {
    Change { effect, member: member.packed.name.clone(), field, published: member.packed.digest }
}
