//! Reads the dependencies that a manifest declares, and says whether a lock file covers them.
//!
//! Most clients replace an entry of the lock file that the manifest no longer allows, so a change to the manifest alone can install a
//! release that no scan has seen. See `docs/reference/scan.md`, section "What counts as a change".
//!
//! Poetry's own ranges are not compared, because Poetry refuses an outdated lock file. A crate's requirements are compared in
//! [`crate::cargo`], because they depend on its features.

mod builds;
mod catalogs;
mod coverage;
mod local;
mod recorded;

use std::collections::BTreeSet;
use std::path::Path;

use pep508_rs::MarkerTree;
use pep508_rs::pep440_rs::VersionSpecifiers;
use quorate_proto::PackageType;
use serde_json::{Value, json};

use crate::client_settings::is_settings_file;
use crate::npm::{is_local, split};
use crate::python::normal;
use crate::syntax::{check_depth, from_json, from_toml, from_yaml, members, strings};
pub use builds::literal_requirements;
pub use catalogs::Catalogs;
pub use coverage::{Locked, OwnPackages, Place, is_lock_of_uv};
pub use local::Switches;

/// The longest marker that is evaluated, because the work can grow exponentially with its length.
const MARKER_BYTES_MAX: usize = 200;
/// The keys with which uv and Poetry name a repository or a file.
const PLACE_KEYS: [&str; 5] = ["git", "url", "rev", "tag", "branch"];
/// Parts of the keys below which a manifest may say what is installed.
const DEPENDENCY_KEYS: [&str; 10] =
    ["ependenc", "overrides", "resolutions", "patch", "sources", "requires", "packageManager", "workspaces", "catalog", "extras"];

/// A `package.json`, `bower.json`, `Cargo.toml` or `pyproject.toml`, a Python script, or the settings of pnpm, Yarn or uv.
#[derive(Clone, Debug)]
pub struct Manifest {
    kind: PackageType,
    document: Value,
    /// Whether it is a YAML file with the settings of pnpm or Yarn.
    is_yaml: bool,
}

/// One thing that a manifest asks for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub struct Declared {
    /// The package's name.
    pub name: String,
    /// The versions that it allows, if it is from a registry.
    range: Option<String>,
    /// A text that shows that a lock file has followed the declaration, such as an address.
    mention: Option<String>,
    role: Role,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
enum Role {
    Plain,
    /// A dependency in `package.json`, with its key and its value.
    Direct(String, String),
    Peer,
    /// It applies only if something else installs the package, as an override does.
    Conditional,
    /// One way in which a Python package is used, which may need further packages. An empty marker stands for all platforms.
    Use {
        extra: Option<String>,
        marker: String,
    },
    /// A setting for which the lock file was not resolved, with its value.
    Setting(String),
}

/// What a [`Declared`] is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// The versions or the source of a package.
    Version,
    /// A setting of the project, whose key takes the place of a package's name.
    Setting,
    /// An extra of a Python package.
    Extra,
    /// The platforms on which a Python package is used.
    Platforms,
}

impl Manifest {
    /// Parses a manifest. Returns `None` for a file of another kind, or a malformed one.
    pub fn parse(file_name: &str, text: &str) -> Option<Self> {
        let (kind, document) = match file_name.to_ascii_lowercase().as_str() {
            "package.json" | "bower.json" => (PackageType::Npm, check_depth(text).and_then(|()| from_json(text)).ok()?),
            "pnpm-workspace.yaml" | ".yarnrc.yml" => (PackageType::Npm, from_yaml(text).ok()?.pop()?),
            "cargo.toml" => (PackageType::Cargo, from_toml(text).ok()?),
            "pyproject.toml" => (PackageType::Pypi, from_toml(text).ok()?),
            "uv.toml" => (PackageType::Pypi, json!({ "tool": { "uv": from_toml::<Value>(text).ok()? } })),
            name if is_script(name.as_ref()) => {
                let metadata: Value = from_toml(&script_metadata(text)).ok()?;
                (PackageType::Pypi, json!({ "tool": metadata["tool"], "project": metadata }))
            }
            _ => return None,
        };
        Some(Self { kind, document, is_yaml: file_name.ends_with("ml") && kind == PackageType::Npm })
    }

