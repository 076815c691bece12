//! A verdict as tables show it: with its kinds of source.

use quorate_tally::share::Kind;

use super::words;
use crate::store::rows::SlotKey;
use crate::store::{Store, StoreError, VerdictView};

/// Results that are read for one row, the newest first.
const RESULTS_READ: usize = 16;

/// A row of a table.
pub(super) struct Listed {
    pub view: VerdictView,
    /// The kinds of source behind its votes.
    pub sources: String,
}

impl Listed {
    pub(super) fn load(store: &Store, view: VerdictView) -> Result<Self, StoreError> {
        let results = store.slot_rows(&SlotKey::counted_in(&view.verdict.artifact.slot), Kind::Result, view.log_size)?;
        let (named, mut kinds) = (view.verdict.rests_on(), Vec::new());
        for (leaf, certificate) in results.into_iter().rev().take(RESULTS_READ) {
            let statement = store.statement(leaf, certificate)?;
            kinds.extend(statement.result().source.as_ref().filter(|_| named.contains(&statement.digest())).map(|source| source.kind));
        }
        Ok(Self { view, sources: words::sources(kinds.into_iter()) })
    }

    pub(super) fn all(store: &Store, views: impl IntoIterator<Item = VerdictView>) -> Result<Vec<Self>, StoreError> {
        views.into_iter().map(|view| Self::load(store, view)).collect()
    }
}
