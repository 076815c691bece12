//! The core of a watch. It decides what to request next, which jobs to queue and when the cursor moves.
//!
//! It gets events and the current time, and returns effects. It has no clock, disk, network or random source. One machine
//! watches one registry: its feed, a list of packages, or both.
//!
//! A round polls the feed, requests the packages that changed or are due, and queues their new files. Files that are never rebuilt are
//! queued too, because they get a source comparison. The cursor moves once every package is queued or postponed.
//!
//! npm's feed names no version. If pages have no revision either, the second of two quick releases can wait for the package's next
//! change or turn.
//!
//! In scope: the order of effects, which files are new, postponed packages, feeds that go back, and pauses.
//! Out of scope: formats, addresses and storage.

mod budget;
mod poll;
mod roster;
mod round;
mod select;
mod sight;
mod silence;
#[cfg(test)]
mod tests;
mod time;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::Duration;

use quorate_engine::changes::listing::{Artifact, Change, Key, Listing, Page, Position, Rest};
use quorate_engine::changes::problem::Problem;
use quorate_proto::{FileName, PackageType, Purl, Timestamp};
use serde::{Deserialize, Serialize};

use super::backoff::{self, Jitter};
use crate::clock::Jump;
pub(super) use budget::Budget;
use poll::Polls;
use quorate_registries::secret::Hidden;
use roster::Roster;
use round::{Look, Round};
use select::Pending;
use sight::Sight;
use silence::Unannounced;

/// Packages to request at the same time.
pub const LOOKS_AT_ONCE: usize = 4;
/// Most postponed packages. The feed is not read further while there are more.
pub const POSTPONED_MAX: usize = 10_000;
/// How often to request a changed package whose page is missing, unreadable or too old. The pauses grow from half a
/// minute to an hour, so this takes half a day.
pub const LOOKS_MAX: u32 = 18;
/// How often to request a package again if its page has an earlier revision than the feed. Page caches are some minutes late.
/// The pauses grow from half a minute, so this takes seven and a half minutes.
const RECHECKS_MAX: u32 = 4;
/// First pause of a postponed package. It doubles each time.
const POSTPONED_REST: Duration = Duration::from_secs(30);
/// How many entries to read again if a feed went back. Nobody knows how old the copy is from which a registry was
/// restored, so this is a large number.
pub const REWIND_MAX: u64 = 250_000;
/// Most remarks to store.
const REMARKS_MAX: usize = 20;

/// Settings of one machine.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The type of the registry's feed.
    pub feed: Feed,
    /// The watch list: packages without versions, and the wanted releases of each.
    pub list: BTreeMap<Purl, Wanted>,
    /// Which earlier releases of a newly watched package to rebuild.
    pub backlog: Backlog,
    /// The time between two requests for a listed package, if the list is short.
    pub every: Duration,
    /// The time between two polls of the feed.
    pub poll_every: Duration,
    /// How long the feed may announce nothing. `None` if it may be silent for ever.
    pub silence_max: Option<Duration>,
    /// The feed's address without a password, if it is known before the first poll. A stored cursor of another one is dropped.
    pub feed_address: Option<String>,
    /// Whether the packages outside of the list are watched too.
    pub follow: Follow,
    /// Since when the registry is followed whole. A stored cursor from before that time is dropped.
    pub whole_since: Timestamp,
    /// Listed packages that the feed names late or never. They are polled.
    pub unannounced: BTreeSet<Purl>,
    /// A seed for varying the pauses.
    pub seed: u64,
    /// The `repository_url` with a password that af580ee had in this registry's keys. Files with such a key are not new.
    pub former: Option<Hidden>,
}

/// Selects which packages of a registry to watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Follow {
    /// All packages, through its feed.
    Feed,
    /// Only the packages in the watch list.
    List,
}

/// Types of feeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feed {
    /// No feed is read. Only listed packages are requested.
    None,
    /// Entries have numbers, and a request names the last known one.
    Serial,
    /// The same, but an entry names no version. It may name the revision of the package's page, which a mirror counts in its own way.
    Revisions,
    /// The feed always shows its latest entries. Older ones disappear.
    Window,
    /// Each poll returns the whole index, and all packages are watched.
    WholeIndex,
    /// Each poll returns the whole index, and only listed packages are watched.
    IndexOfList,
}

