//! The verdicts of a log by package, for the history beside a suspect verdict.
//!
//! Of each file only the last verdict before a given log size counts. [`History`] computes the numbers.

use std::collections::{HashMap, HashSet};

use quorate_proto::Digest;
use quorate_tally::history::{Past, package};
use quorate_tally::{History, Verdict};

use super::store::SlotId;

/// All verdicts by package, in the order of the log.
#[derive(Default)]
pub(super) struct PackageVerdicts(HashMap<Digest, Vec<PastVerdict>>);

/// Index in the log, file, and what the verdict says.
type PastVerdict = (u64, (SlotId, Digest), Past);

impl PackageVerdicts {
    /// Adds the verdict at `leaf`. Verdicts must be added in the order of the log.
    pub(super) fn take(&mut self, leaf: u64, slot: SlotId, verdict: &Verdict) {
        let said = (leaf, (slot, verdict.artifact.digest), Past::of(verdict));
        self.0.entry(package(&verdict.artifact.slot.package)).or_default().push(said);
    }

    /// The history for `verdict`, computed from the verdicts before `size`.
    pub(super) fn history(&self, verdict: &Verdict, size: u64) -> History {
        let said = self.0.get(&package(&verdict.artifact.slot.package)).map_or(&[][..], Vec::as_slice);
        let before = &said[..said.partition_point(|(leaf, ..)| *leaf < size)];
        let mut seen = HashSet::new();
        History::of(verdict, before.iter().rev().filter(|(_, file, _)| seen.insert(file)).map(|(.., past)| *past))
    }
}
