//! How long a job waits before its next attempt.

use std::time::Duration;

use quorate_proto::Timestamp;

/// Up to this age a release is new.
pub const NEW: Duration = Duration::from_hours(1);
/// The age at which the searches for a release's commit end.
pub const AGE_MAX: Duration = Duration::from_hours(14 * 24);
/// The shortest time between two searches.
pub const SEARCH_MIN: Duration = Duration::from_mins(1);
/// The longest time between two searches.
pub const SEARCH_MAX: Duration = Duration::from_hours(24);

/// Returns the whole seconds from one time to another, or zero if the other is earlier.
pub fn between(earlier: Timestamp, later: Timestamp) -> Duration {
    Duration::from_secs(later.unix_seconds().saturating_sub(earlier.unix_seconds()).try_into().unwrap_or(0))
}

/// Returns the pause for a release of this age if an alert depends on it. It is the shortest one during the default grace time.
pub fn urgent(age: Duration) -> Duration {
    (age / 15).clamp(SEARCH_MIN, SEARCH_MAX)
}

/// Returns the pause after a failure. It doubles with each of the earlier `attempts`, but stays short for a young release.
pub fn after_failure(attempts: u32, age: Option<Duration>) -> Duration {
    let doubled = (Duration::from_secs(30) * 2_u32.pow(attempts.min(16))).min(Duration::from_hours(1));
    age.map_or(doubled, |age| doubled.min(urgent(age)))
}

/// Returns the pause after the failed comparison of a listed package. Only that of a new release is repeated before its build.
pub fn after_failed_comparison(age: Duration) -> Option<Duration> {
    (age < NEW).then(|| if age < Duration::from_mins(2) { Duration::from_secs(15) } else { urgent(age) })
}

/// Returns whether a search compares a release again even if no branch or tag has changed, because the registry's data can change too.
pub fn is_full_search_due(age: Duration, age_at_last_comparison: Duration) -> bool {
    age >= age_at_last_comparison * 4
}
