//! The command `quorate-coordinator move`: moves a log between its data folder and a shared store.

use std::os::unix::fs::MetadataExt as _;

use anyhow::{Context as _, ensure};

use super::config_file::{Location, load};
use crate::config::log_settings::LogSettings;
use crate::store::shared::{Shared, moving};

/// The options of `move`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// Where to move the transparency log.
    #[arg(long, value_enum)]
    to: Place,
    #[command(flatten)]
    location: Location,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Place {
    Shared,
    Folder,
}

/// Moves the log. No coordinator may run on it.
pub fn run(Arguments { to, location }: &Arguments) -> anyhow::Result<()> {
    let path = &location.config()?;
    let config = load(path)?;
    let section =
        config.shared.as_ref().with_context(|| format!("`{}` does not say where the shared store is: add `[shared]`", path.display()))?;
    let (folder, user) = (config.data_dir.display(), rustix::process::geteuid().as_raw());
    let is_own = config.data_dir.metadata().ok().is_none_or(|held| held.uid() == user);
    ensure!(is_own, "another user owns `{folder}`, and could not use what this one writes: run the command as that user");
    let paths = config.log_paths(LogSettings::load(path)?);
    let shared = Shared::open(section)?;
    let (head, next) = match to {
        Place::Shared => {
            (moving::to_shared(&paths, config.log_key()?, &config.policy, &shared)?, "the shared store: start the front ends".to_owned())
        }
        Place::Folder => {
            let head = moving::to_folder(&paths, || config.log_key(), &config.policy, &shared)?;
            (head, format!("`{folder}`: remove `[shared]` from the configuration, and start the coordinator"))
        }
    };
    println!("moved {} entries with root {} into {next}", head.size, head.root);
    Ok(())
}
