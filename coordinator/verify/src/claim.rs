//! Checks a coordinator's verdict against the evidence and the log.
//!
//! [`crate::assess`] decides what the result means for the user's policy.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_proto::bundle::Bundle;
use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::dsse::Envelope;
use quorate_proto::entry::VerifiedCommitment;
use quorate_proto::feed::EquivocationProof;
use quorate_proto::outside::OutsideResult;
use quorate_proto::statement::Statement;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Digest, Timestamp};
use quorate_report::text::with_causes;
use quorate_tally::ballot::Ballot;
use quorate_tally::summary::VERDICT_ENVELOPE_BYTES_MAX;
use quorate_tally::{Circumstances, Confirmation, Flag, History, Policy, State, TallyVersion, Verdict, VerdictSummary, tally_as_of};
use quorate_tlog::proof::ProofError;
use quorate_tlog::{Hash, TlogProof, leaf_hash};

use crate::evidence::Evidence;
use crate::trusted_log::{TrustedLog, VerifiedCheckpoint, Witnessed};

/// A coordinator's verdict, not yet verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The signed verdict.
    pub envelope: Vec<u8>,
    /// The `.tlog-proof` that it is in the log, if there is one.
    pub proof: Option<Vec<u8>>,
    /// Its index in the log, as the coordinator claims.
    pub index: Option<u64>,
}

/// Whether the verdict is in the log that the policy names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogCheck {
    /// The policy names no log.
    NotAsked {
        /// The index that the coordinator claims.
        claimed: Option<u64>,
    },
    /// The verdict is in the log.
    Proven {
        /// Name of the log.
        origin: String,
        /// Index of the verdict.
        index: u64,
        /// Size of the log, as its checkpoint says.
        size: u64,
        /// Whether enough witnesses have cosigned the checkpoint.
        witnessed: Witnessed,
    },
    /// There is no proof.
    Missing,
    /// The proof is wrong.
    Invalid {
        /// The fault, in one line.
        reason: String,
    },
}

/// The coordinator's verdict, and what the evidence says about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Opinion {
    /// The coordinator has no verdict.
    Silent,
    /// The answer is not a verdict about this artifact.
    Unusable {
        /// The fault, in one line.
        reason: String,
    },
    /// The coordinator has a verdict.
    Says {
        /// The state that it claims.
        state: State,
        /// Warnings that the coordinator adds. Some can be checked only with the whole log.
        flags: BTreeSet<Flag>,
        /// Verdicts on other releases of the package. They can be checked only with the whole log.
        history: Option<History>,
        /// The policy that the coordinator used.
        policy: Digest,
        /// Whether the verdict is correct.
        check: VerdictCheck,
    },
}

/// Whether a coordinator's verdict follows from the evidence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VerdictCheck {
    /// It follows from all of the evidence.
    Follows,
    /// It follows from the results that it names, but there are newer ones.
    Older {
        /// Number of newer results.
        newer: usize,
    },
    /// It was made under another policy that could not be fetched.
    OtherPolicy,
    /// It names results that were not given.
    Withheld {
        /// Number of missing results.
        count: usize,
    },
    /// It does not follow from the results that it names.
    Contradicts {
        /// The correct state.
        recomputed: State,
    },
}

impl Claim {
    /// The verdict in a bundle.
    pub fn of_bundle(bundle: &Bundle) -> Self {
        // Bundles of a coordinator without a log have an empty proof.
        let proof = (!bundle.proof.is_empty()).then(|| bundle.proof.clone().into_bytes());
        let index = proof.as_ref().and_then(|proof| TlogProof::parse(proof).ok()).map(|proof| proof.inclusion().index);
        Self { envelope: bundle.verdict.clone().into_bytes(), proof, index }
    }

    /// Parses the verdict, which must be about `artifact`. Its signature is not checked: a verdict counts only if it is
    /// in the log and follows from the evidence.
    pub fn verdict(&self, artifact: &ArtifactId) -> Result<Verdict, String> {
        let envelope = Envelope::parse(&self.envelope, VERDICT_ENVELOPE_BYTES_MAX).map_err(|error| error.to_string())?;
        let statement = Statement::<VerdictSummary>::parse(envelope.payload()).map_err(|error| error.to_string())?;
        let verdict = statement.predicate.verdict;
        // Otherwise a server could answer with a valid verdict on another file.
        if verdict.artifact == *artifact {
            Ok(verdict)
        } else {
            Err(format!(
                "it is about another artifact: {} of {}, {}",
                verdict.artifact.slot.file, verdict.artifact.slot.package, verdict.artifact.digest
            ))
        }
    }
}

