//! Renders the change that a person should review before installing a held or failed release.

use std::collections::BTreeSet;

use maud::{Html, html};
use quorate_proto::account::{Account, Report};
use quorate_proto::source_comparison::VerifiedComparison;
use quorate_report::advice::{Decision, diff_command};
use quorate_tally::comparisons::ComparisonAnswer;
use quorate_tally::file_comparisons::FileComparisons;

use super::artifact::{changes, record};
use super::artifact_data::ArtifactData;
use super::{comparisons, words};
use crate::store::{Store, StoreError};
use crate::verdicts::release::Release;

/// Renders the change that holds or fails the release, if a quorum has found one.
pub(super) fn render(store: &Store, release: &Release) -> Result<Html, StoreError> {
    let Some(file) = release.answer.file.as_ref().filter(|_| release.decision() != Decision::Pass) else { return Ok(html! {}) };
    let rebuilt = release.worst_rebuilt().map(|file| &file.view.verdict);
    let change = match (
        rebuilt.filter(|verdict| !release.rests_on_comparisons() && verdict.quorum_headline().is_some()),
        release.worst_compared(),
    ) {
        (Some(verdict), _) => ArtifactData::load(store, file.clone())?.news(verdict),
        (None, Some(compared)) => compared_change(store, compared),
        (None, None) => html! {},
    };
    Ok(html! {
        (change)
        @if let Some(command) = diff_command(&file.slot, None, !file.slot.package.has_one_file() && !file.slot.package.is_action()) {
            p { "To read everything that has changed since the previous release, run:" }
            pre tabindex="0" { code { (words::plain(&command, 600)) } }
        }
    })
}

/// Renders the findings that the most operators of the quorum share.
fn compared_change(store: &Store, file: &FileComparisons) -> Html {
    let agreeing = file.comparisons.iter().filter(|one| Some(ComparisonAnswer::of(one.findings())) == file.verdict.state);
    let agreeing: Vec<&VerifiedComparison> = agreeing.collect();
    let support = |account: &Account| {
        let same = agreeing.iter().filter(|other| other.findings().account == *account);
        same.map(|other| other.operator()).collect::<BTreeSet<_>>().len()
    };
    let Some(findings) = agreeing.iter().map(|one| one.findings()).max_by_key(|findings| support(&findings.account)) else {
        return html! {};
    };
    let account = &findings.account;
    // The digest comes from a node, so the file may be missing or not a report.
    let report: Option<Report> = account.report.and_then(|digest| serde_json::from_slice(&store.blob(&digest).ok()??).ok());
    html! {
        @if let Some(history) = &account.track_record { (record::render(history, &file.verdict.artifact.slot.package)) }
        (changes::render(account, report.as_ref()))
        p class="break" { (comparisons::paths("unexplained", &findings.files.unexplained)) (comparisons::paths("not checked", &findings.files.unchecked)) }
    }
}
