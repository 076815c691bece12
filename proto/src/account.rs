//! The account of a release: where the members of a published file come from, and how it stands to earlier releases.
//!
//! It is part of a [result](crate::result::RebuildResult), and needs no build. Implements `docs/spec/source-comparison.md`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::attested::Attested;
use crate::module_sum::SumEntry;
use crate::result::{Assist, Outcome, Source, SourceKind, uncounted};
use crate::track_record::{TrackRecord, Weight};
use crate::{Digest, ModuleSum, Purl};

/// How many changes an account lists. The [`Report`] in the evidence has more.
pub const CHANGES_LISTED_MAX: usize = 24;

/// How many changes a headline names.
const CHANGES_NAMED_MAX: usize = 4;

/// What a node found when it held a file against the package's repository and earlier releases.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Account {
    /// The node's answer. Votes are counted by it; the other members are evidence, and nodes need not agree on them.
    pub conclusion: Conclusion,
    /// The package's established repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<String>,
    /// The repository that the release names, if it is not the established one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub named_repository: Option<String>,
    /// The release's commit in the repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// Whether the commit is on no default or release branch, although the predecessor's is.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub off_branch: bool,
    /// The earlier release that the file was held against.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub predecessor: Option<Predecessor>,
    /// The number of members of each origin.
    pub members: Origins,
    /// The number of members that are machine code, and that neither the repository nor a rebuild has.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub compiled: u32,
    /// The unexplained members and manifest fields, the gravest first, at most [`CHANGES_LISTED_MAX`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Change>,
    /// For the published contents of listed changes and differences: a digest that is the same in a release that differs only in its
    /// version. Package vouches compare it. A content without an entry does not depend on the version.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unstamped: BTreeMap<Digest, Digest>,
    /// SHA-256 of the [`Report`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<Digest>,
    /// The sum of the published file, if it is a Go module.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sum: Option<ModuleSum>,
    /// The entry of the checksum database that has this sum. Absent if the node has verified none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sum_entry: Option<SumEntry>,
    /// The publisher's provenance. Absent if neither the file nor its predecessor has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attested: Option<Attested>,
    /// How the release departs from earlier ones. Absent if the node has not compared their habits, as no earlier node did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub track_record: Option<TrackRecord>,
}

/// The answer of an account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Conclusion {
    /// The release names another repository, and the established one lacks it.
    OtherRepository,
    /// The predecessor has a commit. This release has none, and has code that neither the predecessor nor any commit has.
    NoCommit,
    /// The release has a commit, and new code that neither the commit nor a rebuild explains.
    UnexplainedCode,
    /// The account has no objection, and the outcome of the build decides.
    #[default]
    NoObjection,
    /// The repository lacks the release, or is gone. No code is known to be new.
    NotInRepository,
    /// The release names a repository that no earlier release establishes.
    NewRepository,
    /// The package never had a repository.
    NoRepository,
    /// The file is of a kind that is not rebuilt, such as a compiled wheel.
    NotRebuilt,
    /// The rebuild differs in inert data only.
    InertData,
    /// The rebuild differs, and that of the predecessor differs in the same way.
    LikePredecessor,
    /// Rebuilt code differs too widely to tell what is new. Such a file passes no gate by its age.
    TooDifferent,
    /// The node knows that it built from a wrong or incomplete source.
    IncompleteSource,
    /// The rebuild differs in modes, metadata or members that the published file lacks. The published file has no code of its own.
    OtherPacking,
}

/// An earlier release of the package with a commit in the established repository.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Predecessor {
    /// Its version.
    pub version: String,
    /// SHA-256 of its published file.
    pub digest: Digest,
    /// Its commit.
    pub commit: String,
    /// How many earlier releases the node found a commit for, this one included. The search is bounded.
    pub releases_with_commit: u32,
    /// The control: SHA-256 of the file that a rebuild of the predecessor gave, if the node made one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub control: Option<Digest>,
}

/// The number of members of each origin.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Origins {
    /// Files of the repository.
    pub source: u32,
    /// Made by the rebuild.
    pub rebuilt: u32,
    /// Metadata of the packer.
    pub packer: u32,
    /// In no source, and unchanged since the predecessors.
    pub unchanged: u32,
    /// All others.
    pub unexplained: u32,
}