    pub(crate) const fn document(&self) -> &Value {
        &self.document
    }

    /// Returns the ecosystem of the manifest.
    pub const fn kind(&self) -> PackageType {
        self.kind
    }

    /// Returns the name and the version of the package that the manifest describes.
    pub fn own(&self) -> Option<(&str, Option<&str>)> {
        let table =
            ["/package", "/project", ""].into_iter().find_map(|table| self.document.pointer(table).filter(|it| it["name"].is_string()))?;
        Some((table["name"].as_str()?, table["version"].as_str()))
    }

    /// Returns whether two states of a manifest are equal in everything that may name a dependency.
    pub fn has_dependencies_of(&self, other: &Self) -> bool {
        dependency_values(&self.document) == dependency_values(&other.document)
    }

    /// Returns whether they are also equal in the settings that choose among those dependencies.
    pub fn resolves_like(&self, other: &Self) -> bool {
        let settings = ["/features", "/workspace/members", "/workspace/exclude", "/tool/uv", "/tool/pip-tools"];
        self.has_dependencies_of(other) && settings.iter().all(|key| self.document.pointer(key) == other.document.pointer(key))
    }

    /// Lists what a JavaScript or Python manifest asks for, apart from the project's own directories.
    pub fn declared(&self) -> BTreeSet<Declared> {
        match self.kind {
            PackageType::Npm => self.of_npm(),
            _ => self.of_python(),
        }
    }

    /// Lists the members of the manifest's workspace, as patterns relative to the manifest.
    pub fn member_patterns(&self) -> impl Iterator<Item = &str> {
        let lists = ["/workspaces", "/workspaces/packages", "/packages", "/workspace/members", "/tool/uv/workspace/members"];
        lists.into_iter().filter_map(|list| self.document.pointer(list)?.as_array()).flatten().filter_map(Value::as_str)
    }

    /// Lists the patterns of the directories that a workspace of uv does not take for members.
    pub fn excluded_members(&self) -> impl Iterator<Item = &str> {
        strings(&self.document["tool"]["uv"]["workspace"]["exclude"])
    }

    /// Lists the packages whose versions the manifest overrides.
    pub fn overridden(&self) -> impl Iterator<Item = String> {
        self.overrides().map(|(key, _)| overridden_by(key).to_owned())
    }

    /// Returns the key and the value of each override, also of nested ones.
    fn overrides(&self) -> impl Iterator<Item = (&str, &str)> {
        let mut left: Vec<_> =
            ["/overrides", "/resolutions", "/pnpm/overrides"].into_iter().flat_map(|table| self.members(table)).collect();
        let mut all = Vec::new();
        while let Some((key, value)) = left.pop() {
            // The key `.` in npm's nested overrides stands for the package above it.
            left.extend(members(value).map(|(inner, value)| (if inner == "." { key } else { inner }, value)));
            all.extend(value.as_str().map(|spec| (key.as_str(), spec)));
        }
        all.into_iter()
    }

    fn uv_overrides(&self) -> impl Iterator<Item = &str> {
        self.document["tool"]["uv"]["override-dependencies"].as_array().into_iter().flatten().filter_map(Value::as_str)
    }

    fn of_npm(&self) -> BTreeSet<Declared> {
        let tables = ["/dependencies", "/devDependencies", "/optionalDependencies"].into_iter().flat_map(|table| self.members(table));
        let direct =
            |name: &str, spec: &str| Some(Declared { role: Role::Direct(name.into(), spec.into()), ..Declared::of_npm(name, spec)? });
        let mut all: BTreeSet<_> = tables.filter_map(|(name, spec)| direct(name, spec.as_str()?)).collect();
        let extensions = ["/packageExtensions", "/pnpm/packageExtensions"].into_iter().flat_map(|table| self.members(table));
        for (_, extension) in extensions {
            let added = members(&extension["dependencies"]).chain(members(&extension["optionalDependencies"]));
            all.extend(added.filter_map(|(name, spec)| Declared::of_npm(name, spec.as_str()?)).chain(Declared::of_peers(extension)));
        }
        all.extend(Declared::of_peers(&self.document));
        all.extend(self.overrides().filter_map(|(key, spec)| Declared::of_override(key, spec)));
        let manager = self.document["packageManager"].as_str().filter(|manager| manager.contains("://"));
        all.extend(manager.map(|manager| Declared::at(split(manager).0, manager)));
        all
    }

