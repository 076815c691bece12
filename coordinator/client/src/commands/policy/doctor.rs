//! `quorate trust doctor`: finds the smallest groups of operators that could fake a verdict, or block all verdicts.

use std::fmt::Write as _;

use quorate_proto::Digest;
use quorate_report::text::{Paint, Tone, count, plain, visible};
use quorate_tally::doctor::{Coalitions, Known};
use quorate_tally::{Diagnosis, Policy, examine};
use serde::Serialize;

use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::render::line;
use crate::output::view::json_answer;

/// Greatest number of groups in the text. The JSON has all that were found.
const SETS_SHOWN_MAX: usize = 6;

/// The JSON answer.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct DoctorView<'a> {
    policy: Digest,
    operators: usize,
    rules: &'a [Diagnosis],
}

/// Analyses the policy. If a single operator can fake a verdict, the exit code is 1.
pub(crate) fn run(policy: &Policy, format: Format, paint: Paint) -> Answer {
    let rules = examine(policy);
    // A size of 0 means that too many operators are revoked. Then nobody can fool the policy.
    let weak = rules.iter().any(|diagnosis| diagnosis.fool.size == 1);
    let exit = if weak { Exit::Violated } else { Exit::Met };
    let stdout = match format {
        Format::Human => human(policy, &rules, paint),
        Format::Json => {
            json_answer("policy doctor", exit, &DoctorView { policy: policy.digest(), operators: policy.voters().len(), rules: &rules })
        }
    };
    let notes = weak.then(|| "one operator alone can fool this policy: raise `threshold`".to_owned());
    Answer { stdout, notes: notes.into_iter().collect(), exit }
}

fn human(policy: &Policy, rules: &[Diagnosis], paint: Paint) -> String {
    let mut text = String::new();
    for diagnosis in rules {
        let packages = diagnosis.packages.as_deref().map_or_else(
            || if rules.len() == 1 { "every package" } else { "every other package" }.to_owned(),
            |pattern| format!("packages like {}", plain(pattern)),
        );
        let noun = if diagnosis.members == policy.voters().len() { "operators" } else { "members" };
        let verb = if diagnosis.threshold == 1 { "is" } else { "are" };
        let head = format!("{} of {} {noun} {verb} enough for {packages}", diagnosis.threshold, diagnosis.members);
        let _ = writeln!(text, "{}", paint.tone(Tone::Head, &head));
        let tone = if diagnosis.fool.size == 1 { Tone::Bad } else { Tone::Good };
        sets(&mut text, "can fool it", &diagnosis.fool, paint, tone);
        sets(&mut text, "can stall it", &diagnosis.stall, paint, Tone::Unsure);
        people(&mut text, "can approve", &diagnosis.excuse, "differences that operators found");
        people(&mut text, "can block", &diagnosis.condemn, "any artifact with an advisory");
        if diagnosis.trusts_uploader {
            let remedy = if policy.version() < 5 { "set `version = 5`, and leave" } else { "leave" };
            line(&mut text, "weak source", "a match with the source distribution counts, which a stolen token can upload too");
            line(&mut text, "", &format!("{remedy} `source-distribution` out of `allow.sources`"));
        }
    }
    let mut lower: Vec<_> = policy.joins().iter().rev().filter(|join| join.threshold < policy.threshold()).collect();
    lower.dedup_by_key(|join| join.threshold);
    for join in lower {
        let words = format!("threshold {} of {} for results before log index {}", join.threshold, join.members, join.index);
        line(&mut text, "earlier", &words);
    }
    text
}

fn people(text: &mut String, label: &str, names: &[String], what: &str) {
    if !names.is_empty() {
        line(text, label, &format!("{what}; each of them alone: {}", visible(&names.join(", "))));
    }
}

fn sets(text: &mut String, label: &str, found: &Coalitions, paint: Paint, tone: Tone) {
    let size = count(found.size, "operator");
    let size = match (found.known, found.size) {
        (Known::AtLeast, _) => format!("at least {size}: the search stopped there"),
        (Known::Nobody, _) => "nobody: too many operators are revoked".to_owned(),
        (_, 0) => "stalled already: too many operators are revoked".to_owned(),
        _ => size,
    };
    line(text, label, &paint.tone(tone, &size));
    // An empty set means that nobody is needed, which the line above has said.
    for set in found.sets.iter().filter(|set| !set.0.is_empty()).take(SETS_SHOWN_MAX) {
        line(text, "", &visible(&set.to_string()));
    }
    if found.sets.len() > SETS_SHOWN_MAX || found.known == Known::Some {
        line(text, "", &paint.tone(Tone::Faint, "and others"));
    }
}