/// A member, or a field of a manifest, that nothing explains.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Change {
    /// What it does.
    pub effect: Effect,
    /// The member's full name in the archive, as in a [difference](crate::comparison::Difference).
    pub member: String,
    /// The name of the script, dependency or entry point, if the member is a manifest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// SHA-256 of the member's published content.
    pub published: Digest,
}

/// What a change does, the gravest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Effect {
    /// Runs when the package is installed or built.
    InstallScript,
    /// A `.pth` file, which runs whenever Python starts.
    StartupFile,
    /// Installs another package.
    Dependency,
    /// Adds a command or a plug-in, or changes the file that an import loads.
    EntryPoint,
    /// Code in a new member.
    AddedCode,
    /// Other code in a known member.
    ChangedCode,
    /// Code of a kind that the package has always generated. Only a rebuild can judge it.
    Generated,
    /// Inert data.
    Data,
}

/// The evidence file of an account.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// The changes, the gravest first.
    pub changes: Vec<Change>,
    /// The changed lines of the first members that are text.
    pub diffs: Vec<MemberDiff>,
}

/// The changed lines of one member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MemberDiff {
    /// The member's full name in the archive.
    pub member: String,
    /// A unified diff from the source or the predecessor to the published member: injected lines begin with `+`.
    pub diff: String,
}

impl Conclusion {
    /// The name, as in the JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::OtherRepository => "other-repository",
            Self::NoCommit => "no-commit",
            Self::UnexplainedCode => "unexplained-code",
            Self::NoObjection => "no-objection",
            Self::NotInRepository => "not-in-repository",
            Self::NewRepository => "new-repository",
            Self::NoRepository => "no-repository",
            Self::NotRebuilt => "not-rebuilt",
            Self::InertData => "inert-data",
            Self::LikePredecessor => "like-predecessor",
            Self::TooDifferent => "too-different",
            Self::IncompleteSource => "incomplete-source",
            Self::OtherPacking => "other-packing",
        }
    }

    /// What it says about a release, for people. The release is the subject: "1.2.1 has no commit".
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::OtherRepository => "names another repository, and the established one lacks it",
            Self::NoCommit => "has no commit",
            Self::UnexplainedCode => "has code that its commit lacks",
            Self::NoObjection => "has no code that is known to be new and unexplained",
            Self::NotInRepository => "was not found in its repository",
            Self::NewRepository => "names a repository that no earlier release establishes",
            Self::NoRepository => "names no repository",
            Self::NotRebuilt => "is of a kind that is not rebuilt",
            Self::InertData => "differs from its rebuild in inert data only",
            Self::LikePredecessor => "differs from its rebuild as its predecessor does",
            Self::TooDifferent => "differs from its rebuild too widely to tell what is new",
            Self::IncompleteSource => "could not be built from a complete source",
            Self::OtherPacking => "has no new code, but was packed in another way than its rebuild",
        }
    }

    /// Returns [`Self::meaning`] as people should read it. Signed headlines have frozen that text, although it says "inert data" of code
    /// that nothing in the package refers to, and knows no rebuild that does not count.
    pub const fn shown_meaning(self) -> &'static str {
        match self {
            Self::InertData => "differs from its rebuild only in data or in files that the package does not refer to",
            Self::NotRebuilt => "has no rebuild that verifies it",
            Self::TooDifferent => "has changes that no rebuild explains",
            _ => self.meaning(),
        }
    }

    /// Whether it is a vote against the file.
    pub const fn accuses(self) -> bool {
        matches!(self, Self::OtherRepository | Self::NoCommit | Self::UnexplainedCode)
    }

    /// Whether a commit that is pushed later can change it.
    pub const fn awaits_commit(self) -> bool {
        matches!(self, Self::OtherRepository | Self::NoCommit | Self::NotInRepository)
    }

    /// Whether it may stand beside an outcome that reproduces the file. Programs that know no accounts read that as a pass.
    pub const fn admits_a_match(self) -> bool {
        matches!(self, Self::NoObjection | Self::NoRepository)
    }
}

