//! One package of an audit.

use std::collections::BTreeSet;

use quorate_lockfile::target::{Choice, Names};
use quorate_lockfile::{Entry, Source, Target, without_secrets};
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_tally::advisories::Advisories;
use quorate_tally::conclusion::{Caveat, Conclusion, Details};
use quorate_tally::decision::{Decision, Ground, Question, decide};
use quorate_tally::{Disposition, Policy, State};
use serde::{Deserialize, Serialize};

use crate::text::plain;

/// The state of a package from another host than most of its file, whose bytes nobody compared.
pub(crate) const OTHER_HOST: &str = "other-host";

/// The state of a package that the target leaves out.
pub(crate) const NOT_INSTALLED: &str = "not-installed";

/// The state of a line or file that was not read.
pub(crate) const NOT_READ: &str = "not-read";

/// The state of a package that a list of bad releases has.
pub(crate) const LISTED: &str = "listed";

/// The state of a package that such a list may have.
pub(crate) const UNCLEAR: &str = "unclear";

/// The states of a file in an image.
const OF_FILES: [&str; 4] = ["changed", "configured", "not-checked", "unowned"];

/// The states that speak of a lack of evidence, and not against a file.
const LACKING: [State; 4] = [State::Unbuildable, State::Unverified, State::Inconclusive, State::Pending];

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
    /// The verdict's state, or `unknown`, `partly`, `other-bytes`, `unpinned`, `other-host`, `not-installed`, `not-read`,
    /// `listed`, `unclear`, or the kind of source: `git`, `path`, `url`. In an image also `not-compared`, or that of a file.
    pub state: String,
    /// What the line means for the exit code.
    pub outcome: Outcome,
    /// Why.
    pub reason: String,
    /// The kinds of source, the severity, and what holds the package back.
    #[serde(flatten)]
    pub details: Details,
    /// The pinned files that the target does not install.
    #[serde(rename = "otherFiles", default, skip_serializing_if = "Vec::is_empty")]
    pub other_files: Vec<OtherFile>,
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
    /// Whether it speaks against the file, and not only of a lack of evidence that the policy forbids.
    fn is_bad(&self) -> bool {
        self.outcome == Outcome::Violated && LACKING.iter().all(|state| state.name() != self.state)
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

    fn verdict(self, file: &str, entry: &Entry, digest: Digest) -> Option<FileVerdict> {
        let Decision { disposition, ground, reason, details, .. } = self.decide(entry, Some(digest));
        let state = match ground {
            Ground::NoVerdict if details.caveat.is_none() => return None,
            Ground::OtherBytes(published) => Row::other_bytes(file, entry, published)?.state,
            _ => ground.state().map_or("unknown", State::name).to_owned(),
        };
        Some(FileVerdict { digest, state, outcome: disposition.into(), reason, details })
    }

    fn decide(self, entry: &Entry, digest: Option<Digest>) -> Decision {
        let question = Question { package: entry.purl.as_ref(), file: None, digest };
        decide(question, &self.advisories.against(self.policy, question), self.known)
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
        if release.ground == Ground::Advisory && outside.as_ref().is_none_or(|row| row.outcome != Outcome::Ignored) {
            return Self {
                details: release.details,
                ..Self::new(file, entry, State::Compromised.name(), Outcome::Violated, release.reason)
            };
        }
        let known = facts.known.iter().map(|known| known.artifact.digest).filter(|_| pinned.is_empty());
        let digests: BTreeSet<_> = choice.installed.iter().chain(choice.apart.keys()).copied().chain(known).collect();
        let verdicts = digests.into_iter().filter_map(|digest| facts.verdict(file, entry, digest));
        let (apart, installed): (Vec<_>, _) = verdicts.partition(|one| choice.is_left_out || choice.apart.contains_key(&one.digest));
        let other = |digest: &Digest| OtherFile {
            name: choice.apart.get(digest).cloned().flatten(),
            digest: *digest,
            state: apart.iter().find(|one| one.digest == *digest).map_or("unknown", |one| one.state.as_str()).to_owned(),
        };
        let mut row = match outside {
            _ if choice.is_left_out => Self::new(file, entry, NOT_INSTALLED, Outcome::Ignored, "is for other machines".to_owned()),
            Some(row) => return row,
            None => Self::weigh(file, entry, choice, installed).with_sums(entry).with_names(entry, facts),
        };
        if let Some(bad) = apart.iter().find(|one| one.is_bad()).filter(|_| row.outcome != Outcome::Violated) {
            let reason = format!("{} is not installed here, but blocks its release: {}", other(&bad.digest).label(), bad.reason);
            row = Self { details: bad.details.clone(), ..Self::new(file, entry, &bad.state, Outcome::Violated, reason) };
        }
        Self { other_files: choice.apart.keys().filter(|digest| pinned.contains(digest)).map(other).collect(), ..row }
    }

    /// Holds the sums of a `go.sum` against the one that operators have signed. A verdict on other contents says nothing good.
    fn with_sums(self, entry: &Entry) -> Self {
        match self.details.sum {
            Some(published) if entry.sums().any(|sum| sum != published) => {
                let reason = format!("not the published module: that is {published}");
                Self { state: "other-bytes".to_owned(), outcome: Outcome::Violated, reason, ..self }
            }
            None if entry.sums().next().is_some() && self.outcome == Outcome::Met => {
                let reason = format!("too few operators have signed its sum; {}", self.reason);
                Self { state: "partly".to_owned(), outcome: Outcome::NotEnoughEvidence, reason, ..self }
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
        let Some(published) = published.filter(|_| self.outcome != Outcome::Violated) else { return self };
        let reason = format!("not the published file: that is {published}");
        Self { state: "other-bytes".to_owned(), outcome: Outcome::Violated, reason, ..self }
    }

    /// `a.whl, b.tar.gz`: the pinned files that the target does not install.
    pub(crate) fn other_labels(&self) -> String {
        self.other_files.iter().map(|file| plain(&file.label())).collect::<Vec<_>>().join(", ")
    }

    /// Whether `--allow-unknown` accepts the line, if it lacks evidence.
    pub(crate) fn may_pass_as_unknown(&self) -> bool {
        ![OTHER_HOST, NOT_READ].contains(&&*self.state) && self.details.may_pass_as_unknown()
    }

    /// Whether it is about a file in an image, and not about a package.
    pub(crate) fn is_of_file(&self) -> bool {
        OF_FILES.contains(&&*self.state)
    }

    /// `FILE:LINE`.
    pub fn place(&self) -> String {
        self.line.map_or_else(|| self.file.clone(), |line| format!("{}:{line}", self.file))
    }

    /// The order of rows with one outcome.
    pub(crate) fn order(&self) -> impl Ord {
        (&self.state, Some(&self.package).filter(|_| self.state != NOT_READ), &self.file, self.line)
    }

    /// The state with its severity: `suspect (critical)`.
    pub(crate) fn graded_state(&self) -> String {
        self.details.severity.map_or_else(|| self.state.clone(), |severity| format!("{} ({severity})", self.state))
    }

    /// ` [source: git]`, if a source was found.
    pub(crate) fn source_suffix(&self) -> String {
        if self.details.sources.is_empty() { String::new() } else { format!(" [source: {}]", self.details.source()) }
    }

    /// What must be the same in two reports. The reason has the address or host of a package whose bytes nobody compared.
    pub(crate) fn identity(&self) -> (String, String, Option<String>, Option<Caveat>) {
        let address = ["git", "url", OTHER_HOST].contains(&&*self.state).then(|| without_secrets(&self.reason));
        // That of a changed file has its digest, and then where it runs.
        let address = address.or_else(|| (self.state == OF_FILES[0]).then(|| self.reason.split(';').next().unwrap_or_default().to_owned()));
        // Earlier reports have passwords, and qualifiers that only describe a package.
        let purl = self.package.parse().ok().and_then(|purl| Entry { purl: Some(purl), ..Entry::default() }.respelt().purl);
        (
            purl.map_or_else(|| without_secrets(&self.package), |purl| purl.folded().to_string()),
            self.state.clone(),
            address,
            self.details.caveat.filter(|_| !self.details.may_pass_as_unknown()),
        )
    }

    /// Decides by its age about a package without enough results: accepts one that was published until `latest`, and blocks a
    /// younger one. One of unknown age counts as too young. Age never accepts a package that an operator voted against.
    #[must_use]
    pub fn by_age(mut self, published: Option<Timestamp>, latest: Timestamp) -> Self {
        if self.outcome != Outcome::NotEnoughEvidence || self.state == NOT_READ {
            return self;
        }
        let day = |time: Timestamp| time.to_string().chars().take(10).collect::<String>();
        // The time is that of the release, and says nothing about the bytes of another host.
        let (outcome, age) = match published.filter(|_| self.state != OTHER_HOST) {
            Some(time) if time <= latest && !self.details.may_pass_by_age() => return self,
            Some(time) if time <= latest => (Outcome::Warning, format!("published {}", day(time))),
            Some(time) => (Outcome::Violated, format!("too young, published {}", day(time))),
            None => (Outcome::Violated, "too young, since nobody knows when it was published".to_owned()),
        };
        self.outcome = outcome;
        self.reason = format!("{}; {age}", self.reason);
        self
    }

    /// A line about the package that `entry` names in `file`.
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
            other_files: Vec::new(),
        }
    }

    /// The line of a package that a list of bad releases has.
    pub fn listed(file: &str, entry: &Entry, reason: String) -> Self {
        Self::new(file, entry, LISTED, Outcome::Violated, reason)
    }

    /// The line of a package that such a list may have.
    pub fn unclear(file: &str, entry: &Entry, reason: String) -> Self {
        Self::new(file, entry, UNCLEAR, Outcome::NotEnoughEvidence, reason)
    }

    /// The line of what nobody can be asked about: it was not read, comes from no registry, or has no version. `None` for others.
    pub fn outside(file: &str, entry: &Entry) -> Option<Self> {
        if let Some(reason) = &entry.unread {
            let row = Self::new(file, entry, NOT_READ, Outcome::NotEnoughEvidence, reason.clone());
            return Some(Self { package: row.place(), ..row });
        }
        if !entry.sha256().is_empty() {
            return None;
        }
        let from = entry.location.as_deref().map_or_else(String::new, |location| format!(" {location}"));
        let (state, outcome, reason) = match entry.source {
            _ if entry.gomod_only => (NOT_INSTALLED, Outcome::Ignored, "Go reads only its go.mod".to_owned()),
            Some(Source::Path) => ("path", Outcome::Ignored, format!("a folder or file of this machine{from}")),
            Some(Source::Git) => ("git", Outcome::NotEnoughEvidence, format!("comes from the repository{from}")),
            Some(Source::Url) => ("url", Outcome::NotEnoughEvidence, format!("comes from the address{from}")),
            _ if entry.purl.is_none() => ("unknown", Outcome::NotEnoughEvidence, "has no package URL".to_owned()),
            _ if entry.version.is_none() => ("unpinned", Outcome::NotEnoughEvidence, "the file pins no version".to_owned()),
            _ => return None,
        };
        Some(Self::new(file, entry, state, outcome, reason))
    }

    /// This row, unless the row of the release that the entry's address names speaks against that release.
    #[must_use]
    pub fn or_addressed(self, addressed: Self) -> Self {
        if self.outcome == Outcome::Violated
            || addressed.outcome != Outcome::Violated
            || LACKING.iter().any(|it| it.name() == addressed.state)
        {
            return self;
        }
        Self { reason: format!("{} names the file of this release; {}", self.package, addressed.reason), ..addressed }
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
        Some(Self::new(file, entry, "other-bytes", Outcome::Violated, reason))
    }

    /// Weighs the verdicts on a package's files. The worst one decides. Each file that the entry pins must have one, because
    /// any of them may be installed. Good verdicts on a release do not count for a file from an unusual host.
    pub fn judge(file: &str, entry: &Entry, verdicts: Vec<FileVerdict>) -> Self {
        Self::weigh(file, entry, &Choice::of_all(entry), verdicts)
    }

    fn weigh(file: &str, entry: &Entry, choice: &Choice, verdicts: Vec<FileVerdict>) -> Self {
        let row = Self::of_release(file, entry, choice, verdicts);
        let unusual = entry.other_host().map(|host| format!("comes from {host}, unlike most packages here"));
        let origin = unusual.or_else(|| Some(format!("may come from {}, which is not known as a mirror", entry.other_index()?)));
        let Some(origin) = origin.filter(|_| row.outcome != Outcome::Violated) else { return row };
        let reason = format!("{origin}, and its bytes cannot be compared without a SHA-256");
        Self { state: OTHER_HOST.to_owned(), outcome: Outcome::NotEnoughEvidence, reason, ..row }
    }

    fn of_release(file: &str, entry: &Entry, choice: &Choice, verdicts: Vec<FileVerdict>) -> Self {
        let judged: BTreeSet<_> = verdicts.iter().map(|verdict| verdict.digest).collect();
        let missing = choice.installed.difference(&judged).count() + choice.unhashed;
        let sources = verdicts.iter().flat_map(|verdict| &verdict.details.sources).copied().collect();
        let gravity = |verdict: &FileVerdict| {
            (verdict.outcome, verdict.state == State::Compromised.name(), verdict.details.caveat, verdict.details.severity)
        };
        let Some(worst) = verdicts.into_iter().max_by_key(gravity) else {
            return Self::new(file, entry, "unknown", Outcome::NotEnoughEvidence, "nobody has rebuilt it yet".to_owned());
        };
        let details = Details { sources, ..worst.details };
        if missing > 0 && worst.outcome == Outcome::Met {
            let reason = format!("{missing} of its {} files are not known; {}", choice.installed.len() + choice.unhashed, worst.reason);
            return Self { details, ..Self::new(file, entry, "partly", Outcome::NotEnoughEvidence, reason) };
        }
        Self { details, ..Self::new(file, entry, &worst.state, worst.outcome, worst.reason) }
    }
}
