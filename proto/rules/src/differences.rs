//! Tells what is new in a file that differs from its rebuild, with the rebuild of its predecessor as the control. Does no I/O.
//! SPEC account: The control.

mod machine_code;
mod noise;
pub(crate) mod pairing;
mod second;
#[cfg(test)]
mod tests;
pub(crate) mod text;

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use quorate_proto::account::Effect;
use quorate_proto::comparison::AnomalyKind;

use crate::contents::file_kinds::bundled_folder;
use crate::contents::{Contents, Field, PackageFile, PackagingRules, Role};
use crate::origins::generated::{Generated, Known, MissingFromRebuild};
use crate::origins::unreferenced;
use crate::origins::version_stamp::Stamp;
use crate::origins::{Evidence, FileOrigins, UnexplainedChange};
use crate::releases::baseline::Baseline;
pub use machine_code::differs_only_in_machine_code;
pub use noise::ControlBuild;
use pairing::{Counterparts, top};
use text::{Surplus, differs_only_in_commit_id, words};

/// With more foreign pieces than this in the control, an injected one cannot be told from those of the recipe.
const NOISE_MAX: usize = 8;

/// A published file with its rebuild.
#[derive(Clone, Copy, Debug)]
pub struct Rebuild<'a> {
    /// The published file.
    pub published: &'a Contents,
    /// The rebuilt file.
    pub rebuilt: &'a Contents,
    /// The structural faults that only the published file has.
    pub anomalies: &'a BTreeSet<AnomalyKind>,
}

/// What a difference says about a release, the lightest first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum DifferenceWeight {
    /// It is not in code.
    #[default]
    Packing,
    /// The predecessor has it too.
    Known,
    /// The package has always generated such code, and the rebuild makes none.
    Unmade,
    /// It is in code, and may be the recipe's fault or not.
    Unclear,
    /// It is new code, unless a control says otherwise.
    Suspected,
    /// It is new code.
    New,
}

/// The weights of all differences of a file.
#[derive(Debug, Default)]
pub struct DifferenceWeights {
    /// By the member's place in the inventory, and the field if it is a manifest.
    pub members: BTreeMap<(usize, Option<Field>), DifferenceWeight>,
    /// That of the archive's structure.
    pub structure: DifferenceWeight,
    /// The places of generated members that the rebuild lacks, and that would accuse if anything reached them.
    pub stray: BTreeSet<usize>,
}

/// Everything that is known about a release that differs from its rebuild.
#[derive(Clone, Copy)]
pub struct Differences<'a> {
    /// The release.
    pub release: Rebuild<'a>,
    /// The evidence that the ledger was made of.
    pub evidence: &'a Evidence<'a>,
    /// The origins of the members, given the rebuild.
    pub ledger: &'a FileOrigins,
    /// The published files of the predecessors.
    pub earlier: &'a [Contents],
    /// The control, if there is one.
    pub control: Option<&'a ControlBuild<'a>>,
    /// Whether the rebuild lacked a step of the release workflow. Such steps remove comments, or format code anew.
    pub lacks_a_step: bool,
    /// The people and subjects of the commit's history, if the rebuild asked git for it in vain.
    pub git_history: Option<&'a str>,
}

impl DifferenceWeights {
    /// The heaviest of all.
    pub fn heaviest(&self) -> DifferenceWeight {
        self.members.values().copied().fold(self.structure, DifferenceWeight::max)
    }

