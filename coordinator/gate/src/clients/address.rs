//! Finds the address of the gate, and checks that it answers.

use std::net::{TcpStream, ToSocketAddrs as _};
use std::time::Duration;

use anyhow::Context as _;
use quorate_registries::former;
use url::Url;

/// Where the gate listens, unless somebody says otherwise.
pub const USUAL: &str = "http://127.0.0.1:8620/";

/// Longest wait for a sign of the gate.
pub(super) const GATE_MAX: Duration = Duration::from_secs(5);

/// The gate to use: the one that was named, else that of `quorate gate setup`, else the usual one.
pub fn address(named: Option<&Url>) -> anyhow::Result<Url> {
    match (named, former::read().get(former::GATE)) {
        (Some(url), _) => Ok(url.clone()),
        (None, Some(text)) => text.parse().context("reading the gate's address in registries.toml"),
        (None, None) => Ok(USUAL.parse().expect("an address")),
    }
}

/// What to say if no gate answers at an address.
pub fn closed(gate: &Url) -> Option<String> {
    let host = gate.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let addresses = (host, gate.port_or_known_default().unwrap_or_default()).to_socket_addrs();
    let is_open = addresses.is_ok_and(|mut all| all.any(|address| TcpStream::connect_timeout(&address, GATE_MAX).is_ok()));
    (!is_open).then(|| format!("no gate answers at {gate}: start it with `quorate gate`, or package clients install nothing"))
}
