//! Counts the votes: one per enrolled operator.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::account::Conclusion;
use quorate_proto::feed::EquivocationProof;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Digest, OperatorId, Timestamp};

use crate::assessor::{Assessor, ResultView};
use crate::attribute::Attribute;
use crate::ballot::{Ballot, Vote};
use crate::circumstances::Circumstances;
use crate::clearing::Terms;
use crate::finding::accusation;
use crate::flags::{flags, open};
use crate::grading::Grades;
use crate::groups::{Side, reached};
use crate::in_force::{Cited, InForce};
use crate::outside::OutsideVote;
use crate::policy::{Policy, Rules};
use crate::quorum::Quorum;
use crate::selection::Selection;
use crate::severity::Severity;
use crate::state::State;
use crate::verdict::{Flag, GroupCount, Spread, Verdict};
use crate::version::TallyVersion;

/// How many other digests a verdict lists: the smallest ones.
const OTHER_DIGESTS_MAX: usize = 8;

/// Computes the verdict on `artifact` without a time, see [`tally_as_of`].
pub fn tally<'s>(
    policy: &Policy,
    artifact: &ArtifactId,
    statements: impl IntoIterator<Item = &'s VerifiedStatement>,
    equivocations: &[EquivocationProof],
) -> Verdict {
    tally_as_of(policy, artifact, statements, Circumstances { equivocations, ..Circumstances::default() })
}

/// Computes the verdict on `artifact`.
///
/// `statements` are all results about the artifact's slot and its [former](quorate_proto::ArtifactSlot::former) one, also those about
/// other digests. Others are ignored.
/// Order and duplicates have no effect. Complexity: O(n log n) in the number of statements.
pub fn tally_as_of<'s>(
    policy: &Policy,
    artifact: &ArtifactId,
    statements: impl IntoIterator<Item = &'s VerifiedStatement>,
    circumstances: Circumstances<'_>,
) -> Verdict {
    let statements: Vec<_> = statements.into_iter().collect();
    TallyVersion::for_verdict(policy, artifact, &statements, circumstances).tally(policy, artifact, statements, circumstances)
}

impl TallyVersion {
    /// Computes the verdict by the rules of this version, whatever the newest rules give. For verdicts that name it.
    pub fn tally<'s>(
        self,
        policy: &Policy,
        artifact: &ArtifactId,
        statements: impl IntoIterator<Item = &'s VerifiedStatement>,
        circumstances: Circumstances<'_>,
    ) -> Verdict {
        let in_force = InForce::of(self, policy, artifact, circumstances.declarations);
        let selection = Selection::of(&in_force, artifact, statements);
        let grades = Grades::of(&in_force, artifact, &selection, circumstances);
        let rules = policy.rules_for(&artifact.slot.package);
        Case { policy, rules, artifact, in_force: &in_force, selection: &selection, grades: &grades, circumstances }.decided().1
    }
}

/// The artifact with all inputs of its verdict.
#[derive(Clone, Copy)]
pub(crate) struct Case<'c, 's> {
    pub(crate) policy: &'c Policy,
    /// The policy's rules for the artifact's package.
    pub(crate) rules: &'c Rules,
    pub(crate) artifact: &'c ArtifactId,
    pub(crate) in_force: &'c InForce<'c>,
    pub(crate) selection: &'c Selection<'s>,
    pub(crate) grades: &'c Grades,
    pub(crate) circumstances: Circumstances<'c>,
}

/// The votes, sorted into sides.
pub(crate) struct Count<'c> {
    pub(crate) quorum: Quorum<'c>,
    pub(crate) identical: Side,
    /// Operators whose rebuild is identical or equivalent.
    pub(crate) agree: Side,
    /// Operators that agree, and those with a difference that a vouch explains.
    pub(crate) support: Side,
    pub(crate) others: BTreeMap<String, Other>,
    pub(crate) differ: Side,
    pub(crate) failed: Side,
    pub(crate) unverified: Side,
    /// Operators and rebuilders that have not answered yet.
    pub(crate) open: Side,
    /// The operators among them. A rebuilder outside of this network never says that it got another file, or none.
    open_operators: Side,
    pub(crate) advisories: Cited,
    /// The package vouches that clear votes or accept a repository.
    pub(crate) package_vouches: Cited,
    pub(crate) depends_on_environment: bool,
    /// The next end of a grace time, if only grace times keep the votes from speaking against the file.
    pub(crate) grace_until: Option<Timestamp>,
    /// The count of the members before a join, if it decides the state.
    earlier: Option<Box<Self>>,
}

