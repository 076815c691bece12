//! Limits how many unlisted files the mismatches of other operators can move ahead of the watch list's backlog.

use std::collections::BTreeSet;

use quorate_proto::Timestamp;

/// How many unlisted files a node accepts calls for in a day. Any uploader can cause a mismatch, and so a call.
const FILES_A_DAY: usize = 1_000;

const DAY_SECONDS: i64 = 24 * 60 * 60;

/// The calls for unlisted files that a node has accepted today.
#[derive(Debug)]
pub struct CallLimit<Id> {
    day: i64,
    accepted: BTreeSet<Id>,
}

impl<Id> Default for CallLimit<Id> {
    fn default() -> Self {
        Self { day: 0, accepted: BTreeSet::new() }
    }
}

impl<Id: Ord> CallLimit<Id> {
    /// Returns whether the node follows a call. Further calls for the same job are free.
    pub fn admits(&mut self, id: Id, now: Timestamp) -> bool {
        let day = now.unix_seconds().div_euclid(DAY_SECONDS);
        if self.day != day {
            *self = Self { day, accepted: BTreeSet::new() };
        }
        self.accepted.contains(&id) || (self.accepted.len() < FILES_A_DAY && self.accepted.insert(id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thousand_files_are_called_in_a_day() {
        let (mut limit, today) = (CallLimit::default(), Timestamp::from_unix_seconds(DAY_SECONDS));
        assert_eq!((0..1_500).filter(|number| limit.admits(*number, today)).count(), 1_000);
        assert!(limit.admits(7, today) && !limit.admits(1_200, today));
        assert!(limit.admits(1_200, Timestamp::from_unix_seconds(2 * DAY_SECONDS)));
    }
}
