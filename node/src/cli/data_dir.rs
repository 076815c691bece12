//! The options `--dir` and `--config`, with which commands find a node.

use std::path::PathBuf;

use anyhow::Context as _;
use quorate_node::config::Config;

use super::setup::places::Places;

const CONFIG_NAME: &str = "node.toml";

#[derive(clap::Args)]
#[group(skip)]
pub(super) struct DataDir {
    /// The node's data directory, or the `--dir` of its `setup` [default: that of the node which `setup` made]
    #[arg(long, global = true)]
    dir: Option<PathBuf>,
    /// The node's configuration file, in place of --dir
    #[arg(long, value_name = "FILE", global = true, conflicts_with = "dir")]
    config: Option<PathBuf>,
}

impl DataDir {
    pub(super) fn path(&self) -> anyhow::Result<PathBuf> {
        if let Some(dir) = &self.dir {
            let is_of_setup = dir.join(CONFIG_NAME).is_file() && dir.join("data").is_dir();
            return Ok(if is_of_setup { dir.join("data") } else { dir.clone() });
        }
        let dir = Config::load(&self.config()?).context("loading the configuration")?.data_dir;
        std::fs::read_dir(&dir).with_context(|| format!("this user cannot read `{}`: use sudo", dir.display()))?;
        Ok(dir)
    }

    /// Returns the path of the node's configuration file.
    pub(super) fn config(&self) -> anyhow::Result<PathBuf> {
        match (&self.config, &self.dir) {
            (Some(config), _) => Ok(config.clone()),
            (None, Some(dir)) => {
                let mut places = [dir.join(CONFIG_NAME), dir.join("..").join(CONFIG_NAME)].into_iter();
                places.find(|path| path.is_file()).with_context(|| format!("`{}` has no {CONFIG_NAME}: pass --config FILE", dir.display()))
            }
            (None, None) => Places::configured()
                .ok()
                .context("`setup` has made no node that this user can read: pass --dir DIR or --config FILE, or use sudo"),
        }
    }
}
