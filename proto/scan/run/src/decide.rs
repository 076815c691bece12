//! The third stage: decides whether a package passes, is held, fails or could not be checked. It does no I/O.
//!
//! [`decide`] is the only function that makes this choice. It takes four steps:
//!
//! 1. It starts from the verdicts on the package's files. A source comparison with a finding, or with a risk signal, is such a verdict.
//! 2. It adds the reasons that [`RULES`] find in the other facts. The last rule holds a package that would pass without a [`Proof`].
//! 3. It asks `quorate_tally::passage::decide_passage` whether the package must wait. That function holds a risk signal or unchecked
//!    changes until their cooldown ends, and a trust downgrade at any age. The gate asks it too, so both agree.
//! 4. It lets the package pass if somebody has accepted exactly this finding, and only warns about an old one if the settings say so.
//!
//! SPEC decision: The order of precedence.

mod age;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use quorate_lockfile::{Origin, Privacy};
use quorate_proto::track_record::Weight;
use quorate_proto::{PackageType, Timestamp};
use quorate_report::advice::Decision;
use quorate_report::{AcceptedBy, Baseline, MissingProof, Outcome, PackageResult, Reason, RowState};
use quorate_tally::conclusion::Caveat;
use quorate_tally::passage::{Clause, FileCase, Passage, Tolerance, decide_passage};

use crate::collect::action_clock;
use crate::collect::findings::CheckedFile;
use crate::collect::package::{PackageFacts, PinnedChecksum};
use crate::collect::proof::{self, Checked, Proof};
use crate::select::actions::Problem;
use crate::settings::accepted::{Acceptance, Accepted};
use crate::settings::file::OldFindings;
use crate::settings::options::Mode;
use crate::settings::standards::SignalRules;
use crate::work::failure::{Cause, Failure};
pub(crate) use age::FindingAge;

/// A rule returns a further reason, given the facts and the result so far.
type Rule = fn(&PackageFacts<'_>, &PackageResult, &Criteria<'_>) -> Option<Reason>;

/// The rules in their order of precedence, the weakest first. A later reason names the package's state, but the gravest outcome stays.
const RULES: [Rule; 12] = [
    local_archive,
    other_commit_under_tag,
    pinned_checksum,
    failed_check,
    flag_of_operators,
    unresolved_reference,
    privacy,
    missing_privacy_setting,
    weaker_origin,
    malware,
    reference_problems,
    missing_proof,
];

/// The user's settings, as far as they decide about a package.
#[derive(Clone, Copy)]
pub(crate) struct Criteria<'a> {
    pub(crate) mode: Mode,
    /// Whether `--since` was given.
    pub(crate) is_of_change: bool,
    pub(crate) old_findings: OldFindings,
    /// The cooldowns, and the options that let packages pass without a verification.
    pub(crate) tolerance: Tolerance<'a>,
    pub(crate) signal_rules: SignalRules<'a>,
    pub(crate) accepted: &'a Accepted,
    pub(crate) baseline: &'a Baseline,
}

/// The decision about a package, with its reasons.
pub(crate) struct Decided<'a> {
    pub(crate) facts: &'a PackageFacts<'a>,
    pub(crate) decision: Decision,
    pub(crate) result: PackageResult,
    /// The proof that the package is checked, or the first one that it lacks.
    pub(crate) proof: Proof,
    /// The line of `.quorate-accepted` that accepts the finding, or would. `None` if a review cannot clear it.
    pub(crate) acceptance: Option<Acceptance>,
    /// Whether `--require rebuilt` was given, and the package is not verified.
    pub(crate) lacks_rebuild: bool,
    /// The age of the finding, unless the package has none or somebody has accepted it.
    pub(crate) finding_age: Option<FindingAge>,
}

