//! Exposes single steps of the [`judge`], for compatibility with code written for earlier versions. The engine calls none of them.

use quorate_proto::account::Conclusion;
use quorate_proto::result::{Outcome, SourceKind};

use super::case::{Case, Extent, FileForm, Heaviest, RebuildFacts, Unexplained};
pub use super::source_status::{CommitMatch, CommitPresence, RepositoryStatus, SourceStatus};
use crate::differences::{DifferenceWeight, DifferenceWeights};
use crate::judge;
use crate::origins::FileOrigins;

impl SourceStatus {
    /// Returns the conclusion that flags the release without a build, or `None` if a build is needed.
    pub fn before_build(self, origins: &FileOrigins) -> Option<Conclusion> {
        judge::before_rebuild(&self.case(origins))
    }

    /// Returns the conclusion for a rebuild's outcome. `origins` must have been computed with the rebuilt package.
    pub fn after_build(self, origins: &FileOrigins, outcome: &Outcome, source: Option<SourceKind>) -> Conclusion {
        judge::by_outcome(&self.case(origins), RebuildFacts::of(outcome, source))
    }

    /// Returns whether the severity of each difference between the package and its rebuild is needed before `conclusion` is final.
    pub fn must_weigh(self, conclusion: Conclusion) -> bool {
        judge::must_weigh(self, conclusion)
    }

    /// Returns the conclusion that follows from the most severe of the differences between the package and its rebuild.
    pub fn after_weighing(self, weights: &DifferenceWeights) -> Conclusion {
        judge::by_weight(self, Heaviest::of(weights))
    }

    /// Replaces a conclusion that calls the differences harmless with `NotInRepository`, if the release may be an old commit that was
    /// uploaded under a new version.
    pub fn as_far_as_believable(self, conclusion: Conclusion) -> Conclusion {
        judge::as_far_as_believable(self, conclusion)
    }

    fn case(self, origins: &FileOrigins) -> Case {
        Case { unexplained: Unexplained::of(origins), ..Case::of(FileForm::Package, self) }
    }
}

/// Returns whether the rebuild differs only in inert data, in files that it did not produce, or in files that release tools change.
pub fn is_partial(outcome: &Outcome) -> bool {
    RebuildFacts::of(outcome, None).differs_within(Extent::ReleaseTools)
}

/// Returns the conclusion for a release whose commit was identified by its version, given the severity (`weight`) of its worst difference.
pub fn of_weight(weight: DifferenceWeight) -> Conclusion {
    judge::by_weight(SourceStatus::alone(CommitPresence::Commit(CommitMatch::Versioned)), weight.into())
}
