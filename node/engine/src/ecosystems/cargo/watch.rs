//! Watches cargo registries through their RSS feed of updates and their sparse index.

use std::time::SystemTime;

use quorate_proto::{Purl, Timestamp};
use quorate_registries::cargo::index::{CrateName, INDEX_BYTES_MAX, Line, parse_whole};
use quorate_registries::secret;
use serde::Deserialize;
use url::Url;

use crate::changes::listing::{Artifact, Currency, Listing, Page, Position, Reading};
use crate::changes::problem::{Kind, Problem};
use crate::changes::rss::{Feed, Item, Release};
use crate::changes::wire::{Answer, Ask, Wire};

const CONFIG_BYTES_MAX: u64 = 64 << 10;
/// Longest version in a feed, in bytes.
const VERSION_BYTES_MAX: usize = 200;

/// A registry to watch.
#[derive(Clone, Debug)]
pub struct Cargo {
    /// The base address of its sparse index, ending in a slash.
    pub index: Url,
    /// The address of its feed of updates. Without one, the index's `config.json` says where to look.
    pub updates: Option<Url>,
    /// The `repository_url` for package URLs, if this is not the default registry.
    pub repository: Option<String>,
}

impl Cargo {
    /// Fetches the feed of updates. It always shows only the latest updates, whatever `since` is.
    pub async fn poll(&self, wire: &Wire, since: Option<&Position>) -> Result<Page, Problem> {
        Ok(self.read(wire, since).await?.page)
    }

    /// The same, with remarks about damaged items.
    pub async fn read(&self, wire: &Wire, since: Option<&Position>) -> Result<Reading, Problem> {
        let url = match &self.updates {
            Some(url) => url.clone(),
            None => self.find_updates(wire).await?,
        };
        let feed = Feed::fetch(wire, url, identify, SystemTime::now().into()).await?;
        Ok(Reading { page: page(&feed, since), remarks: feed.remarks })
    }

    async fn find_updates(&self, wire: &Wire) -> Result<Url, Problem> {
        let url = self.index.join("config.json").map_err(|error| Problem::malformed(error.to_string()))?;
        let body = wire.feed(Ask::get(url, "application/json", CONFIG_BYTES_MAX)).await?;
        let config: IndexConfig =
            serde_json::from_slice(&body.bytes).map_err(|error| Problem::malformed(format!("{}: {error}", body.url)))?;
        config.updates(&self.index).ok_or_else(|| Problem::new(Kind::Absent, format!("{} leads to no feed of this registry", body.url)))
    }

    /// Fetches the releases of a crate; `None` if they did not change since `validator`.
    pub async fn look(&self, wire: &Wire, package: &Purl, validator: Option<String>) -> Result<Option<(Listing, Option<String>)>, Problem> {
        let name: CrateName = package.name().parse().map_err(|_| Problem::malformed(format!("{package} does not name a valid crate")))?;
        let url = self.index.join(&name.index_path()).map_err(|error| Problem::malformed(error.to_string()))?;
        let Answer::Body(body) = wire.ask(&Ask { validator, ..Ask::get(url, "text/plain", INDEX_BYTES_MAX) }).await? else {
            return Ok(None);
        };
        let lines = parse_whole(&body.bytes, &name).map_err(|reason| Problem::malformed(format!("{}: {reason}", body.url)))?;
        Ok(Some((listing(&lines, self.repository.as_deref()), body.validator)))
    }
}

/// The addresses in an index's `config.json`.
#[derive(Deserialize)]
struct IndexConfig {
    dl: String,
    api: Option<Url>,
}

