//! A report as `JUnit` and CSV.

use std::fmt::Write as _;

use quorate_tally::Severity;

use super::Report;
use crate::row::{Outcome, Row};
use crate::state::RowState;
use crate::text::{csv_cell, sentence};

impl Report {
    pub(super) fn junit(&self) -> String {
        let failures = self.failing.iter().filter(|fails| **fails).count();
        let mut text = format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuite name=\"quorate\" tests=\"{}\" failures=\"{failures}\">\n",
            self.packages.len()
        );
        for ((row, action), fails) in self.rows_with_actions().zip(&self.failing) {
            let file = markup(&row.file);
            let line = row.line.map_or_default(|line| format!(" line=\"{line}\""));
            let _ = write!(text, "  <testcase classname=\"{file}\" name=\"{}\" file=\"{file}\"{line}>", markup(&row.package));
            let reason = markup(&row.reason_with_advice());
            if *fails {
                let _ = write!(text, "<failure type=\"{}\">{reason}{}</failure>", row.state, row.source_suffix());
            } else if row.outcome == Outcome::NotEnoughEvidence || row.is_accepted || row.is_warned_finding() {
                let _ = write!(text, "<skipped message=\"allowed: {reason}\"/>");
            } else if row.is(RowState::NotInstalled) {
                text.push_str("<skipped message=\"not installed on the target\"/>");
            } else if row.is(RowState::Private) {
                text.push_str("<skipped message=\"private, not checked\"/>");
            }
            if !row.other_files.is_empty() {
                let names: Vec<_> = row.other_files.iter().map(|file| markup(&file.label())).collect();
                let _ = write!(text, "<system-out>not installed: {}</system-out>", names.join(", "));
            }
            let warnings: Vec<_> =
                action.into_iter().flat_map(crate::ActionReport::warnings).map(|warning| markup(&warning.line())).collect();
            if !warnings.is_empty() {
                let _ = write!(text, "<system-out>warning: {}</system-out>", warnings.join(" "));
            }
            text.push_str("</testcase>\n");
        }
        text + "</testsuite>\n"
    }

    pub(super) fn csv(&self) -> String {
        let row = |row: &Row| {
            let outcome = serde_json::to_value(row.outcome).expect("a word");
            let (severity, source) = (row.details.severity.map_or("", Severity::name), row.details.source());
            let reason = row.reason_with_advice();
            let cells = [&row.package, &row.state, outcome.as_str().unwrap_or_default(), &reason, &row.file, severity, &source];
            let line = row.line.map_or_default(|line| line.to_string());
            format!("{},{},{}\r\n", cells.map(|cell| csv_cell(&sentence(cell))).join(","), csv_cell(&row.other_labels()), csv_cell(&line))
        };
        "package,state,outcome,reason,file,severity,source,other_files,line\r\n".to_owned()
            + &self.packages.iter().map(row).collect::<String>()
    }
}

/// Text for XML.
fn markup(text: &str) -> String {
    sentence(text).replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
