//! The commit rule: stage, swap, sign, acknowledge, publish, settle.
//!
//! Each batch has two durable writes: the stage file, and the new size and root in the register. Results are acknowledged after both,
//! and published after that. Index rows go to a file later, before the stage file is removed. After a failure the outcome of a batch
//! is in doubt: [`Writer::recover`] settles it from the files on disk, as a start does.
//! `docs/spec/coordinator-storage.md`, section "Commit rule".

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::sync::{Arc, PoisonError};
use std::thread::{self, JoinHandle};

use bytes::Bytes;
use quorate_proto::feed::EquivocationProof;
use quorate_proto::{Digest, OperatorId};
use quorate_tally::{Declarations, Drills};
use quorate_tlog::{Entry, TreeHead};
use rustix::fs::{FlockOperation, flock};

use super::batch::{Batch, Effects, Ledger};
use super::embedded::index::{Embedded, Layers};
use super::files::{Disk, Paths};
use super::index::{Index, IndexError, Order, Rows, Rung};
use super::leaf::Leaf;
use super::log::{Grown, Log, LogKey, Publisher, Unsettled, sign};
use super::rows::{self, SlotKey};
use super::stage::Stage;
use super::{Backend, Store, StoreError, migrate};

/// Number of fresh rows at which they are folded. Each takes about 200 bytes of memory, and twice as much during the fold.
pub(super) const FRESH_ROWS: usize = 131_072;

/// The amount to settle at which the writer waits, in percent of that at which settling is due.
const BEHIND_PERCENT: u64 = 200;

/// How much the thread that settles steps back behind the others: it gets about a third of what one of them gets.
const SETTLING_NICE: i32 = 5;

/// The only writer of a data folder.
pub struct Writer {
    pub(super) store: Arc<Store>,
    pub(super) key: LogKey,
    pub(super) ledger: Ledger,
    pub(super) log: Log,
    pub(super) note: Bytes,
    pub(super) publisher: Publisher,
    /// The thread that settles, if one runs.
    settling: Option<JoinHandle<Result<(), StoreError>>>,
}

/// A durable batch. It may be acknowledged.
#[must_use = "a durable batch has to be published"]
pub(crate) struct Durable {
    start: u64,
    grown: Option<Grown>,
    effects: Effects,
}

impl Durable {
    /// The position of its first leaf.
    pub(crate) fn start(&self) -> u64 {
        self.start
    }
}

impl Writer {
    /// Locks the data folder, brings it to this release's version, and recovers it from whatever state a crash left.
    pub fn open(paths: Paths, key: LogKey) -> Result<(Self, Rung), StoreError> {
        refuse_shared(&paths)?;
        Self::open_folder(paths, key)
    }

    /// The same, although the folder says that its log is in a shared store.
    pub(super) fn open_folder(paths: Paths, key: LogKey) -> Result<(Self, Rung), StoreError> {
        let (disk, lock) = prepare(&paths)?;
        for folder in [paths.log(), paths.stage()] {
            fs::create_dir_all(folder).map_err(StoreError::io("preparing the data folder"))?;
        }
        let (embedded, rung) = Embedded::open(&paths.index())?;
        let mut writer = Self::of(Store::new(paths, disk, Backend::Folder(embedded), lock), key)?;
        if rung == Rung::Rebuild {
            writer.rebuild()?;
        }
        writer.recover()?;
        writer.store.resume_shown(fs::read(writer.store.paths.checkpoint()).unwrap_or_default(), writer.key.signer.verifier());
        Ok((writer, rung))
    }

    /// A writer that knows nothing of the log yet.
    pub(super) fn of(store: Store, key: LogKey) -> Result<Self, StoreError> {
        let log = Log::resume(&TreeHead::empty(), store.log())?;
        let (ledger, publisher) = (Ledger::default(), Publisher::default());
        Ok(Self { store: Arc::new(store), key, ledger, log, note: Bytes::new(), publisher, settling: None })
    }

    /// The store that all readers share.
    pub fn store(&self) -> &Arc<Store> {
        &self.store
    }

