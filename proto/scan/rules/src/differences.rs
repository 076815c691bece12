//! Rates the differences between a published package and its rebuild, to tell new code from harmless build variation. Does no I/O.
//!
//! A rebuild can differ merely because the node uses other tools or build steps than the publisher. A *control build* reveals that: the
//! node rebuilds the previous release in the same way, and differences that appear there too are attributed to the node's build.
//!
//! Text files are compared in *pieces*, which are lines or statements. A published piece is *foreign* if it has a word that occurs neither
//! in the rebuilt file nor in all previous releases. SPEC source-comparison: Control builds.

mod machine_code;
mod noise;
mod pairing;
mod second;
mod stamps;
#[cfg(test)]
mod tests;
mod text;
mod translations;

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use quorate_proto::account::Effect;
use quorate_proto::comparison::AnomalyKind;

use crate::contents::file_kinds::{bundled_folder, extension};
use crate::contents::version_stamp::Stamp;
use crate::contents::vocabulary::words;
use crate::contents::{Contents, Field, PackageFile, PackagingRules, Role};
pub use crate::difference_weight::DifferenceWeight;
use crate::origins::generated::{Control, Generated, Known, MissingFromRebuild};
use crate::origins::unreferenced;
use crate::origins::{Evidence, FileOrigins, UnexplainedChange};
use crate::releases::baseline::Baseline;
pub use machine_code::differs_only_in_machine_code;
pub use noise::ControlBuild;
use pairing::Counterparts;
use stamps::Texts;
use text::{Surplus, differs_only_in_commit_id};

/// The maximum number of lines or statements with unknown words by which the previous release may differ from its own rebuild.
///
/// With more, injected code cannot be told apart from the usual differences between the node's build and the publisher's.
const NOISE_MAX: usize = 8;

/// A published package together with its rebuild.
#[derive(Clone, Copy, Debug)]
pub struct Rebuild<'a> {
    /// The published package.
    pub published: &'a Contents,
    /// The rebuilt package.
    pub rebuilt: &'a Contents,
    /// The anomalies in the archive's structure that the published package has and the rebuilt package does not.
    pub anomalies: &'a BTreeSet<AnomalyKind>,
}

/// The severity of each difference between a package and its rebuild.
#[derive(Debug, Default)]
pub struct DifferenceWeights {
    /// The severity for each file that differs from the rebuild, by its index in `Contents::members`.
    ///
    /// A manifest has one entry for each field that differs, with that field in the key.
    pub members: BTreeMap<(usize, Option<Field>), DifferenceWeight>,
    /// The severity of the anomalies in the published archive's structure.
    pub structure: DifferenceWeight,
    /// The indices of the files that the rebuild lacks, but that do not count as new code because nothing in the package refers to them.
    pub stray: BTreeSet<usize>,
}

/// Everything that is known about a release that differs from its rebuild.
#[derive(Clone, Copy)]
pub struct Differences<'a> {
    /// The published package and its rebuild.
    pub release: Rebuild<'a>,
    /// The evidence from which the file origins in `ledger` were computed.
    pub evidence: &'a Evidence<'a>,
    /// The origins of the published files, computed with the rebuild as evidence.
    pub ledger: &'a FileOrigins,
    /// The published packages of the previous releases.
    pub earlier: &'a [Contents],
    /// The control build of the previous release, if there is one.
    pub control: Option<&'a ControlBuild<'a>>,
    /// Whether the rebuild skipped a step of the release workflow. Such a step may remove comments or reformat code.
    pub lacks_a_step: bool,
    /// The names and commit subjects in the git history, if the build asked git for that history and did not get it.
    pub git_history: Option<&'a str>,
}

impl DifferenceWeights {
    /// Returns the severity of the worst difference from the rebuild, in any file or in the archive's structure.
    pub fn heaviest(&self) -> DifferenceWeight {
        self.members.values().copied().fold(self.structure, DifferenceWeight::max)
    }

