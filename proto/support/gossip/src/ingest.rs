//! The task that passes received items to the store, in batches. Items wait in two bounded queues, by priority.

use std::sync::Arc;

use libp2p::PeerId;
use libp2p::gossipsub::MessageId;
use quorate_proto::certificate::{CERTIFICATE_BYTES_MAX, NodeCertificate};
use quorate_proto::dsse::Envelope;
use quorate_proto::entry::EntryStatement;
use quorate_proto::result::RESULT_ENVELOPE_BYTES_MAX;
use quorate_proto::statement::Statement;
use quorate_proto::verified::FeedItem;
use quorate_proto::{NodeId, OperatorId};
use tokio::sync::mpsc;

use crate::priority::Priority;
use crate::store::{Accepted, FeedStore};
use crate::sync::AskId;

/// Capacity of each queue. If it is full, gossip frames and sync answers are dropped. Feed sync requests them again.
const DELIVERIES_MAX: usize = 256;

/// Most items of high priority per batch. The items of a batch share one flush to disk.
const BATCH_ITEMS_MAX: usize = 256;

/// Most items of low priority per batch. A small batch keeps the wait for items of high priority short.
const STRANGERS_ITEMS_MAX: usize = 32;

/// The sending ends of the two queues.
pub(crate) struct Deliveries {
    first: mpsc::Sender<Delivery>,
    second: mpsc::Sender<Delivery>,
}

/// The receiving ends of the two queues.
pub(crate) struct Waiting {
    first: mpsc::Receiver<Delivery>,
    second: mpsc::Receiver<Delivery>,
}

/// Creates the channel for results of the store.
pub(crate) fn verdicts() -> (mpsc::Sender<Judged>, mpsc::Receiver<Judged>) {
    mpsc::channel(DELIVERIES_MAX)
}

/// Creates the two queues.
pub(crate) fn queues() -> (Deliveries, Waiting) {
    let ((first, heard_first), (second, heard_second)) = (mpsc::channel(DELIVERIES_MAX), mpsc::channel(DELIVERIES_MAX));
    (Deliveries { first, second }, Waiting { first: heard_first, second: heard_second })
}

impl Deliveries {
    /// Puts a delivery into its queue. Returns the delivery if the queue is full.
    pub(crate) fn put(&self, priority: Priority, delivery: Delivery) -> Option<Delivery> {
        let queue = match priority {
            Priority::High => &self.first,
            Priority::Low => &self.second,
        };
        queue.try_send(delivery).err().map(mpsc::error::TrySendError::into_inner)
    }
}

impl Waiting {
    /// Waits for the next batch. An empty one means that all senders are gone.
    async fn next(&mut self) -> Vec<Delivery> {
        let (mut first, mut second) = (Vec::new(), Vec::new());
        tokio::select! {
            // Take items of high priority first, even if both queues have some.
            biased;
            _ = self.first.recv_many(&mut first, BATCH_ITEMS_MAX) => first,
            _ = self.second.recv_many(&mut second, STRANGERS_ITEMS_MAX) => second,
        }
    }
}

/// Items to check and store.
#[derive(Debug)]
pub(crate) enum Delivery {
    /// One item from gossip.
    Frame { source: PeerId, id: MessageId, item: FeedItem },
    /// The items of a sync answer.
    Answer { peer: PeerId, id: AskId, items: Vec<FeedItem> },
}

/// The results of the store for one delivery.
#[derive(Debug)]
pub(crate) enum Judged {
    /// The result for a gossiped item. `node` is set if the item is valid but does not continue its feed, `operator` if it may
    /// be passed on.
    Frame { source: PeerId, id: MessageId, outcome: Accepted, node: Option<NodeId>, operator: Option<OperatorId> },
    /// The results for a sync answer.
    Answer { peer: PeerId, id: AskId, outcomes: Vec<Accepted> },
}

/// Runs until one of the channels closes.
pub(crate) async fn run<S: FeedStore>(store: Arc<S>, mut waiting: Waiting, judged: mpsc::Sender<Judged>) {
    loop {
        let batch = waiting.next().await;
        if batch.is_empty() {
            return;
        }
        for delivery in judge(store.as_ref(), batch).await {
            if judged.send(delivery).await.is_err() {
                return;
            }
        }
    }
}

async fn judge<S: FeedStore>(store: &S, batch: Vec<Delivery>) -> Vec<Judged> {
    let items: Vec<FeedItem> = batch.iter().flat_map(Delivery::items).cloned().collect();
    let count = items.len();
    let mut outcomes = store.accept(items).await;
    // Do not assign results to the wrong items if a store returns another number of them.
    if outcomes.len() != count {
        outcomes = vec![Accepted::Unavailable; count];
    }
    let mut outcomes = outcomes.into_iter();
    batch.into_iter().map(|delivery| delivery.judged(&mut outcomes)).collect()
}

impl Delivery {
    fn items(&self) -> &[FeedItem] {
        match self {
            Self::Frame { item, .. } => std::slice::from_ref(item),
            Self::Answer { items, .. } => items,
        }
    }

    fn judged(self, outcomes: &mut impl Iterator<Item = Accepted>) -> Judged {
        match self {
            Self::Frame { source, id, item } => {
                let outcome = outcomes.next().unwrap_or(Accepted::Unavailable);
                let node = needs_node(outcome).then(|| node_of(&item)).flatten();
                let operator = is_verified(outcome).then(|| operator_of(&item)).flatten();
                Judged::Frame { source, id, outcome, node, operator }
            }
            Self::Answer { peer, id, items } => Judged::Answer { peer, id, outcomes: outcomes.take(items.len()).collect() },
        }
    }
}

fn needs_node(outcome: Accepted) -> bool {
    matches!(outcome, Accepted::Gap { .. } | Accepted::Rejected(crate::store::reason::FORK))
}

fn is_verified(outcome: Accepted) -> bool {
    matches!(outcome, Accepted::New | Accepted::Gap { .. } | Accepted::Equivocation)
}

/// Returns the operator in an item's certificate. The store must have verified the item before.
pub(crate) fn operator_of(item: &FeedItem) -> Option<OperatorId> {
    let envelope = Envelope::parse(&item.certificate, CERTIFICATE_BYTES_MAX).ok()?;
    Some(Statement::<NodeCertificate>::parse(envelope.payload()).ok()?.predicate.operator)
}

/// Returns the node whose feed an item belongs to. The store must have verified the item before.
fn node_of(item: &FeedItem) -> Option<NodeId> {
    let envelope = Envelope::parse(&item.envelope, RESULT_ENVELOPE_BYTES_MAX).ok()?;
    let entry = EntryStatement::parse(envelope.payload()).ok()?;
    Some(entry.position().node)
}
