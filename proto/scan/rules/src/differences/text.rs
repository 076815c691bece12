//! Finds the pieces of a published text that its rebuild lacks. A piece is a line, or a statement in a minified line.

use std::collections::{BTreeSet, HashSet};

use crate::contents::vocabulary::{masked, words};

/// The lines and statements that a published text has and its rebuild lacks.
///
/// They are stored with versions, timestamps and hashes [masked], so that they can be compared across releases.
#[derive(Debug, Default)]
pub(crate) struct Surplus {
    /// All published lines and statements that the rebuild lacks.
    pub(crate) added: BTreeSet<String>,
    /// The entries of `added` that contain an unknown word: one that is not in the rebuilt text, and that the caller does not know either.
    pub(crate) foreign: BTreeSet<String>,
    /// Whether both texts have the same set of lines and statements, so that only order, repetition or whitespace differs.
    pub(crate) is_reordered: bool,
    /// Whether the published text contains every line and statement of the rebuilt text.
    pub(crate) is_insertion: bool,
}

impl Surplus {
    /// Compares a published text with its rebuild. A word counts as unknown if the rebuild lacks it and `is_known` returns false for it.
    pub(crate) fn of(published: &str, rebuilt: &str, is_known: impl Fn(&str) -> bool) -> Self {
        let (own, made): (HashSet<_>, HashSet<_>) = (pieces(published).collect(), pieces(rebuilt).collect());
        let vocabulary: HashSet<_> = words(rebuilt).collect();
        let is_foreign = |piece: &&&str| words(piece).any(|word| !vocabulary.contains(word) && !is_known(word));
        Self {
            added: own.difference(&made).map(|piece| masked(piece)).collect(),
            foreign: own.difference(&made).filter(is_foreign).map(|piece| masked(piece)).collect(),
            is_reordered: own == made,
            is_insertion: made.is_subset(&own),
        }
    }
}

pub(crate) fn pieces(text: &str) -> impl Iterator<Item = &str> {
    text.split(['\n', '\r', ';', '{', '}']).map(str::trim).filter(|piece| !piece.is_empty())
}

/// Returns whether two version files differ only in the value of `commit_id`, which setuptools-scm writes.
pub(crate) fn differs_only_in_commit_id(one: &str, other: &str) -> bool {
    fn statement(line: &str) -> Option<&str> {
        let (names, value) = line.rsplit_once(" = ").filter(|(names, _)| names.ends_with("commit_id"))?;
        let id = value.strip_prefix(['\'', '"'])?.strip_suffix(['\'', '"'])?.strip_prefix('g')?;
        id.bytes().all(|byte| byte.is_ascii_hexdigit()).then_some(names)
    }
    let is_alike = |(own, its): (&str, &str)| own == its || statement(own).is_some_and(|names| Some(names) == statement(its));
    one.lines().count() == other.lines().count() && one.lines().zip(other.lines()).all(is_alike)
}
