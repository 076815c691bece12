//! Decides what the evidence about an artifact means under the user's policy. Pure: no files, network or clock.
//!
//! The verdict is always recomputed. Statements of the coordinator can only make the outcome worse, for example:
//! - the proof that its verdict is in the log is wrong;
//! - its logged verdict does not follow from the evidence;
//! - it names results that it does not hand out.
//!
//! If the policy names a log, results that the logged verdict does not name can only make the outcome worse, too.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::bundle::Bundle;
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, FileName, Purl, Timestamp};
use quorate_tally::advisories::{Advisories, Notice};
use quorate_tally::conclusion::Conclusion;
use quorate_tally::cooldown::CooldownFacts;
use quorate_tally::decision::{Decision, Ground, Question, decide};
use quorate_tally::passage::{Clause, FileCase, Tolerance, decide_passage};
use quorate_tally::{Consequence, Disposition, Policy, State, Verdict, tally_as_of};

use crate::claim::{Basis, Claim, LogCheck, Opinion, VerdictCheck, check_log, check_opinion, dated_by, named_verdict, proved_indexes};
use crate::evidence::{Admission, Evidence};
use crate::trust::Trust;
use crate::trusted_log::Witnessed;

/// The subject of an assessment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// A published file.
    Artifact(ArtifactId),
    /// A file that no known artifact matches.
    Bytes(Digest),
    /// A release without a known file.
    Release(Purl),
}

/// Unverified evidence about one artifact, from a server or a bundle.
#[derive(Clone, Debug, Default)]
pub struct Gathered {
    /// Results, commitments and checks.
    pub items: Vec<FeedItem>,
    /// Pairs that should prove an equivocation.
    pub pairs: Vec<[FeedItem; 2]>,
    /// Envelopes of declarations.
    pub declarations: Vec<Vec<u8>>,
    /// The coordinator's verdict.
    pub claim: Option<Claim>,
    /// The coordinator's policy, if it differs from the user's.
    pub their_policy: Option<Policy>,
}

/// The times that an assessment depends on.
#[derive(Clone, Copy, Debug)]
pub struct Times {
    /// This machine's time. Evidence from later times is refused.
    pub clock: Timestamp,
    /// The time at which the age of results and vouches is judged.
    pub as_of: Timestamp,
}

/// A file that is published under the name of another one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublishedFile {
    /// The published file.
    pub artifact: ArtifactId,
    /// The state of its verdict.
    pub state: State,
    /// The reason for that state, in one line.
    pub reason: String,
}

/// How a departure holds a file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DepartureHold {
    /// Why and for how long, for people.
    pub remark: String,
    /// The end of a notable file's wait.
    pub until: Option<Timestamp>,
}

/// The outcome for one artifact.
#[derive(Clone, Debug)]
pub struct Assessment {
    /// The file or release that was assessed.
    pub subject: Subject,
    /// The file that is published under this file's name, if this is not it.
    pub published: Option<PublishedFile>,
    /// The recomputed verdict.
    pub verdict: Verdict,
    /// What the verdict and the log mean under the policy.
    pub conclusion: Conclusion,
    /// The advisories that block the subject.
    pub advisories: Vec<Notice>,
    /// The verified evidence.
    pub evidence: Evidence,
    /// Whether the coordinator's verdict is in the log.
    pub log: LogCheck,
    /// The state that follows from the results of the logged verdict alone.
    pub logged: Option<State>,
    /// The coordinator's verdict, compared with the evidence.
    pub opinion: Opinion,
    /// Consequence of the verdict's state under the policy.
    pub consequence: Consequence,
    /// The answer: whether the subject meets the policy, with advisories and the log considered.
    pub disposition: Disposition,
    /// Why a departure holds the subject, and until when. `None` if none does.
    pub hold: Option<DepartureHold>,
}

