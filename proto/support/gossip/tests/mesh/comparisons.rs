//! Comparison attestations between real swarms: they are verified and forwarded, and they disturb neither feeds nor earlier releases.

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::StreamExt as _;
use libp2p::gossipsub::{
    self, ConfigBuilder, DataTransform, IdentTopic, Message, MessageAuthenticity, RawMessage, TopicHash, ValidationMode,
    WhitelistSubscriptionFilter,
};
use libp2p::{Multiaddr, Swarm, SwarmBuilder, noise, tcp, yamux};
use quorate_gossip::counters::Activity;
use quorate_gossip::{COMPARISON_TOPIC, Mesh};
use quorate_proto::Digest;
use quorate_proto::verified::FeedItem;
use quorate_proto::wire::{FEED_TOPIC, NOTICE_TOPIC};

use crate::author::{Author, SIGNED_AT};
use crate::bad_input::{send, send_on, stranger};
use crate::swarms::{PATIENCE, Peer, QUIC, TCP, cast, entries, say};

async fn has_penalised(mesh: &Mesh) -> bool {
    mesh.snapshot().await.unwrap().peers.iter().any(|peer| peer.points > 0)
}

/// Drives a bare swarm until `reached` returns true.
async fn drive<B: libp2p::swarm::NetworkBehaviour>(swarm: &mut Swarm<B>, mut reached: impl FnMut(&mut Swarm<B>) -> bool) {
    let wait = async {
        while !reached(swarm) {
            let _ = tokio::time::timeout(Duration::from_millis(20), swarm.next()).await;
        }
    };
    tokio::time::timeout(PATIENCE, wait).await.expect("reached in time");
}

#[tokio::test]
async fn a_burst_of_comparisons_arrives_completely_and_is_not_stored() {
    let (authors, store) = cast();
    let sender = Peer::start(&authors[0], store(), &[QUIC], Vec::new()).await;
    for number in 0..300 {
        sender.mesh.publish_comparison(&authors[0].comparison(number, SIGNED_AT));
    }
    let receiver = Peer::start(&authors[1], store(), &[QUIC], sender.addresses().await).await;
    let counters = receiver.mesh.counters();
    receiver.until(|_| counters.comparisons("new") + counters.comparisons("not-forwarded") == 300).await;
    assert!(receiver.store.state().feeds.is_empty());
    assert!(!has_penalised(&receiver.mesh).await);
}

#[tokio::test]
async fn a_valid_comparison_is_forwarded_and_an_invalid_one_is_not() {
    let (authors, store) = cast();
    let relay = Peer::start(&authors[0], store(), &[TCP], Vec::new()).await;
    let receiver = Peer::start(&authors[1], store(), &[TCP], relay.addresses().await).await;
    // An own comparison waits for a subscriber, so its arrival shows that the relay knows the receiver's subscription.
    relay.mesh.publish_comparison(&authors[0].comparison(0, SIGNED_AT));
    receiver.until(|_| receiver.mesh.counters().comparisons("new") == 1).await;
    // A bare swarm takes no part in the exchange of addresses, so its messages can reach the receiver only through the relay.
    let mut sender = stranger(relay.addresses().await[0].clone()).await;
    let relayed = relay.mesh.counters();
    let forged = FeedItem { envelope: authors[1].comparison(0, SIGNED_AT).envelope, ..authors[2].comparison(0, SIGNED_AT) };
    send_on(COMPARISON_TOPIC, &mut sender, forged.encode(), || relayed.comparisons("bad-signature") == 1).await;
    let mut sender = stranger(relay.addresses().await[0].clone()).await;
    send_on(COMPARISON_TOPIC, &mut sender, authors[2].comparison(1, SIGNED_AT).encode(), || relayed.comparisons("new") == 1).await;
    receiver.until(|_| receiver.mesh.counters().comparisons("new") == 2).await;
    assert_eq!(receiver.mesh.counters().comparisons("bad-signature"), 0);
}

#[tokio::test]
async fn only_comparisons_that_no_honest_peer_forwards_cost_points() {
    let (mut authors, store) = cast();
    let valid = authors[0].comparison(0, SIGNED_AT);
    let cases = [
        ("new", valid.encode(), false),
        ("unknown-operator", Author::new(99).comparison(0, SIGNED_AT).encode(), false),
        ("future", authors[0].comparison(0, SIGNED_AT + 3600).encode(), false),
        ("stale", authors[0].comparison(0, SIGNED_AT - 3600).encode(), false),
        ("malformed-frame", valid.encode()[..100].to_vec(), true),
        ("oversized", vec![0; 64 * 1024 + 100], true),
        ("bad-signature", FeedItem { envelope: authors[1].comparison(0, SIGNED_AT).envelope, ..valid }.encode(), true),
        ("expired-certificate", authors[0].comparison(0, SIGNED_AT - 200_000).encode(), true),
        ("malformed-statement", authors[0].next().encode(), true),
    ];
    for (name, frame, is_penalised) in cases {
        let peer = Peer::start(&authors[2], store(), &[TCP], Vec::new()).await;
        let mut sender = stranger(peer.addresses().await[0].clone()).await;
        send_on(COMPARISON_TOPIC, &mut sender, frame, || peer.mesh.counters().comparisons(name) == 1).await;
        assert_eq!(has_penalised(&peer.mesh).await, is_penalised, "{name}");
        assert!(peer.store.state().feeds.is_empty(), "{name}");
    }
}

