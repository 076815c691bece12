//! Answers sync requests of peers.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use libp2p::PeerId;
use libp2p::request_response::{InboundRequestId, ResponseChannel};
use quorate_proto::wire::{SYNC_BYTES_MAX, SyncRequest, SyncResponse, heads_digest, notices_digest};

use super::Actor;
use crate::behaviour::REQUEST_TIMEOUT;
use crate::clock::unix_seconds;
use crate::counters::Activity;
use crate::penalty::Offence;
use crate::store::FeedStore;
use crate::sync::HEADS_EVERY;

/// Most bytes of entries in one answer. It is below the protocol's limit, so that peers with slow lines get it in time.
const ENTRIES_BYTES_MAX: usize = 1 << 20;

/// Most requests in progress over all peers. Each can hold an answer of 4 MiB in memory until it is sent. Further requests
/// are dropped, and peers repeat them.
const SERVING_MAX: usize = 32;

/// Most requests in progress per peer. An honest peer has one, and perhaps another that it gave up. The limit keeps a peer
/// that does not read its answers from blocking others.
const SERVING_PER_PEER_MAX: usize = 4;

/// Time after which a request is no longer counted, even if the swarm did not report its end.
const SERVED_WITHIN: Duration = REQUEST_TIMEOUT.saturating_mul(3);

/// The requests in progress, with peer and start time.
#[derive(Debug, Default)]
pub(super) struct Serving(HashMap<InboundRequestId, (PeerId, Duration)>);

impl Serving {
    /// Counts a request as in progress. Returns false if a limit is reached.
    fn begin(&mut self, id: InboundRequestId, peer: PeerId, now: Duration) -> bool {
        let own = self.0.values().filter(|(other, _)| *other == peer).count();
        let admitted = self.0.len() < SERVING_MAX && own < SERVING_PER_PEER_MAX;
        if admitted {
            self.0.insert(id, (peer, now));
        }
        admitted
    }

    /// Records that an answer was sent, or that sending it failed.
    pub(super) fn end(&mut self, id: InboundRequestId) {
        self.0.remove(&id);
    }

    /// Removes old requests whose end was not reported.
    pub(super) fn forget_old(&mut self, now: Duration) {
        self.0.retain(|_, (_, since)| now.saturating_sub(*since) < SERVED_WITHIN);
    }
}

/// A finished answer to send.
#[derive(Debug)]
pub(super) struct Reply {
    channel: ResponseChannel<Vec<u8>>,
    frame: Vec<u8>,
}

impl<S: FeedStore> Actor<S> {
    /// Processes a request. If a limit is reached, drops it: the peer sees a failed stream, and asks again later.
    pub(super) fn on_request(&mut self, peer: PeerId, id: InboundRequestId, frame: &[u8], channel: ResponseChannel<Vec<u8>>) {
        let now = self.now();
        if !self.requests.admit(peer, now) {
            self.counters.count(Activity::Serve, "rate-limited");
            return;
        }
        let Ok(request) = SyncRequest::decode(frame) else {
            self.counters.count(Activity::Serve, "malformed");
            self.punish(peer, Offence::Malformed);
            return;
        };
        if !self.serving.begin(id, peer, now) {
            self.counters.count(Activity::Serve, "busy");
            return;
        }
        self.counters.count(Activity::Serve, name_of(&request));
        if request == SyncRequest::Peers {
            let frame = SyncResponse::Peers(self.records_for(&peer)).encode();
            return self.on_reply(Reply { channel, frame });
        }
        let (store, reply) = (Arc::clone(&self.store), self.channels.reply.clone());
        let turn = now.as_secs() / HEADS_EVERY.as_secs();
        tokio::spawn(async move {
            let asks_heads = matches!(request, SyncRequest::Heads { .. });
            let answer = answer(store.as_ref(), request, turn).await;
            // Nodes compare clocks before they sign, because nobody accepts an entry from the future.
            let frame = if asks_heads { answer.encode_with_clock(unix_seconds()) } else { answer.encode() };
            let _ = reply.send(Reply { channel, frame }).await;
        });
    }

    pub(super) fn on_reply(&mut self, reply: Reply) {
        if reply.frame.len() > SYNC_BYTES_MAX {
            self.counters.count(Activity::Serve, "oversized-answer");
            return;
        }
        if self.swarm.behaviour_mut().sync.send_response(reply.channel, reply.frame).is_err() {
            self.counters.count(Activity::Serve, "peer-gone");
        }
    }
}

/// Makes the answer to a request. `turn` increases about as often as a peer asks for heads. It selects the part to send if
/// not all heads fit into one answer.
async fn answer<S: FeedStore>(store: &S, request: SyncRequest, turn: u64) -> SyncResponse {
    match request {
        SyncRequest::Heads { known } => {
            let heads = store.heads().await;
            if known == Some(heads_digest(heads.iter().copied())) { SyncResponse::Same } else { SyncResponse::of_heads(heads, turn) }
        }
        SyncRequest::Entries { node, from } => SyncResponse::Entries(store.entries(node, from, ENTRIES_BYTES_MAX).await),
        SyncRequest::Blob(digest) => SyncResponse::Blob(store.blob(digest).await),
        SyncRequest::Notices { known } => {
            let told = store.notices().await;
            if known == Some(notices_digest(&told)) { SyncResponse::Same } else { SyncResponse::of_notices(told) }
        }
        SyncRequest::Beginning(wanted) => SyncResponse::Beginning(store.beginning(wanted).await),
        // `on_request` has already answered this request, because it needs the peer book.
        SyncRequest::Peers => SyncResponse::Peers(Vec::new()),
    }
}

fn name_of(request: &SyncRequest) -> &'static str {
    match request {
        SyncRequest::Heads { .. } => "heads",
        SyncRequest::Entries { .. } => "entries",
        SyncRequest::Blob(_) => "blob",
        SyncRequest::Peers => "peers",
        SyncRequest::Notices { .. } => "notices",
        SyncRequest::Beginning(_) => "beginning",
    }
}
