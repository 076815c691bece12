//! The handle of a running mesh, for the rest of the program.

use std::sync::Arc;
use std::time::Duration;

use libp2p::identity::Keypair;
use libp2p::{Multiaddr, PeerId};
use quorate_proto::verified::FeedItem;
use quorate_proto::{NodeId, SecretKey};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;

use crate::actor::{Actor, Command, Start};
use crate::behaviour;
use crate::config::{MeshConfig, MeshError};
use crate::counters::{Activity, Counters};
use crate::port;
use crate::snapshot::{MeshStatus, Snapshot};
use crate::store::FeedStore;

/// Capacity of the queue of own items. If it is full, an item is not gossiped, and peers fetch it by feed sync.
const COMMANDS_MAX: usize = 1024;

/// Capacity of the queue of own comparisons, which are sent at a steady pace. If it is full, a comparison is not gossiped.
const OWN_COMPARISONS_MAX: usize = 1024;

/// Longest time that [`Mesh::listening`] waits for the operating system.
const LISTEN_TIMEOUT: Duration = Duration::from_secs(10);

/// A running mesh. Clones refer to the same mesh, which stops when the last of them is dropped.
#[derive(Clone, Debug)]
pub struct Mesh {
    peer_id: PeerId,
    addresses: usize,
    commands: mpsc::Sender<Command>,
    comparisons: mpsc::Sender<Vec<u8>>,
    status: watch::Receiver<MeshStatus>,
    counters: Counters,
}

impl Mesh {
    /// Starts the mesh on the current tokio runtime. `key` is the node's key, so that peers can tell which node they are
    /// connected to. Using one key for libp2p and DSSE is safe, because the signed messages begin with different bytes.
    pub fn start<S: FeedStore>(key: &SecretKey, config: MeshConfig, store: Arc<S>) -> Result<(Self, JoinHandle<()>), MeshError> {
        if let Some(address) = port::taken(&config.listen) {
            return Err(MeshError::PortTaken(address.clone()));
        }
        let counters = Counters::default();
        // The swarm listens before the actor starts, so that a wrong address is an error of this function.
        let keypair = keypair_of(key)?;
        let mut swarm = behaviour::swarm(keypair.clone(), &config, &counters)?;
        for address in &config.listen {
            let refused = |reason: String| MeshError::Listen { address: address.clone(), reason };
            swarm.listen_on(address.clone()).map_err(|error| refused(innermost(&error).to_string()))?;
        }
        for address in &config.external {
            swarm.add_external_address(address.clone());
        }
        let (commands, inbox) = mpsc::channel(COMMANDS_MAX);
        let (comparisons, own_comparisons) = mpsc::channel(OWN_COMPARISONS_MAX);
        let (status, watched) = watch::channel(MeshStatus::default());
        let mesh = Self {
            peer_id: *swarm.local_peer_id(),
            addresses: config.listen.len(),
            commands,
            comparisons,
            status: watched,
            counters: counters.clone(),
        };
        let actor = Actor::new(swarm, store, Start { keypair, config, counters, status, comparisons: own_comparisons });
        Ok((mesh, tokio::spawn(actor.run(inbox))))
    }

    /// Gossips an item that the own store already has. Returns at once. If the item cannot be gossiped, peers fetch it by
    /// feed sync.
    pub fn publish(&self, item: &FeedItem) {
        if self.commands.try_send(Command::Publish(item.encode())).is_err() {
            self.counters.count(Activity::Publish, "not-gossiped");
        }
    }

    /// Gossips a comparison attestation. Returns at once. Peers never fetch one that was lost, so the caller must also submit it.
    pub fn publish_comparison(&self, item: &FeedItem) {
        if self.comparisons.try_send(item.encode()).is_err() {
            self.counters.count(Activity::Publish, "comparison-not-gossiped");
        }
    }

    /// Reports that the store has new content, so that the mesh reads it soon. Returns at once. The mesh also reads the store
    /// every few seconds on its own.
    pub fn nudge(&self) {
        let _ = self.commands.try_send(Command::ReadStore);
    }

    /// Returns a description of the mesh and its peers, or `None` if the mesh has stopped.
    pub async fn snapshot(&self) -> Option<Snapshot> {
        let (answer, answered) = oneshot::channel();
        self.commands.send(Command::Describe(answer)).await.ok()?;
        answered.await.ok()
    }

    /// Whether it knows a peer that was connected before, and is not banned.
    pub async fn has_met_peers(&self) -> bool {
        self.snapshot().await.is_some_and(|known| known.peers.iter().any(|peer| peer.reached_at.is_some() && !peer.banned))
    }

    /// Waits until all configured addresses are bound, and returns them with the peer id.
    pub async fn listening(&self) -> Result<Vec<Multiaddr>, MeshError> {
        let mut status = self.status.clone();
        let bound = status.wait_for(|status| status.bound.len() >= self.addresses);
        let bound = tokio::time::timeout(LISTEN_TIMEOUT, bound).await.map_err(|_| MeshError::NotListening)?;
        bound.map(|status| status.listening.clone()).map_err(|_| MeshError::NotListening)
    }

    /// Returns the current status, and allows to wait for changes.
    pub fn status(&self) -> watch::Receiver<MeshStatus> {
        self.status.clone()
    }

    /// Returns the counters.
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// Returns the own peer id.
    pub fn peer_id(&self) -> PeerId {
        self.peer_id
    }

    /// Stops the mesh and waits for its end. All connections close, and other handles have no effect any more.
    pub async fn stop(&self) {
        let _ = self.commands.send(Command::Stop).await;
        self.commands.closed().await;
    }
}

/// The error that caused all others. Errors of the library often have no text of their own.
fn innermost<'e>(error: &'e (dyn std::error::Error + 'static)) -> &'e (dyn std::error::Error + 'static) {
    error.source().map_or(error, innermost)
}

/// Returns the peer id of a node, which is the multihash of its public key.
pub fn peer_id_of(node: &NodeId) -> Option<PeerId> {
    let key = libp2p::identity::ed25519::PublicKey::try_from_bytes(node.as_bytes()).ok()?;
    Some(libp2p::identity::PublicKey::from(key).to_peer_id())
}

fn keypair_of(key: &SecretKey) -> Result<Keypair, MeshError> {
    Keypair::ed25519_from_bytes(key.seed()).map_err(|e| MeshError::Transport { reason: e.to_string() })
}
