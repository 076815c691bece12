//! `[registry.deb]`: Debian's archive, and the services around it.

use std::path::PathBuf;

use quorate_engine::archive::address::ArchiveSettings;
use quorate_proto::PackageType;
use quorate_proto::network::DebianAddresses;
use quorate_registries::address;
use serde::Deserialize;

use super::{Config, ConfigError};
use crate::network::with_debian;
use crate::watch::source::Places;

/// `[registry.deb]`: Debian's archive.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DebConfig {
    /// The URL of the archive whose packages are rebuilt, which contains `dists` and `pool`. Default: `mirror_url`.
    pub index_url: Option<String>,
    /// A mirror of Debian's own archive. Default: the one that apt uses, else the network's.
    pub mirror_url: Option<String>,
    /// Debian's security archive. Default: the one that apt uses, else the network's.
    pub security_url: Option<String>,
    /// The only keys that may sign the archive and its snapshots. Default: Debian's own keys.
    pub keyring: Option<PathBuf>,
    /// The suites to search, in order, for a package URL without `distro`. Default: this machine's suite, then Debian's others.
    pub suites: Vec<String>,
    /// The suite of Debian's mirror in which builds run. Needed if `index_url` has only some packages, and so cannot make a
    /// whole system. Default: the suite that has the package.
    pub base: Option<String>,
    /// A directory with `.buildinfo` files, which list the package versions of the original builds.
    pub buildinfo_dir: Option<PathBuf>,
    /// A service with `.buildinfo` files below `buildinfo-pool`. Without such a file, a build uses current tools, which can cause a
    /// mismatch. Default: the network's.
    pub buildinfo_url: Option<String>,
    /// A snapshot archive with `archive` and `mr`, for versions that have left the suites. Default: the network's.
    pub snapshot_url: Option<String>,
}

impl DebConfig {
    /// The settings for the engine.
    pub fn settings(&self) -> Result<ArchiveSettings, ConfigError> {
        let url = |key: &'static str, text: &Option<String>| {
            let parsed = text.as_deref().map(|text| address::parse(text, "the configuration")).transpose();
            parsed.map_err(|error| ConfigError::Value { key, reason: error.to_string() })
        };
        Ok(ArchiveSettings {
            mirror: url("registry.deb.mirror_url", &self.mirror_url)?,
            security: url("registry.deb.security_url", &self.security_url)?,
            keyring: self.keyring.clone(),
            suites: self.suites.clone(),
            base: self.base.clone(),
            buildinfo_dir: self.buildinfo_dir.clone(),
            buildinfo_url: url("registry.deb.buildinfo_url", &self.buildinfo_url)?,
            snapshot_url: url("registry.deb.snapshot_url", &self.snapshot_url)?,
        })
    }
}

impl Config {
    /// As [`Self::watch_places`], with the network's mirror if this machine names no archive.
    pub fn watch_places_with(&self, handed: &DebianAddresses) -> Result<Places, ConfigError> {
        let mut places = self.watch_places();
        if let Some(mirror) = with_debian(self.registry.deb.settings()?, handed).mirror {
            places.registries.entry(PackageType::Deb.as_str().to_owned()).or_insert_with(|| mirror.into());
        }
        Ok(places)
    }
}
