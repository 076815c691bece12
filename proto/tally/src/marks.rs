//! Marks: broken promises of nodes, and agreement with tampered files. The node's own signed statements prove each mark.
//!
//! A mark does not remove a vote. It helps the owner of a policy to decide which operators to enrol. A node is judged only by its
//! own statements: a mark never depends on what the node could not know, or on how fast entries reach others. Implements
//! `docs/spec/tally.md`, section "Marks".

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_proto::commitment::Reveals;
use quorate_proto::entry::VerifiedCommitment;
use quorate_proto::result::RebuildResult;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactSlot, Digest, NodeId, OperatorId};
use serde::{Deserialize, Serialize};

use crate::circumstances::Circumstances;
use crate::drills::Drilled;

/// A broken promise, or a result that cannot be true.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Mark {
    /// The operator that is responsible for the node.
    pub operator: OperatorId,
    /// The node.
    pub node: NodeId,
    /// The kind of mark.
    pub kind: MarkKind,
    /// Envelope digests of the proof: the commitment and the entry that breaks it, or the announcement and opening of a drill and the
    /// result.
    pub shown_by: Vec<Digest>,
}

/// Kinds of marks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MarkKind {
    /// The node revealed its result before the promised time, although it had seen too few commitments and no result.
    Premature,
    /// The node committed to a task again before it revealed its first result.
    SecondCommitment,
    /// The node revealed another result than it had committed to.
    FalseReveal,
    /// The node did not reveal its result by the promised time.
    Open,
    /// The node confirmed a file that was tampered with for a drill.
    Drill,
}

impl MarkKind {
    /// All kinds.
    pub const ALL: [Self; 5] = [Self::Premature, Self::SecondCommitment, Self::FalseReveal, Self::Open, Self::Drill];

    /// Says what the operator did, in words that follow its name.
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::Premature => "revealed a result before the promised time",
            Self::SecondCommitment => "committed twice to one task",
            Self::FalseReveal => "revealed a result that differs from its commitment",
            Self::Open => "did not reveal a result that it had committed to",
            Self::Drill => "reported a match in a canary test, whose file is wrong on purpose",
        }
    }

    /// The kind's name, as in the JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Premature => "premature",
            Self::SecondCommitment => "second-commitment",
            Self::FalseReveal => "false-reveal",
            Self::Open => "open",
            Self::Drill => "drill",
        }
    }
}

impl std::fmt::Display for MarkKind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.name())
    }
}

/// Finds the marks that follow from the entries about one slot.
///
/// Uses the time, the commitments and the drills of `circumstances`. Without a time nothing is late. Entries about other slots are
/// ignored, and order and duplicates have no effect. Marks are the same under every policy. Complexity: O(n log n).
pub fn marks<'s>(
    slot: &ArtifactSlot,
    statements: impl IntoIterator<Item = &'s VerifiedStatement>,
    circumstances: Circumstances<'_>,
) -> Vec<Mark> {
    let results: Vec<_> = statements.into_iter().filter(|statement| statement.artifact().slot == *slot).collect();
    let drilled = circumstances.drills.iter().filter(|drilled| drilled.artifact.slot == *slot);
    let mut marks: BTreeSet<_> = drilled.flat_map(|drilled| agreeing(drilled, results.iter().copied())).collect();
    broken_promises(slot, &results, circumstances, &mut marks);
    marks.into_iter().collect()
}

fn broken_promises(slot: &ArtifactSlot, results: &[&VerifiedStatement], circumstances: Circumstances<'_>, marks: &mut BTreeSet<Mark>) {
    let about = |entry: &&VerifiedCommitment| (&entry.commitment().package, &entry.commitment().file) == (&slot.package, &slot.file);
    let mut commitments: Vec<_> = circumstances.commitments.iter().map(Arc::as_ref).filter(about).collect();
    commitments.sort_by_key(|entry| (entry.node(), entry.position().sequence, entry.digest()));
    // Equal entries would otherwise look like a second commitment.
    commitments.dedup_by_key(|entry| entry.digest());
    for (at, commitment) in commitments.iter().enumerate() {
        let own = || results.iter().copied().filter(|result| result.node() == commitment.node());
        let revealing =
            own().filter(|result| result.result().reveals.as_ref().is_some_and(|r| r.sequence == commitment.position().sequence));
        let mut mark = |kind, by: Option<Digest>| {
            let shown_by = [Some(commitment.digest()), by].into_iter().flatten().collect();
            marks.insert(Mark { operator: commitment.operator(), node: commitment.node(), kind, shown_by });
        };
        // A result that claims to open the commitment ends the promise, even a wrong one: that is a mark of its own.
        let mut is_open = true;
        for result in revealing {
            is_open = false;
            if !commitment.is_opened_by(result) {
                mark(MarkKind::FalseReveal, Some(result.digest()));
            } else if is_premature(commitment, result.result()) {
                mark(MarkKind::Premature, Some(result.digest()));
            }
        }
        if is_open && circumstances.as_of.is_some_and(|now| now > commitment.commitment().promise.reveal_by) {
            mark(MarkKind::Open, None);
        }
        // A result between the two commitments has ended the first promise.
        let next = commitments.get(at + 1).filter(|next| next.node() == commitment.node());
        if let Some(next) = next
            && !own().any(|result| (commitment.position().sequence..next.position().sequence).contains(&result.position().sequence))
        {
            mark(MarkKind::SecondCommitment, Some(next.digest()));
        }
    }
}

fn is_premature(commitment: &VerifiedCommitment, result: &RebuildResult) -> bool {
    let promise = commitment.commitment().promise;
    let Some(Reveals { seen, after, .. }) = &result.reveals else { return false };
    // After somebody's result there is no reason to wait any longer.
    result.finished_at < promise.hold_until && seen.len() < promise.enough as usize && after.is_none()
}

/// Marks the results that confirm the tampered file of a drill.
fn agreeing<'s>(drilled: &Drilled, results: impl Iterator<Item = &'s VerifiedStatement>) -> impl Iterator<Item = Mark> {
    let agrees = |result: &&VerifiedStatement| {
        let agreement = result.result().outcome.reproduces();
        agreement && *result.artifact() == drilled.artifact
    };
    results.filter(agrees).map(|result| Mark {
        operator: result.operator(),
        node: result.node(),
        kind: MarkKind::Drill,
        shown_by: vec![drilled.announcement, drilled.opening, result.digest()],
    })
}
