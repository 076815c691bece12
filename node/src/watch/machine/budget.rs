//! Limits the requests of a watch to what its registry tolerates.

use quorate_proto::{Purl, Timestamp};

use super::round::Round;
use super::{Machine, Postponed};

/// The most packages that a watch requests in one interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::watch) struct Budget {
    /// Listed packages that are polled. As many again may be requested out of turn in each round.
    pub(super) polled: usize,
    /// Unlisted packages that the feed has announced. `None` if there is no limit.
    announced: Option<usize>,
}

impl Budget {
    /// At the default interval this polls one package a second, half of what npm calls unreasonable.
    pub(in crate::watch) const USUAL: Self = Self { polled: 300, announced: None };
    /// Maven Central blocks the addresses of heavy consumers, and its index announces a whole week at once.
    pub(in crate::watch) const MAVEN: Self = Self { polled: 25, announced: Some(100) };
}

impl Machine {
    /// Sets the budget. The default is [`Budget::USUAL`].
    pub(in crate::watch) fn with_budget(mut self, budget: Budget) -> Self {
        self.roster.set_budget(budget);
        self
    }

    /// Postpones the announced packages that exceed the budget, and spreads them over the following intervals.
    pub(super) fn postpone_surplus(&mut self, round: &mut Round, now: Timestamp) {
        let Some(limit) = self.roster.budget().announced else { return };
        let surplus: Vec<Purl> = round.todo.iter().filter(|(_, look)| !look.is_listed).skip(limit).map(|(name, _)| name.clone()).collect();
        for (intervals, packages) in (1..).zip(surplus.chunks(limit)) {
            let not_before = now.plus(self.settings.every.saturating_mul(intervals)).whole_seconds();
            for (package, look) in packages.iter().filter_map(|package| round.todo.remove_entry(package)) {
                let attempts = look.attempts;
                self.saved.owed.insert(package, Postponed { not_before, ..Postponed::later(look, attempts, now) });
            }
        }
    }
}
