//! One batch: decides whether each item enters the log, and collects its leaves and index rows.
//!
//! Normal running `offer`s items. Recovery and rebuilds `replay` leaves. Both end in the same `apply_…` functions, so a rebuilt
//! index equals the lost one, row for row. Nothing takes effect before the batch is committed.

mod comparisons;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use quorate_gossip::Accepted;
use quorate_gossip::store::reason;
use quorate_proto::certificate::VerifiedCertificate;
use quorate_proto::entry::{VerifiedCheck, VerifiedCommitment, VerifiedEntry, VerifiedSignature};
use quorate_proto::feed::{FeedHead, FeedStep};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{Digest, NodeId, OperatorId, Timestamp};
use quorate_tally::history::Past;
use quorate_tally::record::owners;
use quorate_tally::share::Kind;
use quorate_tally::{State, TallyVersion, Verdict};
use quorate_tlog::Entry;
use quorate_tlog::tile::TILE_WIDTH;

use super::StoreError;
use super::index::{Index, IndexDraft, IndexError, Rows};
use super::leaf::{self, Leaf, LeafError, POLICY_MAGIC};
use super::rows::report::{Report, Work};
use super::rows::{self, ArtifactKey, Entering, EquivocationRow, FeedRow, NodeRow, ShareRow, SlotKey, VerdictRow};
use super::terms::{self, Toolchains};
pub(crate) use comparisons::AdmittedComparison;

/// An item that the door has verified.
#[derive(Clone, Debug)]
pub struct Admitted {
    /// The certificate of the node that signed it.
    pub certificate: Arc<VerifiedCertificate>,
    /// The verified entry.
    pub entry: VerifiedEntry,
    /// Its exact bytes.
    pub envelope: Vec<u8>,
}

/// A signed verdict that is to be logged.
#[derive(Clone, Debug)]
pub struct SignedVerdict {
    /// The verdict.
    pub verdict: Verdict,
    /// Its exact bytes.
    pub envelope: Vec<u8>,
    /// Size of the log that the verdict considers.
    pub log_size: u64,
    /// When it was made.
    pub time: Timestamp,
}

/// A node's row, and the certificate in force for its results.
#[derive(Clone, Debug)]
pub(crate) struct NodeState {
    pub row: NodeRow,
    pub certificate: Arc<VerifiedCertificate>,
}

/// The nodes by their keys, each with the end of its feed.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    pub nodes: HashMap<NodeId, NodeState>,
}

/// Changes by a batch outside of log and index: to caches, and to the slots to be tallied.
#[derive(Debug, Default)]
pub(crate) struct Effects {
    /// Nodes whose feeds have grown.
    pub nodes: HashMap<NodeId, NodeState>,
    /// The signatures of all entries by their leaves.
    pub signatures: Vec<(u64, VerifiedSignature)>,
    /// Results by their leaves.
    pub statements: Vec<(u64, Arc<VerifiedStatement>)>,
    /// Commitments by their leaves.
    pub commitments: Vec<(u64, Arc<VerifiedCommitment>)>,
    /// Checks that confirm a result, by their leaves.
    pub checks: Vec<(u64, Arc<VerifiedCheck>)>,
    /// Slots to be tallied, each with the leaf that makes it necessary.
    pub dirty: BTreeMap<SlotKey, u64>,
    /// Steps of drills: leaf and exact bytes.
    pub drills: Vec<(u64, Vec<u8>)>,
    /// Declarations and outside results: leaf and exact bytes.
    pub declarations: Vec<(u64, Vec<u8>)>,
    /// Nodes that signed two histories.
    pub caught: Vec<NodeId>,
    /// Operators against whom there was no proof before. Filled at publication.
    pub exposed: BTreeSet<OperatorId>,
    /// New verdicts: the artifact, the row before, and the row now.
    pub verdicts: Vec<(ArtifactKey, Option<VerdictRow>, VerdictRow)>,
    /// How many files have begun to need attention only for a departure.
    pub departure_alerts: u64,
}

/// A batch that is being put together.
pub(crate) struct Batch<'s> {
    ledger: &'s Ledger,
    pub(super) rows: IndexDraft<'s>,
    start: u64,
    leaves: Vec<Entry>,
    effects: Effects,
    toolchains: Toolchains,
}

