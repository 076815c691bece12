//! The command `quorate-coordinator watch`: changes and signs the list of packages that the network's nodes rebuild.
//!
//! The list is kept beside the log. The running coordinator serves it as it is. `docs/spec/network.md`.

mod entries;
mod registries;
mod saved;

use std::io::Write as _;

use anyhow::{Context as _, ensure};
use quorate_proto::network::{WATCHED_MAX, WatchList};
use quorate_proto::{PackageType, Purl, SecretKey};
use quorate_report::text::count;

use self::registries::{Editor, Service};
use super::config_file::{Location, load};
use crate::config::{Config, load_key};
use crate::store::state::State;
use crate::store::state::watch_list::Stored;

/// The most entries that a command names. It covers a large lock file, whose names the owner should review, but not a ranking.
const NAMED_MAX: usize = 3_000;

/// The options of `watch`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    location: Location,
    /// URL or host of a registry that serves only public packages. The registries that pip and npm use on this machine also count.
    #[arg(long, global = true, value_name = "URL")]
    mirror: Vec<String>,
    /// Also include the GitHub Actions that workflows use. Their names become public, because the watch list is public.
    #[arg(long, global = true)]
    actions: bool,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Add packages, or the packages in lock files together with their pinned versions.
    Add {
        /// Package URLs such as `pkg:pypi/click`, actions such as `github:actions/checkout`, files with one of these on each line, lock
        /// files, or directories with lock files.
        #[arg(required = true, value_name = "PURL|PATH")]
        wanted: Vec<String>,
    },
    /// Remove releases, or packages with all their releases.
    Remove {
        /// Package URLs, files with one on each line, lock files, or directories with lock files.
        #[arg(required = true, value_name = "PURL|PATH")]
        unwanted: Vec<String>,
    },
    /// Watch a whole registry, on the nodes whose operators allow it.
    Follow {
        /// The registry's package type.
        #[arg(value_parser = registries::kinds())]
        kind: PackageType,
        /// The URL of the registry's change feed. If you omit it, the command says whether nodes need one.
        address: Option<reqwest::Url>,
    },
    /// Stop watching a whole registry. Packages that are listed by name stay on the list.
    Unfollow {
        /// The registry's package type.
        #[arg(value_parser = registries::kinds())]
        kind: PackageType,
    },
    /// Set the URL of a registry's change feed, for nodes that do not configure their own.
    Feed {
        /// The registry's package type.
        #[arg(value_parser = registries::kinds())]
        kind: PackageType,
        /// The URL. Omit it to remove this registry's change feed from the list.
        address: Option<reqwest::Url>,
    },
    /// Set the URL of a Debian service, for nodes that do not configure their own.
    Debian {
        /// The archive's mirror, the security archive, the service with `.buildinfo` files, or the snapshot archive.
        service: Service,
        /// The URL. Omit it to remove this service from the list.
        address: Option<reqwest::Url>,
    },
    /// Print the watch list.
    List,
}

/// Runs the command. The coordinator may be running.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let config = load(&arguments.location.config()?)?;
    let key = load_key(&config.log.key_file).context("loading the log's key")?;
    let state = config.state()?;
    // Another command may change the list meanwhile.
    while !change(arguments, &config, &key, &state)? {}
    Ok(())
}

/// Returns false, and changes nothing, if the list is no longer the one that was read.
fn change(arguments: &Arguments, config: &Config, key: &SecretKey, state: &State) -> anyhow::Result<bool> {
    let stored = Stored::read(state, key)?;
    let held = WatchList { origin: config.log.origin.clone(), ..stored.list.clone() };
    let mut list = held.clone();
    let mut editor = Editor { list: &mut list, coordinator: config.address.as_deref() };
    match &arguments.command {
        Command::List if held.packages.is_empty() && registries::lines(&held).is_empty() => {
            eprintln!("the list is empty, so nodes have nothing to do: run `quorate-coordinator watch add` or `watch follow`");
            return Ok(true);
        }
        Command::List => return print(&list).map(|()| true),
        Command::Add { wanted } => {
            let wanted = entries::named(wanted, &arguments.mirror, arguments.actions, entries::Purpose::Add)?;
            let all = wanted.union(&held.packages).count();
            ensure!(all <= WATCHED_MAX, "the list would have {all} entries, and the limit is {WATCHED_MAX}: nothing was changed");
            editor.add(wanted).context("nothing was changed")?;
        }
        Command::Remove { unwanted } => {
            let unwanted = entries::named(unwanted, &arguments.mirror, arguments.actions, entries::Purpose::Remove)?;
            list.packages.retain(|package| !unwanted.contains(package) && !unwanted.contains(&package.without_version()));
            ensure!(list != held, "the list has none of these: `quorate-coordinator watch list` prints it");
        }
        Command::Follow { kind, address } => editor.follow(*kind, address.as_ref())?,
        Command::Unfollow { kind } => editor.unfollow(*kind)?,
        Command::Feed { kind, address } => editor.set_feed(*kind, address.as_ref())?,
        Command::Debian { service, address } => editor.set_debian(*service, address.as_ref())?,
    }
    let (all, pinned) = (list.packages.len(), list.packages.iter().filter(|package| package.version().is_some()).count());
    let followed = list.registries.iter().map(|kind| kind.as_str()).collect::<Vec<_>>().join(", ");
    if list != held && !stored.replace(list.clone())? {
        return Ok(false);
    }
    report("added", list.packages.difference(&held.packages));
    report("removed", held.packages.difference(&list.packages));
    println!("the network watches {}, and rebuilds {}", count(all - pinned, "package"), count(pinned, "pinned release"));
    if !followed.is_empty() {
        println!("it follows all of {followed}");
    }
    Ok(true)
}

/// Names the first of some changed entries, and counts the others.
fn report<'p>(change: &str, mut packages: impl Iterator<Item = &'p Purl>) {
    packages.by_ref().take(NAMED_MAX).for_each(|package| eprintln!("{change} {package}"));
    let others = packages.count();
    if others > 0 {
        eprintln!("{change} {others} more");
    }
}

fn print(list: &WatchList) -> anyhow::Result<()> {
    let mut out = std::io::stdout().lock();
    match list.packages.iter().map(Purl::to_string).chain(registries::lines(list)).try_for_each(|line| writeln!(out, "{line}")) {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => Err(error.into()),
        _ => Ok(()),
    }
}
