//! `pnpm-lock.yaml`, from 5 to 9.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;

use super::{Pin, entry, split};
use crate::installation::{Installation, Machines, words};
use crate::{Digest, Entry, Source, from_yaml};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Lock {
    lockfile_version: Version,
    /// The projects of a workspace. A single project's dependencies can stand at the top.
    #[serde(default)]
    importers: BTreeMap<String, Project>,
    #[serde(flatten)]
    root: Project,
    packages: Option<BTreeMap<String, Package>>,
    /// Since version 9: the packages again, once for each set of peers.
    #[serde(default)]
    snapshots: BTreeMap<String, Snapshot>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Version {
    Number(f64),
    Text(String),
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", default)]
struct Project {
    dependencies: BTreeMap<String, Dependency>,
    dev_dependencies: BTreeMap<String, Dependency>,
    optional_dependencies: BTreeMap<String, Dependency>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Dependency {
    Version(String),
    Resolved { version: String },
    Other(IgnoredAny),
}

#[derive(Deserialize)]
struct Package {
    resolution: Resolution,
    name: Option<String>,
    version: Option<String>,
    dev: Option<bool>,
    optional: Option<bool>,
    #[serde(default, deserialize_with = "words")]
    os: Vec<String>,
    #[serde(default, deserialize_with = "words")]
    cpu: Vec<String>,
    #[serde(default, deserialize_with = "words")]
    libc: Vec<String>,
}

#[derive(Deserialize)]
struct Resolution {
    integrity: Option<String>,
    tarball: Option<String>,
    repo: Option<String>,
    commit: Option<String>,
    directory: Option<String>,
}

#[derive(Deserialize)]
struct Snapshot {
    #[serde(default)]
    optional: bool,
}

pub(crate) fn lock(text: &str) -> Result<Vec<Entry>, String> {
    // Its newest versions write what the configuration depends on into a document of its own.
    let locks: Vec<Lock> = from_yaml(text)?;
    Ok(locks.iter().flat_map(of_document).collect())
}

/// The pins in a lock file of pnpm. A malformed file has none.
pub fn pins(text: &str) -> Vec<Pin> {
    let of_document = |Lock { lockfile_version, packages, .. }| {
        packages.into_iter().flatten().map(move |(key, package)| {
            let (name, version) = split_key(&key, &lockfile_version);
            Pin { name: name.to_owned(), version: Some(version.to_owned()), integrity: package.resolution.integrity, ..Pin::default() }
        })
    };
    from_yaml(text).into_iter().flatten().flat_map(of_document).collect()
}

fn of_document(lock: &Lock) -> Vec<Entry> {
    let mut optional: BTreeMap<&str, bool> = BTreeMap::new();
    for (key, snapshot) in &lock.snapshots {
        *optional.entry(without_peers(key)).or_insert(true) &= snapshot.optional;
    }
    let packages = lock.packages.iter().flatten().map(|(key, package)| {
        let found = of_package(key, package, &lock.lockfile_version);
        let (dev, is_optional) = if lock.snapshots.is_empty() {
            (Some(package.dev.unwrap_or(false)), package.optional.unwrap_or(false))
        } else {
            (found.dev, optional.get(key.as_str()).copied().unwrap_or(false))
        };
        let machines = Machines { os: package.os.clone(), cpu: package.cpu.clone(), libc: package.libc.clone() };
        let installation = Installation::when(machines.condition().filter(|_| is_optional));
        Entry { dev, optional: Some(is_optional), installation, ..found }
    });
    lock.importers.values().chain([&lock.root]).flat_map(links).chain(packages).collect()
}

/// Other folders of the workspace that a project uses.
fn links(project: &Project) -> impl Iterator<Item = Entry> {
    let all = project.dependencies.iter().chain(&project.dev_dependencies).chain(&project.optional_dependencies);
    all.filter_map(|(name, dependency)| {
        let (Dependency::Version(version) | Dependency::Resolved { version }) = dependency else { return None };
        version.starts_with("link:").then(|| Entry::new("npm", name, None).from(Source::Path, Some(version)))
    })
}

/// Cuts the peers from a key: `name@1.0.0(peer@2.0.0)`.
fn without_peers(key: &str) -> &str {
    key.split('(').next().unwrap_or(key)
}

/// Reads keys such as `/@scope/name/1.0.0_peer@2.0.0` of version 5, `/name@1.0.0(peer@2.0.0)` of version 6, and `name@1.0.0`.
fn split_key<'k>(key: &'k str, format: &Version) -> (&'k str, &'k str) {
    let has_slashes = match format {
        Version::Number(number) => (5.0..6.0).contains(number),
        Version::Text(text) => text.starts_with('5'),
    };
    let path = key.strip_prefix('/').unwrap_or(key);
    match (has_slashes, path.rsplit_once('/')) {
        (true, Some((name, version))) => (name, version.split('_').next().unwrap_or(version)),
        _ => split(without_peers(path)),
    }
}

fn of_package(key: &str, package: &Package, format: &Version) -> Entry {
    let (name, version) = split_key(key, format);
    let name = package.name.as_deref().unwrap_or(name);
    let version = package.version.as_deref().unwrap_or(version);
    let Resolution { integrity, tarball, repo, commit, directory } = &package.resolution;
    let entry = match (repo, directory) {
        (Some(repo), _) => {
            let place = format!("{repo}#{}", commit.as_deref().unwrap_or_default());
            entry(name, name, version, None).from(Source::Git, Some(&place))
        }
        (None, Some(folder)) => entry(name, name, version, None).from(Source::Path, Some(folder)),
        (None, None) => entry(name, name, version, tarball.as_deref()),
    };
    entry.with(Digest::integrity(integrity.as_deref().unwrap_or_default()))
}
