//! Watches npm registries through their changes feed and their package documents.

use std::collections::BTreeMap;

use quorate_proto::Purl;
use quorate_registries::npm::PackageName;
use quorate_registries::npm::SCOPES;
use quorate_registries::npm::packument::Packument;
use quorate_registries::npm::packument::{self, Entry, word};
use serde::Deserialize;
use serde_json::Value;
use url::Url;

use crate::changes::listing::{Artifact, Change, Currency, Listing, Page, Position, Rest};
use crate::changes::problem::{Kind, Problem};
use crate::changes::wire::{Answer, Ask, Body, Wire};

const ACCEPT_BRIEF: &str = "application/vnd.npm.install-v1+json; q=1.0, application/json; q=0.8";
const ACCEPT_FULL: &str = "application/json";
/// Rows per request.
pub const ROWS: usize = 1000;
/// Largest page of the feed, in bytes. A row has about 150 bytes.
const CHANGES_BYTES_MAX: u64 = 16 << 20;
/// Largest package document, in bytes. The largest one seen has about 100 MiB.
const PACKUMENT_BYTES_MAX: u64 = 256 << 20;
/// Longest sequence token of the feed, in bytes.
const SEQUENCE_BYTES_MAX: usize = 4096;

/// A registry to watch.
#[derive(Clone, Debug)]
pub struct Npm {
    /// Its base address, ending in a slash.
    pub registry: Url,
    /// The base address of the database with the changes feed, ending in a slash.
    pub changes: Url,
    /// The `repository_url` for package URLs, if this is not the default registry.
    pub repository: Option<String>,
}

impl Npm {
    /// Fetches the changes after `since`. Without `since`, only finds the end of the feed.
    pub async fn poll(&self, wire: &Wire, since: Option<&Position>) -> Result<Page, Problem> {
        let Some(since) = since else { return self.end(wire).await.map(Page::ending_at) };
        let mut url = self.feed()?;
        url.query_pairs_mut().append_pair("since", &since.token).append_pair("limit", &ROWS.to_string());
        let body = wire.body(&Ask::get(url, ACCEPT_FULL, CHANGES_BYTES_MAX)).await?;
        let mut changes = changes(&body.bytes).map_err(|reason| wrong(&body, &reason))?;
        changes.changes.retain(|change| self.is_in_feed(&change.package));
        let is_full = changes.rows >= ROWS;
        // A full page ends at its last row: `last_seq` may already be further, which would skip changes.
        let next = if is_full { changes.last_row.unwrap_or(changes.last) } else { changes.last };
        // An empty page can also mean that the feed was reset and now ends before `since`. The head tells the cases apart.
        let head = if changes.rows == 0 { self.head(wire).await.ok() } else { None };
        let rest = if is_full { Rest::More } else { Rest::Nothing };
        Ok(Page { head, changes: changes.changes, rest, ..Page::ending_at(next) })
    }

    /// Whether the feed is about a package. A scope with its own registry has other packages than the feed's of the same name.
    pub fn is_in_feed(&self, package: &Purl) -> bool {
        SCOPES.get(package.namespace().trim_start_matches('@')).is_none_or(|own| *own == self.registry)
    }

    /// Finds the end of the feed, from the database or else from an empty page of the feed.
    async fn end(&self, wire: &Wire) -> Result<Position, Problem> {
        match self.head(wire).await {
            Err(problem) if matches!(problem.kind, Kind::Absent | Kind::Malformed) => {}
            head => return head,
        }
        let mut url = self.feed()?;
        url.query_pairs_mut().append_pair("since", "now").append_pair("limit", "1");
        let body = wire.body(&Ask::get(url, ACCEPT_FULL, CHANGES_BYTES_MAX)).await?;
        changes(&body.bytes).map(|changes| changes.last).map_err(|reason| wrong(&body, &reason))
    }

    async fn head(&self, wire: &Wire) -> Result<Position, Problem> {
        let body = wire.body(&Ask::get(self.changes.clone(), ACCEPT_FULL, CHANGES_BYTES_MAX)).await?;
        database(&body.bytes).map_err(|reason| wrong(&body, &reason))
    }

