//! The coordinator: logs results in batches, tallies them, and logs the verdicts.
//!
//! The code for the tally, the signed verdicts and the log is real. The batches and pauses follow `coordinator/src/ingest/writing.rs` and
//! `coordinator/src/verdicts.rs`.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::dsse::Envelope;
use quorate_proto::entry::{VerifiedCommitment, VerifiedEntry};
use quorate_proto::feed::EquivocationProof;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, ArtifactSlot, SecretKey, Timestamp};
use quorate_tally::{Circumstances, Policy, State, Verdict, Verifier, tally_as_of};
use quorate_tests::Member;
use quorate_tlog::TreeHead;

use crate::cosigning::{Cosigning, Signed};
use crate::log::{Log, signer};
use crate::timing::{BATCH_OPEN_MAX, BATCH_WRITE, TALLY_WAIT_MAX};
use crate::witness::StoredWitness;

/// Pause before the tally checks again whether items wait.
const TALLY_RECHECK: Duration = Duration::from_millis(20);

/// The next step of the coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Close the batch, and begin to write it.
    CloseBatch,
    /// The batch is durable.
    BatchWritten,
    /// Tally the new results. The tally has waited since this time.
    Tally(Duration),
    /// Call [`Cosigning::wake`] with this round.
    WakeCosigning(u64),
}

/// A verdict under a checkpoint that a quorum of witnesses has cosigned.
#[derive(Clone, Debug)]
pub struct Published {
    /// The artifact.
    pub artifact: ArtifactId,
    /// The verdict's state.
    pub state: State,
    /// The time of publication.
    pub at: Duration,
}

