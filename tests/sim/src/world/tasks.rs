//! Tasks on the mesh: building, committing and revealing.
//!
//! The real code of `quorate_proto::hold` decides whether a node commits and when it reveals. It gets every entry in the order in which
//! the node receives it.

use std::collections::btree_map::Entry;
use std::rc::Rc;
use std::time::Duration;

use quorate_proto::claims::Claims;
use quorate_proto::commitment::{Commitment, Reveals, Secret, outcome_digest};
use quorate_proto::dsse::Envelope;
use quorate_proto::entry::VerifiedEntry;
use quorate_proto::hold::{Decision, Sightings};
use quorate_proto::result::Outcome;
use quorate_proto::verified::{FeedItem, VerifiedStatement};
use quorate_proto::{TaskId, Timestamp};

use super::{NodeEvent, World, WorldEvent};
use crate::items::ItemId;
use crate::node::Power;
use crate::task::{Finding, Hold, Method, Task, nonce};
use crate::timing::NODE_WRITE;

/// Longest pause before a node that does not build publishes a result.
const PRETENDED_BUILD_MAX: Duration = Duration::from_secs(3);

/// Shortest time of a build.
pub(super) const BUILD_MIN: Duration = Duration::from_secs(5);
/// Longest time of a build.
pub(super) const BUILD_MAX: Duration = Duration::from_secs(90);

impl World {
    /// Publishes a release. Every node notices it within ten seconds.
    pub(super) fn publish_release(&mut self, task: Task) {
        self.begin_task(task);
        for node in 0..self.rebuilder_count() {
            let noticed = self.random.between(Duration::ZERO, Duration::from_secs(10));
            let built = match self.nodes[node].method {
                Method::Build if self.sharing.is_some() => {
                    self.schedule(self.now + noticed, WorldEvent::Consider(node, task, None));
                    continue;
                }
                Method::Build | Method::CommitFalsely => self.random.between(BUILD_MIN, BUILD_MAX),
                Method::AlwaysAgree | Method::Guess => self.random.between(Duration::ZERO, PRETENDED_BUILD_MAX),
                Method::Copy => continue,
            };
            self.schedule(self.now + noticed + built, WorldEvent::Built(node, task));
        }
    }

    /// Commits to a result or publishes it. The result of a dishonest node may be invented.
    pub(super) fn on_built(&mut self, number: usize, task: Task) {
        // A stopped node continues its build later.
        if self.nodes[number].power == Power::Off {
            return self.schedule(self.now + Duration::from_secs(10), WorldEvent::Built(number, task));
        }
        let finding = match self.nodes[number].method {
            Method::AlwaysAgree | Method::Guess => Finding::Identical(task.number),
            Method::Build | Method::CommitFalsely | Method::Copy => task.honest_finding,
        };
        if self.nodes[number].memory.sightings.may_commit(&finding.task()) {
            self.commit(number, finding);
        } else {
            self.publish_result(number, finding, None);
        }
    }

    fn commit(&mut self, number: usize, finding: Finding) {
        let Some(terms) = self.terms else { return self.publish_result(number, finding, None) };
        let (now, seed) = (self.clock(number), self.setup.seed);
        let (artifact, task_id) = (finding.artifact(), finding.task());
        let node = &mut self.nodes[number];
        let feed = node.store.position(node.id());
        let nonce = nonce(seed, number, &artifact);
        let committed = if node.method == Method::CommitFalsely { finding.opposite() } else { finding };
        let outcome = outcome_digest(artifact.digest, &committed.outcome(&artifact));
        let (operator, id) = (node.member.operator(), node.id());
        let commitment = Commitment {
            package: artifact.slot.package,
            file: artifact.slot.file,
            operator,
            commitment: Secret { operator, node: id, task: task_id, outcome, nonce }.commitment(),
            signed_at: now.whole_seconds(),
            promise: terms.promise(now),
            feed,
        };
        node.memory.sightings.hold(task_id);
        let sighting = node.memory.sightings.sighting(&task_id).cloned().unwrap_or_default();
        // The result is durable before the commitment is public. After a crash the node could not keep its promise otherwise.
        node.holds.insert(task_id, Hold { finding, nonce, promise: commitment.promise, sequence: feed.sequence, sighting });
        let envelope = Envelope::sign(commitment.into_statement().to_payload(), node.member.key()).bytes().to_vec();
        let item = self.items.intern(&FeedItem { certificate: node.member.certificate().to_vec(), envelope });
        self.publish_entry(number, finding, item);
        self.decide_reveal(number, task_id);
    }

    /// Appends an entry to the node's own feed, and gossips it once it is durable.
    pub(super) fn publish_entry(&mut self, number: usize, finding: Finding, item: ItemId) {
        if !self.nodes[number].store.append_own(item, &self.items) {
            return;
        }
        self.record_honest_entry(number, finding, item);
        self.nodes[number].memory.seen_items.insert(item);
        if !self.tasks.is_empty() {
            self.on_new_entry(number, item);
        }
        self.plan_store_read(number);
        self.schedule_inside(number, NODE_WRITE, NodeEvent::PassOn(item, None));
    }

