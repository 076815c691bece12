//! The promises that must hold at the end of a run. Each is a function whose name is the promise.
//!
//! An invariant sees the whole world. If it is broken, it returns how.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_proto::entry::VerifiedEntry;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{Digest, NodeId, TaskId};
use quorate_tally::State;

use crate::roles::Role;
use crate::world::{Files, World};

/// A broken promise.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokenPromise {
    /// The name of the function.
    pub promise: &'static str,
    /// How the promise is broken.
    pub how: String,
}

/// The result of an invariant. The error says how it is broken.
pub type PromiseResult = Result<(), String>;

/// Checks invariants, and returns the broken ones.
#[macro_export]
macro_rules! promises {
    ($($promise:ident($($argument:expr),*)),* $(,)?) => {{
        let mut broken: Vec<$crate::invariants::BrokenPromise> = Vec::new();
        $(if let Err(how) = $promise($($argument),*) {
            broken.push($crate::invariants::BrokenPromise { promise: stringify!($promise), how });
        })*
        broken
    }};
}

/// Joins the first three messages, so that a report stays short.
fn report(broken: impl Iterator<Item = String>) -> PromiseResult {
    let mut first: Vec<String> = broken.take(4).collect();
    match first.len() {
        0 => Ok(()),
        4 => {
            "…".clone_into(&mut first[3]);
            Err(first.join("; "))
        }
        _ => Err(first.join("; ")),
    }
}

/// Every durable entry of an honest node reaches all honest nodes, even if gossip lost it.
pub fn every_honest_entry_reaches_every_honest_node(world: &World) -> PromiseResult {
    let honest: Vec<usize> = world.honest().collect();
    let missing = world.observed.honest_entries.iter().flat_map(|entry| {
        let lacks = |node: &&usize| !world.nodes[**node].store.has(entry.item, &world.items);
        honest
            .iter()
            .filter(lacks)
            .map(move |node| format!("node {node} lacks the entry that node {} signed at {:?}", entry.author, entry.signed_at))
            .collect::<Vec<_>>()
    });
    report(missing)
}

/// Every honest node has all files that results of honest nodes name.
pub fn every_named_file_reaches_every_honest_node(world: &World) -> PromiseResult {
    if world.setup().files == Files::None {
        return Ok(());
    }
    let honest: Vec<usize> = world.honest().collect();
    let named = world.observed.honest_entries.iter().flat_map(|entry| {
        let files = world.items.verified(entry.item).as_ref().map_or_default(|verified| verified.evidence());
        let pairs = honest.iter().flat_map(|node| files.iter().map(move |file| (*node, *file)));
        let lacking = pairs.filter(|(node, file)| world.nodes[*node].store.file(*file).is_none());
        lacking
            .map(|(node, _)| format!("node {node} lacks a file that node {} named at {:?}", entry.author, entry.signed_at))
            .collect::<Vec<_>>()
    });
    report(named)
}

/// No honest node is blamed by another honest node, accused of two histories, or stopped because somebody else uses its key.
pub fn no_honest_node_is_blamed(world: &World) -> PromiseResult {
    let is_honest = |node: &usize| world.nodes[*node].is_honest();
    let blamed = world.observed.blames.iter().filter(|blame| is_honest(&blame.of));
    let blamed = blamed.map(|blame| format!("node {} blames honest node {} for {}", blame.by, blame.of, blame.reason));
    let accused = world.honest().flat_map(|by| {
        let innocent = world.nodes[by].store.equivocators().filter(|id| world.honest().any(|node| world.nodes[node].id() == *id));
        innocent.map(move |id| format!("node {by} has a proof against honest node {id}")).collect::<Vec<_>>()
    });
    let halted = world.honest().filter(|node| world.nodes[*node].store.is_halted());
    let halted = halted.map(|node| format!("honest node {node} stopped signing, because it received an unknown entry with its own key"));
    report(blamed.chain(accused).chain(halted))
}

/// At every honest node, each feed is a chain of one node's entries without gaps.
pub fn every_stored_feed_is_complete_and_in_order(world: &World) -> PromiseResult {
    let broken = world.honest().flat_map(|number| {
        let store = &world.nodes[number].store;
        let feeds = store.nodes().filter(|id| {
            let mut previous = None;
            let in_place = |(sequence, item): (u64, _)| {
                world.items.verified(item).as_ref().is_ok_and(|verified| {
                    let position = verified.position();
                    let is_next = position.node == *id && position.sequence == sequence && position.previous == previous;
                    previous = Some(verified.digest());
                    is_next
                })
            };
            !(0..).zip(store.feed(*id)).all(in_place)
        });
        feeds.map(|id| format!("node {number} has a feed of {id} with a missing or wrong entry")).collect::<Vec<_>>()
    });
    report(broken)
}