/// Position of an entry and of its certificate in the log, and the entry's length.
#[derive(Clone, Copy)]
struct Leaves {
    leaf: u64,
    certificate: u64,
    bytes: usize,
}

impl Leaves {
    fn entering(self, kind: Kind, node: NodeId) -> Entering {
        Entering { leaf: self.leaf, certificate: self.certificate, kind, node, bytes: self.bytes }
    }
}

/// Rows of marks to be written and to be removed.
#[derive(Debug, Default)]
pub(crate) struct MarkChanges {
    pub new: Vec<(Vec<u8>, Vec<u8>)>,
    pub gone: Vec<Vec<u8>>,
}

impl MarkChanges {
    pub(crate) fn is_empty(&self) -> bool {
        self.new.is_empty() && self.gone.is_empty()
    }
}

/// The place of an entry in its node's feed.
enum Place {
    /// It is the next one. The feed's head after it.
    Fits(FeedHead),
    /// The feed has it already.
    Duplicate,
    /// Entries are missing before it. The next sequence number.
    Gap(u64),
    /// It has the next number, but does not follow the last entry.
    Fork,
    /// Another entry has its number: the node signed two histories.
    Contradicts(FeedRow),
}

impl<'s> Batch<'s> {
    pub(crate) fn new(ledger: &'s Ledger, index: &'s Index, start: u64) -> Self {
        Self {
            ledger,
            rows: IndexDraft::new(index),
            start,
            leaves: Vec::new(),
            effects: Effects::default(),
            toolchains: Toolchains::default(),
        }
    }

    /// Adds an item, or returns the reason against it. Complexity: O(1) index look-ups.
    pub(crate) fn offer(&mut self, item: Admitted) -> Result<Accepted, StoreError> {
        match self.place(&item.entry)? {
            Place::Fits(head) => {
                let (leaves, entry) = self.push_item(item)?;
                self.apply_entry(leaves, head, entry)?;
                Ok(Accepted::New)
            }
            Place::Duplicate => Ok(Accepted::Duplicate),
            Place::Gap(expected) => Ok(Accepted::Gap { expected }),
            Place::Contradicts(held) if !self.equivocated(item.entry.node()) => {
                let (leaves, entry) = self.push_item(item)?;
                self.apply_contradiction(leaves, held, entry.node())?;
                Ok(Accepted::Equivocation)
            }
            Place::Fork | Place::Contradicts(_) => Ok(Accepted::Rejected(reason::FORK)),
        }
    }

    /// Adds a verdict.
    pub(crate) fn verdict(&mut self, signed: SignedVerdict) -> Result<(), StoreError> {
        let leaf = self.push(signed.envelope)?;
        self.apply_verdict(leaf, &signed.verdict)
    }

    /// Adds a step of a drill. Returns its leaf.
    pub(crate) fn drill(&mut self, envelope: Vec<u8>) -> Result<u64, StoreError> {
        let leaf = self.push(envelope.clone())?;
        self.apply_drill(leaf, envelope);
        Ok(leaf)
    }

    /// Adds a declaration or an outside result, unless the log has it. Returns its leaf, and whether it is new.
    pub(crate) fn declaration(&mut self, envelope: Vec<u8>) -> Result<(u64, Accepted), StoreError> {
        if let Some(held) = self.rows.get(&rows::declaration(Digest::of(&envelope)))? {
            return Ok((rows::leaf_at_end(&held)?, Accepted::Duplicate));
        }
        let leaf = self.push(envelope.clone())?;
        self.apply_declaration(leaf, envelope);
        Ok((leaf, Accepted::New))
    }

    /// Adds a policy, unless the log has it.
    pub(crate) fn policy(&mut self, policy: &[u8]) -> Result<(), StoreError> {
        if self.rows.contains(&rows::policy(Digest::of(policy)))? { Ok(()) } else { self.policy_again(policy) }
    }

    /// Adds a policy, whether or not the log has it.
    pub(crate) fn policy_again(&mut self, policy: &[u8]) -> Result<(), StoreError> {
        let digest = Digest::of(policy);
        let leaf = self.push([POLICY_MAGIC, policy].concat())?;
        self.rows.put(rows::policy(digest), leaf.to_be_bytes().to_vec());
        Ok(())
    }

