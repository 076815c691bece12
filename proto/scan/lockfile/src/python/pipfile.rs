//! `Pipfile.lock`, the oldest one too.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::value::RawValue;

use super::{for_python, told_apart};
use crate::met::{Met, Parts};
use crate::other_keys::OtherKeys;
use crate::syntax::{Lines, check_version, from_json, from_value};
use crate::{Entry, Source};

#[derive(Deserialize, Default)]
struct Meta {
    #[serde(rename = "pipfile-spec")]
    version: Option<u64>,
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
    #[serde(alias = "hg", alias = "svn", alias = "bzr")]
    git: Option<String>,
    r#ref: Option<String>,
    path: Option<String>,
    file: Option<String>,
    #[serde(flatten)]
    others: OtherKeys,
}

pub(crate) fn lock(text: &str) -> Result<Parts, String> {
    // Beside `_meta` are the groups of packages: `default`, `develop`, and the project's own.
    let mut groups: BTreeMap<String, &RawValue> = from_json(text)?;
    let meta: Meta = groups.remove("_meta").map(from_value).transpose()?.unwrap_or_default();
    check_version("pipfile-spec", meta.version, 6)?;
    let (mut all, lines) = (Vec::new(), Lines::of(text));
    for (group, packages) in groups {
        let packages: BTreeMap<String, &RawValue> = from_value(packages).map_err(|_| format!("`{group}` is not a list of packages"))?;
        all.extend(packages.into_iter().take(crate::ENTRIES_MAX + 1).map(|(name, value)| {
            let entry =
                from_value(value).map_err(|_| "it is neither a version nor a pin".to_owned()).and_then(|it| entry(&name, it, &meta));
            Met::at(lines.of_json(value), entry).map(|entry| Entry { dev: Some(group == "develop"), ..entry })
        }));
    }
    let python = meta.requires["python_version"].as_str().map(|version| format!("=={version}.*"));
    Ok(for_python(told_apart(all), python.as_deref()))
}

fn entry(name: &str, package: Package, meta: &Meta) -> Result<Entry, String> {
    let pinned = match package {
        Package::Version(version) => Pinned { version: Some(version), ..Pinned::default() },
        Package::Pinned(pinned) => *pinned,
    };
    let version = pinned.version.as_deref().map(|version| version.trim_start_matches(['=', ' ']));
    let is_range = version.is_some_and(|version| version.contains(['*', '<', '>', '~', ',']) || version.starts_with('!'));
    let entry = Entry::new("pypi", name, version.filter(|_| !is_range)).with_hashes(&pinned.hashes)?.only_if(pinned.markers.as_deref());
    let mut entry = Entry { marker: pinned.markers, constraint: pinned.version.filter(|_| is_range), ..entry };
    pinned.others.add_to(&mut entry);
    let index = meta.sources.iter().find(|source| Some(&source.name) == pinned.index.as_ref()).or(meta.sources.first());
    Ok(match (pinned.git, pinned.path.or(pinned.file)) {
        (Some(git), _) => entry.from(Source::Git, Some(&pinned.r#ref.map_or_else(|| git.clone(), |commit| format!("{git}#{commit}")))),
        (None, Some(place)) if place.contains("://") => entry.from(Source::Url, Some(&place)),
        (None, Some(place)) => entry.from(Source::Path, Some(&place)),
        (None, None) => entry.of_index(index.map(|index| index.url.as_str())),
    })
}
