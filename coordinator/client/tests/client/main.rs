//! The real binary against real statements: five operators with real keys, a real log, and a
//! coordinator that can be made to lie in every way that this file could think of.

mod advise;
mod affected;
mod agreement;
mod audit;
mod bundles;
mod changes;
mod ci;
mod compare;
mod consumers;
mod declarations;
mod drills;
mod due;
mod examples;
mod explain;
mod formats;
mod gate;
mod gate_setup;
mod history;
mod import;
mod incidents;
mod known_bad;
mod monitor;
mod network;
mod ordering;
mod pack;
mod policy;
mod questions;
mod ranges;
mod results;
mod revocation;
mod terminal;
mod verify;
mod watch;
mod web;
mod world;
