//! The core of a watch. It decides what to request next, which jobs to queue and when the cursor moves.
//!
//! It gets events and the current time, and returns effects. It has no clock, disk, network or random source. One machine
//! watches one registry: its feed, a list of packages, or both. Implements `docs/spec/watching.md`.
//!
//! In scope: the order of effects, which files are new, postponed packages, feeds that go back, and pauses.
//! Out of scope: formats, addresses and storage.

mod round;
mod select;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::Duration;

use quorate_engine::changes::listing::{Artifact, Change, Key, Listing, Page, Position, Rest};
use quorate_engine::changes::problem::{Kind, Problem};
use quorate_proto::{Purl, Timestamp};
use serde::{Deserialize, Serialize};

use super::backoff::{self, Jitter};
use quorate_registries::secret::Hidden;
use round::{Look, Round};
use select::Pending;

/// Packages to request at the same time.
pub const LOOKS_AT_ONCE: usize = 4;
/// Most postponed packages. The feed is not read further while there are more.
pub const POSTPONED_MAX: usize = 10_000;
/// How often to request a changed package whose page is missing, unreadable or too old. The pauses grow from half a
/// minute to an hour, so this takes half a day.
pub const LOOKS_MAX: u32 = 18;
/// How often to request a package again if nothing shows the age of its page. Page caches are some minutes late. The
/// pauses grow from half a minute, so this takes seven and a half minutes.
const RECHECKS_MAX: u32 = 4;
/// First pause of a postponed package. It doubles each time.
const POSTPONED_REST: Duration = Duration::from_secs(30);
/// How much earlier than the start of the watch a new file may be dated, because clocks differ.
const CLOCK_SLACK: Duration = Duration::from_mins(10);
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
    /// The time between two polls.
    pub every: Duration,
    /// A seed for varying the pauses.
    pub seed: u64,
    /// The `repository_url` with a password that af580ee had in this registry's keys. Files with such a key are not new.
    pub former: Option<Hidden>,
}

/// Types of feeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feed {
    /// No feed is read. Only listed packages are requested.
    None,
    /// Entries have numbers, and a request names the last known one.
    Serial,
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
}

/// A postponed package.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Postponed {
    /// The versions that the feed named.
    pub versions: BTreeSet<String>,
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

impl Machine {
    /// Creates a machine from the stored state, or a new one.
    pub fn new(settings: Settings, saved: Option<Saved>, seen: HashSet<Key>, now: Timestamp) -> Self {
        let jitter = Jitter::new(settings.seed);
        let saved = saved.unwrap_or_else(|| Saved::begin(now));
        Self { settings, saved, seen, phase: Phase::Resting, pending: BTreeMap::new(), rounds: 0, jitter }
    }

    /// Whether the watch list names the package of a file.
    pub fn lists(&self, artifact: &Artifact) -> bool {
        self.settings.list.contains_key(&artifact.package.without_version().without_qualifier("arch"))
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
        // With too many postponed packages, work on them before reading more of the feed.
        if self.settings.feed == Feed::None || self.saved.owed.len() >= POSTPONED_MAX {
            return self.begin(Round::of_list(), now);
        }
        self.poll()
    }

    fn poll(&mut self) -> Vec<Effect> {
        self.phase = Phase::Polling;
        // A listed package without a started watch needs the whole index, even if that did not change.
        let is_index = matches!(self.settings.feed, Feed::WholeIndex | Feed::IndexOfList);
        let is_begun = self.settings.list.iter().all(|(package, wanted)| match wanted {
            Wanted::Every => self.has_begun(package),
            Wanted::Versions(_) => self.rounds > 0,
        });
        let since = self.saved.position.clone().filter(|_| !is_index || is_begun);
        vec![Effect::Poll { since }]
    }

    fn polled(&mut self, page: Result<Box<Page>, Problem>, now: Timestamp) -> Vec<Effect> {
        let page = match page {
            Ok(page) => *page,
            Err(problem) => return self.begin(Round::failed(problem), now),
        };
        let end = page.head.as_ref().unwrap_or(&page.next);
        match self.saved.position.clone() {
            Some(cursor) if end.number < cursor.number => self.gone_back(end.clone(), &cursor, page, now),
            cursor => {
                if let Some(lower) = self.saved.suspected.take().filter(|_| self.settings.feed == Feed::Serial) {
                    return self.recovered(lower, page, now);
                }
                let effects = self.gap(&page, cursor.as_ref(), now);
                [effects, self.begin(Round::of_page(page), now)].concat()
            }
        }
    }

