//! Reduces all evidence to the facts about one entry of a dependency file, which are the input of the decision.

use std::collections::BTreeSet;

use quorate_lockfile::Entry;
use quorate_lockfile::actions::UseTarget;
use quorate_lockfile::project::Item;
use quorate_lockfile::target::Choice;
use quorate_proto::{Digest, PackageType};
use quorate_registries::cache::Cache;
use quorate_report::{Commits, PackageResult, Reason};
use quorate_tally::cooldown::CooldownFacts;
use quorate_tally::decision::Question;
use quorate_tally::passage::FileAge;
use quorate_tally::{Disposition, State};

use super::findings::{CheckedFile, CheckedRelease, conclusions};
use super::known::KnownProject;
use super::malware::Malware;
use super::network::Flag;
use super::publishers::{ImportEffect, Imported};
use super::tenure::{self, Tenure};
use super::{action_clock, pins};
use crate::select::actions::Problem;
use crate::select::project::Project;
use crate::work::failure::Failure;

/// Everything that is known about one entry of a dependency file.
pub(crate) struct PackageFacts<'a> {
    pub(crate) item: &'a Item,
    /// The versions that the package had at the `--since` revision.
    pub(crate) before: Vec<String>,
    /// What the advisories and the verdicts on the package's files say.
    pub(crate) verdicts: PackageResult,
    /// The published files that the target installs, and any other file that blocks the release. Empty in an audit of verdicts.
    pub(crate) files: Vec<CheckedFile>,
    /// The files of the release that the target does not install.
    pub(crate) not_installed: BTreeSet<Digest>,
    /// What the attestations of trusted publishers have changed.
    pub(crate) imported: ImportEffect,
    pub(crate) checksum: PinnedChecksum,
    /// Why the latest attempt to check the package has failed.
    pub(crate) failure: Option<Failure>,
    /// A quorum's finding that this machine has not made itself.
    pub(crate) flag: Option<Flag>,
    /// The IDs of OSV's malware records about the release.
    pub(crate) malware: Vec<String>,
    /// Why the reference to an action could not be resolved.
    pub(crate) unresolved: Option<Failure>,
    /// The problems of the reference to an action.
    pub(crate) problems: Vec<Problem>,
    /// Whether operators have checked only other commits under the action's version tag.
    pub(crate) has_other_commit: bool,
    /// The age to which the `--min-age` of an audit applies.
    pub(crate) age: FileAge,
    pub(crate) cooldown: Option<CooldownFacts>,
    pub(crate) tenure: Tenure,
    /// Whether a rebuild, a network or a trusted publisher has a finding about the files.
    pub(crate) has_outside_finding: bool,
    /// The commits since the version that the project had pinned, if a report shows them.
    pub(crate) commits: Option<Commits>,
}

/// How an npm checksum other than SHA-256 compares with the published file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PinnedChecksum {
    /// It matches, or nothing casts doubt on it.
    Undisputed,
    /// It does not match the published file, which has this digest.
    Wrong(Digest),
    /// It is in doubt, and the published file was not at hand.
    NotCompared,
}

/// The evidence that is not about a single release.
#[derive(Clone, Copy)]
pub(super) struct Sources<'a> {
    pub(super) known: &'a KnownProject,
    pub(super) cache: &'a Cache,
    pub(super) malware: &'a Malware,
    pub(super) imported: &'a Imported,
}

impl<'a> PackageFacts<'a> {
    /// Returns whether false uploads could have chosen the repository that the package was compared with.
    ///
    /// Upload times and the complete history of a private package prevent that. So does a name that is a repository.
    pub(crate) fn has_unconfirmed_repository(&self) -> bool {
        let is_unconfirmed = |file: &CheckedFile| {
            let package = &file.conclusion.artifact.slot.package;
            let names_repository =
                matches!(package.kind(), Some(PackageType::Pypi | PackageType::Npm | PackageType::Cargo | PackageType::Maven));
            let is_compared = file.evidence.as_ref().is_some_and(|evidence| evidence.source.is_some());
            names_repository && is_compared && file.conclusion.published.is_none() && !quorate_registries::private::is_own(package)
        };
        self.files.iter().any(is_unconfirmed)
    }

