//! Feeds on disk: the newest part of the node's own feed and of all others, so that any peer can serve a node that is behind.
//!
//! In scope: durable appends, recovery, using each sequence number once, proofs of equivocation, and the list of evidence
//! files that results name. Out of scope: the network. `docs/spec/feed.md` is the specification.
//!
//! All functions here block. The mesh calls them through [`FeedStore`](quorate_gossip::FeedStore), which runs them on
//! threads that may block.

mod accusation;
mod dispute;
mod door;
mod file;
mod holds;
mod index;
mod intake;
mod own;
mod proofs;
pub mod record;
mod store;
#[cfg(test)]
mod tests;
mod trim;
mod trim_own;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use data_encoding::HEXLOWER;
use quorate_durable as durable;
use quorate_gossip::Accepted;
use quorate_gossip::wanted::Wanted;
use quorate_proto::claims::Claims;
use quorate_proto::entry::{EntryStatement, VerifiedEntry};
use quorate_proto::feed::{EquivocationProof, FeedPosition, FeedStep};
use quorate_proto::verified::{FeedItem, RejectError, VerifiedStatement};
use quorate_proto::witness_check::Claim;
use quorate_proto::{ArtifactId, Digest, FileName, NodeId, OperatorId, TaskId, Timestamp};
use quorate_tally::Policy;
use quorate_tally::crew::{Answers, Release};
use tokio::sync::watch;

use crate::blob::{BlobError, BlobStore};
use crate::migrate;
use crate::stored::StoredError;
pub use accusation::Grounds;
use door::Door;
pub use door::DoorError;
use file::FeedFile;
pub use file::FeedFileError;
use holds::Holds;
pub use holds::{Due, Promised, Step};
use index::Index;
use own::OwnFiles;
pub use own::begin;
use proofs::Proofs;
pub use quorate_tally::word::Word;
use trim::Evidence;

/// All feeds of a data folder. Clones share one state. The folder stays locked until the last clone is dropped.
#[derive(Clone, Debug)]
pub struct Feeds(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    data_dir: PathBuf,
    own: NodeId,
    own_files: OwnFiles,
    door: Door,
    blobs: BlobStore,
    state: Mutex<State>,
    began: Instant,
    halted: watch::Sender<Option<String>>,
    _lock: File,
}

#[derive(Debug)]
struct State {
    feeds: BTreeMap<NodeId, FeedFile>,
    proofs: Proofs,
    wanted: Wanted,
    index: Index,
    holds: Holds,
    claims: Claims,
    answers: Answers,
    /// The stored evidence that only results of other nodes name.
    evidence: Evidence,
    /// The evidence that the own feed names, with its disk space.
    own_evidence: Evidence,
}

/// The owner of a data folder.
#[derive(Clone, Copy, Debug)]
pub struct Own {
    /// The node whose feed is the own one.
    pub node: NodeId,
    /// The operator of the node.
    pub operator: OperatorId,
}

