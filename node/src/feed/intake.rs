//! Accepts items in batches: verifies each one, finds its place, and writes the new entries of each feed at once.

use std::collections::BTreeMap;

use quorate_gossip::Accepted;
use quorate_gossip::store::reason;
use quorate_proto::entry::VerifiedEntry;
use quorate_proto::feed::{EquivocationError, EquivocationProof, FeedPosition, FeedStep};
use quorate_proto::verified::FeedItem;
use quorate_proto::wire::FEED_ITEM_BYTES_MAX;
use quorate_proto::{Digest, NodeId, Timestamp};

use super::dispute::Unknown;
use super::door::DoorError;
use super::file::Batch;
use super::{Feeds, Inner, State, now};

/// A batch of items while it is processed.
struct Intake<'a> {
    inner: &'a Inner,
    state: &'a mut State,
    items: &'a [FeedItem],
    pending: BTreeMap<NodeId, Pending>,
}

/// The new entries of one feed, which one write makes durable.
struct Pending {
    batch: Batch,
    /// Indices of these entries in the batch.
    indices: Vec<usize>,
    evidence: Vec<Digest>,
}

/// Verifies items and stores those that continue their feeds. Returns one outcome for each item.
pub(super) fn accept(inner: &Inner, items: &[FeedItem], now: Timestamp) -> Vec<Accepted> {
    // Signature checks are slow, so they run before the lock is taken.
    let verified: Vec<_> = items.iter().map(|item| inner.door.verify(item, now)).collect();
    let mut state = inner.lock();
    let mut intake = Intake { inner, state: &mut state, items, pending: BTreeMap::new() };
    let place = |(index, verified): (usize, &Result<VerifiedEntry, DoorError>)| match verified {
        Ok(verified) => intake.place(index, verified),
        Err(error) => Accepted::Rejected(error.name()),
    };
    let mut outcomes: Vec<Accepted> = verified.iter().enumerate().map(place).collect();
    intake.write(&mut outcomes);
    for (entry, outcome) in verified.iter().zip(&outcomes) {
        if let (Ok(entry), Accepted::New) = (entry, outcome) {
            look_at(&mut state, entry, now);
        }
    }
    outcomes
}

/// Passes a durable entry to claims, answers and holds. If the hold cannot be written, the result may name fewer commitments
/// after a restart. It never names one that the node has not seen.
fn look_at(state: &mut State, entry: &VerifiedEntry, now: Timestamp) {
    state.claims.saw(entry);
    if let Some(result) = entry.result() {
        state.answers.saw(result.artifact(), result.result());
    }
    if let Err(error) = state.holds.saw(entry, now) {
        tracing::error!(
            error = &error as &dyn std::error::Error,
            "cannot write a hold: after a restart its result may name fewer commitments"
        );
    }
}

impl Feeds {
    /// Verifies a proof, and stores the first one for each node. A proof against the own key ends the own feed. Blocks.
    pub fn accept_proof(&self, items: [FeedItem; 2]) -> Accepted {
        let [first, second] = items;
        let proof = match EquivocationProof::verify(first, second, &self.0.door.enrolled()) {
            Ok(proof) => proof,
            Err(EquivocationError::Item(error)) => return Accepted::Rejected(error.name()),
            Err(EquivocationError::NoContradiction) => return Accepted::Rejected("no-contradiction"),
        };
        let is_own = proof.node() == self.0.own;
        if is_own {
            self.accept_items(proof.items(), now());
        }
        let mut state = self.0.lock();
        // If the own entry at that place was removed, both items have passed as duplicates.
        if is_own
            && self.0.halted.borrow().is_none()
            && let Ok(entry) = self.0.door.verify(&proof.items()[1], now())
        {
            self.0.halt(&state, &entry);
        }
        if state.proofs.has(&proof.node()) {
            return Accepted::Duplicate;
        }
        state.keep_proof(proof, Accepted::New)
    }
}

impl Inner {
    /// Stops the own key from signing, permanently, because `entry` belongs to another history.
    fn halt(&self, state: &State, entry: &VerifiedEntry) {
        let unknown = Unknown { position: entry.position(), digest: entry.digest(), signed_at: entry.signed_at() };
        let reason = unknown.reason(state.feeds.get(&self.own));
        if let Err(error) = self.own_files.halt(&reason) {
            tracing::error!(error = &error as &dyn std::error::Error, "cannot write the halt of the own feed");
        }
        self.halted.send_replace(Some(reason));
    }
}

