//! The command line. Each subcommand has a module with its `Args` and its `run`.
//!
//! Data goes to stdout, messages go to stderr. Exit codes:
//! - 0: success;
//! - 1: a difference or a broken rule was found;
//! - 2: wrong use, a failure, or something that the command needs is missing;
//! - 3: not enough evidence.

use std::io::{self, IsTerminal as _};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand, ValueEnum};
use tracing_subscriber::EnvFilter;

mod attest;
mod audit;
mod check;
mod company;
mod data_dir;
mod definition;
mod doctor;
mod engine;
mod enqueue;
mod environment;
mod feed;
mod help;
mod key;
mod links;
mod operator;
mod peers;
mod queue;
mod rebuild;
mod run;
mod setup;
mod toolchains;
mod watch;
mod worker;
mod workers;

/// Exit code for wrong use and for failures.
const FAILED: u8 = 2;

/// Rebuild published packages, compare them with the originals, and sign attestations
#[derive(Parser)]
#[command(name = "quorate-node", version, propagate_version = true)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

// The hidden commands do the work of `quorate scan --rebuild` and `quorate publish`.
#[derive(Subcommand)]
enum Command {
    /// Create a node, join a network if invited, and start the node
    ///
    /// Existing files are never changed. If the command is interrupted, run it again to resume.
    Setup(setup::Args),
    /// Rebuild the packages in lock files on this machine, and compare them with the published ones
    #[command(hide = true)]
    Audit(audit::Args),
    /// Publish rebuild attestations as static files, for other teams to trust
    #[command(subcommand, hide = true)]
    Attest(attest::Command),
    /// Check before you publish whether nodes will verify a wheel, sdist, npm tarball or crate
    ///
    /// If not, the command prints what to change. It signs and uploads nothing, and needs no token.
    #[command(hide = true)]
    Check(check::Args),
    /// Rebuild one published file, without signing the result
    Rebuild(rebuild::Args),
    /// Run the node, which rebuilds releases and shares the results
    Run(run::Args),
    /// Run a worker, which builds for a node and holds no signing key
    Worker(worker::Args),
    /// Invite, list and remove the workers of a node
    Workers(workers::Args),
    /// Add a release to a node's queue; the node may be stopped
    Enqueue(enqueue::Args),
    /// List a node's jobs, with their failed attempts
    Queue(queue::Args),
    /// Check build definitions, which override inferred settings
    #[command(subcommand)]
    Definition(definition::Command),
    /// List the entries in a node's journal, one on each line
    Feed(feed::Args),
    /// Export a rebuild attestation as a link file for `in-toto-verify`
    Links(links::Args),
    /// List the peers of a running node
    Peers(peers::Args),
    /// Show missing journal entries, and conflicting signed histories
    SyncStatus(peers::Args),
    /// Create an operator's root key, and certify nodes with it
    #[command(subcommand)]
    Operator(operator::Command),
    /// Create a node's key
    #[command(subcommand)]
    Key(key::Command),
    /// Show and compare the environments in which builds run
    #[command(subcommand)]
    Environment(environment::Command),
    /// Show the state of the watched registries
    #[command(subcommand)]
    Watch(watch::Command),
    /// List, fetch and remove cached build tools
    #[command(subcommand)]
    Toolchains(toolchains::Command),
    /// Check whether this machine can rebuild, and say what to install
    Doctor(doctor::Args),
}

/// The format of the output. Its variants have no doc comments: with them, clap prints four lines for each option.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    Human,
    Json,
}

/// Parses the command line and runs the command. Prints an error once, with its causes, on stderr.
pub(crate) fn main() -> ExitCode {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    if let Some(code) = quorate_manual::intercept(Cli::command) {
        return code;
    }
    let (cli, matches) =
        match help::in_groups(Cli::command()).try_get_matches().and_then(|matches| Ok((Cli::from_arg_matches(&matches)?, matches))) {
            Ok(parsed) => parsed,
            Err(error) => {
                let _ = error.print();
                return if error.use_stderr() { ExitCode::from(FAILED) } else { ExitCode::SUCCESS };
            }
        };
    start_logging(&cli.command);
    let checked = matches.subcommand_matches("audit").map_or(Ok(()), quorate_audit::check_paths);
    match checked.and_then(|()| runtime(cli.command)) {
        Ok(code) => code,
        Err(error) if is_broken_pipe(&error) => ExitCode::SUCCESS,
        Err(error) => {
            quorate_manual::say!("error: {error:#}");
            ExitCode::from(FAILED)
        }
    }
}

fn runtime(command: Command) -> anyhow::Result<ExitCode> {
    tokio::runtime::Builder::new_multi_thread().enable_all().build()?.block_on(dispatch(command))
}

