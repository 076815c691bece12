//! Tells which attempts are not worth making, because they have not changed a failure of another source. Pure.

use std::collections::BTreeSet;
use std::fmt::Display;

use quorate_proto::result::Outcome;

use crate::ecosystem::Tried;

/// Failures that every attempt with one source has repeated word for word, each with the names of those attempts.
#[derive(Debug, Default)]
pub(super) struct Futile(Vec<(Outcome, BTreeSet<String>)>);

impl Futile {
    /// Takes note of all attempts with one source.
    pub(super) fn note<A: Display>(&mut self, tried: &[Tried<A>]) {
        let Some(first) = tried.first().filter(|first| matches!(first.outcome, Outcome::BuildFailed { .. })) else { return };
        if tried.iter().all(|one| one.outcome == first.outcome) {
            self.0.push((first.outcome.clone(), tried.iter().map(|one| one.attempt.to_string()).collect()));
        }
    }

    /// The attempt as it would end, if this source has so far had only a failure that the attempt did not change.
    pub(super) fn foresee<A: Clone + Display>(&self, tried: &[Tried<A>], attempt: &A) -> Option<Tried<A>> {
        let (last, name) = (tried.last()?, attempt.to_string());
        let is_same =
            |(failure, names): &(Outcome, BTreeSet<String>)| names.contains(&name) && tried.iter().all(|one| one.outcome == *failure);
        self.0.iter().any(is_same).then(|| Tried { attempt: attempt.clone(), ..last.clone() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_proto::result::Phase;

    fn failed(attempt: &'static str, summary: &str) -> Tried<&'static str> {
        let outcome = Outcome::BuildFailed { phase: Phase::Build, summary: summary.to_owned() };
        Tried { attempt, outcome, cause: None, is_toolless: false }
    }

    #[test]
    fn an_attempt_is_left_out_only_if_it_did_not_change_the_same_failure() {
        for (with_newest, own, next, is_left_out) in [
            ("no compiler", "no compiler", "newest", true),
            ("no compiler", "no compiler", "workflow", false),
            ("no compiler", "no file", "newest", false),
            ("wrong version", "no compiler", "newest", false),
        ] {
            let mut futile = Futile::default();
            futile.note(&[failed("then", "no compiler"), failed("newest", with_newest)]);
            assert!(futile.foresee(&[], &"then").is_none(), "every source gets its first attempt");
            assert_eq!(futile.foresee(&[failed("then", own)], &next).is_some(), is_left_out, "{with_newest} {own} {next}");
        }
    }
}
