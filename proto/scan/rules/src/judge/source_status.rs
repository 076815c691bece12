//! Describes how a release relates to its repository and its previous release. SPEC source-comparison: The commit.

use serde::{Deserialize, Serialize};

/// How a commit was matched to a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CommitMatch {
    /// The repository assigns the release's version to the commit, by a tag or in a manifest.
    Versioned,
    /// No commit has the release's version, and this one has the most similar contents. It counts as the release's commit only as far as it
    /// explains the release's files.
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

/// How a release's repository compares with the *established* repository: the one that the package's older releases name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepositoryStatus {
    /// The release names the repository that the package's older releases name, or names no repository.
    Established,
    /// The release names a different repository than its previous release.
    Other,
    /// The release's commit is in a repository that the package's older releases do not name. Either it has the same owner as the one that
    /// they name, or no previous release contradicts it.
    New,
}

/// How a release relates to its repository and its previous release.
#[derive(Clone, Copy, Debug)]
pub struct SourceStatus {
    /// Whether the repository has a commit for the release.
    pub presence: CommitPresence,
    /// Whether the release names the same repository as the package's older releases.
    pub address: RepositoryStatus,
    /// How the previous release was matched to its commit, or `None` if there is no previous release to compare with.
    pub predecessor: Option<CommitMatch>,
    /// Whether the commit has a manifest with this package's name and version.
    pub has_manifest: bool,
    /// Whether it is normal for this release to come from a new commit to which no tag or manifest assigns the release's version.
    ///
    /// That is normal for a pre-release, and for any release whose previous release came from such a commit too.
    pub may_be_unversioned: bool,
    /// Whether the release counts as verified if it matches its commit. A match is not always enough, because an attacker can upload an old
    /// commit under a new version.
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
