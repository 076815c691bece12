//! The last stage: turns the decisions into a report. Every sentence here is rendered from facts and reasons, and changes no decision.

mod actions;
mod assessment;
mod files;
mod network;
mod next_steps;
mod publishers;
mod review;
mod sentences;

use std::path::Path;

use quorate_proto::Digest;
use quorate_report::advice::Decision;
use quorate_report::{Outcome, Report, Row};

use crate::collect::EvidenceStore;
use crate::decide::Decided;
use crate::select::project::Project;

/// Makes the report of `quorate audit`.
pub(crate) fn of_verdicts(decided: &[Decided<'_>], project: &Project) -> Report {
    let rows = decided.iter().map(|one| (row(one), one.decision)).collect();
    project.comparison.mark(Report::of_decisions(rows, project.advice.policy.digest()).for_target(&project.target))
}

/// Makes the report of a command that has checked packages on this machine, with the evidence for reviewers.
///
/// `policy_of_rebuilds` is the digest of the policy under which rebuilds were counted. It is `None` if nothing was built.
pub(crate) fn of_checks(
    decided: &[Decided<'_>],
    store: &EvidenceStore<'_>,
    baseline: Option<&Path>,
    policy_of_rebuilds: Option<Digest>,
) -> Report {
    let project = &store.known.project;
    let network = &store.known.network;
    let describe = |one: &Decided<'_>| {
        let mut assessment = assessment::of(one, project, baseline);
        network::describe(&mut assessment, one, network, &project.standards);
        publishers::describe(&mut assessment, one);
        actions::describe(&mut assessment, one, &project.references);
        (Row { look: review::look(one), review: Some(Box::new(review::of(one, project.standards.mode))), ..row(one) }, assessment)
    };
    let report =
        Report::of_scan(decided.iter().map(describe).collect(), policy_of_rebuilds.unwrap_or_else(|| project.advice.policy.digest()));
    let report = if policy_of_rebuilds.is_some() { report } else { report.without_builds() };
    let report = report.with_trust(store.trust_check()).with_osv(store.osv_check()).with_network(network.check.clone());
    project.comparison.mark(report.for_target(&project.target))
}

fn row(decided: &Decided<'_>) -> Row {
    let facts = decided.facts;
    let row = decided.result.row(&facts.item.file, facts.entry());
    Row { before: facts.before.clone(), outcome: if decided.decision == Decision::Warn { Outcome::Warning } else { row.outcome }, ..row }
}
