//! Recovery: brings index, log and published files into line, at a start and after a failed write.
//!
//! Three sources decide, in this order: stage files say which leaves come next, the index says which are committed, and tiles
//! and entry bundles hold everything before. What contradicts them stops the coordinator, because a guess could sign a second
//! history. `docs/spec/storage.md`, section "Recovery".

use std::fs;
use std::io;

use bytes::Bytes;
use quorate_tlog::TreeHead;
use quorate_tlog::tile::TILE_WIDTH;

use super::index::{EmbeddedIndex, Layers};
use super::publisher::Publisher;
use super::{Embedded, FRESH_ROWS};
use crate::store::StoreError;
use crate::store::batch::{Batch, BatchParts, Census, Effects, Ledger};
use crate::store::files::Point;
use crate::store::index::{Index, Order, Rows};
use crate::store::log::{Log, sign};
use crate::store::resume::checked_bundle;
use crate::store::rows;
use crate::store::stage::{self, Stage};
use crate::store::writer::Writer;

/// Entry bundles that a rebuild replays as one batch.
const REBUILD_BUNDLES: u64 = 8;

impl Writer {
    /// Brings the store into line with what is on disk. Idempotent.
    pub(in crate::store) fn recover_embedded(&mut self, embedded: &Embedded) -> Result<(), StoreError> {
        let was_damaged = self.store.damaged().is_some();
        match self.bring_into_line(embedded) {
            // A damaged row file was met on the way: now that it is known, all rows are derived again first.
            Err(_) if !was_damaged && self.store.damaged().is_some() => self.bring_into_line(embedded),
            outcome => outcome,
        }
    }

    fn bring_into_line(&mut self, embedded: &Embedded) -> Result<(), StoreError> {
        // An error of the last settling needs no look: what is on disk decides.
        let _ = embedded.await_settling();
        let stages = stage::read_all(&self.store.paths)?;
        self.store.disk.forget_spares();
        stage::remove_scratch(&self.store.paths).map_err(StoreError::io("removing leftovers of interrupted writes"))?;
        // Fresh rows of this process stay in memory, because readers go on meanwhile.
        let mut held = embedded.index.folded()?.max(self.log.size());
        let committed = embedded.index.head()?;
        let published = self.published_heads()?;
        refuse_lost_history(published.last(), committed.size.max(stages.last().map_or(0, Stage::end)))?;

        let base = stages.first().map_or(committed, |stage| TreeHead { size: stage.start, root: stage.root });
        self.log = Log::resume(&base, self.store.log())?;
        *embedded.folder.publisher() = Publisher::at(base.size, &self.store.paths);
        let (done, next): (Vec<_>, Vec<_>) = stages.into_iter().partition(|stage| stage.end() <= committed.size);
        for stage in &done {
            self.republish(embedded, stage)?;
        }
        if self.log.head() != committed {
            return Err(StoreError::Resume(format!("stage files lead to size {}, committed is {}", self.log.size(), committed.size)));
        }
        self.note = if committed.size == 0 { Bytes::new() } else { sign(&self.key, committed)? };
        let damaged = self.store.damaged();
        if damaged.is_some() {
            tracing::info!(leaves = committed.size, "deriving all index rows from the log again");
            self.fill_index(&embedded.index, committed)?;
            held = committed.size;
        }
        for stage in &done {
            let leaves = (stage.start..).zip(stage.leaves()).map(|(leaf, entry)| (leaf, entry.as_bytes()));
            self.learn(leaves)?;
        }
        self.store.reader.publish(self.log.published(self.note.clone()));
        self.take_up_index(&done, held, committed.size)?;
        self.load_census()?;
        self.load_equivocations()?;
        self.load_drills()?;
        self.load_declarations()?;
        for stage in &next {
            self.commit_staged(stage)?;
        }
        published.into_iter().try_for_each(|head| self.refuse_second_root(head))?;
        self.rewrite_checkpoint()?;
        if damaged.is_some() {
            // Terms of evidence do not follow from leaves, but from the files that leaves name.
            self.adopt_blobs()?;
            tracing::info!("the index is whole again");
        }
        self.settle()
    }

    /// Derives the rows of committed batches that the index does not have. It has those of leaves before `held`.
    fn take_up_index(&mut self, done: &[Stage], mut held: u64, committed: u64) -> Result<(), StoreError> {
        self.ledger = self.load_ledger()?;
        for stage in done {
            if stage.start != held {
                continue;
            }
            let (rows, effects) = self.replay(stage)?;
            self.add_rows(rows)?;
            self.ledger.nodes.extend(effects.nodes);
            held = stage.end();
        }
        if held == committed {
            return Ok(());
        }
        Err(StoreError::Resume(format!("the index has rows up to size {held} of {committed}, and no stage file for the rest: {REBUILD}")))
    }

    fn replay(&self, stage: &Stage) -> Result<(Rows, Effects), StoreError> {
        let mut batch = Batch::new(&self.ledger, &self.store.index, stage.start);
        for leaf in stage.leaves() {
            batch.replay(leaf.clone())?;
        }
        let BatchParts { rows, effects, .. } = batch.into_parts();
        Ok((rows, effects))
    }

