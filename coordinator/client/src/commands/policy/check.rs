//! `quorate verify --explain=policy`: shows step by step how a policy reaches its verdict.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use quorate_proto::{ArtifactId, Digest, Timestamp};
use quorate_report::text::{Paint, Tone, plain, short};
use quorate_tally::explain::{Entry, MarkStep, ResultStep, Weight};
use quorate_tally::{Consequence, Disposition, Explanation, Grade, State, explain};
use quorate_verify::Trust;
use quorate_verify::assess::Assessment;
use quorate_verify::session::Found;
use serde::Serialize;

use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::render;
use crate::output::view::{ReportView, json_answer, outcome};

/// One artifact.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct CheckView<'a> {
    artifact: Option<&'a ArtifactId>,
    digest: Option<Digest>,
    outcome: &'static str,
    consequence: Consequence,
    refused: &'a BTreeMap<&'static str, usize>,
    #[serde(flatten)]
    explanation: &'a Explanation,
}

/// Explains the assessments. `now` must be the time for which they were made.
pub(crate) fn answer(trust: &Trust, found: Found, format: Format, paint: Paint, now: Timestamp) -> Answer {
    let exit = Exit::from(found.disposition());
    let explained: Vec<_> = found.assessments.iter().map(|assessment| (assessment, steps(trust, assessment, now))).collect();
    let stdout = match format {
        Format::Human => {
            let page = |(a, e): &(&Assessment, Explanation)| human(a, e, paint);
            explained.iter().map(page).collect::<Vec<_>>().join("\n")
        }
        Format::Json => json_answer(
            "policy check",
            exit,
            &ReportView {
                policy: trust.policy.digest(),
                artifacts: explained.iter().map(|(assessment, explanation)| view(assessment, explanation)).collect(),
                notes: &found.notes,
            },
        ),
    };
    Answer { stdout, notes: found.notes, exit }
}

fn steps(trust: &Trust, assessment: &Assessment, now: Timestamp) -> Explanation {
    let (artifact, evidence) = (&assessment.verdict.artifact, &assessment.evidence);
    let mut explanation = explain(&trust.policy, artifact, evidence.statements(), evidence.circumstances(now));
    // The tally knows only the advisories that came with results.
    if assessment.verdict.state == State::Compromised && explanation.verdict.state != State::Compromised {
        explanation.verdict = assessment.verdict.clone();
        let advisories = assessment.advisories.iter().cloned();
        explanation.entries.extend(advisories.map(|one| Entry {
            kind: "advisory",
            id: one.id,
            reason: one.reason,
            by: None,
            declaration: None,
        }));
        if let Some(step) = explanation.states.iter_mut().find(|step| step.state == State::Compromised) {
            (step.applies, step.because) = (true, format!("advisory {}", assessment.verdict.advisories.join(", ")));
        }
    }
    explanation
}

fn view<'a>(assessment: &'a Assessment, explanation: &'a Explanation) -> CheckView<'a> {
    CheckView {
        artifact: assessment.subject.artifact(),
        digest: assessment.subject.digest(),
        outcome: outcome(assessment.disposition),
        consequence: assessment.consequence,
        refused: assessment.evidence.refused(),
        explanation,
    }
}

fn human(assessment: &Assessment, explanation: &Explanation, paint: Paint) -> String {
    let mut text = render::verdict(assessment, paint);
    let rules = explanation.rules.as_ref().map_or("for all packages".to_owned(), |pattern| format!("for {}", plain(pattern)));
    let _ = writeln!(text, "\n1. the policy's rules {rules}");
    for entry in &explanation.entries {
        let by = entry.by.as_ref().map_or_else(String::new, |name| format!(" by {}", plain(name)));
        let _ = writeln!(text, "   {} {}{by}: {}", entry.kind, plain(&entry.id), plain(&entry.reason));
    }
    let _ = writeln!(text, "\n2. how each result counts");
    results(&mut text, &explanation.results, paint);
    for MarkStep { name, mark } in &explanation.marks {
        let row = format!("{:<16} {:<24} {} (mark)", plain(name), short(&mark.node.to_string()), mark.kind);
        let _ = writeln!(text, "   {}", paint.tone(Tone::Bad, &row));
    }
    let _ = writeln!(text, "\n3. each operator's vote");
    for vote in &explanation.verdict.votes {
        let ballot = paint.tone(render::ballot_tone(&vote.ballot), &render::ballot(&vote.ballot));
        let _ = writeln!(text, "   {:<16} {ballot}", plain(&vote.name));
    }
    let _ = writeln!(text, "\n4. the first state that applies");
    states(&mut text, explanation, paint);
    let means = format!("{}, so {}", render::word(&assessment.consequence), words(assessment.disposition));
    let _ = writeln!(text, "\n5. the result\n   {}: {means}", explanation.verdict.state);
    text
}

fn results(text: &mut String, results: &[ResultStep], paint: Paint) {
    if results.is_empty() {
        let _ = writeln!(text, "   no operator in the policy has a result");
    }
    for step in results {
        let fate = match &step.weight {
            Weight::Counts => paint.tone(Tone::Good, "counts"),
            other => paint.tone(Tone::Unsure, &fate(other)),
        };
        let place = format!("{} #{}", short(&step.node.to_string()), step.sequence);
        let grade = step.grade.map_or("", Grade::name);
        let _ = writeln!(text, "   {:<16} {place:<24} {:<20} {grade:<10} {fate}", plain(&step.operator), plain(&step.says));
    }
}

fn fate(weight: &Weight) -> String {
    match weight {
        Weight::Counts => "counts".to_owned(),
        Weight::NotCounted { reason } => format!("not counted: {}", plain(reason)),
        Weight::Pending { reason } => format!("pending: {}", plain(reason)),
        Weight::Superseded => "replaced by a newer result of the node".to_owned(),
        Weight::Evidence => "no vote: somebody ordered how to build".to_owned(),
        Weight::OtherFile { digest } => format!("about another file with this name, {}", short(&digest.to_string())),
        Weight::Retracted => "retracted".to_owned(),
        Weight::Revoked => "signed with a revoked key".to_owned(),
        Weight::Stranger => "signed by nobody in the policy".to_owned(),
        Weight::OutOfBounds => "beyond the limit of nodes or results".to_owned(),
    }
}

/// Lists the states in order. The first that applies is taken, so those after it are only for information.
fn states(text: &mut String, explanation: &Explanation, paint: Paint) {
    let taken = explanation.verdict.state;
    let mut decided = false;
    for step in &explanation.states {
        let (mark, tone) = match (step.state == taken, decided) {
            (true, _) => ("=>", Tone::Head),
            (false, true) => ("  ", Tone::Faint),
            (false, false) => ("no", Tone::Unsure),
        };
        // States after the one that was taken are printed faintly, since they have no effect.
        decided |= step.state == taken;
        let row = format!("{mark} {:<22} {}", step.state, plain(&step.because));
        let _ = writeln!(text, "   {}", paint.tone(tone, &row));
    }
}

const fn words(disposition: Disposition) -> &'static str {
    match disposition {
        Disposition::Met => "the policy is met",
        Disposition::NotEnoughEvidence => "there is not enough evidence",
        Disposition::Violated => "the policy is violated",
    }
}
