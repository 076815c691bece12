//! Feed sync: decides which peer to ask for what, until every peer has every feed.
//!
//! A pure state machine: [`Sync::handle`] takes an event and the time, and returns effects. It uses no sockets, files, clock
//! or global random numbers, and does not look into items.
//!
//! Each peer has at most one request at a time. The next request is computed from the state instead of a queue, so memory
//! does not grow. A peer that sends wrong answers is asked less and less often.
//!
//! `docs/spec/mesh.md`, section "Sync".

mod held;
mod peer;
mod wanted;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use libp2p::PeerId;
use quorate_proto::feed::FeedHead;
use quorate_proto::verified::FeedItem;
use quorate_proto::wire::{Beginning, BeginningWanted, Notice, SyncRequest, SyncResponse};
use quorate_proto::{Digest, NodeId};

use crate::store::{Accepted, reason};
use held::Held;
use peer::{Open, Peer, Want};
use wanted::Wanted;

/// Pause between two requests for a peer's heads. It varies by up to a fifth.
pub const HEADS_EVERY: Duration = Duration::from_secs(30);

/// First pause between two requests for heads after one of several connections to a peer has closed. It doubles up to
/// [`HEADS_EVERY`]. The peer may notice the closed connection some seconds later, and lose the items that it sends until
/// then.
pub const HEADS_SOON: Duration = Duration::from_secs(4);

/// First pause between two requests for a peer's notices. It doubles up to [`HEADS_EVERY`], because a new peer brings the
/// most.
pub const NOTICES_SOON: Duration = Duration::from_secs(1);

/// First pause between two requests for a peer's known peers. It doubles up to [`PEERS_EVERY`].
pub const PEERS_SOON: Duration = Duration::from_secs(2);

/// Longest pause between two requests for a peer's known peers.
pub const PEERS_EVERY: Duration = Duration::from_mins(2);

/// First pause after an answer without new content. It doubles up to [`HEADS_EVERY`].
pub const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Time for which a peer is not asked for a feed that is refused here, or that has two histories.
pub const REST: Duration = Duration::from_mins(10);

/// Most feeds kept per peer in which the peer is ahead. The others follow with its next heads.
pub const CLAIMS_MAX: usize = 4096;

/// Identifies a request, so that a late answer to an earlier one is recognised.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AskId(u64);

/// The inputs of the state machine.
#[derive(Clone, Debug)]
pub enum Event {
    /// A peer that speaks the protocol is connected.
    Connected(PeerId),
    /// One of several connections to a peer has closed. Items that were gossiped over it may be lost.
    ConnectionClosed(PeerId),
    /// The last connection to a peer has closed.
    Disconnected(PeerId),
    /// The head of each stored feed.
    Held(Vec<(NodeId, FeedHead)>),
    /// The missing files, most urgent first.
    Wanted(Vec<Digest>),
    /// The stored notices, and the open questions about the history of logs.
    Known {
        /// Digest of the notices, made by `quorate_proto::wire::notices_digest`.
        notices: Digest,
        /// The open questions, most urgent first.
        beginnings: Vec<BeginningWanted>,
    },
    /// A valid item arrived by gossip, but earlier entries of its feed are missing.
    Gap {
        /// The peer that sent the item.
        peer: PeerId,
        /// The node that signs the feed.
        node: NodeId,
        /// Sequence number of the first missing entry.
        expected: u64,
    },
    /// A valid item arrived by gossip that belongs to another history than the stored one.
    Fork {
        /// The peer that sent the item.
        peer: PeerId,
        /// The node that signs the feed.
        node: NodeId,
    },
    /// The answer to a request.
    Answered {
        /// The request.
        id: AskId,
        /// The peer that answered.
        peer: PeerId,
        /// The answer.
        response: SyncResponse,
    },
    /// A request without an answer, or with a malformed one.
    Failed {
        /// The request.
        id: AskId,
        /// The peer that was asked.
        peer: PeerId,
    },
    /// The store has processed the items of [`Effect::StoreItems`].
    Stored {
        /// The request that brought them.
        id: AskId,
        /// The peer that sent them.
        peer: PeerId,
        /// One outcome per item.
        outcomes: Vec<Accepted>,
    },
    /// The time of [`Effect::WakeAt`] is reached.
    Tick,
}

