//! Counts comparison attestations: which state of a file follows from the source comparisons of a policy's operators.
//!
//! The quorum is the one for rebuilds, with the same groups. The two counts never mix: [`tally`](crate::tally) takes only rebuild
//! attestations, and this module only comparisons. Implements `docs/spec/comparisons.md`, section "The count".

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::source_comparison::{CodeStatus, ComparisonFindings, VerifiedComparison};
use quorate_proto::track_record::DepartureKind;
use quorate_proto::{ArtifactId, Digest, NodeId, OperatorId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::conclusion::{Caveat, Conclusion};
use crate::cooldown::kinds_of;
use crate::groups::Side;
use crate::in_force::InForce;
use crate::policy::{Disposition, Join, Policy};
use crate::quorum::Quorum;
use crate::state::State;
use crate::version::TallyVersion;

/// What the source comparisons of a policy's operators say about one published file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ComparisonVerdict {
    /// The published file.
    pub artifact: ArtifactId,
    /// The answer of a quorum, or `None` if no answer has one.
    pub state: Option<ComparisonAnswer>,
    /// How many members of the policy must agree.
    pub threshold: usize,
    /// The votes of the operators with a comparison that counts, by name.
    pub votes: Vec<ComparisonVote>,
    /// The risk signals that any operator has found, so that no operator can shorten a cooldown.
    pub signals: BTreeSet<DepartureKind>,
    /// The earliest time by which, according to a quorum, the file was public. `None` without a quorum.
    pub public_since: Option<Timestamp>,
    /// The file's other checksums that a quorum has stated.
    pub checksums: BTreeSet<String>,
    /// Whether a quorum has given the answer by the current rules and with a commit. Only then can it replace a client's own comparison.
    #[serde(default, rename = "conclusive", skip_serializing_if = "std::ops::Not::not")]
    pub is_conclusive: bool,
    /// Whether a comparison restates a rebuild that has found unexplained code.
    #[serde(default, rename = "rebuildObjects", skip_serializing_if = "std::ops::Not::not")]
    pub rebuild_objects: bool,
}

/// One operator's vote, combined from the latest comparison of each of its nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ComparisonVote {
    /// The operator.
    pub operator: OperatorId,
    /// The operator's name in the policy.
    pub name: String,
    /// The worst answer of its nodes.
    pub answer: ComparisonAnswer,
    /// The envelope digests of the comparisons behind the vote, sorted.
    pub comparisons: Vec<Digest>,
}

/// The answer of a source comparison, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ComparisonAnswer {
    /// The release's commit confirms all of its code.
    Checked,
    /// Nothing speaks against the file, but only a rebuild could confirm some of its code.
    Unchecked,
    /// The file has unexplained code, or is a trust downgrade.
    Flagged,
}

/// The comparisons that count, for each seat of the policy.
struct Seats<'c> {
    quorum: Quorum<'c>,
    latest: Vec<Vec<&'c VerifiedComparison>>,
}

/// Counts the comparisons of `artifact`. Those of other files or of other operators are ignored, and order and duplicates have no effect.
///
/// `declarations` supply signed revocations and retractions. The caller must apply advisories, and must prefer a verdict from rebuilds.
///
/// Without a time, every comparison is too old for a policy with `max_age_days`. A caller with a clock uses [`tally_comparisons_as_of`].
pub fn tally_comparisons<'c>(
    policy: &'c Policy,
    artifact: &'c ArtifactId,
    comparisons: impl IntoIterator<Item = &'c VerifiedComparison>,
    declarations: &'c [Arc<VerifiedDeclaration>],
) -> ComparisonVerdict {
    tally_comparisons_as_of(policy, artifact, comparisons, declarations, None)
}

