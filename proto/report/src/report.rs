//! The report of an audit, for people and for other programs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use quorate_lockfile::Target;
use quorate_proto::Digest;
use quorate_tally::Severity;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::row::{NOT_INSTALLED, Outcome, Row};
use crate::text::{Paint, Tone, count, csv_cell, json_line, plain};

/// Version of the JSON output.
const SCHEMA_VERSION: u32 = 1;

/// Packages of one state that people see by name. The others are counted.
const SHOWN_MAX: usize = 20;

/// The formats of a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Text for people.
    Human,
    /// JSON with every package.
    Json,
    /// SARIF 2.1.0, which code hosts show beside the file.
    Sarif,
    /// `JUnit`, which build servers show as tests.
    Junit,
    /// A table for comments and summaries.
    Markdown,
    /// Comma-separated values, with every package.
    Csv,
}

impl std::str::FromStr for Format {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Ok(match text {
            "human" => Self::Human,
            "json" => Self::Json,
            "sarif" => Self::Sarif,
            "junit" => Self::Junit,
            "markdown" => Self::Markdown,
            "csv" => Self::Csv,
            _ => return Err("expected human, json, sarif, junit, markdown or csv"),
        })
    }
}

/// All lines, the worst first.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    schema_version: u32,
    command: &'static str,
    #[serde(rename = "exit", serialize_with = "as_code")]
    outcome: Outcome,
    policy: Digest,
    /// The machines whose files were judged. Absent if all files were.
    #[serde(skip_serializing_if = "Option::is_none")]
    target: Option<String>,
    /// Number of packages by state.
    totals: BTreeMap<String, usize>,
    packages: Vec<Row>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
fn as_code<S: serde::Serializer>(outcome: &Outcome, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_u8(outcome.code())
}

/// What an earlier report had, as far as it matters here.
#[derive(Deserialize)]
struct Baseline {
    packages: Vec<Row>,
}

/// Accepts what an earlier report already had: the same package in the same state, and from the same address if it has one. What was
/// good then is not accepted when it is no longer.
pub fn accept(rows: &mut [Row], earlier: &str) -> Result<(), serde_json::Error> {
    let earlier: Baseline = serde_json::from_str(earlier)?;
    let known: BTreeSet<_> = earlier.packages.iter().filter(|known| known.outcome != Outcome::Met).map(Row::identity).collect();
    for row in rows.iter_mut().filter(|row| row.outcome > Outcome::Ignored) {
        if known.contains(&row.identity()) {
            row.outcome = Outcome::Ignored;
        }
    }
    Ok(())
}

impl Report {
    /// Makes a report under the policy with this digest. With `allow_unknown`, packages without enough evidence are warnings
    /// that do not change the exit code, except those from another host and those that an operator voted against.
    pub fn new(mut packages: Vec<Row>, allow_unknown: bool, policy: Digest) -> Self {
        packages.sort_by(|a, b| b.outcome.cmp(&a.outcome).then_with(|| a.state.cmp(&b.state)).then_with(|| a.package.cmp(&b.package)));
        let mut totals = BTreeMap::new();
        for package in &packages {
            *totals.entry(package.state.clone()).or_default() += 1;
        }
        let worst = packages.first().map_or(Outcome::Met, |worst| worst.outcome);
        let is_held = |row: &Row| row.outcome == Outcome::NotEnoughEvidence && !row.may_pass_as_unknown();
        let is_allowed = allow_unknown && worst == Outcome::NotEnoughEvidence && !packages.iter().any(is_held);
        let outcome = if is_allowed { Outcome::Ignored } else { worst };
        Self { schema_version: SCHEMA_VERSION, command: "audit", outcome, policy, target: None, totals, packages }
    }

    /// Names the machines whose files were judged.
    #[must_use]
    pub fn for_target(self, target: &Target) -> Self {
        Self { target: target.name(), ..self }
    }

    /// The worst outcome, which decides the exit code.
    pub const fn outcome(&self) -> Outcome {
        self.outcome
    }

    /// The text of the report. `paint` matters for people only.
    pub fn render(&self, format: Format, paint: Paint) -> String {
        match format {
            Format::Human => self.human(paint),
            Format::Json => json_line(self),
            Format::Sarif => json_line(&self.sarif()),
            Format::Junit => self.junit(),
            Format::Markdown => self.markdown(),
            Format::Csv => self.csv(),
        }
    }

    fn troubles(&self) -> impl Iterator<Item = &Row> {
        self.packages
            .iter()
            .filter(|package| package.outcome > Outcome::Ignored || (package.outcome == Outcome::Met && package.details.caveat.is_some()))
    }

    /// `212 of 240 packages meet the policy; 27 unknown, 1 suspect`.
    fn summary(&self) -> String {
        let met = self.packages.iter().filter(|package| package.outcome == Outcome::Met).count();
        let mut others: BTreeMap<&str, usize> = BTreeMap::new();
        for package in self.packages.iter().filter(|package| package.outcome != Outcome::Met) {
            *others.entry(&package.state).or_default() += 1;
        }
        let others: Vec<String> = others.iter().map(|(state, number)| format!("{number} {state}")).collect();
        let rest = if others.is_empty() { String::new() } else { format!("; {}", others.join(", ")) };
        format!("{met} of {} meet the policy{rest}", count(self.packages.len(), "package"))
    }