/// Another result than the published one, and the operators that share it.
pub(crate) struct Other {
    pub(crate) side: Side,
    pub(crate) severity: Severity,
    pub(crate) vouches: Cited,
}

impl<'c> Case<'c, '_> {
    /// The rules and vouches that apply to each single result.
    pub(crate) fn assessor(&self) -> Assessor<'c> {
        Assessor { rules: self.rules, in_force: self.in_force, as_of: self.circumstances.as_of }
    }

    /// Computes the verdict, and returns it with the count behind it.
    pub(crate) fn decided(&self) -> (Count<'c>, Verdict) {
        let (votes, outside) = (self.votes(), self.outside_votes());
        let mut count = self.count(Quorum::of(self.policy, self.rules), &votes, &outside);
        let early = self.early_votes(&votes);
        count.earlier = self.earlier_count(&count, &votes, &early).map(Box::new);
        let cleared = votes.iter().filter(|vote| vote.cleared).filter_map(|vote| self.clearing(vote)).flatten();
        let used: Vec<Terms<'_>> =
            cleared.chain(votes.iter().flat_map(|vote| self.accepted_moves(vote).chain(self.excuses(vote)))).collect();
        count.package_vouches =
            Cited { ids: used.iter().map(|terms| terms.id.to_owned()).collect(), by: used.iter().filter_map(|terms| terms.by).collect() };
        let mut verdict = count.verdict(self, count.deciding().state());
        verdict.logged = self.logged(&early);
        verdict.finding = self.finding(&votes, verdict.state);
        verdict.accused = self.in_force.engine >= TallyVersion::V12 && votes.iter().any(|vote| self.is_accused_by(vote));
        // Commitments without a result count as withheld only after their promised time.
        let open: Vec<_> = open(self.in_force, self.selection, self.circumstances.commitments).collect();
        verdict.flags = flags(self.in_force.engine, self.artifact, self.selection, &votes);
        if open.iter().any(|commitment| self.circumstances.as_of.is_some_and(|now| now > commitment.commitment().promise.reveal_by)) {
            verdict.flags.insert(Flag::Withheld);
        }
        if self.circumstances.drills.iter().any(|drilled| drilled.artifact == *self.artifact) {
            verdict.flags.insert(Flag::Drill);
        }
        // An open commitment becomes late, and a grace time or a vouch ends, by time alone. So the verdict has to name its time.
        if !open.is_empty() || used.iter().any(|terms| terms.until.is_some()) || votes.iter().any(|vote| self.grace_end(vote).is_some()) {
            verdict.as_of = self.circumstances.as_of;
        }
        verdict.votes = votes;
        verdict.outside = outside.into_iter().flatten().collect();
        self.add_departure(&mut verdict, &early);
        (count, verdict)
    }

    /// Sorts the votes into sides, and applies the grace time.
    pub(crate) fn count(&self, quorum: Quorum<'c>, votes: &[Vote], outside: &[Option<OutsideVote>]) -> Count<'c> {
        let mut count = Count::of(self, quorum, votes, outside);
        count.grace_until = self.grace_until(quorum, votes, outside).filter(|_| count.state().is_voted_against());
        count
    }

    /// The next end of a running grace time. `None` if none runs, or if the other votes are enough to speak against the file.
    fn grace_until(&self, quorum: Quorum<'c>, votes: &[Vote], outside: &[Option<OutsideVote>]) -> Option<Timestamp> {
        let now = self.circumstances.as_of?;
        let running = |vote: &Vote| self.grace_end(vote).filter(|end| now < *end && !vote.cleared);
        let next = votes.iter().filter_map(running).min()?;
        let ripe = |vote: &Vote| if running(vote).is_some() { Vote { ballot: Ballot::Absent, ..vote.clone() } } else { vote.clone() };
        let without = Count::of(self, quorum, &votes.iter().map(ripe).collect::<Vec<_>>(), outside);
        (!without.state().is_voted_against()).then_some(next)
    }

    /// One vote per enrolled operator, sorted by name.
    fn votes(&self) -> Vec<Vote> {
        let equivocators = self.equivocators();
        let vote = |operator: OperatorId, name: &String| {
            // `join` keeps an equivocation, whatever the results say.
            let start = if equivocators.contains(&operator) { Ballot::Equivocated } else { Ballot::Absent };
            let latest = || self.selection.latest(&operator, self.artifact.digest);
            let gravity = |one: &Conclusion| (!one.accuses(), *one != Conclusion::TooDifferent, *one);
            let conclusion = latest().filter_map(|result| self.assessor().conclusion(result.into())).min_by_key(gravity);
            // Nodes that speak against the file for different reasons do not cancel the accusation of one of them.
            let aligned = |ballot| match (ballot, conclusion) {
                (Ballot::Different { .. }, Some(one)) if one.accuses() => Ballot::Different { rebuilt: accusation(one) },
                (ballot, _) => ballot,
            };
            let ballot = latest().map(|result| aligned(self.ballot(result))).fold(start, Ballot::join);
            let grade = latest().map(|result| self.grades.grade(result.digest())).max();
            let mut results: Vec<_> = latest().map(VerifiedStatement::digest).collect();
            results.sort_unstable();
            let mut commitments: Vec<_> = latest().filter_map(|result| self.grades.opened(result.digest())).collect();
            commitments.sort_unstable();
            let mut checks: Vec<_> = latest().flat_map(|result| self.grades.checks(result.digest())).copied().collect();
            checks.sort_unstable();
            let (name, departure) = (name.clone(), self.departure_of(&operator));
            let vote = Vote { operator, name, ballot, conclusion, departure, cleared: false, grade, results, commitments, checks };
            Vote { cleared: self.clearing(&vote).is_some(), ..vote }
        };
        self.policy.voters().iter().map(|voter| vote(voter.operator, &voter.name)).collect()
    }

    /// The ballot of a single result, under the policy's rules and with its grade.
    pub(crate) fn ballot(&self, statement: &VerifiedStatement) -> Ballot {
        match self.assessor().ballot(statement.into()) {
            objected @ Ballot::NotCounted { .. } => objected,
            ballot => self.rules.waits_for_grade(self.grades.grade(statement.digest())).map_or(ballot, |reason| Ballot::Pending { reason }),
        }
    }

    /// Operators with a result here that have signed two histories. A revoked position proves nothing: a thief may have signed it.
    fn equivocators(&self) -> BTreeSet<OperatorId> {
        let seen = |proof: &&EquivocationProof| {
            self.selection.has(&proof.operator()) && !self.in_force.is_revoked(proof.operator(), proof.node(), proof.sequence())
        };
        self.circumstances.equivocations.iter().filter(seen).map(EquivocationProof::operator).collect()
    }

    /// The highest severity of an operator's differing results.
    fn severity(&self, vote: &Vote) -> Severity {
        let latest = self.selection.latest(&vote.operator, self.artifact.digest);
        let results = latest.map(ResultView::from);
        results
            .filter_map(|result| Severity::of_finding(result.outcome, self.in_force.engine.account(result)))
            .max()
            .unwrap_or(Severity::Medium)
    }

    /// Whether the outcome depends on the environment: it is the same within each environment, but not in all of them.
    ///
    /// The policy's `environment` attribute identifies an environment, otherwise the inventory that the results name. An
    /// environment counts only if at least two operators use it. A single operator could always claim one of its own.
    fn depends_on_environment(&self, votes: &[Vote]) -> bool {
        let mut outcomes: BTreeMap<String, (usize, BTreeSet<Option<&str>>)> = BTreeMap::new();
        for (vote, voter) in votes.iter().zip(self.policy.voters()) {
            let outcome = match &vote.ballot {
                Ballot::Identical | Ballot::Equivalent { .. } => None,
                Ballot::Different { rebuilt } => Some(rebuilt.as_str()),
                _ => continue,
            };
            let named = voter.attribute(Attribute::Environment).map(str::to_owned);
            let mut latest = self.selection.latest(&vote.operator, self.artifact.digest);
            let inventory = || latest.next().map(|statement| statement.result().environment.digest.to_string());
            if let Some(environment) = named.or_else(inventory) {
                let entry = outcomes.entry(environment).or_default();
                entry.0 += 1;
                entry.1.insert(outcome);
            }
        }
        let telling: BTreeSet<_> = outcomes.values().filter(|(operators, _)| *operators >= 2).flat_map(|(_, seen)| seen).collect();
        telling.len() >= 2 && outcomes.values().all(|(_, seen)| seen.len() == 1)
    }
}

