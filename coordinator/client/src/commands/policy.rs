//! Writes and analyses the user's policy, explains its verdicts, and exports its log and the log's key.

pub(crate) mod check;
pub(crate) mod doctor;
pub(crate) mod init;
pub(crate) mod key;
mod roots;
pub(crate) mod tlog;
pub(crate) mod update;

use std::path::PathBuf;

#[derive(Debug, clap::Subcommand)]
pub(crate) enum PolicyCommand {
    /// Write a first policy: the coordinator's, or one with operators that you name
    Init(init::Args),
    /// Adopt the coordinator's operators or Sigstore's trust roots, after you confirm
    Update(update::Args),
    /// List the smallest groups of operators that could fake or block a verdict
    Doctor,
}

/// `export tlog-policy` and `export log-key`.
#[derive(Debug, clap::Args)]
pub(crate) struct Export {
    /// Write to this file [default: stdout]
    #[arg(short, long, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
}
