//! The private scopes of the project that this process scans.
//!
//! Like credentials, they apply to every registry client of the process, including those of a rebuild.

use std::sync::OnceLock;

use quorate_lockfile::PrivateScopes;
use quorate_proto::{PackageType, Purl};

static DECLARED: OnceLock<PrivateScopes> = OnceLock::new();

/// Sets the private scopes. Only the first call counts, because a process scans one project.
pub fn declare(scopes: &PrivateScopes) {
    DECLARED.get_or_init(|| scopes.clone());
}

/// Returns whether a name is in a private scope.
pub fn is_declared(kind: PackageType, name: &str) -> bool {
    DECLARED.get().is_some_and(|scopes| scopes.contains(kind, name))
}

/// Returns whether `dependency` must not be looked up in the registry of `package`, because only the dependency is private.
pub fn is_hidden_from(package: &Purl, dependency: &str) -> bool {
    package.kind().is_some_and(|kind| is_declared(kind, dependency) && !is_declared(kind, &package.path()))
}
