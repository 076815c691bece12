//! Tells which attempts are not worth making, because they have not changed a failure of another source. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use quorate_proto::result::{Outcome, Phase};

use crate::ecosystem::Tried;

/// For each source whose attempts have got nowhere: their failures, by the names of the attempts.
#[derive(Debug, Default)]
pub(super) struct Futile(Vec<BTreeMap<String, Tried<()>>>);

impl Futile {
    /// Takes note of all attempts with one source, if they have all failed alike, or if none has got through the fetch.
    pub(super) fn note<A: Display>(&mut self, tried: &[Tried<A>]) {
        let Some(first) = tried.first() else { return };
        let is_unfetched = |one: &Tried<A>| matches!(one.outcome, Outcome::BuildFailed { phase: Phase::Fetch, .. });
        if tried.iter().all(|one| is_same_failure(&one.outcome, &first.outcome)) || tried.iter().all(is_unfetched) {
            self.0.push(tried.iter().map(|one| (one.attempt.to_string(), with_attempt(one, ()))).collect());
        }
    }

    /// The attempt as it would end, if this source has so far failed just as another one did.
    pub(super) fn foresee<A: Clone + Display>(&self, tried: &[Tried<A>], attempt: &A) -> Option<Tried<A>> {
        let is_repeated = |other: &&BTreeMap<String, Tried<()>>| {
            let repeats =
                |one: &Tried<A>| other.get(&one.attempt.to_string()).is_some_and(|its| is_same_failure(&its.outcome, &one.outcome));
            !tried.is_empty() && tried.iter().all(repeats)
        };
        let known = self.0.iter().filter(is_repeated).find_map(|other| other.get(&attempt.to_string()))?;
        Some(with_attempt(known, attempt.clone()))
    }
}

fn with_attempt<A, B>(tried: &Tried<A>, attempt: B) -> Tried<B> {
    Tried { attempt, outcome: tried.outcome.clone(), cause: tried.cause, is_toolless: tried.is_toolless }
}

/// Whether both are failures with the same lines. Installers print them in any order, and with times.
fn is_same_failure(one: &Outcome, other: &Outcome) -> bool {
    let lines = |outcome: &Outcome| match outcome {
        Outcome::BuildFailed { phase, summary } => {
            Some((*phase, summary.lines().map(|line| line.replace(|c: char| c.is_ascii_digit(), "")).collect::<BTreeSet<_>>()))
        }
        _ => None,
    };
    lines(one).is_some_and(|own| Some(own) == lines(other))
}

#[cfg(test)]
mod tests {
    use super::*;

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

    #[test]
    fn installations_that_have_all_failed_are_not_repeated_for_a_source_that_begins_alike() {
        let unfetched = |attempt, summary: &str| Tried {
            outcome: Outcome::BuildFailed { phase: Phase::Fetch, summary: summary.to_owned() },
            ..failed(attempt, "")
        };
        let mut futile = Futile::default();
        futile.note(&[unfetched("locked", "no a\nno b\nafter 3 s"), unfetched("unlocked", "no version")]);
        let foreseen = futile.foresee(&[unfetched("locked", "no b\nno a\nafter 12 s")], &"unlocked");
        assert_eq!(foreseen.map(|one| one.outcome), Some(unfetched("unlocked", "no version").outcome));
        assert!(futile.foresee(&[unfetched("locked", "no c")], &"unlocked").is_none());
    }
}
