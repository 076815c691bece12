//! The page `/verdicts`: the newest verdicts on rebuilt files.

use maud::{Html, html};
use quorate_report::advice::Decision;
use quorate_tally::{Policy, State};
use serde::Deserialize;

use super::layout::{artifact_path, columns, decision_cell, votes};
use super::listed::{Answer, Listed};
use super::words;
use crate::serve::site::ApiError;
use crate::store::rows::state_named;
use crate::store::{Census, Store, StoreError, VerdictFilter, VerdictPage};

const RECENT_SHOWN: usize = 30;

/// The number of verdicts that a page reads to count or select among them. Decisions change with time, so the index has no totals.
pub(super) const VERDICTS_READ: usize = 200;

const DECISIONS: [Decision; 3] = [Decision::Fail, Decision::Hold, Decision::Pass];

#[derive(Deserialize)]
pub(crate) struct VerdictQuery {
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
pub(super) struct VerdictList {
    census: Census,
    listed: Vec<Listed>,
    /// Where the next page begins.
    next: Option<u64>,
    asked: Asked,
}

impl VerdictQuery {
    pub(super) const fn is_empty(&self) -> bool {
        self.decision.is_none() && self.state.is_none() && !self.attention && self.before.is_none()
    }

    pub(super) fn check(&self) -> Result<Asked, ApiError> {
        let unknown = |name: &str| ApiError::not_found(format!("there is no state `{name}`"));
        let state = self.state.as_deref().map(|name| state_named(name).ok_or_else(|| unknown(name))).transpose()?;
        let named = |name: &str| {
            let known = DECISIONS.into_iter().find(|decision| decision.name() == name);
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
        format!("/verdicts?{decision}{state}{attention}before={before}")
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

impl VerdictList {
    pub(super) fn load(store: &Store, policy: &Policy, asked: &Asked) -> Result<Self, StoreError> {
        let page = asked.page(store, policy)?;
        Ok(Self { census: store.census(), listed: Listed::all(store, policy, page.verdicts)?, next: page.next, asked: *asked })
    }

    pub(super) fn render(&self) -> Html {
        html! {
            section class="lead" {
                h1 { "Verdicts" }
                p class="sub" {
                    "Each file that an operator has rebuilt gets a verdict. These decisions are those of " code { "quorate verify" }
                    ", which counts only rebuilds. The page of a package also counts source comparisons."
                }
                (self.filters())
            }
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
                    @if !self.asked.is_plain() { a href="/verdicts" { "← Newest" } }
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

    /// Renders links that select verdicts, with the totals by state and by flag.
    fn filters(&self) -> Html {
        let states = words::GRAVEST_FIRST.into_iter().filter_map(|state| Some((state, *self.census.states.get(&state)?)));
        let flags = [("registry-split", self.census.registry_split), ("equivocation", self.census.equivocation)];
        html! {
            p class="states" { "By decision:" @for decision in DECISIONS { " " a href={ "/verdicts?decision=" (decision.name()) } { (decision.word()) } } }
            p class="states" {
                "By state:"
                @for (state, count) in states.filter(|(_, count)| *count > 0) {
                    " " a href={ "/verdicts?state=" (state.name()) } title=(state.meaning()) { (words::number(count)) " " (state.name()) }
                }
                @for (flag, count) in flags { @if count > 0 { " " span class="badge flag" { (words::number(count)) " " (flag) } } }
            }
        }
    }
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
fn why(listed: &Listed) -> Html {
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
