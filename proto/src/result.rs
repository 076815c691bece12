//! Rebuild results, `urn:quorate:rebuild-result/v1`: the outcome of one node's attempt to rebuild one artifact.
//!
//! The subject is the *published* file. Failures are signed like successes, and a failed build is never reported as a
//! difference. Large evidence (provenance, the complete list of differences, the environment's inventory) is named by
//! digest, and readers fetch it when they need it.

mod source;
pub mod uncounted;

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::account::{Account, CHANGES_LISTED_MAX};
use crate::build_witness::BuildWitness;
use crate::comparison::{Anomaly, Difference, Level, PassUse, Risk};
use crate::order::way::ORDERED_COMMIT;
use crate::position::{FeedPosition, FeedPredicate, Signing};
use crate::reveal::Reveals;
use crate::statement::{Predicate, Statement, Subject};
use crate::{ArtifactId, ArtifactSlot, Digest, NormalDigest, OperatorId, Purl, Timestamp};
pub use source::{
    FoundBy, SOURCE_EVIDENCE_CHARS_MAX, SignatureFormat, SignatureState, SignedObject, Source, SourceKind, SourceSignature, is_commit,
};

/// Largest envelope of a feed entry, in bytes. It must fit into a log entry and a gossip frame.
pub const RESULT_ENVELOPE_BYTES_MAX: usize = 48 * 1024;

/// How many differences a result lists. The report in the evidence has all of them.
pub const DIFFERENCES_LISTED_MAX: usize = 24;

/// How many anomalies a result lists. The report in the evidence has all of them.
pub const ANOMALIES_LISTED_MAX: usize = 16;

/// The predicate of a rebuild result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RebuildResult {
    /// The release.
    #[serde(deserialize_with = "crate::purl::deserialize_canonical")]
    pub package: Purl,
    /// The operator that is responsible for the node. Without this member, another operator could certify the same node
    /// key and use the result as its own vote.
    pub operator: OperatorId,
    /// The published file, as the node saw it on the registry.
    pub registry: RegistryView,
    /// The source of the rebuild; absent if none was found.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<Source>,
    /// The outcome.
    pub outcome: Outcome,
    /// How the file stands to its repository and to earlier releases. Absent if the node made no such comparison.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<Box<Account>>,
    /// Structural faults of the files, at most [`ANOMALIES_LISTED_MAX`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub anomalies: Vec<Anomaly>,
    /// Values that the rebuild needed and that the source does not contain.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub assists: Vec<Assist>,
    /// Attempts to leave the sandbox.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub violations: Vec<String>,
    /// Build tools, sorted by name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub toolchain: Vec<Tool>,
    /// The environment of the build.
    pub environment: Environment,
    /// Proof that the node did the build. Absent if the build left no intermediate files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub build_witness: Option<BuildWitness>,
    /// The program that built and compared.
    pub builder: Builder,
    /// The start of the work.
    pub started_at: Timestamp,
    /// The time of signing. The node's certificate must be valid then.
    pub finished_at: Timestamp,
    /// SHA-256 of the provenance's envelope, if something was built.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provenance: Option<Digest>,
    /// The commitment that this result opens, if the node committed to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reveals: Option<Reveals>,
    /// The position in the node's feed.
    pub feed: FeedPosition,
}

/// A published file, as a node saw it on the registry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RegistryView {
    /// The address of the file.
    pub url: String,
    /// Its size.
    pub size_bytes: u64,
    /// The checksum in the registry's index, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub index_checksum: Option<Digest>,
    /// The time of publication, according to the registry.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub published_at: Option<Timestamp>,
    /// The time when the node asked the registry.
    pub observed_at: Timestamp,
}

/// The outcome of a rebuild.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "result", rename_all = "kebab-case", rename_all_fields = "camelCase")]
pub enum Outcome {
    /// The rebuilt file has the published bytes.
    Identical {
        /// The rebuilt file.
        rebuilt: RebuiltFile,
    },
    /// The rebuilt file has other bytes, but the same normal form.
    Equivalent {
        /// The rebuilt file.
        rebuilt: RebuiltFile,
        /// The published file's normal form. It equals the rebuilt one's.
        published_normal: NormalDigest,
        /// How close the files are. Never [`Level::Byte`] or [`Level::Different`].
        level: Level,
        /// The normalisation passes that changed something.
        passes: Vec<PassUse>,
    },
    /// The files differ.
    Different {
        /// The rebuilt file.
        rebuilt: RebuiltFile,
        /// The published file's normal form, if it has one.
        #[serde(skip_serializing_if = "Option::is_none")]
        published_normal: Option<NormalDigest>,
        /// The differences.
        differences: DifferenceList,
    },
    /// The build did not finish.
    BuildFailed {
        /// The phase that failed.
        phase: Phase,
        /// The reason, in a few lines.
        summary: String,
    },
    /// No source was found, or it could not be fetched.
    SourceUnavailable {
        /// The reason, in a few lines.
        summary: String,
    },
    /// The registry did not serve the artifact, or its bytes do not match the registry's own checksum.
    ArtifactUnavailable {
        /// The reason, in a few lines.
        summary: String,
    },
    /// The build failed after it tried to leave the sandbox.
    SandboxViolation {
        /// The phase that failed.
        phase: Phase,
        /// What the build tried to do.
        summary: String,
    },
    /// The node did not try to rebuild the artifact.
    NotAttempted {
        /// The reason.
        reason: NotAttemptedReason,
    },
}

