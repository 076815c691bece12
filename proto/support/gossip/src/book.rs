//! The peer book: known peers with their addresses, the results of dials, and penalties.
//!
//! The number of peers, of untried peers from one sender, and of penalties is limited. If the book is lost, the mesh finds
//! its peers again. Times are in seconds since the Unix epoch, because the book outlives the process. `docs/spec/mesh.md`,
//! sections "Discovery" and "Bans".

mod file;

use std::collections::{BTreeMap, BTreeSet};

use libp2p::{Multiaddr, PeerId};

use crate::penalty::{Offence, Penalty};
use crate::record::{Network, Record};
pub use file::BookFile;

/// Most peers in the book.
pub const PEERS_MAX: usize = 1024;

/// Most peers from one sender that were never reached, so that one attacker cannot fill the book.
pub const UNTRIED_PER_SENDER_MAX: usize = 64;

/// Most penalties in the book. The smallest are removed first.
pub const PENALTIES_MAX: usize = 1024;

/// Pause after a dial, in seconds. It doubles with each failure.
const PAUSE_S: u64 = 30;

/// The longest pause between two dials of one peer.
const PAUSE_S_MAX: u64 = 3600;

/// Time for which a peer is shared with others after its last connection, in seconds.
const FRESH_S: u64 = 24 * 3600;

/// Number of failed dials after which a peer that was never reached is removed.
const FAILURES_MAX: u32 = 8;

/// The peer book.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Book {
    own: PeerId,
    peers: BTreeMap<PeerId, Known>,
    penalties: BTreeMap<PeerId, Penalty>,
}

/// One peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Known {
    /// Its signed addresses.
    pub record: Record,
    /// The peer that sent the record first. `None` if it was the peer itself.
    pub learned_from: Option<PeerId>,
    /// Time of the last connection, in seconds since the Unix epoch.
    pub reached_at: Option<u64>,
    /// Failed dials since then.
    pub failures: u32,
    /// Time of the last dial, in seconds since the Unix epoch.
    pub tried_at: Option<u64>,
}

/// The effect of a received record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Learned {
    /// The peer was added.
    New,
    /// The record replaced an older one of the same peer.
    Newer,
    /// The record was ignored. It is known already or our own, or the book is full.
    Nothing,
}

impl Book {
    /// Creates an empty book. `own` is our peer id.
    pub fn new(own: PeerId) -> Self {
        Self { own, peers: BTreeMap::new(), penalties: BTreeMap::new() }
    }

    /// Returns all peers, sorted by id.
    pub fn peers(&self) -> impl Iterator<Item = &Known> {
        self.peers.values()
    }

    /// Returns one peer.
    pub fn get(&self, peer: &PeerId) -> Option<&Known> {
        self.peers.get(peer)
    }

    /// Returns the number of peers.
    pub fn len(&self) -> usize {
        self.peers.len()
    }

    /// Returns whether the book has no peers.
    pub fn is_empty(&self) -> bool {
        self.peers.is_empty()
    }

    /// Adds a record that `sender` sent.
    pub fn learn(&mut self, record: Record, sender: PeerId, now: u64) -> Learned {
        let peer = record.peer();
        if peer == self.own {
            return Learned::Nothing;
        }
        if let Some(known) = self.peers.get_mut(&peer) {
            // Sequence numbers are in seconds, so two different records can have the same one. Accept the later one to arrive.
            if record.sequence() < known.record.sequence() || record == known.record {
                return Learned::Nothing;
            }
            known.record = record;
            return Learned::Newer;
        }
        let learned_from = (sender != peer).then_some(sender);
        let untried = |known: &&Known| known.reached_at.is_none() && known.learned_from == learned_from;
        if learned_from.is_some() && self.peers.values().filter(untried).count() >= UNTRIED_PER_SENDER_MAX {
            return Learned::Nothing;
        }
        if self.peers.len() >= PEERS_MAX && !self.make_room(now) {
            return Learned::Nothing;
        }
        self.peers.insert(peer, Known { record, learned_from, reached_at: None, failures: 0, tried_at: None });
        Learned::New
    }

    /// Removes the peer with the most failed dials, if any peer has some and was not reached for a week. Returns whether one was
    /// removed.
    fn make_room(&mut self, now: u64) -> bool {
        let stale = |known: &Known| known.reached_at.is_none_or(|at| now.saturating_sub(at) > 7 * FRESH_S);
        let useless = self.peers.iter().filter(|(_, known)| stale(known) && known.failures > 0);
        let worst = useless.max_by_key(|(_, known)| (known.failures, std::cmp::Reverse(known.reached_at))).map(|(peer, _)| *peer);
        worst.is_some_and(|peer| self.peers.remove(&peer).is_some())
    }

    /// Records a connection to a peer.
    pub fn reached(&mut self, peer: PeerId, now: u64) {
        if let Some(known) = self.peers.get_mut(&peer) {
            (known.reached_at, known.failures) = (Some(now), 0);
        }
    }

