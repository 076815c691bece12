//! Keeps the ports that the system chose for the mesh, so that peers find the node again after a restart.
//!
//! The file `ports` has the addresses of the last run, one per line. It is only a hint.

use std::path::Path;

use quorate_gossip::Multiaddr;

/// The configured addresses, with the port of the last run in place of each port 0.
pub(super) fn as_before(data_dir: &Path, listen: &[Multiaddr]) -> Vec<Multiaddr> {
    let before = std::fs::read_to_string(data_dir.join("ports")).unwrap_or_default();
    listen.iter().map(|address| with_port(&address.to_string(), &before).unwrap_or_else(|| address.clone())).collect()
}

pub(super) fn remember(data_dir: &Path, listening: &[String]) {
    if let Err(error) = quorate_durable::replace(&data_dir.join("ports"), listening.join("\n").as_bytes()) {
        tracing::warn!(%error, "cannot write the ports of the mesh: after a restart the node listens on others");
    }
}

fn with_port(address: &str, before: &str) -> Option<Multiaddr> {
    let mut parts: Vec<_> = address.split('/').collect();
    let ["", family, _, transport, "0", ..] = parts[..] else { return None };
    parts[4] = before.lines().find_map(|line| match line.split('/').collect::<Vec<_>>()[..] {
        ["", their_family, _, their_transport, port, ..] if (their_family, their_transport) == (family, transport) => Some(port),
        _ => None,
    })?;
    parts.join("/").parse().ok()
}
