//! Compiles the Go programs of an npm or Python package from the package's commit, for any target. SPEC build-types: Go programs.
//!
//! A program's own [`binary::BuildInfo`] is written by the uploader, so it only chooses among harmless settings. Linker flags
//! come from the repository. No code of the repository runs, and a program counts only if all its bytes come out.

pub mod binary;
mod caches;
mod flags;
pub mod pack;
mod plan;
mod rebuild;
mod recipes;

pub use crate::compiled::{Compiled, Program};
pub(crate) use caches::BuildCaches;
pub use rebuild::{Request, compile};

/// The key of the module proxy among the configured registries.
pub const REGISTRY: &str = quorate_inspect::services::GO_PROXY;