impl Effect {
    /// A short name for people.
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::InstallScript => "install script",
            Self::StartupFile => "start-up file",
            Self::Dependency => "dependency",
            Self::EntryPoint => "entry point",
            Self::AddedCode => "added code",
            Self::ChangedCode => "changed code",
            Self::Generated => "generated code",
            Self::Data => "data",
        }
    }

    /// Whether it runs without anybody importing the package. Such a change gets no grace time.
    pub const fn runs_unasked(self) -> bool {
        matches!(self, Self::InstallScript | Self::StartupFile)
    }

    /// Whether it counts against a release without a rebuild.
    pub const fn accuses(self) -> bool {
        !matches!(self, Self::Generated | Self::Data)
    }
}

impl Change {
    /// A short name for people: that of the field, or else the file's name without its folders.
    pub fn label(&self) -> &str {
        self.field.as_deref().unwrap_or_else(|| self.member.rsplit('/').next().unwrap_or_default())
    }

    /// The name of the field, or else the member's full name.
    pub fn label_with_folders(&self) -> &str {
        self.field.as_deref().unwrap_or(&self.member)
    }
}

impl Account {
    /// The weight of the heaviest departure. `None` if the release is as usual, or has no track record.
    pub fn departure(&self) -> Option<Weight> {
        self.track_record.as_ref()?.weight()
    }

    /// Whether a commit or tag that is pushed later can change the conclusion or the departures.
    pub fn awaits_commit(&self) -> bool {
        self.conclusion.awaits_commit() || self.track_record.as_ref().is_some_and(TrackRecord::awaits_commit)
    }

    /// Whether a rebuild has verified the release, and a tag that is pushed later would end its risk signal.
    pub fn awaits_tag(&self) -> bool {
        self.track_record.as_ref().is_some_and(TrackRecord::awaits_tag)
    }

    /// The conclusion without the departures. A downgraded release is signed as `too-different` only for the sake of earlier programs.
    pub fn plain_conclusion(&self) -> Conclusion {
        let is_stand_in = self.conclusion == Conclusion::TooDifferent && self.departure() == Some(Weight::Downgraded);
        let otherwise = self.track_record.as_ref().and_then(|record| record.otherwise);
        otherwise.filter(|otherwise| is_stand_in && !otherwise.accuses()).unwrap_or(self.conclusion)
    }

    /// Says what is new about the release `version`, with its departures and the folders of its members. `outcome` and `source` are those
    /// of the account's result. Without a track record this is the [headline](Self::headline). Publishers wrote parts of the text.
    ///
    /// Verdicts have this text, so another wording needs new rules of the tally.
    pub fn headline_with(&self, version: &str, outcome: &Outcome, source: Option<&Source>) -> String {
        let Some(record) = &self.track_record else { return self.headline(version) };
        self.headline_of(version, outcome, source, &record.clauses())
    }

    /// Returns the [headline](Self::headline_with) for people who read about `package`. Unlike signed text, its words may change.
    pub fn headline_about(&self, package: &Purl, outcome: &Outcome, source: Option<&Source>) -> String {
        let version = package.version().unwrap_or_default();
        let clauses = self.track_record.as_ref().map(|record| record.clauses_about(package));
        let was_built = matches!(outcome, Outcome::Different { .. } | Outcome::BuildFailed { .. } | Outcome::SandboxViolation { .. });
        // The signed conclusion `not-rebuilt` also stands for a build that has not verified the file.
        let is_unverified_build = was_built && self.plain_conclusion() == Conclusion::NotRebuilt && self.compiled == 0;
        let unverified = || format!("{version} is not verified");
        match clauses {
            None if is_unverified_build => self.with_changes(unverified(), Change::label),
            None => self.headline(version),
            Some(clauses) if is_unverified_build => self.with_clauses(unverified(), "and", &clauses),
            Some(clauses) => self.headline_of(version, outcome, source, &clauses),
        }
    }

    /// Returns the headline of a result whose build [does not count](crate::result::uncounted), where the words of its conclusion would
    /// be wrong. `None` for any other result. This text is not signed.
    pub fn headline_if_uncounted(&self, version: &str, assists: &[Assist]) -> Option<String> {
        let is_stand_in = matches!(self.plain_conclusion(), Conclusion::NotRebuilt | Conclusion::TooDifferent);
        let reason = uncounted::because(assists).filter(|_| is_stand_in)?;
        let clauses = self.track_record.as_ref().map_or_default(TrackRecord::clauses);
        let standing = self.with_clauses(format!("{version} is not verified"), "and", &clauses);
        Some(format!("{standing}. Its rebuild does not count, because {reason}"))
    }