/// Counts as [`tally_comparisons`] does, and measures the age of comparisons at `as_of`.
pub fn tally_comparisons_as_of<'c>(
    policy: &'c Policy,
    artifact: &'c ArtifactId,
    comparisons: impl IntoIterator<Item = &'c VerifiedComparison>,
    declarations: &'c [Arc<VerifiedDeclaration>],
    as_of: Option<Timestamp>,
) -> ComparisonVerdict {
    let in_force = InForce::of(TallyVersion::NEWEST, policy, artifact, declarations);
    let counted = comparisons.into_iter().filter(|one| one.artifact() == artifact && !in_force.excludes_comparison(one));
    let mut seats = Seats::of(Quorum::of(policy, policy.rules_for(&artifact.slot.package)), counted);
    let records = seats.all().filter_map(|one| one.findings().account.track_record.as_ref());
    let signals = records.flat_map(kinds_of).collect();
    seats.remove_unaccepted(as_of);
    let stated: BTreeSet<_> = seats.all().flat_map(|one| &one.findings().checksums).collect();
    let is_agreed = |checksum: &&String| seats.is_quorum(|own| own.iter().all(|one| one.findings().checksums.contains(*checksum)));
    let state = seats.state();
    let rebuild_objects =
        seats.all().any(|one| one.findings().restates.is_some() && one.findings().files.status == CodeStatus::Unexplained);
    ComparisonVerdict {
        artifact: artifact.clone(),
        state,
        is_conclusive: seats.is_quorum(|own| worst_answer(own) <= state && own.iter().any(|one| one.findings().is_conclusive())),
        rebuild_objects,
        threshold: seats.quorum.threshold(),
        votes: seats.votes(),
        signals,
        public_since: seats.public_since(),
        checksums: stated.into_iter().filter(is_agreed).cloned().collect(),
    }
}

impl ComparisonVerdict {
    /// Returns the votes that flag the file.
    pub fn objections(&self) -> impl Iterator<Item = &ComparisonVote> {
        self.votes.iter().filter(|vote| vote.answer == ComparisonAnswer::Flagged)
    }

    /// Returns the answer of a quorum that found nothing against the file. Returns `None` if even one operator has flagged the file.
    pub fn undisputed(&self) -> Option<ComparisonAnswer> {
        self.state.filter(|_| self.objections().next().is_none())
    }

    /// Returns whether the file is held even if the reader's own comparison finds nothing.
    ///
    /// One restated rebuild is enough, because that rebuild would hold the file too if the coordinator did not leave it out.
    pub fn holds_file(&self) -> bool {
        self.state == Some(ComparisonAnswer::Flagged) || self.rebuild_objects
    }

    /// Returns whether `rebuilt`, a conclusion from rebuilds, decides in place of the flags among these comparisons.
    ///
    /// It must verify the file or have a finding that is as grave. Otherwise a coordinator could hide a flag behind builds that have failed.
    pub fn is_settled_by(&self, rebuilt: &Conclusion) -> bool {
        let finding = if self.rebuild_objects { Caveat::Accused } else { Caveat::TooDifferent };
        let has_finding = rebuilt.disposition == Disposition::Violated || rebuilt.details.caveat >= Some(finding);
        self.artifact == rebuilt.artifact && (rebuilt.state.is_verified() || has_finding)
    }

    /// Returns whether these comparisons say more than `rebuilt`, a conclusion from rebuilds.
    ///
    /// They do if no operator has flagged the file, while the rebuilds have neither verified it nor found anything. Otherwise a file that
    /// has passed would be held as soon as some nodes fail to build it.
    pub fn supersedes(&self, rebuilt: &Conclusion) -> bool {
        let has_failed = matches!(rebuilt.state, State::Unverified | State::Unbuildable);
        let has_finding =
            rebuilt.disposition == Disposition::Violated || rebuilt.details.caveat.is_some() || rebuilt.details.departure.is_some();
        self.artifact == rebuilt.artifact && self.undisputed().is_some() && has_failed && !has_finding
    }
}

impl ComparisonAnswer {
    /// Returns the answer of one comparison.
    pub fn of(findings: &ComparisonFindings) -> Self {
        if findings.is_flagged() {
            Self::Flagged
        } else if findings.is_checked() {
            Self::Checked
        } else {
            Self::Unchecked
        }
    }

    /// Returns the answer's name, as in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Checked => "checked",
            Self::Unchecked => "unchecked",
            Self::Flagged => "flagged",
        }
    }
}

impl<'c> Seats<'c> {
    /// Keeps the latest comparison of each node. Of two that were signed in the same second, the worse one counts.
    fn of(quorum: Quorum<'c>, comparisons: impl Iterator<Item = &'c VerifiedComparison>) -> Self {
        let rank = |one: &VerifiedComparison| (one.signed_at(), ComparisonAnswer::of(one.findings()), one.digest());
        let mut by_operator: BTreeMap<OperatorId, BTreeMap<NodeId, &VerifiedComparison>> = BTreeMap::new();
        for comparison in comparisons {
            let latest = by_operator.entry(comparison.operator()).or_default().entry(comparison.node()).or_insert(comparison);
            if rank(comparison) > rank(latest) {
                *latest = comparison;
            }
        }
        let nodes = quorum.policy.voters().iter().map(|voter| by_operator.remove(&voter.operator).unwrap_or_default());
        Self { quorum, latest: nodes.map(|nodes| nodes.into_values().collect()).collect() }
    }

