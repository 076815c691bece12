//! Computes the changed lines of a file, in a form in which one injected statement is readable.
//!
//! Minified JavaScript is formatted first. Any other long line is split, so that no code is hidden beyond the edge of the screen.

use std::borrow::Cow;
use std::time::Duration;

use quorate_rules::contents::file_kinds::{extension, is_compiled};
use quorate_rules::syntax;
use quorate_rules::upgrade::changes::FileChange;

/// The length in bytes from which a line suggests minified code.
const MINIFIED_BYTES_MIN: usize = 500;
/// The most characters in a line of a diff.
const LINE_CHARS_MAX: usize = 200;
/// The longest run of blanks that is kept. A longer one could push code out of sight.
const BLANKS_MAX: usize = 40;
/// The unchanged lines that are shown before and after each change.
const CONTEXT_LINES: usize = 2;
/// The time for finding the smallest diff. After it, the diff is still correct, but marks more lines as changed.
const SEARCH_MAX: Duration = Duration::from_secs(3);
/// The extensions of files that are shown as text whatever bytes they have, because an interpreter would still run them.
const SCRIPTS: [&str; 9] = ["js", "cjs", "mjs", "jsx", "ts", "py", "pth", "sh", "go"];

/// The changes in one file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TextDiff {
    /// The hunks of a unified diff.
    Lines {
        /// The hunks. Each line begins with `@@`, `+`, `-` or a space.
        hunks: String,
        /// Whether both texts were formatted first, so that the line numbers are not those of the file.
        is_formatted: bool,
    },
    /// The file is not text.
    Binary {
        /// The size of the earlier file, in bytes.
        bytes_before: usize,
        /// The size of the published file, in bytes.
        bytes_after: usize,
    },
    /// The package is too large for this file to be kept in memory.
    TooLarge,
}

impl TextDiff {
    pub(super) fn of(change: &FileChange<'_>) -> Self {
        if change.origin.is_some() && change.after.is_none() {
            return Self::TooLarge;
        }
        Self::between(change.path, change.before.unwrap_or_default(), change.after.unwrap_or_default())
    }

    fn between(path: &str, before: &[u8], after: &[u8]) -> Self {
        if is_binary(path, before) || is_binary(path, after) {
            return Self::Binary { bytes_before: before.len(), bytes_after: after.len() };
        }
        let is_minified = [before, after].iter().any(|text| text.split(|byte| *byte == b'\n').any(|line| line.len() >= MINIFIED_BYTES_MIN));
        let formatted = is_minified.then(|| syntax::formatted(path, before).zip(syntax::formatted(path, after))).flatten();
        // The formatter drops some comments. If that removes every difference, the diff shows the original texts.
        match formatted.filter(|(before, after)| before != after) {
            Some((before, after)) => Self::Lines { hunks: hunks(&before, &after), is_formatted: true },
            None => Self::Lines { hunks: hunks(&String::from_utf8_lossy(before), &String::from_utf8_lossy(after)), is_formatted: false },
        }
    }
}

fn is_binary(path: &str, content: &[u8]) -> bool {
    let is_text = !content.contains(&0) || str::from_utf8(content).is_ok();
    !SCRIPTS.contains(&extension(path)) && ((is_compiled(path, content) && !content.is_empty()) || !is_text)
}

fn hunks(before: &str, after: &str) -> String {
    let [before, after] = [before, after].map(|text| text.lines().flat_map(short_lines).collect::<Vec<_>>());
    let [before, after] = [&before, &after].map(|lines| lines.iter().map(AsRef::as_ref).collect::<Vec<&str>>());
    let diff = similar::TextDiff::configure().timeout(SEARCH_MAX).diff_slices(&before, &after);
    diff.unified_diff().context_radius(CONTEXT_LINES).missing_newline_hint(false).to_string()
}

/// Splits a long line after each statement and brace, so that an insertion changes only a few of the resulting lines.
fn short_lines(line: &str) -> Vec<Cow<'_, str>> {
    if line.len() <= LINE_CHARS_MAX && !line.contains(&" ".repeat(BLANKS_MAX * 2)) && line.matches('\t').count() < BLANKS_MAX / 2 {
        return vec![Cow::Borrowed(line)];
    }
    let mut lines = Vec::new();
    for statement in line.split_inclusive([';', '{', '}']) {
        let characters = without_padding(statement);
        lines.extend(characters.chunks(LINE_CHARS_MAX).map(|chunk| Cow::Owned(chunk.iter().collect())));
    }
    lines
}

/// Replaces each long run of blanks with an ellipsis between two spaces.
fn without_padding(text: &str) -> Vec<char> {
    let characters: Vec<_> = text.chars().collect();
    let runs = characters.chunk_by(|one, other| one.is_whitespace() == other.is_whitespace());
    runs.flat_map(|run| if run.len() > BLANKS_MAX && run[0].is_whitespace() { &[' ', '…', ' '] } else { run }).copied().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const INJECTED: &str = "never_reviewed();";

    fn added_lines(path: &str, before: &[u8], after: &[u8]) -> Vec<String> {
        let TextDiff::Lines { hunks, .. } = TextDiff::between(path, before, after) else { panic!("{path} is text") };
        hunks.lines().filter_map(|line| line.strip_prefix('+')).map(|line| line.trim().to_owned()).collect()
    }

    #[test]
    fn a_statement_in_a_minified_file_gets_a_line_of_its_own() {
        let half = "function f(a){return a+1}f(2);".repeat(100);
        // The second file has no formatter.
        for path in ["bundle.js", "bundle.css"] {
            let added = added_lines(path, format!("{half}{half}").as_bytes(), format!("{half}{INJECTED}{half}").as_bytes());
            assert_eq!(added, [INJECTED], "{path}");
        }
    }

    #[test]
    fn neither_blanks_nor_binary_bytes_hide_a_statement() {
        let padded = format!("run();{}{INJECTED}", " ".repeat(300));
        assert!(added_lines("a.py", b"run();", padded.as_bytes()).contains(&format!("… {INJECTED}")));
        let with_bytes = [b"// \0\xff\n", INJECTED.as_bytes()].concat();
        assert!(added_lines("a.js", b"", &with_bytes).contains(&INJECTED.to_owned()));
    }

    #[test]
    fn compiled_code_has_only_a_size() {
        assert_eq!(TextDiff::between("a.so", b"", b"\x7fELF\0"), TextDiff::Binary { bytes_before: 0, bytes_after: 5 });
    }
}
