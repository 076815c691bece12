//! Translates events of the swarm and results of the store into events of the sync state machine, and into decisions for
//! gossipsub.

use libp2p::PeerId;
use libp2p::gossipsub::{self, MessageAcceptance, MessageId};
use libp2p::request_response;
use libp2p::swarm::{ListenError, SwarmEvent};
use quorate_proto::Timestamp;
use quorate_proto::verified::FeedItem;
use quorate_proto::wire::{SyncRequest, SyncResponse, WireError};

use super::Actor;
use super::peers::Link;
use crate::behaviour::BehaviourEvent;
use crate::counters::Activity;
use crate::gate::Refusal;
use crate::ingest::{Delivery, Judged};
use crate::penalty::Offence;
use crate::snapshot::Clock;
use crate::store::{Accepted, FeedStore, Passing, reason};
use crate::sync::Event;
use crate::topics::{comparison_topic, notice_topic};

type SyncEvent = request_response::Event<Vec<u8>, Vec<u8>>;

impl<S: FeedStore> Actor<S> {
    pub(super) fn on_swarm(&mut self, event: SwarmEvent<BehaviourEvent>) {
        match event {
            SwarmEvent::Behaviour(event) => self.on_behaviour(event),
            SwarmEvent::NewListenAddr { address, listener_id } => {
                self.on_listening(&address);
                let address = address.with_p2p(*self.swarm.local_peer_id()).unwrap_or_else(|address| address);
                self.status.send_modify(|status| {
                    status.listening.push(address);
                    status.bound.insert(listener_id);
                });
            }
            SwarmEvent::ExpiredListenAddr { address, .. } => {
                let address = address.with_p2p(*self.swarm.local_peer_id()).unwrap_or_else(|address| address);
                self.status.send_modify(|status| status.listening.retain(|other| *other != address));
            }
            SwarmEvent::ListenerClosed { listener_id, .. } => self.on_listener_closed(listener_id),
            SwarmEvent::ExternalAddrConfirmed { address } => self.on_confirmed(&address),
            SwarmEvent::ConnectionEstablished { peer_id, connection_id, endpoint, .. } => {
                match self.dials.remove(&connection_id) {
                    Some(super::Dial::Bootstrap(index)) => self.dialer.connected(index, peer_id),
                    Some(super::Dial::Known(_)) | None => {}
                }
                self.on_connected(peer_id, Link::new(connection_id, &endpoint, self.now()));
            }
            SwarmEvent::ConnectionClosed { peer_id, connection_id, num_established, .. } => {
                self.peer_table.closed(&peer_id, connection_id);
                match num_established {
                    0 => self.on_lost(peer_id),
                    _ => self.feed_machine(Event::ConnectionClosed(peer_id)),
                }
            }
            SwarmEvent::OutgoingConnectionError { connection_id, error, .. } => self.on_dial_failure(connection_id, &error),
            SwarmEvent::IncomingConnectionError { error, .. } => self.counters.count(Activity::Connection, incoming_failure(error)),
            _ => {}
        }
    }

    fn on_behaviour(&mut self, event: BehaviourEvent) {
        match event {
            BehaviourEvent::Gossip(gossipsub::Event::Message { propagation_source, message_id, message }) => {
                if message.topic == notice_topic().hash() {
                    self.on_notice_frame(propagation_source, message_id, &message.data);
                } else if message.topic == comparison_topic().hash() {
                    self.on_comparison_frame(propagation_source, message_id, &message.data);
                } else {
                    self.on_frame(propagation_source, message_id, &message.data);
                }
            }
            BehaviourEvent::Gossip(gossipsub::Event::Subscribed { .. }) => {
                self.republish();
                self.read_store();
            }
            BehaviourEvent::Sync(event) => self.on_sync(event),
            BehaviourEvent::Identify(event) => self.on_identified(event),
            BehaviourEvent::Kad(event) => self.on_routing(&event),
            BehaviourEvent::RelayClient(event) => self.on_circuit(&event),
            BehaviourEvent::Relay(event) => self.on_relaying(&event),
            BehaviourEvent::Dcutr(event) => self.on_punched(&event),
            BehaviourEvent::AutonatClient(event) => self.on_reach_tested(&event),
            _ => {}
        }
    }