    /// Handles a feed that ends before the cursor. The registry was restored from a copy, or a mirror is late.
    fn gone_back(&mut self, end: Position, cursor: &Position, page: Page, now: Timestamp) -> Vec<Effect> {
        let words = format!("the feed ends at {}, before {}, which was already processed", end.token, cursor.token);
        match (self.settings.feed, &self.saved.suspected) {
            // A window is always read completely, so the cursor can stay.
            (Feed::Window, _) => self.begin(Round::of_page(Page { next: cursor.clone(), ..page }), now),
            (Feed::Serial, Some(_)) => {
                let back = Self::rewound(&end);
                let remark = self.remark(format!("{words}: read again from {}", back.token), now);
                self.saved.suspected = None;
                [vec![remark], self.begin(Round::back_to(back), now)].concat()
            }
            // The first time may be a late cache. Nothing is lost by asking again before reading everything twice.
            _ => {
                self.saved.suspected = Some(end);
                self.begin(Round::failed(Problem::new(Kind::Backwards, words)), now)
            }
        }
    }

    /// Handles a feed that had ended before the cursor and is now past it. Either a cache was late, or a restored registry
    /// has new entries below the cursor. The second case is possible, so everything after the lower end is read again.
    fn recovered(&mut self, lower: Position, page: Page, now: Timestamp) -> Vec<Effect> {
        let is_ahead = self.saved.position.as_ref().is_some_and(|cursor| lower.number < cursor.number);
        let round = if is_ahead { Round::back_to(lower) } else { Round::of_page(page) };
        self.begin(round, now)
    }

    /// The position from which to read a restored feed again. Files that were already processed are recognised by their
    /// keys, and older ones by their dates.
    fn rewound(end: &Position) -> Position {
        Position::at(end.number.saturating_sub(REWIND_MAX))
    }

    /// Reports a window that no longer reaches back to the cursor. Releases in the gap are not known.
    fn gap(&mut self, page: &Page, cursor: Option<&Position>, now: Timestamp) -> Vec<Effect> {
        match (page.oldest, cursor) {
            (Some(oldest), Some(cursor)) if self.settings.feed == Feed::Window && cursor.number > 0 && oldest > cursor.number => {
                let at = |number| Timestamp::from_unix_seconds(i64::try_from(number).unwrap_or(i64::MAX));
                let (from, to) = (at(cursor.number), at(oldest));
                vec![self.remark(format!("the feed was read up to {from} and now starts at {to}: releases in between may be missing"), now)]
            }
            _ => Vec::new(),
        }
    }

    fn remark(&mut self, words: String, now: Timestamp) -> Effect {
        self.saved.remarks.push(Remark { at: now.whole_seconds(), words: words.clone() });
        let surplus = self.saved.remarks.len().saturating_sub(REMARKS_MAX);
        self.saved.remarks.drain(..surplus);
        Effect::Report(Report::Remark(words))
    }

    /// Moves the cursor. All jobs before it are stored, and postponed packages are stored in the same write.
    fn save(&mut self, round: Round, now: Timestamp) -> Vec<Effect> {
        let mut effects = Vec::new();
        if let Some(next) = round.next {
            self.saved.first.get_or_insert_with(|| next.clone());
            self.saved.position = Some(next);
        }
        self.saved.polled_at = Some(now.whole_seconds());
        let hold = round.problem.as_ref().and_then(|problem| problem.not_before);
        effects.extend(self.note(round.problem, now));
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
                let is_new = before.is_none_or(|before| before.kind != problem.kind);
                is_new.then(|| Effect::Report(Report::Failing(problem.clone())))
            }
            (None, before) => {
                self.saved.failures = 0;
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
            (Err(problem), _) => {
                let report = self.note(Some(problem), now);
                report.into_iter().chain(self.rest(hold, now)).collect()
            }
        }
    }

    fn rest(&mut self, hold: Option<Timestamp>, now: Timestamp) -> Vec<Effect> {
        self.phase = Phase::Resting;
        let span = backoff::rest(self.settings.every, self.saved.failures);
        let mut until = now.plus(self.jitter.spread(span));
        if self.saved.failures == 0 {
            // Wake for the next postponed package, but at least one second later, to avoid a busy loop.
            let due = self.saved.owed.values().map(|owed| owed.not_before).min();
            until = due.map_or(until, |due| until.min(due.max(now.plus(Duration::from_secs(1)))));
        }
        vec![Effect::Sleep { until: hold.map_or(until, |hold| hold.max(until)) }]
    }

    /// Ends a round after a failed write. The cursor does not move, so everything is read again.
    fn abandon(&mut self, problem: Problem, now: Timestamp) -> Vec<Effect> {
        let report = self.note(Some(problem), now);
        report.into_iter().chain(self.rest(None, now)).collect()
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
        }
    }
}

impl Postponed {
    fn later(look: Look, attempts: u32, now: Timestamp) -> Self {
        let rest = backoff::rest(POSTPONED_REST, attempts.max(1));
        Self { versions: look.versions, serial: look.serial, attempts, not_before: now.plus(rest).whole_seconds() }
    }
}

impl From<Change> for Look {
    fn from(change: Change) -> Self {
        Self { is_change: true, versions: change.versions, serial: change.serial, attempts: 0, is_listed: false }
    }
}
