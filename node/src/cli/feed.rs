//! `quorate-node feed`: lists the signed entries of a node. Only reads files, so the node may be running.

use std::io::Write as _;
use std::process::ExitCode;

use anyhow::Context as _;
use quorate_node::feed::{self, Grounds};
use quorate_proto::NodeId;
use quorate_proto::build_witness::BuildWitness;
use quorate_proto::entry::EntryStatement;
use quorate_proto::result::RebuildResult;
use serde_json::{Value, json};

use super::Format;
use super::data_dir::DataDir;

#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    data: DataDir,
    /// The node whose journal to list [default: this node]
    #[arg(long, value_name = "ID")]
    node: Option<NodeId>,
    /// Output format
    #[arg(long, value_enum, default_value = "human")]
    format: Format,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<ExitCode> {
    let node = match args.node {
        Some(node) => node,
        None => own(&args.data.path()?)?,
    };
    let entries = feed::read(&args.data.path()?, node).context("reading the feed")?;
    let mut out = std::io::stdout().lock();
    for entry in &entries {
        match args.format {
            Format::Human => writeln!(out, "{}", quorate_manual::wrap::for_stdout(&line(entry)))?,
            Format::Json => writeln!(out, "{}", view(entry))?,
        }
    }
    if args.format == Format::Human {
        eprintln!("{} {} of {node}", entries.len(), if entries.len() == 1 { "entry" } else { "entries" });
    }
    Ok(ExitCode::SUCCESS)
}

/// The node whose data folder this is.
pub(super) fn own(dir: &std::path::Path) -> anyhow::Result<NodeId> {
    let begun = feed::begun(dir).context("looking for the node's own feed")?;
    match begun.as_slice() {
        [node] => Ok(*node),
        [] => anyhow::bail!("`{}` has no journal; hint: run quorate-node key init --dir {0}", dir.display()),
        all => {
            let all: Vec<_> = all.iter().map(NodeId::to_string).collect();
            anyhow::bail!("`{}` has several feeds; hint: choose one with --node: {}", dir.display(), all.join(", "))
        }
    }
}

fn line(entry: &EntryStatement) -> String {
    let (at, says, package, file) = match entry {
        EntryStatement::Result(statement) => {
            let result = &statement.predicate;
            (result.finished_at, result.outcome.class(), &result.package, statement.artifact().slot.file)
        }
        EntryStatement::Commitment(statement) => {
            let commitment = &statement.predicate;
            (commitment.signed_at, "(committed)", &commitment.package, commitment.file.clone())
        }
        EntryStatement::Check(statement) => {
            let check = &statement.predicate;
            let says = if check.agreement.confirms() { "(confirms a build)" } else { "(other work)" };
            (check.signed_at, says, &check.package, check.file.clone())
        }
    };
    let warning = accusation(entry).map_or_default(|headline| format!("  warning: {headline}"));
    format!("{:>6}  {}  {says:<20}  {package}  {file}{warning}", entry.position().sequence, at.to_minute())
}

/// The headline of a result that is a vote against its file.
fn accusation(entry: &EntryStatement) -> Option<String> {
    let EntryStatement::Result(statement) = entry else { return None };
    let RebuildResult { package, outcome, source, account, .. } = &statement.predicate;
    Grounds { package, outcome, source: source.as_ref(), account: account.as_deref() }
        .accusation()
        .filter(|_| !statement.predicate.is_ordered())
}

fn view(entry: &EntryStatement) -> Value {
    let position = entry.position();
    match entry {
        EntryStatement::Result(statement) => {
            let (result, artifact) = (&statement.predicate, statement.artifact());
            json!({
                "schema": "quorate-feed/v1",
                "entry": "result",
                "sequence": position.sequence,
                "previous": position.previous,
                "package": result.package,
                "artifact": artifact.slot.file,
                "published": artifact.digest,
                "result": result.outcome.class(),
                "accusation": accusation(entry),
                "finishedAt": result.finished_at,
                "provenance": result.provenance,
                "reveals": result.reveals.as_ref().map(|reveals| reveals.sequence),
                "buildWitness": result.build_witness.as_ref().map(BuildWitness::members),
            })
        }
        EntryStatement::Commitment(statement) => {
            let commitment = &statement.predicate;
            json!({
                "schema": "quorate-feed/v1",
                "entry": "commitment",
                "sequence": position.sequence,
                "previous": position.previous,
                "package": commitment.package,
                "artifact": commitment.file,
                "signedAt": commitment.signed_at,
                "holdUntil": commitment.promise.hold_until,
                "revealBy": commitment.promise.reveal_by,
            })
        }
        EntryStatement::Check(statement) => {
            let check = &statement.predicate;
            json!({
                "schema": "quorate-feed/v1",
                "entry": "witness-check",
                "sequence": position.sequence,
                "previous": position.previous,
                "package": check.package,
                "artifact": check.file,
                "checked": check.checked,
                "agreement": check.agreement,
                "signedAt": check.signed_at,
            })
        }
    }
}
