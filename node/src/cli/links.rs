//! `quorate-node links`: writes this node's result for an artifact as an in-toto link, signed with the node's key. Only reads
//! the feed, so the node may be running.

use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use quorate_node::{feed, key};
use quorate_proto::dsse::Envelope;
use quorate_proto::entry::EntryStatement;
use quorate_proto::key::PublicKey as _;
use quorate_proto::{Digest, link};

/// Exit code if the node has no rebuilt file for the artifact.
const NOTHING_REBUILT: u8 = 3;

#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    node: super::data_dir::DataDir,
    /// The node's key file [default: `node.key` in the data folder]
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// Existing directory for the link file
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Digest of the published file
    #[arg(value_name = "sha256:…")]
    artifact: Digest,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<ExitCode> {
    let dir = args.node.path()?;
    let key = key::load(&args.key.clone().unwrap_or_else(|| dir.join("node.key"))).context("loading the node's key")?;
    let entries = feed::read(&dir, key.node_id()).context("reading the feed")?;
    let mut results = entries.iter().filter_map(|entry| match entry {
        EntryStatement::Result(result) => Some(result),
        EntryStatement::Commitment(_) | EntryStatement::Check(_) => None,
    });
    // Only the newest result of a node counts.
    let newest = results.rfind(|result| result.artifact().digest == args.artifact);
    let Some(payload) = newest.and_then(|result| link::payload(result)) else {
        eprintln!("this node has no rebuilt file for {}", args.artifact);
        return Ok(ExitCode::from(NOTHING_REBUILT));
    };
    let path = args.out.join(format!("{}.{}.link", link::STEP, &key.node_id().key_id()[..8]));
    std::fs::write(&path, Envelope::sign(payload, &key).bytes()).with_context(|| format!("writing `{}`", path.display()))?;
    writeln!(std::io::stdout(), "{}", path.display())?;
    Ok(ExitCode::SUCCESS)
}
