//! Turns the decision about a package into what a reviewer reads: the evidence, the reasons, the code and the next step.

use std::path::Path;

use quorate_inspect::inspector::changes::{FileOrigin, FileStatus};
use quorate_report::advice::Decision;
use quorate_report::{AcceptedBy, Assessment, CodeEvidence, FailedHost, Outcome, Prose, RowState, Signal, SignalStrength};
use quorate_tally::State;

use super::{files, next_steps, sentences};
use crate::collect::findings::CheckedFile;
use crate::decide::{Decided, FindingAge};
use crate::select::project::Project;
use crate::settings::accepted::{self, Acceptance};

/// Assesses a package. `baseline` is the file that `--baseline` names.
pub(super) fn of(decided: &Decided<'_>, project: &Project, baseline: Option<&Path>) -> Assessment {
    let Decided { facts, result, .. } = decided;
    let mut assessment = Assessment::default();
    assessment.status = decided.decision;
    assessment.package = result.package.clone().filter(|_| result.state() != RowState::NotRead);
    let worst = facts.files.iter().max_by_key(|file| (evidence(file), file.conclusion.details.departure));
    // Nothing is known about the bytes that would be installed if they are not the published ones, or if some were not checked.
    let worst = worst.filter(|_| matches!(result.state(), RowState::Verdict(_)));
    assessment.evidence = worst.map(evidence);
    assessment.unchecked_kind = worst.filter(|file| evidence(file) == CodeEvidence::Unchecked).and_then(unchecked_kind);
    assessment.uncounted_rebuild = worst.and_then(CheckedFile::uncounted_because).map(str::to_owned);
    assessment.missing_proof = decided.proof.err().filter(|_| decided.decision != Decision::Skipped);
    if assessment.missing_proof.is_some() {
        assessment.evidence = assessment.evidence.map(|evidence| evidence.max(CodeEvidence::Unchecked));
    }
    if facts.entry().patched && assessment.evidence == Some(CodeEvidence::Unchecked) {
        assessment.unchecked_kind = Some("patched");
    }
    for signal in facts.files.iter().flat_map(CheckedFile::signals) {
        let signal = Signal::new(signal.kind, project.standards.signal_rules().strength(signal), signal.subject.clone());
        if !assessment.signals.contains(&signal) {
            assessment.signals.push(signal);
        }
    }
    let has_open_finding = result.accepted_by.is_none() && result.outcome() >= Outcome::NotEnoughEvidence;
    assessment.unconfirmed_repository = facts.has_unconfirmed_repository();
    assessment.malware.clone_from(&facts.malware);
    assessment.base = worst.and_then(|file| file.code.as_ref()?.changes.as_ref()?.base.clone());
    assessment.hold_ends = decided.hold_ends().filter(|_| has_open_finding);
    assessment.newly_accepted_in = newly_accepted_in(decided, project, baseline);
    assessment.failed_host = failed_host(decided);
    let may_be_hijack = |line: &&Acceptance| decided.decision == Decision::Fail || (decided.decision.stops() && line.is_suspect());
    assessment.old_finding = decided.finding_age == Some(FindingAge::Old);
    assessment.is_young_finding = decided.finding_age == Some(FindingAge::Young);
    assessment.finding_id = decided.acceptance.as_ref().filter(may_be_hijack).map(Acceptance::quoted);

    if has_open_finding {
        assessment.advice = next_steps::advice(decided, worst, project.standards.same_change().as_deref());
    }
    // A baseline accepts whatever an earlier report had, so nobody may have reviewed this failure.
    let is_failure_in_baseline = result.accepted_by == Some(AcceptedBy::Baseline) && result.outcome() == Outcome::Violated;
    if has_open_finding || is_failure_in_baseline || assessment.newly_accepted_in.is_some() {
        assessment.explanation = sentences::explanation(decided, worst);
        assessment.explanation.extend(is_failure_in_baseline.then(|| Prose::new("It passes only because the baseline has this failure.")));
        let only_lacks_rebuild =
            decided.lacks_rebuild && assessment.evidence == Some(CodeEvidence::Checked) && assessment.signals.is_empty();
        if let Some(file) = worst.filter(|_| !only_lacks_rebuild) {
            files::add(&mut assessment, file, decided);
            assessment.diff_command = assessment.diff_command.take().map(|command| command + &project.standards.typed_sources);
        }
    } else if assessment.signals.iter().any(|signal| signal.strength == SignalStrength::Warning) {
        assessment.explanation = sentences::of_signals(decided);
    }
    assessment
}

/// Returns the file that accepts the finding, unless the `--since` revision had accepted the finding already.
fn newly_accepted_in(decided: &Decided<'_>, project: &Project, baseline: Option<&Path>) -> Option<String> {
    let before = project.accepted_before.as_ref().filter(|_| decided.result.has_accepted_finding())?;
    match decided.acceptance.as_ref().filter(|_| decided.result.accepted_by == Some(AcceptedBy::Review)) {
        Some(line) => (!before.has(line)).then(|| accepted::FILE.to_owned()),
        // A baseline accepts the finding. The package is part of the change, so its entry in the baseline probably is too.
        None => baseline.map(|path| path.display().to_string()),
    }
}

/// Returns the host whose failure has left the package unchecked, if any.
fn failed_host(decided: &Decided<'_>) -> Option<FailedHost> {
    let failed = decided.facts.any_failure().filter(|_| decided.result.state() == RowState::NotLookedAt)?.host.clone()?;
    Some(FailedHost::new(failed.host, failed.problem, failed.remedy))
}

fn evidence(file: &CheckedFile) -> CodeEvidence {
    let status = file.code.as_ref().map(|code| code.worst.status());
    match file.conclusion.state {
        State::Explained => CodeEvidence::Approved,
        state if state.is_verified() => CodeEvidence::Rebuilt,
        State::Suspect | State::Contested => CodeEvidence::Unexplained,
        _ if status == Some(FileStatus::Unexplained) => CodeEvidence::Unexplained,
        _ => file.proof().map_or(CodeEvidence::Unchecked, |_| CodeEvidence::Checked),
    }
}

/// Says why a file is unchecked, unless the reason is the most common one, generated code.
fn unchecked_kind(file: &CheckedFile) -> Option<&'static str> {
    if file.evidence.as_ref().is_some_and(|evidence| evidence.inconclusive_because.is_some()) {
        return Some("differs from its rebuild");
    }
    if file.uncounted_because().is_some() {
        return Some("rebuild does not count");
    }
    let code = file.code.as_ref()?;
    match code.worst {
        _ if code.is_repository_unread => Some("repository not readable"),
        FileOrigin::Compiled if file.is_action() => Some("image"),
        FileOrigin::Compiled => Some("compiled"),
        FileOrigin::Incomplete => Some("lacks a module"),
        FileOrigin::NoCommit => Some("no commit"),
        _ => None,
    }
}
