//! The instructions that the node gives process 1 of a sandbox.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// Instructions for process 1, as JSON in its argument list. The command can read them, so they hold no secret.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct InitSpec {
    pub(super) relay: Option<RelaySpec>,
    pub(super) process_count_max: u64,
    pub(super) file_bytes_max: u64,
}

/// The port on which the relay listens, and the socket to which it connects.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct RelaySpec {
    pub(super) socket: PathBuf,
    pub(super) port: u16,
}
