//! `pdm.lock`, from its first format to 4.5.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;
use toml::Spanned;

use super::File;
use crate::met::{Met, Parts};
use crate::other_keys::OtherKeys;
use crate::syntax::{Lines, check_version, from_toml};
use crate::{Entry, Source};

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
    Text(String),
    Files(Vec<File>),
    Table(BTreeMap<String, Metadata>),
    Other(IgnoredAny),
}

#[derive(Deserialize)]
struct Package {
    name: Spanned<String>,
    version: Option<String>,
    #[serde(alias = "sections")]
    groups: Option<Vec<String>>,
    marker: Option<String>,
    #[serde(default)]
    files: Vec<File>,
    #[serde(alias = "hg", alias = "svn", alias = "bzr")]
    git: Option<String>,
    revision: Option<String>,
    url: Option<String>,
    path: Option<String>,
    #[serde(flatten)]
    others: OtherKeys,
}

pub(crate) fn lock(text: &str) -> Result<Parts, String> {
    let lock: Lock = from_toml(text)?;
    let version = lock.metadata.get("lock_version").and_then(|it| if let Metadata::Text(version) = it { Some(version) } else { None });
    check_version("lock_version", version, 4)?;
    let lines = Lines::of(text);
    Ok(lock.package.iter().map(|package| Met::at(lines.at(package.name.span().start), entry(package, &lock.metadata))).collect())
}

fn below<'m>(table: &'m BTreeMap<String, Metadata>, key: &str) -> &'m [File] {
    match table.get(key) {
        Some(Metadata::Files(files)) => files,
        _ => &[],
    }
}

fn entry(package: &Package, metadata: &BTreeMap<String, Metadata>) -> Result<Entry, String> {
    let name = package.name.get_ref();
    let key = format!("{} {}", name.to_lowercase(), package.version.as_deref().unwrap_or_default());
    let mut entry = Entry::new("pypi", name, package.version.as_deref()).with_files(&package.files)?.with_files(below(metadata, &key))?;
    entry = entry.only_if(package.marker.as_deref());
    if let Some(Metadata::Table(files)) = metadata.get("files") {
        entry = entry.with_files(below(files, &key))?;
    }
    entry.dev = package.groups.as_ref().map(|groups| !groups.iter().any(|group| group == "default"));
    entry.marker.clone_from(&package.marker);
    package.others.add_to(&mut entry);
    Ok(match package {
        Package { git: Some(git), revision, .. } => {
            let commit = revision.as_ref().map_or_default(|revision| format!("#{revision}"));
            entry.from(Source::Git, Some(&format!("{git}{commit}")))
        }
        Package { path: Some(path), .. } => entry.from(Source::Path, Some(path)),
        Package { url: Some(url), .. } => entry.from(Source::Url, Some(url)),
        _ => entry,
    })
}
