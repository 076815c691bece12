//! Describes how a release relates to its repository and its previous release. SPEC account: The commit.

use serde::{Deserialize, Serialize};

/// How a commit was matched to a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CommitMatch {
    /// The repository assigns the release's version to the commit, by a tag or in a manifest.
    Versioned,
    /// The commit is only the closest match by content. It counts as the release's commit only as far as it explains the release's files.
    Nearest,
}

/// Whether the package's repository has a commit for a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitPresence {
    /// The repository has a commit for the release.
    Commit(CommitMatch),
    /// The repository was searched and has no commit for the release.
    Absent,
    /// The repository no longer exists, or could not be searched completely.
    Unsearched,
    /// Neither this release nor an earlier one names a repository.
    NoRepository,
}

/// How the repository URL of a release relates to the repository that earlier releases have established.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepositoryStatus {
    /// The release names the established repository, or names no repository.
    Established,
    /// The release names a different repository than its previous release.
    Other,
    /// No earlier release establishes the repository. Either it has the same owner as the established repository, or no previous release
    /// contradicts it.
    New,
}

/// How a release relates to its repository and its previous release.
#[derive(Clone, Copy, Debug)]
pub struct SourceStatus {
    /// Whether the repository has a commit for the release.
    pub presence: CommitPresence,
    /// Whether the release names the established repository.
    pub address: RepositoryStatus,
    /// How the previous release was matched to its commit, or `None` if there is no previous release to compare with.
    pub predecessor: Option<CommitMatch>,
    /// Whether the commit has a manifest with this package's name and version.
    pub has_manifest: bool,
    /// Whether it is normal for this release to come from a new commit that has no version.
    ///
    /// This holds for a pre-release, and if the previous release came from a commit without a version too.
    pub may_be_unversioned: bool,
    /// Whether a match with the commit verifies the release. A match is not always enough, because an attacker can upload an old commit
    /// under a new version.
    pub is_believable: bool,
}

impl SourceStatus {
    /// Creates the status of a release that is not compared with any earlier release.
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

    /// Returns how the release was matched to its commit, or `None` if it has no commit.
    pub fn commit_match(self) -> Option<CommitMatch> {
        match self.presence {
            CommitPresence::Commit(commit_match) => Some(commit_match),
            CommitPresence::Absent | CommitPresence::Unsearched | CommitPresence::NoRepository => None,
        }
    }
}
