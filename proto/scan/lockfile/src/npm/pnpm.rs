//! `pnpm-lock.yaml`, from 5 to 9.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use super::{Pin, entry, is_local, split};
use crate::installation::{Machines, words};
use crate::met::{Met, Parts};
use crate::other_keys::OtherKeys;
use crate::syntax::{Members, check_version, from_yaml};
use crate::{Digest, Entry, Source};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Lock {
    lockfile_version: Version,
    /// The projects of a workspace. A single project's dependencies can stand at the top.
    #[serde(default)]
    importers: BTreeMap<String, Project>,
    #[serde(default)]
    dependencies: Members<Dependency>,
    #[serde(default)]
    dev_dependencies: Members<Dependency>,
    #[serde(default)]
    optional_dependencies: Members<Dependency>,
    packages: Option<Members<Package>>,
    /// Since version 9: the packages again, once for each set of peers.
    #[serde(default)]
    snapshots: Members<Snapshot>,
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
    dependencies: Members<Dependency>,
    dev_dependencies: Members<Dependency>,
    optional_dependencies: Members<Dependency>,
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
    #[serde(default, rename = "bundledDependencies", deserialize_with = "words")]
    bundled: Vec<String>,
    #[serde(flatten)]
    others: OtherKeys,
}

#[derive(Deserialize)]
struct Resolution {
    r#type: Option<String>,
    integrity: Option<String>,
    tarball: Option<String>,
    repo: Option<String>,
    commit: Option<String>,
    directory: Option<String>,
    #[serde(flatten)]
    others: OtherKeys,
}

#[derive(Deserialize)]
struct Snapshot {
    #[serde(default)]
    optional: bool,
    /// The package that pnpm takes the snapshot for. It writes one only for a package that is not from a registry.
    id: Option<String>,
    #[serde(flatten)]
    others: OtherKeys,
}

pub(crate) fn lock(text: &str) -> Result<Parts, String> {
    // Its newest versions write what the configuration depends on into a document of its own.
    let locks: Vec<Lock> = from_yaml(text)?;
    for Lock { lockfile_version, .. } in &locks {
        match lockfile_version {
            Version::Number(number) => check_version("lockfileVersion", Some(number), 9)?,
            Version::Text(text) => check_version("lockfileVersion", Some(text), 9)?,
        }
    }
    Ok(locks.iter().flat_map(of_document).collect())
}

/// The pins in a lock file of pnpm. A malformed file has none.
pub fn pins(text: &str) -> Vec<Pin> {
    let of_document = |Lock { lockfile_version, packages, .. }| {
        packages.unwrap_or_default().0.into_iter().map(move |(_, key, package)| {
            let (name, version) = split_key(&key, &lockfile_version);
            Pin { name: name.to_owned(), version: Some(version.to_owned()), integrity: package.resolution.integrity, ..Pin::default() }
        })
    };
    from_yaml(text).into_iter().flatten().flat_map(of_document).collect()
}

