//! The values that `git archive` can write into a file with the attribute `export-subst`.

use std::collections::BTreeMap;

/// The placeholders whose values git reads from the commit, without their `%`.
pub const PLACEHOLDERS: [&str; 33] = [
    "H", "T", "P", "s", "f", "b", "B", "an", "aN", "ae", "aE", "al", "aL", "ad", "aD", "at", "ai", "aI", "as", "cn", "cN", "ce", "cE",
    "cl", "cL", "cd", "cD", "ct", "ci", "cI", "cs", "e", "n",
];

/// What git knows about the exported commit.
#[derive(Clone, Debug, Default)]
pub struct CommitFields {
    /// The value of each of the [`PLACEHOLDERS`].
    pub values: BTreeMap<&'static str, String>,
    /// The value of `%D` in this machine's clone.
    pub refs: String,
}