/// Decides about a package.
pub(crate) fn decide<'a>(facts: &'a PackageFacts<'a>, criteria: &Criteria<'_>) -> Decided<'a> {
    let mut result = uncheckable_step(facts, criteria).unwrap_or_else(|| facts.verdicts.clone());
    for rule in RULES {
        if let Some(reason) = rule(facts, &result, criteria) {
            add(&mut result, reason, facts);
        }
    }

    result.passage = result.outcome().disposition().map(|disposition| {
        let case = FileCase::new(disposition, &result.details, facts.age).with_gap(result.state().gap());
        decide_passage(case.with_cooldown(facts.cooldown.as_ref()), criteria.tolerance)
    });

    let mut reviewed: BTreeSet<_> = facts.files.iter().map(CheckedFile::digest).collect();
    // An acceptance and a baseline must name an action's commit, because the same version tag can lead to another one.
    let is_stopped = criteria.mode != Mode::Verdicts && result.outcome() >= Outcome::NotEnoughEvidence;
    if let Some(commit) = action_clock::digest(facts.entry()).filter(|_| is_stopped) {
        result.digests.insert(commit);
        reviewed.extend(facts.problems.iter().map(Problem::digest).chain([commit]));
    }
    // A line that accepts a cooldown looks like any other, so no acceptance can stand in for a required rebuild.
    let can_be_rebuilt = !matches!(result.state(), RowState::NotRead | RowState::Git | RowState::Url);
    let lacks_rebuild = criteria.mode == Mode::StrictScan && !result.state().is_verified() && can_be_rebuilt;
    let acceptance = Acceptance::of(&result, facts.item, &reviewed).filter(|_| !facts.imported.lacks_comparison && !lacks_rebuild);
    if acceptance.as_ref().is_some_and(|line| criteria.accepted.has(line)) {
        result.accepted_by = Some(AcceptedBy::Review);
    } else if facts.malware.is_empty() && criteria.baseline.accepts(&result, &facts.item.file, facts.entry()) {
        result.accepted_by = Some(AcceptedBy::Baseline);
    }

    let is_excused = result.accepted_by.is_some() || result.passage.as_ref().is_some_and(Passage::passes_as_unknown);
    let finding_age = FindingAge::of(facts, &result, criteria).filter(|_| !is_excused);
    let decision = match (result.outcome(), result.state()) {
        _ if finding_age == Some(FindingAge::Old) && criteria.old_findings == OldFindings::Warn => Decision::Warn,
        (Outcome::Violated, _) if !is_excused => Decision::Fail,
        (Outcome::NotEnoughEvidence, RowState::NotLookedAt | RowState::NotRead | RowState::Unknown) if !is_excused => Decision::Error,
        (Outcome::NotEnoughEvidence, _) if !is_excused => Decision::Hold,
        (Outcome::Ignored, _) | (_, RowState::NotInstalled | RowState::Path | RowState::Private) => Decision::Skipped,
        // `missing_proof` has let the package through, or the user has excused it: by an acceptance, an option or its age.
        (Outcome::Met | Outcome::Warning | Outcome::NotEnoughEvidence | Outcome::Violated, _) => Decision::Pass,
    };
    Decided { facts, decision, proof: proof_of(facts, &result), result, acceptance, lacks_rebuild, finding_age }
}

impl Decided<'_> {
    /// Returns when the package's hold ends by itself.
    pub(crate) fn hold_ends(&self) -> Option<Timestamp> {
        self.result.passage.as_ref()?.passes_from
    }

    /// Returns the rule of `decide_passage` that has applied. `None` if the package is skipped.
    pub(crate) fn clause(&self) -> Option<Clause> {
        self.result.passage.as_ref().map(|passage| passage.clause)
    }
}

/// Adds a reason, with the caveat or the trust downgrade that keeps age and options from excusing it.
fn add(result: &mut PackageResult, reason: Reason, facts: &PackageFacts<'_>) {
    match &reason {
        Reason::FlaggedByOperators { .. } => {
            result.details.caveat = result.details.caveat.max(Some(Caveat::Accused));
            result.digests.extend(facts.flag.iter().flat_map(|flag| &flag.files));
        }
        Reason::OtherCommitUnderTag | Reason::Reference(_) if !result.is_compromised() => {
            result.digests.extend(facts.entry().sha256());
            if !reason.is_fork_commit() {
                result.details.departure = Some(Weight::Downgraded);
            }
        }
        _ => {}
    }
    result.add(reason);
}

