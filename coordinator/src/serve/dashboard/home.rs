//! Renders the first page: artifacts that need attention, then the newest verdicts.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use maud::{Html, html};
use quorate_report::advice::Decision;
use quorate_tally::{Policy, State};
use serde::Deserialize;

use super::advised::Advised;
use super::layout::{artifact_path, columns, decision_cell, votes};
use super::listed::{Answer, Listed};
use super::words;
use crate::serve::site::ApiError;
use crate::store::rows::state_named;
use crate::store::{Census, Store, StoreError, VerdictFilter, VerdictPage, VerdictView};

const ATTENTION_SHOWN: usize = 12;

/// Number of artifacts from which the most serious ones are selected.
const ATTENTION_LOOKED_AT: usize = 60;

const RECENT_SHOWN: usize = 30;

/// The number of verdicts that a page reads to count or select among them. Decisions change with time, so the index has no totals.
pub(super) const VERDICTS_READ: usize = 200;

/// The decisions in the order of their tiles, each with its meaning.
const TILES: [(Decision, &str); 3] = [
    (Decision::Fail, "Do not install these files."),
    (Decision::Hold, "These files need a review or more evidence."),
    (Decision::Pass, "These files meet the policy."),
];

#[derive(Deserialize)]
pub(crate) struct HomeQuery {
    decision: Option<String>,
    state: Option<String>,
    #[serde(default)]
    attention: bool,
    before: Option<u64>,
}

/// The checked query.
#[derive(Clone, Copy)]
pub(super) struct Asked {
    decision: Option<Decision>,
    state: Option<State>,
    attention: bool,
    before: Option<u64>,
}

/// The data of the page.
pub(super) struct Home {
    census: Census,
    /// How many of the newest verdicts have each decision.
    decisions: BTreeMap<Decision, u64>,
    advised: Advised,
    attention: Vec<Listed>,
    /// Whether more artifacts need attention than are shown.
    more: bool,
    listed: Vec<Listed>,
    /// Where the next page begins.
    next: Option<u64>,
    asked: Asked,
}

impl HomeQuery {
    pub(super) fn check(&self) -> Result<Asked, ApiError> {
        let unknown = |name: &str| ApiError::not_found(format!("there is no state `{name}`"));
        let state = self.state.as_deref().map(|name| state_named(name).ok_or_else(|| unknown(name))).transpose()?;
        let named = |name: &str| {
            let known = TILES.into_iter().map(|(decision, _)| decision).find(|decision| decision.name() == name);
            known.ok_or_else(|| ApiError::not_found(format!("there is no decision `{name}`: use pass, hold or fail")))
        };
        let decision = self.decision.as_deref().map(named).transpose()?;
        Ok(Asked { decision, state, attention: self.attention, before: self.before })
    }
}

impl Asked {
    fn is_plain(&self) -> bool {
        self.decision.is_none() && self.state.is_none() && !self.attention && self.before.is_none()
    }

    fn older(&self, before: u64) -> String {
        let state = self.state.map_or_default(|state| format!("state={state}&"));
        let attention = if self.attention { "attention=true&" } else { "" };
        let decision = self.decision.map_or_default(|decision| format!("decision={}&", decision.name()));
        format!("/?{decision}{state}{attention}before={before}")
    }

    /// Reads the verdicts that were asked for.
    fn page(&self, store: &Store, policy: &Policy) -> Result<VerdictPage, StoreError> {
        let filter = VerdictFilter { state: self.state, attention: self.attention, before: self.before, limit: RECENT_SHOWN, flag: None };
        let Some(decision) = self.decision else { return store.verdicts(&filter) };
        let mut page = store.verdicts(&VerdictFilter { limit: VERDICTS_READ, ..filter })?;
        for view in std::mem::take(&mut page.verdicts) {
            if Answer::load(store, policy, &view)?.decision != decision {
                continue;
            }
            if page.verdicts.len() == RECENT_SHOWN {
                page.next = Some(view.log_index + 1);
                break;
            }
            page.verdicts.push(view);
        }
        Ok(page)
    }
}

