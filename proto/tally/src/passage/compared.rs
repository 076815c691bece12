//! Applies source comparisons to a file that has no verdict from rebuilds. Only the gate and admission do so, and only if the policy has
//! `comparisons.accept`. Implements `docs/spec/decision.md`, section "Source comparisons in the gate".

use std::collections::BTreeSet;

use quorate_proto::Digest;
use quorate_proto::track_record::{DepartureKind, Weight};

use super::Tolerance;
use crate::comparisons::{ComparisonAnswer, ComparisonVerdict};
use crate::conclusion::{Caveat, Conclusion, Details};
use crate::cooldown::CooldownFacts;
use crate::decision::{Decision, Question};
use crate::policy::Disposition;
use crate::state::State;

/// What source comparisons add to the decision about a file. Pass it to [`FileCase::with_comparisons`](super::FileCase::with_comparisons).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ComparedCase {
    /// The decision with the comparisons considered. Its disposition is never [`Disposition::Met`], because nothing was rebuilt.
    pub decision: Decision,
    /// The facts that decide the file's cooldown, if its comparisons let it pass.
    pub(super) accepted: Option<CooldownFacts>,
}

impl ComparedCase {
    /// Considers the comparisons of a release's files. `decision` is what [`decide`](crate::decision::decide) says about the same
    /// question, and `known` are the conclusions behind it.
    ///
    /// Returns `None` if the comparisons change nothing, for example because the caller does not accept any, or because an advisory or a
    /// verdict from rebuilds decides.
    pub fn of(
        question: Question<'_>,
        decision: &Decision,
        known: &[Conclusion],
        compared: &[ComparisonVerdict],
        tolerance: Tolerance<'_>,
    ) -> Option<Self> {
        if !tolerance.accepts_comparisons || decision.disposition != Disposition::NotEnoughEvidence {
            return None;
        }
        let is_settled = |file: &ComparisonVerdict| known.iter().any(|one| one.state.is_seen() && file.is_settled_by(one));
        let flagged = compared.iter().find(|file| file.objections().next().is_some() && !is_settled(file));
        if let Some(file) = flagged.filter(|_| decision.details.caveat < Some(Caveat::Accused)) {
            return Some(Self::flagged(decision, file));
        }
        let (superseded, verdicts): (Vec<_>, Vec<_>) =
            known.iter().filter(|file| file.state.is_seen()).partition(|file| compared.iter().any(|one| one.supersedes(file)));
        let names_any = |files: &[&Conclusion]| files.iter().any(|file| question.names(&file.artifact));
        let is_superseded = names_any(&superseded) && !names_any(&verdicts);
        // `only` is set if a quorum of rebuilders has seen any bytes under the file's name.
        let has_verdict = (decision.ground.state().is_some_and(State::is_seen) || decision.only.is_some()) && !is_superseded;
        if has_verdict || decision.details.caveat.is_some() {
            return None;
        }
        let open = compared.iter().filter(|file| verdicts.iter().all(|one| one.artifact != file.artifact));
        let agreed: Vec<_> = open.filter(|file| question.names(&file.artifact) && file.undisputed().is_some()).collect();
        let only: BTreeSet<_> = agreed.iter().map(|file| file.artifact.digest).collect();
        let candidates: Vec<_> =
            agreed.into_iter().filter(|file| question.digest.is_none_or(|digest| digest == file.artifact.digest)).collect();
        Self::accepted(decision, &candidates).or_else(|| Self::other_bytes(only))
    }

    /// Holds the file at any age. Whoever changed one file of a release could change the others too, so `file` may be any of them.
    fn flagged(decision: &Decision, file: &ComparisonVerdict) -> Self {
        let names: Vec<_> = file.objections().map(|vote| vote.name.as_str()).collect();
        let reason = format!("{} compared {} with its source and flagged it", names.join(", "), file.artifact.slot.file);
        let details = Details { caveat: Some(Caveat::Accused), ..decision.details.clone() };
        Self { decision: Decision { reason, details, ..decision.clone() }, accepted: None }
    }

    /// Lets the bytes of these files pass, after the longest of their cooldowns. Returns `None` if there is no file.
    fn accepted(decision: &Decision, files: &[&ComparisonVerdict]) -> Option<Self> {
        let mut facts = files.iter().map(|file| cooldown_of(file)).reduce(CooldownFacts::and)?;
        let operators = files.iter().map(|file| file.votes.len()).min()?;
        let operators = if operators == 1 { "1 operator".to_owned() } else { format!("{operators} operators") };
        let finding = if facts.unchecked_since.is_some() { "some of its code is unchecked" } else { "its commit confirms all of its code" };
        let departure = decision.details.departure.max((!facts.signals.is_empty()).then_some(Weight::Notable));
        if decision.details.departure.is_some() {
            // Rebuilders have found a risk signal too, and a decision does not say which.
            facts.signals.insert(DepartureKind::Unknown);
        }
        let decision = Decision {
            reason: format!("compared with its source by {operators}: {finding}"),
            details: Details { departure, public_since: facts.public_since, ..decision.details.clone() },
            only: Some(files.iter().map(|file| file.artifact.digest).collect()),
            ..decision.clone()
        };
        Some(Self { decision, accepted: Some(facts) })
    }

    /// Blocks a file because a quorum got other bytes under its name. Returns `None` if it got none.
    fn other_bytes(published: BTreeSet<Digest>) -> Option<Self> {
        let first = *published.first()?;
        Some(Self { decision: Decision::other_bytes(first, published), accepted: None })
    }
}

fn cooldown_of(file: &ComparisonVerdict) -> CooldownFacts {
    let is_unchecked = file.state != Some(ComparisonAnswer::Checked);
    CooldownFacts {
        public_since: file.public_since,
        unchecked_since: file.public_since.filter(|_| is_unchecked),
        signals: file.signals.clone(),
        is_examined: false,
    }
}
