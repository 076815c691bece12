//! Explains a verdict: whether each result counted, which entries of the policy had an effect, and the condition of each state with
//! its numbers.
//!
//! The explanation uses the same code as the tally, so both always agree.

use std::fmt::Write as _;
use std::sync::Arc;

use quorate_proto::declaration::{Advisory, Declaration, PackageVouch, Retraction, Revocation, Vouch};
use quorate_proto::entry::VerifiedCommitment;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, NodeId};
use serde::Serialize;

use crate::ballot::Ballot;
use crate::circumstances::Circumstances;
use crate::count::{Case, Count};
use crate::grade::Grade;
use crate::grading::{Grades, counts};
use crate::in_force::InForce;
use crate::marks::{Mark, marks};
use crate::policy::Policy;
use crate::selection::Selection;
use crate::state::State;
use crate::verdict::Verdict;
use crate::version::TallyVersion;

/// A verdict with its explanation.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Explanation {
    /// The verdict.
    pub verdict: Verdict,
    /// The pattern of the package rule that applies; absent if the general rules apply.
    pub rules: Option<String>,
    /// All results about the slot, sorted by operator, node and sequence number.
    pub results: Vec<ResultStep>,
    /// Advisories and vouches that had an effect, and declarations that excluded results.
    pub entries: Vec<Entry>,
    /// All states of the verdict's rules, in order. The verdict has the first that applies.
    pub states: Vec<StateStep>,
    /// The marks of enrolled operators about this slot.
    pub marks: Vec<MarkStep>,
}

/// A mark with the operator's name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MarkStep {
    /// The operator, as the policy names it.
    pub name: String,
    /// The mark.
    #[serde(flatten)]
    pub mark: Mark,
}

/// A result, and whether it counted.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ResultStep {
    /// The operator, as the policy names it.
    pub operator: String,
    /// The operator's node.
    pub node: NodeId,
    /// The sequence number in the node's feed.
    pub sequence: u64,
    /// The envelope digest.
    pub result: Digest,
    /// The class of the result.
    pub says: String,
    /// The result's grade, if it is the node's latest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grade: Option<Grade>,
    /// Whether it counted.
    pub weight: Weight,
}

/// Whether a result counted, and if not, why.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "weight", rename_all = "kebab-case")]
pub enum Weight {
    /// It counted.
    Counts,
    /// A rule of the policy excludes it.
    NotCounted {
        /// The rule.
        reason: String,
    },
    /// The policy does not accept its grade yet.
    Pending {
        /// The grade of the result, and the accepted grades.
        reason: String,
    },
    /// The node has published a newer result.
    Superseded,
    /// Somebody ordered how to build, so it is evidence and no vote.
    Evidence,
    /// It is about another file under the same name.
    OtherFile {
        /// The digest of that file.
        digest: Digest,
    },
    /// It was retracted.
    Retracted,
    /// Its key was revoked.
    Revoked,
    /// The policy does not enrol the operator.
    Stranger,
    /// It is beyond the limits on nodes of an operator and results of a node.
    OutOfBounds,
}

/// An entry of the policy, or a declaration, that had an effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Entry {
    /// `advisory` or `vouch`. Declarations can also be a `package-vouch`, a `revocation` or a `retraction`.
    pub kind: &'static str,
    /// Its id. A revocation has the revoked key here, a retraction the retracted statement.
    pub id: String,
    /// The reason that its author gives.
    pub reason: String,
    /// The name of the declaration's signer; absent for an entry of the policy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// The declaration's envelope digest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub declaration: Option<Digest>,
}

/// A state and its condition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StateStep {
    /// The state.
    pub state: State,
    /// Whether the condition holds.
    pub applies: bool,
    /// The numbers behind the condition.
    pub because: String,
}