    /// The published checkpoint and the one that waits for witnesses, the smaller first. One that cannot be read is passed
    /// over: they are written without a sync, so a power cut may have emptied them.
    fn published_heads(&self) -> Result<Vec<TreeHead>, StoreError> {
        let mut heads = Vec::new();
        for path in [self.store.paths.checkpoint(), self.store.paths.waiting_checkpoint()] {
            match fs::read(path) {
                Ok(note) => heads.extend(self.head_of(&note).ok().filter(|head| head.size > 0)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(StoreError::io("reading the checkpoint")(error)),
            }
        }
        heads.sort_by_key(|head| head.size);
        Ok(heads)
    }

    /// Writes the tiles and bundles of a committed batch again, since they may not have reached the disk.
    fn republish(&mut self, embedded: &Embedded, stage: &Stage) -> Result<(), StoreError> {
        self.expect_next(stage)?;
        let grown = self.log.grow(stage)?;
        let published = embedded.folder.publisher().publish_tiles(&self.store.disk, &self.store.paths, &[grown.batch_files(stage.start)]);
        published.map_err(StoreError::io("publishing a batch"))?;
        self.log = grown.log;
        Ok(())
    }

    /// Commits a batch that was staged only. Its leaves come next, even if their senders were told of a failure.
    fn commit_staged(&mut self, stage: &Stage) -> Result<(), StoreError> {
        self.expect_next(stage)?;
        let (rows, effects) = self.replay(stage)?;
        let durable = self.finish(stage, rows, effects)?;
        self.publish(vec![durable]).map(drop)
    }

    fn expect_next(&self, stage: &Stage) -> Result<(), StoreError> {
        let head = self.log.head();
        if (stage.start, stage.root) == (head.size, head.root) {
            return Ok(());
        }
        Err(StoreError::Resume(format!("a stage file begins at {}, the log ends at {}", stage.start, head.size)))
    }

    fn rewrite_checkpoint(&mut self) -> Result<(), StoreError> {
        let writing = StoreError::io("writing the checkpoint");
        if self.note.is_empty() {
            // An empty log has a checkpoint too, so that followers can begin at the beginning.
            let note = sign(&self.key, TreeHead::empty())?;
            self.store.reader.publish(self.log.published(note));
            return Ok(());
        }
        let path = self.store.paths.newest_checkpoint();
        if fs::read(&path).is_ok_and(|held| held == self.note) {
            return Ok(());
        }
        self.store.disk.write_durable(Point::Publish, &path, &self.note).map_err(writing)
    }

    fn load_census(&self) -> Result<(), StoreError> {
        let mut census = Census::default();
        for row in self.store.index.scan(rows::LISTING_PREFIX, Order::Ascending) {
            let (_, state, flags) = rows::read_listing(&row?.1)?;
            census.add(state, flags);
        }
        *self.store.lock_census() = census;
        Ok(())
    }

    /// Fills an empty index from the log, up to the first stage file. [`Self::recover`] continues from there: for an empty index
    /// no stage file is committed.
    pub(in crate::store) fn rebuild(&mut self, embedded: &Embedded) -> Result<(), StoreError> {
        let stages = stage::read_all(&self.store.paths)?;
        let published = self.published_heads()?.pop();
        let first = stages.first().map(|stage| TreeHead { size: stage.start, root: stage.root });
        let head = first.or(published).unwrap_or_else(TreeHead::empty);
        let end = stages.last().map_or(head.size, Stage::end);
        if published.is_some_and(|published| published.size > end) {
            return Err(StoreError::Resume(
                "stage files end before the published checkpoint: restore the missing ones from a backup".to_owned(),
            ));
        }
        if head.size == 0 && stages.is_empty() && self.store.paths.log().join("tile").exists() {
            return Err(StoreError::Resume("there are tiles, but no checkpoint and no stage file: restore one of them".to_owned()));
        }
        self.log = Log::resume(&head, self.store.log())?;
        self.store.reader.publish(self.log.published(Bytes::new()));
        self.fill_index(&embedded.index, head)
    }

    /// Derives all rows of the log of `head`, and puts them in the place of those that the index has. Readers go on with
    /// the old rows until the new ones are durable. Complexity: every entry of the log is verified once more.
    fn fill_index(&self, index: &EmbeddedIndex, head: TreeHead) -> Result<(), StoreError> {
        let rebuilt = index.beside()?;
        let size = head.size;
        let rows = Index(rebuilt.clone());
        let bundles = size.div_ceil(u64::from(TILE_WIDTH));
        let mut ledger = Ledger::default();
        for first in (0..bundles).step_by(usize::try_from(REBUILD_BUNDLES).unwrap_or(1)) {
            let mut batch = Batch::new(&ledger, &rows, first * u64::from(TILE_WIDTH));
            for bundle in first..(first + REBUILD_BUNDLES).min(bundles) {
                checked_bundle(self.store.log(), bundle, size)?.into_iter().try_for_each(|entry| batch.replay(entry))?;
            }
            let BatchParts { rows, effects, .. } = batch.into_parts();
            rebuilt.add(rows);
            ledger.nodes.extend(effects.nodes);
            if rebuilt.fresh_rows() >= FRESH_ROWS {
                self.fold(&rebuilt, size)?;
            }
        }
        self.fold(&rebuilt, size)?;
        Ok(index.replace_rows(&rebuilt, head)?)
    }

    fn fold(&self, rebuilt: &Layers, size: u64) -> Result<(), StoreError> {
        rebuilt.freeze();
        Ok(rebuilt.fold(&self.store.disk, size)?)
    }
}

/// The way out of an index that is older than the log.
const REBUILD: &str = "move the directory `index` away, so that it is rebuilt from the log";

/// Refuses an index and stage files that are older than the published log, such as those of a backup: going on from them would
/// sign a second history.
fn refuse_lost_history(published: Option<&TreeHead>, known: u64) -> Result<(), StoreError> {
    match published {
        Some(published) if published.size > known => Err(StoreError::Resume(format!(
            "the published checkpoint (size {}) is ahead of the index (size {known}): {REBUILD}",
            published.size
        ))),
        _ => Ok(()),
    }
}
