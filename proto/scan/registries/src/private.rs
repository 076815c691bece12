//! The private scopes of the project that this process scans.
//!
//! Like credentials, they apply to every registry client of the process, including those of a rebuild.

use std::sync::OnceLock;

use quorate_lockfile::PrivateScopes;
use quorate_proto::{PackageType, Purl};
use url::Url;

use crate::address::with_slash;
use crate::npm;

static DECLARED: OnceLock<PrivateScopes> = OnceLock::new();
static PROXIES: OnceLock<Vec<Url>> = OnceLock::new();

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

/// Returns whether a package or an action is in a private scope.
pub fn covers(package: &Purl) -> bool {
    DECLARED.get().is_some_and(|scopes| scopes.covers(package))
}

/// Returns whether a package comes from another registry than the default one, by its URL or by this machine's npm settings.
pub fn has_other_registry(package: &Purl) -> bool {
    let is_scoped = package.kind() == Some(PackageType::Npm) && npm::SCOPES.contains_key(package.namespace().trim_start_matches('@'));
    is_scoped || package.qualifier("repository_url").is_some()
}

/// Returns the registry that serves a private name, with a slash at its end.
pub fn registry_of(kind: PackageType, name: &str) -> Option<Url> {
    DECLARED.get()?.registry_of(kind, name)?.parse().ok().map(with_slash)
}

/// Returns whether a package has a private name and comes from the registry of that name, so that no stranger can have published it.
pub fn is_own(package: &Purl) -> bool {
    let named = package.qualifier("repository_url").and_then(|url| url.parse().ok()).map(with_slash);
    named.is_some() && package.kind().and_then(|kind| registry_of(kind, &package.path())) == named
}

/// Sets the registries in which every name is public, except for the declared ones. Only the first call counts.
pub fn declare_proxies(urls: &[String]) {
    PROXIES.get_or_init(|| urls.iter().filter_map(|url| url.parse().ok()).map(with_slash).collect());
}

/// Returns whether [`declare_proxies`] has listed a registry.
pub fn is_proxy(registry: &Url) -> bool {
    PROXIES.get().is_some_and(|proxies| proxies.contains(&with_slash(registry.clone())))
}
