//! Decides when the feed is polled, and what follows from a feed that fails, goes back or has a gap.
//!
//! A registry that is restored from a backup and overtakes the cursor between two polls looks like one that was never restored. Only the
//! releases of listed packages are then found, because their pages are requested in turn.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_engine::changes::listing::{Change, Page, Position, Rest};
use quorate_engine::changes::problem::{Kind, Problem};
use quorate_proto::{Purl, Timestamp};

use super::round::Round;
use super::{Effect, Feed, Follow, Machine, POSTPONED_MAX, Phase, REWIND_MAX, Report, Wanted, backoff};

/// The releases that a feed shows, each as a package and a version.
pub(super) type Window = BTreeSet<(Purl, String)>;

/// The polls of one feed.
#[derive(Clone, Debug)]
pub(super) struct Polls {
    next: Timestamp,
    /// The end of the machine's last pause.
    wake: Timestamp,
    /// The failures since the last answer, without requested pauses.
    failures: u32,
    /// The last window that was processed to its end.
    window: Window,
}

impl Polls {
    pub(super) fn new(now: Timestamp) -> Self {
        Self { next: now, wake: now, failures: 0, window: Window::new() }
    }

    /// Whether to poll at the end of a pause, even if the clock was set back.
    pub(super) fn is_due(&self, now: Timestamp) -> bool {
        self.next <= now.max(self.wake)
    }

    /// The times that move with the node's clock.
    pub(super) fn times(&mut self) -> [&mut Timestamp; 2] {
        [&mut self.next, &mut self.wake]
    }

    pub(super) fn sleep(&mut self, until: Timestamp) {
        self.wake = until;
    }

    pub(super) fn keep_window(&mut self, window: Option<Window>) {
        if let Some(window) = window {
            self.window = window;
        }
    }

    /// Whether the last window had this change too. One with a serial is no repeat, because it can add a file to a known release.
    pub(super) fn is_repeat(&self, change: &Change) -> bool {
        change.serial.is_none() && !change.versions.is_empty() && releases(change).is_subset(&self.window)
    }

    /// Takes the repeats out of a page. Returns the new window.
    pub(super) fn drop_repeats(&self, page: &mut Page) -> Window {
        let window = page.changes.iter().flat_map(releases).collect();
        page.changes.retain(|change| !self.is_repeat(change));
        window
    }
}

fn releases(change: &Change) -> Window {
    change.versions.iter().map(|version| (change.package.clone(), version.clone())).collect()
}

impl Machine {
    /// The time of the next poll. With too many postponed packages there is none: they come first.
    pub(super) fn next_poll(&self) -> Option<Timestamp> {
        (self.settings.feed != Feed::None && self.saved.owed.len() < POSTPONED_MAX).then_some(self.polls.next)
    }

    /// Whether the watch misses releases without its feed. A list can be polled instead.
    pub(super) fn needs_feed(&self) -> bool {
        self.settings.follow == Follow::Feed || self.settings.feed.is_index()
    }

    pub(super) fn poll(&mut self) -> Vec<Effect> {
        self.phase = Phase::Polling;
        vec![Effect::Poll { since: self.since().cloned() }]
    }

    /// The position to poll from. A listed package without a started watch needs the whole index, even if that did not change.
    fn since(&self) -> Option<&Position> {
        let is_begun = |(package, wanted): (&Purl, &Wanted)| match wanted {
            Wanted::Every => self.has_begun(package),
            Wanted::Versions(_) => self.rounds > 0,
        };
        self.saved.position.as_ref().filter(|_| !self.settings.feed.is_index() || self.settings.list.iter().all(is_begun))
    }

    pub(super) fn polled(&mut self, page: Result<Box<Page>, Problem>, now: Timestamp) -> Vec<Effect> {
        let page = match page {
            Ok(page) => *page,
            Err(problem) => return self.feed_failed(problem, now),
        };
        self.hear(&page, now);
        let end = page.head.as_ref().unwrap_or(&page.next);
        match self.saved.position.clone() {
            Some(cursor) if end.number < cursor.number => self.gone_back(end.clone(), &cursor, page, now),
            cursor => {
                if let Some(lower) = self.saved.suspected.take().filter(|_| self.settings.feed.is_numbered()) {
                    return self.recovered(lower, page, now);
                }
                if self.settings.feed.is_index() && self.since() != Some(&page.next) {
                    self.compare_with_index(&page.found);
                }
                let effects = self.gap(&page, cursor.as_ref(), now);
                [effects, self.feed_answered(Round::of_page(page), now)].concat()
            }
        }
    }

