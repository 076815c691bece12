//! Renders the page of one operator: its record, revocations, nodes, marks and newest results.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use maud::{Markup, html};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{OperatorId, Timestamp};
use quorate_tally::{Policy, Record, State};

use super::declared::Declared;
use super::layout::{artifact_path, columns, state_badge};
use super::words;
use crate::store::rows::ArtifactKey;
use crate::store::{NodeSummary, Store, StoreError, StoredMark};

/// Largest numbers of nodes, marks and results on the page. Nodes that were heard last come first.
const NODES_SHOWN: usize = 30;
const MARKS_SHOWN: usize = 30;
const RESULTS_SHOWN: usize = 40;

/// Nodes whose results are read.
const NODES_READ: usize = 10;

/// The data of the page.
pub(super) struct Operator {
    pub name: String,
    key: OperatorId,
    is_enrolled: bool,
    record: Record,
    declared: Declared,
    nodes: Vec<NodeSummary>,
    marks: Vec<StoredMark>,
    /// Results with their log entries and the verdicts on their files, newest first.
    results: Vec<(u64, Arc<VerifiedStatement>, Option<State>)>,
}

impl Operator {
    /// Reads an operator. `None`: it neither can vote nor has sent anything.
    pub(super) fn load(store: &Store, policy: &Policy, operator: OperatorId) -> Result<Option<Self>, StoreError> {
        let mut nodes = store.nodes_last_seen(operator)?;
        let is_enrolled = policy.enrolled().contains(&operator);
        if nodes.is_empty() && !is_enrolled {
            return Ok(None);
        }
        nodes.sort_by_key(|node| Reverse(node.last));
        let last = store.last_results(nodes.iter().take(NODES_READ).map(|node| node.node), RESULTS_SHOWN)?;
        let state_of = |statement: &VerifiedStatement| store.verdict_row(&ArtifactKey::of(statement.artifact()));
        let results =
            last.into_iter().map(|(leaf, statement)| Ok((leaf, Arc::clone(&statement), state_of(&statement)?.map(|row| row.state))));
        Ok(Some(Self {
            name: policy.name_of(&operator),
            key: operator,
            is_enrolled,
            record: store.record_of(operator)?,
            declared: Declared::by(store, operator),
            nodes,
            marks: store.marks_of(operator)?,
            results: results.collect::<Result<_, StoreError>>()?,
        }))
    }

    pub(super) fn render(&self, policy: &Policy, now: Timestamp) -> Markup {
        html! {
            nav class="crumbs" aria-label="Where you are" { a href="/operators" { "Operators" } " / " (words::plain(&self.name, 64)) }
            section class="lead" {
                h1 class="break" { (words::plain(&self.name, 80)) }
                p class="digest" { code class="break" { (self.key) } }
                p { @if self.is_enrolled { "This operator can vote under this coordinator's policy." } @else { "This operator has no vote under this coordinator's policy." } }
            }
            section aria-labelledby="record" {
                h2 id="record" { "Record" }
                (self.record())
            }
            @if !self.declared.is_empty() {
                section aria-labelledby="declared" {
                    h2 id="declared" { "Revoked keys and retracted results" }
                    (self.declared.render(policy, now))
                }
            }
            section aria-labelledby="nodes" { h2 id="nodes" { "Nodes" } (self.nodes()) }
            @if !self.marks.is_empty() { section aria-labelledby="marks" { h2 id="marks" { "Broken rules" } (self.marks()) } }
            section aria-labelledby="results" { h2 id="results" { "Newest results" } (self.results()) }
        }
    }

    /// Renders what speaks for and against the operator.
    fn record(&self) -> Markup {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for (_, statement, _) in &self.results {
            *counts.entry(words::outcome(statement.result()).2).or_default() += 1;
        }
        html! {
            dl {
                dt { "Own work" }
                dd { @if self.record.is_follower() {
                    span class="badge flag" { "follower" } " It has many results, and none of its votes was blind or witnessed. All of them may be copies."
                } @else if self.record.tasks == 0 { "No results yet." } @else { "Nothing suggests that it copies results." } }
                dt { "Broken rules" } dd { @if self.marks.is_empty() { "none" } @else { (self.marks.len()) } }
                @if !counts.is_empty() {
                    dt { "Newest results" }
                    dd { @for (at, (outcome, count)) in counts.iter().enumerate() { @if at > 0 { ", " } (outcome.to_lowercase()) " " (count) } }
                }
            }
        }
    }

    fn nodes(&self) -> Markup {
        html! {
            @if self.nodes.is_empty() { p class="quiet" { "No node of this operator has sent results yet." } } @else {
                table class="list" {
                    (columns(&["Node", "Entries", "Last heard (UTC)", "Certified until", "Feed"], &["Entries"]))
                    tbody { @for node in self.nodes.iter().take(NODES_SHOWN) {
                        tr {
                            td data-label="Node" { code class="break" { (node.node) } }
                            td data-label="Entries" class="num" { (words::number(node.entries)) }
                            td data-label="Last heard" class="time" { @if let Some(last) = node.last { (words::time(last)) } @else { "never" } }
                            td data-label="Certified until" class="time" { (words::time(node.certified_until)) }
                            td data-label="Feed" {
                                @if node.equivocated { span class="badge flag" { "two histories" } } @else { span class="says v-agree" { span class="mark" aria-hidden="true" { "✓" } "one history" } }
                            }
                        }
                    } }
                }
                @if self.nodes.len() > NODES_SHOWN { p class="quiet" { "Only " (NODES_SHOWN) " of " (self.nodes.len()) " are shown." } }
            }
        }
    }

    fn marks(&self) -> Markup {
        html! {
            ul class="names" { @for stored in self.marks.iter().take(MARKS_SHOWN) { li {
                span class="badge flag" { (stored.mark.kind) } " " (words::broken(stored.mark.kind)) ": "
                a href={ "/package/" (stored.slot.package) } { (words::plain(stored.slot.file.as_str(), 120)) }
                " " code title=(stored.mark.node) { (words::short(&stored.mark.node.to_string())) "…" }
            } } }
            @if self.marks.len() > MARKS_SHOWN { p class="quiet" { "Only " (MARKS_SHOWN) " of " (self.marks.len()) " are shown." } }
        }
    }

    fn results(&self) -> Markup {
        html! {
            @if self.results.is_empty() { p class="quiet" { "There are no results yet." } } @else {
                table class="list" {
                    (columns(&["Result", "File", "Verdict", "Finished (UTC)", "Log entry"], &["Log entry"]))
                    tbody { @for (leaf, statement, state) in &self.results {
                        @let (style, mark, says) = words::on_state(state.unwrap_or(State::Pending), words::outcome(statement.result()));
                        tr {
                            td data-label="Result" { span class={ "says v-" (style) } { span class="mark" aria-hidden="true" { (mark) } (says) } @if self.declared.silence(statement) { span class="detail" { "does not count any more" } } }
                            td data-label="File" class="pkg" { a class="break" href=(artifact_path(statement.artifact())) { (words::plain(statement.artifact().slot.file.as_str(), 120)) } }
                            td data-label="Verdict" { @if let Some(state) = state { (state_badge(*state)) } @else { "–" } }
                            td data-label="Finished (UTC)" class="time" { (words::time(statement.result().finished_at)) }
                            td data-label="Log entry" class="num" { (words::number(*leaf)) }
                        }
                    } }
                }
                p class="quiet" { "The newest " (self.results.len()) " are shown. All of them: " code { "quorate affected --operator " (self.key) } }
            }
        }
    }
}
