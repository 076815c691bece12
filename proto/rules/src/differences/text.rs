//! Finds the pieces of a published text that its rebuild lacks. A piece is a line, or a statement of a minified one.

use std::collections::{BTreeSet, HashSet};

/// Shorter words are those that minifiers make up.
const WORD_BYTES_MIN: usize = 4;

/// What a published text has beyond its rebuild. Pieces are [masked], so that those of two releases can be compared.
#[derive(Debug, Default)]
pub(crate) struct Surplus {
    /// All pieces that the rebuild lacks.
    pub(crate) added: BTreeSet<String>,
    /// Those with a word that the rebuild does not have anywhere.
    pub(crate) foreign: BTreeSet<String>,
    /// Whether both have the same pieces, so that only their order, their number or blank space differs.
    pub(crate) is_reordered: bool,
    /// Whether the published text has every piece of the rebuild.
    pub(crate) is_insertion: bool,
}

impl Surplus {
    /// `is_known` names further words that are not foreign.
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

/// The words that tell one program from another. Those with digits are versions, times and hashes, which every release changes.
pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(is_separator).filter(|word| word.len() >= WORD_BYTES_MIN && !has_digit(word))
}

pub(crate) fn pieces(text: &str) -> impl Iterator<Item = &str> {
    text.split(['\n', '\r', ';', '{', '}']).map(str::trim).filter(|piece| !piece.is_empty())
}

/// The piece with `0` for each word that has a digit.
fn masked(piece: &str) -> String {
    let part = |part: &str| {
        let word = part.trim_end_matches(is_separator);
        if has_digit(word) { part.replacen(word, "0", 1) } else { part.to_owned() }
    };
    piece.split_inclusive(is_separator).map(part).collect()
}

fn is_separator(character: char) -> bool {
    !character.is_alphanumeric()
}

fn has_digit(word: &str) -> bool {
    word.bytes().any(|byte| byte.is_ascii_digit())
}

/// Whether two version files differ only in the commit that they give the variable `commit_id`, as setuptools-scm writes it.
pub(crate) fn differs_only_in_commit_id(one: &str, other: &str) -> bool {
    fn statement(line: &str) -> Option<&str> {
        let (names, value) = line.rsplit_once(" = ").filter(|(names, _)| names.ends_with("commit_id"))?;
        let id = value.strip_prefix(['\'', '"'])?.strip_suffix(['\'', '"'])?.strip_prefix('g')?;
        id.bytes().all(|byte| byte.is_ascii_hexdigit()).then_some(names)
    }
    let is_alike = |(own, its): (&str, &str)| own == its || statement(own).is_some_and(|names| Some(names) == statement(its));
    one.lines().count() == other.lines().count() && one.lines().zip(other.lines()).all(is_alike)
}