/// Explains the verdict that [`tally_as_of`](crate::tally_as_of) gives on the same arguments.
pub fn explain(policy: &Policy, artifact: &ArtifactId, statements: &[VerifiedStatement], circumstances: Circumstances<'_>) -> Explanation {
    let all: Vec<_> = statements.iter().collect();
    let engine = TallyVersion::for_verdict(policy, artifact, &all, circumstances);
    let in_force = InForce::of(engine, policy, artifact, circumstances.declarations);
    let selection = Selection::of(&in_force, artifact, statements);
    let grades = Grades::of(&in_force, artifact, &selection, circumstances);
    let rules = policy.rules_for(&artifact.slot.package);
    let case = Case { policy, rules, artifact, in_force: &in_force, selection: &selection, grades: &grades, circumstances };
    let (count, verdict) = case.decided();
    let count = count.deciding();
    let step = |state: State| StateStep { state, applies: count.applies(state), because: count.because(state) };
    let covered = |slot: &ArtifactSlot| in_force.covers(&slot.package, &slot.file);
    let about = statements.iter().filter(|statement| covered(&statement.artifact().slot));
    let mut results: Vec<_> = about.map(|statement| case.step(statement)).collect();
    results.sort();
    results.dedup();
    Explanation {
        rules: rules.pattern.as_ref().map(|pattern| pattern.as_str().to_owned()),
        entries: entries(&in_force, artifact, &verdict),
        states: State::ORDER.into_iter().filter(|state| *state != State::Unverified || engine >= TallyVersion::V12).map(step).collect(),
        marks: case.marks(statements),
        results,
        verdict,
    }
}

fn entries(in_force: &InForce<'_>, artifact: &ArtifactId, verdict: &Verdict) -> Vec<Entry> {
    let policy = in_force.policy;
    let entry =
        |kind, (id, reason): (&str, &str)| Entry { kind, id: id.to_owned(), reason: reason.to_owned(), by: None, declaration: None };
    let declared = verdict
        .declarations
        .iter()
        .filter_map(|digest| Some(Entry::declared(policy, in_force.declaration(digest)?.declaration(), *digest)));
    let advisories = policy.advisories(artifact).map(|about| entry("advisory", about));
    let vouches = policy.all_vouches().filter(|(id, _)| verdict.vouches.iter().any(|used| used == id));
    advisories.chain(vouches.map(|about| entry("vouch", about))).chain(declared).collect()
}

impl Entry {
    fn declared(policy: &Policy, declaration: &Declaration, digest: Digest) -> Self {
        let id = match declaration {
            Declaration::Advisory(Advisory { id, .. })
            | Declaration::Vouch(Vouch { id, .. })
            | Declaration::PackageVouch(PackageVouch { id, .. }) => id.clone(),
            Declaration::Revocation(Revocation { node: Some(node), since, .. }) => format!("{node} since {since}"),
            Declaration::Revocation(Revocation { signer, .. }) => signer.to_string(),
            Declaration::Retraction(Retraction { statement, .. }) => statement.to_string(),
        };
        Self {
            kind: declaration.kind(),
            id,
            reason: declaration.reason().to_owned(),
            by: Some(policy.name_of_signer(&declaration.signer())),
            declaration: Some(digest),
        }
    }
}

impl Case<'_, '_> {
    fn marks(&self, statements: &[VerifiedStatement]) -> Vec<MarkStep> {
        let counted = |entry: &&Arc<VerifiedCommitment>| counts(self.in_force, entry);
        let commitments: Vec<_> = self.circumstances.commitments.iter().filter(counted).cloned().collect();
        let marks = marks(&self.artifact.slot, statements, Circumstances { commitments: &commitments, ..self.circumstances });
        marks.into_iter().map(|mark| MarkStep { name: self.policy.name_of(&mark.operator), mark }).collect()
    }

    fn step(&self, statement: &VerifiedStatement) -> ResultStep {
        let weight = self.weight(statement);
        let is_word = matches!(weight, Weight::Counts | Weight::NotCounted { .. } | Weight::Pending { .. });
        ResultStep {
            grade: is_word.then(|| self.grades.grade(statement.digest())),
            operator: self.policy.name_of(&statement.operator()),
            node: statement.node(),
            sequence: statement.position().sequence,
            result: statement.digest(),
            says: statement.result().outcome.class().to_owned(),
            weight,
        }
    }

