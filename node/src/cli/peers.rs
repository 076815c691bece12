//! `quorate-node peers` and `quorate-node sync-status`: print what a running node knows about its peers, feeds and logs.

use std::fmt::Write as _;
use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;

use anyhow::Context as _;
use quorate_manual::{say, wrap};
use quorate_node::mesh::status::{self, Log, MeshStatus, Peer};
use quorate_proto::Timestamp;
use serde_json::json;

use super::Format;
use super::data_dir::DataDir;

/// Exit code if a node or a log has two histories, or if the log lacks one of this node's entries.
const CONVICTED: u8 = 1;

#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    data: DataDir,
    /// Output format
    #[arg(long, value_enum, default_value = "human")]
    format: Format,
}

/// Prints one line per peer, connected peers first.
pub(crate) fn peers(args: &Args) -> anyhow::Result<ExitCode> {
    let mut status = read(&args.data.path()?)?;
    status.peers.sort_by_key(|peer| (peer.connection.is_none(), peer.peer.clone()));
    let mut out = std::io::stdout().lock();
    if args.format == Format::Json {
        let view = json!({
            "schema": "quorate-peers/v1",
            "reach": status.reach,
            "listening": status.listening,
            "external": status.external,
            "holes": status.holes,
            "peers": status.peers,
        });
        writeln!(out, "{view:#}")?;
        return Ok(ExitCode::SUCCESS);
    }
    for peer in &status.peers {
        writeln!(out, "{}", wrap::for_stdout(&peer_line(peer)))?;
    }
    let connected = status.peers.iter().filter(|peer| peer.connection.is_some()).count();
    let banned = status.peers.iter().filter(|peer| peer.banned).count();
    let known = status.peers.len();
    say!("{known} {}, {connected} connected, {banned} banned; reach: {}", noun(known as u64, "peer", "peers"), status.reach);
    Ok(ExitCode::SUCCESS)
}

/// Prints how many entries of each feed the node has and lacks, and what the logs have shown.
pub(crate) fn sync_status(args: &Args) -> anyhow::Result<ExitCode> {
    let status = read(&args.data.path()?)?;
    let missing = status.own.and_then(|own| own.missing);
    let convicted = !status.equivocations.is_empty() || status.logs.iter().any(|log| log.conviction.is_some()) || missing.is_some();
    let mut out = std::io::stdout().lock();
    if args.format == Format::Json {
        let view = json!({
            "schema": "quorate-sync-status/v1",
            "entriesMissing": status.missing(),
            "filesMissing": status.files_wanted,
            "feeds": status.feeds,
            "syncBytes": status.sync_bytes,
            "logs": status.logs,
            "own": status.own,
            "equivocations": status.equivocations,
        });
        writeln!(out, "{view:#}")?;
        return Ok(code(convicted));
    }
    let mut text = String::new();
    for feed in &status.feeds {
        let missing = feed.told.saturating_sub(feed.held);
        let state = if missing == 0 { "complete".to_owned() } else { format!("{missing} missing") };
        writeln!(text, "feed  {}  {:>8} {:<7}  {state}", feed.node, feed.held, noun(feed.held, "entry", "entries"))?;
    }
    for log in &status.logs {
        writeln!(text, "log   {}", log_line(log))?;
    }
    if let Some(own) = status.own {
        let entries = noun(own.acknowledged, "entry", "entries");
        writeln!(text, "own   {:>8} {entries} acknowledged, the next to look for in the log is {}", own.acknowledged, own.next)?;
    }
    if let Some(sequence) = missing {
        writeln!(
            text,
            "MISSING  own entry {sequence}: acknowledged, and the log has grown without it. Make sure with `quorate log monitor --own`, and tell others"
        )?;
    }
    for proof in &status.equivocations {
        writeln!(text, "TWO HISTORIES  node {}, sequence number {}, of operator {}", proof.node, proof.sequence, proof.operator)?;
    }
    write!(out, "{}", wrap::for_stdout(&text))?;
    let (entries, files) = (status.missing(), status.files_wanted);
    let bytes = status.sync_bytes;
    let (entry, file) = (noun(entries, "entry", "entries"), noun(files as u64, "file", "files"));
    say!("missing: {entries} {entry} and {files} {file}; {} bytes received, {} sent", bytes.received, bytes.sent);
    Ok(code(convicted))
}

fn read(dir: &Path) -> anyhow::Result<MeshStatus> {
    let path = status::path(dir);
    let hint = "hint: the file is there while the node runs; is this its data directory?";
    status::read(dir).with_context(|| format!("reading `{}`; {hint}", path.display()))
}

fn noun(count: u64, one: &'static str, many: &'static str) -> &'static str {
    if count == 1 { one } else { many }
}

fn code(convicted: bool) -> ExitCode {
    if convicted { ExitCode::from(CONVICTED) } else { ExitCode::SUCCESS }
}

fn peer_line(peer: &Peer) -> String {
    let state = match &peer.connection {
        _ if peer.banned => format!("banned ({} points)", peer.points),
        Some(connection) => {
            let way = if connection.relayed { "through a relay" } else { "direct" };
            format!("{:<3} {way}  {}  {}", connection.direction, connection.address, connection.agent)
        }
        None => {
            let dials = noun(peer.failures.into(), "dial", "dials");
            let time = |seconds: u64| Timestamp::from_unix_seconds(seconds.try_into().unwrap_or(i64::MAX));
            let reached =
                peer.reached_at.map_or_else(|| "never reached".to_owned(), |at| format!("last reached at {}", time(at).to_minute()));
            format!("not connected, {reached}, {} failed {dials}", peer.failures)
        }
    };
    format!("{}  {state}", peer.peer)
}

fn log_line(log: &Log) -> String {
    let size = log.size.map_or_else(|| "nothing heard yet".to_owned(), |size| format!("{size} {}", noun(size, "entry", "entries")));
    let state = match (&log.conviction, log.unlinked) {
        (Some(_), _) => "HAS SHOWN TWO VIEWS: the proof is in --format json".to_owned(),
        (None, 0) => "one history".to_owned(),
        (None, open) => {
            let checkpoints = noun(open as u64, "checkpoint", "checkpoints");
            format!("{open} {checkpoints} not yet shown to continue the ones before")
        }
    };
    format!("{}  {size}  {state}", log.origin)
}
