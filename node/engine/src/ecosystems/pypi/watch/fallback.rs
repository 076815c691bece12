//! Follows an index that has no XML-RPC changelog: through its RSS feed, and rare reads of its list of all projects.
//!
//! The feed is small, but it shows only the latest releases, and no file that is added to an existing one. The list is complete, but large.
//! Only the list moves the cursor's serial, so its next read finds whatever the feed has missed.

use std::time::{Duration, SystemTime};

use pep440_rs::Version;
use quorate_proto::Timestamp;
use quorate_registries::pypi::file_name::ProjectName;
use url::Url;

use super::{Pypi, page, projects};
use crate::changes::listing::{Change, Position, Reading, Rest};
use crate::changes::problem::Problem;
use crate::changes::rss::{self, Feed, Release};
use crate::changes::wire::{Answer, Ask, Wire};

/// The list of all projects is read in JSON only: the other form has no serials.
const ACCEPT_LIST: &str = "application/vnd.pypi.simple.v1+json";
/// Largest list of projects, in bytes. The largest one seen has about 40 MiB.
const PROJECTS_BYTES_MAX: u64 = 256 << 20;
/// Longest `ETag` to store, in bytes.
const TAG_BYTES_MAX: usize = 1000;
/// The intervals between two reads of the list while the feed has no gap. At the default interval that is an hour.
const LIST_INTERVALS: u64 = 12;

/// The content of a position's token, `SERIAL;LISTED_AT;FEED_UNTIL ETAG`. Only the serial is required. Times are in Unix seconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Cursor {
    serial: u64,
    /// When the list was last requested; 0 if the serial comes from the changelog.
    listed_at: u64,
    /// The date up to which the feed was read without a gap.
    feed_until: u64,
    /// The `ETag` of the list.
    tag: Option<String>,
}

impl Cursor {
    fn of(position: &Position) -> Self {
        let (numbers, tag) = position.token.split_once(' ').unzip();
        let time = |index| numbers.unwrap_or(&position.token).split(';').nth(index).and_then(|text| text.parse().ok()).unwrap_or(0);
        Self { serial: position.number, listed_at: time(1), feed_until: time(2), tag: tag.map(str::to_owned) }
    }

    fn position(&self) -> Position {
        let tag = self.tag.as_ref().map_or_default(|tag| format!(" {tag}"));
        Position { number: self.serial, token: format!("{};{};{}{tag}", self.serial, self.listed_at, self.feed_until) }
    }

    /// Whether releases may have left the feed unseen.
    fn has_gap_before(&self, feed: &Feed) -> bool {
        feed.oldest().is_some_and(|oldest| oldest > self.feed_until)
    }

    /// Whether to read the list now. A gap shortens the wait to one interval, and a clock that was set back ends it.
    fn is_list_due(&self, has_gap: bool, every: Duration, now: u64) -> bool {
        let wait = every.as_secs().saturating_mul(if has_gap { 1 } else { LIST_INTERVALS });
        now.checked_sub(self.listed_at).is_none_or(|passed| passed >= wait)
    }
}

impl Pypi {
    /// Fetches the changes after `since` without the changelog. The list is read at most once in `every`.
    pub(super) async fn without_changelog(&self, wire: &Wire, since: Option<&Position>, every: Duration) -> Result<Reading, Problem> {
        let now = Timestamp::from(SystemTime::now());
        let feed = Feed::fetch(wire, self.rss_url()?, identify, now).await.ok();
        let now = rss::seconds(now);
        let before = since.map(Cursor::of);
        let Some((feed, before)) = feed.as_ref().zip(before.as_ref()) else {
            let (mut cursor, changes) = self.list(wire, before.as_ref(), now).await?;
            cursor.feed_until = feed.as_ref().and_then(Feed::newest).unwrap_or(cursor.feed_until);
            let rest = if feed.is_some() { Rest::Nothing } else { Rest::Costly };
            return Ok(page(head(&cursor, before.as_ref()), changes, cursor.position(), rest).into());
        };
        let mut changes = feed.changes_after(before.feed_until);
        let mut remarks = feed.remarks.clone();
        let mut cursor = before.clone();
        let mut has_gap = before.has_gap_before(feed);
        if before.is_list_due(has_gap, every, now) {
            match self.list(wire, Some(before), now).await {
                Ok((next, listed)) => {
                    changes.extend(listed);
                    cursor = next;
                    has_gap = false;
                }
                // The feed still announces releases. The serial stays, and the gap has the list read again after one interval.
                Err(problem) => {
                    remarks.push(format!("files that the RSS feed omits are delayed until the list of projects works: {}", problem.words));
                    cursor = Cursor { listed_at: now, feed_until: 0, ..cursor };
                    has_gap = true;
                }
            }
        }
        if !has_gap {
            cursor.feed_until = feed.newest().unwrap_or(cursor.feed_until);
        }
        Ok(Reading { page: page(head(&cursor, Some(before)), changes, cursor.position(), Rest::Nothing), remarks })
    }

