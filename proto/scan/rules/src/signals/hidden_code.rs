//! Finds code that whitespace has pushed off the screen, where the reviewer of a commit does not see it.

use quorate_proto::track_record::{Departure, DepartureKind, Weight};

use crate::capability::has_patterns;
use crate::contents::file_kinds::{extension, is_compiled, is_inert};

/// The width of a gap that hides what follows it, in columns. Honest code aligns tables with gaps of up to about 160.
const HIDING_COLUMNS: usize = 200;
const TAB_COLUMNS: usize = 4;

/// Returns whether files like the one at `path` are searched: source code, scripts, and YAML, which holds the scripts of actions.
pub fn is_searched(path: &str) -> bool {
    match extension(path) {
        "class" => false,
        other => has_patterns(path) || (["", "sh", "bash", "ps1", "yml", "yaml"].contains(&other) && !is_inert(path, b"")),
    }
}

/// Returns the risk signal for a file that has hidden code.
pub fn signal(path: &str, content: &[u8]) -> Option<Departure> {
    let is_text = is_searched(path) && !is_compiled(path, content);
    let has_hidden_code = is_text && has_hiding_gap(&String::from_utf8_lossy(content), extension(path) == "go");
    has_hidden_code.then(|| Departure::new(Weight::Notable, DepartureKind::HiddenCode).about(path))
}

/// Indentation counts only beyond that of the previous line, because generated code can be nested very deeply.
///
/// Go's formatter aligns the comments after the rows of a table, however long those rows are.
fn has_hiding_gap(text: &str, aligns_comments: bool) -> bool {
    let mut previous_indentation = 0;
    let mut is_indentation = true;
    let mut gap = 0;
    for (at, character) in text.char_indices() {
        match character {
            '\n' => (gap, is_indentation) = (0, true),
            '\t' => gap += TAB_COLUMNS,
            _ if character.is_whitespace() => gap += 1,
            // An invisible character must not split a gap.
            '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' => {}
            _ => {
                let usual = if is_indentation { std::mem::replace(&mut previous_indentation, gap) } else { 0 };
                if gap >= usual + HIDING_COLUMNS && !(aligns_comments && text[at..].starts_with("//")) {
                    return true;
                }
                (gap, is_indentation) = (0, false);
            }
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_wide_gap_before_code_is_a_signal() {
        let gap = " ".repeat(HIDING_COLUMNS);
        let nested: Vec<_> = (0..200).map(|depth| format!("{}nest(\n", "  ".repeat(depth))).collect();
        for (path, text, is_hidden) in [
            ("a.config.mjs", format!("export default config;{gap}run();\n"), true),
            ("a.py", format!("import os{};run()", "\t".repeat(50)), true),
            ("a.js", format!("done();\r\n\r\n{gap}run();"), true),
            ("a.js", format!("done();{}run();", "\u{a0}\u{feff}".repeat(HIDING_COLUMNS)), true),
            ("a.js", format!("done();{}run();", &gap[1..]), false),
            ("a.js", format!("done();{gap}\r\nrun();{gap}"), false),
            ("a.js", nested.concat(), false),
            ("action.yml", format!("run: greet;{gap}run"), true),
            ("bin/greet", format!("greet;{gap}run"), true),
            ("a.go", format!("{{1, 2}},{gap}// Two numbers."), false),
            ("README.md", format!("| a{gap}| b |"), false),
        ] {
            assert_eq!(signal(path, text.as_bytes()).is_some(), is_hidden, "{path}: {text:?}");
        }
    }
}
