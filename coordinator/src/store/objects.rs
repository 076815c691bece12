//! The object store: holds tiles, entry bundles, checkpoints and evidence, each under a name.
//!
//! The embedded store has them as files of the data folder, and a shared store in a bucket. The names are the same.

use std::fmt;
use std::io;
use std::ops::Range;

use bytes::Bytes;
use quorate_tlog::TreeHead;

use super::StoreError;
use super::files::Disk;

/// The tiles and entry bundles of one committed batch.
pub(super) struct BatchFiles<'a> {
    /// The position of its first leaf.
    pub(super) start: u64,
    /// Size and root of the log with this batch.
    pub(super) head: TreeHead,
    /// Names inside of `log/`, and contents.
    pub(super) files: &'a [(String, Vec<u8>)],
}

/// What an object store requires of its users.
#[derive(Clone, Copy, Debug)]
pub(super) struct ObjectRules {
    pub(super) put_time: PutTime,
    pub(super) failed_put: FailedPut,
    /// How long a look-up waits for a verdict that is committed but not published yet.
    pub(super) publication_wait_ms: u32,
    pub(super) late_verdict: LateVerdict,
}

/// When the files of a batch are put.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PutTime {
    BeforeAcknowledgement,
    /// The files of several batches may be put together.
    AfterAcknowledgement,
}

/// What follows if a file of evidence cannot be put.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FailedPut {
    /// This file is refused, and the others are kept.
    RefusesFile,
    /// No row is written for any of the files, and the writer recovers.
    StopsWriter,
}

/// The answer about a verdict that is still not published after the wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LateVerdict {
    Missing,
    /// The client is asked to try again.
    Unavailable,
}

/// An object store. Every call blocks. The methods for the log take names inside of `log/`.
pub(super) trait Objects: fmt::Debug + Send + Sync {
    fn rules(&self) -> ObjectRules;

    /// Reads a file of evidence.
    fn get(&self, name: &str) -> io::Result<Option<Vec<u8>>>;

    /// Writes a file of evidence durably.
    fn put(&self, disk: &Disk, name: &str, bytes: &[u8]) -> io::Result<()>;

    /// Whether a file of evidence is there. A store in which looking is slow asks `is_indexed` instead.
    fn holds(&self, name: &str, is_indexed: &dyn Fn() -> bool) -> bool;

    /// Reads a tile or an entry bundle.
    fn get_log_file(&self, name: &str) -> io::Result<Bytes>;

    /// Reads a range of bytes from a full entry bundle.
    fn get_log_range(&self, name: &str, range: Range<u32>) -> io::Result<Vec<u8>>;

    /// Reads a tile or an entry bundle, or a wider one that begins with the same bytes. `published` names such a file of the published
    /// tree, if there is one.
    fn get_log_file_or_wider(&self, name: &str, published: Option<&str>) -> io::Result<Bytes>;

    /// Announces that these full entry bundles will be read soon.
    fn prefetch(&self, names: &mut dyn Iterator<Item = String>);

    /// Writes the files of consecutive batches, and then `note`, the checkpoint of the last one.
    fn put_batches(&self, disk: &Disk, batches: &[BatchFiles<'_>], note: &Bytes) -> Result<(), StoreError>;

    /// Writes the cosigned checkpoint of a log of `size` to the place from which it is served.
    fn put_cosigned(&self, disk: &Disk, size: u64, note: &Bytes) -> io::Result<()>;
}

/// The error about a file or leaf that is not there.
pub(super) fn missing(what: String) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, what)
}
