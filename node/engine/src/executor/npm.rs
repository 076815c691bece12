//! The steps and the tools of Node.js.

pub(super) mod install;
pub(super) mod pack;
mod packed_folder;
