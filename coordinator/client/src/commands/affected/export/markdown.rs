//! A Markdown table for tickets and chats.

use std::fmt::Write as _;

use quorate_report::text::{code_span as code, count};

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