    /// Adds a leaf that stands in the log or in a stage file. It was accepted before, so it must fit.
    pub(crate) fn replay(&mut self, entry: Entry) -> Result<(), StoreError> {
        let bytes = entry.as_bytes().to_vec();
        let leaf = self.push_entry(entry)?;
        match Leaf::read(&bytes)? {
            Leaf::Policy(digest) => self.rows.put(rows::policy(digest), leaf.to_be_bytes().to_vec()),
            Leaf::Certificate(certificate) => self.apply_certificate(leaf, Arc::new(*certificate)),
            Leaf::Verdict(statement) => self.apply_verdict(leaf, &statement.predicate.verdict)?,
            Leaf::Drill => self.apply_drill(leaf, bytes),
            Leaf::Declaration | Leaf::Outside => self.apply_declaration(leaf, bytes),
            Leaf::Result(node) | Leaf::Commitment(node) | Leaf::Check(node) => self.replay_entry(leaf, node, &bytes)?,
            Leaf::Comparison(node) => self.replay_comparison(leaf, node, &bytes)?,
        }
        Ok(())
    }

    fn replay_entry(&mut self, leaf: u64, node: NodeId, bytes: &[u8]) -> Result<(), StoreError> {
        let out_of_place = || StoreError::Leaf(LeafError::OutOfPlace(node));
        let state = self.state(node).cloned().ok_or_else(out_of_place)?;
        let entry = leaf::entry(bytes, &state.certificate, None)?;
        let leaves = Leaves { leaf, certificate: state.row.certificate, bytes: bytes.len() };
        match self.place(&entry)? {
            Place::Fits(head) => self.apply_entry(leaves, head, entry),
            Place::Contradicts(held) if !state.row.equivocated => self.apply_contradiction(leaves, held, node),
            _ => Err(out_of_place()),
        }
    }

    fn place(&self, entry: &VerifiedEntry) -> Result<Place, StoreError> {
        let position = entry.position();
        let head = self.state(position.node).map_or_else(FeedHead::default, |state| state.row.head);
        Ok(match head.step(&position, entry.digest()) {
            FeedStep::Append(head) => Place::Fits(head),
            FeedStep::Gap { expected } => Place::Gap(expected),
            FeedStep::Fork => Place::Fork,
            FeedStep::Past => {
                let chunk = self.rows.get(&rows::feed_chunk(position.node, position.sequence))?.unwrap_or_default();
                let first = FeedRow::read(&chunk, position.sequence).ok_or(IndexError::Row("feed"))?;
                if first.digest == entry.digest() { Place::Duplicate } else { Place::Contradicts(first) }
            }
        })
    }

    /// The leaf of the certificate for an item. The one in force stays while it covers the item, so that nobody fills the log by
    /// swapping certificates.
    fn certificate_for(&mut self, sent: &Arc<VerifiedCertificate>, signed_at: Timestamp) -> Result<u64, StoreError> {
        if let Some(state) = self.state(sent.node())
            && state.certificate.operator() == sent.operator()
            && state.certificate.covers(signed_at)
        {
            return Ok(state.row.certificate);
        }
        let leaf = self.push(sent.bytes().to_vec())?;
        self.apply_certificate(leaf, Arc::clone(sent));
        Ok(leaf)
    }

    fn apply_drill(&mut self, leaf: u64, envelope: Vec<u8>) {
        self.rows.put(rows::drill(leaf), Vec::new());
        self.effects.drills.push((leaf, envelope));
    }

    fn apply_declaration(&mut self, leaf: u64, envelope: Vec<u8>) {
        self.rows.put(rows::declaration(Digest::of(&envelope)), leaf.to_be_bytes().to_vec());
        self.effects.declarations.push((leaf, envelope));
    }

    fn apply_certificate(&mut self, leaf: u64, certificate: Arc<VerifiedCertificate>) {
        let node = certificate.node();
        let fresh = NodeRow { head: FeedHead::default(), certificate: leaf, equivocated: false };
        let row = self.state(node).map_or(fresh, |state| NodeRow { certificate: leaf, ..state.row });
        self.rows.put(rows::operator_node(certificate.operator(), node), Vec::new());
        self.effects.nodes.insert(node, NodeState { row, certificate });
    }