/// The outputs of the state machine, which the caller carries out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Send a request. Report the result with [`Event::Answered`] or [`Event::Failed`].
    Ask {
        /// The id of the request.
        id: AskId,
        /// The peer to ask.
        peer: PeerId,
        /// The request.
        request: SyncRequest,
    },
    /// Pass the items to the store. Report the result with [`Event::Stored`].
    StoreItems {
        /// The request that brought them.
        id: AskId,
        /// The peer that sent them.
        peer: PeerId,
        /// The items.
        items: Vec<FeedItem>,
    },
    /// Store a missing file. Its digest is correct.
    StoreFile(Vec<u8>),
    /// Check the address records that a peer sent, and add them to the peer book.
    LearnPeers {
        /// The peer that sent them.
        peer: PeerId,
        /// The records.
        records: Vec<Vec<u8>>,
    },
    /// Pass the notices to the store.
    StoreNotices {
        /// The peer that sent them.
        peer: PeerId,
        /// The notices.
        notices: Vec<Notice>,
    },
    /// Pass the answer to a question about the history of a log to the store.
    StoreBeginning {
        /// The peer that answered.
        peer: PeerId,
        /// The question.
        wanted: BeginningWanted,
        /// The answer.
        beginning: Beginning,
    },
    /// Read the state of the store. Report it with [`Event::Held`], [`Event::Wanted`] and [`Event::Known`].
    ReadStore,
    /// Add a penalty for a peer that broke the protocol.
    Misbehaved {
        /// The peer.
        peer: PeerId,
        /// The reason.
        reason: &'static str,
    },
    /// Send [`Event::Tick`] at this time. Replaces the previous time.
    WakeAt(Duration),
}

/// The state machine.
#[derive(Debug)]
pub struct Sync {
    peers: BTreeMap<PeerId, Peer>,
    held: Held,
    wanted: Wanted,
    notices: Option<Digest>,
    beginnings: Vec<BeginningWanted>,
    next_id: u64,
    random: u64,
}

impl Sync {
    /// Creates a state machine without peers and feeds. `seed` spreads its timers.
    pub fn new(seed: u64) -> Self {
        Self {
            peers: BTreeMap::new(),
            held: Held::default(),
            wanted: Wanted::default(),
            notices: None,
            beginnings: Vec::new(),
            next_id: 0,
            random: seed,
        }
    }

    /// Returns every known feed with the number of stored entries, and the greatest number that a peer states.
    pub fn feeds(&self) -> impl Iterator<Item = (NodeId, u64, u64)> {
        let mut feeds: BTreeMap<NodeId, (u64, u64)> = self.held.feeds().map(|(node, next)| (node, (next, next))).collect();
        for (node, next) in self.peers.values().flat_map(Peer::ahead) {
            let feed = feeds.entry(node).or_default();
            feed.1 = feed.1.max(next);
        }
        feeds.into_iter().map(|(node, (held, told))| (node, held, told))
    }

    /// Processes an event. `now` is the time since the state machine was created.
    pub fn handle(&mut self, event: Event, now: Duration) -> Vec<Effect> {
        let mut effects = Vec::new();
        match event {
            Event::Connected(peer) => {
                self.peers.entry(peer).or_insert_with(|| Peer::new(now));
            }
            Event::ConnectionClosed(peer) => {
                if let Some(peer) = self.peers.get_mut(&peer) {
                    peer.thinned(now);
                }
            }
            Event::Disconnected(peer) => {
                self.peers.remove(&peer);
            }
            Event::Held(heads) => self.on_held(heads, now),
            Event::Wanted(wanted) => self.wanted = Wanted::new(wanted),
            Event::Known { notices, beginnings } => (self.notices, self.beginnings) = (Some(notices), beginnings),
            Event::Gap { peer, node, expected } => self.on_gap(peer, node, expected, now),
            Event::Fork { peer, node } => self.on_fork(peer, node, now),
            Event::Answered { id, peer, response } => self.on_answer(id, peer, response, now, &mut effects),
            Event::Failed { id, peer } => self.on_failure(id, peer, now),
            Event::Stored { id, peer, outcomes } => self.on_stored(id, peer, &outcomes, now, &mut effects),
            Event::Tick => {}
        }
        self.plan(now, &mut effects);
        effects.extend(self.wake_at(now).map(Effect::WakeAt));
        effects
    }

