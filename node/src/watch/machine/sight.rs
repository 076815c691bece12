//! Decides whether a watch can see its packages: which listed ones the registry lacks, and when it serves no page or only old ones.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_engine::changes::listing::Listing;
use quorate_engine::changes::problem::{Kind, Problem};
use quorate_proto::{Purl, Timestamp};

use super::round::Look;
use super::{Follow, Machine, RECHECKS_MAX, Saved};

/// Packages without a page, one after the other, that show a registry to serve none. Single ones are deleted or misspelt.
const UNSERVED_MIN: usize = 20;
/// Shortest list that shows the same if the registry lacks all of it. A shorter one may wait for its first release.
const LIST_MIN: usize = 3;
/// Packages whose announced release is overdue, and the time without any that arrived, which show that pages are out of date.
/// Single releases are deleted before their page is read.
const OVERDUE_MIN: usize = 3;
const UNCONFIRMED_MAX: Duration = Duration::from_mins(5);

/// The requests for pages since the last round in which one was served.
#[derive(Clone, Debug, Default)]
pub(super) struct Sight {
    /// Their packages, at most [`UNSERVED_MIN`].
    unserved: BTreeSet<Purl>,
    /// The problem of the last one.
    problem: Option<Problem>,
    /// Whether this round got a page.
    has_page: bool,
}

impl Sight {
    /// The sight at a start. A watch that was blind stays so until it gets a page.
    pub(super) fn after(saved: &Saved) -> Self {
        let was_failing = saved.problem.is_some() && saved.problem != saved.feed_problem;
        let waiting = saved.owed.keys().chain(&saved.missing).filter(|_| was_failing);
        Self { unserved: waiting.take(UNSERVED_MIN).cloned().collect(), ..Self::default() }
    }

    pub(super) fn is_blind(&self) -> bool {
        self.unserved.len() >= UNSERVED_MIN && !self.has_page
    }
}

impl Machine {
    /// Records that the registry served the page of a package, or confirmed it.
    pub(super) fn served(&mut self, package: &Purl) {
        // The packages that a blind registry lacked may all be there.
        if self.sight.is_blind() || self.lacks_whole_list() {
            self.roster.hurry(self.saved.missing.iter().filter(|missing| *missing != package).cloned().collect());
        }
        self.sight.has_page = true;
        self.saved.missing.remove(package);
        self.roster.answered(package);
    }

    /// Records a request that brought no page.
    pub(super) fn unserved(&mut self, package: &Purl, look: &Look, problem: &Problem, now: Timestamp) {
        let mut is_new = look.attempts == 0;
        if look.is_listed && problem.kind == Kind::Absent {
            is_new &= self.saved.missing.insert(package.clone());
            self.roster.answered(package);
        } else if look.is_listed {
            self.roster.failed(package, problem.clone(), now);
        }
        if is_new && self.sight.unserved.len() < UNSERVED_MIN {
            self.sight.unserved.insert(package.clone());
        }
        self.sight.problem = Some(problem.clone());
    }

    /// Finds the listed packages that a whole index lacks.
    pub(super) fn compare_with_index(&mut self, found: &[(Purl, Listing)]) {
        let found: BTreeSet<_> = found.iter().map(|(package, _)| package).collect();
        self.saved.missing = self.settings.list.keys().filter(|package| !found.contains(package)).cloned().collect();
    }

    /// Ends a round, and returns the problem that keeps pages from being read.
    pub(super) fn blindness(&mut self) -> Option<Problem> {
        if self.sight.has_page {
            self.sight = Sight::default();
        }
        let last = self.sight.problem.as_ref();
        let passing = self.roster.problem().or(last.filter(|problem| problem.kind == Kind::Passing));
        passing.cloned().or_else(|| {
            let example = last.map_or_default(|problem| format!(": {}", problem.words));
            let words = format!("the registry serves none of the packages; check its address, and the proxy before it{example}");
            (self.sight.is_blind() || self.lacks_whole_list()).then(|| Problem::new(last.map_or(Kind::Absent, |last| last.kind), words))
        })
    }

    /// The problem of a mirror whose pages stay behind the feed.
    pub(super) fn outdated_pages(&self, now: Timestamp) -> Option<Problem> {
        let overdue = || self.saved.owed.iter().filter(|(_, owed)| owed.attempts >= RECHECKS_MAX && !owed.versions.is_empty());
        let (example, _) = overdue().next().filter(|_| self.confirmed_at.is_none_or(|at| at.plus(UNCONFIRMED_MAX) < now))?;
        let words = format!("the pages lack the releases that the feed announces, as that of {example}; the mirror may be out of date");
        (overdue().count() >= OVERDUE_MIN).then(|| Problem::new(Kind::Untrusted, words))
    }

    /// Whether the registry lacks every listed package, although they are many or it had one before.
    fn lacks_whole_list(&self) -> bool {
        let count = self.settings.list.len();
        let is_telling = count >= LIST_MIN || (count > 0 && self.saved.queued > 0);
        self.settings.follow == Follow::List && !self.settings.feed.is_index() && is_telling && self.saved.missing.len() == count
    }
}