impl<'c> Count<'c> {
    fn of(case: &Case<'c, '_>, quorum: Quorum<'c>, votes: &[Vote], outside: &[Option<OutsideVote>]) -> Self {
        let none = Side::empty(case.policy.seats());
        let mut count = Self {
            quorum,
            identical: none.clone(),
            agree: none.clone(),
            support: none.clone(),
            others: BTreeMap::new(),
            differ: none.clone(),
            failed: none.clone(),
            unverified: none.clone(),
            open: none.clone(),
            open_operators: none,
            advisories: case.in_force.advisories(),
            package_vouches: Cited::default(),
            depends_on_environment: false,
            grace_until: None,
            earlier: None,
        };
        for (seat, vote) in votes.iter().enumerate() {
            count.add(seat, &vote.ballot);
            match &vote.ballot {
                Ballot::Different { .. } | Ballot::Unverified { .. } if vote.cleared => count.support.add(seat),
                Ballot::Different { rebuilt } => count.add_against(case, seat, vote, rebuilt),
                _ => {}
            }
        }
        count.open_operators = count.open.clone();
        for (seat, vote) in (votes.len()..).zip(outside) {
            count.add(seat, vote.as_ref().map_or(&Ballot::Absent, |vote| &vote.ballot));
        }
        // A difference that a vouch explains supports the published file.
        for other in count.others.values().filter(|other| !other.vouches.is_empty()) {
            count.support = count.support.union(&other.side);
        }
        count.depends_on_environment = !count.differ.is_empty() && case.depends_on_environment(votes);
        count
    }

