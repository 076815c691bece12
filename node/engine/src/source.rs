//! Source trees on disk: unpacks archives, exports commits, and reads from the result.
//!
//! Strangers wrote every file of a source tree. So archives are unpacked with checked paths, and no link is followed out
//! of the tree.

pub mod commit_id;
pub mod git;
pub mod line_endings;
pub mod manifest;
pub mod meter;
pub(crate) mod recent;
pub mod tree;
pub mod unpack;
