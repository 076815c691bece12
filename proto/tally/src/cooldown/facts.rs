//! Derives the [`CooldownFacts`] of a file from a network's results, and keeps them beside its [`Conclusion`].
//!
//! A conclusion has only the weight of a file's risk signals, and it cannot gain a field, because callers construct it.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::track_record::{DEPARTURES_LISTED_MAX, DepartureKind, TrackRecord, Weight};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Timestamp};
use serde::{Deserialize, Serialize};

use super::CooldownFacts;
use crate::ballot::Ballot;
use crate::comparisons::ComparisonVerdict;
use crate::conclusion::Conclusion;
use crate::decision::Question;
use crate::groups::Side;
use crate::passage::Tolerance;
use crate::policy::Policy;
use crate::quorum::Quorum;
use crate::state::State;
use crate::verdict::Verdict;
use crate::version::TallyVersion;

/// The cooldown facts of several files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<(ArtifactId, CooldownFacts)>", into = "Vec<(ArtifactId, CooldownFacts)>")]
pub struct CooldownIndex(BTreeMap<ArtifactId, CooldownFacts>);

/// The conclusions about several files, with the facts that decide their cooldowns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct KnownFiles {
    /// The conclusions.
    pub conclusions: Vec<Conclusion>,
    /// Their cooldown facts. A file that is missing here gets the longest cooldown that its conclusion allows.
    pub cooldowns: CooldownIndex,
    /// What source comparisons say about files of the same releases. Only the gate and admission look them up, if the policy says so.
    pub compared: Vec<ComparisonVerdict>,
}

impl CooldownFacts {
    /// Returns the facts about the file of a verdict. `statements` must include the results behind its votes.
    ///
    /// One operator cannot shorten a cooldown: the risk signals of all operators count, and only a quorum makes a file examined.
    pub fn of_verdict<'s>(
        policy: &Policy,
        verdict: &Verdict,
        conclusion: &Conclusion,
        statements: impl IntoIterator<Item = &'s VerifiedStatement>,
    ) -> Self {
        let statements: Vec<_> = statements.into_iter().collect();
        let mut examiners = Side::empty(policy.seats());
        let mut signals = BTreeSet::new();
        for (seat, voter) in policy.voters().iter().enumerate() {
            let Some(vote) = verdict.votes.iter().find(|vote| vote.operator == voter.operator) else { continue };
            let results = statements.iter().filter(|result| vote.results.contains(&result.digest()));
            for record in results.filter_map(|result| TallyVersion::NEWEST.track_record((*result).into())) {
                signals.extend(kinds_of(record));
                if is_counted(&vote.ballot) {
                    examiners.add(seat);
                }
            }
        }
        let quorum = Quorum::of(policy, policy.rules_for(&verdict.artifact.slot.package));
        Self::of_file(conclusion, quorum.holds(&examiners), signals)
    }

    /// Completes what the results say about a file with what its conclusion says.
    pub(crate) fn of_file(file: &Conclusion, is_examined: bool, signals: BTreeSet<DepartureKind>) -> Self {
        let is_unverified = matches!(file.state, State::Unverified | State::Unbuildable);
        let public_since = file.details.public_since.or(file.published);
        let signals = match file.details.departure {
            // Too few operators have found these signals, or an approval covers them.
            None => BTreeSet::new(),
            Some(_) if signals.is_empty() => BTreeSet::from([DepartureKind::Unknown]),
            Some(_) => signals,
        };
        Self { public_since, unchecked_since: public_since.filter(|_| is_unverified), signals, is_examined: is_examined && is_unverified }
    }
}

/// Returns the kinds of risk signal in a release history. [`DepartureKind::Unknown`] stands for those that no setting may shorten.
pub(crate) fn kinds_of(record: &TrackRecord) -> impl Iterator<Item = DepartureKind> {
    // A trust downgrade that fewer than a quorum have found counts towards a notable verdict.
    let listed = record.departures.iter().map(|one| if one.weight == Weight::Downgraded { DepartureKind::Unknown } else { one.kind });
    let may_be_truncated = record.departures.len() >= DEPARTURES_LISTED_MAX;
    listed.chain(may_be_truncated.then_some(DepartureKind::Unknown))
}

