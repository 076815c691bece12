//! `pylock.toml`, the common format of Python's package managers.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::{for_python, newest, told_apart};
use crate::{Digest, Entry, Source, from_toml};

#[derive(Deserialize)]
struct Lock {
    #[serde(default)]
    packages: Vec<Package>,
    #[serde(rename = "requires-python")]
    python: Option<String>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    version: Option<String>,
    index: Option<String>,
    marker: Option<String>,
    sdist: Option<File>,
    #[serde(default)]
    wheels: Vec<File>,
    archive: Option<File>,
    directory: Option<Place>,
    vcs: Option<Place>,
}

#[derive(Deserialize)]
struct File {
    name: Option<String>,
    #[serde(default)]
    hashes: BTreeMap<String, String>,
    #[serde(rename = "upload-time")]
    uploaded: Option<toml::Value>,
    #[serde(flatten)]
    place: Place,
}

#[derive(Deserialize)]
struct Place {
    url: Option<String>,
    path: Option<String>,
    #[serde(rename = "commit-id")]
    commit: Option<String>,
}

pub(crate) fn lock(text: &str) -> Result<Vec<Entry>, String> {
    let lock: Lock = from_toml(text)?;
    Ok(for_python(told_apart(lock.packages.into_iter().map(entry).collect()), lock.python.as_deref()))
}

fn entry(package: Package) -> (Option<String>, Entry) {
    let files = || package.sdist.iter().chain(&package.wheels).chain(&package.archive);
    let mut entry = Entry::new("pypi", &package.name, package.version.as_deref()).only_if(package.marker.as_deref());
    for File { name, hashes, place, .. } in files() {
        let digests = hashes.iter().filter_map(|(algorithm, hex)| Digest::hex(algorithm, hex));
        entry = entry.with_file(name.as_deref().or(place.url.as_deref()).or(place.path.as_deref()), digests);
    }
    entry.published = newest(files().map(|file| file.uploaded.as_ref()));
    entry.marker = package.marker;
    if let Some(Place { url, path, commit }) = package.vcs {
        let commit = commit.map(|commit| format!("#{commit}")).unwrap_or_default();
        return (None, entry.from(Source::Git, Some(&(url.or(path).unwrap_or_default() + &commit))));
    }
    match package.directory.or(package.archive.map(|archive| archive.place)) {
        Some(Place { url: Some(url), .. }) => (None, entry.from(Source::Url, Some(&url))),
        Some(Place { path, .. }) => (None, entry.from(Source::Path, path.as_deref())),
        None => (package.index, entry),
    }
}
