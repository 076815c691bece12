//! One package of an audit.

mod words;

use std::collections::BTreeSet;
use std::path::Path;

use quorate_lockfile::target::{Choice, Names};
use quorate_lockfile::{Entry, Source, Target, without_secrets};
use quorate_proto::track_record::Weight;
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_tally::advisories::Advisories;
use quorate_tally::conclusion::{Caveat, Conclusion, Details};
use quorate_tally::cooldown::CooldownFacts;
use quorate_tally::decision::{Decision, Ground, Question, decide};
use quorate_tally::passage::{Clause, FileAge, FileCase, Passage, Permission, Tolerance, decide_passage};
use quorate_tally::policy::GateRules;
use quorate_tally::{Disposition, Policy, State};
use serde::{Deserialize, Serialize};

use crate::review::{Look, Review};
use crate::state::RowState;
use crate::substitute::Substitute;

/// One line of the report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// The dependency file.
    pub file: String,
    /// The line in it. Absent if the row is about the whole file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<usize>,
    /// The package, or else the place that was not read.
    pub package: String,
    /// The text of its [`RowState`]. Decide on [`Row::kind`].
    pub state: String,
    /// What the line means for the exit code.
    pub outcome: Outcome,
    /// Why.
    pub reason: String,
    /// The kinds of source, the severity, and what holds the package back.
    #[serde(flatten)]
    pub details: Details,
    /// Whether a risk signal or a cooldown holds the package now.
    #[serde(skip)]
    pub is_held: bool,
    /// A verified file that can be installed in place of one that is not verified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instead: Option<Substitute>,
    /// The pinned files that the target does not install.
    #[serde(rename = "otherFiles", default, skip_serializing_if = "Vec::is_empty")]
    pub other_files: Vec<OtherFile>,
    /// The versions that the package had at the revision of `--since`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub before: Vec<String>,
    /// What its account shows, if the package was only looked at.
    #[serde(default, skip_serializing_if = "Option::is_none", skip_deserializing)]
    pub look: Option<Look>,
    /// The files that are accused, depart from earlier ones, or are in an image and in no package. A baseline accepts only these bytes.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub digests: BTreeSet<Digest>,
    /// Whether a review accepts it, or a baseline although something speaks against it.
    #[serde(rename = "accepted", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_accepted: bool,
    /// The evidence, if the audit has any.
    #[serde(default, skip_serializing_if = "Option::is_none", skip_deserializing)]
    pub review: Option<Box<Review>>,
}

/// A pinned file that the target does not install.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherFile {
    /// Its name, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Its SHA-256.
    pub digest: Digest,
    /// The verdict's state, or `unknown`.
    pub state: String,
}

/// What an audit knows about one package.
#[derive(Debug, Clone, Copy)]
pub struct Facts<'a> {
    /// The policy whose advisories count.
    pub policy: &'a Policy,
    /// The signed advisories.
    pub advisories: &'a Advisories,
    /// The conclusions about the files of its release, and about the files that it pins.
    pub known: &'a [Conclusion],
}

/// What a line means for the exit code. The worst one decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The policy is met.
    Met,
    /// The project's own folder, or accepted by the baseline.
    Ignored,
    /// Too few results, but the package is old enough for the user.
    Warning,
    /// Too few results.
    NotEnoughEvidence,
    /// The policy is violated.
    Violated,
}

/// The verdict on one file of a package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileVerdict {
    /// SHA-256 of the published file.
    pub digest: Digest,
    /// The verdict's state.
    pub state: String,
    /// What the policy says about it.
    pub outcome: Outcome,
    /// The numbers behind it, or another explanation.
    pub reason: String,
    /// What the state does not say.
    pub details: Details,
}

impl From<Disposition> for Outcome {
    fn from(disposition: Disposition) -> Self {
        match disposition {
            Disposition::Met => Self::Met,
            Disposition::NotEnoughEvidence => Self::NotEnoughEvidence,
            Disposition::Violated => Self::Violated,
        }
    }
}

impl OtherFile {
    /// Its name, or else its digest.
    pub(crate) fn label(&self) -> String {
        self.name.clone().unwrap_or_else(|| self.digest.to_string())
    }
}

impl FileVerdict {
    fn kind(&self) -> Option<RowState> {
        RowState::named(&self.state)
    }

