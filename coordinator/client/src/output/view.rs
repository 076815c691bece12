//! The JSON of verdicts. `docs/reference/json.md` describes it, and [`SCHEMA_VERSION`] counts incompatible changes.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::result::SourceKind;
use quorate_proto::track_record::Weight;
use quorate_proto::{ArtifactId, Digest, FileName, Purl, Timestamp};
use quorate_report::text::json_line;
use quorate_tally::advisories::Notice;
use quorate_tally::conclusion::Caveat;
use quorate_tally::verdict::{GroupCount, Spread};
use quorate_tally::{Consequence, Disposition, Flag, History, OutsideVote, Severity, State, Vote};
use quorate_verify::assess::Assessment;
use quorate_verify::claim::{LogCheck, Opinion, VerdictCheck};
use quorate_verify::trusted_log::Witnessed;
use serde::Serialize;

use crate::output::exit::Exit;

/// Version of all JSON that this program prints.
pub(crate) const SCHEMA_VERSION: u32 = 1;

/// The answer of `verify`, `explain` and `policy check`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ReportView<'a, A: Serialize> {
    pub(crate) policy: Digest,
    pub(crate) artifacts: Vec<A>,
    pub(crate) notes: &'a [String],
}

/// One artifact.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ArtifactView<'a> {
    package: Option<&'a Purl>,
    file: Option<&'a FileName>,
    digest: Option<Digest>,
    /// The file that is published under this file's name, if this is not it.
    #[serde(skip_serializing_if = "Option::is_none")]
    published: Option<&'a ArtifactId>,
    state: State,
    severity: Option<Severity>,
    #[serde(skip_serializing_if = "Option::is_none")]
    headline: Option<String>,
    sources: &'a BTreeSet<SourceKind>,
    #[serde(skip_serializing_if = "Option::is_none")]
    caveat: Option<Caveat>,
    #[serde(skip_serializing_if = "Option::is_none")]
    departure: Option<Weight>,
    #[serde(skip_serializing_if = "Option::is_none")]
    waits_until: Option<Timestamp>,
    outcome: &'static str,
    consequence: Consequence,
    flags: &'a BTreeSet<Flag>,
    threshold: usize,
    enrolled: usize,
    agree: usize,
    differ: usize,
    failed: usize,
    reason: String,
    other: Option<&'a str>,
    shared: usize,
    groups: &'a [GroupCount],
    distinct: &'a [Spread],
    advisories: &'a [String],
    /// The advisories that block the file, with their reasons.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    blocked_by: &'a [Notice],
    vouches: &'a [String],
    declarations: &'a [Digest],
    other_digests: &'a [Digest],
    votes: &'a [Vote],
    /// What rebuilders outside of this network say.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    outside: &'a [OutsideVote],
    dissent: Vec<&'a str>,
    evidence: EvidenceView<'a>,
    log: LogView<'a>,
    coordinator: CoordinatorView<'a>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct EvidenceView<'a> {
    given: usize,
    counted: usize,
    about_something_else: usize,
    refused: &'a BTreeMap<&'static str, usize>,
}

#[derive(Debug, Serialize)]
#[serde(tag = "status", rename_all = "kebab-case", rename_all_fields = "camelCase")]
enum LogView<'a> {
    NotAsked {
        claimed_index: Option<u64>,
    },
    Proven {
        origin: &'a str,
        index: u64,
        size: u64,
        state: Option<State>,
        #[serde(skip_serializing_if = "Option::is_none")]
        witnesses: Option<WitnessView<'a>>,
    },
    Missing,
    Invalid {
        reason: &'a str,
    },
}

/// The witnesses that the policy requires. Absent if it requires none.
#[derive(Debug, Serialize)]
struct WitnessView<'a> {
    met: bool,
    cosigned: &'a [String],
    lacking: &'a [String],
}

/// The coordinator's verdict. Flags and history are printed as it reports them.
#[derive(Debug, Serialize)]
struct CoordinatorView<'a> {
    #[serde(flatten)]
    opinion: OpinionView<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    flags: Option<&'a BTreeSet<Flag>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    history: Option<History>,
}

#[derive(Debug, Serialize)]
#[serde(tag = "status", rename_all = "kebab-case", rename_all_fields = "camelCase")]
enum OpinionView<'a> {
    Silent,
    Unusable { reason: &'a str },
    Follows { state: State, policy: Digest },
    Older { state: State, policy: Digest, newer: usize },
    OtherPolicy { state: State, policy: Digest },
    Withheld { state: State, policy: Digest, count: usize },
    Contradicts { state: State, policy: Digest, recomputed: State },
}

/// A command's answer as one line of JSON: the members that all answers have, then those of `body`.
pub(crate) fn json_answer(command: &'static str, exit: Exit, body: &impl Serialize) -> String {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct AnswerView<B> {
        schema_version: u32,
        command: &'static str,
        exit: u8,
        #[serde(flatten)]
        body: B,
    }
    json_line(&AnswerView { schema_version: SCHEMA_VERSION, command, exit: exit.code(), body })
}

