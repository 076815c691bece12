//! A project together with what is known before any package is checked: the verdicts of a coordinator, of an offline verdict database
//! (the *pack*) and of earlier rebuilds on this machine. Files with such a verdict need not be checked again.

use std::collections::{BTreeMap, BTreeSet};

use quorate_lockfile::Entry;
use quorate_lockfile::project::Item;
use quorate_lockfile::target::{Choice, Names};
use quorate_proto::track_record::DepartureKind;
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_registries::cache::Cache;
use quorate_report::{NetworkSource, Outcome};
use quorate_tally::conclusion::Conclusion;
use quorate_tally::cooldown::CooldownFacts;
use quorate_tally::passage::{FileCase, Passage, decide_passage};

use super::findings::{CheckedFile, CheckedRelease, Findings, conclusions, merged};
use super::network::Network;
use super::network::lookup::NetworkLookup;
use super::{action_clock, pins};
use crate::clock::now;
use crate::select::project::{Packages, Project, by_package, is_lower};
use crate::settings::options::Mode;

/// A project, with the verdicts that exist before its packages are checked.
pub struct KnownProject {
    /// The project.
    pub project: Project,
    pub(crate) network: Network,
    /// The existing verdicts, with an element for each release of the project.
    given: Findings,
    /// The npm releases whose checksum in the lock file must be compared with the published file, even if that file has a verdict.
    doubtful_pins: BTreeSet<Purl>,
    /// For each changed release, the version that it replaces.
    replaced: BTreeMap<Purl, String>,
    /// For each action, the earliest time that a quorum has signed or at which the project pinned it.
    known_since: BTreeMap<Digest, Timestamp>,
    /// The actions that have a clock, so that their unchecked code waits for its cooldown.
    dated_actions: BTreeSet<Digest>,
    /// Whether a release's unusual files count, because the user has not said which platforms install the project.
    pub(crate) counts_unusual_files: bool,
}

impl KnownProject {
    /// Asks the user's pack or `coordinator` about the project's packages.
    pub(crate) async fn ask(mut project: Project, coordinator: Option<&dyn NetworkLookup>) -> anyhow::Result<Self> {
        let network = Network::ask(project.packages(), &mut project.advice, coordinator).await?;
        network.find_moves(&mut project.references);
        let known_since = action_clock::known_since(&project.items, &network, |item, text| project.standards.first_pinned(item, text));
        let dated_actions = action_clock::dated(&project.items);
        let doubtful = project.items.iter().filter(|item| has_doubtful_pin(&item.entry, &project.before(item), &network));
        let doubtful_pins = doubtful.filter_map(|item| item.entry.purl.clone()).collect();
        let of_network = |package: Purl| {
            let files = network.conclusions(&package).iter().cloned().map(CheckedFile::of_others).collect();
            (package, CheckedRelease { files, ..CheckedRelease::default() })
        };
        let given = project.packages().into_keys().map(of_network).collect();
        let replaced = project.replaced_versions();
        Ok(Self { project, network, given, doubtful_pins, replaced, known_since, dated_actions, counts_unusual_files: false })
    }

    /// Adds the results of earlier rebuilds on this machine to the existing verdicts.
    pub(crate) fn add_earlier(&mut self, earlier: Findings) {
        for (package, release) in earlier {
            let files = self.with_given(&package, release.files);
            self.given.entry(package).or_default().files = files;
        }
    }

    /// Extends the selection to the packages and the added files that are installed only on platforms other than the target.
    pub(crate) fn include_other_platforms(&mut self) {
        let left_out: Vec<_> = self.project.items.iter().map(|item| self.choice_by(&item.entry, &self.given).is_left_out).collect();
        for (item, is_left_out) in self.project.items.iter_mut().zip(left_out) {
            item.entry.count_added_files();
            if is_left_out {
                item.entry.install_everywhere();
            }
        }
    }

    /// Returns the existing verdicts.
    pub const fn given(&self) -> &Findings {
        &self.given
    }

