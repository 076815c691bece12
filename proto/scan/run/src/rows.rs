//! Builds the report row for each package from everything that the scan knows about the package.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_lockfile::actions::UseTarget;
use quorate_lockfile::project::Item;
use quorate_lockfile::target::Choice;
use quorate_lockfile::{Entry, Privacy};
use quorate_proto::Digest;
use quorate_proto::Purl;
use quorate_proto::action::reworded;
use quorate_proto::{ArtifactId, PackageType, Timestamp};
use quorate_registries::cache::Cache;
use quorate_report::{Facts, Outcome, Row, RowState};
use quorate_tally::conclusion::Conclusion;
use quorate_tally::cooldown::CooldownFacts;
use quorate_tally::decision::Question;
use quorate_tally::passage::FileAge;
use quorate_tally::passage::Passage;
use quorate_tally::{Disposition, State};

use super::{pins, review};
use crate::accepted::{Acceptance, Accepted};
use crate::actions::{self, Problem};
use crate::code::CheckedCode;
use crate::failure::{Cause, Failure, Failures};
use crate::findings::CheckedFile;
use crate::findings::Findings;
use crate::network::rows::Flag;
use crate::options::Mode;
use crate::project::Project;
use crate::publishers::ImportEffect;

/// The words before the published file's digest in the reason of a row whose pinned hash is wrong.
pub(crate) const OTHER_BYTES: &str = "not the published file: that is ";
const LIST_AS_PRIVATE: &str = "If the package is private, list it in a [[private]] table of quorate.toml";

/// The inputs that are shared by all rows of a report.
pub(crate) struct Rows<'a> {
    pub(crate) project: &'a Project,
    pub(crate) findings: &'a dyn Findings,
    pub(crate) cache: &'a Cache,
    /// The user's policy and its advisories.
    pub(crate) facts: Facts<'a>,
    pub(crate) failures: &'a Failures,
    /// What has changed in the files whose result comes from a rebuild.
    pub(crate) code_of_rebuilt: BTreeMap<ArtifactId, Arc<CheckedCode>>,
}

/// The decision about a package, before any acceptance.
pub(crate) struct Decided {
    pub(crate) row: Row,
    /// The published files that the row covers.
    pub(crate) files: Vec<CheckedFile>,
    /// Whether the release has other files too, so that a command must name the one that it means.
    pub(crate) has_other_files: bool,
    /// Those of `files` that the target does not install. They count only because they violate the policy.
    pub(crate) not_installed: BTreeSet<Digest>,
    /// The rule that decided. `None` if the row is ignored.
    pub(crate) passage: Option<Passage>,
    /// The row's reason without the words that the decision added.
    pub(crate) finding: String,
    pub(crate) cooldown: Option<CooldownFacts>,
    /// The line that would accept the finding.
    pub(crate) acceptance: Option<Acceptance>,
    /// The IDs of OSV's malware records about the release.
    pub(crate) malware: Vec<String>,
    /// A quorum's finding that holds the package, although this machine has not found it.
    pub(crate) flag: Option<Flag>,
    /// What the attestations of trusted publishers have changed.
    pub(crate) imported: ImportEffect,
    /// Whether the project changes the package with a patch, which no check examines.
    pub(crate) is_patched: bool,
    /// Why the package could not be checked, if that is so.
    pub(crate) failure: Option<Failure>,
    pub(crate) is_action: bool,
    /// The problems of the reference to an action. The row's outcome includes them, but its reason does not yet.
    pub(crate) problems: Vec<Problem>,
}

impl Decided {
    /// Returns when the package's hold ends by itself.
    pub(crate) fn hold_ends(&self) -> Option<Timestamp> {
        self.passage.as_ref()?.passes_from
    }
}

