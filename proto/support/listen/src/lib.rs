//! What the node's daemon and the coordinator do alike: serve HTTP to strangers, with limits on the number and duration of
//! connections, read paths in their configuration ([`at_home`]), and wait for a request to stop ([`stop_signal`]).
//!
//! In scope: connections ([`serve`]), replacing routes ([`Switch`]), the fair sharing of scarce resources, such as memory for
//! incoming requests ([`Shares`]), and the formats of `/metrics` ([`metrics()`]). Out of scope: other requests and the cost of their
//! answers. Routes must limit those themselves.
//!
//! If a limit is reached, a new connection is accepted, and the network with the most connections loses its oldest one.
//! Refusing new connections instead would let an attacker block the port by holding all of them.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

pub mod connections;
pub mod metrics;
pub mod paths;
pub mod shares;
mod stop;
mod switch;
pub mod tls;

pub use connections::{Limits, serve, serve_with};
pub use metrics::metrics;
pub use paths::at_home;
pub use shares::{Lost, Share, Shares};
pub use stop::stop_signal;
pub use switch::Switch;
pub use tls::Tls;