    /// Fetches the files of a package. Documents with publication times are much larger, so they are fetched only on request.
    pub async fn look(
        &self,
        wire: &Wire,
        package: &Purl,
        validator: Option<String>,
        full: Times,
    ) -> Result<Option<(Listing, Option<String>)>, Problem> {
        let name = PackageName::of(package).map_err(|error| Problem::malformed(error.to_string()))?;
        let own = name.scope().and_then(|scope| SCOPES.get(scope)).filter(|_| self.repository.is_none());
        let url = own.unwrap_or(&self.registry).join(&name.encoded()).map_err(|error| Problem::malformed(error.to_string()))?;
        let accept = if full == Times::Needed { ACCEPT_FULL } else { ACCEPT_BRIEF };
        let Answer::Body(body) = wire.ask(&Ask { validator, ..Ask::get(url, accept, PACKUMENT_BYTES_MAX) }).await? else { return Ok(None) };
        let listing = packument::parse(&body.bytes, &body.url).and_then(|document| listing(&document, &name, self.repository.as_deref()));
        Ok(Some((listing.map_err(|reason| wrong(&body, &reason))?, body.validator)))
    }

    /// People also configure the URL of the feed itself, in place of its database's.
    fn feed(&self) -> Result<Url, Problem> {
        let part = if self.changes.path().ends_with("/_changes/") { "../_changes" } else { "_changes" };
        self.changes.join(part).map_err(|error| Problem::malformed(error.to_string()))
    }
}

/// Selects whether publication times are fetched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Times {
    /// Fetch the full document.
    Needed,
    /// Fetch the abbreviated document.
    Unneeded,
}

/// A page of the feed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Changes {
    /// Packages that changed.
    pub changes: Vec<Change>,
    /// The number of all rows, including those that are not packages.
    pub rows: usize,
    /// The position of the last row.
    pub last_row: Option<Position>,
    /// The position from which the server wants the next request.
    pub last: Position,
}

/// Reads a page of `_changes`. The serial of a change is the revision of its package.
/// Skips deletions and rows whose id is not a package name.
pub fn changes(bytes: &[u8]) -> Result<Changes, String> {
    #[derive(Deserialize)]
    struct Feed {
        results: Vec<Row>,
        last_seq: Value,
    }
    #[derive(Deserialize)]
    struct Row {
        seq: Value,
        id: String,
        #[serde(default)]
        deleted: bool,
        #[serde(default)]
        changes: Value,
    }
    let feed: Feed = serde_json::from_slice(bytes).map_err(|error| format!("the changes feed cannot be read: {error}"))?;
    let mut changes: BTreeMap<Purl, Change> = BTreeMap::new();
    let mut last_row = None;
    for row in &feed.results {
        last_row = Some(position(&row.seq)?);
        let package = row.id.parse::<PackageName>().ok().and_then(|name| name.package());
        if let Some(package) = package.filter(|_| !row.deleted) {
            changes.insert(
                package.clone(),
                Change { package, versions: [].into(), files: [].into(), serial: packument::revision(&row.changes[0]["rev"]) },
            );
        }
    }
    let last = position(&feed.last_seq)?;
    Ok(Changes { changes: changes.into_values().collect(), rows: feed.results.len(), last_row, last })
}

/// Reads the end of the feed from the database's description.
pub fn database(bytes: &[u8]) -> Result<Position, String> {
    #[derive(Deserialize)]
    struct Database {
        update_seq: Value,
    }
    let database: Database =
        serde_json::from_slice(bytes).map_err(|error| format!("the description of the database cannot be read: {error}"))?;
    position(&database.update_seq)
}

/// Reads a position: a number, or a number followed by a hyphen and text for the server.
fn position(value: &Value) -> Result<Position, String> {
    match value {
        Value::Number(number) => {
            number.as_u64().map(Position::at).ok_or_else(|| format!("{number} is not a valid position in the changes feed"))
        }
        Value::String(text) if text.len() <= SEQUENCE_BYTES_MAX => {
            let digits = text.split('-').next().unwrap_or_default();
            let number = digits.parse().map_err(|_| "a position in the changes feed does not begin with a number".to_owned())?;
            Ok(Position { number, token: text.clone() })
        }
        _ => Err("a position in the changes feed is neither a number nor a short text".to_owned()),
    }
}

