//! The front page: what is flagged now, how much of the watch list is verified, how long that takes, and who is working.

use std::cmp::Reverse;
use std::sync::Arc;

use maud::{Html, html};
use quorate_proto::{Purl, Timestamp};
use quorate_report::advice::Decision;
use quorate_tally::Policy;
use quorate_tally::passage::Basis;

use super::advised::Advised;
use super::layout::{columns, decision_badge};
use super::verdict_list::needing_attention;
use super::{chart, coverage, release, words};
use crate::attendance::{Member, Presence};
use crate::serve::survey::{ListSurvey, Survey};
use crate::store::{Store, StoreError};
use crate::verdicts::release::{Release, ReleaseReader};

const FLAGGED_SHOWN: usize = 12;

/// The number of verdicts, and of releases from the watch list, among which the most serious ones are selected.
const LOOKED_AT: usize = 24;

/// The most operators that are named.
const NAMES_SHOWN: usize = 8;

/// The data of the page.
pub(super) struct Overview {
    advised: Advised,
    flagged: Vec<Release>,
    /// Whether more releases may be flagged than are shown.
    has_more: bool,
    operators: usize,
    threshold: usize,
    working: Vec<String>,
    survey: Option<Arc<Survey>>,
}

impl Overview {
    pub(super) fn load(store: &Store, policy: &Policy, survey: Option<Arc<Survey>>, now: Timestamp) -> Result<Self, StoreError> {
        let attention = needing_attention(store, LOOKED_AT)?;
        let listed = survey.as_ref().map_or(&[][..], |survey| &survey.list.flagged);
        let candidates = attention.verdicts.iter().map(|view| &view.verdict.artifact.slot.package).chain(listed.iter().take(LOOKED_AT));
        let (reader, mut flagged, mut seen) = (ReleaseReader::new(store, policy, now), Vec::new(), Vec::<&Purl>::new());
        for package in candidates {
            if !seen.contains(&package) {
                seen.push(package);
                flagged.extend(reader.read(package)?.filter(|release| release.decision() != Decision::Pass));
            }
        }
        // The sort is stable, so equally serious releases stay in the order of the log, the newest first.
        flagged.sort_by_key(|release: &Release| {
            let alarm = release.worst_rebuilt().and_then(|file| file.view.verdict.alarm());
            Reverse((release.decision(), release.answer.basis == Basis::Advisory, alarm))
        });
        let has_more = flagged.len() > FLAGGED_SHOWN || attention.next.is_some() || listed.len() > LOOKED_AT;
        flagged.truncate(FLAGGED_SHOWN);
        let members = Member::all(store, policy)?;
        let operators = members.len();
        let working = members.into_iter().filter(|member| matches!(member.presence(now), Presence::Working | Presence::Logging));
        let (working, advised) = (working.map(|member| member.name).collect(), Advised::without_verdicts(store, policy)?);
        Ok(Self { advised, flagged, has_more, operators, threshold: policy.threshold(), working, survey })
    }

    pub(super) fn render(&self) -> Html {
        html! {
            section class="lead" {
                h1 { "Do published packages match their source?" }
                p class="sub" { "Independent operators compare and rebuild new releases. Search for a package above, or " a href="/join" { "join the network" } "." }
            }
            (self.flagged_now())
            div class="cards" {
                (self.card("How much of the watch list is verified?", |survey| watch_list(&survey.list)))
                (self.card("How long does that take?", |survey| coverage::delays(&survey.coverage)))
                section { h2 { "Who is working?" } (self.attendance()) }
            }
            @if let Some(survey) = &self.survey {
                (chart::render(&survey.days))
                p class="quiet" { "The figures about the watch list, the delays and the chart are from " (words::time(survey.at)) " UTC." }
            }
        }
    }

    fn card(&self, question: &str, answer: impl FnOnce(&Survey) -> Html) -> Html {
        html! {
            section {
                h2 { (question) }
                @if let Some(survey) = &self.survey { (answer(survey)) } @else { p class="quiet" { "The coordinator has just started, and is still counting." } }
            }
        }
    }

    fn flagged_now(&self) -> Html {
        let is_clear = self.flagged.is_empty() && self.advised.is_empty();
        html! {
            section class={ "attention" @if is_clear { " clear" } } aria-labelledby="attention" {
                h2 id="attention" { "What is flagged now?" }
                (self.advised.render())
                @if is_clear && !self.has_more { p { "No release is flagged." } }
                @if !self.flagged.is_empty() {
                    table class="list" {
                        (columns(&["Decision", "Release", "Uploaded (UTC)", "Checks"], &[]))
                        tbody { @for release in &self.flagged { (row(release)) } }
                    }
                }
                p class="quiet" { "A release outside the watch list appears here once a quorum has confirmed its flag with rebuilds." }
                p class="pages" {
                    @if !is_clear { a href="/incidents" { "What to do about them →" } }
                    @if self.has_more { a href="/verdicts?attention=true" { "All files that need attention →" } }
                }
            }
        }
    }

    fn attendance(&self) -> Html {
        let names: Vec<_> = self.working.iter().take(NAMES_SHOWN).map(|name| words::plain(name, 64)).collect();
        html! {
            p class="figure" { (self.working.len()) " of " (words::counted(self.operators, "operator")) }
            @if self.working.len() < self.threshold { p class="warn" { "That is too few for a verdict or an alert, which needs " (self.threshold) "." } } @else {
                p { "A verdict needs " (self.threshold) " with the same result." }
            }
            p class="quiet break" { (names.join(", ")) @if self.working.len() > names.len() { ", …" } }
            p { a href="/operators" { "Operators and volunteers →" } }
        }
    }
}

fn row(release: &Release) -> Html {
    let (name, version) = words::package(&release.package);
    html! {
        tr {
            td data-label="Decision" { (decision_badge(release.decision())) }
            td data-label="Release" class="pkg" {
                a href=(release::evidence_path(release)) { strong { (name) } " " span class="ver" { (version) } }
                " " span class="eco" { (words::plain(release.package.package_type(), 20)) }
                span class="file" { (release::explanation(release)) }
            }
            td data-label="Uploaded (UTC)" class="time" { (release.uploaded().map_or_else(|| "not stated".to_owned(), words::time)) }
            td data-label="Checks" class="changes" { (release::checks(release)) }
        }
    }
}

fn watch_list(list: &ListSurvey) -> Html {
    let others = [
        ("passed without a matching rebuild", list.passed),
        ("on hold", list.held),
        ("failed", list.failed),
        ("without a result yet", list.unknown()),
    ];
    html! {
        @if list.entries == 0 { p { "The watch list is empty." } } @else {
            p class="figure" { (words::percent(list.verified, list.entries)) }
            p { "A quorum has rebuilt and verified " (words::number(list.verified)) " of " (words::number(list.entries)) " entries, each in its pinned or newest release. Of the others:" }
            ul class="shares" { @for (meaning, count) in others { li { strong { (words::number(count)) } " " (meaning) } } }
        }
    }
}
