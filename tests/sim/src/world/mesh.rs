//! Gossip and feed sync.
//!
//! Gossip sends each new item to all connected nodes. The checks, rate limits and rules for passing on are the real ones. Feed sync is
//! the real code, and its answers follow `proto/support/gossip/src/actor/serve.rs`.

use std::rc::Rc;
use std::time::Duration;

use quorate_gossip::Accepted;
use quorate_gossip::store::{Passing, reason};
use quorate_gossip::sync::{AskId, Effect, Event, HEADS_EVERY};
use quorate_proto::feed::FeedHead;
use quorate_proto::verified::FeedItem;
use quorate_proto::wire::{SyncRequest, SyncResponse, heads_digest, notices_digest};
use quorate_proto::{Digest, NodeId, SecretKey};

use super::{Blame, Message, NodeEvent, World};
use crate::items::ItemId;
use crate::node::{Activity, Power};
use crate::roles::{Answers, Role};
use crate::store::Store;
use crate::timing::{ENTRIES_BYTES_MAX, NODE_WRITE, REQUEST_TIMEOUT, STORE_READ};

impl World {
    /// Delivers a message, unless its connection or one of its nodes has ended since it was sent.
    pub(super) fn arrive(&mut self, from: usize, to: usize, start_counts: (u32, u32), message: Message) {
        let node = &self.nodes[to];
        if node.power == Power::Off || (self.nodes[from].start_count, node.start_count) != start_counts {
            return;
        }
        match message {
            Message::Cosign(round, request) => self.cosign(from, to, round, &request),
            Message::Cosigned(round, answer) => self.cosigned(from, round, &answer),
            // Witnesses are asked over HTTP. All other messages need a connection of the mesh.
            _ if !node.connected.contains(&from) => {}
            Message::Item(item) => self.receive_item(from, to, item),
            Message::Notice(id, notice) => self.receive_notice(from, to, id, &notice),
            Message::Request(id, request) => self.answer_request(from, to, id, &request),
            Message::Response(id, response) => {
                let peer = self.nodes[from].peer;
                self.handle_sync_event(to, Event::Answered { id, peer, response: Rc::unwrap_or_clone(response) });
            }
        }
    }

    /// Receives a gossiped item. Known items, and those above the sender's rate, are ignored.
    fn receive_item(&mut self, from: usize, to: usize, item: ItemId) {
        let (peer, now) = (self.nodes[from].peer, self.now);
        let node = &mut self.nodes[to];
        if !node.memory.seen_items.insert(item) || !node.memory.item_rates.admit(peer, now) {
            return;
        }
        if node.is_honest() {
            *self.observed.processed_items.entry((to, from)).or_default() += 1;
        }
        let outcome = self.store_item(to, item);
        match outcome.passing() {
            Passing::On if self.nodes[to].role.relays() && self.is_within_its_rate(to, item) => {
                self.schedule_inside(to, NODE_WRITE, NodeEvent::PassOn(item, Some(from)));
            }
            Passing::Punished if self.nodes[to].is_honest() => {
                let Accepted::Rejected(reason) = outcome else { return };
                self.observed.blames.push(Blame { by: to, of: from, reason });
            }
            _ => {}
        }
        let Ok(node) = self.items.verified(item).as_ref().map(|verified| verified.position().node) else { return };
        match outcome {
            // After an equivocation the node has a proof that it must pass on.
            Accepted::New | Accepted::Equivocation => self.plan_store_read(to),
            Accepted::Gap { expected } => self.handle_sync_event(to, Event::Gap { peer, node, expected }),
            Accepted::Rejected(reason::FORK) => self.handle_sync_event(to, Event::Fork { peer, node }),
            _ => {}
        }
    }

    /// Whether the operator of an item is within its rate. Items above the rate are not passed on, so that one operator cannot take the
    /// bandwidth of the others.
    fn is_within_its_rate(&mut self, node: usize, item: ItemId) -> bool {
        let Ok(entry) = self.items.verified(item) else { return false };
        self.nodes[node].memory.operator_rates.admit(entry.operator(), self.now)
    }

    /// Puts an item into a node's store, and records the outcome for the invariants.
    pub(super) fn store_item(&mut self, to: usize, item: ItemId) -> Accepted {
        let clock = self.nodes[to].clock(self.now);
        let outcome = self.nodes[to].store.receive(item, &mut self.items, clock);
        match outcome {
            Accepted::New => {
                if let Some(index) = self.observed.entry_by_item.get(&item) {
                    self.observed.honest_entries[*index].stored_at[to].get_or_insert(self.now);
                }
                self.log_entry(to, item);
                if !self.tasks.is_empty() {
                    self.on_new_entry(to, item);
                }
            }
            Accepted::Equivocation => {
                if let Ok(verified) = self.items.verified(item) {
                    self.observed.feed_proven.entry((to, verified.position().node)).or_insert(self.now);
                }
            }
            _ => {}
        }
        outcome
    }

