//! Wraps prose at the terminal's width. Commands and lines of code stay on one line, and so does all output to a pipe or a file.

use console::{Term, measure_text_width, strip_ansi_codes};

/// The first words of the commands that our messages suggest.
const COMMANDS: [&str; 10] =
    ["journalctl", "loginctl", "quorate", "quorate-node", "quorate-coordinator", "echo", "export", "sudo", "apt-get", "uses:"];
/// The first characters of the lines of a diff, and of JSON.
const CODE_MARKS: [char; 4] = ['+', '-', '|', '{'];
/// The widest label, such as `FAIL  ` or `  votes   `, below whose text a line continues.
const LABEL_COLUMNS_MAX: usize = 24;
/// Continued lines are always indented, so that a package's text cannot pose as a line of our own.
const INDENT_MIN: usize = 2;

/// Prints a line like `eprintln!`, wrapped if standard error is a terminal.
#[macro_export]
macro_rules! say {
    ($($argument:tt)+) => {
        eprintln!("{}", $crate::wrap::for_stderr(&format!($($argument)+)))
    };
}

/// Wraps `text` if standard output is a terminal.
pub fn for_stdout(text: &str) -> String {
    for_terminal(text, &Term::stdout())
}

/// Wraps `text` if standard error is a terminal.
pub fn for_stderr(text: &str) -> String {
    for_terminal(text, &Term::stderr())
}

fn for_terminal(text: &str, terminal: &Term) -> String {
    let Some((_, columns)) = terminal.size_checked() else { return text.to_owned() };
    text.split('\n').map(|line| wrap(line, columns.into())).collect::<Vec<_>>().join("\n")
}

fn wrap(line: &str, columns: usize) -> String {
    let plain = strip_ansi_codes(line);
    let is_toml = plain.split_whitespace().nth(1) == Some("=");
    if is_toml || plain.trim_start().starts_with(CODE_MARKS) {
        return line.to_owned();
    }
    let indent = label_width(&plain).max(INDENT_MIN);
    let (mut wrapped, mut column) = (String::new(), 0);
    for piece in pieces(line) {
        let width = measure_text_width(piece.trim_end());
        if width > 0 && column > indent && column + width > columns {
            wrapped = format!("{}\n{:indent$}", wrapped.trim_end(), "");
            column = indent;
        }
        column += measure_text_width(&piece);
        wrapped += &piece;
    }
    wrapped
}

/// Returns the column at which a line's text begins, after its indentation and its label or number.
fn label_width(line: &str) -> usize {
    let head: String = line.chars().take(LABEL_COLUMNS_MAX).collect();
    let gap = head.rfind("  ").map_or(0, |at| at + 2);
    let is_label = |word: &&str| ["note:", "hint:", "error:", "ERROR"].contains(word) || matches!(word.as_bytes(), [b'1'..=b'9', b'.']);
    measure_text_width(&head[..gap]) + head[gap..].split(' ').next().filter(is_label).map_or(0, |word| word.len() + 1)
}

/// Splits a line into the pieces that stay together, each with the space after it: a word, a span in backticks, or a final
/// command or quoted argument.
fn pieces(line: &str) -> Vec<String> {
    let mut pieces: Vec<String> = Vec::new();
    let mut is_command = false;
    for word in line.split_inclusive(' ') {
        match pieces.last_mut() {
            Some(last) if is_command || last.matches('`').count() % 2 == 1 => last.push_str(word),
            last => {
                let follows_label = last.is_none_or(|last| last == " " || last.ends_with(": "));
                is_command = follows_label && (word.starts_with('\'') || COMMANDS.contains(&strip_ansi_codes(word).trim_end()));
                pieces.push(word.to_owned());
            }
        }
    }
    pieces
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prose_continues_below_its_label() {
        for (line, expected) in [
            ("  votes  five of five agree on it", "  votes  five of five\n         agree on it"),
            ("  1. Do not install it anywhere.", "  1. Do not install it\n     anywhere."),
            ("\u{1b}[31mFAIL\u{1b}[0m  it has no commit at all", "\u{1b}[31mFAIL\u{1b}[0m  it has no commit\n      at all"),
            ("a package with a name Scan passed.", "a package with a name\n  Scan passed."),
        ] {
            assert_eq!(wrap(line, 22), expected);
        }
    }

    #[test]
    fn commands_and_code_stay_on_one_line() {
        for (line, expected) in [
            ("  Full diff: quorate diff npm:a 1.0.0 2.0.0", "  Full diff:\n  quorate diff npm:a 1.0.0 2.0.0"),
            ("    quorate diff npm:a 1.0.0 2.0.0", "    quorate diff npm:a 1.0.0 2.0.0"),
            ("hint: run `cargo install --locked` first", "hint: run\n      `cargo install --locked`\n      first"),
            ("reason = 'it adds a build date'", "reason = 'it adds a build date'"),
            ("    + import os; import sys; run()", "    + import os; import sys; run()"),
        ] {
            assert_eq!(wrap(line, 22), expected);
        }
    }
}
