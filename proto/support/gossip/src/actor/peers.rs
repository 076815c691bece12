//! Known and connected peers: maintains the peer book, dials peers while more connections are wanted, and bans peers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use libp2p::core::ConnectedPoint;
use libp2p::identity::Keypair;
use libp2p::multiaddr::Protocol;
use libp2p::swarm::ConnectionId;
use libp2p::swarm::dial_opts::DialOpts;
use libp2p::{Multiaddr, PeerId};
use quorate_proto::wire::PEER_RECORDS_MAX;

use super::{Actor, Dial};
use crate::book::{Book, BookFile, Learned};
use crate::clock::unix_seconds;
use crate::config::MeshConfig;
use crate::counters::Activity;
use crate::penalty::Offence;
use crate::record::{Network, Record, network_of};
use crate::store::FeedStore;

/// Most dials of peers from the book at the same time.
const DIALS_MAX: usize = 4;

/// Shortest time between two writes of the book. Changes that are lost in a crash are learned again from peers.
const SAVE_EVERY: Duration = Duration::from_secs(5);

/// Time for which a relayed connection stays open beside a direct one. The other peer may not know the direct one yet.
const RELAYED_LINK_KEPT: Duration = Duration::from_secs(5);

/// Most characters kept of the name and version of a peer's software.
const AGENT_CHARS_MAX: usize = 64;

/// The peer book, the open connections, and the own address record.
pub(super) struct PeerTable {
    keypair: Keypair,
    pub(super) book: Book,
    /// Whether a newer release wrote the file of the book. Then it must not be overwritten.
    is_book_foreign: bool,
    pub(super) connections: BTreeMap<PeerId, Connection>,
    own: Option<Record>,
    own_addresses: Vec<Multiaddr>,
    wanted: usize,
    /// Whether a configured address is a loopback one. Only then are loopback addresses shared and dialled.
    local: bool,
    seed: u64,
    changed: bool,
    saved_at: Duration,
    blocked: BTreeSet<PeerId>,
}

/// All connections to one peer.
#[derive(Default)]
pub(super) struct Connection {
    links: Vec<Link>,
    pub(super) agent: String,
}

/// One connection to a peer. There can be several, for example a relayed and a direct one, or if both sides dial at once.
pub(super) struct Link {
    id: ConnectionId,
    since: Duration,
    pub(super) address: Multiaddr,
    pub(super) outgoing: bool,
    pub(super) relayed: bool,
}

impl Link {
    pub(super) fn new(id: ConnectionId, endpoint: &ConnectedPoint, now: Duration) -> Self {
        let (address, outgoing) = match endpoint {
            ConnectedPoint::Dialer { address, .. } => (address.clone(), true),
            ConnectedPoint::Listener { send_back_addr, .. } => (send_back_addr.clone(), false),
        };
        Self { id, since: now, address, outgoing, relayed: endpoint.is_relayed() }
    }
}

impl Connection {
    /// Returns a direct connection if there is one, otherwise a relayed one.
    pub(super) fn link(&self) -> Option<&Link> {
        self.links.iter().find(|link| !link.relayed).or(self.links.first())
    }
}

impl PeerTable {
    pub(super) fn new(keypair: Keypair, config: &MeshConfig) -> Self {
        let own = keypair.public().to_peer_id();
        let configured = config.listen.iter().chain(&config.bootstrap).chain(&config.external);
        Self {
            keypair,
            book: Book::new(own),
            is_book_foreign: false,
            connections: BTreeMap::new(),
            own: None,
            own_addresses: Vec::new(),
            wanted: config.peers_wanted,
            local: configured.into_iter().any(|address| network_of(address) == Some(Network::Loopback)),
            seed: config.seed,
            changed: false,
            saved_at: Duration::ZERO,
            blocked: BTreeSet::new(),
        }
    }

    pub(super) fn connected(&mut self, peer: PeerId, link: Link) {
        self.book.reached(peer, unix_seconds());
        self.changed = true;
        self.connections.entry(peer).or_default().links.push(link);
    }

    pub(super) fn closed(&mut self, peer: &PeerId, id: ConnectionId) {
        let Some(connection) = self.connections.get_mut(peer) else { return };
        connection.links.retain(|link| link.id != id);
        if connection.links.is_empty() {
            self.connections.remove(peer);
            self.book.reached(*peer, unix_seconds());
            self.changed = true;
        }
    }

    /// Returns the relayed connections to peers that also have a direct one.
    fn redundant_links(&self, now: Duration) -> Vec<ConnectionId> {
        let stands = |link: &Link| !link.relayed && now.saturating_sub(link.since) >= RELAYED_LINK_KEPT;
        let direct = self.connections.values().filter(|connection| connection.links.iter().any(stands));
        direct.flat_map(|connection| &connection.links).filter(|link| link.relayed).map(|link| link.id).collect()
    }

