//! `quorate-node watch`: prints the state of the watched registries.

use std::io::Write as _;
use std::process::ExitCode;

use anyhow::Context as _;
use quorate_node::watch;

use super::data_dir::DataDir;
use super::{FAILED, Format};

#[derive(clap::Subcommand)]
pub(crate) enum Command {
    /// Show what the node watches in each registry, with the last poll and any problems
    Status(Status),
}

#[derive(clap::Args)]
pub(crate) struct Status {
    #[command(flatten)]
    data: DataDir,
    /// Output format
    #[arg(long, value_enum, default_value = "human")]
    format: Format,
}

pub(crate) fn run(command: &Command) -> anyhow::Result<ExitCode> {
    let Command::Status(args) = command;
    let dir = args.data.path()?;
    let is_of_node = ["queue", "watch", "node.key"].iter().any(|name| dir.join(name).exists());
    anyhow::ensure!(is_of_node, "`{}` has no node's data: pass the node's data directory with --dir", dir.display());
    let status = watch::status(&dir).with_context(|| format!("cannot read the state of the watched registries in `{}`", dir.display()))?;
    let text = match args.format {
        Format::Human => quorate_manual::wrap::for_stdout(&status.render_human()),
        Format::Json => status.render_json(),
    };
    writeln!(std::io::stdout().lock(), "{}", text.trim_end())?;
    Ok(if status.is_well() { ExitCode::SUCCESS } else { ExitCode::from(FAILED) })
}
