//! Finds the registries that a project's configuration files assign to npm scopes.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_lockfile::project::Item;
use quorate_lockfile::scopes::{FILE_NAMES, registries_in};

use crate::read::read_regular;

/// Marks the packages of a dependency file whose scope has its own registry, according to the files in its directory or above it.
///
/// These files are always read from the working tree, and `--since` does not compare them, because many projects do not commit them.
/// They may be links to a place outside of the project, because private names would be sent to the public registry without them.
pub(crate) fn mark(dependency_file: &Path, items: &mut [Item]) {
    if !items.iter().any(|item| item.entry.npm_scope().is_some()) {
        return;
    }
    let mut registries = BTreeMap::new();
    for directory in dependency_file.ancestors().skip(1) {
        for name in FILE_NAMES {
            // A file that cannot be read assigns nothing, so its packages are checked like any others.
            let content = read_regular(&directory.join(name)).unwrap_or_default();
            for (scope, registry) in registries_in(name, &content) {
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