    /// Describes a package of which only the verdicts are known.
    pub(crate) fn new(item: &'a Item, verdicts: PackageResult) -> Self {
        Self {
            item,
            before: Vec::new(),
            verdicts,
            files: Vec::new(),
            not_installed: BTreeSet::new(),
            imported: ImportEffect::default(),
            checksum: PinnedChecksum::Undisputed,
            failure: None,
            flag: None,
            malware: Vec::new(),
            unresolved: None,
            problems: Vec::new(),
            has_other_commit: false,
            age: FileAge::NotConsidered,
            cooldown: None,
            tenure: Tenure::Young,
            has_outside_finding: false,
            commits: None,
        }
    }

    /// Describes a package by its verdicts, and by what selecting it has found.
    pub(super) fn in_project(item: &'a Item, verdicts: PackageResult, project: &Project) -> Self {
        let unresolved = project.references.failure(&item.entry).cloned();
        Self { before: project.before(item), unresolved, problems: project.references.problems(&item.entry), ..Self::new(item, verdicts) }
    }

    /// Collects the facts about an item from the findings about its `release`.
    pub(super) fn of(item: &'a Item, release: CheckedRelease, sources: Sources<'_>) -> Self {
        let Item { file, entry } = item;
        let project = &sources.known.project;
        let choice = sources.known.choice(entry, &conclusions(&release.files), &release);
        let mut files = with_settings(release.files, entry, project);
        let imported = sources.imported.apply(entry, &mut files);
        let known = conclusions(&files);
        let mut verdicts = project.facts(&known).weigh(file, entry, &choice);
        if let Some(addressed) = entry.addressed().filter(|_| entry.sha256().is_empty()) {
            verdicts = verdicts.or_addressed(entry, project.facts(&[]).weigh(file, &addressed, &Choice::of_all(&addressed)));
        }
        let facts = Self { not_installed: choice.apart.keys().copied().collect(), imported, ..Self::in_project(item, verdicts, project) };
        let Some(package) = entry.purl.as_ref().filter(|_| Reason::outside(entry).is_none()) else {
            return Self { cooldown: cooldown_of_image(entry, sources), ..facts };
        };

        let files = facts.imported.with_signals(covered(files, entry, &choice));
        let cooldown_of = |file| facts.imported.cooldown(file, sources.known.cooldown_facts(package, file, sources.cache));
        // Without hashes, the registry's list has shown which files would be installed.
        let is_listed = entry.sha256().is_empty() && !release.names.is_empty();
        let times: Option<Vec<_>> = files.iter().map(|file| file.conclusion.published).collect();
        let published = project.facts(&known).published(entry, &choice).max(times.filter(|_| is_listed).into_iter().flatten().max());
        Self {
            checksum: checksum(entry, &files, sources),
            failure: release.failure,
            flag: sources.known.network.flag(package, &files, &choice),
            malware: sources.malware.records_of(entry),
            // An upload time in a lock file must not let a package pass of which no file was checked.
            age: if files.is_empty() { FileAge::NotConsidered } else { published.into() },
            cooldown: files.iter().map(cooldown_of).reduce(CooldownFacts::and).or_else(|| cooldown_of_image(entry, sources)),
            tenure: Tenure::of(entry, &files, sources.known),
            has_outside_finding: facts.imported.objection().is_some() || tenure::has_outside_finding(&files, sources.known),
            files,
            ..facts
        }
    }

