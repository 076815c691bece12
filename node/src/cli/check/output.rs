//! Prints the answers of a check, for people and as JSON.

use std::fmt::Write as _;

use quorate_proto::account::Account;
use quorate_report::text::sentence;
use serde_json::{Value, json};

use super::answer::{self, Answer};
use super::checkout::Checkout;
use crate::cli::rebuild::report::{evidence_lines, result_line};
use crate::cli::rebuild::{self, DIFFERENT};

/// Version of the JSON output.
const SCHEMA_VERSION: u32 = 1;

/// A paragraph for each file. The remedies come last, where the reader of a job's log looks first.
pub(super) fn report(answers: &[Answer]) -> String {
    crate::cli::clean(&answers.iter().map(paragraph).collect::<Vec<_>>().join("\n").replace('\t', "    "))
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

fn paragraph(answer: &Answer) -> String {
    let mut text = String::new();
    let mut line = |label: &str, value: String| {
        let _ = writeln!(text, "{label:<12}{value}");
    };
    let name = &answer.file.file;
    let is_notable = answer.finding.as_ref().and_then(|finding| finding.account.as_deref()).and_then(Account::departure).is_some();
    match answer.exit_code() {
        0 if is_notable => line("ready", format!("{name} will be verified. It is notable, so gates make it wait")),
        0 => line("ready", format!("{name} will be verified")),
        DIFFERENT => line("stop", format!("{name} would be suspect")),
        _ => line("stop", format!("{name} is not ready to be published")),
    }
    line("package", answer.file.package.to_string());
    line("digest", answer.file.digest.to_string());
    if let Some(finding) = &answer.finding {
        if let Some(headline) = rebuild::headline(finding).filter(|_| rebuild::exit_code(finding) != 0) {
            line("account", sentence(&headline));
        }
        if let Some(source) = &finding.source {
            let parts = [Some(&source.uri), source.reference.as_ref(), source.commit.as_ref(), source.directory.as_ref()];
            line("source", parts.into_iter().flatten().cloned().collect::<Vec<_>>().join(" "));
        }
        line("result", result_line(&finding.outcome));
        evidence_lines(finding, &mut line);
    }
    for (label, list) in [("advice", &answer.advice), ("remedy", &answer.remedies)] {
        for remedy in list {
            line(label, format!("{}: {}", remedy.cause, remedy.text.replace('\n', " ")));
        }
    }
    text
}