/// The wanted releases of a listed package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// All new releases.
    Every,
    /// These versions, even if they were published long ago.
    Versions(BTreeSet<String>),
}

/// Selects which earlier releases of a newly watched package to rebuild.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Backlog {
    /// None.
    None,
    /// The newest one.
    #[default]
    Latest,
    /// All.
    All,
}

/// The state that is stored on disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Saved {
    /// When the watch of this registry started.
    pub began: Timestamp,
    /// The position in the feed at which it started.
    pub first: Option<Position>,
    /// The cursor. Every change up to it is in the queue or postponed.
    pub position: Option<Position>,
    /// The end of the feed when it was first seen to end before the cursor.
    pub suspected: Option<Position>,
    /// Postponed packages: they changed, but their pages could not be read or did not show the change yet.
    pub owed: BTreeMap<Purl, Postponed>,
    /// When the last poll ended.
    pub polled_at: Option<Timestamp>,
    /// When the last successful poll ended.
    pub succeeded_at: Option<Timestamp>,
    /// Failed polls since then.
    pub failures: u32,
    /// The problem of the last poll.
    pub problem: Option<Problem>,
    /// The number of files that were ever added to the queue.
    pub queued: u64,
    /// Remarks about releases that may have been missed, the latest last.
    pub remarks: Vec<Remark>,
    /// The problem of the last poll of the feed. Listed packages are polled meanwhile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub feed_problem: Option<Problem>,
    /// Listed packages that the registry lacks.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub missing: BTreeSet<Purl>,
    /// When the first of the failed polls ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failing_since: Option<Timestamp>,
    /// When the feed last announced anything.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heard_at: Option<Timestamp>,
    /// The address of the feed that the cursor belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub feed_address: Option<String>,
}

/// A postponed package.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Postponed {
    /// The versions that the feed named.
    pub versions: BTreeSet<String>,
    /// The files that the feed named.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub files: BTreeSet<FileName>,
    /// The number of the change.
    pub serial: Option<u64>,
    /// Failed requests so far, without those for which the package is not to blame.
    pub attempts: u32,
    /// The time of the next request.
    pub not_before: Timestamp,
}

/// A message for people about releases that may have been missed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Remark {
    /// The time of the remark.
    pub at: Timestamp,
    /// Its text.
    pub words: String,
}

/// Input for a machine.
#[derive(Clone, Debug)]
pub enum Event {
    /// The machine starts, or its pause is over.
    Wake,
    /// The answer to [`Effect::Poll`].
    Polled(Result<Box<Page>, Problem>),
    /// The answer to [`Effect::Look`].
    Looked {
        /// The round that sent the request.
        round: u64,
        /// The package.
        package: Purl,
        /// The package's files; `None` if its page did not change since it was last processed.
        listing: Result<Option<Listing>, Problem>,
    },
    /// The answer to [`Effect::Queue`].
    Queued {
        /// The package with these files; `None` for a whole index.
        package: Option<Purl>,
        /// Whether jobs and keys are stored.
        outcome: Result<(), Problem>,
    },
    /// The answer to [`Effect::Save`].
    Saved(Result<(), Problem>),
}

/// An action for the shell around the machine.
#[derive(Clone, Debug)]
pub enum Effect {
    /// Request the changes after a position, or the end of the feed if there is none.
    Poll {
        /// The cursor. A whole index is skipped if it did not change since then.
        since: Option<Position>,
    },
    /// Request the files of a package.
    Look {
        /// The current round. It comes back with the answer.
        round: u64,
        /// The package.
        package: Purl,
        /// How much of the page is needed.
        detail: Detail,
    },
    /// Store the jobs first, and then the keys.
    Queue {
        /// The package with these files. It comes back with the answer.
        package: Option<Purl>,
        /// Files to add to the queue.
        artifacts: Vec<Artifact>,
        /// Keys of processed files and packages.
        remember: Vec<Key>,
    },
    /// Store the state. All jobs before its cursor are already stored.
    Save(Box<Saved>),
    /// Wake the machine at a given time.
    Sleep {
        /// The time.
        until: Timestamp,
    },
    /// Write a message to the log.
    Report(Report),
}

