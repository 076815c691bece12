//! The source comparisons on the page of a release.
//!
//! A comparison is weaker than a rebuild, so this section uses neither the states, nor the symbols, nor the green of a verdict.

use std::cmp::Reverse;

use maud::{Html, html};
use quorate_proto::source_comparison::{FileList, VerifiedComparison};
use quorate_tally::comparisons::{ComparisonAnswer, ComparisonVerdict};
use quorate_tally::file_comparisons::FileComparisons;

use super::layout::{columns, operator_path};
use super::{git_links, words};

/// The most files that are shown.
const FILES_SHOWN: usize = 70;

/// The most paths that are shown of one list.
const PATHS_SHOWN: usize = 5;

pub(super) fn render(files: &[FileComparisons]) -> Html {
    let mut worst_first: Vec<_> = files.iter().collect();
    worst_first.sort_by_key(|file| Reverse(file.verdict.votes.iter().map(|vote| vote.answer).max()));
    html! {
        @if !files.is_empty() {
            section aria-labelledby="comparisons" {
                h2 id="comparisons" { "Source comparisons" span class="by" { "nothing was built" } }
                p class="sub" {
                    "Operators have compared the published files with the release's commit. A comparison cannot confirm generated or "
                    "compiled code. An advisory, or a verdict from rebuilds, takes precedence over it."
                }
                @for file in worst_first.into_iter().take(FILES_SHOWN) { (of_file(file)) }
                @if files.len() > FILES_SHOWN { p class="quiet" { "Only " (FILES_SHOWN) " of " (files.len()) " files are shown." } }
            }
        }
    }
}

/// Renders the answer of the quorum. One operator's flag is shown in its place, because it blocks a clean answer.
fn summary(verdict: &ComparisonVerdict) -> Html {
    let objections = verdict.objections().count();
    html! {
        @match (verdict.state, objections) {
            (Some(ComparisonAnswer::Flagged), _) => (badge(ComparisonAnswer::Flagged)),
            (_, 1..) => span class="badge flag" { "flagged by " (objections) " of " (verdict.votes.len()) },
            (Some(answer), 0) => (badge(answer)),
            (None, 0) => span class="badge v-absent" { "no quorum yet" },
        }
        @if !verdict.signals.is_empty() { " " span class="badge flag notable" { "risk signal" } }
        span class="detail" { "Operators that compared it: " (verdict.votes.len()) ". Quorum: " (verdict.threshold) "." }
        @for signal in &verdict.signals { span class="detail" { "Risk signal: " (signal.meaning()) "." } }
    }
}

fn of_file(file: &FileComparisons) -> Html {
    let artifact = &file.verdict.artifact;
    html! {
        div class="group" {
            h3 class="break" { (words::plain(artifact.slot.file.as_str(), 120)) @if let Some(origin) = words::origin(&artifact.slot.package) { " from " (origin) } }
            p class="digest" { code { (artifact.digest) } }
            p { (summary(&file.verdict)) }
            table class="list" {
                (columns(&["Operator", "Answer", "Code files", "Signed (UTC)"], &[]))
                tbody { @for vote in &file.verdict.votes {
                    @for comparison in file.comparisons.iter().filter(|one| one.operator() == vote.operator) { (row(&vote.name, comparison)) }
                } }
            }
        }
    }
}

fn badge(answer: ComparisonAnswer) -> Html {
    let (style, text) = match answer {
        ComparisonAnswer::Checked => ("v-absent", "code is in its commit"),
        ComparisonAnswer::Unchecked => ("v-failed", "some code not checked"),
        _ => ("v-differ", "flagged"),
    };
    html! { span class={ "badge " (style) } { (text) } }
}

fn row(operator: &str, comparison: &VerifiedComparison) -> Html {
    let findings = comparison.findings();
    html! {
        tr {
            td data-label="Operator" class="break" { a href=(operator_path(&comparison.operator())) { (words::plain(operator, 80)) } }
            td data-label="Answer" {
                (badge(ComparisonAnswer::of(findings)))
                span class="detail break" {
                    @if let Some(commit) = &findings.account.commit {
                        "commit " (git_links::commit(findings.account.repository.as_deref(), commit))
                    } @else { "no commit" }
                }
            }
            td data-label="Code files" class="break" {
                (words::number(findings.files.checked.count.into())) " checked"
                (paths("unexplained", &findings.files.unexplained))
                (paths("not checked", &findings.files.unchecked))
            }
            td data-label="Signed (UTC)" class="time" {
                (words::time(comparison.signed_at()))
                @if let Some(index) = comparison.log_index() { span class="detail" { "log entry " (index) } }
            }
        }
    }
}

pub(super) fn paths(status: &str, list: &FileList) -> Html {
    html! {
        @if !list.is_empty() {
            span class="detail" {
                (words::number(list.count.into())) " " (status)
                @for (at, path) in list.paths.iter().enumerate().take(PATHS_SHOWN) { @if at == 0 { ": " } @else { ", " } code { (words::plain(path, 120)) } }
                @if list.count as usize > list.paths.len().min(PATHS_SHOWN) && !list.paths.is_empty() { ", …" }
            }
        }
    }
}
