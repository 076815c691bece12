//! The scale on which the rules for rebuilds and the rules of an ecosystem rate a difference.

/// How strongly a difference counts against a release, ordered from least to most severe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum DifferenceWeight {
    /// The difference is in the packaging, and not in code.
    #[default]
    Packing,
    /// The previous release differs from its own rebuild in the same way.
    Known,
    /// The rebuild did not produce this code, but the publisher's build usually generates code of this kind.
    Unmade,
    /// Code differs, but possibly only because the node builds the package differently than the publisher does.
    Unclear,
    /// The difference looks like new code, but rebuilding the previous release (a control build) could still show that it is normal.
    Suspected,
    /// The difference is new code.
    New,
}