impl Home {
    pub(super) fn load(store: &Store, policy: &Policy, asked: &Asked) -> Result<Self, StoreError> {
        let mut attention = if asked.is_plain() { needing_attention(store, ATTENTION_LOOKED_AT)? } else { VerdictPage::default() };
        // The sort is stable, so equally serious artifacts stay in the order of the log, the newest first.
        attention.verdicts.sort_by_key(|view| {
            let is_grave = matches!(view.verdict.state, State::Suspect | State::Contested | State::Compromised);
            Reverse((is_grave, view.verdict.state == State::Compromised, view.verdict.alarm()))
        });
        let more = attention.verdicts.len() > ATTENTION_SHOWN || attention.next.is_some();
        attention.verdicts.truncate(ATTENTION_SHOWN);
        let page = asked.page(store, policy)?;
        let advised = if asked.is_plain() { Advised::without_verdicts(store, policy)? } else { Advised::default() };
        let newest = store.verdicts(&VerdictFilter { limit: VERDICTS_READ, ..VerdictFilter::default() })?;
        Ok(Self {
            census: store.census(),
            decisions: count_decisions(store, policy, &newest.verdicts)?,
            advised,
            attention: Listed::all(store, policy, attention.verdicts)?,
            more,
            listed: Listed::all(store, policy, page.verdicts)?,
            next: page.next,
            asked: *asked,
        })
    }

    pub(super) fn render(&self, threshold: usize, operators: usize) -> Html {
        let artifacts: u64 = self.census.states.values().sum();
        html! {
            section class="lead" {
                h1 { "Do published packages match their source?" }
                p class="sub" {
                    strong { (operators) } " operators rebuild published files from source. A verdict needs a quorum of "
                    strong { (threshold) } " operators with the same result."
                }
                (self.counts(artifacts))
            }
            @if self.asked.is_plain() { (self.needs_attention()) }
            section aria-labelledby="listed" {
                h2 id="listed" { (self.heading()) }
                @if self.listed.is_empty() && self.asked.is_plain() {
                    p class="quiet" { "There are no verdicts yet. They appear after nodes submit rebuild attestations." }
                } @else if self.listed.is_empty() {
                    p class="quiet" { "None of the files that this page has read match." }
                } @else {
                    (table(&self.listed))
                }
                nav class="pages" aria-label="Older and newer" {
                    @if !self.asked.is_plain() { a href="/" { "← Newest" } }
                    @if let Some(next) = self.next { a href=(self.asked.older(next)) { "Older →" } }
                }
            }
        }
    }

    fn heading(&self) -> String {
        match (self.asked.decision, self.asked.state) {
            (Some(decision), _) => format!("Files with the decision {}", decision.word()),
            (None, Some(state)) => format!("Files with the state {state}"),
            (None, None) if self.asked.attention => "All files that need attention".to_owned(),
            (None, None) => "Newest verdicts".to_owned(),
        }
    }

    /// Renders a tile for each decision, and below them the totals by state.
    fn counts(&self, files: u64) -> Html {
        let states = words::GRAVEST_FIRST.into_iter().filter_map(|state| Some((state, *self.census.states.get(&state)?)));
        html! {
            ul class="counts" aria-label="Files by decision" {
                @for (decision, meaning) in TILES {
                    @let count = self.decisions.get(&decision).copied().unwrap_or(0);
                    li class={ "d-" (decision.name()) @if count == 0 { " none" } } {
                        a href={ "/?decision=" (decision.name()) } {
                            span class="what" { span class="mark" aria-hidden="true" { (words::mark(decision)) } (decision.word()) }
                            span class="n" { (words::number(count)) }
                            span class="detail" { (meaning) }
                        }
                    }
                }
            }
            @if files > 0 {
                p class="states" {
                    @if files > VERDICTS_READ as u64 { "The tiles count the newest " (VERDICTS_READ) " of " (words::number(files)) " files. " }
                    "All files by state:"
                    @for (state, count) in states.filter(|(_, count)| *count > 0) {
                        " " a href={ "/?state=" (state.name()) } title=(state.meaning()) { (words::number(count)) " " (state.name()) }
                    }
                }
            }
        }
    }