    /// Sends an item to all connected nodes except one.
    pub(super) fn pass_on(&mut self, node: usize, item: ItemId, except: Option<usize>) {
        let bytes = self.items.bytes(item);
        let to: Vec<usize> = self.nodes[node].connected.iter().copied().filter(|to| Some(*to) != except).collect();
        for to in to {
            self.send(node, to, bytes, &Message::Item(item));
        }
    }

    /// Plans to read the store, unless that is planned already.
    pub(super) fn plan_store_read(&mut self, node: usize) {
        if self.nodes[node].memory.store_read == Activity::Idle {
            self.nodes[node].memory.store_read = Activity::Planned;
            self.schedule_inside(node, STORE_READ, NodeEvent::ReadStore);
        }
    }

    /// Tells the sync code what the store has and lacks, and gossips new notices.
    pub(super) fn read_store(&mut self, node: usize) {
        self.nodes[node].memory.store_read = Activity::Idle;
        let store = &mut self.nodes[node].store;
        let (heads, missing) = (store.heads(), store.files_to_request(self.now));
        self.handle_sync_event(node, Event::Held(heads));
        self.handle_sync_event(node, Event::Wanted(missing));
        let (notices, beginnings) = (self.known_notices(node), self.wanted_beginnings(node));
        self.handle_sync_event(node, Event::Known { notices: notices_digest(&notices), beginnings });
        self.gossip_notices(node, notices);
    }

    /// Wakes the sync code, or sets the timer again if it wants to be woken later.
    pub(super) fn on_timer(&mut self, node: usize) {
        let memory = &mut self.nodes[node].memory;
        memory.timer_at = None;
        match memory.wake_at {
            Some(at) if at <= self.now => self.handle_sync_event(node, Event::Tick),
            Some(at) => self.set_timer(node, at),
            None => {}
        }
    }

    fn set_timer(&mut self, node: usize, at: Duration) {
        let memory = &mut self.nodes[node].memory;
        if memory.timer_at.is_none_or(|timer_at| timer_at > at) {
            memory.timer_at = Some(at);
            let delay = at.saturating_sub(self.now);
            self.schedule_inside(node, delay, NodeEvent::Timer);
        }
    }

    /// Gives the sync code an event, and carries out its effects.
    pub(super) fn handle_sync_event(&mut self, node: usize, event: Event) {
        self.nodes[node].memory.wake_at = None;
        for effect in self.nodes[node].memory.sync.handle(event, self.now) {
            self.carry_out_sync(node, effect);
        }
    }

    fn carry_out_sync(&mut self, node: usize, effect: Effect) {
        match effect {
            Effect::Ask { id, peer, request } => self.ask(node, self.by_peer[&peer], id, request),
            Effect::StoreItems { id, peer, items } => {
                let items: Vec<ItemId> = items.iter().map(|item| self.items.intern(item)).collect();
                let outcomes = items.into_iter().map(|item| self.store_item(node, item)).collect();
                self.schedule_inside(node, NODE_WRITE, NodeEvent::Sync(Box::new(Event::Stored { id, peer, outcomes })));
            }
            Effect::StoreFile(bytes) => {
                self.nodes[node].store.add_file(bytes);
                self.plan_store_read(node);
            }
            // Addresses are not simulated. Every node knows its connections.
            Effect::LearnPeers { .. } => {}
            Effect::StoreNotices { peer, notices } => self.receive_notices(node, self.by_peer[&peer], &notices),
            Effect::StoreBeginning { peer, wanted, beginning } => self.receive_beginning(node, self.by_peer[&peer], &wanted, beginning),
            Effect::ReadStore => self.plan_store_read(node),
            Effect::Misbehaved { peer, reason } => {
                if self.nodes[node].is_honest() {
                    self.observed.blames.push(Blame { by: node, of: self.by_peer[&peer], reason });
                }
            }
            Effect::WakeAt(at) => {
                assert!(at > self.now, "the sync code must ask to be woken later than now, or the run never ends");
                self.nodes[node].memory.wake_at = Some(at);
                self.set_timer(node, at);
            }
        }
    }

    fn ask(&mut self, node: usize, to: usize, id: AskId, request: SyncRequest) {
        *self.observed.sync_requests.entry((node, to)).or_default() += 1;
        let peer = self.nodes[to].peer;
        // The time limit is always scheduled. After an answer the sync code ignores it.
        self.schedule_inside(node, REQUEST_TIMEOUT, NodeEvent::Sync(Box::new(Event::Failed { id, peer })));
        let bytes = request.encode().len();
        self.send(node, to, bytes, &Message::Request(id, Rc::new(request)));
    }