    fn weight(&self, statement: &VerifiedStatement) -> Weight {
        let (operator, digest) = (statement.operator(), statement.digest());
        if !self.policy.enrolled().contains(&operator) {
            return Weight::Stranger;
        }
        if self.in_force.is_retracted(statement) {
            return Weight::Retracted;
        }
        if self.in_force.is_revoked(operator, statement.node(), statement.position().sequence) {
            return Weight::Revoked;
        }
        if !self.selection.all().any(|selection| selection.digest() == digest) {
            return Weight::OutOfBounds;
        }
        if statement.artifact().digest != self.artifact.digest {
            return Weight::OtherFile { digest: statement.artifact().digest };
        }
        if !self.selection.latest(&operator, self.artifact.digest).any(|result| result.digest() == digest) {
            return if statement.result().is_ordered() { Weight::Evidence } else { Weight::Superseded };
        }
        match self.ballot(statement) {
            Ballot::NotCounted { reason } => Weight::NotCounted { reason },
            Ballot::Pending { reason } => Weight::Pending { reason },
            _ => Weight::Counts,
        }
    }
}

impl Count<'_> {
    /// The numbers behind a state's condition.
    fn because(&self, state: State) -> String {
        let another = || match self.leading() {
            Some((_, other, _)) if !other.vouches.is_empty() => {
                self.weigh(&other.side, &format!("share one other result, which vouch {} explains", other.vouches.listed()))
            }
            Some((_, other, _)) => self.weigh(&other.side, &format!("share one other result, severity {}", other.severity)),
            None => "nobody got another result".to_owned(),
        };
        match state {
            State::Compromised if self.advisories.is_empty() => "no advisory names it".to_owned(),
            State::Compromised => format!("advisory {}", self.advisories.listed()),
            State::Contested => format!("{}, and {}", self.weigh(&self.support, "agree or are explained"), another()),
            State::Reproduced => self.weigh(&self.identical, "rebuilt the published bytes"),
            State::Equivalent => self.weigh(&self.agree, "rebuilt the published bytes or contents"),
            State::Explained => self.weigh(&self.support, "agree, or differ as a vouch says"),
            State::Suspect => another(),
            State::EnvironmentDependent => {
                let apart = if self.depends_on_environment { "results differ as environments do" } else { "not a matter of environments" };
                format!("{}; {apart}", self.weigh(&self.agree.union(&self.differ), "built it"))
            }
            State::Unreproducible => self.weigh(&self.differ, "got another result"),
            State::Unbuildable => self.weigh(&self.failed, "could not build it"),
            State::Unverified => self.weigh(&self.unverified.union(&self.failed), "could not verify or build it"),
            State::Inconclusive => {
                let policy = self.quorum.policy;
                let who = if policy.rebuilders().is_empty() { "operators" } else { "operators and rebuilders" };
                let open = format!("{} of {} {who} could still answer", self.open.len(), policy.seats());
                if self.applies(state) { format!("{open}, and could not decide it") } else { open }
            }
            State::Pending => {
                self.grace_until.map_or_else(|| "what remains".to_owned(), |end| format!("the grace time lasts until {}", end.to_minute()))
            }
        }
    }

    fn weigh(&self, side: &crate::groups::Side, what: &str) -> String {
        let (rules, policy) = (self.quorum.rules, self.quorum.policy);
        let members = self.quorum.join.map_or(policy.size(), |join| join.members);
        let mut text = format!("{} of {members} {what}, threshold {}", self.quorum.count(side), self.quorum.threshold());
        if let Some(join) = self.quorum.join {
            let _ = write!(text, " before the join at log index {}", join.index);
        }
        for (attribute, needed) in &rules.distinct {
            let _ = write!(text, ", {attribute} {} of {needed}", self.quorum.spread(side, *attribute));
        }
        text
    }
}
