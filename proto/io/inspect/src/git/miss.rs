//! Named reasons why a repository gives no source.

use quorate_proto::Timestamp;

use crate::git::repository::GitError;
use crate::git::repository::answer::Answer;
use crate::source::ResolveError;

/// The settings that switch cloning off.
const SWITCHES: &str = "see `source.git_direct`, `--no-git-direct` and QUORATE_GIT_DIRECT";

/// Why a repository gives no source.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Miss {
    /// Neither the published file nor the registry names a repository.
    #[error("no-address: the published file names no repository")]
    NoAddress,
    /// The address has no mirror, and the configuration forbids cloning from the forge.
    #[error("no-mirror: no mirror for {0}, and cloning is off: add a mirror rule, or switch cloning on ({SWITCHES})")]
    NoMirror(String),
    /// A mirror rule leads to a folder that has no repository. That says nothing about the forge.
    #[error("no-mirror: the mirror folder for {0} has no repository: clone it there, or change the mirror rule")]
    NoMirrorFolder(String),
    /// No commit was found, and the mirror ends before the release.
    #[error("mirror-ends: the mirror of {address} ends at {at}, before the release: update the mirror and its end date")]
    MirrorEnds {
        /// The repository.
        address: String,
        /// The end that the mirror's owner gave.
        at: Timestamp,
    },
    /// The publisher's commit is not the project's: forges also serve the commits of forks and pull requests.
    #[error("foreign-commit: no branch or tag of {address} contains commit {commit}, which the publisher names")]
    ForeignCommit {
        /// The repository.
        address: String,
        /// The commit.
        commit: String,
    },
    /// There is no repository at this address.
    #[error("no-repository: there is none at {0}")]
    NoRepository(String),
    /// The repository is private or does not exist. Forges do not say which.
    #[error("needs-password: {0} asks for a password")]
    NeedsPassword(String),
    /// The repository has no commits.
    #[error("empty-repository: {0} has no commits")]
    Empty(String),
    /// The forge redirects to another host, which is not followed.
    #[error("moved-repository: {address} sends to {to}, which is not followed")]
    Moved {
        /// The address that was asked.
        address: String,
        /// The address in the redirect.
        to: String,
    },
    /// The repository lacks the publisher's commit.
    #[error("missing-commit: {address} has no commit {commit}, which the publisher names")]
    MissingCommit {
        /// The repository.
        address: String,
        /// The commit.
        commit: String,
    },
    /// The publisher's commit belongs to another package or version.
    #[error("wrong-commit: commit {commit}, which the publisher names, {why}")]
    WrongCommit {
        /// The commit.
        commit: String,
        /// Why it cannot be the source.
        why: String,
    },
    /// A tag of this version leads to another version.
    #[error("moved-tag: tag {tag} {why}: it was moved, or set wrongly")]
    MovedTag {
        /// The tag.
        tag: String,
        /// Why it cannot be the source.
        why: String,
    },
    /// A tag of this version has only other packages, as where release tools write the manifest.
    #[error("no-manifest: tag {tag} {why}")]
    NoManifest {
        /// The tag.
        tag: String,
        /// The packages that it has.
        why: String,
    },
    /// No search found a commit of this version.
    #[error("no-commit: {address} has no commit of version {version} that could be found")]
    NoCommit {
        /// The repository.
        address: String,
        /// The version.
        version: String,
    },
    /// A commit of this version was left out, because it is younger than the release.
    #[error("late-commit: commit {commit} is of version {version}, but was committed at {at}, after the release{fit}")]
    LateCommit {
        /// The commit.
        commit: String,
        /// Its version.
        version: String,
        /// When it was committed.
        at: Timestamp,
        /// How many published files it has, after a comma. Empty if none were compared.
        fit: String,
    },
    /// A search exceeded its limit, or could not read a part of the history.
    #[error("search-too-long: {address} could not be searched completely: {why}")]
    TooLong {
        /// The repository.
        address: String,
        /// The search that was stopped.
        why: String,
    },
    /// Git could not read it.
    #[error("unreadable-repository: {address}: {why}")]
    Unreadable {
        /// The repository.
        address: String,
        /// Git's error message.
        why: String,
    },
}

impl Miss {
    /// Whether a setting of this node kept it from opening the repository.
    pub fn lacks_mirror(&self) -> bool {
        matches!(self, Self::NoMirror(_) | Self::NoMirrorFolder(_))
    }
}

/// All reasons in one line.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
pub struct Misses(pub Vec<Miss>);

/// Turns an error of git into a named reason. A temporary error stays an error, because it tells nothing about the
/// repository.
pub(super) fn of(address: &str, error: GitError) -> ResolveError {
    if error.is_temporary() {
        return error.into();
    }
    let address = address.to_owned();
    let answer = match &error {
        GitError::Forge { message, .. } => Answer::in_message(message),
        _ => None,
    };
    let miss = match answer {
        Some(Answer::Locked) => Miss::NeedsPassword(address),
        Some(Answer::Absent) => Miss::NoRepository(address),
        Some(Answer::Lacking | Answer::Moved) | None => Miss::Unreadable { address, why: error.to_string() },
    };
    miss.into()
}

/// Turns an error during a search into a reason. The repository exists, so the error never says that it lacks the release.
pub fn of_search(address: &str, error: GitError) -> ResolveError {
    if error.is_temporary() && !matches!(error, GitError::TooLong { .. }) {
        return error.into();
    }
    // A forge's message may name a private mirror, and reasons are published.
    let why = if matches!(error, GitError::Forge { .. }) { "the forge refused a request".to_owned() } else { error.to_string() };
    Miss::TooLong { address: address.to_owned(), why }.into()
}

impl From<Miss> for ResolveError {
    fn from(miss: Miss) -> Self {
        Self::Missing(Misses(vec![miss]))
    }
}
