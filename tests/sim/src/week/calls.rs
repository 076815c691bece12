//! The coordinator's part in the week: it tells the voters about mismatches that no quorum has confirmed yet.

use std::collections::{BTreeSet, VecDeque};

use quorate_proto::node_report::sample::CallCounts;

use super::DAY;
use super::operator::Record;
use super::registry::Registry;

/// How long a lone operator keeps its result secret.
const COMMIT_SECONDS: i64 = 600;

/// A mismatch that calls the voters.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Call {
    /// When it becomes known.
    pub(super) second: i64,
    pub(super) release: usize,
}

pub(super) struct Calls<'r> {
    registry: &'r Registry,
    quorum: usize,
    votes: Vec<usize>,
    /// Both lists are in the order of time.
    pub(super) of_voters: Vec<Call>,
    pub(super) of_volunteers: Vec<Call>,
}

impl<'r> Calls<'r> {
    pub(super) fn new(registry: &'r Registry, quorum: usize) -> Self {
        Self { registry, quorum, votes: vec![0; registry.releases.len()], of_voters: Vec::new(), of_volunteers: Vec::new() }
    }

    pub(super) fn vote(&mut self, release: usize, second: i64) {
        self.votes[release] += 1;
        if self.registry.releases[release].content.is_mismatch() {
            self.of_voters.push(Call { second: second + COMMIT_SECONDS, release });
        }
    }

    pub(super) fn is_pending(&self, release: usize) -> bool {
        self.votes[release] < self.quorum
    }

    /// Admits the volunteers' mismatches within their allowance. All keys are new. The liars take turns to accuse every tenth release.
    pub(super) fn add_volunteers(&mut self, honest: &[Record], liars: usize) {
        let releases = || self.registry.releases.iter().enumerate();
        let mut reported = Vec::new();
        for (key, record) in honest.iter().enumerate() {
            let mismatches = releases().filter(|(_, release)| release.content.is_mismatch());
            reported.extend(mismatches.filter_map(|(release, _)| Some((Call { second: record.built_at(release)?, release }, key))));
        }
        let lies = releases().step_by(10).map(|(release, upload)| Call { second: upload.uploaded, release });
        reported.extend(lies.zip((honest.len()..honest.len() + liars).cycle()));
        reported.sort_unstable();

        let (mut today, mut called) = (VecDeque::<(i64, usize)>::new(), BTreeSet::new());
        for (call, key) in reported {
            today.retain(|(second, _)| call.second - second < DAY);
            let mut counts = CallCounts::default();
            for (_, caller) in &today {
                counts.add(true, *caller == key);
            }
            if counts.allow(true) && called.insert(call.release) {
                today.push_back((call.second, key));
                self.of_volunteers.push(call);
            }
        }
    }
}
