//! Limits incoming connections per address, and blocks addresses with several banned peers for a while.
//!
//! A banned peer can return with a new peer id at no cost, but not easily from a new address. Relayed connections are not
//! limited, because they show only the address of the relay. Outgoing connections are not limited here either.
//! `docs/spec/mesh.md`, section "Bans".

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::task::{Context, Poll};
use std::time::Instant;

use libp2p::core::Endpoint;
use libp2p::core::transport::PortUse;
use libp2p::multiaddr::Protocol;
use libp2p::swarm::{
    ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent, THandlerOutEvent, ToSwarm, dummy,
};
use libp2p::{Multiaddr, PeerId};

use crate::config::LimitedAddresses;
use crate::limit::{ARRIVALS, Limiter};
use crate::penalty::{Offence, Penalty};

/// Most addresses with penalty points. If there is one more, the address with the fewest points is removed.
const PENALTIES_MAX: usize = 4096;

/// The part of an address that usually belongs to one party.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Origin {
    V4(Ipv4Addr),
    /// The first 64 bits, because providers assign at least that much to a customer.
    V6([u16; 4]),
}

/// Reasons why a connection is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    /// The address opens too many connections.
    #[error("too many connections from this address")]
    TooMany,
    /// The address is blocked.
    #[error("address is blocked for a while, because several of its peers were banned")]
    Shut,
}

/// The limits, as a behaviour of the swarm.
pub(crate) struct Gate {
    limited: LimitedAddresses,
    began: Instant,
    arrivals: Limiter<Origin>,
    penalties: BTreeMap<Origin, Penalty>,
}

impl Gate {
    pub(crate) fn new(limited: LimitedAddresses) -> Self {
        Self { limited, began: Instant::now(), arrivals: Limiter::new(ARRIVALS), penalties: BTreeMap::new() }
    }

    /// Records that a peer at this address was banned. Returns whether the address is blocked from now on. Addresses in
    /// `spared` are never blocked.
    pub(crate) fn blame<'a>(&mut self, address: &Multiaddr, spared: impl IntoIterator<Item = &'a Multiaddr>, now: u64) -> bool {
        let Some(origin) = self.origin_of(address) else { return false };
        if spared.into_iter().any(|spared| self.origin_of(spared) == Some(origin)) {
            return false;
        }
        self.penalties.retain(|_, penalty| !penalty.is_spent(now));
        if self.penalties.len() >= PENALTIES_MAX
            && let Some(least) = self.penalties.iter().min_by_key(|(_, penalty)| penalty.points(now)).map(|(origin, _)| *origin)
        {
            self.penalties.remove(&least);
        }
        self.penalties.entry(origin).or_default().add(Offence::BannedPeer, now)
    }

    /// Returns whether the address is blocked at `now`, in seconds since the Unix epoch.
    pub(crate) fn is_shut(&self, address: &Multiaddr, now: u64) -> bool {
        self.origin_of(address).and_then(|origin| self.penalties.get(&origin)).is_some_and(|penalty| penalty.is_banned(now))
    }

    /// Removes limits that have no effect any more.
    pub(crate) fn sweep(&mut self) {
        self.arrivals.forget_full(self.began.elapsed());
    }

    fn judge(&mut self, address: &Multiaddr, now: u64) -> Result<(), Refusal> {
        if self.is_shut(address, now) {
            return Err(Refusal::Shut);
        }
        let passed = self.began.elapsed();
        match self.origin_of(address) {
            Some(origin) if !self.arrivals.admit(origin, passed) => Err(Refusal::TooMany),
            _ => Ok(()),
        }
    }

    /// Returns `None` for addresses that are not limited.
    fn origin_of(&self, address: &Multiaddr) -> Option<Origin> {
        if address.iter().any(|part| part == Protocol::P2pCircuit) {
            return None;
        }
        let ip = match address.iter().next()? {
            Protocol::Ip4(ip) => IpAddr::V4(ip),
            // An IPv4 client appears as `::ffff:a.b.c.d` on a socket that accepts both versions.
            Protocol::Ip6(ip) => IpAddr::V6(ip).to_canonical(),
            _ => return None,
        };
        (self.limited == LimitedAddresses::All || is_public(ip)).then(|| match ip {
            IpAddr::V4(ip) => Origin::V4(ip),
            IpAddr::V6(ip) => Origin::V6(prefix(ip)),
        })
    }
}

