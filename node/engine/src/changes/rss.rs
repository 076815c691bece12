//! Reads the releases in an RSS feed, one item at a time. Pure.
//!
//! Publishers write the descriptions, and a registry may copy them into its feed unescaped. An XML parser would then reject the whole feed
//! for one control character, or skip every item between a `<!--` in one description and a `-->` in another. So this reader recognises only
//! tags and CDATA sections, and starts a new item at every `<item>`.
//!
//! A description can still add items. That only causes requests, because the package's own page decides which files exist.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use memchr::{memchr, memchr2, memmem};
use quorate_proto::{Purl, Timestamp};
use quorate_registries::http::date::rfc2822;
use url::Url;

use super::listing::Change;
use super::problem::Problem;
use super::wire::{Ask, Wire};
use super::xml;

/// Largest feed, in bytes. A usual one has 50 KiB, and the rest leaves room for oversized descriptions.
const FEED_BYTES_MAX: u64 = 64 << 20;
/// Longest link, name, version or date, in bytes.
const FIELD_BYTES_MAX: usize = 2048;
/// How many releases are kept from each end of a feed. The items that one description forges are adjacent, so real ones remain.
const END_RELEASES_MAX: usize = 4000;
/// Most remarks about the items of one feed.
const REMARKS_MAX: usize = 3;
/// How far before the last position to read again: registries write the feed some time after a publication.
const OVERLAP_SECONDS: u64 = 600;
/// How far the registry's clock may be ahead. It is less than the overlap, so that a forged date cannot move the cursor past a release.
const CLOCK_SLACK: Duration = Duration::from_mins(5);
const CDATA_START: &[u8] = b"<![CDATA[";
const CDATA_END: &[u8] = b"]]>";

/// A package and its version.
pub(crate) type Release = (Purl, String);

/// Validates a name and a version by the rules of one registry.
pub(crate) type Identify = fn(&str, &str) -> Option<Release>;

/// One release in a feed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Item {
    pub(crate) release: Release,
    pub(crate) at: Option<Timestamp>,
}

/// The readable part of a feed.
#[derive(Debug)]
pub(crate) struct Feed {
    /// The releases, in the order of the document.
    pub(crate) items: Vec<Item>,
    /// Descriptions of the items that are damaged, or that may be forged.
    pub(crate) remarks: Vec<String>,
}

impl Feed {
    /// Fetches and reads a feed.
    pub(crate) async fn fetch(wire: &Wire, url: Url, identify: Identify, now: Timestamp) -> Result<Self, Problem> {
        let body = wire.feed(Ask::get(url, "application/rss+xml, text/xml; q=0.9", FEED_BYTES_MAX)).await?;
        let feed = Self::read(&body.bytes, identify).map_err(|reason| Problem::malformed(format!("{}: {reason}", body.url)))?;
        Ok(feed.without_future_dates(now))
    }