    /// Poetry's own ranges are left out, because Poetry refuses a lock file that is older than they are.
    fn of_python(&self) -> BTreeSet<Declared> {
        let mut all: BTreeSet<_> =
            self.requirements().filter(|line| self.may_apply(line)).flat_map(|line| Declared::of_requirement(&line)).collect();
        for list in ["/tool/uv/override-dependencies", "/tool/uv/constraint-dependencies"] {
            let lines = self.document.pointer(list).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
            let declared = lines.flat_map(Declared::of_requirement).filter(|declared| declared.subject() != Subject::Platforms);
            all.extend(declared.map(|declared| {
                if declared.subject() == Subject::Extra { declared } else { Declared { role: Role::Conditional, ..declared } }
            }));
        }
        for (name, how) in self.members("/tool/uv/sources").chain(self.members("/tool/poetry/dependencies")) {
            all.extend(how.as_array().map_or(std::slice::from_ref(how), Vec::as_slice).iter().flat_map(|how| places(name, how)));
        }
        all
    }

    /// Lists the Python requirements. One in a dependency group for certain versions of Python gets a marker that says so.
    fn requirements(&self) -> impl Iterator<Item = String> {
        self.requirement_lists().flat_map(|(group, list)| {
            let pythons =
                group.and_then(|group| recorded::pythons_in(&self.document["tool"]["uv"]["dependency-groups"][group]).try_to_string());
            strings(list).map(move |line| match (&pythons, line.split_once(';')) {
                (None, _) => line.to_owned(),
                (Some(pythons), None) => format!("{line}; {pythons}"),
                (Some(pythons), Some((package, marker))) => format!("{package}; ({marker}) and ({pythons})"),
            })
        })
    }

    fn requirement_lines(&self) -> impl Iterator<Item = &str> {
        self.requirement_lists().flat_map(|(_, list)| strings(list))
    }

    /// Returns the lists of Python requirements, each with its name if it is a dependency group.
    fn requirement_lists(&self) -> impl Iterator<Item = (Option<&String>, &Value)> {
        let tables = ["/project/optional-dependencies", "/tool/pdm/dev-dependencies"].into_iter().flat_map(|table| self.members(table));
        let lists = ["/project/dependencies", "/tool/uv/dev-dependencies"].into_iter().filter_map(|list| self.document.pointer(list));
        let groups = self.members("/dependency-groups").map(|(group, list)| (Some(group), list));
        tables.map(|(_, list)| list).chain(lists).map(|list| (None, list)).chain(groups)
    }

