//! Finds verdicts that are overdue although no new result arrived: they ignore a trigger, or the end of a vouch or grace time.
//!
//! All verdicts are searched once for each trigger. After that only the overdue ones are checked again, until a new
//! verdict is logged.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;

use quorate_proto::{ArtifactId, Digest, Timestamp};

use super::recompute::{SearchLimits, TallyInputs};
use super::store::{EntryStore, Feeds, SlotId};
use super::timing::{LastVerdict, LastVerdicts};
use super::trigger::Triggers;

/// Verdicts that may be overdue.
#[derive(Default)]
pub(super) struct OverdueCandidates {
    pub(super) triggers: Triggers,
    /// Files, each with the index of the last trigger that affects it.
    by_trigger: BTreeMap<(SlotId, Digest), u64>,
    /// Files, each with the time at which a vouch for it or its grace time ended.
    by_end: BTreeMap<(SlotId, Digest), Timestamp>,
}

/// The part of the log that was read.
pub(super) struct ReadLog<'a> {
    pub(super) store: &'a mut EntryStore,
    pub(super) inputs: &'a TallyInputs,
    pub(super) verdicts: &'a LastVerdicts,
    pub(super) feeds: &'a Feeds,
}

impl OverdueCandidates {
    /// The artifacts whose last verdict is overdue. Artifacts without a verdict are found through their results.
    pub(super) fn find(&mut self, read: &mut ReadLog<'_>, now: Timestamp) -> io::Result<BTreeSet<ArtifactId>> {
        self.collect(read, now);
        let limits = self.limits(now);
        let (mut due, mut by_trigger, mut by_end) = (BTreeSet::new(), BTreeMap::new(), BTreeMap::new());
        for (file, trigger) in &self.by_trigger {
            // A verdict that considers more than the trigger settles the candidate.
            if let Some(last) = read.verdicts.get(file).filter(|last| last.size <= *trigger) {
                let artifact = read.artifact(*file);
                if read.inputs.ignores_trigger(read.store.entries(file.0)?, &artifact, last, limits) {
                    by_trigger.insert(*file, *trigger);
                    due.insert(artifact);
                }
            }
        }
        for (file, ended) in &self.by_end {
            if let Some(last) = read.verdicts.get(file).filter(|last| last.as_of.is_some_and(|as_of| as_of <= *ended)) {
                let artifact = read.artifact(*file);
                if read.inputs.ignores_end(read.store.entries(file.0)?, &artifact, last, *ended, limits) {
                    by_end.insert(*file, *ended);
                    due.insert(artifact);
                }
            }
        }
        (self.by_trigger, self.by_end) = (by_trigger, by_end);
        Ok(due)
    }

    /// The limits for a search at the time `now`.
    pub(super) fn limits(&self, now: Timestamp) -> SearchLimits {
        SearchLimits { now, pending_from: self.triggers.pending_from() }
    }

    /// Adds the verdicts that are affected by a trigger or an end, and do not consider it.
    fn collect(&mut self, read: &ReadLog<'_>, now: Timestamp) {
        let (mut elapsed, ended) = (self.triggers.take_elapsed(now), self.triggers.take_ends(now));
        // Verdicts are found by slot, so triggers about single entries are turned into slots first.
        if elapsed.has_entry_scopes() {
            let places = read.feeds.iter().flat_map(|(node, feed)| feed.iter().map(|(sequence, held)| ((*node, *sequence), held)));
            let concerned: HashMap<_, u64> = places
                .filter_map(|(place, held)| {
                    Some((held.entry, elapsed.last_on_entry(read.store.operator(held.entry), place, &held.digest)?))
                })
                .collect();
            for (slot, trigger) in read.store.slots_with(&concerned) {
                elapsed.add_slot(slot.clone(), trigger);
            }
        }
        if !elapsed.is_empty() {
            let affected = |(file, last): (&(SlotId, Digest), &LastVerdict)| {
                let trigger = elapsed.last_on(read.store.name(file.0), &file.1)?;
                (last.size <= trigger).then_some((*file, trigger))
            };
            self.by_trigger.extend(read.verdicts.iter().filter_map(affected));
        }
        if !ended.is_empty() {
            let ended = |file: &(SlotId, Digest)| Some((*file, *ended.get(&file.1)?));
            self.by_end.extend(read.verdicts.keys().filter_map(ended));
        }
    }
}

impl ReadLog<'_> {
    fn artifact(&self, (slot, digest): (SlotId, Digest)) -> ArtifactId {
        ArtifactId { slot: self.store.name(slot).clone(), digest }
    }
}
