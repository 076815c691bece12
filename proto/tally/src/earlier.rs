//! Earlier majorities: lets the members before a join decide, with the votes that they had cast by then.
//!
//! A result is early only by its [index in the log](VerifiedStatement::log_index), never by a time that its signer states. Implements
//! `docs/spec/tally.md`, section "Joins".

use std::collections::BTreeMap;

use quorate_proto::Digest;
use quorate_proto::verified::VerifiedStatement;

use crate::ballot::{Ballot, Vote};
use crate::count::{Case, Count};
use crate::groups::Side;
use crate::policy::{Join, Policy};
use crate::quorum::Quorum;
use crate::state::State;

/// The results that show which of the present votes were cast before a join.
pub(crate) struct EarlyVotes<'c> {
    policy: &'c Policy,
    /// For each operator's seat.
    results: Vec<Vec<EarlyResult>>,
}

struct EarlyResult {
    digest: Digest,
    index: u64,
    ballot: Ballot,
}

/// What a ballot says about the file, without its details.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stance {
    For,
    Against,
    CannotTell,
}

impl Stance {
    fn of(ballot: &Ballot) -> Option<Self> {
        match ballot {
            Ballot::Identical | Ballot::Equivalent { .. } => Some(Self::For),
            Ballot::Different { .. } => Some(Self::Against),
            Ballot::Unverified { .. } | Ballot::NotBuilt { .. } => Some(Self::CannotTell),
            Ballot::Pending { .. } | Ballot::NotCounted { .. } | Ballot::Split | Ballot::Equivocated | Ballot::Absent => None,
        }
    }
}

impl<'c, 's> Case<'c, 's> {
    /// Finds the results behind `votes` that were logged before a join.
    pub(crate) fn early_votes(&self, votes: &[Vote]) -> EarlyVotes<'c> {
        let of_vote = |vote: &Vote| {
            let words = self.selection.latest(&vote.operator, self.artifact.digest);
            let is_behind =
                |word: &&VerifiedStatement| Stance::of(&self.ballot(word)).is_some_and(|own| Some(own) == Stance::of(&vote.ballot));
            words.filter(is_behind).flat_map(|word| self.early_results(vote, word)).collect()
        };
        let results = if self.policy.joins().is_empty() { Vec::new() } else { votes.iter().map(of_vote).collect() };
        EarlyVotes { policy: self.policy, results }
    }

    /// The last result of a node before each join, as long as the node has kept its stance since. So a repeated word costs no vote.
    fn early_results(&self, vote: &Vote, word: &'s VerifiedStatement) -> Vec<EarlyResult> {
        let ballot = |result: &VerifiedStatement| self.rules.ballot(self.in_force.engine, result.into(), self.circumstances.as_of);
        let stance = Stance::of(&ballot(word));
        // A vouch clears the word alone. The results before it may have found something else.
        let is_kept =
            |result: &&VerifiedStatement| result.digest() == word.digest() || (!vote.cleared && Stance::of(&ballot(result)) == stance);
        let early = |result: &VerifiedStatement| {
            Some(EarlyResult { digest: result.digest(), index: self.early_index(result)?, ballot: ballot(result) })
        };
        let mut results: Vec<_> = self.selection.back_from(word).take_while(is_kept).filter_map(early).collect();
        results.dedup_by_key(|result| self.policy.joins().partition_point(|join| join.index <= result.index));
        results
    }

    fn early_index(&self, result: &VerifiedStatement) -> Option<u64> {
        result.log_index().filter(|index| self.policy.has_join_after(*index))
    }

    /// The indexes that votes and grades depend on, by result.
    pub(crate) fn logged(&self, early: &EarlyVotes<'_>) -> BTreeMap<Digest, u64> {
        let words = self.policy.voters().iter().flat_map(|voter| self.selection.latest(&voter.operator, self.artifact.digest));
        let grading = words.chain(self.selection.first_excluded()).filter_map(|result| Some((result.digest(), self.early_index(result)?)));
        grading.chain(early.results.iter().flatten().map(|result| (result.digest, result.index))).collect()
    }

    /// The count of the members before a join, if it decides in place of the `present` one.
    pub(crate) fn earlier_count(&self, present: &Count<'c>, votes: &[Vote], early: &EarlyVotes<'_>) -> Option<Count<'c>> {
        let count = |join: Join| {
            let votes: Vec<_> = votes.iter().enumerate().map(|(seat, vote)| early.vote_before(join, seat, vote)).collect();
            // The attestations of outside rebuilders have no proved index.
            self.count(present.quorum.before(join), &votes, &[])
        };
        let keep =
            |best: Option<Count<'c>>, next: Count<'c>| if next.replaces(best.as_ref().unwrap_or(present)) { Some(next) } else { best };
        early.joins().map(count).fold(None, keep)
    }
}

impl EarlyVotes<'_> {
    /// Whether the operators on a side are a quorum now, or were one with the votes that they had cast before a join.
    pub(crate) fn is_quorum(&self, present: Quorum<'_>, side: &Side) -> bool {
        let was_quorum = |join: Join| {
            let mut early = Side::empty(self.policy.seats());
            for seat in (0..self.results.len()).filter(|seat| side.has(*seat) && self.before(join, *seat).next().is_some()) {
                early.add(seat);
            }
            present.before(join).holds(&early)
        };
        present.holds(side) || self.joins().any(was_quorum)
    }

    /// The joins that some vote was cast before, the latest first.
    fn joins(&self) -> impl Iterator<Item = Join> {
        let first = self.results.iter().flatten().map(|result| result.index).min();
        self.policy.joins().iter().rev().copied().take_while(move |join| first.is_some_and(|first| first < join.index))
    }

    fn before(&self, join: Join, seat: usize) -> impl Iterator<Item = &EarlyResult> {
        let was_member = self.policy.voters()[seat].was_member_before(join.index);
        self.results[seat].iter().filter(move |result| was_member && result.index < join.index)
    }

    /// A present vote, as far as it was cast before a join.
    fn vote_before(&self, join: Join, seat: usize, vote: &Vote) -> Vote {
        let ballot = match (self.before(join, seat).map(|result| &result.ballot).min(), &vote.ballot) {
            (None, _) => &Ballot::Absent,
            // Only the later result has the very bytes.
            (Some(then), Ballot::Identical) => then,
            (Some(_), now) => now,
        };
        Vote { ballot: ballot.clone(), ..vote.clone() }
    }
}

impl Count<'_> {
    /// Whether this count decides in place of one by later members. Only their quorum for or against the file overrules it.
    fn replaces(&self, later: &Self) -> bool {
        let (own, other) = (self.state(), later.state());
        match (self.grace_until, later.grace_until) {
            (Some(_), Some(_)) => false,
            (Some(_), None) => other.is_undecided(),
            (None, Some(_)) => matches!(own, State::Contested | State::Suspect),
            (None, None) if own.is_verified() && matches!(other, State::Suspect | State::Unreproducible) => false,
            (None, None) => own.is_seen() && own < other,
        }
    }
}
