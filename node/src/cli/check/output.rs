//! Prints the answers of a check, for people and as JSON.

use std::fmt::Write as _;

use quorate_engine::ecosystem::{COMMITTED_RECIPE, UNUSED_RECIPE};
use quorate_engine::pipeline::recipe_of;
use quorate_proto::account::Account;
use quorate_report::text::sentence;
use serde_json::{Value, json};

use super::answer::{self, Answer};
use super::checkout::Checkout;
use crate::cli::rebuild::report::{evidence_lines, recipe_path, result_line};
use crate::cli::rebuild::{self, DIFFERENT};

/// Version of the JSON output.
const SCHEMA_VERSION: u32 = 1;

/// Returns the overall answer, then each file's answer with its remedies, and then the details of each file.
pub(super) fn report(answers: &[Answer]) -> String {
    let decisions: String = answers.iter().map(decision).collect();
    let paragraphs: Vec<_> = [overall(answers), decisions].into_iter().chain(answers.iter().map(details)).collect();
    crate::cli::clean(&paragraphs.join("\n").replace('\t', "    "))
}

pub(super) fn view(answers: &[Answer], checkout: &Checkout) -> Value {
    let file = |answer: &Answer| {
        json!({
            "path": answer.file.path.to_string_lossy(),
            "package": answer.file.package,
            "artifact": answer.file.file,
            "digest": answer.file.digest,
            "exitCode": answer.exit_code(),
            "remedies": answer.remedies,
            "advice": answer.advice,
            "recipe": answer.finding.as_ref().and_then(recipe_of),
            "finding": answer.finding.as_ref().map(rebuild::view),
        })
    };
    json!({
        "schemaVersion": SCHEMA_VERSION,
        "commit": checkout.commit,
        "exitCode": answer::exit_code(answers),
        "files": answers.iter().map(file).collect::<Vec<_>>(),
    })
}

fn overall(answers: &[Answer]) -> String {
    let stopped = answers.iter().filter(|answer| answer.exit_code() != 0).count();
    match (stopped, answers.len()) {
        (0, _) => "Ready to publish.\n".to_owned(),
        (_, 1) => "Do not publish yet.\n".to_owned(),
        (1, all) => format!("Do not publish yet: 1 of {all} files needs a change.\n"),
        (_, all) => format!("Do not publish yet: {stopped} of {all} files need a change.\n"),
    }
}

fn add_line(text: &mut String, label: &str, value: &str) {
    let _ = writeln!(text, "{label:<12}{value}");
}

/// Says whether a file is ready, and what to change.
fn decision(answer: &Answer) -> String {
    let mut text = String::new();
    let name = &answer.file.file;
    let is_held = answer.finding.as_ref().and_then(|finding| finding.account.as_deref()).and_then(Account::departure).is_some();
    let has_recipe = answer.finding.iter().flat_map(|finding| &finding.assists).any(|assist| assist.name == COMMITTED_RECIPE);
    let (label, words) = match answer.exit_code() {
        0 if is_held => ("ready", "will be verified, but gates will hold it for review, because it has a risk signal"),
        0 if has_recipe => ("ready", "will be verified, but only after the cooldown if its recipe is new or changed"),
        0 => ("ready", "will be verified"),
        DIFFERENT => ("stop", "would be suspect"),
        _ => ("stop", "is not ready to be published"),
    };
    add_line(&mut text, label, &format!("{name} {words}"));
    for (label, list) in [("remedy", &answer.remedies), ("advice", &answer.advice)] {
        for remedy in list {
            add_line(&mut text, label, &format!("{}: {}", remedy.cause, remedy.text.replace('\n', " ")));
        }
    }
    text
}

fn details(answer: &Answer) -> String {
    let mut text = String::new();
    let mut line = |label: &str, value: String| add_line(&mut text, label, &value);
    line("file", answer.file.file.to_string());
    line("package", answer.file.package.to_string());
    line("digest", answer.file.digest.to_string());
    if let Some(finding) = &answer.finding {
        if let Some(headline) = rebuild::headline(finding).filter(|_| rebuild::exit_code(finding) != 0) {
            line("comparison", sentence(&headline));
        }
        if let Some(source) = &finding.source {
            let parts = [Some(&source.uri), source.reference.as_ref(), source.commit.as_ref(), source.directory.as_ref()];
            line("source", parts.into_iter().flatten().cloned().collect::<Vec<_>>().join(" "));
        }
        line("result", result_line(&finding.outcome));
        evidence_lines(finding, &mut line);
        for unused in finding.assists.iter().filter(|assist| assist.name == UNUSED_RECIPE) {
            line("recipe", format!("{} was not followed: {}", unused.value, unused.reason));
        }
        if let Some((path, recipe)) = recipe_path(finding).zip(recipe_of(finding)) {
            line("recipe", format!("Nodes build by this recipe. To change it, commit a corrected one as {path}."));
            line("", "Each step of `build` is a table `[[build]]` with `run = \"COMMAND\"`.".to_owned());
            recipe.lines().for_each(|text| line("", text.to_owned()));
        }
    }
    text
}
