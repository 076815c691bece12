//! Remembers a package's latest release with a commit. Whoever can upload a release can often delete the earlier ones too.

use std::io;

use quorate_proto::{Digest, FileName, Purl, Timestamp};
use quorate_registries::cache::Cache;
use serde::{Deserialize, Serialize};

use super::baseline::Baseline;
use super::conclusion::Tie;

/// A release with a commit, as later releases need it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Precedent {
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
    /// How the commit is tied to the release.
    pub tie: Tie,
    /// The members.
    pub baseline: Baseline,
}

/// The place in the cache for one package of one registry.
#[derive(Debug)]
pub struct Memory<'a> {
    cache: &'a Cache,
    name: String,
}

impl<'a> Memory<'a> {
    /// The place for a package. `registry` is the configured address, if there is one.
    pub fn of(cache: &'a Cache, package: &Purl, registry: Option<&str>) -> Self {
        let key = format!("{} {}", package.without_version(), registry.unwrap_or_default());
        Self { cache, name: format!("precedent-1-{}-{}", rustix::process::geteuid().as_raw(), Digest::of(key.as_bytes()).to_hex()) }
    }

    /// The remembered release.
    pub fn recall(&self) -> Option<Precedent> {
        serde_json::from_slice(&self.cache.own_derived_bytes(&self.name)?).ok()
    }

    /// Remembers this release, or none, whatever was remembered before.
    pub fn replace(&self, precedent: Option<&Precedent>) -> io::Result<()> {
        self.cache.put_own_derived(&self.name, &[&serde_json::to_vec(&precedent)?])
    }

    /// Remembers a release, unless a later one is remembered.
    pub fn keep(&self, precedent: &Precedent) -> io::Result<()> {
        if self.recall().is_some_and(|known| known.published_at > precedent.published_at) {
            return Ok(());
        }
        self.replace(Some(precedent))
    }
}