    /// Passes a new entry to the code that decides about commitments and checks. The node may reveal a result after it.
    pub(super) fn on_new_entry(&mut self, number: usize, item: ItemId) {
        let Ok(entry) = self.items.verified(item).clone() else { return };
        if let Some(result) = entry.result() {
            self.on_answer(number, result);
        }
        let now = self.clock(number);
        let node = &mut self.nodes[number];
        node.memory.sightings.saw(&entry, now);
        node.memory.claims.saw(&entry);
        let task_id = task_of(&entry);
        if let Some(hold) = node.holds.get_mut(&task_id) {
            hold.sighting = node.memory.sightings.sighting(&task_id).cloned().unwrap_or_default();
            self.decide_reveal(number, task_id);
        } else if let (Method::Copy, Some(first)) = (node.method, entry.result()) {
            self.copy_result(number, first);
        }
        self.plan_checks(number);
    }

    /// Reveals a waiting result, or schedules the next decision.
    pub(super) fn decide_reveal(&mut self, number: usize, task_id: TaskId) {
        let (Some(terms), now) = (self.terms, self.clock(number)) else { return };
        let node = &self.nodes[number];
        let Some(hold) = node.holds.get(&task_id) else { return };
        match node.memory.sightings.decide(&task_id, &hold.promise, terms.settle, now) {
            Decision::Wait { until } => {
                let seconds = u64::try_from(until.unix_seconds() - now.unix_seconds()).unwrap_or(0);
                self.schedule_inside(number, Duration::from_secs(seconds.max(1)), NodeEvent::DecideReveal(task_id));
            }
            Decision::Reveal(sighting) => {
                let (finding, reveals) = (hold.finding, sighting.reveals(hold.sequence, hold.nonce));
                self.reveal(number, finding, task_id, reveals);
            }
        }
    }

    /// Reveals a result. A node that has guessed wrongly publishes nothing.
    fn reveal(&mut self, number: usize, finding: Finding, task_id: TaskId, reveals: Reveals) {
        let node = &mut self.nodes[number];
        let guessed_wrongly = node.method == Method::Guess && self.tasks.get(&task_id).is_some_and(|task| task.honest_finding != finding);
        node.holds.remove(&task_id);
        if !guessed_wrongly {
            self.publish_result(number, finding, Some(reveals));
        }
        self.nodes[number].memory.sightings.release(&task_id);
    }

    /// Lets a node copy the first result that it sees for a task.
    fn copy_result(&mut self, number: usize, first: &VerifiedStatement) {
        let task_id = TaskId::of(&first.artifact().slot);
        let Some(task) = self.tasks.get(&task_id) else { return };
        let Entry::Vacant(place) = self.nodes[number].copied.entry(task_id) else { return };
        place.insert(first.result().build_witness.clone());
        let agrees = matches!(first.result().outcome, Outcome::Identical { .. });
        let finding = if agrees { Finding::Identical(task.number) } else { task.honest_finding };
        let delay = self.random.between(Duration::from_millis(100), PRETENDED_BUILD_MAX);
        self.schedule_inside(number, delay, NodeEvent::PublishCopy(finding));
    }

    /// Publishes a copied result. In half of the cases the node commits to it first, to look honest.
    pub(super) fn publish_copy(&mut self, number: usize, finding: Finding) {
        if self.random.chance(500) {
            self.commit(number, finding);
        } else {
            self.publish_result(number, finding, None);
        }
    }

    fn publish_result(&mut self, number: usize, finding: Finding, reveals: Option<Reveals>) {
        let id = self.nodes[number].id();
        let item = self.sign(number, finding, self.nodes[number].store.position(id), reveals);
        self.publish_entry(number, finding, item);
    }

    /// Restores the state of commitments and checks from the disk after a restart.
    ///
    /// The order matters, and is the same as in the daemon. Commitments get waiting results first, then published results, then other
    /// entries. Checks get the node's own feed first.
    pub(super) fn restore_tasks(&mut self, number: usize) {
        let now = self.clock(number);
        let node = &mut self.nodes[number];
        let mut sightings = Sightings::new(node.member.operator());
        for (task_id, hold) in &node.holds {
            sightings.restore(*task_id, hold.sighting.clone());
        }
        let others = node.store.nodes().filter(|id| *id != node.id());
        let feeds: Vec<_> = std::iter::once(node.id()).chain(others).flat_map(|id| node.store.feed(id)).collect();
        let entries: Vec<Rc<VerifiedEntry>> = feeds.iter().filter_map(|item| self.items.verified(*item).clone().ok()).collect();
        let mut claims = Claims::new(node.id(), node.member.operator());
        for entry in &entries {
            claims.saw(entry);
            if let Some(result) = entry.result() {
                node.memory.answers.saw(result.artifact(), result.result());
            }
        }
        let (results, others): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| entry.result().is_some());
        for entry in results.into_iter().chain(others) {
            sightings.saw(&entry, now);
        }
        (node.memory.sightings, node.memory.claims) = (sightings, claims);
        for task_id in node.holds.keys().copied().collect::<Vec<_>>() {
            self.schedule_inside(number, Duration::from_millis(1), NodeEvent::DecideReveal(task_id));
        }
        self.plan_checks(number);
    }

    /// Returns the time of a node's own clock.
    pub(super) fn clock(&self, number: usize) -> Timestamp {
        self.nodes[number].clock(self.now)
    }
}

fn task_of(entry: &VerifiedEntry) -> TaskId {
    match entry {
        VerifiedEntry::Result(result) => TaskId::of(&result.artifact().slot),
        VerifiedEntry::Commitment(commitment) => commitment.commitment().task(),
        VerifiedEntry::Check(check) => check.check().task(),
    }
}
