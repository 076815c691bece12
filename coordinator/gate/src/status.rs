//! Shows what the gate has done: a page for people, and figures for Prometheus.

use std::fmt::Write as _;
use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderMap, header};
use axum::response::{self, IntoResponse as _, Response};
use maud::{DOCTYPE, Html, html};
use quorate_report::advice::{DO_NOT_INSTALL, Search, suspected_backdoor};
use quorate_report::page;
use quorate_tally::State as VerdictState;

use crate::clock::now;
use crate::decide::Action;
use crate::gate::Gate;
use crate::journal::{Journal, Line};
use crate::judge::Judge;
use crate::refusal::KEEP_VERSION;

const STYLE: &str = include_str!("status.css");

/// Forbids browsers to load or run anything, in case an escape is ever missing.
const CONTENT_POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'";

/// The page `/`: what was refused, for whom, why, and what to do.
pub(crate) async fn page(State(gate): State<Arc<Gate>>) -> Response {
    let lines = gate.journal.newest();
    let counts = gate.journal.counts();
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            (page::head("Gate · Quorate", STYLE, None))
            body {
                main {
                    h1 { "Gate" }
                    @for warning in gate.policy_problem().into_iter().chain(gate.judge.warnings()) { article.warn { p { "Warning: " (warning) "." } } }
                    p {
                        @for (action, count) in counts {
                            span.count { (word(action)) ": " b { (count) } } " "
                        }
                    }
                    @if lines.is_empty() { p { "The gate has refused nothing since it started." } }
                    @for line in &lines { (decision(line)) }
                }
            }
        }
    };
    ([(header::CONTENT_SECURITY_POLICY, CONTENT_POLICY), (header::CACHE_CONTROL, "no-store")], response::Html(page.into_string()))
        .into_response()
}

fn decision(line: &Line) -> Html {
    let Line { time, action, package, file, reason, client, .. } = line;
    html! {
        article class=(if *action == Action::Block { "fail" } else { "warn" }) {
            h2 { (word(*action)) ": " (package) }
            p { (reason) }
            p.small { (time) " · " (file) " · requested by " (client) }
            @if *action != Action::Warn {
                h3 { "What to do" }
                (steps(line))
                details {
                    summary { "Allow it after a review" }
                    p { "Add this exception to the gate's policy file. It takes effect within seconds:" }
                    pre { (exception(line)) }
                }
            }
        }
    }
}

fn steps(line: &Line) -> Html {
    // `explain` would send a private name to the coordinator.
    let (step, command) = match crate::private::command_for(line) {
        Some(scan) if line.file.rsplit('.').next() == Some("module") => {
            ("The gate compares this file with its POM. To check the POM:", scan)
        }
        scan => ("Read the evidence:", scan.unwrap_or_else(|| format!("quorate verify --explain {}", line.package))),
    };
    let backdoor =
        line.state.filter(|state| line.action == Action::Block && matches!(state, VerdictState::Suspect | VerdictState::Compromised));
    html! {
        ol {
            @if let Some(state) = backdoor {
                @for step in suspected_backdoor(Search::for_file(state, &line.package, line.digest)) {
                    li { (step.text) @if let Some(command) = &step.command { pre { (command) } } }
                }
            } @else {
                li { (if line.action == Action::Block { DO_NOT_INSTALL } else { KEEP_VERSION }) }
                li { (step) pre { (command) } }
            }
        }
    }
}

/// The section of a policy that lets this release through for a month.
fn exception(line: &Line) -> String {
    let month = std::time::Duration::from_hours(30 * 24);
    let until = line.time.plus(month);
    format!("[[gate.exception]]\npackage = \"{}\"\nuntil = \"{until}\"\nreason = \"why we trust it\"\n", line.package)
}

fn word(action: Action) -> String {
    let detail = match action {
        Action::Warn => " with a warning",
        Action::Rebuild => " for a rebuild",
        Action::Pass | Action::Hold | Action::Block => "",
    };
    format!("{}{detail}", action.shown().word())
}

/// `GET /metrics`.
pub(crate) async fn metrics(State(gate): State<Arc<Gate>>, asked: HeaderMap) -> Response {
    let mut text = metrics_text(&gate.journal, gate.judge.as_ref());
    let name = "quorate_gate_policy_refused";
    let is_refused = u8::from(gate.policy_problem().is_some());
    let _ = writeln!(text, "# HELP {name} 1 while the changed policy file cannot be used.\n# TYPE {name} gauge\n{name} {is_refused}");
    quorate_listen::metrics(&asked, text)
}

/// The same for whoever keeps this journal.
pub(crate) fn figures(journal: &Journal, judge: &dyn Judge, asked: &HeaderMap) -> Response {
    quorate_listen::metrics(asked, metrics_text(journal, judge))
}

fn metrics_text(journal: &Journal, judge: &dyn Judge) -> String {
    let mut text = "# HELP quorate_gate_decisions Decisions about files.\n# TYPE quorate_gate_decisions counter\n".to_owned();
    for (action, count) in journal.counts() {
        let name = serde_json::to_value(action).expect("a word");
        let _ = writeln!(text, "quorate_gate_decisions_total{{action={name}}} {count}");
    }
    if let Some(packed_at) = judge.packed_at() {
        let (name, age) = ("quorate_gate_pack_age_seconds", now().unix_seconds() - packed_at.unix_seconds());
        let _ = writeln!(text, "# HELP {name} Age of the pack that the verdicts come from.\n# TYPE {name} gauge\n{name} {age}");
    }
    text
}