    /// The members and fields of the published file that accuse it.
    pub fn new_in<'a>(&'a self, published: &'a Contents) -> impl Iterator<Item = (&'a PackageFile, Option<&'a Field>)> {
        // Once one is certain, no control is built that could clear the others.
        let least = self.members.values().copied().fold(DifferenceWeight::Suspected, DifferenceWeight::max);
        let new = self.members.iter().filter(move |(_, weight)| **weight == least);
        new.filter_map(|((place, field), _)| Some((published.members.get(*place)?, field.as_ref())))
    }

    /// Whether only generated members that the rebuild made otherwise accuse, so that another build can change the answer.
    pub fn want_a_second_build(&self, release: Rebuild<'_>, evidence: &Evidence<'_>) -> bool {
        let made = Counterparts::of(release.rebuilt, release.published);
        let is_generated = |(member, field): (&PackageFile, Option<&Field>)| {
            field.is_none() && made.find(member).is_some_and(|other| !evidence.tree.has_by_name(other))
        };
        self.structure < DifferenceWeight::Suspected
            && self.heaviest() >= DifferenceWeight::Suspected
            && self.new_in(release.published).all(is_generated)
    }

    /// Takes back the weight of members that differ only where other rebuilds of the release do too.
    pub fn discount(&mut self, release: Rebuild<'_>, others: &[Contents]) {
        let made = Counterparts::of(release.rebuilt, release.published);
        let others: Vec<_> = others.iter().map(|other| Counterparts::of(other, release.published)).collect();
        for ((place, _), weight) in
            self.members.iter_mut().filter(|((_, field), weight)| field.is_none() && **weight >= DifferenceWeight::Suspected)
        {
            let member = &release.published.members[*place];
            let varies = |other: &Counterparts<'_>| {
                made.find(member)
                    .zip(other.find(member))
                    .is_some_and(|(first, again)| second::differs_only_where_builds_do(member, first, again))
            };
            if others.iter().any(varies) {
                *weight = DifferenceWeight::Unclear;
            }
        }
    }

    /// Whether the answer depends on a control.
    pub fn want_a_control(&self) -> bool {
        matches!(self.heaviest(), DifferenceWeight::Known | DifferenceWeight::Unclear | DifferenceWeight::Suspected)
    }
}

impl<'a> Differences<'a> {
    /// Weighs every difference.
    pub fn weigh(&self) -> DifferenceWeights {
        let Rebuild { published, rebuilt, anomalies } = self.release;
        let made = Counterparts::of(rebuilt, published);
        let mut open: HashMap<_, Vec<&UnexplainedChange>> = HashMap::new();
        for one in &self.ledger.open {
            open.entry((&*one.change.member, one.change.published)).or_default().push(one);
        }
        let is_generated = |member: &&PackageFile| member.role == Role::Plain && !self.evidence.tree.has_by_name(member);
        let generated: HashSet<_> = rebuilt.members.iter().filter(is_generated).map(top).collect();
        let vocabulary = LazyCell::new(|| self.vocabulary());
        let of_history = LazyCell::new(|| words(self.git_history.unwrap_or_default()).collect::<HashSet<_>>());
        let other_bundles = other_bundles(published, &made);
        let mut members = BTreeMap::new();
        for (place, member) in published.members.iter().enumerate() {
            let open = open.get(&(&*member.packed.name, member.packed.digest)).map(Vec::as_slice).unwrap_or_default();
            if let Role::Manifest(fields) = &member.role {
                for (field, one) in fields.iter().filter_map(|field| Some((field, open.iter().find(|one| one.is_about(field))?))) {
                    members
                        .insert((place, Some(field.clone())), if one.is_generated { self.of_term(field) } else { DifferenceWeight::New });
                }
                continue;
            }
            if member.role == Role::Metadata || member.is_data() || self.ledger.stray.contains(&place) {
                continue;
            }
            let open = open.first().copied();
            let is_unproven = self.ledger.unproven.contains(&place);
            let weight = match made.find(member) {
                Some(other) if other.key == member.key && other.packed.digest == member.packed.digest => continue,
                _ if self.can_hide_a_module(member) || self.ledger.stale.contains(&place) => DifferenceWeight::Unclear,
                Some(other) if other.packed.digest == member.packed.digest => continue,
                _ if is_unproven && bundled_folder(&member.path).is_some_and(|folder| other_bundles.contains(folder)) => {
                    DifferenceWeight::Unclear
                }
                // A file of the commit proves nothing in the place of a generated one.
                Some(other) if is_unproven || (other.key == member.key && self.is_misplaced(member)) => {
                    let is_known = |word: &str| vocabulary.contains(word) || (self.may_lack_history(other) && of_history.contains(word));
                    self.of_content((member, other), open, &is_known)
                }
                Some(other) if other.key == member.key => self.of_replaced(member, other),
                _ if is_unproven => self.of_unmade(member, open, generated.contains(top(member))),
                _ => continue,
            };
            members.insert((place, None), weight);
        }
        for (place, term) in surplus_terms(self.release, self.evidence.packer) {
            if term.effect == Effect::Dependency {
                let weight = self.of_term(&term);
                members.entry((place, Some(term))).or_insert(weight);
            }
        }
        let structure = match self.control {
            _ if anomalies.is_empty() => DifferenceWeight::Packing,
            Some(control) if anomalies.is_subset(control.anomalies) => DifferenceWeight::Known,
            Some(_) => DifferenceWeight::New,
            None => DifferenceWeight::Suspected,
        };
        let is_added = |((place, field), weight): (&(usize, Option<Field>), &DifferenceWeight)| {
            (*weight >= DifferenceWeight::Suspected && field.is_none() && made.find(&published.members[*place]).is_none()).then_some(*place)
        };
        let added: BTreeSet<_> = members.iter().filter_map(is_added).chain(self.ledger.stray.iter().copied()).collect();
        let stray = unreferenced::among(self.evidence, &added);
        members.retain(|(place, _), _| !stray.contains(place));
        DifferenceWeights { members, structure, stray }
    }

