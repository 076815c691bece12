//! The command `quorate-coordinator backup`, and the steps with which other commands keep the access list current.

use quorate_manual::say;
use std::time::{Duration, Instant};

use anyhow::ensure;

use super::config_file::{Location, load};
use crate::backup::access::Access;
use crate::backup::settings::{Settings, is_confirmed};
use crate::config::Config;
use crate::store::files::Paths;

/// How long a command waits until the backup has its change.
const CONFIRMATION_MAX: Duration = Duration::from_secs(10);

/// The options of `backup`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    location: Location,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Enable the continuous backup, and print the token for `quorate log mirror --follow`.
    Enable {
        /// Alert when the backup is this many seconds behind. The initial value is 60.
        #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(3..))]
        alert_after: Option<u64>,
    },
    /// Revoke the token, and stop the alerts about the backup.
    Disable,
}

/// Runs the command. The coordinator may be running.
pub fn run(Arguments { command, location }: &Arguments) -> anyhow::Result<()> {
    let config = &location.config()?;
    let config = load(config)?;
    let lists = config.access_lists()?;
    ensure!(
        !lists.is_remote(),
        "this log is in a bucket, which outlasts the front ends: `quorate log mirror --follow` copies it without a token"
    );
    match command {
        Command::Enable { alert_after } => {
            let mut settings = Settings::load(&lists.state)?.map_or_else(Settings::generate, Ok)?;
            settings.alert_after_seconds = alert_after.unwrap_or(settings.alert_after_seconds);
            settings.store(&lists.state)?;
            println!("{}", settings.token);
            say!("Keep this token secret. On another machine, run `quorate log mirror DIR --follow --token-file FILE` with it.");
            say!("The alert destinations are notified when the backup is {} seconds behind.", settings.alert_after_seconds);
        }
        Command::Disable => {
            Settings::remove(&lists.state)?;
            println!("disabled the backup");
        }
    }
    Ok(())
}

/// What a command does to receivers or invitations.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    None,
    Grants,
    /// It may take access away, so the user must know if the backup lacks the change.
    Revokes,
}

/// Runs a command on receivers or invitations. A restore is applied before it, and the access list is published after it.
///
/// A list that cannot be updated is only a warning, because it must never keep somebody from revoking access.
pub(super) fn with_access_list<T>(config: &Config, change: Change, command: impl FnOnce() -> anyhow::Result<T>) -> anyhow::Result<T> {
    let access = open_access(config);
    let outcome = command()?;
    let published = access.and_then(|access| match access {
        Some(access) if change != Change::None => publish(config, &access, change),
        _ => Ok(()),
    });
    if let Err(error) = published {
        say!("warning: a restore could undo the latest changes to alert destinations and invitations: {error:#}");
    }
    Ok(outcome)
}

/// Returns `None` if there is no log yet.
fn open_access(config: &Config) -> anyhow::Result<Option<Access>> {
    let lists = config.access_lists()?;
    if !lists.is_remote() && !Paths::new(&config.data_dir).has_log() {
        return Ok(None);
    }
    let access = Access::new(config, lists)?;
    access.apply_restore()?;
    Ok(Some(access))
}

fn publish(config: &Config, access: &Access, change: Change) -> anyhow::Result<()> {
    let mut list = access.update()?;
    let lists = access.lists();
    if change != Change::Revokes || Settings::load(&lists.state)?.is_none() {
        return Ok(());
    }
    let began = Instant::now();
    while !is_confirmed(&lists.state, &list)? {
        let may_come = Paths::new(&config.data_dir).ready().exists() && began.elapsed() < CONFIRMATION_MAX;
        ensure!(may_come, "the backup does not have them yet. It gets them as soon as it and the coordinator are running");
        std::thread::sleep(Duration::from_millis(100));
        // A later list has this change too.
        list = lists.published()?.unwrap_or(list);
    }
    Ok(())
}
