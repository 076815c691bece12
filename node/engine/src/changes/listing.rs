//! Describes published files, changed packages and feed positions in one form for all registries.

use std::collections::BTreeSet;

use quorate_proto::{Digest, FileName, Purl, Timestamp};
use serde::{Deserialize, Serialize};

/// One published file in a registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Artifact {
    /// The release, with its version.
    pub package: Purl,
    /// The name of the file.
    pub file: FileName,
    /// The registry's checksum of the file, such as `sha256:…` or `sha512-…`. Empty if there is none.
    pub checksum: String,
    /// When it was published, if the registry says so.
    pub published_at: Option<Timestamp>,
    /// Whether it belongs to the newest release.
    pub currency: Currency,
}

/// Whether a file belongs to the newest release of its package.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Currency {
    /// It belongs to the newest release.
    Current,
    /// It belongs to an older release, or to one that the registry does not recommend.
    Past,
}

/// All files of one package in a registry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listing {
    /// The files.
    pub artifacts: Vec<Artifact>,
    /// The number of the last change that the page includes, if known. It shows whether a page is out of date.
    pub serial: Option<u64>,
}

/// A package that changed, according to a feed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The package, without a version.
    pub package: Purl,
    /// The versions that the feed names. Empty if it names only packages.
    pub versions: BTreeSet<String>,
    /// The files that the feed names.
    pub files: BTreeSet<FileName>,
    /// The number of the change.
    pub serial: Option<u64>,
}

/// A position in a feed. Everything up to it has been processed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Position {
    /// Its number. Later positions have higher numbers.
    pub number: u64,
    /// The text that the registry expects in a request.
    pub token: String,
}

/// The answer to a poll of a feed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    /// The current end of the feed, if the registry reports it.
    pub head: Option<Position>,
    /// The oldest position in this page, if the feed keeps only its latest entries.
    pub oldest: Option<u64>,
    /// The packages that changed after the requested position.
    pub changes: Vec<Change>,
    /// Files that the feed names itself, by package. An index of everything has complete listings.
    pub found: Vec<(Purl, Listing)>,
    /// The position after this page.
    pub next: Position,
    /// Whether there are more pages.
    pub rest: Rest,
}

/// A page, with what was wrong with single entries of the feed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reading {
    /// The entries that could be read.
    pub page: Page,
    /// Messages for the operator about entries that were skipped, or that may be forged.
    pub remarks: Vec<String>,
}

impl Page {
    /// The last page of a feed that ends at `end`, without any changes.
    pub(crate) fn ending_at(end: Position) -> Self {
        Self { head: Some(end.clone()), oldest: None, changes: Vec::new(), found: Vec::new(), next: end, rest: Rest::Nothing }
    }
}

impl From<Page> for Reading {
    fn from(page: Page) -> Self {
        Self { page, remarks: Vec::new() }
    }
}

/// Whether a feed continues after a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rest {
    /// There is another page now.
    More,
    /// This was the last page.
    Nothing,
    /// This was the last page, and a poll of this feed is too large for the short interval.
    Costly,
}

/// Identifies a file or package that a watch has processed, by a full SHA-256.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key([u8; KEY_BYTES]);

/// Length of a [`Key`], in bytes.
pub const KEY_BYTES: usize = 32;

impl Artifact {
    /// The key for this file with this checksum.
    pub fn key(&self) -> Key {
        // Keys are stored on disk. With another text here, every old file would count as new.
        Key::of(&format!("artifact\n{}\n{}\n{}", self.package, self.file, self.checksum))
    }

    /// The digest of the file, if the registry has a SHA-256.
    pub fn digest(&self) -> Option<Digest> {
        self.checksum.strip_prefix("sha256:").and_then(|hex| Digest::from_hex(hex).ok())
    }
}

impl Position {
    /// The position with this number, in a feed that uses plain numbers.
    pub fn at(number: u64) -> Self {
        Self { number, token: number.to_string() }
    }
}

impl Key {
    /// The key that marks the watch of a package as started. Files that existed before are not new.
    pub fn begun(package: &Purl) -> Self {
        // This text is part of a stored format too, see `Artifact::key`.
        Self::of(&format!("begun\n{package}"))
    }

    /// Reads a key from its bytes on disk.
    pub fn from_bytes(bytes: [u8; KEY_BYTES]) -> Self {
        Self(bytes)
    }

    /// Its bytes.
    pub fn as_bytes(&self) -> &[u8; KEY_BYTES] {
        &self.0
    }

    fn of(text: &str) -> Self {
        use sha2::Digest as _;
        Self(sha2::Sha256::digest(text.as_bytes()).into())
    }
}
