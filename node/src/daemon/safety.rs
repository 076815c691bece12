//! Decides whether signing is safe now. An own feed that was restored from an old backup would get a second history, and peers
//! accept no entry from the future.
//!
//! Knows no clock, mesh or file: the node passes what it has seen. `docs/spec/feed.md`, section "Signing".

use std::time::Duration;

use quorate_proto::Timestamp;
use quorate_proto::verified::CLOCK_SKEW_MAX;

/// How long a node waits for a peer if its feed is empty, or if its operator says that it is complete.
const FIRST_WAIT: Duration = Duration::from_secs(10);

/// How long the entries of other peers may take to arrive after the first heads.
const SETTLE_MIN: Duration = Duration::from_millis(300);

/// How long a peer may take to show the own entries that it claims to have. A peer that lies delays a start by no more.
const SETTLE_MAX: Duration = Duration::from_mins(1);

/// How far the own clock may be ahead of others. Peers accept a little more, because some of their clocks are behind.
const AHEAD_MAX: Duration = Duration::from_secs(CLOCK_SKEW_MAX.as_secs() / 5 * 4);

/// Whether a node that has signed before waits for somebody who knows its feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstSignature {
    /// It waits until a known peer or the coordinator has answered.
    Confirmed,
    /// It waits only for a moment. The operator knows that its feed is complete.
    Alone,
}

/// What the node has seen since its start.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seen {
    /// The own clock.
    pub(super) now: Timestamp,
    /// Time since the start.
    pub(super) running: Duration,
    /// Time since the first peer answered with its heads.
    pub(super) heads: Option<Duration>,
    /// Number of own entries that are stored here.
    pub(super) held: u64,
    /// Greatest number of own entries that a connected peer claims to have.
    pub(super) told: u64,
    /// The time of the last own entry.
    pub(super) last: Option<Timestamp>,
    /// Whether the coordinator has own entries that are not stored here, if it has answered.
    pub(super) coordinator_has_more: Option<bool>,
    /// The [`median`] of the clocks of others.
    pub(super) time: Option<Timestamp>,
}

/// Why nothing is signed now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Danger {
    #[error("no peer has answered yet")]
    Starting,
    #[error(
        "nobody who may know this feed has answered since the start, so it may be an old copy: connect the node, or start it with \
         --alone if nothing was restored from a backup"
    )]
    Unconfirmed,
    #[error("a peer claims to have more entries of this feed ({told}) than are here ({held}): waiting for them")]
    Settling { held: u64, told: u64 },
    #[error("the coordinator has entries of this feed that are missing here: restore a newer copy, or make a new key")]
    OldCopy,
    #[error("the clock is {seconds} seconds ahead of most others, and peers accept nothing from the future: set the clock")]
    ClockAhead { seconds: i64 },
    #[error(
        "the last own entry is from {last}, and this clock shows an earlier time. If the clock is right, peers accept nothing of this \
         feed until then: wait, or make a new key"
    )]
    ClockBack { last: Timestamp },
}

/// Who could know the own feed better than this node.
#[derive(Clone, Copy, Debug)]
pub(super) struct Others {
    /// Whether peers are configured, or were met before.
    pub(super) peers: bool,
    /// Whether a coordinator is configured.
    pub(super) coordinator: bool,
}

/// The rules for one run of the node.
#[derive(Clone, Copy, Debug)]
pub(super) struct Safety {
    first: FirstSignature,
    others: Others,
    /// Whether the own feed was confirmed. It cannot become an old copy while the node runs.
    is_confirmed: bool,
}

/// The clock in the middle. No minority of clocks can make it earlier than all the others.
pub(super) fn median(mut clocks: Vec<Timestamp>) -> Option<Timestamp> {
    clocks.sort_unstable();
    clocks.get(clocks.len() / 2).copied()
}

impl Safety {
    pub(super) fn new(first: FirstSignature, others: Others) -> Self {
        Self { first, others, is_confirmed: false }
    }

    /// Whether the own feed was compared with what others have.
    pub(super) fn is_confirmed(self) -> bool {
        self.is_confirmed
    }

    /// Returns why the node must not sign now.
    pub(super) fn check(&mut self, seen: &Seen) -> Result<(), Danger> {
        if !self.is_confirmed {
            self.compare(seen)?;
            self.is_confirmed = true;
        }
        if let Some(time) = seen.time.filter(|time| seen.now > time.plus(AHEAD_MAX)) {
            return Err(Danger::ClockAhead { seconds: seen.now.unix_seconds().saturating_sub(time.unix_seconds()) });
        }
        match seen.last {
            Some(last) if last > seen.now.plus(CLOCK_SKEW_MAX) => Err(Danger::ClockBack { last }),
            _ => Ok(()),
        }
    }

