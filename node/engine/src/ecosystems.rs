//! One module for each kind of published file. It knows how such a file is found, read and built, and no other ecosystem.
//!
//! [`cargo`], [`deb`], [`golang`], [`maven`], [`npm`] and [`pypi`] implement the trait in [`crate::ecosystem`].
//! [`go`] compiles the Go programs that packages of npm and PyPI contain. `oci` and `release_file` serve what no package registry has.

pub mod cargo;
pub mod deb;
pub mod go_modules;
pub mod go_programs;
pub mod maven;
pub mod npm;
pub(crate) mod oci;
pub mod pypi;
pub(crate) mod release_file;
