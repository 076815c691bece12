//! Scans the packages of a project: the code behind `quorate scan` and `quorate-node audit`.
//!
//! A scan needs no key, no server and no sandbox. [`scan`] runs these steps:
//!
//! 1. [`project`] reads the dependency files, and selects the packages to check. [`actions`] resolves GitHub Actions to commits, and
//!    adds what they use. [`network`] adds what a coordinator or a pack knows.
//! 2. [`check`] has `quorate-inspect` compare each package with its repository and its earlier releases. Meanwhile, `malware` asks OSV.
//!    [`facts`] stores the comparisons of settled packages for later scans. `publishers` downloads what trusted publishers attest.
//! 3. `quorate_tally::local` turns each comparison into a conclusion, and applies the user's approvals. [`flagged`] adds
//!    the findings of earlier rebuilds.
//! 4. `upgrades` finds which files are unchecked, since when, and what has changed since the version that the project had pinned.
//! 5. `rows` applies advisories and the cooldowns of `quorate.toml`, and `assessment` explains each decision to the reviewer.
//!
//! An audit with rebuilds replaces steps 2 and 3 with its own [`Findings`](findings::Findings), and shares the others. [`diff`] is
//! the code behind `quorate diff`, and [`trust`] that behind `quorate trust`.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

mod accepted;
pub mod actions;
pub mod advice;
pub mod against;
mod assessment;
pub mod check;
pub mod code;
pub mod concurrent;
mod cooldown;
pub mod diff;
pub mod facts;
pub mod failure;
pub mod files;
pub mod findings;
pub mod flagged;
pub mod given;
mod malware;
mod named;
pub mod network;
pub mod options;
mod pins;
pub mod progress;
pub mod project;
pub mod public;
mod publishers;
mod review;
mod rows;
mod settings;
pub mod trust;
mod upgrades;
mod workspace;

pub use check::{Scan, scan};
pub use options::{Invocation, Mode, ScanOptions, SourceOptions};
pub use workspace::Extension;
