//! The state of one peer, and the choice of its next request.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_proto::feed::FeedHead;
use quorate_proto::wire::{BeginningWanted, SyncRequest};
use quorate_proto::{Digest, NodeId};

use super::held::Held;
use super::wanted::Wanted;
use super::{AskId, CLAIMS_MAX, HEADS_EVERY, HEADS_SOON, NOTICES_SOON, PEERS_EVERY, PEERS_SOON, REST, RETRY_AFTER, lacking_key};

/// Most files kept per peer that it does not have.
const LACKS_MAX: usize = 4096;

/// After this many more of them, those that are no longer wanted are dropped.
const LACKS_SWEPT_EVERY: usize = 64;

/// Most feeds kept per peer for which gossip showed a gap or a fork.
const HINTS_MAX: usize = 1024;

/// Most feeds kept per peer that it is not asked for.
const RESTING_MAX: usize = 16_384;

/// Something that only one peer at a time is asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Want {
    Feed(NodeId),
    Blob(Digest),
    Beginning(BeginningWanted),
}

/// Everything that is missing in the own store.
pub(super) struct Open<'a> {
    pub(super) held: &'a Held,
    pub(super) wanted: &'a Wanted,
    /// The digest of the stored notices. `None` until the store was read.
    pub(super) notices: Option<Digest>,
    pub(super) beginnings: &'a [BeginningWanted],
}

/// A file that a peer did not have.
#[derive(Clone, Copy, Debug)]
struct Lack {
    /// Time at which the peer may be asked again.
    until: Duration,
    /// The pause before that time. The next one is twice as long.
    pause: Duration,
}

#[derive(Debug)]
pub(super) struct Peer {
    asked: Option<(AskId, SyncRequest)>,
    /// The peer gets no requests before this time.
    quiet_until: Duration,
    /// Time of the next request for heads.
    pub(super) heads_due: Duration,
    /// Longest pause after that request.
    heads_pause: Duration,
    /// Time of the next request for known peers.
    pub(super) peers_due: Duration,
    /// Pause after that request.
    peers_pause: Duration,
    /// Time of the next request for notices.
    pub(super) notices_due: Duration,
    /// Pause after that request.
    notices_pause: Duration,
    /// The head of each feed in which the peer has entries that we do not have, as the peer states it.
    claims: BTreeMap<NodeId, FeedHead>,
    /// The same for feeds of which the peer gossiped a valid item. Its heads may have been sent before that item.
    gaps: BTreeMap<NodeId, u64>,
    /// Feeds to request from an earlier entry on, to get a proof of two histories.
    probes: BTreeMap<NodeId, u64>,
    /// Feeds that this peer is not asked for, with the time until which this applies.
    resting: BTreeMap<NodeId, Duration>,
    /// Files that the peer did not have.
    lacking: BTreeMap<Digest, Lack>,
    /// Pauses after consecutive requests without an answer.
    failures: Pauses,
    /// Pauses after consecutive answers without new content.
    stalls: Pauses,
    /// Pauses after answers that no honest peer sends.
    lies: Pauses,
}

/// Pauses that double up to [`HEADS_EVERY`].
#[derive(Debug, Default)]
struct Pauses(u32);

impl Pauses {
    fn next(&mut self) -> Duration {
        let pause = RETRY_AFTER * 2_u32.saturating_pow(self.0.min(16));
        self.0 += 1;
        pause.min(HEADS_EVERY)
    }

    fn reset(&mut self) {
        self.0 = 0;
    }
}

impl Peer {
    pub(super) fn new(now: Duration) -> Self {
        Self {
            asked: None,
            quiet_until: now,
            heads_due: now,
            heads_pause: Duration::MAX,
            peers_due: now,
            peers_pause: PEERS_SOON,
            notices_due: now,
            notices_pause: NOTICES_SOON,
            claims: BTreeMap::new(),
            gaps: BTreeMap::new(),
            probes: BTreeMap::new(),
            resting: BTreeMap::new(),
            lacking: BTreeMap::new(),
            failures: Pauses::default(),
            stalls: Pauses::default(),
            lies: Pauses::default(),
        }
    }

