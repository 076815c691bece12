//! Rules about time and order for the verdicts of a log: how long one may take, and which one may follow another.

use std::collections::HashMap;
use std::time::Duration;

use quorate_proto::verified::CLOCK_SKEW_MAX;
use quorate_proto::{Digest, Timestamp};
use quorate_tally::ENGINE;

use super::store::SlotId;

/// Time that a coordinator has to log a verdict after something has changed it.
pub(super) const GRACE_PERIOD: Duration = Duration::from_mins(10);

/// Greatest time by which a verdict may be dated before its newest entry. Entries are signed at most [`CLOCK_SKEW_MAX`]
/// ahead of the log's clock; the other half allows for a clock that was corrected.
const AS_OF_LAG_MAX: Duration = CLOCK_SKEW_MAX.saturating_mul(2);

/// The last verdict on an artifact.
#[derive(Clone, Copy, Debug)]
pub(super) struct LastVerdict {
    /// Its index in the log.
    pub(super) leaf: u64,
    /// The size of the log that it considers.
    pub(super) size: u64,
    /// The time for which it was computed.
    pub(super) as_of: Option<Timestamp>,
    /// The policy that it was computed under.
    pub(super) policy: Digest,
    /// The size of the log that was searched for proofs of equivocation. At least `size`.
    pub(super) proofs: u64,
}

/// The last verdict on each artifact.
pub(super) type LastVerdicts = HashMap<(SlotId, Digest), LastVerdict>;

/// State of a verdict that does not consider everything yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Delay {
    /// The coordinator still has time.
    WithinGrace,
    /// The grace period is over.
    Overdue,
}

/// Times that entries were signed at, and this machine's time.
#[derive(Debug, Default)]
pub(super) struct SignedTimes {
    /// Each entry that was signed later than all before it, with its time.
    latest: Vec<(u64, Timestamp)>,
    /// This machine's time.
    pub(super) now: Option<Timestamp>,
}

impl SignedTimes {
    /// Notes when the entry at `leaf` was signed.
    pub(super) fn signed(&mut self, leaf: u64, at: Timestamp) {
        // Earlier times are dropped: the list stays short, and sorted for the search below.
        if self.latest_before(u64::MAX).is_none_or(|latest| at > latest) {
            self.latest.push((leaf, at));
        }
    }

    /// The latest time that anything in a log of this size was signed at.
    pub(super) fn latest_before(&self, size: u64) -> Option<Timestamp> {
        let until = self.latest.partition_point(|(leaf, _)| *leaf < size);
        self.latest[..until].last().map(|(_, at)| *at)
    }

    /// Explains why a verdict that considers `size` entries cannot have been computed for `as_of`. `None` if it can.
    pub(super) fn contradict(&self, as_of: Timestamp, size: u64) -> Option<String> {
        if self.now.is_some_and(|now| as_of > now.plus(CLOCK_SKEW_MAX)) {
            return Some(format!("is dated {}, which is in the future by this machine's clock", as_of.to_minute()));
        }
        let latest = self.latest_before(size).filter(|latest| as_of.plus(AS_OF_LAG_MAX) < *latest)?;
        Some(format!("is dated {}, but considers an entry signed at {}", as_of.to_minute(), latest.to_minute()))
    }
}

/// Whether an engine applies older rules than this program.
pub(super) fn is_older(engine: &str) -> bool {
    let version = |engine: &str| engine.strip_prefix("quorate-tally/")?.parse::<u32>().ok();
    version(engine).zip(version(ENGINE)).is_some_and(|(theirs, ours)| theirs < ours)
}