    /// Whether the file is verified, and nothing holds it back.
    fn is_flawless(&self) -> bool {
        let is_verified = self.outcome == Outcome::Met && self.kind().is_some_and(RowState::is_verified);
        is_verified && self.details.caveat.is_none() && self.details.departure.is_none()
    }

    /// Whether the file is accused, or departs from earlier ones.
    fn is_doubted(&self) -> bool {
        self.is_bad() || !self.details.may_pass_as_unknown() || self.details.departure.is_some()
    }

    /// Whether it speaks against the file, and not only of a lack of evidence that the policy forbids.
    fn is_bad(&self) -> bool {
        self.outcome == Outcome::Violated && !self.kind().is_some_and(RowState::is_undecided)
    }
}

impl Facts<'_> {
    /// Divides a package's files. Names come from the entry, from `listed` by the registry, and from results.
    pub fn choice(self, entry: &Entry, target: &Target, listed: &Names) -> Choice {
        let is_of_release = |file: &Conclusion| {
            let other = &file.artifact.slot.package;
            entry.purl.as_ref().is_some_and(|own| file.artifact.slot.is_of(own) || own.is_same_release(other))
        };
        // One operator may claim any name for a file, so only a quorum says that it is for another machine.
        let seen = self.known.iter().filter(|file| file.state.is_seen() && is_of_release(file));
        let mut names = listed.clone();
        names.extend(seen.map(|file| (file.artifact.digest, file.artifact.slot.file.to_string())));
        let choice = target.choose(entry, &names);
        // An installer does not find the file of another release, and takes the next best one.
        let is_misled = self.known.iter().any(|file| choice.installed.contains(&file.artifact.digest) && !is_of_release(file));
        if is_misled { Choice::of_all(entry) } else { choice }
    }

    /// When a package's newest file was published. The later of the lock file's time and the operators' time counts, because anybody
    /// can edit a lock file.
    pub fn published(self, entry: &Entry, choice: &Choice) -> Option<Timestamp> {
        entry.published.max(self.published_by_operators(entry, choice))
    }

    /// The time of the newest file, if operators know the time of every file that may be installed.
    fn published_by_operators(self, entry: &Entry, choice: &Choice) -> Option<Timestamp> {
        // Without digests any file of the release may be installed, and somebody may have added one.
        let is_one_file = entry.purl.as_ref().is_some_and(Purl::has_one_file);
        if (entry.sha256().is_empty() && !is_one_file) || choice.unhashed > 0 {
            return None;
        }
        let is_known = |digest: &Digest| self.known.iter().any(|file| file.artifact.digest == *digest);
        let installed = self.known.iter().filter(|file| !choice.apart.contains_key(&file.artifact.digest));
        let times: Option<Vec<_>> = installed.map(|file| file.published).collect();
        times.filter(|_| choice.installed.iter().all(is_known))?.into_iter().max()
    }

    fn verdict(self, file: &str, entry: &Entry, digest: Digest) -> Option<FileVerdict> {
        let Decision { disposition, ground, reason, details, .. } = self.decide(entry, Some(digest));
        let state = match ground {
            Ground::NoVerdict if details.caveat.is_none() => return None,
            Ground::OtherBytes(published) => Row::other_bytes(file, entry, published)?.state,
            _ => RowState::of_ground(ground).name().to_owned(),
        };
        Some(FileVerdict { digest, state, outcome: disposition.into(), reason, details })
    }

    fn decide(self, entry: &Entry, digest: Option<Digest>) -> Decision {
        let question = Question { package: entry.purl.as_ref(), file: None, digest };
        let mut advisories = self.advisories.against(self.policy, question);
        // An advisory may name an action by its commit, or by any version tag of that commit.
        for alias in entry.other_purls().filter(|_| entry.action().is_some()) {
            let mut further = self.advisories.against(self.policy, Question { package: Some(alias), ..question });
            further.retain(|notice| !advisories.contains(notice));
            advisories.append(&mut further);
        }
        decide(question, &advisories, self.known)
    }
}

impl Outcome {
    /// The exit code of a program that ends with this outcome.
    pub const fn code(self) -> u8 {
        match self {
            Self::Met | Self::Ignored | Self::Warning => 0,
            Self::Violated => 1,
            Self::NotEnoughEvidence => 3,
        }
    }
}