/// The files in a package document.
pub fn listing(document: &Packument, name: &PackageName, repository: Option<&str>) -> Result<Listing, String> {
    if document.name.as_deref() != Some(name.as_str()) {
        return Err(format!("the document describes {:.200}, not {name}", document.name.as_deref().unwrap_or("nothing")));
    }
    let latest = document.tags.get("latest");
    let artifact = |(version, entry): (&String, &Entry)| {
        let package = name.purl(version)?;
        let checksum = word(&entry.dist.integrity).map(str::to_owned).or_else(|| Some(format!("sha1:{}", word(&entry.dist.shasum)?)));
        Some(Artifact {
            package: repository.map_or(package.clone(), |url| package.in_repository(url)),
            // `https://…/@scope/name/-/name-1.0.0.tgz`
            file: document.tarball(entry)?.path_segments()?.next_back()?.parse().ok()?,
            checksum: checksum.unwrap_or_default(),
            published_at: document.times.get(version).copied(),
            currency: if Some(version) == latest { Currency::Current } else { Currency::Past },
        })
    };
    Ok(Listing { artifacts: document.versions.iter().filter_map(artifact).collect(), serial: document.revision })
}

fn wrong(body: &Body, reason: &str) -> Problem {
    Problem::malformed(format!("{}: {reason}", body.url))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_address_of_the_feed_serves_as_that_of_its_database() {
        for changes in ["https://registry.example/db/", "https://registry.example/db/_changes/"] {
            let npm = Npm { registry: "https://registry.example/".parse().unwrap(), changes: changes.parse().unwrap(), repository: None };
            assert_eq!(npm.feed().unwrap().as_str(), "https://registry.example/db/_changes");
        }
    }

    #[test]
    fn a_page_of_changes_names_packages_and_the_place_behind_it() {
        let page = br#"{"results":[{"seq":3,"id":"left-pad","changes":[{"rev":"1-x"}]},{"seq":"4-abc","id":"@scope/name","changes":[]},
            {"seq":5,"id":"_design/app","changes":[]},{"seq":6,"id":"gone","changes":[],"deleted":true},{"seq":7,"id":"../../etc","changes":[]},
            {"seq":8,"id":"JSONStream","changes":[]}],"last_seq":8}"#;
        let changes = changes(page).unwrap();
        let names: Vec<_> = changes.changes.iter().map(|change| change.package.to_string()).collect();
        assert_eq!(names, ["pkg:npm/JSONStream", "pkg:npm/left-pad", "pkg:npm/%40scope/name"]);
        assert_eq!((changes.rows, changes.last.number), (6, 8));
        assert_eq!(changes.changes.iter().map(|change| change.serial).collect::<Vec<_>>(), [None, Some(1), None]);
        for page in
            [&br#"{"results":[],"last_seq":-1}"#[..], br#"{"results":[]}"#, br#"{"results":[{"seq":1,"id":"a"}],"last_seq":1"#, b"<html>"]
        {
            assert!(super::changes(page).is_err());
        }
        assert_eq!(
            database(br#"{"db_name":"registry","update_seq":"12-xyz"}"#).unwrap(),
            Position { number: 12, token: "12-xyz".to_owned() }
        );
    }

    #[test]
    fn a_packument_lists_one_file_a_version() {
        let text = br#"{"name":"@scope/name","_rev":"7-ab","dist-tags":{"latest":"1.0.1"},"versions":{
            "1.0.0":{"dist":{"tarball":"https://registry.example/@scope/name/-/name-1.0.0.tgz","shasum":"00"}},
            "1.0.1":{"dist":{"tarball":"https://registry.example/@scope/name/-/name-1.0.1.tgz","integrity":"sha512-xx"}},
            "1.0.2+b":{}},"time":{"created":"2020-01-01T00:00:00.000Z","1.0.1":"2020-01-02T00:00:00.000Z"}}"#;
        let document = packument::parse(text, &"https://registry.example/".parse().unwrap()).unwrap();
        let listing = listing(&document, &"@scope/name".parse().unwrap(), None).unwrap();
        let all: Vec<_> =
            listing.artifacts.iter().map(|a| (a.package.to_string(), a.file.as_str(), a.checksum.as_str(), a.currency)).collect();
        assert_eq!(
            all,
            [
                ("pkg:npm/%40scope/name@1.0.0".to_owned(), "name-1.0.0.tgz", "sha1:00", Currency::Past),
                ("pkg:npm/%40scope/name@1.0.1".to_owned(), "name-1.0.1.tgz", "sha512-xx", Currency::Current)
            ]
        );
        assert_eq!(listing.artifacts[1].published_at.unwrap().unix_seconds(), 1_577_923_200);
        assert_eq!(listing.serial, Some(7));
        assert!(super::listing(&document, &"other".parse().unwrap(), None).unwrap_err().contains("not other"));
    }
}
