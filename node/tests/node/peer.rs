//! A peer in this process, with the store of a node.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use quorate_gossip::{Accepted, Mesh, MeshConfig, Multiaddr};
use quorate_node::blob::BlobStore;
use quorate_node::feed::{self, Feeds, Own};
use quorate_proto::verified::FeedItem;
use quorate_tests::Member;

/// Opens the feeds of `own` in a folder, which may be new.
pub(crate) fn open(dir: &Path, own: &Member, others: &[Member]) -> Feeds {
    if !dir.join("feeds").exists() {
        feed::begin(dir, &own.node()).unwrap();
    }
    let enrolled: BTreeSet<_> = others.iter().chain([own]).map(Member::operator).collect();
    Feeds::open(dir, Own { node: own.node(), operator: own.operator() }, enrolled, BlobStore::open(&dir.join("blobs")).unwrap()).unwrap()
}

pub(crate) fn take(feeds: &Feeds, items: &[FeedItem]) -> Vec<Accepted> {
    feeds.accept_items(items, SystemTime::now().into())
}

pub(crate) fn serve(feeds: &Feeds, own: &Member, bootstrap: Vec<Multiaddr>) -> Mesh {
    let config = MeshConfig { listen: vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()], bootstrap, ..MeshConfig::default() };
    Mesh::start(own.key(), config, Arc::new(feeds.clone())).unwrap().0
}
