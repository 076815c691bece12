//! Prints a result for people.

use std::path::Path;

use quorate_engine::ecosystem::LOCAL_RECIPE;
use quorate_engine::finding::Finding;
use quorate_engine::pipeline::{WrittenRecipe, recipe_of};
use quorate_normalize::reversed_diff;
use quorate_proto::Digest;
use quorate_proto::account::{Account, MemberDiff, Origins, Report};
use quorate_proto::comparison::Level;
use quorate_proto::result::{Outcome, uncounted};
use quorate_proto::track_record::Weight;
use quorate_registries::traffic::Fetched;
use quorate_report::text::{sentence, word};
use serde_json::Value;

/// Most printed lines of differences in total and for one member, and most characters in a line.
const DIFF_LINES_MAX: usize = 120;
const DIFF_LINES_MAX_EACH: usize = 24;
const DIFF_CHARS_MAX: usize = 200;

/// The whole report, with one fact per line.
pub(super) fn report(finding: &Finding) -> String {
    use std::fmt::Write as _;
    let mut text = String::new();
    let mut line = |label: &str, value: String| {
        let _ = writeln!(text, "{label:<12}{value}");
    };
    let is_suspect = super::exit_code(finding) == super::DIFFERENT;
    let differs = || is_suspect.then(|| format!("{} differs from its rebuild", finding.package.version().unwrap_or_default()));
    if let Some(headline) = super::headline(finding).or_else(differs) {
        let weight = finding.account.as_deref().and_then(Account::departure);
        line(if is_suspect { "suspect" } else { weight.map_or("unverified", Weight::name) }, sentence(&headline));
    }
    line("package", finding.package.to_string());
    line("artifact", finding.file.to_string());
    line("published", finding.published.to_string());
    if let Some(rebuilt) = finding.outcome.rebuilt() {
        line("rebuilt", rebuilt.digest.to_string());
    }
    line("result", result_line(&finding.outcome));
    if let Some(source) = &finding.source {
        let found = serde_json::to_value(source.found_by).unwrap_or_default();
        line("source", format!("{} (found by {})", source.uri, found.as_str().unwrap_or_default()));
        line("  kind", source.kind.meaning().to_owned());
        for (label, value) in [("  commit", &source.commit), ("  ref", &source.reference), ("  folder", &source.directory)] {
            if let Some(value) = value {
                line(label, value.clone());
            }
        }
    }
    if let Some(closest) = finding.attempts.iter().find(|attempt| attempt["isClosest"] == true).filter(|_| finding.attempts.len() > 1) {
        line("attempt", format!("{}, the closest of {}", closest["attempt"].as_str().unwrap_or_default(), finding.attempts.len()));
    }
    let tools: Vec<_> = finding.toolchain.iter().map(|tool| format!("{} {}", tool.name, tool.version)).collect();
    if !tools.is_empty() {
        line("tools", tools.join(", "));
    }
    for assist in &finding.assists {
        line("assist", format!("{} = {}: {}", assist.name, assist.value, assist.reason.replace('\n', "\n            ")));
    }
    for violation in &finding.violations {
        line("violation", violation.clone());
    }
    for anomaly in &finding.anomalies {
        let side = serde_json::to_value((anomaly.side, anomaly.kind)).unwrap_or_default();
        line("anomaly", format!("{side} {}: {}", anomaly.member.as_deref().unwrap_or(""), anomaly.detail));
    }
    if let Some(left) = &finding.intermediates {
        line("left", format!("{} intermediate files, which only a real build has", left.as_slice().len()));
    }
    evidence_lines(finding, &mut line);
    let is_miss = !finding.outcome.reproduces() && uncounted::because(&finding.assists).is_none();
    if let Some(path) = recipe_path(finding).filter(|_| is_miss && !is_accused(finding)) {
        let advice = if finding.assists.iter().any(|assist| assist.name == LOCAL_RECIPE) {
            "Add `--print-recipe` to see the whole recipe, with what the node has inferred."
        } else {
            "`--print-recipe` shows how the node builds, and `--recipe FILE` tries a corrected recipe."
        };
        line("next", format!("{advice} Every node follows one that a maintainer commits as {path}."));
    }
    let seconds: Vec<_> = finding.seconds.iter().map(|(phase, seconds)| format!("{phase} {seconds:.2}")).collect();
    line("seconds", seconds.join(", "));
    line("fetched", fetched_line(&finding.fetched));
    // Strangers wrote some of this text. Control characters in it could send commands to the terminal.
    text.chars().map(|c| if c.is_control() && c != '\n' && c != '\t' { '\u{fffd}' } else { c }).collect()
}

fn is_accused(finding: &Finding) -> bool {
    finding.account.as_ref().is_some_and(|account| account.conclusion.accuses())
}

/// Returns where a maintainer can commit a recipe for the package, if its build has followed one.
pub(in crate::cli) fn recipe_path(finding: &Finding) -> Option<String> {
    let kind = finding.package.kind().filter(|_| recipe_of(finding).is_some())?;
    let folder = finding.source.as_ref()?.directory.as_deref().unwrap_or_default();
    Some(Path::new(folder).join(WrittenRecipe::committed_path(kind)).display().to_string())
}

/// Prints the details of the outcome, the account, and the lines that differ.
pub(in crate::cli) fn evidence_lines(finding: &Finding, line: &mut impl FnMut(&str, String)) {
    detail_lines(&finding.outcome, line);
    let shown = account_lines(finding, line);
    diff_lines(finding, &shown, line);
}

