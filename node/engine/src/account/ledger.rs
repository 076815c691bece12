//! Gives every member of a published file its origin, and lists what stays unexplained. Does no I/O.

use std::collections::{BTreeSet, HashMap, HashSet};

use quorate_proto::account::{Change, Effect, Origins};

use super::baseline::Baseline;
use super::inventory::{Declared, Field, Inventory, Member, Packer, REGISTRY_ENTRY, Role};
use super::kinds::{extension, file_name, is_compiled, module_name, namespace_of};
use super::tree::Tree;
use super::{rewrite, stray};

/// Everything that can explain a member.
#[derive(Clone, Copy)]
pub struct Evidence<'a> {
    /// The ecosystem's rules.
    pub packer: &'a dyn Packer,
    /// The published file.
    pub published: &'a Inventory,
    /// The release's commit, or the nearest one.
    pub tree: &'a Tree,
    /// The predecessors, the nearest first.
    pub baselines: &'a [&'a Baseline],
    /// The rebuilt file, if there is one.
    pub rebuilt: Option<&'a Inventory>,
}

/// The origins of all members.
#[derive(Clone, Debug, Default)]
pub struct Ledger {
    /// The number of members of each origin.
    pub origins: Origins,
    /// What is unexplained.
    pub open: Vec<Open>,
    /// The places in the inventory of the members that are unchanged or unexplained.
    pub unproven: BTreeSet<usize>,
    /// The number of those that are machine code.
    pub compiled: u32,
    /// The places of added members that nothing reaches. They are listed as data.
    pub(crate) stray: BTreeSet<usize>,
    /// The places of added members that only other commits have, as from a stale checkout. They are listed as generated.
    pub(crate) stale: BTreeSet<usize>,
}

/// An unexplained member or field.
#[derive(Clone, Debug)]
pub struct Open {
    /// The change, with the effect that it has if nobody generated it.
    pub change: Change,
    /// Whether it is of a kind that the package generates.
    pub is_generated: bool,
    /// Whether it is a field of a kind that release tools have always added, and that the rebuild did not write at all.
    pub is_added_at_release: bool,
}

enum Origin {
    Source,
    Rebuilt,
    Packer,
    Unchanged,
    Unexplained(Vec<Open>),
}

impl Ledger {
    /// Accounts for all members.
    pub fn of(evidence: &Evidence<'_>) -> Self {
        let rebuilt = || evidence.rebuilt.into_iter().flat_map(|rebuilt| &rebuilt.members);
        let made: HashMap<_, _> = rebuilt().map(|member| (&member.path, member)).collect();
        let written: BTreeSet<_> = rebuilt().flat_map(Member::fields).collect();
        let mut ledger = Self::default();
        for (place, member) in evidence.published.members.iter().enumerate() {
            let origin = evidence.origin(member, made.get(&member.path).copied(), &written);
            if matches!(origin, Origin::Unchanged | Origin::Unexplained(_)) {
                ledger.unproven.insert(place);
                ledger.compiled += u32::from(is_compiled(&member.path, member.content()));
            }
            let count = match origin {
                Origin::Source => &mut ledger.origins.source,
                Origin::Rebuilt => &mut ledger.origins.rebuilt,
                Origin::Packer => &mut ledger.origins.packer,
                Origin::Unchanged => &mut ledger.origins.unchanged,
                Origin::Unexplained(open) => {
                    ledger.open.extend(open);
                    &mut ledger.origins.unexplained
                }
            };
            *count += 1;
        }
        ledger.weigh_added(evidence, &made);
        ledger
    }

    /// Sets the new code aside, if all of it is in members that nothing reaches, or in members that other commits have.
    fn weigh_added(&mut self, evidence: &Evidence<'_>, made: &HashMap<&String, &Member>) {
        let new: Vec<_> = self.open.iter().filter(|open| !open.is_generated && open.change.effect.accuses()).collect();
        let names: HashSet<_> = new.iter().map(|open| &open.change.member).collect();
        let members = &evidence.published.members;
        let is_added = |place: &usize| names.contains(&members[*place].packed.name) && !made.contains_key(&members[*place].path);
        let added: BTreeSet<_> = self.unproven.iter().copied().filter(is_added).collect();
        if added.len() != new.len() {
            return;
        }
        if stray::among(evidence, &added) == added {
            self.set_aside(evidence.published, added);
        } else if added.iter().all(|place| evidence.is_stale(&members[*place])) {
            self.open.iter_mut().filter(|open| open.change.effect.accuses()).for_each(|open| open.is_generated = true);
            self.stale = added;
        }
    }