    fn on_held(&mut self, heads: Vec<(NodeId, FeedHead)>, now: Duration) {
        self.held = Held::new(heads);
        for peer in self.peers.values_mut() {
            peer.compare(&self.held, now);
        }
    }

    fn on_gap(&mut self, peer: PeerId, node: NodeId, expected: u64, now: Duration) {
        self.held.set_next(node, expected);
        if let Some(peer) = self.peers.get_mut(&peer) {
            peer.gap(node, expected.saturating_add(1), now);
        }
    }

    /// Asks the peer for the last entry before the fork. It differs from ours, so both together are the proof.
    fn on_fork(&mut self, peer: PeerId, node: NodeId, now: Duration) {
        let from = self.held.next(&node).saturating_sub(1);
        if let Some(peer) = self.peers.get_mut(&peer) {
            peer.probe(node, from, now);
        }
    }

    fn on_answer(&mut self, id: AskId, from: PeerId, response: SyncResponse, now: Duration, effects: &mut Vec<Effect>) {
        let Some(peer) = self.peers.get_mut(&from) else { return };
        let Some(request) = peer.request(id) else { return };
        match (request, response) {
            (SyncRequest::Heads { .. }, SyncResponse::Heads(heads)) => {
                peer.settle();
                peer.claim(heads, &self.held, now);
                self.postpone_heads(from, now);
                effects.push(Effect::ReadStore);
            }
            (SyncRequest::Heads { known: Some(_) }, SyncResponse::Same) => {
                peer.settle();
                peer.claim(Vec::new(), &self.held, now);
                self.postpone_heads(from, now);
                effects.push(Effect::ReadStore);
            }
            // The peer is not asked again before the store has processed the items.
            (SyncRequest::Entries { .. }, SyncResponse::Entries(items)) if !items.is_empty() => {
                effects.push(Effect::StoreItems { id, peer: from, items });
            }
            (SyncRequest::Entries { node, .. }, SyncResponse::Entries(_)) => {
                peer.settle();
                // If the request was for another history, the peer may send it later.
                peer.wake(&node);
                peer.stall(now);
            }
            (SyncRequest::Blob(digest), SyncResponse::Blob(Some(bytes))) if Digest::of(&bytes) == digest => {
                peer.settle();
                self.wanted.remove(digest);
                effects.push(Effect::StoreFile(bytes));
            }
            (SyncRequest::Blob(digest), SyncResponse::Blob(None)) => {
                peer.settle();
                peer.lacks(digest, now);
            }
            (SyncRequest::Blob(digest), SyncResponse::Blob(Some(_))) => {
                peer.lacks(digest, now);
                peer.lied(now);
                effects.push(Effect::Misbehaved { peer: from, reason: "wrong-blob" });
            }
            (request, response) => self.on_other_answer(from, request, response, now, effects),
        }
    }

    /// Processes answers that are not about feeds and files.
    fn on_other_answer(&mut self, from: PeerId, request: SyncRequest, response: SyncResponse, now: Duration, effects: &mut Vec<Effect>) {
        let Some(peer) = self.peers.get_mut(&from) else { return };
        match (request, response) {
            (SyncRequest::Peers, SyncResponse::Peers(records)) => {
                peer.settle();
                effects.push(Effect::LearnPeers { peer: from, records });
            }
            (SyncRequest::Notices { .. }, SyncResponse::Notices(notices)) => {
                peer.settle();
                effects.push(Effect::StoreNotices { peer: from, notices });
            }
            (SyncRequest::Notices { known: Some(_) }, SyncResponse::Same) => peer.settle(),
            (SyncRequest::Beginning(wanted), SyncResponse::Beginning(Some(beginning))) => {
                peer.settle();
                // Do not ask the same peer again, even if its answer turns out to be wrong.
                peer.lacks(lacking_key(&wanted), now);
                effects.push(Effect::StoreBeginning { peer: from, wanted, beginning });
            }
            (SyncRequest::Beginning(wanted), SyncResponse::Beginning(None)) => {
                peer.settle();
                peer.lacks(lacking_key(&wanted), now);
            }
            _ => {
                peer.lied(now);
                effects.push(Effect::Misbehaved { peer: from, reason: "wrong-answer" });
            }
        }
    }

    fn on_failure(&mut self, id: AskId, peer: PeerId, now: Duration) {
        if let Some(peer) = self.peers.get_mut(&peer).filter(|peer| peer.request(id).is_some()) {
            peer.fail(now);
        }
    }