    /// The usual address of the feed: `…/pypi` gives `…/rss/updates.xml`.
    fn rss_url(&self) -> Result<Url, Problem> {
        let path = if self.changelog.path().ends_with('/') { "../rss/updates.xml" } else { "rss/updates.xml" };
        self.changelog.join(path).map_err(|error| Problem::malformed(error.to_string()))
    }

    /// Fetches the list of all projects. Returns the cursor after it, and the projects that changed after `before`.
    async fn list(&self, wire: &Wire, before: Option<&Cursor>, now: u64) -> Result<(Cursor, Vec<Change>), Problem> {
        let cursor = Cursor { listed_at: now, ..before.cloned().unwrap_or_default() };
        let ask = Ask { validator: cursor.tag.clone(), ..Ask::get(self.index.clone(), ACCEPT_LIST, PROJECTS_BYTES_MAX) };
        let Answer::Body(body) = wire.ask(&ask).await? else { return Ok((cursor, Vec::new())) };
        let projects = projects(&body.bytes).map_err(|reason| Problem::malformed(format!("{}: {reason}", body.url)))?;
        let is_new = |change: &Change| before.is_some_and(|before| change.serial > Some(before.serial));
        let changes = projects.changed.into_iter().filter(is_new).collect();
        let tag = body.validator.filter(|tag| tag.len() <= TAG_BYTES_MAX);
        Ok((Cursor { serial: projects.last, tag, ..cursor }, changes))
    }
}

/// The end of the index. The list is cached, so it may end before a serial from the changelog although the index has not gone back.
fn head(cursor: &Cursor, before: Option<&Cursor>) -> u64 {
    before.filter(|before| before.listed_at == 0).map_or(cursor.serial, |before| before.serial.max(cursor.serial))
}

fn identify(name: &str, version: &str) -> Option<Release> {
    let name: ProjectName = name.parse().ok()?;
    Some((format!("pkg:pypi/{name}").parse().ok()?, version.parse::<Version>().ok()?.to_string()))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_position_keeps_the_cursor_and_one_without_times_is_read() {
        let tag = Some("W/\"a; b\"".to_owned());
        for tag in [None, tag.clone()] {
            let cursor = Cursor { serial: 9, listed_at: 20, feed_until: 10, tag };
            assert_eq!(Cursor::of(&cursor.position()), cursor);
        }
        let stored = Position { number: 9, token: "9 W/\"a; b\"".to_owned() };
        assert_eq!(Cursor::of(&stored), Cursor { serial: 9, tag, ..Cursor::default() });
        assert_eq!(Cursor::of(&Position::at(9)), Cursor { serial: 9, ..Cursor::default() });
    }

    #[test]
    fn the_list_is_read_hourly_and_five_minutes_after_the_last_read_if_the_feed_has_a_gap() {
        let cursor = Cursor { listed_at: 1000, ..Cursor::default() };
        for (has_gap, now, is_due) in
            [(false, 4599, false), (false, 4600, true), (true, 1299, false), (true, 1300, true), (false, 999, true)]
        {
            assert_eq!(cursor.is_list_due(has_gap, Duration::from_mins(5), now), is_due, "{has_gap} {now}");
        }
    }

    #[test]
    fn a_cached_list_behind_the_changelog_is_not_a_restored_index() {
        let listed = Cursor { serial: 5, listed_at: 2000, ..Cursor::default() };
        assert_eq!(head(&listed, Some(&Cursor::of(&Position::at(9)))), 9);
        assert_eq!(head(&listed, Some(&Cursor { serial: 9, listed_at: 1000, ..Cursor::default() })), 5);
    }

    #[test]
    fn a_link_names_the_release_as_its_page_does() {
        let link = "<link>https://registry.example/project/A.b/1%212.0-RC1/</link>";
        let text = format!("<rss><channel><item>{link}<pubDate>Tue, 14 Nov 2023 22:13:20 GMT</pubDate></item></channel></rss>");
        let feed = Feed::read(text.as_bytes(), identify).unwrap();
        assert_eq!(feed.items[0].release, ("pkg:pypi/a-b".parse().unwrap(), "1!2.0rc1".to_owned()));
    }
}
