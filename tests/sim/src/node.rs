//! One node: its disk, and its memory. A restart clears the memory.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_gossip::PeerId;
use quorate_gossip::limit::{FRAMES, Limiter, OPERATOR_ITEMS, REQUESTS};
use quorate_gossip::sync::Sync;
use quorate_proto::build_witness::BuildWitness;
use quorate_proto::claims::Claims;
use quorate_proto::hold::Sightings;
use quorate_proto::{Digest, NodeId, OperatorId, TaskId, Timestamp};
use quorate_tally::crew::{Answers, Release};
use quorate_tests::{Member, SIGNED_AT};
use quorate_tlog::Views;

use crate::items::ItemId;
use crate::roles::Role;
use crate::store::Store;
use crate::task::{Hold, Method, Task};
use crate::witness::StoredWitness;

/// A node.
#[derive(Debug)]
pub struct Node {
    /// The behaviour on the mesh.
    pub role: Role,
    /// The way to get results.
    pub method: Method,
    /// The keys.
    pub member: Member,
    /// The name on the mesh.
    pub peer: PeerId,
    /// Error of the clock, in seconds.
    pub skew_seconds: i64,
    /// Feeds and files, on disk.
    pub store: Store,
    /// The second history of a node that signs two.
    pub second_history: Option<Store>,
    /// The witness, if the node is one.
    pub witness: Option<StoredWitness>,
    /// Results that wait to be revealed, on disk.
    pub holds: BTreeMap<TaskId, Hold>,
    /// Releases that the node leaves to others, on disk.
    pub standing_by: BTreeMap<Release, Task>,
    /// Tasks with a copied result, and the copied build witness.
    pub copied: BTreeMap<TaskId, Option<BuildWitness>>,
    /// Checkpoints of the log and proofs against the log, on disk. The real code.
    pub views: Views,
    /// Index of the tree that the node has a copy of, if the log has two trees.
    pub log_copy: Option<usize>,
    /// Whether the node runs.
    pub power: Power,
    /// Number of starts. Messages from before a restart do not arrive after it.
    pub start_count: u32,
    /// The connected nodes.
    pub connected: BTreeSet<usize>,
    /// Everything that a restart clears.
    pub memory: Memory,
}

/// Whether a node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Power {
    /// The node runs.
    On,
    /// The node is stopped.
    Off,
}

/// The memory of a node. A restart clears it.
#[derive(Debug)]
pub struct Memory {
    /// Feed sync. The real code.
    pub sync: Sync,
    /// Time at which the sync code wants to be woken.
    pub wake_at: Option<Duration>,
    /// Time of the scheduled timer event.
    pub timer_at: Option<Duration>,
    /// Known gossiped items.
    pub seen_items: BTreeSet<ItemId>,
    /// Known gossiped notices.
    pub seen_notices: BTreeSet<Digest>,
    /// Notices that the node has sent.
    pub sent_notices: BTreeSet<Digest>,
    /// Rate limit of each peer's items. The real code.
    pub item_rates: Limiter<PeerId>,
    /// Rate limit of each peer's requests.
    pub request_rates: Limiter<PeerId>,
    /// Rate limit of each operator's items that are passed on.
    pub operator_rates: Limiter<OperatorId>,
    /// Whether reading the store is planned.
    pub store_read: Activity,
    /// Entries about each task, for decisions about commitments. The real code.
    pub sightings: Sightings,
    /// Results of others that the node must check. The real code.
    pub claims: Claims,
    /// What operators have said about releases. The real code.
    pub answers: Answers,
    /// Whether a round of checks is planned.
    pub check_round: Activity,
}

/// The state of an activity that is never planned twice: reading the store, or a round of checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// Not planned.
    Idle,
    /// Planned or running.
    Planned,
}

impl Memory {
    /// Makes the memory of a node that starts.
    pub fn new(seed: u64, own: &Member) -> Self {
        let (sightings, claims) = (Sightings::new(own.operator()), Claims::new(own.node(), own.operator()));
        Self {
            sync: Sync::new(seed),
            wake_at: None,
            timer_at: None,
            seen_items: BTreeSet::new(),
            seen_notices: BTreeSet::new(),
            sent_notices: BTreeSet::new(),
            item_rates: Limiter::new(FRAMES),
            request_rates: Limiter::new(REQUESTS),
            operator_rates: Limiter::new(OPERATOR_ITEMS),
            store_read: Activity::Idle,
            sightings,
            claims,
            answers: Answers::default(),
            check_round: Activity::Idle,
        }
    }
}

impl Node {
    /// The public key.
    pub fn id(&self) -> NodeId {
        self.member.node()
    }

    /// Returns the time of the node's own clock, which may be wrong.
    pub fn clock(&self, now: Duration) -> Timestamp {
        Timestamp::from_unix_seconds(SIGNED_AT.saturating_add(self.skew_seconds)).plus(now)
    }

    /// Whether the node is honest on the mesh and about its results. The invariants protect only honest nodes.
    pub fn is_honest(&self) -> bool {
        self.role.is_honest() && self.method.is_honest()
    }
}
