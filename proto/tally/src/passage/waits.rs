//! Finds the waits that hold a file regardless of its verdict: those for risk signals, for unchecked changes and for new files.

use std::time::Duration;

use quorate_proto::Timestamp;
use quorate_proto::track_record::Weight;

use super::{CallerRole, Clause, FileAge, FileCase, Tolerance};
use crate::cooldown::Cooldowns;
use crate::policy::Disposition;

/// One reason why a file must wait.
pub(super) struct Wait {
    pub(super) clause: Clause,
    /// The reason in words.
    pub(super) remark: String,
    /// When the wait ends. `None` if time does not end it.
    pub(super) end: Option<Timestamp>,
}

impl Wait {
    /// Returns a key by which the longest wait is the greatest. Of two equally long waits, that of a risk signal is reported.
    pub(super) fn length(&self) -> impl Ord + use<> {
        (self.end.is_none(), self.end, self.clause == Clause::Departure, self.clause == Clause::Unchecked)
    }
}

/// Returns the waits of a file that have not ended yet.
pub(super) fn running(case: FileCase<'_>, tolerance: Tolerance<'_>) -> impl Iterator<Item = Wait> {
    // The gate applies `wait_days` or its replacement to every other file, and lets `unknown` decide what happens until then.
    let has_evidence = case.disposition == Disposition::Met || case.is_compared;
    let has_change_waits = tolerance.role == CallerRole::Check || (has_evidence && case.age != FileAge::NotConsidered);
    let for_changes =
        has_change_waits.then(|| [for_unchecked(case, tolerance), for_any_release(case, tolerance), for_verified(case, tolerance)]);
    let waits = for_changes.into_iter().flatten().chain([for_signals(case, tolerance)]).flatten();
    waits.filter(move |wait| wait.end.is_none_or(|end| tolerance.now < end))
}

/// Returns the wait for the file's risk signals. No setting shortens the wait of a trust downgrade.
fn for_signals(case: FileCase<'_>, tolerance: Tolerance<'_>) -> Option<Wait> {
    let wait = |remark, end| Some(Wait { clause: Clause::Departure, remark, end });
    if case.details.departure? == Weight::Downgraded {
        return wait("it is a trust downgrade, so it is held until a reviewer approves it or its commit appears".to_owned(), None);
    }
    let length = tolerance.signal_cooldown(case.cooldown);
    match case.waits_since(tolerance.role) {
        None if tolerance.signal_cooldowns.is_some() && length.is_zero() => None,
        None => wait("it has a risk signal, and its age is unknown".to_owned(), None),
        Some(_) if length.is_zero() => None,
        Some(since) => {
            wait(format!("it has a risk signal, so it waits until {}", since.plus(length).to_next_minute()), Some(since.plus(length)))
        }
    }
}

fn for_unchecked(case: FileCase<'_>, tolerance: Tolerance<'_>) -> Option<Wait> {
    let length = tolerance.change_cooldowns.map(Cooldowns::for_unchecked).filter(|length| !length.is_zero())?;
    let end = case.earliest(Some(case.cooldown?.unchecked_since?), tolerance.role)?.plus(length);
    Some(Wait { clause: Clause::Unchecked, remark: unchecked_remark(end), end: Some(end) })
}

pub(super) fn unchecked_remark(end: Timestamp) -> String {
    format!("it has unchecked changes, so it waits until {}", end.to_next_minute())
}

/// Returns the wait that applies even if all changes are checked.
fn for_any_release(case: FileCase<'_>, tolerance: Tolerance<'_>) -> Option<Wait> {
    let length = tolerance.change_cooldowns.map_or(Duration::ZERO, Cooldowns::for_checked).max(tolerance.cooldown_min);
    (case.cooldown.is_some() && !length.is_zero()).then(|| for_new_file(case, tolerance, length, ""))
}

fn for_verified(case: FileCase<'_>, tolerance: Tolerance<'_>) -> Option<Wait> {
    let length = tolerance.rules.verified_wait().filter(|_| tolerance.role == CallerRole::Gate)?;
    Some(for_new_file(case, tolerance, length, " (verified_wait_hours)"))
}

/// Returns a wait that counts from the file's publication. `setting` is appended to the remark.
fn for_new_file(case: FileCase<'_>, tolerance: Tolerance<'_>, length: Duration, setting: &str) -> Wait {
    let end = case.waits_since(tolerance.role).map(|since| since.plus(length));
    let remark = match end {
        Some(end) => format!("it is new, so it waits until {}{setting}", end.to_next_minute()),
        None => "new files have a cooldown, and the age of this file is unknown".to_owned(),
    };
    Wait { clause: Clause::Fresh, remark, end }
}
