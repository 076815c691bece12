//! Decides about a whole release from a network's evidence, as a scan does whose own comparison agrees with the operators'.
//!
//! Implements `docs/spec/decision.md`, section "A release on the dashboard".

use std::collections::BTreeSet;

use quorate_proto::source_comparison::VerifiedComparison;
use quorate_proto::{ArtifactId, Purl, Timestamp};

use super::{Clause, ComparedCase, FileAge, FileCase, Passage, Permission, Tolerance, decide_passage};
use crate::advisories::Advisories;
use crate::comparisons::ComparisonVerdict;
use crate::conclusion::Conclusion;
use crate::cooldown::{DEFAULT_COOLDOWNS, KnownFiles};
use crate::decision::{Ground, Question, decide};
use crate::file_comparisons::FileComparisons;
use crate::policy::Policy;

/// The answer about a release, which is that about its worst file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReleasePassage {
    /// What happens to the release.
    pub passage: Passage,
    /// What the answer rests on.
    pub basis: Basis,
    /// The worst file. `None` if an advisory names the whole release.
    pub file: Option<ArtifactId>,
}

/// What the answer about a file rests on. Among files with the same answer, a later basis speaks for the release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Basis {
    /// A quorum has rebuilt the file and verified it.
    Verified,
    /// A quorum has compared it, and no operator has flagged it.
    Compared,
    /// Too few operators have examined it.
    NoQuorum,
    /// It has a verdict from rebuilds that neither verifies nor flags it.
    Unverified,
    /// A quorum has seen other bytes under its name too.
    Replaced,
    /// A source comparison has flagged it.
    FlaggedByComparisons,
    /// A rebuild has flagged it.
    FlaggedByRebuilds,
    /// An advisory names it.
    Advisory,
}

struct Evidence<'e> {
    policy: &'e Policy,
    advisories: &'e Advisories,
    tolerance: Tolerance<'e>,
    known: &'e KnownFiles,
    compared: &'e [FileComparisons],
    /// The conclusions that a scan uses, with the dispositions that it gives them.
    decisive: Vec<Conclusion>,
    verdicts: Vec<ComparisonVerdict>,
}

/// Decides about a release. Returns `None` if neither an advisory nor an operator has said anything about it.
pub fn decide_release(
    policy: &Policy,
    advisories: &Advisories,
    release: &Purl,
    known: &KnownFiles,
    compared: &[FileComparisons],
    now: Timestamp,
) -> Option<ReleasePassage> {
    let rules = policy.gate();
    let of_scan = Tolerance::of_check(&rules, now).for_scan().with_cooldowns(policy.cooldown_tables().unwrap_or(&DEFAULT_COOLDOWNS));
    let tolerance = Tolerance { accepts_comparisons: true, ..of_scan };
    let verdicts: Vec<_> = compared.iter().map(|file| file.verdict.clone()).collect();
    let decisive = known.conclusions.iter().filter(|file| file.is_decisive() && !verdicts.iter().any(|other| other.supersedes(file)));
    let decisive = decisive.map(|file| Conclusion { disposition: tolerance.disposition_of(file), ..file.clone() }).collect();
    let evidence = Evidence { policy, advisories, tolerance, known, compared, decisive, verdicts };

    let rebuilt = known.conclusions.iter().map(|file| &file.artifact);
    let files: BTreeSet<_> = rebuilt.chain(compared.iter().map(|file| &file.verdict.artifact)).collect();
    let is_advised = !advisories.against(policy, Question { package: Some(release), ..Question::default() }).is_empty();
    let advised = is_advised.then(|| ReleasePassage { passage: blocked(), basis: Basis::Advisory, file: None });
    advised.into_iter().chain(files.into_iter().filter_map(|file| evidence.decide_file(file))).max_by_key(ReleasePassage::gravity)
}

const fn blocked() -> Passage {
    Passage::new(Permission::Block, Clause::Violation, None)
}

impl ReleasePassage {
    /// Orders answers so that the worst is the greatest. A wait without an end is longer than any other.
    fn gravity(&self) -> impl Ord + use<> {
        (self.passage.permission, self.passage.passes_from.is_none(), self.passage.passes_from, self.basis)
    }
}

impl Evidence<'_> {
    /// Returns `None` for bytes that only a minority has seen under a name, because one operator can claim to have seen any file.
    fn decide_file(&self, file: &ArtifactId) -> Option<ReleasePassage> {
        let answer = |passage, basis| Some(ReleasePassage { passage, basis, file: Some(file.clone()) });
        let question = Question { package: Some(&file.slot.package), file: Some(&file.slot.file), digest: Some(file.digest) };
        let decision = decide(question, &self.advisories.against(self.policy, question), &self.decisive);
        if decision.ground == Ground::Advisory {
            return answer(blocked(), Basis::Advisory);
        }
        let own = self.compared.iter().find(|compared| compared.verdict.artifact == *file);
        let is_unsettled = |own: &&FileComparisons| !self.decisive.iter().any(|rebuilt| own.verdict.is_settled_by(rebuilt));
        if let Some(flagged) = own.filter(|own| own.verdict.holds_file()).filter(is_unsettled) {
            return answer(self.of_flagged(flagged), Basis::FlaggedByComparisons);
        }
        let compared = ComparedCase::of(question, &decision, &self.decisive, &self.verdicts, self.tolerance);
        if matches!(compared.as_ref().map_or(decision.ground, |compared| compared.decision.ground), Ground::OtherBytes(_)) {
            return own.and_then(|own| own.verdict.state).and_then(|_| answer(blocked(), Basis::Replaced));
        }
        let facts = self.known.cooldowns.of_question(question, &self.decisive);
        let case = FileCase::of(&decision, FileAge::NotConsidered).with_cooldown(facts.as_ref()).with_comparisons(compared.as_ref());
        let passage = decide_passage(case, self.tolerance);

        let has_objection = own.is_some_and(|own| own.verdict.objections().next().is_some());
        let basis = match self.known.conclusions.iter().find(|rebuilt| rebuilt.artifact == *file) {
            Some(rebuilt) if rebuilt.is_against() => Basis::FlaggedByRebuilds,
            Some(rebuilt) if rebuilt.state.is_verified() => Basis::Verified,
            _ if has_objection && passage.permission != Permission::Pass => Basis::FlaggedByComparisons,
            _ if compared.is_some_and(|compared| compared.accepted.is_some()) => Basis::Compared,
            Some(rebuilt) if rebuilt.state.is_seen() => Basis::Unverified,
            _ => Basis::NoQuorum,
        };
        answer(passage, basis)
    }

    /// A scan fails a file in which it finds unexplained code too, and holds any other that a quorum has flagged.
    fn of_flagged(&self, file: &FileComparisons) -> Passage {
        let accusing = file.comparisons.iter().filter(|comparison| comparison.findings().account.conclusion.accuses());
        if self.policy.is_quorum(&accusing.map(VerifiedComparison::operator).collect()) {
            blocked()
        } else {
            Passage::new(Permission::Wait, Clause::Held, None)
        }
    }
}
