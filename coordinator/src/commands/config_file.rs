//! Finds and loads the configuration file for a command.

use std::path::Path;

use anyhow::{Context as _, ensure};

use crate::config::Config;

/// The configuration of the packaged service.
pub(super) const CONFIG: &str = "/etc/quorate-coordinator/coordinator.toml";

/// Loads the configuration for a command that changes a network.
pub(super) fn load(path: &Path) -> anyhow::Result<Config> {
    ensure!(is_there(path)?, "there is no `{}`: pass --config FILE, or make it with `quorate-coordinator setup`", path.display());
    Config::load(path).with_context(|| format!("loading configuration `{}`", path.display()))
}

/// Whether a file exists. Fails if this user may not know.
pub(super) fn is_there(path: &Path) -> anyhow::Result<bool> {
    path.try_exists().with_context(|| format!("this user cannot read `{}`: run this as root", path.display()))
}
