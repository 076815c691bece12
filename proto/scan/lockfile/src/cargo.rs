//! Reads `Cargo.lock`, versions 1 to 4, and finds out whether a change makes cargo add crates to it.

mod change;
mod graph;
mod resolution;
mod summary;

use std::collections::BTreeMap;

use serde::Deserialize;
use toml::Spanned;

use crate::met::{Met, Parts};
use crate::other_keys::OtherKeys;
use crate::syntax::{Lines, check_version, from_toml};
use crate::{Digest, Entry, Source};
pub use change::{Change, Effect, Index, IndexAnswer, Snapshot};
pub use graph::{LockGraph, Release};
pub use resolution::{Crate, Gap, Workspace};
pub use summary::{Located, Patch, Summary};

#[derive(Deserialize)]
struct Lock {
    version: Option<u64>,
    #[serde(default)]
    package: Vec<Package>,
    /// The project itself, in the oldest files.
    root: Option<Package>,
    /// Checksums of version 1: `checksum NAME VERSION (SOURCE)`.
    #[serde(default)]
    metadata: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct Package {
    name: Spanned<String>,
    version: String,
    source: Option<String>,
    checksum: Option<String>,
    #[serde(flatten)]
    others: OtherKeys,
}

pub(crate) fn lock(text: &str) -> Result<Parts, String> {
    let Lock { version, package, root, metadata } = from_toml(text)?;
    check_version("version", version, 4)?;
    if package.is_empty() && root.is_none() {
        return Err("it has no `[[package]]`, not even the project's own".to_owned());
    }
    let lines = Lines::of(text);
    Ok(root.iter().chain(&package).map(|package| Met::at(lines.at(package.name.span().start), entry(package, &metadata))).collect())
}

fn entry(package: &Package, metadata: &BTreeMap<String, String>) -> Result<Entry, String> {
    let Package { name, version, source, checksum, others } = package;
    let name = name.get_ref();
    let old = source.as_ref().and_then(|source| metadata.get(&format!("checksum {name} {version} ({source})")));
    let digest = checksum.as_ref().or(old).filter(|hex| *hex != "<none>").map(|hex| Digest::pinned(hex)).transpose()?;
    let mut entry = Entry::new("cargo", name, Some(version)).with(digest.flatten());
    others.add_to(&mut entry);
    Ok(with_source(entry, source.as_deref()))
}

fn with_source(entry: Entry, source: Option<&str>) -> Entry {
    match source {
        None => entry.from(Source::Path, None),
        Some(source) if source.starts_with("git+") => entry.from(Source::Git, Some(source)),
        Some(source) if is_public(source) => entry.at(source),
        Some(source) => entry.from(Source::OtherRegistry, Some(source)),
    }
}

/// Cargo writes the public registry in this way, by whatever protocol it was asked.
fn is_public(registry: &str) -> bool {
    registry.trim_end_matches('/').ends_with("/crates.io-index")
}