    fn on_lost(&mut self, peer: PeerId) {
        self.dialer.closed(peer, self.now());
        self.reachability.lost(&peer);
        self.priorities.forget(&peer);
        self.counters.count(Activity::Connection, "lost");
        self.update_status();
        self.feed_machine(Event::Disconnected(peer));
    }

    fn on_connected(&mut self, peer: PeerId, link: Link) {
        self.peer_table.connected(peer, link);
        self.counters.count(Activity::Connection, "established");
        self.update_status();
        self.feed_machine(Event::Connected(peer));
    }

    fn update_status(&self) {
        let peers = self.swarm.connected_peers().copied().collect();
        self.status.send_modify(|status| {
            status.peers = peers;
            status.answered.retain(|peer| status.peers.contains(peer));
            status.clocks.retain(|peer, _| status.peers.contains(peer));
        });
    }

    /// Processes a gossiped item. Checks rate, size and form here; the store checks certificate, signature and sequence number.
    fn on_frame(&mut self, source: PeerId, id: MessageId, frame: &[u8]) {
        let now = self.now();
        if !self.frames.admit(source, now) {
            self.punish(source, Offence::OverRate);
            return self.decide(&id, source, "rate-limited", MessageAcceptance::Ignore);
        }
        let item = match decode_frame(frame) {
            Ok(item) => item,
            Err(reason) => return self.decide(&id, source, reason, MessageAcceptance::Reject),
        };
        let priority = self.priorities.of(&source);
        if let Some(Delivery::Frame { id, .. }) = self.channels.deliveries.put(priority, Delivery::Frame { source, id, item }) {
            self.decide(&id, source, "busy", MessageAcceptance::Ignore);
        }
    }

    /// Adjusts the priority of a peer after one of its items was checked. Does nothing if the peer has disconnected.
    pub(super) fn credit(&mut self, source: PeerId, outcome: Accepted) {
        if self.swarm.is_connected(&source) {
            self.priorities.judged(source, outcome);
        }
    }

    fn decide(&mut self, id: &MessageId, source: PeerId, outcome: &'static str, acceptance: MessageAcceptance) {
        self.counters.count(Activity::Gossip, outcome);
        self.report(id, source, acceptance);
    }

    /// Reports the decision to gossipsub, and adds a penalty for a rejected message.
    pub(super) fn report(&mut self, id: &MessageId, source: PeerId, acceptance: MessageAcceptance) {
        let rejected = matches!(acceptance, MessageAcceptance::Reject);
        self.swarm.behaviour_mut().gossip.report_message_validation_result(id, &source, acceptance);
        if rejected {
            self.punish(source, Offence::Rejected);
        }
    }

    pub(super) fn on_judged(&mut self, judged: Judged) {
        match judged {
            Judged::Answer { peer, id, outcomes } => {
                for outcome in &outcomes {
                    self.counters.count(Activity::Sync, name_of(*outcome));
                }
                self.feed_machine(Event::Stored { id, peer, outcomes });
            }
            Judged::Frame { source, id, outcome, node, operator } => {
                let now = self.now();
                self.credit(source, outcome);
                // `operator` is set only for verified items. Otherwise an attacker could use up the limit of another operator.
                if operator.is_some_and(|operator| !self.operators.admit(operator, now)) {
                    self.decide(&id, source, "operator-rate-limited", MessageAcceptance::Ignore);
                } else {
                    self.decide(&id, source, name_of(outcome), acceptance_of(outcome));
                }
                match (outcome, node) {
                    // Reading the store publishes the new proof of an equivocation.
                    (Accepted::New | Accepted::Equivocation, _) => self.read_store(),
                    (Accepted::Gap { expected }, Some(node)) => self.feed_machine(Event::Gap { peer: source, node, expected }),
                    (Accepted::Rejected(reason::FORK), Some(node)) => self.feed_machine(Event::Fork { peer: source, node }),
                    _ => {}
                }
            }
        }
    }

