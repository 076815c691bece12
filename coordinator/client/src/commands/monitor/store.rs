//! Stores the verified feed entries of a log by slot.
//!
//! Any later verdict may depend on any entry, and any later entry may contradict one, so all of them are kept. Their
//! bytes are in a nameless file in the folder for temporary files. Memory holds an index, and the parsed entries of the
//! slots that were used last.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::sync::Arc;

use quorate_proto::certificate::VerifiedCertificate;
use quorate_proto::entry::{VerifiedCheck, VerifiedCommitment, VerifiedEntry};
use quorate_proto::verified::{FeedItem, VerifiedStatement};
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, NodeId, OperatorId};
use quorate_tally::share::{Entered, Kind};

/// Number of entries and slots that stay parsed in memory. Up to twice as many, plus one slot, are possible. Reading
/// another slot verifies its signatures again. A larger cache is no faster, because it no longer fits into the
/// processor's cache.
const CACHED_MAX: usize = 10_000;

/// The file is written in pieces of this size.
const TAIL_BYTES: usize = 1 << 18;

/// The entries of a log.
pub(super) struct EntryStore {
    spool: Spool,
    entries: Vec<StoredEntry>,
    numbers: HashMap<Arc<ArtifactSlot>, SlotId>,
    slots: Vec<Slot>,
    cache: Cache,
}

/// Index of an entry in the store.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct EntryId(u32);

/// Index of a slot in the store.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct SlotId(u32);

/// The logged entries of each node's feed, by sequence number.
pub(super) type Feeds = HashMap<NodeId, BTreeMap<u64, FeedEntry>>;

/// One logged feed entry: enough to prove that another envelope with its sequence number contradicts it.
pub(super) struct FeedEntry {
    pub(super) digest: Digest,
    pub(super) entry: EntryId,
}

/// Position of an entry's bytes, and the certificate that it was verified with.
struct StoredEntry {
    leaf: u64,
    offset: u64,
    length: u32,
    kind: Kind,
    certificate: Arc<VerifiedCertificate>,
}

/// The entries about one slot that count.
struct Slot {
    name: Arc<ArtifactSlot>,
    held: Vec<EntryId>,
    /// The parsed entries, while the slot is in the cache.
    entries: Option<SlotEntries>,
    /// The cache generation in which it was last used.
    turn: u64,
}

/// The slots in memory. A slot that was not used for two generations is dropped.
struct Cache {
    max: usize,
    turn: u64,
    young: Vec<SlotId>,
    old: Vec<SlotId>,
    /// Slots and entries of this generation. A slot without entries takes room too.
    count: usize,
}

/// The entries about a slot, in the order of the log.
#[derive(Clone, Default)]
pub(super) struct SlotEntries {
    leaves: Vec<u64>,
    statements: Vec<Arc<VerifiedStatement>>,
    commitments: Vec<(u64, Arc<VerifiedCommitment>)>,
    checks: Vec<(u64, Arc<VerifiedCheck>)>,
}

/// An append-only file. Its last bytes are still in memory.
struct Spool {
    file: File,
    written: u64,
    tail: Vec<u8>,
}

impl EntryStore {
    /// An empty store.
    pub(super) fn new() -> io::Result<Self> {
        Self::with_cached_max(CACHED_MAX)
    }

    fn with_cached_max(max: usize) -> io::Result<Self> {
        let spool = Spool { file: tempfile::tempfile()?, written: 0, tail: Vec::new() };
        let cache = Cache { max, turn: 0, young: Vec::new(), old: Vec::new(), count: 0 };
        Ok(Self { spool, entries: Vec::new(), numbers: HashMap::new(), slots: Vec::new(), cache })
    }

    /// The index of a slot. Adds the slot if it is new.
    pub(super) fn slot(&mut self, name: &ArtifactSlot) -> SlotId {
        if let Some(id) = self.numbers.get(name) {
            return *id;
        }
        let (id, name) = (SlotId(number(self.slots.len())), Arc::new(name.clone()));
        self.slots.push(Slot { name: Arc::clone(&name), held: Vec::new(), entries: None, turn: 0 });
        self.numbers.insert(name, id);
        id
    }

    /// The slot with this index.
    pub(super) fn name(&self, slot: SlotId) -> &ArtifactSlot {
        &self.slots[slot.index()].name
    }