    /// Returns whether the marker of a requirement can be true for a version of Python and an environment that the project supports.
    fn may_apply(&self, requirement: &str) -> bool {
        let with_supported = |marker: &str| {
            let supported: VersionSpecifiers = self.document["project"]["requires-python"].as_str()?.parse().ok()?;
            let bounds = supported.iter().map(|bound| format!("python_full_version {} '{}'", bound.operator(), bound.version()));
            let lower = bounds.filter(|bound| bound.contains('>'));
            let environments = self.document["tool"]["uv"]["environments"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let environments = environments.map(|one| format!("({one})")).collect::<Vec<_>>().join(" or ");
            let environments = Some(format!("({environments})")).filter(|_| !environments.is_empty() && is_evaluated(&environments));
            lower.chain(environments).chain([format!("({marker})")]).collect::<Vec<_>>().join(" and ").parse::<MarkerTree>().ok()
        };
        let marker = requirement.split_once(';').map(|(_, marker)| marker).filter(|marker| is_evaluated(marker));
        marker.and_then(with_supported).is_none_or(|marker| !marker.is_false())
    }

    /// Returns whether the manifest tells uv or Poetry to take a package from a local directory in place of the registry.
    fn has_local_source_of(&self, name: &str) -> bool {
        let mut sources = self.members("/tool/uv/sources").chain(self.members("/tool/poetry/dependencies"));
        let is_unconditional = |how: &Value| ["marker", "markers", "extra", "group"].iter().all(|key| how[key].is_null());
        sources
            .any(|(key, how)| normal(key) == normal(name) && (how["path"].is_string() || how["workspace"] == true) && is_unconditional(how))
    }

    fn members(&self, pointer: &str) -> impl Iterator<Item = (&String, &Value)> + use<'_> {
        self.document.pointer(pointer).into_iter().flat_map(members)
    }
}

impl Declared {
    /// Returns what the declaration is about.
    pub const fn subject(&self) -> Subject {
        match self.role {
            Role::Use { extra: Some(_), .. } => Subject::Extra,
            Role::Use { extra: None, .. } => Subject::Platforms,
            Role::Setting(_) => Subject::Setting,
            _ => Subject::Version,
        }
    }

    fn of_setting(key: &str, value: String) -> Self {
        Self { role: Role::Setting(value), ..Self::within(key, "") }
    }

    /// Returns the package's name, followed by the extra if this is about one.
    pub fn label(&self) -> String {
        if let Role::Use { extra: Some(extra), .. } = &self.role { format!("{}[{extra}]", self.name) } else { self.name.clone() }
    }

    fn of_use(name: &str, extra: Option<&str>, marker: &str) -> Self {
        Self { role: Role::Use { extra: extra.map(normal), marker: marker.trim().to_owned() }, ..Self::within(name, "") }
    }

    fn within(name: &str, range: &str) -> Self {
        Self { name: name.to_owned(), range: Some(range.to_owned()), mention: None, role: Role::Plain }
    }

    fn at(name: &str, place: &str) -> Self {
        Self { name: name.to_owned(), range: None, mention: Some(place.to_owned()), role: Role::Plain }
    }

    fn of_npm(name: &str, spec: &str) -> Option<Self> {
        let is_range = |text: &str| !text.contains([':', '/']) && nodejs_semver::Range::parse(text).is_ok();
        match spec.strip_prefix("npm:").map(|real| if is_range(real) { (name, real) } else { split(real) }) {
            Some((real, range)) if is_range(range) => Some(Self::within(real, range)),
            Some((real, _)) => Some(Self::at(real, spec)),
            _ if is_local(spec) || spec.starts_with("catalog:") => None,
            _ if is_range(spec) => Some(Self::within(name, spec)),
            // Lock files repeat an address or a tag as it is written.
            _ => Some(Self::at(name, spec)),
        }
    }

    /// Reads the peer dependencies that npm, pnpm and Bun install: those that are neither optional nor listed in another table.
    fn of_peers(manifest: &Value) -> impl Iterator<Item = Self> {
        let is_listed = |name: &str| ["dependencies", "devDependencies"].iter().any(|table| manifest[table].get(name).is_some());
        let peers = members(&manifest["peerDependencies"]);
        let installed = peers.filter(move |(name, _)| manifest["peerDependenciesMeta"][name]["optional"] != true && !is_listed(name));
        installed.filter_map(|(name, spec)| {
            let declared = Self::of_npm(name, spec.as_str()?)?;
            let role = if declared.name == *name { Role::Peer } else { Role::Direct(name.clone(), spec.as_str()?.to_owned()) };
            Some(Self { role, ..declared })
        })
    }

    /// Reads an override. `$name` and `-` ask for no new version.
    fn of_override(key: &str, spec: &str) -> Option<Self> {
        let name = overridden_by(key);
        let declared = Self::of_npm(name, spec).filter(|_| !spec.starts_with('$') && spec != "-")?;
        // An override for some versions may match none. pnpm then still copies it into the lock file.
        let mention = declared.mention.or_else(|| (key != name).then(|| key.to_owned()));
        Some(Self { mention, role: if declared.name == name { Role::Conditional } else { Role::Plain }, ..declared })
    }

