//! States: the possible outcomes of a tally.

use serde::{Deserialize, Serialize};

/// The state of an artifact. Of the states that apply, the tally takes the first in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    /// An advisory names the artifact or its package. Never the outcome of rebuilds alone.
    Compromised,
    /// A quorum agrees with the registry, and another quorum shares one other result.
    Contested,
    /// A quorum got the published bytes.
    Reproduced,
    /// A quorum got the published bytes or the published normal form.
    Equivalent,
    /// A quorum agrees with the registry, or got a difference that a vouch explains.
    Explained,
    /// A quorum shares one other result than the published one, or one accusation.
    Suspect,
    /// A quorum built the artifact, and the outcome depends on the environment.
    EnvironmentDependent,
    /// A quorum got other results, but not the same ones.
    Unreproducible,
    /// A quorum could not build the artifact.
    Unbuildable,
    /// A quorum examined the artifact, and can neither confirm nor accuse it.
    Unverified,
    /// There is no quorum for anything, and the missing answers cannot change that.
    Inconclusive,
    /// There is no quorum yet, but missing answers could decide. Or an accusation is within its grace time.
    Pending,
}

impl State {
    /// All states, in the order in which the tally tries them.
    pub const ORDER: [Self; 12] = [
        Self::Compromised,
        Self::Contested,
        Self::Reproduced,
        Self::Equivalent,
        Self::Explained,
        Self::Suspect,
        Self::EnvironmentDependent,
        Self::Unreproducible,
        Self::Unbuildable,
        Self::Unverified,
        Self::Inconclusive,
        Self::Pending,
    ];

    /// The state's name, as in the JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Compromised => "compromised",
            Self::Contested => "contested",
            Self::Reproduced => "reproduced",
            Self::Equivalent => "equivalent",
            Self::Explained => "explained",
            Self::Suspect => "suspect",
            Self::EnvironmentDependent => "environment-dependent",
            Self::Unreproducible => "unreproducible",
            Self::Unbuildable => "unbuildable",
            Self::Unverified => "unverified",
            Self::Inconclusive => "inconclusive",
            Self::Pending => "pending",
        }
    }

    /// Whether it shows that enough operators have seen this very file in the registry, whatever they got.
    pub fn is_seen(self) -> bool {
        !matches!(self, Self::Pending | Self::Inconclusive | Self::Compromised)
    }

    /// Whether a quorum supports the published file, and none contradicts it.
    pub fn is_verified(self) -> bool {
        matches!(self, Self::Reproduced | Self::Equivalent | Self::Explained)
    }

    /// Whether the evidence is too little to pass the file or to speak against it.
    pub fn is_undecided(self) -> bool {
        matches!(self, Self::Unbuildable | Self::Unverified | Self::Inconclusive | Self::Pending)
    }

    /// Whether it follows from votes against the file.
    pub(crate) fn is_voted_against(self) -> bool {
        matches!(self, Self::Contested | Self::Suspect | Self::EnvironmentDependent | Self::Unreproducible)
    }

    /// What the state says about the file, for people: one sentence without its full stop.
    pub fn meaning(self) -> &'static str {
        match self {
            Self::Compromised => "An advisory says that this file is compromised",
            Self::Contested => "Two groups of operators disagree, and each is large enough to decide",
            Self::Reproduced => "Enough operators rebuilt exactly the published bytes",
            Self::Equivalent => "Enough operators rebuilt the published content; only harmless details of the packaging differ",
            Self::Explained => "A trusted signer has approved what the operators have found in the published file",
            Self::Suspect => "The published file does not match its source",
            Self::EnvironmentDependent => "The result of a rebuild depends on the build environment",
            Self::Unreproducible => "Rebuilds differ from the published file and from each other",
            Self::Unbuildable => "The operators could not build the package from its source",
            Self::Unverified => "The operators inspected the package, but could not check all of its code",
            Self::Inconclusive => "Too few operators got the same result, and the missing votes cannot change that",
            Self::Pending => "Too few operators have answered",
        }
    }
}

impl std::fmt::Display for State {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.name())
    }
}