    /// The line `passed   rebuilt from git (210), signed source archive (2)`, about the packages that meet the policy. Empty without any.
    fn sources(&self) -> String {
        let mut kinds: BTreeMap<String, usize> = BTreeMap::new();
        for row in self.packages.iter().filter(|row| row.outcome == Outcome::Met && !row.details.sources.is_empty()) {
            let vouched = if row.state == "explained" { " with a vouched difference" } else { "" };
            *kinds.entry(row.details.source() + vouched).or_default() += 1;
        }
        let kinds: Vec<_> = kinds.iter().map(|(kind, number)| format!("{kind} ({number})")).collect();
        if kinds.is_empty() { String::new() } else { format!("passed   rebuilt from {}\n", kinds.join(", ")) }
    }

    /// The packages that the target leaves out, or of which it leaves out pinned files.
    fn left_out(&self) -> impl Iterator<Item = &Row> {
        self.packages.iter().filter(|row| row.state == NOT_INSTALLED || !row.other_files.is_empty())
    }

    /// Counts what the target leaves out, if anything.
    fn apart(&self) -> Option<String> {
        let (whole, partly): (Vec<&Row>, Vec<&Row>) = self.left_out().partition(|row| row.state == NOT_INSTALLED);
        let files: usize = partly.iter().map(|row| row.other_files.len()).sum();
        let numbers = [(whole.len(), "package"), (files, "other pinned file")].into_iter().filter(|(number, _)| *number > 0);
        let numbers: Vec<_> = numbers.map(|(number, noun)| count(number, noun)).collect();
        let target = self.target.as_ref().filter(|_| !numbers.is_empty())?;
        Some(format!("{}, not installed on {target}; --all-files judges them too", numbers.join(" and ")))
    }

    fn human(&self, paint: Paint) -> String {
        let mut text = String::new();
        let width = self.troubles().take(SHOWN_MAX).map(|row| row.package.chars().count()).max().unwrap_or_default().min(48);
        let mut shown: BTreeMap<&str, usize> = BTreeMap::new();
        for row in self.troubles() {
            if row.outcome < Outcome::Violated && row.details.may_pass_as_unknown() {
                let shown = shown.entry(&row.state).or_default();
                *shown += 1;
                if *shown > SHOWN_MAX {
                    continue;
                }
            }
            let (word, tone) = match row.outcome {
                Outcome::Violated => ("BLOCKED", Tone::Bad),
                _ if row.details.may_pass_as_unknown() => ("warning", Tone::Unsure),
                _ => ("HELD   ", Tone::Bad),
            };
            let (word, package) = (paint.tone(tone, word), plain(&row.package));
            let _ = writeln!(text, "{word}  {package:<width$}  {}: {}{}", row.graded_state(), plain(&row.reason), row.source_suffix());
        }
        for (state, number) in shown.iter().filter(|(_, number)| **number > SHOWN_MAX) {
            let _ = writeln!(text, "{}  and {} more: {state}", paint.tone(Tone::Unsure, "warning"), number - SHOWN_MAX);
        }
        let tone = if self.outcome <= Outcome::Warning { Tone::Good } else { Tone::Head };
        let apart = self.apart().map(|apart| format!("apart    {apart}\n")).unwrap_or_default();
        text + &self.sources() + &apart + &paint.tone(tone, &self.summary()) + "\n"
    }

    fn sarif(&self) -> serde_json::Value {
        let level = |outcome| if outcome == Outcome::Violated { "error" } else { "warning" };
        let result = |row: &Row| {
            json!({
                "ruleId": row.state,
                "level": level(row.outcome),
                "message": { "text": format!("{}: {}{}", row.package, row.reason, row.source_suffix()) },
                "properties": row.details,
                "locations": [{ "physicalLocation": { "artifactLocation": { "uri": row.file } } }],
                // GitHub tells the findings in one file apart by this member.
                "partialFingerprints": { "primaryLocationLineHash": Digest::of(row.package.as_bytes()).to_hex() },
            })
        };
        let rules: Vec<_> = self.totals.keys().map(|state| json!({ "id": state })).collect();
        let left_out = |row: &Row| json!({ "package": row.package, "state": row.state, "otherFiles": row.other_files });
        json!({
            "version": "2.1.0",
            "$schema": "https://json.schemastore.org/sarif-2.1.0.json",
            "runs": [{
                "tool": { "driver": { "name": "quorate", "version": env!("CARGO_PKG_VERSION"), "rules": rules } },
                "results": self.troubles().map(result).collect::<Vec<_>>(),
                "properties": { "target": self.target, "notInstalled": self.left_out().map(left_out).collect::<Vec<_>>() },
            }],
        })
    }

