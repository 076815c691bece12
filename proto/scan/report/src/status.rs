//! The four words of all tables for people: those of the audits, and that of `quorate-node rebuild --list`.

use std::fmt;

use quorate_proto::track_record::Weight;
use serde::Serialize;

/// How a package or file stands, the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Status {
    /// It was rebuilt from its source, or a vouch explains the difference.
    Verified,
    /// Nothing ties all of it to its source, and nothing accuses it.
    NotVerified,
    /// Time will change the answer: votes are missing, a later run tries again, or the release is notable and young.
    Waiting,
    /// Something speaks against it.
    Suspect,
}

impl Status {
    /// All of them, the best first.
    pub const ALL: [Self; 4] = [Self::Verified, Self::NotVerified, Self::Waiting, Self::Suspect];

    /// The word for people.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Verified => "verified",
            Self::NotVerified => "not verified",
            Self::Waiting => "waiting",
            Self::Suspect => "suspect",
        }
    }
}

/// Returns the words for people about the weight of a file's risk signals.
pub const fn weight_in_words(weight: Weight) -> &'static str {
    if matches!(weight, Weight::Downgraded) { "trust downgrade" } else { "risk signal" }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.word())
    }
}
