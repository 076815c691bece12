//! The rules for GitHub Actions, which have a commit but no published file. They are specified in `docs/spec/action-comparison.md`.
//!
//! - [`tags`] finds the version tags that have moved, and the version under which a commit is checked.
//! - [`comment`] checks the version comment beside a pinned commit.
//! - [`code`] finds the files that an action runs, and says which of them are generated.

pub mod code;
pub mod comment;
pub mod tags;
