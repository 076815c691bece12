//! Verdicts: a state, flags, and the numbers behind them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::account::Conclusion;
use quorate_proto::action::reworded;
use quorate_proto::result::{RebuildResult, SourceKind};
use quorate_proto::track_record::Weight;
use quorate_proto::{ArtifactId, Digest, OperatorId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::attribute::Attribute;
use crate::ballot::{Ballot, Vote};
use crate::departure::Departed;
use crate::finding::{Finding, printable};
use crate::history::{History, Past, rules};
use crate::outside::OutsideVote;
use crate::severity::Severity;
use crate::state::State;
use crate::version::TallyVersion;

/// A warning beside the state. It needs no quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Flag {
    /// A node has signed two histories, and its operator has a result here.
    Equivocation,
    /// The registry served other bytes under the same name to some operators.
    RegistrySplit,
    /// The registry served different bytes under the same name to one node, one after the other.
    Mutated,
    /// One name of a source, such as a tag, gave operators different contents.
    SourceSplit,
    /// An operator committed to a result, and did not reveal it in time.
    Withheld,
    /// The file is a drill: the log's operator published it to test other operators.
    Drill,
    /// The release's commit is on no default or release branch, although that of its predecessor is. Only for results without a track
    /// record.
    OffBranch,
    /// The published file is not what its provenance says.
    ProvenanceContradicted,
    /// The release has no provenance, although its predecessor had.
    ProvenanceDropped,
}

/// The counts of one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupCount {
    /// The group's name.
    pub name: String,
    /// How many members must agree for the group to agree.
    pub k: usize,
    /// The number of members.
    pub members: usize,
    /// Members that agree with the registry.
    pub agree: usize,
    /// Members that got another result.
    pub differ: usize,
    /// Members that could not build it.
    pub failed: usize,
}

/// How many different values of an attribute the agreeing operators have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Spread {
    /// The attribute.
    pub over: Attribute,
    /// How many different values the policy requires.
    pub needed: usize,
    /// How many different values the operators that agree with the registry have.
    pub agree: usize,
}

/// The verdict on one artifact.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Verdict {
    /// The artifact.
    pub artifact: ArtifactId,
    /// The state.
    pub state: State,
    /// The severity of the difference, if the state is `suspect`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub severity: Option<Severity>,
    /// The verdicts on other releases of the package. Only for `suspect`, and only from a tally with access to the log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<History>,
    /// The account that explains the state or the departure, if one does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finding: Option<Finding>,
    /// How the file departs from earlier releases, if that holds it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub departure: Option<Departed>,
    /// Whether a result with an account speaks against the file without a vouch. [`Self::is_accused`] covers all results.
    #[serde(default, skip_serializing_if = "is_default")]
    pub accused: bool,
    /// The end of the grace time, if that is why the state is `pending` or a departure raises no alert. The verdict must be computed again
    /// then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace_until: Option<Timestamp>,
    /// Warnings.
    pub flags: BTreeSet<Flag>,
    /// How many members of the policy, operators or groups, must agree.
    pub threshold: usize,
    /// The index of a join, if the members before it have decided the state. The threshold is then theirs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decided_before: Option<u64>,
    /// How many members the policy has.
    pub enrolled: usize,
    /// Members that got the published bytes or normal form.
    pub agree: usize,
    /// Members that got another result.
    pub differ: usize,
    /// Members that could not build it.
    pub failed: usize,
    /// Members that can neither confirm nor accuse it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unverified: usize,
    /// Members that share `other`.
    #[serde(default)]
    pub shared: usize,
    /// The result that most differing operators share, if any operator differs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub other: Option<String>,
    /// The groups of the policy, outer ones first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<GroupCount>,
    /// The attributes in which agreeing operators must differ.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub distinct: Vec<Spread>,
    /// Ids of advisories about the artifact.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub advisories: Vec<String>,
    /// Ids of vouches for differences that operators got.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vouches: Vec<String>,
    /// Envelope digests of the declarations that had an effect: advisories, vouches, and those that excluded results.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub declarations: Vec<Digest>,
    /// One vote per enrolled operator, sorted by name.
    pub votes: Vec<Vote>,
    /// The answers of rebuilders outside of this network, sorted by name. Those without one are left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outside: Vec<OutsideVote>,
    /// The results that matter and were logged before a join, each with its index in the log.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub logged: BTreeMap<Digest, u64>,
    /// Other digests that operators saw under the same name, sorted; at most eight.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_digests: Vec<Digest>,
    /// The time for which the verdict was computed, if the policy, an open commitment or a grace time depends on time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub as_of: Option<Timestamp>,
    /// SHA-256 of the policy.
    pub policy: Digest,
    /// Name and version of the tally's rules, see [`TallyVersion`].
    pub engine: String,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Flag {
    /// The flag's name, as in the JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Equivocation => "equivocation",
            Self::RegistrySplit => "registry-split",
            Self::Mutated => "mutated",
            Self::SourceSplit => "source-split",
            Self::Withheld => "withheld",
            Self::Drill => "drill",
            Self::OffBranch => "off-branch",
            Self::ProvenanceContradicted => "provenance-contradicted",
            Self::ProvenanceDropped => "provenance-dropped",
        }
    }
}

