//! The signed source comparisons of one file, together with their count. Coordinators and packs both answer with these.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::source_comparison::VerifiedComparison;
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest, Timestamp};

use crate::comparisons::{ComparisonVerdict, tally_comparisons_as_of};
use crate::policy::Policy;

/// What the source comparisons say about one file, and the comparisons behind that.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct FileComparisons {
    /// The count. It has at least one vote.
    pub verdict: ComparisonVerdict,
    /// The comparisons behind the votes. Replaced, retracted and revoked ones are left out.
    pub comparisons: Vec<VerifiedComparison>,
    /// The same comparisons as they were signed, for a pack.
    pub(crate) items: Vec<FeedItem>,
}

impl FileComparisons {
    /// Groups comparisons by file and counts them. Each comes with the item from which it was verified.
    ///
    /// `declarations` supply signed revocations and retractions. A file is left out if none of its comparisons counts.
    pub fn count(policy: &Policy, signed: Vec<(VerifiedComparison, FeedItem)>, declarations: &[Arc<VerifiedDeclaration>]) -> Vec<Self> {
        Self::count_as_of(policy, signed, declarations, None)
    }

    /// Counts as [`Self::count`] does, and measures the age of comparisons at `as_of`, which a policy with `max_age_days` needs.
    pub fn count_as_of(
        policy: &Policy,
        signed: Vec<(VerifiedComparison, FeedItem)>,
        declarations: &[Arc<VerifiedDeclaration>],
        as_of: Option<Timestamp>,
    ) -> Vec<Self> {
        let mut by_file: BTreeMap<ArtifactId, BTreeMap<_, _>> = BTreeMap::new();
        for (comparison, item) in signed {
            by_file.entry(comparison.artifact().clone()).or_default().insert(comparison.digest(), (comparison, item));
        }
        let mut files = Vec::new();
        for (artifact, mut own) in by_file {
            let verdict = tally_comparisons_as_of(policy, &artifact, own.values().map(|(comparison, _)| comparison), declarations, as_of);
            let counted = verdict.votes.iter().flat_map(|vote| &vote.comparisons);
            let (comparisons, items) = counted.filter_map(|digest| own.remove(digest)).unzip();
            if !verdict.votes.is_empty() {
                files.push(Self { verdict, comparisons, items });
            }
        }
        files
    }

    /// Counts again without the comparisons that restate one of these rebuilds. Returns `None` if no comparison remains.
    pub fn without_restated(self, rebuilds: &[Digest], policy: &Policy, as_of: Timestamp) -> Option<Self> {
        let stays = |comparison: &VerifiedComparison| comparison.findings().restates.is_none_or(|rebuild| !rebuilds.contains(&rebuild));
        if self.comparisons.iter().all(stays) {
            return Some(self);
        }
        let others = self.comparisons.into_iter().zip(self.items).filter(|(comparison, _)| stays(comparison));
        Self::count_as_of(policy, others.collect(), &[], Some(as_of)).pop()
    }
}