    /// Weighs a member that both files have, with other contents. `open` is `None` if the predecessor had this very content.
    fn of_content(
        &self,
        (member, other): (&'a PackageFile, &PackageFile),
        open: Option<&UnexplainedChange>,
        is_known: &dyn Fn(&str) -> bool,
    ) -> DifferenceWeight {
        let surplus = text(member).zip(text(other)).map(|(own, other)| Surplus::of(own, other, is_known));
        let foreign = surplus.as_ref().map_or(0, |surplus| surplus.foreign.len());
        let is_of_source = open.is_some_and(|open| !open.is_generated);
        let is_old = open.is_none() && foreign == 0 && !self.is_misplaced(member);
        let is_rebased = !is_of_source && text(member).zip(text(other)).is_some_and(|(own, other)| differs_only_in_commit_id(own, other));
        let is_incomplete = self.lacks_a_step || self.may_lack_history(other);
        let heaviest = if is_rebased || (is_incomplete && surplus.is_some() && foreign == 0) {
            DifferenceWeight::Unclear
        } else {
            DifferenceWeight::New
        };
        let weight = match (self.control.map(|control| control.noise(member)), surplus) {
            (_, None) if is_of_source => DifferenceWeight::New,
            _ if is_of_source && foreign > 0 => DifferenceWeight::New,
            (Some(Some(_)), _) if is_old && self.takes_a_change_back(member, other) => DifferenceWeight::Unclear,
            (Some(Some(_)), _) if is_old => DifferenceWeight::Known,
            // A publisher can forget to generate a member anew. An old file of the commit takes a fix back.
            _ if is_old && !self.evidence.tree.originals.contains_key(&member.path) => DifferenceWeight::Unclear,
            // The rebuild is exact, but for some inserted words that no predecessor had.
            (None, Some(surplus)) if is_of_source || (foreign > 0 && surplus.is_insertion) => DifferenceWeight::Suspected,
            (None, _) | (Some(Some(_)), None) => DifferenceWeight::Unclear,
            (Some(None), Some(surplus)) if surplus.is_reordered && !is_of_source => DifferenceWeight::Unclear,
            (Some(None), _) => DifferenceWeight::New,
            (Some(Some(noise)), Some(surplus)) => {
                // A piece of the control that this release lacks, such as a date, may have a successor here.
                let varying = noise.foreign.iter().filter(|piece| !surplus.added.contains(*piece)).count();
                match foreign {
                    0 if surplus.added.is_subset(&noise.added) => DifferenceWeight::Known,
                    _ if noise.foreign.len() <= NOISE_MAX && foreign > varying => DifferenceWeight::New,
                    _ => DifferenceWeight::Unclear,
                }
            }
        };
        weight.min(heaviest)
    }

    /// Weighs a member that has an origin, although the rebuild has other content at its path: a version stamp, an empty file, or a
    /// file of the repository under its own name.
    fn of_replaced(&self, member: &'a PackageFile, other: &PackageFile) -> DifferenceWeight {
        let tree = self.evidence.tree;
        let stamp = tree.stamp(member, &self.release.published.version);
        if member.is_stored_like(other) || stamp == Some(Stamp::Certain) {
            return DifferenceWeight::Packing;
        }
        let in_all_predecessors = |holds: fn(&Baseline, &PackageFile) -> bool| {
            !self.evidence.baselines.is_empty() && self.evidence.baselines.iter().all(|baseline| holds(baseline, member))
        };
        let is_unchanged = in_all_predecessors(Baseline::has);
        match self.control.map(|control| control.noise(member)) {
            Some(Some(_)) if is_unchanged || stamp.is_some() || tree.has_in_place(member) => DifferenceWeight::Known,
            Some(None) if !is_unchanged && tree.has_only_elsewhere(member) && in_all_predecessors(Baseline::has_path) => {
                DifferenceWeight::New
            }
            _ => DifferenceWeight::Unclear,
        }
    }

    /// Weighs a file that the rebuild did not write.
    fn of_unmade(&self, member: &PackageFile, change: Option<&UnexplainedChange>, has_generated_neighbours: bool) -> DifferenceWeight {
        let missing = MissingFromRebuild { change, has_generated_neighbours, previous: self.earlier, control: self.control };
        match self.evidence.could_be_generated(member, Known::MissingFromRebuild(missing)) {
            Generated::Usually | Generated::Newly => DifferenceWeight::Unmade,
            Generated::Unclear => DifferenceWeight::Unclear,
            Generated::Unlikely => DifferenceWeight::Suspected,
            Generated::No => DifferenceWeight::New,
        }
    }

    /// Weighs a field that the rebuild did not write as it was published, and that release tools may have written.
    fn of_term(&self, field: &Field) -> DifferenceWeight {
        let own = field.unstamped(&self.release.published.version);
        let has = |file: &Contents| {
            let mut terms = file.members.iter().flat_map(|member| self.evidence.packer.terms(member));
            terms.any(|term| term.unstamped(&file.version) == own)
        };
        match self.control {
            _ if !self.earlier.is_empty() && self.earlier.iter().all(has) => DifferenceWeight::Known,
            Some(control) if control.rewrites(field) => DifferenceWeight::Known,
            Some(_) => DifferenceWeight::New,
            None => DifferenceWeight::Unclear,
        }
    }

    /// Whether a copy or an empty file can hide a module, in a place where the control's rebuild lacks nothing.
    fn can_hide_a_module(&self, member: &PackageFile) -> bool {
        let is_usual = self.control.is_some_and(|control| control.lacks_alike(member));
        !is_usual && (self.evidence.hides_own_module(member) || self.evidence.can_hide_a_dependency(member))
    }

    /// Whether the commit's file at the path of an unchanged member has changed since the control.
    fn takes_a_change_back(&self, member: &PackageFile, rebuilt: &PackageFile) -> bool {
        self.evidence.tree.originals.contains_key(&member.path) && self.control.is_some_and(|control| control.made_otherwise(rebuilt))
    }

    /// Whether the rebuild wrote this member, and may have written it otherwise with the commit's history.
    fn may_lack_history(&self, rebuilt: &PackageFile) -> bool {
        self.git_history.is_some() && !self.evidence.tree.has_content(rebuilt)
    }

    fn is_misplaced(&self, member: &PackageFile) -> bool {
        self.evidence.tree.has_content(member) && !self.evidence.tree.has_by_name(member)
    }

    /// The words that every predecessor had, and those in the names of members. A word that one predecessor lacks stays new.
    fn vocabulary(&self) -> HashSet<&'a str> {
        let of = |file: &'a Contents| file.members.iter().filter_map(text).flat_map(words).collect::<HashSet<_>>();
        let mut shared = self.earlier.iter().map(of).reduce(|all, one| &all & &one).unwrap_or_default();
        shared.extend(self.release.published.members.iter().flat_map(|member| words(&member.path)));
        shared
    }
}

