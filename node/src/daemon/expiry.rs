//! Says two weeks, a day and an hour ahead that the node's last certificate ends.

use std::path::Path;
use std::time::Duration;

use quorate_engine::doctor::{Finding, Weight};
use quorate_proto::Timestamp;

use super::identity::Series;
pub use super::identity::{read as certificate, refuse_newer, sign_series};

/// How long before its end the operator hears about it.
const AHEAD: [(Duration, &str); 3] =
    [(Duration::from_hours(1), "an hour"), (Duration::from_hours(24), "a day"), (Duration::from_hours(14 * 24), "two weeks")];

/// Remembers the last reminder, so that the log has each one once.
#[derive(Debug, Default)]
pub(super) struct Reminder(Option<String>);

impl Reminder {
    /// The next reminder, if it is time for one.
    pub(super) fn due(&mut self, end: Timestamp, now: Timestamp) -> Option<String> {
        let soon = soon(end, now);
        let is_new = soon != self.0;
        self.0.clone_from(&soon);
        soon.filter(|_| is_new)
    }
}

/// What `doctor` says about the certificate in a file.
pub fn finding(path: &Path, now: Timestamp) -> Finding {
    let series = Series::read(path);
    let with_cause = |error: &dyn std::error::Error| error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"));
    let found = series.as_ref().map_err(|error| with_cause(error)).and_then(|series| {
        let end = series.last().not_after();
        series.at(now).ok_or_else(|| format!("is not valid now; it ends at {}", end.to_minute()))?;
        soon(end, now).map_or_else(|| Ok(format!("ends at {}", end.to_minute())), Err)
    });
    let renew = |series: Series| {
        format!("quorate-node operator certify --root operator.key --node {} --out {}", series.last().node(), path.display())
    };
    let install = series.ok().filter(|_| found.is_err()).map(renew);
    Finding { need: "certificate", weight: Weight::Optional, found, install, why: "makes this node's results count" }
}

/// Says that a certificate ends within two weeks.
pub fn soon(end: Timestamp, now: Timestamp) -> Option<String> {
    let (_, span) = AHEAD.iter().find(|(ahead, _)| now.plus(*ahead) >= end)?;
    Some(format!("ends in less than {span}, at {}", end.to_minute()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operator_hears_three_times_that_a_certificate_ends_and_again_after_a_renewal() {
        const DAY: i64 = 24 * 3600;
        let at = |seconds| Timestamp::from_unix_seconds(1_700_000_000 + seconds);
        let mut reminder = Reminder::default();
        let (end, renewed) = (at(30 * DAY), at(60 * DAY));
        for (end, now, expected) in [
            (end, 0, None),
            (end, 16 * DAY - 1, None),
            (end, 16 * DAY, Some("two weeks")),
            (end, 28 * DAY, None),
            (end, 29 * DAY, Some("a day")),
            (end, 30 * DAY - 3601, None),
            (end, 30 * DAY - 60, Some("an hour")),
            (end, 30 * DAY - 1, None),
            (renewed, 30 * DAY, None),
            (renewed, 47 * DAY, Some("two weeks")),
        ] {
            let said = reminder.due(end, at(now));
            assert_eq!(said, expected.map(|span| format!("ends in less than {span}, at {}", end.to_minute())), "{now}");
        }
    }
}
