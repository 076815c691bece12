//! Lists the keys of a `Cargo.toml` that the rules know nothing about.
//!
//! Cargo rewrites a manifest when it packs a crate, so the published one cannot be compared with the commit's as a whole. The keys below
//! either cannot change which code a user of the crate compiles, or are compared as fields. Every other key must be as in the commit,
//! because a later cargo may give it any meaning.

use std::collections::{BTreeMap, BTreeSet};

use toml::{Table, Value};

use super::{DEPENDENCIES, package};

/// The known tables at the top level, and in a `[target]` table.
const TABLES: [&str; 11] =
    ["badges", "bench", "bin", "dev-dependencies", "dev_dependencies", "example", "features", "hints", "lints", "profile", "test"];

const PACKAGE: [&str; 25] = [
    "authors",
    "autobenches",
    "autobins",
    "autoexamples",
    "autolib",
    "autotests",
    "categories",
    "default-run",
    "description",
    "documentation",
    "edition",
    "exclude",
    "homepage",
    "include",
    "keywords",
    "license",
    "license-file",
    "metadata",
    "name",
    "publish",
    "readme",
    "repository",
    "resolver",
    "rust-version",
    "version",
];

const LIBRARY: [&str; 14] = [
    "bench",
    "crate-type",
    "crate_type",
    "doc",
    "doc-scrape-examples",
    "doctest",
    "edition",
    "harness",
    "path",
    "plugin",
    "proc-macro",
    "proc_macro",
    "required-features",
    "test",
];

/// The lock file decides the version of a dependency, and that release is checked by itself.
const DEPENDENCY: [&str; 7] = ["default-features", "default_features", "features", "optional", "package", "public", "version"];

/// The other keys of one manifest by their dotted names, each with its value.
#[derive(Debug, Default)]
pub(super) struct OtherKeys(BTreeMap<String, Value>);

impl OtherKeys {
    pub(super) fn of(manifest: &Table) -> Self {
        let mut keys = Self::default();
        let crate_name = package(manifest).and_then(|package| package.get("name")?.as_str()).map(|name| name.replace('-', "_"));
        for (key, value) in manifest {
            match (key.as_str(), value) {
                // Cargo uses only one of the two names, so the other table is unknown.
                (_, Value::Table(table)) if package(manifest).is_some_and(|own| std::ptr::eq(own, value)) => {
                    keys.add("package", table, |key, value| PACKAGE.contains(&key) || (key == "build" && !value.is_array()));
                }
                ("lib", Value::Table(table)) => {
                    keys.add(key, table, |key, value| LIBRARY.contains(&key) || (key == "name" && value.as_str() == crate_name.as_deref()));
                }
                ("target", Value::Table(targets)) if targets.values().all(Value::is_table) => {
                    for (key, value) in targets.values().filter_map(Value::as_table).flatten() {
                        keys.add_table(key, value);
                    }
                }
                _ => keys.add_table(key, value),
            }
        }
        keys
    }

    /// Returns the keys that `committed` lacks, or has with another value.
    pub(super) fn beyond(self, committed: &Self) -> BTreeSet<String> {
        self.0.into_iter().filter(|(key, value)| committed.0.get(key) != Some(value)).map(|(key, _)| key).collect()
    }

    fn add_table(&mut self, key: &str, value: &Value) {
        match value {
            _ if TABLES.contains(&key) => {}
            Value::Table(dependencies) if DEPENDENCIES.contains(&key) => {
                for (name, table) in dependencies.iter().filter_map(|(name, value)| Some((name, value.as_table()?))) {
                    self.add(&format!("{key}.{name}"), table, |key, _| DEPENDENCY.contains(&key));
                }
            }
            Value::Table(table) => self.add(key, table, |_, _| false),
            _ => {
                self.0.insert(key.to_owned(), value.clone());
            }
        }
    }

    fn add(&mut self, prefix: &str, table: &Table, is_known: impl Fn(&str, &Value) -> bool) {
        let others = table.iter().filter(|(key, value)| !is_known(key, value));
        self.0.extend(others.map(|(key, value)| (format!("{prefix}.{key}"), value.clone())));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn beyond(committed: &str, published: &str) -> Vec<String> {
        let [committed, published] = [committed, published].map(|text| OtherKeys::of(&super::super::parsed(text)));
        published.beyond(&committed).into_iter().collect()
    }

    #[test]
    fn what_cargo_writes_while_packing_is_known() {
        let committed =
            "[package]\nname = 'a-b'\nversion.workspace = true\nlinks = 'z'\n[dependencies]\nc = { path = '../c' }\n[workspace]";
        let published = "[package]\nname = 'a-b'\nversion = '1.0.0'\nlinks = 'z'\nbuild = false\nautolib = false\n\
                         [lib]\nname = 'a_b'\npath = 'src/lib.rs'\n[dependencies.c]\nversion = '1'\n[[test]]\nname = 't'\n\
                         [profile.release]\ndebug = 2";
        assert_eq!(beyond(committed, published), [""; 0]);
    }

    #[test]
    fn every_other_addition_is_named() {
        for (addition, key) in [
            ("links = 'z'", "package.links"),
            ("build = ['README.md']", "package.build"),
            ("[project]\nbuild = 'README.md'", "project.build"),
            ("[lib]\nname = 'core'", "lib.name"),
            ("[target.'cfg(unix)'.dependencies.c]\nregistry-index = 'https://registry.example'", "dependencies.c.registry-index"),
            ("[patch.crates-io]\nc = { path = 'tests' }", "patch.crates-io"),
        ] {
            assert_eq!(beyond("[package]\nname = 'a'", &format!("[package]\nname = 'a'\n{addition}")), [key]);
        }
    }
}
