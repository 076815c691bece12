//! Signed address records: a peer's own addresses, signed by its key, so that other peers can pass them on unchanged.
//!
//! The format is that of libp2p's peer records (RFC 0002 and 0003). [`Record::verify`] checks size, form, signature and
//! addresses of every received record. `docs/spec/mesh.md`, section "Discovery".

use std::net::{Ipv4Addr, Ipv6Addr};

use libp2p::core::{PeerRecord, SignedEnvelope};
use libp2p::identity::Keypair;
use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, PeerId};
use quorate_proto::wire::PEER_RECORD_BYTES_MAX;

/// Most addresses in one record. A larger number would let a peer cause many useless dials.
pub const ADDRESSES_MAX: usize = 8;

/// A verified address record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    peer: PeerId,
    sequence: u64,
    addresses: Vec<Multiaddr>,
    bytes: Vec<u8>,
}

/// Reasons why bytes are not a valid record.
#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    /// The record is longer than [`PEER_RECORD_BYTES_MAX`].
    #[error("record has {got} bytes, limit {PEER_RECORD_BYTES_MAX}")]
    TooLong {
        /// Bytes given.
        got: usize,
    },
    /// The record is not a signed envelope.
    #[error("record is not a signed envelope")]
    Malformed,
    /// The record is not signed by the peer that it describes.
    #[error("record is not signed by its peer")]
    Signature,
    /// The record has no address, too many, or one that cannot be dialled.
    #[error("record has {0} valid addresses, expected 1 to {ADDRESSES_MAX} and no invalid ones")]
    Addresses(usize),
    /// The own record could not be signed.
    #[error("own record could not be signed")]
    Sign,
}

/// The network of an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Network {
    /// This machine.
    Loopback,
    /// The first half of an IPv4 address.
    V4([u8; 2]),
    /// The first 32 bits of an IPv6 address.
    V6([u16; 2]),
}

impl Record {
    /// Signs a record with the first [`ADDRESSES_MAX`] addresses that can be dialled.
    pub fn sign(key: &Keypair, addresses: impl IntoIterator<Item = Multiaddr>) -> Result<Self, RecordError> {
        let own = key.public().to_peer_id();
        let mut kept: Vec<Multiaddr> = Vec::new();
        for address in addresses.into_iter().filter_map(|address| dialable(&address, own)) {
            if kept.len() < ADDRESSES_MAX && !kept.contains(&address) {
                kept.push(address);
            }
        }
        // The `interop` functions use the format of other libp2p implementations. The plain ones work only between peers in Rust.
        let record = PeerRecord::new_interop(key, kept).map_err(|_| RecordError::Sign)?;
        Self::verify(&record.into_signed_envelope().into_protobuf_encoding())
    }

    /// Parses a received record, and checks its signature and addresses.
    pub fn verify(bytes: &[u8]) -> Result<Self, RecordError> {
        if bytes.len() > PEER_RECORD_BYTES_MAX {
            return Err(RecordError::TooLong { got: bytes.len() });
        }
        let envelope = SignedEnvelope::from_protobuf_encoding(bytes).map_err(|_| RecordError::Malformed)?;
        let record = PeerRecord::from_signed_envelope_interop(envelope).map_err(|_| RecordError::Signature)?;
        let (peer, said) = (record.peer_id(), record.addresses());
        let addresses: Vec<_> = said.iter().filter_map(|address| dialable(address, peer)).collect();
        if addresses.is_empty() || addresses.len() != said.len() || addresses.len() > ADDRESSES_MAX {
            return Err(RecordError::Addresses(addresses.len()));
        }
        Ok(Self { peer, sequence: record.seq(), addresses, bytes: bytes.to_vec() })
    }

    /// Returns the peer that signed the record.
    pub fn peer(&self) -> PeerId {
        self.peer
    }

    /// Returns the sequence number. The record with the higher number replaces the other.
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Returns the addresses of the peer, without its own id at the end.
    pub fn addresses(&self) -> &[Multiaddr] {
        &self.addresses
    }

    /// Returns the signed bytes, which are passed on to other peers.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the network of the first address.
    pub fn network(&self) -> Option<Network> {
        self.addresses.first().and_then(network_of)
    }
}

/// Returns the network of an address.
pub fn network_of(address: &Multiaddr) -> Option<Network> {
    match address.iter().next()? {
        Protocol::Ip4(ip) if ip.is_loopback() => Some(Network::Loopback),
        Protocol::Ip6(ip) if ip.is_loopback() => Some(Network::Loopback),
        Protocol::Ip4(ip) => Some(Network::V4([ip.octets()[0], ip.octets()[1]])),
        Protocol::Ip6(ip) => Some(Network::V6([ip.segments()[0], ip.segments()[1]])),
        _ => None,
    }
}