    fn apply_entry(&mut self, leaves: Leaves, head: FeedHead, entry: VerifiedEntry) -> Result<(), StoreError> {
        let position = entry.position();
        let row = FeedRow { digest: entry.digest(), leaf: leaves.leaf, certificate: leaves.certificate };
        let chunk_key = rows::feed_chunk(position.node, position.sequence);
        self.rows.extend(chunk_key, &row.write())?;
        self.move_head(position.node, head)?;
        self.effects.signatures.push((leaves.leaf, entry.signature()));
        match entry {
            VerifiedEntry::Result(statement) => self.apply_result(leaves, statement),
            VerifiedEntry::Commitment(commitment) => self.apply_commitment(leaves, commitment),
            // A check that does not confirm has no effect on verdicts: it stands in its feed and the log, and in no slot.
            VerifiedEntry::Check(check) if check.check().agreement.confirms() => self.apply_check(leaves, check),
            VerifiedEntry::Check(_) => Ok(()),
        }
    }

    fn apply_check(&mut self, leaves: Leaves, check: Arc<VerifiedCheck>) -> Result<(), StoreError> {
        let slot = SlotKey::of(&check.check().slot());
        if self.takes(slot, check.operator(), leaves.entering(Kind::Check, check.position().node))?.is_some() {
            self.effects.dirty.entry(slot).or_insert(leaves.leaf);
            self.effects.checks.push((leaves.leaf, check));
        }
        Ok(())
    }

    /// Adds an entry to its operator's share in a slot. Returns how many of its kind the share had, or `None` if the share is full.
    fn takes(&mut self, slot: SlotKey, operator: OperatorId, entry: Entering) -> Result<Option<usize>, StoreError> {
        let key = rows::share(slot, entry.kind, operator);
        let mut share = self.rows.get(&key)?.map(|value| ShareRow::read(&value)).transpose()?.unwrap_or_default();
        let before = share.leaves(entry.kind).count();
        if !share.take(entry) {
            return Ok(None);
        }
        self.rows.put(key, share.write());
        Ok(Some(before))
    }

    fn apply_commitment(&mut self, leaves: Leaves, entry: Arc<VerifiedCommitment>) -> Result<(), StoreError> {
        let slot = SlotKey::of(&entry.commitment().slot());
        if self.takes(slot, entry.operator(), leaves.entering(Kind::Commitment, entry.node()))?.is_some() {
            let until = entry.commitment().promise.reveal_by;
            self.rows.put(rows::open_commitment(entry.node(), entry.position().sequence), rows::open_value(slot, until));
            self.effects.commitments.push((leaves.leaf, entry));
        }
        Ok(())
    }

    fn apply_result(&mut self, leaves: Leaves, statement: Arc<VerifiedStatement>) -> Result<(), StoreError> {
        if let Some(reveals) = &statement.result().reveals {
            self.rows.remove(rows::open_commitment(statement.node(), reveals.sequence));
        }
        terms::index_result(&mut self.rows, &mut self.toolchains, leaves.leaf, &statement)?;
        let artifact = ArtifactKey::of(statement.artifact());
        let entering = leaves.entering(Kind::Result, statement.node());
        // A result beyond the operator's share is found by its terms only. It makes no artifact known, and no tally reads it.
        let Some(before) = self.takes(artifact.slot, statement.operator(), entering)? else { return Ok(()) };
        if before == 0 {
            self.rows.append(&rows::operator_slots_prefix(statement.operator()), artifact.slot.as_bytes())?;
        }
        if !self.rows.contains(&rows::artifact(&artifact))? {
            let text = serde_json::to_vec(statement.artifact()).expect("an artifact holds nothing that JSON cannot say");
            self.rows.put(rows::artifact(&artifact), text);
            self.rows.put(rows::package(&statement.artifact().slot.package, &artifact), Vec::new());
            terms::note_package(&mut self.rows, &statement.artifact().slot.package);
        }
        if let Some(sum) = statement.result().sum() {
            self.rows.put(rows::sum(sum, &artifact), Vec::new());
        }
        let result = statement.result();
        let work = if result.outcome.rebuilt().is_some() { Work::Rebuilt } else { Work::NotBuilt };
        self.add_report(Report::of(statement.artifact(), statement.operator(), work, result.registry.published_at, result.finished_at))?;
        self.effects.dirty.entry(artifact.slot).or_insert(leaves.leaf);
        self.effects.statements.push((leaves.leaf, statement));
        Ok(())
    }

