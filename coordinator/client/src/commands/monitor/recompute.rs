//! Recomputes from the entries of a log: verdicts, overdue verdicts, and marks.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use quorate_proto::feed::EquivocationProof;
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, Timestamp};
use quorate_tally::ballot::Ballot;
use quorate_tally::drills::Drills;
use quorate_tally::{
    Circumstances, Confirmation, Declarations, Mark, OutsideResults, Policy, State, TallyVersion, Verdict, marks, tally_as_of,
};

use super::history::PackageVerdicts;
use super::store::SlotEntries;
use super::timing::{self, Delay, LastVerdict, SignedTimes};

/// Inputs of a verdict other than the entries about its slot.
#[derive(Default)]
pub(super) struct TallyInputs {
    pub(super) proofs: Vec<(u64, EquivocationProof)>,
    pub(super) policies: BTreeMap<Digest, Policy>,
    /// The policy of the last verdict. Before the first verdict, the policy that was logged last.
    pub(super) in_force: Option<Digest>,
    pub(super) drills: Drills,
    pub(super) declarations: Declarations,
    pub(super) outside: OutsideResults,
    pub(super) packages: PackageVerdicts,
    pub(super) times: SignedTimes,
}

/// The part of the log that is considered, and the rules.
#[derive(Clone, Copy)]
struct Extent {
    /// The version of the rules. Without one, those that a new verdict follows.
    engine: Option<TallyVersion>,
    /// Size of the log for feed entries, and for verdicts on other releases.
    entries: u64,
    /// Size of the log for triggers.
    triggers: u64,
}

/// The limits of a search for overdue verdicts.
#[derive(Clone, Copy)]
pub(super) struct SearchLimits {
    pub(super) now: Timestamp,
    /// Triggers from this index on still have time.
    pub(super) pending_from: u64,
}

impl Extent {
    const ALL: Self = Self::of(u64::MAX);

    const fn of(size: u64) -> Self {
        Self { engine: None, entries: size, triggers: size }
    }
}

/// The marks of a slot. They hold from one time to another.
pub(super) struct SlotMarks {
    pub(super) marks: Vec<Mark>,
    from: Timestamp,
    /// Time at which the next commitment expires, which can add a mark.
    until: Option<Timestamp>,
}

impl TallyInputs {
    /// Recomputes a verdict from all entries about its slot before `size`, for the time that it names. Without an `engine` it
    /// gives what a coordinator of this release logs.
    ///
    /// A coordinator may know a proof of equivocation before it is logged, so later proofs count too if the verdict calls
    /// their operator equivocated.
    pub(super) fn recompute(
        &self,
        entries: &SlotEntries,
        policy: &Policy,
        verdict: &Verdict,
        size: u64,
        engine: Option<TallyVersion>,
    ) -> Verdict {
        let called = |operator| verdict.votes.iter().any(|vote| vote.operator == operator && vote.ballot == Ballot::Equivocated);
        let known = self.proofs.iter().filter(|(leaf, proof)| *leaf < size || called(proof.operator()));
        let proofs: Vec<_> = known.map(|(_, proof)| proof.clone()).collect();
        // A verdict under a policy that depends on time has to name one. Without one this time decides, and the result
        // differs.
        let as_of = verdict.as_of.or_else(|| self.times.latest_before(size));
        let extent = Extent { engine, ..Extent::of(size) };
        self.tally(entries, policy, &verdict.artifact, extent, as_of, &proofs)
    }

    /// The size of the log up to which the verdict has considered proofs of equivocation.
    pub(super) fn proofs_read(&self, verdict: &Verdict, size: u64) -> u64 {
        let called = |operator| verdict.votes.iter().any(|vote| vote.operator == operator && vote.ballot == Ballot::Equivocated);
        let later = self.proofs.iter().rev().take_while(|(leaf, _)| *leaf >= size);
        later.filter(|(_, proof)| called(proof.operator())).map(|(leaf, _)| leaf + 1).max().unwrap_or(size)
    }

    /// Whether results that the last verdict on an artifact does not consider would change it.
    pub(super) fn delay(
        &self,
        entries: &SlotEntries,
        artifact: &ArtifactId,
        last: Option<&LastVerdict>,
        limits: SearchLimits,
    ) -> Option<Delay> {
        let since = entries.results_since(last.map_or(0, |last| last.size));
        let oldest = since.map(|result| result.result().finished_at).min()?;
        if limits.now < oldest.plus(timing::GRACE_PERIOD) {
            return Some(Delay::WithinGrace);
        }
        // Before the first policy nobody can expect a verdict.
        let Some(last) = last else { return self.in_force.map(|_| Delay::Overdue) };
        let expected = Extent { triggers: limits.pending_from, ..Extent::ALL };
        self.delay_until(entries, artifact, last, expected, &self.times_of(entries, last, limits.now))
    }

    /// Whether the last verdict would change if it considered all triggers whose grace period is over.
    pub(super) fn ignores_trigger(&self, entries: &SlotEntries, artifact: &ArtifactId, last: &LastVerdict, limits: SearchLimits) -> bool {
        let expected = Extent { triggers: limits.pending_from, ..Extent::of(last.size) };
        self.delay_until(entries, artifact, last, expected, &self.times_of(entries, last, limits.now)) == Some(Delay::Overdue)
    }