    pub(super) fn failed(&mut self, peer: PeerId) {
        self.book.failed(peer);
        self.changed = true;
    }

    pub(super) fn set_agent(&mut self, peer: &PeerId, agent: &str) {
        if let Some(connection) = self.connections.get_mut(peer) {
            connection.agent = agent.chars().filter(|c| !c.is_control()).take(AGENT_CHARS_MAX).collect();
        }
    }

    /// Returns whether more connections are wanted.
    pub(super) fn wants_peers(&self) -> bool {
        self.connections.len() < self.wanted
    }

    /// Returns the address at which we have dialled a peer directly.
    pub(super) fn dialled_at(&self, peer: &PeerId) -> Option<Multiaddr> {
        let links = &self.connections.get(peer)?.links;
        links.iter().find(|link| link.outgoing && !link.relayed).map(|link| link.address.clone())
    }

    /// Returns whether an address may be shared and dialled. Loopback addresses would lead other machines to themselves.
    pub(super) fn is_usable(&self, address: &Multiaddr) -> bool {
        self.local || network_of(address) != Some(Network::Loopback)
    }

    /// Returns a sort key for a peer. The order differs between nodes, so that not all dial the same peers.
    fn rank(&self, peer: &PeerId) -> u64 {
        // FNV-1a is not secure, so a peer could choose an id with a low key. That gains little, because connections are spread
        // over networks first.
        peer.to_bytes()
            .iter()
            .fold(0xcbf2_9ce4_8422_2325 ^ self.seed, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3))
    }
}

impl<S: FeedStore> Actor<S> {
    /// Restores the peers and bans of the last run.
    pub(super) async fn read_book(&mut self) {
        if let Some(bytes) = self.store.peer_book().await {
            match Book::decode(*self.swarm.local_peer_id(), &bytes) {
                Ok(BookFile { book, damaged_lines }) => {
                    if damaged_lines > 0 {
                        tracing::warn!(
                            damaged_lines,
                            "the peer book, file `peers` in the data folder, is damaged: its other lines are used"
                        );
                    }
                    self.peer_table.book = book;
                }
                // The mesh works without the file. It finds its peers again, so there is no reason to stop the process.
                Err(error) => {
                    tracing::error!("the peer book, file `peers` in the data folder, is left as it is and not used: {error}");
                    self.peer_table.is_book_foreign = true;
                }
            }
        }
        for peer in self.peer_table.book.banned(unix_seconds()) {
            self.block(peer);
        }
    }

    /// Writes the book before the process ends.
    pub(super) async fn write_book(&mut self) {
        if !self.peer_table.is_book_foreign {
            self.store.keep_peer_book(self.peer_table.book.encode()).await;
        }
    }

    /// Writes the book in the background, if it has changed and the last write was long enough ago.
    pub(super) fn save_book(&mut self, now: Duration) {
        let is_due = self.peer_table.changed && now.saturating_sub(self.peer_table.saved_at) >= SAVE_EVERY;
        if !is_due || self.peer_table.is_book_foreign {
            return;
        }
        (self.peer_table.changed, self.peer_table.saved_at) = (false, now);
        let (store, bytes) = (Arc::clone(&self.store), self.peer_table.book.encode());
        tokio::spawn(async move { store.keep_peer_book(bytes).await });
    }

    /// Dials peers from the book while more connections are wanted.
    pub(super) fn dial_more(&mut self) {
        let under_way = self.dials.values().filter(|dial| matches!(dial, Dial::Known(_))).count();
        let missing = self.peer_table.wanted.saturating_sub(self.peer_table.connections.len() + under_way);
        let count = missing.min(DIALS_MAX.saturating_sub(under_way));
        if count == 0 {
            return;
        }
        let now = unix_seconds();
        let busy: BTreeSet<PeerId> =
            self.dials.values().filter_map(|dial| if let Dial::Known(peer) = dial { Some(*peer) } else { None }).collect();
        let connected: BTreeSet<PeerId> = self.peer_table.connections.keys().copied().chain(busy).collect();
        let order = |peer: &PeerId| self.peer_table.rank(peer);
        for (peer, mut addresses) in self.peer_table.book.to_dial(&connected, count, now, order) {
            let gate = &self.swarm.behaviour().gate;
            addresses.retain(|address| self.peer_table.is_usable(address) && !gate.is_shut(address, now));
            self.peer_table.book.tried(peer, now);
            if !addresses.is_empty() {
                self.dial(Dial::Known(peer), DialOpts::peer_id(peer).addresses(addresses).build());
            }
        }
    }

    /// Closes relayed connections to peers that also have a direct one. They use the limited capacity of the relay.
    pub(super) fn close_redundant_links(&mut self, now: Duration) {
        for link in self.peer_table.redundant_links(now) {
            self.swarm.close_connection(link);
        }
    }

