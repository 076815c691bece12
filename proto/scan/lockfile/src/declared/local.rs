//! Reads dependencies on local directories, and what the manifests in those directories add to an installation.

use std::path::Path;

use quorate_proto::PackageType;
use serde_json::{Value, json};

use super::{Manifest, split_requirement};
use crate::Source;
use crate::python::normal;
use crate::syntax::strings;

/// The tables in which a dependency can name a directory.
const SOURCE_TABLES: [&str; 6] = [
    "/dependencies",
    "/devDependencies",
    "/optionalDependencies",
    "/workspace/dependencies",
    "/tool/uv/sources",
    "/tool/poetry/dependencies",
];
/// What precedes a relative path in a Python requirement, for PDM, Hatch and pip.
const PATH_PREFIXES: [&str; 4] = ["${PROJECT_ROOT}/", "{root:uri}/", "file://", "file:"];

/// The keys that clients read only in a project's own manifests, each with the table that contains it.
const PROJECT_KEYS: [(&str, &[&str]); 3] = [
    ("", &["dependency-groups", "devDependencies", "overrides", "resolutions", "pnpm", "packageManager"]),
    ("/tool/uv", &["dev-dependencies", "override-dependencies", "constraint-dependencies"]),
    ("/tool/pdm", &["dev-dependencies"]),
];

/// The keys that apply to every project that depends on a package.
const REQUIREMENT_KEYS: [(&str, &[&str]); 3] = [
    ("", &["dependencies", "build-dependencies", "build_dependencies", "optionalDependencies", "peerDependencies", "build-system"]),
    ("/project", &["dependencies", "optional-dependencies", "requires-python"]),
    ("/tool/uv", &["sources"]),
];

/// What in a Python manifest can switch on an optional requirement of a local package, its own included.
///
/// A lock file lacks the optional requirements that are off, so that is harmless only while this stays the same.
#[derive(Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Switches {
    /// The requirements that ask for extras of local packages.
    pub requested: Vec<String>,
    /// The packages in each of the manifest's extras.
    extras: Vec<(String, Vec<String>)>,
    /// Those among them that it also requires without an extra.
    also_required: Vec<String>,
}

impl Manifest {
    /// Returns a manifest that installs the local directories in a requirements file of pip, if it has any.
    ///
    /// pip resolves such paths from the project's directory, which is `levels` above the file.
    pub fn of_pip_directories(text: &str, levels: usize) -> Option<Self> {
        let lines: Vec<_> = text.lines().collect();
        let entries = crate::read("requirements.txt", text.as_bytes()).ok()?.entries.into_iter();
        let sources = entries.filter(|entry| entry.source == Some(Source::Path)).filter_map(|entry| {
            let (line, location) = (lines.get(entry.line?.checked_sub(1)?)?.split(" #").next()?, entry.location?);
            Some((line.to_owned(), json!({ "path": "../".repeat(levels) + path_in(line).unwrap_or(&location) })))
        });
        let sources = Some(sources.collect::<serde_json::Map<_, _>>()).filter(|sources| !sources.is_empty())?;
        Some(Self { kind: PackageType::Pypi, document: json!({ "dependencies": sources }), is_yaml: false })
    }

    /// Lists the directories from which the manifest takes packages, relative to it. For a crate, [`crate::cargo::Summary`] has the full list.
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
        directories.chain(self.requirement_lines().filter_map(path_in)).collect()
    }

    /// Returns the switches of a Python manifest. `is_downloaded` says whether a package is not a local one.
    pub fn switches(&self, is_downloaded: &dyn Fn(&str) -> bool) -> Switches {
        let extras = self.members("/project/optional-dependencies").map(|(extra, lines)| (extra.clone(), names_in(lines).collect()));
        let extras: Vec<(_, Vec<_>)> = extras.collect();
        let is_optional = |name: &String| extras.iter().any(|(_, names)| names.contains(name));
        let also_required = names_in(&self.document["project"]["dependencies"]).filter(is_optional).collect();
        let lines = self.requirement_lines().chain(self.entries().map(|(line, _)| line.as_str()));
        let requested = lines.filter(|line| line.contains('[') && !is_downloaded(split_requirement(line).0));
        Switches { requested: requested.map(str::to_owned).collect(), extras, also_required }
    }

    fn entries(&self) -> impl Iterator<Item = (&String, &Value)> {
        SOURCE_TABLES.into_iter().flat_map(|table| self.members(table))
    }

    /// Returns the part of the manifest that applies if another project depends on it. Development dependencies are not installed then.
    #[must_use]
    pub fn as_dependency(&self) -> Self {
        self.without(&PROJECT_KEYS)
    }

    /// Returns whether the manifest may give its own developers packages that the `earlier` one did not.
    pub fn differs_for_developers(&self, earlier: Option<&Self>) -> bool {
        let empty = Self { document: Value::Null, ..*self };
        let own = self.without(&REQUIREMENT_KEYS);
        !earlier.into_iter().chain([&empty]).any(|other| own.has_dependencies_of(&other.without(&REQUIREMENT_KEYS)))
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

    /// Returns whether this is the root of a cargo workspace that does not exclude the crate in a directory, which is relative to it.
    pub fn is_workspace_for(&self, directory: &Path) -> bool {
        let workspace = &self.document["workspace"];
        let is_in = |list: &str| strings(&workspace[list]).any(|listed| directory.starts_with(listed.trim_start_matches("./")));
        workspace.is_object() && (!is_in("exclude") || is_in("members"))
    }

    /// Returns the directory of a crate's workspace, if its manifest names one.
    pub fn named_workspace(&self) -> Option<&str> {
        self.document["package"]["workspace"].as_str()
    }
}

/// Returns the path in a Python requirement such as `helper @ file:///${PROJECT_ROOT}/../helper`.
pub(super) fn path_in(requirement: &str) -> Option<&str> {
    let (before, rest) = PATH_PREFIXES.iter().find_map(|prefix| requirement.split_once(prefix))?;
    let is_in_other_url = before.trim_end_matches("file:///").contains([':', '+', ';']);
    rest.split([' ', ';', '#', '[']).next().filter(|_| !is_in_other_url)
}

/// Returns the names in a list of Python requirements.
fn names_in(lines: &Value) -> impl Iterator<Item = String> {
    strings(lines).map(|line| normal(split_requirement(line).0))
}

fn values_of(table: Option<&mut Value>) -> impl Iterator<Item = &mut Value> {
    table.and_then(Value::as_object_mut).into_iter().flat_map(|table| table.values_mut())
}

fn remove(table: Option<&mut Value>, keys: &[&str]) {
    if let Some(table) = table.and_then(Value::as_object_mut) {
        table.retain(|key, _| !keys.contains(&key.as_str()));
    }
}