/// Checks the proof that the verdict is in the log.
pub(crate) fn check_log(claim: Option<&Claim>, log: Option<&TrustedLog>) -> LogCheck {
    let Some(log) = log else {
        // Nothing is checked, but users want to see the index that the coordinator claims.
        return LogCheck::NotAsked { claimed: claim.and_then(|claim| claim.index) };
    };
    let Some((claim, proof)) = claim.and_then(|claim| Some((claim, claim.proof.as_ref()?))) else {
        return LogCheck::Missing;
    };
    let proven = TlogProof::parse(proof).and_then(|proof| {
        let VerifiedCheckpoint { checkpoint, witnessed } = log.open(proof.checkpoint())?;
        proof.inclusion().verify(&leaf_hash(&claim.envelope), checkpoint.head()).map_err(ProofError::Inclusion)?;
        let origin = checkpoint.origin().as_str().to_owned();
        Ok(LogCheck::Proven { origin, index: proof.inclusion().index, size: checkpoint.size(), witnessed })
    });
    proven.unwrap_or_else(|error| LogCheck::Invalid { reason: with_causes(&error) })
}

/// The indexes of the results that the verdict's proof shows to be in the log too, by leaf hash.
pub(crate) fn proved_indexes(claim: &Claim, log: &TrustedLog) -> Option<BTreeMap<Hash, u64>> {
    let proof = TlogProof::parse(claim.proof.as_ref()?).ok()?;
    Some(proof.further_in(log.open(proof.checkpoint()).ok()?.checkpoint.head()))
}

/// Gives the index of a verdict that is proved to be logged before a join to the evidence that it names without one. That evidence is
/// at least as old, so a bundle that was saved before the join keeps its answer.
pub(crate) fn dated_by(verdict: &Verdict, log: &LogCheck, policy: &Policy) -> BTreeMap<Digest, u64> {
    match log {
        LogCheck::Proven { index, .. } if policy.joins().iter().any(|join| *index < join.index) => {
            verdict.rests_on().iter().filter(|digest| !verdict.logged.contains_key(digest)).map(|digest| (*digest, *index)).collect()
        }
        _ => BTreeMap::new(),
    }
}

/// A policy, and the evidence that counts under it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Basis<'a> {
    /// The user's policy, or the coordinator's.
    pub(crate) policy: &'a Policy,
    /// The evidence that counts under it.
    pub(crate) evidence: &'a Evidence,
}

/// Checks a coordinator's verdict against the evidence. `known` has every policy whose text is available.
pub(crate) fn check_opinion(verdict: &Verdict, known: &[Basis<'_>]) -> Opinion {
    // Later versions of the rules cannot be applied here, so such a verdict is treated like one under an unknown
    // policy.
    let engine = TallyVersion::named(&verdict.engine);
    let basis = known.iter().find(|basis| basis.policy.digest() == verdict.policy).zip(engine);
    let given = |digest: &Digest| known.iter().all(|basis| basis.evidence.was_given(digest));
    let withheld = verdict.rests_on().iter().filter(|digest| !given(digest)).count();
    let check = match basis {
        // Checked first: without these results a recomputation would differ in any case.
        _ if withheld > 0 => VerdictCheck::Withheld { count: withheld },
        None => VerdictCheck::OtherPolicy,
        Some((basis, engine)) => recompute(verdict, *basis, engine),
    };
    Opinion::Says { state: verdict.state, flags: verdict.flags.clone(), history: verdict.history, policy: verdict.policy, check }
}

/// The verdict under the user's policy from the results that `verdict` names, without newer ones.
pub(crate) fn named_verdict(verdict: &Verdict, basis: Basis<'_>, now: Timestamp) -> Verdict {
    let evidence = NamedEvidence::of(verdict, basis);
    tally_as_of(basis.policy, &verdict.artifact, evidence.statements(), evidence.circumstances(Some(now)))
}

/// The part of the evidence that a verdict names.
struct NamedEvidence<'e> {
    statements: Vec<&'e VerifiedStatement>,
    commitments: Vec<Arc<VerifiedCommitment>>,
    confirmations: Vec<Confirmation>,
    declarations: Vec<Arc<VerifiedDeclaration>>,
    outside: Vec<Arc<OutsideResult>>,
    equivocations: Vec<EquivocationProof>,
}

