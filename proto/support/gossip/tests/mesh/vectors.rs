//! Golden vectors for address records and the peer book.
//!
//! `QUORATE_UPDATE_VECTORS=1` signs a new record, with the current time in it.

use std::path::PathBuf;

use data_encoding::{BASE64, HEXLOWER};
use libp2p::identity::Keypair;
use libp2p::{Multiaddr, PeerId};
use quorate_gossip::book::{Book, BookFile};
use quorate_gossip::record::Record;
use serde_json::{Value, json};

fn path() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../../tests/vectors/mesh-peers.json")
}

fn made() -> Value {
    let key = Keypair::ed25519_from_bytes([1; 32]).unwrap();
    let addresses: [Multiaddr; 2] = ["/ip4/192.0.2.1/udp/4001/quic-v1", "/ip6/2001:db8::1/tcp/4001"].map(|text| text.parse().unwrap());
    let record = Record::sign(&key, addresses).unwrap();
    let learned_from = Keypair::ed25519_from_bytes([2; 32]).unwrap().public().to_peer_id();
    let book = format!(
        "quorate-peers/v1\npeer {learned_from} 1790000000 0 - {}\npenalty {learned_from} 210000 1790000000\n",
        BASE64.encode(record.bytes())
    );
    json!({
        "description": "a signed envelope of a peer record in hex, with what it says; a peer book that has it",
        "seed": HEXLOWER.encode(&[1; 32]),
        "record": HEXLOWER.encode(record.bytes()),
        "peer": record.peer().to_string(),
        "sequence": record.sequence(),
        "addresses": record.addresses().iter().map(ToString::to_string).collect::<Vec<_>>(),
        "book": book,
        "bannedAt": [1_790_000_000_u64, 1_790_000_600],
        "notBannedAt": [1_790_000_700_u64],
    })
}

#[test]
fn records_and_books_are_read_as_they_were_written() {
    if std::env::var_os("QUORATE_UPDATE_VECTORS").is_some() {
        std::fs::write(path(), format!("{}\n", serde_json::to_string_pretty(&made()).unwrap())).unwrap();
    }
    let vector: Value = serde_json::from_slice(&std::fs::read(path()).unwrap()).unwrap();
    let record = Record::verify(&HEXLOWER.decode(vector["record"].as_str().unwrap().as_bytes()).unwrap()).unwrap();
    assert_eq!(record.peer().to_string(), vector["peer"].as_str().unwrap());
    assert_eq!(record.sequence(), vector["sequence"].as_u64().unwrap());
    let said: Vec<String> = record.addresses().iter().map(ToString::to_string).collect();
    assert_eq!(json!(said), vector["addresses"]);
    let (text, own) = (vector["book"].as_str().unwrap(), PeerId::random());
    let BookFile { book, damaged_lines } = Book::decode(own, text.as_bytes()).unwrap();
    assert_eq!((book.encode().as_slice(), damaged_lines), (text.as_bytes(), 0));
    assert_eq!(book.get(&record.peer()).unwrap().record, record);
    let banned = |at: &Value| book.banned(at.as_u64().unwrap()).len() == 1;
    assert!(vector["bannedAt"].as_array().unwrap().iter().all(banned));
    assert!(!vector["notBannedAt"].as_array().unwrap().iter().any(banned));
}

/// A peer book that release af580ee wrote.
const OLD_BOOK: &[u8] = include_bytes!("../data/peers-v1");

#[test]
fn the_book_of_an_earlier_release_is_read_completely() {
    let BookFile { book, damaged_lines } = Book::decode(PeerId::random(), OLD_BOOK).unwrap();
    assert_eq!((book.len(), damaged_lines), (3, 0));
    assert_eq!(book.encode(), OLD_BOOK);
}