    /// Returns the current request, if it has this id.
    pub(super) fn request(&self, id: AskId) -> Option<SyncRequest> {
        self.asked.as_ref().filter(|(asked, _)| *asked == id).map(|(_, request)| request.clone())
    }

    /// Returns the feeds in which the peer states to be ahead, with their next sequence numbers.
    pub(super) fn ahead(&self) -> impl Iterator<Item = (NodeId, u64)> {
        self.claims.iter().map(|(node, head)| (*node, head.next()))
    }

    pub(super) fn under_way(&self) -> Option<Want> {
        match self.asked.as_ref()?.1 {
            SyncRequest::Heads { .. } | SyncRequest::Peers | SyncRequest::Notices { .. } => None,
            SyncRequest::Entries { node, .. } => Some(Want::Feed(node)),
            SyncRequest::Blob(digest) => Some(Want::Blob(digest)),
            SyncRequest::Beginning(wanted) => Some(Want::Beginning(wanted)),
        }
    }

    /// Records a new request. Sets the time of the next request for notices and peers, which does not depend on the answer.
    pub(super) fn ask(&mut self, id: AskId, request: SyncRequest, now: Duration) {
        match request {
            SyncRequest::Entries { node, .. } => drop(self.probes.remove(&node)),
            SyncRequest::Notices { .. } => {
                self.notices_due = now + self.notices_pause;
                self.notices_pause = (self.notices_pause * 2).min(HEADS_EVERY);
            }
            SyncRequest::Peers => {
                self.peers_due = now + self.peers_pause;
                self.peers_pause = (self.peers_pause * 2).min(PEERS_EVERY);
            }
            SyncRequest::Heads { .. } | SyncRequest::Blob(_) | SyncRequest::Beginning(_) => {}
        }
        self.asked = Some((id, request));
    }

    /// Records a valid answer to the current request.
    pub(super) fn settle(&mut self) {
        self.asked = None;
        self.failures.reset();
    }

    /// Records that the current request has failed. The peer gets no requests for a while. A request for a proof of two
    /// histories is repeated after that.
    pub(super) fn fail(&mut self, now: Duration) {
        if let Some((_, SyncRequest::Entries { node, from })) = self.asked.take()
            && self.rests(&node, now)
        {
            self.probes.entry(node).or_insert(from);
        }
        self.quiet_until = now + self.failures.next();
    }

    /// Records a wrong answer. Everything that the peer stated before is dropped.
    pub(super) fn lied(&mut self, now: Duration) {
        self.asked = None;
        self.claims.clear();
        self.gaps.clear();
        self.probes.clear();
        self.quiet_until = now + self.lies.next();
        self.heads_due = self.quiet_until;
    }

    /// Replaces the peer's heads. Older ones are dropped, so that a peer cannot fill the memory with ever different feeds.
    pub(super) fn claim(&mut self, heads: Vec<(NodeId, FeedHead)>, held: &Held, now: Duration) {
        let news = heads.into_iter().filter(|(node, head)| held.lacks(node, head) && !self.rests(node, now));
        self.claims = news.take(CLAIMS_MAX).collect();
        self.gaps.retain(|node, next| *next > held.next(node));
        self.compare(held, now);
    }

    /// Requests the last entry of every feed that has the same length as ours but another head. It is the proof of two
    /// histories. If the lengths differ, the shorter side finds the contradiction when it fetches the missing entries.
    pub(super) fn compare(&mut self, held: &Held, now: Duration) {
        self.claims.retain(|node, head| held.lacks(node, head));
        let others = self.claims.iter().filter(|(node, head)| held.contradicts(node, head));
        let others: Vec<_> = others.map(|(node, head)| (*node, head.next().saturating_sub(1))).collect();
        for (node, last) in others {
            self.probe(node, last, now);
        }
    }

