//! Adds to the assessment of an action what only actions have: the findings about its reference, and the chain that leads to it.

use quorate_inspect::inspector::changes::FileOrigin;
use quorate_lockfile::actions::ActionUse;
use quorate_report::text::{count, short_commit};
use quorate_report::{ActionReport, Assessment, CodeEvidence, Outcome, Prose, ReferenceFindingKind as Kind, chain};
use quorate_tally::passage::Clause;

use super::{next_steps, sentences};
use crate::collect::findings::CheckedFile;
use crate::decide::Decided;
use crate::select::actions::{Problem, References, withhold_pin};
use crate::select::named::COMMAND_LINE;

/// The most files that are named in the sentence about a bundle.
const FILES_NAMED_MAX: usize = 6;

/// Completes the assessment of an action. That of a package stays as it is.
pub(super) fn describe(assessment: &mut Assessment, decided: &Decided<'_>, references: &References) {
    let item = decided.facts.item;
    let Some((action, mut report)) = item.entry.action().zip(references.report(&item.entry)) else { return };
    // An action that is named on the command line has no line to pin, and nobody should pin one that fails.
    if decided.result.outcome() == Outcome::Violated || (item.file == COMMAND_LINE && action.used_by().is_empty()) {
        report.findings.retain(|finding| finding.kind != Kind::Unpinned);
    }
    if !assessment.signals.is_empty() {
        for finding in report.findings.iter_mut().filter(|finding| finding.kind == Kind::Unpinned) {
            withhold_pin(finding, "has a risk signal");
        }
    }
    if action.reference().is_none() {
        assessment.evidence = Some(CodeEvidence::Unchecked);
        assessment.unchecked_kind = Some(if action.unchecked_reason().is_some() { "local" } else { "image" });
    }
    // An action that passes, or whose finding was accepted earlier, has no explanation.
    if !assessment.explanation.is_empty() {
        if decided.clause() == Some(Clause::Unchecked) {
            assessment.explanation = unchecked(action, decided, assessment);
        }
        if !decided.facts.problems.is_empty() {
            explain_problems(assessment, decided, &report);
        }
        assessment.explanation.extend(chain(action).map(|chain| Prose::new("It is used through ").quoting(chain).then(".")));
    }
    assessment.action = Some(report);
}

/// Puts the problems of the reference first. What is known about the commit follows only if it adds a finding.
fn explain_problems(assessment: &mut Assessment, decided: &Decided<'_>, report: &ActionReport) {
    if !decided.result.has_finding_besides_reference() {
        assessment.explanation.clear();
    }
    assessment.explanation.splice(..0, report.findings.iter().map(|finding| finding.message.clone()));
    if decided.facts.problems.iter().any(Problem::is_fork_commit) {
        assessment.files.clear();
        assessment.diff_command = None;
    }
    // Otherwise the report would only count the action among those of a failing host.
    assessment.failed_host = None;
    if assessment.advice.is_empty() {
        return;
    }
    if decided.result.outcome() != Outcome::Violated && decided.acceptance.is_some() {
        let can_be_corrected = report.used_by.is_empty() && report.findings.iter().all(|finding| finding.kind == Kind::WrongComment);
        let correction = if can_be_corrected { "corrects the comment or the commit, or " } else { "" };
        let first = next_steps::review_first(decided);
        assessment.advice = vec![Prose::new(format!("{first} The hold lasts until somebody {correction}accepts it."))];
    }
    let earlier = report.findings.iter().filter_map(|finding| finding.replacement.as_ref());
    assessment.advice.extend(earlier.map(|line| Prose::new("To keep the earlier commit: ").quoting(line)));
}

/// Says which code of an action is unchecked, and when its cooldown began.
fn unchecked(action: &ActionUse, decided: &Decided<'_>, assessment: &Assessment) -> Vec<Prose> {
    let file = decided.facts.files.first();
    let text = match file.zip(action.commit()) {
        Some((file, commit)) => unchecked_code(file, assessment).then(" The commit ").quoting(short_commit(commit.as_str())),
        None => Prose::new("It is a container image, and the contents of images are not checked. The reference"),
    };
    let since = decided.facts.cooldown.as_ref().and_then(|facts| facts.unchecked_since);
    let age = since.map_or_else(|| "some time".to_owned(), sentences::age_in_words);
    let mut paragraphs = vec![text.then(format!(" was first seen {age} ago."))];
    paragraphs.extend(file.and_then(|file| sentences::of_rebuild(decided, file)));
    paragraphs
}

fn unchecked_code(file: &CheckedFile, assessment: &Assessment) -> Prose {
    let code = file.code.as_ref();
    if assessment.unchecked_kind == Some("image") {
        return Prose::new("The action runs a container image, and the contents of images are not checked.");
    }
    if let Some(doubt) = code.and_then(|code| code.action_doubt.as_ref()) {
        return Prose::new("The action runs code that not even a rebuild can check (")
            .quoting(&doubt.path)
            .then(format!(": {}).", doubt.reason));
    }
    let changed = code.and_then(|code| code.changes.as_ref()).into_iter().flat_map(|changes| &changes.files);
    let generated: Vec<_> = changed.filter(|file| file.origin == Some(FileOrigin::Generated)).map(|file| file.path.as_str()).collect();
    let text = Prose::new("The action runs a committed bundle that no rebuild has verified.");
    match generated.len() {
        0 => text,
        1..=FILES_NAMED_MAX => text.then(" Changed: ").listing(&generated).then("."),
        number => text
            .then(" Changed: ")
            .listing(&generated[..FILES_NAMED_MAX])
            .then(format!(", as well as {}.", count(number - FILES_NAMED_MAX, "other generated file"))),
    }
}
