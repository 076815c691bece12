//! Remembers the latest release with a commit of each package, release file and image. Whoever can upload a release can often
//! delete the earlier ones too.

use std::borrow::Cow;
use std::io;

use quorate_proto::attested::Standing;
use quorate_proto::{Digest, FileName, Purl, Timestamp};
use quorate_registries::cache::Cache;
use quorate_registries::cache::memory::MemoryFolder;
use quorate_rules::judge::source_status::CommitMatch;
use quorate_rules::releases::baseline::Baseline;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// A release with a commit, as later releases need it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PreviousRelease {
    /// Its version.
    pub version: String,
    /// The published file.
    pub file: FileName,
    /// SHA-256 of the file.
    pub digest: Digest,
    /// When the file was uploaded.
    pub published_at: Option<Timestamp>,
    /// The repository that has the commit.
    pub repository: String,
    /// The commit.
    pub commit: String,
    /// The commit's tag, if it has one.
    #[serde(default)]
    pub tag: Option<String>,
    /// How the commit is tied to the release.
    pub tie: CommitMatch,
    /// The members.
    pub baseline: Baseline,
}

/// The last release of a release file or image that was reproduced.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Origin {
    /// The repository that has its commit.
    pub repository: String,
    /// Its version.
    pub version: String,
    /// The time of its commit, in seconds since 1970.
    pub committed_at: Option<i64>,
    /// What its provenance was worth, if it had any.
    pub provenance: Option<Standing>,
}

/// Version 1 of an [`Origin`]. It does not say whether the provenance was verified.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct OriginV1 {
    repository: String,
    version: String,
    committed_at: Option<i64>,
    was_attested: bool,
}

/// The place for one package of one registry.
#[derive(Debug)]
pub struct Memory<'a> {
    folder: Cow<'a, MemoryFolder>,
    name: String,
}

/// The place for one release file or image.
#[derive(Debug)]
#[non_exhaustive]
pub struct OriginMemory<'a> {
    folder: &'a MemoryFolder,
    key: String,
}

impl<'a> Memory<'a> {
    /// The place for a package in an engine without a data folder. `registry` is the configured address, if there is one.
    pub fn of(cache: &'a Cache, package: &Purl, registry: Option<&str>) -> Self {
        Self::new(Cow::Owned(MemoryFolder::in_cache(cache)), package, registry)
    }

    /// The place for a package in this folder.
    pub fn in_folder(folder: &'a MemoryFolder, package: &Purl, registry: Option<&str>) -> Self {
        Self::new(Cow::Borrowed(folder), package, registry)
    }

    fn new(folder: Cow<'a, MemoryFolder>, package: &Purl, registry: Option<&str>) -> Self {
        let key = format!("{} {}", package.without_version(), registry.unwrap_or_default());
        Self { folder, name: format!("precedent-1-{}", Digest::of(key.as_bytes()).to_hex()) }
    }

    /// The remembered release.
    pub fn read(&self) -> io::Result<Option<PreviousRelease>> {
        read(&self.folder, &self.name)
    }

    /// The remembered release. `None` also if the disk fails.
    pub fn recall(&self) -> Option<PreviousRelease> {
        self.read().ok().flatten()
    }

    /// Remembers this release, or none, whatever was remembered before.
    pub fn replace(&self, previous_release: Option<&PreviousRelease>) -> io::Result<()> {
        replace(&self.folder, &self.name, previous_release)
    }

    /// Remembers a release, unless a later one is remembered.
    pub fn keep(&self, previous_release: &PreviousRelease) -> io::Result<()> {
        if self.read()?.is_some_and(|known| known.published_at > previous_release.published_at) {
            return Ok(());
        }
        self.replace(Some(previous_release))
    }
}

impl Origin {
    /// Describes a release that was reproduced from `repository`.
    pub fn new(repository: String, version: String, committed_at: Option<i64>, provenance: Option<Standing>) -> Self {
        Self { repository, version, committed_at, provenance }
    }

    /// Whether a release with a commit of this time comes after it. A release without a commit does.
    pub fn precedes(&self, committed_at: Option<i64>) -> bool {
        committed_at.is_none() || self.committed_at <= committed_at
    }
}

impl From<OriginV1> for Origin {
    /// Takes any provenance as verified: one needless flag is better than a missed one.
    fn from(old: OriginV1) -> Self {
        let provenance = old.was_attested.then_some(Standing::Verified);
        Self { repository: old.repository, version: old.version, committed_at: old.committed_at, provenance }
    }
}

impl<'a> OriginMemory<'a> {
    /// The place in this folder. Of the qualifiers only `repository_url` is a part of the name: the others change with each job.
    pub fn in_folder(folder: &'a MemoryFolder, package: &Purl) -> Self {
        let bare = Purl::of(package.package_type(), &package.path(), None).unwrap_or_else(|_| package.without_version());
        let name = package.qualifier("repository_url").into_iter().fold(bare, Purl::in_repository);
        Self { folder, key: Digest::of(name.to_string().as_bytes()).to_hex() }
    }

    /// The remembered release.
    pub fn read(&self) -> io::Result<Option<Origin>> {
        match read(self.folder, &self.name(2))? {
            Some(origin) => Ok(Some(origin)),
            None => Ok(read::<OriginV1>(self.folder, &self.name(1))?.map(Origin::from)),
        }
    }

    /// Remembers this release, or none, whatever was remembered before.
    pub fn replace(&self, origin: Option<&Origin>) -> io::Result<()> {
        replace(self.folder, &self.name(2), origin)?;
        self.folder.remove(&self.name(1))
    }

    /// Remembers a release, unless a later one is remembered.
    pub fn keep(&self, origin: &Origin) -> io::Result<()> {
        if self.read()?.is_some_and(|known| !known.precedes(origin.committed_at)) {
            return Ok(());
        }
        self.replace(Some(origin))
    }

    fn name(&self, version: u8) -> String {
        format!("origin-{version}-{}", self.key)
    }
}

/// A damaged file counts as missing. Earlier programs did not flush these files, and wrote `null` for no release.
fn read<T: DeserializeOwned>(folder: &MemoryFolder, name: &str) -> io::Result<Option<T>> {
    let Some(bytes) = folder.read(name)? else { return Ok(None) };
    Ok(serde_json::from_slice(&bytes).unwrap_or_else(|error| {
        tracing::warn!(%error, name, "a remembered release is damaged, and is ignored");
        None
    }))
}

fn replace(folder: &MemoryFolder, name: &str, release: Option<&impl Serialize>) -> io::Result<()> {
    match release {
        Some(release) => folder.write(name, &serde_json::to_vec(release)?),
        None => folder.remove(name),
    }
}
