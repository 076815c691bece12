//! Selects the results that count: those of enrolled operators about one slot, neither revoked nor retracted.
//!
//! Limits per node and per operator keep a verdict cheap to compute, even if an operator signs very many results.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, NodeId, OperatorId};

use crate::in_force::{InForce, NAMED_MAX};
use crate::version::TallyVersion;

/// How many results of a node count in a slot: the latest ones.
const RESULTS_OF_A_NODE_MAX: usize = 8;

/// How many nodes of an operator count in a slot: those with the smallest keys.
const NODES_OF_AN_OPERATOR_MAX: usize = 16;

/// The latest results of each node, the oldest first.
type Feeds<'s> = BTreeMap<OperatorId, BTreeMap<NodeId, BTreeMap<(u64, Digest), &'s VerifiedStatement>>>;

/// The results about a slot that count.
pub(crate) struct Selection<'s> {
    engine: TallyVersion,
    feeds: Feeds<'s>,
    /// The declarations that exclude results, by operator.
    exclusions: BTreeMap<OperatorId, BTreeSet<Digest>>,
    /// The results that are revoked or retracted.
    excluded: Vec<&'s VerifiedStatement>,
    /// For each node, its first excluded result about the artifact.
    first_excluded: BTreeMap<NodeId, &'s VerifiedStatement>,
}

impl<'s> Selection<'s> {
    /// Selects from `statements`. Their order and duplicates have no effect.
    pub(crate) fn of(in_force: &InForce<'_>, artifact: &ArtifactId, statements: impl IntoIterator<Item = &'s VerifiedStatement>) -> Self {
        let (mut feeds, mut exclusions, mut excluded) = (Feeds::new(), BTreeMap::<_, BTreeSet<_>>::new(), Vec::new());
        let enrolled = in_force.policy.enrolled();
        let covers = |slot: &ArtifactSlot| in_force.covers(&slot.package, &slot.file);
        for statement in statements.into_iter().filter(|s| covers(&s.artifact().slot) && enrolled.contains(&s.operator())) {
            if in_force.is_excluded(statement) {
                exclusions.entry(statement.operator()).or_default().extend(in_force.excluded_by(statement));
                excluded.push(statement);
                continue;
            }
            let nodes = feeds.entry(statement.operator()).or_default();
            nodes.entry(statement.node()).or_default().insert((statement.position().sequence, statement.digest()), statement);
        }
        for nodes in feeds.values_mut() {
            // Which ones remain does not depend on the order of arrival, so every reader selects the same.
            while nodes.len() > NODES_OF_AN_OPERATOR_MAX {
                nodes.pop_last();
            }
            for results in nodes.values_mut() {
                while results.len() > RESULTS_OF_A_NODE_MAX {
                    results.pop_first();
                }
            }
        }
        let mut selection = Self { engine: in_force.engine, feeds, exclusions, excluded, first_excluded: BTreeMap::new() };
        selection.first_excluded = selection.find_first_excluded(in_force, artifact.digest);
        selection
    }

    /// Finds the first excluded result of each node about `digest`. Later ones are ignored: a thief may have signed them, and they
    /// would change a verdict after it was made.
    fn find_first_excluded(&self, in_force: &InForce<'_>, digest: Digest) -> BTreeMap<NodeId, &'s VerifiedStatement> {
        let named: BTreeSet<_> = self.exclusions().collect();
        // Readers of a verdict have only the results that the policy or a named declaration excludes.
        let is_known = |result: &&&VerifiedStatement| in_force.excluded_by(result).is_none_or(|by| named.contains(&by));
        let mut first: BTreeMap<NodeId, &VerifiedStatement> = BTreeMap::new();
        for result in self.excluded.iter().filter(|result| result.artifact().digest == digest).filter(is_known) {
            let place = |result: &VerifiedStatement| (result.position().sequence, result.digest());
            let held = first.entry(result.node()).or_insert(result);
            if place(result) < place(held) {
                *held = result;
            }
        }
        first
    }

    /// All results that are revoked or retracted.
    pub(crate) fn excluded(&self) -> impl Iterator<Item = &'s VerifiedStatement> {
        self.excluded.iter().copied()
    }

    /// The first excluded result of each node about the artifact. Its vote does not count.
    pub(crate) fn first_excluded(&self) -> impl Iterator<Item = &'s VerifiedStatement> {
        self.first_excluded.values().copied()
    }

    /// The declarations that exclude results, at most [`NAMED_MAX`] per operator.
    pub(crate) fn exclusions(&self) -> impl Iterator<Item = Digest> {
        self.exclusions.values().flat_map(|of_one| of_one.iter().copied().take(NAMED_MAX))
    }

    /// All selected results.
    pub(crate) fn all(&self) -> impl Iterator<Item = &'s VerifiedStatement> {
        self.feeds.values().flat_map(BTreeMap::values).flat_map(|results| results.values().copied())
    }

    /// The selected results of each node, the oldest first.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = impl Iterator<Item = &'s VerifiedStatement>> {
        self.feeds.values().flat_map(BTreeMap::values).map(|results| results.values().copied())
    }

    /// Whether an operator has a result about the slot.
    pub(crate) fn has(&self, operator: &OperatorId) -> bool {
        self.feeds.contains_key(operator)
    }

    /// A node's word and the votes that it has replaced, the latest first.
    pub(crate) fn back_from(&self, word: &'s VerifiedStatement) -> impl Iterator<Item = &'s VerifiedStatement> {
        let results = self.feeds.get(&word.operator()).and_then(|nodes| nodes.get(&word.node())).into_iter().flat_map(BTreeMap::values);
        let kind = |result: &VerifiedStatement| (result.artifact().digest, result.result().is_ordered());
        results.rev().copied().filter(move |result| kind(result) == kind(word))
    }

    /// The latest result about `digest` of each node of an operator. If an equivocating node has two with the same number, the one
    /// with the larger digest, so that every reader picks the same one.
    ///
    /// Since [`TallyVersion::V11`], the result of a build that was [ordered](quorate_proto::result::RebuildResult::is_ordered)
    /// replaces no other.
    pub(crate) fn latest(&self, operator: &OperatorId, digest: Digest) -> impl Iterator<Item = &'s VerifiedStatement> {
        let nodes = self.feeds.get(operator).into_iter().flat_map(BTreeMap::values);
        nodes.filter_map(move |results| {
            let mut about = results.values().copied().rev().filter(move |result| result.artifact().digest == digest);
            let latest = about.next()?;
            let is_vote = self.engine < TallyVersion::V11 || !latest.result().is_ordered();
            Some(if is_vote { latest } else { about.find(|result| !result.result().is_ordered()).unwrap_or(latest) })
        })
    }
}
