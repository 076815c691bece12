//! The changes that the accounts of a release leave unexplained, with their lines.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::Digest;
use quorate_proto::account::{Change, Report};
use quorate_verify::assess::Assessment;
use serde::Serialize;

use super::voting;

/// Reports of accounts by digest.
pub(super) type Diffs = BTreeMap<Digest, Report>;

/// A change, and the operators that found it.
#[derive(Debug, Serialize)]
pub(super) struct SharedChange<'a> {
    #[serde(flatten)]
    pub(super) change: &'a Change,
    pub(super) operators: BTreeSet<&'a str>,
    /// A unified diff of the member, in which injected lines begin with `+`.
    pub(super) diff: Option<&'a str>,
}

/// Merges equal changes. Those that most operators found come first, so that one operator cannot crowd them out; then the gravest.
pub(super) fn merged<'a>(assessment: &'a Assessment, diffs: &'a Diffs) -> Vec<SharedChange<'a>> {
    let mut shared = BTreeMap::new();
    for (vote, statement) in voting(assessment) {
        let Some(account) = &statement.result().account else { continue };
        let report = account.report.and_then(|digest| diffs.get(&digest));
        let lines: BTreeMap<_, _> =
            report.into_iter().flat_map(|report| &report.diffs).map(|one| (&one.member, one.diff.as_str())).collect();
        for change in account.changes.iter().chain(report.into_iter().flat_map(|report| &report.changes)) {
            let entry = shared.entry(change).or_insert_with(|| SharedChange { change, operators: BTreeSet::new(), diff: None });
            entry.operators.insert(&vote.name);
            entry.diff = entry.diff.or_else(|| lines.get(&change.member).copied());
        }
    }
    let mut list: Vec<_> = shared.into_values().collect();
    list.sort_by_key(|change| std::cmp::Reverse(change.operators.len()));
    list
}