/// Selects how much of a package's page is needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    /// Only the files. An unchanged page may be skipped.
    Brief,
    /// The files and their publication times.
    Full,
}

/// Messages for the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    /// Polls began to fail, or fail for a new reason.
    Failing(Problem),
    /// Polls succeed again.
    Recovered,
    /// Releases may have been missed.
    Remark(String),
    /// The feed cannot be read, so listed packages are polled.
    WithoutFeed(Problem),
    /// The feed can be read again.
    WithFeed,
}

/// The state of one watch.
#[derive(Clone, Debug)]
pub struct Machine {
    settings: Settings,
    saved: Saved,
    seen: HashSet<Key>,
    phase: Phase,
    /// Files that the queue has not confirmed yet, by package. The key is `None` for a whole index.
    pending: BTreeMap<Option<Purl>, Pending>,
    polls: Polls,
    roster: Roster,
    sight: Sight,
    unannounced: Option<Unannounced>,
    /// When a page last showed the change that the feed had announced. A watch that starts with a problem has seen none.
    confirmed_at: Option<Timestamp>,
    /// The start of the watch, or the earliest time that the clock has shown since, if it was set back.
    earliest: Timestamp,
    /// The registry's time at the last poll, if it states one.
    registry_time: Option<Timestamp>,
    woken_at: Timestamp,
    /// Files from the change feed that were uploaded before this time have been handled, and may have no key any more.
    horizon: Option<Timestamp>,
    rounds: u64,
    jitter: Jitter,
}

#[derive(Clone, Debug)]
enum Phase {
    Resting,
    Polling,
    Looking(Box<Round>),
    Saving(Rest, Option<Timestamp>),
}

impl Feed {
    fn is_index(self) -> bool {
        matches!(self, Self::WholeIndex | Self::IndexOfList)
    }

    fn is_numbered(self) -> bool {
        matches!(self, Self::Serial | Self::Revisions)
    }
}

impl Machine {
    /// Creates a machine from the stored state, or a new one.
    pub fn new(settings: Settings, saved: Option<Saved>, seen: HashSet<Key>, now: Timestamp) -> Self {
        let saved = saved.unwrap_or_else(|| Saved::begin(now)).under(&settings, now);
        let mut machine = Self {
            roster: Roster::new(&settings),
            jitter: Jitter::new(settings.seed),
            polls: Polls::new(now),
            sight: Sight::after(&saved),
            unannounced: None,
            confirmed_at: saved.problem.is_none().then_some(now),
            phase: Phase::Resting,
            pending: BTreeMap::new(),
            earliest: saved.began,
            registry_time: None,
            woken_at: now,
            horizon: None,
            rounds: 0,
            settings,
            saved,
            seen,
        };
        let unbegun: Vec<_> = machine.settings.list.keys().filter(|package| !machine.has_begun(package)).cloned().collect();
        machine.roster.hurry(unbegun);
        if let Some(ahead) = machine.saved.polled_at.filter(|at| *at > now) {
            machine.follow_jump(Jump::between(ahead, now));
        }
        machine
    }

    /// The state as it is now, which may not be stored yet.
    pub(super) fn saved(&self) -> &Saved {
        &self.saved
    }

    pub(super) fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Whether the watch has anything to request. A watch for pinned releases of the network has nothing.
    pub(super) fn has_work(&self) -> bool {
        self.settings.feed != Feed::None || !self.settings.list.is_empty()
    }

    /// Records remarks about entries of the feed. A feed shows an entry many times, so stored remarks are not repeated.
    pub(super) fn note_entries(&mut self, mut remarks: Vec<String>, now: Timestamp) -> Vec<Report> {
        remarks.retain(|words| self.saved.remarks.iter().all(|remark| remark.words != *words));
        remarks.into_iter().map(|words| self.store_remark(words, now)).collect()
    }

    /// Whether the watch list names the package of a file.
    pub fn lists(&self, artifact: &Artifact) -> bool {
        self.settings.list.contains_key(&self.entry_for(&artifact.package))
    }

