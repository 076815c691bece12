//! The mismatches of volunteers, from their report until the voters have answered them.
//!
//! An open call is an unproven accusation, so only the nodes of voters get to see it.

use std::io;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use quorate_proto::format::Format;
use quorate_proto::node_report::sample::{CALLS_MAX, Call, CallCounts};
use quorate_proto::{ArtifactId, OperatorId, Timestamp};
use quorate_tally::State as FileState;
use serde::{Deserialize, Serialize};
use tokio::task::block_in_place;

use super::{Volunteer, end_call};
use crate::store::Store;
use crate::store::state::{Document, State};

const FORMAT: Format = Format { name: "quorate-volunteer-calls", version: 1 };

const DAY: Duration = Duration::from_hours(24);

/// How long a call waits for the voters, who build their watch list first.
const OPEN_FOR: Duration = Duration::from_hours(7 * 24);

const SETTLE_EVERY: Duration = Duration::from_secs(10);

/// The open calls, and all others of the last day, the oldest first.
#[derive(Default, Serialize, Deserialize)]
struct Calls {
    calls: Vec<Entry>,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Entry {
    call: Call,
    volunteer: OperatorId,
    is_of_new_key: bool,
    made_at: Timestamp,
    is_open: bool,
}

fn document(state: &State) -> Document<'_> {
    Document { state, name: "volunteering/calls.json".to_owned(), format: FORMAT }
}

/// Returns the state of a file's verdict, unless it has none or is pending.
fn decision(store: &Store, file: &ArtifactId) -> io::Result<Option<FileState>> {
    Ok(store.verdict(file).map_err(io::Error::other)?.map(|view| view.verdict.state).filter(|state| *state != FileState::Pending))
}

/// Calls the voters to the files that they have not decided on. Returns how many calls the allowance had no room for.
pub(super) fn add<'f>(
    store: &Store,
    volunteer: &Volunteer,
    files: impl Iterator<Item = &'f ArtifactId>,
    now: Timestamp,
) -> io::Result<u64> {
    let mut undecided = Vec::new();
    for file in files {
        undecided.extend(decision(store, file)?.is_none().then_some(file));
    }
    if undecided.is_empty() {
        return Ok(0);
    }
    document(&store.state()).update(|calls: &mut Option<Calls>| {
        let calls = calls.get_or_insert_default();
        undecided.iter().filter(|file| !calls.add(volunteer, file, now)).count() as u64
    })
}

/// Returns the open calls after a serial number.
pub(crate) fn after(state: &State, serial: u64) -> io::Result<Vec<Call>> {
    let calls = document(state).read::<Calls>()?.unwrap_or_default().calls.into_iter();
    Ok(calls.filter(|entry| entry.is_open && entry.call.serial > serial).map(|entry| entry.call).take(CALLS_MAX).collect())
}

/// Ends a volunteer's open calls. They still count against the day's allowance.
pub(super) fn withdraw(state: &State, operator: OperatorId) -> io::Result<()> {
    document(state).update(|calls: &mut Option<Calls>| {
        for entry in calls.iter_mut().flat_map(|calls| &mut calls.calls).filter(|entry| entry.volunteer == operator) {
            entry.is_open = false;
        }
    })
}

/// Ends calls as their verdicts appear, until it is dropped.
pub(crate) async fn follow_verdicts(store: Arc<Store>) {
    loop {
        tokio::time::sleep(SETTLE_EVERY).await;
        if store.is_leading()
            && let Err(error) = block_in_place(|| settle(&store, SystemTime::now().into()))
        {
            tracing::warn!(%error, "the calls of volunteers cannot be compared with the verdicts");
        }
    }
}

fn settle(store: &Store, now: Timestamp) -> io::Result<()> {
    let state = store.state();
    let mut ended = Vec::new();
    for entry in document(&state).read::<Calls>()?.unwrap_or_default().calls.into_iter().filter(|entry| entry.is_open) {
        let decision = decision(store, &entry.call.artifact)?;
        if decision.is_some() || now > entry.made_at.plus(OPEN_FOR) {
            ended.push((entry, matches!(decision, Some(FileState::Suspect | FileState::Compromised))));
        }
    }
    document(&state).update(|calls: &mut Option<Calls>| {
        let Some(Calls { calls }) = calls else { return };
        for entry in calls.iter_mut() {
            entry.is_open &= ended.iter().all(|(other, _)| other.call.serial != entry.call.serial);
        }
        calls.retain(|entry| entry.is_open || now < entry.made_at.plus(DAY));
    })?;
    ended.iter().try_for_each(|(entry, is_confirmed)| end_call(&state, entry.volunteer, is_confirmed.then_some(&entry.call.artifact)))
}

impl Calls {
    /// Returns false if the allowance has no room for the call. A file that has a call needs no second one.
    fn add(&mut self, volunteer: &Volunteer, file: &ArtifactId, now: Timestamp) -> bool {
        if self.calls.iter().any(|entry| entry.is_open && entry.call.artifact == *file) {
            return true;
        }
        let mut counts = CallCounts::default();
        for entry in self.calls.iter().filter(|entry| now < entry.made_at.plus(DAY)) {
            counts.add(entry.is_of_new_key, entry.volunteer == volunteer.operator);
        }
        let is_of_new_key = volunteer.is_new(now);
        if !counts.allow(is_of_new_key) {
            return false;
        }
        // A serial number follows the clock, so that it still rises after the list was empty, or was restored from a backup.
        let serial = self.calls.last().map_or(0, |last| last.call.serial + 1).max(now.unix_seconds().unsigned_abs() * 1_000);
        let call = Call::new(serial, file.clone());
        self.calls.push(Entry { call, volunteer: volunteer.operator, is_of_new_key, made_at: now.whole_seconds(), is_open: true });
        true
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::SecretKey;

    use super::super::Credit;
    use super::*;

    fn day(number: i64) -> Timestamp {
        Timestamp::from_unix_seconds(1_800_000_000 + number * 86_400)
    }

    fn volunteer(seed: u8, joined: i64, unconfirmed: u64) -> Volunteer {
        let (operator, credit) = (SecretKey::from_seed(&[seed; 32]).operator_id(), Credit { results: 100, ..Credit::default() });
        Volunteer { name: String::new(), operator, joined_at: day(joined), report: None, credit, unconfirmed, declined: 0 }
    }

    #[test]
    fn new_keys_share_half_of_the_allowance_and_a_false_call_makes_a_key_new_again() {
        let (mut calls, mut number) = (Calls::default(), 0);
        let mut accepted = |volunteer: Volunteer, tries: usize, now: i64| {
            let mut call = || {
                number += 1;
                calls.add(&volunteer, &quorate_tests::artifact("a", &number.to_string(), b"a"), day(now))
            };
            (0..tries).filter(|_| call()).count()
        };
        assert_eq!((0..100).map(|seed| accepted(volunteer(seed, 7, 0), 8, 7)).sum::<usize>(), 500);
        assert_eq!(accepted(volunteer(100, 0, 1), 1, 7), 0);
        let established: Vec<_> = (101..108).map(|seed| accepted(volunteer(seed, 0, 0), 101, 7)).collect();
        assert_eq!(established, [100, 100, 100, 100, 100, 0, 0]);
        assert_eq!(accepted(volunteer(0, 7, 0), 1, 8), 1);
    }
}