/// The folders of bundled packages that the rebuild has with another manifest, as if it had installed another version.
fn other_bundles<'a>(published: &'a Contents, made: &Counterparts<'_>) -> HashSet<&'a str> {
    let differs = |member: &&PackageFile| made.find(member).is_some_and(|other| other.key == member.key && !other.is_stored_like(member));
    let folder =
        |member: &'a PackageFile| bundled_folder(&member.path).filter(|folder| member.path.strip_prefix(folder) == Some("package.json"));
    published.members.iter().filter(|member| folder(member).is_some()).filter(differs).filter_map(folder).collect()
}

/// The terms of published manifests that no rebuilt one has, each with the place of its member.
fn surplus_terms(Rebuild { published, rebuilt, .. }: Rebuild<'_>, packaging: &dyn PackagingRules) -> Vec<(usize, Field)> {
    let written: BTreeSet<_> = rebuilt.members.iter().flat_map(|member| packaging.terms(member)).collect();
    let terms =
        published.members.iter().enumerate().flat_map(|(place, member)| packaging.terms(member).into_iter().map(move |one| (place, one)));
    terms.filter(|(_, term)| !written.contains(term)).collect()
}

fn text(member: &PackageFile) -> Option<&str> {
    std::str::from_utf8(member.packed.content.as_deref()?).ok().filter(|text| !text.contains('\0'))
}
