//! The cache of rendered verdicts, and the stream of new ones. The writer updates both when it publishes a batch. Readers of the log
//! share the verdicts that they have read.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::dsse::Envelope;
use quorate_proto::entry::EntryStatement;
use quorate_proto::order::way::ORDERED_WITHOUT;
use quorate_proto::result::RebuildResult;
use quorate_proto::statement::{Predicate as _, predicate_type};
use quorate_proto::{ArtifactId, Digest};
use quorate_tally::VerdictSummary;
use quorate_tlog::bundle::ENTRY_BYTES_MAX;
use tokio::sync::{Semaphore, SemaphorePermit, broadcast, watch};

use crate::store::cache::Bounded;
use crate::store::leaf::{self, LeafError};
use crate::store::{Store, StoreError, VerdictView};

/// Number of rendered answers in the cache, a few KiB each.
const RENDERED_KEPT: usize = 8_192;

/// How long the cache keeps an answer that nobody asks for.
const RENDERED_KEPT_FOR: Duration = Duration::from_mins(2);

/// Number of verdicts that wait for a slow watcher. The stream of a slower one ends with an error.
const WATCHERS_BEHIND_MAX: usize = 1_024;

/// Number of log entries in the cache, a few KiB for each that is a verdict. Readers at the end of the log all want the same ones.
const LOGGED_KEPT: usize = 512;

/// Readers of the log that read at the same time. The others wait.
const READERS_MAX: usize = 8;

/// The cache and the stream.
#[derive(Debug)]
pub struct Views {
    verdicts: Bounded<Digest, Rendered>,
    stream: broadcast::Sender<VerdictEvent>,
    /// Log entries, with their content if it can be news.
    logged: Bounded<u64, Option<Logged>>,
    readers: Semaphore,
    stopping: watch::Sender<bool>,
}

/// A rendered verdict on an artifact. Its digest is published in one slot only, so the digest alone finds it.
#[derive(Clone, Debug)]
pub struct Rendered {
    /// The artifact.
    pub artifact: Arc<ArtifactId>,
    /// The answer's body.
    pub body: Bytes,
}

/// A log entry that can be news.
#[derive(Clone, Debug)]
pub(crate) enum Logged {
    Verdict(Arc<VerdictView>),
    Declaration(Arc<VerifiedDeclaration>),
    /// A requested build of this artifact that went without some release.
    BuildWithout(Arc<ArtifactId>),
}

/// A message to watchers.
#[derive(Clone, Debug)]
pub enum VerdictEvent {
    /// A verdict was published.
    Published(Arc<VerdictView>),
    /// Verdicts may have been published without a message. The list of verdicts has them.
    Gap,
}

impl Default for Views {
    fn default() -> Self {
        Self {
            verdicts: Bounded::brief(RENDERED_KEPT, RENDERED_KEPT_FOR),
            stream: broadcast::channel(WATCHERS_BEHIND_MAX).0,
            logged: Bounded::new(LOGGED_KEPT),
            readers: Semaphore::new(READERS_MAX),
            stopping: watch::Sender::new(false),
        }
    }
}

impl Views {
    /// Returns the cached verdict on an artifact.
    pub fn verdict(&self, artifact: &Digest) -> Option<Rendered> {
        self.verdicts.get(artifact)
    }

    /// Returns the number to give to [`Self::keep_verdict`]. Call it before the verdict is read from the store.
    pub fn epoch(&self) -> u64 {
        self.verdicts.epoch()
    }

    /// Caches a rendered verdict, unless a verdict was removed from the cache since `epoch`. It may be out of date then.
    pub fn keep_verdict(&self, epoch: u64, rendered: Rendered) {
        self.verdicts.put_since(epoch, rendered.artifact.digest, rendered);
    }

    /// Returns a stream of the verdicts from now on.
    pub fn watch(&self) -> broadcast::Receiver<VerdictEvent> {
        self.stream.subscribe()
    }

    /// Reads the verdict, declaration or requested build in a published log entry. `None`: the entry is something else.
    pub(crate) fn logged(&self, store: &Store, leaf: u64) -> Result<Option<Logged>, StoreError> {
        if let Some(known) = self.logged.get(&leaf) {
            return Ok(known);
        }
        let bytes = store.log().leaf(leaf).map_err(|source| StoreError::Io { activity: "reading a log entry", source })?;
        let envelope = Envelope::parse(&bytes, ENTRY_BYTES_MAX).ok();
        let payload = envelope.as_ref().map_or_default(Envelope::payload);
        // Nothing but the type is parsed at first, because most entries are no news.
        let view = match predicate_type(payload).ok() {
            Some(kind) if kind == RebuildResult::TYPE && String::from_utf8_lossy(payload).contains(ORDERED_WITHOUT) => {
                match leaf::unverified_entry(&bytes)? {
                    EntryStatement::Result(statement) => Some(Logged::BuildWithout(Arc::new(statement.artifact()))),
                    EntryStatement::Commitment(_) | EntryStatement::Check(_) => None,
                }
            }
            Some(kind) if kind == VerdictSummary::TYPE => Some(Logged::Verdict(Arc::new(store.verdict_at(leaf)?))),
            Some(kind) if Declaration::is_type(&kind) => {
                Some(Logged::Declaration(Arc::new(VerifiedDeclaration::verify(&bytes).map_err(LeafError::Declaration)?)))
            }
            _ => None,
        };
        self.logged.put(leaf, view.clone());
        Ok(view)
    }

    /// Waits until this reader of the log may read.
    pub(crate) async fn turn(&self) -> SemaphorePermit<'_> {
        self.readers.acquire().await.expect("nobody closes it")
    }

    /// Ends the streams that begin at a place in the log. Otherwise they would keep the process from stopping.
    pub(crate) fn stop(&self) {
        self.stopping.send_replace(true);
    }

    pub(crate) fn stopping(&self) -> watch::Receiver<bool> {
        self.stopping.subscribe()
    }

    pub(crate) fn forget(&self, artifacts: impl Iterator<Item = Digest>) {
        let artifacts: Vec<_> = artifacts.collect();
        self.verdicts.remove(&artifacts);
    }

    pub(crate) fn forget_all(&self) {
        self.verdicts.clear();
    }

    /// Tells watchers that they may have missed verdicts.
    pub(crate) fn tell_of_a_gap(&self) {
        // Fails only without watchers.
        let _ = self.stream.send(VerdictEvent::Gap);
    }

    pub(crate) fn announce(&self, store: &Store, verdicts: impl IntoIterator<Item = u64>) {
        if self.stream.receiver_count() == 0 {
            return;
        }
        for leaf in verdicts {
            match store.verdict_at(leaf) {
                Ok(view) => {
                    // Fails only without watchers.
                    let _ = self.stream.send(VerdictEvent::Published(Arc::new(view)));
                }
                Err(error) => {
                    tracing::error!(error = &error as &dyn std::error::Error, "a published verdict cannot be read");
                    self.tell_of_a_gap();
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn watchers_learn_of_verdicts_that_were_published_without_a_message() {
        let views = Views::default();
        let mut watcher = views.watch();
        views.tell_of_a_gap();
        assert!(matches!(watcher.recv().await, Ok(VerdictEvent::Gap)));
    }
}
