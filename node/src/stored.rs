//! Versions of stored files: each is read before the rest of its file.
//!
//! A newer version is an error that names the file, and the file stays as it is. What to do about damage depends on the
//! file, so it is the caller's decision. `docs/spec/storage.md`, section "Node", lists the files and their versions.

use std::io;
use std::path::{Path, PathBuf};

use quorate_proto::format::{Format, FormatError};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The member of a JSON file that names its format.
const MEMBER: &str = "format";

/// A stored file that cannot be used, and that stays as it is.
#[derive(Debug, thiserror::Error)]
pub enum StoredError {
    /// The file has another format than expected.
    #[error("stored file `{path}`")]
    Format {
        /// The file.
        path: PathBuf,
        /// Both versions, and what to do.
        #[source]
        source: FormatError,
    },
    /// The disk failed.
    #[error("stored file `{path}`")]
    Io {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
}

impl StoredError {
    pub(crate) fn format(path: &Path) -> impl Fn(FormatError) -> Self {
        move |source| Self::Format { path: path.to_owned(), source }
    }

    pub(crate) fn io(path: &Path) -> impl Fn(io::Error) -> Self {
        move |source| Self::Io { path: path.to_owned(), source }
    }

    /// The file.
    pub fn path(&self) -> &Path {
        match self {
            Self::Format { path, .. } | Self::Io { path, .. } => path,
        }
    }

    /// True if the file does not begin with the marker of its kind: it is damaged, or something else.
    pub(crate) fn is_foreign(&self) -> bool {
        matches!(self, Self::Format { source: FormatError::Foreign { .. }, .. })
    }
}

/// Returns `value` as JSON, with the format as the first member.
pub(crate) fn encode(format: Format, value: &impl Serialize) -> Vec<u8> {
    #[derive(Serialize)]
    struct Stored<'a, T> {
        format: String,
        #[serde(flatten)]
        value: &'a T,
    }
    serde_json::to_vec(&Stored { format: format.marker(), value }).expect("stored values hold nothing that JSON cannot say")
}

/// Reads the JSON of the file at `path`; `None` if it is damaged. A file without a format has version 1. Unknown members
/// are ignored.
pub(crate) fn decode<T: DeserializeOwned>(format: Format, path: &Path, json: &[u8]) -> Result<Option<T>, StoredError> {
    match format.read_json(json, MEMBER) {
        Ok(_) => Ok(serde_json::from_slice(json).ok()),
        Err(FormatError::Foreign { .. }) => Ok(None),
        Err(newer @ FormatError::Newer { .. }) => Err(StoredError::format(path)(newer)),
    }
}

/// The disk space of a file of `size` bytes. File systems allocate whole blocks, and most files of a node are smaller than one.
pub(crate) fn disk_bytes(size: u64) -> u64 {
    size.next_multiple_of(4096)
}

/// Reads the version in the first line of a file that is not JSON.
pub(crate) fn first_line(format: Format, bytes: &[u8]) -> Result<u32, FormatError> {
    format.read_first_line(bytes)?.ok_or(FormatError::Foreign { name: format.name })
}

/// Fails if a text has a token of a newer release, such as `quorate2:…`. `name` is the part before the version, which is 1 so far.
pub fn refuse_newer_token(name: &'static str, text: &str) -> Result<(), FormatError> {
    let version = text.split_whitespace().find_map(|word| word.strip_prefix(name)?.split_once(':')?.0.parse::<u64>().ok());
    version.filter(|version| *version > 0).map_or(Ok(()), |version| Format { name, version: 1 }.accept(version).map(drop))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_of_a_newer_release_is_not_called_incomplete() {
        let newer = FormatError::Newer { name: "quorate-worker", found: 2, known: 1 };
        assert_eq!(refuse_newer_token("quorate-worker", "--join quorate-worker2:abc\n"), Err(newer));
        for text in ["quorate1:abc", "quorate-worker2:abc", "quorate:abc", ""] {
            assert_eq!(refuse_newer_token("quorate", text), Ok(()), "{text}");
        }
    }
}
