//! `poetry.lock`, from the first format to 2.1.

use std::collections::BTreeMap;

use serde::Deserialize;
use toml::Spanned;

use super::{File, for_python};
use crate::met::{Met, Parts};
use crate::other_keys::OtherKeys;
use crate::syntax::{Lines, check_version, from_toml};
use crate::{Entry, Source};

#[derive(Deserialize)]
struct Lock {
    #[serde(default)]
    package: Vec<Package>,
    #[serde(default)]
    metadata: Metadata,
}

#[derive(Deserialize, Default)]
struct Metadata {
    #[serde(rename = "lock-version")]
    version: Option<String>,
    /// Files by package name, until Poetry 1.4.
    #[serde(default)]
    files: BTreeMap<String, Vec<File>>,
    /// Bare SHA-256 by package name, before Poetry 1.0.
    #[serde(default)]
    hashes: BTreeMap<String, Vec<String>>,
    #[serde(rename = "python-versions")]
    python: Option<String>,
}

#[derive(Deserialize)]
struct Package {
    name: Spanned<String>,
    version: String,
    category: Option<String>,
    groups: Option<Vec<String>>,
    optional: Option<bool>,
    #[serde(default)]
    files: Vec<File>,
    source: Option<Origin>,
    /// One marker, or one for each group that has any.
    markers: Option<toml::Value>,
    #[serde(flatten)]
    others: OtherKeys,
}

#[derive(Deserialize)]
struct Origin {
    #[serde(default)]
    r#type: String,
    url: String,
    reference: Option<String>,
    resolved_reference: Option<String>,
}

pub(crate) fn lock(text: &str) -> Result<Parts, String> {
    let lock: Lock = from_toml(text)?;
    let python = lock.metadata.python.as_ref().map(|range| range.replace('^', ">="));
    check_version("lock-version", lock.metadata.version.as_ref(), 2)?;
    let lines = Lines::of(text);
    let all = lock.package.iter().map(|package| Met::at(lines.at(package.name.span().start), entry(package, &lock.metadata)));
    Ok(for_python(all.collect(), python.as_deref()))
}

fn entry(package: &Package, metadata: &Metadata) -> Result<Entry, String> {
    let Package { name, version, category, groups, optional, files, source, markers, others } = package;
    let name = name.get_ref();
    // If several versions of a package are locked, the old lists have their files together, and do not tell them apart.
    let old_files = metadata.files.get(name).into_iter().flatten();
    let old_hashes = metadata.hashes.get(name).into_iter().flatten();
    let markers: Option<Vec<_>> = match markers {
        Some(toml::Value::Table(by_group)) => groups.iter().flatten().map(|group| by_group.get(group)?.as_str()).collect(),
        one => one.iter().map(toml::Value::as_str).collect(),
    };
    let entry = Entry::new("pypi", name, Some(version)).with_files(files)?.with_files(old_files)?.with_hashes(old_hashes)?;
    let mut entry = entry.only_if(markers.unwrap_or_default());
    entry.dev =
        category.as_ref().map(|category| category == "dev").or(groups.as_ref().map(|groups| !groups.iter().any(|group| group == "main")));
    entry.optional = *optional;
    others.add_to(&mut entry);
    let Some(Origin { r#type, url, reference, resolved_reference }) = source else { return Ok(entry) };
    Ok(match r#type.as_str() {
        "git" => {
            let commit = resolved_reference.as_ref().or(reference.as_ref());
            entry.from(Source::Git, Some(&commit.map_or_else(|| url.clone(), |commit| format!("{url}#{commit}"))))
        }
        "url" => entry.from(Source::Url, Some(url)),
        "file" | "directory" => entry.from(Source::Path, Some(url)),
        _ => entry.from(Source::OtherRegistry, Some(url)),
    })
}
