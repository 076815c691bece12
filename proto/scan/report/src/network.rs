//! What a scan's report says about the network or the offline verdict database (the *pack*) that the scan has used.

use serde::Serialize;

/// Where the attestations of a network's operators come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum NetworkSource {
    /// A coordinator.
    Network,
    /// The file that `--pack` names.
    Pack,
}

/// The kind of attestation behind an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum AttestationKind {
    /// Operators have rebuilt the file, or have tried to.
    Rebuild,
    /// Operators have compared the file with its source, and have built nothing.
    Comparison,
}

/// Says that a package's result comes from the attestations of others, and not from a check on this machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct AnsweredBy {
    /// Where the attestations come from.
    pub source: NetworkSource,
    /// Their kind. It is `Rebuild` only if every file of the package has a verdict from rebuilds.
    pub attestation: AttestationKind,
}

/// How a scan's use of a network or a pack has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct NetworkCheck {
    /// What the scan has asked.
    pub source: NetworkSource,
    /// The number of packages that have an [`AnsweredBy`]. The report counts them.
    pub(crate) answered: usize,
    /// The number of attestations that did not verify.
    #[serde(skip_serializing_if = "crate::assessment::is_zero")]
    pub rejected: usize,
    /// Why the coordinator could not be used. It may quote the coordinator.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Whether the policy lets people sign advisories, and these could not be fetched. The scan cannot pass then.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lacks_advisories: bool,
}

impl NetworkSource {
    /// Returns the source's name in a sentence.
    pub const fn noun(self) -> &'static str {
        match self {
            Self::Network => "the network",
            Self::Pack => "the pack",
        }
    }
}

impl AnsweredBy {
    /// Describes the origin of a result.
    pub const fn new(source: NetworkSource, attestation: AttestationKind) -> Self {
        Self { source, attestation }
    }
}

impl NetworkCheck {
    /// Describes a use without any problem.
    pub const fn new(source: NetworkSource) -> Self {
        Self { source, answered: 0, rejected: 0, error: None, lacks_advisories: false }
    }
}
