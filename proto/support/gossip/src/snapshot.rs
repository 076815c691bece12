//! Descriptions of the mesh for people, metrics and files. The mesh makes no decisions from them.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use libp2p::core::transport::ListenerId;
use libp2p::{Multiaddr, PeerId};
use quorate_proto::{NodeId, Timestamp};
use tokio::time::Instant;

use crate::config::Reach;

/// The current status of the mesh.
#[derive(Clone, Debug, Default)]
pub struct MeshStatus {
    /// Addresses that it listens on, with the peer id.
    pub listening: Vec<Multiaddr>,
    /// Listeners that have an address. One for all interfaces has several.
    pub(crate) bound: HashSet<ListenerId>,
    /// Connected peers.
    pub peers: Vec<PeerId>,
    /// Number of answers with feed heads since the start. A node waits for one before it signs, because a peer may have more
    /// entries of the node's own feed than the node itself, for example after a backup was restored.
    pub heads_heard: usize,
    /// The connected peers that have given such an answer.
    pub answered: BTreeSet<PeerId>,
    /// The clocks of connected peers. Peers before this version do not state theirs.
    pub clocks: BTreeMap<PeerId, Clock>,
}

/// The clock of somebody else.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    time: Timestamp,
    heard: Instant,
}

impl Clock {
    /// A clock that showed `time` just now.
    pub fn showing(time: Timestamp) -> Self {
        Self { time, heard: Instant::now() }
    }

    /// The time that it shows now.
    pub fn now(&self) -> Timestamp {
        self.time.plus(self.heard.elapsed())
    }
}

/// The state of the mesh at one moment.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    /// Addresses that it listens on.
    pub listening: Vec<Multiaddr>,
    /// Public addresses that are configured, or that other peers have confirmed.
    pub external: Vec<Multiaddr>,
    /// Whether other peers can dial this one. [`Reach::Automatic`] means that this is not known yet.
    pub reach: Reach,
    /// All connected, known and banned peers.
    pub peers: Vec<PeerView>,
    /// All known feeds.
    pub feeds: Vec<FeedView>,
    /// Number of files that stored results name and that are missing.
    pub files_wanted: usize,
    /// Number of open questions about the history of logs.
    pub beginnings_wanted: usize,
    /// Bytes of feed sync received and sent.
    pub sync_bytes: (u64, u64),
    /// Successful and failed attempts to replace a relayed connection by a direct one.
    pub holes: (u64, u64),
}

/// One peer.
#[derive(Clone, Debug)]
pub struct PeerView {
    /// Its id.
    pub peer: PeerId,
    /// The connection, if there is one.
    pub connection: Option<ConnectionView>,
    /// Addresses from the peer's signed record.
    pub addresses: Vec<Multiaddr>,
    /// Sequence number of that record.
    pub sequence: Option<u64>,
    /// Time of the last connection, in seconds since the Unix epoch.
    pub reached_at: Option<u64>,
    /// Failed dials since then.
    pub failures: u32,
    /// Current penalty points.
    pub points: u32,
    /// Whether it is banned.
    pub banned: bool,
}

/// A connection.
#[derive(Clone, Debug)]
pub struct ConnectionView {
    /// Address of the peer.
    pub address: Multiaddr,
    /// Whether this side opened the connection.
    pub outgoing: bool,
    /// Whether the connection goes through a relay.
    pub relayed: bool,
    /// Name and version of the peer's software, as the peer states them.
    pub agent: String,
}

/// One feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FeedView {
    /// The node that signs the feed.
    pub node: NodeId,
    /// Number of entries in the own store.
    pub held: u64,
    /// Greatest number of entries that a connected peer states, or the own number if that is greater.
    pub told: u64,
}
