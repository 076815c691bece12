//! `pylock.toml`, the common format of Python's package managers.

use std::collections::BTreeMap;

use serde::Deserialize;
use toml::Spanned;

use super::{for_python, newest, told_apart};
use crate::met::{Met, Parts};
use crate::other_keys::OtherKeys;
use crate::syntax::{Lines, check_version, from_toml};
use crate::{Digest, Entry, Source};

#[derive(Deserialize)]
struct Lock {
    #[serde(rename = "lock-version")]
    version: Option<String>,
    #[serde(default)]
    packages: Vec<Package>,
    #[serde(rename = "requires-python")]
    python: Option<String>,
}

#[derive(Deserialize)]
struct Package {
    name: Spanned<String>,
    version: Option<String>,
    index: Option<String>,
    marker: Option<String>,
    sdist: Option<File>,
    #[serde(default)]
    wheels: Vec<File>,
    archive: Option<File>,
    directory: Option<Place>,
    vcs: Option<Place>,
    #[serde(flatten)]
    others: OtherKeys,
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

pub(crate) fn lock(text: &str) -> Result<Parts, String> {
    let lock: Lock = from_toml(text)?;
    check_version("lock-version", lock.version, 1)?;
    let lines = Lines::of(text);
    let all = lock.packages.into_iter().map(|package| Met::at(lines.at(package.name.span().start), entry(package)));
    Ok(for_python(told_apart(all.collect()), lock.python.as_deref()))
}

fn entry(package: Package) -> Result<Entry, String> {
    let files = || package.sdist.iter().chain(&package.wheels).chain(&package.archive);
    let mut entry = Entry::new("pypi", package.name.get_ref(), package.version.as_deref()).only_if(package.marker.as_deref());
    for File { name, hashes, place, .. } in files() {
        let digests = hashes.iter().map(|(algorithm, hex)| Digest::pinned(&format!("{algorithm}:{hex}"))).collect::<Result<Vec<_>, _>>()?;
        let digests: Vec<_> = digests.into_iter().flatten().collect();
        let place = place.url.as_deref().or(place.path.as_deref());
        entry = entry.fetched_from(place, &digests).with_file(name.as_deref().or(place), digests);
    }
    entry.published = newest(files().map(|file| file.uploaded.as_ref()));
    entry.marker = package.marker;
    package.others.add_to(&mut entry);
    if let Some(Place { url, path, commit }) = package.vcs {
        let commit = commit.map_or_default(|commit| format!("#{commit}"));
        return Ok(entry.from(Source::Git, Some(&(url.or(path).unwrap_or_default() + &commit))));
    }
    match package.directory.or(package.archive.map(|archive| archive.place)) {
        Some(Place { url: Some(url), .. }) => Ok(entry.from(Source::Url, Some(&url))),
        Some(Place { path, .. }) => Ok(entry.from(Source::Path, path.as_deref())),
        None => Ok(entry.of_index(package.index.as_deref())),
    }
}
