//! Stores on this machine the latest release whose commit is known, for each package, container image and file attached to a release.
//!
//! An attacker who can upload a release can often delete the earlier releases too. The local record keeps a release to compare with.

pub mod tags;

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

/// A release whose commit is known, with the data that is needed to compare later releases with it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PreviousRelease {
    /// The release's version.
    pub version: String,
    /// The name of the published file.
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
    /// Whether the release was matched to the commit by version or only by content.
    pub tie: CommitMatch,
    /// The summary of the release's files that later releases are compared with.
    pub baseline: Baseline,
}

/// The most recent reproduced version of a container image or of a file attached to a release.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Origin {
    /// The repository that has the release's commit.
    pub repository: String,
    /// The release's version.
    pub version: String,
    /// The time of the release's commit, in Unix seconds.
    pub committed_at: Option<i64>,
    /// The verification status of the release's provenance, or `None` if the release had no provenance.
    pub provenance: Option<Standing>,
}

/// Version 1 of the stored format of [`Origin`]. It records whether there was provenance, but not whether the provenance was verified.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct OriginV1 {
    repository: String,
    version: String,
    committed_at: Option<i64>,
    was_attested: bool,
}

/// This machine's store for the latest trusted release of one package in one registry.
#[derive(Debug)]
pub struct Memory<'a> {
    folder: Cow<'a, MemoryFolder>,
    name: String,
}

/// This machine's store for the latest reproduced version of one container image or of one file attached to a release.
#[derive(Debug)]
#[non_exhaustive]
pub struct OriginMemory<'a> {
    folder: &'a MemoryFolder,
    key: String,
}

impl<'a> Memory<'a> {
    /// Returns the store for `package` inside the cache, for use when there is no data directory.
    ///
    /// `registry` is the configured registry URL, if there is one.
    pub fn of(cache: &'a Cache, package: &Purl, registry: Option<&str>) -> Self {
        Self::new(Cow::Owned(MemoryFolder::in_cache(cache)), package, registry)
    }

    /// Returns the store for `package` in `folder`. `registry` is the configured registry URL, if there is one.
    pub fn in_folder(folder: &'a MemoryFolder, package: &Purl, registry: Option<&str>) -> Self {
        Self::new(Cow::Borrowed(folder), package, registry)
    }

    fn new(folder: Cow<'a, MemoryFolder>, package: &Purl, registry: Option<&str>) -> Self {
        let key = format!("{} {}", package.without_version(), registry.unwrap_or_default());
        Self { folder, name: format!("precedent-1-{}", Digest::of(key.as_bytes()).to_hex()) }
    }

    /// Returns a store that does not borrow its folder.
    pub(crate) fn into_owned(self) -> Memory<'static> {
        Memory { folder: Cow::Owned(self.folder.into_owned()), name: self.name }
    }

    /// Returns the remembered release, or `None` if no release is remembered or its file is damaged.
    pub fn read(&self) -> io::Result<Option<PreviousRelease>> {
        read(&self.folder, &self.name)
    }

    /// Returns the remembered release like [`Self::read`], but returns `None` instead of an I/O error.
    pub fn recall(&self) -> Option<PreviousRelease> {
        self.read().ok().flatten()
    }

    /// Overwrites the remembered release unconditionally. Passing `None` deletes it.
    pub fn replace(&self, previous_release: Option<&PreviousRelease>) -> io::Result<()> {
        replace(&self.folder, &self.name, previous_release)
    }

    /// Remembers a release, unless the release that is already remembered was published later.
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

    /// Returns whether this release is no newer than another release whose commit was made at `committed_at`.
    ///
    /// If the other release has no commit time, it is treated as the newer release.
    pub fn precedes(&self, committed_at: Option<i64>) -> bool {
        committed_at.is_none() || self.committed_at <= committed_at
    }
}

impl From<OriginV1> for Origin {
    /// Treats any recorded provenance as verified, because a false positive is better than a missed trust downgrade.
    fn from(old: OriginV1) -> Self {
        let provenance = old.was_attested.then_some(Standing::Verified);
        Self { repository: old.repository, version: old.version, committed_at: old.committed_at, provenance }
    }
}

impl<'a> OriginMemory<'a> {
    /// Returns the store for `package` in `folder`.
    ///
    /// The only package URL qualifier that is part of the key is `repository_url`, because the other qualifiers change with each job.
    pub fn in_folder(folder: &'a MemoryFolder, package: &Purl) -> Self {
        let bare = Purl::of(package.package_type(), &package.path(), None).unwrap_or_else(|_| package.without_version());
        let name = package.qualifier("repository_url").into_iter().fold(bare, Purl::in_repository);
        Self { folder, key: Digest::of(name.to_string().as_bytes()).to_hex() }
    }

    /// Returns the remembered release, falling back to a file in version 1 of the format.
    pub fn read(&self) -> io::Result<Option<Origin>> {
        match read(self.folder, &self.name(2))? {
            Some(origin) => Ok(Some(origin)),
            None => Ok(read::<OriginV1>(self.folder, &self.name(1))?.map(Origin::from)),
        }
    }

    /// Overwrites the remembered release unconditionally. Passing `None` deletes it.
    pub fn replace(&self, origin: Option<&Origin>) -> io::Result<()> {
        replace(self.folder, &self.name(2), origin)?;
        self.folder.remove(&self.name(1))
    }

    /// Remembers a release, unless the release that is already remembered has a later commit.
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

/// Reads a remembered release from the file `name`. A damaged file is treated as missing.
///
/// Files written by older versions of this program may be incomplete, because they were not flushed, or may contain `null` for "no
/// release".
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
