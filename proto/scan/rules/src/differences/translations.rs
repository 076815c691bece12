//! Compares compiled translations by their messages, because each compiler of gettext's `.mo` format writes other bytes.

use std::collections::HashSet;

const MAGIC: u32 = 0x9504_12de;

/// Returns whether both files are compiled translations, and `published` has no message that `rebuilt` lacks.
pub(super) fn has_no_other_message(published: &[u8], rebuilt: &[u8]) -> bool {
    messages(published).zip(messages(rebuilt)).is_some_and(|(own, made)| own.is_subset(&made))
}

/// Returns each original text with its translation. The header is left out, because compilers add their own lines to it.
fn messages(file: &[u8]) -> Option<HashSet<(&[u8], &[u8])>> {
    let number = |place: usize| usize::try_from(u32::from_le_bytes(*file.get(place..)?.first_chunk()?)).ok();
    file.starts_with(&MAGIC.to_le_bytes()).then_some(())?;
    // Each row of a table has the length of a text, and then its place.
    let text = |table: usize, index: usize| {
        let row = table.checked_add(index.checked_mul(8)?)?;
        file.get(number(row.checked_add(4)?)?..)?.get(..number(row)?)
    };
    let (count, originals, translations) = (number(8)?, number(12)?, number(16)?);
    let (mut all, mut bytes_left) = (HashSet::new(), file.len());
    for index in 0..count {
        let (original, translation) = (text(originals, index)?, text(translations, index)?);
        // Overlapping texts could make a small file take very long.
        bytes_left = bytes_left.checked_sub(original.len() + translation.len() + 1)?;
        all.extend((!original.is_empty()).then_some((original, translation)));
    }
    Some(all)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn compiled(header: &str, translation: &str) -> Vec<u8> {
        let (texts, mut place) = (["", "Yes", header, translation], 52);
        let mut numbers = vec![MAGIC, 0, 2, 20, 36];
        for length in texts.map(|text| u32::try_from(text.len()).unwrap()) {
            numbers.extend([length, place]);
            place += length + 1;
        }
        numbers.into_iter().flat_map(u32::to_le_bytes).chain(texts.join("\0").into_bytes()).collect()
    }

    #[test]
    fn only_the_header_and_the_layout_may_differ() {
        let rebuilt = compiled("Generated-By: one", "Ja");
        assert!(has_no_other_message(&compiled("Generated-By: another", "Ja"), &rebuilt));
        assert!(!has_no_other_message(&compiled("Generated-By: one", "<script>"), &rebuilt));
        for length in 0..rebuilt.len() {
            assert!(!has_no_other_message(&rebuilt[..length], &rebuilt), "{length}");
        }
    }
}
