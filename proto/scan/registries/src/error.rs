//! Why a request to a registry failed.

use quorate_proto::{Digest, Timestamp};
use url::Url;

/// Why a request to a registry failed.
#[derive(Debug, thiserror::Error)]
pub enum RegistryError {
    /// The registry says that the page or file does not exist.
    #[error("{url} does not exist (status {status})")]
    NotFound {
        /// The requested address.
        url: Box<Url>,
        /// 404 or 410.
        status: u16,
    },
    /// The registry answered with an error.
    #[error("{url} answered with HTTP status {status}")]
    Status {
        /// The requested address.
        url: Box<Url>,
        /// The HTTP status.
        status: u16,
    },
    /// The host asked for a pause, which is not over, or an interactive command has stopped asking a host that keeps failing.
    #[error("{url} was not requested: its host has refused or failed other requests, and is not asked again before {}", until.to_next_minute())]
    Paused {
        /// The address.
        url: Box<Url>,
        /// The end of the pause.
        until: Timestamp,
    },
    /// The registry did not answer.
    #[error("cannot reach {url}")]
    Unreachable {
        /// The requested address.
        url: Box<Url>,
        /// The cause.
        #[source]
        source: reqwest::Error,
    },
    /// The connection ended in the middle of the answer.
    #[error("the download of {url} ended early, after {got} bytes")]
    Truncated {
        /// The requested address.
        url: Box<Url>,
        /// Received bytes.
        got: u64,
    },
    /// The answer is larger than the limit.
    #[error("{url} has more than {limit} bytes")]
    TooLarge {
        /// The requested address.
        url: Box<Url>,
        /// The limit in bytes.
        limit: u64,
    },
    /// The file does not have the SHA-256 digest that the index states.
    #[error("{url} has digest {got}, but its index says {expected}")]
    Checksum {
        /// The requested address.
        url: Box<Url>,
        /// The digest in the index.
        expected: Digest,
        /// The digest of the received bytes.
        got: Digest,
    },
    /// The file does not have the digest that the index states, and the index uses another algorithm than SHA-256.
    #[error("{url} (digest {got}) does not have the {algorithm} digest that its index states")]
    Integrity {
        /// The requested address.
        url: Box<Url>,
        /// The algorithm in the index.
        algorithm: &'static str,
        /// SHA-256 of the received bytes.
        got: Digest,
    },
    /// The answer cannot be what the registry published: a login page, half a file, or something else that stood in the way.
    #[error("{url} is not valid: {reason}")]
    Unreadable {
        /// The requested address.
        url: Box<Url>,
        /// The fault of the answer.
        reason: String,
    },
    /// The registry's data is not valid.
    #[error("{url} is not valid: {reason}")]
    Malformed {
        /// The requested address.
        url: Box<Url>,
        /// The fault of the answer.
        reason: String,
    },
    /// The answer could not be written to disk.
    #[error("cannot store {url} on disk")]
    Disk {
        /// The requested address.
        url: Box<Url>,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
}

impl RegistryError {
    /// Whether a retry may succeed although nothing new was published. Such an error says nothing about a release, so no
    /// result may follow from it. Only 404 and 410 say that something does not exist: a registry that is locked, busy or
    /// blocked has any other status. Files with other digests than their index states come from a registry that
    /// contradicts itself.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::Status { .. }
            | Self::Paused { .. }
            | Self::Unreachable { .. }
            | Self::Truncated { .. }
            | Self::Unreadable { .. }
            | Self::Checksum { .. }
            | Self::Integrity { .. }
            | Self::Disk { .. } => true,
            Self::NotFound { .. } | Self::TooLarge { .. } | Self::Malformed { .. } => false,
        }
    }

    /// Whether a registry contradicts its own index, or a lock file, by serving no file or another one. A mirror that lags behind
    /// does so too, but not for days.
    pub fn is_contradiction(&self) -> bool {
        matches!(self, Self::NotFound { .. } | Self::Checksum { .. } | Self::Integrity { .. })
    }

    /// Whether the same request may succeed within a second.
    pub(crate) fn is_brief(&self) -> bool {
        match self {
            Self::Status { status, .. } => *status >= 500 || *status == 408,
            Self::Unreachable { .. } | Self::Truncated { .. } | Self::Unreadable { .. } => true,
            _ => false,
        }
    }
}
