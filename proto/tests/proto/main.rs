//! The signed statements and their formats, tested from outside.
#![expect(clippy::unwrap_used, reason = "tests")]

mod build_witness;
mod bundle;
mod commitment;
mod declaration;
mod door;
mod drill;
mod envelopes;
mod outside;
mod source_comparison;
mod vectors;
mod versions;
