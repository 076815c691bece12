//! One round of a watch: requests packages after a poll, until each one is in the queue or postponed.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::changes::listing::{Listing, Page, Position, Rest};
use quorate_engine::changes::problem::{Kind, Problem};
use quorate_proto::{FileName, Purl, Timestamp};

use super::poll::Window;
use super::roster::Pace;
use super::select::{Chosen, Postponement};
use super::{Detail, Effect, Event, Feed, Follow, Key, LOOKS_AT_ONCE, LOOKS_MAX, Machine, Phase, Postponed, RECHECKS_MAX, Wanted};

/// The reasons for requesting a package.
#[derive(Clone, Debug, Default)]
pub(super) struct Look {
    /// The feed says that it changed.
    pub(super) is_change: bool,
    /// It is on the watch list.
    pub(super) is_listed: bool,
    pub(super) versions: BTreeSet<String>,
    pub(super) files: BTreeSet<FileName>,
    pub(super) serial: Option<u64>,
    pub(super) attempts: u32,
}

/// Whether a page shows the change that a feed announced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Age {
    Current,
    Old,
    /// It has no new file, and no number says why.
    Unknown,
}

/// The work of one round.
#[derive(Clone, Debug)]
pub(super) struct Round {
    pub(super) next: Option<Position>,
    pub(super) rest: Rest,
    /// A problem with which the registry asked for a pause.
    pub(super) problem: Option<Problem>,
    /// The releases that the page names.
    pub(super) window: Option<Window>,
    page: Option<Page>,
    pub(super) todo: BTreeMap<Purl, Look>,
    outstanding: BTreeMap<Purl, Look>,
}

impl Round {
    fn new(next: Option<Position>, rest: Rest, page: Option<Page>) -> Self {
        Self { next, rest, problem: None, window: None, page, todo: BTreeMap::new(), outstanding: BTreeMap::new() }
    }

    /// A round without a feed page.
    pub(super) fn of_list() -> Self {
        Self::new(None, Rest::Nothing, None)
    }

    /// A round after a successful poll.
    pub(super) fn of_page(page: Page) -> Self {
        Self::new(Some(page.next.clone()), page.rest, Some(page))
    }

    /// A round that only moves the cursor back, to read the feed again.
    pub(super) fn back_to(place: Position) -> Self {
        Self::new(Some(place), Rest::More, None)
    }

    /// The listed packages whose files are not in the queue yet.
    pub(super) fn unfinished_list(&self) -> Vec<Purl> {
        self.todo.iter().chain(&self.outstanding).filter(|(_, look)| look.is_listed).map(|(package, _)| package.clone()).collect()
    }
}

impl Machine {
    /// Starts a round with the packages that changed, postponed ones that are due, and listed ones whose turn it is.
    pub(super) fn begin(&mut self, mut round: Round, now: Timestamp) -> Vec<Effect> {
        self.rounds += 1;
        // If the page does not move the cursor, asking again at once would be an endless loop.
        if round.next == self.saved.position {
            round.rest = Rest::Nothing;
        }
        let mut page = round.page.take();
        round.window = page.as_mut().map(|page| self.polls.drop_repeats(page));
        let (changes, found) = page.map_or_default(|page| (page.changes, page.found));
        for change in changes {
            let package = self.entry_for(&change.package);
            if self.is_watched(&package) {
                merge(round.todo.entry(package).or_default(), change.into());
            }
        }
        for (package, owed) in &self.saved.owed {
            // One request serves a new change and an earlier one that still waits for its first request.
            let is_announced_again = owed.attempts == 0 && round.todo.contains_key(package);
            if owed.not_before > now && !is_announced_again {
                continue;
            }
            let look = Look {
                is_change: true,
                versions: owed.versions.clone(),
                files: owed.files.clone(),
                serial: owed.serial,
                attempts: owed.attempts,
                is_listed: false,
            };
            merge(round.todo.entry(package.clone()).or_default(), look);
        }
        for package in self.roster.take(self.pace(), now) {
            round.todo.entry(package).or_default();
        }
        for (package, look) in &mut round.todo {
            look.is_listed = self.settings.list.contains_key(package);
        }
        self.postpone_surplus(&mut round, now);
        self.phase = Phase::Looking(Box::new(round));
        let mut effects = Vec::new();
        if !found.is_empty() {
            let chosen = if self.settings.feed.is_index() { self.select_index(&found) } else { self.select_announced(&found) };
            effects.push(self.queue(None, chosen));
        }
        effects.extend(self.step(now));
        effects
    }

