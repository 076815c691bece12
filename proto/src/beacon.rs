//! The beacon: one value a day, which nobody can choose and only the coordinator can foresee.
//!
//! The values are a hash chain that is revealed backwards (Lamport, 1981): each day's value hashes to that of the day before. So
//! whoever has seen one value has fixed all later ones. Implements `docs/spec/network.md`, section "Sharing the work".

use serde::{Deserialize, Serialize};

use crate::{Digest, SecretKey, Timestamp};

/// The day of the chain's last value: 1 January 2100.
const LAST_DAY: u32 = 47_482;

/// The value of one day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Beacon {
    /// Days since the Unix epoch.
    pub day: u32,
    /// The value.
    pub value: Digest,
}

impl Beacon {
    /// The day of a time.
    pub fn day_of(time: Timestamp) -> u32 {
        u32::try_from(time.unix_seconds() / 86_400).unwrap_or(0).min(LAST_DAY)
    }

    /// The beacon of a log at a time. Takes some milliseconds.
    pub fn of(log: &SecretKey, now: Timestamp) -> Self {
        let last = Digest::of(&[b"quorate-beacon-seed/v1\0".as_slice(), &log.seed()].concat());
        Self { day: LAST_DAY, value: last }.back_to(Self::day_of(now))
    }

    /// Whether this value may replace `held`. It must be today's, give or take a day, so that nobody picks one of many.
    pub fn follows(self, held: Option<Self>, now: Timestamp) -> bool {
        self.day.abs_diff(Self::day_of(now)) <= 1 && held.is_none_or(|held| held.day <= self.day && self.back_to(held.day) == held)
    }

    fn back_to(self, day: u32) -> Self {
        Self { day, value: (day..self.day).fold(self.value, |value, _| Digest::of(value.as_bytes())) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_value_fixes_all_later_ones() {
        let at = |day: i64| Timestamp::from_unix_seconds((47_000 + day) * 86_400 + 5);
        let of = |seed, day| Beacon::of(&SecretKey::from_seed(&[seed; 32]), at(day));
        let held = Some(of(1, 0));
        assert!(of(1, 0).follows(None, at(0)) && of(1, 1).follows(held, at(1)) && of(1, 400).follows(held, at(400)));
        assert!(!of(2, 1).follows(held, at(1)), "another chain");
        assert!(!of(1, -1).follows(held, at(0)), "an earlier day");
        assert!(!of(1, 9).follows(held, at(0)) && !of(1, 9).follows(held, at(20)), "not today's");
        assert_eq!(of(1, 0).value, Digest::of(of(1, 1).value.as_bytes()));
    }
}
