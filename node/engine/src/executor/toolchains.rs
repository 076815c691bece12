//! Downloads each kind of tool, and makes it available inside the sandbox. SPEC build-types: Toolchains.

pub(crate) mod action;
pub mod cargo;
pub(crate) mod go;
pub(crate) mod jdk;
pub(crate) mod node;
pub mod npm;
pub(crate) mod python;
