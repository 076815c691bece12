//! Finds and loads the configuration file for a command.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};

use crate::config::Config;

/// The configuration of the packaged service.
pub(super) const CONFIG: &str = "/etc/quorate-coordinator/coordinator.toml";
/// Its data directory.
pub(super) const DATA: &str = "/var/lib/quorate-coordinator";
const CONFIG_NAME: &str = "coordinator.toml";

/// The options with which a command finds its coordinator.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Location {
    /// The configuration file [default: /etc/quorate-coordinator/coordinator.toml].
    #[arg(long, value_name = "FILE", global = true)]
    config: Option<PathBuf>,
    /// The data directory, or the directory of `coordinator.toml`, in place of --config.
    #[arg(long, global = true, conflicts_with = "config")]
    dir: Option<PathBuf>,
}

impl Location {
    pub(super) const fn of_config(config: PathBuf) -> Self {
        Self { config: Some(config), dir: None }
    }

    pub(super) const fn of_dir(dir: PathBuf) -> Self {
        Self { config: None, dir: Some(dir) }
    }

    /// Returns the path of the configuration file.
    pub fn config(&self) -> anyhow::Result<PathBuf> {
        let Some(dir) = self.dir.as_ref().filter(|dir| *dir != Path::new(DATA)) else {
            return Ok(self.config.clone().unwrap_or_else(|| CONFIG.into()));
        };
        let mut places = [dir.join(CONFIG_NAME), dir.join("..").join(CONFIG_NAME)].into_iter();
        places.find(|path| path.is_file()).with_context(|| format!("`{}` has no {CONFIG_NAME}: pass --config FILE", dir.display()))
    }

    /// Returns the data directory. Without an option, that is the current directory if it has a log or the machine has no service.
    pub fn data_dir(&self) -> anyhow::Result<PathBuf> {
        let has_log = |dir: &Path| dir.join("log").exists();
        match (&self.config, &self.dir) {
            (None, Some(dir)) if has_log(dir) || !dir.join(CONFIG_NAME).exists() => Ok(dir.clone()),
            (None, None) if has_log(Path::new(".")) || !Path::new(CONFIG).exists() => Ok(".".into()),
            _ => Ok(load(&self.config()?)?.data_dir),
        }
    }
}

/// Loads the configuration for a command that changes a network.
pub(super) fn load(path: &Path) -> anyhow::Result<Config> {
    ensure!(is_there(path)?, "there is no `{}`: pass --config FILE, or make it with `quorate-coordinator setup`", path.display());
    Config::load(path).with_context(|| format!("loading configuration `{}`", path.display()))
}

/// Whether a file exists. Fails if this user may not know.
pub(super) fn is_there(path: &Path) -> anyhow::Result<bool> {
    path.try_exists().with_context(|| format!("this user cannot read `{}`: run this as root", path.display()))
}
