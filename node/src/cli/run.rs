//! `quorate-node run`: runs the node until it is stopped.

use std::os::unix::process::CommandExt as _;
use std::process::ExitCode;

use anyhow::Context as _;
use quorate_node::config::{Config, Participation};
use quorate_node::daemon::{self, Ended, FirstSignature};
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
    let participation = Participation::load(&path).context("loading the configuration")?;
    if Box::pin(daemon::run_with(config, participation, first)).await.context("running the node")? == Ended::RoleChanged {
        tracing::info!("the network's policy has changed this operator's role, so the node starts again");
        return Err(start_again()).context("starting again");
    }
    Ok(ExitCode::SUCCESS)
}

/// Replaces this process by a new one with the same arguments, so that a supervisor notices nothing. Returns only if that fails.
#[expect(clippy::disallowed_methods, reason = "the program is this one, and it needs its tokens in the environment")]
fn start_again() -> std::io::Error {
    let mut arguments = std::env::args_os();
    let name = arguments.next().unwrap_or_default();
    // An update may have removed the program's file.
    let program = std::env::current_exe().ok().filter(|path| path.exists()).unwrap_or_else(|| "/proc/self/exe".into());
    std::process::Command::new(program).arg0(name).args(arguments).exec()
}