fn of_document(lock: &Lock) -> Vec<Met> {
    let mut optional: BTreeMap<&str, bool> = BTreeMap::new();
    for (_, key, snapshot) in &lock.snapshots.0 {
        *optional.entry(without_peers(key)).or_insert(true) &= snapshot.optional;
    }
    let listed = || lock.packages.iter().flat_map(|packages| &packages.0);
    let keys = listed().map(|(_, key, _)| key).chain(lock.snapshots.0.iter().map(|(_, key, _)| key));
    let patches: BTreeMap<_, _> = keys.filter_map(|key| Some((without_peers(key), patch_of(key)?))).collect();
    let packages = listed().map(|(line, key, package)| {
        let mut found = of_package(key, package, &lock.lockfile_version);
        if let Some(hash) = patches.get(without_peers(key)) {
            found.patched = true;
            found.installation.note(hash);
        }
        let (dev, is_optional) = if lock.snapshots.0.is_empty() {
            (Some(package.dev.unwrap_or(false)), package.optional.unwrap_or(false))
        } else {
            (found.dev, optional.get(key.as_str()).copied().unwrap_or(false))
        };
        found.installation.bundled_names.extend(package.bundled.iter().cloned());
        let machines = Machines { os: package.os.clone(), cpu: package.cpu.clone(), libc: package.libc.clone() };
        found.installation.conditions.extend(machines.condition().filter(|_| is_optional));
        Met::at(*line, Ok(Entry { dev, optional: Some(is_optional), ..found }))
    });
    // What only a project or a snapshot names has no resolution, but pnpm repairs such a file and installs the package.
    let resolved: BTreeSet<_> = listed().map(|(_, key, _)| split_key(key, &lock.lockfile_version)).collect();
    let versions: BTreeSet<_> = listed().filter_map(|(.., package)| package.name.as_deref().zip(package.version.as_deref())).collect();
    let unresolved = |line, (name, version)| match (name, version) {
        release if resolved.contains(&release) || versions.contains(&release) => Met::Nothing,
        _ => Met::at(line, Ok(entry(name, name, version, None))),
    };
    let projects = lock.importers.values().flat_map(|it| [&it.dependencies, &it.dev_dependencies, &it.optional_dependencies]);
    let direct = projects.chain([&lock.dependencies, &lock.dev_dependencies, &lock.optional_dependencies]).flat_map(|list| &list.0);
    let direct = direct.map(|(line, name, dependency)| match dependency {
        Dependency::Version(version) | Dependency::Resolved { version } => match without_peers(version).split('_').next() {
            _ if version.starts_with("link:") => Met::at(*line, Ok(Entry::new("npm", name, None).from(Source::Path, Some(version)))),
            Some(plain) if plain.starts_with(|c: char| c.is_ascii_digit()) && !plain.contains(['/', '@']) => {
                unresolved(*line, (name.as_str(), plain))
            }
            // An alias or an address, which is the key of a package.
            _ if resolved.is_empty() => Met::not_read(*line, "the file has no `packages` that could resolve it"),
            _ => Met::Nothing,
        },
        Dependency::Other(_) => Met::not_read(*line, "the dependency has no version"),
    });
    // pnpm merges a snapshot with its package, so a further key, such as `resolution`, can decide what is installed.
    let snapshots = lock.snapshots.0.iter().map(|(line, key, snapshot)| match snapshot.others.0.keys().next() {
        Some(other) => Met::not_read(*line, &format!("the snapshot has the key {other:?}, which pnpm does not write: run `pnpm install`")),
        None if snapshot.id.as_ref().is_some_and(|id| id != without_peers(key)) => {
            Met::not_read(*line, "the snapshot's `id` names another package than its key")
        }
        None => unresolved(*line, split_key(key, &lock.lockfile_version)),
    });
    direct.chain(packages).chain(snapshots).collect()
}

/// Cuts the peers from a key: `name@1.0.0(peer@2.0.0)`.
fn without_peers(key: &str) -> &str {
    key.split_once('(').filter(|_| key.ends_with(')')).map_or(key, |(package, _)| package)
}

/// The hash in a key such as `name@1.0.0(patch_hash=…)`. It stands before the peers, which may have patches of their own.
fn patch_of(key: &str) -> Option<&str> {
    key[without_peers(key).len()..].strip_prefix("(patch_hash=")?.split(')').next()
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
    let (registry, version) = with_registry(version)
        .filter(|_| package.resolution.r#type.is_none())
        .map_or((None, version), |(registry, version)| (Some(registry), version));
    let version = package.version.as_deref().unwrap_or(version);
    let Resolution { r#type, integrity, tarball, repo, commit, directory, others } = &package.resolution;
    let mut entry = match (repo, directory) {
        (Some(repo), _) => {
            let place = format!("{repo}#{}", commit.as_deref().unwrap_or_default());
            entry(name, name, version, None).from(Source::Git, Some(&place))
        }
        (None, Some(folder)) => entry(name, name, version, None).from(Source::Path, Some(folder)),
        // A runtime such as Node.js itself, or what a plugin fetches.
        (None, None) if r#type.is_some() && tarball.is_none() => fetched_by(entry(name, name, version, None), others),
        (None, None) => entry(name, name, version, tarball.as_deref()),
    };
    if let Some(registry) = registry {
        entry.name_registry(registry);
    }
    others.add_to(&mut entry);
    package.others.add_to(&mut entry);
    entry.with(Digest::integrity(integrity.as_deref().unwrap_or_default()))
}

/// Splits a version from a named registry, such as `work:1.2.0`.
fn with_registry(version: &str) -> Option<(&str, &str)> {
    let (registry, plain) = version.split_once(':').filter(|_| !is_local(version))?;
    nodejs_semver::Version::parse(plain).is_ok().then_some((registry, plain))
}

/// Completes an entry whose `resolution` has addresses and hashes of its own, such as one of each for every platform.
fn fetched_by(entry: Entry, resolution: &OtherKeys) -> Entry {
    let whole = Value::Object(resolution.0.clone().into_iter().collect());
    let address = ["/url", "/variants/0/resolution/url"].into_iter().find_map(|place| whole.pointer(place)?.as_str());
    let digest = format!("pnpm-resolution:{}", quorate_proto::Digest::of(whole.to_string().as_bytes()).to_hex());
    Entry { other_digests: [digest].into(), ..entry.from(Source::Url, address) }
}
