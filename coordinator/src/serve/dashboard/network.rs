//! The page `/network`: whether the log grows and is witnessed, which nodes are silent, and which files wait for results.

use std::time::Duration;

use maud::{Html, html};
use quorate_proto::{OperatorId, Timestamp};
use quorate_tally::{Policy, State};
use quorate_tlog::SignedNote;

use super::layout::{columns, operator_path};
use super::listed::Listed;
use super::verdict_list::table;
use super::words;
use crate::store::{NodeSummary, Store, StoreError, VerdictFilter};

/// A node is silent if it has signed nothing for this time.
const SILENT_AFTER: Duration = Duration::from_hours(24);

/// Largest numbers of nodes and waiting files on the page.
const NODES_SHOWN: usize = 80;
const WAITING_SHOWN: usize = 20;

/// Length of a timestamped Ed25519 cosignature. A plain signature has no time before it.
const COSIGNATURE_BYTES: usize = 8 + 64;

/// The data of the page.
pub(super) struct Network {
    size: u64,
    shown_size: u64,
    /// Names of the witnesses that cosigned the served checkpoint, with the time of each signature.
    witnesses: Vec<(String, Option<Timestamp>)>,
    is_witnessed: bool,
    is_damaged: bool,
    /// Nodes with their operators, the longest silence first. Operators that were never heard have no node.
    nodes: Vec<(String, OperatorId, Option<NodeSummary>)>,
    waiting: u64,
    newest_waiting: Vec<Listed>,
}

impl Network {
    pub(super) fn load(store: &Store, policy: &Policy) -> Result<Self, StoreError> {
        let mut nodes = Vec::new();
        for operator in policy.enrolled() {
            let (name, found) = (policy.name_of(operator), store.nodes_last_seen(*operator)?);
            if found.is_empty() {
                nodes.push((name.clone(), *operator, None));
            }
            nodes.extend(found.into_iter().map(|node| (name.clone(), *operator, Some(node))));
        }
        nodes.sort_by_key(|(name, _, node)| (node.as_ref().and_then(|node| node.last), name.clone()));
        let waiting = store.census().states.get(&State::Pending).copied().unwrap_or(0);
        // With their number as its limit, the search ends at the last one.
        let limit = usize::try_from(waiting).unwrap_or(WAITING_SHOWN).min(WAITING_SHOWN);
        let newest_waiting = store.verdicts(&VerdictFilter { state: Some(State::Pending), limit, ..VerdictFilter::default() })?.verdicts;
        let newest_waiting = Listed::all(store, policy, newest_waiting)?;
        let shown = store.log().shown();
        Ok(Self {
            size: store.log().published().head.size,
            shown_size: shown.head.size,
            witnesses: cosigners(&shown.note),
            is_witnessed: store.log().follow_witnessed().is_some(),
            is_damaged: store.damaged().is_some(),
            nodes,
            waiting,
            newest_waiting,
        })
    }

    pub(super) fn render(&self, now: Timestamp) -> Html {
        html! {
            section class="lead" {
                h1 { "Health of the network" }
                @if self.is_damaged { p class="alarm" { "The index is damaged and is being rebuilt from the log. Some pages are not available until then." } }
            }
            section aria-labelledby="log" { h2 id="log" { "Transparency log" } (self.log()) }
            section aria-labelledby="nodes" { h2 id="nodes" { "Nodes" } (self.nodes(now)) }
            section aria-labelledby="waiting" {
                h2 id="waiting" { "Files that are waiting for rebuilds" }
                @if self.waiting == 0 { p class="quiet" { "No file is waiting." } } @else {
                    p { strong { (words::number(self.waiting)) } @if self.waiting == 1 { " file has" } @else { " files have" } " too few rebuild attestations for a verdict." }
                    (table(&self.newest_waiting))
                    @if self.waiting > self.newest_waiting.len() as u64 { p class="quiet" { "Only the newest are shown. " a href="/?state=pending" { "All waiting files" } } }
                }
            }
        }
    }

    fn log(&self) -> Html {
        let last = self.witnesses.iter().filter_map(|(_, time)| *time).max();
        html! {
            dl {
                dt { "Entries" } dd { (words::number(self.size)) }
                dt { "Last checkpoint" }
                dd {
                    @if self.shown_size == 0 && self.size > 0 { span class="warn" { "Clients get no checkpoint: too few witnesses have cosigned the first one." } } @else {
                        a href="/checkpoint" { "at size " (words::number(self.shown_size)) }
                        @if self.shown_size < self.size { ", " (words::number(self.size - self.shown_size)) " entries behind the log" }
                    }
                }
                dt { "Witnesses" }
                dd {
                    @if !self.is_witnessed { "This coordinator asks no witnesses. Nodes still compare the checkpoints that they see." }
                    @else if self.witnesses.is_empty() { "none has cosigned the last checkpoint" }
                    @else { (self.witnesses.len()) " cosigned the last checkpoint" @if let Some(last) = last { ", the last one at " (words::time(last)) " UTC" }
                        ul class="names" { @for (name, _) in &self.witnesses { li { (words::plain(name, 100)) } } }
                    }
                }
            }
        }
    }

    fn nodes(&self, now: Timestamp) -> Html {
        let is_heard = |last: Option<Timestamp>| last.is_some_and(|last| last.plus(SILENT_AFTER) >= now);
        let nodes: Vec<_> = self.nodes.iter().filter_map(|(_, _, node)| node.as_ref()).collect();
        let heard = nodes.iter().filter(|node| is_heard(node.last)).count();
        html! {
            p { strong { (heard) } " of " strong { (nodes.len()) } " nodes signed something in the last 24 hours. Silent nodes come first." }
            table class="list" {
                (columns(&["State", "Operator", "Node", "Last seen (UTC)"], &[]))
                tbody { @for (name, operator, node) in self.nodes.iter().take(NODES_SHOWN) {
                    @let last = node.as_ref().and_then(|node| node.last);
                    tr {
                        td data-label="State" { @match node {
                            _ if is_heard(last) => span class="says v-neutral" { span class="mark" aria-hidden="true" { "●" } "active" },
                            Some(node) if node.certified_until < now => span class="says v-absent" { span class="mark" aria-hidden="true" { "·" } "certificate expired" },
                            _ => span class="says v-failed" { span class="mark" aria-hidden="true" { "×" } "silent" },
                        } }
                        td data-label="Operator" class="break" { a href=(operator_path(operator)) { (words::plain(name, 64)) } }
                        td data-label="Node" { @match node {
                            Some(node) => code title=(node.node) { (words::short(&node.node.to_string())) "…" },
                            None => span class="quiet" { "none yet" },
                        } }
                        td data-label="Last seen" class="time" { @if let Some(last) = last { (words::time(last)) } @else { "never" } }
                    }
                } }
            }
            @if self.nodes.len() > NODES_SHOWN { p class="quiet" { "Only " (NODES_SHOWN) " of " (self.nodes.len()) " are shown." } }
        }
    }
}

/// Reads the witnesses from the signature lines of a checkpoint. The coordinator verified them before it served the checkpoint.
fn cosigners(note: &[u8]) -> Vec<(String, Option<Timestamp>)> {
    let Ok(note) = SignedNote::parse(note) else { return Vec::new() };
    let lines = note.signatures().iter().filter(|line| line.as_bytes().len() == COSIGNATURE_BYTES);
    let time = |bytes: &[u8]| bytes.first_chunk().and_then(|seconds| i64::try_from(u64::from_be_bytes(*seconds)).ok());
    lines.map(|line| (line.name().to_string(), time(line.as_bytes()).map(Timestamp::from_unix_seconds))).collect()
}
