//! Records: an operator's votes over many tasks, to find operators that may only copy.
//!
//! A single vote that could be a copy means nothing, because slow builders have such votes too. An operator with results of
//! twenty tasks and no vote that is certainly its own may copy everything. It keeps its votes all the same. Implements
//! `docs/spec/tally.md`, section "Marks".

use quorate_proto::OperatorId;

use crate::grade::Grade;
use crate::verdict::Verdict;

/// How many tasks an operator must have results of before it can count as a follower.
pub const TASKS_MIN: usize = 20;

/// The votes of one operator over many tasks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// How many tasks it has results of.
    pub tasks: usize,
    /// Whether any of its votes is certainly its own.
    pub owns: Ownership,
}

/// Whether an operator has a vote that is certainly its own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Ownership {
    /// No: all of its votes may be copies.
    #[default]
    Never,
    /// Yes: at least one vote was graded blind or witnessed.
    Once,
}

impl Record {
    /// Whether the operator may have copied everything.
    pub fn is_follower(&self) -> bool {
        self.tasks >= TASKS_MIN && self.owns == Ownership::Never
    }
}

/// The operators whose votes in a verdict are certainly their own.
pub fn owners(verdict: &Verdict) -> impl Iterator<Item = OperatorId> {
    verdict.votes.iter().filter(|vote| vote.grade.is_some_and(|grade| grade > Grade::Follower)).map(|vote| vote.operator)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_has_twenty_tasks_and_no_vote_of_its_own() {
        let of = |tasks, owns| Record { tasks, owns }.is_follower();
        assert_eq!([of(19, Ownership::Never), of(20, Ownership::Never), of(1_000, Ownership::Once)], [false, true, false]);
    }
}
