//! One round of a watch: requests packages after a poll, until each one is in the queue or postponed.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::changes::listing::{Listing, Page, Position, Rest};
use quorate_engine::changes::problem::{Kind, Problem};
use quorate_proto::{Purl, Timestamp};

use super::select::{Chosen, Postponement};
use super::{Detail, Effect, Event, Feed, Key, LOOKS_AT_ONCE, LOOKS_MAX, Machine, Phase, Postponed, RECHECKS_MAX, Wanted};

/// The reasons for requesting a package.
#[derive(Clone, Debug, Default)]
pub(super) struct Look {
    /// The feed says that it changed.
    pub(super) is_change: bool,
    /// It is on the watch list.
    pub(super) is_listed: bool,
    pub(super) versions: BTreeSet<String>,
    pub(super) serial: Option<u64>,
    pub(super) attempts: u32,
}

/// The work of one round.
#[derive(Clone, Debug)]
pub(super) struct Round {
    pub(super) next: Option<Position>,
    pub(super) rest: Rest,
    pub(super) problem: Option<Problem>,
    page: Option<Page>,
    todo: BTreeMap<Purl, Look>,
    outstanding: BTreeMap<Purl, Look>,
}

impl Round {
    fn new(next: Option<Position>, rest: Rest, problem: Option<Problem>, page: Option<Page>) -> Self {
        Self { next, rest, problem, page, todo: BTreeMap::new(), outstanding: BTreeMap::new() }
    }

    /// A round without a feed page.
    pub(super) fn of_list() -> Self {
        Self::new(None, Rest::Nothing, None, None)
    }

    /// A round after a failed poll.
    pub(super) fn failed(problem: Problem) -> Self {
        Self::new(None, Rest::Nothing, Some(problem), None)
    }

    /// A round after a successful poll.
    pub(super) fn of_page(page: Page) -> Self {
        Self::new(Some(page.next.clone()), page.rest, None, Some(page))
    }

    /// A round that only moves the cursor back, to read the feed again.
    pub(super) fn back_to(place: Position) -> Self {
        Self::new(Some(place), Rest::More, None, None)
    }

    /// Stores the first problem. A later one replaces it only if it names the time of the next request.
    fn keep(&mut self, problem: Problem) {
        if self.problem.is_none() || (problem.not_before.is_some() && !self.is_held()) {
            self.problem = Some(problem);
        }
    }

    fn is_held(&self) -> bool {
        self.problem.as_ref().is_some_and(|problem| problem.not_before.is_some())
    }
}

impl Machine {
    /// Starts a round with the packages that changed, postponed ones that are due, and the watch list.
    pub(super) fn begin(&mut self, mut round: Round, now: Timestamp) -> Vec<Effect> {
        self.rounds += 1;
        // If the page does not move the cursor, asking again at once would be an endless loop.
        if round.next == self.saved.position {
            round.rest = Rest::Nothing;
        }
        let page = round.page.take();
        for change in page.iter().flat_map(|page| &page.changes) {
            merge(round.todo.entry(change.package.clone()).or_default(), change.clone().into());
        }
        for (package, owed) in self.saved.owed.iter().filter(|(_, owed)| owed.not_before <= now) {
            let look =
                Look { is_change: true, versions: owed.versions.clone(), serial: owed.serial, attempts: owed.attempts, is_listed: false };
            merge(round.todo.entry(package.clone()).or_default(), look);
        }
        let is_index = matches!(self.settings.feed, Feed::WholeIndex | Feed::IndexOfList);
        // Listed packages wait until the end of a long feed, so that they are requested only once.
        if !is_index && round.rest == Rest::Nothing {
            for package in self.settings.list.keys() {
                round.todo.entry(package.clone()).or_default().is_listed = true;
            }
        }
        self.phase = Phase::Looking(Box::new(round));
        let mut effects = Vec::new();
        if let Some(page) = page.filter(|page| is_index && !page.found.is_empty()) {
            let (package, chosen) = self.select_index(&page.found);
            effects.push(self.queue(package, chosen));
        }
        effects.extend(self.step(now));
        effects
    }

    /// Sends as many requests as allowed. If nothing is left, stores the state.
    fn step(&mut self, now: Timestamp) -> Vec<Effect> {
        let Phase::Looking(round) = &mut self.phase else { return Vec::new() };
        // The registry asked for a pause. Postpone the remaining changes, so that the cursor can still move.
        if round.is_held() {
            let hold = round.problem.as_ref().and_then(|problem| problem.not_before).unwrap_or(now);
            for (package, look) in std::mem::take(&mut round.todo).into_iter().filter(|(_, look)| look.is_change) {
                let attempts = look.attempts;
                let owed = Postponed { not_before: hold, ..Postponed::later(look, attempts, now) };
                self.saved.owed.insert(package, owed);
            }
        }
        let mut effects = Vec::new();
        while round.outstanding.len() < LOOKS_AT_ONCE {
            let Some((package, look)) = round.todo.pop_first() else { break };
            let detail = if look.is_change { Detail::Full } else { Detail::Brief };
            effects.push(Effect::Look { round: self.rounds, package: package.clone(), detail });
            round.outstanding.insert(package, look);
        }
        if round.outstanding.is_empty() && self.pending.is_empty() {
            let round = std::mem::replace(&mut **round, Round::of_list());
            effects.extend(self.save(round, now));
        }
        effects
    }