    /// Whether a package that the feed names is wanted.
    pub(super) fn is_watched(&self, package: &Purl) -> bool {
        self.settings.follow == Follow::Feed || self.settings.list.contains_key(package)
    }

    pub(super) fn pace(&self) -> Pace {
        if self.next_poll().is_some() && self.saved.feed_problem.is_none() { Pace::Sweep } else { Pace::Poll }
    }

    /// Sends as many requests as allowed. If nothing is left, stores the state.
    fn step(&mut self, now: Timestamp) -> Vec<Effect> {
        let Phase::Looking(round) = &mut self.phase else { return Vec::new() };
        // The registry asked for a pause. Postpone the remaining changes, so that the cursor can still move.
        if let Some(hold) = round.problem.as_ref().and_then(|problem| problem.not_before) {
            let waiting = round.todo.iter().filter(|(_, look)| !look.is_change);
            self.roster.hurry(waiting.map(|(package, _)| package.clone()).collect());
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
        match &listing {
            Ok(_) => self.served(package),
            Err(problem) => self.unserved(package, &look, problem, now),
        }
        match listing {
            Ok(Some(listing)) => self.listed(package, look, &listing, now),
            Ok(None) => self.settled(package, now),
            Err(problem) => self.unlisted(package, &look, problem, now),
        }
    }

    fn listed(&mut self, package: &Purl, mut look: Look, listing: &Listing, now: Timestamp) -> Vec<Effect> {
        let chosen = self.select(package, &look, listing);
        let age = self.age(&look, listing, &chosen);
        let is_open = self.settings.list.get(package) == Some(&Wanted::Every) && self.has_begun(package);
        if look.is_change && age == Age::Current {
            self.confirmed_at = Some(now);
        } else if !look.is_change && is_open && !chosen.artifacts.is_empty() && !self.saved.owed.contains_key(package) {
            self.found_unannounced(package, now);
        }
        if age == Age::Unknown {
            // One more request, after the longest pause: by then every cache has the change.
            look.attempts = RECHECKS_MAX;
        }
        if age != Age::Current {
            // A file can appear later than the change that announces its release. Queue the others now.
            let words = "its page does not show the change that the feed announced";
            return [self.postpone(package, look, words, now), vec![self.queue(Some(package.clone()), chosen)]].concat();
        }
        // A listed package is also requested in turn. That page may be old too, so it does not answer a change that still waits.
        let postponement = if look.is_change { Postponement::Ends } else { Postponement::Stays };
        vec![self.queue(Some(package.clone()), Chosen { postponement, ..chosen })]
    }

    fn age(&self, look: &Look, listing: &Listing, chosen: &Chosen) -> Age {
        let is_missing = |version: &String| !listing.artifacts.iter().any(|artifact| artifact.package.version() == Some(version));
        let lacks = |file: &FileName| listing.artifacts.iter().all(|artifact| artifact.file != *file);
        let may_recheck = look.attempts < RECHECKS_MAX;
        match listing.serial.zip(look.serial).map(|(page, change)| page.cmp(&change)) {
            _ if !look.is_change => Age::Current,
            _ if look.versions.iter().any(is_missing) => Age::Old,
            None if look.files.iter().any(lacks) => Age::Old,
            Some(Ordering::Less) if may_recheck || self.settings.feed != Feed::Revisions => Age::Old,
            Some(Ordering::Equal) => Age::Current,
            Some(Ordering::Greater) if self.settings.feed != Feed::Revisions => Age::Current,
            // A new file is taken for the change.
            _ if look.versions.is_empty() && chosen.artifacts.is_empty() && may_recheck => Age::Unknown,
            _ => Age::Current,
        }
    }

    fn unlisted(&mut self, package: &Purl, look: &Look, problem: Problem, now: Timestamp) -> Vec<Effect> {
        let mut effects = Vec::new();
        if look.is_change {
            let counts = matches!(problem.kind, Kind::Absent | Kind::Malformed | Kind::Untrusted);
            let attempts = look.attempts;
            if counts {
                effects.extend(self.postpone(package, look.clone(), &problem.words, now));
            } else {
                let mut owed = Postponed::later(look.clone(), attempts, now);
                if self.sight.is_blind() {
                    owed.not_before = owed.not_before.max(now.plus(self.settings.every).whole_seconds());
                }
                self.saved.owed.insert(package.clone(), owed);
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
        if let Phase::Looking(round) = &mut self.phase
            && problem.not_before.is_some()
        {
            round.problem.get_or_insert(problem);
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
    look.versions.extend(other.versions);
    look.files.extend(other.files);
    look.serial = look.serial.max(other.serial);
}