    fn needs_attention(&self) -> Html {
        let flags = [("registry-split", self.census.registry_split), ("equivocation", self.census.equivocation)];
        html! {
            section class={ "attention" @if self.attention.is_empty() { " clear" } } aria-labelledby="attention" {
                h2 id="attention" {
                    "Needs attention"
                    @for (flag, count) in flags {
                        @if count > 0 { span class="badge flag" { (words::number(count)) " " (flag) } }
                    }
                }
                (self.advised.render())
                @if self.attention.is_empty() && self.advised.is_empty() {
                    p class="quiet" { "No file needs attention. Canary tests are not counted." }
                } @else if !self.attention.is_empty() {
                    (table(&self.attention))
                    p class="pages" {
                        a href="/incidents" { "What to do about them →" }
                        @if self.more { a href="/?attention=true" { "All files that need attention →" } }
                    }
                }
            }
        }
    }
}

fn count_decisions(store: &Store, policy: &Policy, views: &[VerdictView]) -> Result<BTreeMap<Decision, u64>, StoreError> {
    let mut counts = BTreeMap::new();
    for view in views {
        *counts.entry(Answer::load(store, policy, view)?.decision).or_default() += 1;
    }
    Ok(counts)
}

/// Verdicts that need attention: up to `limit` compromised files, however old, then others among the newest `limit`.
pub(super) fn needing_attention(store: &Store, limit: usize) -> Result<VerdictPage, StoreError> {
    let filter = VerdictFilter { attention: true, limit, ..VerdictFilter::default() };
    let newest = store.verdicts(&filter)?;
    // With their number as its limit, the search ends at the last one.
    let count = store.census().states.get(&State::Compromised).map_or(0, |count| usize::try_from(*count).unwrap_or(limit));
    let mut page = store.verdicts(&VerdictFilter { state: Some(State::Compromised), limit: limit.min(count), ..filter })?;
    page.verdicts.extend(newest.verdicts.into_iter().filter(|view| view.verdict.state != State::Compromised));
    Ok(VerdictPage { next: newest.next, ..page })
}

/// Renders a list of verdicts.
pub(super) fn table(verdicts: &[Listed]) -> Html {
    html! {
        table class="list" {
            (columns(&["Decision", "Package", "Votes", "Since (UTC)", "Log entry"], &["Log entry"]))
            tbody { @for view in verdicts { (row(view)) } }
        }
    }
}

/// Renders the reason why a file does not pass. Renders nothing for a file that passes.
pub(super) fn why(listed: &Listed) -> Html {
    html! { @if listed.answer.decision != Decision::Pass { span class="file" { (words::plain(&words::headline(&listed.view.verdict), 240)) } } }
}

fn row(listed: &Listed) -> Html {
    let view = &listed.view;
    let artifact = &view.verdict.artifact;
    let (name, version) = words::package(&artifact.slot.package);
    html! {
        tr {
            (decision_cell(listed.answer.decision, &view.verdict))
            td data-label="Package" class="pkg" {
                a href=(artifact_path(artifact)) { strong { (name) } " " span class="ver" { (version) } }
                span class="file" { span class="eco" { (words::plain(artifact.slot.package.package_type(), 20)) } " " (words::plain(&words::file(&artifact.slot), 120))
                    @if let Some(origin) = words::origin(&artifact.slot.package) { " from " (origin) }
                    // Two files have this name. Only the digest distinguishes them.
                    @if !view.verdict.other_digests.is_empty() { " " code { (words::short(&artifact.digest.to_string())) "…" } }
                }
                (why(listed))
            }
            td data-label="Votes" class="cast" { (votes(listed)) }
            td data-label="Since (UTC)" class="time" { time datetime=(view.time) { (words::time(view.time)) } }
            td data-label="Log entry" class="num" { (words::number(view.log_index)) }
        }
    }
}
