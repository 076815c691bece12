//! Times as people type them: a date, a time, or `7d` for a span that ends or begins now. Pure. All times are UTC.

use std::str::FromStr;

use quorate_proto::Timestamp;
use quorate_tally::cooldown::Span;

const DAY: i64 = 24 * 60 * 60;

/// A time, some of which depend on the current one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// A point in time.
    At(Timestamp),
    /// A day, by its first second.
    Day(Timestamp),
    /// A time of today, in seconds since midnight.
    Today(i64),
    /// A span before or after now, in seconds.
    Span(i64),
}

/// A text that is no time.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("not a time: write `2026-01-31`, `2026-01-31T12:00:00Z`, `12:00` or `7d`")]
pub struct MomentError;

impl Moment {
    /// The beginning of a search that starts here. A span is taken back from now.
    pub fn since(self, now: Timestamp) -> Timestamp {
        match self {
            Self::At(time) | Self::Day(time) => time,
            Self::Today(seconds) => seconds_after(midnight(now), seconds),
            Self::Span(seconds) => seconds_after(now, -seconds),
        }
    }

    /// The end of a search that ends here. It includes the whole day.
    pub fn until(self, now: Timestamp) -> Timestamp {
        match self {
            Self::Day(time) => seconds_after(time, DAY - 1),
            other => other.since(now),
        }
    }

    /// The end of something that begins now. A span is added to now.
    pub fn expiry(self, now: Timestamp) -> Timestamp {
        match self {
            Self::Span(seconds) => seconds_after(now, seconds),
            other => other.until(now),
        }
    }
}

impl FromStr for Moment {
    type Err = MomentError;

    fn from_str(text: &str) -> Result<Self, MomentError> {
        let text = text.trim();
        let time = |text: String| text.parse::<Timestamp>().ok();
        let span = || text.parse::<Span>().ok().map(|span| Self::Span(span.duration().as_secs().cast_signed()));
        let of_day = || {
            let clock = if text.len() == 5 { format!("{text}:00") } else { text.to_owned() };
            // The first day of the Unix epoch, so the time is the number of seconds since midnight.
            time(format!("1970-01-01T{clock}Z")).map(|time| Self::Today(time.unix_seconds()))
        };
        let without_zone = || time(format!("{}Z", text.replace(' ', "T"))).or_else(|| time(format!("{}:00Z", text.replace(' ', "T"))));
        let found = time(text.to_owned()).map(Self::At);
        let found = found.or_else(|| time(format!("{text}T00:00:00Z")).map(Self::Day)).or_else(span);
        found.or_else(of_day).or_else(|| without_zone().map(Self::At)).ok_or(MomentError)
    }
}

fn midnight(now: Timestamp) -> Timestamp {
    Timestamp::from_unix_seconds(now.unix_seconds().div_euclid(DAY) * DAY)
}

fn seconds_after(time: Timestamp, seconds: i64) -> Timestamp {
    Timestamp::from_unix_seconds(time.unix_seconds().saturating_add(seconds))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_time_has_many_spellings() {
        let now = "2026-02-10T15:30:00Z".parse().unwrap();
        for (text, since, until, expiry) in [
            ("2026-01-31T12:00:00Z", "2026-01-31T12:00:00Z", "2026-01-31T12:00:00Z", "2026-01-31T12:00:00Z"),
            ("2026-01-31T14:00:00+02:00", "2026-01-31T12:00:00Z", "2026-01-31T12:00:00Z", "2026-01-31T12:00:00Z"),
            ("2026-01-31", "2026-01-31T00:00:00Z", "2026-01-31T23:59:59Z", "2026-01-31T23:59:59Z"),
            ("2026-01-31 12:00", "2026-01-31T12:00:00Z", "2026-01-31T12:00:00Z", "2026-01-31T12:00:00Z"),
            ("2026-01-31T12:00:05", "2026-01-31T12:00:05Z", "2026-01-31T12:00:05Z", "2026-01-31T12:00:05Z"),
            ("12:00", "2026-02-10T12:00:00Z", "2026-02-10T12:00:00Z", "2026-02-10T12:00:00Z"),
            ("7d", "2026-02-03T15:30:00Z", "2026-02-03T15:30:00Z", "2026-02-17T15:30:00Z"),
            ("90m", "2026-02-10T14:00:00Z", "2026-02-10T14:00:00Z", "2026-02-10T17:00:00Z"),
        ] {
            let moment: Moment = text.parse().unwrap();
            let times = [moment.since(now), moment.until(now), moment.expiry(now)].map(|time| time.to_string());
            assert_eq!(times, [since, until, expiry], "{text}");
        }
        for text in ["", "yesterday", "7", "d", "-7d", "2026-13-01", "25:00", "2026-01"] {
            assert_eq!(text.parse::<Moment>(), Err(MomentError), "{text}");
        }
    }
}
