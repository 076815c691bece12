//! Text for terminals: colours, and protection against hostile text.
//!
//! Text from a statement, an archive or a server may contain control characters that move the cursor or reorder a line.
//! [`plain`] and [`json_line`] escape them, so all such text passes one of the two before it is printed.

use std::fmt::Write as _;

use quorate_proto::is_hidden;
use serde::Serialize;

/// Foreign text is cut at this number of characters.
const SHOWN_CHARS_MAX: usize = 300;

/// A headline or a reason is cut at this number of characters. It has several foreign texts, and ends with words of our own.
const SENTENCE_CHARS_MAX: usize = 1000;

/// Whether text is coloured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Paint {
    /// With ANSI colours.
    Colour,
    /// Without colours.
    Plain,
}

/// The meaning of a piece of text, which decides its colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    /// Good news.
    Good,
    /// A problem.
    Bad,
    /// Neither good nor bad, or not known.
    Unsure,
    /// Less important than the rest.
    Faint,
    /// A heading.
    Head,
}

impl Paint {
    /// Colours `text`, unless colours are off.
    pub fn tone(self, tone: Tone, text: &str) -> String {
        let code = match tone {
            Tone::Good => 32,
            Tone::Bad => 31,
            Tone::Unsure => 33,
            Tone::Faint => 2,
            Tone::Head => 1,
        };
        match self {
            Self::Colour => format!("\u{1b}[{code}m{text}\u{1b}[0m"),
            Self::Plain => text.to_owned(),
        }
    }
}

/// Foreign text on one line. Control, bidirectional and invisible characters are escaped, and long text is cut.
pub fn plain(text: &str) -> String {
    escaped(text, SHOWN_CHARS_MAX, is_hidden)
}

/// A headline or a reason on one line. Escapes like [`plain`], but has room for several names.
pub fn sentence(text: &str) -> String {
    escaped(text, SENTENCE_CHARS_MAX, is_hidden)
}

/// A line of foreign source code. Tabs stay, other control characters are escaped, and it is cut at `chars_max`.
pub fn source_line(line: &str, chars_max: usize) -> String {
    escaped(line, chars_max, |c| c != '\t' && is_hidden(c))
}

fn escaped(line: &str, chars_max: usize, needs_escape: impl Fn(char) -> bool) -> String {
    let mut shown = String::with_capacity(line.len().min(chars_max));
    for (count, c) in line.chars().enumerate() {
        if count == chars_max {
            shown.push('…');
            break;
        }
        if needs_escape(c) { shown.extend(c.escape_default()) } else { shown.push(c) }
    }
    shown
}

/// Escapes like [`plain`], but cuts nothing. For our own errors and notes, which may quote foreign text.
pub fn visible(text: &str) -> String {
    escaped(text, usize::MAX, is_hidden)
}

/// The name of an enum's value, as in the JSON.
pub fn word(value: &impl Serialize) -> String {
    serde_json::to_value(value).ok().and_then(|value| value.as_str().map(plain)).unwrap_or_default()
}

/// An error and all its causes in one line.
pub fn with_causes(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {}", with_causes(cause)))
}

/// A value as one line of JSON that is safe to print on a terminal.
pub fn json_line(value: &impl Serialize) -> String {
    let json = serde_json::to_string(value).expect("views hold nothing that JSON cannot say");
    let mut safe = String::with_capacity(json.len() + 1);
    // These characters occur only inside JSON strings, where an escape has the same meaning.
    for c in json.chars() {
        if is_hidden(c) {
            // JSON escapes some characters as two UTF-16 units.
            for unit in c.encode_utf16(&mut [0; 2]) {
                let _ = write!(safe, "\\u{unit:04x}");
            }
        } else {
            safe.push(c);
        }
    }
    safe.push('\n');
    safe
}

/// A cell of a CSV file. A text that a spreadsheet would take for a formula gets an apostrophe in front.
pub fn csv_cell(text: &str) -> String {
    let text = visible(text);
    let guard = if text.starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']) { "'" } else { "" };
    format!("\"{guard}{}\"", text.replace('"', "\"\""))
}