/// Returns whether a vote can be part of the quorum that has examined a file without objecting to it.
const fn is_counted(ballot: &Ballot) -> bool {
    matches!(ballot, Ballot::Identical | Ballot::Equivalent { .. } | Ballot::Unverified { .. } | Ballot::NotBuilt { .. })
}

impl Verdict {
    /// Returns when the cooldown of the file's risk signals ends under a policy. `statements` must include the results behind the votes.
    ///
    /// Returns `None` if the file has no risk signal, or if it is a trust downgrade, whose wait has no end.
    pub fn cooldown_end<'s>(&self, policy: &Policy, statements: impl IntoIterator<Item = &'s VerifiedStatement>) -> Option<Timestamp> {
        let public_since = self.departure.filter(|departure| departure.weight == Weight::Notable)?.public_since;
        let statements: Vec<_> = statements.into_iter().collect();
        let conclusion = Conclusion::of(policy, self, statements.iter().copied());
        let facts = CooldownFacts::of_verdict(policy, self, &conclusion, statements);
        let rules = policy.gate();
        Some(public_since.plus(Tolerance::of_check(&rules, public_since).with_cooldowns_of(policy).signal_cooldown(Some(&facts))))
    }
}

impl CooldownIndex {
    /// Adds the facts about a file. If the index already has some, the file is held for as long as either holds it.
    pub fn insert(&mut self, artifact: ArtifactId, facts: CooldownFacts) {
        let facts = self.0.remove(&artifact).into_iter().fold(facts, CooldownFacts::and);
        self.0.insert(artifact, facts);
    }

    /// Adds all facts of another index, as [`Self::insert`] does.
    pub fn merge(&mut self, other: Self) {
        for (artifact, facts) in other.0 {
            self.insert(artifact, facts);
        }
    }

    /// Returns the facts for a decision about whichever of these files is installed, or `None` if there is no file.
    ///
    /// The result has no `public_since`, because the decision's own details say from when its wait counts.
    pub fn of_files<'c>(&self, files: impl IntoIterator<Item = &'c Conclusion>) -> Option<CooldownFacts> {
        let facts = files.into_iter().map(|file| self.of_file(file)).reduce(CooldownFacts::and)?;
        Some(CooldownFacts { public_since: None, ..facts })
    }

    /// Returns the facts for the answer of [`decide`](crate::decision::decide) to the same question about the same conclusions.
    pub fn of_question(&self, question: Question<'_>, known: &[Conclusion]) -> Option<CooldownFacts> {
        self.of_files(question.candidates(known))
    }

    pub(crate) fn of_file(&self, file: &Conclusion) -> CooldownFacts {
        let stored = self.0.get(&file.artifact).cloned().unwrap_or_default();
        CooldownFacts::of_file(file, stored.is_examined, stored.signals)
    }
}

impl From<Vec<(ArtifactId, CooldownFacts)>> for CooldownIndex {
    fn from(entries: Vec<(ArtifactId, CooldownFacts)>) -> Self {
        Self(entries.into_iter().collect())
    }
}

impl From<CooldownIndex> for Vec<(ArtifactId, CooldownFacts)> {
    fn from(index: CooldownIndex) -> Self {
        index.0.into_iter().collect()
    }
}

impl KnownFiles {
    /// Combines conclusions with their cooldown facts.
    pub const fn new(conclusions: Vec<Conclusion>, cooldowns: CooldownIndex) -> Self {
        Self { conclusions, cooldowns, compared: Vec::new() }
    }

    /// Adds the files of `other`.
    pub fn merge(&mut self, other: Self) {
        self.conclusions.extend(other.conclusions);
        self.cooldowns.merge(other.cooldowns);
        self.compared.extend(other.compared);
    }
}

impl From<Vec<Conclusion>> for KnownFiles {
    fn from(conclusions: Vec<Conclusion>) -> Self {
        Self::new(conclusions, CooldownIndex::default())
    }
}
