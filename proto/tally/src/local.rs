//! Turns the result of a scan on the user's own machine into a file's state. It needs no keys, and no results from a network's operators.
//!
//! The rules are those that count the votes of a network, with the user as the only operator. There are two differences. A flagged file is
//! suspect at once, with no grace time for its commit to be pushed, because a local answer raises no alert for anybody else. And no file is
//! called reproduced or equivalent, because nothing was built. Implements `docs/spec/decision.md`, section "A local scan".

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
use crate::cooldown::{CooldownFacts, DEFAULT_COOLDOWNS, kinds_of};
use crate::finding::{grace_from_upload, has_grace_time, printable};
use crate::flags::is_off_branch;
use crate::in_force::InForce;
use crate::passage::{FileCase, Passage, Tolerance, decide_passage};
use crate::policy::{Disposition, Policy};
use crate::severity::Severity;
use crate::state::State;
use crate::version::TallyVersion;

/// The maximum number of differing files that the explanation of a state lists by name.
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

/// Returns a file's state at the time `now`, whether it meets the policy, and the reason.
///
/// `policy` is the user's, or [`Policy::without_operators`]. Only its approvals (vouches) and its trusted signers have an effect. `vouches`
/// are signed approvals and their retractions; those that no trusted signer has signed are ignored.
pub fn conclude(finding: LocalFinding<'_>, policy: &Policy, vouches: &[Arc<VerifiedDeclaration>], now: Timestamp) -> Conclusion {
    // The other rules of the user's policy are about the operators of a network, so the default rules apply here.
    let policy = Policy::without_operators().with_vouches_of(policy);
    let in_force = InForce::of(TallyVersion::NEWEST, &policy, finding.artifact, vouches);
    let assessor = Assessor { rules: policy.rules_for(&finding.artifact.slot.package), in_force: &in_force, as_of: Some(now) };
    let result = finding.as_result(now);

    let approvals = approvals(assessor, result);
    // The ballot is the vote that this result would cast in a network. A conclusion that flags the release, such as `unexplained-code`,
    // gives `Ballot::Different` even though nothing was built. Risk signals only hold the file, which `decide_passage` does later.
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
        caveat: Caveat::gravest(disposition, is_accused, is_too_different, is_off_branch(TallyVersion::NEWEST, result)),
        severity: Severity::of_finding(finding.outcome, Some(finding.account)).filter(|_| state == State::Suspect),
        sources: BTreeSet::new(),
        sum: finding.account.sum,
        departure,
        public_since: Some(published.map_or(finding.first_seen, |time| time.min(now).whole_seconds())),
    };
    let reason = printable(&reason(assessor, result, state, &approvals));
    Conclusion { artifact: finding.artifact.clone(), state, disposition, published, reason, details }
}

/// Decides about a file as a scan with default settings does when a pull request adds it: without approvals, and with all of its
/// unchecked code counting as new.
pub fn default_passage(finding: LocalFinding<'_>, has_unchecked_code: bool, now: Timestamp) -> Passage {
    let policy = Policy::without_operators();
    let (file, rules) = (conclude(finding, &policy, &[], now), policy.gate());
    let tolerance = Tolerance::of_check(&rules, now).with_cooldowns(&DEFAULT_COOLDOWNS).for_scan();
    let public_since = file.details.public_since;
    let facts = CooldownFacts {
        public_since,
        unchecked_since: public_since.filter(|_| has_unchecked_code),
        signals: finding.account.track_record.iter().flat_map(kinds_of).collect(),
        is_examined: false,
    };
    decide_passage(
        FileCase::new(tolerance.disposition_of(&file), &file.details, public_since.into()).with_cooldown(Some(&facts)),
        tolerance,
    )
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

/// Returns the IDs of the signed approvals that cover a result.
///
/// These are the approvals for the package, if together they cover all of the result's findings. Otherwise they are the approvals for this
/// one file that name its finding.
fn approvals(assessor: Assessor<'_>, result: ResultView<'_>) -> Vec<String> {
    let ids: BTreeSet<String> = match assessor.clear(result) {
        Some(package_vouches) => package_vouches.iter().map(|terms| terms.id.to_owned()).collect(),
        None => assessor.file_vouches(result),
    };
    ids.into_iter().collect()
}

/// Explains why the file has its state. The text includes names that the publisher chose, so the caller must make it safe to print.
fn reason(assessor: Assessor<'_>, result: ResultView<'_>, state: State, approvals: &[String]) -> String {
    let headline = assessor.headline_for_people(result).unwrap_or_default();
    let grace_end = grace_from_upload(result.published_at, result.finished_at, assessor.rules.grace);
    let is_in_grace = result.account.is_some_and(has_grace_time) && grace_end.is_some_and(|end| result.finished_at < end);
    let accuses = result.account.is_some_and(|account| account.conclusion.accuses());
    match (state, result.outcome) {
        (State::Explained, _) => format!("{headline}. It has the approval {}", approvals.join(", ")),
        (State::Suspect, _) if is_in_grace => format!("{headline}. It is only minutes old, so its commit may still be pushed"),
        (State::Suspect, Outcome::Different { differences, .. }) if !accuses => {
            let difference = format!("its rebuild differs in {}", differing_files(differences));
            // The headline is included only if the release has risk signals, because otherwise it adds nothing to the list of files.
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
