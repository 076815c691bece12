//! The option `--dir` of commands that look at a node.

use std::path::PathBuf;

use anyhow::Context as _;
use quorate_node::config::Config;

use super::setup::places::Places;

#[derive(clap::Args)]
pub(super) struct DataDir {
    /// The node's data directory, or the `--dir` of its `setup` [default: that of the node which `setup` made]
    #[arg(long)]
    dir: Option<PathBuf>,
}

impl DataDir {
    pub(super) fn path(&self) -> anyhow::Result<PathBuf> {
        if let Some(dir) = &self.dir {
            let is_of_setup = dir.join("node.toml").is_file() && dir.join("data").is_dir();
            return Ok(if is_of_setup { dir.join("data") } else { dir.clone() });
        }
        let config = Places::configured().ok().context("`setup` has made no node that this user can read: pass --dir DIR, or use sudo")?;
        let dir = Config::load(&config).context("loading the configuration")?.data_dir;
        std::fs::read_dir(&dir).with_context(|| format!("this user cannot read `{}`: use sudo", dir.display()))?;
        Ok(dir)
    }
}