impl Row {
    /// The line of a package. Each file that may be installed is decided about: those that the entry pins, or else all known ones.
    pub fn of(file: &str, entry: &Entry, facts: Facts<'_>) -> Self {
        Self::of_choice(file, entry, facts, &Choice::of_all(entry))
    }

    /// The line of a package, by the files that a target installs. Another file counts only if it is known to be bad.
    pub fn of_choice(file: &str, entry: &Entry, facts: Facts<'_>, choice: &Choice) -> Self {
        let pinned = entry.sha256();
        let release = facts.decide(entry, pinned.first().copied());
        let outside = Self::outside(file, entry);
        // A folder of this machine is the user's own, whatever its name is, and Go does not download what it only looks at.
        if release.ground == Ground::Advisory
            && (entry.is_toolchain() || outside.as_ref().is_none_or(|row| row.outcome != Outcome::Ignored))
        {
            return Self::of_decision(file, entry, &release);
        }
        let known = facts.known.iter().map(|known| known.artifact.digest).filter(|_| pinned.is_empty());
        let digests: BTreeSet<_> = choice.installed.iter().chain(choice.apart.keys()).copied().chain(known).collect();
        let verdicts = digests.into_iter().filter_map(|digest| facts.verdict(file, entry, digest));
        let (apart, installed): (Vec<_>, _) = verdicts.partition(|one| choice.is_left_out || choice.apart.contains_key(&one.digest));
        let other = |digest: &Digest| OtherFile {
            name: choice.apart.get(digest).cloned().flatten(),
            digest: *digest,
            state: apart.iter().find(|one| one.digest == *digest).map_or(RowState::Unknown.name(), |one| one.state.as_str()).to_owned(),
        };
        let mut row = match outside {
            _ if choice.is_left_out => {
                Self::in_state(file, entry, RowState::NotInstalled, Outcome::Ignored, "is for other machines".to_owned())
            }
            Some(row) => return row,
            None => Self::weigh(file, entry, choice, &installed).with_sums(entry).with_names(entry, facts),
        };
        if let Some(bad) = apart.iter().find(|one| one.is_bad()).filter(|_| row.outcome != Outcome::Violated) {
            let reason = format!("{} is not installed here, but blocks its release: {}", other(&bad.digest).label(), bad.reason);
            row = Self { details: bad.details.clone(), ..Self::new(file, entry, &bad.state, Outcome::Violated, reason) };
        }
        let flawless = apart.iter().filter(|one| row.is_unverified_as_usual() && one.is_flawless() && pinned.contains(&one.digest));
        let instead = flawless
            .map(|one| other(&one.digest))
            .find_map(|found| Substitute::of(found.name.as_deref()?, found.digest, Path::new(file), entry.purl.as_ref()?.name()));
        let doubted = installed.iter().filter(|one| one.is_doubted()).chain(apart.iter().filter(|one| one.is_bad()));
        let digests = doubted.map(|one| one.digest).collect();
        Self { instead, digests, other_files: choice.apart.keys().filter(|digest| pinned.contains(digest)).map(other).collect(), ..row }
    }

    /// Whether operators could not verify the package, and nothing else is wrong with it.
    pub fn is_unverified_as_usual(&self) -> bool {
        let is_unverified = matches!(self.kind(), Some(RowState::Verdict(State::Unverified | State::Unbuildable)));
        is_unverified && self.details.caveat.is_none() && self.details.departure.is_none()
    }

    /// The line of one file, as the policy has decided about it.
    pub fn of_decision(file: &str, entry: &Entry, decision: &Decision) -> Self {
        let state = RowState::of_ground(decision.ground);
        let row = Self::in_state(file, entry, state, decision.disposition.into(), decision.reason.clone());
        Self { details: decision.details.clone(), ..row }
    }

    /// Compares the sums of a `go.sum` with the one that operators have signed. A verdict on other contents says nothing good.
    fn with_sums(self, entry: &Entry) -> Self {
        match self.details.sum {
            Some(published) if entry.sums().any(|sum| sum != published) => {
                let reason = format!("not the published module: that is {published}");
                self.restated(RowState::OtherBytes, Outcome::Violated, reason)
            }
            None if entry.sums().next().is_some() && self.outcome == Outcome::Met => {
                let reason = format!("too few operators have signed its sum; {}", self.reason);
                self.restated(RowState::Partly, Outcome::NotEnoughEvidence, reason)
            }
            _ => self,
        }
    }

