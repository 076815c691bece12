//! How a release stands to its repository and its predecessor. SPEC account: The commit.

use serde::{Deserialize, Serialize};

/// How a commit is tied to a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CommitMatch {
    /// The repository gives the commit this version: by a tag, or in a manifest.
    Versioned,
    /// The commit is the nearest by content. It is the release's commit only as far as it explains the release.
    Nearest,
}

/// What the package's repository says about a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitPresence {
    /// It has a commit.
    Commit(CommitMatch),
    /// It has none.
    Absent,
    /// It is gone, or could not be searched to the end.
    Unsearched,
    /// Neither this release nor an earlier one names a repository.
    NoRepository,
}

/// The address that a release names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepositoryStatus {
    /// The established one, or none.
    Established,
    /// Another one than the predecessor's.
    Other,
    /// One that nothing establishes. It has the established one's owner, or no predecessor contradicts it.
    New,
}

/// How a release stands to its repository and its predecessor.
#[derive(Clone, Copy, Debug)]
pub struct SourceStatus {
    /// What the repository says.
    pub presence: CommitPresence,
    /// The address that the release names.
    pub address: RepositoryStatus,
    /// How the predecessor is tied to its commit, if there is a predecessor.
    pub predecessor: Option<CommitMatch>,
    /// Whether the commit's own manifest is that of this package and version.
    pub has_manifest: bool,
    /// Whether the release may come from a new commit without a version: it is a pre-release, or its predecessor did.
    pub may_be_unversioned: bool,
    /// Whether a match with the commit verifies the release. Anybody can upload an old commit under a new version.
    pub is_believable: bool,
}

impl SourceStatus {
    /// The standing of a release that is compared with no earlier one.
    pub fn alone(presence: CommitPresence) -> Self {
        Self {
            presence,
            address: RepositoryStatus::Established,
            predecessor: None,
            has_manifest: true,
            may_be_unversioned: false,
            is_believable: true,
        }
    }

    /// How the release is tied to its commit, if it has one.
    pub fn commit_match(self) -> Option<CommitMatch> {
        match self.presence {
            CommitPresence::Commit(commit_match) => Some(commit_match),
            CommitPresence::Absent | CommitPresence::Unsearched | CommitPresence::NoRepository => None,
        }
    }
}