    fn feed_answered(&mut self, round: Round, now: Timestamp) -> Vec<Effect> {
        self.polls.failures = 0;
        self.poll_after(if round.rest == Rest::Costly { self.settings.every } else { self.settings.poll_every }, now);
        let report = self.note_feed(self.doubt_about_feed(now));
        report.into_iter().chain(self.begin(round, now)).collect()
    }

    fn feed_failed(&mut self, problem: Problem, now: Timestamp) -> Vec<Effect> {
        // A requested pause has its own end. It is no failure of this feed, because any request to the same host can have caused it.
        if problem.not_before.is_none() {
            self.polls.failures = self.polls.failures.saturating_add(1);
        }
        self.poll_after(backoff::rest(self.settings.poll_every, self.polls.failures), now);
        self.polls.next = self.polls.next.max(problem.not_before.unwrap_or(now));
        let report = self.note_feed(Some(problem));
        report.into_iter().chain(self.begin(Round::of_list(), now)).collect()
    }

    /// Stores the feed's problem. Reports a change of its class, unless the whole watch fails with it.
    fn note_feed(&mut self, problem: Option<Problem>) -> Option<Effect> {
        let before = std::mem::replace(&mut self.saved.feed_problem, problem.clone());
        let is_new = before.map(|before| before.kind) != problem.as_ref().map(|problem| problem.kind);
        (is_new && !self.needs_feed()).then(|| Effect::Report(problem.map_or(Report::WithFeed, Report::WithoutFeed)))
    }

    fn poll_after(&mut self, span: Duration, now: Timestamp) {
        self.polls.next = now.plus(self.jitter.spread(span));
    }

    /// Handles a feed that ends before the cursor. The registry was restored from a copy, or a mirror is late.
    fn gone_back(&mut self, end: Position, cursor: &Position, page: Page, now: Timestamp) -> Vec<Effect> {
        let words = format!("the feed ends at {}, before {}, which was already processed", end.token, cursor.token);
        match (self.settings.feed, &self.saved.suspected) {
            // A window is always read completely, so the cursor can stay.
            (Feed::Window, _) => self.feed_answered(Round::of_page(Page { next: cursor.clone(), ..page }), now),
            // Files that were already processed are recognised by their keys, and older ones by their dates.
            (Feed::Serial | Feed::Revisions, Some(_)) => {
                let back = Position::at(end.number.saturating_sub(REWIND_MAX));
                let remark = self.remark(format!("{words}: read again from {}", back.token), now);
                self.saved.suspected = None;
                [vec![remark], self.feed_answered(Round::back_to(back), now)].concat()
            }
            // The first time may be a late cache. Nothing is lost by asking again before reading everything twice.
            _ => {
                self.saved.suspected = Some(end);
                self.feed_failed(Problem::new(Kind::Backwards, words), now)
            }
        }
    }

    /// Handles a feed that had ended before the cursor and is now past it. Either a cache was late, or a restored registry
    /// has new entries below the cursor. The second case is possible, so everything after the lower end is read again.
    fn recovered(&mut self, lower: Position, page: Page, now: Timestamp) -> Vec<Effect> {
        let is_ahead = self.saved.position.as_ref().is_some_and(|cursor| lower.number < cursor.number);
        let round = if is_ahead { Round::back_to(lower) } else { Round::of_page(page) };
        self.feed_answered(round, now)
    }

    /// Handles the time that a feed does not cover: before its first cursor, or before a window that no longer reaches back to the
    /// cursor. The pages of listed packages show their releases of that time. Other releases are not known.
    fn gap(&mut self, page: &Page, cursor: Option<&Position>, now: Timestamp) -> Vec<Effect> {
        let numbers = cursor.map(|cursor| cursor.number).zip(page.oldest);
        let gap = numbers.filter(|(cursor, oldest)| self.settings.feed == Feed::Window && *cursor > 0 && oldest > cursor);
        if cursor.is_none() || gap.is_some() {
            self.roster.hurry_announced();
        }
        let Some((cursor, oldest)) = gap.filter(|_| self.settings.follow == Follow::Feed) else { return Vec::new() };
        let at = |number| Timestamp::from_unix_seconds(i64::try_from(number).unwrap_or(i64::MAX));
        let (from, to) = (at(cursor), at(oldest));
        vec![self.remark(format!("the feed was read up to {from} and now starts at {to}: releases in between may be missing"), now)]
    }
}
