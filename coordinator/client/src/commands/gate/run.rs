//! `quorate gate run`: runs one command whose package clients ask the gate.

use std::convert::Infallible;
use std::ffi::OsString;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;

use anyhow::{Context as _, bail};
use quorate_gate::clients::address::{address, closed};
use quorate_gate::clients::environment;
use quorate_report::text::visible;
use url::Url;

/// The exit code of a command that was ended by a signal, less the signal's number.
const SIGNALLED: i32 = 128;

/// The arguments of `quorate gate run`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The gate [default: the one in your settings]
    #[arg(long, value_name = "URL")]
    address: Option<Url>,
    /// The command and its arguments, after `--`
    #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

/// Runs the command, and ends this program with its exit code.
pub(crate) async fn run(args: &Args) -> anyhow::Result<Infallible> {
    let gate = address(args.address.as_ref())?;
    let (program, rest) = args.command.split_first().context("no command")?;
    if let Some(closed) = closed(&gate) {
        bail!(closed);
    }
    let folder = tempfile::Builder::new().prefix("quorate-gate-").tempdir().context("making a temporary folder")?;
    let (mut command, warnings) = environment::command(&gate, program, folder.path()).await?;
    for warning in warnings {
        eprintln!("warning: {}", visible(&warning));
    }
    let mut child = command.args(rest).spawn().with_context(|| format!("starting `{}`", program.display()))?;
    let status = loop {
        tokio::select! {
            status = child.wait() => break status.context("waiting for the command")?,
            // The command gets it too, and decides what it means.
            _ = tokio::signal::ctrl_c() => {}
        }
    };
    folder.close().context("removing the temporary folder")?;
    std::process::exit(code(status))
}

fn code(status: ExitStatus) -> i32 {
    status.code().or_else(|| Some(SIGNALLED + status.signal()?)).unwrap_or(SIGNALLED)
}