    /// Blocks a Maven release if a quorum has seen one of the entry's files with other bytes than the entry pins.
    fn with_names(self, entry: &Entry, facts: Facts<'_>) -> Self {
        let pinned = entry.sha256();
        let published = entry.maven_files().into_iter().filter(|_| !pinned.is_empty()).find_map(|name| {
            let is_it = |file: &&Conclusion| file.state.is_seen() && file.artifact.slot.file.as_str() == name;
            let own = facts.known.iter().filter(is_it).filter(|file| entry.purl.as_ref().is_some_and(|own| file.artifact.slot.is_of(own)));
            let seen: BTreeSet<_> = own.map(|file| file.artifact.digest).collect();
            seen.first().copied().filter(|_| seen.is_disjoint(&pinned))
        });
        // A suspect file can be accepted, so it must not hide the wrong hash of another file.
        let is_final = self.outcome == Outcome::Violated && !self.is(RowState::Verdict(State::Suspect));
        let Some(published) = published.filter(|_| !is_final) else { return self };
        let reason = format!("not the published file: that is {published}");
        self.restated(RowState::OtherBytes, Outcome::Violated, reason)
    }

    /// The row's state. `None` for a text that this release does not know.
    pub fn kind(&self) -> Option<RowState> {
        RowState::named(&self.state)
    }

    /// Whether the row has this state.
    pub fn is(&self, state: RowState) -> bool {
        self.kind() == Some(state)
    }

    /// Whether it is about a file in an image, and not about a package.
    pub(crate) fn is_of_file(&self) -> bool {
        self.kind().is_some_and(RowState::is_of_file)
    }

    /// `FILE:LINE`.
    pub fn place(&self) -> String {
        self.line.map_or_else(|| self.file.clone(), |line| format!("{}:{line}", self.file))
    }

    /// The order of rows with one outcome.
    pub(crate) fn order(&self) -> impl Ord {
        (&self.state, Some(&self.package).filter(|_| !self.is(RowState::NotRead)), &self.file, self.line)
    }

    /// What must be the same in two reports. The reason has the address or host of a package whose bytes nobody compared.
    pub(crate) fn identity(&self) -> (String, String, Option<String>, Option<Caveat>, Option<Weight>) {
        let address = match self.kind() {
            Some(RowState::Git | RowState::Url | RowState::OtherHost) => Some(without_secrets(&self.reason)),
            // The reason of a changed file has its digest, and then where it runs.
            Some(RowState::Changed) => self.reason.split(';').next().map(str::to_owned),
            _ => None,
        };
        // Earlier reports have passwords, and qualifiers that only describe a package.
        let purl = self.package.parse().ok().and_then(|purl| Entry { purl: Some(purl), ..Entry::default() }.respelt().purl);
        (
            purl.map_or_else(|| without_secrets(&self.package), |purl| purl.folded().to_string()),
            self.state.clone(),
            address,
            self.details.caveat.filter(|_| !self.details.may_pass_as_unknown()),
            self.details.departure,
        )
    }

    /// Decides about the package by its age and the audit's options.
    #[must_use]
    pub fn under(self, tolerance: Tolerance<'_>, age: FileAge) -> Self {
        match self.passage(tolerance, age, None) {
            Some(passage) => self.showing(&passage),
            None => self,
        }
    }

    /// Decides about the package as [`under`](Self::under) does, with `--min-age` as the only option. `latest` is the latest time of
    /// publication that is old enough.
    #[must_use]
    pub fn by_age(self, published: Option<Timestamp>, latest: Timestamp) -> Self {
        self.under(Tolerance::of_check(&GateRules::default(), latest).with_min_age(latest), published.into())
    }

    /// Whether the package passes, waits or is blocked. `None` if the row is ignored or only a warning, so that nothing is left to decide.
    pub fn passage(&self, tolerance: Tolerance<'_>, age: FileAge, cooldown: Option<&CooldownFacts>) -> Option<Passage> {
        let disposition = match self.outcome {
            Outcome::Met => Disposition::Met,
            Outcome::NotEnoughEvidence => Disposition::NotEnoughEvidence,
            Outcome::Violated => Disposition::Violated,
            Outcome::Ignored | Outcome::Warning => return None,
        };
        let gap = self.kind().and_then(RowState::gap);
        Some(decide_passage(FileCase::new(disposition, &self.details, age).with_gap(gap).with_cooldown(cooldown), tolerance))
    }

