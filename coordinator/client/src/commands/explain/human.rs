//! Prints an explanation on one screen. Operators with the same findings are grouped.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use quorate_normalize::Detail;
use quorate_proto::Purl;
use quorate_proto::account::{Account, Effect, Origins};
use quorate_proto::comparison::{DifferenceClass, Executable, PassUse};
use quorate_proto::result::{Outcome, RebuildResult, Source};
use quorate_proto::track_record::{DEPARTURES_LISTED_MAX, PEOPLE_LISTED_MAX, Weight};
use quorate_report::text::{Paint, Tone, plain, sentence, short};
use quorate_tally::explain::Entry;
use quorate_tally::file_comparisons::FileComparisons;
use quorate_tally::finding::{accusation, vouchable};
use quorate_tally::{Ballot, Grade, Verdict, Vote};

use super::{Explanation, SharedChange, SharedDeparture, SharedDifference, SharedPeople, comparisons, voting};
use crate::output::render::{self, ballot_tone, line, word};

/// Greatest number of differences in the text. The JSON has all of them.
const DIFFERENCES_SHOWN_MAX: usize = 8;

/// Greatest number of lines of diff, for all differences together.
const DIFF_LINES_SHOWN_MAX: usize = 24;

/// Greatest number of anomalies for each group.
const ANOMALIES_SHOWN_MAX: usize = 4;

/// Explains why a vote waits for a better grade.
const GRADES: &str = "
  The policy asks for votes that are surely the operator's own work. A `follower` may have copied
  an earlier result. Its vote counts as soon as another operator, which built the same file,
  confirms the build. To accept such votes at once, add \"follower\" to `grades` in the policy.
";

/// The explanation as text.
pub(super) fn text(explanation: &Explanation<'_>, compared: &[FileComparisons], paint: Paint) -> String {
    let mut text = findings(explanation, paint);
    text.push_str(&declared(&explanation.entries));
    text.push_str("\nvotes\n");
    for (facts, votes) in groups(explanation) {
        let names: Vec<_> = votes.iter().map(|vote| plain(&vote.name)).collect();
        let head = format!("{}: {}", names.join(", "), render::vote(votes[0]));
        let _ = writeln!(text, "  {}", paint.tone(ballot_tone(&votes[0].ballot), &head));
        for (label, fact) in facts {
            line(&mut text, &format!("  {label}"), &fact);
        }
    }
    if let Some(grades) = grades(&explanation.assessment.verdict) {
        line(&mut text, "independence", &grades);
    }
    text.push_str(&recipes(&explanation.steps));
    for file in compared.iter().filter(|file| file.verdict.artifact == explanation.assessment.verdict.artifact) {
        let _ = write!(text, "\n{}", comparisons::text(file, paint));
    }
    if let Some(missing) = &explanation.missing {
        let _ = writeln!(text, "\nmissing\n  {missing}");
    }
    if explanation.assessment.verdict.votes.iter().any(|vote| matches!(vote.ballot, Ballot::Pending { .. })) {
        text.push_str(GRADES);
    }
    text + &render::what_to_do(explanation.assessment, explanation.vouch.as_ref().map(|remedy| &remedy.proposal), paint)
}

/// Lists the steps of each recipe once, with the operators that have followed it.
fn recipes(steps: &BTreeMap<&str, Vec<String>>) -> String {
    let mut operators: BTreeMap<&[String], Vec<String>> = BTreeMap::new();
    for (name, steps) in steps {
        operators.entry(steps).or_default().push(plain(name));
    }
    let mut text = String::new();
    for (steps, names) in operators {
        let _ = writeln!(text, "\nrecipe of {}", names.join(", "));
        for (place, step) in steps.iter().enumerate() {
            let _ = writeln!(text, "  {}. {}", place + 1, plain(step));
        }
    }
    text
}

/// Lists the votes by how well their independence is proven. `None` if no vote is proven to be independent.
fn grades(verdict: &Verdict) -> Option<String> {
    let of = |grade: Grade| {
        let names: Vec<_> = verdict.votes.iter().filter(|vote| vote.grade == Some(grade)).map(|vote| plain(&vote.name)).collect();
        (!names.is_empty()).then(|| format!("{}: {}", grade_in_words(grade), names.join(", ")))
    };
    let all: Vec<_> = Grade::ALL.into_iter().rev().filter_map(of).collect();
    // If every vote may be a copy, the line would have no information.
    let better = verdict.votes.iter().any(|vote| vote.grade > Some(Grade::Follower));
    better.then(|| all.join("; "))
}

