//! `bun.lock`.

use serde::Deserialize;
use serde::de::IgnoredAny;

use super::{entry, split};
use crate::installation::Machines;
use crate::met::{Met, Parts};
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
    Machines(Machines),
    Other(IgnoredAny),
}

/// Reads the file as YAML, which allows the commas that Bun writes after the last member.
pub(crate) fn lock(text: &str) -> Result<Parts, String> {
    let locks: Vec<Lock> = from_yaml(text)?;
    check_version("lockfileVersion", locks.iter().map(|lock| lock.version).max(), 3)?;
    Ok(locks.iter().flat_map(of_document).collect())
}

fn of_document(lock: &Lock) -> impl Iterator<Item = Met> {
    let with_patches = |mut entry| {
        lock.patches.add_to(&mut entry);
        entry
    };
    lock.packages.0.iter().map(move |(line, path, parts)| Met::at(*line, of_package(path, parts).map(with_patches)))
}

fn of_package(path: &str, parts: &[Part]) -> Result<Entry, String> {
    let mut texts = parts.iter().filter_map(|part| if let Part::Text(text) = part { Some(text.as_str()) } else { None });
    let (name, version) = split(texts.next().ok_or_else(|| format!("`{path}` has no version"))?);
    let rest: Vec<&str> = texts.collect();
    let registry = rest.first().copied().filter(|text| text.contains("://"));
    let integrity = rest.last().copied().unwrap_or_default();
    let installed = if path.ends_with(name) { name } else { path.rsplit('/').next().unwrap_or(path) };
    let condition = parts.iter().find_map(|part| match part {
        // Bun does not look at the C library.
        Part::Machines(machines) => Machines { libc: Vec::new(), ..machines.clone() }.condition(),
        _ => None,
    });
    let mut entry = entry(installed, name, version, registry).with(Digest::integrity(integrity));
    entry.installation.conditions.extend(condition);
    Ok(entry)
}
