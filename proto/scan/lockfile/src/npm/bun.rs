//! `bun.lock`.

use serde::Deserialize;
use serde::de::IgnoredAny;

use super::{Pin, entry, split};
use crate::installation::Machines;
use crate::met::{Met, Parts};
use crate::other_keys::OtherKeys;
use crate::patches::Declarations;
use crate::syntax::{Members, check_version, from_yaml};
use crate::{Digest, Entry};

#[derive(Deserialize)]
struct Lock {
    #[serde(rename = "lockfileVersion")]
    version: u64,
    #[serde(default)]
    packages: Members<Vec<Part>>,
    #[serde(default, rename = "patchedDependencies")]
    patches: Declarations,
}

/// A package is a list: `name@version`, the registry if it is another one, its dependencies, and the digest. For a place that is
/// no registry some are missing.
#[derive(Deserialize)]
#[serde(untagged)]
enum Part {
    Text(String),
    Manifest(Manifest),
    Other(IgnoredAny),
}

/// What the lock file repeats of a package's manifest.
#[derive(Deserialize)]
struct Manifest {
    #[serde(flatten)]
    machines: Machines,
    #[serde(flatten)]
    others: OtherKeys,
}

/// Reads the file as YAML, which allows the commas that Bun writes after the last member.
pub(crate) fn lock(text: &str) -> Result<Parts, String> {
    let locks: Vec<Lock> = from_yaml(text)?;
    check_version("lockfileVersion", locks.iter().map(|lock| lock.version).max(), 3)?;
    Ok(locks.iter().flat_map(of_document).collect())
}

/// Lists the packages of a `bun.lock`. A file that cannot be read has none.
pub fn pins(text: &str) -> Vec<Pin> {
    let packages = from_yaml::<Lock>(text).into_iter().flatten().flat_map(|lock| lock.packages.0);
    let pin = |parts: &[Part]| {
        let (name, version) = split(texts(parts).next()?);
        let integrity = texts(parts).skip(1).last().map(str::to_owned);
        Some(Pin { name: name.to_owned(), version: Some(version.to_owned()), integrity, ..Pin::default() })
    };
    packages.filter_map(|(_, _, parts)| pin(&parts)).collect()
}

fn texts(parts: &[Part]) -> impl Iterator<Item = &str> {
    parts.iter().filter_map(|part| if let Part::Text(text) = part { Some(text.as_str()) } else { None })
}

fn of_document(lock: &Lock) -> impl Iterator<Item = Met> {
    let with_patches = |mut entry| {
        lock.patches.add_to(&mut entry);
        entry
    };
    lock.packages.0.iter().map(move |(line, path, parts)| Met::at(*line, of_package(path, parts).map(with_patches)))
}

fn of_package(path: &str, parts: &[Part]) -> Result<Entry, String> {
    let mut texts = texts(parts);
    let (name, version) = split(texts.next().ok_or_else(|| format!("`{path}` has no version"))?);
    let rest: Vec<&str> = texts.collect();
    let registry = rest.first().copied().filter(|text| text.contains("://"));
    let integrity = rest.last().copied().unwrap_or_default();
    let installed = if path.ends_with(name) { name } else { path.rsplit('/').next().unwrap_or(path) };
    let mut entry = entry(installed, name, version, registry).with(Digest::integrity(integrity));
    for part in parts {
        if let Part::Manifest(Manifest { machines, others }) = part {
            // Bun does not look at the C library.
            entry.installation.conditions.extend(Machines { libc: Vec::new(), ..machines.clone() }.condition());
            others.clone().add_with_commands(&mut entry);
        }
    }
    Ok(entry)
}