    /// Stores a verified entry. It counts for its slot unless its operator has used up its share.
    pub(super) fn take(
        &mut self,
        leaf: u64,
        bytes: &[u8],
        certificate: Arc<VerifiedCertificate>,
        entry: VerifiedEntry,
    ) -> io::Result<(EntryId, SlotId)> {
        let (slot, kind) = match &entry {
            VerifiedEntry::Result(result) => (self.slot(&result.artifact().slot), Kind::Result),
            VerifiedEntry::Commitment(entry) => (self.slot(&entry.commitment().slot()), Kind::Commitment),
            VerifiedEntry::Check(check) => (self.slot(&check.check().slot()), Kind::Check),
        };
        let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
        let id = EntryId(number(self.entries.len()));
        let written = StoredEntry { leaf, offset: self.spool.append(bytes)?, length, kind, certificate };
        // A check that confirms nothing must not use up its operator's share.
        let says_something = entry.check().is_none_or(|check| check.check().agreement.confirms());
        let counts = says_something && self.counts(slot, &written);
        self.entries.push(written);
        if counts {
            self.add(slot, id, leaf, entry);
        }
        Ok((id, slot))
    }

    fn counts(&self, slot: SlotId, written: &StoredEntry) -> bool {
        let held = self.slots[slot.index()].held.iter().map(|id| &self.entries[id.index()]);
        let of_operator = held.filter(|other| other.certificate.operator() == written.certificate.operator());
        written.entered().counts(of_operator.map(StoredEntry::entered))
    }

    fn add(&mut self, id: SlotId, entry_id: EntryId, leaf: u64, entry: VerifiedEntry) {
        let slot = &mut self.slots[id.index()];
        let is_first = slot.held.is_empty();
        slot.held.push(entry_id);
        if let Some(entries) = &mut slot.entries {
            entries.add(leaf, entry);
            self.cache.count += usize::from(slot.turn == self.cache.turn);
        // A new slot is complete with this entry, and needs no reading. Slots that were dropped are read when they are
        // needed.
        } else if is_first {
            let mut entries = SlotEntries::default();
            entries.add(leaf, entry);
            slot.entries = Some(entries);
            self.touch(id);
        }
    }

    /// An entry with its certificate, as they were logged.
    pub(super) fn item(&self, id: EntryId) -> io::Result<FeedItem> {
        let written = &self.entries[id.index()];
        Ok(FeedItem { certificate: written.certificate.bytes().to_vec(), envelope: self.spool.read(written)? })
    }

    /// The entries about a slot.
    pub(super) fn entries(&mut self, id: SlotId) -> io::Result<&SlotEntries> {
        if self.slots[id.index()].entries.is_none() {
            self.slots[id.index()].entries = Some(self.read(id)?);
            self.touch(id);
        } else if self.slots[id.index()].turn < self.cache.turn {
            self.touch(id);
        }
        Ok(self.slots[id.index()].entries.as_ref().expect("read above"))
    }

    /// The entries that count in a slot: its own, and those of its [former](ArtifactSlot::former) name.
    pub(super) fn counted_in(&mut self, id: SlotId) -> io::Result<Cow<'_, SlotEntries>> {
        let former = self.name(id).former().and_then(|former| self.numbers.get(&former).copied());
        let Some(former) = former else { return self.entries(id).map(Cow::Borrowed) };
        let mut entries = self.entries(former)?.clone();
        entries.extend(self.entries(id)?);
        Ok(Cow::Owned(entries))
    }

    /// Every slot with a commitment.
    pub(super) fn committed(&self) -> impl Iterator<Item = SlotId> {
        let committed = |slot: &Slot| slot.held.iter().any(|id| self.entries[id.index()].kind == Kind::Commitment);
        (0..).map(SlotId).zip(&self.slots).filter(move |(_, slot)| committed(slot)).map(|(id, _)| id)
    }

    /// For each slot the operators that have results there.
    pub(super) fn operators(&self) -> impl Iterator<Item = BTreeSet<OperatorId>> {
        let results = |slot: &Slot| slot.held.iter().filter(|id| self.is_result(**id)).map(|id| self.operator(*id)).collect();
        self.slots.iter().map(results)
    }

    /// Slots where the operator of one of these entries has a result. Returns the greatest of the entries' values for
    /// each.
    pub(super) fn slots_with(&self, entries: &HashMap<EntryId, u64>) -> impl Iterator<Item = (&ArtifactSlot, u64)> {
        self.slots.iter().filter_map(|slot| {
            let speaks = |operator| slot.held.iter().any(|id| self.is_result(*id) && self.operator(*id) == operator);
            let beside = slot.held.iter().filter_map(|id| entries.get(id).filter(|_| speaks(self.operator(*id))));
            Some((&*slot.name, *beside.max()?))
        })
    }

    fn is_result(&self, id: EntryId) -> bool {
        self.entries[id.index()].kind == Kind::Result
    }

    /// The operator that the entry's certificate names.
    pub(super) fn operator(&self, id: EntryId) -> OperatorId {
        self.entries[id.index()].certificate.operator()
    }

    /// Marks a slot as used. When the generation is full, a new one begins and the slots of the oldest one are dropped.
    fn touch(&mut self, id: SlotId) {
        let Cache { max, turn, young, old, count } = &mut self.cache;
        let mut leaving = Vec::new();
        if *count >= *max {
            (*turn, *count) = (*turn + 1, 0);
            leaving = std::mem::replace(old, std::mem::take(young));
        }
        let slot = &mut self.slots[id.index()];
        // Set first: this slot may be among those to drop, and is in use.
        slot.turn = *turn;
        *count += 1 + slot.entries.as_ref().map_or(0, SlotEntries::len);
        young.push(id);
        for id in leaving {
            let slot = &mut self.slots[id.index()];
            if slot.turn + 1 < *turn {
                slot.entries = None;
            }
        }
    }

    fn read(&self, slot: SlotId) -> io::Result<SlotEntries> {
        let mut entries = SlotEntries::default();
        for id in &self.slots[slot.index()].held {
            let written = &self.entries[id.index()];
            let entry = VerifiedEntry::verify(&self.spool.read(written)?, &written.certificate).map_err(io::Error::other)?;
            entries.add(written.leaf, entry);
        }
        Ok(entries)
    }
}

