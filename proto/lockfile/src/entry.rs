//! One package of a dependency file.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::Timestamp;
use quorate_proto::purl::Purl;
use serde::{Serialize, Serializer};
use url::Url;

use crate::digest::Digest;
use crate::installation::Installation;

/// A package that a dependency file names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Entry {
    /// Its package URL. Absent if the file gives no name, or an ecosystem that has no package URLs.
    #[serde(serialize_with = "as_specified")]
    pub purl: Option<Purl>,
    /// The name, as the file has it.
    pub name: Option<String>,
    /// The version. Absent where the file pins none.
    pub version: Option<String>,
    /// Digests of the published archives, one of which is installed.
    pub digests: BTreeSet<Digest>,
    /// Hashes of something else, never comparable with an archive's: Go's `h1:`, Yarn's hash of its own cache file.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub other_digests: BTreeSet<String>,
    /// Where the package is to come from. Absent if the format does not say.
    pub source: Option<Source>,
    /// The address of a source that is not the ecosystem's own registry.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub location: Option<String>,
    /// Only for development. Absent if the file does not record it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dev: Option<bool>,
    /// May be missing from an installation. Absent if the file does not record it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub optional: Option<bool>,
    /// The range of versions, where none is pinned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub constraint: Option<String>,
    /// The environments for which the entry counts, in the words of its format.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub marker: Option<String>,
    /// The name under which it is installed, if that is another one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    /// Comes inside another package's archive, without a digest of its own.
    #[serde(skip_serializing_if = "is_false")]
    pub bundled: bool,
    /// Changed after it is unpacked.
    #[serde(skip_serializing_if = "is_false")]
    pub patched: bool,
    /// Go looked at its `go.mod` only, to choose versions. It is not built.
    #[serde(skip_serializing_if = "is_false")]
    pub gomod_only: bool,
    /// The hosts of its addresses that most packages of the file do not have. Not printed.
    #[serde(skip)]
    pub hosts: BTreeSet<String>,
    /// When the newest of its files was published. Absent if the file does not record it for all of them. Not printed.
    #[serde(skip)]
    pub published: Option<Timestamp>,
    /// Which machines install it, and the names of its files. Not printed.
    #[serde(skip)]
    pub installation: Installation,
}

/// The kind of place that a package is to come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Source {
    /// The ecosystem's public registry, or an address of the same form.
    Registry,
    /// Another registry.
    OtherRegistry,
    /// A git repository.
    Git,
    /// A folder or file, such as the project itself.
    Path,
    /// A single file at an address.
    Url,
}

impl Entry {
    /// Begins an entry of the registry of `package_type`.
    pub(crate) fn new(package_type: &str, name: &str, version: Option<&str>) -> Self {
        Self {
            purl: Purl::of(package_type, name, version).ok(),
            name: Some(name.to_owned()),
            version: version.map(str::to_owned),
            source: Some(Source::Registry),
            ..Self::default()
        }
    }

    /// Begins an entry of a bill of materials, which gives package URLs itself and does not say where packages come from.
    pub(crate) fn of_bill(name: String, version: Option<String>, purl: Option<&str>) -> Self {
        let purl: Option<Purl> = purl.and_then(|purl| purl.parse().ok());
        let version = version.or_else(|| purl.as_ref()?.version().map(str::to_owned));
        Self { purl, name: Some(name), version, ..Self::default() }
    }

    pub(crate) fn from(mut self, source: Source, location: Option<&str>) -> Self {
        self.source = Some(source);
        self.location = location.map(str::to_owned);
        if source == Source::OtherRegistry { self.at(location.unwrap_or_default()) } else { self }
    }

    /// Adds the host of an address at which a registry has the package.
    pub(crate) fn at(mut self, address: &str) -> Self {
        self.hosts.extend(Url::parse(address).ok().and_then(|address| address.host_str().map(str::to_owned)));
        self
    }

    pub(crate) fn with(mut self, digests: impl IntoIterator<Item = Digest>) -> Self {
        self.digests.extend(digests);
        self
    }

    /// The SHA-256 digests among the digests, which results can be compared with.
    pub fn sha256(&self) -> BTreeSet<quorate_proto::Digest> {
        self.digests.iter().filter_map(|digest| digest.as_str().parse().ok()).collect()
    }

    /// The host that it comes from, unlike most packages of its file, if there is no SHA-256 to compare its bytes with.
    pub fn other_host(&self) -> Option<&str> {
        self.hosts.first().filter(|_| self.sha256().is_empty()).map(String::as_str)
    }

    /// Takes over what another mention of the same package says.
    fn join(&mut self, other: Self) {
        self.digests.extend(other.digests);
        self.hosts.extend(other.hosts);
        self.installation.join(other.installation);
        self.other_digests.extend(other.other_digests);
        self.dev = both(self.dev, other.dev);
        self.optional = both(self.optional, other.optional);
        self.alias = self.alias.take().or(other.alias);
        self.marker = if self.marker == other.marker { self.marker.take() } else { None };
        self.bundled &= other.bundled;
        self.gomod_only &= other.gomod_only;
        self.patched |= other.patched;
        self.published = self.published.zip(other.published).map(|(one, other)| one.max(other));
    }
}

/// Writes npm's names in lower case, as the purl specification asks. `name` keeps the capitals of old packages.
#[expect(clippy::ref_option, reason = "serde passes references")]
fn as_specified<S: Serializer>(purl: &Option<Purl>, serializer: S) -> Result<S::Ok, S::Error> {
    match purl {
        Some(purl) if purl.package_type() == "npm" => {
            let text = purl.to_string();
            let (name, version) = text.split_at(text.find('@').unwrap_or(text.len()));
            serializer.serialize_some(&(name.to_lowercase() + version))
        }
        purl => purl.serialize(serializer),
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
fn is_false(value: &bool) -> bool {
    !value
}

/// A package is only for development if every mention says so.
fn both(one: Option<bool>, other: Option<bool>) -> Option<bool> {
    match (one, other) {
        (Some(one), Some(other)) => Some(one && other),
        (one, other) => one.or(other),
    }
}

/// Merges the mentions of one package, version and address, and keeps the order of the first ones. A mention without SHA-256 stays apart:
/// the digest of another one says nothing about its bytes.
pub(crate) fn merged(entries: Vec<Entry>) -> Vec<Entry> {
    let mut places = BTreeMap::new();
    let mut merged: Vec<Entry> = Vec::with_capacity(entries.len());
    for entry in entries {
        let place = (entry.source, entry.location.clone());
        let key = (entry.purl.clone(), entry.name.clone(), entry.version.clone(), place, entry.sha256().is_empty());
        let next = merged.len();
        match *places.entry(key).or_insert(next) {
            place if place == next => merged.push(entry),
            place => merged[place].join(entry),
        }
    }
    merged
}
