//! The command `quorate-coordinator invite`: prints the one line with which a new operator joins.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, bail, ensure};
use quorate_manual::say;
use quorate_proto::Timestamp;
use quorate_proto::invitation::{Invitation, Token, is_plain_name};
use serde::Deserialize;

use super::backup::{Change, with_access_list};
use super::config_file::{Location, load};
use crate::config::{Config, MeshSection};
use crate::members::invitations::{Terms, keep};
use crate::members::joining::host_name;
use crate::store::files::Paths;

const DAYS: u32 = 7;
const DAY: Duration = Duration::from_hours(24);

/// The options of `invite`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    location: Location,
    /// The operator's name in the policy. Default: the operator chooses it.
    #[arg(long)]
    name: Option<String>,
    /// Days for which the invitation is valid.
    #[arg(long, default_value_t = DAYS, value_parser = clap::value_parser!(u32).range(1..=365))]
    days: u32,
    /// The coordinator's public URL, such as `https://quorate.example`. Default: `address` in the
    /// configuration, else `listen`.
    #[arg(long)]
    address: Option<String>,
}

impl Arguments {
    /// An invitation for anybody, to the coordinator of this configuration.
    pub(crate) fn usual(config: PathBuf) -> Self {
        Self { location: Location::of_config(config), name: None, days: DAYS, address: None }
    }
}

/// Makes an invitation and prints it. The coordinator may be running.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let path = &arguments.location.config()?;
    let config = load(path)?;
    let invitation = with_access_list(&config, Change::Grants, || invite(&config, arguments))?;
    if host_name(&config).is_none() && config.mesh.as_ref().is_some_and(|mesh| !is_open(mesh, &Paths::new(&config.data_dir))) {
        say!("no public address of the mesh is known: behind NAT, set `mesh.external` in `{}`, and restart", path.display());
    }
    let days = arguments.days;
    say!("valid once, for {days} days. Send this line to the new operator, so that nobody else reads it:");
    println!("quorate-node setup --join {invitation}");
    Ok(())
}

fn invite(config: &Config, arguments: &Arguments) -> anyhow::Result<Invitation> {
    let name = arguments.name.clone();
    ensure!(name.as_deref().is_none_or(is_plain_name), "--name: expected 1 to 64 letters, digits, `-`, `_` and `.`");
    let address = public_address(config, arguments.address.as_ref())?;
    let log = config.verifier_key()?;
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).context("getting random bytes")?;
    let token = Token::from_bytes(bytes);
    let until = Timestamp::from(SystemTime::now()).whole_seconds().plus(DAY * arguments.days);
    let state = config.state()?;
    let kept = keep(&state, &token, Terms { name: name.clone(), until, used_by: None });
    kept.with_context(|| format!("writing to `{}`", state.place("invitations").display()))?;
    Ok(Invitation { token, name, address, log })
}

/// Returns the address at which others reach the coordinator, unless one is `given`.
pub(super) fn public_address(config: &Config, given: Option<&String>) -> anyhow::Result<String> {
    given.or(config.address.as_ref()).map_or_else(|| local_address(config, &Paths::new(&config.data_dir)), |address| checked(address))
}

/// An address that fits into an invitation, and to which paths can be added.
pub(crate) fn checked(address: &str) -> anyhow::Result<String> {
    let is_plain = address.chars().all(|c| c.is_ascii_graphic() && c != ',');
    let is_web = address.starts_with("https://") || address.starts_with("http://");
    ensure!(is_plain && is_web, "`{address}` is not the address of a coordinator: write one such as `https://quorate.example`");
    Ok(address.trim_end_matches('/').to_owned())
}

/// The address on which the coordinator listens, if others can use it as it stands.
fn local_address(config: &Config, paths: &Paths) -> anyhow::Result<String> {
    let listen = config.listen;
    if listen.ip().is_unspecified() {
        bail!("the configuration does not say how others reach this coordinator: pass --address, or set `address` in it");
    }
    let address = match (listen.port(), running(paths)) {
        (0, Some(ready)) => ready.http,
        (0, None) => bail!("the coordinator does not run, and `listen` has no port: start it first, or pass --address"),
        _ => config.url_of(listen),
    };
    if listen.ip().is_loopback() {
        say!("only programs on this machine reach {address}: for others, pass --address, or set `address` in the configuration");
    }
    Ok(address)
}

/// The addresses of a running coordinator.
#[derive(Deserialize)]
struct Ready {
    http: String,
    mesh: Vec<String>,
}

fn running(paths: &Paths) -> Option<Ready> {
    serde_json::from_slice(&fs::read(paths.ready()).ok()?).ok()
}

/// Whether the mesh has an address for nodes in other networks.
fn is_open(mesh: &MeshSection, paths: &Paths) -> bool {
    let listening = running(paths).map_or_else(Vec::new, |ready| ready.mesh);
    mesh.external.iter().chain(&listening).any(|address| is_public(address))
}

/// Whether a multiaddress begins with a name, or with an address that is not of a private network.
fn is_public(address: &str) -> bool {
    address.split('/').nth(2).unwrap_or_default().parse().ok().is_none_or(quorate_gossip::is_public)
}

#[cfg(test)]
mod tests {
    use super::is_public;

    #[test]
    fn private_addresses_are_not_for_nodes_elsewhere() {
        for address in ["/ip4/198.51.100.7/tcp/4001", "/ip6/2001:db8::1/udp/4001/quic-v1", "/dns4/quorate.example/tcp/4001"] {
            assert!(is_public(address), "{address}");
        }
        for address in ["/ip4/127.0.0.1/tcp/1", "/ip4/10.0.0.7/tcp/1", "/ip4/100.64.0.1/tcp/1", "/ip6/fe80::1/tcp/1"] {
            assert!(!is_public(address), "{address}");
        }
    }
}