    fn junit(&self) -> String {
        let failures = self.packages.iter().filter(|row| row.outcome > Outcome::Warning).count();
        let mut text = format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuite name=\"quorate\" tests=\"{}\" failures=\"{failures}\">\n",
            self.packages.len()
        );
        for row in &self.packages {
            let _ = write!(text, "  <testcase classname=\"{}\" name=\"{}\">", markup(&row.file), markup(&row.package));
            if row.outcome > Outcome::Warning {
                let _ = write!(text, "<failure type=\"{}\">{}{}</failure>", row.state, markup(&row.reason), row.source_suffix());
            }
            if row.state == NOT_INSTALLED {
                text.push_str("<skipped message=\"not installed on the target\"/>");
            }
            if !row.other_files.is_empty() {
                let names: Vec<_> = row.other_files.iter().map(|file| markup(&file.label())).collect();
                let _ = write!(text, "<system-out>not installed: {}</system-out>", names.join(", "));
            }
            text.push_str("</testcase>\n");
        }
        text + "</testsuite>\n"
    }

    fn markdown(&self) -> String {
        let mut text = format!("{}\n", self.summary());
        if self.troubles().next().is_some() {
            text += "\n| package | state | reason | file | severity | source |\n|---|---|---|---|---|---|\n";
        }
        for Row { file, package, state, reason, details, .. } in self.troubles() {
            let cell = |text: &str| markup(&plain(text)).replace('|', "\\|");
            let (severity, source) = (details.severity.map_or("", Severity::name), details.source());
            let _ = writeln!(text, "| {} | {state} | {} | {} | {severity} | {source} |", cell(package), cell(reason), cell(file));
        }
        if let Some(apart) = self.apart() {
            let _ = writeln!(text, "\n<details><summary>{apart}</summary>\n");
            for row in self.left_out() {
                let what = if row.state == NOT_INSTALLED { "not installed".to_owned() } else { count(row.other_files.len(), "other file") };
                let _ = writeln!(text, "- {}: {what}", markup(&row.package));
            }
            text += "\n</details>\n";
        }
        text
    }

    fn csv(&self) -> String {
        let row = |row: &Row| {
            let outcome = serde_json::to_value(row.outcome).expect("a word");
            let (severity, source) = (row.details.severity.map_or("", Severity::name), row.details.source());
            let cells = [&row.package, &row.state, outcome.as_str().unwrap_or_default(), &row.reason, &row.file, severity, &source];
            cells.map(|cell| csv_cell(&plain(cell))).join(",") + "," + &csv_cell(&row.other_labels()) + "\r\n"
        };
        "package,state,outcome,reason,file,severity,source,other_files\r\n".to_owned() + &self.packages.iter().map(row).collect::<String>()
    }
}

/// Text for XML, and for Markdown that may hold HTML.
fn markup(text: &str) -> String {
    plain(text).replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_tally::conclusion::Details;

    use super::*;
    use crate::row::OTHER_HOST;

    #[test]
    fn a_baseline_accepts_only_what_was_wrong_in_the_same_way() {
        let row = |package: &str, state: &str, outcome, reason: &str| {
            let [file, package, state, reason] = ["lock", package, state, reason].map(str::to_owned);
            Row { file, package, state, outcome, reason, details: Details::default(), other_files: Vec::new() }
        };
        let (good, bad) = (Outcome::Met, Outcome::Violated);
        let before = [row("a", "reproduced", good, ""), row("b", "suspect", bad, "1 of 3"), row("c", "git", bad, "from one.example")];
        let earlier = Report::new(before.to_vec(), false, Digest::of(b"")).render(Format::Json, Paint::Plain);
        // The log of the first one is wrong now, and the last one comes from elsewhere.
        let mut rows =
            [row("a", "reproduced", bad, "the log"), row("b", "suspect", bad, "2 of 3"), row("c", "git", bad, "from two.example")];
        accept(&mut rows, &earlier).unwrap();
        assert_eq!(rows.map(|row| row.outcome), [bad, Outcome::Ignored, bad]);
    }

    #[test]
    fn another_host_is_accepted_by_its_name_only() {
        let row = |state: &str, reason: &str| {
            let [file, package, state, reason] = ["lock", "a", state, reason].map(str::to_owned);
            Row { file, package, state, outcome: Outcome::NotEnoughEvidence, reason, details: Details::default(), other_files: Vec::new() }
        };
        let report = |row: Row| Report::new(vec![row], true, Digest::of(b""));
        assert_eq!(report(row("unknown", "")).outcome(), Outcome::Ignored);
        assert_eq!(report(row(OTHER_HOST, "from one.example")).outcome(), Outcome::NotEnoughEvidence, "with `--allow-unknown`");
        for (earlier, outcome) in [
            (row("unknown", ""), Outcome::NotEnoughEvidence),
            (row(OTHER_HOST, "from two.example"), Outcome::NotEnoughEvidence),
            (row(OTHER_HOST, "from one.example"), Outcome::Ignored),
        ] {
            let mut rows = [row(OTHER_HOST, "from one.example")];
            accept(&mut rows, &report(earlier).render(Format::Json, Paint::Plain)).unwrap();
            assert_eq!(rows[0].outcome, outcome);
        }
    }
}
