//! `Cargo.lock`, versions 1 to 4.

use std::collections::BTreeMap;

use serde::Deserialize;
use toml::Spanned;

use crate::met::{Met, Parts};
use crate::other_keys::OtherKeys;
use crate::syntax::{Lines, check_version, from_toml};
use crate::{Digest, Entry, Source};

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
    Ok(match source.as_deref() {
        None => entry.from(Source::Path, None),
        // Cargo writes the public registry in this way, by whatever protocol it was asked.
        Some(source) if source.trim_end_matches('/').ends_with("/crates.io-index") && !source.starts_with("git+") => entry.at(source),
        Some(source) if source.starts_with("git+") => entry.from(Source::Git, Some(source)),
        Some(source) => entry.from(Source::OtherRegistry, Some(source)),
    })
}
