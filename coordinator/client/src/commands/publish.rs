//! `quorate publish`: hands its arguments to `quorate-node`, which also prints the help of each subcommand.

use std::convert::Infallible;
use std::ffi::OsString;

use clap::parser::ValueSource;

use crate::node;

#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Check before you publish whether nodes will verify a wheel, sdist, npm tarball or crate
    Check(Arguments),
    /// Publish rebuild attestations as static files, for other teams to trust
    Attest(Arguments),
}

#[derive(Debug, clap::Args)]
#[command(disable_help_flag = true)]
pub(crate) struct Arguments {
    /// Pass --help to list the arguments
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

/// Replaces this process with the node, so that signals and the exit code need no forwarding.
pub(crate) fn run(command: &Command, typed: &clap::ArgMatches) -> anyhow::Result<Infallible> {
    let (name, Arguments { arguments }) = match command {
        Command::Check(arguments) => ("check", arguments),
        Command::Attest(arguments) => ("attest", arguments),
    };
    let mut node = quorate_programs::in_current_directory(node::find("`quorate publish`")?)?;
    node.arg(name).args(arguments);
    // Clap takes the global options for itself if they come first.
    for option in ["format", "policy", "server"].into_iter().filter(|option| typed.value_source(option) == Some(ValueSource::CommandLine)) {
        node.arg(format!("--{option}")).args(typed.get_raw(option).into_iter().flatten());
    }
    #[cfg(unix)]
    let error = {
        use std::os::unix::process::CommandExt as _;
        node.arg0("quorate publish").exec()
    };
    #[cfg(not(unix))]
    let error = std::io::ErrorKind::Unsupported;
    anyhow::bail!("starting `{}`: {error}", node::PROGRAM)
}
