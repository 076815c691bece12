//! A Markdown table for tickets and chats.

use std::fmt::Write as _;

use quorate_report::text::{count, visible};

use super::{operators, path, reasons};
use crate::commands::affected::list::List;

pub(super) fn write(list: &List) -> String {
    let mut text = format!(
        "**{} affected** by {}, as of {}\n",
        count(list.artifacts.len(), "artifact"),
        code(&list.question),
        list.asked_at.whole_seconds()
    );
    for note in list.notes() {
        let _ = writeln!(text, "\n- {}", code(&note));
    }
    if !list.artifacts.is_empty() {
        // Without an empty line the table would belong to the last note.
        text += "\n| package | file | SHA-256 | verdict | because | signed by |\n|---|---|---|---|---|---|\n";
    }
    for affected in &list.artifacts {
        let (artifact, way) = (&affected.artifact, path(affected));
        let because = if way.is_empty() { reasons(affected).into_iter().collect() } else { way };
        let listed = |texts: &[String]| texts.iter().map(|text| code(text)).collect::<Vec<_>>().join(", ");
        let signers: Vec<String> = operators(affected).into_iter().map(str::to_owned).collect();
        let [package, file] = [artifact.slot.package.to_string(), artifact.slot.file.to_string()].map(|text| code(&text));
        let (digest, state) = (code(&artifact.digest.to_hex()), affected.state.name());
        let _ = writeln!(text, "| {package} | {file} | {digest} | {state} | {} | {} |", listed(&because), listed(&signers));
    }
    text
}

/// A code span, in which nothing has a meaning. Its fence is longer than any run of backticks in the text. A pipe would end the cell
/// of a table, even in a code span.
pub(super) fn code(text: &str) -> String {
    let text = visible(text).replace('|', "\\u{7c}");
    let longest = text.split(|c| c != '`').map(str::len).max().unwrap_or_default();
    let fence = "`".repeat(longest + 1);
    let space = if text.starts_with('`') || text.ends_with('`') || text.is_empty() { " " } else { "" };
    format!("{fence}{space}{text}{space}{fence}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_ends_its_code_span_or_its_cell() {
        assert_eq!(code("flit-core"), "`flit-core`");
        assert_eq!(code("a`b``c"), "```a`b``c```");
        assert_eq!(code("`x`"), "`` `x` ``");
        assert_eq!(code("a\\|b\n| c"), "`a\\\\u{7c}b\\n\\u{7c} c`");
    }
}