impl std::fmt::Display for Flag {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.name())
    }
}

impl Verdict {
    /// Envelope digests of everything behind the verdict, sorted: all results, the commitments that they open, the checks that
    /// confirm them, the declarations, and the outside results.
    pub fn rests_on(&self) -> Vec<Digest> {
        let of_vote = |vote: &Vote| [&vote.results, &vote.commitments, &vote.checks].into_iter().flatten().copied().collect::<Vec<_>>();
        let others = self.declarations.iter().copied().chain(self.outside.iter().map(|vote| vote.result));
        let digests: BTreeSet<_> = self.votes.iter().flat_map(of_vote).chain(others).chain(self.logged.keys().copied()).collect();
        digests.into_iter().collect()
    }

    /// The severity after the package's history has raised it, see [`History::raise`].
    pub fn alarm(&self) -> Option<Severity> {
        self.severity.map(|severity| self.history.unwrap_or_default().raise(severity))
    }

    /// Votes that contradict the state.
    pub fn dissent(&self) -> impl Iterator<Item = &Vote> {
        self.votes.iter().filter(|vote| match self.state {
            State::Reproduced | State::Equivalent => matches!(vote.ballot, Ballot::Different { .. }),
            State::Explained if vote.cleared || (vote.conclusion.is_some() && !self.accused) => false,
            State::Explained => matches!(vote.ballot, Ballot::Different { .. }) && !self.is_on_other(vote),
            State::Suspect | State::Unreproducible | State::Unbuildable | State::Unverified => {
                matches!(vote.ballot, Ballot::Identical | Ballot::Equivalent { .. })
            }
            State::Compromised | State::Contested | State::EnvironmentDependent | State::Inconclusive | State::Pending => false,
        })
    }

    /// Whether any operator speaks against the file, with or without a quorum, and no vouch is known to explain that.
    pub fn is_accused(&self) -> bool {
        let open = self.votes.iter().filter(|vote| !vote.cleared || vote.ballot == Ballot::Split);
        let by_builds = open.filter(|vote| !vote.conclusion.is_some_and(Conclusion::accuses)).map(|vote| &vote.ballot);
        let against: BTreeSet<_> = by_builds.filter(|ballot| matches!(ballot, Ballot::Different { .. } | Ballot::Split)).collect();
        // A verdict does not say which of several differences its vouches explain.
        self.accused || against.contains(&Ballot::Split) || against.len() > usize::from(!self.vouches.is_empty() && self.cleared() == 0)
    }

    /// Whether any operator's rebuild differs too widely to tell what is new.
    pub fn is_too_different(&self) -> bool {
        self.votes.iter().any(|vote| vote.conclusion == Some(Conclusion::TooDifferent))
    }

