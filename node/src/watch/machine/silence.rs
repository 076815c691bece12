//! Decides when a feed that answers cannot be believed: it is silent for too long, or it leaves out a release.

use std::time::Duration;

use quorate_engine::changes::listing::Page;
use quorate_engine::changes::problem::{Kind, Problem};
use quorate_proto::{Purl, Timestamp};

use super::roster::Pace;
use super::{Feed, Machine};

/// How much later than its page a feed may show a release.
const FEED_LAG_MAX: Duration = Duration::from_mins(2);

/// A new file that was found on a page, since the feed last named a watched package.
#[derive(Clone, Debug)]
pub(super) struct Unannounced {
    package: Purl,
    pub(super) at: Timestamp,
}

impl Machine {
    /// Notes what a page of the feed announces.
    pub(super) fn hear(&mut self, page: &Page, now: Timestamp) {
        let changes = page.changes.iter().filter(|change| !self.polls.is_repeat(change));
        let mut packages = changes.map(|change| &change.package).chain(page.found.iter().map(|(package, _)| package));
        let has_moved = self.saved.position.as_ref() != Some(&page.next);
        let is_news = has_moved && packages.clone().next().is_some();
        if is_news && packages.any(|package| self.is_watched(&self.entry_for(package))) {
            self.unannounced = None;
        }
        // The position of a window is the time of its newest entry.
        let dated = i64::try_from(page.next.number).ok().filter(|number| self.settings.feed == Feed::Window && *number > 0);
        let heard_at = dated.map(Timestamp::from_unix_seconds).or(is_news.then_some(now)).or(self.saved.heard_at);
        self.saved.heard_at = Some(heard_at.unwrap_or(now).whole_seconds());
    }

    /// Notes a new file of a listed package that the feed has not named. After a known gap, the feed is not to blame.
    pub(super) fn found_unannounced(&mut self, package: &Purl, now: Timestamp) {
        if self.pace() == Pace::Sweep && !self.settings.unannounced.contains(package) && !self.roster.is_hurried(package) {
            self.unannounced.get_or_insert_with(|| Unannounced { package: package.clone(), at: now });
        }
    }

    /// The reason why the feed cannot be relied on, although it answers.
    pub(super) fn doubt_about_feed(&self, now: Timestamp) -> Option<Problem> {
        if let Some(Unannounced { package, .. }) = self.unannounced.as_ref().filter(|found| found.at.plus(FEED_LAG_MAX) <= now) {
            return Some(Problem::new(Kind::Untrusted, format!("the feed has not announced a new file of {package}; check its address")));
        }
        let (heard_at, longest) = self.saved.heard_at.zip(self.settings.silence_max)?;
        let advice = "check its address, or raise `watch.silence_seconds` if the registry is that quiet";
        let words = format!("the feed has announced nothing since {}; {advice}", heard_at.to_minute());
        (heard_at.plus(longest) < now).then(|| Problem::new(Kind::Untrusted, words))
    }
}
