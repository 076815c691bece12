//! Starts and stops of nodes, and their connections. A restart keeps the disk, and loses the memory and all messages on their way.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_gossip::sync::Event;
use quorate_tlog::Views;

use super::{Setup, World, WorldEvent};
use crate::network::Half;
use crate::node::{Memory, Node, Power};
use crate::random::Random;
use crate::roles::Role;
use crate::store::Store;
use crate::task::Method;
use crate::timing::CONNECTION_DEAD_AFTER;
use crate::witness::StoredWitness;

/// Shortest pause between two attempts to connect (`proto/support/gossip/src/dial.rs`).
const DIAL_MIN: Duration = Duration::from_millis(500);
/// Longest pause between two attempts to connect.
const DIAL_MAX: Duration = Duration::from_secs(30);

impl World {
    pub(super) fn connect_all(&mut self) {
        for node in 0..self.nodes.len() {
            self.dial_from(node, Duration::ZERO);
        }
    }

    /// Schedules a first attempt to connect with each peer of a node. [`World::connect`] repeats it if the network is split.
    fn dial_from(&mut self, node: usize, after: Duration) {
        // At the start of the world every node dials, so one attempt per pair is enough.
        let peers: Vec<usize> = self.connections[node].iter().copied().filter(|peer| after > Duration::ZERO || *peer > node).collect();
        for peer in peers {
            let at = self.now + after + self.random.between(Duration::ZERO, DIAL_MIN);
            self.schedule(at, WorldEvent::Connect(node, peer));
        }
    }

    /// Connects two running nodes. During a split, the attempt is repeated later.
    pub(super) fn connect(&mut self, a: usize, b: usize) {
        if self.nodes[a].connected.contains(&b) {
            return;
        }
        if [a, b].iter().any(|node| self.nodes[*node].power == Power::Off) {
            return;
        }
        if !self.network.can_reach(a, b) {
            let at = self.now + self.random.between(DIAL_MIN, DIAL_MAX);
            return self.schedule(at, WorldEvent::Connect(a, b));
        }
        for (node, peer) in [(a, b), (b, a)] {
            self.nodes[node].connected.insert(peer);
            let peer = self.nodes[peer].peer;
            self.handle_sync_event(node, Event::Connected(peer));
        }
        self.record_provable();
    }

    fn disconnect(&mut self, a: usize, b: usize) {
        for (node, peer) in [(a, b), (b, a)] {
            self.nodes[node].connected.remove(&peer);
            if self.nodes[node].power == Power::On {
                let peer = self.nodes[peer].peer;
                self.handle_sync_event(node, Event::Disconnected(peer));
            }
        }
    }

    /// Stops a node, and schedules its next start.
    pub(super) fn stop(&mut self, node: usize, pause: Duration) {
        if self.nodes[node].power == Power::Off {
            return;
        }
        self.nodes[node].power = Power::Off;
        for peer in self.nodes[node].connected.clone() {
            self.disconnect(node, peer);
        }
        self.schedule(self.now + pause, WorldEvent::Start(node));
    }

    /// Starts a node from its disk.
    pub(super) fn start(&mut self, number: usize) {
        let seed = self.random.draw();
        let node = &mut self.nodes[number];
        (node.power, node.memory) = (Power::On, Memory::new(seed, &node.member));
        node.start_count += 1;
        if node.witness.as_mut().is_some_and(|witness| !witness.restart()) {
            self.observed.failed_witness_restarts += 1;
        }
        if !self.tasks.is_empty() {
            self.restore_tasks(number);
        }
        self.plan_store_read(number);
        self.dial_from(number, Duration::from_millis(1));
    }

    /// Splits the network, or ends the split.
    pub(super) fn split(&mut self, halves: Option<Vec<Half>>) {
        if let Some(halves) = &halves {
            (self.last_halves, self.was_split) = (halves.clone(), true);
            self.schedule(self.now + CONNECTION_DEAD_AFTER, WorldEvent::CloseDeadConnections);
        }
        self.network.split(halves);
        self.record_provable();
    }

    /// Closes dead connections, and schedules attempts to connect again.
    pub(super) fn close_dead_connections(&mut self) {
        for node in 0..self.nodes.len() {
            let dead: Vec<usize> = self.nodes[node].connected.iter().copied().filter(|peer| !self.network.can_reach(node, *peer)).collect();
            for peer in dead {
                self.disconnect(node, peer);
                let at = self.now + self.random.between(DIAL_MIN, DIAL_MAX);
                self.schedule(at, WorldEvent::Connect(node, peer));
            }
        }
    }

    /// Whether a node with two histories shows the second one to this peer. After a split, the right half gets it.
    pub(super) fn sees_second_history(&self, peer: usize) -> bool {
        self.last_halves.get(peer).map_or(peer % 2 == 1, |half| *half == Half::Right)
    }

    /// Draws random halves. A node with two histories is connected to both halves, and has a neighbour in each.
    pub fn draw_halves(&mut self) -> Vec<Half> {
        let half = |random: &mut Random| if random.chance(500) { Half::Left } else { Half::Right };
        let mut halves: Vec<Half> = (0..self.nodes.len())
            .map(|node| if self.nodes[node].role == Role::Equivocator { Half::Both } else { half(&mut self.random) })
            .collect();
        for equivocator in self.nodes_with(Role::Equivocator) {
            let neighbours = self.connections[equivocator].iter().filter(|peer| self.nodes[**peer].is_honest());
            neighbours.zip([Half::Left, Half::Right]).for_each(|(peer, half)| halves[*peer] = half);
        }
        halves
    }
}

/// Makes a node before its first start. Its disk has only the file that describes its build environment.
pub(super) fn new_node(
    number: usize,
    role: Role,
    member: quorate_tests::Member,
    setup: &Setup,
    has_coordinator: bool,
    random: &mut Random,
) -> Node {
    let id = member.node();
    let skew = i64::try_from(random.below(2 * setup.skew_seconds + 1)).unwrap_or_default();
    let witness = (has_coordinator && number < setup.witnesses).then(|| StoredWitness::new(number, crate::log::signer().verifier()));
    let mut store = Store::new(Some(id));
    store.add_file(b"environment".to_vec());
    let memory = Memory::new(random.draw(), &member);
    Node {
        role,
        method: Method::Build,
        peer: quorate_gossip::peer_id_of(&id).expect("every node key is a valid peer key"),
        member,
        skew_seconds: skew - i64::try_from(setup.skew_seconds).unwrap_or_default(),
        second_history: (role == Role::Equivocator).then(|| store.clone()),
        store,
        witness,
        power: if role == Role::Late { Power::Off } else { Power::On },
        start_count: 0,
        connected: BTreeSet::new(),
        holds: BTreeMap::new(),
        standing_by: BTreeMap::new(),
        views: Views::new(std::slice::from_ref(crate::log::signer().verifier())),
        log_copy: None,
        copied: BTreeMap::new(),
        memory,
    }
}