/// Prints the account with its changed lines. Returns the members whose lines it has printed.
fn account_lines(finding: &Finding, line: &mut impl FnMut(&str, String)) -> Vec<String> {
    let Some(account) = &finding.account else { return Vec::new() };
    if let Some(predecessor) = &account.predecessor {
        line("previous", format!("{} at {}", predecessor.version, predecessor.commit));
    }
    if let Some(attested) = &account.attested {
        line("provenance", attested.line());
    }
    if let Some(record) = &account.track_record {
        for departure in &record.departures {
            line("risk signal", format!("{}: {}", departure.weight.name(), sentence(&departure.clause())));
        }
        for person in &record.people {
            line("person", sentence(&person.line()));
        }
    } else if account.off_branch {
        line("flag", "off-branch: the commit is on no default or release branch, unlike those of earlier releases".to_owned());
    }
    let Origins { source, rebuilt, packer, unchanged, unexplained } = account.members;
    line("members", format!("{source} from git, {rebuilt} rebuilt, {packer} metadata, {unchanged} unchanged, {unexplained} unexplained"));
    for change in &account.changes {
        let field = change.field.as_ref().map_or_default(|field| format!(": {}", field.escape_debug()));
        line("unexplained", format!("{:<15} {}{field}", change.effect.meaning(), change.member));
    }
    let report = finding
        .blobs
        .iter()
        .find(|blob| Some(Digest::of(blob)) == account.report && (account.conclusion.accuses() || finding.outcome.rebuilt().is_some()));
    let mut report: Report = report.and_then(|blob| serde_json::from_slice(blob).ok()).unwrap_or_default();
    report.diffs.truncate(DIFF_LINES_MAX / DIFF_LINES_MAX_EACH);
    for MemberDiff { member, diff } in &report.diffs {
        line("diff", member.clone());
        for text in diff.lines().take(DIFF_LINES_MAX_EACH) {
            line("", text.chars().take(DIFF_CHARS_MAX).collect());
        }
        if diff.lines().count() > DIFF_LINES_MAX_EACH {
            line("", "… (the rest is in the report: --out DIR)".to_owned());
        }
    }
    report.diffs.into_iter().map(|shown| shown.member).collect()
}

/// Prints the differences within members that are not `printed` yet, as far as the report has them.
fn diff_lines(finding: &Finding, printed: &[String], line: &mut impl FnMut(&str, String)) {
    let Outcome::Different { differences, .. } = &finding.outcome else { return };
    let report = finding.blobs.iter().find(|blob| Some(Digest::of(blob)) == differences.report);
    let report: Value = report.and_then(|blob| serde_json::from_slice(blob).ok()).unwrap_or_default();
    let mut left = DIFF_LINES_MAX;
    let is_new = |difference: &&Value| printed.iter().all(|member| difference["difference"]["member"] != *member);
    for difference in report["differences"].as_array().into_iter().flatten().filter(is_new) {
        let shown: Vec<String> = match &difference["detail"] {
            detail if detail["diff"].is_string() => detail_texts(&reversed_diff(detail["diff"].as_str().unwrap_or_default()).into()),
            Value::Object(detail) => detail.values().flat_map(detail_texts).collect(),
            _ => Vec::new(),
        };
        if !shown.is_empty() {
            line("diff", difference["difference"]["member"].as_str().unwrap_or_default().chars().take(DIFF_CHARS_MAX).collect());
        }
        for text in shown.iter().take(DIFF_LINES_MAX_EACH.min(left)) {
            line("", text.chars().take(DIFF_CHARS_MAX).collect());
        }
        left -= shown.len().min(DIFF_LINES_MAX_EACH).min(left);
        if shown.len() > DIFF_LINES_MAX_EACH || left == 0 {
            line("", "… (the rest is in the report: --out DIR)".to_owned());
        }
        if left == 0 {
            return;
        }
    }
}

fn detail_texts(detail: &Value) -> Vec<String> {
    let texts = |value: &Value| value.as_str().unwrap_or_default().lines().map(str::to_owned).collect::<Vec<_>>();
    detail.as_array().map_or_else(|| texts(detail), |all| all.iter().flat_map(texts).collect())
}

fn detail_lines(outcome: &Outcome, line: &mut impl FnMut(&str, String)) {
    match outcome {
        Outcome::Equivalent { passes, .. } => {
            for pass in passes {
                line("pass", format!("{} v{} on {} files, risk {}", pass.name, pass.version, pass.members, word(&pass.risk)));
            }
        }
        Outcome::Different { differences, .. } => {
            for member in &differences.members {
                line("differs", format!("{}  {}  {}", word(&member.class), word(&member.executable), member.member));
            }
            line("differs", format!("{} in all", differences.count));
        }
        Outcome::BuildFailed { summary, .. }
        | Outcome::SourceUnavailable { summary }
        | Outcome::ArtifactUnavailable { summary }
        | Outcome::SandboxViolation { summary, .. } => {
            for text in summary.lines() {
                line("", text.to_owned());
            }
        }
        Outcome::Identical { .. } | Outcome::NotAttempted { .. } => {}
    }
}

fn fetched_line(fetched: &Fetched) -> String {
    if *fetched == Fetched::default() {
        return "nothing".to_owned();
    }
    let Fetched { requests, unchanged, size_bytes, repositories, roots } = fetched;
    let mut words = vec![format!("{size_bytes} bytes in {requests} requests"), format!("{unchanged} of them for what had not changed")];
    let more = [(repositories, "repositories asked"), (roots, "roots made")];
    words.extend(more.iter().filter(|(count, _)| **count > 0).map(|(count, what)| format!("{count} {what}")));
    words.join(", ")
}

pub(in crate::cli) fn result_line(outcome: &Outcome) -> String {
    match outcome.level() {
        Some(Level::Different) | None => outcome.class().to_owned(),
        Some(level) => format!("{}: {}", outcome.class(), level.meaning()),
    }
}
