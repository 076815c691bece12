//! The sum of a Go module, as `go.sum` and the checksum database write it: `h1:` and a SHA-256 in base64.

use std::fmt;
use std::str::FromStr;

use data_encoding::BASE64;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{Digest, text};

/// SHA-256 of a list of the module's files with their digests. It does not depend on how they are packed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ModuleSum(pub Digest);

/// A text that is not a [`ModuleSum`].
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the sum of a Go module is `h1:` and 44 characters of base64, as in go.sum")]
pub struct ModuleSumError;

/// The place of a sum in Go's checksum database, as a node has verified it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SumEntry {
    /// The database's name.
    pub database: String,
    /// The number of the entry.
    pub index: u64,
    /// The size of the signed tree that has it.
    pub tree_size: u64,
    /// The root of that tree.
    pub root: Digest,
}

impl ModuleSum {
    /// The sum of files, each with its full name and the SHA-256 of its content.
    pub fn of<'a>(files: impl IntoIterator<Item = (&'a str, Digest)>) -> Self {
        let mut files: Vec<_> = files.into_iter().collect();
        files.sort_unstable();
        let lines: Vec<_> = files.into_iter().map(|(name, digest)| format!("{}  {name}\n", digest.to_hex())).collect();
        Self(Digest::of(lines.concat().as_bytes()))
    }
}

impl FromStr for ModuleSum {
    type Err = ModuleSumError;

    fn from_str(text: &str) -> Result<Self, ModuleSumError> {
        let bytes = text.strip_prefix("h1:").and_then(|text| BASE64.decode(text.as_bytes()).ok()?.try_into().ok());
        bytes.map(|bytes| Self(Digest::from_bytes(bytes))).ok_or(ModuleSumError)
    }
}

impl fmt::Display for ModuleSum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "h1:{}", BASE64.encode(self.0.as_bytes()))
    }
}

impl Serialize for ModuleSum {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for ModuleSum {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        text::parse(deserializer)
    }
}