fn prefix(ip: Ipv6Addr) -> [u16; 4] {
    let [a, b, c, d, ..] = ip.segments();
    [a, b, c, d]
}

/// Whether an address belongs to no private network, so that others may reach it.
pub fn is_public(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => {
            // RFC 6598: addresses between a provider and its customers.
            let shared = ip.octets()[0] == 100 && ip.octets()[1] & 0xc0 == 64;
            !(ip.is_loopback() || ip.is_private() || ip.is_link_local() || shared)
        }
        IpAddr::V6(ip) => !(ip.is_loopback() || ip.is_unique_local() || ip.is_unicast_link_local()),
    }
}

impl NetworkBehaviour for Gate {
    type ConnectionHandler = dummy::ConnectionHandler;
    type ToSwarm = Infallible;

    fn handle_pending_inbound_connection(&mut self, _: ConnectionId, _: &Multiaddr, remote: &Multiaddr) -> Result<(), ConnectionDenied> {
        self.judge(remote, crate::clock::unix_seconds()).map_err(ConnectionDenied::new)
    }

    fn handle_established_inbound_connection(
        &mut self,
        _: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        Ok(dummy::ConnectionHandler)
    }

    fn handle_established_outbound_connection(
        &mut self,
        _: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        Ok(dummy::ConnectionHandler)
    }

    fn on_swarm_event(&mut self, _: FromSwarm<'_>) {}

    fn on_connection_handler_event(&mut self, _: PeerId, _: ConnectionId, event: THandlerOutEvent<Self>) {
        match event {}
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::penalty::HALF_LIFE_S;

    fn at(address: &str) -> Multiaddr {
        address.parse().unwrap()
    }

    const HERE: &str = "/ip4/203.0.113.7/tcp/4001";

    #[test]
    fn the_third_banned_peer_within_minutes_blocks_its_address_for_a_while() {
        let mut gate = Gate::new(LimitedAddresses::Public);
        assert!(!gate.blame(&at(HERE), [], 1000));
        assert!(!gate.blame(&at("/ip4/203.0.113.7/udp/9/quic-v1"), [], 1000));
        assert_eq!(gate.judge(&at(HERE), 1000), Ok(()));
        assert!(gate.blame(&at(HERE), [], 1060));
        assert_eq!(gate.judge(&at("/ip4/203.0.113.7/tcp/5555"), 1060), Err(Refusal::Shut));
        assert_eq!(gate.judge(&at("/ip4/203.0.113.8/tcp/4001"), 1060), Ok(()));
        assert_eq!(gate.judge(&at(HERE), 1060 + 2 * HALF_LIFE_S), Ok(()));
    }

    #[test]
    fn relays_private_addresses_and_circuits_are_never_blocked() {
        let mut gate = Gate::new(LimitedAddresses::Public);
        let private = ["/ip4/127.0.0.1/tcp/1", "/ip4/10.1.2.3/tcp/1", "/ip4/100.64.0.1/tcp/1", "/ip6/::1/tcp/1", "/ip6/fd00::1/tcp/1"];
        let circuit = format!("{HERE}/p2p/{}/p2p-circuit", PeerId::random());
        for _ in 0..10 {
            assert!(!gate.blame(&at(HERE), [&at("/ip4/203.0.113.7/tcp/9")], 1000));
            assert!(private.iter().chain([&circuit.as_str()]).all(|address| !gate.blame(&at(address), [], 1000)));
        }
        assert!(private.iter().chain([&HERE]).all(|address| gate.judge(&at(address), 1000).is_ok()));
        let mut strict = Gate::new(LimitedAddresses::All);
        assert!((0..3).any(|_| strict.blame(&at(private[0]), [], 1000)));
    }

    #[test]
    fn connections_are_limited_per_ipv4_address_and_per_ipv6_network() {
        let mut gate = Gate::new(LimitedAddresses::Public);
        let mut taken = |address: &str| (0..200).filter(|_| gate.judge(&at(address), 1000).is_ok()).count();
        let burst = usize::try_from(ARRIVALS.burst).unwrap();
        for address in [HERE, "/ip6/2001:db8::1/tcp/1"] {
            assert!((burst..burst + 3).contains(&taken(address)), "time passes meanwhile");
        }
        assert!(taken("/ip6/2001:db8::2/tcp/1") < 3);
        assert!(taken("/ip6/2001:db8:0:1::2/tcp/1") >= burst);
        assert_eq!(taken("/ip4/192.168.1.1/tcp/1"), 200);
    }
}