    pub(super) fn looked(&mut self, package: &Purl, listing: Result<Option<Listing>, Problem>, now: Timestamp) -> Vec<Effect> {
        let Phase::Looking(round) = &mut self.phase else { return Vec::new() };
        let Some(look) = round.outstanding.get(package).cloned() else { return Vec::new() };
        match listing {
            Ok(Some(listing)) => self.listed(package, look, &listing, now),
            Ok(None) => self.settled(package, now),
            Err(problem) => self.unlisted(package, &look, problem, now),
        }
    }

    fn listed(&mut self, package: &Purl, look: Look, listing: &Listing, now: Timestamp) -> Vec<Effect> {
        let chosen = self.select(package, &look, listing);
        let is_missing = |version: &String| !listing.artifacts.iter().any(|artifact| artifact.package.version() == Some(version));
        let is_old = match (listing.serial, look.serial) {
            (Some(page), Some(change)) => page < change,
            // Neither the page nor the change has a number or version, so the age of the page is unknown.
            _ => look.versions.is_empty() && look.attempts < RECHECKS_MAX,
        };
        if look.is_change && (is_old || look.versions.iter().any(is_missing)) {
            // A file can appear later than the change that announces its release. Queue the others now.
            let words = "its page does not show the change that the feed announced";
            return [self.postpone(package, look, words, now), vec![self.queue(Some(package.clone()), chosen)]].concat();
        }
        let chosen = Chosen { postponement: Postponement::Ends, ..chosen };
        vec![self.queue(Some(package.clone()), chosen)]
    }

    fn unlisted(&mut self, package: &Purl, look: &Look, problem: Problem, now: Timestamp) -> Vec<Effect> {
        let mut effects = Vec::new();
        if look.is_change {
            let counts = matches!(problem.kind, Kind::Absent | Kind::Malformed | Kind::Untrusted);
            let attempts = look.attempts;
            if counts {
                effects.extend(self.postpone(package, look.clone(), &problem.words, now));
            } else {
                self.saved.owed.insert(package.clone(), Postponed::later(look.clone(), attempts, now));
            }
        }
        if problem.kind == Kind::Absent && look.is_listed {
            // Every file that appears later is new.
            let is_open = self.settings.list.get(package) == Some(&Wanted::Every);
            let keys = if is_open { self.begin_watch(package) } else { Vec::new() };
            let chosen = Chosen { keys, ..Chosen::default() };
            effects.push(self.queue(Some(package.clone()), chosen));
            return effects;
        }
        let is_round = problem.kind != Kind::Absent && (look.is_listed || problem.not_before.is_some());
        if let Phase::Looking(round) = &mut self.phase
            && is_round
        {
            round.keep(problem);
        }
        effects.extend(self.settled(package, now));
        effects
    }

    /// Postpones a package. After too many attempts, drops it and adds a remark.
    fn postpone(&mut self, package: &Purl, look: Look, why: &str, now: Timestamp) -> Vec<Effect> {
        let attempts = look.attempts + 1;
        // Without a version or number, nothing shows that a release is really missing.
        let is_definite = !look.versions.is_empty() || look.serial.is_some() || why.is_empty();
        if attempts >= LOOKS_MAX {
            self.saved.owed.remove(package);
            return if is_definite { vec![self.remark(format!("{package} was given up: {why}"), now)] } else { Vec::new() };
        }
        self.saved.owed.insert(package.clone(), Postponed::later(look, attempts, now));
        Vec::new()
    }

    /// Records stored jobs as processed, even if their round was stopped in the meantime.
    pub(super) fn queued(&mut self, package: Option<&Purl>, outcome: Result<(), Problem>, now: Timestamp) -> Vec<Effect> {
        let pending = self.pending.remove(&package.cloned());
        let is_looking = matches!(self.phase, Phase::Looking(_));
        match (outcome, pending) {
            (Err(problem), _) if is_looking => return self.abandon(problem, now),
            (Ok(()), Some(pending)) => {
                self.saved.queued += pending.files as u64;
                self.seen.extend(pending.keys);
                if let (Some(package), Postponement::Ends) = (package, pending.postponement) {
                    self.saved.owed.remove(package);
                }
            }
            _ => {}
        }
        match package {
            Some(package) => self.settled(package, now),
            None => self.step(now),
        }
    }

    fn settled(&mut self, package: &Purl, now: Timestamp) -> Vec<Effect> {
        if let Phase::Looking(round) = &mut self.phase {
            round.outstanding.remove(package);
        }
        self.step(now)
    }

    /// The key that marks the watch of a listed package as started, if it is new.
    pub(super) fn begin_watch(&self, package: &Purl) -> Vec<Key> {
        if self.has_begun(package) { Vec::new() } else { vec![Key::begun(package)] }
    }
}

impl Event {
    /// The event for a request that was stopped or whose answer could not be read.
    pub fn failed(effect: &Effect, problem: Problem) -> Option<Self> {
        Some(match effect {
            Effect::Poll { .. } => Self::Polled(Err(problem)),
            Effect::Look { round, package, .. } => Self::Looked { round: *round, package: package.clone(), listing: Err(problem) },
            Effect::Queue { package, .. } => Self::Queued { package: package.clone(), outcome: Err(problem) },
            Effect::Save(_) => Self::Saved(Err(problem)),
            Effect::Sleep { .. } | Effect::Report(_) => return None,
        })
    }
}

/// Combines two reasons to request a package into one request. A new change resets the number of attempts.
fn merge(look: &mut Look, other: Look) {
    look.attempts = if look.is_change { look.attempts.min(other.attempts) } else { other.attempts };
    look.is_change |= other.is_change;
    look.is_listed |= other.is_listed;
    look.versions.extend(other.versions);
    look.serial = look.serial.max(other.serial);
}
