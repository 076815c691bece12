//! Guards the own feed, so that no sequence number is used twice. Three files beside the feed serve this:
//!
//! - The *lock* admits one process.
//! - The *mark* is the number of entries that may have been published. `key init` creates it. It rises after an entry is
//!   durable, and before the entry is published. If the feed is shorter than its mark, entries are lost, and the node signs
//!   nothing.
//! - The *halt* records that somebody has seen another history of the key. It is permanent.

use std::fs::{self, File, OpenOptions};
use std::path::{Path, PathBuf};
use std::time::Duration;

use data_encoding::HEXLOWER;
use quorate_durable as durable;
use quorate_proto::NodeId;
use rustix::fs::{FlockOperation, flock};

use super::FeedError;
use crate::migrate;

/// The mark and the halt of one node.
#[derive(Clone, Debug)]
pub(super) struct OwnFiles {
    mark: PathBuf,
    halt: PathBuf,
}

/// The folder of feed files.
pub(super) fn feeds_dir(data_dir: &Path) -> PathBuf {
    data_dir.join("feeds")
}

/// The name of a node's files, without the extension.
pub(super) fn stem(node: &NodeId) -> String {
    HEXLOWER.encode(node.as_bytes())
}

/// How often a lock is tried, and the pause between two tries. A child process keeps the lock of its parent from `fork` to
/// `exec`, so a lock may be free a moment later.
const LOCK_TRIES: u32 = 20;
const LOCK_PAUSE: Duration = Duration::from_millis(10);

/// Locks the data folder for this process until the file is dropped.
pub(super) fn lock(data_dir: &Path) -> Result<File, FeedError> {
    let path = data_dir.join("lock");
    let failed = |source| FeedError::Io { path: path.clone(), source };
    let file = OpenOptions::new().create(true).truncate(false).write(true).open(&path).map_err(failed)?;
    for _ in 0..LOCK_TRIES {
        match flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => return Ok(file),
            Err(rustix::io::Errno::WOULDBLOCK) => std::thread::sleep(LOCK_PAUSE),
            Err(error) => return Err(failed(error.into())),
        }
    }
    Err(FeedError::Locked { path })
}

/// Begins the feed of a new key by creating its mark. Returns an error if the mark exists.
pub fn begin(data_dir: &Path, node: &NodeId) -> Result<(), FeedError> {
    migrate::check(data_dir)?;
    let dir = feeds_dir(data_dir);
    fs::create_dir_all(&dir).map_err(|source| FeedError::Io { path: dir.clone(), source })?;
    let mark = OwnFiles::new(data_dir, node).mark;
    durable::create(&mark, b"0\n", 0o644).map_err(|source| FeedError::Io { path: mark, source })
}

impl OwnFiles {
    pub(super) fn new(data_dir: &Path, node: &NodeId) -> Self {
        let dir = feeds_dir(data_dir);
        Self { mark: dir.join(format!("{}.mark", stem(node))), halt: dir.join(format!("{}.halt", stem(node))) }
    }

    /// The number of entries that may have been published; `None` if the folder has no mark.
    pub(super) fn published(&self) -> Result<Option<u64>, FeedError> {
        let text = read(&self.mark)?;
        let parse = |text: String| text.trim_end().parse().map_err(|_| FeedError::Mark { path: self.mark.clone() });
        text.map(parse).transpose()
    }

    /// Durably allows the first `next` entries to be published.
    pub(super) fn publish(&self, next: u64) -> Result<(), FeedError> {
        durable::replace(&self.mark, format!("{next}\n").as_bytes()).map_err(|source| FeedError::Io { path: self.mark.clone(), source })
    }

    /// The reason why this key must not sign any more, if there is one.
    pub(super) fn halted(&self) -> Result<Option<String>, FeedError> {
        Ok(read(&self.halt)?.map(|text| text.trim_end().to_owned()))
    }

    /// Forbids this key to sign, permanently.
    pub(super) fn halt(&self, reason: &str) -> Result<(), FeedError> {
        durable::replace(&self.halt, format!("{reason}\n").as_bytes()).map_err(|source| FeedError::Io { path: self.halt.clone(), source })
    }
}

fn read(path: &Path) -> Result<Option<String>, FeedError> {
    durable::found(fs::read_to_string(path)).map_err(|source| FeedError::Io { path: path.to_owned(), source })
}
