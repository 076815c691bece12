//! Computes the gate's answer about a file, and the time at which a held file passes. The gate and `quorate vouch` both show this answer,
//! so they cannot disagree.

use quorate_proto::Timestamp;
use quorate_proto::track_record::Weight;

use super::{ComparedCase, FileAge, FileCase, Gap, Passage, Permission, Tolerance, decide_passage};
use crate::cooldown::KnownFiles;
use crate::decision::{Decision, Question};

/// What the gate does with a file, and when that changes.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct GateAnswer {
    /// What the verdicts, the advisories and the accepted source comparisons say.
    pub decision: Decision,
    /// Whether the file passes now. The remark of a held file says when it passes, or what it needs.
    pub passage: Passage,
    /// When a held file passes if the evidence stays as it is. `None` if the file is not held, or if waiting is not enough.
    pub opens_at: Option<Timestamp>,
}

impl GateAnswer {
    /// Decides about a file. `by_policy` is the decision about `question`, and `known` is `None` if the verdicts were not looked up.
    pub fn of(question: Question<'_>, age: FileAge, by_policy: Decision, known: Option<&KnownFiles>, tolerance: Tolerance<'_>) -> Self {
        let cooldown = known.and_then(|known| known.cooldowns.of_question(question, &known.conclusions));
        let compared = known.and_then(|known| ComparedCase::of(question, &by_policy, &known.conclusions, &known.compared, tolerance));
        let case = FileCase { package: question.package, ..FileCase::of(&by_policy, age) }
            .with_gap(known.is_none().then_some(Gap::NotLookedUp))
            .with_cooldown(cooldown.as_ref())
            .with_comparisons(compared.as_ref());
        let (passage, opens_at) = decide_with_opening(case, tolerance);
        Self { decision: compared.map_or(by_policy, |compared| compared.decision), passage, opens_at }
    }

    /// Returns [`Self::opens_at`] in the words of a refusal, such as `2027-01-31 12:00 UTC`.
    pub fn opening_minute(&self) -> Option<String> {
        self.opens_at.map(Timestamp::to_next_minute)
    }
}

/// Decides about a file, and completes the remark if it names a time at which the file would still be held, or names nothing.
fn decide_with_opening(case: FileCase<'_>, tolerance: Tolerance<'_>) -> (Passage, Option<Timestamp>) {
    let passage = decide_passage(case, tolerance);
    if passage.permission != Permission::Wait || case.gap.is_some() {
        return (passage, None);
    }
    let opens_at = passage.passes_from.or_else(|| first_passing_second(case, tolerance));
    let is_stated = |time: &str| passage.remark.as_ref().is_some_and(|remark| remark.contains(time));
    // The remark of a trust downgrade already says what the file needs.
    let needs_review = !case.details.may_pass_by_age() && case.details.departure != Some(Weight::Downgraded);
    let addition = match opens_at.map(Timestamp::to_next_minute) {
        Some(time) if !is_stated(&time) => Some(format!("it is not verified, so it passes from {time}")),
        None if needs_review => Some("it is held until a reviewer approves it or the policy has an exception".to_owned()),
        Some(_) | None => None,
    };
    let remark = passage.remark.clone().into_iter().chain(addition).reduce(|remark, addition| format!("{remark}; {addition}"));
    (Passage { remark, ..passage }, opens_at)
}

/// Finds the opening by bisection, so that it follows from [`decide_passage`] itself and not from a second copy of its rules.
fn first_passing_second(case: FileCase<'_>, tolerance: Tolerance<'_>) -> Option<Timestamp> {
    let passes = |second: i64| {
        let then = Tolerance { now: Timestamp::from_unix_seconds(second), ..tolerance };
        decide_passage(case, then).permission == Permission::Pass
    };
    let FileAge::Since(published) = case.age else { return None };
    let mut held = tolerance.now.unix_seconds();
    let mut passing = tolerance.now.max(published).plus(tolerance.longest_wait()).unix_seconds() + 1;
    if !passes(passing) {
        return None;
    }
    while passing - held > 1 {
        let middle = held.midpoint(passing);
        if passes(middle) {
            passing = middle;
        } else {
            held = middle;
        }
    }
    Some(Timestamp::from_unix_seconds(passing))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::time::Duration;

    use quorate_proto::track_record::DepartureKind;

    use super::*;
    use crate::conclusion::{Caveat, Details};
    use crate::cooldown::{CooldownFacts, DEFAULT_COOLDOWNS};
    use crate::policy::{Disposition, GateRules};

    const PUBLISHED: &str = "2027-01-01T10:30:00Z";

    /// Returns the remark and the opening of a file, an hour after its publication.
    fn answer(disposition: Disposition, details: &Details) -> (String, Option<String>) {
        let published: Timestamp = PUBLISHED.parse().unwrap();
        let rules = GateRules { verified_wait_hours: Some(24), ..GateRules::default() };
        let tolerance = Tolerance::of_gate(&rules, published.plus(Duration::from_hours(1))).with_cooldowns(&DEFAULT_COOLDOWNS);
        let facts = CooldownFacts { signals: [DepartureKind::NewCommitter].into(), ..CooldownFacts::default() };
        let case = FileCase::new(disposition, details, FileAge::Since(published)).with_cooldown(Some(&facts));
        let (passage, opens_at) = decide_with_opening(case, tolerance);
        (passage.remark.unwrap_or_default(), opens_at.map(Timestamp::to_next_minute))
    }

    #[test]
    fn a_refusal_ends_with_the_time_at_which_the_file_really_passes() {
        let notable = Details { departure: Some(Weight::Notable), ..Details::default() };
        for (disposition, details, opening) in [
            (Disposition::Met, &Details::default(), "2027-01-02 10:30 UTC"),
            (Disposition::Met, &notable, "2027-01-03 10:30 UTC"),
            (Disposition::NotEnoughEvidence, &Details::default(), "2027-01-15 10:30 UTC"),
            (Disposition::NotEnoughEvidence, &notable, "2027-01-15 10:30 UTC"),
        ] {
            let (remark, opens_at) = answer(disposition, details);
            assert_eq!(opens_at.as_deref(), Some(opening), "{remark}");
            assert_eq!(remark.matches(opening).count(), 1, "{remark}");
        }
    }

    #[test]
    fn a_file_that_never_passes_by_waiting_is_told_what_it_needs() {
        let accused = Details { caveat: Some(Caveat::Accused), ..Details::default() };
        let downgraded = Details { departure: Some(Weight::Downgraded), ..Details::default() };
        for (details, remark) in [
            (accused, "it is held until a reviewer approves it or the policy has an exception"),
            (downgraded, "it is a trust downgrade, so it is held until a reviewer approves it or its commit appears"),
        ] {
            assert_eq!(answer(Disposition::NotEnoughEvidence, &details), (remark.to_owned(), None));
        }
    }
}
