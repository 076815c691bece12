//! Reads a data folder for `check`, without writing to it.

use std::sync::Arc;

use quorate_proto::entry::EntryStatement;
use quorate_proto::{ArtifactId, Digest};
use quorate_tally::share::Kind;
use quorate_tlog::{Entry, Hash, TilePath, TileReader as _, TreeHead};

use super::folder::Folder;
use super::index::EmbeddedIndex;
use super::refuse_shared;
use crate::store::files::Paths;
use crate::store::index::Index;
use crate::store::leaf::{self, Leaf};
use crate::store::leaves::{LeafReader, Published};
use crate::store::log::unverified_head;
use crate::store::resume::checked_bundle;
use crate::store::rows::{self, ArtifactKey, Entering, ShareRow, SlotKey, VerdictRow};
use crate::store::{StoreError, migrate, stage, writer};

/// A locked data folder. Nobody writes to it while this value exists.
pub struct Inspection {
    paths: Paths,
    embedded: EmbeddedIndex,
    index: Index,
    reader: LeafReader,
    _lock: std::fs::File,
}

impl Inspection {
    /// Locks the data folder and opens its index as it is. Every block of rows is read.
    pub fn open(paths: &Paths) -> Result<Self, StoreError> {
        migrate::version(paths)?;
        let lock = writer::lock(paths)?;
        refuse_shared(paths)?;
        let embedded = EmbeddedIndex::open_as_it_is(&paths.index())?;
        let reader = LeafReader::new(paths, Arc::new(Folder::new(paths)));
        Ok(Self { paths: paths.clone(), index: embedded.index(), embedded, reader, _lock: lock })
    }

    /// Size and root of the committed log.
    pub fn committed(&self) -> Result<TreeHead, StoreError> {
        Ok(self.embedded.head()?)
    }

    /// The signed checkpoint of the committed log. `None` until it is published: the register has no signature.
    pub fn committed_note(&self) -> Result<Option<Vec<u8>>, StoreError> {
        let committed = Some(self.committed()?);
        let mut notes = [self.paths.checkpoint(), self.paths.waiting_checkpoint()].into_iter().filter_map(|path| std::fs::read(path).ok());
        Ok(notes.find(|note| unverified_head(note) == committed))
    }

    /// Size of the log up to which the index has rows on disk. Rows of later leaves follow from stage files.
    pub fn folded(&self) -> Result<u64, StoreError> {
        Ok(self.embedded.folded()?)
    }

    /// For every stage file: the position of its first leaf, the root before it, and its leaves.
    pub fn stages(&self) -> Result<Vec<(u64, Hash, Vec<Entry>)>, StoreError> {
        let stages = stage::read_all(&self.paths)?;
        Ok(stages.into_iter().map(|stage| (stage.start, stage.root, stage.leaves().to_vec())).collect())
    }

    /// The entries of a bundle in a log of this size. They match their tile.
    pub fn bundle(&self, index: u64, size: u64) -> Result<Vec<Entry>, StoreError> {
        checked_bundle(&self.reader, index, size)
    }

    /// A tile's bytes.
    pub fn tile(&self, path: &TilePath) -> Result<Vec<u8>, StoreError> {
        self.reader.read_tile(path).map_err(StoreError::io("reading a tile"))
    }

    /// Checks that every published leaf before `folded` has its rows. Returns the numbers of results and verdicts.
    /// Rows of an earlier release are not read, because the next start replaces them.
    pub fn check_rows(&self, published: &TreeHead, folded: u64) -> Result<(u64, u64), StoreError> {
        let (mut results, mut verdicts) = (0, 0);
        let mut bundle = 0;
        let mut leaf = 0;
        let (end, has_rows) = (published.size.min(folded), self.embedded.rows.folded()?.is_some());
        while leaf < end {
            let left = usize::try_from(end - leaf).unwrap_or(usize::MAX);
            for entry in self.bundle(bundle, published.size)?.iter().take(left) {
                match Leaf::read(entry.as_bytes())? {
                    other if !has_rows => {
                        results += u64::from(matches!(other, Leaf::Result(_)));
                        verdicts += u64::from(matches!(other, Leaf::Verdict(_)));
                    }
                    Leaf::Result(_) => results += u64::from(self.check_entry(leaf, entry.as_bytes())?),
                    Leaf::Commitment(_) | Leaf::Check(_) => {
                        self.check_entry(leaf, entry.as_bytes())?;
                    }
                    Leaf::Verdict(statement) => {
                        verdicts += 1;
                        self.check_verdict(leaf, &statement.predicate.verdict.artifact)?;
                    }
                    Leaf::Comparison(_) => self.check_comparison(leaf, entry.as_bytes())?,
                    Leaf::Drill => self.check_drill(leaf)?,
                    Leaf::Declaration | Leaf::Outside => self.check_declaration(leaf, entry.as_bytes())?,
                    Leaf::Certificate(_) | Leaf::Policy(_) => {}
                }
                leaf += 1;
            }
            bundle += 1;
        }
        self.reader.publish(Published { head: *published, note: bytes::Bytes::new(), edge: None });
        Ok((results, verdicts))
    }

