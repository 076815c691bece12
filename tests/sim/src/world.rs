//! The simulated world: nodes, a network and a clock. Every event goes to real code, and the requests of that code become later
//! events.
//!
//! Reading order: the setup in this file, `mesh` (gossip and sync), `notices` (proofs and checkpoints), `lifecycle` (starts, stops,
//! connections), `provable` (when nodes could prove two histories), `signing`, `tasks`, `sharing`, `checks` (comparing build witnesses) and
//! `coordinator` (the log and its witnesses).

mod checks;
mod coordinator;
mod lifecycle;
mod mesh;
mod notices;
mod provable;
mod sharing;
mod signing;
mod tasks;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::rc::Rc;
use std::time::Duration;

use quorate_gossip::PeerId;
use quorate_gossip::sync::{AskId, Event};
use quorate_proto::hold::Terms;
use quorate_proto::wire::{Notice, SyncRequest, SyncResponse};
use quorate_proto::{ArtifactId, Digest, NodeId, TaskId};
use quorate_tally::Policy;
use quorate_tally::crew::Standby;
use quorate_tlog::AddCheckpoint;

use crate::coordinator::{Coordinator, Step};
use crate::items::{ItemId, Items};
use crate::log::Log;
use crate::network::{Conditions, Half, Network};
use crate::node::{Node, Power};
use crate::random::Random;
use crate::roles::{Role, RoleCounts, draw_connections, make_members};
use crate::schedule::Schedule;
use crate::task::{Finding, Task};
use crate::witness::Answer;

pub use provable::Provable;
pub use sharing::STEP_IN;

/// The setup of a run.
#[derive(Clone, Copy, Debug)]
pub struct Setup {
    /// The source of all random decisions.
    pub seed: u64,
    /// Number of nodes, without the coordinator.
    pub nodes: usize,
    /// Numbers of nodes with special roles.
    pub role_counts: RoleCounts,
    /// The quality of the network.
    pub conditions: Conditions,
    /// Approximate number of connections per node.
    pub degree: usize,
    /// Largest error of a node's clock.
    pub skew_seconds: u64,
    /// Whether results name files.
    pub files: Files,
    /// Number of witnesses of the coordinator's log. With 0 there is no coordinator.
    pub witnesses: usize,
    /// Terms of commitments. Without them nodes publish results at once.
    pub terms: Option<Terms>,
}

/// Whether results name files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Files {
    /// Each result names a provenance file, which other nodes must fetch.
    Named,
    /// Results name no files.
    None,
}

/// An event at a point in time.
#[derive(Clone, Debug)]
pub enum WorldEvent {
    /// A message arrives.
    Arrive {
        /// The sender.
        from: usize,
        /// The receiver.
        to: usize,
        /// How often sender and receiver had started when it was sent. After a restart of either, the message is lost.
        start_counts: (u32, u32),
        /// The message.
        message: Message,
    },
    /// An event inside a node, with the node's number of starts. After a restart the event is dropped.
    Inside(usize, u32, NodeEvent),
    /// A node signs a result.
    SignResult(usize, Finding),
    /// A node with two histories extends only one of them.
    ExtendOneHistory(usize, Finding),
    /// One of two trees with the same key grows by this number of entries. Nodes with a copy of the tree get the checkpoint.
    GrowLog(usize, u64),
    /// A release is published.
    PublishRelease(Task),
    /// A node decides whether a release is its share, after waiting for this.
    Consider(usize, Task, Option<Standby>),
    /// A node has built the release, or pretends that it has.
    Built(usize, Task),
    /// A node sends this number of invalid items.
    Spam(usize, u32),
    /// Two nodes connect, if the network allows it.
    Connect(usize, usize),
    /// A node stops for some time.
    Stop(usize, Duration),
    /// A node starts.
    Start(usize),
    /// The network splits into two halves, or becomes one again.
    Split(Option<Vec<Half>>),
    /// Nodes notice that connections between the halves are dead, and close them.
    CloseDeadConnections,
    /// The coordinator continues with a step.
    Coordinator(Step),
}

/// An event inside a node.
#[derive(Clone, Debug)]
pub enum NodeEvent {
    /// An event for the sync code.
    Sync(Box<Event>),
    /// The timer of the sync code ends.
    Timer,
    /// The node reads its store for news.
    ReadStore,
    /// An item is durable, and is passed on to all connected nodes except this one.
    PassOn(ItemId, Option<usize>),
    /// The node decides again whether to reveal a result.
    DecideReveal(TaskId),
    /// The node checks build witnesses of others.
    Check,
    /// The node publishes a copied result as its own.
    PublishCopy(Finding),
}