/// Returns the result for a container image or a local action in a workflow, which has no files with verdicts.
fn uncheckable_step(facts: &PackageFacts<'_>, criteria: &Criteria<'_>) -> Option<PackageResult> {
    let action = facts.entry().action().filter(|action| action.reference().is_none() && criteria.mode != Mode::Verdicts)?;
    let explanation = action.unchecked_reason().unwrap_or("is a container image, and the contents of images are not checked").to_owned();
    Some(PackageResult::new(facts.entry(), Reason::UncheckableStep { explanation, must_be_verified: criteria.mode.is_strict() }))
}

/// Unlike a local directory, a local archive cannot be reviewed in a diff.
fn local_archive(facts: &PackageFacts<'_>, result: &PackageResult, criteria: &Criteria<'_>) -> Option<Reason> {
    let Origin::LocalArchive { path: Some(path), .. } = facts.entry().origin() else { return None };
    let holds_archives = match criteria.mode {
        Mode::Scan | Mode::StrictScan | Mode::Audit => true,
        Mode::StrictAudit => criteria.is_of_change,
        Mode::Verdicts => false,
    };
    (holds_archives && result.state() == RowState::Path).then(|| Reason::LocalArchive(path.to_owned()))
}

fn other_commit_under_tag(facts: &PackageFacts<'_>, result: &PackageResult, _: &Criteria<'_>) -> Option<Reason> {
    (facts.has_other_commit && result.outcome() == Outcome::NotEnoughEvidence).then_some(Reason::OtherCommitUnderTag)
}

/// Replaces every finding that can be accepted, because a review of the published file says nothing about the bytes that are pinned.
fn pinned_checksum(facts: &PackageFacts<'_>, result: &PackageResult, _: &Criteria<'_>) -> Option<Reason> {
    match facts.checksum {
        _ if !matches!(result.state(), RowState::Verdict(_)) || result.is_compromised() => None,
        PinnedChecksum::Undisputed => None,
        PinnedChecksum::Wrong(published) => Some(Reason::WrongHash(published)),
        PinnedChecksum::NotCompared => Some(Reason::HashNotCompared),
    }
}

/// Says why a package lacks evidence, if the latest attempt to check it has failed.
fn failed_check(facts: &PackageFacts<'_>, result: &PackageResult, _: &Criteria<'_>) -> Option<Reason> {
    let Failure { text: error, is_outage, cause, .. } = facts.failure.clone().filter(|_| result.outcome() == Outcome::NotEnoughEvidence)?;
    Some(if result.state() != RowState::Unknown || result.details.caveat.is_some() {
        Reason::LastTryFailed { error, is_outage }
    } else if cause == Cause::Unlisted && facts.entry().privacy().is_none() {
        Reason::NotInRegistry(error)
    } else {
        Reason::CheckFailed { error, is_outage }
    })
}

/// An attacker could otherwise pass a flagged release by making its repository unreadable.
fn flag_of_operators(facts: &PackageFacts<'_>, result: &PackageResult, _: &Criteria<'_>) -> Option<Reason> {
    let flag = facts.flag.as_ref().filter(|_| !is_settled(result))?;
    Some(Reason::FlaggedByOperators { operators: flag.operators.clone(), has_own_result: !facts.files.is_empty() })
}

/// A verdict on an action's commit says nothing about a reference that could not be resolved, or about what the action uses.
fn unresolved_reference(facts: &PackageFacts<'_>, result: &PackageResult, _: &Criteria<'_>) -> Option<Reason> {
    let failure = facts.unresolved.as_ref().filter(|_| result.outcome() != Outcome::Violated)?;
    Some(Reason::CheckFailed { error: failure.text.clone(), is_outage: failure.is_outage })
}

/// Skips or holds a package that was not looked up because its name is private, or may be.
fn privacy(facts: &PackageFacts<'_>, result: &PackageResult, criteria: &Criteria<'_>) -> Option<Reason> {
    let entry = facts.entry();
    if criteria.mode == Mode::Verdicts {
        return (facts.is_action() && entry.privacy().is_some() && result.outcome() != Outcome::Violated).then_some(Reason::PrivateAction);
    }
    // A repository or an archive is held wherever it comes from.
    match entry.privacy().filter(|_| !matches!(result.state(), RowState::Git | RowState::Url)) {
        _ if is_settled(result) => None,
        None | Some(Privacy::Scanned) => {
            // A result from a pack counts for a package that was not looked up only if the entry pins that file's SHA-256.
            let is_pinned = facts.files.iter().any(|file| entry.sha256().contains(&file.digest()));
            let host = entry.private_host().filter(|_| !is_pinned && result.state() != RowState::OtherHost)?;
            Some(Reason::MayBePrivate(host.to_owned()))
        }
        Some(Privacy::Withheld { reason }) => Some(Reason::Withheld(reason.clone())),
        Some(Privacy::Misplaced { source, registry }) => {
            Some(Reason::DependencyConfusion { source: source.clone(), registry: registry.clone() })
        }
        // Exit code 0 of a strict audit means that everything is verified.
        Some(_) if criteria.mode.is_strict() => Some(Reason::PrivateNotVerified),
        Some(_) => Some(Reason::Private),
    }
}

