//! The commit rule: stage, swap, sign, acknowledge, publish, settle.
//!
//! A batch is committed by a swap in the register, and only then signed and acknowledged. Its files go to the object store before or
//! after the acknowledgement, as that store requires. After a failure the outcome of a batch is in doubt: [`Writer::recover`] finds it
//! out from what is stored, as a start does.
//! `docs/spec/log.md`, section 7.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::sync::{Arc, PoisonError};

use bytes::Bytes;
use quorate_proto::feed::EquivocationProof;
use quorate_proto::{Digest, OperatorId};
use quorate_tally::{Declarations, Drills};
use quorate_tlog::TreeHead;
use rustix::fs::{FlockOperation, flock};

use super::batch::{Batch, BatchParts, Effects, Ledger};
use super::files::{Disk, Paths};
use super::index::{Index, IndexError, Order, Rows};
use super::leaf::Leaf;
use super::leaves::Shown;
use super::log::{Grown, Log, LogKey, sign};
use super::objects::PutTime;
use super::register::{Settle, Swap};
use super::rows::{self, SlotKey};
use super::stage::Stage;
use super::{Store, StoreError, migrate};

/// The only writer of a store.
pub struct Writer {
    pub(super) store: Arc<Store>,
    pub(super) key: LogKey,
    pub(super) ledger: Ledger,
    pub(super) log: Log,
    pub(super) note: Bytes,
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
    /// A writer that knows nothing of the log yet.
    pub(super) fn of(store: Store, key: LogKey) -> Result<Self, StoreError> {
        let log = Log::resume(&TreeHead::empty(), store.log())?;
        Ok(Self { store: Arc::new(store), key, ledger: Ledger::default(), log, note: Bytes::new() })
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
    pub(crate) fn commit(&mut self, parts: BatchParts) -> Result<Durable, StoreError> {
        let BatchParts { leaves, rows, effects } = parts;
        if leaves.is_empty() {
            self.add_rows(rows)?;
            return Ok(Durable { start: self.log.size(), grown: None, effects });
        }
        let stage = Stage::new(self.log.head(), leaves);
        self.store.register.stage(&self.store.disk, &stage)?;
        self.finish(&stage, rows, effects)
    }

    /// Adds rows that come without leaves. A crash may lose them.
    pub(super) fn add_rows(&self, rows: Rows) -> Result<(), StoreError> {
        self.store.register.add_rows(&self.store.disk, self.log.head(), rows)
    }

    /// Fails if another process has gone on with the log. Call it before an answer that needs no commit.
    pub(crate) fn confirm(&self) -> Result<(), StoreError> {
        self.store.register.confirm()
    }

    /// Whether a commit also puts the files of its batch into the object store. Then a delay of [`Self::publish`] saves no work.
    pub(crate) fn puts_files_at_commit(&self) -> bool {
        self.store.objects.rules().put_time == PutTime::BeforeAcknowledgement
    }

    /// The second half of a commit. Recovery runs it alone for a batch whose stage file it has found.
    pub(super) fn finish(&mut self, stage: &Stage, rows: Rows, effects: Effects) -> Result<Durable, StoreError> {
        let grown = self.log.grow(stage)?;
        let mut census = self.store.census();
        census.apply(&effects);
        self.store.register.swap(&self.store.disk, Swap { old: self.log.head(), new: grown.log.head(), stage, rows, census })?;
        // Only now: whoever loses the swap has signed nothing.
        let note = sign(&self.key, grown.log.head())?;
        if self.puts_files_at_commit() {
            self.store.objects.put_batches(&self.store.disk, &[grown.batch_files(stage.start)], &note)?;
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
        let files: Vec<_> = batches.iter().filter_map(|durable| Some(durable.grown.as_ref()?.batch_files(durable.start))).collect();
        if !files.is_empty() {
            if !self.puts_files_at_commit() {
                self.store.objects.put_batches(&self.store.disk, &files, &self.note)?;
            }
            // Before readers, peers and witnesses see the checkpoint: the log cannot continue from a backup that lacks it.
            self.store.backup.offer(Shown { head: self.log.head(), note: self.note.clone() });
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
        self.store.register.refuse_doubt()?;
        self.store.register.settle(Settle::IfDue, self.log.size())
    }

    /// Makes everything durable that could so far be derived from staged leaves. Waits for the end.
    pub(crate) fn settle(&mut self) -> Result<(), StoreError> {
        self.store.register.settle(Settle::Now, self.log.size())
    }

    /// Settles in the background, and returns at once. Errors are those of [`Self::settle_if_due`].
    pub(crate) fn settle_aside(&mut self) -> Result<(), StoreError> {
        self.store.register.refuse_doubt()?;
        self.store.register.settle(Settle::Aside, self.log.size())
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
        if self.store.leaf_if_last_policy(Digest::of(policy))?.is_some() {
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
        let (leaf, is_current) = self.store.tallied(policy)?;
        self.untallied_from(if is_current { leaf } else { 0 })
    }

    /// The slots that the entries from a leaf on are about, each with the first such leaf.
    pub(crate) fn untallied_from(&self, from: u64) -> Result<BTreeMap<SlotKey, u64>, StoreError> {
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
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.store.register.close();
    }
}

/// Locks the data folder, and brings it to this release's version.
pub(super) fn prepare(paths: &Paths) -> Result<(Arc<Disk>, File), StoreError> {
    fs::create_dir_all(paths.root()).map_err(StoreError::io("preparing the data directory"))?;
    let lock = lock(paths)?;
    let disk = Arc::new(Disk::default());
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
        Err(error) => Err(StoreError::Io { activity: "locking the data directory", source: io::Error::from(error) }),
    }
}
