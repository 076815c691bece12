//! What a node found in the provenance of a publisher, and whose signatures it accepts there. SPEC provenance.
//!
//! Provenance says where to look for the source. It is never a vote.

use serde::{Deserialize, Serialize};

/// The provenance of a published file, as part of an [account](crate::account::Account).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Attested {
    /// What it is worth.
    pub state: Standing,
    /// The signer if it is verified, and else the reason. Publishers wrote parts of it.
    pub detail: String,
    /// The repository that it names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<String>,
    /// The commit that it names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// Whether the published file is not what it says.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub contradicted: bool,
}

/// What the provenance of a file is worth, the most first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    /// An accepted signer has signed it for this file.
    Verified,
    /// Anybody may have written it.
    Hint,
    /// The file has none, although its predecessor had. Or it has only a hint, although that of its predecessor was verified.
    Dropped,
}

/// Whose provenance verifies: the section `[provenance]` of a policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Signers {
    /// Sigstore trust roots in JSON. If there are any, they replace the pinned ones.
    pub roots: Vec<String>,
    /// Builders that sign with a key of their own, such as Tekton Chains.
    pub key: Vec<BuilderKey>,
}

/// A builder with a key of its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BuilderKey {
    /// The builder's name in attestations.
    pub name: String,
    /// The builder's public key, as PEM. It may sign for any repository.
    pub pem: String,
}

impl Attested {
    /// The record of a file whose predecessor had provenance.
    pub fn dropped(predecessor: &str) -> Self {
        let detail = format!("{predecessor} had provenance, and this release has none");
        Self { state: Standing::Dropped, detail, repository: None, commit: None, contradicted: false }
    }

    /// Whether it raises a flag.
    pub fn is_flagged(&self) -> bool {
        self.contradicted || self.state == Standing::Dropped
    }

    /// One line for people.
    pub fn line(&self) -> String {
        let source = [&self.repository, &self.commit].into_iter().flatten().map(String::as_str).collect::<Vec<_>>().join(" at ");
        let source = if source.is_empty() { source } else { format!("; it names {source}") };
        let contradicted = if self.contradicted { "; the published file contradicts it" } else { "" };
        match self.state {
            Standing::Verified => format!("verified, signed by {}{source}{contradicted}", self.detail),
            Standing::Hint => format!("only a hint: {}{source}{contradicted}", self.detail),
            Standing::Dropped => format!("dropped: {}{source}{contradicted}", self.detail),
        }
    }
}