    /// Records that a peer is being dialled.
    pub fn tried(&mut self, peer: PeerId, now: u64) {
        if let Some(known) = self.peers.get_mut(&peer) {
            known.tried_at = Some(now);
        }
    }

    /// Records a failed dial.
    pub fn failed(&mut self, peer: PeerId) {
        let gone = self.peers.get_mut(&peer).is_some_and(|known| {
            known.failures = known.failures.saturating_add(1);
            known.reached_at.is_none() && known.failures >= FAILURES_MAX
        });
        if gone {
            self.peers.remove(&peer);
        }
    }

    /// Records an offence. Returns whether the peer is banned because of it.
    pub fn punish(&mut self, peer: PeerId, offence: Offence, now: u64) -> bool {
        if self.penalties.len() >= PENALTIES_MAX && !self.penalties.contains_key(&peer) {
            self.penalties.retain(|_, penalty| !penalty.is_spent(now));
            let least = self.penalties.iter().min_by_key(|(_, penalty)| penalty.points(now)).map(|(peer, _)| *peer);
            if let Some(least) = least.filter(|_| self.penalties.len() >= PENALTIES_MAX) {
                self.penalties.remove(&least);
            }
        }
        self.penalties.entry(peer).or_default().add(offence, now)
    }

    /// Returns the penalty points of a peer at `now`.
    pub fn points(&self, peer: &PeerId, now: u64) -> u32 {
        self.penalties.get(peer).map_or(0, |penalty| penalty.points(now))
    }

    /// Returns whether a peer is banned at `now`.
    pub fn is_banned(&self, peer: &PeerId, now: u64) -> bool {
        self.penalties.get(peer).is_some_and(|penalty| penalty.is_banned(now))
    }

    /// Returns the peers that are banned at `now`.
    pub fn banned(&self, now: u64) -> BTreeSet<PeerId> {
        self.penalties.iter().filter(|(_, penalty)| penalty.is_banned(now)).map(|(peer, _)| *peer).collect()
    }

    /// Returns up to `count` peers to dial. Peers in networks with the fewest connections come first, so that an attacker with
    /// many addresses in one network cannot take all connections. Among those, `order` decides.
    pub fn to_dial(
        &self,
        connected: &BTreeSet<PeerId>,
        count: usize,
        now: u64,
        order: impl Fn(&PeerId) -> u64,
    ) -> Vec<(PeerId, Vec<Multiaddr>)> {
        let mut crowd: BTreeMap<Option<Network>, usize> = BTreeMap::new();
        for known in connected.iter().filter_map(|peer| self.peers.get(peer)) {
            *crowd.entry(known.record.network()).or_default() += 1;
        }
        let free = self.peers.iter().filter(|(peer, known)| !connected.contains(peer) && known.is_due(now) && !self.is_banned(peer, now));
        let mut free: Vec<_> = free.map(|(peer, known)| (order(peer), peer, known)).collect();
        free.sort_unstable_by_key(|(place, peer, _)| (*place, **peer));
        let mut chosen = Vec::new();
        while chosen.len() < count && !free.is_empty() {
            let load = |known: &Known| crowd.get(&known.record.network()).copied().unwrap_or(0);
            let Some(index) = (0..free.len()).min_by_key(|index| load(free[*index].2)) else { break };
            let (_, peer, known) = free.remove(index);
            *crowd.entry(known.record.network()).or_default() += 1;
            chosen.push((*peer, known.record.addresses().to_vec()));
        }
        chosen
    }

    /// Returns up to `count` records to send to `asker`. Contains only peers that were connected recently, sorted by `order`.
    pub fn to_share(&self, asker: &PeerId, count: usize, now: u64, order: impl Fn(&PeerId) -> u64) -> Vec<Vec<u8>> {
        let fresh = |known: &Known| known.reached_at.is_some_and(|at| now.saturating_sub(at) < FRESH_S);
        let known = self.peers.iter().filter(|(peer, known)| *peer != asker && fresh(known) && !self.is_banned(peer, now));
        let mut told: Vec<_> = known.map(|(peer, known)| (order(peer), known.record.bytes())).collect();
        told.sort_unstable();
        told.into_iter().take(count).map(|(_, bytes)| bytes.to_vec()).collect()
    }
}

impl Known {
    fn is_due(&self, now: u64) -> bool {
        let pause = match self.failures {
            0 => PAUSE_S,
            failures => PAUSE_S.saturating_mul(1 << failures.min(16)).min(PAUSE_S_MAX),
        };
        // A time in the future comes from a clock that was set back. Ignore it, or the peer would not be dialled for long.
        self.tried_at.is_none_or(|at| now.saturating_sub(at) >= pause || at > now)
    }
}

#[cfg(test)]
mod tests;