    /// Records that nothing reaches the members at these places.
    pub(crate) fn set_aside(&mut self, published: &Inventory, places: BTreeSet<usize>) {
        let names: HashSet<_> = places.iter().map(|place| &published.members[*place].packed.name).collect();
        for open in self.open.iter_mut().filter(|open| names.contains(&open.change.member)) {
            (open.change.effect, open.is_generated) = (Effect::Data, false);
        }
        self.stray.extend(places);
    }

    /// Records that a rebuild gave the whole file.
    pub fn settle(&mut self) {
        let Origins { rebuilt, unchanged, unexplained, .. } = self.origins;
        let origins = Origins { rebuilt: rebuilt + unchanged + unexplained, unchanged: 0, unexplained: 0, ..self.origins };
        *self = Self { origins, ..Self::default() };
    }

    /// The same, but what only the registry's entry has stays unexplained.
    pub(crate) fn settle_file(&mut self) {
        let entry: Vec<_> = self.only_indexed().cloned().collect();
        self.settle();
        self.origins.unexplained = u32::from(!entry.is_empty());
        self.origins.rebuilt -= self.origins.unexplained;
        self.open = entry;
    }

    /// Records what a control has shown: only these members and fields are new, whether or not the package generates them.
    pub fn narrow<'a>(&mut self, new: impl Iterator<Item = (&'a Member, Option<&'a Field>)>) {
        let before = self.open.clone();
        for open in self.open.iter_mut().filter(|open| open.change.effect.accuses()) {
            (open.change.effect, open.is_generated) = (Effect::Generated, true);
        }
        for (member, field) in new {
            let mut change = change(member, field.map_or(Effect::ChangedCode, |field| field.effect), field.map(|field| field.name.clone()));
            let is_it = |open: &Open| (&open.change.member, &open.change.field) == (&change.member, &change.field);
            self.open.retain(|open| !is_it(open));
            change.effect = before.iter().find(|open| is_it(open)).map_or(change.effect, |open| open.change.effect);
            self.open.push(Open { change, is_generated: false, is_added_at_release: false });
        }
    }

    /// The unexplained fields that only the registry's entry has.
    pub fn only_indexed(&self) -> impl Iterator<Item = &Open> {
        self.open.iter().filter(|open| open.change.member == REGISTRY_ENTRY)
    }

    /// The effects of unexplained code that the package does not generate.
    pub fn new_code(&self) -> impl Iterator<Item = Effect> {
        self.open.iter().filter(|open| !open.is_generated).map(|open| open.change.effect).filter(|effect| effect.accuses())
    }

    /// Whether there is unexplained code that the package does not generate.
    pub fn has_new_code(&self) -> bool {
        self.new_code().next().is_some()
    }

    /// Whether there is any unexplained code.
    pub fn has_open_code(&self) -> bool {
        self.open.iter().any(|open| open.change.effect.accuses())
    }
}

impl Open {
    /// Whether it is about this field of a manifest.
    pub fn is_about(&self, field: &Field) -> bool {
        self.change.effect == field.effect && self.change.field.as_ref() == Some(&field.name)
    }
}

