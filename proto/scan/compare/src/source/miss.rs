//! The reasons why no source commit was found in a repository.

use quorate_proto::Timestamp;

use super::ResolveError;
use crate::repository::GitError;
use crate::repository::answer::Answer;

/// The part of an error message that names the settings which disable cloning.
const SWITCHES: &str = "see QUORATE_GIT_DIRECT, `--no-git-direct` or a node's settings";

/// A reason why no source commit was found in a repository.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Miss {
    /// Neither the published file nor the registry names a repository.
    #[error("no-address: the published file names no repository")]
    NoAddress,
    /// No mirror rule matches the URL, and the configuration forbids cloning from the git host.
    #[error("no-mirror: no mirror for {0}, and cloning is off: add a mirror rule, or switch cloning on ({SWITCHES})")]
    NoMirror(String),
    /// A mirror rule points to a directory that contains no repository. The repository may still exist on its git host.
    #[error("no-mirror: the mirror folder for {0} has no repository: clone it there, or change the mirror rule")]
    NoMirrorFolder(String),
    /// No commit was found, but the mirror was last updated before the release, so it may just be out of date.
    #[error("mirror-ends: the mirror of {address} ends at {}, before the release: update the mirror and its end date", at.to_minute())]
    MirrorEnds {
        /// The repository URL.
        address: String,
        /// When the mirror was last updated, as stated by its operator.
        at: Timestamp,
    },
    /// The commit that the publisher names is not on any branch or tag of the project.
    ///
    /// Git hosts also serve the commits of forks and pull requests, so being able to fetch a commit does not make it the project's.
    #[error("foreign-commit: no branch or tag of {address} contains commit {commit}, which the publisher names")]
    ForeignCommit {
        /// The repository URL.
        address: String,
        /// The commit that the publisher names.
        commit: String,
    },
    /// There is no repository at this URL.
    #[error("no-repository: there is none at {0}")]
    NoRepository(String),
    /// The git host asks for credentials. The repository is either private or does not exist, and git hosts do not reveal which.
    #[error("needs-password: {0} asks for a password")]
    NeedsPassword(String),
    /// The repository has no commits.
    #[error("empty-repository: {0} has no commits")]
    Empty(String),
    /// The git host redirects to another host, and the redirect was not followed.
    #[error("moved-repository: {address} sends to {to}, which is not followed")]
    Moved {
        /// The requested URL.
        address: String,
        /// The redirect target.
        to: String,
    },
    /// The repository does not contain the commit that the publisher names.
    #[error("missing-commit: {address} has no commit {commit}, which the publisher names")]
    MissingCommit {
        /// The repository URL.
        address: String,
        /// The commit that the publisher names.
        commit: String,
    },
    /// The commit that the publisher names contains a different package or version.
    #[error("wrong-commit: commit {commit}, which the publisher names, {why}")]
    WrongCommit {
        /// The commit that the publisher names.
        commit: String,
        /// Why the commit cannot be the source.
        why: String,
    },
    /// A tag named after this version points to a commit with a different version, or to no commit.
    #[error("moved-tag: tag {tag} {why}: it was moved, or set wrongly")]
    MovedTag {
        /// The tag name.
        tag: String,
        /// Why the tag's target cannot be the source.
        why: String,
    },
    /// The tag for this version has no manifest for this package, as when a release tool generates it, or belongs to another package.
    #[error("no-manifest: tag {tag} {why}")]
    NoManifest {
        /// The tag name.
        tag: String,
        /// A description of the packages that the tag is for instead.
        why: String,
    },
    /// No search found a commit of this version.
    #[error("no-commit: {address} has no commit of version {version} that could be found")]
    NoCommit {
        /// The repository URL.
        address: String,
        /// The version that was searched for.
        version: String,
    },
    /// A commit with this version exists, but was rejected because it was made after the release.
    #[error("late-commit: commit {commit} is of version {version}, but was committed at {at}, after the release{fit}")]
    LateCommit {
        /// The commit ID.
        commit: String,
        /// The version of the release.
        version: String,
        /// The commit time.
        at: Timestamp,
        /// A message suffix such as `, and matched 3 of 4 members`. Empty if no files were compared.
        fit: String,
    },
    /// A search exceeded its limit, or could not read a part of the history.
    #[error("search-too-long: {address} could not be searched completely: {why}")]
    TooLong {
        /// The repository URL.
        address: String,
        /// The search step that was stopped, or the error that stopped it.
        why: String,
    },
    /// Git could not read the repository.
    #[error("unreadable-repository: {address}: {why}")]
    Unreadable {
        /// The repository URL.
        address: String,
        /// Git's error message.
        why: String,
    },
}

impl Miss {
    /// Returns whether the repository could not be opened because this node has no mirror for it.
    pub fn lacks_mirror(&self) -> bool {
        matches!(self, Self::NoMirror(_) | Self::NoMirrorFolder(_))
    }

    /// Returns whether the repository may exist although this machine could not open it. That says nothing about a release.
    pub(crate) fn hides_repository(&self) -> bool {
        self.lacks_mirror() || matches!(self, Self::Unreadable { .. } | Self::Moved { .. })
    }
}

/// All the reasons why no source commit was found. Displays them on one line, separated by semicolons.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
pub struct Misses(pub Vec<Miss>);

/// Converts a git error from opening a repository into a [`Miss`].
///
/// A temporary error is passed through instead, because it says nothing about the repository.
pub(crate) fn of(address: &str, error: GitError) -> ResolveError {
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

/// Converts a git error that interrupted a search into [`Miss::TooLong`]. Temporary errors other than timeouts are passed through.
///
/// The search was incomplete, so the result never claims that the repository does not contain the release.
pub fn of_search(address: &str, error: GitError) -> ResolveError {
    if error.is_temporary() && !matches!(error, GitError::TooLong { .. }) {
        return error.into();
    }
    // Omit the git host's message, because it may name a private mirror and this text is published.
    let why = if matches!(error, GitError::Forge { .. }) { "the forge refused a request".to_owned() } else { error.to_string() };
    Miss::TooLong { address: address.to_owned(), why }.into()
}

impl From<Miss> for ResolveError {
    fn from(miss: Miss) -> Self {
        Self::Missing(Misses(vec![miss]))
    }
}
