//! Conclusions: a verdict, reduced to what a consumer needs to [decide](crate::decision) about the file.
//!
//! Packs and the gate store conclusions in place of the evidence.

use std::collections::BTreeSet;

use quorate_proto::result::{Outcome, RebuildResult, SourceKind};
use quorate_proto::track_record::Weight;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, ModuleSum, Timestamp};
use serde::{Deserialize, Serialize};

use crate::departure::public_since;
use crate::policy::{Disposition, Policy};
use crate::severity::Severity;
use crate::state::State;
use crate::verdict::{Flag, Verdict};

/// What follows for one published file from all evidence and a policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conclusion {
    /// The file.
    pub artifact: ArtifactId,
    /// The verdict's state.
    pub state: State,
    /// What it means under the policy.
    pub disposition: Disposition,
    /// The newest time of publication that an operator of the policy has signed.
    pub published: Option<Timestamp>,
    /// Why, in one line.
    pub reason: String,
    /// What the state does not say.
    #[serde(flatten)]
    pub details: Details,
}

/// The facts about a file besides its state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Details {
    /// The gravest reason for caution.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub caveat: Option<Caveat>,
    /// The severity of a suspect file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub severity: Option<Severity>,
    /// The kinds of source that the voters used, including the voters that dissent.
    pub sources: BTreeSet<SourceKind>,
    /// The sum of a Go module, if a quorum of operators has signed the same one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sum: Option<ModuleSum>,
    /// The weight of the departure that holds the file. A notable one stays here after its wait has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub departure: Option<Weight>,
    /// The time from which the file's wait counts: its publication, or else the first result. A verdict gives one only if the file has a
    /// departure, or the policy's version lets verified files wait.
    #[serde(rename = "publicSince", skip_serializing_if = "Option::is_none")]
    pub public_since: Option<Timestamp>,
}

/// A reason for caution that needs no quorum, the mildest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Caveat {
    /// The release left the branches of its predecessors. The gate treats it as unknown.
    OffBranch,
    /// The rebuild differs too widely to tell what is new, or the file is downgraded. Age does not excuse that.
    TooDifferent,
    /// An operator voted against the file, or against another file of its release.
    Accused,
    /// Another file of the release is suspect, contested or compromised.
    BadRelease,
}

impl Conclusion {
    /// Draws the conclusion from a verdict. `statements` must include the results behind its votes.
    pub fn of<'s>(policy: &Policy, verdict: &Verdict, statements: impl IntoIterator<Item = &'s VerifiedStatement>) -> Self {
        let is_of_file = |one: &&VerifiedStatement| one.artifact().digest == verdict.artifact.digest && !policy.excludes(one);
        let statements: Vec<_> = statements.into_iter().filter(is_of_file).collect();
        let is_voting = |one: &&&VerifiedStatement| verdict.votes.iter().any(|vote| vote.results.contains(&one.digest()));
        let voting = || statements.iter().filter(is_voting).map(|one| one.result());
        // A verdict does not show a differing result without an account while its vote has expired, or waits for a grade.
        let differs = |result: &RebuildResult| result.account.is_none() && matches!(result.outcome, Outcome::Different { .. });
        let disposition = policy.disposition(verdict);
        let is_accused = verdict.is_accused() || (verdict.vouches.is_empty() && voting().any(differs));
        let is_too_different = verdict.is_too_different() || verdict.is_downgraded();
        let caveat = Caveat::gravest(disposition, is_accused, is_too_different, verdict.flags.contains(&Flag::OffBranch));
        let sources = voting().filter_map(|result| Some(result.source.as_ref()?.kind)).collect();
        // The threshold from before a join is enough only for results from before it.
        let is_deciding = |one: &&&VerifiedStatement| match verdict.decided_before {
            Some(join) => verdict.logged.get(&one.digest()).is_some_and(|index| *index < join),
            None => is_voting(one),
        };
        let deciding = || statements.iter().filter(is_deciding).map(|one| one.result());
        let signers = |sum| deciding().filter(|result| result.sum() == Some(sum)).map(|result| result.operator).collect::<BTreeSet<_>>();
        let sum = deciding().filter_map(RebuildResult::sum).max_by_key(|sum| signers(*sum).len());
        // A verdict names only the latest result of each node, so its own time may be later than the first result.
        let can_wait = verdict.departure.is_some() || policy.lets_verified_files_wait();
        let public_since = public_since(statements.iter().map(|one| one.result())).filter(|_| can_wait);
        Self {
            artifact: verdict.artifact.clone(),
            state: verdict.state,
            disposition,
            published: statements.iter().filter_map(|one| one.result().registry.published_at).max(),
            reason: verdict.reason(),
            details: Details {
                caveat,
                severity: verdict.severity,
                sources,
                sum: sum.filter(|sum| signers(*sum).len() >= verdict.threshold),
                departure: verdict.departure.map(|departure| departure.weight),
                public_since,
            },
        }
    }

    /// Returns whether this is about an action's version tag at a commit that the tag has moved to, like [`Verdict::is_moved_tag`].
    pub fn is_moved_tag(&self) -> bool {
        self.artifact.slot.package.is_action() && self.details.departure == Some(Weight::Downgraded)
    }

    /// Returns whether it flags its file.
    pub fn is_against(&self) -> bool {
        self.disposition == Disposition::Violated || self.details.caveat >= Some(Caveat::Accused)
    }

    /// Returns whether an operator has found the file's commit.
    pub fn has_commit(&self) -> bool {
        self.details.sources.contains(&SourceKind::Git)
    }

    /// Returns whether a scan uses it: it flags the file, or enough operators have examined the file and could tell anything about it.
    pub fn is_decisive(&self) -> bool {
        let has_remark = self.details.caveat.is_some() || self.details.departure.is_some();
        self.is_against() || (self.state.is_seen() && (self.state.is_verified() || has_remark || self.has_commit()))
    }

    /// Lowers the disposition to `best`, for evidence that a log does not prove.
    #[must_use]
    pub fn at_best(mut self, best: Disposition) -> Self {
        if self.disposition == Disposition::Met && best != Disposition::Met {
            self.reason += "; but the log does not confirm it";
        }
        Self { disposition: self.disposition.max(best), ..self }
    }

    /// Restores the caveat of a conclusion that was stored without details. Its reason counts the votes: `0 agree, 2 differ, …`.
    #[must_use]
    pub fn upgraded(mut self) -> Self {
        let differ = self.reason.split(", ").find_map(|part| part.strip_suffix(" differ")?.parse::<usize>().ok());
        if self.disposition == Disposition::NotEnoughEvidence && differ.is_some_and(|count| count > 0) {
            self.details.caveat = Some(Caveat::Accused);
        }
        self
    }
}

