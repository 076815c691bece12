//! What a scan says about the reference to a GitHub Action.

use serde::{Serialize, Serializer};

use crate::assessment::Prose;

/// The `uses:` key behind a row.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ActionReport {
    /// The repository with the action's directory, or else the image or the local path.
    pub name: String,
    /// The value of the key as it is written.
    pub uses: String,
    /// The commit that the reference leads to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// The actions through which the project uses this one, starting with the one in the row's line.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub used_by: Vec<String>,
    /// The problems of the reference, or else the warnings about it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<ReferenceFinding>,
    /// Whether neither this machine nor a network knows where the repository's tags pointed earlier.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub cannot_see_moves: bool,
}

/// A problem of a reference, or a warning about it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ReferenceFinding {
    /// What was found.
    pub kind: ReferenceFindingKind,
    /// The finding in full sentences.
    #[serde(serialize_with = "as_text")]
    pub message: Prose,
    /// The `uses:` line that pins the action to its commit or, after a tag has moved, to the earlier commit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replacement: Option<String>,
}

/// The kinds of findings about a reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ReferenceFindingKind {
    /// No branch or tag of the repository reaches the pinned commit.
    ForkCommit,
    /// The tag that leads to the commit pointed to another one before.
    MovedTag,
    /// The version comment names no tag of the pinned commit.
    WrongComment,
    /// The tag in the version comment pointed to the pinned commit, and no longer does.
    TagMovedAway,
    /// The reference is a tag or a branch.
    #[serde(rename = "unpinned-action")]
    Unpinned,
}

impl ActionReport {
    pub(crate) fn warnings(&self) -> impl Iterator<Item = &ReferenceFinding> {
        self.findings.iter().filter(|finding| finding.kind.is_warning())
    }

    /// Returns the gravest finding that fails or holds the action.
    pub(crate) fn problem(&self) -> Option<ReferenceFindingKind> {
        self.findings.iter().map(|finding| finding.kind).filter(|kind| !kind.is_warning()).min()
    }
}

impl ReferenceFinding {
    /// Describes a finding that has no replacement line.
    pub const fn new(kind: ReferenceFindingKind, message: Prose) -> Self {
        Self { kind, message, replacement: None }
    }

    /// Returns the message and the replacement, for the formats that have one line for each finding.
    pub(crate) fn line(&self) -> String {
        let replacement = self.replacement.as_ref().map_or_default(|line| format!(" Pin it with: {line}"));
        self.message.for_terminal() + &replacement
    }
}

impl ReferenceFindingKind {
    /// Returns the kind's name in JSON, which is also its rule in SARIF.
    pub fn name(self) -> String {
        crate::text::word(&self)
    }

    /// Returns whether the finding leaves the decision and the exit code as they are.
    const fn is_warning(self) -> bool {
        matches!(self, Self::TagMovedAway | Self::Unpinned)
    }
}

fn as_text<S: Serializer>(message: &Prose, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&message.for_terminal())
}
