//! Chooses relays for a peer that others cannot dial. The peer reserves a circuit at a relay, and is reached through it.
//!
//! A pure state machine: takes events of the swarm, and returns addresses to listen on. `docs/spec/mesh.md`, section "NAT traversal".

use std::collections::BTreeMap;
use std::time::Duration;

use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, PeerId};

use crate::config::Reach;

/// Number of relays to have circuits at. With two, the peer stays reachable when one fails.
const CIRCUITS_WANTED: usize = 2;

/// Pause before a relay is asked again after it refused or closed a circuit.
const PAUSE: Duration = Duration::from_secs(10);

/// Most relays to keep as candidates.
const OFFERS_MAX: usize = 64;

/// The own reachability and the known relays.
#[derive(Debug)]
pub(crate) struct Circuits {
    reach: Reach,
    confirmed: bool,
    refuted: bool,
    offers: BTreeMap<PeerId, Offer>,
}

#[derive(Debug)]
struct Offer {
    address: Multiaddr,
    reservation: Reservation,
}

#[derive(Debug, PartialEq, Eq)]
enum Reservation {
    Free { from: Duration },
    Held,
}

impl Circuits {
    pub(crate) fn new(reach: Reach) -> Self {
        Self { reach, confirmed: false, refuted: false, offers: BTreeMap::new() }
    }

    /// Returns whether others can dial us, as far as that is known.
    pub(crate) fn reach(&self) -> Reach {
        match self.reach {
            Reach::Automatic if self.confirmed => Reach::Open,
            Reach::Automatic if self.refuted => Reach::Behind,
            reach => reach,
        }
    }

    /// Returns whether the configuration says that others can dial us.
    pub(crate) fn is_declared_open(&self) -> bool {
        self.reach == Reach::Open
    }

    /// Adds a relay that we have dialled at `address`.
    pub(crate) fn offered(&mut self, relay: PeerId, address: Multiaddr) {
        let through_another = address.iter().any(|part| part == Protocol::P2pCircuit);
        if !through_another && (self.offers.len() < OFFERS_MAX || self.offers.contains_key(&relay)) {
            self.offers.entry(relay).or_insert(Offer { address, reservation: Reservation::Free { from: Duration::ZERO } });
        }
    }

    /// Removes a relay after its connection has closed, which also ends the circuit.
    pub(crate) fn lost(&mut self, relay: &PeerId) {
        self.offers.remove(relay);
    }

    /// Records that a relay refused or closed the circuit.
    pub(crate) fn closed(&mut self, relay: &PeerId, now: Duration) {
        if let Some(offer) = self.offers.get_mut(relay) {
            offer.reservation = Reservation::Free { from: now + PAUSE };
        }
    }

    /// Records whether another peer could dial us. One failure is enough to count as unreachable, because an address is tested
    /// only once and there may be only one. A later success overrides it.
    pub(crate) fn tested(&mut self, reached: Result<(), ()>) {
        match reached {
            Ok(()) => self.confirmed = true,
            Err(()) => self.refuted = true,
        }
    }

    /// Returns the addresses of the known relays.
    pub(crate) fn relays(&self) -> impl Iterator<Item = &Multiaddr> {
        self.offers.values().map(|offer| &offer.address)
    }

    /// Returns the relays to ask for a circuit now, each with the address to listen on, and marks them as reserved.
    pub(crate) fn due(&mut self, now: Duration) -> Vec<(PeerId, Multiaddr)> {
        if self.reach() != Reach::Behind {
            return Vec::new();
        }
        let held = self.offers.values().filter(|offer| offer.reservation == Reservation::Held).count();
        let free = self.offers.iter_mut().filter(|(_, offer)| matches!(offer.reservation, Reservation::Free { from } if from <= now));
        let mut due = Vec::new();
        for (relay, offer) in free.take(CIRCUITS_WANTED.saturating_sub(held)) {
            offer.reservation = Reservation::Held;
            // `with_p2p` returns the address unchanged as an error if it ends in another peer id.
            let address = offer.address.clone().with_p2p(*relay).unwrap_or_else(|address| address);
            due.push((*relay, address.with(Protocol::P2pCircuit)));
        }
        due
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn at(address: &str) -> Multiaddr {
        address.parse().unwrap()
    }

    #[test]
    fn a_third_relay_is_asked_only_after_one_of_two_is_lost() {
        let mut circuits = Circuits::new(Reach::Behind);
        let relays: Vec<PeerId> = (0..3).map(|_| PeerId::random()).collect();
        for relay in &relays {
            circuits.offered(*relay, at("/ip4/192.0.2.1/tcp/1"));
        }
        let asked = circuits.due(Duration::ZERO);
        assert_eq!(asked.len(), CIRCUITS_WANTED);
        assert!(asked[0].1.to_string().ends_with(&format!("/p2p/{}/p2p-circuit", asked[0].0)));
        assert!(circuits.due(Duration::ZERO).is_empty());
        circuits.closed(&asked[0].0, Duration::ZERO);
        let next = circuits.due(Duration::ZERO);
        assert!(next.len() == 1 && next[0].0 != asked[0].0, "not the one that has just refused");
        circuits.lost(&next[0].0);
        assert_eq!(circuits.due(PAUSE), [asked[0].clone()]);
    }

    #[test]
    fn relays_are_asked_only_after_a_failed_test_of_reachability() {
        let mut circuits = Circuits::new(Reach::Automatic);
        circuits.offered(PeerId::random(), at("/ip4/192.0.2.1/tcp/1"));
        assert!(circuits.due(Duration::ZERO).is_empty());
        assert_eq!(circuits.reach(), Reach::Automatic);
        circuits.tested(Err(()));
        assert_eq!(circuits.reach(), Reach::Behind);
        circuits.tested(Ok(()));
        assert_eq!(circuits.reach(), Reach::Open);
        assert!(circuits.due(Duration::ZERO).is_empty());
        assert!(Circuits::new(Reach::Open).due(Duration::ZERO).is_empty());
    }

    #[test]
    fn a_relay_behind_another_relay_is_not_used() {
        let mut circuits = Circuits::new(Reach::Behind);
        let (relay, other) = (PeerId::random(), PeerId::random());
        circuits.offered(relay, at(&format!("/ip4/192.0.2.1/tcp/1/p2p/{other}/p2p-circuit")));
        assert!(circuits.due(Duration::ZERO).is_empty());
    }
}
