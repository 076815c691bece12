//! Spares a release without a commit another comparison while its repository's branches and tags are unchanged.
//!
//! An accused release is searched about 125 times, so a few of them would otherwise cost more than all other releases of a registry.

use crate::farm::RefsCheck;
use crate::queue::Sourceless;

/// The next search for the commit of one release. Clones share what it finds.
#[derive(Clone, Debug)]
pub(super) struct Search {
    /// What the latest comparison has found.
    pub(super) finding: Sourceless,
    pub(super) refs: RefsCheck,
}

impl Search {
    /// Prepares the search that follows `last`.
    pub(super) fn after(last: Option<&Self>, finding: Sourceless) -> Self {
        Self { refs: RefsCheck::new(finding.repositories.clone(), last.and_then(|last| last.refs.listed())), finding }
    }
}
