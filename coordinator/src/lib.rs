//! The coordinator: collects signed results, tallies them under a policy, and publishes the verdicts in a log.
//!
//! Clients do not have to trust it, because they can check every answer against the evidence.
//!
//! In scope: receiving results over the mesh and gRPC, storing them, making verdicts, and serving all of it over HTTP, gRPC and the
//! dashboard. Out of scope: the meaning of results, the counting of votes, and the hashing of the log. `proto/` does that.
//!
//! The modules form layers, here from the bottom up. A module uses only those in rows above its own; `tests/tests/tidy` checks that.
//!
//! | module | job |
//! |---|---|
//! | `store` | keeps the log, its index and the evidence: in the data folder, or in PostgreSQL and a bucket |
//! | `metrics`, `outbound`, `rpc` | counters, the HTTP client, and generated gRPC code |
//! | `ingest` | verifies what comes in, and writes it in batches |
//! | `verdicts` | tallies results, and logs the verdicts that have changed |
//! | `attendance`, `config` | find out which operators are at work; read the configuration file and the keys |
//! | `alerts`, `members`, `peers`, `publishers` | send webhooks and mail; let operators and volunteers join; talk to the mesh and to witnesses; poll static files |
//! | `backup` | watches the continuous backup, and keeps a restore from undoing revocations |
//! | `serve` | answers HTTP and gRPC, and shows the dashboard |
//! | `daemon` | starts all of these, and stops them |
//! | `commands` | the other commands of the program |
//!
//! This library is internal to the program `quorate-coordinator`, so its items are hidden from the API docs.

#[doc(hidden)]
pub mod store;

#[doc(hidden)]
pub mod metrics;
mod outbound;
#[doc(hidden)]
pub mod rpc;

#[doc(hidden)]
pub mod ingest;

#[doc(hidden)]
pub mod verdicts;

mod attendance;
#[doc(hidden)]
pub mod config;

#[doc(hidden)]
pub mod alerts;
#[doc(hidden)]
pub mod members;
#[doc(hidden)]
pub mod peers;
mod publishers;

mod backup;

#[doc(hidden)]
pub mod serve;

#[doc(hidden)]
pub mod daemon;

#[doc(hidden)]
pub mod commands;

// The paths of earlier releases. Code in this crate uses the paths above.

#[doc(hidden)]
pub use commands::{check, moving, policy, remove as removal, setup, watch as watch_list};
#[doc(hidden)]
pub use ingest::{door, untallied, views};
#[doc(hidden)]
pub use members::joining;
#[doc(hidden)]
pub use peers::{mesh, old_copy, witnesses};
#[doc(hidden)]
pub use serve::{dashboard, orders, site};
#[doc(hidden)]
pub use store::cache;

#[doc(hidden)]
pub mod drill {
    pub use crate::commands::drill as command;
    pub use crate::verdicts::drill::*;
}

#[doc(hidden)]
pub mod invitations {
    pub use crate::commands::invite as command;
    pub use crate::members::invitations::*;
}