    /// Whether the last verdict would change because a vouch or a grace time has ended.
    pub(super) fn ignores_end(
        &self,
        entries: &SlotEntries,
        artifact: &ArtifactId,
        last: &LastVerdict,
        ended: Timestamp,
        limits: SearchLimits,
    ) -> bool {
        let expected = Extent { triggers: limits.pending_from, ..Extent::of(last.size) };
        // The first moment after the end, and now: the coordinator may have chosen either.
        let times = [ended.plus(Duration::from_secs(1)), limits.now].map(Some);
        self.delay_until(entries, artifact, last, expected, &times) == Some(Delay::Overdue)
    }

    /// Times for which a current verdict may have been computed. The coordinator chooses one, so any of them is
    /// accepted.
    fn times_of(&self, entries: &SlotEntries, last: &LastVerdict, now: Timestamp) -> [Option<Timestamp>; 3] {
        let newest = entries.results().map(|(_, result)| result.result().finished_at).max();
        [newest, Some(now), self.time_of(last)]
    }

    fn time_of(&self, last: &LastVerdict) -> Option<Timestamp> {
        last.as_of.or_else(|| self.times.latest_before(last.size))
    }

    /// Compares the last verdict with what follows from the log now. `None` if one of `times` gives the same.
    /// `expected` is the part of the log that the coordinator must have considered by now.
    fn delay_until(
        &self,
        entries: &SlotEntries,
        artifact: &ArtifactId,
        last: &LastVerdict,
        expected: Extent,
        times: &[Option<Timestamp>],
    ) -> Option<Delay> {
        let policy = self.policies.get(&last.policy)?;
        let says = |extent: Extent, as_of, proofs_read| {
            let read = self.proofs.iter().filter(|(leaf, _)| *leaf < proofs_read);
            let proofs: Vec<_> = read.map(|(_, proof)| proof.clone()).collect();
            // Time and history may change without changing what the verdict says, and the history can change the version of the rules.
            Verdict { as_of: None, history: None, engine: String::new(), ..self.tally(entries, policy, artifact, extent, as_of, &proofs) }
        };
        let held = says(Extent::of(last.size), self.time_of(last), last.proofs);
        let is_same = |extent: Extent| times.iter().any(|as_of| says(extent, *as_of, extent.triggers) == held);
        if is_same(Extent::ALL) {
            return None;
        }
        Some(if is_same(expected) { Delay::WithinGrace } else { Delay::Overdue })
    }

    fn tally(
        &self,
        entries: &SlotEntries,
        policy: &Policy,
        artifact: &ArtifactId,
        extent: Extent,
        as_of: Option<Timestamp>,
        proofs: &[EquivocationProof],
    ) -> Verdict {
        let Extent { engine, entries: size, triggers } = extent;
        let statements = entries.results_before(size);
        let commitments = entries.commitments_before(size);
        // A revocation also affects nodes that have no result here, but a commitment, a check or a proof against them.
        let others = commitments.iter().map(|entry| (entry.operator(), entry.node()));
        let others = others.chain(entries.checks_before(size).map(|check| (check.operator(), check.position().node)));
        let others = others.chain(proofs.iter().map(|proof| (proof.operator(), proof.node())));
        let circumstances = Circumstances {
            as_of,
            equivocations: proofs,
            commitments: &commitments,
            confirmations: &Confirmation::among(entries.checks_before(size), statements.clone()),
            drills: &self.drills.shown(&artifact.slot, triggers, &entries.results()),
            declarations: &self.declarations.about(&artifact.slot, triggers, statements.clone(), others),
            outside: &self.outside.about(&artifact.slot, triggers, statements.clone()),
        };
        let history = |verdict: &Verdict| self.packages.history(verdict, size);
        if let Some(engine) = engine {
            let verdict = engine.tally(policy, artifact, statements, circumstances);
            return Verdict { history: (verdict.state == State::Suspect).then(|| history(&verdict)), ..verdict };
        }
        let verdict = tally_as_of(policy, artifact, statements, circumstances);
        let Ok(verdict) = verdict.with_history(|verdict| Ok::<_, Infallible>(history(verdict)));
        verdict
    }

    /// The marks that the entries about a slot show.
    pub(super) fn marked(&self, slot: &ArtifactSlot, entries: &SlotEntries, as_of: Timestamp) -> SlotMarks {
        let commitments = entries.commitments_before(u64::MAX);
        let drills = self.drills.shown(slot, u64::MAX, &entries.results());
        let until = commitments.iter().map(|entry| entry.commitment().promise.reveal_by).filter(|due| *due >= as_of).min();
        let circumstances = Circumstances { as_of: Some(as_of), commitments: &commitments, drills: &drills, ..Circumstances::default() };
        SlotMarks { marks: marks(slot, entries.results().map(|(_, result)| result), circumstances), from: as_of, until }
    }
}

impl SlotMarks {
    pub(super) fn holds(&self, as_of: Timestamp) -> bool {
        self.from <= as_of && self.until.is_none_or(|until| as_of <= until)
    }
}

/// Says how a verdict differs from the recomputed one.
pub(super) fn contradiction(verdict: &Verdict, recomputed: &Verdict) -> String {
    let file = quorate_report::text::plain(verdict.artifact.slot.file.as_str());
    if (Verdict { history: verdict.history, ..recomputed.clone() }) == *verdict {
        let words = |of: &Verdict| of.history.map_or_else(|| "nothing of other releases".to_owned(), |history| history.to_string());
        return format!("the verdict on {file} says: {}; but the verdicts before it give: {}", words(verdict), words(recomputed));
    }
    format!("the verdict on {file} says `{}`, but the results before it give `{}`", verdict.state, recomputed.state)
}
