//! Decides whether a watch has stalled, which means that it has made no request for several intervals.

use std::time::{Duration, Instant};

use quorate_proto::Timestamp;

/// How many intervals of polling may pass without a request.
const INTERVALS_MAX: u32 = 3;
/// The shortest time after which a watch counts as stalled. A busy machine can delay a request by some seconds.
const PATIENCE_MIN: Duration = Duration::from_secs(20);

/// The time that a watch with this interval may go without a request.
pub(super) fn patience(every: Duration) -> Duration {
    every.saturating_mul(INTERVALS_MAX).max(PATIENCE_MIN)
}

/// The condition of a running watch.
#[derive(Clone, Debug)]
pub(super) struct Pulse {
    /// When it last made a request, or started.
    pub(super) requested_at: Instant,
    /// Why its last poll failed, and since when its polls have failed.
    pub(super) failure: Option<Failure>,
}

/// Why a watch misses releases, and for how long it has done so.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) reason: String,
    /// How long it had lasted when it was recorded.
    lasted: Duration,
    recorded_at: Instant,
}

impl Failure {
    pub(super) fn new(reason: String, lasted: Duration) -> Self {
        Self { reason, lasted, recorded_at: Instant::now() }
    }

    pub(crate) fn lasted(&self) -> Duration {
        self.lasted.saturating_add(self.recorded_at.elapsed())
    }
}

impl Pulse {
    pub(super) fn start() -> Self {
        Self { requested_at: Instant::now(), failure: None }
    }

    /// The failure of the last poll, or else the stall.
    pub(super) fn check(&self, patience: Duration, now: Instant) -> Option<Failure> {
        let idle = now.saturating_duration_since(self.requested_at);
        let stall = || Failure::new(format!("the watch has made no request for {} seconds", idle.as_secs()), idle);
        self.failure.clone().or_else(|| (idle > patience).then(stall))
    }
}

/// The same check for a reader of the stored state, who has no monotonic clock in common with the node.
pub(super) fn stored_stall(polled_at: Timestamp, patience: Duration, now: Timestamp) -> Option<String> {
    let is_stalled = now.unix_seconds().abs_diff(polled_at.unix_seconds()) > patience.as_secs();
    is_stalled
        .then(|| format!("no poll has ended since {}: check that the node is running, and that its clock is right", polled_at.to_minute()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_watch_has_stalled_after_three_intervals_without_a_request() {
        let patience = patience(Duration::from_mins(5));
        let pulse = Pulse::start();
        let reason = |seconds| pulse.check(patience, pulse.requested_at + Duration::from_secs(seconds)).map(|failure| failure.reason);
        assert_eq!([reason(900), reason(901)], [None, Some("the watch has made no request for 901 seconds".to_owned())]);
        let at = Timestamp::from_unix_seconds;
        assert_eq!([10_900, 10_901, 2_800].map(|now| stored_stall(at(10_000), patience, at(now)).is_some()), [false, true, true]);
    }
}