    /// Returns the files and manifest fields of `published` that count as new code.
    pub fn new_in<'a>(&'a self, published: &'a Contents) -> impl Iterator<Item = (&'a PackageFile, Option<&'a Field>)> {
        // If any file is certainly new code, leave out the files that are only suspected. They may be harmless, and the node will not run
        // the control build that could show it.
        let least = self.members.values().copied().fold(DifferenceWeight::Suspected, DifferenceWeight::max);
        let new = self.members.iter().filter(move |(_, weight)| **weight == least);
        new.filter_map(|((place, field), _)| Some((published.members.get(*place)?, field.as_ref())))
    }

    /// Returns whether a second build of the release could change the result.
    ///
    /// That is the case if all new code is in generated files that the rebuild also produced, but with different content.
    pub fn want_a_second_build(&self, release: Rebuild<'_>, evidence: &Evidence<'_>) -> bool {
        let made = Counterparts::of(release.rebuilt, release.published);
        let is_generated = |(member, field): (&PackageFile, Option<&Field>)| {
            field.is_none() && made.find(member).is_some_and(|other| !evidence.tree.has_by_name(other))
        };
        self.structure < DifferenceWeight::Suspected
            && self.heaviest() >= DifferenceWeight::Suspected
            && self.new_in(release.published).all(is_generated)
    }

    /// Lowers a file's severity if it differs from the first rebuild only in the time of the build and in the ID of its `commit`.
    ///
    /// `others` are further rebuilds, which show where the build writes its time.
    pub fn excuse_stamps(&mut self, release: Rebuild<'_>, others: &[Contents], commit: &str) {
        let made = Counterparts::of(release.rebuilt, release.published);
        let others: Vec<_> = others.iter().map(|other| Counterparts::of(other, release.published)).collect();
        for ((place, _), weight) in self.members.iter_mut().filter(|((_, field), _)| field.is_none()) {
            let member = &release.published.members[*place];
            let with = |other: &Counterparts<'_>| {
                let texts = Texts { published: text(member)?, rebuilt: text(made.find(member)?)?, again: text(other.find(member)?)? };
                stamps::weight(texts, commit, &member.path)
            };
            if *weight >= DifferenceWeight::Unclear && made.find(member).is_some_and(|other| other.packed.digest != member.packed.digest) {
                *weight = others.iter().filter_map(with).min().unwrap_or(*weight);
            }
        }
    }

    /// Lowers a file's severity to `Unclear` if nondeterminism in the build explains how it differs from the first rebuild.
    ///
    /// That is the case if one of the further rebuilds in `others` differs from the first rebuild in the same places.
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

    /// Returns whether rebuilding the previous release (a control build) could change the result.
    pub fn want_a_control(&self) -> bool {
        matches!(self.heaviest(), DifferenceWeight::Known | DifferenceWeight::Unclear | DifferenceWeight::Suspected)
    }
}