    fn add(&mut self, seat: usize, ballot: &Ballot) {
        match ballot {
            Ballot::Identical => {
                self.identical.add(seat);
                self.agree.add(seat);
                self.support.add(seat);
            }
            Ballot::Equivalent { .. } => {
                self.agree.add(seat);
                self.support.add(seat);
            }
            Ballot::Different { .. } => self.differ.add(seat),
            Ballot::NotBuilt { .. } => self.failed.add(seat),
            Ballot::Unverified { .. } => self.unverified.add(seat),
            // Their answers can still come, or still count, and decide an open verdict.
            Ballot::Absent | Ballot::Pending { .. } => self.open.add(seat),
            Ballot::NotCounted { .. } | Ballot::Split | Ballot::Equivocated => {}
        }
    }

    /// Adds an operator to those who share its ballot. An accuser also joins those who rebuilt the same other file, with or without an
    /// account. A vouch for either name explains its vote.
    fn add_against(&mut self, case: &Case<'_, '_>, seat: usize, vote: &Vote, ballot: &str) {
        if vote.conclusion.is_none() {
            return self.add_other(case, seat, vote, ballot);
        }
        let names: BTreeSet<_> =
            case.differing(vote).flat_map(|result| case.assessor().names_against(result.into())).chain([ballot.to_owned()]).collect();
        let (open, vouched): (Vec<_>, Vec<_>) =
            names.iter().partition(|name| case.in_force.vouches(name, case.circumstances.as_of).is_empty());
        for name in if vouched.is_empty() { open } else { vouched } {
            self.add_other(case, seat, vote, name);
        }
    }

    /// Adds an operator to those who share the result `rebuilt`.
    fn add_other(&mut self, case: &Case<'_, '_>, seat: usize, vote: &Vote, rebuilt: &str) {
        let vouches = || case.in_force.vouches(rebuilt, case.circumstances.as_of);
        let new = || Other { side: Side::empty(case.policy.seats()), severity: Severity::Low, vouches: vouches() };
        let other = self.others.entry(rebuilt.to_owned()).or_insert_with(new);
        other.side.add(seat);
        other.severity = other.severity.max(case.severity(vote));
    }

    /// The count that decides the state: this one, or that of the members before a join.
    pub(crate) fn deciding(&self) -> &Self {
        self.earlier.as_deref().unwrap_or(self)
    }

    /// The first state that applies, in the order of [`State::ORDER`].
    pub(crate) fn state(&self) -> State {
        State::ORDER.into_iter().find(|state| self.applies(*state)).unwrap_or(State::Pending)
    }

    /// Whether a state's own condition holds. The states before it are not considered.
    pub(crate) fn applies(&self, state: State) -> bool {
        match state {
            _ if self.grace_until.is_some() => state == State::Pending,
            State::Compromised => !self.advisories.is_empty(),
            State::Contested => self.another_holds() && self.quorum.holds(&self.support),
            State::Reproduced => self.quorum.holds(&self.identical),
            State::Equivalent => self.quorum.holds(&self.agree),
            State::Explained => self.quorum.holds(&self.support),
            State::Suspect => self.another_holds(),
            State::EnvironmentDependent => self.depends_on_environment && self.quorum.holds(&self.agree.union(&self.differ)),
            State::Unreproducible => self.quorum.holds(&self.differ),
            State::Unbuildable => self.quorum.holds(&self.failed),
            State::Unverified => !self.unverified.is_empty() && self.quorum.holds(&self.unverified.union(&self.failed)),
            // `support` contains all who agree, so the smaller sides need no test.
            State::Inconclusive => {
                let could_hold = |side: &Side, open| self.quorum.holds(&side.union(open));
                let could_contradict =
                    [&self.differ, &self.failed.union(&self.unverified)].iter().any(|side| could_hold(side, &self.open_operators));
                !could_hold(&self.support, &self.open) && !could_contradict
            }
            State::Pending => true,
        }
    }