    /// Returns the digests of a release's files that already have a verdict.
    pub fn given_digests(&self, package: &Purl) -> BTreeSet<Digest> {
        self.given_files(package).map(CheckedFile::digest).collect()
    }

    /// Returns those of the [given digests](Self::given_digests) whose verdict replaces a source comparison on this machine.
    pub(crate) fn decided_digests(&self, package: &Purl) -> BTreeSet<Digest> {
        self.given_files(package).filter(|file| !file.is_undecided_by_others()).map(CheckedFile::digest).collect()
    }

    fn given_files(&self, package: &Purl) -> impl Iterator<Item = &CheckedFile> {
        let files = self.given.get(package).into_iter().flat_map(|release| &release.files);
        files.filter(move |file| file.conclusion.artifact.slot.is_of(package))
    }

    /// Splits the files of an entry into those that count and the others. `release` is what is known about its release.
    pub(crate) fn choice(&self, entry: &Entry, known: &[Conclusion], release: &CheckedRelease) -> Choice {
        let mut choice = self.project.choice(entry, known, &release.names);
        for digest in release.unusual.iter().filter(|_| self.counts_unusual_files && !choice.is_left_out) {
            choice.installed.extend(choice.apart.remove(digest).map(|_| *digest));
        }
        choice
    }

    /// Merges the existing verdicts on a release with `own`, the results of the current run.
    pub(crate) fn with_given(&self, package: &Purl, own: Vec<CheckedFile>) -> Vec<CheckedFile> {
        merged(self.given.get(package).map_or_default(|release| release.files.clone()), own)
    }

    /// Merges the existing verdicts on a release with the conclusions of the current run.
    pub fn conclusions(&self, package: &Purl, own: Vec<Conclusion>) -> Vec<Conclusion> {
        conclusions(&self.with_given(package, own.into_iter().map(CheckedFile::of_others).collect()))
    }

    /// Returns the releases that are worth checking, among the entries that are `wanted`.
    ///
    /// Releases that the target platform does not install, or that an advisory already blocks, are left out. So are those from an unlisted
    /// registry, because their names may be private, and actions that could not be resolved.
    pub fn packages_to_check(&self, findings: &Findings, wanted: impl Fn(&Entry) -> bool) -> Packages {
        let is_open = |item: &&Item| {
            let Item { file, entry } = item;
            let is_blocked = self.project.facts(&[]).weigh(file, entry, &Choice::of_all(entry)).outcome() == Outcome::Violated;
            let may_be_looked_up = entry.may_be_looked_up() && self.project.references.failure(entry).is_none();
            !is_blocked && wanted(entry) && may_be_looked_up && !self.choice_by(entry, findings).is_left_out
        };
        by_package(self.project.items.iter().filter(is_open))
    }

    fn choice_by(&self, entry: &Entry, findings: &Findings) -> Choice {
        match entry.purl.as_ref().and_then(|package| findings.get(package)) {
            Some(release) => self.project.choice(entry, &conclusions(&release.files), &release.names),
            None => self.project.choice(entry, &[], &Names::default()),
        }
    }

    /// Returns whether a release must be downloaded although it has a verdict: its checksum in the lock file is in doubt, and the
    /// cache does not have the file to verify the checksum against.
    pub fn lacks_bytes(&self, package: &Purl, known: &[Conclusion], cache: &Cache) -> bool {
        self.has_doubtful_pin(package) && known.iter().any(|file| cache.get(file.artifact.digest).is_none())
    }

    pub(crate) fn has_doubtful_pin(&self, package: &Purl) -> bool {
        self.doubtful_pins.contains(package)
    }

    /// Returns the version that the project had pinned in place of `package`.
    pub(crate) fn pinned_before(&self, package: &Purl) -> Option<&str> {
        self.replaced.get(package).map(String::as_str)
    }

    /// Returns the version that the project had pinned in place of `package`, if that version is lower. The commits of actions have no order.
    pub(crate) fn upgraded_from(&self, package: &Purl) -> Option<String> {
        self.pinned_before(package).filter(|version| package.is_action() || is_lower(version, package)).map(str::to_owned)
    }

