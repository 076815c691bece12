//! Finds the registries that a project's configuration files assign to npm scopes.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_lockfile::project::Item;
use quorate_lockfile::scopes::{FILE_NAMES, named_registries, registries_in};

use crate::read::read_regular;
use crate::sparse::Sparse;

/// Marks the packages of a dependency file whose scope or entry names a registry, according to the files in its directory or above it.
///
/// The current state of these files counts for the revision of `--since` too, because many projects do not commit them.
/// They may be links to a place outside of the project, because private names would be sent to the public registry without them.
pub(crate) fn mark(dependency_file: &Path, items: &mut [Item], sparse: &Sparse) {
    // A file that cannot be read assigns nothing, so its packages are checked like any others.
    let read = |path: &Path| sparse.or_from_git(path, read_regular(path)).unwrap_or_default();
    if items.iter().any(|item| item.entry.registry_name().is_some()) {
        let named = named_registries(&read(&dependency_file.with_file_name("pnpm-workspace.yaml")));
        for Item { entry, .. } in &mut *items {
            if let Some(url) = entry.registry_name().and_then(|name| named.get(name)) {
                entry.locate_registry(url);
            }
        }
    }
    if !items.iter().any(|item| item.entry.npm_scope().is_some()) {
        return;
    }
    let mut registries = BTreeMap::new();
    for directory in dependency_file.ancestors().skip(1) {
        for name in FILE_NAMES {
            for (scope, registry) in registries_in(name, &read(&directory.join(name))) {
                registries.entry(scope).or_insert(registry);
            }
        }
    }
    for Item { entry, .. } in items {
        if let Some(registry) = entry.npm_scope().and_then(|scope| registries.get(&scope)) {
            entry.add_private_source(registry);
        }
    }
}
