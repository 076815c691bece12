//! The means to work on many packages at once: the cache and the inspector, the runner, its progress display, and failures.

pub mod failure;
pub mod progress;
pub mod runner;
pub(crate) mod workspace;
