//! Splits code into the words that stay the same from release to release, so that new code stands out.

use std::sync::LazyLock;

/// The minimum length of a word, in bytes. Shorter words are ignored, because minifiers invent them.
const WORD_BYTES_MIN: usize = 4;
/// The words in the usual notations of a time.
const TIME_WORDS: &str = "Monday Tuesday Wednesday Thursday Friday Saturday Sunday January February March April May June July August \
                          September October November December GMT UTC";

/// Returns the words of `text` that help to tell one program from another.
///
/// Words with digits are skipped, because they are usually versions, timestamps or hashes, which change with every release. So are the
/// names of days and months.
pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(is_separator).filter(|word| word.len() >= WORD_BYTES_MIN && !has_digit(word) && !is_time_word(word))
}

/// Returns whether `word` is one of the [`TIME_WORDS`], or its first three letters.
pub(crate) fn is_time_word(word: &str) -> bool {
    static ALL: LazyLock<Vec<&str>> = LazyLock::new(|| TIME_WORDS.split(' ').flat_map(|whole| [whole, &whole[..3]]).collect());
    word.starts_with(|first: char| first.is_ascii_uppercase()) && ALL.contains(&word)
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

#[cfg(test)]
mod tests {
    #[test]
    fn a_date_has_no_words() {
        assert_eq!(super::words("built('Sunday, June 2, 2024'); Marching(june)").collect::<Vec<_>>(), ["built", "Marching", "june"]);
    }
}