    /// Returns the facts that decide a file's cooldown. A file counts as unchecked unless a rebuild or its comparison shows otherwise.
    pub(crate) fn cooldown_facts(&self, package: &Purl, file: &CheckedFile, cache: &Cache) -> CooldownFacts {
        let conclusion = &file.conclusion;
        let stated = conclusion.details.public_since.or(conclusion.published.map(|time| time.min(now())));
        let of_action = file.is_action().then(|| self.action_known_since(file.digest(), cache));
        let public_since = stated.into_iter().chain(of_action).min().unwrap_or_else(|| cache.first_seen(file.digest()));
        let changes = file.code.as_ref().and_then(|code| code.changes.as_ref());
        let unchecked_since = changes.and_then(|changes| changes.unchecked_since).map_or(public_since, |time| time.min(public_since));

        let mut facts = CooldownFacts::default();
        facts.public_since = Some(public_since);
        let has_clock = !file.is_action() || self.dated_actions.contains(&file.digest());
        facts.unchecked_since = (self.unchecked_code_waits() && has_clock && file.has_unchecked_code()).then_some(unchecked_since);
        facts.signals = file.signals().iter().map(|signal| signal.kind).collect();
        // If the conclusion comes from the network, so do the kinds of its risk signals.
        if file.evidence.is_none() || self.network.has_rebuild_verdict(package, file.digest()) {
            facts.signals.extend(self.network.signals_of(package, conclusion).unwrap_or_default());
        }
        if conclusion.details.departure.is_some() && facts.signals.is_empty() {
            facts.signals.insert(DepartureKind::Unknown);
        }
        facts
    }

    /// Returns the facts that decide the cooldown of a container image that a workflow runs. `digest` is that of its reference.
    pub(crate) fn cooldown_facts_of_image(&self, digest: Digest, cache: &Cache) -> CooldownFacts {
        let mut facts = CooldownFacts::default();
        facts.public_since = Some(self.action_known_since(digest, cache));
        facts.unchecked_since = facts.public_since.filter(|_| self.unchecked_code_waits() && self.dated_actions.contains(&digest));
        facts
    }

    /// Returns how one file would fare by itself, which shows whether more evidence about it is worth fetching.
    pub(crate) fn outlook(&self, package: &Purl, file: &CheckedFile, cache: &Cache) -> Passage {
        let tolerance = self.project.standards.tolerance();
        let conclusion = &file.conclusion;
        let case = FileCase::new(self.project.standards.disposition_of(conclusion), &conclusion.details, conclusion.published.into());
        decide_passage(case.with_cooldown(Some(&self.cooldown_facts(package, file, cache))), tolerance)
    }

    /// In a strict audit, only `--allow-unknown` or `--min-age` passes an unverified file, and those options keep their meaning.
    fn unchecked_code_waits(&self) -> bool {
        self.project.standards.mode != Mode::StrictAudit
    }

    fn action_known_since(&self, digest: Digest, cache: &Cache) -> Timestamp {
        self.known_since.get(&digest).copied().into_iter().fold(cache.first_seen(digest), Timestamp::min)
    }
}

/// Returns whether only the published file can show that an npm entry pins the bytes that have a verdict. `before` are the package's
/// versions at the `--since` revision.
///
/// A pack is meant to work offline, so with one this applies only to a checksum that has changed while its version has not.
fn has_doubtful_pin(entry: &Entry, before: &[String], network: &Network) -> bool {
    let Some(package) = entry.purl.as_ref().filter(|_| pins::has_only_others(entry)) else { return false };
    let is_repinned = entry.version.iter().any(|version| before.contains(version));
    let files = network.conclusions(package);
    if files.is_empty() {
        return is_repinned;
    }
    let is_attested =
        |file: &Conclusion| network.checksums(package, file.artifact.digest).and_then(|known| pins::by_checksums(entry, known)).is_some();
    (is_repinned || network.source() == Some(NetworkSource::Network)) && !files.iter().all(is_attested)
}
