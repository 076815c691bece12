//! Reads Debian's control files (deb822): dpkg's status, apt's sources, indexes, `.dsc` and `.buildinfo`.

use deb822_fast::borrowed::{BorrowedField, BorrowedParagraph, iter_paragraphs_borrowed, parse_borrowed};

/// The fields of a paragraph, as names and values. The lines of a long value are joined by newlines.
pub type Paragraph = Vec<(String, String)>;

/// Splits a deb822 text into its paragraphs.
pub fn paragraphs(text: &str) -> Vec<Paragraph> {
    let owned = |field: &BorrowedField<'_>| (field.name().to_owned(), field.join());
    iter_paragraphs_borrowed(&cleaned(text)).flatten().map(|paragraph| paragraph.iter().map(owned).collect()).collect()
}

/// The value of a field. Case does not matter in its name.
pub fn value<'a>(paragraph: &'a Paragraph, name: &str) -> Option<&'a str> {
    paragraph.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
}

/// Picks one-line fields from the text of a paragraph. Case does not matter in names, and the last of repeated fields counts.
pub fn fields<const N: usize>(text: &str, names: [&str; N]) -> [Option<String>; N] {
    let pick = |text: &str| {
        let paragraphs = parse_borrowed(text.trim_start_matches('\u{feff}')).ok()?;
        Some(names.map(|name| {
            let field =
                paragraphs.iter().flat_map(BorrowedParagraph::iter).filter(|field| field.name().eq_ignore_ascii_case(name)).last()?;
            Some(field.lines().first()?.trim().to_owned())
        }))
    };
    // Indexes are large and well formed, so cleaning is only the second attempt.
    pick(text).or_else(|| pick(&cleaned(text))).unwrap_or([const { None }; N])
}

/// Removes a byte order mark, white space at line ends, and lines that belong to no field, such as those of a signature. The parser
/// accepts every text that remains.
fn cleaned(text: &str) -> String {
    let (mut kept, mut is_in_field) = (String::with_capacity(text.len() + 1), false);
    for line in text.trim_start_matches('\u{feff}').lines().map(str::trim_end) {
        let is_kept = match line.as_bytes() {
            [] => true,
            [b' ' | b'\t', ..] => is_in_field,
            [b'#' | b':' | b'\r', ..] => false,
            _ => line.contains(':'),
        };
        if is_kept {
            kept.extend([line, "\n"]);
            is_in_field = !line.is_empty();
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_ends_comments_case_and_signatures_do_not_matter() {
        let plain = "Source: a\nFiles:\n one\n two\n\nSource: b";
        let field = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let expected = [vec![field("Source", "a"), field("Files", "\none\ntwo")], vec![field("Source", "b")]];
        for text in [
            plain.to_owned(),
            format!("\u{feff}{}", plain.replace('\n', "\r\n")),
            plain.replace('\n', " \t\n"),
            plain.replace('\n', "\n# note: x\n"),
            format!("-----BEGIN PGP SIGNED MESSAGE-----\n stray\n\n{plain}\n-----BEGIN PGP SIGNATURE-----\n\nAAAA\n"),
        ] {
            assert_eq!(paragraphs(&text), expected, "{text:?}");
        }
        assert_eq!(value(&expected[0], "SOURCE"), Some("a"));
        assert_eq!(fields("stray\nA: 1", ["A"]), [Some("1".to_owned())]);
        assert_eq!(fields("A: 1\r\na: 2\r\nText: x\r\n B: 3\r\n", ["A", "B"]), [Some("2".to_owned()), None]);
    }

    proptest::proptest! {
        #[test]
        fn no_line_hides_the_paragraphs_after_it(text in "[aé:# \t\r\n]{0,40}") {
            let all = paragraphs(&format!("{text}\n\nLast: 1"));
            assert_eq!(all.last().and_then(|last| value(last, "Last")), Some("1"));
        }
    }
}
