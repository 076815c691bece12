//! Finds the recent verdicts in which an operator disagreed with the quorum.

use std::cmp::Reverse;

use quorate_proto::OperatorId;
use quorate_tally::Vote;

use super::verdict_list::{VERDICTS_READ, needing_attention};
use crate::store::{Store, StoreError, VerdictFilter, VerdictView};

/// Verdicts that at least one vote contradicts, the newest first.
pub(super) struct Dissents(Vec<VerdictView>);

impl Dissents {
    /// Reads the newest verdicts, and the newest that need attention, so that a vote for a backdoor stays visible for longer.
    pub(super) fn load(store: &Store) -> Result<Self, StoreError> {
        let mut views = store.verdicts(&VerdictFilter { limit: VERDICTS_READ, ..VerdictFilter::default() })?.verdicts;
        views.extend(needing_attention(store, VERDICTS_READ)?.verdicts);
        views.retain(|view| view.verdict.dissent().next().is_some());
        views.sort_by_key(|view| Reverse(view.log_index));
        views.dedup_by_key(|view| view.log_index);
        Ok(Self(views))
    }

    /// Returns the verdicts that an operator contradicts, each with the operator's vote.
    pub(super) fn of(&self, operator: OperatorId) -> impl Iterator<Item = (&VerdictView, &Vote)> {
        self.0.iter().filter_map(move |view| Some((view, view.verdict.dissent().find(|vote| vote.operator == operator)?)))
    }
}

/// Says which verdicts [`Dissents::load`] reads.
pub(super) fn scope() -> String {
    format!("Disagreements are counted in the newest {VERDICTS_READ} verdicts, and in the newest {VERDICTS_READ} that need attention.")
}
