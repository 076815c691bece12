//! Finds verdicts that name older rules of the tally, and say something else than the newer ones give.
//!
//! A verdict names the earliest rules that give it, so old rules alone are no fault. And a coordinator that was never upgraded cannot
//! know better. Implements `docs/spec/tally.md`, section "Versions of these rules".

use std::collections::BTreeMap;

use quorate_proto::{ArtifactId, Timestamp};
use quorate_tally::{Policy, TallyVersion, Verdict, Verifier};

/// What a log shows about the rules that its coordinator uses.
#[derive(Default)]
pub(super) struct RulesInUse {
    /// The newest rules that the coordinator is known to have.
    shown: Option<TallyVersion>,
    /// Verdicts in force to which the newest rules give another answer, each with its entry.
    pub(super) outdated: BTreeMap<ArtifactId, (u64, String)>,
}

impl RulesInUse {
    /// Notes that the coordinator made a verdict by these rules under this policy.
    pub(super) fn note(&mut self, verdict: &Verdict, policy: &Policy) {
        self.shown = self.shown.max(TallyVersion::named(&verdict.engine)).max(Some(TallyVersion::earliest_for(policy)));
        self.outdated.remove(&verdict.artifact);
    }

    /// Compares a verdict that follows from its own rules with what `by` gives under later ones. Returns the violation, if no rules
    /// that the coordinator can have give it.
    pub(super) fn check(&mut self, leaf: u64, verdict: &Verdict, by: impl Fn(TallyVersion) -> Verdict) -> Result<(), String> {
        let newest = by(TallyVersion::NEWEST);
        let other = if newest.state == verdict.state { " with other details" } else { "" };
        let says = format!(
            "the verdict on {} says `{}` by `{}`, but `{}` gives `{}`{other}",
            verdict.artifact.slot.file, verdict.state, verdict.engine, newest.engine, newest.state
        );
        if !TallyVersion::ALL.iter().copied().any(|engine| Some(engine) >= self.shown && content(&by(engine)) == content(verdict)) {
            return Err(says);
        }
        let answer =
            |of: &Verdict| (of.state, of.alarm(), of.flags.clone(), of.grace_until, of.departure.map(|departure| departure.weight));
        if answer(&newest) != answer(verdict) {
            self.outdated.insert(verdict.artifact.clone(), (leaf, says));
        }
        Ok(())
    }
}

/// A verdict without the name of its rules, and the levels that its summary claims.
fn content(verdict: &Verdict) -> (Verdict, Vec<String>) {
    let anybody = Verifier { id: String::new(), time: Timestamp::from_unix_seconds(0), log_size: 0 };
    (Verdict { engine: String::new(), ..verdict.clone() }, verdict.to_statement(&anybody).predicate.verified_levels)
}
