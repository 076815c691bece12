//! Says whose answers confirm that a copied log is the newest one.

use std::collections::BTreeSet;

use quorate_gossip::{PeerId, peer_id_of};
use quorate_tally::Policy;

use crate::store::{Store, StoreError};

/// The operators of the policy, as the mesh knows them.
pub(crate) struct Confirmers {
    /// For each operator: its nodes that the log has a certificate of.
    operators: Vec<BTreeSet<PeerId>>,
    /// How many operators must answer.
    wanted: usize,
}

impl Confirmers {
    pub(crate) fn of(policy: &Policy, store: &Store) -> Result<Self, StoreError> {
        let peers = |operator: &_| Ok(store.nodes_of(*operator)?.iter().filter_map(|one| peer_id_of(&one.node)).collect());
        let operators = policy.enrolled().iter().map(peers).collect::<Result<_, StoreError>>()?;
        // So many include one who voted for each verdict. A network that can give a verdict must be able to start, though.
        let wanted = (policy.size().saturating_sub(policy.threshold()) + 1).min(policy.threshold());
        Ok(Self { operators, wanted })
    }

    /// Whether enough operators are among these peers. An unknown peer can only stand for an operator without a known node.
    pub(crate) fn are_enough(&self, answered: &BTreeSet<PeerId>) -> bool {
        let known = self.operators.iter().filter(|nodes| !nodes.is_disjoint(answered)).count();
        let unknown = answered.iter().filter(|peer| self.operators.iter().all(|nodes| !nodes.contains(peer))).count();
        let without_node = self.operators.iter().filter(|nodes| nodes.is_empty()).count();
        !answered.is_empty() && known + unknown.min(without_node) >= self.wanted.min(self.operators.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operator_counts_once_and_a_stranger_only_for_one_without_a_node() {
        let [first, second, bravo, charlie, stranger, other] = [(); 6].map(|()| PeerId::random());
        let are_enough = |of_charlie: &[PeerId], answered: &[PeerId]| {
            let operators = vec![[first, second].into(), [bravo].into(), of_charlie.iter().copied().collect()];
            Confirmers { operators, wanted: 2 }.are_enough(&answered.iter().copied().collect())
        };
        assert!(are_enough(&[charlie], &[second, bravo]));
        assert!(!are_enough(&[charlie], &[first, second, stranger, other]));
        assert!(are_enough(&[], &[first, stranger]));
        assert!(!are_enough(&[], &[stranger, other]));
    }
}
