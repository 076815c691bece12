//! Which peers' frames are processed first when more arrive than the store can check.
//!
//! A frame that was useful earns [`GAIN`] points, and a frame that was unexpected and useless costs one. Peers with
//! points left have high priority. So each useful frame pays for at most [`GAIN`] useless ones, however many identities
//! an attacker uses, and strangers only delay each other. A frame that is dropped is not lost: feed sync fetches it.

use std::collections::BTreeMap;

use libp2p::PeerId;

use crate::store::{Accepted, Passing};

/// Points for a useful frame.
const GAIN: i32 = 8;

/// The highest balance: how many useless frames a peer may send at once.
const MOST: i32 = 512;

/// The lowest balance. A floor lets a peer recover with a few useful frames, however many useless ones it sent.
const LEAST: i32 = -64;

/// The queue that a peer's frames wait in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Priority {
    /// Processed before frames of strangers.
    High,
    /// Processed when no frame of high priority waits.
    Low,
}

/// The points of the connected peers.
#[derive(Debug, Default)]
pub(crate) struct PeerPriorities(BTreeMap<PeerId, i32>);

impl PeerPriorities {
    /// The priority of a peer. A peer that has sent nothing useful yet has a low one.
    pub(crate) fn of(&self, peer: &PeerId) -> Priority {
        if self.0.get(peer).is_some_and(|points| *points > 0) { Priority::High } else { Priority::Low }
    }

    /// Adjusts the points of a peer after the store has checked one of its items.
    pub(crate) fn judged(&mut self, peer: PeerId, outcome: Accepted) {
        let change = match (outcome, outcome.passing()) {
            (_, Passing::On) => GAIN,
            // No fault of the peer: another one was faster, or our store failed.
            (Accepted::Duplicate | Accepted::Unavailable, _) => 0,
            (_, Passing::Ignored | Passing::Punished) => -1,
        };
        let points = self.0.entry(peer).or_default();
        *points = (*points + change).clamp(LEAST, MOST);
    }

    /// Drops the points of a peer that has disconnected.
    pub(crate) fn forget(&mut self, peer: &PeerId) {
        self.0.remove(peer);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::reason;

    #[test]
    fn useful_frames_earn_high_priority_and_useless_ones_use_it_up() {
        let (mut priorities, peer) = (PeerPriorities::default(), PeerId::random());
        assert_eq!(priorities.of(&peer), Priority::Low);
        priorities.judged(peer, Accepted::New);
        for _ in 0..GAIN {
            assert_eq!(priorities.of(&peer), Priority::High);
            priorities.judged(peer, Accepted::Duplicate);
            priorities.judged(peer, Accepted::Rejected("unknown-operator"));
        }
        assert_eq!(priorities.of(&peer), Priority::Low);
        priorities.judged(peer, Accepted::New);
        priorities.forget(&peer);
        assert_eq!(priorities.of(&peer), Priority::Low);
    }

    #[test]
    fn points_stay_between_their_limits() {
        let (mut priorities, peer) = (PeerPriorities::default(), PeerId::random());
        let junk = |priorities: &mut PeerPriorities, count: i32| {
            (0..count).for_each(|_| priorities.judged(peer, Accepted::Rejected(reason::FUTURE)));
        };
        (0..10_000).for_each(|_| priorities.judged(peer, Accepted::New));
        junk(&mut priorities, MOST);
        assert_eq!(priorities.of(&peer), Priority::Low);
        junk(&mut priorities, 10_000);
        (0..=-LEAST / GAIN).for_each(|_| priorities.judged(peer, Accepted::New));
        assert_eq!(priorities.of(&peer), Priority::High);
    }
}