/// Tells the user how to end the hold of a package from an unknown registry.
fn missing_privacy_setting(facts: &PackageFacts<'_>, result: &PackageResult, criteria: &Criteria<'_>) -> Option<Reason> {
    let entry = facts.entry();
    let is_undeclared = criteria.mode != Mode::Verdicts && entry.privacy().is_none_or(|privacy| *privacy == Privacy::Scanned);
    let is_python = entry.purl.as_ref().is_some_and(|package| package.kind() == Some(PackageType::Pypi));
    let reason = Reason::NeedsPrivacySetting { can_pin_hashes: is_python && !entry.may_be_private() };
    (is_undeclared && result.state() == RowState::OtherHost).then_some(reason)
}

/// A review of the registry's file says nothing about a change that lets the installer take other bytes.
fn weaker_origin(facts: &PackageFacts<'_>, result: &PackageResult, _: &Criteria<'_>) -> Option<Reason> {
    let entry = facts.entry();
    if is_settled(result) || !matches!(result.state(), RowState::Verdict(_)) || entry.privacy().is_some() {
        return None;
    }
    entry.new_host().map(|host| Reason::NewHost(host.to_owned())).or(entry.has_lost_hash().then_some(Reason::LostHash))
}

/// Known malware fails whatever else is known about it. The registry has often removed such a release already.
fn malware(facts: &PackageFacts<'_>, _: &PackageResult, _: &Criteria<'_>) -> Option<Reason> {
    (!facts.malware.is_empty()).then(|| Reason::Malware(facts.malware.clone()))
}

fn reference_problems(facts: &PackageFacts<'_>, _: &PackageResult, _: &Criteria<'_>) -> Option<Reason> {
    (!facts.problems.is_empty()).then(|| Reason::Reference(facts.problems.iter().map(|problem| problem.finding.clone()).collect()))
}

/// Holds a package against which nothing speaks, unless it is checked or one of the listed exceptions applies.
fn missing_proof(facts: &PackageFacts<'_>, result: &PackageResult, criteria: &Criteria<'_>) -> Option<Reason> {
    // These two commands ask what operators or a policy say, and not whether this machine has checked the package.
    if result.outcome() != Outcome::Met || matches!(criteria.mode, Mode::Verdicts | Mode::StrictAudit) {
        return None;
    }
    // Unchecked code waits for its cooldown. An action that is not pinned has none, because it would start again on each machine.
    let may_be_unchecked = facts.is_action() || facts.cooldown.as_ref().is_some_and(|cooldown| cooldown.unchecked_since.is_some());
    let has_grounds = match proof_of(facts, result) {
        Ok(Checked { .. }) => true,
        // The project's own patch is part of the change under review.
        Err(MissingProof::InstalledBytes) if facts.entry().patched => {
            may_be_unchecked || facts.files.iter().all(|file| file.proof().is_ok())
        }
        // A verdict can be about a hash that names no package.
        Err(MissingProof::EveryFile) => facts.is_action() || result.state().is_verified(),
        Err(MissingProof::OneReading | MissingProof::MemberOrigins) => may_be_unchecked,
        Err(_) => false,
    };
    (!has_grounds).then_some(Reason::Unproven)
}

fn proof_of(facts: &PackageFacts<'_>, result: &PackageResult) -> Proof {
    proof::of_package(result.state(), facts.entry(), facts.files.iter().map(CheckedFile::proof))
}

/// Returns whether the package fails or is skipped already.
fn is_settled(result: &PackageResult) -> bool {
    matches!(result.outcome(), Outcome::Violated | Outcome::Ignored)
}
