//! Counts the publishers' attestations about one published file with the tally, and reduces the verdict to what a scan needs.

use std::sync::Arc;

use quorate_proto::ArtifactId;
use quorate_proto::account::Conclusion as Compared;
use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::result::{Outcome, RebuildResult};
use quorate_proto::track_record::{Departure, Weight};
use quorate_proto::verified::VerifiedStatement;
use quorate_report::{PublisherResult, PublisherVote};
use quorate_tally::conclusion::Conclusion;
use quorate_tally::{Ballot, Circumstances, Disposition, Policy, State, Verdict, Vote, tally_as_of};

use crate::clock::now;

/// The most differing files that the detail of a vote names.
const FILES_NAMED_MAX: usize = 3;
/// The most characters in the detail of a vote.
const DETAIL_CHARS_MAX: usize = 400;

/// One publisher's signed result.
pub(super) struct Attestation<'a> {
    pub(super) statement: &'a VerifiedStatement,
    /// Whether it is from the publisher's current file. Otherwise it can count against a package, but never for it.
    pub(super) is_current: bool,
}

/// The rules by which attestations are counted.
pub(super) struct Counter<'a> {
    pub(super) policy: &'a Policy,
    pub(super) vouches: &'a [Arc<VerifiedDeclaration>],
    /// Whether the project trusts as many independent publishers as must agree.
    pub(super) can_reach_quorum: bool,
}

/// What the publishers attest about one published file.
pub(crate) struct AttestedFile {
    /// The tally's conclusion. Its state means nothing if no quorum can be reached.
    pub(crate) conclusion: Conclusion,
    /// Whether a quorum has rebuilt the file, according to current files.
    pub(crate) is_verified: bool,
    pub(crate) objection: Option<Objection>,
    /// The risk signals that any publisher has found.
    pub(crate) signals: Vec<Departure>,
    pub(crate) votes: Vec<PublisherVote>,
}

/// What the publishers hold against a file, the mildest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Objection {
    /// A rebuild differs too widely to tell what is new, and no quorum has verified the file.
    TooDifferent,
    /// Fewer publishers than the threshold have found a mismatch.
    Finding,
    /// A quorum has found a mismatch.
    Quorum,
}

impl Counter<'_> {
    pub(super) fn count(&self, artifact: &ArtifactId, attestations: &[Attestation<'_>]) -> AttestedFile {
        let all = || attestations.iter().map(|attestation| attestation.statement);
        let current = attestations.iter().filter(|attestation| attestation.is_current).map(|attestation| attestation.statement);
        let verdict = self.tally(artifact, all());
        let conclusion = Conclusion::of(self.policy, &verdict, all());
        let is_verified = self.can_reach_quorum && matches!(self.tally(artifact, current).state, State::Reproduced | State::Equivalent);

        let mut votes = Vec::new();
        let mut signals = Vec::new();
        for vote in &verdict.votes {
            let Some(attestation) = attestations.iter().find(|one| vote.results.contains(&one.statement.digest())) else { continue };
            let signed = attestation.statement.result();
            let record = signed.account.as_ref().and_then(|account| account.track_record.as_ref());
            signals.extend(record.filter(|_| vote.departure.is_some()).into_iter().flat_map(|record| record.departures.clone()));
            let result = result_of(vote, &verdict);
            if attestation.is_current || result != PublisherResult::Match {
                let detail = (result != PublisherResult::Match).then(|| detail(signed).chars().take(DETAIL_CHARS_MAX).collect());
                votes.push(PublisherVote::new(vote.name.clone(), artifact.slot.file.to_string(), result, detail));
            }
        }
        // As in a network, it takes a quorum to hold a verified file without a time limit.
        let heaviest = conclusion.details.departure.unwrap_or(Weight::Notable);
        for signal in &mut signals {
            signal.weight = signal.weight.min(heaviest);
        }
        let objection = match votes.iter().map(|vote| vote.result).min() {
            _ if self.can_reach_quorum && conclusion.disposition == Disposition::Violated && !verdict.state.is_undecided() => {
                Some(Objection::Quorum)
            }
            Some(PublisherResult::Mismatch) => Some(Objection::Finding),
            Some(PublisherResult::TooDifferent) if !is_verified => Some(Objection::TooDifferent),
            _ => None,
        };
        AttestedFile { conclusion, is_verified, objection, signals, votes }
    }

    fn tally<'s>(&self, artifact: &ArtifactId, statements: impl Iterator<Item = &'s VerifiedStatement>) -> Verdict {
        let circumstances = Circumstances { as_of: Some(now()), declarations: self.vouches, ..Circumstances::default() };
        tally_as_of(self.policy, artifact, statements, circumstances)
    }
}

fn result_of(vote: &Vote, verdict: &Verdict) -> PublisherResult {
    match vote.ballot {
        Ballot::Identical | Ballot::Equivalent { .. } => PublisherResult::Match,
        _ if vote.cleared => PublisherResult::Undecided,
        Ballot::Different { .. } | Ballot::Split if verdict.is_accused() => PublisherResult::Mismatch,
        _ if vote.conclusion == Some(Compared::TooDifferent) => PublisherResult::TooDifferent,
        _ => PublisherResult::Undecided,
    }
}

/// Says what a result that is no match has found.
fn detail(result: &RebuildResult) -> String {
    let account = result.account.as_ref().filter(|account| account.conclusion != Compared::NoObjection);
    match (account, &result.outcome) {
        (Some(account), outcome) => account.headline_with(result.package.version().unwrap_or_default(), outcome, result.source.as_ref()),
        (None, Outcome::Different { differences, .. }) => {
            let named: Vec<_> = differences.members.iter().take(FILES_NAMED_MAX).map(|difference| difference.member.as_str()).collect();
            let more = if differences.count as usize > named.len() { " and more" } else { "" };
            format!("the rebuild differs in {}{more}", named.join(", "))
        }
        (None, outcome) => outcome.class().replace('-', " "),
    }
}