    /// Records that the peer gossiped a valid item with missing entries before it.
    pub(super) fn gap(&mut self, node: NodeId, next: u64, now: Duration) {
        if !self.rests(&node, now) && (self.gaps.len() < HINTS_MAX || self.gaps.contains_key(&node)) {
            self.gaps.insert(node, next);
        }
    }

    /// Plans a request for a feed from entry `from` on. After that the peer is not asked for the feed for a while, so that a
    /// node with two histories cannot cause endless requests.
    pub(super) fn probe(&mut self, node: NodeId, from: u64, now: Duration) {
        if !self.rests(&node, now) && self.probes.len() < HINTS_MAX {
            self.rest(node, now);
            self.probes.insert(node, from);
        }
    }

    pub(super) fn rest(&mut self, node: NodeId, now: Duration) {
        self.claims.remove(&node);
        self.gaps.remove(&node);
        if self.resting.len() >= RESTING_MAX {
            self.resting.retain(|_, until| *until > now);
            self.resting.pop_first();
        }
        self.resting.insert(node, now + REST);
    }

    /// Allows requests for a feed again.
    pub(super) fn wake(&mut self, node: &NodeId) {
        self.resting.remove(node);
    }

    pub(super) fn rests(&self, node: &NodeId, now: Duration) -> bool {
        self.resting.get(node).is_some_and(|until| *until > now)
    }

    pub(super) fn progressed(&mut self) {
        self.stalls.reset();
    }

    /// Records that the peer did not have the entries that it stated. Drops its heads and requests them again later.
    pub(super) fn stall(&mut self, now: Duration) {
        self.claims.clear();
        self.gaps.clear();
        self.ask_heads_later(now);
    }

    /// Records that one of several connections to the peer has closed.
    pub(super) fn thinned(&mut self, now: Duration) {
        self.heads_due = self.heads_due.min(now);
        self.heads_pause = HEADS_SOON;
    }

    /// Records an answer with heads. The next request for heads follows after `pause` at the latest.
    pub(super) fn told_heads(&mut self, pause: Duration, now: Duration) {
        self.heads_due = now + pause.min(self.heads_pause);
        self.heads_pause = self.heads_pause.saturating_mul(2);
    }

    fn ask_heads_later(&mut self, now: Duration) {
        let due = now + self.stalls.next();
        self.heads_due = self.heads_due.min(due);
    }

    pub(super) fn lacks(&mut self, digest: Digest, now: Duration) {
        if self.lacking.len() >= LACKS_MAX {
            self.lacking.retain(|_, lack| lack.until > now);
        } else if self.lacking.len().is_multiple_of(LACKS_SWEPT_EVERY) {
            // A file that was not asked for again so long after its pause has come from another peer.
            self.lacking.retain(|_, lack| lack.until + REST > now);
        }
        // Do not drop the smallest digest, because it would be requested again and again.
        if self.lacking.len() >= LACKS_MAX
            && let Some(soonest) = self.lacking.iter().min_by_key(|(_, lack)| lack.until).map(|(digest, _)| *digest)
        {
            self.lacking.remove(&soonest);
        }
        // The author of a result has its files before it publishes. Other peers get them soon or not at all, so pauses can grow.
        let pause = self.lacking.get(&digest).map_or(RETRY_AFTER, |lack| (lack.pause * 2).min(REST));
        self.lacking.insert(digest, Lack { until: now + pause, pause });
    }