/// A message between nodes.
#[derive(Clone, Debug)]
pub enum Message {
    /// A gossiped item.
    Item(ItemId),
    /// A sync request.
    Request(AskId, Rc<SyncRequest>),
    /// The answer to a sync request.
    Response(AskId, Rc<SyncResponse>),
    /// A gossiped notice, with the digest of its bytes.
    Notice(Digest, Rc<Notice>),
    /// A request to a witness, with the number of the round.
    Cosign(u64, Rc<AddCheckpoint>),
    /// The answer of a witness.
    Cosigned(u64, Answer),
}

/// A durable entry of an honest node. It must reach all honest nodes.
#[derive(Clone, Debug)]
pub struct HonestEntry {
    /// The entry.
    pub item: ItemId,
    /// The node that signed it.
    pub author: usize,
    /// The artifact.
    pub artifact: ArtifactId,
    /// The time of signing.
    pub signed_at: Duration,
    /// The time when each node stored it.
    pub stored_at: Vec<Option<Duration>>,
}

/// A penalty: an honest node blames another node for an error.
#[derive(Clone, Debug)]
pub struct Blame {
    /// The node that blames.
    pub by: usize,
    /// The blamed node.
    pub of: usize,
    /// The error's name.
    pub reason: &'static str,
}

/// Records for invariants and measurements. No node sees them.
#[derive(Debug, Default)]
pub struct Observed {
    /// Every entry of an honest node.
    pub honest_entries: Vec<HonestEntry>,
    /// Every time that an honest node blamed another node.
    pub blames: Vec<Blame>,
    /// Number of sync requests from each node to each other node.
    pub sync_requests: BTreeMap<(usize, usize), u64>,
    /// Time when each honest node had the proof that another node has two histories.
    pub feed_proven: BTreeMap<(usize, NodeId), Duration>,
    /// Number of gossiped items that an honest node processed, for each sender.
    pub processed_items: BTreeMap<(usize, usize), u64>,
    /// Time when each node had the proof that the log has two histories.
    pub log_proven: BTreeMap<usize, Duration>,
    /// Time when each node could first prove two histories.
    pub provable: Provable,
    /// Number of restarts after which a witness could not continue.
    pub failed_witness_restarts: u64,
    /// Index in `honest_entries`.
    entry_by_item: HashMap<ItemId, usize>,
}

/// The whole simulated world.
#[derive(Debug)]
pub struct World {
    /// Time since the start.
    pub now: Duration,
    /// All items of the run.
    pub items: Items,
    /// Every node. The last one is the coordinator, if there is one.
    pub nodes: Vec<Node>,
    /// The coordinator's log.
    pub coordinator: Option<Coordinator>,
    /// Records for invariants and measurements.
    pub observed: Observed,
    setup: Setup,
    /// The peers that each node wants to be connected with.
    connections: Vec<BTreeSet<usize>>,
    schedule: Schedule<WorldEvent>,
    network: Network,
    random: Random,
    by_peer: HashMap<PeerId, usize>,
    /// The halves of the last split.
    last_halves: Vec<Half>,
    was_split: bool,
    tasks: BTreeMap<TaskId, Task>,
    terms: Option<Terms>,
    /// The policy and the beacon, if nodes share out releases.
    sharing: Option<(Policy, Digest)>,
    /// Two trees with one key, in scenarios with a dishonest log.
    log_histories: Option<Box<[Log; 2]>>,
}

impl World {
    /// Sets up a world. Nodes connect within the first half second, late ones after their start.
    pub fn new(setup: Setup) -> Self {
        let mut random = Random::new(setup.seed);
        let roles = setup.role_counts.draw(setup.nodes, &mut random);
        let has_coordinator = setup.witnesses > 0;
        let mut connections = draw_connections(&roles, setup.degree, &mut random);
        let members = make_members(roles.len() + usize::from(has_coordinator));
        let coordinator = has_coordinator.then(|| Coordinator::new(&members[..roles.len()], setup.witnesses));
        if has_coordinator {
            Self::connect_coordinator(&roles, &mut connections, setup.degree, &mut random);
        }
        let enrolled = members.iter().map(quorate_tests::Member::operator).collect();
        let role_of = |number: usize| roles.get(number).copied().unwrap_or(Role::Honest);
        let nodes: Vec<Node> = members
            .into_iter()
            .enumerate()
            .map(|(number, member)| lifecycle::new_node(number, role_of(number), member, &setup, coordinator.is_some(), &mut random))
            .collect();
        let network = Network::new(setup.conditions, nodes.len(), random.split());
        let by_peer = nodes.iter().enumerate().map(|(number, node)| (node.peer, number)).collect();
        let (items, observed) = (Items::new(enrolled), Observed::default());
        let (now, last_halves, tasks, terms) = (Duration::ZERO, Vec::new(), BTreeMap::new(), setup.terms);
        let mut world = Self {
            now,
            items,
            nodes,
            coordinator,
            observed,
            setup,
            connections,
            schedule: Schedule::default(),
            network,
            random,
            by_peer,
            last_halves,
            was_split: false,
            tasks,
            terms,
            sharing: None,
            log_histories: None,
        };
        world.connect_all();
        world
    }

