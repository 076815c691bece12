//! The source that a result names, and how the node found it.

use serde::{Deserialize, Serialize};

use crate::Digest;

/// Longest [`Source::evidence`], in characters.
pub const SOURCE_EVIDENCE_CHARS_MAX: usize = 1_000;

/// The source of a rebuild.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Source {
    /// The kind of source.
    pub kind: SourceKind,
    /// The address, such as that of a git repository.
    pub uri: String,
    /// The git commit, in hex.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// The git tree, in hex.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tree: Option<String>,
    /// The tag or branch.
    #[serde(rename = "ref", skip_serializing_if = "Option::is_none")]
    pub reference: Option<String>,
    /// The folder in the source tree that holds the package.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub directory: Option<String>,
    /// SHA-256 of a source that is one file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub digest: Option<Digest>,
    /// How the node found it. A commit that the publisher named is stronger evidence than one chosen because it matches.
    pub found_by: FoundBy,
    /// The reason for this choice, in one line: how many published files the source contains, and why other candidates
    /// were rejected. At most [`SOURCE_EVIDENCE_CHARS_MAX`] characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<String>,
    /// The signature of the tag, or else that of the commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signature: Option<SourceSignature>,
}

/// The signature of a source.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SourceSignature {
    /// The signed object.
    pub object: SignedObject,
    /// The format of the signature.
    pub format: SignatureFormat,
    /// The key, as the signature names it. SSH: `SHA256:` and base64. OpenPGP: the fingerprint in lower-case hex, or the
    /// key id if the signature has no fingerprint.
    pub key: String,
    /// The result of verifying it.
    pub state: SignatureState,
}

/// Git objects that can be signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SignedObject {
    /// The tag.
    Tag,
    /// The commit.
    Commit,
}

/// Formats of signatures in git.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SignatureFormat {
    /// OpenPGP.
    OpenPgp,
    /// SSH.
    Ssh,
}

/// Results of verifying a source's signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SignatureState {
    /// Valid, by a key from the node's configuration.
    Verified,
    /// Not verified: the node's configuration does not have the key.
    UnknownKey,
    /// Invalid.
    Bad,
}

/// Kinds of source.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SourceKind {
    /// A commit of a git repository.
    Git,
    /// An archive with a digest, such as a signed Debian `orig.tar`.
    SourceArchive,
    /// The published source distribution. Only the publisher says that it is the source.
    SourceDistribution,
}

/// Ways to find a source, the strongest evidence first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FoundBy {
    /// The published file, or its registry entry, names the commit.
    PublisherCommit,
    /// A tag of this version.
    Tag,
    /// A signed archive names the commit that it was made from.
    ArchiveCommit,
    /// A signed archive of this version that names no commit.
    Archive,
    /// The commit that set this version in the manifest.
    ManifestHistory,
    /// A commit with the published contents.
    Content,
    /// A reviewed definition, or an order.
    Definition,
    /// The registry's index lists the source beside the artifact.
    Index,
}

/// Whether a text is a full git object id: 40 digits are SHA-1, 64 are SHA-256.
pub fn is_commit(text: &str) -> bool {
    matches!(text.len(), 40 | 64) && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

impl SourceKind {
    /// A short name for people.
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::Git => "git",
            Self::SourceArchive => "signed source archive",
            Self::SourceDistribution => "published source distribution",
        }
    }
}

impl Source {
    pub(crate) fn check(&self) -> Result<(), String> {
        if let Some(id) = [&self.commit, &self.tree].into_iter().flatten().find(|id| !is_commit(id)) {
            return Err(format!("`{}` is not a git object id", id.chars().take(100).collect::<String>()));
        }
        if let Some(count) = self.evidence.as_ref().map(|text| text.chars().count()).filter(|count| *count > SOURCE_EVIDENCE_CHARS_MAX) {
            return Err(format!("`evidence` has {count} characters, limit {SOURCE_EVIDENCE_CHARS_MAX}"));
        }
        match &self.signature {
            Some(signature) => signature.check(),
            None => Ok(()),
        }
    }
}

impl SourceSignature {
    fn check(&self) -> Result<(), String> {
        let is_hex = |text: &str| text.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
        let is_base64 = |text: &str| text.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'+' | b'/'));
        // OpenPGP: a key id, or a fingerprint of version 4 or 6. SSH: SHA-256 in base64 without padding.
        let is_key = match self.format {
            SignatureFormat::OpenPgp => matches!(self.key.len(), 16 | 40 | 64) && is_hex(&self.key),
            SignatureFormat::Ssh => self.key.strip_prefix("SHA256:").is_some_and(|hash| hash.len() == 43 && is_base64(hash)),
        };
        if is_key {
            Ok(())
        } else {
            Err(format!("`{}` is not a valid id of a signature key", self.key.chars().take(100).collect::<String>()))
        }
    }
}
