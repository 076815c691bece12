//! The formats of Python's package managers.

pub(crate) mod installed;
pub(crate) mod pdm;
pub(crate) mod pipfile;
pub(crate) mod poetry;
pub(crate) mod pylock;
mod requirement;
pub(crate) mod requirements;
pub(crate) mod uv;

use std::collections::BTreeMap;
use std::sync::Arc;

use percent_encoding::percent_decode_str;
use quorate_proto::Timestamp;
use serde::Deserialize;
use url::Url;

use crate::installation::{self, Condition};
use crate::met::{Met, Parts};
use crate::{Digest, Entry, Source, without_secrets};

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
    fn with_files<'f>(self, files: impl IntoIterator<Item = &'f File>) -> Result<Self, String> {
        files.into_iter().try_fold(self, |entry, File { hash, file, url, path, .. }| {
            let digest = hash.as_deref().filter(|hash| !hash.is_empty()).map(Digest::pinned).transpose()?;
            let place = url.as_deref().or(path.as_deref());
            Ok(entry.with_file(place.or(file.as_deref()), digest.clone().flatten()).fetched_from(place, digest.flatten().as_slice()))
        })
    }

    /// Pins one file. `place` is its name, path or address.
    fn with_file(mut self, place: Option<&str>, digests: impl IntoIterator<Item = Digest>) -> Self {
        let digests: Vec<_> = digests.into_iter().collect();
        let name = place.and_then(|place| place.split(['#', '?']).next()?.rsplit(['/', '\\']).next());
        let name = name.map(|name| percent_decode_str(name).decode_utf8_lossy().into_owned());
        let sha256 = digests.iter().find_map(|digest| digest.as_str().parse().ok());
        self.installation.files.insert(installation::File { name, sha256 });
        if let Some(place) = place {
            self.installation.note(place);
            if place.contains("://") {
                self.installation.file_hosts.insert(crate::address::host(&crate::without_secrets(place)).to_owned());
            }
        }
        self.with(digests)
    }

    /// Notes the URL or the path from which the installer takes a file with these `digests`.
    fn fetched_from(mut self, place: Option<&str>, digests: &[Digest]) -> Self {
        let is_pinned = digests.iter().any(|digest| digest.as_str().starts_with("sha256:"));
        self.installation.unpinned_places.extend(place.filter(|_| !is_pinned).map(without_secrets));
        self
    }

    /// Pins one file for each hash, without a name.
    fn with_hashes(self, hashes: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Self, String> {
        hashes.into_iter().try_fold(self, |entry, hash| Ok(entry.with_file(None, Digest::pinned(hash.as_ref())?)))
    }

    /// Notes the index that a lock file names for the package.
    fn of_index(self, index: Option<&str>) -> Self {
        Self { indexes: index.map(|index| without_secrets(index).into()).into_iter().collect(), ..self }
    }

    /// Limits the package to the environments in which one of the markers holds.
    fn only_if(mut self, markers: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.installation.conditions.extend(markers.into_iter().map(|marker| Condition::Marker(marker.into())));
        self
    }
}

/// The spelling under which installers compare names.
pub(crate) fn normal(name: &str) -> String {
    pep508_rs::PackageName::new(name.to_owned()).map_or_else(|_| name.to_owned(), |name| name.to_string())
}

/// Notes the versions of Python that the project allows.
fn for_python(mut parts: Parts, range: Option<&str>) -> Parts {
    let range: Option<Arc<str>> = range.map(Arc::from);
    for entry in &mut parts.entries {
        entry.installation.requires_python.clone_from(&range);
    }
    parts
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
pub(crate) fn has_public_form(index: &str) -> bool {
    Url::parse(index).is_ok_and(|url| url.port().is_none() && matches!(url.path().trim_matches('/'), "" | "simple" | "pypi"))
}

/// Marks the entries of an index that is not the public one. That is the index of most entries, if it has the public form.
fn told_apart(all: Vec<Met>) -> Parts {
    let mut uses: BTreeMap<Arc<str>, usize> = BTreeMap::new();
    for index in all.iter().filter_map(|met| if let Met::Package(entry) = met { entry.indexes.first() } else { None }) {
        *uses.entry(Arc::clone(index)).or_default() += 1;
    }
    let public = uses.into_iter().filter(|(index, _)| has_public_form(index)).max_by_key(|(_, uses)| *uses).map(|(index, _)| index);
    let mark = |entry: Entry| match entry.indexes.first().cloned() {
        Some(index) if Some(&index) != public.as_ref() => entry.from(Source::OtherRegistry, Some(&index)),
        _ => entry,
    };
    all.into_iter().map(|met| met.map(mark)).collect()
}