    fn move_head(&mut self, node: NodeId, head: FeedHead) -> Result<(), StoreError> {
        if let Some(state) = self.effects.nodes.get_mut(&node) {
            state.row.head = head;
            return Ok(());
        }
        let mut state = self.ledger.nodes.get(&node).cloned().ok_or(LeafError::OutOfPlace(node))?;
        state.row.head = head;
        self.effects.nodes.insert(node, state);
        Ok(())
    }

    /// Keeps the second history as evidence. The feed stays as it was seen first.
    fn apply_contradiction(&mut self, leaves: Leaves, held: FeedRow, node: NodeId) -> Result<(), StoreError> {
        let Leaves { leaf, certificate, .. } = leaves;
        let mut state = self.state(node).cloned().ok_or(LeafError::OutOfPlace(node))?;
        let row = EquivocationRow { leaves: [held.leaf, leaf], certificates: [held.certificate, certificate] };
        self.rows.put(rows::equivocation(node), row.write());
        state.row.equivocated = true;
        self.effects.nodes.insert(node, state);
        self.effects.caught.push(node);
        Ok(())
    }

    fn apply_verdict(&mut self, leaf: u64, verdict: &Verdict) -> Result<(), StoreError> {
        let artifact = ArtifactKey::of(&verdict.artifact);
        let flags = verdict.flags.iter().fold(0, |bits, flag| bits | rows::flag_bit(*flag));
        let row = VerdictRow { leaf, state: verdict.state, flags, content: leaf::content_of(verdict) };
        let before = match self.rows.get(&rows::verdict(&artifact))? {
            Some(value) => Some(VerdictRow::read(&value)?),
            None => None,
        };
        let of_package = rows::history_prefix(&verdict.artifact.slot.package);
        if verdict.departure_alerts() && !row.needs_attention() {
            let listed_before = before.map(|before| self.rows.contains(&rows::listing(rows::ATTENTION_PREFIX, before.leaf))).transpose()?;
            self.effects.departure_alerts += u64::from(listed_before != Some(true));
        }
        if let Some(before) = before {
            self.rows.remove(rows::listing(&of_package, before.leaf));
            self.rows.remove(rows::listing(rows::LISTING_PREFIX, before.leaf));
            self.rows.remove(rows::listing(rows::ATTENTION_PREFIX, before.leaf));
            // Few verdicts have this row, and each removal is a write.
            let in_grace = rows::listing(rows::GRACE_PREFIX, before.leaf);
            if self.rows.contains(&in_grace)? {
                self.rows.remove(in_grace);
            }
        }
        if verdict.grace_until.is_some() {
            self.rows.put(rows::listing(rows::GRACE_PREFIX, leaf), Vec::new());
        }
        let listed = rows::listing_value(&artifact, &row);
        if row.needs_attention() || verdict.departure_alerts() {
            self.rows.put(rows::listing(rows::ATTENTION_PREFIX, leaf), listed.clone());
        }
        self.rows.put(rows::listing(rows::LISTING_PREFIX, leaf), listed);
        self.rows.put(rows::listing(&of_package, leaf), rows::past_value(&Past::of(verdict)));
        self.rows.put(rows::verdict(&artifact), row.write());
        self.note_owners(leaf, verdict)?;
        self.effects.verdicts.push((artifact, before, row));
        Ok(())
    }

    /// Notes operators whose vote was proven to be their own. Verdicts by unknown rules do not count: their grades may differ.
    fn note_owners(&mut self, leaf: u64, verdict: &Verdict) -> Result<(), StoreError> {
        for operator in owners(verdict).filter(|_| TallyVersion::named(&verdict.engine).is_some()) {
            let key = rows::owner(operator);
            if !self.rows.contains(&key)? {
                self.rows.put(key, leaf.to_be_bytes().to_vec());
            }
        }
        Ok(())
    }

    /// Replaces the marks of a slot.
    pub(crate) fn marks(&mut self, changes: MarkChanges) {
        changes.gone.into_iter().for_each(|key| self.rows.remove(key));
        changes.new.into_iter().for_each(|(key, value)| self.rows.put(key, value));
    }

