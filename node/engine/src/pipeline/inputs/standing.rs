//! Decides whether a young input is settled, given the result of its own scan. Does no I/O.

use std::time::{Duration, SystemTime};

use quorate_inspect::Inspection;
use quorate_proto::Timestamp;
use quorate_rules::upgrade::FileStatus;
use quorate_rules::upgrade::checks::Concluded;
use quorate_tally::local::{LocalFinding, default_passage};
use quorate_tally::passage::{Clause, Permission};
use serde::{Deserialize, Serialize};

/// An input that has been public for this long before a release needs no scan. Most hijacks are noticed within two days.
pub(in crate::pipeline) const SETTLED_AGE: Duration = Duration::from_hours(14 * 24);
/// The shortest and the longest pause before something is tried again.
const PAUSE_MIN: Duration = Duration::from_mins(1);
const PAUSE_MAX: Duration = Duration::from_hours(6);

/// The result of scanning an input with default settings. It does not depend on the time of the scan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Scan {
    Passed,
    /// The input passes once its cooldown has ended.
    Held {
        until: Timestamp,
        has_signal: bool,
    },
    /// The input fails, or is held at any age.
    Stopped {
        has_failed: bool,
        /// Whether a commit or tag that is pushed later can change that.
        awaits_commit: bool,
    },
    /// The input could not be scanned, for this reason.
    NoResult(String),
}

/// The times that decide for how long an input stays unsettled.
#[derive(Clone, Copy)]
pub(super) struct Times {
    pub(super) public_since: Timestamp,
    /// The time of the release that the input has helped to build.
    pub(super) released_at: Timestamp,
    pub(super) now: Timestamp,
}

impl Scan {
    pub(super) fn of(inspection: &Inspection, public_since: Timestamp) -> Self {
        let Inspection { artifact, registry, outcome, source, anomalies, account, checks, .. } = inspection;
        let Some(account) = account else { return Self::NoResult("it cannot be compared with its source".to_owned()) };
        let source = source.as_ref();
        let worst = checks.clone().concluded(Concluded { outcome, source, account, changes: &account.changes }).worst();
        let finding = LocalFinding { artifact, registry, outcome, source, anomalies, account, first_seen: public_since };
        let passage = default_passage(finding, worst.status() >= FileStatus::Unchecked, public_since);
        match (passage.permission, passage.passes_from) {
            (Permission::Pass, _) => Self::Passed,
            (_, Some(until)) => Self::Held { until, has_signal: passage.clause == Clause::Departure },
            (permission, None) => Self::Stopped { has_failed: permission == Permission::Block, awaits_commit: account.awaits_commit() },
        }
    }

    /// Returns until when the result may be used without a new scan. `None` for a pass, which lasts.
    pub(super) fn holds_until(&self, public_since: Timestamp, now: Timestamp) -> Option<Timestamp> {
        match self {
            Self::Passed => None,
            Self::Held { until, .. } if *until <= now => None,
            Self::Held { until, .. } => Some(next_try(public_since, now).min(*until)),
            Self::Stopped { .. } | Self::NoResult(_) => Some(next_try(public_since, now)),
        }
    }

    /// Returns what keeps the input from being settled, as a predicate, and when that may have ended. `None` if the input is settled.
    pub(super) fn problem(&self, Times { public_since, released_at, now }: Times) -> Option<(String, Option<Timestamp>)> {
        let is_old_from = public_since.plus(SETTLED_AGE);
        let retry = Some(next_try(released_at, now).min(is_old_from)).filter(|_| now < is_old_from);
        Some(match self {
            Self::Passed => return None,
            Self::Held { until, .. } if *until <= now => return None,
            Self::Held { until, has_signal } => {
                let cause = if *has_signal { "a risk signal" } else { "unchecked code" };
                (format!("is held for {cause} until {}", until.to_next_minute()), Some(*until))
            }
            Self::Stopped { has_failed, awaits_commit } => {
                let problem = if *has_failed { "fails its own scan" } else { "is held at any age by its own scan" };
                (problem.to_owned(), retry.filter(|_| *awaits_commit))
            }
            Self::NoResult(reason) => (format!("is new, and could not be scanned: {reason}"), Some(retry?)),
        })
    }
}

/// Returns when to try again what has been open since `since`. The pause doubles with each try.
pub(super) fn next_try(since: Timestamp, now: Timestamp) -> Timestamp {
    let age = SystemTime::from(now).duration_since(since.into()).unwrap_or_default();
    now.plus(age.clamp(PAUSE_MIN, PAUSE_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hour(number: i64) -> Timestamp {
        Timestamp::from_unix_seconds(1_800_000_000 + number * 3600)
    }

    #[test]
    fn age_settles_only_an_input_without_a_result() {
        let stopped = |awaits_commit| Scan::Stopped { has_failed: true, awaits_commit };
        let no_result = || Scan::NoResult(String::new());
        // The input appeared at hour 0, and the release at hour 1. `Some(None)` is a doubt that has no end.
        for (scan, now, expected) in [
            (Scan::Passed, 2, None),
            (Scan::Held { until: hour(48), has_signal: false }, 2, Some(Some(48))),
            (Scan::Held { until: hour(48), has_signal: false }, 48, None),
            (stopped(false), 2, Some(None)),
            (stopped(true), 2, Some(Some(3))),
            (stopped(true), 400, Some(None)),
            (no_result(), 3, Some(Some(5))),
            (no_result(), 100, Some(Some(106))),
            (no_result(), 335, Some(Some(336))),
            (no_result(), 336, None),
        ] {
            let problem = scan.problem(Times { public_since: hour(0), released_at: hour(1), now: hour(now) });
            assert_eq!(problem.map(|(_, recheck_at)| recheck_at), expected.map(|end| end.map(hour)), "{scan:?} at hour {now}");
        }
    }
}