    /// Returns the next request, in this order: heads, notices, history of logs, other histories of feeds, peers, entries,
    /// files. Requests that may bring a proof of misbehaviour come first.
    pub(super) fn next_request(&self, open: &Open<'_>, skip: &dyn Fn(&Want) -> bool, now: Duration) -> Option<SyncRequest> {
        if self.asked.is_some() || self.quiet_until > now {
            return None;
        }
        if self.heads_due <= now {
            return Some(SyncRequest::Heads { known: None });
        }
        if open.notices.is_some() && self.notices_due <= now {
            return Some(SyncRequest::Notices { known: open.notices });
        }
        let has = |digest: &Digest| self.lacking.get(digest).is_none_or(|lack| lack.until <= now);
        let beginning = open.beginnings.iter().find(|wanted| has(&lacking_key(wanted)) && !skip(&Want::Beginning(**wanted)));
        if let Some(wanted) = beginning {
            return Some(SyncRequest::Beginning(*wanted));
        }
        let free = |node: &NodeId| !skip(&Want::Feed(*node));
        if let Some((node, from)) = self.probes.iter().find(|(node, _)| free(node)) {
            return Some(SyncRequest::Entries { node: *node, from: *from });
        }
        if self.peers_due <= now {
            return Some(SyncRequest::Peers);
        }
        let gaps = self.gaps.iter().map(|(node, next)| (*node, *next));
        if let Some((node, _)) = self.ahead().chain(gaps).find(|(node, next)| open.held.next(node) < *next && free(node)) {
            return Some(SyncRequest::Entries { node, from: open.held.next(&node) });
        }
        open.wanted.in_order().filter(has).find(|digest| !skip(&Want::Blob(*digest))).map(SyncRequest::Blob)
    }