impl IndexConfig {
    /// The usual address of the feed: `rss/updates.xml` beside the downloads, if those are on a host of the index's owner.
    ///
    /// That is the index's own host, or a sibling if both stand directly below the host of the API. A mirror that names another
    /// registry's downloads gets no feed.
    fn updates(&self, index: &Url) -> Option<Url> {
        let downloads = secret::stripped(self.dl.trim_end_matches('/').parse().ok().filter(|_| !self.dl.contains('{'))?);
        let parent = |url: &Url| Some(url.domain()?.split_once('.')?.1.to_owned());
        let is_below_api = |url: &Url| self.api.as_ref().and_then(Url::domain).is_some_and(|api| parent(url).as_deref() == Some(api));
        let is_sibling = [index, &downloads].into_iter().all(|url| url.scheme() == "https" && is_below_api(url));
        let is_own = downloads.origin() == index.origin() || (is_sibling && secret::header(index).is_none());
        downloads.join("rss/updates.xml").ok().filter(|_| is_own)
    }
}

/// One release in a feed of updates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Update {
    /// The crate.
    pub package: Purl,
    /// Its version.
    pub version: String,
    /// When it was published.
    pub at: Timestamp,
}

/// Selects the updates that are new to a reader who has read up to `since`.
fn page(feed: &Feed, since: Option<&Position>) -> Page {
    let since = since.map(|since| since.number);
    let end = Position::at(feed.newest().or(since).unwrap_or(0));
    let changes = since.map_or_default(|since| feed.changes_after(since));
    Page { oldest: feed.oldest(), changes, ..Page::ending_at(end) }
}

/// Reads an RSS 2.0 feed of updates. Crate and version are in `crates:name` and `crates:version`, or at the end
/// of the link.
///
/// Items without a crate, version or time are skipped, and [`Cargo::read`] reports them. It is an error if no item is left.
pub fn updates(bytes: &[u8]) -> Result<Vec<Update>, String> {
    let update = |item: Item| Some(Update { package: item.release.0, version: item.release.1, at: item.at? });
    Ok(Feed::read(bytes, identify)?.items.into_iter().filter_map(update).collect())
}

fn identify(name: &str, version: &str) -> Option<Release> {
    let package = format!("pkg:cargo/{name}").parse().ok()?;
    (name.parse::<CrateName>().is_ok() && is_version(version)).then(|| (package, version.to_owned()))
}

/// The files of all releases in a crate's index file.
pub fn listing(lines: &[Line], repository: Option<&str>) -> Listing {
    let newest = lines.iter().filter(|line| !line.is_yanked && line.version.pre.is_empty()).map(|line| &line.version).max();
    let newest = newest.or_else(|| Some(&lines.last()?.version));
    let artifact = |line: &Line| {
        let package: Purl = format!("pkg:cargo/{}@{}", line.name, line.version.to_string().replace('+', "%2B")).parse().ok()?;
        Some(Artifact {
            package: repository.map_or(package.clone(), |url| package.in_repository(url)),
            file: line.file_name()?,
            checksum: format!("sha256:{}", line.checksum.to_hex()),
            published_at: line.published_at,
            currency: if Some(&line.version) == newest { Currency::Current } else { Currency::Past },
        })
    };
    Listing { artifacts: lines.iter().filter_map(artifact).collect(), serial: None }
}