    /// Whether a quorum shares another result that no vouch explains.
    fn another_holds(&self) -> bool {
        self.others.values().any(|other| self.contests(other))
    }

    fn contests(&self, other: &Other) -> bool {
        other.vouches.is_empty() && self.quorum.holds(&other.side)
    }

    /// The other result that a quorum shares, or else the one that most operators share. Of equals the greatest text wins, so that
    /// every reader picks the same one.
    pub(crate) fn leading(&self) -> Option<(&String, &Other, usize)> {
        let counted = self.others.iter().map(|(rebuilt, other)| (rebuilt, other, self.quorum.count(&other.side)));
        let deciding = self.deciding();
        let contests = |rebuilt: &String| deciding.others.get(rebuilt).is_some_and(|other| deciding.contests(other));
        counted.max_by_key(|(rebuilt, other, count)| (contests(rebuilt), *count, other.side.len()))
    }

    /// Builds the verdict without its flags, finding, departure and votes.
    pub(crate) fn verdict(&self, case: &Case<'_, '_>, state: State) -> Verdict {
        let leading = self.leading();
        let others = case.selection.all().map(|s| s.artifact().digest).filter(|digest| *digest != case.artifact.digest);
        let vouched = || self.others.values().map(|other| &other.vouches).chain([&self.package_vouches]);
        let declared = vouched().chain([&self.advisories]).flat_map(|cited| cited.by.iter().copied());
        Verdict {
            artifact: case.artifact.clone(),
            state,
            severity: leading.filter(|_| state == State::Suspect).map(|(_, other, _)| other.severity),
            // Only a reader of the log can compute the history.
            history: None,
            finding: None,
            departure: None,
            accused: false,
            grace_until: self.deciding().grace_until,
            flags: BTreeSet::new(),
            threshold: self.deciding().quorum.threshold(),
            decided_before: self.deciding().quorum.join.map(|join| join.index),
            enrolled: case.policy.size(),
            agree: self.quorum.count(&self.agree),
            differ: self.quorum.count(&self.differ),
            failed: self.quorum.count(&self.failed),
            unverified: self.quorum.count(&self.unverified),
            shared: leading.map_or(0, |(_, _, count)| count),
            other: leading.map(|(rebuilt, ..)| rebuilt.clone()),
            groups: self.groups(),
            distinct: self.spreads(),
            advisories: self.advisories.ids.iter().cloned().collect(),
            vouches: vouched().flat_map(|cited| cited.ids.iter().cloned()).collect::<BTreeSet<_>>().into_iter().collect(),
            declarations: declared.chain(case.selection.exclusions()).collect::<BTreeSet<Digest>>().into_iter().collect(),
            votes: Vec::new(),
            outside: Vec::new(),
            logged: BTreeMap::new(),
            other_digests: others.collect::<BTreeSet<_>>().into_iter().take(OTHER_DIGESTS_MAX).collect(),
            as_of: case.circumstances.as_of.filter(|_| case.in_force.depends_on_time()),
            policy: case.policy.digest(),
            engine: case.in_force.engine.name().to_owned(),
        }
    }

    fn groups(&self) -> Vec<GroupCount> {
        let groups = self.quorum.policy.groups();
        // A policy without groups has only the one at the top, whose counts the verdict has anyway.
        if groups.len() == 1 {
            return Vec::new();
        }
        let [agree, differ, failed] = [&self.agree, &self.differ, &self.failed].map(|side| reached(groups, |voter| side.has(voter)));
        let count = |at: usize| GroupCount {
            name: groups[at].name.clone(),
            k: groups[at].k,
            members: groups[at].len(),
            agree: agree[at],
            differ: differ[at],
            failed: failed[at],
        };
        (1..groups.len()).map(count).collect()
    }

    fn spreads(&self) -> Vec<Spread> {
        let asked = self.quorum.rules.distinct.iter();
        let spread = |(attribute, needed): (&Attribute, &usize)| Spread {
            over: *attribute,
            needed: *needed,
            agree: self.quorum.spread(&self.agree, *attribute),
        };
        asked.map(spread).collect()
    }
}
