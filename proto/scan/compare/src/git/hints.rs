//! What the caller of a search knows that can make the search shorter.
//!
//! The hints are task-local, because adding a field to the public [`Wanted`](super::Wanted) struct would be a breaking change.

use quorate_proto::Timestamp;

use super::series::UsualTags;

tokio::task_local! {
    static CURRENT: SearchHints;
}

/// Hints for the search for one release's commit.
#[derive(Clone, Debug, Default)]
pub(crate) struct SearchHints {
    /// When the release before this one was uploaded. The commits since then are searched first.
    pub(crate) previous_upload: Option<Timestamp>,
    /// Whether to stop at a tag that differs from the package only in manifests and documents, which release tools often rewrite.
    pub(crate) accepts_rewritten_tag: bool,
    /// The forms of the tags that count.
    pub(crate) tags: UsualTags,
}

impl SearchHints {
    /// Runs `search` with these hints.
    pub(crate) fn apply<F: Future>(self, search: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, search)
    }

    pub(super) fn current() -> Self {
        CURRENT.try_with(Self::clone).unwrap_or_default()
    }
}