/// A code span of Markdown, in which nothing has a meaning. Its fence is longer than any run of backticks in the text. A pipe would end the cell
/// of a table, even in a code span.
pub fn code_span(text: &str) -> String {
    let text = visible(text).replace('|', "\\u{7c}");
    let longest = text.split(|c| c != '`').map(str::len).max().unwrap_or_default();
    let fence = "`".repeat(longest + 1);
    let space = if text.starts_with('`') || text.ends_with('`') || text.is_empty() { " " } else { "" };
    format!("{fence}{space}{text}{space}{fence}")
}

/// A number with its noun, in singular or plural.
pub fn count(number: usize, noun: &str) -> String {
    if number == 1 { format!("1 {noun}") } else { format!("{number} {noun}s") }
}

/// The first 12 hex digits of a digest or key. For display only: too short to identify anything safely.
pub fn short(text: &str) -> String {
    let (prefix, hex) = text.split_once(':').map_or(("", text), |(prefix, hex)| (prefix, hex));
    let head: String = hex.chars().take(12).collect();
    if prefix.is_empty() { plain(&head) } else { plain(&format!("{prefix}:{head}")) }
}

/// Returns the first 7 digits of a commit's ID, as git shows it. For display only.
pub fn short_commit(commit: &str) -> String {
    commit.chars().take(7).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn foreign_text_cannot_move_the_cursor_or_reorder_a_line() {
        assert_eq!(plain("a\u{1b}[2Jb\r\n"), "a\\u{1b}[2Jb\\r\\n");
        assert_eq!(plain("exe\u{202e}gpj.sh"), "exe\\u{202e}gpj.sh");
        assert_eq!(plain("\u{9b}31m"), "\\u{9b}31m");
        assert_eq!(plain("naïve – 日本"), "naïve – 日本");
    }

    #[test]
    fn source_code_keeps_its_tabs_but_no_other_control_characters() {
        assert_eq!(source_line("\ta\u{1b}[2J\r", 80), "\ta\\u{1b}[2J\\r");
        assert_eq!(source_line("abcd", 3), "abc…");
    }

    #[test]
    fn long_foreign_text_is_cut() {
        assert_eq!(plain(&"x".repeat(1000)).chars().count(), SHOWN_CHARS_MAX + 1);
    }

    #[test]
    fn json_escapes_control_characters_without_changing_the_value() {
        let text = "a\u{9b}b\u{202e}c\u{1b}\u{e0001}";
        let line = json_line(&text);
        assert_eq!(line, "\"a\\u009bb\\u202ec\\u001b\\udb40\\udc01\"\n");
        assert_eq!(serde_json::from_str::<String>(&line).expect("JSON"), text);
    }

    #[test]
    fn no_cell_of_a_table_is_a_formula() {
        for (text, cell) in [
            ("pkg:pypi/click@8", "\"pkg:pypi/click@8\""),
            ("=HYPERLINK(\"x\")", "\"'=HYPERLINK(\"\"x\"\")\""),
            ("@SUM(1)", "\"'@SUM(1)\""),
            ("a\r\n=1", "\"a\\r\\n=1\""),
        ] {
            assert_eq!(csv_cell(text), cell);
        }
    }

    #[test]
    fn no_text_ends_its_code_span_or_its_cell() {
        assert_eq!(code_span("flit-core"), "`flit-core`");
        assert_eq!(code_span("a`b``c"), "```a`b``c```");
        assert_eq!(code_span("`x`"), "`` `x` ``");
        assert_eq!(code_span("a\\|b\n| c"), "`a\\\\u{7c}b\\n\\u{7c} c`");
    }

    #[test]
    fn text_is_coloured_only_on_request() {
        assert_eq!(Paint::Plain.tone(Tone::Bad, "suspect"), "suspect");
        assert!(Paint::Colour.tone(Tone::Bad, "suspect").contains("\u{1b}[31m"));
    }
}
