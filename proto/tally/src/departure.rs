//! Departures: what the [track records](quorate_proto::track_record) of results add to votes and verdicts.
//!
//! Operators agree by weight, not by kind. A verdict has the weight and a time, and its reader applies the age. Implements
//! `docs/spec/tally.md`, section "Risk signals".

use std::borrow::Cow;
use std::cmp::Reverse;

use quorate_proto::result::RebuildResult;
use quorate_proto::track_record::{TrackRecord, Weight};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{Digest, OperatorId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::ballot::{Ballot, Vote};
use crate::count::Case;
use crate::earlier::EarlyVotes;
use crate::finding::{Finding, grace_from_upload};
use crate::groups::Side;
use crate::quorum::Quorum;
use crate::verdict::Verdict;

/// How a file departs from the earlier releases of its package, according to enough operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Departed {
    /// The heaviest weight that holds the file.
    pub weight: Weight,
    /// The time from which the file's age counts: its publication, or else the first result.
    pub public_since: Timestamp,
    /// Whether a quorum calls for an alert, and no grace time runs.
    pub alert: bool,
    /// A digest of the kinds and subjects. It is the same for all releases of a package that depart in the same way.
    pub gist: Digest,
}

/// A result with departures that no vouch excuses.
struct Departing<'s> {
    seat: usize,
    statement: &'s VerifiedStatement,
    record: Cow<'s, TrackRecord>,
    weight: Weight,
    /// Whether it can be part of a quorum. Its age, its grade and its operator's conduct can forbid that.
    is_counted: bool,
}

/// The time from which a file's age counts: the newest time of publication in these results, or else the time of the first one.
pub(crate) fn public_since<'r>(results: impl Iterator<Item = &'r RebuildResult> + Clone) -> Option<Timestamp> {
    // A file was public when it was examined, whatever the registry says.
    let published = results.clone().filter_map(|result| Some(result.registry.published_at?.min(result.finished_at))).max();
    published.or_else(|| results.map(|result| result.finished_at).min()).map(Timestamp::whole_seconds)
}

impl<'s> Case<'_, 's> {
    /// The heaviest departure in an operator's results that no vouch excuses.
    pub(crate) fn departure_of(&self, operator: &OperatorId) -> Option<Weight> {
        self.selection.latest(operator, self.artifact.digest).filter_map(|statement| self.open_record(statement)?.weight()).max()
    }

    /// Adds the departure to a verdict that has its state, its finding and its votes.
    pub(crate) fn add_departure(&self, verdict: &mut Verdict, early: &EarlyVotes<'_>) {
        let all = self.departing(&verdict.votes);
        // One operator can hold a file that is not verified. To hold a verified one takes a quorum.
        let holds = |weight: &Weight| !verdict.state.is_verified() || self.is_quorum(early, all.iter().filter(|one| one.weight >= *weight));
        let Some(weight) = all.iter().map(|one| one.weight).filter(holds).max() else { return };
        let voting: Vec<_> = verdict.votes.iter().flat_map(|vote| self.selection.latest(&vote.operator, self.artifact.digest)).collect();
        let Some(public_since) = public_since(voting.iter().map(|statement| statement.result())) else { return };
        let Some(leading) = leading(&all, weight) else { return };
        let alerting = || all.iter().filter(|one| one.record.alerts());
        let alert = self.is_quorum(early, alerting().filter(|one| self.running_grace(one).is_none()));
        if !alert && self.is_quorum(early, alerting()) {
            verdict.grace_until = alerting().filter_map(|one| self.running_grace(one)).chain(verdict.grace_until).min();
            verdict.as_of = self.circumstances.as_of;
        }
        // An accusation is the graver news.
        if !verdict.finding.as_ref().is_some_and(|finding| finding.conclusion.accuses()) {
            verdict.finding = self.finding_of(leading.statement);
        }
        verdict.departure = Some(Departed { weight, public_since, alert, gist: self.gist(&leading.record) });
    }

    /// The track record of a result, if it has departures and no vouch excuses them.
    fn open_record(&self, statement: &'s VerifiedStatement) -> Option<Cow<'s, TrackRecord>> {
        let record = self.in_force.engine.track_record(statement.into())?;
        (record.weight().is_some() && self.assessor().excusing(statement.into()).is_none())
            .then(|| self.in_force.engine.read_record(record))
    }

    fn departing(&self, votes: &[Vote]) -> Vec<Departing<'s>> {
        let mut all = Vec::new();
        for (seat, vote) in votes.iter().enumerate().filter(|(_, vote)| vote.departure.is_some()) {
            all.extend(self.selection.latest(&vote.operator, self.artifact.digest).filter_map(|statement| {
                let record = self.open_record(statement)?;
                let is_heard = !matches!(self.ballot(statement), Ballot::NotCounted { .. } | Ballot::Pending { .. });
                let is_counted = is_heard && vote.ballot != Ballot::Equivocated;
                Some(Departing { seat, statement, weight: record.weight()?, record, is_counted })
            }));
        }
        all
    }

    fn is_quorum<'d>(&self, early: &EarlyVotes<'_>, results: impl Iterator<Item = &'d Departing<'d>>) -> bool {
        let mut side = Side::empty(self.policy.seats());
        for one in results.filter(|one| one.is_counted) {
            side.add(one.seat);
        }
        early.is_quorum(Quorum::of(self.policy, self.rules), &side)
    }

    /// The end of the time in which a late commit or tag can still spare the publisher an alert.
    fn running_grace(&self, one: &Departing<'_>) -> Option<Timestamp> {
        let result = one.statement.result();
        let end = grace_from_upload(result.registry.published_at, result.finished_at, self.rules.grace)
            .filter(|_| one.record.has_grace_time())?;
        (self.circumstances.as_of? < end).then_some(end)
    }

    fn finding_of(&self, statement: &VerifiedStatement) -> Option<Finding> {
        let conclusion = statement.result().account.as_ref()?.plain_conclusion();
        Some(Finding { conclusion, headline: self.assessor().headline(statement.into())?, result: statement.digest() })
    }

    fn gist(&self, record: &TrackRecord) -> Digest {
        // The top folder of many archives has the version in its name.
        let version = self.artifact.slot.package.version().unwrap_or_default();
        let weight = record.weight();
        let heaviest = record.departures.iter().filter(|departure| Some(departure.weight) == weight);
        let lines = heaviest.map(|one| (one.kind, one.subject.as_deref().unwrap_or_default().replace(version, "")));
        Digest::of(serde_json::json!(lines.collect::<Vec<_>>()).to_string().as_bytes())
    }
}

/// Chooses the result that describes a departure of this weight: the one whose departures most results share. Of equals the smallest
/// digest wins, so that every reader picks the same one.
fn leading<'d, 's>(all: &'d [Departing<'s>], weight: Weight) -> Option<&'d Departing<'s>> {
    let sharing = |one: &Departing<'_>| all.iter().filter(|other| other.record.departures == one.record.departures).count();
    all.iter().filter(|one| one.weight == weight).min_by_key(|one| (!one.is_counted, Reverse(sharing(one)), one.statement.digest()))
}
