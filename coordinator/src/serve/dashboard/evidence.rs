//! Renders the details in the results of one artifact: differences, anomalies and passes.

use std::collections::BTreeMap;

use maud::{Html, html};
use quorate_normalize::compare::Detail;
use quorate_proto::comparison::{Anomaly, Difference, PassUse};
use quorate_proto::result::{DifferenceList, Outcome, RebuiltFile};
use quorate_proto::verified::VerifiedStatement;

use super::artifact_data::ArtifactData;
use super::layout::columns;
use super::{diff, words};

/// Largest number of different rebuilt files that are shown.
const GROUPS_SHOWN: usize = 5;

/// Longest name of an archive member, in characters.
const MEMBER_CHARS: usize = 300;

/// Operators that rebuilt the same different file.
struct Group<'a> {
    operators: Vec<String>,
    rebuilt: &'a RebuiltFile,
    list: &'a DifferenceList,
}

/// Returns the results about this artifact. The slot can have results about other files too.
fn own(page: &ArtifactData) -> impl Iterator<Item = &VerifiedStatement> {
    page.found.results.iter().map(|(_, _, statement)| &**statement).filter(|statement| statement.artifact().digest == page.artifact.digest)
}

fn name_of(page: &ArtifactData, statement: &VerifiedStatement) -> String {
    let votes = page.view.iter().flat_map(|view| &view.verdict.votes);
    let named = votes.filter(|vote| vote.operator == statement.operator()).map(|vote| vote.name.clone()).next();
    words::plain(&named.unwrap_or_else(|| statement.operator().to_string()), 64)
}

/// Renders the differences, in one group for each rebuilt file.
pub(super) fn differences(page: &ArtifactData) -> Html {
    let mut groups: BTreeMap<String, Group<'_>> = BTreeMap::new();
    // A node's later result replaces its differences. That of an ordered build replaces none.
    let replaces = |later: &VerifiedStatement, one: &VerifiedStatement| {
        later.node() == one.node() && later.position().sequence > one.position().sequence && !later.result().is_ordered()
    };
    for statement in own(page).filter(|one| !own(page).any(|later| replaces(later, one))) {
        let Outcome::Different { rebuilt, differences, .. } = &statement.result().outcome else { continue };
        let key = rebuilt.normal.map_or_else(|| rebuilt.digest.to_string(), |normal| normal.to_string());
        let group = groups.entry(key).or_insert_with(|| Group { operators: Vec::new(), rebuilt, list: differences });
        let name = name_of(page, statement);
        if !group.operators.contains(&name) {
            group.operators.push(name);
        }
        // Operators with the same file can have sent different reports. Only a stored one can be shown.
        if differences.report.is_some_and(|report| page.reports.contains_key(&report)) {
            group.list = differences;
        }
    }
    let mut groups: Vec<_> = groups.into_values().collect();
    groups.sort_by_key(|group| std::cmp::Reverse(group.operators.len()));
    html! {
        @if !groups.is_empty() {
            section aria-labelledby="differences" {
                h2 id="differences" { "Differences from the rebuild" }
                @for group in groups.iter().take(GROUPS_SHOWN) { (render_group(page, group)) }
            }
        }
    }
}

fn render_group(page: &ArtifactData, group: &Group<'_>) -> Html {
    let shown = group.list.members.len();
    html! {
        article class="group" {
            h3 {
                (group.list.count) @if group.list.count == 1 { " file differs" } @else { " files differ" }
                span class="by" { " according to " (group.operators.join(", ")) }
            }
            p class="detail" { "Rebuilt file: " (words::bytes(group.rebuilt.size_bytes)) ", " code class="break" { (group.rebuilt.digest) } }
            ul class="members" { @for difference in &group.list.members { (member(page, group, difference)) } }
            @if usize::try_from(group.list.count).unwrap_or(usize::MAX) > shown {
                p class="detail" { "The rebuild attestation lists " (shown) " of " (group.list.count) " files. The report lists all of them." }
            }
        }
    }
}