impl Subject {
    /// The digest of the file, if it is known.
    pub fn digest(&self) -> Option<Digest> {
        match self {
            Self::Artifact(artifact) => Some(artifact.digest),
            Self::Bytes(digest) => Some(*digest),
            Self::Release(_) => None,
        }
    }

    /// The published file, if it is known.
    pub fn artifact(&self) -> Option<&ArtifactId> {
        match self {
            Self::Artifact(artifact) => Some(artifact),
            Self::Bytes(_) | Self::Release(_) => None,
        }
    }

    /// All that is known of the file.
    pub fn question(&self) -> Question<'_> {
        let (package, file) = match self {
            Self::Artifact(ArtifactId { slot, .. }) => (Some(&slot.package), Some(&slot.file)),
            Self::Release(release) => (Some(release), None),
            Self::Bytes(_) => (None, None),
        };
        Question { package, file, digest: self.digest() }
    }
}

impl From<&Bundle> for Gathered {
    fn from(bundle: &Bundle) -> Self {
        let pair = |[a, b]: &[_; 2]| [FeedItem::from(a), FeedItem::from(b)];
        Self {
            items: bundle.results.iter().chain(&bundle.commitments).chain(&bundle.checks).map(FeedItem::from).collect(),
            pairs: bundle.equivocations.iter().map(pair).collect(),
            declarations: bundle.declarations.iter().map(|envelope| envelope.clone().into_bytes()).collect(),
            claim: Some(Claim::of_bundle(bundle)),
            their_policy: None,
        }
    }
}

impl Gathered {
    /// Removes declarations and outside results that the verdict does not name. The caller adds the current ones afterwards. Without this
    /// an advisory from an old bundle would stay in force after it was withdrawn.
    pub(crate) fn keep_named_declarations(&mut self, artifact: &ArtifactId) {
        let named = self.claim.as_ref().and_then(|claim| claim.verdict(artifact).ok()).map(|verdict| verdict.rests_on());
        let named = named.unwrap_or_default();
        self.declarations.retain(|envelope| named.contains(&Digest::of(envelope)));
    }
}

impl Assessment {
    /// Number of operators with a result on this file in this slot.
    pub fn voters(&self) -> usize {
        self.verdict.votes.iter().filter(|vote| !vote.results.is_empty()).count()
    }

    /// The published file name.
    pub fn file(&self) -> Option<&str> {
        self.subject.artifact().map(|artifact| artifact.slot.file.as_str())
    }

    /// Whether the verdict shows that enough operators have seen this very file in the registry, whatever they got.
    pub(crate) fn is_seen_by_a_quorum(&self) -> bool {
        self.verdict.state.is_seen()
    }

    /// Notes that the registry has another file under this name.
    pub(crate) fn is_not(&mut self, published: &Self, policy: &Policy, as_of: Timestamp) {
        let state = published.verdict.state;
        let reason = published.verdict.reason();
        self.published = published.subject.artifact().cloned().map(|artifact| PublishedFile { artifact, state, reason });
        let question = Question { digest: self.subject.digest(), ..published.subject.question() };
        self.obey(&decide(question, &[], std::slice::from_ref(&published.conclusion)), policy, as_of);
    }

    /// Adds advisories against the subject, and decides again.
    pub(crate) fn apply_advisories(&mut self, advisories: Vec<Notice>, policy: &Policy, as_of: Timestamp) {
        for advisory in advisories {
            if !self.advisories.contains(&advisory) {
                self.advisories.push(advisory);
            }
        }
        let decision = decide(self.subject.question(), &self.advisories, std::slice::from_ref(&self.conclusion));
        self.obey(&decision, policy, as_of);
        // The tally knows only the advisories that came with results.
        if decision.ground == Ground::Advisory && self.verdict.state != State::Compromised {
            self.verdict.state = State::Compromised;
            self.verdict.advisories = self.advisories.iter().map(|advisory| advisory.id.clone()).collect();
            self.consequence = Consequence::Block;
            self.published = None;
        }
    }