/// Returns the address without `peer` at its end, or `None` if it is of a form that we do not dial. Supported are an IP
/// address and port over QUIC or TCP, and a circuit through a relay at such an address.
pub(crate) fn dialable(address: &Multiaddr, peer: PeerId) -> Option<Multiaddr> {
    let mut parts: Vec<Protocol<'_>> = address.iter().collect();
    if parts.last() == Some(&Protocol::P2p(peer)) {
        parts.pop();
    }
    let direct = match parts.as_slice() {
        [direct @ .., Protocol::P2p(relay), Protocol::P2pCircuit] if *relay != peer => direct,
        direct => direct,
    };
    let ip = match direct.first()? {
        Protocol::Ip4(ip) => is_host_v4(*ip),
        Protocol::Ip6(ip) => is_host_v6(*ip),
        _ => false,
    };
    let port = match &direct[1..] {
        [Protocol::Udp(port), Protocol::QuicV1] | [Protocol::Tcp(port)] => *port,
        _ => 0,
    };
    (ip && port != 0).then(|| parts.into_iter().collect())
}

fn is_host_v4(ip: Ipv4Addr) -> bool {
    !(ip.is_unspecified() || ip.is_multicast() || ip.is_broadcast())
}

fn is_host_v6(ip: Ipv6Addr) -> bool {
    !(ip.is_unspecified() || ip.is_multicast())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn addresses(texts: &[&str]) -> Vec<Multiaddr> {
        texts.iter().map(|text| text.parse().unwrap()).collect()
    }

    #[test]
    fn a_record_round_trips_with_peer_and_addresses() {
        let key = Keypair::generate_ed25519();
        let said = addresses(&["/ip4/192.0.2.1/udp/4001/quic-v1", "/ip6/2001:db8::1/tcp/4001"]);
        let record = Record::sign(&key, said.clone()).unwrap();
        let read = Record::verify(record.bytes()).unwrap();
        assert_eq!((read.peer(), read.addresses()), (key.public().to_peer_id(), said.as_slice()));
        assert_eq!(read.network(), Some(Network::V4([192, 0])));
    }

    #[test]
    fn a_record_with_any_changed_byte_is_refused() {
        let record = Record::sign(&Keypair::generate_ed25519(), addresses(&["/ip4/192.0.2.1/tcp/4001"])).unwrap();
        for index in 0..record.bytes().len() {
            let mut bytes = record.bytes().to_vec();
            bytes[index] ^= 1;
            assert!(Record::verify(&bytes).is_err(), "byte {index}");
        }
        assert!(Record::verify(&[]).is_err());
        assert!(matches!(Record::verify(&[0; PEER_RECORD_BYTES_MAX + 1]), Err(RecordError::TooLong { .. })));
    }

    #[test]
    fn only_addresses_that_can_be_dialled_are_signed_and_accepted() {
        let key = Keypair::generate_ed25519();
        let (own, relay) = (key.public().to_peer_id(), PeerId::random());
        let bait = [
            "/ip4/0.0.0.0/tcp/1",
            "/ip4/224.0.0.1/tcp/1",
            "/ip4/192.0.2.1/tcp/0",
            "/ip4/192.0.2.1/tcp/1/ws",
            "/dns4/peer.example/tcp/1",
            "/ip6/::/udp/1/quic-v1",
            "/memory/1",
        ];
        for address in addresses(&bait) {
            assert_eq!(dialable(&address, own), None, "{address}");
            let forged = PeerRecord::new_interop(&key, vec![address]).unwrap().into_signed_envelope().into_protobuf_encoding();
            assert!(matches!(Record::verify(&forged), Err(RecordError::Addresses(0))));
        }
        let circuit: Multiaddr = format!("/ip4/192.0.2.1/tcp/1/p2p/{relay}/p2p-circuit").parse().unwrap();
        assert_eq!(dialable(&circuit.clone().with(Protocol::P2p(own)), own), Some(circuit));
        let through_itself: Multiaddr = format!("/ip4/192.0.2.1/tcp/1/p2p/{own}/p2p-circuit").parse().unwrap();
        assert_eq!(dialable(&through_itself, own), None);
        let many = addresses(&["/ip4/192.0.2.1/tcp/1"; 1])
            .into_iter()
            .cycle()
            .take(1)
            .chain((2..20).map(|port| format!("/ip4/192.0.2.1/tcp/{port}").parse().unwrap()));
        assert_eq!(Record::sign(&key, many).unwrap().addresses().len(), ADDRESSES_MAX);
    }
}
