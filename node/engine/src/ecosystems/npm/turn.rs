//! Decides how much work an attempt does, and remembers what the attempts for one source have shown. SPEC build-types: npm.
//!
//! The first attempt may take shortcuts. It then counts only if it makes the published files, and is otherwise made again without them.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use quorate_proto::result::{Assist, Outcome, Phase};

use super::plan::attempts::Offers;
use super::plan::{Attempt, Effort};
use super::run::Search;
use crate::ecosystem::{Tried, UNFINISHED_SCRIPTS, assist};

/// An attempt, with what only its plan and its build can tell.
#[derive(Clone, Debug)]
pub struct Turn {
    pub(super) attempt: Attempt,
    pub(super) effort: Effort,
    /// The first plan fills it in, because only planning reads the source.
    pub(super) offers: Arc<OnceLock<Offers>>,
    /// The same for all attempts for one source.
    pub(super) search: Arc<Search>,
    pub(super) took_shortcut: Flag,
    /// Whether it has skipped scripts by their names, or the workspace's build.
    pub(super) skipped_scripts: Flag,
}

/// A fact that all clones of a turn learn.
#[derive(Clone, Debug, Default)]
pub(super) struct Flag(Arc<AtomicBool>);

impl Flag {
    pub(super) fn raise_if(&self, condition: bool) {
        self.0.fetch_or(condition, Ordering::Relaxed);
    }

    pub(super) fn is_raised(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

impl fmt::Display for Turn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let effort = match self.effort {
            Effort::Least if self.took_shortcut.is_raised() => " effort=least",
            Effort::Least | Effort::Usual => "",
            Effort::Full => " effort=full",
        };
        write!(f, "{}{effort}", self.attempt)
    }
}

impl Turn {
    /// The turn after those in `tried`. `choose` sees only the attempts that count.
    pub(super) fn after(tried: &[Tried<Self>], choose: impl FnOnce(&[Tried<Attempt>], Offers) -> Option<Attempt>) -> Option<Self> {
        if tried.iter().any(|tried| tried.attempt.effort == Effort::Full) {
            return None;
        }
        let (offers, search) = tried.first().map(|first| (first.attempt.offers.clone(), first.attempt.search.clone())).unwrap_or_default();
        let counting: Vec<_> = tried.iter().filter(|tried| !is_void(tried)).cloned().map(plain).collect();
        let (attempt, effort) = match choose(&counting, offers.get().copied().unwrap_or_default()) {
            Some(attempt) if attempt.is_first() && tried.iter().all(|tried| tried.attempt.attempt != attempt) => (attempt, Effort::Least),
            Some(attempt) => (attempt, Effort::Usual),
            None => (closest_with_skipped_scripts(tried)?, Effort::Full),
        };
        Some(Self { attempt, effort, offers, search, took_shortcut: Flag::default(), skipped_scripts: Flag::default() })
    }
}

/// Says that the attempt with all scripts gave no file, if it was made.
pub(super) fn unfinished_scripts(tried: &[Tried<Turn>]) -> Option<Assist> {
    let full = tried.iter().find(|tried| tried.attempt.effort == Effort::Full && tried.outcome.rebuilt().is_none())?;
    let reason = "the build went without tests or the workspace's build, and the attempt with them did not finish";
    Some(assist(UNFINISHED_SCRIPTS, &full.attempt.to_string(), reason))
}

/// Whether an attempt took a shortcut and came to nothing.
fn is_void(tried: &Tried<Turn>) -> bool {
    let is_dropped =
        matches!(tried.outcome, Outcome::BuildFailed { phase: Phase::Plan, .. } | Outcome::SandboxViolation { phase: Phase::Plan, .. });
    is_dropped && tried.attempt.took_shortcut.is_raised()
}

fn plain(Tried { attempt, outcome, cause, is_toolless }: Tried<Turn>) -> Tried<Attempt> {
    Tried { attempt: attempt.attempt, outcome, cause, is_toolless }
}

/// The attempt with the fewest differences, if none matched and it has skipped scripts. A script named `test` may also build.
fn closest_with_skipped_scripts(tried: &[Tried<Turn>]) -> Option<Attempt> {
    if tried.iter().any(|tried| tried.outcome.reproduces()) {
        return None;
    }
    let differing = tried.iter().filter_map(|tried| match &tried.outcome {
        Outcome::Different { differences, .. } => Some((differences.count, &tried.attempt)),
        _ => None,
    });
    let (_, closest) = differing.min_by_key(|(count, _)| *count)?;
    closest.skipped_scripts.is_raised().then_some(closest.attempt)
}
