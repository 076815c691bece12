//! The command `quorate-coordinator invitations`: lists invitations, and withdraws them.

use std::io::{self, Write as _};
use std::time::SystemTime;

use anyhow::{Context as _, bail, ensure};
use quorate_manual::say;
use quorate_proto::Timestamp;

use super::backup::{Change, with_access_list};
use super::config_file::{Location, load};
use crate::members::invitations::{Invited, Status};
use crate::store::state::State;

/// The options of `invitations`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    location: Location,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Print each invitation's id, name and state.
    List,
    /// Revoke an unused invitation.
    Withdraw {
        /// The invitation's id, or the name of the invited operator.
        #[arg(value_name = "ID|NAME")]
        which: String,
    },
}

/// Runs the command. The coordinator may be running.
pub fn run(Arguments { command, location }: &Arguments) -> anyhow::Result<()> {
    let config = &location.config()?;
    let config = load(config)?;
    let state = config.state()?;
    let all = || Invited::all(&state).with_context(|| format!("reading `{}`", state.place("invitations").display()));
    let now = Timestamp::from(SystemTime::now());
    match command {
        Command::List => with_access_list(&config, Change::None, || list(&all()?, now)),
        Command::Withdraw { which } => with_access_list(&config, Change::Revokes, || withdraw(&state, &all()?, which, now)),
    }
}

fn list(all: &[Invited], now: Timestamp) -> anyhow::Result<()> {
    if all.is_empty() {
        say!("there is no invitation: `quorate-coordinator invite` makes one");
    }
    let name = |invited: &Invited| invited.terms.name.clone().unwrap_or_else(|| "-".to_owned());
    let width = all.iter().map(|invited| name(invited).len()).max().unwrap_or_default();
    let mut out = io::stdout().lock();
    match all.iter().try_for_each(|invited| writeln!(out, "{}  {:width$}  {}", invited.id(), name(invited), invited.terms.status(now))) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
        _ => Ok(()),
    }
}

/// Withdraws all open invitations with this id or name.
fn withdraw(state: &State, all: &[Invited], which: &str, now: Timestamp) -> anyhow::Result<()> {
    let meant = all.iter().filter(|invited| invited.id() == which || invited.terms.name.as_deref() == Some(which));
    let (open, ended): (Vec<_>, Vec<_>) = meant.partition(|invited| matches!(invited.terms.status(now), Status::Open(_)));
    if open.is_empty() {
        match ended.last().map(|invited| invited.terms.status(now)) {
            None => bail!("no invitation has the id or name `{which}`: `quorate-coordinator invitations list` prints them"),
            Some(Status::Used(_)) => {
                bail!("the invitation `{which}` was used already: `quorate-coordinator remove` takes its operator out")
            }
            Some(status) => println!("the invitation `{which}` has ended already: {status}"),
        }
    }
    for invited in open {
        let is_withdrawn = invited.withdraw(state).with_context(|| format!("writing to `{}`", state.place("invitations").display()))?;
        ensure!(is_withdrawn, "the invitation `{}` has changed meanwhile: `quorate-coordinator invitations list` shows how", invited.id());
        println!("withdrew the invitation `{}`", invited.id());
    }
    Ok(())
}