    /// Compares the number of own entries with what others have.
    fn compare(self, seen: &Seen) -> Result<(), Danger> {
        let Seen { held, told, .. } = *seen;
        if seen.coordinator_has_more == Some(true) {
            return Err(Danger::OldCopy);
        }
        let is_unknown = !(self.others.peers || self.others.coordinator);
        // The coordinator's clock is wanted too. Without it, a clock that is ahead would be noticed too late.
        let awaits_coordinator = self.others.coordinator && seen.coordinator_has_more.is_none() && seen.running < FIRST_WAIT;
        match seen.heads {
            Some(heads) if told > held && heads < SETTLE_MAX => Err(Danger::Settling { held, told }),
            Some(heads) if heads < SETTLE_MIN => Err(Danger::Starting),
            _ if is_unknown => Ok(()),
            _ if awaits_coordinator => Err(Danger::Starting),
            Some(_) => Ok(()),
            None if seen.coordinator_has_more.is_some() => Ok(()),
            None if seen.running < FIRST_WAIT => Err(Danger::Starting),
            None if held == 0 || self.first == FirstSignature::Alone => Ok(()),
            None => Err(Danger::Unconfirmed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_700_000_000;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_unix_seconds(NOW + seconds)
    }

    /// A node with five entries that nobody has answered for a day.
    fn lonely() -> Seen {
        let running = Duration::from_hours(24);
        Seen { now: at(0), running, heads: None, held: 5, told: 5, last: Some(at(-60)), coordinator_has_more: None, time: None }
    }

    fn first(first: FirstSignature, peers: bool, seen: &Seen) -> Result<(), Danger> {
        Safety::new(first, Others { peers, coordinator: false }).check(seen)
    }

    #[test]
    fn a_feed_that_others_may_know_better_waits_for_one_of_them_however_long_it_takes() {
        use FirstSignature::{Alone, Confirmed};
        let (seen, heard) = (lonely(), Some(Duration::from_secs(1)));
        assert_eq!(first(Confirmed, true, &seen), Err(Danger::Unconfirmed));
        assert_eq!(first(Alone, true, &seen), Ok(()));
        assert_eq!(first(Confirmed, false, &seen), Ok(()), "nobody else is known");
        assert_eq!(first(Confirmed, true, &Seen { heads: heard, ..seen }), Ok(()));
        assert_eq!(first(Confirmed, true, &Seen { coordinator_has_more: Some(false), ..seen }), Ok(()));
        assert_eq!(first(Confirmed, true, &Seen { held: 0, ..seen }), Ok(()), "there is nothing to contradict");
        assert_eq!(first(Confirmed, true, &Seen { held: 0, running: Duration::ZERO, ..seen }), Err(Danger::Starting));
    }

    #[test]
    fn a_feed_that_is_shorter_than_others_say_is_not_continued() {
        for rule in [FirstSignature::Confirmed, FirstSignature::Alone] {
            let old = Seen { coordinator_has_more: Some(true), ..lonely() };
            assert_eq!(first(rule, true, &old), Err(Danger::OldCopy));
            let told = Seen { heads: Some(Duration::from_secs(2)), told: 8, ..lonely() };
            assert_eq!(first(rule, true, &told), Err(Danger::Settling { held: 5, told: 8 }));
            // The peer never shows these entries, so it has lied.
            assert_eq!(first(rule, true, &Seen { heads: Some(SETTLE_MAX), ..told }), Ok(()));
        }
    }

    #[test]
    fn a_clock_that_peers_would_not_accept_stops_signing_at_any_time() {
        let mut safety = Safety::new(FirstSignature::Alone, Others { peers: true, coordinator: true });
        assert_eq!(safety.check(&lonely()), Ok(()));
        for (others, last, expected) in [
            (Some(-470), -60, Ok(())),
            (Some(-3600), -60, Err(Danger::ClockAhead { seconds: 3600 })),
            (Some(3600), -60, Ok(())),
            (None, 500, Ok(())),
            (None, 3600, Err(Danger::ClockBack { last: at(3600) })),
        ] {
            let seen = Seen { time: others.map(at), last: Some(at(last)), ..lonely() };
            assert_eq!(safety.check(&seen), expected, "{others:?} {last}");
        }
    }

    #[test]
    fn most_clocks_must_agree_that_the_own_one_is_ahead() {
        let middle = |clocks: &[i64]| median(clocks.iter().copied().map(at).collect());
        assert_eq!(middle(&[]), None);
        assert_eq!(middle(&[-9000]), Some(at(-9000)));
        assert_eq!(middle(&[1, -9000]), Some(at(1)), "one of two");
        assert_eq!(middle(&[-9000, 1, -9000]), Some(at(-9000)), "two of three");
    }
}
