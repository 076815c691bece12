//! `quorate verify --explain`: shows what each operator found, what differs, and what is missing for a verdict.

mod changes;
mod comparisons;
mod human;
mod record;

pub(crate) use human::{detail_lines, diff_line};

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use quorate_normalize::{Detail, MemberDifference};
use quorate_proto::comparison::{Difference, DifferenceClass, Executable};
use quorate_proto::result::{Outcome, RebuildResult};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{Digest, NodeId, OperatorId};
use quorate_report::text::Paint;
use quorate_tally::explain::Entry;
use quorate_tally::{Proposal, Vote};
use quorate_verify::assess::Assessment;
use quorate_verify::assess::Times;
use quorate_verify::session::Session;
use quorate_verify::trust::Trust;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::affected::proof::{changes_of, read_provenance, report_of};
use crate::input::target::{Target, find_all};
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::render;
use crate::output::view::{ArtifactView, ReportView, json_answer};
use changes::{Diffs, SharedChange};
use comparisons::ComparisonsView;
use record::{SharedDeparture, SharedPeople};

/// Greatest number of reports of differences that are fetched per artifact.
const REPORTS_MAX: usize = 8;

/// Reports of differences by digest.
type Reports = BTreeMap<Digest, ReportFile>;

/// The JSON answer.
#[derive(Debug, Serialize)]
struct ExplainView<'a> {
    #[serde(flatten)]
    report: ReportView<'a, Explanation<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    comparisons: Vec<ComparisonsView<'a>>,
}

/// An assessment with the results behind it.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Explanation<'a> {
    #[serde(flatten)]
    artifact: ArtifactView<'a>,
    results: Vec<SignedView<'a>>,
    /// The steps of each operator's recipe, by the operator's name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    steps: BTreeMap<&'a str, Vec<String>>,
    /// How the release differs from earlier ones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    departures: Vec<SharedDeparture<'a>>,
    /// Who has committed or tagged since the predecessor.
    #[serde(skip_serializing_if = "Option::is_none")]
    people: Option<SharedPeople<'a>>,
    /// What the accounts of the release leave unexplained.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    changes: Vec<SharedChange<'a>>,
    differences: Vec<SharedDifference>,
    difference_count: usize,
    missing: Option<String>,
    /// Advisories, vouches, revocations and retractions that had an effect, with their reasons.
    entries: Vec<Entry>,
    /// What a reviewer could clear.
    #[serde(skip_serializing_if = "Option::is_none")]
    vouch: Option<Remedy>,
    #[serde(skip)]
    assessment: &'a Assessment,
}

/// A proposed vouch, and the command that signs it.
#[derive(Debug, Serialize)]
struct Remedy {
    command: String,
    #[serde(flatten)]
    proposal: Proposal,
}

/// A result that counts.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct SignedView<'a> {
    operator: OperatorId,
    name: &'a str,
    node: NodeId,
    envelope: Digest,
    result: &'a RebuildResult,
}

/// A difference, and the operators that found it.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct SharedDifference {
    member: String,
    class: DifferenceClass,
    executable: Executable,
    operators: BTreeSet<String>,
    detail: Option<Detail>,
}

/// The part of a report of differences that is used here.
#[derive(Deserialize)]
pub(crate) struct ReportFile {
    pub(crate) differences: Vec<MemberDifference>,
}

/// Fetches the evidence and the reports, and prints them.
pub(crate) async fn run(session: &Session, targets: &[Target], format: Format, paint: Paint) -> anyhow::Result<Answer> {
    let mut found = find_all(session, targets, None).await?;
    let compared = comparisons::fetch(session, targets, &mut found).await?;
    let (reports, diffs) = fetch_details(session, &found.assessments).await;
    let assessments = found.assessments.iter();
    let mut explanations: Vec<_> = assessments.map(|it| Explanation::of(session, it, &reports, &diffs)).collect();
    for explanation in &mut explanations {
        explanation.steps = fetch_steps(session, explanation.assessment).await;
    }
    let exit = Exit::from(found.disposition());
    let stdout = match format {
        Format::Human => {
            explanations.sort_by_key(|explanation| Reverse(explanation.assessment.disposition));
            let is_explained = |file: &_| explanations.iter().any(|one| one.assessment.verdict.artifact == *file);
            let only_compared = compared.iter().filter(|file| !is_explained(&file.verdict.artifact));
            let texts = explanations.iter().map(|explanation| human::text(explanation, &compared, paint));
            render::entries(texts.chain(only_compared.map(|file| comparisons::text(file, paint))), &found, paint)
        }
        Format::Json => {
            let report = ReportView { policy: session.trust.policy.digest(), artifacts: explanations, notes: &found.notes };
            json_answer("explain", exit, &ExplainView { report, comparisons: compared.iter().map(ComparisonsView::from).collect() })
        }
    };
    Ok(Answer { stdout, notes: found.notes, exit })
}

/// The vouch that would change the verdict on a file.
pub(crate) fn proposal(trust: &Trust, times: Times, assessment: &Assessment) -> Option<Proposal> {
    let evidence = &assessment.evidence;
    Proposal::of(&trust.policy, &assessment.verdict, evidence.statements(), evidence.declarations(), times.as_of)
}

/// The verdict on a file with its departures, changes and differences, as text.
pub(crate) async fn findings(session: &Session, assessment: &Assessment, paint: Paint) -> String {
    let (reports, diffs) = fetch_details(session, std::slice::from_ref(assessment)).await;
    human::findings(&Explanation::of(session, assessment, &reports, &diffs), paint)
}