impl EntryId {
    const fn index(self) -> usize {
        self.0 as usize
    }
}

impl SlotId {
    const fn index(self) -> usize {
        self.0 as usize
    }
}

/// The next index. Four thousand million entries would not fit into memory anyway.
fn number(count: usize) -> u32 {
    u32::try_from(count).expect("an index of so many entries does not fit into memory")
}

impl StoredEntry {
    fn entered(&self) -> Entered<NodeId> {
        Entered { kind: self.kind, node: self.certificate.node(), bytes: self.length as usize }
    }
}

impl SlotEntries {
    /// The results logged before the log had `size` entries.
    pub(super) fn results_before(&self, size: u64) -> impl Iterator<Item = &VerifiedStatement> + Clone {
        self.statements[..self.count_before(size)].iter().map(Arc::as_ref)
    }

    /// The results logged since the log had `size` entries.
    pub(super) fn results_since(&self, size: u64) -> impl Iterator<Item = &VerifiedStatement> {
        self.statements[self.count_before(size)..].iter().map(Arc::as_ref)
    }

    fn count_before(&self, size: u64) -> usize {
        self.leaves.partition_point(|leaf| *leaf < size)
    }

    /// The artifacts with at least one result.
    pub(super) fn artifacts(&self) -> BTreeSet<&ArtifactId> {
        self.statements.iter().map(|statement| statement.artifact()).collect()
    }

    /// The results, each with its index in the log.
    pub(super) fn results(&self) -> impl Iterator<Item = (u64, &VerifiedStatement)> + Clone {
        self.leaves.iter().copied().zip(self.statements.iter().map(Arc::as_ref))
    }

    /// The commitments logged before the log had `size` entries.
    pub(super) fn commitments_before(&self, size: u64) -> Vec<Arc<VerifiedCommitment>> {
        self.commitments.iter().filter(|(leaf, _)| *leaf < size).map(|(_, entry)| Arc::clone(entry)).collect()
    }

    /// The checks logged before the log had `size` entries.
    pub(super) fn checks_before(&self, size: u64) -> impl Iterator<Item = &VerifiedCheck> {
        self.checks.iter().filter(move |(leaf, _)| *leaf < size).map(|(_, check)| check.as_ref())
    }

    fn len(&self) -> usize {
        self.statements.len() + self.commitments.len() + self.checks.len()
    }

    /// Adds the entries about another slot, and keeps the order.
    fn extend(&mut self, other: &Self) {
        let mut results: Vec<_> = [&*self, other].iter().flat_map(|one| one.leaves.iter().copied().zip(one.statements.clone())).collect();
        results.sort_by_key(|(leaf, _)| *leaf);
        (self.leaves, self.statements) = results.into_iter().unzip();
        self.commitments.extend(other.commitments.iter().cloned());
        self.checks.extend(other.checks.iter().cloned());
    }

