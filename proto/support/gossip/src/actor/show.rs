//! Describes the mesh for [`Mesh::snapshot`](crate::Mesh::snapshot).

use std::collections::BTreeSet;

use libp2p::PeerId;

use super::Actor;
use super::reach::{NOT_PUNCHED, PUNCHED};
use crate::clock::unix_seconds;
use crate::counters::Activity;
use crate::snapshot::{ConnectionView, FeedView, PeerView, Snapshot};
use crate::store::FeedStore;

impl<S: FeedStore> Actor<S> {
    pub(super) fn snapshot(&self) -> Snapshot {
        let now = unix_seconds();
        let peer_table = &self.peer_table;
        let known = peer_table.book.peers().map(|known| known.record.peer());
        let peers: BTreeSet<PeerId> = known.chain(peer_table.connections.keys().copied()).chain(peer_table.book.banned(now)).collect();
        let feeds = self.sync.feeds().map(|(node, held, told)| FeedView { node, held, told });
        Snapshot {
            listening: self.status.borrow().listening.clone(),
            external: self.swarm.external_addresses().cloned().collect(),
            reach: self.reachability.reach(),
            peers: peers.into_iter().map(|peer| self.view(peer, now)).collect(),
            feeds: feeds.collect(),
            files_wanted: self.files_wanted,
            beginnings_wanted: self.beginnings_wanted,
            sync_bytes: self.counters.sync_bytes(),
            holes: (self.counters.get(Activity::Connection, PUNCHED), self.counters.get(Activity::Connection, NOT_PUNCHED)),
        }
    }

    fn view(&self, peer: PeerId, now: u64) -> PeerView {
        let book = &self.peer_table.book;
        let known = book.get(&peer);
        let connection = self.peer_table.connections.get(&peer);
        let connection = connection.and_then(|connection| connection.link().map(|link| (connection, link)));
        let connection = connection.map(|(connection, link)| ConnectionView {
            address: link.address.clone(),
            outgoing: link.outgoing,
            relayed: link.relayed,
            agent: connection.agent.clone(),
        });
        PeerView {
            peer,
            connection,
            addresses: known.map_or_default(|known| known.record.addresses().to_vec()),
            sequence: known.map(|known| known.record.sequence()),
            reached_at: known.and_then(|known| known.reached_at),
            failures: known.map_or(0, |known| known.failures),
            points: book.points(&peer, now),
            banned: book.is_banned(&peer, now),
        }
    }
}
