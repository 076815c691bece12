//! Shows in a package's row and assessment what a network's operators have attested about it.

use std::collections::BTreeSet;

use quorate_lockfile::Entry;
use quorate_lockfile::target::Choice;
use quorate_proto::Purl;
use quorate_proto::account::{self, Account};
use quorate_proto::track_record::Weight;
use quorate_report::text::count;
use quorate_report::{AnsweredBy, Assessment, AttestationKind, NetworkSource, Outcome, Prose, Row, RowState, Signal, SignalStrength};
use quorate_tally::conclusion::Caveat;
use quorate_tally::{Disposition, State};

use super::Network;
use crate::cooldown::Standards;
use crate::findings::CheckedFile;
use crate::rows::Decided;

/// A quorum's finding against a file that this machine has not found itself.
pub(crate) struct Flag {
    /// The names of the operators in the policy.
    operators: BTreeSet<String>,
    /// What this machine has found instead.
    own_finding: String,
}

impl Network {
    /// Holds a package if a quorum of comparisons has flagged a file that may be installed, and this machine has found nothing in that file.
    ///
    /// An attacker could otherwise pass a flagged release by making its repository unreadable. `files` are those that the row covers.
    pub(crate) fn with_flag(&self, mut row: Row, entry: &Entry, files: &[CheckedFile], choice: &Choice) -> (Row, Option<Flag>) {
        let is_settled = matches!(row.outcome, Outcome::Violated | Outcome::Ignored);
        let Some(package) = entry.purl.as_ref().filter(|_| !is_settled) else { return (row, None) };
        let is_any_file = files.is_empty() && choice.installed.is_empty();
        let mut operators = BTreeSet::new();
        for verdict in self.flagged(package) {
            let digest = verdict.artifact.digest;
            let own = files.iter().find(|file| file.conclusion.artifact.digest == digest);
            let may_be_installed = is_any_file || own.is_some() || choice.installed.contains(&digest);
            // If this machine has the finding too, its own rules and the user's approvals decide.
            if may_be_installed && !own.and_then(CheckedFile::account).is_some_and(has_finding) {
                operators.extend(verdict.objections().map(|vote| vote.name.clone()));
                row.digests.insert(digest);
            }
        }
        if operators.is_empty() {
            return (row, None);
        }
        let own_finding = row.reason.clone();
        row.reason = format!("the source comparisons of {} flag it; on this machine: {own_finding}", count(operators.len(), "operator"));
        row.outcome = Outcome::NotEnoughEvidence;
        row.details.caveat = row.details.caveat.max(Some(Caveat::Accused));
        // The package is no longer merely unknown, so an acceptance of an unknown package must not cover it.
        if files.is_empty() && (row.is(RowState::Unknown) || row.is(RowState::NotLookedAt)) {
            RowState::Verdict(State::Unverified).name().clone_into(&mut row.state);
        }
        (row, Some(Flag { operators, own_finding }))
    }

    /// Adds to an assessment where its result comes from, the risk signals that only the operators have found, and their flag.
    pub(crate) fn describe(&self, mut assessment: Assessment, decided: &Decided, standards: &Standards) -> Assessment {
        let Some(source) = self.source() else { return assessment };
        let Ok(package) = decided.row.package.parse::<Purl>() else { return assessment };
        let kinds: Option<Vec<_>> = decided.files.iter().map(|file| self.attestation_behind(&package, file)).collect();
        let weakest = kinds.into_iter().flatten().max().filter(|_| assessment.evidence.is_some());
        assessment.answered_by = weakest.map(|kind| AnsweredBy::new(source, kind));

        let is_by_rebuilders = |file: &&CheckedFile| {
            file.conclusion.disposition != Disposition::Met && self.attestation_behind(&package, file) == Some(AttestationKind::Rebuild)
        };
        if source == NetworkSource::Network && !assessment.advice.is_empty() {
            let explain = |file: &CheckedFile| format!("quorate explain {}", file.conclusion.artifact.digest);
            let commands = decided.files.iter().filter(is_by_rebuilders).take(1).map(explain);
            assessment.advice.extend(commands.map(|command| Prose::new("To see what the operators found: ").quoting(command)));
        }

        let compared = decided.files.iter().filter(|file| self.attestation_behind(&package, file) == Some(AttestationKind::Comparison));
        let kinds: BTreeSet<_> = compared.filter_map(|file| self.signals_of(&package, &file.conclusion)).flatten().collect();
        for kind in kinds {
            let strength = standards.strength_of_kind(kind);
            assessment.signals.push(Signal::new(kind, strength, None));
            if strength == SignalStrength::Warning {
                assessment
                    .explanation
                    .push(Prose::new(format!("Operators report a risk signal: {}.", kind.meaning().replace("member", "file"))));
            }
        }
        if let Some(flag) = &decided.flag {
            flag.describe(&mut assessment, decided);
        }
        assessment
    }

    /// Returns the kind of attestation that a file's conclusion follows from, or `None` if it does not come from the operators.
    fn attestation_behind(&self, package: &Purl, file: &CheckedFile) -> Option<AttestationKind> {
        let artifact = &file.conclusion.artifact;
        if file.evidence.is_some() {
            None
        } else if self.has_rebuild_verdict(package, artifact.digest) {
            Some(AttestationKind::Rebuild)
        } else {
            self.comparison(package, artifact).filter(|_| file.code.is_some()).map(|_| AttestationKind::Comparison)
        }
    }
}

impl Flag {
    fn describe(&self, assessment: &mut Assessment, decided: &Decided) {
        assessment.flagged_by = self.operators.iter().cloned().collect();
        // Otherwise the report would only count the package among those of a failing host.
        assessment.failed_host = None;
        // An accepted finding has no explanation.
        if assessment.explanation.is_empty() {
            return;
        }
        let theirs = Prose::new(format!("{} compared it with its source and flagged it: ", count(self.operators.len(), "operator")))
            .quoting(assessment.flagged_by.join(", "))
            .then(". They found unexplained code or a trust downgrade.");
        let own = if decided.files.is_empty() { "This machine could not compare it: " } else { "This machine did not find that: " };
        assessment.explanation = vec![theirs, Prose::new(own).quoting(&self.own_finding)];
        if decided.acceptance.is_none() {
            assessment.advice = vec![Prose::new("Do not install it. It can be accepted only after this machine has compared it.")];
        }
    }
}

/// Returns whether a source comparison has found what operators flag a file for.
fn has_finding(account: &Account) -> bool {
    account.conclusion.accuses()
        || account.conclusion == account::Conclusion::TooDifferent
        || account.departure() == Some(Weight::Downgraded)
}