    /// Whether the upload alone has made the file less verifiable than earlier releases.
    pub fn is_downgraded(&self) -> bool {
        self.departure.is_some_and(|departure| departure.weight == Weight::Downgraded)
    }

    /// Returns whether this is the verdict on an action's version tag at a commit that the tag has moved to.
    ///
    /// That is the only trust downgrade that an action can have.
    pub fn is_moved_tag(&self) -> bool {
        self.artifact.slot.package.is_action() && self.is_downgraded()
    }

    /// Whether a departure calls for an alert. Drills are not incidents.
    pub fn departure_alerts(&self) -> bool {
        self.departure.is_some_and(|departure| departure.alert) && !self.flags.contains(&Flag::Drill)
    }

    /// Whether a quorum objects to the file, and the alert waits only for the end of a grace time. Drills are not incidents.
    pub fn is_in_grace(&self) -> bool {
        self.grace_until.is_some() && !self.flags.contains(&Flag::Drill)
    }

    /// Whether any operator accuses or downgrades the file, and no quorum has verified it.
    pub fn has_open_objection(&self) -> bool {
        !self.state.is_verified() && (self.accused || self.is_downgraded())
    }

    /// What is new about the release, on one line and without hidden characters.
    pub fn headline(&self) -> Option<String> {
        let headline = reworded(&self.artifact.slot.package, &self.finding.as_ref()?.headline);
        let frozen = [Conclusion::InertData, Conclusion::NotRebuilt, Conclusion::TooDifferent];
        Some(printable(&frozen.iter().fold(headline, |text, conclusion| text.replace(conclusion.meaning(), conclusion.shown_meaning()))))
    }

    /// Returns the headline if as many operators as the threshold report its conclusion or its risk signal.
    pub fn quorum_headline(&self) -> Option<String> {
        let conclusion = self.finding.as_ref()?.conclusion;
        let supports = |vote: &&Vote| match self.departure {
            Some(departure) if !conclusion.accuses() => vote.departure >= Some(departure.weight),
            _ => vote.conclusion == Some(conclusion),
        };
        self.headline().filter(|_| self.votes.iter().filter(supports).count() >= self.threshold)
    }

    /// Explains the verdict in one sentence without a full stop, which never rests on the claim of a minority.
    ///
    /// Publishers may have written parts of the sentence.
    pub fn why(&self) -> String {
        // An advisory or an approval overrules what the operators have found.
        let is_overruled = self.state == State::Compromised || (self.state == State::Explained && self.departure.is_none());
        self.quorum_headline().filter(|_| !is_overruled).unwrap_or_else(|| self.state.meaning().to_owned())
    }

    /// Summarises the votes in a few words, such as `5 of 5 found a mismatch`.
    pub fn vote_summary(&self) -> String {
        let mut counts = [
            (self.agree, "rebuilt the published file"),
            (self.differ, "found a mismatch"),
            (self.failed, "could not build it"),
            (self.unverified, "could not verify it"),
        ];
        counts.sort_by_key(|one| Reverse(one.0));
        let [(most, finding), others @ ..] = counts;
        if most == 0 {
            let answered = self.votes.iter().filter(|vote| vote.ballot != Ballot::Absent).count();
            let remark = if answered == 0 { "" } else { ", without a deciding vote" };
            return format!("{answered} of {} have answered{remark}", self.votes.len());
        }
        let mut parts = vec![format!("{most} of {} {finding}", self.enrolled)];
        // The dissent from a quorum is shown separately.
        let has_quorum = most >= self.threshold && self.state != State::Contested;
        parts.extend(others.iter().filter(|one| one.0 > 0 && !has_quorum).map(|(count, finding)| format!("{count} {finding}")));
        parts.join(", ")
    }

