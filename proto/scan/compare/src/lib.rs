//! Compares a published package with its repository and its earlier releases, without running any of its code.
//!
//! This crate reads registries and git repositories, and passes the facts to `quorate-rules`, which makes every decision. This crate knows
//! nothing about sandboxes, keys or peers, and it works on Linux, macOS and Windows. Start at [`Inspector::inspect`].
//!
//! An inspection passes through the modules in this order:
//!
//! 1. [`registry`] finds and downloads the package, and lists its other releases.
//! 2. [`git`] searches the repository for the release's commit. It runs git through [`repository`], and returns a [`source`].
//! 3. [`comparison`] compares the package with that commit and with earlier releases.
//! 4. [`inspector`] asks `quorate-rules` for the conclusion, and returns an [`Inspection`].
//!
//! The rebuild engine takes the [`SourceComparison`](comparison::SourceComparison) of step 3 as its input.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]
// Proving that the future of an inspection is `Send` takes more steps than the default allows.
#![recursion_limit = "256"]

#[cfg(target_os = "linux")]
pub mod checkout;
pub mod comparison;
pub mod definition;
pub mod error;
pub mod git;
pub mod inspection;
pub mod inspector;
pub mod memory;
mod notes;
pub mod provenance;
pub mod rebuilt;
pub mod recent;
pub mod registry;
pub mod release;
pub mod repository;
pub mod services;
pub mod source;
pub mod tarball;
#[cfg(target_os = "linux")]
pub mod tree;

pub use error::InspectError;
pub use inspection::Inspection;
pub use inspector::Inspector;
pub use services::Services;
