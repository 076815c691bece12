//! `quorate-node workers`: invites, lists and removes the workers of a node, which may be running.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context as _, anyhow, bail};
use quorate_node::config::Config;
use quorate_node::daemon::Ready;
use quorate_node::farm::link::check_address;
use quorate_node::farm::roster::Roster;
use serde_json::json;

use super::data_dir::DataDir;
use super::{Format, clean, print};

#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    node: DataDir,
}

#[derive(clap::Subcommand)]
enum Command {
    /// Print an invitation token for one worker
    Invite {
        /// The worker's name
        name: String,
        /// Host and port at which the worker reaches the node [default: `workers.address`]
        #[arg(long, value_name = "HOST:PORT")]
        address: Option<String>,
    },
    /// List the workers, their current jobs, and the reason if a worker is blocked
    List {
        /// Output format; JSON has one worker per line
        #[arg(long, value_enum, default_value = "human")]
        format: Format,
    },
    /// Remove a worker, and revoke its invitation token
    Remove {
        /// The worker's name
        name: String,
    },
}

pub(crate) fn run(args: Args) -> anyhow::Result<ExitCode> {
    let path = args.node.config()?;
    let config = Config::load(&path).context("loading the configuration")?;
    let roster = Roster::of(&config.data_dir);
    match args.command {
        Command::Invite { name, address } => {
            let line = roster.invite(&name, &address_of(&config, address)?)?;
            eprintln!("Run this on one machine only. It is a secret, and works until `quorate-node workers remove {name}`:");
            // An address of IPv6 has brackets, which a shell would read.
            let quote = if line.address.contains('[') { "'" } else { "" };
            print(&format!("quorate-node worker --join {quote}{line}{quote}\n"))?;
        }
        Command::List { format } => list(&config, &roster, format)?,
        Command::Remove { name } => {
            roster.remove(&name)?;
            print(&format!("removed worker {name}\n"))?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// The address at which a worker reaches the node.
fn address_of(config: &Config, given: Option<String>) -> anyhow::Result<String> {
    let listen = config.workers.listen.context("the node serves no workers: set `listen` under `[workers]`, and restart it")?;
    let address = match given.or_else(|| config.workers.address.clone()) {
        Some(address) => address,
        None if listen.ip().is_unspecified() => bail!("how do workers reach this node? Pass --address, or set `workers.address`"),
        None if listen.port() == 0 => {
            running(config).and_then(|ready| ready.workers).context("`workers.listen` has no port: start the node first")?
        }
        None => listen.to_string(),
    };
    check_address(&address).map_err(|reason| anyhow!("--address: {reason}"))?;
    Ok(address)
}

fn running(config: &Config) -> Option<Ready> {
    let ready: Ready = serde_json::from_slice(&std::fs::read(config.data_dir.join("ready.json")).ok()?).ok()?;
    PathBuf::from(format!("/proc/{}", ready.pid)).exists().then_some(ready)
}

fn list(config: &Config, roster: &Roster, format: Format) -> anyhow::Result<()> {
    let (members, status) = (roster.members()?, running(config).map_or_default(|_| roster.status()));
    let width = members.keys().map(String::len).max().unwrap_or_default();
    for (name, member) in &members {
        let does = status.get(name).cloned().unwrap_or_default();
        let (state, detail) = match (&member.shut_out, does.connected) {
            (Some(reason), _) => ("shut-out", clean(reason)),
            (None, connected) => {
                let detail = format!("{} building, {} handed in, {} alone", does.building, does.findings, does.alone);
                (if connected { "connected" } else { "away" }, detail)
            }
        };
        let line = match format {
            Format::Human => format!("{name:width$}  {state:9}  {detail}"),
            Format::Json => json!({
                "schema": "quorate-workers/v1",
                "name": name,
                "state": state,
                "building": does.building,
                "findings": does.findings,
                "alone": does.alone,
                "reason": member.shut_out,
            })
            .to_string(),
        };
        print(&(line + "\n"))?;
    }
    if members.is_empty() {
        eprintln!("this node has no workers: `quorate-node workers invite NAME` adds one");
    }
    Ok(())
}