/// Describes a grade, together with its name in policies.
fn grade_in_words(grade: Grade) -> String {
    match grade {
        Grade::Blind => format!("sealed first ({grade})"),
        Grade::Follower => format!("unproven ({grade})"),
        Grade::Witnessed => grade.to_string(),
    }
}

/// The verdict with its departures, changes and differences, without the votes.
pub(super) fn findings(explanation: &Explanation<'_>, paint: Paint) -> String {
    render::verdict(explanation.assessment, paint)
        + &departures(&explanation.departures, &explanation.assessment.verdict.artifact.slot.package, paint)
        + &changes(&explanation.changes, &explanation.differences, paint)
        + &differences(explanation, paint)
        + &explanation.people.as_ref().map_or_default(|shared| people(shared, paint))
}

fn departures(departures: &[SharedDeparture<'_>], package: &Purl, paint: Paint) -> String {
    let mut text = if departures.is_empty() { String::new() } else { "\nrisk signals\n".to_owned() };
    for SharedDeparture { departure, operators } in departures.iter().take(DEPARTURES_LISTED_MAX) {
        let (tone, weight) = if departure.weight == Weight::Downgraded { (Tone::Bad, "downgrade") } else { (Tone::Unsure, "review") };
        let head = format!("{weight:<11} {}", sentence(&departure.clause_about(package)));
        let _ = writeln!(text, "  {}  ({})", paint.tone(tone, &head), names(operators));
    }
    if departures.len() > DEPARTURES_LISTED_MAX {
        let _ = writeln!(text, "  and {} more: see --format json", departures.len() - DEPARTURES_LISTED_MAX);
    }
    text
}

fn people(shared: &SharedPeople<'_>, paint: Paint) -> String {
    let since = shared.since.map_or_else(|| "the previous release".to_owned(), plain);
    let mut text = format!("\npeople since {since}, as their commits name them  ({})\n", names(&shared.operators));
    for person in shared.people.iter().take(PEOPLE_LISTED_MAX) {
        let line = sentence(&person.line());
        let _ = writeln!(text, "  {}", if person.is_new { paint.tone(Tone::Unsure, &line) } else { line });
    }
    text
}

fn names(operators: &BTreeSet<&str>) -> String {
    operators.iter().map(|name| plain(name)).collect::<Vec<_>>().join(", ")
}

/// The unexplained changes. Each member gets an equal share of the lines.
fn changes(changes: &[SharedChange<'_>], differences: &[SharedDifference], paint: Paint) -> String {
    let mut text = if changes.is_empty() { String::new() } else { "\nunexplained\n".to_owned() };
    let (shown, rest) = changes.split_at(changes.len().min(DIFFERENCES_SHOWN_MAX));
    let mut members: BTreeSet<_> = shown.iter().filter(|one| one.diff.is_some()).map(|one| &one.change.member).collect();
    let share = DIFF_LINES_SHOWN_MAX / members.len().max(1);
    for SharedChange { change, operators, diff } in shown {
        let field = change.field.as_ref().map_or_else(String::new, |field| format!(": {}", plain(field)));
        // A source comparison counts code as data if nothing in the package refers to it.
        let is_code = differences.iter().any(|one| one.member == change.member && one.executable == Executable::Code);
        let kind = if change.effect == Effect::Data && is_code { "unused code" } else { change.effect.meaning() };
        let head = format!("{kind:<15} {}{field}", plain(&change.member));
        let tone = if change.effect.accuses() { Tone::Bad } else { Tone::Unsure };
        let _ = writeln!(text, "  {}  ({})", paint.tone(tone, &head), names(operators));
        let diff = diff.filter(|_| members.remove(&change.member)).unwrap_or_default();
        let mut lines: Vec<_> = diff.lines().skip(if diff.starts_with("--- ") { 2 } else { 0 }).collect();
        let all = lines.len();
        if all > share && lines.iter().any(|line| line.starts_with('+')) {
            lines.retain(|line| line.starts_with('+'));
        }
        lines.truncate(share);
        for line in &lines {
            diff_line(&mut text, &plain(line), paint);
        }
        if all > lines.len() {
            let _ = writeln!(text, "    and {}: see --format json", quorate_report::text::count(all - lines.len(), "more line"));
        }
    }
    if !rest.is_empty() {
        let _ = writeln!(text, "  and {} more: see --format json", rest.len());
    }
    text
}

/// Adds an escaped line of a diff. A plus line is one that only the published file has.
pub(crate) fn diff_line(text: &mut String, line: &str, paint: Paint) {
    let _ = writeln!(text, "    | {}", paint.tone(if line.starts_with('+') { Tone::Bad } else { Tone::Faint }, line));
}

/// Advisories and others with their reasons. Their digests are whole, because `declare retraction` needs them.
fn declared(entries: &[Entry]) -> String {
    let mut text = if entries.is_empty() { String::new() } else { "\ndeclared\n".to_owned() };
    for entry in entries {
        let by = entry.by.as_ref().map_or_else(|| ", an entry of the policy".to_owned(), |name| format!(" by {}", plain(name)));
        let _ = writeln!(text, "  {} {}{by}", entry.kind, plain(&entry.id));
        line(&mut text, "  reason", &plain(&entry.reason));
        if let Some(digest) = entry.declaration {
            line(&mut text, "  signed as", &digest.to_string());
        }
    }
    text
}

/// Lines about a result, each with a label.
type Facts = Vec<(&'static str, String)>;

/// Groups votes with the same ballot and the same findings.
fn groups<'a>(explanation: &'a Explanation<'_>) -> Vec<(Facts, Vec<&'a Vote>)> {
    let mut facts_of: BTreeMap<&str, Facts> = BTreeMap::new();
    for (vote, statement) in voting(explanation.assessment) {
        facts_of.entry(&vote.name).or_default().extend(facts(statement.result()));
    }
    let mut groups: Vec<(Facts, Vec<&Vote>)> = Vec::new();
    for vote in &explanation.assessment.verdict.votes {
        let facts = facts_of.remove(vote.name.as_str()).unwrap_or_default();
        // Each group is created with one vote, so `votes[0]` exists.
        match groups.iter_mut().find(|(known, votes)| *known == facts && votes[0].ballot == vote.ballot) {
            Some((_, votes)) => votes.push(vote),
            None => groups.push((facts, vec![vote])),
        }
    }
    groups
}

fn facts(result: &RebuildResult) -> Facts {
    let mut facts = Facts::new();
    // Whole, because `declare vouch --rebuilt` needs it. An accusation has the form of a digest too, but nobody built it.
    let accused = result.account.as_ref().map(|account| accusation(account.conclusion));
    facts.extend(vouchable(result).into_iter().filter(|name| Some(name) != accused.as_ref()).map(|rebuilt| ("rebuilt", rebuilt)));
    facts.extend(result.source.as_ref().map(|of| ("source", source(of))));
    facts.extend(result.account.iter().flat_map(|of| account(of)));
    facts.extend(outcome(&result.outcome));
    let tools: Vec<_> = result.toolchain.iter().map(|tool| plain(&format!("{} {}", tool.name, tool.version))).collect();
    if !tools.is_empty() {
        facts.push(("toolchain", tools.join(", ")));
    }
    let builder = plain(&format!("{} {}", result.builder.name, result.builder.version));
    facts.push(("built on", format!("{} {}, {builder}", word(&result.environment.class), short(&result.environment.digest.to_string()))));
    for assist in &result.assists {
        facts.push(("inferred", plain(&format!("{} = {} ({})", assist.name, assist.value, assist.reason))));
    }
    for anomaly in result.anomalies.iter().take(ANOMALIES_SHOWN_MAX) {
        let member = anomaly.member.as_ref().map_or(String::new(), |member| format!(" {member}"));
        let (side, kind) = (word(&anomaly.side), word(&anomaly.kind));
        facts.push(("anomaly", plain(&format!("{side}: {kind}{member}: {}", anomaly.detail))));
    }
    if result.anomalies.len() > ANOMALIES_SHOWN_MAX {
        facts.push(("anomaly", format!("and {} more", result.anomalies.len() - ANOMALIES_SHOWN_MAX)));
    }
    facts.extend(result.violations.iter().map(|violation| ("violation", plain(violation))));
    facts
}

fn account(account: &Account) -> Facts {
    let Origins { source, rebuilt, packer, unchanged, unexplained } = account.members;
    let origins =
        [(source, "from the source"), (rebuilt, "rebuilt"), (packer, "metadata"), (unchanged, "unchanged"), (unexplained, "unexplained")];
    let members: Vec<_> = origins.iter().filter(|(count, _)| *count > 0).map(|(count, origin)| format!("{count} {origin}")).collect();
    let facts = [
        account.repository.as_ref().map(|repository| ("repository", plain(repository))),
        account.predecessor.as_ref().map(|earlier| ("previous", format!("{}, commit {}", plain(&earlier.version), short(&earlier.commit)))),
        account.attested.as_ref().map(|attested| ("provenance", plain(&attested.line()))),
        (!members.is_empty()).then(|| ("files", members.join(", "))),
    ];
    facts.into_iter().flatten().collect()
}

fn source(source: &Source) -> String {
    let mut text = format!("{} {}", word(&source.kind), plain(&source.uri));
    if let Some(commit) = &source.commit {
        let _ = write!(text, " {}", short(commit));
    }
    if let Some(digest) = source.digest {
        let _ = write!(text, " {}", short(&digest.to_string()));
    }
    if let Some(reference) = &source.reference {
        let _ = write!(text, " ({})", plain(reference));
    }
    if let Some(directory) = source.directory.as_ref().filter(|directory| !directory.is_empty()) {
        let _ = write!(text, ", directory {}", plain(directory));
    }
    format!("{text}, found by {}", word(&source.found_by))
}

fn outcome(outcome: &Outcome) -> Facts {
    match outcome {
        Outcome::Equivalent { level, passes, .. } => {
            let passes: Vec<_> = passes.iter().map(pass).collect();
            vec![("level", word(level)), ("passes", passes.join(", "))]
        }
        Outcome::Identical { .. } | Outcome::Different { .. } => Facts::new(),
        Outcome::BuildFailed { phase, summary } | Outcome::SandboxViolation { phase, summary } => {
            vec![("stopped in", format!("{}: {}", word(phase), plain(summary)))]
        }
        Outcome::SourceUnavailable { summary } | Outcome::ArtifactUnavailable { summary } => vec![("because", plain(summary))],
        Outcome::NotAttempted { reason } => vec![("because", word(reason))],
    }
}

fn pass(pass: &PassUse) -> String {
    plain(&format!("{}/{} ({} members, risk {})", pass.name, pass.version, pass.members, word(&pass.risk)))
}

/// Returns whether a change already shows a difference: the same file, found by the same operators, with every added line.
fn repeats(difference: &SharedDifference, change: &SharedChange<'_>) -> bool {
    let Some(diff) = change.diff.filter(|_| change.change.member == difference.member) else { return false };
    let shown: BTreeSet<_> = diff.lines().map(plain).collect();
    let lines = detail_lines(difference.detail.as_ref());
    matches!(difference.class, DifferenceClass::Content | DifferenceClass::OnlyPublished)
        && difference.operators.iter().all(|name| change.operators.contains(name.as_str()))
        && lines.iter().filter(|line| line.starts_with('+') && *line != "+++ published").all(|line| shown.contains(line))
}

/// Lists the differences from the rebuild, except those that the section `unexplained` has already shown with their lines.
fn differences(explanation: &Explanation<'_>, paint: Paint) -> String {
    let changes = || explanation.changes.iter().take(DIFFERENCES_SHOWN_MAX);
    let (repeated, differences): (Vec<_>, Vec<_>) =
        explanation.differences.iter().partition(|difference| changes().any(|change| repeats(difference, change)));
    let count = explanation.difference_count.saturating_sub(repeated.len());
    if count == 0 {
        return String::new();
    }
    let mut text = "\ndifferences\n".to_owned();
    // One limit for all differences: code comes first and gets the lines.
    let mut diff_lines_left = DIFF_LINES_SHOWN_MAX;
    for difference in differences.iter().take(DIFFERENCES_SHOWN_MAX) {
        let operators: Vec<_> = difference.operators.iter().map(|name| plain(name)).collect();
        let (class, executable) = (word(&difference.class), word(&difference.executable));
        let head = format!("{class:<15} {executable}  {}", plain(&difference.member));
        let _ = writeln!(text, "  {}  ({})", paint.tone(Tone::Bad, &head), operators.join(", "));
        for detail in detail_lines(difference.detail.as_ref()).into_iter().take(diff_lines_left) {
            diff_line(&mut text, &detail, paint);
            diff_lines_left -= 1;
        }
    }
    let shown = differences.len().min(DIFFERENCES_SHOWN_MAX);
    if count > shown {
        let _ = writeln!(text, "  and {} more: see --format json", count - shown);
    }
    text
}

/// The details of a difference, one line each, escaped.
pub(crate) fn detail_lines(detail: Option<&Detail>) -> Vec<String> {
    match detail {
        None => Vec::new(),
        Some(Detail::Diff(diff)) => quorate_normalize::reversed_diff(diff).lines().map(plain).collect(),
        Some(Detail::Metadata(lines)) => lines.iter().map(|line| plain(line)).collect(),
        Some(Detail::Anomaly(anomaly)) => vec![plain(anomaly)],
        Some(Detail::Unshown(reason)) => vec![reason.reason().to_owned()],
    }
}