impl Details {
    /// What the caveat means for the file, for people. `None` if there is none, or if it only stands for a departure.
    pub fn caution(&self) -> Option<&'static str> {
        self.caveat.filter(|caveat| *caveat != Caveat::TooDifferent || self.departure != Some(Weight::Downgraded)).map(Caveat::meaning)
    }

    /// Takes over the departure of another file that may be installed instead, if that holds longer. Returns whether it did.
    pub fn adopt_departure(&mut self, other: &Self) -> bool {
        let holds_longer = other.departure.is_some() && (other.departure, other.public_since) > (self.departure, self.public_since);
        if holds_longer {
            (self.departure, self.public_since) = (other.departure, other.public_since);
        }
        holds_longer
    }

    /// The kinds of source, for people: `git`, or `none`.
    pub fn source(&self) -> String {
        let kinds: Vec<_> = self.sources.iter().map(|kind| kind.meaning()).collect();
        if kinds.is_empty() { "none".to_owned() } else { kinds.join(" and ") }
    }
}

impl Caveat {
    /// Chooses the caveat of a file. One that meets the policy has none, unless it is off its branch.
    pub(crate) fn gravest(disposition: Disposition, is_accused: bool, is_too_different: bool, is_off_branch: bool) -> Option<Self> {
        match disposition {
            Disposition::Met if !is_off_branch => None,
            _ if is_accused => Some(Self::Accused),
            _ if is_too_different => Some(Self::TooDifferent),
            _ => is_off_branch.then_some(Self::OffBranch),
        }
    }

    /// What it means for the file, for people.
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::OffBranch => "its commit is on no default or release branch",
            Self::TooDifferent => "no rebuild explains its changes, so it does not pass by age",
            Self::Accused => "an operator voted against its release, so it does not pass by age",
            Self::BadRelease => "another file of its release is flagged, so it does not pass by age",
        }
    }
}

impl Disposition {
    /// Orders dispositions, the best first.
    pub(crate) const fn rank(self) -> u8 {
        match self {
            Self::Met => 0,
            Self::NotEnoughEvidence => 1,
            Self::Violated => 2,
        }
    }
}

/// Orders from best to worst, so that the maximum of several dispositions decides.
impl Ord for Disposition {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.rank().cmp(&other.rank())
    }
}

impl PartialOrd for Disposition {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
