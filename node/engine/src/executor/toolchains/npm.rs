//! Gets the versions of node and of the package manager that a publisher used, from the user's or operator's npm registry.
//!
//! A toolchain is cached under the digest of its tarball, and a note says which tarball a registry has served for a version. So one
//! registry cannot choose the tools of builds that use another. The packages `node-linux-*` are not published by Node.js, and no signature
//! of theirs is checked.

use std::fs;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use quorate_inspect::checkout::unpack::unpack;
use quorate_inspect::tarball::UnpackError;
use quorate_proto::Digest;
use quorate_proto::result::Tool;
use quorate_registries::cache::{Cache, Currency};
use quorate_registries::npm::PackageName;
use quorate_registries::npm::packument::{self, Packument};
use quorate_registries::npm::registry::Registry;
use quorate_registries::secret::redacted;
use quorate_registries::{Download, RegistryError};
use semver::Version;
use tokio::task::spawn_blocking;
use url::Url;

use crate::toolchain::{How, Kind, Provenance, Toolchain, ToolchainCache};

/// Largest tarball of a toolchain, in bytes.
const TARBALL_BYTES_MAX: u64 = 256 << 20;
/// How long a cached list of versions may be used. Without a limit, every rebuild that misses a version would ask again.
const VERSIONS_AGE_MAX: Duration = Duration::from_hours(24);
/// The first major version of pnpm that is not written in JavaScript.
const NATIVE_PNPM: u64 = 12;