    /// Shows an answer in the row. A package that passes as unknown still lacks evidence; only the exit code accepts it.
    #[must_use]
    pub fn showing(self, passage: &Passage) -> Self {
        let outcome = match passage.permission {
            Permission::Pass if passage.passes_as_unknown() => Outcome::NotEnoughEvidence,
            Permission::Pass if passage.clause == Clause::OldEnough => Outcome::Warning,
            _ => passage.disposition().into(),
        };
        let is_held = matches!(passage.clause, Clause::Departure | Clause::Unchecked | Clause::Fresh);
        Self { outcome, reason: passage.explain(&self.reason), is_held, ..self }
    }

    /// The same package in another state.
    #[must_use]
    pub fn restated(self, state: RowState, outcome: Outcome, reason: String) -> Self {
        Self { state: state.name().to_owned(), outcome, reason, ..self }
    }

    /// A line about the package that `entry` names in `file`.
    pub fn in_state(file: &str, entry: &Entry, state: RowState, outcome: Outcome, reason: String) -> Self {
        Self::new(file, entry, state.name(), outcome, reason)
    }

    /// As [`in_state`](Self::in_state), with the state as text.
    pub fn new(file: &str, entry: &Entry, state: &str, outcome: Outcome, reason: String) -> Self {
        let name = || entry.name.clone().or(entry.location.clone()).unwrap_or_default();
        let package = entry.purl.as_ref().map_or_else(name, Purl::to_string);
        Self {
            file: file.to_owned(),
            line: entry.line,
            package,
            state: state.to_owned(),
            outcome,
            reason,
            details: Details::default(),
            is_held: false,
            instead: None,
            other_files: Vec::new(),
            before: Vec::new(),
            look: None,
            digests: BTreeSet::new(),
            is_accepted: false,
            review: None,
        }
    }

    /// The line of a package that a list of bad releases has.
    pub fn listed(file: &str, entry: &Entry, reason: String) -> Self {
        Self::in_state(file, entry, RowState::Listed, Outcome::Violated, reason)
    }

    /// The line of a package that such a list may have.
    pub fn unclear(file: &str, entry: &Entry, reason: String) -> Self {
        Self::in_state(file, entry, RowState::Unclear, Outcome::NotEnoughEvidence, reason)
    }

    /// The line of what nobody can be asked about: it was not read, comes from no registry, or has no version. `None` for others.
    pub fn outside(file: &str, entry: &Entry) -> Option<Self> {
        if let Some(reason) = &entry.unread {
            let row = Self::in_state(file, entry, RowState::NotRead, Outcome::NotEnoughEvidence, reason.clone());
            return Some(Self { package: row.place(), ..row });
        }
        if !entry.sha256().is_empty() {
            return None;
        }
        let from = entry.location.as_deref().map_or_else(String::new, |location| format!(" {location}"));
        let (state, outcome, reason) = match entry.source {
            _ if entry.is_toolchain() => (RowState::NotInstalled, Outcome::Ignored, "is a part of Go itself".to_owned()),
            _ if entry.gomod_only => (RowState::NotInstalled, Outcome::Ignored, "Go reads only its go.mod".to_owned()),
            Some(Source::Path) => (RowState::Path, Outcome::Ignored, format!("a folder or file of this machine{from}")),
            Some(Source::Git) => (RowState::Git, Outcome::NotEnoughEvidence, format!("comes from the repository{from}")),
            Some(Source::Url) => (RowState::Url, Outcome::NotEnoughEvidence, format!("comes from the address{from}")),
            _ if entry.purl.is_none() => (RowState::Unknown, Outcome::NotEnoughEvidence, "has no package URL".to_owned()),
            _ if entry.version.is_none() => (RowState::Unpinned, Outcome::NotEnoughEvidence, "the file pins no version".to_owned()),
            _ => return None,
        };
        Some(Self::in_state(file, entry, state, outcome, reason))
    }

    /// This row, unless the row of the release that the entry's address names speaks against that release.
    #[must_use]
    pub fn or_addressed(self, addressed: Self) -> Self {
        if self.outcome == Outcome::Violated
            || addressed.outcome != Outcome::Violated
            || addressed.kind().is_some_and(RowState::is_undecided)
        {
            return self;
        }
        Self { reason: format!("{} names the file of this release; {}", self.package, addressed.reason), ..addressed }
    }

