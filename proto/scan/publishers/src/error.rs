//! The reasons why a publisher's file cannot be read or written.

use quorate_proto::Timestamp;
use quorate_proto::format::FormatError;

use crate::{FILE_BYTES_MAX, FILE_NAME, FINDINGS_BYTES_MAX};

/// The reason why a publisher's file verifies nothing. No message contains text from the file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ReadError {
    /// The host says that it has no such file. Object stores say so with status 403.
    #[error("`{FILE_NAME}` is missing (status {status})")]
    Missing {
        /// The HTTP status.
        status: u16,
    },
    /// The host gave no usable answer.
    #[error("`{FILE_NAME}` could not be downloaded: {0}")]
    Unreachable(String),
    /// The file exceeds [`FILE_BYTES_MAX`].
    #[error("`{FILE_NAME}` is larger than the limit of {} MiB", FILE_BYTES_MAX >> 20)]
    Oversized,
    /// The file is not what the publisher's key has signed.
    #[error("`{FILE_NAME}` is forged or damaged: {0}")]
    Forged(String),
    /// The host serves something else at the file's URL, such as a sign-in page.
    #[error("`{FILE_NAME}` is not a file of attestations; the host may be serving a web page in its place")]
    OtherContent,
    /// A later release wrote the file.
    #[error("`{FILE_NAME}` cannot be read: {0}")]
    NewerFormat(FormatError),
    /// The file is dated further ahead than clocks may differ.
    #[error("`{FILE_NAME}` is dated {}, which is in the future", signed_at.to_minute())]
    Future {
        /// The time in the file.
        signed_at: Timestamp,
    },
    /// The reader has already seen a newer file of this publisher.
    #[error("`{FILE_NAME}` is older than the file of {} that was already seen", seen.to_minute())]
    Older {
        /// The time in the file.
        signed_at: Timestamp,
        /// The time of the newest file that was seen.
        seen: Timestamp,
    },
}

impl ReadError {
    /// Returns a short stable name, for reports and metrics.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Missing { .. } => "missing",
            Self::Unreachable(_) => "unreachable",
            Self::Oversized => "oversized",
            Self::Forged(_) | Self::OtherContent => "forged",
            Self::NewerFormat(_) => "newer-format",
            Self::Future { .. } => "future",
            Self::Older { .. } => "older",
        }
    }

    pub(crate) fn forged(reason: &str) -> Self {
        Self::Forged(reason.to_owned())
    }
}

/// The reason why findings cannot be signed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum WriteError {
    /// The findings exceed [`FINDINGS_BYTES_MAX`].
    #[error("the findings are larger than the limit of {} MiB", FINDINGS_BYTES_MAX >> 20)]
    Oversized,
    /// The findings are not valid. The text may quote them.
    #[error("the findings are not valid: {0}")]
    Invalid(String),
    /// Readers would refuse the new file.
    #[error("readers would refuse the new file")]
    Unreadable(#[source] ReadError),
}
