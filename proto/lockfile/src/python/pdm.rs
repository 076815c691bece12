//! `pdm.lock`, from its first format to 4.5.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;

use super::File;
use crate::{Entry, Source, from_toml};

#[derive(Deserialize)]
struct Lock {
    #[serde(default)]
    package: Vec<Package>,
    #[serde(default)]
    metadata: BTreeMap<String, Metadata>,
}

/// Old formats list files under `NAME VERSION`, in `metadata` itself or one table below.
#[derive(Deserialize)]
#[serde(untagged)]
enum Metadata {
    Files(Vec<File>),
    Table(BTreeMap<String, Metadata>),
    Other(IgnoredAny),
}

#[derive(Deserialize)]
struct Package {
    name: String,
    version: Option<String>,
    #[serde(alias = "sections")]
    groups: Option<Vec<String>>,
    marker: Option<String>,
    #[serde(default)]
    files: Vec<File>,
    git: Option<String>,
    revision: Option<String>,
    url: Option<String>,
    path: Option<String>,
}

pub(crate) fn lock(text: &str) -> Result<Vec<Entry>, String> {
    let lock: Lock = from_toml(text)?;
    Ok(lock.package.iter().map(|package| entry(package, &lock.metadata)).collect())
}

fn below<'m>(table: &'m BTreeMap<String, Metadata>, key: &str) -> &'m [File] {
    match table.get(key) {
        Some(Metadata::Files(files)) => files,
        _ => &[],
    }
}

fn entry(package: &Package, metadata: &BTreeMap<String, Metadata>) -> Entry {
    let key = format!("{} {}", package.name.to_lowercase(), package.version.as_deref().unwrap_or_default());
    let mut entry =
        Entry::new("pypi", &package.name, package.version.as_deref()).with_files(&package.files).with_files(below(metadata, &key));
    entry = entry.only_if(package.marker.as_deref());
    if let Some(Metadata::Table(files)) = metadata.get("files") {
        entry = entry.with_files(below(files, &key));
    }
    entry.dev = package.groups.as_ref().map(|groups| !groups.iter().any(|group| group == "default"));
    entry.marker.clone_from(&package.marker);
    match package {
        Package { git: Some(git), revision, .. } => {
            let commit = revision.as_ref().map(|revision| format!("#{revision}")).unwrap_or_default();
            entry.from(Source::Git, Some(&format!("{git}{commit}")))
        }
        Package { path: Some(path), .. } => entry.from(Source::Path, Some(path)),
        Package { url: Some(url), .. } => entry.from(Source::Url, Some(url)),
        _ => entry,
    }
}