    /// Notes that verdicts consider all results before this leaf, so that a restart does not tally them again.
    pub(crate) fn tallied(&mut self, leaf: u64, policy: Digest) {
        self.rows.put(rows::TALLIED_KEY.to_vec(), rows::tallied_value(leaf, policy));
    }

    fn state(&self, node: NodeId) -> Option<&NodeState> {
        self.effects.nodes.get(&node).or_else(|| self.ledger.nodes.get(&node))
    }

    fn equivocated(&self, node: NodeId) -> bool {
        self.state(node).is_some_and(|state| state.row.equivocated)
    }

    fn push(&mut self, bytes: Vec<u8>) -> Result<u64, StoreError> {
        self.push_entry(Entry::new(bytes).map_err(StoreError::Entry)?)
    }

    fn push_entry(&mut self, entry: Entry) -> Result<u64, StoreError> {
        let leaf = self.end();
        let before = if leaf.is_multiple_of(TILE_WIDTH.into()) { Some(0) } else { self.bundle_bytes()? };
        if let Some(before) = before {
            // Each entry begins with two bytes for its length.
            let bytes = before + 2 + entry.as_bytes().len() as u64;
            self.rows.put(rows::BUNDLE_KEY.to_vec(), [leaf + 1, bytes].map(u64::to_be_bytes).concat());
        }
        self.leaves.push(entry);
        Ok(leaf)
    }

    /// Returns where the last leaf ends in its entry bundle. `None` if an earlier release has written a part of that bundle.
    fn bundle_bytes(&self) -> Result<Option<u64>, StoreError> {
        Ok(match rows::numbers(&self.rows.get(rows::BUNDLE_KEY)?.unwrap_or_default())[..] {
            [size, bytes] if size == self.end() => Some(bytes),
            _ => None,
        })
    }

    /// Adds a node's entry, and before it the certificate, if the log needs it.
    fn push_item(&mut self, item: Admitted) -> Result<(Leaves, VerifiedEntry), StoreError> {
        let certificate = self.certificate_for(&item.certificate, item.entry.signed_at())?;
        let bytes = item.envelope.len();
        Ok((Leaves { leaf: self.push(item.envelope)?, certificate, bytes }, item.entry))
    }

    /// Position of the next leaf.
    pub(crate) fn end(&self) -> u64 {
        self.start + self.leaves.len() as u64
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.leaves.is_empty() && self.rows.is_empty()
    }

    /// Ends the batch.
    pub(crate) fn into_parts(mut self) -> BatchParts {
        for (node, state) in &self.effects.nodes {
            self.rows.put(rows::node(*node), state.row.write(*node));
        }
        BatchParts { leaves: self.leaves, rows: self.rows.into_rows(), effects: self.effects }
    }
}

/// A finished batch.
pub(crate) struct BatchParts {
    pub(crate) leaves: Vec<Entry>,
    pub(crate) rows: Rows,
    pub(crate) effects: Effects,
}

/// Numbers of artifacts by state and flag.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Census {
    /// Artifacts by state.
    pub states: BTreeMap<State, u64>,
    /// Artifacts with a vote of a node that signed two histories.
    pub equivocation: u64,
    /// Artifacts for which registries served different bytes under one name.
    pub registry_split: u64,
}

impl Census {
    /// Counts the verdicts of a batch, in place of those that they replace.
    pub(crate) fn apply(&mut self, effects: &Effects) {
        for (_, before, now) in &effects.verdicts {
            if let Some(before) = before {
                self.remove(before.state, before.flags);
            }
            self.add(now.state, now.flags);
        }
    }

    /// Counts a verdict.
    pub(crate) fn add(&mut self, state: State, flags: u8) {
        *self.states.entry(state).or_default() += 1;
        self.equivocation += u64::from(flags & 1 != 0);
        self.registry_split += u64::from(flags & 2 != 0);
    }

    /// Removes a verdict that another one has replaced.
    pub(crate) fn remove(&mut self, state: State, flags: u8) {
        let count = self.states.entry(state).or_default();
        *count = count.saturating_sub(1);
        self.equivocation = self.equivocation.saturating_sub(u64::from(flags & 1 != 0));
        self.registry_split = self.registry_split.saturating_sub(u64::from(flags & 2 != 0));
    }
}
