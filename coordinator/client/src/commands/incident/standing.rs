//! Whether an affected artifact is cleared, by builds without what the question is about.
//!
//! The verdict is computed again from the results alone whose evidence shows that their builds went without it. If they reproduce
//! the published file, what they did not use has not changed it. A result whose evidence is missing decides nothing.

use std::collections::BTreeSet;

use quorate_proto::Digest;
use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::result::{Outcome, RebuildResult};
use quorate_tally::{State, explain, taint};
use quorate_verify::assess::{Subject, assess};
use quorate_verify::session::Session;
use serde::Serialize;

use super::taint::Tainted;
use crate::commands::affected::list::AffectedArtifact;
use crate::commands::affected::proof::Prover;
use crate::input::criteria::{Commit, Criterion};

/// What is known about an affected artifact.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Standing {
    /// Builds without it give other code.
    Condemned,
    /// There are too few builds without it.
    Open,
    /// Enough builds without it give the published file, or it was affected only through files that are cleared.
    Cleared,
}

/// The decision about an affected artifact.
#[derive(Debug)]
pub(super) struct Decision {
    pub(super) standing: Standing,
    /// What is in the file, if it is tainted.
    pub(super) tainted: Option<Tainted>,
    /// Whether requested builds without it differ from the published file, but not in code.
    pub(super) differs_harmlessly: bool,
    /// The signed provenances of builds without it.
    pub(super) provenances: BTreeSet<Digest>,
    /// Number of results that decide nothing, because nobody knows what their builds used.
    pub(super) undecided: usize,
    /// Commits that somebody ordered, and that nobody here calls good. Their builds decide nothing.
    pub(super) doubtful: BTreeSet<Commit>,
}

impl Decision {
    /// Decides from the results that `affected` does not name. Of builds from an ordered commit, only those from a good one count:
    /// the fault may be in that source too.
    pub(super) async fn about(
        session: &Session,
        prover: &Prover<'_>,
        affected: &AffectedArtifact,
        good: &BTreeSet<Commit>,
    ) -> anyhow::Result<Self> {
        let mut gathered = session.gather(&affected.artifact).await?;
        gathered.claim = None;
        gathered.declarations.retain(|envelope| says_what_counts(envelope));
        let evidence = assess(&session.trust, Subject::Artifact(affected.artifact.clone()), &gathered, session.times).evidence;
        // A result that is affected only through other files is not, once these are cleared.
        let mut used = BTreeSet::new();
        for result in &affected.results {
            let through_builds =
                evidence.statement(&result.result).filter(|_| result.matches.iter().all(|it| it.criterion == Criterion::Builds));
            if !matches!(through_builds, Some(statement) if prover.clears(statement).await) {
                used.insert(result.result);
            }
        }
        let (mut without, mut provenances, mut undecided, mut doubtful) = (Vec::new(), BTreeSet::new(), 0, BTreeSet::new());
        for statement in evidence.statements().iter().filter(|statement| !used.contains(&statement.digest())) {
            if statement.result().is_of_ordered_commit() {
                let commit = statement.result().source.as_ref().and_then(|source| source.commit.clone()).map(Commit);
                if !commit.as_ref().is_some_and(|commit| good.contains(commit)) {
                    doubtful.extend(commit);
                    continue;
                }
            }
            // A build without a file decides nothing anyway.
            if statement.result().outcome.rebuilt().is_some() {
                if !prover.clears(statement).await {
                    undecided += 1;
                    continue;
                }
                provenances.extend(statement.result().provenance);
            }
            without.push(statement.clone());
        }
        // Another version of a tool may well write other metadata.
        let is_harmless = |result: &RebuildResult| {
            result.is_ordered() && matches!(result.outcome, Outcome::Different { .. }) && !taint::differs_in_code(result)
        };
        let differs_harmlessly = without.extract_if(.., |statement| is_harmless(statement.result())).count() > 0;
        let (policy, circumstances) = (&session.trust.policy, evidence.circumstances(session.times.as_of));
        let differing = taint::evidence(policy, &affected.artifact, &without, circumstances.declarations);
        let states = explain(policy, &affected.artifact, &without, circumstances).states;
        // An advisory in the user's own policy condemns nothing either.
        let by_builds = states.iter().find(|step| step.applies && step.state != State::Compromised);
        let standing = match by_builds.map(|step| step.state) {
            _ if !differing.is_empty() => Standing::Condemned,
            Some(State::Reproduced | State::Equivalent) => Standing::Cleared,
            Some(State::Suspect) => Standing::Condemned,
            // Nothing that made it affected is left. Whether enough operators rebuilt it is not this incident's question.
            _ if used.is_empty() => Standing::Cleared,
            _ => Standing::Open,
        };
        let tainted = if standing == Standing::Condemned { Some(Tainted::of(&session.server, affected, &differing).await) } else { None };
        Ok(Self { standing, tainted, differs_harmlessly, provenances, undecided, doubtful })
    }
}

/// Whether a declaration says which results count. Advisories and vouches do not: the incident's own advisory would condemn
/// everything that it names. Results of other rebuilders stand among the declarations, and nobody knows what their builds used.
fn says_what_counts(envelope: &[u8]) -> bool {
    VerifiedDeclaration::verify(envelope).is_ok_and(|declared| declared.declaration().id().is_none())
}

impl Standing {
    pub(super) const fn word(self) -> &'static str {
        match self {
            Self::Condemned => "tainted",
            Self::Open => "open",
            Self::Cleared => "cleared",
        }
    }

    pub(super) const fn meaning(self) -> &'static str {
        match self {
            Self::Condemned => "builds without it give other code",
            Self::Open => "too few builds without it",
            Self::Cleared => "builds without it give the published file, or it was built with cleared files",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_proto::outside::OutsideResult;
    use quorate_proto::{RebuilderKey, SecretKey};

    #[test]
    fn results_of_other_rebuilders_decide_nothing() {
        let key = SecretKey::from_seed(&[1; 32]);
        let link = quorate_tests::rebuilders::link(&key, &quorate_tests::artifact("click", "1.0", b"click"));
        let result = OutsideResult::assemble(&RebuilderKey::Ed25519(key.signer_id()), &link);
        assert!(OutsideResult::verify(&result).is_ok() && !says_what_counts(&result));
    }
}