    /// Returns the time at which the next request for this peer becomes possible. `sought` tells whether a file is still
    /// missing. Requests that are due already wait for another event.
    pub(super) fn wake_at(&self, sought: &dyn Fn(&Digest) -> bool, now: Duration) -> Option<Duration> {
        if self.asked.is_some() {
            return None;
        }
        let files = self.lacking.iter().filter(|(digest, _)| sought(digest)).map(|(_, lack)| lack.until);
        let due = [self.heads_due, self.peers_due, self.notices_due];
        files.chain(due).map(|at| at.max(self.quiet_until)).filter(|at| *at > now).min()
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use quorate_proto::SecretKey;

    fn next(peer: &Peer, wanted: &Wanted, at: Duration) -> Option<SyncRequest> {
        let held = Held::default();
        let open = Open { held: &held, wanted, notices: None, beginnings: &[] };
        peer.next_request(&open, &|_| false, at)
    }

    /// A peer that currently gets only requests for feeds and files.
    fn quiet() -> Peer {
        Peer { heads_due: HEADS_EVERY, peers_due: HEADS_EVERY, ..Peer::new(Duration::ZERO) }
    }

    fn ending(next: u64, last: &[u8]) -> FeedHead {
        FeedHead::behind(next, Digest::of(last))
    }

    fn nodes(round: u8, count: u16) -> impl Iterator<Item = NodeId> {
        (0..count).map(move |n| {
            let mut seed = [round; 32];
            seed[..2].copy_from_slice(&n.to_be_bytes());
            SecretKey::from_seed(&seed).node_id()
        })
    }

    #[test]
    fn after_a_closed_connection_heads_are_requested_more_often_for_a_while() {
        let mut peer = quiet();
        let mut at = Duration::from_secs(10);
        peer.thinned(at);
        for pause in [4, 8, 16, 30, 30] {
            assert_eq!(next(&peer, &Wanted::default(), at), Some(SyncRequest::Heads { known: None }));
            peer.told_heads(HEADS_EVERY, at);
            assert_eq!(peer.heads_due, at + Duration::from_secs(pause));
            at = peer.heads_due;
        }
    }

    #[test]
    fn new_heads_replace_earlier_ones() {
        let mut peer = Peer::new(Duration::ZERO);
        for round in 0..5 {
            let heads: Vec<_> = nodes(round, 100).map(|node| (node, ending(u64::MAX, b"x"))).collect();
            peer.claim(heads.clone(), &Held::default(), Duration::ZERO);
            assert_eq!(peer.claims, heads.into_iter().collect());
        }
        let node = nodes(9, 1).next().unwrap();
        let head = ending(1, b"x");
        peer.claim((0..100_000).map(|_| (node, head)).collect(), &Held::default(), Duration::ZERO);
        assert_eq!(peer.claims.len(), 1);
        peer.claim(vec![(node, head)], &Held::new(vec![(node, head)]), Duration::ZERO);
        assert!(peer.claims.is_empty(), "a feed that is held already takes no place");
    }

    #[test]
    fn another_history_of_the_same_length_is_requested_until_it_arrives() {
        let mut peer = quiet();
        let node = nodes(1, 1).next().unwrap();
        let (ours, theirs) = (Held::new(vec![(node, ending(5, b"ours"))]), vec![(node, ending(5, b"theirs"))]);
        let next = |peer: &Peer, at| {
            let open = Open { held: &ours, wanted: &Wanted::default(), notices: None, beginnings: &[] };
            peer.next_request(&open, &|_| false, at)
        };
        peer.claim(theirs.clone(), &ours, Duration::ZERO);
        let last = SyncRequest::Entries { node, from: 4 };
        assert_eq!(next(&peer, Duration::ZERO), Some(last.clone()));
        peer.ask(AskId(1), last.clone(), Duration::ZERO);
        peer.fail(Duration::ZERO);
        assert_eq!(next(&peer, RETRY_AFTER), Some(last.clone()), "it was not answered");
        peer.ask(AskId(2), last, RETRY_AFTER);
        peer.settle();
        peer.claim(theirs, &ours, RETRY_AFTER);
        assert_eq!(next(&peer, RETRY_AFTER), None, "it has shown what it has");
    }

    #[test]
    fn histories_are_compared_once_they_have_the_same_length() {
        let mut peer = quiet();
        let node = nodes(1, 1).next().unwrap();
        peer.claim(vec![(node, ending(5, b"theirs"))], &Held::new(vec![(node, ending(4, b"ours"))]), Duration::ZERO);
        assert!(peer.probes.is_empty());
        peer.compare(&Held::new(vec![(node, ending(5, b"ours"))]), Duration::ZERO);
        assert_eq!(peer.probes.get(&node), Some(&4));
    }

    #[test]
    fn an_older_answer_does_not_hide_a_later_gossiped_item() {
        let mut peer = quiet();
        let node = nodes(1, 1).next().unwrap();
        peer.gap(node, 3, Duration::ZERO);
        peer.claim(Vec::new(), &Held::default(), Duration::ZERO);
        let asked = next(&peer, &Wanted::default(), Duration::ZERO);
        assert_eq!(asked, Some(SyncRequest::Entries { node, from: 0 }));
    }

    #[test]
    fn files_are_requested_in_the_order_of_the_store_with_pauses_for_missing_ones() {
        let mut peer = quiet();
        let (low, high) = (Digest::from_bytes([0; 32]), Digest::from_bytes([255; 32]));
        let wanted = Wanted::new(vec![high, low]);
        let next = |peer: &Peer, at| next(peer, &wanted, at);
        assert_eq!(next(&peer, Duration::ZERO), Some(SyncRequest::Blob(high)));
        peer.lacks(high, Duration::ZERO);
        assert_eq!(next(&peer, Duration::ZERO), Some(SyncRequest::Blob(low)));
        peer.lacks(low, Duration::ZERO);
        // Even if the peer lacks many other files, the lowest digest is kept.
        for n in 0..u16::try_from(LACKS_MAX).unwrap() {
            peer.lacks(Digest::of(&n.to_be_bytes()), Duration::from_millis(900));
            peer.lacks(low, Duration::from_millis(900));
        }
        assert!(peer.lacking.len() <= LACKS_MAX);
        assert_eq!(next(&peer, Duration::from_millis(950)), Some(SyncRequest::Blob(high)), "it was forgotten first, being due first");
        peer.lacks(high, Duration::from_millis(950));
        assert_eq!(next(&peer, Duration::from_millis(950)), None);
    }

    #[test]
    fn files_that_a_peer_lacked_long_ago_are_forgotten() {
        let mut peer = quiet();
        for n in 0..1000_u32 {
            peer.lacks(Digest::of(&n.to_be_bytes()), REST * n);
        }
        assert!(peer.lacking.len() <= LACKS_SWEPT_EVERY, "{}", peer.lacking.len());
    }
}