    /// Whether a file that is about to be queued was there before the watch of its listed package.
    pub(super) fn is_backlog(&self, artifact: &Artifact) -> bool {
        self.lists(artifact) && !self.has_begun(&self.entry_for(&artifact.package))
    }

    /// A package as the watch list would name it. The list may write the name of a crate in another case than the registry does.
    fn entry_for(&self, package: &Purl) -> Purl {
        let package = package.without_version().without_qualifier("arch");
        if package.kind() != Some(PackageType::Cargo) || self.settings.list.contains_key(&package) {
            return package;
        }
        self.settings.list.keys().find(|listed| listed.name().eq_ignore_ascii_case(package.name())).cloned().unwrap_or(package)
    }

    /// Processes an event and returns the next actions. Ignores answers to requests of earlier rounds.
    pub fn handle(&mut self, event: Event, now: Timestamp) -> Vec<Effect> {
        match (event, &mut self.phase) {
            (Event::Wake, Phase::Resting) => self.wake(now),
            (Event::Polled(page), Phase::Polling) => self.polled(page, now),
            (Event::Looked { round, package, listing }, Phase::Looking(_)) if round == self.rounds => self.looked(&package, listing, now),
            (Event::Queued { package, outcome }, _) => self.queued(package.as_ref(), outcome, now),
            (Event::Saved(outcome), Phase::Saving(rest, hold)) => {
                let (rest, hold) = (*rest, *hold);
                self.stored(outcome, rest, hold, now)
            }
            _ => Vec::new(),
        }
    }

    fn wake(&mut self, now: Timestamp) -> Vec<Effect> {
        self.woken_at = now;
        self.earliest = self.earliest.min(self.saved.start_by_clock(now));
        if self.next_poll().is_some() && self.polls.is_due(now) { self.poll() } else { self.begin(Round::of_list(), now) }
    }

    fn remark(&mut self, words: String, now: Timestamp) -> Effect {
        Effect::Report(self.store_remark(words, now))
    }

    fn store_remark(&mut self, words: String, now: Timestamp) -> Report {
        self.saved.remarks.push(Remark { at: now.whole_seconds(), words: words.clone() });
        let surplus = self.saved.remarks.len().saturating_sub(REMARKS_MAX);
        self.saved.remarks.drain(..surplus);
        Report::Remark(words)
    }

    /// Moves the cursor. All jobs before it are stored, and postponed packages are stored in the same write.
    fn save(&mut self, round: Round, now: Timestamp) -> Vec<Effect> {
        let mut effects = Vec::new();
        if let Some(next) = round.next {
            self.saved.first.get_or_insert_with(|| next.clone());
            self.saved.position = Some(next);
        }
        self.saved.polled_at = Some(now.whole_seconds());
        self.polls.keep_window(round.window);
        let hold = round.problem.as_ref().and_then(|problem| problem.not_before);
        let blindness = self.blindness().or_else(|| self.outdated_pages(now));
        let feed_problem = self.saved.feed_problem.clone().filter(|_| self.needs_feed());
        effects.extend(self.note(round.problem.or(feed_problem).or(blindness), now));
        effects.push(Effect::Save(Box::new(self.saved.clone())));
        self.phase = Phase::Saving(round.rest, hold);
        effects
    }

    /// Stores the problem of a round. Reports it only if its class is new.
    fn note(&mut self, problem: Option<Problem>, now: Timestamp) -> Option<Effect> {
        let before = std::mem::replace(&mut self.saved.problem, problem);
        match (&self.saved.problem, before) {
            (Some(problem), before) => {
                self.saved.failures = self.saved.failures.saturating_add(1);
                self.saved.failing_since.get_or_insert(now.whole_seconds());
                let is_new = before.is_none_or(|before| before.kind != problem.kind);
                is_new.then(|| Effect::Report(Report::Failing(problem.clone())))
            }
            (None, before) => {
                (self.saved.failures, self.saved.failing_since) = (0, None);
                self.saved.succeeded_at = Some(now.whole_seconds());
                before.map(|_| Effect::Report(Report::Recovered))
            }
        }
    }

