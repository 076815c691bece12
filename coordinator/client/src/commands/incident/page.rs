//! The report of an incident as one web page. It has no scripts, loads nothing, escapes all foreign text, and can be printed.

use std::collections::BTreeSet;

use maud::{DOCTYPE, Html, html};
use quorate_report::page;
use quorate_report::text::{count, plain};

use super::record::Count;
use super::standing::{Decision, Standing};
use super::taint::Tainted;
use super::{Report, paths};
use crate::commands::affected::export;
use crate::commands::affected::list::AffectedArtifact;
use crate::commands::compare::diff_block;
use crate::log::declarations::LoggedDeclaration;
use crate::output::exit::Exit;

/// The design of `quorate diff --files`, and what this page adds.
const STYLE: &str = concat!(include_str!("../compare/page.css"), include_str!("page.css"));

/// Greatest number of artifacts on the page. The other files have all.
const ARTIFACTS_MAX: usize = 5_000;

/// The web page. `proven` are the paths of the proofs beside it.
pub(super) fn html(report: &Report<'_>, proven: &BTreeSet<String>) -> String {
    let name = plain(&report.record.name);
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            (page::head(&format!("{name} · Quorate incident"), STYLE, Some(page::CONTENT_POLICY)))
            body {
                main {
                    p.brand { span aria-hidden="true" { "◉" } "Quorate" span.sub { "incident" } }
                    (head(report, &name))
                    (timeline(&report.record.answers))
                    (actions(report))
                    @for standing in [Standing::Condemned, Standing::Open, Standing::Cleared] { (artifacts(report, standing, proven)) }
                    (checking(report))
                }
            }
        }
    };
    page.into_string() + "\n"
}

fn head(report: &Report<'_>, name: &str) -> Html {
    let now = report.count();
    // Only a complete list can show that nothing is left.
    let tone = match report.exit() {
        Exit::Met => "good",
        Exit::Violated => "bad",
        Exit::NotEnoughEvidence | Exit::Failed => "unsure",
    };
    html! {
        section.verdict.(tone) {
            h1 { (name) }
            p.numbers {
                (count(now.all(), "artifact")) " affected: " (now.condemned) " tainted, " (now.open) " open, " (now.cleared) " cleared"
            }
            dl {
                dt { "Question" } dd { code.break { (plain(&report.list.question)) } }
                dt { "Asked" } dd { (now.asked_at.to_minute()) }
                dt { "Policy" } dd { code.break { (report.list.policy) } }
            }
        }
        @for note in report.list.notes() { p.remark.warn { (plain(&note)) } }
    }
}

/// Shows how the list has changed. An answer that repeats the previous one gets no row.
fn timeline(answers: &[Count]) -> Html {
    let changes = answers.chunk_by(|a, b| (a.condemned, a.open, a.cleared) == (b.condemned, b.open, b.cleared)).map(|equal| &equal[0]);
    let most = answers.iter().map(Count::all).max().unwrap_or_default().max(1);
    let width = |number: usize| format!("width:{}%", number * 100 / most);
    html! {
        section {
            h2 { "Progress" }
            table.card {
                thead { tr { th { "Asked" } th.num { "Tainted" } th.num { "Open" } th.num { "Cleared" } th.bars aria-hidden="true" {} } }
                tbody {
                    @for answer in changes {
                        tr {
                            td { (answer.asked_at.to_minute()) }
                            td.num { (answer.condemned) }
                            td.num { (answer.open) }
                            td.num { (answer.cleared) }
                            td.bars aria-hidden="true" {
                                span.tainted style=(width(answer.condemned)) {}
                                span.open style=(width(answer.open)) {}
                                span.cleared style=(width(answer.cleared)) {}
                            }
                        }
                    }
                }
            }
        }
    }
}

/// The advisory, and orders for rebuilds.
fn actions(report: &Report<'_>) -> Html {
    html! {
        @if let Some(id) = &report.record.advisory {
            section {
                h2 { "Advisory " (plain(id)) span.number { (report.said.len()) } }
                @if report.said.is_empty() { p.lead { "Nothing is declared under this identifier yet." } }
                @else { ul.card { @for said in &report.said { (declared(report, said)) } } }
            }
        }
        @if !report.record.orders.is_empty() {
            section {
                h2 { "Orders" span.number { (report.record.orders.len()) } }
                p.lead { "Signed requests for rebuilds. " code { "quorate incident order status" } " shows how nodes follow them." }
                ul.card { @for order in &report.record.orders { li { code.break { (order) } } } }
            }
        }
    }
}

