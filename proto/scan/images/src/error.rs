//! Why an image cannot be read.

use std::io;

use quorate_proto::Digest;

/// Why an image cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ImageError {
    /// The text names no image.
    #[error("`{0}` is neither a file nor a reference such as registry.example/app:1.0")]
    Name(String),
    /// The registry lacks the image, or one of its parts.
    #[error("the registry does not have {0}")]
    NotFound(String),
    /// The registry wants a login.
    #[error("{0} refuses access: check the image's name, and log in with `docker login {0}`")]
    Denied(String),
    /// The registry failed. A retry may succeed.
    #[error("the registry {0} failed: {1}")]
    Registry(String, String),
    /// A document or layer is not valid, or the image is not the wanted one.
    #[error("{0}")]
    Malformed(String),
    /// A blob is not the one that its name says.
    #[error("blob {expected} has the digest {got}; copy the image again")]
    Damaged {
        /// The digest that the image states.
        expected: Digest,
        /// The digest of the bytes.
        got: Digest,
    },
    /// An entry of a layer is not safe.
    #[error("the image is refused for its entry `{}`: {reason}", entry.escape_debug())]
    Refused {
        /// Its name.
        entry: String,
        /// What is wrong with it.
        reason: &'static str,
    },
    /// The image exceeds a limit.
    #[error("the image is refused: it has more than {limit} {what}")]
    TooLarge {
        /// The unit that is limited.
        what: &'static str,
        /// The limit.
        limit: u64,
    },
    /// A file cannot be read or written.
    #[error("cannot read the image: {0}")]
    Io(io::Error),
}

impl From<io::Error> for ImageError {
    fn from(error: io::Error) -> Self {
        error.downcast().unwrap_or_else(Self::Io)
    }
}

impl ImageError {
    /// Whether a retry may succeed.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::Denied(_) | Self::Registry(..) | Self::Damaged { .. } => true,
            Self::Io(error) => error.raw_os_error().is_some(),
            Self::Name(_) | Self::NotFound(_) | Self::Malformed(_) | Self::Refused { .. } | Self::TooLarge { .. } => false,
        }
    }

    pub(crate) fn limit(got: u64, limit: u64, what: &'static str) -> Result<(), Self> {
        if got > limit { Err(Self::TooLarge { what, limit }) } else { Ok(()) }
    }
}
