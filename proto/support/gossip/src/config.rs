//! The settings that a mesh is started with, and the errors that keep it from starting.

use libp2p::Multiaddr;

/// The settings of a mesh.
#[derive(Clone, Debug)]
pub struct MeshConfig {
    /// Addresses to listen on. With port 0 the system chooses a free port.
    pub listen: Vec<Multiaddr>,
    /// Addresses to stay connected to. They are dialled again after every failure, without end.
    pub bootstrap: Vec<Multiaddr>,
    /// Number of connections up to which known peers are dialled, in addition to the bootstrap addresses.
    pub peers_wanted: usize,
    /// Addresses of this peer that it cannot detect itself, such as a forwarded port.
    pub external: Vec<Multiaddr>,
    /// Whether other peers can dial this one.
    pub reach: Reach,
    /// Whether this peer serves as a relay: it forwards connections between peers that cannot reach each other, and tests
    /// whether peers can be dialled. Requires a public address.
    pub relay: bool,
    /// Most incoming connections at the same time.
    pub connections_max: u32,
    /// Addresses whose incoming connections are limited.
    pub limited: LimitedAddresses,
    /// Resident memory of the process above which no connection is opened or accepted.
    pub memory_bytes_max: usize,
    /// Seed that spreads timers, so that peers do not all send their requests at the same time.
    pub seed: u64,
}

impl Default for MeshConfig {
    fn default() -> Self {
        Self {
            listen: Vec::new(),
            bootstrap: Vec::new(),
            peers_wanted: 24,
            external: Vec::new(),
            reach: Reach::Automatic,
            relay: false,
            connections_max: 256,
            limited: LimitedAddresses::Public,
            memory_bytes_max: 2 << 30,
            seed: 0,
        }
    }
}

/// Whether other peers can dial this one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Reach {
    /// Unknown. Peers that serve as relays are asked to test it.
    #[default]
    Automatic,
    /// They can.
    Open,
    /// They cannot, because of address translation or a firewall. Connections come through relays.
    Behind,
}

/// Addresses that may open only a limited number of connections, and that are blocked after several bans.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LimitedAddresses {
    /// Public addresses only. Many hosts in different networks have the same private address.
    #[default]
    Public,
    /// All addresses, including private ones and those of this machine.
    All,
}

/// Reasons why a mesh does not start.
#[derive(Debug, thiserror::Error)]
pub enum MeshError {
    /// A transport or protocol could not be initialised.
    #[error("transport of the mesh cannot be initialised: {reason}")]
    Transport {
        /// Error of the library.
        reason: String,
    },
    /// Another program listens on a port of the mesh.
    #[error("another program listens on {0}: stop it, or choose another port in `mesh.listen`")]
    PortTaken(Multiaddr),
    /// The mesh cannot listen on an address.
    #[error("cannot listen on {address}: {reason}")]
    Listen {
        /// The address.
        address: Multiaddr,
        /// Error of the library.
        reason: String,
    },
    /// The mesh was stopped, or the system assigned no address in time.
    #[error("mesh has no address to listen on: it was stopped, or the system assigned none in time")]
    NotListening,
}
