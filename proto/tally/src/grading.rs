//! Grading: computes the grade of each result from commitments and confirmations.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_proto::entry::VerifiedCommitment;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Digest, NodeId, OperatorId};

use crate::circumstances::Circumstances;
use crate::grade::{Confirmation, Grade};
use crate::groups::Side;
use crate::in_force::InForce;
use crate::quorum::Quorum;
use crate::selection::Selection;
use crate::version::TallyVersion;

/// How many checks a verdict names, divided among its confirmed results. Several per result are useful: a reader with another policy
/// may enrol only some of the checking operators.
const CHECKS_NAMED: usize = 64;

/// The grades of the latest result of each node. A result that is not in here has the lowest grade.
pub(crate) struct Grades {
    graded: BTreeMap<Digest, Graded>,
}

#[derive(Clone)]
struct Graded {
    grade: Grade,
    /// The commitment that the result opens.
    opened: Option<Digest>,
    /// The checks that confirm the result, sorted.
    checks: Vec<Digest>,
}

impl Grades {
    /// Grades the results. Complexity: O(n log n) in the number of results, and of commitments and checks that they name.
    pub(crate) fn of(in_force: &InForce<'_>, artifact: &ArtifactId, selection: &Selection<'_>, circumstances: Circumstances<'_>) -> Self {
        // Most artifacts have neither, and then every grade is the lowest.
        if circumstances.commitments.is_empty() && circumstances.confirmations.is_empty() {
            return Self { graded: BTreeMap::new() };
        }
        let policy = in_force.policy;
        let latest = || policy.voters().iter().flat_map(|voter| selection.latest(&voter.operator, artifact.digest));
        let quorum = Quorum::of(policy, policy.rules_for(&artifact.slot.package));
        // A revocation takes back what a node said about files, and not that it saw others commit. Otherwise one stolen key would
        // lower the grades of everybody who had relied on this node.
        let excluded = selection.first_excluded().filter(|_| in_force.engine >= TallyVersion::V7);
        let seen = Seen::by(latest().chain(excluded));
        // If an equivocating node has two commitments at one position, the one with the larger digest counts.
        let mut commitments: Vec<_> = counted(in_force, circumstances.commitments).collect();
        commitments.sort_by_key(|entry| entry.digest());
        let commitments: BTreeMap<_, _> = commitments.into_iter().map(|entry| (place(entry), entry)).collect();
        let confirmed = confirmed(in_force, circumstances.confirmations);
        let graded = latest().map(|result| {
            let opened = opened(&commitments, result).filter(|_| in_force.engine >= TallyVersion::V12 || !binds_conclusion(result));
            let blind = opened.is_some_and(|commitment| seen.is_by_a_quorum(commitment, result, quorum));
            // An operator cannot confirm its own build.
            let checks = by_others(&confirmed, result);
            let grade = match (blind, checks.is_empty()) {
                (true, _) => Grade::Blind,
                (false, false) => Grade::Witnessed,
                (false, true) => Grade::Follower,
            };
            (result.digest(), Graded { grade, opened, checks })
        });
        let mut graded: BTreeMap<_, _> = graded.collect();
        name_few(&mut graded);
        Self { graded }
    }

    /// The grade of a result.
    pub(crate) fn grade(&self, result: Digest) -> Grade {
        self.graded.get(&result).map_or(Grade::Follower, |graded| graded.grade)
    }

    /// The commitment that a result opens.
    pub(crate) fn opened(&self, result: Digest) -> Option<Digest> {
        self.graded.get(&result).and_then(|graded| graded.opened)
    }

    /// The checks that confirm a result, sorted. Blind results have them too, because they may not be blind under another policy.
    pub(crate) fn checks(&self, result: Digest) -> &[Digest] {
        self.graded.get(&result).map_or(&[], |graded| &graded.checks)
    }
}

/// Selects the commitments to an artifact's task that count: those of enrolled operators, not revoked.
pub(crate) fn counted<'c>(
    in_force: &'c InForce<'_>,
    commitments: &'c [Arc<VerifiedCommitment>],
) -> impl Iterator<Item = &'c VerifiedCommitment> {
    commitments.iter().map(Arc::as_ref).filter(move |entry| counts(in_force, entry))
}