    /// Connects the coordinator with `degree` honest nodes.
    fn connect_coordinator(roles: &[Role], connections: &mut Vec<BTreeSet<usize>>, degree: usize, random: &mut Random) {
        let mut honest: Vec<usize> = (0..roles.len()).filter(|node| roles[*node] == Role::Honest).collect();
        random.shuffle(&mut honest);
        honest.truncate(degree);
        let coordinator = connections.len();
        for node in &honest {
            connections[*node].insert(coordinator);
        }
        connections.push(honest.into_iter().collect());
    }

    /// The setup of the run.
    pub fn setup(&self) -> &Setup {
        &self.setup
    }

    /// The random numbers, for scenarios.
    pub fn random(&mut self) -> &mut Random {
        &mut self.random
    }

    /// Schedules an event.
    pub fn schedule(&mut self, at: Duration, event: WorldEvent) {
        self.schedule.add(at, event);
    }

    /// Runs all events until `end`.
    pub fn run_until(&mut self, end: Duration) {
        // An event at `end` stops the loop there, even if no other event is that late.
        self.schedule.add(end, WorldEvent::CloseDeadConnections);
        while let Some((at, event)) = self.schedule.take_next() {
            self.now = at;
            self.handle(event);
            if self.now >= end {
                return;
            }
        }
    }

    /// Returns the number of past and scheduled events.
    pub fn events(&self) -> u64 {
        self.schedule.count()
    }

    /// Returns the number of bytes that were sent to a node.
    pub fn bytes_to(&self, node: usize) -> u64 {
        self.network.bytes_to(node)
    }

    /// Returns the honest nodes, including the coordinator.
    pub fn honest(&self) -> impl Iterator<Item = usize> {
        (0..self.nodes.len()).filter(|node| self.nodes[*node].is_honest())
    }

    /// Returns the nodes with a role.
    pub fn nodes_with(&self, role: Role) -> Vec<usize> {
        (0..self.rebuilder_count()).filter(|node| self.nodes[*node].role == role).collect()
    }

    /// Returns the number of nodes without the coordinator.
    pub fn rebuilder_count(&self) -> usize {
        self.nodes.len() - usize::from(self.coordinator.is_some())
    }

    fn handle(&mut self, event: WorldEvent) {
        match event {
            WorldEvent::Arrive { from, to, start_counts, message } => self.arrive(from, to, start_counts, message),
            WorldEvent::Inside(node, start_count, inner)
                if self.nodes[node].start_count == start_count && self.nodes[node].power == Power::On =>
            {
                self.handle_inside(node, inner);
            }
            WorldEvent::Inside(..) => {}
            WorldEvent::SignResult(node, finding) => self.sign_result(node, finding),
            WorldEvent::ExtendOneHistory(node, finding) => self.extend_one_history(node, finding),
            WorldEvent::GrowLog(tree, count) => self.grow_log(tree, count),
            WorldEvent::PublishRelease(task) => self.publish_release(task),
            WorldEvent::Consider(node, task, waited) => self.consider(node, task, waited),
            WorldEvent::Built(node, task) => self.on_built(node, task),
            WorldEvent::Spam(node, count) => self.spam(node, count),
            WorldEvent::Connect(a, b) => self.connect(a, b),
            WorldEvent::Stop(node, pause) => self.stop(node, pause),
            WorldEvent::Start(node) => self.start(node),
            WorldEvent::Split(halves) => self.split(halves),
            WorldEvent::CloseDeadConnections => self.close_dead_connections(),
            WorldEvent::Coordinator(step) => self.coordinator_step(step),
        }
    }

    fn handle_inside(&mut self, node: usize, inner: NodeEvent) {
        match inner {
            NodeEvent::Sync(event) => self.handle_sync_event(node, *event),
            NodeEvent::Timer => self.on_timer(node),
            NodeEvent::ReadStore => self.read_store(node),
            NodeEvent::PassOn(item, except) => self.pass_on(node, item, except),
            NodeEvent::DecideReveal(task) => self.decide_reveal(node, task),
            NodeEvent::Check => self.check(node),
            NodeEvent::PublishCopy(finding) => self.publish_copy(node, finding),
        }
    }

    /// Schedules an event inside a node.
    fn schedule_inside(&mut self, node: usize, after: Duration, inner: NodeEvent) {
        let start_count = self.nodes[node].start_count;
        self.schedule.add(self.now + after, WorldEvent::Inside(node, start_count, inner));
    }

    /// Sends a message. The network decides whether, when and how often it arrives.
    fn send(&mut self, from: usize, to: usize, bytes: usize, message: &Message) {
        let start_counts = (self.nodes[from].start_count, self.nodes[to].start_count);
        for at in self.network.send(from, to, bytes, self.now) {
            let message = message.clone();
            self.schedule.add(at, WorldEvent::Arrive { from, to, start_counts, message });
        }
    }
}
