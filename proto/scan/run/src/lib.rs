//! The pipeline behind `quorate scan`, `quorate audit` and `quorate-node audit`.
//!
//! [`scan`] runs four stages, which only pass data forward:
//!
//! 1. [`select`] reads the dependency files, resolves GitHub Actions to commits, and chooses the packages to check.
//! 2. [`collect`] gathers the evidence: verdicts of a network, source comparisons, rebuilds, publishers' attestations and malware records.
//! 3. `decide` chooses pass, hold, fail or error for each package. It does no I/O.
//! 4. `print` turns each decision into what a reviewer reads.
//!
//! All stages use [`settings`], and the first two use [`work`] to handle many packages at once. [`diff`] is the code behind
//! `quorate diff`, and [`trust`] that behind `quorate trust`.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

mod clock;
pub mod collect;
mod decide;
pub mod diff;
mod print;
mod run;
pub mod select;
pub mod settings;
pub mod trust;
pub mod work;

pub use run::{Extension, Rebuilds, scan, select_project};
pub use settings::options::{Invocation, Mode, ScanOptions};
pub use settings::sources::SourceOptions;