/// What people and the policy have said about an artifact, as far as it had an effect.
fn entries(session: &Session, assessment: &Assessment) -> Vec<Entry> {
    let (policy, evidence) = (&session.trust.policy, &assessment.evidence);
    let circumstances = evidence.circumstances(session.times.as_of);
    quorate_tally::explain(policy, &assessment.verdict.artifact, evidence.statements(), circumstances).entries
}

/// Fetches the reports that the results name. They add details only, so errors are ignored.
async fn fetch_reports<R: DeserializeOwned>(
    session: &Session,
    assessments: &[Assessment],
    named_by: fn(&VerifiedStatement) -> Option<Digest>,
) -> BTreeMap<Digest, R> {
    let mut reports = BTreeMap::new();
    for assessment in assessments {
        let named: BTreeSet<_> = voting(assessment).filter_map(|(_, statement)| named_by(statement)).collect();
        for digest in named.into_iter().take(REPORTS_MAX) {
            let bytes = session.server.blob(&digest).await.ok().flatten().unwrap_or_default();
            // A damaged report is treated like a missing one. Its digest was signed, so the operator has published it like that.
            reports.extend(serde_json::from_slice(&bytes).map(|report| (digest, report)));
        }
    }
    reports
}

/// Fetches the reports of differences, and those of the source comparisons.
async fn fetch_details(session: &Session, assessments: &[Assessment]) -> (Reports, Diffs) {
    let reports = fetch_reports(session, assessments, report_of).await;
    (reports, fetch_reports(session, assessments, changes_of).await)
}

/// Fetches the steps of the recipes. They add details only, so errors are ignored.
async fn fetch_steps<'a>(session: &Session, assessment: &'a Assessment) -> BTreeMap<&'a str, Vec<String>> {
    let mut all = BTreeMap::new();
    let named = voting(assessment).filter_map(|(vote, statement)| Some((vote, statement, statement.result().provenance?)));
    for (vote, statement, digest) in named.take(REPORTS_MAX) {
        let bytes = session.server.blob(&digest).await.ok().flatten().unwrap_or_default();
        let steps = read_provenance(&bytes, statement).map_or_default(|provenance| provenance.build_definition.recipe_steps());
        all.extend((!steps.is_empty()).then_some((vote.name.as_str(), steps)));
    }
    all
}

/// The results that votes are based on.
fn voting(assessment: &Assessment) -> impl Iterator<Item = (&Vote, &VerifiedStatement)> {
    let votes = assessment.verdict.votes.iter();
    votes.flat_map(move |vote| vote.results.iter().filter_map(move |digest| Some((vote, assessment.evidence.statement(digest)?))))
}

impl<'a> Explanation<'a> {
    /// Explains `assessment`. `reports` and `diffs` add details to its differences and changes.
    fn of(session: &Session, assessment: &'a Assessment, reports: &Reports, diffs: &'a Diffs) -> Self {
        let signed = |(vote, statement): (&'a Vote, &'a VerifiedStatement)| SignedView {
            operator: vote.operator,
            name: &vote.name,
            node: statement.node(),
            envelope: statement.digest(),
            result: statement.result(),
        };
        let differences = differences(assessment, reports);
        let advisable = proposal(&session.trust, session.times, assessment).filter(|proposal| proposal.is_advisable(&assessment.verdict));
        Self {
            artifact: ArtifactView::from(assessment),
            results: voting(assessment).map(signed).collect(),
            steps: BTreeMap::new(),
            departures: record::departures(assessment),
            people: record::people(assessment),
            changes: changes::merged(assessment, diffs),
            // Operators may have found different ones. Together they can be more than any single count.
            difference_count: difference_count(assessment).max(differences.len()),
            differences,
            missing: assessment.verdict.missing(),
            entries: entries(session, assessment),
            vouch: advisable.map(|proposal| Remedy { command: proposal.command(&assessment.verdict.artifact), proposal }),
            assessment,
        }
    }
}

/// Merges equal differences. Code comes before data, then the difference that most operators found.
fn differences(assessment: &Assessment, reports: &Reports) -> Vec<SharedDifference> {
    let mut shared: BTreeMap<(Executable, Difference), SharedDifference> = BTreeMap::new();
    for (vote, statement) in voting(assessment) {
        let Outcome::Different { differences: list, .. } = &statement.result().outcome else { continue };
        let report = list.report.and_then(|digest| reports.get(&digest));
        let listed = list.members.iter().map(|difference| (difference, None));
        let reported = report.into_iter().flat_map(|report| &report.differences).map(|entry| (&entry.difference, entry.detail.as_ref()));
        for (difference, detail) in listed.chain(reported) {
            let entry = shared.entry((difference.executable, difference.clone())).or_insert_with(|| SharedDifference::of(difference));
            entry.operators.insert(vote.name.clone());
            // Reports of several operators may describe the same difference. One description is enough.
            entry.detail = entry.detail.take().or_else(|| detail.cloned());
        }
    }
    let mut list: Vec<_> = shared.into_values().collect();
    list.sort_by_key(|difference| (difference.executable, Reverse(difference.operators.len())));
    list
}

/// The greatest number of differences in one result. A result lists only the first ones, so there may be more than are
/// known here.
fn difference_count(assessment: &Assessment) -> usize {
    let count = |(_, statement): (&Vote, &VerifiedStatement)| match &statement.result().outcome {
        Outcome::Different { differences, .. } => usize::try_from(differences.count).unwrap_or(usize::MAX),
        _ => 0,
    };
    voting(assessment).map(count).max().unwrap_or(0)
}

impl SharedDifference {
    fn of(difference: &Difference) -> Self {
        Self {
            member: difference.member.clone(),
            class: difference.class,
            executable: difference.executable,
            operators: BTreeSet::new(),
            detail: None,
        }
    }
}
