//! Reads the dependencies that a manifest declares, and says whether a lock file covers them.
//!
//! Most clients replace an entry of the lock file that the manifest no longer allows, so a change to the manifest alone can install a
//! release that no scan has seen. Implements `docs/spec/cli.md`, section "Changed files".

use std::collections::{BTreeMap, BTreeSet};

use pep508_rs::pep440_rs::VersionSpecifiers;
use quorate_proto::PackageType;
use serde_json::Value;

use crate::npm::{is_local, split};
use crate::syntax::{check_depth, from_json, from_toml, from_yaml};

const CARGO_TABLES: [&str; 5] = ["dependencies", "dev-dependencies", "build-dependencies", "dev_dependencies", "build_dependencies"];
/// The keys with which cargo, uv and Poetry name a repository or a file.
const PLACE_KEYS: [&str; 5] = ["git", "url", "rev", "tag", "branch"];
/// Parts of the keys below which a manifest may say what is installed.
const DEPENDENCY_KEYS: [&str; 9] =
    ["ependenc", "overrides", "resolutions", "patch", "sources", "requires", "packageManager", "workspaces", "catalog"];

/// A `package.json`, `bower.json`, `pnpm-workspace.yaml`, `Cargo.toml` or `pyproject.toml`.
#[derive(Debug)]
pub struct Manifest {
    kind: PackageType,
    document: Value,
}

/// One thing that a manifest asks for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Declared {
    /// The package's name.
    pub name: String,
    /// The versions that it allows, if it is from a registry.
    range: Option<String>,
    /// A text that shows that a lock file has followed the declaration, such as an address.
    mention: Option<String>,
    /// Whether it applies only if something else installs the package, as an override does.
    is_conditional: bool,
}

/// What a project's lock files and its own packages provide.
#[derive(Debug)]
pub struct Locked {
    kind: PackageType,
    /// The versions of each package. `None` stands for any version.
    versions: BTreeMap<String, Vec<Option<String>>>,
    text: String,
}

impl Manifest {
    /// Parses a manifest. Returns `None` for a file of another kind, or a malformed one.
    pub fn parse(file_name: &str, text: &str) -> Option<Self> {
        let (kind, document) = match file_name.to_ascii_lowercase().as_str() {
            "package.json" | "bower.json" => (PackageType::Npm, check_depth(text).and_then(|()| from_json(text)).ok()?),
            "pnpm-workspace.yaml" => (PackageType::Npm, from_yaml(text).ok()?.pop()?),
            "cargo.toml" => (PackageType::Cargo, from_toml(text).ok()?),
            "pyproject.toml" => (PackageType::Pypi, from_toml(text).ok()?),
            _ => return None,
        };
        Some(Self { kind, document })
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

    /// Lists what the manifest asks for, apart from the project's own directories.
    pub fn declared(&self) -> BTreeSet<Declared> {
        match self.kind {
            PackageType::Npm => self.of_npm(),
            PackageType::Cargo => self.of_cargo(),
            _ => self.of_python(),
        }
    }

    fn of_npm(&self) -> BTreeSet<Declared> {
        let tables = ["/dependencies", "/devDependencies", "/optionalDependencies"].into_iter().flat_map(|table| self.members(table));
        let mut all: BTreeSet<_> = tables.filter_map(|(name, spec)| Declared::of_npm(name, spec.as_str()?)).collect();
        let overrides =
            ["/overrides", "/resolutions", "/pnpm/overrides", "/catalog", "/catalogs", "/workspaces/catalog", "/workspaces/catalogs"];
        let mut left: Vec<_> = overrides.into_iter().flat_map(|table| self.members(table)).collect();
        while let Some((key, value)) = left.pop() {
            // The key `.` in npm's nested overrides stands for the package above it.
            left.extend(members(value).map(|(inner, value)| (if inner == "." { key } else { inner }, value)));
            all.extend(value.as_str().and_then(|spec| Declared::of_override(key, spec)));
        }
        let manager = self.document["packageManager"].as_str().filter(|manager| manager.contains("://"));
        all.extend(manager.map(|manager| Declared::at(split(manager).0, manager)));
        all
    }

    fn of_cargo(&self) -> BTreeSet<Declared> {
        let roots = self.members("/target").map(|(_, target)| target).chain([&self.document]);
        let own = roots.flat_map(|root| CARGO_TABLES.map(|table| &root[table])).flat_map(members).map(|member| (member, false));
        let shared = self.members("/workspace/dependencies").chain(self.members("/patch").flat_map(|(_, table)| members(table)));
        let mut all = BTreeSet::new();
        for ((key, how), is_conditional) in own.chain(shared.map(|member| (member, true))).filter(|((_, how), _)| how["path"].is_null()) {
            let name = how["package"].as_str().unwrap_or(key);
            let range = how.as_str().or(how["version"].as_str()).map(|range| Declared::within(name, range));
            all.extend(range.into_iter().chain(places(name, how)).map(|declared| Declared { is_conditional, ..declared }));
        }
        all
    }

    /// Poetry's own ranges are left out, because Poetry refuses a lock file that is older than they are.
    fn of_python(&self) -> BTreeSet<Declared> {
        let groups = ["/project/optional-dependencies", "/dependency-groups", "/tool/pdm/dev-dependencies"];
        let groups = groups.into_iter().flat_map(|table| self.members(table)).map(|(_, list)| list);
        let lists = ["/project/dependencies", "/tool/uv/dev-dependencies", "/tool/uv/override-dependencies"];
        let lists = lists.into_iter().filter_map(|list| self.document.pointer(list)).chain(groups).filter_map(Value::as_array);
        let mut all: BTreeSet<_> = lists.flatten().filter_map(Value::as_str).flat_map(Declared::of_requirement).collect();
        for (name, how) in self.members("/tool/uv/sources").chain(self.members("/tool/poetry/dependencies")) {
            all.extend(how.as_array().map_or(std::slice::from_ref(how), Vec::as_slice).iter().flat_map(|how| places(name, how)));
        }
        all
    }

    fn members(&self, pointer: &str) -> impl Iterator<Item = (&String, &Value)> + use<'_> {
        self.document.pointer(pointer).into_iter().flat_map(members)
    }
}

