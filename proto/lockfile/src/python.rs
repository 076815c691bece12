//! The formats of Python's package managers.

pub(crate) mod installed;
pub(crate) mod pdm;
pub(crate) mod pipfile;
pub(crate) mod poetry;
pub(crate) mod pylock;
pub(crate) mod requirements;
pub(crate) mod uv;

use std::collections::BTreeMap;
use std::sync::Arc;

use percent_encoding::percent_decode_str;
use quorate_proto::Timestamp;
use serde::Deserialize;
use url::Url;

use crate::installation::{self, Condition};
use crate::{Digest, Entry, Source};

/// A published file, as most of these formats list it.
#[derive(Deserialize)]
#[expect(clippy::struct_field_names, reason = "the formats name the keys")]
struct File {
    #[serde(default)]
    hash: Option<String>,
    #[serde(alias = "filename")]
    file: Option<String>,
    url: Option<String>,
    path: Option<String>,
    #[serde(rename = "upload-time")]
    uploaded: Option<toml::Value>,
}

impl Entry {
    /// Pins files with their names.
    fn with_files<'f>(self, files: impl IntoIterator<Item = &'f File>) -> Self {
        files.into_iter().fold(self, |entry, File { hash, file, url, path, .. }| {
            entry.with_file(url.as_deref().or(path.as_deref()).or(file.as_deref()), hash.as_deref().and_then(Digest::prefixed))
        })
    }

    /// Pins one file. `place` is its name, path or address.
    fn with_file(mut self, place: Option<&str>, digests: impl IntoIterator<Item = Digest>) -> Self {
        let digests: Vec<_> = digests.into_iter().collect();
        let name = place.and_then(|place| place.split(['#', '?']).next()?.rsplit(['/', '\\']).next());
        let name = name.map(|name| percent_decode_str(name).decode_utf8_lossy().into_owned());
        let sha256 = digests.iter().find_map(|digest| digest.as_str().parse().ok());
        self.installation.files.insert(installation::File { name, sha256 });
        self.with(digests)
    }

    /// Pins one file for each hash, without a name.
    fn with_hashes(self, digests: impl IntoIterator<Item = Digest>) -> Self {
        digests.into_iter().fold(self, |entry, digest| entry.with_file(None, [digest]))
    }

    /// Limits the package to the environments in which one of the markers holds.
    fn only_if(mut self, markers: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.installation.conditions.extend(markers.into_iter().map(|marker| Condition::Marker(marker.into())));
        self
    }
}

/// The spelling under which installers compare names.
fn normal(name: &str) -> String {
    pep508_rs::PackageName::new(name.to_owned()).map_or_else(|_| name.to_owned(), |name| name.to_string())
}

/// Notes the versions of Python that the project allows.
fn for_python(mut entries: Vec<Entry>, range: Option<&str>) -> Vec<Entry> {
    let range: Option<Arc<str>> = range.map(Arc::from);
    for entry in &mut entries {
        entry.installation.requires_python.clone_from(&range);
    }
    entries
}

/// The time when the newest file was published, if it is known of all. uv writes times as text, `pylock.toml` as times.
fn newest<'t>(uploaded: impl IntoIterator<Item = Option<&'t toml::Value>>) -> Option<Timestamp> {
    let time = |value: Option<&toml::Value>| match value? {
        toml::Value::String(text) => text.parse().ok(),
        toml::Value::Datetime(time) => time.to_string().parse().ok(),
        _ => None,
    };
    uploaded.into_iter().map(time).collect::<Option<Vec<Timestamp>>>()?.into_iter().max()
}

/// Whether an index has the public one's form: `simple` at the root of a host.
fn has_public_form(index: &str) -> bool {
    Url::parse(index).is_ok_and(|url| url.port().is_none() && matches!(url.path().trim_matches('/'), "" | "simple" | "pypi"))
}

/// Marks the entries of an index that is not the public one. That is the index of most entries, if it has the public form.
fn told_apart(entries: Vec<(Option<String>, Entry)>) -> Vec<Entry> {
    let mut uses: BTreeMap<String, usize> = BTreeMap::new();
    for index in entries.iter().filter_map(|(index, _)| index.as_ref()) {
        *uses.entry(index.clone()).or_default() += 1;
    }
    let public = uses.into_iter().filter(|(index, _)| has_public_form(index)).max_by_key(|(_, uses)| *uses);
    let is_public = |index: &str| public.as_ref().is_some_and(|(public, _)| public == index);
    let mark = |(index, entry): (Option<String>, Entry)| match index {
        Some(index) if !is_public(&index) => entry.from(Source::OtherRegistry, Some(&index)),
        _ => entry,
    };
    entries.into_iter().map(mark).collect()
}