    /// Checks that an entry stands in its feed, and a result also in its slot if its operator's share had room. Returns false for the
    /// second history of a node, which stands in neither.
    fn check_entry(&self, index: u64, bytes: &[u8]) -> Result<bool, StoreError> {
        let wrong = |what| wrong(index, what);
        let entry = leaf::unverified_entry(bytes)?;
        let position = entry.position();
        let chunk = self.index.get(&rows::feed_chunk(position.node, position.sequence))?.unwrap_or_default();
        let row = rows::FeedRow::read(&chunk, position.sequence).ok_or_else(|| wrong("it is not in its feed"))?;
        if row.leaf != index {
            let proof =
                self.index.get(&rows::equivocation(position.node))?.ok_or_else(|| wrong("its feed has another entry in its place"))?;
            let known = rows::EquivocationRow::read(&proof)?.leaves.contains(&index);
            return if known { Ok(false) } else { Err(wrong("its feed has another entry in its place")) };
        }
        let EntryStatement::Result(statement) = entry else { return Ok(true) };
        let (slot, operator) = (SlotKey::of(&statement.artifact().slot), statement.predicate.operator);
        let value = self.index.get(&rows::share(slot, Kind::Result, operator))?.unwrap_or_default();
        let share = ShareRow::read(&value)?;
        let entering = Entering { leaf: index, certificate: row.certificate, kind: Kind::Result, node: position.node, bytes: bytes.len() };
        if share.has(index) || !share.before(index).take(entering) { Ok(true) } else { Err(wrong("it is not in its slot")) }
    }

    fn check_comparison(&self, index: u64, bytes: &[u8]) -> Result<(), StoreError> {
        let row = self.index.get(&rows::comparison::logged(Digest::of(bytes)))?.unwrap_or_default();
        if row == index.to_be_bytes() { Ok(()) } else { Err(wrong(index, "it is not among the comparisons")) }
    }

    fn check_drill(&self, index: u64) -> Result<(), StoreError> {
        let known = self.index.contains(&rows::drill(index))?;
        if known { Ok(()) } else { Err(wrong(index, "it is not among the drills")) }
    }

    fn check_declaration(&self, index: u64, bytes: &[u8]) -> Result<(), StoreError> {
        let row = self.index.get(&rows::declaration(Digest::of(bytes)))?.unwrap_or_default();
        let known = rows::leaf_at_end(&row)? == index;
        if known { Ok(()) } else { Err(wrong(index, "it is not among the declarations")) }
    }

    /// Checks that the verdict in force on the artifact is this one or a later one.
    fn check_verdict(&self, index: u64, artifact: &ArtifactId) -> Result<(), StoreError> {
        let value = self.index.get(&rows::verdict(&ArtifactKey::of(artifact)))?.unwrap_or_default();
        let row = VerdictRow::read(&value)?;
        let lists = [rows::LISTING_PREFIX.to_vec(), rows::history_prefix(&artifact.slot.package)];
        let mut listed = true;
        for list in lists {
            listed &= self.index.contains(&rows::listing(&list, row.leaf))?;
        }
        if row.leaf >= index && listed { Ok(()) } else { Err(wrong(index, "the verdict is not listed")) }
    }
}

fn wrong(leaf: u64, what: &str) -> StoreError {
    StoreError::Resume(format!("index rows of log entry {leaf} are wrong: {what}"))
}