impl Rows<'_> {
    /// Decides whether a package passes, is held or fails.
    pub(crate) fn decide(&self, item: &Item) -> Decided {
        let Item { entry, .. } = item;
        let mut known = entry.purl.as_ref().map(|package| self.conclusions(package, entry)).unwrap_or_default();
        let imported = self.project.imported.get().map(|imported| imported.apply(entry, &mut known, self.findings)).unwrap_or_default();
        let choice = self.project.choice(entry, self.findings);
        let row = self.row_of_evidence(item, &known, &choice);

        let is_outside = Row::outside(&item.file, entry).is_some();
        let files = if is_outside { Vec::new() } else { imported.with_signals(self.covered_files(entry, &known, &choice)) };
        let mut digests: BTreeSet<_> = files.iter().map(|file| file.conclusion.artifact.digest).collect();
        let row = if is_outside { row } else { self.with_failure(self.with_pins(row, item, &digests), item) };
        let (row, flag) = if is_outside { (row, None) } else { self.project.network.with_flag(row, entry, &files, &choice) };
        let malware = self.project.malware_records(item);
        let references = &self.project.references;
        let row = with_malware(self.with_privacy(references.with_failure(row, entry), entry, &digests), &malware);
        let problems = references.problems(entry);
        let row = actions::with_problems(row, entry, &problems);

        let age = self.age(entry, &files, Facts { known: &known, ..self.facts }.published(entry, &choice));
        let standards = &self.project.standards;
        let decide = |cooldown: Option<&CooldownFacts>| row.passage(standards.tolerance(), age, cooldown);
        let facts_of = |file| Some(imported.cooldown(file, self.project.cooldown_facts(entry.purl.as_ref()?, file, self.cache)));
        let mut cooldown = files.iter().filter_map(facts_of).reduce(CooldownFacts::and).or_else(|| self.cooldown_of_image(entry));
        if decide(cooldown.as_ref()).is_some_and(|passage| passage.passes_from.is_some()) {
            cooldown = cooldown.map(|facts| self.since_first_pin(facts, item));
        }
        let passage = decide(cooldown.as_ref());

        let finding = row.reason.clone();
        let mut row = passage.iter().fold(row, Row::showing);
        // An acceptance and a baseline must name the commit, because the same version tag can lead to another one.
        if let Some(digest) = actions::clock::digest(entry).filter(|_| row.outcome >= Outcome::NotEnoughEvidence) {
            row.digests.insert(digest);
            digests.extend(problems.iter().map(Problem::digest).chain([digest]));
        }
        Decided {
            acceptance: Acceptance::of(&row, entry, &digests).filter(|_| !imported.lacks_comparison),
            row,
            files,
            has_other_files: entry.has_several_files(),
            not_installed: choice.apart.keys().copied().collect(),
            passage,
            finding,
            cooldown,
            malware,
            flag,
            imported,
            is_patched: entry.patched,
            failure: references.failure(entry).or_else(|| self.failures.get(entry.purl.as_ref()?)).cloned(),
            is_action: entry.action().is_some(),
            problems,
        }
    }

    /// Adds the details for reviewers to a decided row, and applies the `accepted` findings to it.
    pub(crate) fn finish(&self, decided: &Decided, item: &Item, accepted: &Accepted) -> Row {
        let mut row = actions::with_reference(decided.row.clone(), &item.entry, &decided.problems);
        let results: Vec<_> = decided.files.iter().filter_map(|file| file.evidence.clone()).collect();
        let mut review = review::of(&results, row.outcome);
        if let Some(package) = &item.entry.purl {
            review.departures = review.departures.iter().map(|clause| reworded(package, clause)).collect();
        }
        if decided.is_patched {
            review.unchecked = Some("the project patches it, and the patch was not examined".to_owned());
        }
        if let Ok(package) = row.package.parse::<Purl>()
            && matches!(row.kind(), Some(RowState::Verdict(state)) if state.is_undecided())
        {
            row.look = decided.files.iter().filter_map(|file| self.findings.look(&package, file.conclusion.artifact.digest)).max();
        }
        match &decided.acceptance {
            Some(line) if accepted.has(line) => (row.outcome, row.is_accepted) = (Outcome::Ignored, true),
            line => review.accept = line.as_ref().map(|line| line.command(self.project.standards.mode.command())),
        }
        Row { review: Some(Box::new(review)), ..row }
    }

    /// Builds the row that follows from the conclusions and the advisories alone.
    fn row_of_evidence(&self, item: &Item, known: &[Conclusion], choice: &Choice) -> Row {
        let Item { file, entry } = item;
        if let Some(action) = entry.action().filter(|action| action.reference().is_none()) {
            let reason = action.unchecked_reason().unwrap_or("is a container image, and the contents of images are not checked");
            let outcome = if self.project.standards.mode == Mode::StrictAudit { Outcome::NotEnoughEvidence } else { Outcome::Met };
            return Row::in_state(file, entry, RowState::Verdict(State::Unverified), outcome, reason.to_owned());
        }
        let mut row = Row::of_choice(file, entry, Facts { known, ..self.facts }, choice);
        if let Some(addressed) = entry.addressed().filter(|_| entry.sha256().is_empty()) {
            row = row.or_addressed(Row::of(file, &addressed, self.facts));
        }
        // Unlike a local directory, a local archive cannot be reviewed in a diff.
        let holds_archives = self.project.standards.mode != Mode::StrictAudit || self.project.standards.since().is_some();
        match entry.location.as_deref().filter(|path| holds_archives && row.is(RowState::Path) && is_archive(path)) {
            Some(path) => {
                row.restated(RowState::Url, Outcome::NotEnoughEvidence, format!("comes from the archive {path}, which was not examined"))
            }
            None => row,
        }
    }

    /// Returns the files for the target platform, and any other file that violates the policy, because that blocks the whole release.
    fn covered_files(&self, entry: &Entry, known: &[Conclusion], choice: &Choice) -> Vec<CheckedFile> {
        let Some(package) = &entry.purl else { return Vec::new() };
        let pinned = entry.sha256();
        let is_covered = |file: &&Conclusion| {
            let digest = &file.artifact.digest;
            let counts = !choice.apart.contains_key(digest) || file.disposition == Disposition::Violated;
            counts && (pinned.is_empty() || pinned.contains(digest))
        };
        let checked = |conclusion: &Conclusion| {
            let file = CheckedFile::of(conclusion.clone(), self.findings, package);
            CheckedFile { code: file.code.or_else(|| self.code_of_rebuilt.get(&conclusion.artifact).cloned()), ..file }
        };
        known.iter().filter(is_covered).map(checked).collect()
    }

    /// Returns the age to which the `--min-age` of an audit applies. `published` is the time that follows from pinned hashes.
    fn age(&self, entry: &Entry, files: &[CheckedFile], published: Option<Timestamp>) -> FileAge {
        // An upload time in a lock file must not let a package pass of which no file was checked.
        if files.is_empty() {
            return FileAge::NotConsidered;
        }
        // Without hashes, the registry's list has shown which files would be installed.
        let is_listed =
            entry.sha256().is_empty() && entry.purl.as_ref().is_some_and(|package| !self.findings.file_names(package).is_empty());
        let times: Option<Vec<_>> = files.iter().map(|file| file.conclusion.published).collect();
        published.max(times.filter(|_| is_listed).and_then(|times| times.into_iter().max())).into()
    }

    /// Starts a Go module's cooldown no later than the project's first commit that pinned its hash. Go's proxies state no upload time.
    fn since_first_pin(&self, mut facts: CooldownFacts, item: &Item) -> CooldownFacts {
        if let Some(pinned_at) = item.entry.sums().next().and_then(|sum| self.project.standards.first_pinned(item, &sum.to_string())) {
            facts.public_since = facts.public_since.map(|time| time.min(pinned_at));
            facts.unchecked_since = facts.unchecked_since.map(|time| time.min(pinned_at));
        }
        facts
    }

    fn cooldown_of_image(&self, entry: &Entry) -> Option<CooldownFacts> {
        let is_image = matches!(entry.action()?.target(), UseTarget::Image(_));
        Some(self.project.standards.facts_of_image(actions::clock::digest(entry).filter(|_| is_image)?, self.cache))
    }

    /// Returns the conclusions for a release's files, after applying the user's options and the advisories.
    fn conclusions(&self, package: &Purl, entry: &Entry) -> Vec<Conclusion> {
        let mut known = self.findings.conclusions(package);
        // A result about another commit of an action's tag, or about its commit under another name, says nothing about the action.
        if entry.action().is_some() {
            known.retain(|file| file.artifact.slot.is_of(package) && entry.sha256().contains(&file.artifact.digest));
        }
        for file in &mut known {
            let digest = file.artifact.digest;
            // Apply `--allow-unverified`, except to a file that was checked on this machine without a source comparison, because such a
            // check says nothing about the file.
            if self.findings.evidence(package, digest).is_none_or(|evidence| evidence.account.is_some()) {
                file.disposition = self.project.standards.tolerance().disposition_of(file);
            }
            // Check every file against the advisories, because one compromised file also blocks the other files of its release.
            let question = Question { package: Some(&file.artifact.slot.package), digest: Some(digest), file: None };
            if let Some(advisory) = self.facts.advisories.against(self.facts.policy, question).first() {
                file.state = State::Compromised;
                file.disposition = Disposition::Violated;
                file.reason = advisory.to_string();
            }
        }
        known
    }

    /// Blocks an npm package if the checksum in its lock file does not match the file that the registry publishes.
    ///
    /// The package also fails if its checksum is in doubt and could not be compared with the published file. Both replace every finding
    /// that can be accepted, because a review of the published file says nothing about the bytes that the lock file pins.
    fn with_pins(&self, row: Row, Item { entry, .. }: &Item, files: &BTreeSet<Digest>) -> Row {
        let is_compared =
            pins::has_only_others(entry) && matches!(row.kind(), Some(RowState::Verdict(state)) if state != State::Compromised);
        let Some(published) = files.first().filter(|_| is_compared) else { return row };
        let Some(package) = &entry.purl else { return row };
        let own = self.findings.checksums(package, *published);
        match pins::are_kept(entry, *published, own.or_else(|| self.project.network.checksums(package, *published)), self.cache) {
            Some(false) => row.restated(RowState::OtherBytes, Outcome::Violated, format!("{OTHER_BYTES}{published}")),
            None if self.project.doubtful_pins.contains(package) => {
                let reason = "the published file could not be compared with the checksum in the lock file".to_owned();
                let outcome = row.outcome.max(Outcome::NotEnoughEvidence);
                row.restated(RowState::NotLookedAt, outcome, reason)
            }
            Some(true) | None => row,
        }
    }

    /// Skips or holds a package that was not looked up because its name is private, or may be.
    fn with_privacy(&self, row: Row, entry: &Entry, files: &BTreeSet<Digest>) -> Row {
        // A repository or an archive is held wherever it comes from.
        let is_settled = matches!(row.outcome, Outcome::Violated | Outcome::Ignored) || row.is(RowState::Git) || row.is(RowState::Url);
        match entry.privacy().filter(|_| !is_settled) {
            None | Some(Privacy::Scanned) => with_remedy(row.or_private(entry, files), entry),
            Some(Privacy::Withheld { reason }) => row.restated(RowState::OtherHost, Outcome::NotEnoughEvidence, reason.clone()),
            Some(Privacy::Misplaced { source, registry }) => {
                let reason =
                    format!("may be dependency confusion: quorate.toml assigns its name to {registry}, but it comes from {source}");
                row.restated(RowState::OtherHost, Outcome::NotEnoughEvidence, reason)
            }
            // Exit code 0 of a strict audit means that everything is verified.
            Some(_) if self.project.standards.mode == Mode::StrictAudit => {
                row.restated(RowState::OtherHost, Outcome::NotEnoughEvidence, "is private, so it was not looked up".to_owned())
            }
            Some(_) => row.restated(RowState::Private, Outcome::Ignored, "is private, and was skipped without any check".to_owned()),
        }
    }

    /// If the row lacks evidence and the latest attempt to check its package failed, adds that failure to the row's reason.
    fn with_failure(&self, row: Row, Item { entry, .. }: &Item) -> Row {
        let failure = entry.purl.as_ref().and_then(|package| self.failures.get(package));
        let Some(failure) = failure.filter(|_| row.outcome == Outcome::NotEnoughEvidence) else { return row };
        let is_unknown = row.is(RowState::Unknown) && row.details.caveat.is_none();
        let reason = if is_unknown { failure.text.clone() } else { format!("{}; last try: {}", row.reason, failure.text) };
        if failure.is_outage && (is_unknown || row.is(RowState::Partly)) {
            row.restated(RowState::NotLookedAt, Outcome::NotEnoughEvidence, reason)
        } else if failure.cause == Cause::Unlisted && is_unknown && entry.privacy().is_none() {
            Row { reason: format!("{reason}. {LIST_AS_PRIVATE}"), ..row }
        } else {
            Row { reason, ..row }
        }
    }
}

/// Tells the user how to end the hold of a package from an unknown registry.
fn with_remedy(row: Row, entry: &Entry) -> Row {
    if !row.is(RowState::OtherHost) {
        return row;
    }
    let is_python = entry.purl.as_ref().is_some_and(|package| package.kind() == Some(PackageType::Pypi));
    let hashes = if is_python && !entry.may_be_private() { "pin its hashes, or " } else { "" };
    let reason = format!("{}. {LIST_AS_PRIVATE}. If it is public, {hashes}pass --mirror with the URL of your proxy", row.reason);
    Row { reason, ..row }
}

/// Fails a release that has malware `records`, whatever else is known about it. The registry has often removed such a release already.
fn with_malware(row: Row, records: &[String]) -> Row {
    if records.is_empty() {
        return row;
    }
    row.restated(RowState::Verdict(State::Compromised), Outcome::Violated, format!("is known malware in OSV: {}", records.join(", ")))
}

fn is_archive(path: &str) -> bool {
    let name = path.split(['#', '(']).next().unwrap_or_default().to_ascii_lowercase();
    [".tgz", ".tar", ".tar.gz", ".tar.bz2", ".tar.xz", ".whl", ".zip", ".egg"].iter().any(|ending| name.ends_with(ending))
}