    fn on_stored(&mut self, id: AskId, from: PeerId, outcomes: &[Accepted], now: Duration, effects: &mut Vec<Effect>) {
        let Some(peer) = self.peers.get_mut(&from) else { return };
        let Some(SyncRequest::Entries { node, from: first }) = peer.request(id) else { return };
        peer.settle();
        let good = outcomes.iter().take_while(|outcome| matches!(outcome, Accepted::New | Accepted::Duplicate)).count();
        let held = self.held.next(&node).max(first + good as u64);
        self.held.set_next(node, held);
        // Read the store to see the effect, because the peer may have sent other items than requested.
        effects.push(Effect::ReadStore);
        if outcomes.contains(&Accepted::New) {
            peer.progressed();
        }
        match outcomes.get(good) {
            None | Some(Accepted::New | Accepted::Duplicate) if outcomes.contains(&Accepted::New) => {}
            None | Some(Accepted::New | Accepted::Duplicate | Accepted::Unavailable) => peer.stall(now),
            // The peer keeps only newer entries of this feed. Its author and the coordinator have all.
            Some(Accepted::Gap { expected }) if *expected == first => peer.rest(node, now),
            Some(Accepted::Gap { expected }) => {
                self.held.set_next(node, *expected);
                peer.stall(now);
            }
            Some(Accepted::Rejected(reason::FORK)) if first == held && first > 0 && !peer.rests(&node, now) => {
                peer.probe(node, first - 1, now);
            }
            // Stop asking only this peer for the feed. Other peers may have valid entries.
            Some(Accepted::Equivocation | Accepted::Rejected(reason::FORK | reason::FUTURE | reason::OWN_FEED | "unknown-operator")) => {
                peer.rest(node, now);
            }
            Some(Accepted::Rejected(reason)) => {
                peer.rest(node, now);
                peer.lied(now);
                effects.push(Effect::Misbehaved { peer: from, reason });
            }
        }
    }

    fn postpone_heads(&mut self, peer: PeerId, now: Duration) {
        let pause = self.jittered(HEADS_EVERY);
        if let Some(peer) = self.peers.get_mut(&peer) {
            peer.told_heads(pause, now);
        }
    }

    /// Creates the next request for each peer without one.
    fn plan(&mut self, now: Duration, effects: &mut Vec<Effect>) {
        // Only one peer at a time is asked for the same feed or file, so that nothing is transferred twice.
        let mut busy: BTreeSet<Want> = self.peers.values().filter_map(Peer::under_way).collect();
        // The digest over all heads is computed at most once, and only if some peer is asked for its heads.
        let mut known = None;
        for (id, peer) in &mut self.peers {
            let skip = |want: &Want| busy.contains(want);
            let open = Open { held: &self.held, wanted: &self.wanted, notices: self.notices, beginnings: &self.beginnings };
            let Some(mut request) = peer.next_request(&open, &skip, now) else { continue };
            if let SyncRequest::Heads { known: own } = &mut request {
                *own = Some(*known.get_or_insert_with(|| self.held.digest()));
            }
            let ask = AskId(self.next_id);
            self.next_id += 1;
            peer.ask(ask, request.clone(), now);
            busy.extend(peer.under_way());
            effects.push(Effect::Ask { id: ask, peer: *id, request });
        }
    }

    fn wake_at(&self, now: Duration) -> Option<Duration> {
        let wanted: BTreeSet<Digest> = self.beginnings.iter().map(lacking_key).collect();
        let sought = |digest: &Digest| self.wanted.contains(*digest) || wanted.contains(digest);
        self.peers.values().filter_map(|peer| peer.wake_at(&sought, now)).min()
    }

    /// Returns `span` with a random deviation of up to a fifth.
    fn jittered(&mut self, span: Duration) -> Duration {
        // SplitMix64 (Steele, Lea and Flood, 2014). It is good enough to spread timers, and gives the same numbers on every run.
        self.random = self.random.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut z = self.random;
        z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        let thousandths = u32::try_from((z ^ (z >> 31)) % 400).unwrap_or(0);
        span * (800 + thousandths) / 1000
    }
}

/// Returns the key of a question in the list of things that a peer does not have.
fn lacking_key(wanted: &BeginningWanted) -> Digest {
    Digest::of(&SyncRequest::Beginning(*wanted).encode())
}