    fn add(&mut self, leaf: u64, entry: VerifiedEntry) {
        match entry {
            VerifiedEntry::Result(statement) => {
                self.statements.push(Arc::new(Arc::unwrap_or_clone(statement).logged_at(leaf)));
                self.leaves.push(leaf);
            }
            VerifiedEntry::Commitment(commitment) => self.commitments.push((leaf, commitment)),
            VerifiedEntry::Check(check) => self.checks.push((leaf, check)),
        }
    }
}

impl Spool {
    /// Appends bytes, and returns their offset.
    fn append(&mut self, bytes: &[u8]) -> io::Result<u64> {
        if self.tail.len() + bytes.len() > TAIL_BYTES {
            self.file.seek(SeekFrom::Start(self.written))?;
            self.file.write_all(&self.tail)?;
            self.written += self.tail.len() as u64;
            self.tail.clear();
        }
        let offset = self.written + self.tail.len() as u64;
        self.tail.extend_from_slice(bytes);
        Ok(offset)
    }

    fn read(&self, written: &StoredEntry) -> io::Result<Vec<u8>> {
        let length = written.length as usize;
        // The newest entries are not in the file yet.
        if let Some(from) = written.offset.checked_sub(self.written) {
            let from = usize::try_from(from).map_err(io::Error::other)?;
            return Ok(self.tail[from..from + length].to_vec());
        }
        // Seeking through `&File` needs no exclusive access. `append` sets its own position each time.
        let (mut file, mut bytes) = (&self.file, vec![0; length]);
        file.seek(SeekFrom::Start(written.offset))?;
        file.read_exact(&mut bytes)?;
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use quorate_tests::{Member, artifact, identical};

    #[test]
    fn dropped_slots_are_read_again_and_the_cache_is_bounded() {
        let mut member = Member::new(1);
        let certificate = Arc::new(VerifiedCertificate::verify(member.certificate(), &[member.operator()].into()).unwrap());
        let mut store = EntryStore::with_cached_max(10).unwrap();
        let (mut slots, mut digests) = (Vec::new(), Vec::new());
        // Enough entries that the first ones were written to the file.
        for leaf in 0..900 {
            let about = artifact("package", &format!("1.{}", leaf % 300), b"file");
            let item = member.says(&about, identical(&about));
            let entry = VerifiedEntry::verify(&item.envelope, &certificate).unwrap();
            digests.push(entry.digest());
            let (id, slot) = store.take(leaf, &item.envelope, Arc::clone(&certificate), entry).unwrap();
            assert_eq!(store.item(id).unwrap(), item);
            assert_eq!(*store.name(slot), about.slot);
            slots.push(slot);
        }
        assert!(store.spool.written > 0);
        for (first, slot) in slots.iter().take(300).enumerate() {
            let want: Vec<_> = [first, first + 300, first + 600].map(|leaf| (leaf as u64, digests[leaf])).to_vec();
            let entries = store.entries(*slot).unwrap();
            assert_eq!(entries.results().map(|(leaf, result)| (leaf, result.digest())).collect::<Vec<_>>(), want);
            assert_eq!(entries.results_before(first as u64 + 300).count(), 1);
            let cache: usize = store.slots.iter().filter_map(|slot| slot.entries.as_ref()).map(SlotEntries::len).sum();
            assert!(cache <= 2 * 10 + 2 * 3, "{cache}");
        }
        assert_eq!(store.operators().map(|operators| operators.len()).sum::<usize>(), 300);
    }

    #[test]
    fn a_slot_in_use_is_not_dropped() {
        let mut member = Member::new(1);
        let certificate = Arc::new(VerifiedCertificate::verify(member.certificate(), &[member.operator()].into()).unwrap());
        let mut store = EntryStore::with_cached_max(4).unwrap();
        let slots: Vec<_> = (0..7)
            .map(|leaf| {
                let about = artifact("package", &format!("1.{leaf}"), b"file");
                let item = member.says(&about, identical(&about));
                let entry = VerifiedEntry::verify(&item.envelope, &certificate).unwrap();
                store.take(leaf, &item.envelope, Arc::clone(&certificate), entry).unwrap().1
            })
            .collect();
        // Every pair of slots, at every distance from each other.
        for (first, second) in (0..7).flat_map(|first| (0..7).map(move |second| (first, second))) {
            for at in [first, second, first] {
                let leaves: Vec<_> = store.entries(slots[at]).unwrap().results().map(|(leaf, _)| leaf).collect();
                assert_eq!(leaves, [at as u64]);
            }
        }
    }
}
