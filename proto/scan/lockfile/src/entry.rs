//! One package of a dependency file.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_proto::version::without_v;
use quorate_proto::{ModuleSum, PackageType, Purl, Timestamp};
use serde::{Serialize, Serializer};
use url::Url;

use crate::address::{self, without_secrets};
use crate::digest::Digest;
use crate::hosts::is_fetched;
use crate::installation::Installation;
use crate::maven;

/// The beginnings of the extensions of tar archives. Package clients accept many endings after them, such as `.tar.lzma` and `.tar-gz`.
const TAR_EXTENSIONS: [&str; 4] = [".tar", ".txz", ".tbz", ".tlz"];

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
    /// The line of its first mention. Not printed.
    #[serde(skip)]
    pub line: Option<usize>,
    /// The addresses that it may come from, other than the public registry. Not printed.
    #[serde(skip)]
    pub indexes: Vec<Arc<str>>,
    /// The source package of a Debian package, which advisories name. Not printed.
    #[serde(skip)]
    pub source_package: Option<Purl>,
    /// Why it could not be read. In a [project](crate::project), such an entry stands for a line or for a whole file. Not printed.
    #[serde(skip)]
    pub unread: Option<String>,
}

type Identity<'e> = (&'e Option<Purl>, &'e Option<String>, &'e Option<String>, Option<Source>, &'e Option<String>, bool);