    /// Removes the comparisons that the package's rules do not accept. Flagged ones stay, so that a stricter policy never hides a finding.
    fn remove_unaccepted(&mut self, as_of: Option<Timestamp>) {
        let rules = self.quorum.rules;
        for own in &mut self.latest {
            own.retain(|one| one.findings().is_flagged() || rules.accepts_comparison(one, as_of));
        }
    }

    fn all(&self) -> impl Iterator<Item = &'c VerifiedComparison> {
        self.latest.iter().flatten().copied()
    }

    /// Returns whether the operators whose comparisons meet a condition are a quorum. An operator without a comparison never counts.
    fn is_quorum(&self, condition: impl Fn(&[&VerifiedComparison]) -> bool) -> bool {
        self.is_quorum_under(self.quorum, condition)
    }

    /// Does the same under the rules of `quorum`. If they are those from before a join, only the earlier members count.
    fn is_quorum_under(&self, quorum: Quorum<'_>, condition: impl Fn(&[&VerifiedComparison]) -> bool) -> bool {
        let mut side = Side::empty(quorum.policy.seats());
        for (seat, (voter, own)) in quorum.policy.voters().iter().zip(&self.latest).enumerate() {
            let is_member = quorum.join.is_none_or(|join| voter.was_member_before(join.index));
            if is_member && !own.is_empty() && condition(own) {
                side.add(seat);
            }
        }
        quorum.holds(&side)
    }

    fn state(&self) -> Option<ComparisonAnswer> {
        let was_flagged_before =
            |join: &Join| self.is_quorum_under(self.quorum.before(*join), |own| own.iter().any(|one| flags_before(one, *join)));
        let is_flagged = self.is_quorum(|own| worst_answer(own) == Some(ComparisonAnswer::Flagged));
        if is_flagged || self.quorum.policy.joins().iter().any(was_flagged_before) {
            return Some(ComparisonAnswer::Flagged);
        }
        let clean = [ComparisonAnswer::Checked, ComparisonAnswer::Unchecked];
        clean.into_iter().find(|answer| self.is_quorum(|own| worst_answer(own) <= Some(*answer)))
    }

    fn votes(&self) -> Vec<ComparisonVote> {
        let mut votes = Vec::new();
        for (voter, own) in self.quorum.policy.voters().iter().zip(&self.latest) {
            let Some(answer) = worst_answer(own) else { continue };
            let mut comparisons: Vec<_> = own.iter().map(|one| one.digest()).collect();
            comparisons.sort_unstable();
            votes.push(ComparisonVote { operator: voter.operator, name: voter.name.clone(), answer, comparisons });
        }
        votes
    }

    fn public_since(&self) -> Option<Timestamp> {
        let times: BTreeSet<_> = self.all().map(public_since).collect();
        times.into_iter().find(|time| self.is_quorum(|own| own.iter().all(|one| public_since(one) <= *time)))
    }
}

/// Returns whether a comparison flags its file, and is not known to be later than `join`.
///
/// A flag without a log index counts, because the coordinator could withhold the proof. So does a restated rebuild, because it may have
/// replaced an earlier flag of its node.
fn flags_before(comparison: &VerifiedComparison, join: Join) -> bool {
    let findings = comparison.findings();
    findings.is_flagged() && (findings.restates.is_some() || comparison.log_index().is_none_or(|index| index < join.index))
}

fn worst_answer(comparisons: &[&VerifiedComparison]) -> Option<ComparisonAnswer> {
    comparisons.iter().map(|one| ComparisonAnswer::of(one.findings())).max()
}

/// Returns the upload time that a comparison states. If the registry has none, the file was public when the comparison was signed.
fn public_since(comparison: &VerifiedComparison) -> Timestamp {
    let signed_at = comparison.signed_at();
    comparison.findings().registry.published_at.map_or(signed_at, |uploaded| uploaded.min(signed_at))
}
