//! The rules of the source comparison: they decide whether a published package matches its repository and its earlier releases.
//!
//! An attacker with a stolen registry token can upload a package, but cannot push to its repository. The rules therefore look for code that
//! is in the package and not in the source. A release can fail in two ways:
//!
//! - It is *flagged* if it has new code that neither its commit nor a rebuild explains, or if its commit is suspiciously missing.
//! - It is *held* if it has a risk signal, such as its first install script. A *notable* signal holds it until a cooldown ends. A *trust
//!   downgrade* holds it at any age, until a reviewer approves it or a commit that explains it is pushed.
//!
//! This crate does no I/O and reads no clock, so every machine gets the same answer from the same facts. `quorate-inspect` collects those
//! facts. The rules are specified in `docs/spec/source-comparison.md` and `docs/spec/risk-signals.md`.
//!
//! A release passes through the modules in this order:
//!
//! 1. [`contents`] lists the files of a package, and [`packaging`] says which of them an ecosystem's tools write or run.
//! 2. [`commit_files`] reads the release's commit, and [`releases`] chooses and summarizes the earlier releases to compare with.
//! 3. [`origins`] finds where each file comes from: the commit, a rebuild, the packaging tool, an earlier release, or nowhere.
//! 4. [`differences`] classifies the files in which a rebuild differs. A scan without builds skips this step.
//! 5. [`signals`] finds the risk signals, such as a new install script or a new committer.
//! 6. [`judge`] draws the conclusion, or asks for the facts that it still needs.
//! 7. [`report`] writes the conclusion and its evidence in the format that nodes sign.
//!
//! [`git`] defines the git data that these steps read, [`syntax`] parses JavaScript and Python for them, [`capability`] recognizes what
//! code can do, and `loading` decides which files can run. For a scan, [`upgrade`] then says which files are checked, and which changes a
//! reviewer should read.
//!
//! [`actions`] has the rules for GitHub Actions, which have a commit but no published package.
//!
//! Some identifiers use the terms of the signed formats: a `member` is a file inside a package, an `Account` is the result of a source
//! comparison, a `predecessor` is a previous release, and a `Departure` is a risk signal.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

pub mod actions;
pub mod capability;
pub mod commit_files;
pub mod contents;
mod difference_weight;
pub mod differences;
pub mod git;
pub mod judge;
mod loading;
pub mod origins;
pub mod packaging;
pub mod releases;
pub mod report;
pub mod signals;
pub mod syntax;
#[cfg(test)]
mod testing;
pub mod upgrade;