    /// Checks the address records that a peer sent. An invalid one causes a penalty, because honest peers check records before
    /// they pass them on.
    pub(super) fn learn_records(&mut self, sender: PeerId, records: &[Vec<u8>]) {
        for bytes in records {
            let outcome = match Record::verify(bytes) {
                Ok(record) => self.learn(record, sender),
                Err(error) => {
                    tracing::debug!(%sender, %error, "peer sent an invalid address record");
                    self.punish(sender, Offence::Malformed);
                    "bad-record"
                }
            };
            self.counters.count(Activity::Peers, outcome);
        }
    }

    fn learn(&mut self, record: Record, sender: PeerId) -> &'static str {
        if !record.addresses().iter().any(|address| self.peer_table.is_usable(address)) {
            return "unreachable";
        }
        let (peer, now) = (record.peer(), unix_seconds());
        let learned = self.peer_table.book.learn(record, sender, now);
        // The record of a connected peer arrives after the connection was recorded, so record the connection again.
        if peer == sender && self.peer_table.connections.contains_key(&peer) {
            self.peer_table.book.reached(peer, now);
        }
        self.peer_table.changed |= learned != Learned::Nothing;
        match learned {
            Learned::New => "new",
            Learned::Newer => "newer",
            Learned::Nothing => "known",
        }
    }

    /// Returns our own record and some records from the book.
    pub(super) fn records_for(&mut self, asker: &PeerId) -> Vec<Vec<u8>> {
        let own = self.own_record().map(|record| record.bytes().to_vec());
        let order = |peer: &PeerId| self.peer_table.rank(peer);
        let others = self.peer_table.book.to_share(asker, PEER_RECORDS_MAX - 1, unix_seconds(), order);
        own.into_iter().chain(others).collect()
    }

    /// Returns our own record, signed again if our addresses have changed. Returns `None` while we have no address that can be
    /// dialled.
    fn own_record(&mut self) -> Option<&Record> {
        let circuit = |address: &&Multiaddr| address.iter().any(|part| part == Protocol::P2pCircuit);
        let external = self.swarm.external_addresses().chain(self.swarm.listeners());
        let mut addresses: Vec<Multiaddr> = external.filter(|address| self.peer_table.is_usable(address)).cloned().collect();
        if self.reachability.reach() == crate::config::Reach::Behind {
            addresses.retain(|address| circuit(&address));
        }
        if self.peer_table.own.is_none() || addresses != self.peer_table.own_addresses {
            self.peer_table.own = Record::sign(&self.peer_table.keypair, addresses.clone()).ok();
            self.peer_table.own_addresses = addresses;
        }
        self.peer_table.own.as_ref()
    }

    /// Records an offence. Lowers the peer's score in gossipsub, and closes its connections if it is banned now.
    pub(super) fn punish(&mut self, peer: PeerId, offence: Offence) {
        let now = unix_seconds();
        let bans = self.peer_table.book.punish(peer, offence, now);
        self.peer_table.changed = true;
        let points = self.peer_table.book.points(&peer, now);
        // Gossipsub expects negative scores for bad peers.
        self.swarm.behaviour_mut().gossip.set_application_score(&peer, -f64::from(points) / 2.0);
        if bans {
            tracing::warn!(%peer, points, "peer broke the rules and is banned for a while");
            self.counters.count(Activity::Connection, "banned");
            self.blame_address_of(peer, now);
            self.block(peer);
        }
    }

    /// Records a ban for the address of a peer. After several bans the address is blocked. Relays are spared, because they
    /// forward the traffic of others.
    fn blame_address_of(&mut self, peer: PeerId, now: u64) {
        let link = self.peer_table.connections.get(&peer).and_then(Connection::link);
        let Some(link) = link.filter(|link| !link.relayed) else { return };
        if self.swarm.behaviour_mut().gate.blame(&link.address, self.reachability.relays(), now) {
            tracing::warn!(address = %link.address, "address is blocked for a while, because several of its peers were banned");
            self.counters.count(Activity::Connection, "address-shut");
        }
    }

    fn block(&mut self, peer: PeerId) {
        self.peer_table.blocked.insert(peer);
        self.swarm.behaviour_mut().banned.block_peer(peer);
    }

    /// Ends the bans of peers whose points have fallen far enough.
    pub(super) fn lift_bans(&mut self) {
        let now = unix_seconds();
        let lifted: Vec<PeerId> =
            self.peer_table.blocked.iter().filter(|peer| !self.peer_table.book.is_banned(peer, now)).copied().collect();
        for peer in lifted {
            self.peer_table.blocked.remove(&peer);
            self.swarm.behaviour_mut().banned.unblock_peer(peer);
        }
    }
}