impl<'a> Differences<'a> {
    /// Rates the severity of every difference between the published package and its rebuild.
    pub fn weigh(&self) -> DifferenceWeights {
        let Rebuild { published, rebuilt, anomalies } = self.release;
        let made = Counterparts::of(rebuilt, published);
        let mut open: HashMap<_, Vec<&UnexplainedChange>> = HashMap::new();
        for one in &self.ledger.open {
            open.entry((&*one.change.member, one.change.published)).or_default().push(one);
        }
        let is_generated = |member: &&PackageFile| member.role == Role::Plain && !self.evidence.tree.has_by_name(member);
        let generated: HashSet<_> = rebuilt.members.iter().filter(is_generated).map(PackageFile::top).collect();
        let vocabulary = LazyCell::new(|| self.vocabulary());
        let of_history = LazyCell::new(|| words(self.git_history.unwrap_or_default()).collect::<HashSet<_>>());
        let usual_terms = LazyCell::new(|| self.usual_terms());
        let other_bundles = other_bundles(published, &made);
        let mut members = BTreeMap::new();
        for (place, member) in published.members.iter().enumerate() {
            let open = open.get(&(&*member.packed.name, member.packed.digest)).map_or_default(Vec::as_slice);
            if let Role::Manifest(fields) = &member.role {
                for (field, one) in fields.iter().filter_map(|field| Some((field, open.iter().find(|one| one.is_about(field))?))) {
                    let weight = if one.is_generated { self.of_term(field, &usual_terms) } else { DifferenceWeight::New };
                    members.insert((place, Some(field.clone())), weight);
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
                // Also compare a file that the commit has only under another name, because it may have been copied over the file that the
                // build generates at this path.
                Some(other) if is_unproven || (other.key == member.key && self.is_misplaced(member)) => {
                    let is_known = |word: &str| vocabulary.contains(word) || (self.may_lack_history(other) && of_history.contains(word));
                    self.of_content((member, other), open, &is_known)
                }
                Some(other) if other.key == member.key => self.of_replaced(member, other),
                _ if is_unproven => self.of_unmade(member, open, generated.contains(member.top())),
                _ => continue,
            };
            members.insert((place, None), weight);
        }
        for (place, term) in surplus_terms(self.release, self.evidence.packer) {
            if term.effect == Effect::Dependency {
                let weight = self.of_term(&term, &usual_terms);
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

    /// Rates the difference between the published file `member` and its rebuilt counterpart `other`.
    ///
    /// `open` is the file's entry in the list of unexplained changes, and is `None` if the previous release had the same content.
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
        let is_recompiled = extension(&member.path) == "mo" && translations::has_no_other_message(member.content(), other.content());
        let heaviest = if is_rebased || is_recompiled || (is_incomplete && surplus.is_some() && foreign == 0) {
            DifferenceWeight::Unclear
        } else {
            DifferenceWeight::New
        };
        // A control build that did not produce the file shows nothing about its content.
        let control = self.control.filter(|control| !control.lacks(member));
        let weight = match (control.map(|control| control.noise(member)), surplus) {
            (_, None) if is_of_source => DifferenceWeight::New,
            _ if is_of_source && foreign > 0 => DifferenceWeight::New,
            (Some(Some(_)), _) if is_old && self.takes_a_change_back(member, other) => DifferenceWeight::Unclear,
            (Some(Some(_)), _) if is_old => DifferenceWeight::Known,
            // An unchanged generated file may mean that the publisher forgot to regenerate it. An outdated copy of a committed file is not
            // excused here, because it can revert a fix.
            _ if is_old && !self.evidence.tree.originals.contains_key(&member.path) => DifferenceWeight::Unclear,
            // Without a control build, suspect a changed source file, or a file that only adds code with unknown words to the rebuilt file.
            (None, Some(surplus)) if is_of_source || (foreign > 0 && surplus.is_insertion) => DifferenceWeight::Suspected,
            (None, _) | (Some(Some(_)), None) => DifferenceWeight::Unclear,
            (Some(None), Some(surplus)) if surplus.is_reordered && !is_of_source => DifferenceWeight::Unclear,
            (Some(None), _) => DifferenceWeight::New,
            (Some(Some(noise)), Some(surplus)) => {
                // The previous release may have had a line that its rebuild lacked and that changes with every release, such as a date. For
                // each such line that is gone now, tolerate one new line with unknown words, which may be its replacement.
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

    /// Rates a published file that the commit or the packaging tool explains, although the rebuild has different content at its path.
    ///
    /// Such a file is a version-stamped source file, an empty file, or a file from the repository under its own name.
    fn of_replaced(&self, member: &'a PackageFile, other: &PackageFile) -> DifferenceWeight {
        let tree = self.evidence.tree;
        let stamp = tree.stamp(member, &self.release.published.version);
        let is_same_file = member.is_stored_like(other) || (tree.is_rewritten(member) && tree.is_rewritten(other));
        if is_same_file || stamp == Some(Stamp::Certain) {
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

    /// Rates how suspicious it is that the rebuild did not write this published file.
    fn of_unmade(&self, member: &PackageFile, change: Option<&UnexplainedChange>, has_generated_neighbours: bool) -> DifferenceWeight {
        let control = match self.control {
            None => Control::NotBuilt,
            Some(control) if control.lacks_alike(member) => Control::LacksAlike,
            Some(_) => Control::LacksNoneAlike,
        };
        let missing = MissingFromRebuild { change, has_generated_neighbours, previous: self.earlier, control };
        match self.evidence.could_be_generated(member, Known::MissingFromRebuild(missing)) {
            Generated::Usually | Generated::Newly => DifferenceWeight::Unmade,
            Generated::Unclear => DifferenceWeight::Unclear,
            Generated::Unlikely => DifferenceWeight::Suspected,
            Generated::No => DifferenceWeight::New,
        }
    }

    /// Rates a published manifest field that the rebuild did not write in the same form, but that release tools may have written.
    fn of_term(&self, field: &Field, usual_terms: &BTreeSet<Field>) -> DifferenceWeight {
        match self.control {
            _ if usual_terms.contains(&field.unstamped(&self.release.published.version)) => DifferenceWeight::Known,
            Some(control) if control.rewrites(field) => DifferenceWeight::Known,
            Some(_) => DifferenceWeight::New,
            None => DifferenceWeight::Unclear,
        }
    }

    /// Returns whether `member` is a copied or empty file that can shadow a module.
    ///
    /// Returns false if the previous release also had files of this kind that its rebuild did not produce.
    fn can_hide_a_module(&self, member: &PackageFile) -> bool {
        let is_usual = self.control.is_some_and(|control| control.lacks_alike(member));
        !is_usual && (self.evidence.hides_own_module(member) || self.evidence.can_hide_a_dependency(member))
    }

    /// Returns whether `member`, which is the same as in the previous release, may revert a change that has been committed since then.
    fn takes_a_change_back(&self, member: &PackageFile, rebuilt: &PackageFile) -> bool {
        self.evidence.tree.originals.contains_key(&member.path) && self.control.is_some_and(|control| control.made_otherwise(rebuilt))
    }

    /// Returns whether `rebuilt` is a generated file that might have come out differently if the build had had the git history.
    fn may_lack_history(&self, rebuilt: &PackageFile) -> bool {
        self.git_history.is_some() && !self.evidence.tree.has_content(rebuilt)
    }

    fn is_misplaced(&self, member: &PackageFile) -> bool {
        self.evidence.tree.has_content(member) && !self.evidence.tree.has_by_name(member)
    }

    /// Returns the manifest fields that every previous release has, each with a placeholder for that release's version.
    fn usual_terms(&self) -> BTreeSet<Field> {
        let of = |file: &Contents| -> BTreeSet<_> {
            file.members.iter().flat_map(|member| self.evidence.packer.terms(member)).map(|term| term.unstamped(&file.version)).collect()
        };
        self.earlier.iter().map(of).reduce(|all, one| &all & &one).unwrap_or_default()
    }

    /// Returns the words that are no sign of new code: those that every previous release contains, and those in the published file paths.
    ///
    /// A word must be in every previous release, so that an attacker cannot get a payload accepted by uploading it twice.
    fn vocabulary(&self) -> HashSet<&'a str> {
        let of = |file: &'a Contents| file.members.iter().filter_map(text).flat_map(words).collect::<HashSet<_>>();
        let mut shared = self.earlier.iter().map(of).reduce(|all, one| &all & &one).unwrap_or_default();
        shared.extend(self.release.published.members.iter().flat_map(|member| words(&member.path)));
        shared
    }
}

/// Returns the directories of bundled npm dependencies whose `package.json` differs in the rebuild.
///
/// The rebuild has probably installed another version of these dependencies.
fn other_bundles<'a>(published: &'a Contents, made: &Counterparts<'_>) -> HashSet<&'a str> {
    let differs = |member: &&PackageFile| made.find(member).is_some_and(|other| other.key == member.key && !other.is_stored_like(member));
    let folder =
        |member: &'a PackageFile| bundled_folder(&member.path).filter(|folder| member.path.strip_prefix(folder) == Some("package.json"));
    published.members.iter().filter(|member| folder(member).is_some()).filter(differs).filter_map(folder).collect()
}

/// Returns the fields of the published manifests that no rebuilt manifest has, each with the index of its file.
fn surplus_terms(Rebuild { published, rebuilt, .. }: Rebuild<'_>, packaging: &dyn PackagingRules) -> Vec<(usize, Field)> {
    let written: BTreeSet<_> = rebuilt.members.iter().flat_map(|member| packaging.terms(member)).collect();
    let terms =
        published.members.iter().enumerate().flat_map(|(place, member)| packaging.terms(member).into_iter().map(move |one| (place, one)));
    terms.filter(|(_, term)| !written.contains(term)).collect()
}

fn text(member: &PackageFile) -> Option<&str> {
    std::str::from_utf8(member.packed.content.as_deref()?).ok().filter(|text| !text.contains('\0'))
}