/// Reasons why a toolchain is not available.
#[derive(Debug, thiserror::Error)]
pub enum ToolchainError {
    /// The registry failed, or it does not serve the tarball.
    #[error("downloading a toolchain failed")]
    Registry(#[from] RegistryError),
    /// The node's registry does not offer the tool at all. That says nothing about a release.
    #[error("the registry has no package {0}: let it serve that package, or use the machine's own toolchains (--machine-toolchains)")]
    NotOffered(String),
    /// The downloaded tarball cannot be unpacked.
    #[error("unpacking a toolchain failed")]
    Unpack(#[from] UnpackError),
    /// The cache of toolchains could not be read or written.
    #[error("reading or writing a cached toolchain failed")]
    Disk(#[from] io::Error),
    /// The registry has no version with the same major number.
    #[error("the registry has no {kind} near version {wanted}")]
    None {
        /// The tool.
        kind: Kind,
        /// The wanted version.
        wanted: Version,
    },
}

/// The registry of toolchains and the cache for them.
#[derive(Clone, Debug)]
pub struct Source {
    /// The registry.
    pub registry: Registry,
    /// The cache for downloads and toolchains.
    pub cache: Cache,
}

impl Source {
    /// Gets a version, or else the nearest one in the registry.
    pub async fn get(&self, kind: Kind, wanted: &Version) -> Result<Toolchain, ToolchainError> {
        if let Some(cached) = self.cached(kind, wanted).await? {
            return Ok(cached);
        }
        let name = package(kind, wanted);
        let packument = self.versions(&name).await?;
        let known = packument.versions.keys().filter_map(|text| packument::version(text));
        let version = nearest(known, wanted).ok_or_else(|| ToolchainError::None { kind, wanted: wanted.clone() })?;
        if let Some(cached) = self.cached(kind, &version).await? {
            return Ok(cached);
        }
        let none = || ToolchainError::None { kind, wanted: wanted.clone() };
        let (url, download) = self.download(&packument, &version).await?.ok_or_else(none)?;
        let uri = name.purl(&version.to_string()).map_or_else(|| url.to_string(), |purl| purl.to_string());
        let toolchains = ToolchainCache::new(&self.cache);
        self.cache.put_own_derived(&self.note(kind, &version), &[download.digest.to_hex().as_bytes()])?;
        spawn_blocking(move || unpacked(&toolchains, kind, &version, &download, uri)).await.map_err(io::Error::other)?
    }

    /// Returns the registry's document about the package of a tool.
    pub(crate) async fn versions(&self, name: &PackageName) -> Result<Packument, ToolchainError> {
        self.registry.packument(name, Currency::Within(VERSIONS_AGE_MAX)).await.map_err(|error| match error {
            RegistryError::NotFound { .. } => ToolchainError::NotOffered(name.to_string()),
            error => error.into(),
        })
    }

    /// Downloads a version of a tool. Returns `None` if the document has no tarball for it.
    pub(crate) async fn download(&self, packument: &Packument, version: &Version) -> Result<Option<(Url, Download)>, ToolchainError> {
        let Some(entry) = packument.versions.get(&version.to_string()) else { return Ok(None) };
        let Some(url) = packument.tarball(entry) else { return Ok(None) };
        let download = self.registry.download(&url, &entry.integrity(), TARBALL_BYTES_MAX, &self.cache).await?;
        Ok(Some((url, download)))
    }

    async fn cached(&self, kind: Kind, version: &Version) -> io::Result<Option<Toolchain>> {
        let Some(tarball) = self.cache.own_derived(&self.note(kind, version)).and_then(|hex| Digest::from_hex(&hex).ok()) else {
            return Ok(None);
        };
        let toolchains = ToolchainCache::new(&self.cache);
        let name = ToolchainCache::of_archive(&version.to_string(), tarball);
        spawn_blocking(move || toolchains.get(kind, &name)).await.map_err(io::Error::other)
    }

    /// Returns the name of the note with the digest of the tarball that this registry has served for a version.
    fn note(&self, kind: Kind, version: &Version) -> String {
        let served = format!("{} {kind} {version}", redacted(self.registry.base().as_str()));
        format!("toolchain-tarball-{}", Digest::of(served.as_bytes()).to_hex())
    }
}

/// The program of a node toolchain, or the main script of a package manager.
pub fn entry_point(toolchain: &Toolchain) -> PathBuf {
    match toolchain.kind {
        Kind::Npm => toolchain.folder.join("bin/npm-cli.js"),
        Kind::Pnpm if is_native(toolchain) => toolchain.folder.join("pnpm"),
        Kind::Pnpm => toolchain.folder.join("bin/pnpm.cjs"),
        Kind::Yarn => toolchain.folder.join("bin/yarn.js"),
        kind => toolchain.folder.join("bin").join(kind.name()),
    }
}

/// Whether a package manager is a program of its own, which needs no node.
pub fn is_native(toolchain: &Toolchain) -> bool {
    toolchain.kind == Kind::Pnpm && packument::version(&toolchain.version).is_some_and(|version| version.major >= NATIVE_PNPM)
}

/// Describes a toolchain for a result.
pub fn tool(toolchain: &Toolchain) -> Tool {
    toolchain.tool()
}

fn unpacked(
    toolchains: &ToolchainCache,
    kind: Kind,
    version: &Version,
    download: &Download,
    uri: String,
) -> Result<Toolchain, ToolchainError> {
    let name = ToolchainCache::of_archive(&version.to_string(), download.digest);
    let _lock = toolchains.lock(&format!("{kind}-{version}"))?;
    // Another process may have finished it while this one waited for the lock.
    if let Some(cached) = toolchains.get(kind, &name) {
        return Ok(cached);
    }
    let staging = toolchains.stage()?;
    let folder = staging.folder();
    unpack(&download.path, "toolchain.tgz", &folder)?;
    if kind == Kind::Node {
        // Keep only `bin`. Headers and manuals are not used and take much space.
        for extra in fs::read_dir(&folder)?.flatten().filter(|entry| entry.file_name() != "bin") {
            if extra.file_type()?.is_dir() { fs::remove_dir_all(extra.path())? } else { fs::remove_file(extra.path())? }
        }
    }
    let provenance = Provenance { how: How::Unpacked, uri, digest: download.digest, built_with: Vec::new(), replaced: Vec::new() };
    Ok(toolchains.keep(staging, kind, &name, provenance)?)
}

fn package(kind: Kind, version: &Version) -> PackageName {
    let machine = match std::env::consts::ARCH {
        "x86_64" => "x64",
        "aarch64" => "arm64",
        other => other,
    };
    let name = match kind {
        Kind::Pnpm if version.major >= NATIVE_PNPM => format!("@pnpm/exe.linux-{machine}"),
        Kind::Yarn if version.major > 1 => "@yarnpkg/cli-dist".to_owned(),
        Kind::Npm | Kind::Pnpm | Kind::Yarn => kind.name().to_owned(),
        kind => format!("{kind}-linux-{machine}"),
    };
    name.parse().expect("each of these names is valid")
}

/// The wanted version, else the next older one with the same major number, else the next newer one.
pub(crate) fn nearest(known: impl Iterator<Item = Version>, wanted: &Version) -> Option<Version> {
    let mut of_major: Vec<_> = known.filter(|version| version.major == wanted.major && version.pre.is_empty()).collect();
    of_major.sort();
    let older = of_major.iter().rev().find(|version| *version <= wanted);
    older.or_else(|| of_major.first()).cloned()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_nearest_version_is_of_the_same_major() {
        let near = |known: &[&str], wanted: &str| {
            let known = known.iter().map(|text| text.parse().unwrap());
            nearest(known, &wanted.parse().unwrap()).map(|version| version.to_string())
        };
        assert_eq!(near(&["16.1.0", "16.3.0", "18.0.0"], "16.2.0").as_deref(), Some("16.1.0"));
        assert_eq!(near(&["16.3.0", "16.4.0"], "16.2.0").as_deref(), Some("16.3.0"));
        assert_eq!(near(&["16.3.0", "16.2.0"], "16.2.0").as_deref(), Some("16.2.0"));
        assert_eq!(near(&["18.0.0", "16.0.0-rc.1"], "16.2.0"), None);
    }
}