#[tokio::test]
async fn a_flood_of_comparisons_before_a_stalled_store_does_not_hold_up_feed_entries() {
    let (mut authors, store) = cast();
    let peer = Peer::start(&authors[0], store(), &[TCP], Vec::new()).await;
    let _stalled = peer.store.comparison_gate.lock().await;
    let mut sender = stranger(peer.addresses().await[0].clone()).await;
    let counters = peer.mesh.counters();
    // This is more than a peer may send on the feed topic at once, and more than any queue holds.
    for number in 0..700 {
        sender.behaviour_mut().publish(IdentTopic::new(COMPARISON_TOPIC), authors[1].comparison(number, SIGNED_AT).encode()).unwrap();
        if number % 50 == 0 {
            let _ = tokio::time::timeout(Duration::from_millis(20), sender.next()).await;
        }
    }
    drive(&mut sender, |_| counters.comparisons("busy") > 300).await;
    for count in 1..=5 {
        send(&mut sender, authors[1].next().encode(), || counters.get(Activity::Gossip, "new") == count).await;
    }
    assert_eq!((entries(&peer.store), counters.comparisons("new")), (5, 0));
    assert!(!has_penalised(&peer.mesh).await);
}

#[tokio::test]
async fn a_full_queue_of_own_comparisons_does_not_hold_up_own_entries() {
    let (mut authors, store) = cast();
    let sender = Peer::start(&authors[0], store(), &[QUIC], Vec::new()).await;
    let receiver = Peer::start(&authors[1], store(), &[QUIC], sender.addresses().await).await;
    sender.until_connected(1).await;
    for number in 0..1100 {
        sender.mesh.publish_comparison(&authors[0].comparison(number, SIGNED_AT));
    }
    say(&sender, &mut authors[0]);
    receiver.until(|store| entries(store) == 1).await;
    let published = |outcome| sender.mesh.counters().get(Activity::Publish, outcome);
    assert_eq!((published("comparison-not-gossiped"), published("not-gossiped")), (1100 - 1024, 0));
}

/// Records the topic of every message that arrives, also of those that gossipsub then drops.
#[derive(Clone, Default)]
struct SeenTopics(Arc<Mutex<BTreeSet<String>>>);

impl DataTransform for SeenTopics {
    fn inbound_transform(&self, raw: RawMessage) -> io::Result<Message> {
        self.0.lock().unwrap().insert(raw.topic.to_string());
        Ok(Message { source: raw.source, data: raw.data, sequence_number: raw.sequence_number, topic: raw.topic })
    }

    fn outbound_transform(&self, _: &TopicHash, data: Vec<u8>) -> io::Result<Vec<u8>> {
        Ok(data)
    }
}

/// Starts gossipsub with the topics and the subscription filter of releases that know no comparisons.
fn earlier_release(to: Multiaddr, seen: SeenTopics) -> Swarm<gossipsub::Behaviour<SeenTopics, WhitelistSubscriptionFilter>> {
    let topics = [FEED_TOPIC, NOTICE_TOPIC].map(IdentTopic::new);
    let config = ConfigBuilder::default()
        .validation_mode(ValidationMode::Anonymous)
        .message_id_fn(|message| gossipsub::MessageId::from(Digest::of(&message.data).as_bytes().to_vec()))
        .build()
        .unwrap();
    let filter = WhitelistSubscriptionFilter(topics.iter().map(IdentTopic::hash).collect());
    let anonymous = MessageAuthenticity::Anonymous;
    let mut gossip = gossipsub::Behaviour::new_with_subscription_filter_and_transform(anonymous, config, filter, seen).unwrap();
    for topic in &topics {
        gossip.subscribe(topic).unwrap();
    }
    let mut swarm = SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(tcp::Config::default(), noise::Config::new, yamux::Config::default)
        .unwrap()
        .with_behaviour(|_| gossip)
        .unwrap()
        .with_swarm_config(|config| config.with_idle_connection_timeout(PATIENCE))
        .build();
    swarm.dial(to).unwrap();
    swarm
}

#[tokio::test]
async fn a_peer_that_does_not_know_the_topic_gets_entries_and_no_comparison() {
    let (mut authors, store) = cast();
    let first = Peer::start(&authors[0], store(), &[TCP], Vec::new()).await;
    let second = Peer::start(&authors[1], store(), &[TCP], first.addresses().await).await;
    let seen = SeenTopics::default();
    let mut earlier = earlier_release(first.addresses().await[0].clone(), seen.clone());
    drive(&mut earlier, |swarm| swarm.behaviour().all_peers().any(|(_, topics)| topics.len() == 2)).await;
    earlier.behaviour_mut().publish(IdentTopic::new(FEED_TOPIC), authors[2].next().encode()).unwrap();
    drive(&mut earlier, |_| entries(&first.store) == 1).await;
    first.mesh.publish_comparison(&authors[0].comparison(0, SIGNED_AT));
    second.mesh.publish_comparison(&authors[1].comparison(0, SIGNED_AT));
    drive(&mut earlier, |_| [&first, &second].iter().all(|peer| peer.mesh.counters().comparisons("new") == 1)).await;
    // The entry follows the comparisons on the same connection, so they would have arrived before it.
    say(&first, &mut authors[0]);
    drive(&mut earlier, |_| seen.0.lock().unwrap().contains(FEED_TOPIC)).await;
    assert_eq!(*seen.0.lock().unwrap(), BTreeSet::from([FEED_TOPIC.to_owned()]));
    assert!(!has_penalised(&first.mesh).await);
}