/// Why feeds cannot be opened, or the own feed cannot grow. No peer can cause these errors.
#[derive(Debug, thiserror::Error)]
pub enum FeedError {
    /// Another process uses the folder.
    #[error("data directory is held by another process, which locks `{path}`")]
    Locked {
        /// The lock file.
        path: PathBuf,
    },
    /// The folder has no mark for the own feed.
    #[error("data directory has no journal of {node}, so this key must not sign again: restore the directory, or create a new key")]
    NotBegun {
        /// The node.
        node: NodeId,
    },
    /// The own feed has lost entries that may have been published.
    #[error("own feed has {held} entries, but {published} may have been published: restore the feed file, or make a new key")]
    Lost {
        /// Number of entries in the file.
        held: u64,
        /// Number of entries that may have been published.
        published: u64,
    },
    /// Somebody has seen another history of the own key.
    #[error("this key must not sign any more: {reason}; make a new key")]
    Halted {
        /// What was seen.
        reason: String,
    },
    /// The mark does not hold a number.
    #[error("`{path}` is damaged: expected a number; restore the file, or make a new key")]
    Mark {
        /// The mark file.
        path: PathBuf,
    },
    /// The system returned no random bytes for a nonce.
    #[error("system returned no random bytes: {0}")]
    Random(String),
    /// The own entry would fail the checks of its receivers.
    #[error("peers would reject this node's entry as {}", .0.name())]
    Refused(#[source] DoorError),
    /// A newer release wrote the data folder or one of its files.
    #[error(transparent)]
    Stored(#[from] StoredError),
    /// A feed file cannot be used.
    #[error(transparent)]
    File(#[from] FeedFileError),
    /// The content store failed.
    #[error(transparent)]
    Blob(#[from] BlobError),
    /// The disk failed.
    #[error("data directory: `{path}`")]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
}

impl Feeds {
    /// Locks the folder and reads every feed. Cuts off entries that were never finished. Returns an error if the own feed
    /// has lost entries that may have been published.
    pub fn open(data_dir: &Path, own: Own, enrolled: BTreeSet<OperatorId>, blobs: BlobStore) -> Result<Self, FeedError> {
        let Own { node: own, operator } = own;
        let dir = own::feeds_dir(data_dir);
        fs::create_dir_all(&dir).map_err(|source| FeedError::Io { path: dir.clone(), source })?;
        let lock = own::lock(data_dir)?;
        // Before any other file is read: older files may have to change, and newer ones must stay as they are.
        migrate::run(data_dir)?;
        durable::sweep(&dir).map_err(|source| FeedError::Io { path: dir.clone(), source })?;
        let own_files = OwnFiles::new(data_dir, &own);
        if let Some(reason) = own_files.halted()? {
            return Err(FeedError::Halted { reason });
        }
        let own_path = dir.join(format!("{}.feed", own::stem(&own)));
        let mut state = State {
            feeds: BTreeMap::new(),
            proofs: Proofs::open(data_dir, &enrolled)?,
            wanted: Wanted::default(),
            index: Index::open(&own_path)?,
            holds: Holds::open(data_dir, operator, own)?,
            claims: Claims::new(own, operator),
            answers: Answers::default(),
            evidence: Evidence::default(),
            own_evidence: Evidence::default(),
        };
        state.load_own(own_path, own, &own_files)?;
        state.load_others(&dir, own)?;
        state.holds.loaded();
        state.find_evidence(own, &blobs);
        let inner = Inner {
            data_dir: data_dir.to_owned(),
            own,
            own_files,
            door: Door::new(enrolled),
            blobs,
            state: Mutex::new(state),
            began: Instant::now(),
            halted: watch::Sender::new(None),
            _lock: lock,
        };
        Ok(Self(Arc::new(inner)))
    }

    /// Signs the next own entry. `make` gets the entry's position and returns the item. Before it returns, it must make the
    /// files that the entry names durable.
    ///
    /// After `Ok` the entry is durable and may be published. After an error it must not be published.
    pub fn sign(&self, make: impl FnOnce(FeedPosition) -> Result<FeedItem, FeedError>) -> Result<FeedItem, FeedError> {
        let inner = &*self.0;
        let mut state = inner.lock();
        if let Some(reason) = inner.halted.borrow().clone() {
            return Err(FeedError::Halted { reason });
        }
        let feed = state.feed(inner, inner.own);
        let position = feed.head().position(inner.own);
        let item = make(position)?;
        let verified = inner.verify_own(&item, &position)?;
        let mut batch = feed.batch();
        let FeedStep::Append(head) = batch.step(&position, verified.digest()) else {
            return Err(FeedError::Refused(RejectError::BrokenChain(position.sequence).into()));
        };
        batch.push(&item, &verified, head);
        feed.append(batch)?;
        // The entry is durable from here on. The mark must rise before the caller publishes the entry: otherwise a crash could
        // lose the entry unnoticed, and another one would get its number.
        inner.own_files.publish(head.next())?;
        if let Some(result) = verified.result() {
            state.index.note(result.artifact().clone(), result.result());
            state.answers.saw(result.artifact(), result.result());
        }
        for digest in verified.evidence() {
            state.keep_as_own(digest, inner.blobs.size(digest));
            state.wanted.remove(digest);
        }
        state.claims.saw(&verified);
        state.holds.saw(&verified, now())?;
        Ok(item)
    }

    /// Tests whether [`Self::sign`] would accept the entry that `make` returns for the next position. Writes nothing.
    pub fn rehearse(&self, make: impl FnOnce(FeedPosition) -> Result<FeedItem, FeedError>) -> Result<(), FeedError> {
        let inner = &*self.0;
        let position = inner.lock().feed(inner, inner.own).head().position(inner.own);
        inner.verify_own(&make(position)?, &position).map(drop)
    }

    /// Decides the next step for a result that is ready: commit to it, wait, or sign it. A nonce is durable before it is
    /// returned.
    pub fn step(&self, due: &Due<'_>) -> Result<Step, FeedError> {
        self.0.lock().holds.step(due, now())
    }

    /// Whether [`Self::step`] may have a new answer for a task that was to wait until a time.
    pub fn is_due(&self, task: &TaskId, until: Timestamp, settle: Duration) -> bool {
        self.0.lock().holds.is_due(task, until, settle, now())
    }

    /// Build witnesses of others that own builds can be compared with. The longest waiting come first.
    pub fn claims(&self, count_max: usize) -> Vec<Claim> {
        self.0.lock().claims.ready(count_max)
    }

    /// Drops a claim that no own build can be compared with.
    pub fn forget(&self, claim: &Claim) {
        self.0.lock().claims.forget(claim);
    }

    /// Looks at what operators have said about recent releases. Blocks while an entry is written.
    pub fn answers<T>(&self, look: impl FnOnce(&Answers) -> T) -> T {
        look(&self.0.lock().answers)
    }

    /// The answers about a release, or one file of it, that a policy counts. Reads their results from the disk.
    pub fn counted_answers(&self, policy: &Policy, release: Release, file: Option<&FileName>) -> Answers {
        let state = self.0.lock();
        let equivocators: BTreeSet<_> = state.proofs.all().iter().map(EquivocationProof::operator).collect();
        state.answers.counted(policy, release, file, |node, sequence| {
            let result = VerifiedStatement::verify_item(&state.feeds.get(&node)?.item_at(sequence)?, policy.enrolled()).ok()?;
            (!equivocators.contains(&result.operator())).then_some(result)
        })
    }

    /// Whether the own feed has a result for exactly this file. Blocks while an entry is written.
    pub fn has_signed(&self, artifact: &ArtifactId) -> bool {
        self.0.lock().index.has(artifact)
    }

    /// Whether a result about this file would add to the own feed. Blocks while an entry is written.
    pub fn is_news(&self, artifact: &ArtifactId, word: Word) -> bool {
        self.0.lock().index.is_news(artifact, word)
    }

    /// Returns the envelope digest of the node's latest vote about a file, while its feed has that entry.
    pub(crate) fn latest_vote(&self, artifact: &ArtifactId) -> Option<quorate_proto::Digest> {
        let state = self.0.lock();
        let item = state.feeds.get(&self.0.own)?.item_at(state.index.sequence_of(artifact)?)?;
        Some(quorate_proto::Digest::of(&item.envelope))
    }

    /// Returns whether the node's latest result about a file is a finding of a build.
    pub(crate) fn rebuild_objects_to(&self, artifact: &ArtifactId) -> bool {
        self.0.lock().index.last_word(artifact).is_some_and(|word| word.rebuild_objects)
    }

    /// All files that the own feed has a result for, and whether the last vote has reproduced them. Blocks while an entry is written.
    pub fn signed(&self) -> BTreeMap<ArtifactId, bool> {
        self.0.lock().index.reproduced()
    }

    /// Replaces the operators whose entries are accepted from now on.
    pub fn enrol(&self, enrolled: BTreeSet<OperatorId>) {
        self.0.door.enrol(enrolled);
    }

    /// The node whose feed is the own one.
    pub fn own(&self) -> NodeId {
        self.0.own
    }

    /// The number of own entries, and the time of the last one. Blocks while an entry is written.
    pub fn own_end(&self) -> (u64, Option<Timestamp>) {
        let state = self.0.lock();
        let Some(feed) = state.feeds.get(&self.0.own) else { return (0, None) };
        (feed.head().next(), feed.entries().last().map(|entry| entry.signed_at))
    }

    /// The sequence number of the oldest own entry that was not removed. Blocks while an entry is written.
    pub(crate) fn own_first(&self) -> u64 {
        self.0.lock().feeds.get(&self.0.own).map_or(0, FeedFile::first)
    }

    /// The stored proofs of equivocation, at most one for each node.
    pub fn equivocations(&self) -> Vec<EquivocationProof> {
        self.0.lock().proofs.all()
    }

    /// Receives a reason when another history of the own key is seen. The node must stop then.
    pub fn halted(&self) -> watch::Receiver<Option<String>> {
        self.0.halted.subscribe()
    }

    /// Consecutive own entries, starting with `from`.
    pub fn own_items(&self, from: u64, bytes_max: usize) -> Result<Vec<FeedItem>, FeedError> {
        self.0.items(self.0.own, from, bytes_max)
    }

    /// Consecutive own entries, and the sequence number of the first. That is `from`, or the oldest entry if `from` was removed.
    pub(crate) fn own_items_since(&self, from: u64, bytes_max: usize) -> Result<(u64, Vec<FeedItem>), FeedError> {
        let state = self.0.lock();
        let Some(feed) = state.feeds.get(&self.0.own) else { return Ok((from, Vec::new())) };
        let from = from.max(feed.first());
        Ok((from, feed.items(from, bytes_max)?))
    }

    /// The folder of content-addressed files.
    pub fn blobs(&self) -> &BlobStore {
        &self.0.blobs
    }

    /// Verifies items and stores those that continue their feeds. Returns one outcome for each item. Items that were signed
    /// after `now` are rejected.
    pub fn accept_items(&self, items: &[FeedItem], now: Timestamp) -> Vec<Accepted> {
        intake::accept(&self.0, items, now)
    }
}

/// The nodes whose keys were made for this folder. Usually one: the node itself.
pub fn begun(data_dir: &Path) -> Result<Vec<NodeId>, FeedError> {
    migrate::check(data_dir)?;
    let dir = own::feeds_dir(data_dir);
    let failed = |source| FeedError::Io { path: dir.clone(), source };
    let mut nodes = Vec::new();
    for entry in fs::read_dir(&dir).map_err(failed)? {
        nodes.extend(node_of(&entry.map_err(failed)?.path(), ".mark"));
    }
    Ok(nodes)
}

/// Reads the statements that are kept of a feed, in order. Neither locks nor changes the folder.
pub fn read(data_dir: &Path, node: NodeId) -> Result<Vec<EntryStatement>, FeedError> {
    migrate::check(data_dir)?;
    let path = own::feeds_dir(data_dir).join(format!("{}.feed", own::stem(&node)));
    let mut entries = Vec::new();
    FeedFile::read(&path, node, |entry, _| {
        entries.push(entry);
        Ok(())
    })?;
    Ok(entries)
}

fn now() -> Timestamp {
    Timestamp::from(SystemTime::now())
}

impl State {
    fn load_own(&mut self, path: PathBuf, own: NodeId, files: &OwnFiles) -> Result<(), FeedError> {
        let published = files.published()?.ok_or(FeedError::NotBegun { node: own })?;
        let read = FeedFile::read(&path, own, |entry, digest| {
            if let EntryStatement::Result(statement) = &entry {
                self.index.note(statement.artifact(), &statement.predicate);
            }
            self.load(&entry, digest)
        });
        let opened = match read {
            // No entry can be found in the file. Whether that matters depends on the mark.
            Err(FeedError::File(FeedFileError::Stored(error))) if error.is_foreign() => file::Opened::empty(path, own),
            opened => opened?,
        };
        // A peer's copy may lack entries that the log lacks too.
        let held = if opened.is_authors { opened.file.head().next() } else { 0 };
        if held < published {
            return Err(FeedError::Lost { held, published });
        }
        if opened.tail_bytes > 0 {
            tracing::warn!(bytes = opened.tail_bytes, held, "own feed: cutting off an entry that was neither finished nor published");
            opened.file.cut_tail()?;
        }
        // A crash came between the last entry and its mark. The entry is complete, so it stays and is published now.
        if held != published {
            files.publish(held)?;
        }
        self.feeds.insert(own, opened.file);
        Ok(())
    }

    /// Adds everything that follows from a stored entry to the state.
    fn load(&mut self, entry: &EntryStatement, digest: Digest) -> Result<(), FeedError> {
        self.wanted.extend(entry.position().node, entry.evidence());
        self.holds.load(entry, digest)?;
        self.claims.load(entry, digest);
        if let EntryStatement::Result(statement) = entry {
            self.answers.saw(&statement.artifact(), &statement.predicate);
        }
        Ok(())
    }

    /// Reads the feeds of other nodes. Peers send again what a damaged file has lost.
    fn load_others(&mut self, dir: &Path, own: NodeId) -> Result<(), FeedError> {
        let failed = |source| FeedError::Io { path: dir.to_owned(), source };
        for entry in fs::read_dir(dir).map_err(failed)? {
            let path = entry.map_err(failed)?.path();
            let Some(node) = node_of(&path, ".feed").filter(|node| *node != own) else { continue };
            match FeedFile::read(&path, node, |entry, digest| self.load(&entry, digest)) {
                Ok(opened) => self.add_other_feed(opened)?,
                Err(FeedError::File(error)) if error.is_damage() => {
                    tracing::warn!(
                        %node, %error,
                        "feed file of another node is damaged: renaming it to `.broken` and fetching the feed again"
                    );
                    fs::rename(&path, path.with_extension("broken")).map_err(failed)?;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn add_other_feed(&mut self, opened: file::Opened) -> Result<(), FeedError> {
        if opened.tail_bytes > 0 {
            let held = opened.file.head().next();
            tracing::warn!(
                node = %opened.file.node(), held, bytes = opened.tail_bytes,
                "feed of another node: cutting off its damaged end, which peers send again"
            );
            opened.file.cut_tail()?;
        }
        self.feeds.insert(opened.file.node(), opened.file);
        Ok(())
    }

    fn feed(&mut self, inner: &Inner, node: NodeId) -> &mut FeedFile {
        self.feeds.entry(node).or_insert_with(|| {
            let path = own::feeds_dir(&inner.data_dir).join(format!("{}.feed", own::stem(&node)));
            FeedFile::empty(path, node)
        })
    }
}

impl Inner {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs the checks of a receiver, so that no entry is written that peers would reject.
    fn verify_own(&self, item: &FeedItem, position: &FeedPosition) -> Result<VerifiedEntry, FeedError> {
        let own = self.door.verify(item, now()).map_err(FeedError::Refused)?;
        if own.position() == *position { Ok(own) } else { Err(FeedError::Refused(RejectError::ForeignFeed(own.position().node).into())) }
    }

    fn items(&self, node: NodeId, from: u64, bytes_max: usize) -> Result<Vec<FeedItem>, FeedError> {
        let state = self.lock();
        Ok(state.feeds.get(&node).map(|feed| feed.items(from, bytes_max)).transpose()?.unwrap_or_default())
    }
}

/// Parses the node from the name of its file.
fn node_of(path: &Path, ending: &str) -> Option<NodeId> {
    let hex = path.file_name()?.to_str()?.strip_suffix(ending)?;
    NodeId::from_bytes(HEXLOWER.decode(hex.as_bytes()).ok()?.try_into().ok()?).ok()
}