    fn stored(&mut self, outcome: Result<(), Problem>, rest: Rest, hold: Option<Timestamp>, now: Timestamp) -> Vec<Effect> {
        match (outcome, rest) {
            (Ok(()), Rest::More) if self.saved.owed.len() < POSTPONED_MAX => self.poll(),
            (Ok(()), _) => self.rest(hold, now),
            // The file still has the earlier cursor. Reading from there again loses nothing.
            (Err(problem), _) => self.abandon(problem, now),
        }
    }

    /// Sleeps until the next poll, postponed package or turn of the list, but not before `hold`.
    fn rest(&mut self, hold: Option<Timestamp>, now: Timestamp) -> Vec<Effect> {
        self.phase = Phase::Resting;
        let (poll, tick) = (self.next_poll(), self.roster.tick());
        let list = self.roster.due(self.pace(), now).map(|due| due.max(now.plus(self.jitter.spread(tick))));
        // Each poll takes its part of the list along, so one that comes soon needs no round before it.
        let list = list.filter(|due| poll.is_none_or(|poll| due.plus(tick) < poll));
        // At least one second later, to avoid a busy loop.
        let owed = self.saved.owed.values().map(|owed| owed.not_before).min().map(|due| due.max(now.plus(Duration::from_secs(1))));
        let until = [poll, list, owed].into_iter().flatten().min().unwrap_or(now.plus(self.settings.every));
        let until = hold.map_or(until, |hold| hold.max(until));
        self.polls.sleep(until);
        vec![Effect::Sleep { until }]
    }

    /// Ends a round after a failed write. The cursor on disk does not move, so everything is read again.
    fn abandon(&mut self, problem: Problem, now: Timestamp) -> Vec<Effect> {
        if let Phase::Looking(round) = &self.phase {
            self.roster.hurry(round.unfinished_list());
        }
        let report = self.note(Some(problem), now);
        let hold = now.plus(self.jitter.spread(backoff::rest(self.settings.every, self.saved.failures)));
        report.into_iter().chain(self.rest(Some(hold), now)).collect()
    }
}

impl Saved {
    fn begin(now: Timestamp) -> Self {
        Self {
            began: now.whole_seconds(),
            first: None,
            position: None,
            suspected: None,
            owed: BTreeMap::new(),
            polled_at: None,
            succeeded_at: None,
            failures: 0,
            problem: None,
            queued: 0,
            remarks: Vec::new(),
            feed_problem: None,
            missing: BTreeSet::new(),
            failing_since: None,
            heard_at: None,
            feed_address: None,
        }
    }

    /// Drops what the settings of an earlier run left behind.
    fn under(mut self, settings: &Settings, now: Timestamp) -> Self {
        self.missing.retain(|package| settings.list.contains_key(package));
        self.feed_problem = self.feed_problem.filter(|_| settings.feed != Feed::None);
        // Two feeds count in different ways.
        let earlier = std::mem::replace(&mut self.feed_address, settings.feed_address.clone());
        if earlier.is_some() && earlier != self.feed_address {
            (self.first, self.position, self.suspected, self.heard_at) = (None, None, None, None);
        }
        self.began = self.start_by_clock(now.whole_seconds().max(settings.whole_since));
        match settings.follow {
            Follow::List => self.owed.retain(|package, _| settings.list.contains_key(package)),
            // Nobody wanted the releases between the old cursor and now.
            Follow::Feed if self.position.is_none() || self.began < settings.whole_since => {
                self.began = now.whole_seconds().max(settings.whole_since);
                (self.first, self.position, self.suspected, self.heard_at) = (None, None, None, None);
            }
            Follow::Feed => {}
        }
        self
    }
}

impl Postponed {
    fn later(look: Look, attempts: u32, now: Timestamp) -> Self {
        let rest = backoff::rest(POSTPONED_REST, attempts.max(1));
        Self { versions: look.versions, files: look.files, serial: look.serial, attempts, not_before: now.plus(rest).whole_seconds() }
    }
}

impl From<Change> for Look {
    fn from(change: Change) -> Self {
        Self { is_change: true, versions: change.versions, files: change.files, serial: change.serial, attempts: 0, is_listed: false }
    }
}
