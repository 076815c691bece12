//! The errors that can stop an inspection. An error means that the release was not checked, and is never a finding against the release.

use quorate_proto::Purl;
use quorate_registries::RegistryError;
use quorate_registries::address::AddressError;
use quorate_registries::http::limiter::HostProblem;

use crate::release::ChoiceError;
use crate::repository::GitError;
use crate::source::ResolveError;

/// Why a release could not be inspected.
#[derive(Debug, thiserror::Error)]
pub enum InspectError {
    /// A download from the registry failed.
    #[error("cannot download the published file of {package}")]
    Registry {
        /// The release whose file was being downloaded.
        package: Box<Purl>,
        /// The cause.
        #[source]
        source: RegistryError,
    },
    /// The registry does not list the release, or could not be asked.
    #[error("cannot find {package} in its registry")]
    List {
        /// The release that was being looked up.
        package: Box<Purl>,
        /// The cause.
        #[source]
        source: ListError,
    },
    /// The repository could not be reached, or its copy could not be stored on this machine.
    #[error("cannot get the source")]
    Resolve(#[source] Box<ResolveError>),
    /// The user's settings prevent reading the repository: cloning is disabled, or the mirror was last updated before the release.
    #[error("{}", with_code_last(.0))]
    Hidden(String),
    /// Source comparison does not support this package type.
    #[error("only a rebuild can check {0}: a source comparison supports PyPI, npm, cargo, Go and Maven")]
    Unsupported(Box<Purl>),
    /// An action's repository, reference or manifest does not exist or cannot be read.
    #[error("cannot check {action}: {reason}")]
    Action {
        /// The action, with its reference if that matters.
        action: String,
        /// What is wrong. It may contain text from the repository.
        reason: String,
    },
    /// A file or directory on this machine could not be read or written.
    #[error("{activity} failed")]
    Disk {
        /// The step that failed.
        activity: String,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
}

/// Moves the code that begins an obstacle, such as `no-mirror`, behind the words for people.
fn with_code_last(obstacle: &str) -> String {
    match obstacle.split_once(": ") {
        Some((code, words)) if !code.contains(' ') => format!("{words} [{code}]"),
        _ => obstacle.to_owned(),
    }
}

impl InspectError {
    /// Returns whether the error is a failure of a registry, a git host or this machine.
    ///
    /// Such an error says nothing about the package, so no command-line option lets the package pass.
    pub fn is_outage(&self) -> bool {
        match self {
            Self::List { source, .. } => source.is_outage(),
            Self::Hidden(_) | Self::Unsupported(_) | Self::Action { .. } => false,
            Self::Registry { .. } | Self::Resolve(_) | Self::Disk { .. } => true,
        }
    }

    pub(crate) fn registry(package: &Purl) -> impl Fn(RegistryError) -> Self + use<'_> {
        |source| Self::Registry { package: Box::new(package.clone()), source }
    }

    pub(crate) fn list(package: &Purl) -> impl Fn(ListError) -> Self + use<'_> {
        |source| Self::List { package: Box::new(package.clone()), source }
    }

    pub(crate) fn disk(activity: impl Into<String>) -> impl FnOnce(std::io::Error) -> Self {
        let activity = activity.into();
        move |source| Self::Disk { activity, source }
    }
}

/// Why the published file could not be chosen.
#[derive(Debug, thiserror::Error)]
pub enum ListError {
    /// The registry has no such file or version.
    #[error("cannot choose the published file")]
    Choice(#[from] ChoiceError),
    /// The file was not downloaded, and the registry lists no SHA-256 for it. No rebuild attestation can be made, because an attestation
    /// must identify its file by digest.
    #[error("no digest of {url} is known, because its index states no SHA-256 and the file was not downloaded: {why}")]
    NoDigest {
        /// The file's URL.
        url: String,
        /// Why the file was not downloaded.
        why: String,
    },
    /// `GOPRIVATE` or `GONOPROXY` marks the Go module as private, so its name must not be sent to the default proxy.
    #[error("{0} is private by GOPRIVATE or GONOPROXY, so the proxy is not asked: name its own with `?repository_url=`")]
    Private(String),
    /// The registry's URL is not configured or is invalid.
    #[error("cannot find the registry's address")]
    Address(#[from] AddressError),
    /// A request to the registry failed, or the registry does not have the page.
    #[error(transparent)]
    Registry(#[from] RegistryError),
}

impl ListError {
    /// Returns whether the registry could not be queried, because a request failed or its URL is unknown. A "not found" response does not
    /// count as a failure.
    pub fn is_outage(&self) -> bool {
        match self {
            Self::Registry(error) => !matches!(error, RegistryError::NotFound { .. }),
            Self::Address(_) => true,
            Self::Choice(_) | Self::NoDigest { .. } | Self::Private(_) => false,
        }
    }
}

impl From<ResolveError> for InspectError {
    fn from(error: ResolveError) -> Self {
        Self::Resolve(Box::new(error))
    }
}

impl From<GitError> for InspectError {
    fn from(error: GitError) -> Self {
        ResolveError::from(error).into()
    }
}

/// Converts a permanent failure to read a repository into `None`. A temporary failure stays an error, so that the caller can retry.
///
/// `None` means that the answer is unknown. Callers must not treat it as meaning that nothing suspicious was found.
pub fn answered<T>(answer: Result<T, ResolveError>) -> Result<Option<T>, InspectError> {
    match answer {
        Err(error) if error.is_temporary() => Err(error.into()),
        answer => Ok(answer.ok()),
    }
}

/// Returns the problem of a registry or git host that has caused `error` in an interactive command.
pub fn host_problem(error: &(dyn std::error::Error + 'static)) -> Option<HostProblem> {
    if let Some(GitError::Forge { message, .. }) = error.downcast_ref() {
        return HostProblem::filed_under(message);
    }
    // This variant is transparent, so its registry error is not among the sources.
    if let Some(ListError::Registry(error)) = error.downcast_ref() {
        return error.host_problem();
    }
    error.downcast_ref().map_or_else(|| host_problem(error.source()?), RegistryError::host_problem)
}

/// Formats an error with all of its causes on one line.
pub fn describe(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {}", describe(cause)))
}
