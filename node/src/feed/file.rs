//! Reads, extends and recovers the file of one feed. Checks the hash chain, not the signatures.
//!
//! `docs/spec/storage.md`, section "Journal files".

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use quorate_durable::{self as durable, Access, Draft, Flush};
use quorate_proto::dsse::Envelope;
use quorate_proto::entry::{EntryStatement, VerifiedEntry};
use quorate_proto::feed::{FeedHead, FeedPosition, FeedStep};
use quorate_proto::result::RESULT_ENVELOPE_BYTES_MAX;
use quorate_proto::verified::FeedItem;
use quorate_proto::{Digest, NodeId, OperatorId, Timestamp};

use super::record::{self, MAGIC, OWN_TAIL_MAGIC, Reader};
use super::{FeedError, dispute};
use crate::stored::StoredError;

/// The file of one feed. Its entries `first..next` are durable.
#[derive(Debug)]
pub(super) struct FeedFile {
    path: PathBuf,
    node: NodeId,
    head: FeedHead,
    /// The operator of the last entry.
    operator: Option<OperatorId>,
    entries: Vec<Entry>,
    /// Number of bytes that hold complete records. Bytes behind them are ignored and overwritten.
    length: u64,
    /// True after a write that failed and could not be undone. The file must be read again before it can grow.
    in_doubt: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Entry {
    digest: Digest,
    offset: u64,
    length: usize,
    pub(super) signed_at: Timestamp,
    /// The files that it names.
    pub(super) evidence: Box<[Digest]>,
}

impl Entry {
    /// The size of its record.
    pub(super) fn bytes(&self) -> u64 {
        (record::HEADER_BYTES + self.length) as u64
    }
}

/// Why a feed file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum FeedFileError {
    /// The disk failed.
    #[error("feed file `{path}`")]
    Io {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// An undamaged record that does not continue the chain.
    #[error("feed file `{path}`: entry {sequence} does not continue the chain: {reason}")]
    Broken {
        /// The file.
        path: PathBuf,
        /// The sequence number that was expected.
        sequence: u64,
        /// What is wrong with the record.
        reason: String,
    },
    /// A newer release wrote the file, or it is no feed file.
    #[error(transparent)]
    Stored(#[from] StoredError),
    /// An earlier write failed and could not be undone.
    #[error("feed file `{path}` may be damaged by a failed write: restart the node to read it again")]
    InDoubt {
        /// The file.
        path: PathBuf,
    },
}

impl FeedFileError {
    /// Whether the file's content is damaged, so that it has to come from elsewhere.
    pub(super) fn is_damage(&self) -> bool {
        match self {
            Self::Broken { .. } => true,
            Self::Stored(error) => error.is_foreign(),
            Self::Io { .. } | Self::InDoubt { .. } => false,
        }
    }
}

/// The result of reading a file.
pub(super) struct Opened {
    pub(super) file: FeedFile,
    /// Whether the file has all entries, except those that their author has removed.
    pub(super) is_authors: bool,
    /// Number of bytes behind the last complete record. They belong to an unfinished record, or are damaged.
    pub(super) tail_bytes: u64,
}

impl Opened {
    /// A feed without entries.
    pub(super) fn empty(path: PathBuf, node: NodeId) -> Self {
        Self { file: FeedFile::empty(path, node), is_authors: true, tail_bytes: 0 }
    }
}

/// Entries that continue a feed. The caller has verified them; they are not durable yet.
pub(super) struct Batch {
    head: FeedHead,
    operator: Option<OperatorId>,
    entries: Vec<Entry>,
    bytes: Vec<u8>,
}

impl FeedFile {
    /// Reads the file without changing it, and passes each statement to `visit`, with its digest. A missing file is an empty feed.
    pub(super) fn read(
        path: &Path,
        node: NodeId,
        mut visit: impl FnMut(EntryStatement, Digest) -> Result<(), FeedError>,
    ) -> Result<Opened, FeedError> {
        let Some(mut reader) = Reader::open(path).map_err(FeedFileError::from)? else { return Ok(Opened::empty(path.to_owned(), node)) };
        let is_tail = reader.magic.is_some_and(|magic| magic != MAGIC);
        let mut file = Self::empty(path.to_owned(), node);
        while let Some(record) = reader.next_record().map_err(|e| file.io(e))? {
            let sequence = file.head.next();
            let broken = |reason: String| FeedFileError::Broken { path: path.to_owned(), sequence, reason };
            let (digest, entry) = parse(record.content).map_err(broken)?;
            let position = entry.position();
            if let Some(previous) = position.previous.filter(|_| is_tail && file.entries.is_empty()) {
                file.head = FeedHead::behind(position.sequence, previous);
            }
            let FeedStep::Append(head) = file.head.step(&position, digest) else {
                return Err(broken(format!("it says that it has sequence {}", position.sequence)).into());
            };
            if position.node != node {
                return Err(broken(format!("it is of node {}", position.node)).into());
            }
            file.entries.push(Entry {
                digest,
                offset: record.offset as u64,
                length: record.content.len(),
                signed_at: dispute::signed_at(&entry),
                evidence: entry.evidence().into(),
            });
            (file.head, file.operator) = (head, Some(entry.operator()));
            visit(entry, digest)?;
        }
        // The first line of a tail must not stand before entry 0.
        if is_tail && file.entries.is_empty() {
            reader.good = 0;
        }
        file.length = reader.good as u64;
        let is_authors = file.first() == 0 || reader.magic == Some(OWN_TAIL_MAGIC);
        Ok(Opened { file, is_authors, tail_bytes: reader.tail_bytes() })
    }

    /// An empty feed. The first entry creates its file.
    pub(super) fn empty(path: PathBuf, node: NodeId) -> Self {
        Self { path, node, head: FeedHead::default(), operator: None, entries: Vec::new(), length: 0, in_doubt: false }
    }

    /// Cuts off the bytes behind the last complete record.
    pub(super) fn cut_tail(&self) -> Result<(), FeedFileError> {
        let file = OpenOptions::new().write(true).open(&self.path).map_err(|e| self.io(e))?;
        file.set_len(self.length).and_then(|()| file.sync_all()).map_err(|e| self.io(e))
    }

    pub(super) fn node(&self) -> NodeId {
        self.node
    }

    pub(super) fn head(&self) -> FeedHead {
        self.head
    }

    pub(super) fn operator(&self) -> Option<OperatorId> {
        self.operator
    }

    /// The sequence number of the oldest entry that is kept.
    pub(super) fn first(&self) -> u64 {
        self.head.next() - self.entries.len() as u64
    }

    /// The entries that are kept, the oldest first.
    pub(super) fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// The size of the file.
    pub(super) fn bytes(&self) -> u64 {
        self.length
    }

    /// Removes all but the newest `count` entries, of which there is at least one. `magic` is the first line of the new file.
    pub(super) fn keep_newest(&mut self, count: usize, magic: &[u8]) -> Result<(), FeedFileError> {
        let removed = self.entries.len().saturating_sub(count.max(1));
        if removed == 0 || self.in_doubt {
            return Ok(());
        }
        let begin = self.entries[removed].offset - record::HEADER_BYTES as u64;
        let draft = self.copy_from(begin, magic).map_err(|e| self.io(e))?;
        // After an error the name may lead to either file.
        self.in_doubt = true;
        draft.replace(&self.path, Flush::ContentAndName).map_err(|e| self.io(e))?;
        self.in_doubt = false;
        let shift = begin - magic.len() as u64;
        self.entries.drain(..removed);
        self.entries.iter_mut().for_each(|entry| entry.offset -= shift);
        self.length -= shift;
        Ok(())
    }

    fn copy_from(&self, begin: u64, magic: &[u8]) -> io::Result<Draft> {
        let (draft, mut old) = (Draft::new(durable::parent(&self.path), Access::Umask)?.write(magic)?, File::open(&self.path)?);
        old.seek(SeekFrom::Start(begin))?;
        io::copy(&mut old.take(self.length - begin), &mut draft.file())?;
        draft.file().sync_all()?;
        Ok(draft)
    }

    /// The digest of the envelope at `sequence`.
    pub(super) fn digest(&self, sequence: u64) -> Option<Digest> {
        self.entries.get(usize::try_from(sequence.checked_sub(self.first())?).ok()?).map(|entry| entry.digest)
    }

    /// Consecutive entries, starting with `from`, of at most `bytes_max` encoded bytes in total. If that entry is no longer kept,
    /// only the oldest one that is: it shows a peer that it must ask elsewhere.
    pub(super) fn items(&self, from: u64, bytes_max: usize) -> Result<Vec<FeedItem>, FeedFileError> {
        let start = usize::try_from(from.saturating_sub(self.first())).unwrap_or(usize::MAX).min(self.entries.len());
        let (mut left, count_max) = (bytes_max, if from < self.first() { 1 } else { usize::MAX });
        let wanted = self.entries[start..].iter().take(count_max).take_while(|entry| {
            let fits = left.checked_sub(entry.length);
            left = fits.unwrap_or(0);
            fits.is_some()
        });
        let wanted: Vec<&Entry> = wanted.collect();
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        let file = File::open(&self.path).map_err(|e| self.io(e))?;
        wanted.into_iter().map(|entry| self.item(&file, entry)).collect()
    }

    /// The entry with this sequence number, if it is kept and can be read.
    pub(super) fn item_at(&self, sequence: u64) -> Option<FeedItem> {
        let entry = self.entries.get(usize::try_from(sequence.checked_sub(self.first())?).ok()?)?;
        self.item(&File::open(&self.path).ok()?, entry).ok()
    }

    fn item(&self, file: &File, entry: &Entry) -> Result<FeedItem, FeedFileError> {
        let mut content = vec![0; entry.length];
        file.read_exact_at(&mut content, entry.offset).map_err(|e| self.io(e))?;
        let item = FeedItem::decode(&content).ok().filter(|item| Digest::of(&item.envelope) == entry.digest);
        item.ok_or_else(|| self.io(io::Error::new(io::ErrorKind::InvalidData, "an entry has changed on disk")))
    }

    /// An empty batch that continues this feed.
    pub(super) fn batch(&self) -> Batch {
        Batch { head: self.head, operator: self.operator, entries: Vec::new(), bytes: Vec::new() }
    }

    /// Makes a batch durable. After an error none of its entries count. If the failed write cannot be undone either, the file
    /// accepts no more entries until it is read again.
    pub(super) fn append(&mut self, batch: Batch) -> Result<(), FeedFileError> {
        if self.in_doubt {
            return Err(FeedFileError::InDoubt { path: self.path.clone() });
        }
        // Stays set if the function returns early, because the file may then hold a part of the batch.
        self.in_doubt = true;
        let begin = self.begin().map_err(|e| self.io(e))?;
        if let Err(error) = self.write(&begin.file, begin.at, &batch.bytes) {
            let undone = begin.file.set_len(self.length).and_then(|()| begin.file.sync_all());
            self.in_doubt = undone.is_err();
            return Err(self.io(error));
        }
        let moved = |entry: Entry| Entry { offset: begin.at + entry.offset, ..entry };
        self.entries.extend(batch.entries.into_iter().map(moved));
        self.length = begin.at + batch.bytes.len() as u64;
        (self.head, self.operator) = (batch.head, batch.operator);
        self.in_doubt = false;
        Ok(())
    }

    /// Opens the file for appending. Makes the first line and the name of a new file durable.
    fn begin(&self) -> io::Result<Begin> {
        let file = OpenOptions::new().create(true).truncate(false).write(true).open(&self.path)?;
        if self.length > 0 {
            return Ok(Begin { file, at: self.length });
        }
        // A file without a complete first line holds no entry.
        file.set_len(0)?;
        file.write_all_at(MAGIC, 0)?;
        file.sync_all()?;
        durable::sync_dir(self.path.parent().unwrap_or(Path::new(".")))?;
        Ok(Begin { file, at: MAGIC.len() as u64 })
    }

    #[expect(clippy::unused_self, reason = "reads as a step of `append`")]
    fn write(&self, mut file: &File, at: u64, bytes: &[u8]) -> io::Result<()> {
        file.seek(SeekFrom::Start(at))?;
        file.write_all(bytes)?;
        file.sync_data()
    }

    fn io(&self, source: io::Error) -> FeedFileError {
        FeedFileError::Io { path: self.path.clone(), source }
    }
}

struct Begin {
    file: File,
    at: u64,
}

impl Batch {
    /// Where an entry belongs if the batch is part of the feed.
    pub(super) fn step(&self, position: &FeedPosition, digest: Digest) -> FeedStep {
        self.head.step(position, digest)
    }

    /// The digest of the batch's entry at `sequence`, if the batch has one.
    pub(super) fn digest(&self, sequence: u64) -> Option<Digest> {
        let first = self.head.next() - self.entries.len() as u64;
        let index = usize::try_from(sequence.checked_sub(first)?).ok()?;
        self.entries.get(index).map(|entry| entry.digest)
    }

    /// Adds an entry. `head` is the head that [`Self::step`] returned for it.
    pub(super) fn push(&mut self, item: &FeedItem, verified: &VerifiedEntry, head: FeedHead) {
        let content = item.encode();
        let record = record::encode(&content);
        let offset = (self.bytes.len() + record.len() - content.len()) as u64;
        self.entries.push(Entry {
            digest: verified.digest(),
            offset,
            length: content.len(),
            signed_at: verified.signed_at(),
            evidence: verified.evidence().into(),
        });
        self.bytes.extend(record);
        (self.head, self.operator) = (head, Some(verified.operator()));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

/// Parses the content of a record. Returns the digest of its envelope, and its statement.
pub(super) fn parse(content: &[u8]) -> Result<(Digest, EntryStatement), String> {
    let item = FeedItem::decode(content).map_err(|e| e.to_string())?;
    let envelope = Envelope::parse(&item.envelope, RESULT_ENVELOPE_BYTES_MAX).map_err(|e| e.to_string())?;
    let entry = EntryStatement::parse(envelope.payload()).map_err(|e| e.to_string())?;
    Ok((envelope.digest(), entry))
}
