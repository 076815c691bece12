//! Single steps of the [`judge`], for callers of earlier releases. The engine calls none of them.

use quorate_proto::account::Conclusion;
use quorate_proto::result::{Outcome, SourceKind};

use super::case::{Case, Extent, FileForm, Heaviest, RebuildFacts, Unexplained};
pub use super::source_status::{CommitMatch, CommitPresence, RepositoryStatus, SourceStatus};
use crate::differences::{DifferenceWeight, DifferenceWeights};
use crate::judge;
use crate::origins::FileOrigins;

impl SourceStatus {
    /// The accusation that needs no build, if there is one.
    pub fn before_build(self, origins: &FileOrigins) -> Option<Conclusion> {
        judge::before_rebuild(&self.case(origins))
    }

    /// The conclusion once the outcome is known. `ledger` knows the rebuilt file.
    pub fn after_build(self, origins: &FileOrigins, outcome: &Outcome, source: Option<SourceKind>) -> Conclusion {
        judge::by_outcome(&self.case(origins), RebuildFacts::of(outcome, source))
    }

    /// Whether the differences must be weighed before this conclusion stands.
    pub fn must_weigh(self, conclusion: Conclusion) -> bool {
        judge::must_weigh(self, conclusion)
    }

    /// The conclusion once the differences are weighed.
    pub fn after_weighing(self, weights: &DifferenceWeights) -> Conclusion {
        judge::by_weight(self, Heaviest::of(weights))
    }

    /// Keeps an old commit under a new version from looking like a harmless difference.
    pub fn as_far_as_believable(self, conclusion: Conclusion) -> Conclusion {
        judge::as_far_as_believable(self, conclusion)
    }

    fn case(self, origins: &FileOrigins) -> Case {
        Case { unexplained: Unexplained::of(origins), ..Case::of(FileForm::Package, self) }
    }
}

/// Whether the rebuild only left members out.
pub fn is_partial(outcome: &Outcome) -> bool {
    RebuildFacts::of(outcome, None).differs_within(Extent::ReleaseTools)
}

/// The conclusion about a release with a versioned commit, whose heaviest member has this weight.
pub fn of_weight(weight: DifferenceWeight) -> Conclusion {
    judge::by_weight(SourceStatus::alone(CommitPresence::Commit(CommitMatch::Versioned)), weight.into())
}