    /// Takes the answer that follows from a decision, unless an earlier answer was worse.
    fn obey(&mut self, decision: &Decision, policy: &Policy, as_of: Timestamp) {
        let cooldown = self.evidence.cooldowns.of_files([&self.conclusion]);
        let case = FileCase::of(decision, self.conclusion.published.into()).with_cooldown(cooldown.as_ref());
        let rules = policy.gate();
        let tolerance = Tolerance::of_check(&rules, as_of).with_cooldowns_of(policy);
        let passage = decide_passage(case, tolerance);
        self.disposition = self.disposition.max(passage.disposition());
        let since = decision.details.public_since.filter(|_| !self.verdict.is_downgraded());
        let until = since.map(|since| since.plus(tolerance.signal_cooldown(cooldown.as_ref())));
        let remark = passage.remark.filter(|_| passage.clause == Clause::Departure);
        self.hold = remark.map(|remark| DepartureHold { remark, until });
    }

    /// Whether anybody in the policy has said something about it. A server can list any slot for a digest, so others
    /// are ignored.
    pub(crate) fn has_weight(&self) -> bool {
        let withheld = matches!(self.opinion, Opinion::Says { check: VerdictCheck::Withheld { .. }, .. });
        self.voters() > 0 || withheld || self.disposition == Disposition::Violated
    }
}

/// Assesses `subject` at the given times.
pub fn assess(trust: &Trust, subject: Subject, gathered: &Gathered, times: Times) -> Assessment {
    assess_with_kept(trust, subject, gathered, times, BTreeMap::new())
}

/// Works like [`assess`]. `kept` has log indexes that were proved earlier, for the results that the coordinator now leaves out.
pub(crate) fn assess_with_kept(
    trust: &Trust,
    subject: Subject,
    gathered: &Gathered,
    times: Times,
    kept: BTreeMap<Digest, u64>,
) -> Assessment {
    let Times { clock, as_of: now } = times;
    let admission = |policy| Admission { enrolled: Policy::enrolled(policy), certificates: &trust.certificates, now: clock };
    let artifact = subject.artifact().cloned().unwrap_or_else(|| unpublished(&subject));
    let claimed = gathered.claim.as_ref().map(|claim| claim.verdict(&artifact));
    let log = check_log(gathered.claim.as_ref(), trust.log.as_ref());
    let log_with_joins = trust.log.as_ref().filter(|_| !trust.policy.joins().is_empty());
    let indexes = log_with_joins.and_then(|log| proved_indexes(gathered.claim.as_ref()?, log)).unwrap_or_default();
    let named: BTreeSet<_> = claimed.iter().flatten().flat_map(Verdict::rests_on).collect();
    let omitted = kept.into_iter().filter(|(digest, _)| !named.contains(digest));
    let bounds = claimed.iter().flatten().flat_map(|verdict| dated_by(verdict, &log, &trust.policy)).chain(omitted).collect();
    let check =
        |policy| Evidence::check(&gathered.items, &gathered.pairs, &gathered.declarations, admission(policy)).placed(&indexes, &bounds);
    let mut evidence = check(&trust.policy);
    if let LogCheck::Proven { index, .. } = &log {
        evidence.logged_by = named.iter().map(|digest| (*digest, *index)).collect();
    }
    let verdict = tally_as_of(&trust.policy, &artifact, evidence.statements(), evidence.circumstances(now));
    // Other operators may count under the coordinator's policy, so the evidence is verified again for it.
    let theirs = gathered.their_policy.as_ref().map(|policy| (policy, check(policy)));
    let own = Basis { policy: &trust.policy, evidence: &evidence };
    let mut bases = vec![own];
    bases.extend(theirs.as_ref().map(|(policy, evidence)| Basis { policy, evidence }));
    let opinion = match &claimed {
        None => Opinion::Silent,
        Some(Err(reason)) => Opinion::Unusable { reason: reason.clone() },
        Some(Ok(verdict)) => check_opinion(verdict, &bases),
    };
    let proven = claimed.and_then(Result::ok).filter(|_| matches!(log, LogCheck::Proven { .. }));
    let logged = proven.map(|verdict| named_verdict(&verdict, own, now));
    let best = best_disposition(&log, &opinion);
    // The worst of three answers: all evidence, the part that is proven to be in the log, and the log itself.
    let (mut conclusion, mut cooldown) = conclude(&trust.policy, &verdict, &evidence, best);
    if let Some(logged) = &logged {
        let (of_logged, cooldown_of_logged) = conclude(&trust.policy, logged, &evidence, Disposition::Met);
        conclusion.details.adopt_departure(&of_logged.details);
        conclusion = conclusion.at_best(of_logged.disposition);
        cooldown = cooldown.and(cooldown_of_logged);
    }
    evidence.cooldowns.insert(artifact, cooldown);
    let logged = logged.map(|verdict| verdict.state);
    let consequence = trust.policy.consequence(&verdict);
    let signed = Advisories::among(&trust.policy, evidence.declarations().iter().map(AsRef::as_ref));
    let against = signed.against(&trust.policy, subject.question());
    let mut assessment = Assessment {
        subject,
        published: None,
        verdict,
        conclusion,
        advisories: Vec::new(),
        evidence,
        log,
        logged,
        opinion,
        consequence,
        disposition: Disposition::Met,
        hold: None,
    };
    assessment.apply_advisories(against, &trust.policy, now);
    assessment
}

