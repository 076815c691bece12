//! Comparison attestations: sends own ones at a steady pace, and forwards received ones after the store has verified them.
//!
//! They have their own queues, limits and task, and they earn a peer no priority, so that they cannot crowd out feed entries. Nothing
//! fetches a dropped comparison again, because its node also submits it to the coordinator.

use std::sync::Arc;

use libp2p::PeerId;
use libp2p::gossipsub::{MessageAcceptance, MessageId, PublishError};
use quorate_proto::OperatorId;
use quorate_proto::verified::FeedItem;
use tokio::sync::mpsc;

use super::Actor;
use super::events::{acceptance_of, decode_frame, name_of};
use crate::counters::Activity;
use crate::ingest::operator_of;
use crate::limit::ComparisonLimits;
use crate::penalty::Offence;
use crate::store::{Accepted, FeedStore};
use crate::topics::comparison_topic;

/// The most received comparisons that wait for the store. Further ones are dropped.
const RECEIVED_MAX: usize = 256;

/// The most comparisons that the store gets at once.
const BATCH_MAX: usize = 64;

/// The queues and limits of comparisons.
pub(super) struct Comparisons {
    limits: ComparisonLimits,
    own: mpsc::Receiver<Vec<u8>>,
    /// The oldest own frame, while it waits for the rate limit or for a subscriber.
    next_own: Option<Vec<u8>>,
    received: mpsc::Sender<(Arrival, FeedItem)>,
    pub(super) checked: mpsc::Receiver<CheckedComparison>,
}

/// The gossip message that has brought a comparison.
struct Arrival {
    source: PeerId,
    id: MessageId,
    bytes: usize,
}

/// The store's answer about a comparison.
pub(super) struct CheckedComparison {
    arrival: Arrival,
    outcome: Accepted,
    /// Set only for a valid comparison. Otherwise a stranger could use up an operator's limit.
    operator: Option<OperatorId>,
}

impl Comparisons {
    /// Starts the task that passes received comparisons to the store. `own` has the frames to publish.
    pub(super) fn start<S: FeedStore>(store: Arc<S>, own: mpsc::Receiver<Vec<u8>>) -> Self {
        let (received, waiting) = mpsc::channel(RECEIVED_MAX);
        let (answers, checked) = mpsc::channel(BATCH_MAX);
        tokio::spawn(check_batches(store, waiting, answers));
        Self { limits: ComparisonLimits::default(), own, next_own: None, received, checked }
    }
}

impl<S: FeedStore> Actor<S> {
    /// Publishes as many own comparisons as the rate limit allows, and forgets limits that have recovered.
    pub(super) fn maintain_comparisons(&mut self) {
        let now = self.now();
        self.comparisons.limits.forget_full(now);
        while let Some(frame) = self.comparisons.next_own.take().or_else(|| self.comparisons.own.try_recv().ok()) {
            if !self.comparisons.limits.may_publish(frame.len(), now) {
                self.comparisons.next_own = Some(frame);
                return;
            }
            let outcome = match self.swarm.behaviour_mut().gossip.publish(comparison_topic(), frame.clone()) {
                Ok(_) | Err(PublishError::Duplicate) => "comparison-gossiped",
                Err(PublishError::NoPeersSubscribedToTopic) => {
                    self.comparisons.next_own = Some(frame);
                    return;
                }
                Err(error) => {
                    tracing::debug!(%error, "own comparison was not gossiped");
                    "comparison-not-gossiped"
                }
            };
            self.counters.count(Activity::Publish, outcome);
        }
    }

    /// Checks the rate, size and form of a gossiped comparison, and queues it for the store.
    pub(super) fn on_comparison_frame(&mut self, source: PeerId, id: MessageId, frame: &[u8]) {
        let now = self.now();
        let arrival = Arrival { source, id, bytes: frame.len() };
        if !self.comparisons.limits.may_receive(source, frame.len(), now) {
            self.punish(source, Offence::OverRate);
            return self.settle_comparison(&arrival, "rate-limited", MessageAcceptance::Ignore);
        }
        let item = match decode_frame(frame) {
            Ok(item) => item,
            Err(reason) => return self.settle_comparison(&arrival, reason, MessageAcceptance::Reject),
        };
        if let Err(refused) = self.comparisons.received.try_send((arrival, item)) {
            let (arrival, _) = refused.into_inner();
            self.settle_comparison(&arrival, "busy", MessageAcceptance::Ignore);
        }
    }

    pub(super) fn on_comparison_checked(&mut self, checked: CheckedComparison) {
        let CheckedComparison { arrival, outcome, operator } = checked;
        let now = self.now();
        if operator.is_some_and(|operator| !self.comparisons.limits.may_forward(operator, arrival.bytes, now)) {
            self.settle_comparison(&arrival, "not-forwarded", MessageAcceptance::Ignore);
        } else {
            self.settle_comparison(&arrival, name_of(outcome), acceptance_of(outcome));
        }
    }

    fn settle_comparison(&mut self, arrival: &Arrival, outcome: &'static str, acceptance: MessageAcceptance) {
        self.counters.count_comparison(outcome);
        self.report(&arrival.id, arrival.source, acceptance);
    }
}

/// Passes received comparisons to the store, until the actor has stopped.
async fn check_batches<S: FeedStore>(
    store: Arc<S>,
    mut waiting: mpsc::Receiver<(Arrival, FeedItem)>,
    answers: mpsc::Sender<CheckedComparison>,
) {
    let mut batch = Vec::new();
    while waiting.recv_many(&mut batch, BATCH_MAX).await > 0 {
        let mut outcomes = store.accept_comparisons(batch.iter().map(|(_, item)| item.clone()).collect()).await;
        // With another number of outcomes, one of them could be assigned to the wrong comparison.
        if outcomes.len() != batch.len() {
            outcomes = vec![Accepted::Unavailable; batch.len()];
        }
        for ((arrival, item), outcome) in batch.drain(..).zip(outcomes) {
            let operator = (outcome == Accepted::New).then(|| operator_of(&item)).flatten();
            if answers.send(CheckedComparison { arrival, outcome, operator }).await.is_err() {
                return;
            }
        }
    }
}