async fn dispatch(command: Command) -> anyhow::Result<ExitCode> {
    match command {
        Command::Setup(args) => setup::run(args).await,
        Command::Audit(args) => audit::run(args).await,
        Command::Attest(command) => attest::run(command).await,
        Command::Check(args) => Box::pin(check::run(args)).await,
        Command::Rebuild(args) => rebuild::run(args).await,
        Command::Run(args) => run::run(args).await,
        Command::Worker(args) => worker::run(args).await,
        Command::Workers(args) => workers::run(args),
        Command::Enqueue(args) => enqueue::run(args),
        Command::Queue(args) => queue::run(&args),
        Command::Definition(command) => definition::run(command).await,
        Command::Feed(args) => feed::run(&args),
        Command::Links(args) => links::run(&args),
        Command::Peers(args) => peers::peers(&args),
        Command::SyncStatus(args) => peers::sync_status(&args),
        Command::Operator(command) => operator::run(command),
        Command::Key(command) => key::run(command),
        Command::Environment(command) => environment::run(command).await,
        Command::Watch(command) => watch::run(&command),
        Command::Toolchains(command) => toolchains::run(command).await,
        Command::Doctor(args) => doctor::run(args).await,
    }
}

/// The default cache folder: `quorate` in the user's cache folder. `None` if there is no home folder.
fn cache_home() -> Option<PathBuf> {
    quorate_audit::user_folder("XDG_CACHE_HOME", ".cache")
}

/// The folder for data that the user keeps: `quorate` in the user's data folder. `None` if there is no home folder.
fn data_home() -> Option<PathBuf> {
    user_folder("XDG_DATA_HOME", ".local/share", "quorate")
}

/// The folder `name` where `variable` says, else below the home folder.
fn user_folder(variable: &str, below_home: &str, name: &str) -> Option<PathBuf> {
    let folder = std::env::var_os(variable).map(PathBuf::from);
    let folder = folder.or_else(|| Some(PathBuf::from(std::env::var_os("HOME")?).join(below_home)));
    folder.map(|folder| folder.join(name))
}

/// Writes to stdout. Returns an error if the reader has closed it, where `print!` would panic.
fn print(text: &str) -> io::Result<()> {
    use std::io::Write as _;
    io::stdout().write_all(text.as_bytes())
}

/// Writes logs to stderr. `RUST_LOG` selects them. `libp2p_kad` warns of every start without peers, which is normal for the first node.
fn start_logging(command: &Command) {
    let usual = match command {
        // News would tear their own lines apart.
        Command::Attest(_) | Command::Audit(_) | Command::Setup(_) => "warn,rustls_platform_verifier=off",
        _ => "warn,libp2p_kad=error,libp2p_gossipsub=error,rustls_platform_verifier=off,quorate_node=info,quorate_gossip=info",
    };
    let chosen = std::env::var("RUST_LOG").ok().and_then(|filter| EnvFilter::try_new(with_engine(&filter)).ok());
    let filter = chosen.unwrap_or_else(|| EnvFilter::new(with_engine(usual)));
    tracing_subscriber::fmt().with_env_filter(filter).with_writer(io::stderr).with_ansi(io::stderr().is_terminal()).init();
}

/// Applies the directives for `quorate_node` to the engine too, and those for either of them to the source comparison.
///
/// Directives that name a crate itself come last, and so they win.
fn with_engine(filter: &str) -> String {
    let engine = filter.replace("quorate_node", "quorate_engine").replace("::workshop", "::build_dir").replace("::ladder", "::fallback");
    let comparison = engine.replace("quorate_engine::resolve", "quorate_inspect").replace("quorate_engine", "quorate_inspect");
    format!("{comparison},{engine},{filter}")
}

/// Replaces control characters. Strangers wrote some of the text in errors, and it could send commands to the terminal.
fn clean(text: &str) -> String {
    text.chars().map(|c| if c.is_control() && c != '\n' { '\u{fffd}' } else { c }).collect()
}

/// Whether the reader of stdout closed it early, as `head` does. That is a success.
fn is_broken_pipe(error: &anyhow::Error) -> bool {
    error.chain().filter_map(|cause| cause.downcast_ref::<io::Error>()).any(|cause| cause.kind() == io::ErrorKind::BrokenPipe)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    #[test]
    fn the_command_line_is_consistent() {
        super::Cli::command().debug_assert();
    }

    #[test]
    fn a_log_filter_for_the_node_covers_the_engine() {
        for (filter, is_logged) in [
            ("", false),
            ("warn", false),
            ("warn,quorate_node=info", true),
            ("info,quorate_node=off", false),
            ("quorate_node::workshop=info", true),
            ("quorate_node::sandbox=info", false),
            ("quorate_engine=warn,quorate_node=info", false),
        ] {
            let parsed = super::EnvFilter::try_new(super::with_engine(filter)).expect("a valid filter");
            let _guard = tracing::subscriber::set_default(tracing_subscriber::fmt().with_env_filter(parsed).finish());
            assert_eq!(tracing::enabled!(target: "quorate_engine::build_dir", tracing::Level::INFO), is_logged, "{filter}");
        }
    }
}