    /// An empty batch.
    pub(crate) fn batch(&self) -> Batch<'_> {
        self.batch_on(&self.store.index)
    }

    /// An empty batch over the rows of [`Store::prepared`].
    pub(crate) fn batch_on<'w>(&'w self, index: &'w Index) -> Batch<'w> {
        Batch::new(&self.ledger, index, self.log.size())
    }

    /// Makes a batch durable. After an error its outcome is in doubt, and the caller must [`recover`](Self::recover).
    pub(crate) fn commit(&mut self, (leaves, rows, effects): (Vec<Entry>, Rows, Effects)) -> Result<Durable, StoreError> {
        if leaves.is_empty() {
            self.add_rows(rows)?;
            return Ok(Durable { start: self.log.size(), grown: None, effects });
        }
        let stage = Stage::new(self.log.head(), leaves);
        if self.store.shared().is_none() {
            stage.write(&self.store.disk, &self.store.paths).map_err(StoreError::io("staging a batch"))?;
        }
        self.finish(&stage, rows, effects)
    }

    /// Adds rows that come without leaves. A crash may lose them.
    pub(super) fn add_rows(&self, rows: Rows) -> Result<(), StoreError> {
        match &self.store.backend {
            Backend::Folder(embedded) => embedded.rows.add(rows),
            Backend::Shared(shared) => shared.add_rows(&self.store.disk, self.log.head(), &rows)?,
        }
        Ok(())
    }

    /// The second half of a commit. Recovery runs it alone for a batch whose stage file it has found.
    pub(super) fn finish(&mut self, stage: &Stage, rows: Rows, effects: Effects) -> Result<Durable, StoreError> {
        let grown = self.log.grow(stage)?;
        let heads = [self.log.head(), grown.log.head()];
        match &self.store.backend {
            Backend::Folder(embedded) => embedded.commit(&self.store.disk, heads, rows)?,
            Backend::Shared(shared) => {
                let mut census = self.store.census();
                census.apply(&effects);
                shared.commit(&self.store.disk, heads, Some(stage), &rows, &census)?;
            }
        }
        // Only now: whoever loses the swap has signed nothing.
        let note = sign(&self.key, grown.log.head())?;
        if let Some(shared) = self.store.shared() {
            // Before the acknowledgement, so that a database from a backup loses nothing.
            shared.publish(&self.store, stage.start, &grown, &note)?;
        }
        self.note = note;
        self.log = grown.log.clone();
        self.ledger.nodes.extend(effects.nodes.iter().map(|(node, state)| (*node, state.clone())));
        Ok(Durable { start: stage.start, grown: Some(grown), effects })
    }

    /// Publishes durable batches. They must be all that are not published yet, in their order.
    pub(crate) fn publish(&mut self, mut batches: Vec<Durable>) -> Result<Vec<Effects>, StoreError> {
        for Durable { effects, .. } in &mut batches {
            let told = effects.drills.iter().chain(&effects.declarations);
            for (slot, leaf) in self.learn(told.map(|(leaf, envelope)| (*leaf, envelope.as_slice())))? {
                effects.dirty.entry(slot).or_insert(leaf);
            }
        }
        let grown: Vec<_> = batches.iter().filter_map(|durable| Some((durable.start, durable.grown.as_ref()?))).collect();
        if !grown.is_empty() {
            if self.store.shared().is_none() {
                let published = self.publisher.publish(&self.store.disk, &self.store.paths, &grown, &self.note);
                published.map_err(StoreError::io("publishing a batch"))?;
            }
            self.store.reader.publish(self.log.published(self.note.clone()));
        }
        let effects = batches.into_iter().map(|durable| self.take_effect(durable.effects)).collect::<Result<_, _>>()?;
        self.settle_if_due()?;
        Ok(effects)
    }

    fn take_effect(&self, mut effects: Effects) -> Result<Effects, StoreError> {
        for (leaf, signature) in &effects.signatures {
            self.store.signatures.put(*leaf, *signature);
        }
        for (leaf, statement) in &effects.statements {
            self.store.statements.put(*leaf, Arc::clone(statement));
        }
        for (leaf, commitment) in &effects.commitments {
            self.store.commitments.put(*leaf, Arc::clone(commitment));
        }
        for (leaf, check) in &effects.checks {
            self.store.checks.put(*leaf, Arc::clone(check));
        }
        self.store.lock_census().apply(&effects);
        if !effects.caught.is_empty() {
            effects.exposed = self.learn_equivocations(effects.caught.iter().map(|node| Ok(rows::equivocation(*node))))?;
        }
        Ok(effects)
    }

    /// Settles when it cannot wait for a quiet moment. An error may be that of an earlier settling, or of a reader that has met
    /// a damaged index: either way the caller has to [`recover`](Self::recover).
    pub(crate) fn settle_if_due(&mut self) -> Result<(), StoreError> {
        self.refuse_damage()?;
        let Backend::Folder(embedded) = &self.store.backend else { return Ok(()) };
        let rows = 100 * embedded.rows.fresh_rows() as u64 / FRESH_ROWS as u64;
        let fullness = rows.max(self.publisher.fullness_percent());
        if fullness < 100 {
            return Ok(());
        }
        if fullness >= BEHIND_PERCENT {
            self.await_settling()?;
        }
        self.begin_settling()
    }

    /// Syncs published files, folds fresh rows, and removes the stage files, which are no longer needed. Waits for the end.
    pub(crate) fn settle(&mut self) -> Result<(), StoreError> {
        self.await_settling()?;
        self.begin_settling()?;
        self.await_settling()
    }

    /// Settles on a thread of its own, and returns at once. Errors are those of [`Self::settle_if_due`].
    pub(crate) fn settle_aside(&mut self) -> Result<(), StoreError> {
        self.refuse_damage()?;
        self.begin_settling()
    }

    /// Readers cannot repair the index, nor can the task that renews a lease. They leave a note, which the writer finds here.
    fn refuse_damage(&self) -> Result<(), StoreError> {
        self.store.shared().map_or(Ok(()), |shared| shared.refuse_doubt())?;
        let damaged = self.store.damaged();
        damaged.map_or(Ok(()), |file| Err(IndexError::Damaged { file, what: "a reader has met a damaged block".to_owned() }.into()))
    }

    /// Begins nothing while the last settling still runs.
    fn begin_settling(&mut self) -> Result<(), StoreError> {
        if self.settling.as_ref().is_some_and(|settling| !settling.is_finished()) {
            return Ok(());
        }
        self.await_settling()?;
        let Backend::Folder(embedded) = &self.store.backend else { return Ok(()) };
        if self.publisher.is_settled() && embedded.rows.is_folded() {
            return Ok(());
        }
        let (store, unsettled, size) = (Arc::clone(&self.store), self.publisher.take_unsettled(), self.log.size());
        let rows = Arc::clone(&embedded.rows);
        rows.freeze();
        let work = move || {
            // Results come first. Linux changes the priority of this thread alone. If it cannot, only the pace differs.
            let _ = rustix::process::nice(SETTLING_NICE);
            store.settle(&rows, unsettled, size)
        };
        let begun = thread::Builder::new().name("settling".to_owned()).spawn(work);
        self.settling = Some(begun.map_err(StoreError::io("beginning to settle"))?);
        Ok(())
    }

    /// Waits for the thread that settles, if one runs.
    pub(super) fn await_settling(&mut self) -> Result<(), StoreError> {
        let panicked = |_| StoreError::io("settling")(io::Error::other("the thread panicked"));
        self.settling.take().map_or(Ok(()), |settling| settling.join().map_err(panicked)?)
    }

    /// Logs the policies that are not in the log yet, as one batch.
    pub fn log_policies(&mut self, policies: &[impl AsRef<[u8]>]) -> Result<(), StoreError> {
        let mut batch = self.batch();
        policies.iter().try_for_each(|policy| batch.policy(policy.as_ref()))?;
        if batch.is_empty() {
            return Ok(());
        }
        let parts = batch.into_parts();
        let durable = self.commit(parts)?;
        self.publish(vec![durable]).map(drop)
    }

    /// Makes a policy the last one of the log, which nodes follow. One that was in force before is logged again.
    pub(crate) fn put_in_force(&mut self, policy: &[u8]) -> Result<(), StoreError> {
        if self.store.is_last_policy(Digest::of(policy))? {
            return Ok(());
        }
        let mut batch = self.batch();
        batch.policy_again(policy)?;
        let parts = batch.into_parts();
        let durable = self.commit(parts)?;
        self.publish(vec![durable]).map(drop)
    }

    /// Slots with results that verdicts under `policy` may not consider yet, each with the first such leaf.
    pub fn untallied(&self, policy: Digest) -> Result<BTreeMap<SlotKey, u64>, StoreError> {
        let row = self.store.index.get(rows::TALLIED_KEY)?;
        let from = row.and_then(|value| rows::read_tallied(&value, policy)).unwrap_or(0);
        let mut slots = BTreeMap::new();
        let declarations = self.store.declarations();
        for leaf in from..self.log.size() {
            if let Some(declared) = declarations.at(leaf) {
                for slot in self.store.slots_declared(&declarations, declared)? {
                    slots.entry(slot).or_insert(leaf);
                }
            } else if let Some(file) = self.store.outside().at(leaf).map(|result| result.digest()) {
                slots.extend(self.store.slots_of_file(file)?.into_iter().map(|slot| (slot, leaf)));
            } else if let Some(slot) = self.store.slot_of_leaf(leaf)? {
                slots.entry(slot).or_insert(leaf);
            }
        }
        // A proof against an operator changes verdicts on older results too. If it was found just before a crash, they are still due.
        let exposed = self.store.equivocations().iter().map(EquivocationProof::operator).collect();
        for (slot, leaf) in self.slots_beside(&exposed)? {
            slots.entry(slot).or_insert(leaf);
        }
        Ok(slots)
    }

    /// The slots in which these operators have results, each with the last leaf of the log. Complexity: one index row for each slot.
    pub(crate) fn slots_beside(&self, operators: &BTreeSet<OperatorId>) -> Result<BTreeMap<SlotKey, u64>, StoreError> {
        let last = self.log.size().saturating_sub(1);
        let mut slots = BTreeMap::new();
        for operator in operators {
            slots.extend(self.store.slots_of_operator(*operator)?.into_iter().map(|slot| (slot, last)));
        }
        Ok(slots)
    }

    /// Adds drills, declarations and outside results among these leaves to the known ones. It must run before readers see the new size, so that every
    /// tally up to a size knows all of them before it. Returns the slots to be tallied again.
    pub(super) fn learn<'l>(&self, leaves: impl Iterator<Item = (u64, &'l [u8])>) -> Result<BTreeMap<SlotKey, u64>, StoreError> {
        let (mut drills, mut declarations) = (None, None);
        let mut slots = BTreeMap::new();
        for (leaf, bytes) in leaves {
            match Leaf::read(bytes)? {
                Leaf::Drill => {
                    let known = drills.get_or_insert_with(|| Drills::clone(&self.store.drills()));
                    slots.extend(self.take_drill(known, leaf, bytes)?.map(|slot| (SlotKey::of(&slot), leaf)));
                }
                Leaf::Declaration => {
                    let known = declarations.get_or_insert_with(|| Declarations::clone(&self.store.declarations()));
                    slots.extend(self.take_declaration(known, leaf, bytes)?.into_iter().map(|slot| (slot, leaf)));
                }
                Leaf::Outside => slots.extend(self.take_outside(leaf, bytes)?.into_iter().map(|slot| (slot, leaf))),
                _ => {}
            }
        }
        if let Some(known) = drills {
            self.know_drills(known);
        }
        if let Some(known) = declarations {
            self.know_declarations(known);
        }
        Ok(slots)
    }

    /// Loads proofs against operators that had none, and returns these operators. One proof for each is enough: it takes the operator's
    /// vote, and more proofs would only cost memory.
    fn learn_equivocations(&self, keys: impl Iterator<Item = Result<Vec<u8>, StoreError>>) -> Result<BTreeSet<OperatorId>, StoreError> {
        let mut proofs = Vec::clone(&self.store.equivocations());
        let mut exposed = BTreeSet::new();
        for key in keys {
            let value = self.store.index.get(&key?)?.ok_or(IndexError::Row("equivocation"))?;
            let row = rows::EquivocationRow::read(&value)?;
            if row.leaves.iter().any(|leaf| *leaf >= self.store.log().published().head.size) {
                continue;
            }
            let item = |n: usize| self.store.item(row.leaves[n], row.certificates[n]);
            let (first, second) = (item(0)?, item(1)?);
            let operators: BTreeSet<_> = [&first, &second]
                .into_iter()
                .map(|item| super::leaf::certificate(&item.certificate).map(|certificate| certificate.operator()))
                .collect::<Result<_, _>>()?;
            if operators.iter().all(|operator| proofs.iter().any(|proof: &EquivocationProof| proof.operator() == *operator)) {
                continue;
            }
            let proof = EquivocationProof::verify(first, second, &operators).map_err(|error| StoreError::Resume(error.to_string()))?;
            exposed.insert(proof.operator());
            proofs.push(proof);
        }
        if !exposed.is_empty() {
            *self.store.equivocations.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(proofs);
        }
        Ok(exposed)
    }

    pub(super) fn load_equivocations(&self) -> Result<(), StoreError> {
        *self.store.equivocations.write().unwrap_or_else(PoisonError::into_inner) = Arc::default();
        self.find_equivocations()
    }

    /// Loads the proofs in the published log that are not known yet.
    pub(super) fn find_equivocations(&self) -> Result<(), StoreError> {
        let rows = self.store.index.scan(rows::EQUIVOCATION_PREFIX, Order::Ascending);
        self.learn_equivocations(rows.map(|row| Ok(row?.0))).map(drop)
    }
}

