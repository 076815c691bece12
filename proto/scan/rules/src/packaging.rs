//! The [packaging rules](crate::contents::PackagingRules) of each ecosystem: which files its packaging tools write, and which files and
//! manifest fields make an installer run something.

pub mod cargo;
pub mod go;
pub mod maven;
pub mod npm;
pub mod pypi;