    /// Reads a requirement such as `name[extra]>=1; marker` or `name @ git+URL@revision`.
    fn of_requirement(line: &str) -> Vec<Self> {
        let (line, marker) = line.split_once(';').unwrap_or((line, ""));
        let (name, rest) = split_requirement(line);
        let (extras, rest) = rest.trim_start().strip_prefix('[').and_then(|extras| extras.split_once(']')).unwrap_or(("", rest));
        let mut all = match rest.trim().strip_prefix('@').map(str::trim) {
            _ if local::path_in(line).is_some() => Vec::new(),
            Some(url) => url.trim_start_matches("git+").split(['@', '#']).take(2).map(|part| Self::at(name, part)).collect(),
            None => vec![Self::within(name, rest.trim().trim_matches(['(', ')']))],
        };
        let extras = extras.split(',').map(str::trim).filter(|extra| !extra.is_empty());
        all.extend(extras.map(Some).chain([None]).map(|extra| Self::of_use(name, extra, marker)));
        all
    }
}

/// Returns whether a marker may be given to the parser, which panics on some characters outside of ASCII.
fn is_evaluated(marker: &str) -> bool {
    marker.len() <= MARKER_BYTES_MAX && marker.is_ascii()
}

/// Returns the package in the key of an override, such as `parent>name@<2` of pnpm, or `**/parent/name` of Yarn.
fn overridden_by(key: &str) -> &str {
    let is_child = |(at, _): &(usize, &str)| !key[..*at].ends_with(['@', ' ', '|']);
    let last = key.rmatch_indices('>').find(is_child).map_or(key, |(at, _)| &key[at + 1..]);
    let mut separators = last.rmatch_indices('/').map(|(at, _)| at + 1).chain([0]);
    let start = separators.next().unwrap_or_default();
    let start = separators.next().filter(|scope| last[*scope..].starts_with('@')).unwrap_or(start);
    split(&last[start..]).0
}

/// Returns whether a file may be a Python script, which can declare its dependencies in a comment. uv locks those in `FILE.lock`.
pub fn is_script(path: &Path) -> bool {
    let is_manifest = path.file_name().is_some_and(|name| name.eq_ignore_ascii_case("setup.py"));
    path.extension().is_none_or(|extension| extension == "py") && !is_manifest && !is_settings_file(path)
}

/// Returns the TOML in the comment of a Python script, as PEP 723 defines it.
pub(crate) fn script_metadata(text: &str) -> String {
    let after_start = text.lines().skip_while(|line| *line != "# /// script").skip(1);
    let mut lines: Vec<_> = after_start.map_while(|line| line.strip_prefix("# ").or((line == "#").then_some(""))).collect();
    lines.truncate(lines.iter().rposition(|line| *line == "///").unwrap_or(lines.len()));
    lines.join("\n")
}

/// Splits a Python requirement into the package's name and the rest.
pub fn split_requirement(line: &str) -> (&str, &str) {
    let line = line.trim_start();
    line.split_at(line.find(|c: char| !c.is_ascii_alphanumeric() && !"-_.".contains(c)).unwrap_or(line.len()))
}

fn places<'a>(name: &'a str, how: &'a Value) -> impl Iterator<Item = Declared> + 'a {
    PLACE_KEYS.into_iter().filter_map(move |key| Some(Declared::at(name, how[key].as_str()?)))
}

/// Returns the values that may name dependencies, each with its key.
fn dependency_values(table: &Value) -> Vec<(&String, &Value)> {
    let mut found = Vec::new();
    for (key, value) in members(table) {
        if DEPENDENCY_KEYS.iter().any(|part| key.contains(part)) {
            found.push((key, value));
        } else if key != "scripts" {
            found.extend(dependency_values(value));
        }
    }
    found
}