impl<'e> NamedEvidence<'e> {
    fn of(verdict: &Verdict, basis: Basis<'e>) -> Self {
        let evidence = basis.evidence;
        let named = verdict.rests_on();
        let declarations: Vec<_> = evidence.declarations().iter().filter(|one| named.contains(&one.digest())).cloned().collect();
        Self {
            statements: named_statements(verdict, basis, &declarations),
            commitments: evidence.commitments().iter().filter(|entry| named.contains(&entry.digest())).cloned().collect(),
            confirmations: evidence.confirmations().iter().filter(|one| named.contains(&one.check)).copied().collect(),
            declarations,
            outside: evidence.outside().iter().filter(|one| named.contains(&one.id())).cloned().collect(),
            equivocations: claimed_equivocations(verdict, evidence),
        }
    }

    fn statements(&self) -> impl Iterator<Item = &'e VerifiedStatement> {
        self.statements.iter().copied()
    }

    fn circumstances(&self, as_of: Option<Timestamp>) -> Circumstances<'_> {
        let Self { commitments, confirmations, declarations, outside, equivocations, .. } = self;
        Circumstances { as_of, equivocations, commitments, confirmations, declarations, outside, ..Circumstances::default() }
    }
}

/// The results that decide a recomputation:
/// - those that the verdict names;
/// - results about other digests of the slot, by operators of which the verdict names none. They show only that the
///   operator took part;
/// - results that a named declaration or the policy itself revokes or retracts: what their nodes had seen counts.
///
/// All others are left out, because a newer result of a node would replace the named one.
fn named_statements<'e>(verdict: &Verdict, basis: Basis<'e>, declarations: &[Arc<VerifiedDeclaration>]) -> Vec<&'e VerifiedStatement> {
    let named = verdict.rests_on();
    let voted = |operator| verdict.votes.iter().any(|vote| vote.operator == operator && !vote.results.is_empty());
    let elsewhere = |s: &VerifiedStatement| s.artifact().digest != verdict.artifact.digest && !voted(s.operator());
    let silenced = |s: &VerifiedStatement| basis.policy.excludes(s) || declarations.iter().any(|one| one.silences(s));
    basis.evidence.statements().iter().filter(|s| named.contains(&s.digest()) || elsewhere(s) || silenced(s)).collect()
}

fn claimed_equivocations(verdict: &Verdict, evidence: &Evidence) -> Vec<EquivocationProof> {
    let equivocated = |operator| verdict.votes.iter().any(|vote| vote.operator == operator && vote.ballot == Ballot::Equivocated);
    evidence.equivocations().iter().filter(|proof| equivocated(proof.operator())).cloned().collect()
}

/// Recomputes a verdict from the evidence that it names, for the time and by the rules that it names. Flags and history are not
/// compared, since they depend on evidence that the verdict does not name.
fn recompute(verdict: &Verdict, basis: Basis<'_>, engine: TallyVersion) -> VerdictCheck {
    let named = verdict.rests_on();
    let evidence = NamedEvidence::of(verdict, basis);
    let circumstances = evidence.circumstances(verdict.as_of);
    let statements: Vec<_> = evidence.statements().map(|result| as_claimed(verdict, result)).collect();
    let mut recomputed = engine.tally(basis.policy, &verdict.artifact, statements.iter().map(AsRef::as_ref), circumstances);
    // Members that this evidence cannot decide are copied, so that the comparison below ignores them.
    recomputed.as_of = verdict.as_of;
    recomputed.flags.clone_from(&verdict.flags);
    recomputed.history = verdict.history.filter(|_| recomputed.state == State::Suspect);
    recomputed.other_digests.clone_from(&verdict.other_digests);
    if recomputed != *verdict {
        return VerdictCheck::Contradicts { recomputed: recomputed.state };
    }
    // The time that `circumstances` asks for is replaced by that of the verdict.
    let known = Circumstances { as_of: verdict.as_of, ..basis.evidence.circumstances(Timestamp::from_unix_seconds(0)) };
    let all = engine.tally(basis.policy, &verdict.artifact, basis.evidence.statements(), known);
    let newer = all.rests_on().iter().filter(|digest| !named.contains(digest)).count();
    if newer > 0 { VerdictCheck::Older { newer } } else { VerdictCheck::Follows }
}

/// A result with the index that the verdict states, unless one is proved. A missing proof does not make the verdict a lie. The user's own
/// verdict never has such an index.
fn as_claimed<'e>(verdict: &Verdict, result: &'e VerifiedStatement) -> Cow<'e, VerifiedStatement> {
    let claimed = verdict.logged.get(&result.digest()).filter(|_| result.log_index().is_none());
    claimed.map_or(Cow::Borrowed(result), |index| Cow::Owned(result.clone().logged_at(*index)))
}
