//! Turns the decision about a package into what a reviewer reads: the evidence, the reasons, the code and the next step.

pub(crate) mod actions;
mod files;
mod next_steps;
pub(crate) mod publishers;
mod sentences;

use std::path::Path;

use quorate_inspect::inspector::changes::{FileOrigin, FileStatus};
use quorate_report::{Assessment, CodeEvidence, FailedHost, Outcome, Row, RowState, Signal, SignalStrength};
use quorate_tally::State;

use crate::accepted::{self, Accepted};
use crate::cooldown::Standards;
use crate::findings::CheckedFile;
use crate::rows::Decided;

/// The inputs that are shared by the assessments of all packages.
pub(crate) struct Assessor<'a> {
    pub(crate) standards: &'a Standards,
    pub(crate) accepted: &'a Accepted,
    /// The findings that the `--since` revision had accepted. `None` without that option.
    pub(crate) accepted_before: Option<&'a Accepted>,
    /// The file that `--baseline` names.
    pub(crate) baseline: Option<&'a Path>,
}

impl Assessor<'_> {
    /// Assesses a package. `row` is its final row, to which the acceptances have been applied.
    pub(crate) fn assess(&self, decided: &Decided, row: &Row) -> Assessment {
        let mut assessment = Assessment::default();
        let worst = decided.files.iter().max_by_key(|file| (evidence(file), file.conclusion.details.departure));
        // Nothing is known about the bytes that would be installed if they are not the published ones, or if some were not checked.
        let is_of_installed_bytes = matches!(row.kind(), Some(RowState::Verdict(_)));
        let worst = worst.filter(|_| is_of_installed_bytes);
        assessment.evidence = worst.map(evidence);
        assessment.unchecked_kind = worst.filter(|file| evidence(file) == CodeEvidence::Unchecked).and_then(unchecked_kind);
        if decided.is_patched && assessment.evidence.is_some_and(|evidence| evidence <= CodeEvidence::Unchecked) {
            assessment.evidence = Some(CodeEvidence::Unchecked);
            assessment.unchecked_kind = Some("patched");
        }
        for signal in decided.files.iter().flat_map(CheckedFile::signals) {
            let signal = Signal::new(signal.kind, self.standards.strength(signal), signal.subject.clone());
            if !assessment.signals.contains(&signal) {
                assessment.signals.push(signal);
            }
        }
        assessment.malware.clone_from(&decided.malware);
        assessment.base = worst.and_then(|file| file.code.as_ref()?.changes.as_ref()?.base.clone());
        assessment.hold_ends = decided.hold_ends().filter(|_| row.outcome == Outcome::NotEnoughEvidence);
        assessment.newly_accepted_in = self.newly_accepted_in(decided, row);
        assessment.failed_host = failed_host(decided, row);

        let has_warning = assessment.signals.iter().any(|signal| signal.strength == SignalStrength::Warning);
        if row.outcome >= Outcome::NotEnoughEvidence || assessment.newly_accepted_in.is_some() {
            assessment.explanation = sentences::explanation(decided, worst);
            if assessment.newly_accepted_in.is_none() {
                assessment.advice = next_steps::advice(decided, worst, self.standards.since());
            }
            if let Some(file) = worst {
                files::add(&mut assessment, file, decided);
            }
        } else if has_warning {
            assessment.explanation = sentences::of_signals(decided);
        }
        assessment
    }

    /// Returns the file that accepts the finding, unless the `--since` revision had accepted the finding already.
    fn newly_accepted_in(&self, decided: &Decided, row: &Row) -> Option<String> {
        let before = self.accepted_before.filter(|_| row.is_accepted)?;
        match &decided.acceptance {
            Some(line) if self.accepted.has(line) => (!before.has(line)).then(|| accepted::FILE.to_owned()),
            // A baseline accepts the finding. The package is part of the change, so its entry in the baseline probably is too.
            _ => self.baseline.map(|path| path.display().to_string()),
        }
    }
}

/// Returns the host whose failure has left the package unchecked, if any.
fn failed_host(decided: &Decided, row: &Row) -> Option<FailedHost> {
    let failed = decided.failure.as_ref().filter(|_| row.is(RowState::NotLookedAt))?.host.clone()?;
    Some(FailedHost::new(failed.host, failed.problem, failed.remedy))
}

fn evidence(file: &CheckedFile) -> CodeEvidence {
    let status = file.code.as_ref().map(|code| code.worst.status());
    match file.conclusion.state {
        State::Explained => CodeEvidence::Approved,
        state if state.is_verified() => CodeEvidence::Rebuilt,
        State::Suspect | State::Contested => CodeEvidence::Unexplained,
        _ if status == Some(FileStatus::Unexplained) => CodeEvidence::Unexplained,
        _ if file.has_unchecked_code() => CodeEvidence::Unchecked,
        _ => CodeEvidence::Checked,
    }
}

/// Says why a file is unchecked, unless the reason is the most common one, generated code.
fn unchecked_kind(file: &CheckedFile) -> Option<&'static str> {
    if file.evidence.as_ref().is_some_and(|evidence| evidence.inconclusive_because.is_some()) {
        return Some("differs from its rebuild");
    }
    let code = file.code.as_ref()?;
    match code.worst {
        _ if code.is_repository_unread => Some("repository not readable"),
        FileOrigin::Compiled if file.is_action() => Some("image"),
        FileOrigin::Compiled => Some("compiled"),
        FileOrigin::NoCommit => Some("no commit"),
        _ => None,
    }
}
