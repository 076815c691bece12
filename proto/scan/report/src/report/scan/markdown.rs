//! Lays out a scan's report as Markdown. Every text from a package stands in a code span or a code block.

use std::fmt::Write as _;

use super::actions::{self, Merged, Warnings};
use super::summary::Summary;
use super::terminal::LINE_CHARS_MAX;
use super::{Decision, Scanned, hosts, old_findings_heading};
use crate::assessment::{CodeEvidence, FileReview, Prose};
use crate::report::Report;
use crate::report::markdown::{FOLDED_MAX, SECTIONS_MAX, block, cell, commits};
use crate::text::{code_span, count, source_line, visible, word};

impl Report {
    pub(in crate::report) fn scan_as_markdown(&self) -> String {
        let mentions = self.scanned();
        let merged = Merged::of(&mentions);
        let packages = merged.packages();
        let summary = Summary { report: self, packages: &packages };
        let mut text = format!("## Quorate scan {}\n\n{}\n", summary.outcome(), summary.counts().for_markdown());

        let (failed_hosts, entries) = hosts::split(&packages);
        text.extend(failed_hosts.iter().map(|sentence| format!("\n**ERROR:** {}\n", sentence.for_markdown())));
        let (mut findings, rest): (Vec<Scanned<'_>>, Vec<_>) = entries.iter().partition(|package| package.label().is_some());
        findings.sort_by_key(|package| package.assessment.old_finding);
        let first_old = findings.partition_point(|package| !package.assessment.old_finding);
        let heading = format!("\n**{}**\n", old_findings_heading(findings.len() - first_old));
        let warnings = actions::warnings(&mentions);
        let has_findings = !findings.is_empty() || !warnings.is_empty();
        // A change must not be able to push its own acceptances out of the report.
        let has_section = |(place, package): &(usize, Scanned<'_>)| *place < SECTIONS_MAX || package.assessment.newly_accepted_in.is_some();
        let (in_full, brief): (Vec<_>, Vec<_>) = findings.into_iter().enumerate().partition(has_section);
        for (place, package) in in_full {
            text += if place == first_old { &heading } else { "" };
            text += &section(package);
        }
        if !brief.is_empty() {
            let _ = write!(text, "\n### {}\n\nThe scan's log shows their code.\n", count(brief.len(), "more finding"));
            text += &table(&brief.into_iter().map(|(_, package)| package).collect::<Vec<_>>());
        }
        text.extend(warnings.iter().map(warning_section));

        let details = summary.details();
        text += if has_findings && !details.is_empty() { "\n### Summary\n\n" } else { "\n" };
        text.extend(details.iter().map(|sentence| format!("- {}\n", sentence.for_markdown())));
        let passed: Vec<_> = rest.into_iter().filter(|package| package.status == Decision::Pass).collect();
        if !passed.is_empty() {
            let _ = write!(
                text,
                "\n<details><summary>{} without a finding</summary>\n{}\n</details>\n",
                count(passed.len(), "package"),
                table(&passed)
            );
        }
        text.extend(self.left_out_counts().map(|_| self.left_out_list("Skipped, because the target does not install them")));
        text + &format!("\n{}\n", summary.result().for_markdown())
    }
}

fn section(package: Scanned<'_>) -> String {
    let Scanned { row, assessment, .. } = package;
    let title = format!("{}: {} {}", package.label().unwrap_or_default(), cell(&package.name()), package.versions().for_markdown());
    let mut text = format!("\n### {}\n", title.trim_end());
    for paragraph in package.acceptance().iter().chain(&assessment.explanation) {
        let _ = writeln!(text, "\n{}", paragraph.for_markdown());
    }
    text.extend(assessment.files.iter().filter(|file| !file.note.is_empty()).map(file_block));
    for paragraph in package.files_not_shown().iter().chain(&package.finding_id()).chain(&assessment.advice) {
        let _ = writeln!(text, "\n{}", paragraph.for_markdown());
    }

    let _ = writeln!(text, "\n- In {}", cell(&actions::place_list(package.places)));
    text.extend(row.review.iter().filter_map(|review| review.commits.as_ref()).map(|between| format!("- {}\n", commits(between))));
    text.extend(assessment.diff_command.iter().map(|command| format!("- Full diff: {}\n", cell(command))));
    if let Some(command) = package.accept_command() {
        text += "\nTo accept it after a review, run this command and commit the file that it writes:\n";
        text += &block("sh", &visible(&command));
    }
    text
}

fn warning_section(warnings: &Warnings<'_>) -> String {
    let mut text = format!("\n### WARN: {}\n\n", warnings.headline);
    for (finding, places) in warnings.findings.iter().take(FOLDED_MAX) {
        let replacement = finding.replacement.as_ref().map_or_default(|line| format!(" Pin it with {}", code_span(line)));
        let _ = writeln!(text, "- In {}: {}{replacement}", cell(&actions::place_list(places)), finding.message.for_markdown());
    }
    if warnings.findings.len() > FOLDED_MAX {
        let _ = writeln!(text, "\nAnd {} more, which `--format json` lists.", warnings.findings.len() - FOLDED_MAX);
    }
    text
}

fn file_block(file: &FileReview) -> String {
    let mut text = format!("\n{} ({})\n", cell(&file.path), cell(&file.note));
    if !file.lines.is_empty() {
        text += &block("diff", &file.lines.iter().map(|line| source_line(line, LINE_CHARS_MAX)).collect::<Vec<_>>().join("\n"));
    }
    if file.lines_left_out > 0 {
        let _ = writeln!(text, "\n… and {}", count(file.lines_left_out, "more changed line"));
    }
    text
}

fn table(packages: &[Scanned<'_>]) -> String {
    let mut text = "\n| package | version | result | risk signals | commits |\n|---|---|---|---|---|\n".to_owned();
    for package in packages.iter().take(FOLDED_MAX) {
        let signals: Vec<_> = package.assessment.signals.iter().map(|signal| word(&signal.kind)).collect();
        let between = package.row.review.as_ref().and_then(|review| review.commits.as_ref()).map_or_default(commits);
        let versions = package.versions().for_markdown();
        let _ = writeln!(text, "| {} | {versions} | {} | {} | {between} |", cell(&package.name()), result(*package), signals.join(", "));
    }
    if packages.len() > FOLDED_MAX {
        let _ = writeln!(text, "\nAnd {} more, which `--format csv` lists.", packages.len() - FOLDED_MAX);
    }
    text
}

fn result(package: Scanned<'_>) -> String {
    let evidence = match package.assessment.evidence {
        Some(CodeEvidence::Rebuilt) => "matches its rebuild",
        Some(CodeEvidence::Checked) => "matches its source",
        Some(CodeEvidence::Approved) => "has a signed approval",
        Some(CodeEvidence::Unchecked) => "has unchecked code",
        Some(CodeEvidence::Unexplained) => "has unexplained code",
        None => "not checked",
    };
    let publishers = &package.assessment.rebuilt_by;
    let evidence = if publishers.is_empty() { Prose::new(evidence) } else { Prose::new("rebuilt by ").listing(publishers) }.for_markdown();
    let accepted = if package.row.is_accepted { ", accepted" } else { "" };
    format!("{}: {evidence}{accepted}", package.label().unwrap_or("PASS"))
}
