//! The file `mesh.json` in the data folder: what a running node knows about its peers, feeds and logs.
//!
//! The node replaces it at most once a second, when something changed, and never reads it. The commands `peers` and
//! `sync-status` print it. The types below define its members.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use quorate_gossip::{Reach, Snapshot};
use quorate_proto::feed::EquivocationProof;
use quorate_proto::{NodeId, OperatorId};
use serde::{Deserialize, Serialize};

use crate::logs::Shown;
use crate::submit::logged::Logged;

/// The version of the file.
pub const SCHEMA: &str = "quorate-mesh/v1";

/// The content of the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MeshStatus {
    /// [`SCHEMA`].
    pub schema: String,
    /// The id of the node's process.
    pub pid: u32,
    /// Whether peers can connect to the node: `open`, `behind` or `unknown`.
    pub reach: String,
    /// Addresses on which the node listens.
    pub listening: Vec<String>,
    /// Public addresses that peers have confirmed or the configuration names.
    pub external: Vec<String>,
    /// Peers that are connected, known or banned.
    pub peers: Vec<Peer>,
    /// Feeds.
    pub feeds: Vec<Feed>,
    /// Number of evidence files that results name and the node lacks.
    pub files_wanted: usize,
    /// Bytes of feed synchronisation since the start.
    pub sync_bytes: SyncBytes,
    /// Attempts to replace a relayed connection with a direct one, since the start.
    pub holes: Holes,
    /// Logs that the node follows.
    pub logs: Vec<Log>,
    /// Number of this node's entries that the coordinator's log has. `None` if the node does not check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own: Option<Logged>,
    /// Nodes that have signed two histories.
    pub equivocations: Vec<Equivocation>,
}

/// One peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Peer {
    /// Its libp2p id.
    pub peer: String,
    /// Its connection, if it is connected.
    pub connection: Option<Connection>,
    /// The addresses that it states.
    pub addresses: Vec<String>,
    /// Its last connection, in Unix seconds.
    pub reached_at: Option<u64>,
    /// Failed connection attempts since then.
    pub failures: u32,
    /// Penalty points, which expire with time. A peer with 100 is banned.
    pub points: u32,
    /// Whether it is banned.
    pub banned: bool,
}

/// A connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Connection {
    /// The peer's address.
    pub address: String,
    /// `out` if this node opened the connection, otherwise `in`.
    pub direction: String,
    /// Whether it goes through a relay.
    pub relayed: bool,
    /// The software that the peer states.
    pub agent: String,
}

/// One feed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Feed {
    /// The node that signs it.
    pub node: NodeId,
    /// Number of entries that this node has.
    pub held: u64,
    /// Number of entries that a connected peer states to have, if that is more.
    pub told: u64,
}

/// Bytes of feed synchronisation: frames before encryption.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncBytes {
    /// Received.
    pub received: u64,
    /// Sent.
    pub sent: u64,
}

/// Attempts to replace a relayed connection with a direct one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holes {
    /// Successful attempts.
    pub punched: u64,
    /// Failed attempts.
    pub failed: u64,
}

/// One log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Log {
    /// The log's origin, which is its name.
    pub origin: String,
    /// The size of the largest known tree.
    pub size: Option<u64>,
    /// The root of that tree, in base64.
    pub root: Option<String>,
    /// Number of checkpoints without a proof that they continue the earlier ones.
    pub unlinked: usize,
    /// The proof that the log has shown two histories, in the format of `docs/spec/witness.md`.
    pub conviction: Option<String>,
}

/// A node that signed two histories.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Equivocation {
    /// The node.
    pub node: NodeId,
    /// Its operator.
    pub operator: OperatorId,
    /// The sequence number that was used twice.
    pub sequence: u64,
}

/// The path of the file.
pub fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("mesh.json")
}

/// Reads the file of a data folder.
pub fn read(data_dir: &Path) -> io::Result<MeshStatus> {
    serde_json::from_slice(&fs::read(path(data_dir))?).map_err(io::Error::other)
}

impl MeshStatus {
    /// Collects the present state.
    pub fn new(snapshot: Snapshot, logs: Vec<Shown>, own: Option<Logged>, equivocations: &[EquivocationProof]) -> Self {
        let texts = |addresses: &[quorate_gossip::Multiaddr]| addresses.iter().map(ToString::to_string).collect();
        let ((received, sent), (punched, failed)) = (snapshot.sync_bytes, snapshot.holes);
        Self {
            schema: SCHEMA.to_owned(),
            pid: std::process::id(),
            reach: name_of(snapshot.reach).to_owned(),
            listening: texts(&snapshot.listening),
            external: texts(&snapshot.external),
            peers: snapshot.peers.into_iter().map(Peer::from).collect(),
            feeds: snapshot.feeds.iter().map(|feed| Feed { node: feed.node, held: feed.held, told: feed.told }).collect(),
            files_wanted: snapshot.files_wanted,
            sync_bytes: SyncBytes { received, sent },
            holes: Holes { punched, failed },
            logs: logs.into_iter().map(Log::from).collect(),
            own,
            equivocations: equivocations.iter().map(Equivocation::from).collect(),
        }
    }

    /// Number of entries that peers have and this node lacks.
    pub fn missing(&self) -> u64 {
        self.feeds.iter().map(|feed| feed.told.saturating_sub(feed.held)).sum()
    }
}

impl From<quorate_gossip::snapshot::PeerView> for Peer {
    fn from(view: quorate_gossip::snapshot::PeerView) -> Self {
        let connection = view.connection.map(|connection| Connection {
            address: connection.address.to_string(),
            direction: if connection.outgoing { "out" } else { "in" }.to_owned(),
            relayed: connection.relayed,
            agent: connection.agent,
        });
        Self {
            peer: view.peer.to_string(),
            connection,
            addresses: view.addresses.iter().map(ToString::to_string).collect(),
            reached_at: view.reached_at,
            failures: view.failures,
            points: view.points,
            banned: view.banned,
        }
    }
}

impl From<Shown> for Log {
    fn from(shown: Shown) -> Self {
        Self {
            origin: shown.origin.to_string(),
            size: shown.head.map(|(size, _)| size),
            root: shown.head.map(|(_, root)| root.to_string()),
            unlinked: shown.unlinked,
            conviction: shown.conviction.map(|proof| proof.to_string()),
        }
    }
}

impl From<&EquivocationProof> for Equivocation {
    fn from(proof: &EquivocationProof) -> Self {
        Self { node: proof.node(), operator: proof.operator(), sequence: proof.sequence() }
    }
}

fn name_of(reach: Reach) -> &'static str {
    match reach {
        Reach::Automatic => "unknown",
        Reach::Open => "open",
        Reach::Behind => "behind",
    }
}
