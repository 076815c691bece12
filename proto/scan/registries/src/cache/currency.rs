//! Decides whether a cached document may be used instead of fetching it again.
//!
//! Files with a known digest never expire. Documents do, such as a registry's page or a forge's list of tags. How long a copy
//! is valid depends on what the caller needs. The caller passes the time.

use std::time::Duration;

use quorate_proto::Timestamp;

/// How late registries and mirrors may show a release. A copy is complete only for releases that are older than it by this much.
const LAG_MAX: Duration = Duration::from_hours(24);
/// How long a copy is valid for statements about the past. They cannot change, but the copy may come from a faulty mirror.
const PAST_MAX: Duration = Duration::from_hours(30 * 24);
/// How long an answer "not found" is valid. It may be a temporary fault of the server.
const ABSENCE_MAX: Duration = Duration::from_hours(1);
/// How long a copy is valid for readers that want the latest content without asking each time.
const FRESH: Duration = Duration::from_mins(1);
/// How long a copy is valid while the server does not answer.
const STALE: Duration = Duration::from_hours(30 * 24);

/// Whether cached documents may be used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Reuse {
    /// Use them while they are valid.
    #[default]
    Kept,
    /// Fetch every document again, once.
    Anew,
}

/// What the caller needs from a document.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Currency {
    /// Its current content. A copy is used only if the server confirms that it is unchanged.
    Now,
    /// Its content before a moment. A copy from well after that moment is used without asking the server.
    Before(Timestamp),
    /// Its content, at most this old.
    Within(Duration),
    /// Its content of the last minute. While the server does not answer, that of its last answer.
    Latest,
}

impl Currency {
    /// Its content before `moment`, or its current content without one.
    pub fn before(moment: Option<Timestamp>) -> Self {
        moment.map_or(Self::Now, Self::Before)
    }

    /// Whether a copy that was correct at `checked_at` is valid at `now`.
    pub fn allows(self, checked_at: Timestamp, now: Timestamp) -> bool {
        // A copy from the future was made while the clock was wrong.
        let is_within = |age: Duration| checked_at <= now && now <= checked_at.plus(age);
        match self {
            Self::Now => false,
            Self::Before(moment) => moment.plus(LAG_MAX) <= checked_at && is_within(PAST_MAX),
            Self::Within(age) => is_within(age),
            Self::Latest => is_within(FRESH),
        }
    }

    /// What suffices while the server does not answer, if that is less.
    pub fn without_answer(self) -> Option<Self> {
        (self == Self::Latest).then_some(Self::Within(STALE))
    }

    /// Whether a copy of the answer "not found" is valid at `now`.
    pub fn allows_absence(self, checked_at: Timestamp, now: Timestamp) -> bool {
        self.allows(checked_at, now) && Self::Within(ABSENCE_MAX).allows(checked_at, now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3600;
    const DAY: i64 = 24 * HOUR;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_unix_seconds(1_700_000_000 + seconds)
    }

    #[test]
    fn a_copy_is_valid_for_the_past_once_every_mirror_has_the_release() {
        let before = Currency::Before(at(0));
        for (checked_at, now, allowed) in
            [(-HOUR, 0, false), (HOUR, DAY, false), (DAY, DAY, true), (DAY, 30 * DAY, true), (DAY, 32 * DAY, false), (2 * DAY, DAY, false)]
        {
            assert_eq!(before.allows(at(checked_at), at(now)), allowed, "{checked_at} {now}");
        }
    }

    #[test]
    fn no_copy_is_valid_for_now_and_an_absence_only_for_an_hour() {
        assert!(!Currency::Now.allows(at(0), at(0)) && !Currency::before(None).allows(at(0), at(0)));
        assert!(Currency::Latest.allows(at(0), at(30)) && !Currency::Latest.allows(at(0), at(HOUR)));
        let day = Currency::Within(Duration::from_hours(24));
        for (age, present, absent) in [(0, true, true), (HOUR, true, true), (2 * HOUR, true, false), (2 * DAY, false, false)] {
            assert_eq!((day.allows(at(0), at(age)), day.allows_absence(at(0), at(age))), (present, absent), "{age}");
        }
    }
}
