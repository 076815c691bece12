//! Proofs of equivocation reach all peers, not only those that saw both histories.

use std::sync::Arc;

use quorate_gossip::counters::Activity;
use quorate_proto::verified::FeedItem;
use quorate_proto::wire::{NOTICE_TOPIC, Notice};

use crate::author::{Author, enrolled};
use crate::bad_input::{send_on, stranger};
use crate::memory::MemoryStore;
use crate::swarms::{Peer, QUIC, TCP, entries};

#[tokio::test]
async fn a_proof_of_two_histories_reaches_all_peers_and_those_that_join_later() {
    let mut authors: Vec<Author> = (1..=4).map(Author::new).collect();
    let enrolled = enrolled(&authors);
    let store = || Arc::new(MemoryStore::new(enrolled.clone()));
    let first = Peer::start(&authors[0], store(), &[QUIC], Vec::new()).await;
    let middle = Peer::start(&authors[1], store(), &[QUIC], first.addresses().await).await;
    let last = Peer::start(&authors[2], store(), &[QUIC], middle.addresses().await).await;
    let mut equivocator = authors.remove(3);
    let mut twin = equivocator.fork();
    let (one, other) = (equivocator.next(), twin.next());
    first.store.take_in(&one);
    first.mesh.publish(&one);
    last.until(|store| entries(store) == 1).await;
    // Only the first peer receives the other history.
    first.store.take_in(&other);
    first.mesh.nudge();
    for peer in [&middle, &last] {
        peer.until(|store| store.state().proofs.contains_key(&equivocator.node())).await;
    }
    first.mesh.stop().await;
    let late = Peer::start(&authors[0], store(), &[QUIC], last.addresses().await).await;
    late.until(|store| store.state().proofs.contains_key(&equivocator.node())).await;
}

#[tokio::test]
async fn two_histories_of_the_same_length_are_found_when_their_peers_connect() {
    let mut authors: Vec<Author> = (1..=3).map(Author::new).collect();
    let enrolled = enrolled(&authors);
    let store = || Arc::new(MemoryStore::new(enrolled.clone()));
    let mut equivocator = authors.remove(2);
    let common = equivocator.next();
    let mut twin = equivocator.fork();
    let tell = |store: Arc<MemoryStore>, said: [FeedItem; 2]| {
        for item in std::iter::once(&common).chain(&said) {
            store.take_in(item);
        }
        store
    };
    let one = tell(store(), [equivocator.next(), equivocator.next()]);
    let other = tell(store(), [twin.next(), twin.next()]);
    let first = Peer::start(&authors[0], one, &[QUIC], Vec::new()).await;
    let second = Peer::start(&authors[1], other, &[QUIC], first.addresses().await).await;
    for peer in [&first, &second] {
        peer.until(|store| store.state().proofs.contains_key(&equivocator.node())).await;
        assert_eq!(entries(&peer.store), 3, "neither takes the other history over");
    }
}

#[tokio::test]
async fn a_checkpoint_is_passed_on_once_even_if_the_store_has_forgotten_it() {
    let authors = [Author::new(1)];
    let peer = Peer::start(&authors[0], Arc::new(MemoryStore::new(enrolled(&authors))), &[TCP], Vec::new()).await;
    let mut sender = stranger(peer.addresses().await[0].clone()).await;
    let counts = || ["new", "duplicate"].map(|outcome| peer.mesh.counters().get(Activity::Notice, outcome));
    // Another signature line gets a checkpoint past gossipsub's own cache, as a delay of two minutes would.
    for (note, expected) in [("log\n5\n\na\n", [1, 0]), ("log\n5\n\nb\n", [1, 1]), ("log\n6\n\na\n", [2, 1])] {
        let before = counts();
        send_on(NOTICE_TOPIC, &mut sender, Notice::Checkpoint(note.into()).encode(), || counts() != before).await;
        assert_eq!(counts(), expected, "{note}");
    }
}
