//! The coordinator: collects signed results, tallies them under a policy, and publishes the verdicts in a log.
//!
//! Clients do not have to trust it, because they can check every answer against the evidence.
//!
//! In scope: receiving results over the mesh and gRPC, storing them, making verdicts, and serving all of it over HTTP, gRPC and the
//! dashboard. Out of scope: the meaning of results, the counting of votes, and the hashing of the log. `proto/` does that.
//!
//! Read the modules in the order of the data: [`door`], [`ingest`], [`store`], [`untallied`], [`verdicts`], [`witnesses`],
//! [`views`], [`site`], [`serve`], [`dashboard`], [`mesh`]. Then [`config`], [`metrics`] and the commands: [`daemon`], [`setup`],
//! [`drill`], [`policy`], [`moving`] and [`check`]. [`old_copy`] stops a coordinator that was restored from an old backup. New operators come through
//! [`invitations`], [`joining`] and, while there is no policy yet, the [`lobby`].

pub mod door;
pub mod ingest;
pub mod store;
pub mod untallied;
pub mod verdicts;
pub mod views;
pub mod witnesses;

mod advisories;
pub mod alerts;
pub mod dashboard;
pub mod mesh;
pub mod orders;
pub mod serve;
pub mod site;

pub mod cache;
pub mod check;
pub mod config;
pub mod daemon;
pub mod drill;
pub mod invitations;
pub mod joining;
mod lobby;
pub mod metrics;
pub mod moving;
pub mod old_copy;
mod outbound;
pub mod policy;
pub mod removal;
pub mod setup;
pub mod watch_list;

/// Generated gRPC code. Its messages are `quorate_proto::api`.
#[allow(missing_docs, unreachable_pub, clippy::pedantic, reason = "generated code")]
pub mod rpc {
    include!(concat!(env!("OUT_DIR"), "/quorate.v1.rs"));
}