impl State {
    /// Stores a proof durably. Returns `stored` if that succeeds.
    fn keep_proof(&mut self, proof: EquivocationProof, stored: Accepted) -> Accepted {
        let (node, operator, sequence) = (proof.node(), proof.operator(), proof.sequence());
        tracing::warn!(%node, %operator, sequence, "node has signed two histories: storing the proof");
        match self.proofs.keep(proof) {
            Ok(()) => stored,
            Err(error) => {
                tracing::error!(error = &error as &dyn std::error::Error, "cannot write a proof of equivocation");
                Accepted::Unavailable
            }
        }
    }
}

impl Intake<'_> {
    fn place(&mut self, index: usize, verified: &VerifiedEntry) -> Accepted {
        let (position, digest) = (verified.position(), verified.digest());
        if position.node == self.inner.own {
            return self.place_own(verified);
        }
        let feed = self.state.feed(self.inner, position.node);
        let waiting =
            self.pending.entry(position.node).or_insert_with(|| Pending { batch: feed.batch(), indices: Vec::new(), evidence: Vec::new() });
        match waiting.batch.step(&position, digest) {
            FeedStep::Append(head) => {
                waiting.batch.push(&self.items[index], verified, head);
                waiting.indices.push(index);
                waiting.evidence.extend(verified.evidence());
                Accepted::New
            }
            FeedStep::Gap { expected } => Accepted::Gap { expected },
            FeedStep::Fork => Accepted::Rejected(reason::FORK),
            // There is nothing left to compare it with. Two histories differ in all later entries too.
            FeedStep::Past if position.sequence < feed.first() => Accepted::Duplicate,
            FeedStep::Past => {
                let held = feed.digest(position.sequence).or_else(|| waiting.batch.digest(position.sequence));
                if held == Some(digest) { Accepted::Duplicate } else { self.convict(&position, index) }
            }
        }
    }

    /// Handles an own entry that comes from a peer. If the node does not hold it, a copy of this node is running, or the disk is
    /// older than what was published. In both cases the key must not sign again.
    fn place_own(&self, verified: &VerifiedEntry) -> Accepted {
        let (position, digest) = (verified.position(), verified.digest());
        let feed = self.state.feeds.get(&position.node);
        // A removed entry cannot be compared. Two histories differ in all later entries too.
        if feed.is_some_and(|feed| position.sequence < feed.first() || feed.digest(position.sequence) == Some(digest)) {
            return Accepted::Duplicate;
        }
        self.inner.halt(self.state, verified);
        Accepted::Rejected(reason::OWN_FEED)
    }

    /// Stores a proof that item `index` contradicts the stored entry at `position`.
    fn convict(&mut self, position: &FeedPosition, index: usize) -> Accepted {
        let node = position.node;
        if self.state.proofs.has(&node) {
            return Accepted::Rejected(reason::FORK);
        }
        let Some(held) = self.held(position) else { return Accepted::Unavailable };
        let Ok(proof) = EquivocationProof::verify(held, self.items[index].clone(), &self.inner.door.enrolled()) else {
            return Accepted::Rejected(reason::FORK);
        };
        self.state.keep_proof(proof, Accepted::Equivocation)
    }

    /// The first item at `position`: from disk, or from this batch.
    fn held(&self, position: &FeedPosition) -> Option<FeedItem> {
        let feed = self.state.feeds.get(&position.node)?;
        match position.sequence.checked_sub(feed.head().next()) {
            None => feed.items(position.sequence, FEED_ITEM_BYTES_MAX).ok()?.into_iter().next(),
            Some(n) => {
                let index = self.pending.get(&position.node)?.indices.get(usize::try_from(n).ok()?)?;
                Some(self.items[*index].clone())
            }
        }
    }

    fn write(self, outcomes: &mut [Accepted]) {
        for (node, Pending { batch, indices, evidence }) in self.pending {
            if batch.is_empty() {
                continue;
            }
            match self.state.feed(self.inner, node).append(batch) {
                Ok(()) => self.state.wanted.extend(node, evidence.into_iter().filter(|digest| !self.inner.blobs.has(*digest))),
                Err(error) => {
                    tracing::error!(%node, error = &error as &dyn std::error::Error, "cannot write to the feed of another node");
                    for index in indices {
                        outcomes[index] = Accepted::Unavailable;
                    }
                }
            }
        }
    }
}
