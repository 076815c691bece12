//! Detects jumps of the system clock, by comparing it with the monotonic clock.
//!
//! Deadlines are stored as wall-clock times, because they must outlast a restart. Their owner moves them by each [`Jump`], so that a
//! pause keeps its length.

use std::time::{Duration, Instant, SystemTime};

use quorate_proto::Timestamp;

/// The smallest jump that is reported. A smaller one changes a pause by no more than this.
const JUMP_MIN: Duration = Duration::from_secs(30);

/// A reading of both clocks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reading {
    pub(crate) wall: Timestamp,
    pub(crate) monotonic: Instant,
}

/// A change of the system clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Jump {
    /// The size of the jump, which is negative if the clock was set back.
    pub(crate) seconds: i64,
    /// The time after the jump.
    pub(crate) now: Timestamp,
}

impl Reading {
    pub(crate) fn now() -> Self {
        Self { wall: SystemTime::now().into(), monotonic: Instant::now() }
    }

    /// Returns the jump of the system clock since an earlier reading, if there was one.
    pub(crate) fn jump_since(self, earlier: Self) -> Option<Jump> {
        let expected = earlier.wall.plus(self.monotonic.saturating_duration_since(earlier.monotonic));
        Some(Jump::between(expected, self.wall)).filter(|jump| jump.seconds.unsigned_abs() >= JUMP_MIN.as_secs())
    }
}

impl Jump {
    pub(crate) fn between(before: Timestamp, now: Timestamp) -> Self {
        Self { seconds: now.unix_seconds() - before.unix_seconds(), now }
    }

    /// Moves a time by the jump, unless it may have been taken from the clock after the jump. So no deadline is moved twice.
    pub(crate) fn adjust(self, time: Timestamp) -> Timestamp {
        let is_from_before = if self.seconds < 0 { time > self.now } else { time <= self.now };
        if is_from_before { Timestamp::from_unix_seconds(time.unix_seconds() + self.seconds) } else { time }
    }
}

/// Jumps of two hours and of a year in both directions, in seconds.
#[cfg(test)]
pub(crate) const TEST_JUMPS: [i64; 4] = [7200, -7200, 365 * 86_400, -365 * 86_400];

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_unix_seconds(1_700_000_000 + seconds)
    }

    #[test]
    fn a_jump_is_the_difference_between_the_two_clocks() {
        let earlier = Reading { wall: at(0), monotonic: Instant::now() };
        let later = |seconds| Reading { wall: at(seconds), monotonic: earlier.monotonic + Duration::from_mins(10) };
        assert_eq!([599, 600, 629].map(|seconds| later(seconds).jump_since(earlier)), [None; 3]);
        for seconds in TEST_JUMPS {
            assert_eq!(later(600 + seconds).jump_since(earlier), Some(Jump { seconds, now: at(600 + seconds) }));
        }
    }

    #[test]
    fn a_pause_keeps_its_length_and_one_from_after_a_jump_is_never_prolonged() {
        for seconds in TEST_JUMPS {
            let jump = Jump::between(at(0), at(seconds));
            assert_eq!(jump.adjust(at(60)), at(seconds + 60));
            assert!(jump.adjust(at(seconds + 60)) <= at(seconds + 60));
        }
    }
}