fn member(page: &ArtifactData, group: &Group<'_>, difference: &Difference) -> Html {
    let detail = group
        .list
        .report
        .and_then(|report| page.reports.get(&report))
        .and_then(|report| report.differences.iter().find(|found| found.difference == *difference))
        .and_then(|found| found.detail.as_ref());
    let kind = words::executable(difference.executable);
    html! {
        li class={ "member " (kind) } {
            p {
                span class={ "kind " (kind) } { (kind) }
                code class="break" { (words::plain(&difference.member, MEMBER_CHARS)) }
                span class="class" { (words::difference(difference.class)) }
            }
            @match detail {
                Some(Detail::Diff(_)) if is_shown_above(page, &difference.member) => p class="detail" { "The changed lines are shown under “Code to review”." },
                Some(Detail::Diff(text)) => (diff::from_published(text)),
                Some(Detail::Metadata(lines)) => ul class="detail" { @for line in lines.iter().take(8) { li { (words::plain(line, diff::LINE_CHARS)) } } },
                Some(Detail::Anomaly(text)) => p class="detail" { (words::plain(text, diff::LINE_CHARS)) },
                Some(Detail::Unshown(reason)) => p class="detail" { (reason.reason()) },
                None => {}
            }
        }
    }
}

/// Returns whether the source comparison already shows the lines of this file.
fn is_shown_above(page: &ArtifactData, member: &str) -> bool {
    let Some((account, Some(report))) = &page.account else { return false };
    account.changes.iter().any(|change| change.member == member) && report.diffs.iter().any(|diff| diff.member == member)
}

/// Renders the anomalies, each once, with the operators that reported it.
pub(super) fn anomalies(page: &ArtifactData) -> Html {
    let mut seen: BTreeMap<&Anomaly, Vec<String>> = BTreeMap::new();
    for statement in own(page) {
        for anomaly in &statement.result().anomalies {
            seen.entry(anomaly).or_default().push(name_of(page, statement));
        }
    }
    html! {
        @if !seen.is_empty() {
            section aria-labelledby="anomalies" {
                h2 id="anomalies" { "Anomalies in the archive" }
                ul class="members" {
                    @for (anomaly, names) in seen.iter().take(30) {
                        li class="member" {
                            p {
                                span class="kind code" { (words::anomaly(anomaly.kind)) }
                                @if let Some(member) = &anomaly.member { code class="break" { (words::plain(member, MEMBER_CHARS)) } }
                                span class="class" { "in the " (words::side(anomaly.side)) " file" }
                            }
                            p class="detail" { (words::plain(&anomaly.detail, 300)) " Reported by " (names.join(", ")) "." }
                        }
                    }
                }
            }
        }
    }
}

/// Renders the steps of the recipes that the operators have followed.
pub(super) fn recipes(page: &ArtifactData) -> Html {
    html! {
        @if !page.recipes.is_empty() {
            section aria-labelledby="recipes" {
                h2 id="recipes" { "How it was rebuilt" }
                @for (steps, operators) in &page.recipes {
                    p { "The recipe of " (words::plain(&operators.join(", "), 500)) ":" }
                    ol { @for step in steps { li { code class="break" { (words::plain(step, 400)) } } } }
                }
            }
        }
    }
}

/// Renders the passes that removed harmless differences.
pub(super) fn passes(page: &ArtifactData) -> Html {
    let mut used: BTreeMap<&PassUse, usize> = BTreeMap::new();
    for statement in own(page) {
        if let Outcome::Equivalent { passes, .. } = &statement.result().outcome {
            for pass in passes {
                *used.entry(pass).or_default() += 1;
            }
        }
    }
    html! {
        @if !used.is_empty() {
            section aria-labelledby="passes" {
                h2 id="passes" { "Ignored differences" }
                table class="list" {
                    (columns(&["Normalization", "What it could hide", "Files", "Rebuilds"], &["Files", "Rebuilds"]))
                    tbody { @for (pass, results) in used.iter().take(40) {
                        tr {
                            td data-label="Normalization" { code { (words::plain(&pass.name, 60)) } " v" (pass.version) }
                            td data-label="What it could hide" { (pass.risk.meaning()) }
                            td data-label="Files" class="num" { (pass.members) }
                            td data-label="Rebuilds" class="num" { (results) }
                        }
                    } }
                }
            }
        }
    }
}
