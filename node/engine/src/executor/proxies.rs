//! The registries as a build sees them. Each proxy records what it serves, and hides the release itself and everything newer.

pub mod cargo;
pub(crate) mod go;
pub(crate) mod maven;
pub mod npm;
pub mod python;
