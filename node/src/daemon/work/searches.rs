//! Spares a release without a commit another comparison while its repository's branches and tags are unchanged.
//!
//! An accused release is searched about 125 times, so a few of them would otherwise cost more than all other releases of a registry.

use std::sync::{Arc, OnceLock};

use quorate_engine::pipeline::Engine;
use quorate_proto::{Digest, Purl};

use crate::queue::Sourceless;

/// The next search for the commit of one release. Clones share what it finds.
#[derive(Clone, Debug)]
pub(super) struct Search {
    /// What the latest comparison has found.
    pub(super) finding: Sourceless,
    /// The refs just before that comparison. `None` if the release must be compared in any case.
    pub(super) compared_refs: Option<Digest>,
    listed_refs: Arc<OnceLock<Digest>>,
}

impl Search {
    /// Prepares the search that follows `last`.
    pub(super) fn after(last: Option<&Self>, finding: Sourceless) -> Self {
        Self { finding, compared_refs: last.and_then(|last| last.listed_refs.get().copied()), listed_refs: Arc::default() }
    }

    /// Lists the refs. An error is left to the comparison, which then runs and reports it.
    pub(super) async fn list(&self, engine: &Engine, package: &Purl) {
        if let Some(refs) = engine.refs_digest(package, &self.finding.repositories).await {
            self.listed_refs.get_or_init(|| refs);
        }
    }

    pub(super) fn is_unchanged(&self) -> bool {
        self.compared_refs.is_some() && self.listed_refs.get() == self.compared_refs.as_ref()
    }
}
