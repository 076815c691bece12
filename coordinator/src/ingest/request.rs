//! Requests to the writer. Each carries the channel for its answer.

use std::sync::Arc;

use quorate_gossip::Accepted;
use quorate_proto::Digest;
use quorate_tally::Policy;
use tokio::sync::oneshot;

use super::under_way::UnderWay;
use crate::store::batch::MarkChanges;
use crate::store::{Admitted, AdmittedComparison, SignedVerdict};

/// The changes that one round of the tally has found.
#[derive(Debug, Default)]
pub(crate) struct Round {
    /// Verdicts that differ from the latest logged ones.
    pub(crate) verdicts: Vec<SignedVerdict>,
    pub(crate) marks: Vec<MarkChanges>,
    /// The policy under which they were made.
    pub(crate) policy: Option<Digest>,
    /// Whether verdicts from an earlier policy remain to be counted again.
    pub(crate) is_recounting: bool,
}

/// Asks the writer to use another policy.
pub(super) struct PolicyChange {
    pub(super) policy: Arc<Policy>,
    /// The writer answers by dropping this. It uses the policy even if logging fails, because its recovery logs the policy too.
    pub(super) _pending: oneshot::Sender<()>,
}

pub(super) enum Request {
    Items(Vec<Admitted>, UnderWay, oneshot::Sender<Vec<Accepted>>),
    Comparisons(Vec<AdmittedComparison>, UnderWay, oneshot::Sender<Vec<Accepted>>),
    /// Every result before entry `tallied` is in a verdict once this round is logged.
    Tallied {
        round: Round,
        tallied: u64,
        done: oneshot::Sender<()>,
    },
    Blobs(Vec<Vec<u8>>, oneshot::Sender<Vec<Option<Digest>>>),
    Drill(Vec<u8>, oneshot::Sender<u64>),
    Declaration(Vec<u8>, oneshot::Sender<(u64, Accepted)>),
}

impl Request {
    /// Whether these are verdicts that were made under another policy than this one.
    pub(super) fn is_round_of_other_policy(&self, in_force: Digest) -> bool {
        matches!(self, Self::Tallied { round, .. } if round.policy.is_some_and(|policy| policy != in_force))
    }
}
