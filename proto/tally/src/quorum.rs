//! Quorums: decides whether a set of operators is enough for the policy.
//!
//! A policy is a tree of operators and groups. At the top `threshold` members must agree, in each group `k` members. Operators
//! that have not answered count as members, so missing answers never help. The rules are monotone: one more operator on a
//! side never turns a quorum into none.

use std::collections::BTreeSet;

use quorate_proto::OperatorId;

use crate::attribute::Attribute;
use crate::groups::{Group, Side, carried, reached};
use crate::policy::{Join, Policy, Rules};

/// The quorum rules of a policy for one package.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Quorum<'p> {
    pub(crate) policy: &'p Policy,
    pub(crate) rules: &'p Rules,
    /// The join before which these rules held. `None`: they are the present ones.
    pub(crate) join: Option<Join>,
}

/// Counts the different values of an attribute on a side. Operators without a value are not counted, and rebuilders have none. Nor
/// are operators in a group that is not on the side, because they do not contribute to the quorum.
pub(crate) fn spread(policy: &Policy, groups: &[Group], on: impl Fn(usize) -> bool, attribute: Attribute) -> usize {
    let carried = carried(groups, &reached(groups, &on));
    let speaking = groups.iter().zip(&carried).filter(|(_, carried)| **carried).flat_map(|(group, _)| &group.seats);
    let values = speaking.filter(|seat| on(**seat)).filter_map(|seat| policy.voters().get(*seat)?.attribute(attribute));
    values.collect::<BTreeSet<_>>().len()
}

impl Policy {
    /// Returns whether these operators are a quorum under the policy's general rules. Rules for single packages are not applied.
    pub fn is_quorum(&self, operators: &BTreeSet<OperatorId>) -> bool {
        let mut side = Side::empty(self.seats());
        for (seat, _) in self.voters().iter().enumerate().filter(|(_, voter)| operators.contains(&voter.operator)) {
            side.add(seat);
        }
        self.rules().last().is_some_and(|general| Quorum::of(self, general).holds(&side))
    }
}

impl<'p> Quorum<'p> {
    /// The rules for the present members.
    pub(crate) fn of(policy: &'p Policy, rules: &'p Rules) -> Self {
        Self { policy, rules, join: None }
    }

    /// The rules for the members before a join.
    pub(crate) fn before(self, join: Join) -> Self {
        Self { join: Some(join), ..self }
    }

    /// How many members must agree.
    pub(crate) fn threshold(&self) -> usize {
        self.join.filter(|_| !self.rules.has_own_threshold).map_or(self.rules.threshold, |join| join.threshold)
    }

    /// Counts the members of the policy, operators and groups, that are on a side.
    pub(crate) fn count(&self, side: &Side) -> usize {
        match self.policy.groups() {
            // Most policies have no groups, and then there is no tree to count.
            [_] => side.len(),
            groups => reached(groups, |seat| side.has(seat))[0],
        }
    }

    /// Whether the operators on a side are a quorum.
    pub(crate) fn holds(&self, side: &Side) -> bool {
        self.count(side) >= self.threshold() && self.lacking(side).is_none()
    }

    /// Counts the different values of an attribute on a side.
    pub(crate) fn spread(&self, side: &Side, attribute: Attribute) -> usize {
        spread(self.policy, self.policy.groups(), |seat| side.has(seat), attribute)
    }

    /// The first attribute that has too few different values on a side.
    pub(crate) fn lacking(&self, side: &Side) -> Option<Attribute> {
        let mut asked = self.rules.distinct.iter();
        asked.find(|(attribute, least)| self.spread(side, **attribute) < **least).map(|(attribute, _)| *attribute)
    }
}
