//! A report as Markdown. Every foreign text stands in a code span or a code block.

use std::fmt::Write as _;

use quorate_proto::Purl;
use quorate_proto::track_record::Person;
use quorate_tally::Severity;

use super::Report;
use crate::review::Commits;
use crate::row::{Outcome, Row};
use crate::state::RowState;
use crate::text::{code_span, count, plain, sentence};

/// Most findings with a section of their own, and most rows in the table of the rest. Forges limit the size of a summary.
pub(super) const SECTIONS_MAX: usize = 30;
pub(super) const FOLDED_MAX: usize = 500;

/// People who are named for one upgrade.
const PEOPLE_NAMED_MAX: usize = 4;

impl Report {
    pub(super) fn markdown(&self) -> String {
        // The name of a revision is the only foreign text in the summary.
        let revision = self.since.as_ref().map(|since| plain(&since.revision));
        let summary = self.summary();
        let quoted = |revision: &String| summary.replacen(&format!("since {revision}"), &format!("since {}", code_span(revision)), 1);
        let mut text = revision.as_ref().map_or_else(|| summary.clone(), quoted) + "\n";
        if self.since.is_some() {
            text += &self.for_reviewers();
        } else {
            text += &table(self.findings());
        }
        for (image, files) in self.images.iter().filter_map(|image| Some((image, image.files_line()?))) {
            let _ = writeln!(text, "\n{}: {files}", code_span(&plain(&image.name)));
        }
        text.extend(self.apart().map(|title| self.left_out_list(&title)));
        text
    }

    /// Returns a folded list of the packages and files that the target does not install.
    pub(super) fn left_out_list(&self, title: &str) -> String {
        let mut text = format!("\n<details><summary>{title}</summary>\n\n");
        for row in self.left_out() {
            let what = if row.is(RowState::NotInstalled) { "not installed".to_owned() } else { count(row.other_files.len(), "other file") };
            let _ = writeln!(text, "- {}: {what}", code_span(&row.package));
        }
        text + "\n</details>\n"
    }

    /// A section for each finding and each acceptance, and the other packages in a folded table.
    fn for_reviewers(&self) -> String {
        let judged = self.packages.iter().zip(&self.failing).filter(|(row, _)| !row.is(RowState::NotInstalled) && !row.is(RowState::Path));
        let (findings, rest): (Vec<_>, Vec<_>) = judged.partition(|(row, fails)| **fails || row.is_accepted);
        let mut text: String = findings.iter().take(SECTIONS_MAX).map(|(row, _)| section(row)).collect();
        if findings.len() > SECTIONS_MAX {
            let _ = write!(text, "\n### {} more\n", findings.len() - SECTIONS_MAX);
            text += &table(findings[SECTIONS_MAX..].iter().map(|(row, _)| *row));
        }
        if rest.is_empty() {
            return text;
        }
        let all = count(rest.len(), if findings.is_empty() { "package" } else { "other package" });
        let _ = writeln!(text, "\n<details><summary>{all}</summary>\n");
        text += "| package | version | answer |\n|---|---|---|\n";
        text.extend(rest.iter().take(FOLDED_MAX).map(|(row, _)| folded(row)));
        if rest.len() > FOLDED_MAX {
            let _ = writeln!(text, "\nAnd {} more, which `--format csv` lists.", rest.len() - FOLDED_MAX);
        }
        text + "\n</details>\n"
    }
}

fn table<'r>(rows: impl Iterator<Item = &'r Row>) -> String {
    let mut text = String::new();
    for row @ Row { package, details, .. } in rows {
        let (state, reason) = (row.standing(), row.reason_with_advice());
        let (severity, source) = (details.severity.map_or("", Severity::name), details.source());
        let _ = writeln!(text, "| {} | {state} | {} | {} | {severity} | {source} |", cell(package), cell(&reason), cell(&row.place()));
    }
    if text.is_empty() {
        text
    } else {
        format!("\n| package | state | reason | file | severity | source |\n|---|---|---|---|---|---|\n{text}")
    }
}

fn section(row: &Row) -> String {
    let (name, versions) = name_and_versions(row);
    let accepted = if row.is_accepted { ", accepted" } else { "" };
    let heading = format!("{name} {versions}");
    let mut text = format!("\n### {}: {}{accepted}\n\n", heading.trim_end(), row.standing());
    let _ = writeln!(text, "- {}\n- In {}", cell(&row.reason_with_advice()), cell(&row.place()));
    text
}

fn folded(row: &Row) -> String {
    let (name, versions) = name_and_versions(row);
    let is_verified = row.outcome == Outcome::Met && row.kind().is_some_and(RowState::is_verified);
    let answer = if is_verified { row.standing() } else { format!("{}: {}", row.standing(), cell(&row.reason_with_advice())) };
    format!("| {name} | {versions} | {answer} |\n")
}

/// The package without its version, and `1.0 → 1.1`.
fn name_and_versions(row: &Row) -> (String, String) {
    let purl = row.package.parse::<Purl>().ok();
    let Some((purl, version)) = purl.as_ref().and_then(|purl| Some((purl, purl.version()?))) else {
        return (cell(&row.package), String::new());
    };
    let before: Vec<_> = row.before.iter().map(|version| cell(version)).collect();
    let versions = if before.is_empty() { cell(version) } else { format!("{} → {}", before.join(", "), cell(version)) };
    (cell(&purl.without_version().to_string()), versions)
}

/// `[3 commits](…) since 1.0 by Ada (2), Bo (1, new)`.
pub(super) fn commits(Commits { since, count: number, has_more, people, comparison }: &Commits) -> String {
    // One person can have several mail addresses.
    let mut committers: Vec<Person> = Vec::new();
    for person in people.iter().filter(|person| person.commits > 0) {
        match committers.iter_mut().find(|other| other.name == person.name && other.is_new == person.is_new) {
            Some(other) => other.commits += person.commits,
            None => committers.push(person.clone()),
        }
    }
    let named = committers.iter().take(PEOPLE_NAMED_MAX);
    let named: Vec<_> =
        named.map(|one| format!("{} ({}{})", cell(&one.name), one.commits, if one.is_new { ", new" } else { "" })).collect();
    let others = if committers.len() > PEOPLE_NAMED_MAX { " and others" } else { "" };
    let by = if named.is_empty() { String::new() } else { format!(" by {}{others}", named.join(", ")) };
    let words = format!("{}{}", if *has_more { "over " } else { "" }, count(*number, "commit"));
    let is_link = comparison.starts_with("http") && comparison.chars().all(|c| c.is_ascii_alphanumeric() || ":/._-~%".contains(c));
    let words = if is_link { format!("[{words}]({comparison})") } else { words };
    format!("{words} since {}{by}", cell(since))
}

pub(super) fn cell(text: &str) -> String {
    code_span(&sentence(text))
}

/// A code block whose fence is longer than any run of backticks in it.
pub(super) fn block(language: &str, text: &str) -> String {
    let longest = text.split(|c| c != '`').map(str::len).max().unwrap_or_default();
    let fence = "`".repeat((longest + 1).max(3));
    format!("\n{fence}{language}\n{text}\n{fence}\n")
}