    fn on_sync(&mut self, event: SyncEvent) {
        use request_response::Message::{Request, Response};
        match event {
            SyncEvent::Message { peer, message: Request { request_id, request, channel }, .. } => {
                self.on_request(peer, request_id, &request, channel);
            }
            SyncEvent::Message { peer, message: Response { request_id, response }, .. } => {
                let Some((id, request)) = self.asks.remove(&request_id) else { return };
                match SyncResponse::decode_with_clock(&response) {
                    Ok((response, clock)) => {
                        self.note_heads(peer, &request, clock);
                        self.feed_machine(Event::Answered { id, peer, response });
                    }
                    Err(_) => self.on_unanswered(id, peer, "malformed-answer"),
                }
            }
            SyncEvent::OutboundFailure { peer, request_id, .. } => {
                if let Some((id, _)) = self.asks.remove(&request_id) {
                    self.on_unanswered(id, peer, "unanswered");
                }
            }
            SyncEvent::InboundFailure { request_id, .. } => {
                self.serving.end(request_id);
                self.counters.count(Activity::Serve, "failed");
            }
            SyncEvent::ResponseSent { request_id, .. } => self.serving.end(request_id),
        }
    }

    /// Counts answers with heads, and stores the clocks that they state.
    fn note_heads(&mut self, peer: PeerId, request: &SyncRequest, clock: Option<u64>) {
        if !matches!(request, SyncRequest::Heads { .. }) {
            return;
        }
        let clock = clock.and_then(|seconds| i64::try_from(seconds).ok()).map(|time| Clock::showing(Timestamp::from_unix_seconds(time)));
        self.status.send_modify(|status| {
            status.heads_heard += 1;
            status.answered.insert(peer);
            status.clocks.extend(clock.map(|clock| (peer, clock)));
        });
    }

    fn on_unanswered(&mut self, id: crate::sync::AskId, peer: PeerId, reason: &'static str) {
        self.counters.count(Activity::Sync, reason);
        self.feed_machine(Event::Failed { id, peer });
    }
}

fn incoming_failure(error: ListenError) -> &'static str {
    let ListenError::Denied { cause } = error else { return "incoming-failed" };
    match cause.downcast::<Refusal>() {
        Ok(Refusal::TooMany) => "address-rate-limited",
        Ok(Refusal::Shut) => "address-refused",
        Err(_) => "incoming-failed",
    }
}

/// Reads a gossiped item. The error is the name of its counter.
pub(super) fn decode_frame(frame: &[u8]) -> Result<FeedItem, &'static str> {
    FeedItem::decode(frame).map_err(|error| if matches!(error, WireError::TooLarge { .. }) { "oversized" } else { "malformed-frame" })
}

/// Returns the name of an outcome for the counters.
pub(super) fn name_of(outcome: Accepted) -> &'static str {
    match outcome {
        Accepted::New => "new",
        Accepted::Duplicate => "duplicate",
        Accepted::Gap { .. } => "gap",
        Accepted::Equivocation => "equivocation",
        Accepted::Rejected(reason) => reason,
        Accepted::Unavailable => "store-unavailable",
    }
}

/// Returns the decision for gossipsub.
pub(super) fn acceptance_of(outcome: Accepted) -> MessageAcceptance {
    match outcome.passing() {
        Passing::On => MessageAcceptance::Accept,
        Passing::Ignored => MessageAcceptance::Ignore,
        Passing::Punished => MessageAcceptance::Reject,
    }
}
