//! Reads the dependencies that a manifest declares, and says whether a lock file covers them.
//!
//! Most clients replace an entry of the lock file that the manifest no longer allows, so a change to the manifest alone can install a
//! release that no scan has seen. See `docs/reference/scan.md`, section "What counts as a change".
//!
//! Poetry's own ranges are not compared, because Poetry refuses an outdated lock file. Dynamic dependencies are compared only if setuptools
//! reads them from a file. For the others, a change to their settings is reported, but a change to their code is not.

mod catalogs;
mod coverage;
mod local;

use std::collections::BTreeSet;
use std::path::Path;

use pep508_rs::MarkerTree;
use pep508_rs::pep440_rs::VersionSpecifiers;
use quorate_proto::PackageType;
use serde_json::{Value, json};

use crate::client_settings::is_settings_file;
use crate::npm::{is_local, split};
use crate::python::normal;
use crate::syntax::{check_depth, from_json, from_toml, from_yaml, members};
pub use catalogs::Catalogs;
pub use coverage::{Locked, OwnPackages, Place, is_lock_of_uv};

const CARGO_TABLES: [&str; 5] = ["dependencies", "dev-dependencies", "build-dependencies", "dev_dependencies", "build_dependencies"];
/// The longest marker that is evaluated, because the work can grow exponentially with its length.
const MARKER_BYTES_MAX: usize = 200;
/// The keys with which cargo, uv and Poetry name a repository or a file.
const PLACE_KEYS: [&str; 5] = ["git", "url", "rev", "tag", "branch"];
/// Parts of the keys below which a manifest may say what is installed.
const DEPENDENCY_KEYS: [&str; 9] =
    ["ependenc", "overrides", "resolutions", "patch", "sources", "requires", "packageManager", "workspaces", "catalog"];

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
    /// A feature of a crate or an extra of a Python package, which may need further packages.
    Feature(String),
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

    /// Returns the manifest of a Python package whose dependencies are the lines of a file. Includes and hashes are left out.
    pub fn of_requirements(text: &str) -> Self {
        let lines = text.lines().map(|line| line.split('#').next().unwrap_or_default().trim());
        let lines: Vec<_> = lines
            .filter(|line| !line.is_empty() && !["-r", "--requirement", "--hash"].iter().any(|option| line.starts_with(option)))
            .collect();
        Self { kind: PackageType::Pypi, document: json!({ "project": { "dependencies": lines } }), is_yaml: false }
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

    /// Lists what the manifest asks for, apart from the project's own directories.
    pub fn declared(&self) -> BTreeSet<Declared> {
        match self.kind {
            PackageType::Npm => self.of_npm(),
            PackageType::Cargo => self.of_cargo(),
            _ => self.of_python(),
        }
    }

    /// Lists the local directories whose packages are installed together with this one, as patterns relative to the manifest.
    pub fn local_patterns(&self) -> Vec<&str> {
        let tables = ["/dependencies", "/devDependencies", "/optionalDependencies", "/workspace/dependencies", "/tool/uv/sources"];
        let paths = tables.into_iter().flat_map(|table| self.members(table)).filter_map(|(_, how)| match how.as_str() {
            Some(spec) => spec.strip_prefix("file:").or(spec.starts_with("./").then_some(spec)),
            None => how["path"].as_str(),
        });
        self.member_patterns().chain(paths).collect()
    }

    /// Lists the members of the manifest's workspace, as patterns relative to the manifest.
    pub fn member_patterns(&self) -> impl Iterator<Item = &str> {
        let lists = ["/workspaces", "/workspaces/packages", "/packages", "/workspace/members", "/tool/uv/workspace/members"];
        lists.into_iter().filter_map(|list| self.document.pointer(list)?.as_array()).flatten().filter_map(Value::as_str)
    }

    /// Lists the files from which setuptools reads the dependencies of a `pyproject.toml`, relative to that manifest.
    pub fn requirement_files(&self) -> Vec<&str> {
        let dynamic = &self.document["tool"]["setuptools"]["dynamic"];
        let tables = members(&dynamic["optional-dependencies"]).map(|(_, table)| table).chain([&dynamic["dependencies"]]);
        tables
            .flat_map(|table| table["file"].as_array().map_or(std::slice::from_ref(&table["file"]), Vec::as_slice))
            .filter_map(Value::as_str)
            .collect()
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

    fn of_cargo(&self) -> BTreeSet<Declared> {
        let roots = self.members("/target").map(|(_, target)| target).chain([&self.document]);
        let own = roots.flat_map(|root| CARGO_TABLES.map(|table| &root[table])).flat_map(members).map(|member| (member, Role::Plain));
        let shared = self.members("/workspace/dependencies").chain(self.members("/patch").flat_map(|(_, table)| members(table)));
        let mut all = BTreeSet::new();
        for ((key, how), role) in own.chain(shared.map(|member| (member, Role::Conditional))).filter(|((_, how), _)| how["path"].is_null())
        {
            let name = how["package"].as_str().unwrap_or(key);
            let range = how.as_str().or(how["version"].as_str()).map(|range| Declared::within(name, range));
            all.extend(range.into_iter().chain(places(name, how)).map(|declared| Declared { role: role.clone(), ..declared }));
            all.extend(
                how["features"].as_array().into_iter().flatten().filter_map(|feature| Some(Declared::of_feature(name, feature.as_str()?))),
            );
        }
        all
    }

    /// Poetry's own ranges are left out, because Poetry refuses a lock file that is older than they are.
    fn of_python(&self) -> BTreeSet<Declared> {
        let groups = ["/project/optional-dependencies", "/dependency-groups", "/tool/pdm/dev-dependencies"];
        let groups = groups.into_iter().flat_map(|table| self.members(table)).map(|(_, list)| list);
        let lists = ["/project/dependencies", "/tool/uv/dev-dependencies"];
        let lists = lists.into_iter().filter_map(|list| self.document.pointer(list)).chain(groups).filter_map(Value::as_array);
        let mut all: BTreeSet<_> =
            lists.flatten().filter_map(Value::as_str).filter(|line| self.may_apply(line)).flat_map(Declared::of_requirement).collect();
        for key in self.dynamic_keys().filter(|key| self.document["tool"]["setuptools"]["dynamic"].get(key).is_none()) {
            // A build computes them, so no lock file covers them, and any change of the build's settings counts.
            all.insert(Declared::at(
                &format!("dynamic {key}"),
                &json!([self.document["tool"]["hatch"]["metadata"], self.document["tool"]["pdm"]["build"]]).to_string(),
            ));
        }
        for list in ["/tool/uv/override-dependencies", "/tool/uv/constraint-dependencies"] {
            let lines = self.document.pointer(list).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
            all.extend(lines.flat_map(Declared::of_requirement).map(|declared| Declared { role: Role::Conditional, ..declared }));
        }
        for (name, how) in self.members("/tool/uv/sources").chain(self.members("/tool/poetry/dependencies")) {
            all.extend(how.as_array().map_or(std::slice::from_ref(how), Vec::as_slice).iter().flat_map(|how| places(name, how)));
        }
        all
    }

    /// Lists the kinds of dependencies that a Python package's build computes.
    fn dynamic_keys(&self) -> impl Iterator<Item = &str> {
        let keys = self.document["project"]["dynamic"].as_array().into_iter().flatten().filter_map(Value::as_str);
        keys.filter(|key| key.ends_with("dependencies"))
    }

    /// Returns whether the marker of a requirement can be true for a version of Python and an environment that the project supports.
    fn may_apply(&self, requirement: &str) -> bool {
        let with_supported = |marker: &str| {
            let supported: VersionSpecifiers = self.document["project"]["requires-python"].as_str()?.parse().ok()?;
            let bounds = supported.iter().map(|bound| format!("python_full_version {} '{}'", bound.operator(), bound.version()));
            let lower = bounds.filter(|bound| bound.contains('>'));
            let environments = self.document["tool"]["uv"]["environments"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let environments = environments.map(|one| format!("({one})")).collect::<Vec<_>>().join(" or ");
            let environments = Some(format!("({environments})")).filter(|_| (1..=MARKER_BYTES_MAX).contains(&environments.len()));
            lower.chain(environments).chain([format!("({marker})")]).collect::<Vec<_>>().join(" and ").parse::<MarkerTree>().ok()
        };
        let marker = requirement.split_once(';').map(|(_, marker)| marker).filter(|marker| marker.len() <= MARKER_BYTES_MAX);
        marker.and_then(with_supported).is_none_or(|marker| !marker.is_false())
    }

    /// Returns whether the manifest tells cargo, uv or Poetry to take a package from a local directory in place of the registry.
    fn has_local_source_of(&self, name: &str) -> bool {
        let patches = self.members("/patch").flat_map(|(_, table)| members(table));
        let mut sources = patches.chain(self.members("/tool/uv/sources")).chain(self.members("/tool/poetry/dependencies"));
        let is_unconditional = |how: &Value| ["marker", "markers", "extra", "group"].iter().all(|key| how[key].is_null());
        sources
            .any(|(key, how)| normal(key) == normal(name) && (how["path"].is_string() || how["workspace"] == true) && is_unconditional(how))
    }

    fn members(&self, pointer: &str) -> impl Iterator<Item = (&String, &Value)> + use<'_> {
        self.document.pointer(pointer).into_iter().flat_map(members)
    }
}

impl Declared {
    /// Returns whether this is a feature of a crate. No lock file says whether it has the crates that a feature needs.
    pub fn is_feature_of_crate(&self, kind: PackageType) -> bool {
        kind == PackageType::Cargo && matches!(self.role, Role::Feature(_))
    }

    fn of_feature(name: &str, feature: &str) -> Self {
        Self { role: Role::Feature(feature.to_owned()), ..Self::within(name, "") }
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
        let line = line.split(';').next().unwrap_or_default().trim();
        let (name, rest) = split_requirement(line);
        let (extras, rest) = rest.trim_start().strip_prefix('[').and_then(|extras| extras.split_once(']')).unwrap_or(("", rest));
        let mut all = match rest.trim().strip_prefix('@').map(str::trim) {
            _ if line.contains("file:") => return Vec::new(),
            Some(url) => url.trim_start_matches("git+").split(['@', '#']).take(2).map(|part| Self::at(name, part)).collect(),
            None => vec![Self::within(name, rest.trim().trim_matches(['(', ')']))],
        };
        all.extend(extras.split(',').map(str::trim).filter(|extra| !extra.is_empty()).map(|extra| Self::of_feature(name, &normal(extra))));
        all
    }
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
