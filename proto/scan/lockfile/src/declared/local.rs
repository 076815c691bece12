//! Reads dependencies on local directories, and what the manifests in those directories add to an installation.

use quorate_proto::PackageType;
use serde_json::{Value, json};

use super::{CARGO_TABLES, Manifest, Role, split_requirement};
use crate::python::normal;
use crate::syntax::members;

/// The keys that clients read only in a project's own manifests, each with the table that contains it.
const PROJECT_KEYS: [(&str, &[&str]); 4] = [
    ("", &["dev-dependencies", "dev_dependencies", "workspace", "patch", "dependency-groups"]),
    ("", &["devDependencies", "overrides", "resolutions", "pnpm", "packageManager"]),
    ("/tool/uv", &["dev-dependencies", "override-dependencies", "constraint-dependencies"]),
    ("/tool/pdm", &["dev-dependencies"]),
];

/// The keys that apply to every project that depends on a package.
const REQUIREMENT_KEYS: [(&str, &[&str]); 3] = [
    ("", &["dependencies", "build-dependencies", "build_dependencies", "optionalDependencies", "peerDependencies", "build-system"]),
    ("/project", &["dependencies", "optional-dependencies", "requires-python"]),
    ("/tool/uv", &["sources"]),
];

impl Manifest {
    /// Lists the directories from which the manifest takes packages, relative to the manifest.
    pub fn local_dependencies(&self) -> Vec<&str> {
        let sources = self.entries().flat_map(|(_, how)| how.as_array().map_or(std::slice::from_ref(how), Vec::as_slice));
        let directories = sources.filter_map(|how| match how.as_str() {
            Some(spec) => {
                // Yarn 1 takes a bare path for `file:`.
                let bare = (spec.starts_with("./") || spec.starts_with("../")).then_some(spec);
                spec.strip_prefix("file:").or(spec.strip_prefix("portal:")).or(bare)
            }
            None => how["path"].as_str(),
        });
        directories.collect()
    }

    /// Describes everything in the manifest that can switch on an optional requirement of a local package, its own included.
    ///
    /// A lock file lacks the optional requirements that are off, so that is harmless only while this value stays the same.
    pub fn switches(&self) -> Value {
        let entries: Vec<_> = self.entries().filter(|(_, how)| how["path"].is_string() || how["optional"] == true).collect();
        let switches = entries
            .iter()
            .map(|(key, how)| json!([key, how["features"], how["default-features"], how["default_features"], how["optional"]]));
        let extras = self.members("/project/optional-dependencies").map(|(extra, lines)| (extra, names_in(lines).collect::<Vec<_>>()));
        let extras: Vec<_> = extras.collect();
        let is_optional = |name: &String| extras.iter().any(|(_, names)| names.contains(name));
        let also_required: Vec<_> = names_in(&self.document["project"]["dependencies"]).filter(is_optional).collect();
        let is_local = |name: &str| self.entries().any(|(key, _)| normal(key) == normal(name));
        let is_own = |name: &str| self.own().is_some_and(|(own, _)| normal(own) == normal(name));
        let mut requested = self.declared();
        requested.retain(|one| {
            self.kind == PackageType::Pypi && matches!(one.role, Role::Feature(_)) && (is_local(&one.name) || is_own(&one.name))
        });
        json!([self.document["features"], switches.collect::<Vec<_>>(), extras, also_required, requested])
    }

    /// Returns whether [`Self::declared`] lists the requirements. Without `[project]`, only a Python package's build tool knows them.
    pub fn states_requirements(&self) -> bool {
        self.kind != PackageType::Pypi || self.document["project"].is_object()
    }

    /// Returns whether a Python package's build computes some of its dependencies.
    pub fn has_dynamic_dependencies(&self) -> bool {
        self.dynamic_keys().next().is_some()
    }

    /// Lists the entries of the tables in which a dependency can name a directory.
    fn entries(&self) -> impl Iterator<Item = (&String, &Value)> {
        let roots = self.members("/target").map(|(_, target)| target).chain([&self.document]);
        let tables = roots.flat_map(|root| CARGO_TABLES.map(|table| &root[table])).chain(self.members("/patch").map(|(_, table)| table));
        let others = ["/devDependencies", "/optionalDependencies", "/tool/uv/sources"].into_iter().flat_map(|table| self.members(table));
        tables.flat_map(members).chain(others)
    }

    /// Returns the part of the manifest that applies if another project depends on it. Development dependencies are not installed then.
    #[must_use]
    pub fn as_dependency(&self) -> Self {
        self.without(&PROJECT_KEYS)
    }

    /// Returns whether the manifest may give its own developers other packages than the `earlier` one, or than none.
    pub fn differs_for_developers(&self, earlier: Option<&Self>) -> bool {
        let empty = Self { document: Value::Null, ..*self };
        !self.without(&REQUIREMENT_KEYS).has_dependencies_of(&earlier.unwrap_or(&empty).without(&REQUIREMENT_KEYS))
    }

    /// Returns a copy without these keys. Those of the top table are removed from cargo's tables for platforms too.
    fn without(&self, keys: &[(&str, &[&str])]) -> Self {
        let mut document = self.document.clone();
        for (table, keys) in keys {
            remove(document.pointer_mut(table), keys);
            for target in values_of(document.get_mut("target")).filter(|_| table.is_empty()) {
                remove(Some(target), keys);
            }
        }
        Self { document, ..*self }
    }

    /// Returns whether this is the root manifest of a cargo workspace.
    pub fn is_workspace(&self) -> bool {
        self.document["workspace"].is_object()
    }

    /// Returns a copy in which the entries of a cargo workspace replace `workspace = true`. `root` is `levels` directories further up.
    #[must_use]
    pub fn inheriting_from(&self, root: &Self, levels: usize) -> Self {
        let inherit = |tables: &mut Value| {
            for name in CARGO_TABLES {
                for (key, how) in tables.get_mut(name).and_then(Value::as_object_mut).into_iter().flatten() {
                    let Some(shared) = root.document["workspace"]["dependencies"].get(key).filter(|_| how["workspace"] == true) else {
                        continue;
                    };
                    let own = std::mem::replace(how, if shared.is_string() { json!({ "version": shared }) } else { shared.clone() });
                    let Some(entry) = how.as_object_mut() else { continue };
                    let features = [&own, shared].into_iter().filter_map(|table| table["features"].as_array()).flatten();
                    entry.insert("features".to_owned(), features.cloned().collect());
                    entry.extend(
                        members(&own)
                            .filter(|(key, _)| !["workspace", "features"].contains(&key.as_str()))
                            .map(|(key, value)| (key.clone(), value.clone())),
                    );
                    if let Some(path) = shared["path"].as_str() {
                        entry.insert("path".to_owned(), ("../".repeat(levels) + path).into());
                    }
                }
            }
        };
        let mut document = self.document.clone();
        inherit(&mut document);
        values_of(document.get_mut("target")).for_each(inherit);
        Self { document, ..*self }
    }
}

/// Returns the names in a list of Python requirements.
fn names_in(lines: &Value) -> impl Iterator<Item = String> {
    lines.as_array().into_iter().flatten().filter_map(Value::as_str).map(|line| normal(split_requirement(line).0))
}

fn values_of(table: Option<&mut Value>) -> impl Iterator<Item = &mut Value> {
    table.and_then(Value::as_object_mut).into_iter().flat_map(|table| table.values_mut())
}

fn remove(table: Option<&mut Value>, keys: &[&str]) {
    if let Some(table) = table.and_then(Value::as_object_mut) {
        table.retain(|key, _| !keys.contains(&key.as_str()));
    }
}