    /// Returns the kinds of source that a headline names, given the results behind its votes.
    ///
    /// An operator can claim any source. So dissenters are ignored, and a kind that a whole quorum has used hides the others.
    pub fn source_kinds<'r>(&self, results: impl IntoIterator<Item = &'r RebuildResult>) -> BTreeSet<SourceKind> {
        let dissenters: BTreeSet<_> = self.dissent().map(|vote| vote.operator).collect();
        let mut users: BTreeMap<SourceKind, BTreeSet<OperatorId>> = BTreeMap::new();
        for result in results.into_iter().filter(|result| !dissenters.contains(&result.operator)) {
            if let Some(source) = &result.source {
                users.entry(source.kind).or_default().insert(result.operator);
            }
        }
        let is_quorum = |operators: &BTreeSet<OperatorId>| self.groups.is_empty() && operators.len() >= self.threshold;
        if users.values().any(is_quorum) {
            users.retain(|_, operators| is_quorum(operators));
        }
        users.into_keys().collect()
    }

    /// The headline, if there is one, and the numbers behind the state. A headline that no quorum supports is marked as unconfirmed.
    pub fn reason(&self) -> String {
        let mark = if self.quorum_headline().is_some() { "" } else { "unconfirmed: " };
        self.headline().map_or_else(|| self.counted(), |headline| format!("{mark}{headline}. {}", self.counted()))
    }

    /// The numbers behind the state, in one sentence.
    pub fn counted(&self) -> String {
        let when = self.decided_before.map_or_default(|index| format!(" before the join at log index {index}"));
        let of = |count, what| format!("{count} of {} {} {what}, threshold {}{when}", self.enrolled, self.members(), self.threshold);
        if let Some(end) = self.grace_until {
            let numbers = if self.differ > 0 { of(self.differ, "found a mismatch") } else { of(self.unverified, "could not verify it") };
            return format!("{numbers}; the publisher has until {} to push the commit", end.to_minute());
        }
        match self.state {
            State::Compromised => {
                let votes = if self.differ > self.agree {
                    of(self.differ, "found a mismatch")
                } else {
                    of(self.agree, "rebuilt the published file")
                };
                format!("advisory {}; {votes}", self.advisories.join(", "))
            }
            State::Contested => format!("{} while another quorum found a mismatch", of(self.agree, "rebuilt the published file")),
            // `identical` counts operators, so the number fits only a policy without groups.
            State::Reproduced if self.groups.is_empty() => of(self.identical(), "rebuilt the published bytes"),
            State::Reproduced => of(self.agree, "rebuilt the published bytes or contents"),
            State::Equivalent => of(self.agree, "rebuilt the published contents"),
            State::Explained if self.cleared() > 0 => {
                let (cleared, all, vouches) = (self.cleared(), self.votes.len(), self.vouches.join(", "));
                format!(
                    "{cleared} of {all} operators found only what the approval {vouches} covers; {}",
                    of(self.agree, "rebuilt the published file")
                )
            }
            State::Explained => {
                let shared = format!(
                    "rebuilt the published file, {} got the difference that the approval {} covers",
                    self.shared,
                    self.vouches.join(", ")
                );
                of(self.agree, &shared)
            }
            State::Suspect if self.finding.is_some() => of(self.shared, "found a mismatch"),
            State::Suspect => of(self.shared, "found a mismatch and got the same file"),
            State::EnvironmentDependent => {
                let apart = format!("rebuilt the published file, {} found a mismatch in other environments", self.differ);
                of(self.agree, &apart)
            }
            State::Unreproducible if self.finding.is_some() => of(self.differ, "found a mismatch for different reasons"),
            State::Unreproducible => of(self.differ, "found a mismatch but got different files"),
            State::Unbuildable => of(self.failed, "could not build it"),
            State::Unverified if self.finding.is_some() => of(self.unverified + self.failed, "could not verify it"),
            State::Unverified => of(self.unverified + self.failed, "found no other match than its own source distribution"),
            State::Inconclusive => format!("{}; the missing votes cannot make a quorum, threshold {}", self.numbers(), self.threshold),
            State::Pending => {
                let voted = self.votes.iter().filter(|vote| vote.ballot != Ballot::Absent).count();
                let (of, threshold) = (self.votes.len(), self.threshold);
                format!("{}; {voted} of {of} operators have answered, threshold {threshold}", self.numbers())
            }
        }
    }

    /// What is missing for a quorum, if there is none.
    pub fn missing(&self) -> Option<String> {
        if !self.state.is_undecided() {
            return None;
        }
        let lacking = self.threshold.saturating_sub(self.agree);
        let mut parts = vec![format!("{lacking} more must rebuild the published file")];
        for spread in self.distinct.iter().filter(|spread| spread.agree < spread.needed) {
            parts.push(format!("they must differ in {} ({} of {})", spread.over, spread.agree, spread.needed));
        }
        let absent: Vec<_> = self.votes.iter().filter(|vote| vote.ballot == Ballot::Absent).map(|vote| vote.name.as_str()).collect();
        parts.push(if absent.is_empty() {
            "everybody has answered".to_owned()
        } else {
            format!("no result yet from {}", absent.join(", "))
        });
        for vote in &self.votes {
            if let Ballot::Pending { reason } = &vote.ballot {
                parts.push(format!("{} is {reason}", vote.name));
            }
        }
        Some(parts.join("; "))
    }

    /// How many operators rebuilt the published bytes.
    pub fn identical(&self) -> usize {
        self.votes.iter().filter(|vote| vote.ballot == Ballot::Identical).count()
    }

    /// How many operators found only what package vouches cover.
    fn cleared(&self) -> usize {
        self.votes.iter().filter(|vote| vote.cleared).count()
    }

    fn numbers(&self) -> String {
        let unverified = if self.unverified == 0 { String::new() } else { format!(", {} could not verify", self.unverified) };
        format!("{} matched, {} mismatched, {} could not build{unverified}", self.agree, self.differ, self.failed)
    }

    /// The word for what is counted.
    fn members(&self) -> &'static str {
        if self.groups.is_empty() { "operators" } else { "groups" }
    }

    fn is_on_other(&self, vote: &Vote) -> bool {
        matches!(&vote.ballot, Ballot::Different { rebuilt } if Some(rebuilt) == self.other.as_ref())
    }
}

