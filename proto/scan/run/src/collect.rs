//! The second stage: gathers the evidence about the selected packages. Nothing here decides whether a package passes.
//!
//! Each source of evidence about published files returns `Findings`: the verdicts of a [`network`], the source `comparisons` on this
//! machine, and [`rebuilds`]. `package` then reduces all evidence to the facts about one entry of a dependency file.

pub(crate) mod action_clock;
pub(crate) mod code;
mod commits;
mod comparisons;
mod fact_cache;
pub mod findings;
pub mod flagged;
pub mod known;
mod malware;
pub(crate) mod moved_actions;
pub mod network;
pub(crate) mod package;
mod pins;
pub(crate) mod proof;
pub(crate) mod publishers;
pub mod rebuilds;
mod split_packages;
mod store;
pub(crate) mod tenure;
pub(crate) mod upgrades;
pub mod verdicts;

pub(crate) use store::EvidenceStore;