fn declared(report: &Report<'_>, said: &LoggedDeclaration) -> Html {
    let declaration = said.declared.declaration();
    let state = if report.taken_back.contains(&said.declared.digest()) { "taken back" } else { "in force" };
    html! {
        li {
            p { span.kind { (state) } " " code.break { (plain(&declaration.subject().name)) } }
            p.detail {
                (plain(declaration.reason())) " · signed " (declaration.signed_at().to_minute()) " by "
                (plain(&report.policy.name_of_signer(&declaration.signer()))) " · log index " (said.log_index)
            }
        }
    }
}

fn artifacts(report: &Report<'_>, standing: Standing, proven: &BTreeSet<String>) -> Html {
    let all = report.list.artifacts.iter().zip(&report.decisions);
    let all: Vec<_> = all.filter(|(_, decision)| decision.standing == standing).collect();
    html! {
        @if !all.is_empty() {
            section.(standing.word()) {
                h2 { (standing.word()[..1].to_uppercase()) (standing.word()[1..]) span.number { (all.len()) } span.of { (standing.meaning()) } }
                ul.card {
                    @for (affected, decision) in all.iter().take(ARTIFACTS_MAX) { (artifact(affected, decision, proven)) }
                    @if all.len() > ARTIFACTS_MAX {
                        li { p.detail { "and " (all.len() - ARTIFACTS_MAX) " more: " code { "affected.csv" } " has them all" } }
                    }
                }
            }
        }
    }
}

fn artifact(affected: &AffectedArtifact, decision: &Decision, proven: &BTreeSet<String>) -> Html {
    let (artifact, way) = (&affected.artifact, export::path(affected));
    let builds: BTreeSet<_> = affected.results.iter().filter_map(|result| Some((&result.name, result.provenance?))).collect();
    let paths = std::iter::once(("verdict".to_owned(), paths::bundle(artifact)));
    let paths = paths.chain(builds.iter().map(|(name, digest)| (format!("build by {}", plain(name)), paths::provenance(digest))));
    let paths = paths.chain(decision.provenances.iter().map(|digest| ("build without it".to_owned(), paths::provenance(digest))));
    html! {
        li {
            p { strong.break { (plain(&artifact.slot.package.to_string())) } " " span.kind { (affected.state.name()) } }
            p.detail { (plain(artifact.slot.file.as_str())) " · " code.break { (artifact.digest) } }
            @for reason in export::reasons(affected) { p.detail { (plain(&reason)) } }
            @if decision.standing == Standing::Cleared && affected.state == quorate_tally::State::Compromised {
                p.detail { "An advisory still blocks it. The notes of this report say how to end that." }
            }
            @if let Some(tainted) = &decision.tainted { (taint(tainted)) }
            @if !way.is_empty() { p.detail { "through " (plain(&way.join(" → "))) } }
            p.detail {
                "proofs"
                @for (what, path) in paths.filter(|(_, path)| proven.contains(path)) { " · " a href=(path) { (what) } }
            }
        }
    }
}

/// The lines that only the published file has, and how to block it.
fn taint(tainted: &Tainted) -> Html {
    html! {
        @for changed in &tainted.differences {
            p.detail { code.break { (plain(&changed.member)) } }
            @if !changed.lines.is_empty() { (diff_block(&changed.lines.join("\n"))) }
        }
        @if let Some(command) = &tainted.command { p.detail { "Only an advisory blocks it: " code.break { (command) } } }
    }
}

/// How a reader checks the report without a server.
fn checking(report: &Report<'_>) -> Html {
    html! {
        section {
            h2 { "Check this report" }
            p.lead {
                "Each verdict stands beside this page with its signed results, and needs no server: "
                code { "quorate verify --bundle proofs/….bundle --policy policy.toml" }
                ". A build's provenance is signed by the node that built, and its SHA-256 is the name of its file."
            }
            p.lead {
                "The coordinator's index says which artifacts belong to the question. One that it omits is missing here, and what was "
                "built with it could be cleared falsely."
            }
        }
        footer { p { "Ask again: " code { "quorate incident update " (plain(&report.record.name)) } } }
    }
}
