//! Reads the dependencies and features of a crate, from its manifest or from its line in a registry's index.

use std::collections::BTreeMap;
use std::path::PathBuf;

use semver::{Version, VersionReq};
use serde::Serialize;
use serde_json::Value;

use super::{Release, is_public};
use crate::declared::Manifest;
use crate::syntax::{members, strings};

/// The name that cargo gives to the public registry.
const PUBLIC: &str = "crates-io";
/// The URL by which a patch can name that registry. Cargo ignores a patch for any other URL, however similar.
const PUBLIC_INDEX: &str = "https://github.com/rust-lang/crates.io-index";
const TABLES: [&str; 5] = ["dependencies", "dev-dependencies", "build-dependencies", "dev_dependencies", "build_dependencies"];

/// Everything about a crate that decides which other crates it needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    pub(super) release: Release,
    pub(super) dependencies: Vec<Dependency>,
    /// The features, including those that cargo derives from optional dependencies.
    pub(super) features: BTreeMap<String, Vec<String>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Dependency {
    /// The name by which features refer to it.
    pub(super) key: String,
    pub(super) name: String,
    range: Option<String>,
    pub(super) source: Source,
    /// The features that it switches on, including `default`.
    pub(super) features: Vec<String>,
    pub(super) is_optional: bool,
    pub(super) is_for_development: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Source {
    Public,
    /// A registry with this name in cargo's settings.
    Named(String),
    /// A registry whose name is not known, because an index identifies it by its URL.
    Unnamed,
    /// A repository, with a reference such as `tag=v1`. An empty one means the default branch.
    Git {
        url: String,
        reference: String,
    },
    /// The crate with this manifest.
    Local(PathBuf),
}

/// An entry of `[patch]` or `[replace]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Patch {
    /// The registry or repository that it patches. `[replace]` has none.
    pub(super) patched: Option<String>,
    pub(super) replacement: Dependency,
}

/// A manifest, and the means to turn a directory that it names into the path of the manifest there.
#[derive(Clone, Copy)]
pub struct Located<'a>(pub &'a Manifest, pub &'a dyn Fn(&str) -> PathBuf);

impl Summary {
    /// Reads the manifest of a local crate. Returns `None` if it inherits a dependency that the root of its `workspace` lacks.
    pub fn of_manifest(Located(manifest, locate): Located<'_>, workspace: Located<'_>) -> Option<Self> {
        let (document, shared) = (manifest.document(), &workspace.0.document()["workspace"]);
        let mut dependencies = Vec::new();
        for tables in members(&document["target"]).map(|(_, tables)| tables).chain([document]) {
            for (table, (key, entry)) in TABLES.iter().flat_map(|table| members(&tables[table]).map(move |entry| (table, entry))) {
                let mut dependency = Dependency::of_entry(key, entry, locate);
                if entry["workspace"] == true {
                    dependency = Dependency::of_entry(key, shared["dependencies"].get(key)?, workspace.1);
                    dependency.features.extend(requested_features(entry, false));
                }
                dependency.is_optional = entry["optional"] == true;
                dependency.is_for_development = table.starts_with("dev");
                dependencies.push(dependency);
            }
        }
        let own = &document["package"]["version"];
        let version = if own["workspace"] == true { &shared["package"]["version"] } else { own };
        let name = document["package"]["name"].as_str().unwrap_or_default().to_owned();
        Some(Self::new(Release { name, version: version.as_str().unwrap_or("0.0.0").to_owned(), source: None }, dependencies, document))
    }

    /// Reads the line that a registry's index has for `release`.
    pub fn of_index_line(line: &str, release: &Release) -> Option<Self> {
        let line: Value = serde_json::from_str(line).ok()?;
        let dependency = |entry: &Value| {
            let key = entry["name"].as_str()?;
            let registry = entry["registry"].as_str().or(release.source.as_deref())?;
            Some(Dependency {
                key: key.to_owned(),
                name: entry["package"].as_str().unwrap_or(key).to_owned(),
                range: Some(entry["req"].as_str()?.to_owned()),
                source: if is_public(registry) { Source::Public } else { Source::Unnamed },
                features: requested_features(entry, true),
                is_optional: entry["optional"] == true,
                is_for_development: entry["kind"] == "dev",
            })
        };
        let dependencies = line["deps"].as_array()?.iter().map(dependency).collect::<Option<_>>()?;
        Some(Self::new(release.clone(), dependencies, &line))
    }

    fn new(release: Release, dependencies: Vec<Dependency>, document: &Value) -> Self {
        let mut features = BTreeMap::<_, Vec<_>>::from([("default".to_owned(), Vec::new())]);
        for (name, values) in members(&document["features"]).chain(members(&document["features2"])) {
            features.entry(name.clone()).or_default().extend(strings(values).map(str::to_owned));
        }
        for Dependency { key, .. } in dependencies.iter().filter(|dependency| dependency.is_optional) {
            features.entry(key.clone()).or_insert_with(|| vec![format!("dep:{key}")]);
        }
        Self { release, dependencies, features }
    }

