//! `package-lock.json` and `npm-shrinkwrap.json` of all versions, and what `npm ls --json` prints.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::{Pin, entry, split};
use crate::installation::{Installation, Machines};
use crate::{Digest, Entry, Source, from_json};

#[derive(Deserialize)]
struct Lock {
    /// By folder, since version 2.
    packages: Option<BTreeMap<String, Package>>,
    /// By name, until version 2.
    #[serde(default)]
    dependencies: BTreeMap<String, Dependency>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "npm writes them so")]
struct Package {
    name: Option<String>,
    version: Option<String>,
    #[serde(default, deserialize_with = "address")]
    resolved: Option<String>,
    integrity: Option<String>,
    #[serde(default)]
    link: bool,
    #[serde(default)]
    dev: bool,
    #[serde(default)]
    optional: bool,
    #[serde(default)]
    dev_optional: bool,
    #[serde(default)]
    in_bundle: bool,
    #[serde(flatten)]
    machines: Machines,
}

#[derive(Deserialize)]
struct Dependency {
    version: Option<String>,
    /// What was asked for, in files of npm 1 to 4.
    from: Option<String>,
    #[serde(default, deserialize_with = "address")]
    resolved: Option<String>,
    integrity: Option<String>,
    #[serde(default)]
    dev: bool,
    #[serde(default)]
    optional: bool,
    #[serde(default)]
    bundled: bool,
    #[serde(default)]
    dependencies: BTreeMap<String, Dependency>,
}

/// npm 5 and 6 write `"resolved": false` for some bundled packages.
fn address<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    match serde_json::Value::deserialize(deserializer)? {
        serde_json::Value::Bool(false) => Ok(None),
        other => Option::deserialize(other).map_err(serde::de::Error::custom),
    }
}

/// The pins in a lock file of npm, and whether it lists them by folder, as npm 7 and later do. A malformed file has none.
pub fn pins(text: &str) -> (Vec<Pin>, bool) {
    let of_folder = |(folder, Package { name, version, integrity, .. }): (String, Package)| {
        let installed = folder.rsplit_once("node_modules/")?.1.to_owned();
        Some(Pin { name: name.unwrap_or(installed.clone()), version, integrity, installed: Some(installed), ..Pin::default() })
    };
    match from_json(text) {
        Ok(Lock { packages: Some(packages), .. }) => (packages.into_iter().filter_map(of_folder).collect(), true),
        lock => (lock.into_iter().flat_map(|lock| lock.dependencies).flat_map(nested_pins).collect(), false),
    }
}

fn nested_pins((name, Dependency { version, integrity, dependencies, .. }): (String, Dependency)) -> Vec<Pin> {
    let own = Pin { installed: Some(name.clone()), name, version, integrity, ..Pin::default() };
    std::iter::once(own).chain(dependencies.into_iter().flat_map(nested_pins)).collect()
}

pub(crate) fn parse(text: &str) -> Result<Vec<Entry>, String> {
    let lock: Lock = from_json(text)?;
    if let Some(packages) = lock.packages {
        return Ok(packages.iter().filter_map(|(folder, package)| of_folder(folder, package)).collect());
    }
    let mut entries = Vec::new();
    of_tree(&lock.dependencies, &mut entries);
    Ok(entries)
}

/// The entry of a folder. The project's own folders are not below `node_modules`.
fn of_folder(folder: &str, package: &Package) -> Option<Entry> {
    let (_, installed) = folder.rsplit_once("node_modules/")?;
    let name = package.name.as_deref().unwrap_or(installed);
    if package.link {
        return Some(Entry::new("npm", name, None).from(Source::Path, package.resolved.as_deref()));
    }
    let integrity = package.integrity.as_deref().unwrap_or_default();
    let entry = entry(installed, name, package.version.as_deref()?, package.resolved.as_deref()).with(Digest::integrity(integrity));
    Some(Entry {
        dev: Some(package.dev || package.dev_optional),
        optional: Some(package.optional || package.dev_optional),
        bundled: package.in_bundle,
        // npm leaves out optional packages only.
        installation: Installation::when(package.machines.clone().condition().filter(|_| package.optional)),
        ..entry
    })
}

fn of_tree(dependencies: &BTreeMap<String, Dependency>, entries: &mut Vec<Entry>) {
    for (installed, dependency) in dependencies {
        let Dependency { version, from, resolved, integrity, dev, optional, bundled, dependencies } = dependency;
        of_tree(dependencies, entries);
        // A peer that is not installed has no version.
        let Some(version) = version else { continue };
        let (name, version) = version.strip_prefix("npm:").map_or((installed.as_str(), version.as_str()), split);
        let place = resolved.as_deref().or(from.as_deref().filter(|from| from.starts_with(['.', '/'])));
        let entry = entry(installed, name, version, place).with(Digest::integrity(integrity.as_deref().unwrap_or_default()));
        entries.push(Entry { dev: Some(*dev), optional: Some(*optional), bundled: *bundled, ..entry });
    }
}
