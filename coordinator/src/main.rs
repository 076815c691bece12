//! The daemon `quorate-coordinator`.

use std::io::IsTerminal as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context as _;
use clap::{CommandFactory as _, Parser, Subcommand, ValueEnum};
use quorate_coordinator::commands::check::check;
use quorate_coordinator::commands::{
    Location, backup, contact, drill, invitations, invite, moving, policy, publisher, receiver, remove, setup, volunteer, watch,
};
use quorate_coordinator::config::make_log;
use quorate_coordinator::daemon::{Ended, FirstSignature, run_file};
use quorate_coordinator::peers::old_copy::OldCopy;
use quorate_coordinator::store::files::Paths;
use quorate_coordinator::verdicts::drill::AskError;

#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Collect rebuild attestations, count their votes, and publish verdicts in a transparency log.
#[derive(Parser)]
#[command(name = "quorate-coordinator", version)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
    /// Format of the log messages on stderr. `RUST_LOG` filters them, as in `RUST_LOG=warn`.
    #[arg(long, global = true, value_enum, default_value = "text", env = "QUORATE_LOG_FORMAT")]
    log_format: LogFormat,
}

#[derive(Clone, Copy, ValueEnum)]
enum LogFormat {
    Text,
    Json,
}

#[derive(Subcommand)]
enum Command {
    /// Create a coordinator with its transparency log, print an invitation, and start it.
    Setup(setup::Arguments),
    /// Create a data directory with a new transparency log, and print the log's public key.
    Init {
        /// The data directory.
        #[arg(long)]
        dir: PathBuf,
        /// The log's origin, such as `quorate.example/log`.
        #[arg(long)]
        origin: String,
    },
    /// Run the coordinator.
    Run {
        #[command(flatten)]
        location: Location,
        /// Sign even if no known peer, witness or mirror has answered. Never use this after restoring a backup.
        #[arg(long)]
        alone: bool,
    },
    /// Print a single-use invitation token for a new operator.
    Invite(invite::Arguments),
    /// List or withdraw invitations.
    Invitations(invitations::Arguments),
    /// Remove an operator from the network.
    Remove(remove::Arguments),
    /// Allow, list, promote or remove volunteers, who rebuild without a vote.
    Volunteer(volunteer::Arguments),
    /// Say on the dashboard how to reach you.
    Contact(contact::Arguments),
    /// Change the list of packages that nodes rebuild.
    Watch(watch::Arguments),
    /// Print or replace the current policy.
    Policy(policy::Arguments),
    /// Import attestations that operators publish as files.
    Publisher(publisher::Arguments),
    /// Add, list or remove alert destinations.
    Receiver(receiver::Arguments),
    /// Enable or disable the transparency log's backup.
    Backup(backup::Arguments),
    /// Move the transparency log to or from a shared store. Stop the coordinator first.
    Move(moving::Arguments),
    /// Verify the transparency log's root hash and the index. Stop the coordinator first.
    Check {
        #[command(flatten)]
        location: Location,
    },
    /// Run canary tests, which detect operators that report a match for a tampered file.
    Drill(drill::Arguments),
}

fn main() -> ExitCode {
    // Some dependency graphs compile in two providers. Then rustls has no default, and panics at the first connection.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    if let Some(code) = quorate_manual::intercept(Arguments::command) {
        return code;
    }
    let arguments = Arguments::parse();
    start_logging(arguments.log_format);
    match dispatch(arguments.command) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            if let Some(hint) = hint(&error) {
                eprintln!("hint: {hint}");
            }
            ExitCode::from(2)
        }
    }
}

/// Writes log lines to stderr, with colours only where a person reads them.
fn start_logging(format: LogFormat) {
    let unwanted = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    let lines = tracing_subscriber::fmt()
        .with_env_filter(
            tracing_subscriber::EnvFilter::try_from_default_env()
                .unwrap_or_else(|_| "info,libp2p_kad=error,libp2p_gossipsub=error,fjall=warn,lsm_tree=warn".into()),
        )
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal() && !unwanted);
    match format {
        LogFormat::Text => lines.init(),
        LogFormat::Json => lines.json().init(),
    }
}