/// Draws the conclusion and the cooldown facts from a verdict. `best` is the best outcome that the log allows.
pub(crate) fn conclude(policy: &Policy, verdict: &Verdict, evidence: &Evidence, best: Disposition) -> (Conclusion, CooldownFacts) {
    let conclusion = Conclusion::of(policy, verdict, evidence.statements());
    let mut cooldown = CooldownFacts::of_verdict(policy, verdict, &conclusion, evidence.statements());
    // Results that the log does not confirm must not shorten a wait.
    cooldown.is_examined &= best == Disposition::Met;
    (conclusion.at_best(best), cooldown)
}

/// Assesses the artifact of a bundle.
pub(crate) fn assess_bundle(trust: &Trust, bundle: &Bundle, times: Times) -> Assessment {
    assess(trust, Subject::Artifact(bundle.artifact.clone()), &Gathered::from(bundle), times)
}

/// The best outcome that the log and the coordinator's verdict allow.
fn best_disposition(log: &LogCheck, opinion: &Opinion) -> Disposition {
    match (log, opinion) {
        // A wrong proof, or a wrong verdict that is in the log, cannot be explained by a delay.
        (LogCheck::Invalid { .. }, _)
        | (LogCheck::Proven { .. }, Opinion::Unusable { .. } | Opinion::Says { check: VerdictCheck::Contradicts { .. }, .. }) => {
            Disposition::Violated
        }
        // A delay can have the same effects, so these are only a lack of evidence.
        (LogCheck::Missing | LogCheck::Proven { witnessed: Witnessed::TooFew { .. }, .. }, _)
        | (_, Opinion::Says { check: VerdictCheck::Withheld { .. }, .. }) => Disposition::NotEnoughEvidence,
        (LogCheck::NotAsked { .. } | LogCheck::Proven { .. }, _) => Disposition::Met,
    }
}

/// An artifact that cannot exist. The tally needs one to show that nobody has voted; it is never printed.
fn unpublished(subject: &Subject) -> ArtifactId {
    let digest = subject.digest().unwrap_or(Digest::from_bytes([0; 32]));
    let package =
        subject.question().package.cloned().unwrap_or_else(|| "pkg:generic/unpublished@0".parse().expect("a constant package URL"));
    let file: FileName = "unpublished".parse().expect("a constant file name");
    ArtifactId { slot: ArtifactSlot { package, file }, digest }
}
