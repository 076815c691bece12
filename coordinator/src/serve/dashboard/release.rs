//! Renders one release: its decision with the reason, and who has checked it.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Html, html};
use quorate_proto::result::{RebuildResult, uncounted};
use quorate_report::advice::Decision;
use quorate_tally::comparisons::ComparisonAnswer;
use quorate_tally::passage::Basis;

use super::layout::{artifact_path, decision_badge, package_path};
use super::listed::shared_sources;
use super::words;
use crate::verdicts::release::Release;

/// The operators that a row names. It counts the others.
const NAMES_SHOWN: usize = 5;

/// The different reasons for rebuilds that do not count which a row gives.
const DOUBTS_SHOWN: usize = 3;

/// Returns the reason for the decision in one sentence. It repeats no claim that fewer operators than a quorum have made.
pub(super) fn reason(release: &Release) -> String {
    let (answer, compared) = (&release.answer, release.worst_compared().map(|file| &file.verdict));
    let file = answer.file.as_ref().map_or_default(|file| words::plain(&words::file(&file.slot), 120));
    let finding = match (answer.basis, release.worst_rebuilt(), compared) {
        _ if release.decision() != Decision::from(answer.passage.permission) => "A file of this release has no verdict yet".to_owned(),
        (Basis::Advisory, ..) => "An advisory says that this release is compromised".to_owned(),
        (Basis::Replaced, ..) => format!("Operators have downloaded different files under the name {file}"),
        (Basis::FlaggedByComparisons, ..) if release.decision() == Decision::Fail => {
            format!("A quorum has compared {file} with its source, and found code that the source lacks")
        }
        (Basis::FlaggedByComparisons, _, Some(verdict)) => {
            format!("{file} was compared with its source, and flagged by {} of {}", verdict.objections().count(), verdict.votes.len())
        }
        (Basis::Compared, _, Some(verdict)) if verdict.state == Some(ComparisonAnswer::Checked) => {
            format!("A quorum has found all code of {file} in its commit, without a rebuild")
        }
        (Basis::Compared, ..) => format!("{file} has code that its commit does not confirm, and no quorum of rebuilds has matched it"),
        (Basis::NoQuorum, ..) | (_, None, _) => format!("Too few operators have checked {file} yet"),
        (_, Some(rebuilt), _) => words::headline(&rebuilt.view.verdict),
    };
    format!("{}.", answer.passage.explain(&finding))
}

/// Returns the page with the evidence for the decision.
pub(super) fn evidence_path(release: &Release) -> String {
    release
        .worst_rebuilt()
        .filter(|_| !release.rests_on_comparisons())
        .map_or_else(|| package_path(&release.package), |file| artifact_path(file.artifact()))
}

/// Renders the reason, with the origin of a file from another registry and the severity of a mismatch.
pub(super) fn explanation(release: &Release) -> Html {
    html! {
        (words::plain(&reason(release), 600))
        @if let Some(origin) = release.answer.file.as_ref().and_then(|file| words::origin(&file.slot.package)) { " The file is from " (origin) "." }
        @if let Some(alarm) = release.worst_rebuilt().and_then(|file| file.view.verdict.alarm()) { " Severity: " span class="alarm" { (alarm) } "." }
    }
}

/// Renders the decision as the first thing on a page. `title` says which release it is about.
pub(super) fn banner(release: &Release, title: &str) -> Html {
    let decision = release.decision();
    html! {
        section class={ "banner d-" (decision.name()) } aria-label="Decision" {
            div class="big" { (decision_badge(decision)) strong class="break" { (title) } }
            p class="meaning break" { (explanation(release)) }
            @if release.answer.passage.passes_from.is_some() { p { "That is the cooldown of a scan. A gate can hold the release for longer." } }
            @if decision == Decision::Fail { p { "Do not install it." } }
            @if let Some(file) = release.worst_rebuilt().filter(|_| decision != Decision::Pass) {
                p { a href=(artifact_path(file.artifact())) { "See the evidence and what to do →" } }
            }
        }
    }
}

/// Renders who has rebuilt and who has compared the release, and with which recipe.
pub(super) fn checks(release: &Release) -> Html {
    let (mut rebuilders, mut recipes, mut without_file) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    let mut doubted = BTreeMap::<_, BTreeSet<_>>::new();
    for file in &release.rebuilt {
        for vote in &file.view.verdict.votes {
            for result in file.results.iter().filter(|result| vote.results.contains(&result.digest())).map(|result| result.result()) {
                if result.outcome.rebuilt().is_some() {
                    rebuilders.insert(vote.name.as_str());
                    recipes.insert(recipe_of(result));
                } else if let Some(reason) = uncounted::because(&result.assists) {
                    doubted.entry(reason).or_default().insert(vote.name.as_str());
                } else {
                    without_file.insert(vote.name.as_str());
                }
            }
        }
    }
    without_file.retain(|name| !rebuilders.contains(name));
    let comparers = release.compared.iter().flat_map(|file| &file.verdict.votes).map(|vote| vote.name.as_str()).collect();
    let shown = release.worst_rebuilt().or(release.rebuilt.first());
    html! {
        (names("Rebuilt by", &rebuilders))
        @if let Some(file) = shown.filter(|_| !rebuilders.is_empty()) {
            span class="detail" {
                "with " a href={ (artifact_path(file.artifact())) "#recipes" } { (recipes.into_iter().collect::<Vec<_>>().join(" and ")) }
                @if let Some(sources) = shared_sources(&file.view.verdict, &file.results) { "; source: " (sources) }
            }
        }
        @for (reason, operators) in doubted.iter().take(DOUBTS_SHOWN) {
            (names("Rebuilt by", operators))
            span class="detail" {
                @if release.decision() == Decision::Pass { "The pass does not rest on that." } @else { "That does not count, because " (words::plain(reason, 200)) "." }
            }
        }
        (names("Examined without a rebuild by", &without_file))
        (names("Compared by", &comparers))
    }
}

fn recipe_of(result: &RebuildResult) -> &'static str {
    let has = |name: &str| result.assists.iter().any(|assist| assist.name == name);
    if has("committed-recipe") {
        "the repository's recipe"
    } else if has("definition") {
        "an operator's definition"
    } else {
        "an inferred recipe"
    }
}

fn names(work: &str, names: &BTreeSet<&str>) -> Html {
    let shown: Vec<_> = names.iter().take(NAMES_SHOWN).map(|name| words::plain(name, 64)).collect();
    html! {
        @if !names.is_empty() {
            span class="break" { (work) " " (shown.join(", ")) @if names.len() > shown.len() { " and " (names.len() - shown.len()) " more" } }
        }
    }
}
