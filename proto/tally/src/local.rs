//! Concludes about a file from a scan on the user's own machine, without keys, feeds or votes.
//!
//! The answer is that of a tally in which the user is the only operator, with two differences. An accusation gets no grace time, because
//! a local answer raises no alert for anybody else. And no file is called reproduced or equivalent, because nothing was built. Implements
//! `docs/spec/decision.md`, section "A local scan".

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_proto::account::{self, Account};
use quorate_proto::comparison::Anomaly;
use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::result::{DifferenceList, Outcome, RegistryView, Source};
use quorate_proto::track_record::Weight;
use quorate_proto::{ArtifactId, Timestamp};

use crate::assessor::{Assessor, ResultView};
use crate::ballot::Ballot;
use crate::conclusion::{Caveat, Conclusion, Details};
use crate::engine::Engine;
use crate::finding::{grace_from_upload, has_grace_time, printable};
use crate::flags::is_off_branch;
use crate::in_force::InForce;
use crate::policy::{Disposition, Policy};
use crate::severity::Severity;
use crate::state::State;

/// How many differing files a reason names.
const FILES_NAMED_MAX: usize = 3;

/// What a scan without a build has found about one published file.
#[derive(Clone, Copy, Debug)]
pub struct LocalFinding<'a> {
    /// The published file.
    pub artifact: &'a ArtifactId,
    /// What the registry says about the file.
    pub registry: &'a RegistryView,
    /// Why the file was not built. For a Go module, which needs no build, how its zip compares with its source.
    pub outcome: &'a Outcome,
    /// The source that the file was compared with, if the scan found one.
    pub source: Option<&'a Source>,
    /// Structural faults of the archive.
    pub anomalies: &'a [Anomaly],
    /// The comparison with the source and with earlier releases.
    pub account: &'a Account,
    /// When this machine first saw the file. The file's age counts from then if the registry states no upload time.
    pub first_seen: Timestamp,
}

/// Concludes about a file at the time `now`.
///
/// `policy` is the user's, or [`Policy::without_operators`]. Only its vouches and its people who may vouch have an effect. `vouches` are
/// signed vouches and their retractions; those of other signers are ignored.
pub fn conclude(finding: LocalFinding<'_>, policy: &Policy, vouches: &[Arc<VerifiedDeclaration>], now: Timestamp) -> Conclusion {
    // The other rules of the user's policy are about the operators of a network, so the default rules apply here.
    let policy = Policy::without_operators().with_vouches_of(policy);
    let in_force = InForce::of(Engine::NEWEST, &policy, finding.artifact, vouches);
    let assessor = Assessor { rules: policy.rules_for(&finding.artifact.slot.package), in_force: &in_force, as_of: Some(now) };
    let result = finding.as_result(now);

    let approvals = approvals(assessor, result);
    let (state, disposition) = match assessor.ballot(result) {
        Ballot::Different { .. } | Ballot::Unverified { .. } if !approvals.is_empty() => (State::Explained, Disposition::Met),
        Ballot::Different { .. } => (State::Suspect, Disposition::Violated),
        Ballot::Identical | Ballot::Equivalent { .. } => (State::Unverified, Disposition::Met),
        _ => (State::Unverified, Disposition::NotEnoughEvidence),
    };

    let departure = finding.account.departure().filter(|_| assessor.excusing(result).is_none());
    let is_accused = state != State::Explained && assessor.is_accused(result);
    let is_too_different = assessor.conclusion(result) == Some(account::Conclusion::TooDifferent) || departure == Some(Weight::Downgraded);
    let published = finding.registry.published_at;
    let details = Details {
        caveat: Caveat::gravest(disposition, is_accused, is_too_different, is_off_branch(Engine::NEWEST, result)),
        severity: Severity::of_finding(finding.outcome, Some(finding.account)).filter(|_| state == State::Suspect),
        sources: BTreeSet::new(),
        sum: finding.account.sum,
        departure,
        public_since: Some(published.map_or(finding.first_seen, |time| time.min(now).whole_seconds())),
    };
    let reason = printable(&reason(assessor, result, state, &approvals));
    Conclusion { artifact: finding.artifact.clone(), state, disposition, published, reason, details }
}

impl<'a> LocalFinding<'a> {
    fn as_result(self, now: Timestamp) -> ResultView<'a> {
        ResultView {
            artifact: self.artifact,
            outcome: self.outcome,
            source: self.source,
            account: Some(self.account),
            anomalies: self.anomalies,
            assists: &[],
            published_at: self.registry.published_at,
            finished_at: now,
        }
    }
}

/// The ids of the vouches that approve a result: the package vouches that clear it, or else the vouches for what it has against the file.
fn approvals(assessor: Assessor<'_>, result: ResultView<'_>) -> Vec<String> {
    let ids: BTreeSet<String> = match assessor.clear(result) {
        Some(package_vouches) => package_vouches.iter().map(|terms| terms.id.to_owned()).collect(),
        None => assessor.file_vouches(result),
    };
    ids.into_iter().collect()
}

/// Says why the file has its state. Publishers wrote parts of the text.
fn reason(assessor: Assessor<'_>, result: ResultView<'_>, state: State, approvals: &[String]) -> String {
    let headline = assessor.headline(result).unwrap_or_default();
    let grace_end = grace_from_upload(result.published_at, result.finished_at, assessor.rules.grace);
    let is_in_grace = result.account.is_some_and(has_grace_time) && grace_end.is_some_and(|end| result.finished_at < end);
    let accuses = result.account.is_some_and(|account| account.conclusion.accuses());
    match (state, result.outcome) {
        (State::Explained, _) => format!("{headline}. Approved by vouch {}", approvals.join(", ")),
        (State::Suspect, _) if is_in_grace => format!("{headline}. It is only minutes old, so its commit may still be pushed"),
        (State::Suspect, Outcome::Different { differences, .. }) if !accuses => {
            let difference = format!("its rebuild differs in {}", differing_files(differences));
            // Unless the release has departures, the headline has nothing to add to the difference.
            let departs = result.account.and_then(Account::departure).is_some();
            if departs { format!("{headline}; {difference}") } else { difference }
        }
        _ => headline,
    }
}

fn differing_files(differences: &DifferenceList) -> String {
    let named: Vec<_> = differences.members.iter().take(FILES_NAMED_MAX).map(|difference| difference.member.as_str()).collect();
    match (differences.count as usize).saturating_sub(named.len()) {
        0 => named.join(", "),
        more => format!("{}, and {more} more", named.join(", ")),
    }
}
