//! Says how much of a package's history an inspection reads. SPEC risk-signals: Settled releases.
//!
//! A release is *settled* once it is older than every cooldown. A risk signal that only starts a cooldown then changes nothing, so only
//! the facts that can lead to a trust downgrade are worth fetching.

/// Which risk signals an inspection must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Depth {
    /// All of them.
    AllSignals,
    /// Only trust downgrades, new install scripts and new start-up files. The commits between two releases are not read.
    Settled,
}
