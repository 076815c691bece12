//! The mesh exchanges feeds between peers: gossip brings new items fast, and feed sync fetches everything that gossip
//! missed. It also gossips comparison attestations, which belong to no feed. Implements `docs/spec/mesh.md`.
//!
//! In scope:
//! - [`Mesh`], the handle of the task that runs the libp2p swarm;
//! - [`sync`], the pure state machine that decides which peer to ask for what, and [`wanted`], the order of missing files;
//! - [`book`], the known peers with their signed addresses ([`record`]) and bans ([`penalty`]);
//! - limits per peer, operator and address ([`limit`]), and counters ([`counters`]).
//!
//! Out of scope: the meaning of an item, and its storage. A [`FeedStore`] has both; the node's files and the coordinator's
//! store implement it.
//!
//! Reading order: [`config`], [`store`], [`wanted`], [`sync`], [`record`], [`penalty`], [`book`], then `limit`, `gate`,
//! `port`, `dial`, `circuits`, `codec`, `topics`, `behaviour`, `priority`, `ingest`, `actor`, [`snapshot`] and [`mesh`].
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

pub mod book;
pub mod config;
pub mod counters;
pub mod limit;
pub mod mesh;
pub mod penalty;
pub mod record;
pub mod snapshot;
pub mod store;
pub mod sync;
pub mod wanted;

mod actor;
mod behaviour;
mod circuits;
mod clock;
mod codec;
mod dial;
mod gate;
mod ingest;
mod port;
mod priority;
mod topics;

pub use config::{LimitedAddresses, MeshConfig, MeshError, Reach};
pub use counters::Counters;
pub use gate::is_public;
pub use libp2p::{Multiaddr, PeerId};
pub use mesh::{Mesh, peer_id_of};
pub use snapshot::Snapshot;
pub use store::{Accepted, FeedStore};
pub use topics::COMPARISON_TOPIC;
