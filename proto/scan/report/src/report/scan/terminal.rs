//! Lays out a scan's report for a terminal.

use std::fmt::Write as _;

use super::actions::{self, Merged, Warnings};
use super::summary::Summary;
use super::{Decision, Scanned, hosts, old_findings_heading};
use crate::assessment::{FileReview, Prose};
use crate::report::Report;
use crate::report::entries::{INDENT, PlainEntries, labelled};
use crate::text::{Paint, Tone, count, plain, source_line, visible};

/// The most characters in a line of code.
pub(super) const LINE_CHARS_MAX: usize = 420;

impl Report {
    pub(in crate::report) fn scan_for_terminal(&self, paint: Paint) -> String {
        let mentions = self.scanned();
        let merged = Merged::of(&mentions);
        let packages = merged.packages();
        let (failed_hosts, entries) = hosts::split(&packages);
        let (old, entries): (Vec<Scanned<'_>>, Vec<_>) = entries.iter().partition(|package| package.assessment.old_finding);
        let mut text = String::new();
        let mut plain_entries = PlainEntries::default();
        for (package, label) in entries.iter().filter_map(|package| Some((*package, package.label()?))) {
            let is_finding = package.status == Decision::Fail || package.row.is_held || !package.assessment.files.is_empty();
            if is_finding || plain_entries.admit(package.status, label, &package.row.state) {
                text += &entry(package, label, paint);
            }
        }
        text += &plain_entries.left_out(paint);
        for sentence in failed_hosts {
            let _ = writeln!(text, "{}{}\n", labelled(Decision::Error, "ERROR", paint), sentence.for_terminal());
        }
        if !old.is_empty() {
            let _ = writeln!(text, "{}\n", paint.tone(Tone::Head, &old_findings_heading(old.len())));
            text.extend(old.iter().map(|package| entry(*package, package.status.label(), paint)));
        }
        text.extend(actions::warnings(&mentions).iter().map(|warnings| warning_entry(warnings, paint)));

        let summary = Summary { report: self, packages: &packages };
        for sentence in [summary.counts()].into_iter().chain(summary.details()) {
            let _ = writeln!(text, "{}", sentence.for_terminal());
        }
        text + &paint.tone(if self.exit == 0 { Tone::Good } else { Tone::Head }, &summary.result().for_terminal()) + "\n"
    }
}

fn entry(package: Scanned<'_>, label: &str, paint: Paint) -> String {
    let title = format!("{} {}", plain(&package.name()), package.versions().for_terminal());
    let mut text = labelled(package.status, label, paint) + &paint.tone(Tone::Head, title.trim_end());
    if !package.place().is_empty() {
        let _ = write!(text, "  {}", paint.tone(Tone::Faint, &format!("({})", plain(&package.place()))));
    }

    let assessment = package.assessment;
    let mut lines: Vec<_> = package.acceptance().iter().chain(&assessment.explanation).map(Prose::for_terminal).collect();
    lines.extend(assessment.files.iter().filter(|file| !file.note.is_empty()).flat_map(|file| file_lines(file, paint)));
    lines.extend(package.files_not_shown().iter().chain(&package.finding_id()).chain(&assessment.advice).map(Prose::for_terminal));
    lines.extend(assessment.diff_command.iter().map(|command| format!("Full diff: {}", visible(command))));
    let accept = package.accept_command().map(|command| format!("To accept it after a review: {}", visible(&command)));
    lines.extend(accept.map(|line| paint.tone(Tone::Faint, &line)));
    for line in lines {
        let _ = write!(text, "\n{INDENT}{line}");
    }
    text + "\n\n"
}

fn warning_entry(warnings: &Warnings<'_>, paint: Paint) -> String {
    let mut text = labelled(Decision::Pass, "WARN", paint) + &warnings.headline;
    for (finding, places) in &warnings.findings {
        let places = paint.tone(Tone::Faint, &format!("({})", plain(&actions::place_list(places))));
        let _ = write!(text, "\n{INDENT}{}  {places}", finding.message.for_terminal());
        text.extend(finding.replacement.iter().map(|line| format!("\n{INDENT}  {}", visible(line))));
    }
    text + "\n\n"
}

fn file_lines(file: &FileReview, paint: Paint) -> Vec<String> {
    let mut lines = vec![format!("{}  {}", plain(&file.path), paint.tone(Tone::Faint, &format!("({})", plain(&file.note))))];
    for line in &file.lines {
        let (sign, code) = line.split_at(1);
        lines.push(paint.tone(if sign == "+" { Tone::Bad } else { Tone::Faint }, &format!("{sign} {}", source_line(code, LINE_CHARS_MAX))));
    }
    if file.lines_left_out > 0 {
        lines.push(format!("… and {}", count(file.lines_left_out, "more changed line")));
    }
    lines
}
