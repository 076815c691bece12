//! The keys that say how a node takes part in its network: as a volunteer, for whose requests, and with how much of the machine.
//!
//! They are read beside [`Config`](super::Config), because other programs build its sections from their fields.

use std::fs;
use std::path::Path;

use quorate_engine::sandbox;
use serde::Deserialize;

use super::{ConfigError, CoordinatorConfig, LimitsConfig};

/// The section `[coordinator]` as it is written.
#[derive(Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct CoordinatorSection {
    /// The coordinator's URL, such as `https://quorate.example`. Without it, attestations travel only through peers.
    submit: Option<String>,
    /// The daily limit of builds for rebuild requests, from signers with `may = ["order"]`. 0 accepts none.
    orders_per_day: u32,
    /// Whether the signers in the network's current policy may request rebuilds, in addition to those in the node's own policy.
    follow_requests: bool,
    /// Whether the node works as a volunteer while the network's policy lacks its operator. `setup --volunteer` sets this.
    volunteer: bool,
}

/// The section `[limits]` as it is written.
#[derive(Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct LimitsSection {
    /// The time after which a build command is killed. A whole job may take eight times as long. Default: `1800`.
    wall_seconds: u64,
    /// The memory of all of a build command's processes together. Default: `4294967296` (4 GiB).
    memory_bytes: u64,
    /// The maximum number of a build command's processes and threads. Default: `512`.
    process_count_max: u64,
    /// The share of the time in which this machine compares or builds, from 1 to 100. The node rests between jobs to keep to it.
    processor_percent: u8,
    /// The downloads from registries and git hosts after which the node stops watching and begins no job until midnight UTC. 0 is no limit.
    download_bytes_per_day: u64,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct File {
    coordinator: CoordinatorSection,
    limits: LimitsSection,
}

/// The settings that [`CoordinatorConfig`] and [`LimitsConfig`] have no field for.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Participation {
    /// Whether the node is a volunteer unless the network's policy has its operator.
    pub is_volunteer: bool,
    /// Whether the signers of the network's policy may request rebuilds.
    pub follows_requests: bool,
    /// The share of the time in which the node works.
    pub processor_percent: u8,
    /// The daily limit of downloads, if there is one.
    pub download_bytes_per_day: Option<u64>,
}

impl Default for CoordinatorSection {
    fn default() -> Self {
        Self { submit: None, orders_per_day: 1_000, follow_requests: false, volunteer: false }
    }
}

impl Default for LimitsSection {
    fn default() -> Self {
        let limits = sandbox::Limits::default();
        Self {
            wall_seconds: limits.wall.as_secs(),
            memory_bytes: limits.memory_bytes,
            process_count_max: limits.process_count_max,
            processor_percent: 100,
            download_bytes_per_day: 0,
        }
    }
}

impl From<CoordinatorSection> for CoordinatorConfig {
    fn from(CoordinatorSection { submit, orders_per_day, .. }: CoordinatorSection) -> Self {
        Self { submit, orders_per_day }
    }
}

impl From<LimitsSection> for LimitsConfig {
    fn from(LimitsSection { wall_seconds, memory_bytes, process_count_max, .. }: LimitsSection) -> Self {
        Self { wall_seconds, memory_bytes, process_count_max }
    }
}

impl Default for Participation {
    fn default() -> Self {
        Self::of(&File::default())
    }
}

impl Participation {
    /// Reads the keys from a configuration file.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        let text = fs::read(path).and_then(quorate_lockfile::decode_file);
        Self::parse(path, &text.map_err(|source| ConfigError::Io { path: path.to_owned(), source })?)
    }

    pub(super) fn parse(path: &Path, text: &str) -> Result<Self, ConfigError> {
        let file = toml::from_str::<File>(text).map_err(|error| quorate_registries::secret::masking(text, error));
        let file = file.map_err(|source| ConfigError::Malformed { path: path.to_owned(), source })?;
        if !(1..=100).contains(&file.limits.processor_percent) {
            return Err(ConfigError::Value { key: "limits.processor_percent", reason: "must be from 1 to 100".to_owned() });
        }
        if file.coordinator.volunteer && file.coordinator.submit.is_none() {
            let reason = "a volunteer needs the coordinator's URL in `coordinator.submit`".to_owned();
            return Err(ConfigError::Value { key: "coordinator.volunteer", reason });
        }
        Ok(Self::of(&file))
    }

    fn of(File { coordinator, limits }: &File) -> Self {
        Self {
            is_volunteer: coordinator.volunteer,
            follows_requests: coordinator.follow_requests,
            processor_percent: limits.processor_percent,
            download_bytes_per_day: Some(limits.download_bytes_per_day).filter(|bytes| *bytes > 0),
        }
    }
}