impl Past {
    /// Takes the history's part out of a verdict.
    pub fn of(verdict: &Verdict) -> Self {
        let release = Digest::of(verdict.artifact.slot.package.to_string().as_bytes());
        Self { rules: rules(verdict.policy, &verdict.engine), release, state: verdict.state }
    }
}

impl Verdict {
    /// Adds the history, if the file is suspect. Only later rules see verdicts by later rules, so where these matter, the verdict names
    /// version 12 of the rules. From there on all verdicts are seen.
    pub fn with_history<E>(self, count: impl Fn(&Self) -> Result<History, E>) -> Result<Self, E> {
        if self.state != State::Suspect {
            return Ok(self);
        }
        let later = Self { engine: TallyVersion::V12.name().to_owned(), ..self.clone() };
        let (own, all) = (count(&self)?, count(&later)?);
        let verdict = if own == all { self } else { later };
        Ok(Self { history: Some(all), ..verdict })
    }
}

impl History {
    /// Computes the history for `verdict`. `newest` yields the verdicts in force on files of the package, from the end of the log
    /// backwards; at most [`VERDICTS_MAX`](crate::history::VERDICTS_MAX) are taken. Verdicts on the same release are ignored, and so
    /// are verdicts under another policy or by later rules, up to version 11 of the rules.
    pub fn of(verdict: &Verdict, newest: impl IntoIterator<Item = Past>) -> Self {
        if TallyVersion::named(&verdict.engine) >= Some(TallyVersion::V12) {
            // A verdict stays in force when an operator joins, unless that changes it.
            let this = Past::of(verdict);
            return Self::beside(&this, newest.into_iter().map(|past| Past { rules: this.rules, ..past }), &[]);
        }
        // New verdicts name the earliest rules that give them, so earlier rules stand beside later ones.
        let earlier = TallyVersion::named(&verdict.engine).into_iter().flat_map(TallyVersion::up_to_this);
        let accepted: Vec<_> = earlier.map(|engine| rules(verdict.policy, engine.name())).collect();
        Self::beside(&Past::of(verdict), newest, &accepted)
    }
}
