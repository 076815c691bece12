//! Adds to a package's assessment what a network's operators have attested about it.

use std::collections::BTreeSet;

use quorate_proto::Purl;
use quorate_report::text::count;
use quorate_report::{AnsweredBy, Assessment, AttestationKind, NetworkSource, Prose, Reason, Signal, SignalStrength, sentence_of};
use quorate_tally::Disposition;
use quorate_tally::conclusion::Conclusion;

use crate::collect::findings::CheckedFile;
use crate::collect::network::Network;
use crate::decide::Decided;
use crate::settings::standards::Standards;

/// Adds where the result comes from, the risk signals that only the operators have found, and their flag.
pub(super) fn describe(assessment: &mut Assessment, decided: &Decided<'_>, network: &Network, standards: &Standards) {
    let Some((source, package)) = network.source().zip(decided.result.package.as_ref()) else { return };
    let files = &decided.facts.files;
    let kind_of = |file: &CheckedFile| attestation_behind(network, package, file);
    let kinds: Option<Vec<_>> = files.iter().map(kind_of).collect();
    let weakest = kinds.into_iter().flatten().max().filter(|_| assessment.evidence.is_some());
    assessment.answered_by = weakest.map(|kind| AnsweredBy::new(source, kind));

    // The operators' verdict counts even if this machine has compared the file too.
    let has_finding = |theirs: &Conclusion| theirs.disposition != Disposition::Met || theirs.details.departure.is_some();
    let is_by_rebuilders = |file: &&CheckedFile| network.rebuild_verdicts(package, file.digest()).any(has_finding);
    if let Some(file) = files.iter().find(is_by_rebuilders).filter(|_| source == NetworkSource::Network && !assessment.advice.is_empty()) {
        assessment
            .advice
            .push(Prose::new("To see what the operators found: ").quoting(format!("quorate verify --explain {}", file.digest())));
    }

    let objection = files.iter().find_map(|file| network.objection(package, file.digest()));
    let needs_review = !assessment.advice.is_empty() || assessment.newly_accepted_in.is_some();
    if let Some(evidence) = objection.filter(|_| assessment.files.is_empty() && needs_review) {
        assessment.files = super::files::stored_reviews(evidence);
    }

    let compared = files.iter().filter(|file| kind_of(file) == Some(AttestationKind::Comparison));
    let kinds: BTreeSet<_> = compared.filter_map(|file| network.signals_of(package, &file.conclusion)).flatten().collect();
    for kind in kinds {
        let strength = standards.signal_rules().strength_of_kind(kind);
        assessment.signals.push(Signal::new(kind, strength, None));
        if strength == SignalStrength::Warning {
            assessment.explanation.push(Prose::new(format!("Operators report a risk signal: {}.", kind.description())));
        }
    }
    let reasons = decided.result.reasons();
    for (place, reason) in reasons.iter().enumerate() {
        if let Reason::FlaggedByOperators { operators, .. } = reason {
            describe_flag(assessment, decided, operators, &reasons[..place]);
        }
    }
}

/// Returns the kind of attestation that a file's conclusion follows from, or `None` if it does not come from the operators.
fn attestation_behind(network: &Network, package: &Purl, file: &CheckedFile) -> Option<AttestationKind> {
    if file.evidence.is_some() {
        None
    } else if network.has_rebuild_verdict(package, file.digest()) {
        Some(AttestationKind::Rebuild)
    } else {
        network.comparison(package, &file.conclusion.artifact).filter(|_| file.code.is_some()).map(|_| AttestationKind::Comparison)
    }
}

/// Shows the finding of the `operators` beside the `own` reasons of this machine.
fn describe_flag(assessment: &mut Assessment, decided: &Decided<'_>, operators: &BTreeSet<String>, own: &[Reason]) {
    assessment.flagged_by = operators.iter().cloned().collect();
    // Otherwise the report would only count the package among those of a failing host.
    assessment.failed_host = None;
    // An accepted finding has no explanation.
    if assessment.explanation.is_empty() {
        return;
    }
    let theirs = Prose::new(format!("{} compared it with its source and flagged it: ", count(operators.len(), "operator")))
        .quoting(assessment.flagged_by.join(", "))
        .then(". They found unexplained code or a trust downgrade.");
    let here = if decided.facts.files.is_empty() { "This machine could not compare it: " } else { "This machine did not find that: " };
    assessment.explanation = vec![theirs, Prose::new(here).quoting(sentence_of(own))];
    if decided.acceptance.is_none() {
        assessment.advice = vec![Prose::new("Do not install it. It can be accepted only after this machine has compared it.")];
    }
}
