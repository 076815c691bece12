//! Accounts for every member of a published file, and holds a release against its predecessors. Serves every ecosystem, builds
//! nothing, and asks no server. Implements `docs/spec/account.md`.
//!
//! In reading order: [`history`] chooses earlier releases, [`inventory`] lists a file, [`tree`] lists a commit, [`ledger`] gives each
//! member its origin with the help of [`baseline`] and [`kinds`], [`control`] tells what is new in a file that differs
//! from its rebuild, [`conclusion`] decides, [`report`] writes the evidence, and [`memory`] outlasts deleted releases.

pub mod baseline;
pub mod conclusion;
pub mod control;
pub mod history;
pub mod inventory;
pub mod kinds;
pub mod ledger;
pub mod memory;
pub mod report;
pub mod tree;
pub mod unstamped;