impl Declared {
    fn within(name: &str, range: &str) -> Self {
        Self { name: name.to_owned(), range: Some(range.to_owned()), mention: None, is_conditional: false }
    }

    fn at(name: &str, place: &str) -> Self {
        Self { name: name.to_owned(), range: None, mention: Some(place.to_owned()), is_conditional: false }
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

    /// Reads an override such as `parent>name@<2` of pnpm, or `**/parent/name` of Yarn. `$name` and `-` ask for no new version.
    fn of_override(key: &str, spec: &str) -> Option<Self> {
        let is_child = |(at, _): &(usize, &str)| !key[..*at].ends_with(['@', ' ', '|']);
        let last = key.rmatch_indices('>').find(is_child).map_or(key, |(at, _)| &key[at + 1..]);
        let mut separators = last.rmatch_indices('/').map(|(at, _)| at + 1).chain([0]);
        let start = separators.next()?;
        let start = separators.next().filter(|scope| last[*scope..].starts_with('@')).unwrap_or(start);
        let name = split(&last[start..]).0;
        let declared = Self::of_npm(name, spec).filter(|_| !spec.starts_with('$') && spec != "-")?;
        // An override for some versions may match none. pnpm then still copies it into the lock file.
        let mention = declared.mention.or_else(|| (key != name).then(|| key.to_owned()));
        Some(Self { mention, is_conditional: declared.name == name, ..declared })
    }

    /// Reads a requirement such as `name[extra]>=1; marker` or `name @ git+URL@revision`.
    fn of_requirement(line: &str) -> Vec<Self> {
        let line = line.split(';').next().unwrap_or_default().trim();
        let (name, rest) = line.split_at(line.find(|c: char| !c.is_ascii_alphanumeric() && !"-_.".contains(c)).unwrap_or(line.len()));
        let rest = rest.trim_start().strip_prefix('[').and_then(|extras| extras.split_once(']')).map_or(rest, |(_, rest)| rest).trim();
        match rest.strip_prefix('@').map(str::trim) {
            _ if line.contains("file:") => Vec::new(),
            Some(url) => url.trim_start_matches("git+").split(['@', '#']).take(2).map(|part| Self::at(name, part)).collect(),
            None => vec![Self::within(name, rest.trim_matches(['(', ')']))],
        }
    }
}

impl Locked {
    /// Starts without any package.
    pub const fn new(kind: PackageType) -> Self {
        Self { kind, versions: BTreeMap::new(), text: String::new() }
    }

    /// Adds a package. One without a version satisfies every range.
    pub fn add_package(&mut self, name: &str, version: Option<&str>) {
        self.versions.entry(self.comparable(name)).or_default().push(version.map(str::to_owned));
    }

    /// Adds the text of a lock file.
    pub fn add_text(&mut self, text: &str) {
        self.text.push_str(text);
    }

    /// Returns whether an installation needs nothing new for `declared`.
    pub fn covers(&self, declared: &Declared) -> bool {
        let Some(versions) = self.versions.get(&self.comparable(&declared.name)) else { return declared.is_conditional };
        let is_match = |range: &str| versions.iter().any(|version| version.as_deref().is_none_or(|version| self.satisfies(version, range)));
        declared.range.as_deref().is_some_and(is_match) || declared.mention.as_ref().is_some_and(|mention| self.text.contains(mention))
    }

    fn satisfies(&self, version: &str, range: &str) -> bool {
        let answer = match self.kind {
            PackageType::Npm => nodejs_semver::Range::parse(range).ok().zip(version.parse().ok()).map(|(range, it)| range.satisfies(&it)),
            PackageType::Cargo => semver::VersionReq::parse(range).ok().zip(version.parse().ok()).map(|(range, it)| range.matches(&it)),
            _ => range.parse::<VersionSpecifiers>().ok().zip(version.parse().ok()).map(|(range, it)| range.contains(&it)),
        };
        range.is_empty() || answer == Some(true)
    }

    fn comparable(&self, name: &str) -> String {
        if self.kind == PackageType::Pypi { name.to_ascii_lowercase().replace(['_', '.'], "-") } else { name.to_owned() }
    }
}

fn members(table: &Value) -> impl Iterator<Item = (&String, &Value)> {
    table.as_object().into_iter().flatten()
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
