//! The assists of a result whose build does not count. SPEC source-comparison: When a rebuild counts.
//!
//! Such a result has the conclusion of the source comparison, and the outcome `source-unavailable`. So programs that do not know these
//! assists read it as a file that was not verified.

use super::Assist;
use crate::Timestamp;

/// The name of an assist that gives one reason why the build does not count. Its value names the input, file or step.
pub const UNCOUNTED_BUILD: &str = "uncounted-build";
/// The name of the assist whose value is the time at which the build may begin to count.
pub const RECHECK_AT: &str = "recheck-at";

/// The name of the assist of a rebuild that differs, but went without a new part of the release workflow. Such a rebuild does count.
pub const LEFT_OUT_PART: &str = "left-out-workflow-part";

/// Returns the first reason why a result's build does not count, as a clause that can follow "because". `None` for any other result.
pub fn because(assists: &[Assist]) -> Option<&str> {
    assists.iter().find(|assist| assist.name == UNCOUNTED_BUILD).map(|assist| assist.reason.as_str())
}

/// Returns when a result's build may begin to count. `None` if it counts already, or never will.
pub fn recheck_at(assists: &[Assist]) -> Option<Timestamp> {
    let assist = assists.iter().find(|assist| assist.name == RECHECK_AT)?;
    Some(assist.value.parse().unwrap_or(Timestamp::from_unix_seconds(0)))
}