    pub(crate) const fn entry(&self) -> &'a Entry {
        &self.item.entry
    }

    pub(crate) fn is_action(&self) -> bool {
        self.entry().action().is_some()
    }

    /// Returns why the package could not be checked, if that is so.
    pub(crate) fn any_failure(&self) -> Option<&Failure> {
        self.unresolved.as_ref().or(self.failure.as_ref())
    }

    /// If the registry states no upload time, starts the cooldown no later than the project's first commit that pinned the files' hashes.
    pub(crate) fn start_cooldown_at_first_pin(&mut self, project: &Project) {
        let entry = self.entry();
        let first_pinned = |text: &str| project.standards.first_pinned(self.item, text);
        let of_file = |file: &CheckedFile| match entry.sums().next() {
            Some(sum) => first_pinned(&sum.to_string()),
            None if file.conclusion.published.is_some() || self.is_action() => None,
            None if entry.has_several_files() => first_pinned(&file.digest().to_hex()).filter(|_| entry.sha256().contains(&file.digest())),
            // An installer may accept any of several hashes, so the newest one counts.
            None => entry
                .digests
                .iter()
                .map(|digest| digest.spellings().iter().find_map(|text| first_pinned(text)))
                .collect::<Option<Vec<_>>>()?
                .into_iter()
                .max(),
        };
        let pinned_at = self.files.iter().map(of_file).collect::<Option<Vec<_>>>().and_then(|times| times.into_iter().max());
        if let Some((facts, pinned_at)) = self.cooldown.as_mut().zip(pinned_at) {
            facts.public_since = facts.public_since.map(|time| time.min(pinned_at));
            facts.unchecked_since = facts.unchecked_since.map(|time| time.min(pinned_at));
        }
    }
}

/// Applies the user's options and the advisories to the conclusions about a release's files.
fn with_settings(mut files: Vec<CheckedFile>, entry: &Entry, project: &Project) -> Vec<CheckedFile> {
    // A result about another commit of an action's tag, or about its commit under another name, says nothing about the action.
    if let Some(package) = entry.purl.as_ref().filter(|_| entry.action().is_some()) {
        files.retain(|file| file.conclusion.artifact.slot.is_of(package) && entry.sha256().contains(&file.digest()));
    }
    for CheckedFile { conclusion, evidence, .. } in &mut files {
        // Apply `--allow-unverified`, except to a file that was checked on this machine without a source comparison, because such a
        // check says nothing about the file.
        if evidence.as_ref().is_none_or(|evidence| evidence.account.is_some()) {
            conclusion.disposition = project.standards.disposition_of(conclusion);
        }
        // Check every file against the advisories, because one compromised file also blocks the other files of its release.
        let question = Question { package: Some(&conclusion.artifact.slot.package), digest: Some(conclusion.artifact.digest), file: None };
        if let Some(advisory) = project.advice.advisories.against(&project.advice.policy, question).first() {
            conclusion.state = State::Compromised;
            conclusion.disposition = Disposition::Violated;
            conclusion.reason = advisory.to_string();
        }
    }
    files
}

/// Keeps the files for the target platform, and any other file that violates the policy, because that blocks the whole release.
fn covered(mut files: Vec<CheckedFile>, entry: &Entry, choice: &Choice) -> Vec<CheckedFile> {
    let pinned = entry.sha256();
    files.retain(|file| {
        let counts = !choice.apart.contains_key(&file.digest()) || file.conclusion.disposition == Disposition::Violated;
        counts && (pinned.is_empty() || pinned.contains(&file.digest()))
    });
    files
}

fn checksum(entry: &Entry, files: &[CheckedFile], sources: Sources<'_>) -> PinnedChecksum {
    let published = files.iter().map(CheckedFile::digest).min().filter(|_| pins::has_only_others(entry));
    let Some((package, published)) = entry.purl.as_ref().zip(published) else { return PinnedChecksum::Undisputed };
    let own = files.iter().filter(|file| file.digest() == published).find_map(|file| file.checksums.as_ref());
    match pins::are_kept(entry, published, own.or_else(|| sources.known.network.checksums(package, published)), sources.cache) {
        Some(false) => PinnedChecksum::Wrong(published),
        None if sources.known.has_doubtful_pin(package) => PinnedChecksum::NotCompared,
        Some(true) | None => PinnedChecksum::Undisputed,
    }
}

fn cooldown_of_image(entry: &Entry, sources: Sources<'_>) -> Option<CooldownFacts> {
    let is_image = matches!(entry.action()?.target(), UseTarget::Image(_));
    Some(sources.known.cooldown_facts_of_image(action_clock::digest(entry).filter(|_| is_image)?, sources.cache))
}