/// The kind of place that a package is to come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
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
    pub(crate) fn of_bill(name: &str, version: Option<String>, purl: Option<&str>) -> Result<Self, String> {
        let purl = purl.map(str::trim).filter(|purl| !purl.is_empty()).map(str::parse::<Purl>);
        let mut purl = purl.transpose().map_err(|_| "its package URL is not valid".to_owned())?;
        for key in ["repository_url", "vcs_url", "download_url"] {
            let cleaned = purl.as_ref().and_then(|purl| purl.qualifier(key)).map(without_secrets);
            purl = purl.map(|purl| cleaned.iter().fold(purl, |purl, address| purl.with_qualifier(key, address)));
        }
        let version = version.or_else(|| purl.as_ref()?.version().map(str::to_owned));
        Ok(Self { purl, name: Some(without_secrets(name)), version, ..Self::default() })
    }

    pub(crate) fn from(mut self, source: Source, location: Option<&str>) -> Self {
        self.source = Some(source);
        self.location = location.map(without_secrets);
        if let Some(location) = location {
            self.installation.note(location);
        }
        if source != Source::OtherRegistry {
            return self;
        }
        self.indexes = self.location.as_deref().map(Arc::from).into_iter().collect();
        self.at(location.unwrap_or_default())
    }

    /// Refuses a package of a registry whose name or version no package URL can hold.
    pub(crate) fn checked(self) -> Result<Self, String> {
        let is_of_registry = matches!(self.source, Some(Source::Registry | Source::OtherRegistry));
        if is_of_registry && self.purl.is_none() { Err("its name or version is not valid".to_owned()) } else { Ok(self) }
    }

    /// Gives the package URL the spelling under which the package's own client would ask for it, without what only describes it.
    #[must_use]
    pub fn respelt(mut self) -> Self {
        let Some(purl) = self.purl.as_ref().filter(|_| self.action().is_none()) else { return self };
        let path = &purl.path();
        // Package URLs of npm and Go are in lower case, but old packages and many modules are not.
        let has_case = purl.kind() == Some(PackageType::Npm) || (purl.kind() == Some(PackageType::Golang) && purl.folded() == *purl);
        let name = self.name.as_deref().filter(|name| has_case && name.eq_ignore_ascii_case(path));
        let version = purl.version().or(self.version.as_deref()).map(str::trim).filter(|it| !["", "NOASSERTION", "UNKNOWN"].contains(it));
        let version = version.map(|version| match (purl.kind(), purl.qualifier("epoch")) {
            (Some(PackageType::Npm), _) => without_v(version.trim_start_matches('=')).split('+').next().unwrap_or(version).to_owned(),
            (Some(PackageType::Pypi | PackageType::Cargo), _) => without_v(version).to_owned(),
            (Some(PackageType::Deb), Some(epoch)) if epoch != "0" && !version.contains(':') => format!("{epoch}:{version}"),
            (Some(PackageType::Golang), _) => format!("v{}", without_v(version)),
            (Some(PackageType::Deb | PackageType::Maven) | None, _) => version.to_owned(),
        });
        let Ok(mut respelt) = Purl::of(purl.package_type(), name.unwrap_or(path), version.as_deref()) else { return self };
        let own = match purl.kind() {
            Some(PackageType::Deb) => Some("arch"),
            Some(PackageType::Pypi) => Some("file_name"),
            Some(PackageType::Npm | PackageType::Cargo | PackageType::Golang | PackageType::Maven) | None => None,
        };
        for (key, value) in own.into_iter().chain(["repository_url"]).filter_map(|key| Some((key, purl.qualifier(key)?))) {
            respelt = respelt.with_qualifier(key, value);
        }
        if let Some(source) = purl.qualifier("upstream").filter(|_| purl.kind() == Some(PackageType::Deb)) {
            let (name, own) = source.split_once('@').map_or((source, version.as_deref()), |(name, version)| (name, Some(version)));
            self.source_package = Purl::of("deb", &format!("{}/{name}", purl.namespace()), own).ok();
        }
        if purl.kind() == Some(PackageType::Maven) && self.installation.files.is_empty() {
            self.installation.files.insert(maven::file(&respelt, purl.qualifier("classifier"), purl.qualifier("type")));
        }
        self.version = self.version.filter(|_| version.is_some());
        self.purl = Some(respelt);
        self
    }

    /// The release whose published file has the name that ends the entry's address or path, whatever the entry is called.
    pub fn addressed(&self) -> Option<Self> {
        let location = self.location.as_deref().filter(|_| matches!(self.source, Some(Source::Url | Source::Path)))?;
        let release = address::release_at(location).filter(|it| self.purl.as_ref().is_none_or(|own| own.kind() == it.kind()))?;
        let version = release.version().map(str::to_owned);
        Some(Self { purl: Some(release), version, source: Some(Source::Registry), line: self.line, ..Self::default() })
    }

    /// Whether it is installed from an archive on this machine, which may be a copy of a published one, and not from a directory.
    pub fn is_local_archive(&self) -> bool {
        // A suffix may end any part, because `#` and `?` either begin a fragment or belong to the file's name.
        let is_tar = |name: &str| TAR_EXTENSIONS.iter().any(|extension| name.contains(extension));
        let is_archive = |part: &str| PackageType::of_file(part).is_some() || part.rsplit(['/', '\\']).next().is_some_and(is_tar);
        let has_name = self.location.as_deref().is_some_and(|location| location.to_ascii_lowercase().split(['#', '?']).any(is_archive));
        self.source == Some(Source::Path) && (has_name || !self.digests.is_empty() || !self.installation.files.is_empty())
    }

    /// The npm packages within its archive whose versions the lock file does not record.
    pub fn bundled_without_version(&self) -> impl Iterator<Item = Self> {
        self.installation.bundled_names.iter().map(|name| Self { line: self.line, bundled: true, ..Self::new("npm", name, None) })
    }

    /// The host of an index other than the public one that it may come from, if there is no SHA-256 to compare its bytes with.
    pub fn other_index(&self) -> Option<&str> {
        let index = self.indexes.first().filter(|_| self.sha256().is_empty()).map(AsRef::as_ref);
        let place = self.installation.unpinned_places.first().filter(|_| is_fetched(self) && self.privacy().is_none());
        index.or(place.map(String::as_str)).map(|place| if place.contains("://") { address::host(place) } else { place })
    }

    /// Treats these registries as the public one. Each is an address or a host.
    pub fn take_as_public(&mut self, mirrors: &[String]) {
        let is_mirror = |address: &str| mirrors.iter().any(|mirror| address::is_below(address, mirror));
        self.reconsider_proxy(is_mirror);
        self.installation.private_sources.retain(|source| !is_mirror(source));
        let is_host_of_mirror = |host: &str| mirrors.iter().any(|mirror| address::host_name(mirror) == address::host_name(host));
        self.installation.change.new_hosts.retain(|host| !is_host_of_mirror(host));
        self.installation.unpinned_places.retain(|place| !(place.contains("://") && is_host_of_mirror(place)));
        let had_index = !self.indexes.is_empty();
        self.indexes.retain(|index| !is_mirror(index));
        if self.indexes.is_empty() {
            self.hosts.retain(|host| !had_index && !is_mirror(host));
        }
        let of_mirror = self.purl.take_if(|purl| purl.qualifier("repository_url").is_some_and(is_mirror));
        self.purl = self.purl.take().or(of_mirror.map(|purl| purl.without_qualifier("repository_url")));
    }

    /// Adds the host of an address at which a registry has the package.
    pub(crate) fn at(mut self, address: &str) -> Self {
        self.installation.note(address);
        self.hosts.extend(Url::parse(address).ok().and_then(|address| address.host_str().map(str::to_owned)));
        self
    }

    pub(crate) fn with(mut self, digests: impl IntoIterator<Item = Digest>) -> Self {
        self.digests.extend(digests);
        self
    }

    /// Returns the SHA-256 digests that the installer checks. A git repository has none, whatever the dependency file states.
    pub fn sha256(&self) -> BTreeSet<quorate_proto::Digest> {
        self.digests.iter().filter(|_| self.source != Some(Source::Git)).filter_map(|digest| digest.as_str().parse().ok()).collect()
    }

    /// The sums that `go.sum` has for the module.
    pub fn sums(&self) -> impl Iterator<Item = ModuleSum> {
        self.other_digests.iter().filter_map(|text| text.parse().ok())
    }

    /// Whether it is a [part of Go itself](crate::Reading::toolchain). Only advisories and lists judge it.
    pub fn is_toolchain(&self) -> bool {
        self.installation.is_toolchain
    }

    /// Whether it is a Go module of a bill of materials, whose path may have lost its capitals.
    pub fn may_lack_case(&self) -> bool {
        self.source.is_none() && self.purl.as_ref().is_some_and(|purl| purl.kind() == Some(PackageType::Golang) && purl.folded() == *purl)
    }

    /// The host that it comes from, unlike most packages of its file, if there is no SHA-256 to compare its bytes with.
    pub fn other_host(&self) -> Option<&str> {
        self.hosts.first().filter(|_| self.sha256().is_empty()).map(String::as_str)
    }

    /// What two mentions of one package share. A mention without SHA-256 stays apart: the digest of another one says nothing about its
    /// bytes.
    pub(crate) fn identity(&self) -> Identity<'_> {
        let has_sha256 = self.digests.iter().any(|digest| digest.as_str().starts_with("sha256:"));
        (&self.purl, &self.name, &self.version, self.source, &self.location, has_sha256)
    }

    /// Takes over what another mention of the same package says.
    pub(crate) fn join(&mut self, other: Self) {
        self.line = self.line.into_iter().chain(other.line).min();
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

/// Writes the names of npm and Go in lower case, as the purl specification asks. `name` keeps the capitals.
#[expect(clippy::ref_option, reason = "serde passes references")]
fn as_specified<S: Serializer>(purl: &Option<Purl>, serializer: S) -> Result<S::Ok, S::Error> {
    match purl {
        Some(purl) if purl.package_type() == "npm" => {
            let text = purl.to_string();
            let (name, version) = text.split_at(text.find('@').unwrap_or(text.len()));
            serializer.serialize_some(&(name.to_lowercase() + version))
        }
        purl => purl.as_ref().map(Purl::folded).serialize(serializer),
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