    /// Reads a feed. It is an error if the document is truncated, or if it has items and none of them can be read.
    pub(crate) fn read(bytes: &[u8], identify: Identify) -> Result<Self, &'static str> {
        let mut tags = Tags { bytes, offset: 0, has_quoted_item: false };
        tags.find(|tag| tag.name == b"rss").ok_or("not an RSS feed")?;
        let mut collector = Collector::default();
        let mut fields: Option<Fields> = None;
        let mut previous: Option<Tag<'_>> = None;
        for tag in tags.by_ref() {
            // An item lasts until the next one starts, because a description can contain `</item>`.
            if tag.name == b"item" {
                collector.add(fields.replace(Fields::default()), identify);
            } else if let (Some(fields), Some(open)) = (&mut fields, &previous)
                && tag.name.strip_prefix(b"/") == Some(open.name)
            {
                fields.set(open.name, &bytes[open.end..tag.start], identify);
            }
            previous = Some(tag);
        }
        if previous.is_none_or(|last| last.name != b"/rss") {
            return Err("the feed ends too early");
        }
        let has_items = fields.is_some();
        collector.add(fields, identify);
        if tags.has_quoted_item {
            collector.remark("a description in the feed contains an item, which was ignored".to_owned());
        }
        let feed = collector.finish();
        if has_items && feed.newest().is_none() { Err("no item of the feed names a release and its date") } else { Ok(feed) }
    }

    /// Ignores dates in the future, because they would move the cursor past later releases. If all are, this machine's clock is behind.
    fn without_future_dates(mut self, now: Timestamp) -> Self {
        let is_past = |at: &Timestamp| *at <= now.plus(CLOCK_SLACK);
        if self.items.iter().any(|item| item.at.as_ref().is_some_and(is_past)) {
            for item in &mut self.items {
                item.at = item.at.filter(is_past);
            }
        }
        self
    }

    /// The date of the newest item, in Unix seconds.
    pub(crate) fn newest(&self) -> Option<u64> {
        self.dates().max()
    }

    /// The date of the oldest item, in Unix seconds.
    pub(crate) fn oldest(&self) -> Option<u64> {
        self.dates().min()
    }

    fn dates(&self) -> impl Iterator<Item = u64> {
        self.items.iter().filter_map(|item| item.at.map(seconds))
    }

    /// The releases that may be new to a reader who has read up to `since`, in Unix seconds. An item without a date always is.
    pub(crate) fn changes_after(&self, since: u64) -> Vec<Change> {
        let from = since.min(self.newest().unwrap_or(since)).saturating_sub(OVERLAP_SECONDS);
        let is_recent = |item: &Item| item.at.is_some_and(|at| seconds(at) >= from);
        // A description can backdate its own item. If the feed starts with the newest, every item above a recent one is recent too.
        let above = if self.dates().is_sorted() { 0 } else { self.items.iter().rposition(is_recent).unwrap_or(0) };
        let mut versions: BTreeMap<Purl, BTreeSet<String>> = BTreeMap::new();
        for (index, item) in self.items.iter().enumerate() {
            if index < above || item.at.is_none() || is_recent(item) {
                let (package, version) = item.release.clone();
                versions.entry(package).or_default().insert(version);
            }
        }
        versions.into_iter().map(|(package, versions)| Change { package, versions, files: [].into(), serial: None }).collect()
    }
}

/// A time in Unix seconds.
pub(crate) fn seconds(at: Timestamp) -> u64 {
    u64::try_from(at.unix_seconds()).unwrap_or(0)
}

/// The elements of one item. A description can repeat them, but the registry's own come before or after it.
#[derive(Default)]
struct Fields {
    first_link: Option<Release>,
    last_link: Option<Release>,
    name: Option<String>,
    version: Option<String>,
    /// The latest of its dates.
    at: Option<Timestamp>,
}

impl Fields {
    fn set(&mut self, element: &[u8], content: &[u8], identify: Identify) {
        match element {
            b"link" => {
                if let Some(release) = text(content).and_then(|link| release_in(&link, identify)) {
                    self.first_link.get_or_insert_with(|| release.clone());
                    self.last_link = Some(release);
                }
            }
            b"crates:name" => self.name = text(content),
            b"crates:version" => self.version = text(content),
            b"pubDate" => self.at = self.at.max(text(content).and_then(|date| rfc2822(&date))),
            _ => {}
        }
    }

    /// The releases that the item names. An intact item names one.
    fn releases(self, identify: Identify) -> BTreeSet<Release> {
        let named = self.name.zip(self.version).and_then(|(name, version)| identify(&name, &version));
        [self.first_link, self.last_link, named].into_iter().flatten().collect()
    }
}

/// Decodes the content of an element.
fn text(content: &[u8]) -> Option<String> {
    if content.len() > FIELD_BYTES_MAX {
        return None;
    }
    let element = [b"<text>", content, b"</text>"].concat();
    let document = xml::parse(&element).ok()?;
    Some(document.root_element().text()?.trim().to_owned())
}

/// Reads a link that ends with a name and a version.
fn release_in(link: &str, identify: Identify) -> Option<Release> {
    let mut segments = link.trim_end_matches('/').rsplit('/');
    // No other character of a version needs percent-encoding.
    let version = segments.next()?.replace("%21", "!").replace("%2B", "+").replace("%2b", "+");
    identify(segments.next()?, &version)
}