    /// Answers a sync request. Requests above the rate limit get no answer.
    fn answer_request(&mut self, from: usize, to: usize, id: AskId, request: &SyncRequest) {
        let peer = self.nodes[from].peer;
        if !self.nodes[to].memory.request_rates.admit(peer, self.now) {
            return;
        }
        let response = match self.nodes[to].role.answers() {
            Answers::Truth => self.answer(from, to, request),
            Answers::Lie => self.lie(request),
            Answers::Empty => empty_answer(request),
            Answers::Never => return,
        };
        let bytes = response.encode().len();
        self.send(to, from, bytes, &Message::Response(id, Rc::new(response)));
    }

    /// Makes a true answer. A node with two histories shows each peer one of them, and no other feeds.
    fn answer(&self, from: usize, to: usize, request: &SyncRequest) -> SyncResponse {
        let node = &self.nodes[to];
        let store = self.store_for(to, from);
        let only = (node.role == Role::Equivocator).then(|| node.id());
        match request {
            SyncRequest::Heads { known } => {
                let turn = self.now.as_secs() / HEADS_EVERY.as_secs();
                let heads: Vec<_> = store.heads().into_iter().filter(|(node, _)| only.is_none_or(|only| *node == only)).collect();
                if *known == Some(heads_digest(heads.iter().copied())) { SyncResponse::Same } else { SyncResponse::of_heads(heads, turn) }
            }
            SyncRequest::Entries { node, from } => SyncResponse::Entries(store.entries(*node, *from, ENTRIES_BYTES_MAX, &self.items)),
            SyncRequest::Blob(digest) => SyncResponse::Blob(store.file(*digest)),
            SyncRequest::Peers => SyncResponse::Peers(Vec::new()),
            SyncRequest::Notices { .. } if only.is_some() => SyncResponse::Notices(Vec::new()),
            SyncRequest::Notices { known } => {
                let notices = self.known_notices(to);
                if *known == Some(notices_digest(&notices)) { SyncResponse::Same } else { SyncResponse::of_notices(notices) }
            }
            SyncRequest::Beginning(wanted) => SyncResponse::Beginning(self.beginning(to, wanted)),
        }
    }

    /// Returns the store that a node shows to a peer.
    pub(super) fn store_for(&self, node: usize, peer: usize) -> &Store {
        match &self.nodes[node].second_history {
            Some(second_store) if self.sees_second_history(peer) => second_store,
            _ => &self.nodes[node].store,
        }
    }

    /// Makes a random wrong answer: invented feeds, missing feeds, damaged entries, entries of another feed or a wrong file.
    fn lie(&mut self, request: &SyncRequest) -> SyncResponse {
        let number = self.random.index(self.nodes.len());
        let id = self.nodes[number].id();
        let length = self.nodes[number].store.position(id).sequence;
        let invented = |next| FeedHead::behind(next, Digest::of(b"invented"));
        let stranger = SecretKey::from_seed(&[250; 32]).node_id();
        match self.random.below(9) {
            0 => SyncResponse::Heads(vec![(id, invented(u64::MAX)), (stranger, invented(1 << 40))]),
            1 => SyncResponse::Heads(Vec::new()),
            2 => SyncResponse::Entries(vec![FeedItem { certificate: b"{}".to_vec(), envelope: vec![0; 40] }]),
            3 => SyncResponse::Entries(self.unrequested_entries(number, id).into_iter().map(damaged).collect()),
            4 => SyncResponse::Entries(self.unrequested_entries(number, id)),
            5 => SyncResponse::Blob(Some(vec![1; 10])),
            6 => SyncResponse::Same,
            7 => SyncResponse::Heads(vec![(id, invented(length.max(1)))]),
            _ => empty_answer(request),
        }
    }

    /// Returns valid entries of a feed. The peer has probably asked for another one.
    fn unrequested_entries(&self, node: usize, author: NodeId) -> Vec<FeedItem> {
        self.nodes[node].store.entries(author, 0, 8000, &self.items)
    }
}

/// Answers that the node has nothing.
fn empty_answer(request: &SyncRequest) -> SyncResponse {
    match request {
        SyncRequest::Heads { .. } => SyncResponse::Heads(Vec::new()),
        SyncRequest::Entries { .. } => SyncResponse::Entries(Vec::new()),
        SyncRequest::Blob(_) => SyncResponse::Blob(None),
        SyncRequest::Peers => SyncResponse::Peers(Vec::new()),
        SyncRequest::Notices { .. } => SyncResponse::Notices(Vec::new()),
        SyncRequest::Beginning(_) => SyncResponse::Beginning(None),
    }
}

/// Changes one bit, so that the signature is wrong.
pub(super) fn damaged(mut item: FeedItem) -> FeedItem {
    let middle = item.envelope.len() / 2;
    item.envelope[middle] ^= 1;
    item
}