/// A rebuilt file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RebuiltFile {
    /// SHA-256 of its bytes.
    pub digest: Digest,
    /// Its size.
    pub size_bytes: u64,
    /// The digest of its normal form, if it is an archive of a known kind.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub normal: Option<NormalDigest>,
}

/// The differences that a result lists.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DifferenceList {
    /// The number of all differences.
    pub count: u32,
    /// The first differences, code before data, at most [`DIFFERENCES_LISTED_MAX`].
    pub members: Vec<Difference>,
    /// SHA-256 of the report with all differences.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub report: Option<Digest>,
}

/// The phases of a rebuild.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// Planning from the published file and the source.
    Plan,
    /// Fetching build requirements.
    Fetch,
    /// The build itself.
    Build,
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Plan => "plan",
            Self::Fetch => "fetch",
            Self::Build => "build",
        })
    }
}

/// Reasons for not trying to rebuild an artifact.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NotAttemptedReason {
    /// A kind of file that this builder does not rebuild.
    UnsupportedKind,
    /// A file for another operating system or processor.
    ForeignPlatform,
    /// Larger than the node's limits.
    TooLarge,
}

/// A value that a rebuild needed and that the source does not contain.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Assist {
    /// The name, such as `source-date-epoch`.
    pub name: String,
    /// The value.
    pub value: String,
    /// Why the rebuild needed it.
    pub reason: String,
}

impl Assist {
    /// Whether it names something that somebody ordered.
    pub fn is_ordered(&self) -> bool {
        self.name.starts_with("ordered-")
    }

    /// How much an attacker could hide behind it. An unknown assist has the highest risk.
    pub fn risk(&self) -> Risk {
        match self.name.as_str() {
            "source-date-epoch" | "top-folder" => Risk::None,
            "python-in-name" | "compressed-streams" | "time-zone" | "umask" => Risk::Low,
            _ => Risk::Medium,
        }
    }
}

/// A tool that the build used.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Tool {
    /// Its name.
    pub name: String,
    /// Its version.
    pub version: String,
    /// SHA-256 of the file that it was installed from, if there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub digest: Option<Digest>,
}

/// The environment of a build.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Environment {
    /// The kind of environment.
    pub class: EnvironmentClass,
    /// SHA-256 of its inventory.
    pub digest: Digest,
}

/// Kinds of environment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EnvironmentClass {
    /// The machine's own tools.
    Host,
    /// A root file system made from a signed archive.
    Rootfs,
}

/// The program that built and compared.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Builder {
    /// Its name.
    pub name: String,
    /// Its version.
    pub version: String,
}

impl Outcome {
    /// The class's name, as in the JSON.
    pub fn class(&self) -> &'static str {
        match self {
            Self::Identical { .. } => "identical",
            Self::Equivalent { .. } => "equivalent",
            Self::Different { .. } => "different",
            Self::BuildFailed { .. } => "build-failed",
            Self::SourceUnavailable { .. } => "source-unavailable",
            Self::ArtifactUnavailable { .. } => "artifact-unavailable",
            Self::SandboxViolation { .. } => "sandbox-violation",
            Self::NotAttempted { .. } => "not-attempted",
        }
    }

    /// Whether the rebuild gave the published file, in the same bytes or in an equal form.
    pub fn reproduces(&self) -> bool {
        matches!(self, Self::Identical { .. } | Self::Equivalent { .. })
    }

    /// The rebuilt file, if there is one.
    pub fn rebuilt(&self) -> Option<&RebuiltFile> {
        match self {
            Self::Identical { rebuilt } | Self::Equivalent { rebuilt, .. } | Self::Different { rebuilt, .. } => Some(rebuilt),
            _ => None,
        }
    }

    /// How close the rebuilt file is to the published one, if there is one.
    pub fn level(&self) -> Option<Level> {
        match self {
            Self::Identical { .. } => Some(Level::Byte),
            Self::Equivalent { level, .. } => Some(*level),
            Self::Different { .. } => Some(Level::Different),
            _ => None,
        }
    }
}

impl RebuildResult {
    /// The sum of the published file, if it is a Go module.
    pub fn sum(&self) -> Option<crate::ModuleSum> {
        self.account.as_ref()?.sum
    }

    /// Whether somebody ordered how to build. Such a result is evidence, and no vote.
    pub fn is_ordered(&self) -> bool {
        self.assists.iter().any(Assist::is_ordered)
    }

    /// Whether somebody ordered the commit that was built. The fault that others look for may be in that source too.
    pub fn is_of_ordered_commit(&self) -> bool {
        self.assists.iter().any(|assist| assist.name == ORDERED_COMMIT)
    }
}

