//! Decides what a node compares and builds next, and what it gives up.
//!
//! This crate does no I/O and reads no clock, so the simulator runs the same [`Scheduler`] as a node. See "Scheduling" in
//! `docs/spec/network.md`.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

mod calls;
mod entry;
mod job;
pub mod pauses;
mod scheduler;
mod turns;

pub use calls::CallLimit;
pub use job::{BuildNeed, Comparison, Job, Lane, List, Pause, Role};
pub use scheduler::{Builders, Load, Scheduler};
pub use turns::Turns;