/// Collects the releases at both ends of a feed, and remarks about its items.
#[derive(Default)]
struct Collector {
    start: Vec<Item>,
    end: VecDeque<Item>,
    has_skipped: bool,
    remarks: Vec<String>,
}

impl Collector {
    fn add(&mut self, fields: Option<Fields>, identify: Identify) {
        let Some(fields) = fields else { return };
        let at = fields.at;
        let releases = fields.releases(identify);
        match releases.first() {
            None => {
                let above = self.end.back().or(self.start.last());
                let place = above.map_or_else(|| "at its start".to_owned(), |item| format!("after {}", name(&item.release)));
                self.remark(format!("the feed has an unreadable item {place}, so a release may be missing"));
            }
            Some(release) if releases.len() > 1 || at.is_none() => self.suspect(release),
            Some(_) => {}
        }
        for release in releases {
            self.keep(Item { release, at });
        }
    }

    fn keep(&mut self, item: Item) {
        if self.start.len() < END_RELEASES_MAX {
            return self.start.push(item);
        }
        if self.end.len() == END_RELEASES_MAX {
            self.end.pop_front();
            self.has_skipped = true;
        }
        self.end.push_back(item);
    }

    fn suspect(&mut self, release: &Release) {
        self.remark(format!("the feed's item for {} is damaged or repeated, so a description may have forged items", name(release)));
    }

    fn remark(&mut self, words: String) {
        if self.remarks.len() < REMARKS_MAX && !self.remarks.contains(&words) {
            self.remarks.push(words);
        }
    }

    fn finish(mut self) -> Feed {
        let items: Vec<_> = self.start.drain(..).chain(self.end.drain(..)).collect();
        // A description that forges a complete item splits its own in two, and both halves name its release.
        let mut seen = BTreeSet::new();
        for item in items.iter().filter(|item| !seen.insert(&item.release)) {
            self.suspect(&item.release);
        }
        if self.has_skipped {
            self.remarks.push(format!("the feed is too long: only its first and last {END_RELEASES_MAX} releases were read"));
        }
        Feed { items, remarks: self.remarks }
    }
}

fn name(release: &Release) -> String {
    format!("{}@{}", release.0, release.1)
}

/// A start tag or an end tag, and its place in the document.
struct Tag<'a> {
    /// The name of an end tag starts with a slash.
    name: &'a [u8],
    start: usize,
    end: usize,
}

/// The tags outside of CDATA sections.
struct Tags<'a> {
    bytes: &'a [u8],
    offset: usize,
    /// Whether a CDATA section has contained an item. A description that opens a section could hide other items in it.
    has_quoted_item: bool,
}

impl Tags<'_> {
    /// Skips the rest of a CDATA section. One that does not end before the next one starts is read as markup, so it hides nothing.
    fn skip_cdata(&mut self) {
        let rest = &self.bytes[self.offset..];
        let rest = &rest[..memmem::find(rest, CDATA_START).unwrap_or(rest.len())];
        if let Some(length) = memmem::find(rest, CDATA_END) {
            self.has_quoted_item |= memmem::find(&rest[..length], b"</item>").is_some();
            self.offset += length + CDATA_END.len();
        }
    }
}

impl<'a> Iterator for Tags<'a> {
    type Item = Tag<'a>;

    fn next(&mut self) -> Option<Tag<'a>> {
        loop {
            let start = self.offset + memchr(b'<', &self.bytes[self.offset..])?;
            self.offset = start + 1;
            if self.bytes[start..].starts_with(CDATA_START) {
                self.offset = start + CDATA_START.len();
                self.skip_cdata();
                continue;
            }
            let rest = &self.bytes[self.offset..];
            let length = memchr2(b'<', b'>', rest)?;
            // The start of a comment or a processing instruction is no tag, but tags inside it count.
            if rest[length] == b'>' && !matches!(rest[0], b'!' | b'?') {
                self.offset += length + 1;
                let name = rest[..length].split(u8::is_ascii_whitespace).next().unwrap_or_default();
                return Some(Tag { name, start, end: self.offset });
            }
        }
    }
}