/// Normalises a tool's name for comparison: lower case, with runs of `-`, `_` and `.` as one `-`. PyPI compares names in
/// the same way (PEP 503). A tool of Maven is named without its group.
pub fn canonical_tool_name(name: &str) -> String {
    let is_group = |group: &str| group.split('.').nth(1).is_some_and(|part| part.starts_with(char::is_alphabetic));
    crate::purl::python_name(name.split_once(':').filter(|(group, _)| is_group(group)).map_or(name, |(_, artifact)| artifact))
}

impl RebuildResult {
    /// The digests of all evidence files that this result names.
    pub fn evidence(&self) -> Vec<Digest> {
        let report = match &self.outcome {
            Outcome::Different { differences, .. } => differences.report,
            _ => None,
        };
        let changes = self.account.as_ref().and_then(|account| account.report);
        [self.provenance, report, changes, Some(self.environment.digest)].into_iter().flatten().collect()
    }
}

impl Statement<RebuildResult> {
    /// The artifact that was rebuilt.
    pub fn artifact(&self) -> ArtifactId {
        let subject = &self.subject[0];
        let file = subject.name.parse().expect("`check` accepted the name when the statement was parsed");
        ArtifactId { slot: ArtifactSlot { package: self.predicate.package.clone(), file }, digest: subject.digest.sha256 }
    }
}

impl Predicate for RebuildResult {
    const TYPE: &'static str = "urn:quorate:rebuild-result/v1";

    fn check(&self, subject: &[Subject]) -> Result<(), String> {
        let [subject] = subject else {
            return Err(format!("a rebuild result must have one subject, not {}", subject.len()));
        };
        subject.name.parse::<crate::FileName>().map_err(|e| e.to_string())?;
        if self.package.version().is_none() {
            return Err(format!("package URL {} has no version", self.package));
        }
        if self.outcome.rebuilt().is_some() && self.source.is_none() {
            return Err("a file was rebuilt, but `source` is missing".to_owned());
        }
        if self.anomalies.len() > ANOMALIES_LISTED_MAX {
            return Err(format!("`anomalies` has {} elements, limit {ANOMALIES_LISTED_MAX}", self.anomalies.len()));
        }
        if self.finished_at < self.started_at {
            return Err("`finishedAt` is before `startedAt`".to_owned());
        }
        // Signed times have whole seconds, so that every implementation writes them in the same way.
        if !self.started_at.is_whole_seconds() || !self.finished_at.is_whole_seconds() {
            return Err("a time has a fraction of a second".to_owned());
        }
        if let Some(source) = &self.source {
            source.check()?;
        }
        if let Some(account) = &self.account {
            if account.changes.len() > CHANGES_LISTED_MAX {
                return Err(format!("`account` lists {} changes, limit {CHANGES_LISTED_MAX}", account.changes.len()));
            }
            if self.outcome.reproduces() && !account.conclusion.admits_a_match() {
                return Err(format!("the result is `{}`, but the account says `{}`", self.outcome.class(), account.conclusion.name()));
            }
        }
        if let Some(witness) = &self.build_witness {
            self.outcome.rebuilt().ok_or("`buildWitness` is present, but no file was rebuilt")?;
            witness.check()?;
        }
        if let Some(reveals) = &self.reveals {
            reveals.check(&self.feed)?;
        }
        self.outcome.check(subject.digest.sha256)
    }
}

impl FeedPredicate for RebuildResult {
    type About = ArtifactId;

    fn about(statement: &Statement<Self>) -> ArtifactId {
        statement.artifact()
    }

    fn signing(&self) -> Signing {
        Signing { operator: self.operator, position: self.feed, signed_at: self.finished_at }
    }
}

impl Outcome {
    /// Checks that the class agrees with the digests beside it. Policies count classes, so a class that contradicts its
    /// digests would be a false vote.
    fn check(&self, published: Digest) -> Result<(), String> {
        let same_bytes = self.rebuilt().is_some_and(|rebuilt| rebuilt.digest == published);
        match self {
            Self::Identical { .. } if !same_bytes => Err("the result is `identical`, but the digests differ".to_owned()),
            Self::Equivalent { .. } | Self::Different { .. } if same_bytes => {
                Err(format!("the result is `{}`, but the digests are equal", self.class()))
            }
            Self::Equivalent { rebuilt, published_normal, .. } if rebuilt.normal != Some(*published_normal) => {
                Err("the result is `equivalent`, but the normal forms differ".to_owned())
            }
            Self::Equivalent { level: Level::Byte | Level::Different, .. } => {
                Err("the result is `equivalent`, but `level` is `byte` or `different`".to_owned())
            }
            Self::Different { differences, .. } if (differences.count as usize) < differences.members.len() => {
                Err("`differences` lists more members than its `count`".to_owned())
            }
            Self::Different { differences, .. } if differences.members.len() > DIFFERENCES_LISTED_MAX => {
                Err(format!("`differences` lists {} members, limit {DIFFERENCES_LISTED_MAX}", differences.members.len()))
            }
            _ => Ok(()),
        }
    }
}
