//! Accounts for every member of a published file, compares a release with its predecessors, and concludes. Serves every ecosystem,
//! builds nothing, and asks no server. Implements `docs/spec/account.md`.
//!
//! Start at `judge`, which chooses every conclusion from the facts in a `case`. The other modules supply these facts:
//!
//! - [`history`] chooses earlier releases, [`memory`] outlasts deleted ones, and `standing` says how a release stands to them.
//! - [`inventory`] lists a file, and [`tree`] a commit.
//! - [`ledger`] gives each member its origin, with the help of [`baseline`], [`kinds`] and `stamp`.
//! - [`control`] weighs the differences between a file and its rebuild, and `stray` finds added members that nothing loads.
//! - `track` finds how the release departs from earlier ones, also in its `habits`.
//!
//! Afterwards [`report`], [`unstamped`] and `grounds` write the evidence.

pub mod baseline;
pub mod capability;
pub(crate) mod case;
#[cfg_attr(doc, doc(hidden))]
pub mod conclusion;
pub mod control;
pub(crate) mod grounds;
pub(crate) mod habits;
pub mod history;
pub mod inventory;
pub(crate) mod judge;
pub mod kinds;
pub mod ledger;
pub mod memory;
pub mod report;
mod rewrite;
mod stamp;
pub(crate) mod standing;
mod stray;
pub(crate) mod track;
pub mod tree;
pub mod unstamped;
