//! What a scan says about one package, in addition to its [`Row`](crate::Row): the evidence, the explanation and the code to review.

use quorate_proto::track_record::DepartureKind;
use quorate_proto::{Purl, Timestamp};
use serde::Serialize;

use crate::advice::Decision;
use crate::text::{code_span, sentence};

/// A scan's assessment of one package.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Assessment {
    /// The decision. It agrees with the exit code.
    pub status: Decision,
    /// The release, if the dependency file names one.
    #[serde(skip)]
    pub package: Option<Purl>,
    /// How far the package's code has been checked. `None` if the package was not inspected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub evidence: Option<CodeEvidence>,
    /// The first proof that the package lacks. `None` if it is checked, rebuilt or skipped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing_proof: Option<MissingProof>,
    /// Whether false uploads could have chosen the repository that it was compared with, because its registry states no upload times.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unconfirmed_repository: bool,
    /// The reference, if the package is a GitHub Action.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub action: Option<crate::ActionReport>,
    /// A few words on why the code is unchecked, such as `compiled`.
    #[serde(skip)]
    pub unchecked_kind: Option<&'static str>,
    /// Why this machine's rebuild of the package does not count, as a clause that can follow "because".
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uncounted_rebuild: Option<String>,
    /// The network or pack whose attestations have replaced a check on this machine.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub answered_by: Option<crate::AnsweredBy>,
    /// The operators whose source comparisons hold the package, although this machine has not found what they have.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub flagged_by: Vec<String>,
    /// The trusted publishers whose rebuilds verify the package. Empty if this machine has rebuilt it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rebuilt_by: Vec<String>,
    /// What each trusted publisher attests about the package.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub publishers: Vec<crate::PublisherVote>,
    /// The risk signals, including those whose cooldown has ended.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub signals: Vec<Signal>,
    /// The IDs of OSV's malware records about the release.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub malware: Vec<String>,
    /// When the package's hold ends. `None` if it is not on hold, or if time alone does not end the hold.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold_ends: Option<Timestamp>,
    /// Whether the project already uses the release, and its finding is so old that a packaging mistake is the likely cause.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub old_finding: bool,
    /// Whether the finding may be a fresh hijack, so that no command accepts it together with others.
    #[serde(skip)]
    pub is_young_finding: bool,
    /// The version that `files` are compared with: the one that the project had pinned, or else the previous release.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base: Option<String>,
    /// The files that need a review, the most urgent first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<FileReview>,
    /// The number of changed files that `files` does not list.
    #[serde(skip_serializing_if = "is_zero")]
    pub files_left_out: usize,
    /// The command that shows all changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub diff_command: Option<String>,
    /// The file through which the scanned change itself accepts the finding.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub newly_accepted_in: Option<String>,
    /// The registry or git host whose failure has left the package unchecked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_host: Option<FailedHost>,
    /// The value for `--accept` of a failure or a flagged release. That may be a hijack, so its entry offers no ready command that accepts it.
    #[serde(skip)]
    pub finding_id: Option<String>,
    /// Why the package does not pass, one paragraph for each reason.
    #[serde(skip)]
    pub explanation: Vec<Prose>,
    /// What to do about it, and when the hold ends.
    #[serde(skip)]
    pub advice: Vec<Prose>,
}

/// Whether a scan has checked its public packages against OSV's malware records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "status", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum OsvCheck {
    /// OSV has answered every query.
    Checked {
        /// The number of releases that OSV was asked about.
        packages: usize,
    },
    /// OSV gave no usable answer for some or all packages.
    NotChecked {
        /// What went wrong.
        reason: String,
    },
    /// The user's settings have turned the check off.
    Off,
}

/// How far a package's code has been checked, ordered from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum CodeEvidence {
    /// A rebuild from the source matches the package.
    Rebuilt,
    /// The release's commit or a rebuild contains all code files.
    Checked,
    /// A trusted signer has approved the code that differs from the source.
    Approved,
    /// Some code has been neither found in the commit nor rebuilt.
    Unchecked,
    /// Some code should be in the commit or the rebuild, and is not.
    Unexplained,
}

/// One of the four proofs that a checked package needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum MissingProof {
    /// The installer uses the bytes that the scan has read.
    InstalledBytes,
    /// Every file of the release that counts has a result.
    EveryFile,
    /// All installers unpack the same files from the archive.
    OneReading,
    /// The commit or a rebuild contains all of the package's code.
    MemberOrigins,
}

/// A risk signal, with its effect under the user's settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Signal {
    /// The name under which `quorate.toml` changes the signal's cooldown.
    pub kind: DepartureKind,
    /// How the signal holds the package.
    pub strength: SignalStrength,
    /// The file, dependency, branch or person that the signal is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
}

/// How a risk signal holds a package.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum SignalStrength {
    /// The settings have turned the signal into a warning, so it holds nothing.
    Warning,
    /// The signal has the short cooldown by default.
    Weak,
    /// The signal has the long cooldown by default.
    Strong,
    /// The signal is a trust downgrade, which time does not end.
    Downgrade,
}

/// A registry or git host that did not serve a scan's requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct FailedHost {
    /// The host's name, with its port if that is not the default.
    pub host: String,
    /// What the host does, such as `limits requests (HTTP 429)`. It may quote the host.
    pub problem: String,
    /// What the user can do about it, as a sentence.
    pub remedy: String,
}

impl FailedHost {
    /// Describes a failing host.
    pub const fn new(host: String, problem: String, remedy: String) -> Self {
        Self { host, problem, remedy }
    }
}

/// A file that needs a review.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct FileReview {
    /// The file's path in the package.
    pub path: String,
    /// `unexplained`, `unchecked`, `checked`, `not-code` or `removed`.
    pub status: &'static str,
    /// What the lines are compared with, or why there are none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub note: String,
    /// The first changed lines, each beginning with `+` or `-`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub lines: Vec<String>,
    /// The number of changed lines that `lines` does not have.
    #[serde(skip_serializing_if = "is_zero")]
    pub lines_left_out: usize,
}

/// Sentences that mix our own words with text from packages. Each format protects the reader from the latter in its own way.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Prose(Vec<Part>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    Own(String),
    Quoted(String),
}

impl Signal {
    /// Describes a risk signal.
    pub const fn new(kind: DepartureKind, strength: SignalStrength, subject: Option<String>) -> Self {
        Self { kind, strength, subject }
    }
}

impl Prose {
    /// Begins with our own words.
    pub fn new(words: impl Into<String>) -> Self {
        Self::default().then(words)
    }

    /// Appends our own words.
    #[must_use]
    pub fn then(mut self, words: impl Into<String>) -> Self {
        self.0.push(Part::Own(words.into()));
        self
    }

    /// Appends a command, or text that a publisher may have chosen.
    #[must_use]
    pub fn quoting(mut self, text: impl Into<String>) -> Self {
        self.0.push(Part::Quoted(text.into()));
        self
    }

    /// Appends other sentences.
    #[must_use]
    pub(crate) fn followed_by(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        self
    }

    /// Returns the text on one line, with hidden characters escaped.
    pub fn for_terminal(&self) -> String {
        self.render(sentence)
    }

    pub(crate) fn for_markdown(&self) -> String {
        self.render(|text| code_span(&sentence(text)))
    }

    fn render(&self, quote: impl Fn(&str) -> String) -> String {
        let part = |part: &Part| match part {
            Part::Own(words) => words.clone(),
            Part::Quoted(text) => quote(text),
        };
        self.0.iter().map(part).collect()
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
pub(crate) const fn is_zero(count: &usize) -> bool {
    *count == 0
}