fn is_version(version: &str) -> bool {
    (1..=VERSION_BYTES_MAX).contains(&version.len())
        && version.bytes().all(|b| b.is_ascii_alphanumeric() || b".-+".contains(&b))
        && version.starts_with(|c: char| c.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_feed_of_updates_names_crates_versions_and_times() {
        let item = |inside: &str| {
            format!(
                "<rss version=\"2.0\" xmlns:crates=\"x\"><channel><title>t</title><item>{inside}<pubDate>Tue, 14 Nov 2023 22:13:20 +0000</pubDate></item></channel></rss>"
            )
        };
        let expected = Update {
            package: "pkg:cargo/itoa".parse().unwrap(),
            version: "1.0.15".to_owned(),
            at: Timestamp::from_unix_seconds(1_700_000_000),
        };
        for inside in [
            "<title>New crate version published: itoa v1.0.15</title><link>https://registry.example/crates/itoa/1.0.15</link>",
            "<link>x</link><crates:name>itoa</crates:name><crates:version>1.0.15</crates:version>",
        ] {
            assert_eq!(updates(item(inside).as_bytes()).unwrap(), std::slice::from_ref(&expected));
        }
        assert_eq!(updates(b"<rss><channel/></rss>").unwrap(), []);
        for text in
            [item("<link>x</link>"), "<html/>".to_owned(), "<rss><channel><item><link>a/b/1.0.0</link></item></channel></rss>".to_owned()]
        {
            assert!(updates(text.as_bytes()).is_err(), "{text}");
        }
    }

    #[test]
    fn the_feed_lies_beside_the_downloads_of_the_registrys_own_hosts() {
        let (api, files) = (Some("https://registry.example"), "https://files.registry.example/crates");
        for (index, dl, api, expected) in [
            ("https://index.registry.example/", files, api, Some("https://files.registry.example/rss/updates.xml")),
            ("http://own.example/c/index/", "http://me:word@own.example/c/crates/", None, Some("http://own.example/c/rss/updates.xml")),
            ("https://index.mirror.example/", files, api, None),
            ("https://index.registry.example/", files, None, None),
            ("https://index.registry.example/", "https://files.stranger.example/crates", api, None),
            ("https://me:word@locked.registry.example/", files, api, None),
            ("http://own.example/", "http://own.example/{crate}/{version}", None, None),
        ] {
            let config = IndexConfig { dl: dl.to_owned(), api: api.map(|api| api.parse().unwrap()) };
            let updates = config.updates(&secret::parted(index.parse().unwrap()));
            assert_eq!(updates.as_ref().map(Url::as_str), expected, "{index} {dl}");
        }
    }

    #[test]
    fn a_window_says_how_far_it_reaches_back_and_repeats_a_little() {
        let at = |seconds: i64| Item {
            release: (format!("pkg:cargo/c{seconds}").parse().unwrap(), "1.0.0".into()),
            at: Some(Timestamp::from_unix_seconds(seconds)),
        };
        let feed = |items| Feed { items, remarks: Vec::new() };
        let window = feed(vec![at(3000), at(2500), at(1000)]);
        assert_eq!(page(&window, None).changes, [], "what was there when the watch began");
        let page = page(&window, Some(&Position::at(3000)));
        assert_eq!(page.changes.iter().map(|change| change.package.name()).collect::<Vec<_>>(), ["c2500", "c3000"]);
        assert_eq!((page.oldest, page.next.number), (Some(1000), 3000));
        assert_eq!(super::page(&feed(Vec::new()), Some(&Position::at(5))).next.number, 5);
    }

    #[test]
    fn an_index_file_lists_one_file_per_release() {
        let sum = "0".repeat(64);
        let line =
            |version: &str, more: &str| format!("{{\"name\":\"Demo\",\"vers\":\"{version}\",\"cksum\":\"{sum}\",\"deps\":[]{more}}}\n");
        let text = line("2.0.0", "")
            + &line("1.0.10", "")
            + &line("2.1.0", ",\"yanked\":true")
            + &line("3.0.0-rc.1+x", ",\"pubtime\":\"2025-01-01T00:00:00Z\"");
        let read = |text: &str| parse_whole(text.as_bytes(), &"demo".parse().unwrap());
        let listing = listing(&read(&text).unwrap(), None);
        let current: Vec<_> = listing.artifacts.iter().filter(|a| a.currency == Currency::Current).map(|a| a.file.to_string()).collect();
        assert_eq!(current, ["Demo-2.0.0.crate"]);
        assert_eq!(listing.artifacts[3].package.to_string(), "pkg:cargo/Demo@3.0.0-rc.1%2Bx");
        for text in [line("1.0.0", "").replace("Demo", "other"), line("1.0.0", "").replace("00", "x"), "{".to_owned(), line("../1", "")] {
            assert!(read(&text).is_err(), "{text}");
        }
    }
}