    fn headline_of(&self, version: &str, outcome: &Outcome, source: Option<&Source>, clauses: &[String]) -> String {
        let conclusion = self.plain_conclusion();
        let is_rebuilt = outcome.reproduces() && conclusion.admits_a_match();
        let standing = match (conclusion, outcome) {
            _ if is_rebuilt => format!("{version} is rebuilt from its {}", source_noun(source)),
            (Conclusion::NoObjection, Outcome::Different { .. }) => format!("{version} differs from its rebuild"),
            (Conclusion::NoObjection, Outcome::BuildFailed { .. }) => format!("{version} could not be built"),
            (Conclusion::NoObjection, _) => format!("{version} is not verified"),
            (Conclusion::TooDifferent, _) if self.departure() == Some(Weight::Downgraded) => format!("{version} is not verified"),
            _ => self.standing(version, conclusion),
        };
        self.with_clauses(standing, if is_rebuilt { "but" } else { "and" }, clauses)
    }

    fn with_clauses(&self, standing: String, conjunction: &str, clauses: &[String]) -> String {
        if clauses.is_empty() {
            return self.with_changes(standing, Change::label_with_folders);
        }
        let first = format!("{standing}, {conjunction} {}", clauses.join("; "));
        if self.plain_conclusion().accuses() { self.with_changes(first, Change::label_with_folders) } else { first }
    }

    /// Says in one or two sentences what is new about the release `version`, as `quorate-tally/12` does: without the track record.
    /// Publishers wrote parts of the text.
    pub fn headline(&self, version: &str) -> String {
        self.with_changes(self.standing(version, self.conclusion), Change::label)
    }

    /// The first sentence of a headline.
    fn standing(&self, version: &str, conclusion: Conclusion) -> String {
        let earlier = self.predecessor.as_ref().map_or(0, |predecessor| predecessor.releases_with_commit);
        match (conclusion, &self.named_repository, &self.repository) {
            (Conclusion::NoCommit, ..) if earlier == 1 => format!("{version} has no commit; the release before it had one"),
            (Conclusion::NoCommit, ..) if earlier > 1 => format!("{version} has no commit; the {earlier} releases before it had one"),
            (Conclusion::OtherRepository, Some(named), Some(established)) => {
                format!("{version} names {named}; earlier releases came from {established}, which lacks it")
            }
            (Conclusion::NotRebuilt, ..) if self.compiled == 1 => format!("{version} is not verified: 1 compiled member"),
            (Conclusion::NotRebuilt, ..) if self.compiled > 1 => format!("{version} is not verified: {} compiled members", self.compiled),
            (conclusion, ..) => format!("{version} {}", conclusion.meaning()),
        }
    }

    /// Adds a sentence that names the first changes.
    fn with_changes(&self, first: String, label: fn(&Change) -> &str) -> String {
        let telling: Vec<_> = self.changes.iter().filter(|change| change.effect.accuses() || !self.conclusion.accuses()).collect();
        let mut labels: Vec<_> = telling.iter().take(CHANGES_NAMED_MAX).map(|change| label(change)).collect();
        labels.sort_unstable();
        labels.dedup();
        let (labels, more) = (labels.join(", "), if telling.len() > CHANGES_NAMED_MAX { " and more" } else { "" });
        match &self.predecessor {
            _ if telling.is_empty() => first,
            Some(predecessor) if self.conclusion.accuses() => format!("{first}. New since {}: {labels}{more}", predecessor.version),
            _ => format!("{first}. Unexplained: {labels}{more}"),
        }
    }
}

/// What a file was rebuilt from, for people.
fn source_noun(source: Option<&Source>) -> &'static str {
    match source.map(|source| (source.kind, &source.reference)) {
        Some((SourceKind::Git, Some(_))) => "tag",
        Some((SourceKind::Git, None)) => "commit",
        Some((SourceKind::SourceArchive, _)) => "source archive",
        Some((SourceKind::SourceDistribution, _)) => "source distribution",
        None => "source",
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(count: &u32) -> bool {
    *count == 0
}