    /// Lists the manifests of the local crates that this one may need. Only a workspace's members get their development dependencies.
    pub fn local_dependencies(&self, is_member: bool) -> impl Iterator<Item = &PathBuf> {
        self.dependencies.iter().filter(move |dependency| is_member || !dependency.is_for_development).filter_map(Dependency::manifest)
    }
}

impl Dependency {
    fn of_entry(key: &str, entry: &Value, locate: &dyn Fn(&str) -> PathBuf) -> Self {
        let source = if let Some(url) = entry["git"].as_str() {
            let reference = ["branch", "tag", "rev"].iter().find_map(|kind| Some(format!("{kind}={}", entry[kind].as_str()?)));
            Source::Git { url: canonical(url), reference: reference.unwrap_or_default() }
        } else if let Some(directory) = entry["path"].as_str() {
            Source::Local(locate(directory))
        } else {
            let registry = entry["registry"].as_str().or(entry["registry-index"].as_str()).filter(|name| *name != PUBLIC);
            registry.map_or(Source::Public, |name| Source::Named(name.to_owned()))
        };
        Self {
            key: key.to_owned(),
            name: entry["package"].as_str().unwrap_or(key).to_owned(),
            range: entry.as_str().or(entry["version"].as_str()).map(str::to_owned),
            source,
            features: requested_features(entry, true),
            is_optional: false,
            is_for_development: false,
        }
    }

    /// Guesses the dependency that has led a downloaded crate to a local one, which a patch must have put in its place.
    pub(super) fn on_patched(local: &Release) -> Self {
        Self { source: Source::Unnamed, ..Self::of_entry(&local.name, &local.version.as_str().into(), &|_| PathBuf::new()) }
    }

    pub(super) const fn manifest(&self) -> Option<&PathBuf> {
        if let Source::Local(manifest) = &self.source { Some(manifest) } else { None }
    }

    pub(super) fn allows(&self, version: &str) -> bool {
        let matches = |range: &String| Some(VersionReq::parse(range).ok()?.matches(&Version::parse(version).ok()?));
        self.range.as_ref().is_none_or(|range| matches(range) == Some(true))
    }

    /// Returns whether cargo can keep a locked release of this crate.
    pub(super) fn is_met_by(&self, release: &Release) -> bool {
        let Some(locked) = &release.source else { return false };
        let has_source = match (&self.source, locked.strip_prefix("git+")) {
            (Source::Public, None) => is_public(locked),
            (Source::Named(_), None) => !is_public(locked),
            (Source::Unnamed, None) => true,
            (Source::Git { url, reference }, Some(locked)) => {
                let locked = locked.rsplit_once('#').map_or(locked, |(before_commit, _)| before_commit);
                let (locked_url, query) = locked.split_once('?').unwrap_or((locked, ""));
                canonical(locked_url) == *url && percent_encoding::percent_decode_str(query).decode_utf8_lossy() == *reference
            }
            _ => false,
        };
        has_source && self.allows(&release.version)
    }
}

impl Patch {
    /// Lists the patches in a workspace's root manifest, or in a file of cargo's settings.
    pub fn all_in(Located(manifest, locate): Located<'_>) -> Vec<Self> {
        let patch = |patched: Option<&String>, key: &str, entry| Self {
            patched: patched.cloned(),
            replacement: Dependency::of_entry(key, entry, locate),
        };
        let mut all = Vec::new();
        for (patched, table) in members(&manifest.document()["patch"]) {
            all.extend(members(table).map(|(key, entry)| patch(Some(patched), key, entry)));
        }
        for (id, entry) in members(&manifest.document()["replace"]) {
            // The key is `NAME:VERSION` or `URL#NAME@VERSION`.
            all.extend(id.rsplit([':', '@', '#', '/']).nth(1).map(|name| patch(None, name, entry)));
        }
        all
    }

    /// Returns the manifest of the replacement, if that is a local crate.
    pub const fn manifest(&self) -> Option<&PathBuf> {
        self.replacement.manifest()
    }

    pub(super) fn applies_to(&self, dependency: &Dependency) -> bool {
        let is_its_source = |patched: &String| match &dependency.source {
            Source::Public => patched == PUBLIC || canonical(patched) == PUBLIC_INDEX,
            Source::Named(name) => patched == name,
            Source::Unnamed => true,
            Source::Git { url, .. } => canonical(patched) == *url,
            Source::Local(_) => false,
        };
        self.replacement.name == dependency.name && self.patched.as_ref().is_none_or(is_its_source)
    }
}

/// Lists the features that an entry switches on. `has_default` says whether that includes `default` if the entry does not decide it.
fn requested_features(entry: &Value, has_default: bool) -> Vec<String> {
    let has_default = entry["default-features"].as_bool().or(entry["default_features"].as_bool()).unwrap_or(has_default);
    strings(&entry["features"]).filter(|name| !name.is_empty()).chain(has_default.then_some("default")).map(str::to_owned).collect()
}

/// Returns a repository's URL without the endings that cargo ignores.
fn canonical(url: &str) -> String {
    url.trim_end_matches('/').trim_end_matches(".git").to_owned()
}