/// A node that has built a task checks the results of other operators, each once (`docs/spec/build-witness.md`). It skips results that
/// open a commitment which its own result names, because those were fixed before its own result was public.
pub fn builders_check_every_result_of_others_once(world: &World) -> PromiseResult {
    report(world.honest().flat_map(|number| Checks::of(world, number).broken(world, number)))
}

/// The builds and checks of one node.
#[derive(Default)]
struct Checks {
    /// For each task that the node has built, the commitments that its result names.
    built: BTreeMap<TaskId, BTreeSet<Digest>>,
    /// Number of checks of each result.
    counts: BTreeMap<Digest, usize>,
}

impl Checks {
    /// Reads the builds and checks from the node's own feed.
    fn of(world: &World, number: usize) -> Self {
        let mut checks = Self::default();
        for entry in entries(world, number, world.nodes[number].id()) {
            match entry {
                VerifiedEntry::Result(result) if result.result().build_witness.is_some() => {
                    let seen = result.result().reveals.iter().flat_map(|reveals| reveals.seen.iter().copied()).collect();
                    checks.built.insert(TaskId::of(&result.artifact().slot), seen);
                }
                VerifiedEntry::Check(check) => *checks.counts.entry(check.check().checked.statement).or_default() += 1,
                VerifiedEntry::Result(_) | VerifiedEntry::Commitment(_) => {}
            }
        }
        checks
    }

    /// Lists results of others with a missing, repeated or needless check.
    fn broken(&self, world: &World, number: usize) -> Vec<String> {
        let node = &world.nodes[number];
        let mut broken = Vec::new();
        for id in node.store.nodes().filter(|id| *id != node.id()) {
            let mut commitments = BTreeMap::new();
            for entry in entries(world, number, id) {
                match entry {
                    VerifiedEntry::Commitment(entry) => drop(commitments.insert(entry.position().sequence, entry.digest())),
                    VerifiedEntry::Result(result) if result.operator() != node.member.operator() => {
                        let opens = result.result().reveals.as_ref().and_then(|reveals| commitments.get(&reveals.sequence));
                        broken.extend(self.miscounted(result, opens).map(|how| format!("node {number} {how} a result of {id}")));
                    }
                    VerifiedEntry::Result(_) | VerifiedEntry::Check(_) => {}
                }
            }
        }
        broken
    }

    /// Returns what is wrong with the checks of a result.
    fn miscounted(&self, result: &VerifiedStatement, opens: Option<&Digest>) -> Option<&'static str> {
        let seen = self.built.get(&TaskId::of(&result.artifact().slot)).filter(|_| result.result().build_witness.is_some());
        let must_check = seen.is_some_and(|seen| !opens.is_some_and(|commitment| seen.contains(commitment)));
        match (must_check, self.counts.get(&result.digest()).copied().unwrap_or_default()) {
            (true, 1) | (false, 0) => None,
            (true, 0) => Some("has not checked"),
            (true, _) => Some("has checked more than once"),
            (false, _) => Some("must not check, but has checked"),
        }
    }
}

fn entries(world: &World, number: usize, feed: NodeId) -> impl Iterator<Item = &VerifiedEntry> {
    world.nodes[number].store.feed(feed).filter_map(|item| world.items.verified(item).as_deref().ok())
}

/// The pauses between requests to a liar double. It gets a few requests per minute and not thousands.
pub fn a_liar_gets_few_requests(world: &World) -> PromiseResult {
    let limit = 40 + world.now.as_secs() / 5;
    let asked = world
        .observed
        .sync_requests
        .iter()
        .filter(|((by, of), count)| world.nodes[*by].is_honest() && world.nodes[*of].role == Role::Liar && **count > limit);
    report(asked.map(|((by, of), count)| format!("node {by} sent {count} requests to liar {of}, limit {limit}")))
}

/// Nodes ignore items of a spammer above its rate.
pub fn items_of_a_spammer_are_limited_to_its_rate(world: &World) -> PromiseResult {
    // The rate limit of a peer: 512 items at once, and 128 per second.
    let limit = 512 + 128 * (world.now.as_secs() + 1);
    let costly =
        world.observed.processed_items.iter().filter(|((_, from), count)| world.nodes[*from].role == Role::Spammer && **count > limit);
    report(costly.map(|((by, from), count)| format!("node {by} processed {count} items of spammer {from}, limit {limit}")))
}