impl Evidence<'_> {
    /// Whether a file from another place of the commit stands where the rebuild has other code, or can hide a module.
    pub(crate) fn has_swapped_member(&self) -> bool {
        let made: HashMap<_, _> = self.rebuilt.iter().flat_map(|rebuilt| &rebuilt.members).map(|member| (&member.key, member)).collect();
        self.published.members.iter().filter(|member| member.is_code()).any(|member| match made.get(&member.key) {
            Some(made) => self.tree.has_only_elsewhere(member) && !member.is_stored_like(made),
            None => self.hides_own_module(member) || self.can_hide_a_dependency(member),
        })
    }

    /// Whether a [new copy](Self::new_copy) is imported under the name of another member of the predecessor.
    pub(super) fn hides_own_module(&self, member: &Member) -> bool {
        let Some((name, nearest)) = self.new_copy(member) else { return false };
        // Node.js prefers `a.js` to `a.json`.
        let script = format!("{name}.js");
        let is_hidden_itself = extension(&member.key) == "json" && self.published.members.iter().any(|other| other.key == script);
        let is_for_python = |path: &str| ["py", "so", "pyd"].contains(&extension(path));
        let is_hidden = |path: &str| module_name(path) == Some(name) && is_for_python(path) == is_for_python(&member.key);
        !is_hidden_itself && nearest.paths().any(is_hidden)
    }

    /// Whether a [new copy](Self::new_copy) is in `node_modules`, or is a new top-level name of a wheel.
    pub(super) fn can_hide_a_dependency(&self, member: &Member) -> bool {
        let Some((name, nearest)) = self.new_copy(member) else { return false };
        let is_top_of_wheel = !self.published.has_top_folder && extension(&member.key) == "py" && !name.contains('/');
        let folder = format!("{name}/");
        name.split('/').any(|part| part == "node_modules") || (is_top_of_wheel && !nearest.paths().any(|path| path.starts_with(&folder)))
    }

    /// The import name of a member that needs no commit, at a path that no predecessor has: it is empty, or a file from another place
    /// of the commit. Returns the nearest predecessor too.
    fn new_copy<'m>(&self, member: &'m Member) -> Option<(&'m str, &Baseline)> {
        let needs_no_commit = self.tree.has_only_elsewhere(member) || self.is_marker(member);
        let is_new = member.is_code() && needs_no_commit && self.alike().all(|baseline| !baseline.has_path(member));
        module_name(&member.key).zip(self.alike().next()).filter(|_| is_new)
    }

    /// Whether a file of the same name from another folder has taken the place of the commit's own, which the predecessor published.
    fn displaces_a_file(&self, member: &Member) -> bool {
        let own = self.tree.displaced.get(&member.path);
        own.zip(self.alike().next()).is_some_and(|(own, nearest)| nearest.has_at_path(member, *own))
    }

    /// Whether another commit has a member, and it takes the place of nothing that the release's own commit gives.
    fn is_stale(&self, member: &Member) -> bool {
        let is_changed = self.rebuilt.is_none() && self.tree.originals.contains_key(&member.path);
        let is_added = member.role == Role::Plain && !is_changed && !self.takes_over_an_import(member);
        is_added && member.blobs.iter().any(|blob| self.tree.former.contains(blob))
    }

    /// Whether a member is an empty file that the commit lacks, such as `py.typed`.
    fn is_marker(&self, member: &Member) -> bool {
        let is_empty = member.packed.content.as_ref().is_some_and(|content| content.is_empty());
        is_empty && !self.tree.originals.contains_key(&member.path) && !self.tree.has_in_place(member)
    }

    fn origin(&self, member: &Member, made: Option<&Member>, written: &BTreeSet<&Field>) -> Origin {
        let is_made = made.is_some_and(|made| made.packed.digest == member.packed.digest);
        if !is_made && self.displaces_a_file(member) {
            return self.beyond_source(member, made);
        }
        if !is_made && self.hides_own_module(member) {
            // The package's build may have put it there.
            let open = Open { change: change(member, Effect::AddedCode, None), is_generated: true, is_added_at_release: false };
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

    fn beyond_source(&self, member: &Member, made: Option<&Member>) -> Origin {
        let is_generated = self.is_generated(member, made);
        // Code stays new as long as one predecessor lacks it.
        let is_in_all = || self.alike().all(|baseline| baseline.has(member));
        if self.alike().next().is_some_and(|nearest| nearest.has(member)) && (is_generated || is_in_all()) {
            return Origin::Unchanged;
        }
        let was_there = self.alike().next().is_some() && self.alike().all(|baseline| baseline.has_path(member));
        let effect = match member.role {
            Role::Hook(effect) => effect,
            _ if member.is_data() => Effect::Data,
            _ if made.is_some() || was_there || self.tree.originals.contains_key(&member.path) => Effect::ChangedCode,
            _ => Effect::AddedCode,
        };
        Origin::Unexplained(vec![Open {
            change: change(member, effect, None),
            is_generated: is_generated && effect != Effect::Data,
            is_added_at_release: false,
        }])
    }

    /// Whether Python has cached a module of a source distribution while the publisher packed it.
    pub(super) fn is_leftover(&self, member: &Member) -> bool {
        self.published.has_top_folder && extension(&member.path) == "pyc" && member.path.rsplit('/').nth(1) == Some("__pycache__")
    }

    /// Whether there is no rebuild, and the release's own tools may have changed this committed file.
    pub(super) fn may_be_rewritten(&self, member: &Member) -> bool {
        let is_open = self.rebuilt.is_none() && self.tree.is_versioned && member.role == Role::Plain;
        let Some(Some(committed)) = self.tree.originals.get(&member.path).filter(|_| is_open) else { return false };
        self.tree.manifests.own.values().any(|manifest| rewrite::is_output(manifest, &member.path))
            || rewrite::only_lacks_comments(&member.path, committed, member.content())
    }

    /// Whether there is no rebuild, and a new member would be imported in place of a committed module or of a dependency.
    fn takes_over_an_import(&self, member: &Member) -> bool {
        let is_new = self.rebuilt.is_none() && self.alike().next().is_some_and(|nearest| !nearest.has_path(member));
        let path = member.path.as_str();
        let hidden = match path.rsplit_once('/') {
            Some((module, "index.js" | "index.json" | "index.node" | "package.json")) => format!("{module}.js"),
            Some((module, "__init__.py")) => format!("{module}.py"),
            _ => format!("{path}.js"),
        };
        let was_published = || self.alike().next().is_some_and(|nearest| nearest.paths().any(|known| known == hidden));
        // Bundlers copy dependencies into their own output folder, where no committed code imports them.
        let is_beside_source = |(folder, _): (&str, &str)| {
            let is_there = |other: &&Member| other.path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'));
            self.published.members.iter().filter(is_there).any(|other| other.is_code() && self.tree.has_in_place(other))
        };
        is_new && ((self.tree.has_own_path(&hidden) && was_published()) || path.split_once("/node_modules/").is_some_and(is_beside_source))
    }

    /// Whether a member is one of several start-up files for one namespace package. A build writes one.
    fn is_second_of_namespace(&self, member: &Member) -> bool {
        let count = |own| self.published.members.iter().filter(|other| namespace_of(&other.key) == Some(own)).count();
        namespace_of(&member.key).is_some_and(|own| count(own) > 1)
    }

    fn is_generated(&self, member: &Member, made: Option<&Member>) -> bool {
        if self.takes_over_an_import(member) || (made.is_none() && self.is_second_of_namespace(member)) {
            return false;
        }
        let has_history = self.alike().next().is_some();
        let always = |generates: &dyn Fn(&Baseline) -> bool| has_history && self.alike().all(generates);
        // A content that is not held, or whose submodule is missing, cannot be compared with the commit.
        // One that the build wrote is generated by definition.
        let is_unknown = member.packed.content.is_none() || self.tree.lacks(&member.path);
        let is_unknown = is_unknown || (self.rebuilt.is_none() && self.packer.may_make(&member.path)) || self.may_be_rewritten(member);
        // Where earlier releases only stripped comments, the commit still shows what else a file may have.
        let is_comparable = self.rebuilt.is_none() && self.tree.is_versioned && self.tree.originals.contains_key(&member.path);
        let is_habit = always(&|known| known.generates(member))
            && !(is_comparable && always(&|earlier| earlier.known(member).is_some_and(|known| known.is_stripped)));
        if is_unknown || made.is_some_and(|made| !self.tree.has(made)) || is_habit {
            true
        } else if member.role == Role::Hook(Effect::StartupFile) {
            // A `setup.py` can write it.
            self.rebuilt.is_none()
                && self.tree.is_versioned
                && self.tree.manifests.texts().any(|text| text.contains(file_name(&member.path)))
        } else if member.role != Role::Plain || self.tree.originals.contains_key(&member.path) {
            false
        } else if self.is_leftover(member) || (self.tree.expects_file(&member.path) && always(&|known| known.has_name(member))) {
            // The project may have stopped committing a file that it generates.
            true
        } else if is_compiled(&member.path, member.content()) {
            let is_first_of_its_kind = match self.rebuilt {
                Some(rebuilt) => self.tree.compiles && self.baselines.is_empty() && !rebuilt.has_compiled(),
                None => self.tree.compiles || self.baselines.is_empty(),
            };
            always(&|known| known.compiles) || is_first_of_its_kind
        } else {
            // That a build might make it is an excuse only until one has finished.
            let may_be_made = self.tree.expects(&member.path) || self.tree.translates_to(&member.path) || !has_history;
            may_be_made && !self.has_finished_build()
        }
    }

    /// Whether there is a rebuilt file with the entry point that its own manifest names.
    fn has_finished_build(&self) -> bool {
        let Some(rebuilt) = self.rebuilt else { return false };
        let has = |file: &Inventory, path: &str| file.members.iter().any(|member| member.path == path);
        let mut entry_points = rebuilt.members.iter().flat_map(Member::fields).filter(|field| field.effect == Effect::EntryPoint);
        !entry_points.any(|field| has(self.published, &field.value) && !has(rebuilt, &field.value))
    }

    fn field(&self, member: &Member, field: &Field, written: &BTreeSet<&Field>) -> Option<Open> {
        let always = |holds: &dyn Fn(&Baseline) -> bool| !self.baselines.is_empty() && self.baselines.iter().copied().all(holds);
        let declared = self.packer.declares(&self.tree.manifests, field);
        if declared == Declared::Yes || always(&|known| known.has_field(field, &self.published.version)) {
            return None;
        }
        let is_generated = declared == Declared::Derivable || always(&|known| known.generates_field(field));
        let is_added_at_release =
            is_generated && always(&|known| known.adds(field.effect)) && written.iter().all(|other| other.name != field.name);
        Some(Open { change: change(member, field.effect, Some(field.name.clone())), is_generated, is_added_at_release })
    }

    /// The predecessors whose file is of the same kind.
    fn alike(&self) -> impl Iterator<Item = &Baseline> {
        self.baselines.iter().copied().filter(|baseline| baseline.has_top_folder == self.published.has_top_folder)
    }
}

fn change(member: &Member, effect: Effect, field: Option<String>) -> Change {
    Change { effect, member: member.packed.name.clone(), field, published: member.packed.digest }
}