    /// Holds a package that a scan did not look up because it [may be private](Entry::may_be_private). `checked` are the digests of its
    /// files that have a result all the same, for example from a pack. Such a result counts only if the entry pins the file's SHA-256.
    #[must_use]
    pub fn or_private(self, entry: &Entry, checked: &BTreeSet<Digest>) -> Self {
        let is_settled = matches!(self.outcome, Outcome::Violated | Outcome::Ignored) || !entry.sha256().is_disjoint(checked);
        let Some(host) = entry.private_host().filter(|_| !is_settled && !self.is(RowState::OtherHost)) else { return self };
        let reason = format!("comes from {host}, which is not known as a mirror, so it may be private and was not looked up");
        self.restated(RowState::OtherHost, Outcome::NotEnoughEvidence, reason)
    }

    /// The line of a package if `published` is known to be the file of its release. `None` if that is what the entry pins, or if
    /// the release may have several files.
    pub fn other_bytes(file: &str, entry: &Entry, published: Digest) -> Option<Self> {
        let is_single = entry.purl.as_ref().is_some_and(Purl::has_one_file);
        let pinned = entry.sha256();
        if !is_single || pinned.is_empty() || pinned.contains(&published) {
            return None;
        }
        let reason = format!("not the published file: that is {published}");
        Some(Self::in_state(file, entry, RowState::OtherBytes, Outcome::Violated, reason))
    }

    /// Weighs the verdicts on a package's files. The worst one decides. Each file that the entry pins must have one, because
    /// any of them may be installed. Good verdicts on a release do not count for a file from an unusual host.
    #[expect(clippy::needless_pass_by_value, reason = "a public signature does not change")]
    pub fn judge(file: &str, entry: &Entry, verdicts: Vec<FileVerdict>) -> Self {
        Self::weigh(file, entry, &Choice::of_all(entry), &verdicts)
    }

    fn weigh(file: &str, entry: &Entry, choice: &Choice, verdicts: &[FileVerdict]) -> Self {
        let row = Self::of_release(file, entry, choice, verdicts);
        let unusual = entry.other_host().map(|host| format!("comes from {host}, unlike most packages here"));
        let origin = unusual.or_else(|| Some(format!("may come from {}, which is not known as a mirror", entry.other_index()?)));
        let Some(origin) = origin.filter(|_| row.outcome != Outcome::Violated) else { return row };
        let reason = format!("{origin}, and its bytes cannot be compared without a SHA-256");
        row.restated(RowState::OtherHost, Outcome::NotEnoughEvidence, reason)
    }

    fn of_release(file: &str, entry: &Entry, choice: &Choice, verdicts: &[FileVerdict]) -> Self {
        let judged: BTreeSet<_> = verdicts.iter().map(|verdict| verdict.digest).collect();
        let missing = choice.installed.difference(&judged).count() + choice.unhashed;
        let sources = verdicts.iter().flat_map(|verdict| &verdict.details.sources).copied().collect();
        let gravity = |verdict: &FileVerdict| {
            let is_compromised = verdict.kind() == Some(RowState::Verdict(State::Compromised));
            (verdict.outcome, is_compromised, verdict.details.caveat, verdict.details.severity, verdict.details.departure)
        };
        let Some(mut worst) = verdicts.iter().max_by_key(|verdict| gravity(verdict)).cloned() else {
            return Self::in_state(file, entry, RowState::Unknown, Outcome::NotEnoughEvidence, "nobody has rebuilt it yet".to_owned());
        };
        // A verified file can hold the package longer than the one with the worst state.
        let departing = verdicts.iter().max_by_key(|verdict| (verdict.details.departure, verdict.details.public_since));
        if let Some(other) = departing.filter(|other| worst.outcome != Outcome::Violated && worst.details.adopt_departure(&other.details)) {
            worst.reason = format!("{}; another of its files: {}", other.reason, worst.reason);
        }
        let details = Details { sources, ..worst.details };
        if missing > 0 && worst.outcome == Outcome::Met {
            let reason = format!("{missing} of its {} files are not known; {}", choice.installed.len() + choice.unhashed, worst.reason);
            return Self { details, ..Self::in_state(file, entry, RowState::Partly, Outcome::NotEnoughEvidence, reason) };
        }
        Self { details, ..Self::new(file, entry, &worst.state, worst.outcome, worst.reason) }
    }
}
