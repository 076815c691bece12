//! Lets a builder list a repository's branches and tags before it compares a release again.

use std::sync::{Arc, OnceLock};

use quorate_engine::pipeline::Engine;
use quorate_proto::{Digest, Purl};
use serde::{Deserialize, Serialize};

use super::Delivery;
use crate::queue::Failure;

/// The question whether some repositories have changed. Clones share the answer.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct RefsCheck {
    repositories: Vec<String>,
    /// The refs just before the latest comparison. `None` if the release must be compared in any case.
    pub(crate) compared: Option<Digest>,
    #[serde(skip)]
    listed: Arc<OnceLock<Digest>>,
}

impl RefsCheck {
    pub(crate) fn new(repositories: Vec<String>, compared: Option<Digest>) -> Self {
        Self { repositories, compared, listed: Arc::default() }
    }

    /// Lists the refs, and returns what the builder hands in if they are unchanged. An error is left to the comparison, which reports it.
    pub(crate) async fn run(&self, engine: &Engine, package: &Purl) -> Option<Delivery> {
        self.answer(engine.refs_digest(package, &self.repositories).await?);
        self.is_unchanged().then(|| Delivery::of(Err(Failure::Temporary("the repository has not changed".to_owned()))))
    }

    /// Records the refs that a builder has listed. A worker that lies can only delay a late tag until the next full comparison.
    pub(super) fn answer(&self, refs: Digest) {
        self.listed.get_or_init(|| refs);
    }

    pub(crate) fn listed(&self) -> Option<Digest> {
        self.listed.get().copied()
    }

    pub(crate) fn is_unchanged(&self) -> bool {
        self.compared.is_some() && self.listed() == self.compared
    }
}