/// Whether a commitment is about the artifact and counts.
pub(crate) fn counts(in_force: &InForce<'_>, entry: &VerifiedCommitment) -> bool {
    let (commitment, position) = (entry.commitment(), entry.position());
    in_force.covers(&commitment.package, &commitment.file)
        && in_force.policy.enrolled().contains(&entry.operator())
        && !in_force.is_revoked(entry.operator(), position.node, position.sequence)
}

fn place(entry: &VerifiedCommitment) -> (NodeId, u64) {
    (entry.node(), entry.position().sequence)
}

/// Whether a result's commitment covers its account too. Programs with earlier rules cannot open such a commitment.
fn binds_conclusion(result: &VerifiedStatement) -> bool {
    result.result().account.as_ref().is_some_and(|account| !account.conclusion.admits_a_match())
}

fn opened(commitments: &BTreeMap<(NodeId, u64), &VerifiedCommitment>, result: &VerifiedStatement) -> Option<Digest> {
    let reveals = result.result().reveals.as_ref()?;
    let commitment = commitments.get(&(result.node(), reveals.sequence))?;
    commitment.is_opened_by(result).then(|| commitment.digest())
}

/// For each result, the operators that confirm it, each with its check. Of several checks the one with the smallest digest.
type Confirmed = BTreeMap<Digest, BTreeMap<OperatorId, Digest>>;

fn confirmed(in_force: &InForce<'_>, confirmations: &[Confirmation]) -> Confirmed {
    let mut confirmed = Confirmed::new();
    for one in confirmations {
        if in_force.policy.enrolled().contains(&one.operator) && !in_force.is_revoked(one.operator, one.node, one.sequence) {
            let check = confirmed.entry(one.result).or_default().entry(one.operator).or_insert(one.check);
            *check = one.check.min(*check);
        }
    }
    confirmed
}

/// Selects one check of each other operator that confirms a result, sorted.
fn by_others(confirmed: &Confirmed, result: &VerifiedStatement) -> Vec<Digest> {
    let all = confirmed.get(&result.digest()).into_iter().flatten();
    let mut checks: Vec<_> = all.filter(|(operator, _)| **operator != result.operator()).map(|(_, check)| *check).collect();
    checks.sort_unstable();
    checks
}

/// Shortens the list of checks of each result. A verdict must fit into a log entry, however many operators confirm.
fn name_few(graded: &mut BTreeMap<Digest, Graded>) {
    let borne_out = graded.values().filter(|graded| !graded.checks.is_empty()).count();
    let each = CHECKS_NAMED.checked_div(borne_out).unwrap_or(CHECKS_NAMED).max(1);
    for graded in graded.values_mut() {
        graded.checks.truncate(each);
    }
}

/// For each commitment, the results whose nodes say that they saw it before any result.
struct Seen<'s>(BTreeMap<Digest, Vec<&'s VerifiedStatement>>);

impl<'s> Seen<'s> {
    fn by(latest: impl Iterator<Item = &'s VerifiedStatement>) -> Self {
        let mut seen: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for result in latest {
            for commitment in result.result().reveals.iter().flat_map(|reveals| &reveals.seen) {
                seen.entry(*commitment).or_default().push(result);
            }
        }
        Self(seen)
    }

    /// Whether a quorum vouches for the time of the commitment that `result` opens: of the present members, or of those before a join.
    fn is_by_a_quorum(&self, commitment: Digest, result: &VerifiedStatement, present: Quorum<'_>) -> bool {
        let later_joins = present.policy.joins().iter().filter(|join| result.log_index().is_some_and(|index| index < join.index));
        let mut quorums = [present].into_iter().chain(later_joins.map(|join| present.before(*join)));
        quorums.any(|quorum| quorum.holds(&self.vouching(commitment, result, quorum)))
    }

    /// The operators that vouch for the time of a commitment: its own, and those that saw it before any result.
    fn vouching(&self, commitment: Digest, result: &VerifiedStatement, Quorum { policy, join, .. }: Quorum<'_>) -> Side {
        let is_in_time = |one: &&VerifiedStatement| join.is_none_or(|join| one.log_index().is_some_and(|index| index < join.index));
        let others = self.0.get(&commitment).into_iter().flatten().copied().filter(is_in_time);
        let by: BTreeSet<_> = others.map(VerifiedStatement::operator).chain([result.operator()]).collect();
        let mut side = Side::empty(policy.seats());
        for (at, voter) in policy.voters().iter().enumerate() {
            if by.contains(&voter.operator) && join.is_none_or(|join| voter.was_member_before(join.index)) {
                side.add(at);
            }
        }
        side
    }
}