/// The outcome as a word.
pub(crate) const fn outcome(disposition: Disposition) -> &'static str {
    match disposition {
        Disposition::Met => "met",
        Disposition::NotEnoughEvidence => "not-enough-evidence",
        Disposition::Violated => "violated",
    }
}

impl<'a> From<&'a Assessment> for ArtifactView<'a> {
    fn from(assessment: &'a Assessment) -> Self {
        let (verdict, evidence) = (&assessment.verdict, &assessment.evidence);
        let slot = assessment.subject.artifact().map(|artifact| &artifact.slot);
        let counted = evidence.in_slot_count(&verdict.artifact);
        let published = assessment.published.as_ref();
        Self {
            package: assessment.subject.question().package,
            file: slot.map(|slot| &slot.file),
            digest: assessment.subject.digest(),
            published: published.map(|published| &published.artifact),
            state: verdict.state,
            severity: verdict.severity,
            headline: verdict.headline(),
            sources: &assessment.conclusion.details.sources,
            caveat: assessment.conclusion.details.caveat.filter(|_| assessment.disposition != Disposition::Violated),
            departure: assessment.conclusion.details.departure,
            waits_until: assessment.hold.as_ref().and_then(|hold| hold.until),
            outcome: outcome(assessment.disposition),
            consequence: assessment.consequence,
            flags: &verdict.flags,
            threshold: verdict.threshold,
            enrolled: verdict.enrolled,
            agree: verdict.agree,
            differ: verdict.differ,
            failed: verdict.failed,
            reason: published.map_or_else(|| verdict.reason(), |file| format!("not the published file: that is {}", file.artifact.digest)),
            other: verdict.other.as_deref(),
            shared: verdict.shared,
            groups: &verdict.groups,
            distinct: &verdict.distinct,
            advisories: &verdict.advisories,
            blocked_by: &assessment.advisories,
            vouches: &verdict.vouches,
            declarations: &verdict.declarations,
            other_digests: &verdict.other_digests,
            votes: &verdict.votes,
            outside: &verdict.outside,
            dissent: verdict.dissent().map(|vote| vote.name.as_str()).collect(),
            evidence: EvidenceView {
                given: evidence.given_count(),
                counted,
                about_something_else: evidence.statements().len() - counted,
                refused: evidence.refused(),
            },
            log: LogView::of(assessment),
            coordinator: CoordinatorView::from(&assessment.opinion),
        }
    }
}

impl<'a> LogView<'a> {
    fn of(assessment: &'a Assessment) -> Self {
        match &assessment.log {
            LogCheck::NotAsked { claimed } => Self::NotAsked { claimed_index: *claimed },
            LogCheck::Proven { origin, index, size, witnessed } => {
                let witnesses = WitnessView::of(witnessed);
                Self::Proven { origin, index: *index, size: *size, state: assessment.logged, witnesses }
            }
            LogCheck::Missing => Self::Missing,
            LogCheck::Invalid { reason } => Self::Invalid { reason },
        }
    }
}

impl<'a> WitnessView<'a> {
    fn of(witnessed: &'a Witnessed) -> Option<Self> {
        match witnessed {
            Witnessed::NotAsked => None,
            Witnessed::By(cosigned) => Some(Self { met: true, cosigned, lacking: &[] }),
            Witnessed::TooFew { have, lacking } => Some(Self { met: false, cosigned: have, lacking }),
        }
    }
}

impl<'a> From<&'a Opinion> for CoordinatorView<'a> {
    fn from(opinion: &'a Opinion) -> Self {
        let (flags, history) = match opinion {
            Opinion::Says { flags, history, .. } => (Some(flags).filter(|flags| !flags.is_empty()), *history),
            _ => (None, None),
        };
        Self { opinion: OpinionView::from(opinion), flags, history }
    }
}

impl<'a> From<&'a Opinion> for OpinionView<'a> {
    fn from(opinion: &'a Opinion) -> Self {
        match opinion {
            Opinion::Silent => Self::Silent,
            Opinion::Unusable { reason } => Self::Unusable { reason },
            Opinion::Says { state, policy, check, .. } => Self::says(*state, *policy, check),
        }
    }
}

impl OpinionView<'_> {
    const fn says(state: State, policy: Digest, check: &VerdictCheck) -> Self {
        match *check {
            VerdictCheck::Follows => Self::Follows { state, policy },
            VerdictCheck::Older { newer } => Self::Older { state, policy, newer },
            VerdictCheck::OtherPolicy => Self::OtherPolicy { state, policy },
            VerdictCheck::Withheld { count } => Self::Withheld { state, policy, count },
            VerdictCheck::Contradicts { recomputed } => Self::Contradicts { state, policy, recomputed },
        }
    }
}
