//! Reachability: confirmed addresses, circuits through relays, direct connections by hole punching, and the routing table.

use std::collections::HashMap;
use std::time::Duration;

use libp2p::core::transport::ListenerId;
use libp2p::multiaddr::Protocol;
use libp2p::swarm::dial_opts::DialOpts;
use libp2p::{Multiaddr, PeerId, autonat, dcutr, identify, kad, relay};

use super::Actor;
use crate::circuits::Circuits;
use crate::config::Reach;
use crate::counters::Activity;
use crate::record::dialable;
use crate::store::FeedStore;

/// The protocol that relays support (circuit relay v2).
const HOP_PROTOCOL: &str = "/libp2p/circuit/relay/0.2.0/hop";

/// The protocol of the routing table.
const KAD_PROTOCOL: &str = "/quorate/kad/1";

/// Most addresses per peer in the routing table.
const ROUTES_MAX: usize = 8;

/// Names of the counters for attempts to get a direct connection by hole punching.
pub(super) const PUNCHED: &str = "hole-punched";
pub(super) const NOT_PUNCHED: &str = "hole-not-punched";

/// The circuits through relays, with their listeners.
pub(super) struct Reachability {
    circuits: Circuits,
    listeners: HashMap<ListenerId, PeerId>,
}

impl Reachability {
    pub(super) fn new(circuits: Circuits) -> Self {
        Self { circuits, listeners: HashMap::new() }
    }

    pub(super) fn reach(&self) -> Reach {
        self.circuits.reach()
    }

    pub(super) fn relays(&self) -> impl Iterator<Item = &Multiaddr> {
        self.circuits.relays()
    }

    pub(super) fn lost(&mut self, peer: &PeerId) {
        self.circuits.lost(peer);
    }
}

impl<S: FeedStore> Actor<S> {
    /// Reserves circuits at relays, if others cannot dial us.
    pub(super) fn reserve_circuits(&mut self, now: Duration) {
        for (relay, address) in self.reachability.circuits.due(now) {
            match self.swarm.listen_on(address) {
                Ok(listener) => drop(self.reachability.listeners.insert(listener, relay)),
                Err(error) => {
                    tracing::debug!(%relay, %error, "relay did not provide a circuit");
                    self.reachability.circuits.closed(&relay, now);
                }
            }
        }
    }

    /// Adds a listening address to our public addresses, if the configuration says that others can dial us.
    pub(super) fn on_listening(&mut self, address: &Multiaddr) {
        let circuit = address.iter().any(|part| part == Protocol::P2pCircuit);
        if self.reachability.circuits.is_declared_open() && !circuit && self.peer_table.is_usable(address) {
            self.swarm.add_external_address(address.clone());
        }
    }

    pub(super) fn on_listener_closed(&mut self, listener: ListenerId) {
        if let Some(relay) = self.reachability.listeners.remove(&listener) {
            self.counters.count(Activity::Connection, "circuit-lost");
            let now = self.now();
            self.reachability.circuits.closed(&relay, now);
        }
    }

    pub(super) fn on_confirmed(&mut self, address: &Multiaddr) {
        if !address.iter().any(|part| part == Protocol::P2pCircuit) {
            self.reachability.circuits.tested(Ok(()));
        }
    }

    pub(super) fn on_reach_tested(&mut self, event: &autonat::v2::client::Event) {
        let reached = event.result.as_ref().map_or(Err(()), |()| Ok(()));
        self.counters.count(Activity::Connection, if reached.is_ok() { "dialled-back" } else { "not-dialled-back" });
        self.reachability.circuits.tested(reached);
    }

    /// Processes the description that a peer sends of itself. Only its key is verified.
    pub(super) fn on_identified(&mut self, event: identify::Event) {
        let identify::Event::Received { peer_id, info, .. } = event else { return };
        self.peer_table.set_agent(&peer_id, &info.agent_version);
        let speaks = |protocol: &str| info.protocols.iter().any(|other| other.as_ref() == protocol);
        if speaks(HOP_PROTOCOL)
            && let Some(address) = self.peer_table.dialled_at(&peer_id)
        {
            self.reachability.circuits.offered(peer_id, address);
        }
        if speaks(KAD_PROTOCOL) {
            let routes = info.listen_addrs.iter().filter_map(|address| dialable(address, peer_id));
            let routes: Vec<Multiaddr> = routes.filter(|address| self.peer_table.is_usable(address)).take(ROUTES_MAX).collect();
            // Replace the old addresses, so that a peer cannot fill the routing table.
            self.swarm.behaviour_mut().kad.remove_peer(&peer_id);
            for route in routes {
                self.swarm.behaviour_mut().kad.add_address(&peer_id, route);
            }
        }
    }

    /// Dials a new peer of the routing table while more connections are wanted. Its signed address record is requested once it
    /// is connected.
    pub(super) fn on_routing(&mut self, event: &kad::Event) {
        let kad::Event::RoutingUpdated { peer, is_new_peer: true, .. } = *event else { return };
        if self.peer_table.wants_peers() && !self.peer_table.connections.contains_key(&peer) {
            let _ = self.swarm.dial(DialOpts::peer_id(peer).build());
        }
    }

    pub(super) fn on_circuit(&mut self, event: &relay::client::Event) {
        let outcome = match event {
            relay::client::Event::ReservationReqAccepted { renewal: false, .. } => "circuit-reserved",
            relay::client::Event::ReservationReqAccepted { .. } => "circuit-renewed",
            relay::client::Event::OutboundCircuitEstablished { .. } => "circuit-out",
            relay::client::Event::InboundCircuitEstablished { .. } => "circuit-in",
        };
        self.counters.count(Activity::Connection, outcome);
    }

    pub(super) fn on_relaying(&mut self, event: &relay::Event) {
        let outcome = match event {
            relay::Event::ReservationReqAccepted { .. } => "reservation",
            relay::Event::ReservationReqDenied { .. } => "reservation-denied",
            relay::Event::CircuitReqAccepted { .. } => "circuit",
            relay::Event::CircuitReqDenied { .. } => "circuit-denied",
            _ => return,
        };
        self.counters.count(Activity::Serve, outcome);
    }

    pub(super) fn on_punched(&mut self, event: &dcutr::Event) {
        self.counters.count(Activity::Connection, if event.result.is_ok() { PUNCHED } else { NOT_PUNCHED });
    }
}
