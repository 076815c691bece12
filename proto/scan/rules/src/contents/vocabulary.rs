//! Splits code into the words that stay the same from release to release, so that new code stands out.

/// The minimum length of a word, in bytes. Shorter words are ignored, because minifiers invent them.
const WORD_BYTES_MIN: usize = 4;

/// Returns the words of `text` that help to tell one program from another.
///
/// Words with digits are skipped, because they are usually versions, timestamps or hashes, which change with every release.
pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(is_separator).filter(|word| word.len() >= WORD_BYTES_MIN && !has_digit(word))
}

/// Replaces each word that contains a digit with `0`, so that versions, timestamps and hashes do not affect comparisons.
pub(crate) fn masked(piece: &str) -> String {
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
