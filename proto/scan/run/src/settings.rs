//! What the user has configured: the command line, `quorate.toml`, `.quorate-accepted` and the policy.

pub(crate) mod accepted;
pub mod advice;
pub mod cache;
pub(crate) mod file;
pub mod options;
pub mod sources;
pub(crate) mod standards;
pub(crate) mod trust;
