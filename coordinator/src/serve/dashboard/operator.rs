//! Renders the page of one operator: its disagreements with the quorum, revocations, nodes, marks and newest results.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use maud::{Html, html};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{OperatorId, Timestamp};
use quorate_report::advice::Decision;
use quorate_tally::{Ballot, Policy, Record, State};

use super::declared::Declared;
use super::dissent::{self, Dissents};
use super::layout::{artifact_path, columns, decision_badge, decision_cell, state_name, tally, undecided_cell};
use super::listed::{Answer, Listed};
use super::words;
use crate::store::{NodeSummary, Store, StoreError, StoredMark};

/// Largest numbers of nodes, marks and results on the page. Nodes that were heard last come first.
const NODES_SHOWN: usize = 30;
const MARKS_SHOWN: usize = 30;
const RESULTS_SHOWN: usize = 40;

/// Largest number of disagreements on the page.
const DISSENTS_SHOWN: usize = 15;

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
    /// The number of recent verdicts that the operator contradicts.
    dissent_count: usize,
    /// The newest of those verdicts, each with the operator's vote.
    dissents: Vec<(Listed, Ballot)>,
    /// The operator's results, newest first.
    results: Vec<ResultRow>,
}

/// A result, with the decision and the state of its file if the file has a verdict.
struct ResultRow {
    leaf: u64,
    statement: Arc<VerifiedStatement>,
    decided: Option<(Decision, State)>,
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
        let mut results = Vec::new();
        for (leaf, statement) in last {
            let view = store.verdict(statement.artifact())?;
            let decided = view.map(|view| Answer::load(store, policy, &view).map(|answer| (answer.decision, view.verdict.state)));
            results.push(ResultRow { leaf, statement, decided: decided.transpose()? });
        }
        let contradicted = Dissents::load(store)?;
        let mut dissents = Vec::new();
        for (view, vote) in contradicted.of(operator).take(DISSENTS_SHOWN) {
            dissents.push((Listed::load(store, policy, view.clone())?, vote.ballot.clone()));
        }
        Ok(Some(Self {
            name: policy.name_of(&operator),
            key: operator,
            is_enrolled,
            record: store.record_of(operator)?,
            declared: Declared::by(store, operator),
            nodes,
            marks: store.marks_of(operator)?,
            dissent_count: contradicted.of(operator).count(),
            dissents,
            results,
        }))
    }

    pub(super) fn render(&self, policy: &Policy, now: Timestamp) -> Html {
        html! {
            nav class="crumbs" aria-label="Where you are" { a href="/operators" { "Operators" } " / " (words::plain(&self.name, 64)) }
            section class="lead" {
                h1 class="break" { (words::plain(&self.name, 80)) }
                p class="digest" { code class="break" { (self.key) } }
                p { @if self.is_enrolled { "This operator can vote under this coordinator's policy." } @else { "This operator has no vote under this coordinator's policy." } }
            }
            section aria-labelledby="record" {
                h2 id="record" { "Summary" }
                (self.record())
            }
            @if !self.dissents.is_empty() {
                section aria-labelledby="dissent" { h2 id="dissent" { "Disagreements with the quorum" } (self.dissents()) }
            }
            @if !self.declared.is_empty() {
                section aria-labelledby="declared" {
                    h2 id="declared" { "Revoked keys and retracted attestations" }
                    (self.declared.render(policy, now))
                }
            }
            section aria-labelledby="nodes" { h2 id="nodes" { "Nodes" } (self.nodes()) }
            @if !self.marks.is_empty() { section aria-labelledby="marks" { h2 id="marks" { "Broken rules" } (self.marks()) } }
            section aria-labelledby="results" { h2 id="results" { "Newest rebuild attestations" } (self.results()) }
        }
    }

    /// Renders what speaks for and against the operator.
    fn record(&self) -> Html {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for ResultRow { statement, .. } in &self.results {
            *counts.entry(words::outcome(statement.result()).2).or_default() += 1;
        }
        html! {
            dl {
                dt { "Disagreements" }
                dd {
                    @if self.dissent_count == 0 { "none in recent verdicts" } @else {
                        strong class="warn" { "This operator disagreed with the quorum on " (words::counted(self.dissent_count, "file")) "." }
                    }
                }
                dt { "Independence" }
                dd { @if self.record.is_follower() {
                    span class="badge flag" { "unproven" } " None of this operator's votes was sealed first or confirmed by another operator, so all of them may be copies."
                } @else if self.record.tasks == 0 { "This operator has signed no rebuild attestation yet." } @else { "Nothing suggests that this operator copies the results of others." } }
                dt { "Broken rules" } dd { @if self.marks.is_empty() { "none" } @else { (self.marks.len()) } }
                @if !counts.is_empty() {
                    dt { "Newest rebuild attestations" }
                    dd { @for (at, (outcome, count)) in counts.iter().enumerate() { @if at > 0 { ", " } (outcome.to_lowercase()) ": " (count) } }
                }
            }
        }
    }

    fn dissents(&self) -> Html {
        html! {
            table class="list" {
                (columns(&["Decision", "File", "This operator", "All votes"], &[]))
                tbody { @for (listed, ballot) in &self.dissents {
                    @let verdict = &listed.view.verdict;
                    tr {
                        (decision_cell(listed.answer.decision, verdict))
                        td data-label="File" class="break" { a href=(artifact_path(&verdict.artifact)) { (words::plain(&words::file(&verdict.artifact.slot), 120)) } }
                        td data-label="This operator" { strong class="warn" { (words::ballot(ballot).2) } }
                        td data-label="All votes" { (tally(listed)) }
                    }
                } }
            }
            p class="quiet" {
                @if self.dissent_count > self.dissents.len() { "Only " (self.dissents.len()) " of " (self.dissent_count) " are shown. " }
                (dissent::scope())
            }
        }
    }

    fn nodes(&self) -> Html {
        html! {
            @if self.nodes.is_empty() { p class="quiet" { "No node of this operator has sent results yet." } } @else {
                table class="list" {
                    (columns(&["Node", "Log entries", "Last seen (UTC)", "Certified until", "Journal"], &["Log entries"]))
                    tbody { @for node in self.nodes.iter().take(NODES_SHOWN) {
                        tr {
                            td data-label="Node" { code class="break" { (node.node) } }
                            td data-label="Log entries" class="num" { (words::number(node.entries)) }
                            td data-label="Last seen" class="time" { @if let Some(last) = node.last { (words::time(last)) } @else { "never" } }
                            td data-label="Certified until" class="time" { (words::time(node.certified_until)) }
                            td data-label="Journal" {
                                @if node.equivocated { span class="badge flag" { "conflicting journals" } } @else { "consistent" }
                            }
                        }
                    } }
                }
                @if self.nodes.len() > NODES_SHOWN { p class="quiet" { "Only " (NODES_SHOWN) " of " (self.nodes.len()) " are shown." } }
            }
        }
    }

    fn marks(&self) -> Html {
        html! {
            ul class="names" { @for stored in self.marks.iter().take(MARKS_SHOWN) { li {
                span class="badge flag" { "broken rule" } " " (stored.mark.kind.meaning()) ": "
                a href={ "/package/" (stored.slot.package) } { (words::plain(stored.slot.file.as_str(), 120)) }
                " " code title=(stored.mark.node) { (words::short(&stored.mark.node.to_string())) "…" }
            } } }
            @if self.marks.len() > MARKS_SHOWN { p class="quiet" { "Only " (MARKS_SHOWN) " of " (self.marks.len()) " are shown." } }
        }
    }

    fn results(&self) -> Html {
        html! {
            @if self.results.is_empty() { p class="quiet" { "There are no rebuild attestations yet." } } @else {
                table class="list" {
                    (columns(&["Decision", "File", "This operator", "Finished (UTC)", "Log entry"], &["Log entry"]))
                    tbody { @for ResultRow { leaf, statement, decided } in &self.results {
                        @let (style, mark, says) = words::on_decision(decided.map_or(Decision::Hold, |(decision, _)| decision), words::outcome(statement.result()));
                        tr {
                            @if let Some((decision, state)) = decided {
                                td data-label="Decision" { (decision_badge(*decision)) " " (state_name(*state)) }
                            } @else { (undecided_cell()) }
                            td data-label="File" class="pkg" { a class="break" href=(artifact_path(statement.artifact())) { (words::plain(statement.artifact().slot.file.as_str(), 120)) } }
                            td data-label="This operator" {
                                span class={ "says v-" (style) } { span class="mark" aria-hidden="true" { (mark) } (says) }
                                @if self.declared.silence(statement) { span class="detail" { "does not count any more" } }
                            }
                            td data-label="Finished (UTC)" class="time" { (words::time(statement.result().finished_at)) }
                            td data-label="Log entry" class="num" { (words::number(*leaf)) }
                        }
                    } }
                }
                p class="quiet" { "The newest " (self.results.len()) " are shown. All of them: " code { "quorate incident affected --operator " (self.key) } }
            }
        }
    }
}
