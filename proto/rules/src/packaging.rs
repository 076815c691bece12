//! The [packaging rules](crate::contents::PackagingRules) of each ecosystem: which files its packaging tools write, and which files and
//! manifest fields make an installer run something.
//!
//! Go has no module here, because a Go module is a plain copy of the files in its commit.

pub mod cargo;
pub mod maven;
pub mod npm;
pub mod pypi;