/// The coordinator.
#[derive(Debug)]
pub struct Coordinator {
    policy: Policy,
    key: SecretKey,
    /// The log.
    pub log: Log,
    /// The requests to witnesses.
    pub cosigning: Cosigning,
    /// Entries for the next batch.
    waiting: Vec<Leaf>,
    /// Entries of the batch that is being written.
    writing: Vec<Leaf>,
    batch: BatchState,
    logged: BTreeMap<ArtifactSlot, Vec<Rc<VerifiedEntry>>>,
    /// Slots with entries that are newer than the last verdict.
    untallied: BTreeSet<ArtifactSlot>,
    tally_state: TallyState,
    /// The last verdict on each artifact.
    verdicts: BTreeMap<ArtifactId, Verdict>,
    /// Logged verdicts with their index in the log, until a quorum has cosigned a checkpoint over them.
    unconfirmed: Vec<(u64, ArtifactId, State)>,
    published: Vec<Published>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BatchState {
    Idle,
    Open,
    Writing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TallyState {
    Idle,
    Planned,
}

#[derive(Debug)]
enum Leaf {
    Entry(Rc<VerifiedEntry>, Vec<u8>),
    Verdict(Box<Verdict>, Vec<u8>),
}

/// Returns the number of witnesses that must cosign. Up to a third of the witnesses may be dishonest, so the number is large enough
/// that two quorums always share an honest witness.
pub fn threshold(witnesses: usize) -> usize {
    usize::midpoint(witnesses, witnesses.saturating_sub(1) / 3) + 1
}

impl Coordinator {
    /// Makes a coordinator. Its policy has the operators of these nodes and a threshold of three.
    pub fn new(members: &[Member], witnesses: usize) -> Self {
        let mut operators = BTreeSet::new();
        let one_each: Vec<&Member> = members.iter().filter(|member| operators.insert(member.operator())).collect();
        let policy =
            Policy::parse(&quorate_tests::policy(3.min(one_each.len()), one_each)).expect("the test harness writes valid policies");
        let keys = (0..witnesses).map(|number| StoredWitness::new(number, signer().verifier()).key().clone()).collect();
        Self {
            policy,
            key: SecretKey::from_seed(&[0x55; 32]),
            log: Log::default(),
            cosigning: Cosigning::new(keys, threshold(witnesses)),
            waiting: Vec::new(),
            writing: Vec::new(),
            batch: BatchState::Idle,
            logged: BTreeMap::new(),
            untallied: BTreeSet::new(),
            tally_state: TallyState::Idle,
            verdicts: BTreeMap::new(),
            unconfirmed: Vec::new(),
            published: Vec::new(),
        }
    }

    /// The policy.
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// The published verdicts, in order.
    pub fn published(&self) -> &[Published] {
        &self.published
    }

    /// Receives an entry for the log. Returns the next step and the time until then.
    pub fn receive(&mut self, entry: Rc<VerifiedEntry>, envelope: Vec<u8>) -> Option<(Duration, Step)> {
        self.waiting.push(Leaf::Entry(entry, envelope));
        self.open_batch()
    }

    fn open_batch(&mut self) -> Option<(Duration, Step)> {
        let ready = self.batch == BatchState::Idle && !self.waiting.is_empty();
        ready.then(|| {
            self.batch = BatchState::Open;
            (BATCH_OPEN_MAX, Step::CloseBatch)
        })
    }

    /// Closes the batch, and begins to write it.
    pub fn close_batch(&mut self) -> (Duration, Step) {
        self.batch = BatchState::Writing;
        self.writing = std::mem::take(&mut self.waiting);
        (BATCH_WRITE, Step::BatchWritten)
    }

    /// Adds the durable batch to the log. Returns the new checkpoint and the next steps.
    pub fn on_written(&mut self, now: Duration) -> (Signed, Vec<(Duration, Step)>) {
        self.batch = BatchState::Idle;
        let mut entries = Vec::new();
        for (index, leaf) in (self.log.size()..).zip(std::mem::take(&mut self.writing)) {
            match leaf {
                Leaf::Entry(entry, bytes) => {
                    let slot = slot_of(&entry);
                    self.untallied.insert(slot.clone());
                    self.logged.entry(slot).or_default().push(entry);
                    entries.push(bytes);
                }
                Leaf::Verdict(verdict, bytes) => {
                    self.unconfirmed.push((index, verdict.artifact.clone(), verdict.state));
                    entries.push(bytes);
                }
            }
        }
        let signed = self.log.append(entries);
        let mut next: Vec<_> = self.open_batch().into_iter().collect();
        next.extend(self.plan_tally(now));
        (signed, next)
    }

    fn plan_tally(&mut self, now: Duration) -> Option<(Duration, Step)> {
        let ready = self.tally_state == TallyState::Idle && !self.untallied.is_empty();
        ready.then(|| {
            self.tally_state = TallyState::Planned;
            (Duration::ZERO, Step::Tally(now))
        })
    }

    /// Tallies the slots with new results. While entries wait to be logged, the tally waits too, up to [`TALLY_WAIT_MAX`]. Here a
    /// single waiting entry delays it. The real coordinator tolerates some.
    pub fn tally(&mut self, since: Duration, now: Duration, time: Timestamp, proofs: &[EquivocationProof]) -> Vec<(Duration, Step)> {
        let busy = self.batch != BatchState::Idle || !self.waiting.is_empty();
        if busy && now.saturating_sub(since) < TALLY_WAIT_MAX {
            return vec![(TALLY_RECHECK, Step::Tally(since))];
        }
        self.tally_state = TallyState::Idle;
        for slot in std::mem::take(&mut self.untallied) {
            self.tally_slot(&slot, time, proofs);
        }
        self.open_batch().into_iter().collect()
    }

    fn tally_slot(&mut self, slot: &ArtifactSlot, time: Timestamp, proofs: &[EquivocationProof]) {
        let entries = self.logged.get(slot).map_or_default(Vec::as_slice);
        let statements = || entries.iter().filter_map(|entry| entry.result());
        let commitments: Vec<Arc<VerifiedCommitment>> =
            entries.iter().filter_map(|entry| entry.commitment()).cloned().map(Arc::new).collect();
        let artifacts: BTreeSet<&ArtifactId> = statements().map(VerifiedStatement::artifact).collect();
        let circumstances =
            Circumstances { as_of: Some(time), equivocations: proofs, commitments: &commitments, ..Circumstances::default() };
        let verifier = Verifier { id: "https://quorate.example".to_owned(), time, log_size: self.log.size() };
        for artifact in artifacts {
            let verdict = tally_as_of(&self.policy, artifact, statements(), circumstances);
            // Only changed verdicts are logged.
            if self.verdicts.get(artifact) == Some(&verdict) {
                continue;
            }
            let envelope = Envelope::sign(verdict.to_statement(&verifier).to_payload(), &self.key);
            self.verdicts.insert(artifact.clone(), verdict.clone());
            self.waiting.push(Leaf::Verdict(Box::new(verdict), envelope.bytes().to_vec()));
        }
    }

    /// Publishes the verdicts under a checkpoint that a quorum of witnesses has cosigned.
    pub fn on_published(&mut self, head: TreeHead, at: Duration) {
        let (covered, remaining) = std::mem::take(&mut self.unconfirmed).into_iter().partition(|(index, ..)| *index < head.size);
        self.unconfirmed = remaining;
        let covered: Vec<(u64, ArtifactId, State)> = covered;
        self.published.extend(covered.into_iter().map(|(_, artifact, state)| Published { artifact, state, at }));
    }
}

fn slot_of(entry: &VerifiedEntry) -> ArtifactSlot {
    match entry {
        VerifiedEntry::Result(result) => result.artifact().slot.clone(),
        VerifiedEntry::Commitment(commitment) => commitment.commitment().slot(),
        VerifiedEntry::Check(check) => check.check().slot(),
    }
}