/// After a restart, every witness continues from its stored state.
pub fn every_witness_continues_after_a_restart(world: &World) -> PromiseResult {
    match world.observed.failed_witness_restarts {
        0 => Ok(()),
        count => Err(format!("{count} restarts of witnesses failed: the stored state must be readable")),
    }
}

/// The verdict `reproduced` is published for an artifact exactly when a quorum of operators got the published bytes.
pub fn reproduced_is_published_exactly_when_a_quorum_agrees(world: &World) -> PromiseResult {
    let Some(coordinator) = &world.coordinator else { return Ok(()) };
    let threshold = coordinator.policy().threshold();
    let operators_that_agree = |artifact| {
        let about = world.observed.honest_entries.iter().filter(move |entry| entry.artifact == artifact);
        about.map(|entry| world.nodes[entry.author].member.operator()).collect::<BTreeSet<_>>().len()
    };
    let early = coordinator
        .published()
        .iter()
        .filter(|verdict| verdict.state == State::Reproduced && operators_that_agree(verdict.artifact.clone()) < threshold);
    let early = early.map(|verdict| format!("`reproduced` is published for {} without a quorum", verdict.artifact.slot.file));
    let artifacts: BTreeSet<_> = world.observed.honest_entries.iter().map(|entry| entry.artifact.clone()).collect();
    let has_verdict =
        |artifact| coordinator.published().iter().any(|verdict| verdict.artifact == artifact && verdict.state == State::Reproduced);
    let late =
        artifacts.into_iter().filter(|artifact| operators_that_agree(artifact.clone()) >= threshold && !has_verdict(artifact.clone()));
    let late: Vec<_> =
        late.map(|artifact| format!("`reproduced` is not published for {}, which has a quorum", artifact.slot.file)).collect();
    report(early.chain(late))
}

/// A late node is sent at most 1.1 times the size of the results. Lost and repeated messages count too.
pub fn a_late_node_receives_at_most_1_1_times_the_results(world: &World) -> PromiseResult {
    let ratio = |node: usize| world.bytes_to(node) * 1000 / results_bytes(world).max(1);
    let over = world.nodes_with(Role::Late).into_iter().map(|node| (node, ratio(node))).filter(|(_, ratio)| *ratio > 1100);
    report(over.map(|(node, ratio)| format!("node {node} was sent {ratio} ‰ of the size of the results, limit 1100 ‰")))
}

/// Returns the encoded size of all entries of honest nodes.
pub fn results_bytes(world: &World) -> u64 {
    world.observed.honest_entries.iter().map(|entry| world.items.bytes(entry.item) as u64).sum()
}

/// Every honest node has the proof of the log's two histories within `span` after it could first have it.
pub fn two_histories_of_the_log_are_proven_everywhere_within(world: &World, span: Duration) -> PromiseResult {
    report(world.honest().filter_map(|node| {
        let proven = world.observed.log_proven.get(&node);
        let late = lateness(world.observed.provable.log.get(&node), proven, span)?;
        Some(format!("node {node} must prove the two histories of the log within {span:?}: {late}"))
    }))
}

/// Every honest node has the proof of a feed's two histories within `span` after it could first have it.
pub fn two_histories_of_a_feed_are_proven_everywhere_within(world: &World, span: Duration) -> PromiseResult {
    let pairs = world.nodes_with(Role::Equivocator).into_iter().flat_map(|equivocator| world.honest().map(move |node| (node, equivocator)));
    report(pairs.filter_map(|(node, equivocator)| {
        let proven = world.observed.feed_proven.get(&(node, world.nodes[equivocator].id()));
        let late = lateness(world.observed.provable.feed.get(&node), proven, span)?;
        Some(format!("node {node} must prove the two histories of node {equivocator} within {span:?}: {late}"))
    }))
}

/// Returns how a proof is late. Returns `None` if it is in time.
fn lateness(provable: Option<&Duration>, proven: Option<&Duration>, span: Duration) -> Option<String> {
    match (provable, proven) {
        (None, _) => Some("it was never connected with holders of both histories".to_owned()),
        (Some(_), None) => Some("it has no proof".to_owned()),
        (Some(provable), Some(proven)) if *proven > *provable + span => Some(format!("it took {:?}", proven.saturating_sub(*provable))),
        _ => None,
    }
}