fn dispatch(command: Command) -> anyhow::Result<()> {
    match command {
        Command::Setup(arguments) => setup::run(&arguments),
        Command::Init { dir, origin } => init(&dir, &origin),
        Command::Run { location, alone } => {
            let config = location.config()?;
            let first = if alone { FirstSignature::Alone } else { FirstSignature::Confirmed };
            match tokio::runtime::Runtime::new().context("starting the runtime")?.block_on(run_file(&config, first))? {
                Ended::Told | Ended::PolicyChanged => Ok(()),
                Ended::Deposed => {
                    tracing::warn!("another front end has taken over: starting again, to follow it");
                    Err(start_again()).context("starting again")
                }
            }
        }
        Command::Invite(arguments) => invite::run(&arguments),
        Command::Invitations(arguments) => invitations::run(&arguments),
        Command::Remove(arguments) => remove::run(&arguments),
        Command::Volunteer(arguments) => volunteer::run(&arguments),
        Command::Contact(arguments) => contact::run(&arguments),
        Command::Watch(arguments) => watch::run(&arguments),
        Command::Policy(arguments) => policy::run(&arguments),
        Command::Publisher(arguments) => publisher::run(&arguments),
        Command::Receiver(arguments) => receiver::run(&arguments),
        Command::Backup(arguments) => backup::run(&arguments),
        Command::Move(arguments) => moving::run(&arguments),
        Command::Check { location } => {
            let dir = location.data_dir()?;
            let report = check(&Paths::new(&dir)).with_context(|| format!("checking `{}`", dir.display()))?;
            println!("{report}");
            Ok(())
        }
        Command::Drill(arguments) => drill::run(arguments),
    }
}

/// Begins this process anew, with the same arguments. So it keeps no state from its time as sequencer, and a supervisor notices nothing.
/// This run has found the data folder current, so the next one need not ask again. Returns only if that fails.
fn start_again() -> std::io::Error {
    let mut arguments = std::env::args_os();
    let name = arguments.next().unwrap_or_default();
    // An update may have removed the program's file.
    let program = std::env::current_exe().ok().filter(|path| path.exists()).unwrap_or_else(|| "/proc/self/exe".into());
    std::process::Command::new(program).arg0(name).args(arguments.filter(|word| word != "--alone")).arg("--alone").exec()
}

fn init(dir: &Path, origin: &str) -> anyhow::Result<()> {
    std::fs::create_dir_all(dir).with_context(|| format!("creating `{}`", dir.display()))?;
    println!("{}", make_log(dir, origin)?);
    Ok(())
}

fn hint(error: &anyhow::Error) -> Option<&'static str> {
    use quorate_coordinator::config::ConfigError;
    use quorate_coordinator::store::StoreError;
    use quorate_coordinator::store::index::IndexError;
    if let Some(StoreError::Locked(_)) = error.downcast_ref() {
        return Some("another quorate-coordinator runs on this data directory");
    }
    if let Some(StoreError::Index(IndexError::Damaged { .. })) = error.downcast_ref() {
        return Some("start the coordinator: it derives the index from the log again, which loses nothing");
    }
    if error.downcast_ref::<OldCopy>().is_some() {
        return Some("put a newer copy of the log in its place: docs/backup.md, section \"Restore a coordinator\"");
    }
    if let Some(AskError::Silent { .. }) = error.downcast_ref() {
        return Some("only a running coordinator can log canary tests: start it, and name its data directory with --dir");
    }
    if error.chain().filter_map(|cause| cause.downcast_ref::<std::io::Error>()).any(is_full) {
        return Some("free some space on the disk and start again: nothing that was acknowledged is lost");
    }
    match error.downcast_ref() {
        Some(ConfigError::File { .. }) => Some("paths in a configuration are relative to the directory of the file"),
        Some(ConfigError::KeyForm(_)) => Some("make a key with `quorate-coordinator init`"),
        _ => None,
    }
}

fn is_full(error: &std::io::Error) -> bool {
    matches!(error.kind(), std::io::ErrorKind::StorageFull | std::io::ErrorKind::QuotaExceeded)
}