impl Store {
    /// The slots in which an operator has results.
    pub(super) fn slots_of_operator(&self, operator: OperatorId) -> Result<BTreeSet<SlotKey>, StoreError> {
        let mut slots = BTreeSet::new();
        for row in self.index.scan(&rows::operator_slots_prefix(operator), Order::Ascending) {
            slots.extend(rows::slots_in(&row?.1)?);
        }
        Ok(slots)
    }

    /// Settles everything up to `size`, the log's size when the rows were frozen. The order matters: stage files are removed last, so
    /// that after a crash in between they still have all leaves.
    fn settle(&self, rows: &Layers, mut unsettled: Unsettled, size: u64) -> Result<(), StoreError> {
        unsettled.sync(&self.disk, &self.paths).map_err(StoreError::io("settling published files"))?;
        rows.fold(&self.disk, size)?;
        unsettled.release(&self.disk, &self.paths).map_err(StoreError::io("removing settled stage files"))
    }
}

/// The thread that settles shares the store, and with it the folder's lock. The lock must be free when the writer is gone.
impl Drop for Writer {
    fn drop(&mut self) {
        // After an error the next start settles again.
        let _ = self.await_settling();
        if let Some(shared) = self.store.shared() {
            shared.release();
        }
    }
}

/// Refuses a folder whose log is in a shared store. Going on there would sign a second history.
pub(crate) fn refuse_shared(paths: &Paths) -> Result<(), StoreError> {
    if !paths.shared().exists() {
        return Ok(());
    }
    Err(StoreError::Elsewhere(format!(
        "the log of `{}` is in a shared store: keep `[shared]` in the configuration, or run `quorate-coordinator move --to folder` with it",
        paths.root().display()
    )))
}

/// Locks the data folder, and brings it to this release's version.
pub(super) fn prepare(paths: &Paths) -> Result<(Disk, File), StoreError> {
    fs::create_dir_all(paths.root()).map_err(StoreError::io("preparing the data folder"))?;
    let (lock, disk) = (lock(paths)?, Disk::default());
    migrate::run(&disk, paths)?;
    // A killed process left it: it sends people to a port where nobody listens. Only now is it certain that no other
    // process runs here.
    let _ = fs::remove_file(paths.ready());
    Ok((disk, lock))
}

pub(super) fn lock(paths: &Paths) -> Result<File, StoreError> {
    let open = File::options().create(true).truncate(false).write(true).open(paths.lock());
    let file = open.map_err(StoreError::io("opening the lock file"))?;
    match flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(file),
        Err(rustix::io::Errno::WOULDBLOCK) => Err(StoreError::Locked(paths.root().to_path_buf())),
        Err(error) => Err(StoreError::Io { activity: "locking the data folder", source: io::Error::from(error) }),
    }
}
