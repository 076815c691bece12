//! `Pipfile.lock`, the oldest one too.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;

use super::{for_python, told_apart};
use crate::{Digest, Entry, Source, from_json};

#[derive(Deserialize)]
struct Lock {
    #[serde(rename = "_meta", default)]
    meta: Meta,
    /// Packages by name, in groups: `default`, `develop`, and the project's own.
    #[serde(flatten)]
    groups: BTreeMap<String, Group>,
}

#[derive(Deserialize, Default)]
struct Meta {
    #[serde(default)]
    sources: Vec<Index>,
    #[serde(default)]
    requires: serde_json::Value,
}

#[derive(Deserialize)]
struct Index {
    #[serde(default)]
    name: String,
    url: String,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Group {
    Packages(BTreeMap<String, Package>),
    Other(IgnoredAny),
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Package {
    /// A version alone, as in the files of 2017.
    Version(String),
    Pinned(Box<Pinned>),
}

#[derive(Deserialize, Default)]
struct Pinned {
    version: Option<String>,
    #[serde(default)]
    hashes: Vec<String>,
    markers: Option<String>,
    index: Option<String>,
    git: Option<String>,
    r#ref: Option<String>,
    path: Option<String>,
    file: Option<String>,
}

pub(crate) fn lock(text: &str) -> Result<Vec<Entry>, String> {
    let Lock { meta, groups } = from_json(text)?;
    let mut entries = Vec::new();
    for (group, packages) in groups {
        let Group::Packages(packages) = packages else { return Err(format!("`{group}` is no list of packages")) };
        for (name, package) in packages {
            let pinned = match package {
                Package::Version(version) => Pinned { version: Some(version), ..Pinned::default() },
                Package::Pinned(pinned) => *pinned,
            };
            let (index, mut entry) = entry(&name, pinned);
            entry.dev = Some(group == "develop");
            let index = index.and_then(|name| meta.sources.iter().find(|source| source.name == name)).or(meta.sources.first());
            entries.push((index.filter(|_| entry.source == Some(Source::Registry)).map(|index| index.url.clone()), entry));
        }
    }
    let python = meta.requires["python_version"].as_str().map(|version| format!("=={version}.*"));
    Ok(for_python(told_apart(entries), python.as_deref()))
}

fn entry(name: &str, pinned: Pinned) -> (Option<String>, Entry) {
    let version = pinned.version.as_deref().map(|version| version.trim_start_matches('='));
    let digests = pinned.hashes.iter().filter_map(|hash| Digest::prefixed(hash));
    let mut entry = Entry::new("pypi", name, version).with_hashes(digests).only_if(pinned.markers.as_deref());
    entry.marker = pinned.markers;
    let entry = match (pinned.git, pinned.path.or(pinned.file)) {
        (Some(git), _) => entry.from(Source::Git, Some(&pinned.r#ref.map_or_else(|| git.clone(), |commit| format!("{git}#{commit}")))),
        (None, Some(place)) if place.contains("://") => entry.from(Source::Url, Some(&place)),
        (None, Some(place)) => entry.from(Source::Path, Some(&place)),
        (None, None) => entry,
    };
    (pinned.index, entry)
}
