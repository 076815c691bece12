//! `quorate-node run`: runs the node until it is stopped.

use std::process::ExitCode;

use anyhow::Context as _;
use quorate_node::config::Config;
use quorate_node::daemon::{self, FirstSignature};
use quorate_registries::http::client::introduce;

use super::data_dir::DataDir;

#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    node: DataDir,
    /// Sign even if no known peer has answered; never use this after restoring a backup
    #[arg(long)]
    alone: bool,
}

pub(crate) async fn run(args: Args) -> anyhow::Result<ExitCode> {
    let _traces = quorate_traces::start("quorate-node");
    let path = args.node.config()?;
    let config = Config::load(&path).context("loading the configuration")?;
    super::company::obey(&path)?;
    config.registry.contact.as_deref().map(introduce);
    let first = if args.alone { FirstSignature::Alone } else { FirstSignature::Confirmed };
    Box::pin(daemon::run(config, first)).await.context("running the node")?;
    Ok(ExitCode::SUCCESS)
}
