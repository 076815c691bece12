//! The report of `--against`, which searches a project for the releases of a list. It has the layout of a scan.

use std::fmt::Write as _;

use quorate_proto::Purl;

use super::{Checked, Report};
use crate::advice::Decision;
use crate::row::{Outcome, Row};
use crate::state::RowState;
use crate::text::{Paint, Tone, count, plain, sentence};

impl Report {
    pub(super) fn search_for_terminal(&self, paint: Paint) -> String {
        let mut text: String = self.findings().map(|row| entry(row, paint)).collect();
        let _ = writeln!(text, "{}{}.", self.files(), self.summary());
        text + &self.conclusion("Remove each listed release.", paint)
    }

    /// Says what was searched and found. `found` counts the rows by their state, as in `1 listed, 2 unclear`.
    pub(super) fn search_counts(&self, Checked { files, packages, listed }: Checked, found: &str) -> String {
        let doubts: Vec<_> = self.packages.iter().filter(|row| row.is(RowState::Unclear) || row.is(RowState::NotRead)).collect();
        let result = match doubts.as_slice() {
            _ if self.totals.contains_key(RowState::Listed.name()) => found.to_owned(),
            [] if found.is_empty() => "none is listed".to_owned(),
            [] => format!("none is listed, but {found}"),
            _ if doubts.iter().all(|row| row.outcome == Outcome::Ignored) => format!("{found}, accepted by the baseline"),
            _ => format!("{found}, so a listed package cannot be ruled out"),
        };
        let places = count(files, if self.images.is_empty() { "file" } else { "image" });
        format!("Searched {} in {places} for {}: {result}", count(packages, "package"), count(listed, "release"))
    }
}

fn entry(row: &Row, paint: Paint) -> String {
    let (label, tone) = match row.outcome {
        Outcome::Violated => (Decision::Fail.label(), Tone::Bad),
        Outcome::NotEnoughEvidence if row.is(RowState::NotRead) => (Decision::Error.label(), Tone::Bad),
        Outcome::NotEnoughEvidence => (Decision::Hold.label(), Tone::Unsure),
        _ => ("WARN", Tone::Unsure),
    };
    let (title, place) = match row.package.parse::<Purl>() {
        Ok(purl) => {
            (format!("{} {}", purl.path(), purl.version().unwrap_or_default()), format!("{}, {}", purl.package_type(), row.place()))
        }
        Err(_) => (row.package.clone(), row.place()),
    };
    let lead = if row.is(RowState::Listed) { "It is on the list" } else { "Check this by hand" };
    format!(
        "{} {}  {}\n      {lead}: {}.\n\n",
        paint.tone(tone, &format!("{label:<5}")),
        paint.tone(Tone::Head, &plain(title.trim_end())),
        paint.tone(Tone::Faint, &format!("({})", plain(&place))),
        sentence(&row.reason_with_advice())
    )
}
