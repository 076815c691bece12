//! Serves the feeds of five registries in their real formats, each at the address that follows from its registry. The pages list what was
//! announced. There are no files.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use quorate_proto::{Digest, PackageType as Kind, Purl, Timestamp};
use serde_json::{Map, Value, json};
use tokio::sync::oneshot;

use crate::registries::server::gzip;

/// A server on a thread of its own. It ends with this value.
pub(crate) struct Feeds {
    world: Arc<Mutex<World>>,
    _stop: oneshot::Sender<()>,
}

struct World {
    base: String,
    releases: Vec<Release>,
    /// Whether Python's index has an RSS feed and a list of projects in place of XML-RPC.
    lacks_xmlrpc: bool,
    /// The path and status of each request.
    requests: Vec<(String, StatusCode)>,
}

struct Release {
    package: Purl,
    file: String,
    at: Timestamp,
    description: String,
}

impl Feeds {
    pub(crate) fn start() -> Self {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let base = format!("http://{}", listener.local_addr().unwrap());
        let world = Arc::new(Mutex::new(World { base, releases: Vec::new(), lacks_xmlrpc: false, requests: Vec::new() }));
        let (router, (stop, stopped)) = (Router::new().fallback(answer).with_state(Arc::clone(&world)), oneshot::channel());
        std::thread::spawn(move || {
            tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
                tokio::spawn(axum::serve(tokio::net::TcpListener::from_std(listener).unwrap(), router).into_future());
                let _ = stopped.await;
            });
        });
        Self { world, _stop: stop }
    }

    /// The address of a registry.
    pub(crate) fn registry(&self, kind: Kind) -> String {
        format!("{}/{}/", self.world.lock().unwrap().base, if kind == Kind::Pypi { "pypi/simple" } else { kind.as_str() })
    }

    /// The address of a registry's feed.
    pub(crate) fn url(&self, kind: Kind) -> String {
        self.world.lock().unwrap().base.clone() + feed_path(kind)
    }

    /// Adds a release to its feed. Only Python's names the file.
    pub(crate) fn announce(&self, release: &str, file: &str) {
        self.announce_described(release, file, "");
    }

    /// The same with a description, which RSS feeds copy without escaping.
    pub(crate) fn announce_described(&self, release: &str, file: &str, description: &str) {
        let at = SystemTime::now().into();
        let release = Release { package: release.parse().unwrap(), file: file.to_owned(), at, description: description.to_owned() };
        self.world.lock().unwrap().releases.push(release);
    }

    /// Ends the XML-RPC interface of Python's index.
    pub(crate) fn end_xmlrpc(&self) {
        self.world.lock().unwrap().lacks_xmlrpc = true;
    }

    /// The number of requests for the list of Python's projects.
    pub(crate) fn project_lists(&self) -> usize {
        self.world.lock().unwrap().requests.iter().filter(|(path, _)| path == "/pypi/simple/").count()
    }

    /// The number of requests for a feed.
    pub(crate) fn requests(&self, kind: Kind) -> usize {
        self.statuses(feed_path(kind)).len()
    }

    /// The statuses of all requests whose path begins so.
    pub(crate) fn statuses(&self, path: &str) -> Vec<StatusCode> {
        self.world.lock().unwrap().requests.iter().filter(|(own, _)| own.starts_with(path)).map(|(_, status)| *status).collect()
    }
}

fn feed_path(kind: Kind) -> &'static str {
    match kind {
        Kind::Pypi => "/pypi/pypi",
        // Like the public one, it is not at the registry's address.
        Kind::Npm => "/replica/",
        Kind::Cargo => "/cargo/rss/updates.xml",
        Kind::Golang => "/golang/index",
        Kind::Maven => "/maven/.index/",
        Kind::Deb => panic!("an archive is its own feed"),
    }
}

async fn answer(State(world): State<Arc<Mutex<World>>>, uri: Uri, headers: HeaderMap, call: String) -> Response {
    let mut world = world.lock().unwrap();
    let since = url::form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()).find(|(key, _)| key == "since");
    let body = world.feed(uri.path(), &since.unwrap_or_default().1, &call).or_else(|| world.page(uri.path()).map(String::into_bytes));
    let response = match body.map(|body| (format!("\"{}\"", Digest::of(&body).to_hex()), body)) {
        None => StatusCode::NOT_FOUND.into_response(),
        Some((tag, _)) if headers.get("if-none-match").is_some_and(|own| *own == *tag) => StatusCode::NOT_MODIFIED.into_response(),
        Some((tag, body)) => ([("etag", tag)], body).into_response(),
    };
    world.requests.push((uri.path().to_owned(), response.status()));
    response
}

impl World {
    fn of(&self, kind: Kind) -> Vec<&Release> {
        self.releases.iter().filter(|release| release.package.kind() == Some(kind)).collect()
    }

    fn feed(&self, path: &str, since: &str, call: &str) -> Option<Vec<u8>> {
        let (npm, maven) = (self.of(Kind::Npm), self.of(Kind::Maven));
        // Each release of Maven has a chunk.
        if let Some(chunk) = path.strip_prefix("/maven/.index/nexus-maven-repository-index.").and_then(|name| name.strip_suffix(".gz")) {
            let Release { package, at, .. } = maven.get(chunk.parse::<usize>().ok()? - 1)?;
            return Some(maven_chunk(&[&format!("{}|{}|{}", package.namespace(), package.name(), package.version()?)], *at));
        }
        let text = match path {
            "/pypi/pypi" if !self.lacks_xmlrpc => changelog(&self.of(Kind::Pypi), call),
            "/pypi/rss/updates.xml" if self.lacks_xmlrpc => latest_two(&self.of(Kind::Pypi)),
            "/pypi/simple/" if self.lacks_xmlrpc => projects(&self.of(Kind::Pypi)),
            "/replica/" => json!({ "db_name": "registry", "update_seq": npm.len() }).to_string(),
            "/replica/_changes" => {
                let row =
                    |(seq, release): (usize, &&Release)| json!({ "seq": seq, "id": release.package.path(), "changes": [{ "rev": "1-a" }] });
                let rows: Vec<_> = (1..).zip(&npm).skip(since.parse().ok()?).map(row).collect();
                json!({ "results": rows, "last_seq": npm.len() }).to_string()
            }
            "/cargo/rss/updates.xml" => updates(&self.of(Kind::Cargo)),
            "/golang/index" => {
                let since: Timestamp = since.parse().ok()?;
                let line = |release: &Release| go_entry(&release.package.path(), release.version(), release.at);
                self.of(Kind::Golang).into_iter().filter(|release| release.at >= since).map(line).collect()
            }
            "/maven/.index/nexus-maven-repository-index.properties" => {
                maven_properties(maven.len() as u64, maven.last().map_or(Timestamp::from_unix_seconds(1_700_000_000), |last| last.at))
            }
            _ => return None,
        };
        Some(text.into_bytes())
    }

    fn page(&self, path: &str) -> Option<String> {
        if path == "/cargo/config.json" {
            return Some(json!({ "dl": format!("{}/cargo/crates", self.base) }).to_string());
        }
        let kind = Kind::from_name(path.split('/').nth(1)?)?;
        let all: Vec<_> = self.of(kind).into_iter().filter(|release| path.split('/').any(|part| part == release.package.name())).collect();
        let (newest, all) = (all.last()?, all.iter());
        let name = newest.package.name();
        Some(match kind {
            Kind::Pypi => {
                let files: Vec<_> = all.map(|release| json!({ "filename": release.file, "url": release.file, "hashes": {} })).collect();
                json!({ "meta": { "api-version": "1.1" }, "name": name, "files": files }).to_string()
            }
            Kind::Npm => {
                let dist = |release: &Release| json!({ "dist": { "tarball": format!("{}/{}", self.base, release.file), "shasum": "00" } });
                let versions: Map<String, Value> = all.map(|release| (release.version().to_owned(), dist(release))).collect();
                json!({ "name": name, "dist-tags": { "latest": newest.version() }, "versions": versions }).to_string()
            }
            Kind::Cargo => {
                let line = |release: &&Release| json!({ "name": name, "vers": release.version(), "cksum": "0".repeat(64), "deps": [] });
                all.map(|release| line(release).to_string() + "\n").collect()
            }
            Kind::Golang => all.map(|release| release.version().to_owned() + "\n").collect(),
            Kind::Maven if path.ends_with("/maven-metadata.xml") => {
                let versions: String = all.flat_map(|release| ["<version>", release.version(), "</version>"]).collect();
                format!("<metadata><versioning><versions>{versions}</versions></versioning></metadata>")
            }
            Kind::Maven => format!("<project><artifactId>{name}</artifactId><packaging>pom</packaging></project>"),
            Kind::Deb => return None,
        })
    }
}

impl Release {
    fn version(&self) -> &str {
        self.package.version().unwrap()
    }
}

fn changelog(releases: &[&Release], call: &str) -> String {
    let mut value = format!("<int>{}</int>", releases.len());
    if let Some(since) = call.split_once("<int>").and_then(|(_, rest)| rest.split('<').next()?.parse().ok()) {
        let mut rows = String::new();
        for (serial, release) in (1..).zip(releases).skip(since) {
            let (name, version, at, file) = (release.package.name(), release.version(), release.at.unix_seconds(), &release.file);
            let text = |text: &str| format!("<value><string>{text}</string></value>");
            let number = |number: i64| format!("<value><int>{number}</int></value>");
            let fields = [text(name), text(version), number(at), text(&format!("add py3 file {file}")), number(serial)].concat();
            write!(rows, "<value><array><data>{fields}</data></array></value>").unwrap();
        }
        value = format!("<array><data>{rows}</data></array>");
    }
    format!("<?xml version='1.0'?><methodResponse><params><param><value>{value}</value></param></params></methodResponse>")
}

/// The RSS feed of a Python index, with a window of two releases.
fn latest_two(releases: &[&Release]) -> String {
    let mut items = String::new();
    for release in releases.iter().rev().take(2) {
        let link = format!("<link>https://registry.example/project/{}/{}/</link>", release.package.name(), release.version());
        let date = formatted(release.at, "%a, %d %b %Y %H:%M:%S GMT");
        write!(items, "<item>{link}<description>{}</description><pubDate>{date}</pubDate></item>", release.description).unwrap();
    }
    format!("<rss version=\"2.0\"><channel>{items}</channel></rss>")
}

fn projects(releases: &[&Release]) -> String {
    let serials: BTreeMap<_, _> = releases.iter().map(|release| release.package.name()).zip(1..).collect();
    let rows: Vec<_> = serials.iter().map(|(name, serial)| json!({ "name": name, "_last-serial": serial })).collect();
    json!({ "meta": { "api-version": "1.1", "_last-serial": releases.len() }, "projects": rows }).to_string()
}

fn updates(releases: &[&Release]) -> String {
    let mut items = String::new();
    for release in releases.iter().rev() {
        let (name, version, date) = (release.package.name(), release.version(), formatted(release.at, "%a, %d %b %Y %H:%M:%S +0000"));
        let own = format!("<crates:name>{name}</crates:name><crates:version>{version}</crates:version>");
        let title = format!("<title>New crate version published: {name} v{version}</title>");
        let link = format!("<link>https://registry.example/crates/{name}/{version}</link>");
        let description = format!("<description><![CDATA[{}]]></description>", release.description);
        write!(items, "<item>{title}{link}{description}<pubDate>{date}</pubDate>{own}</item>").unwrap();
    }
    format!("<rss version=\"2.0\" xmlns:crates=\"https://registry.example/\"><channel><title>updates</title>{items}</channel></rss>")
}

/// One line of Go's index.
pub(crate) fn go_entry(module: &str, version: &str, at: Timestamp) -> String {
    json!({ "Path": module, "Version": version, "Timestamp": at }).to_string() + "\n"
}

/// The properties of a Maven index that has the chunks from 1 to `last`.
pub(crate) fn maven_properties(last: u64, at: Timestamp) -> String {
    let time = formatted(at, "%Y%m%d%H%M%S.000 +0000");
    let mut text =
        format!("nexus.index.id=central\nnexus.index.chain-id=1318\nnexus.index.timestamp={time}\nnexus.index.last-incremental={last}\n");
    for back in 0..last {
        writeln!(text, "nexus.index.incremental-{back}={}", last - back).unwrap();
    }
    text
}

/// A chunk of a Maven index with these releases, each as `group|artifact|version`.
pub(crate) fn maven_chunk(releases: &[&str], at: Timestamp) -> Vec<u8> {
    let time_ms = at.unix_seconds() * 1000;
    let mut bytes = [&[1][..], &time_ms.to_be_bytes()].concat();
    for release in releases {
        bytes.extend(3_u32.to_be_bytes());
        for (name, value) in [(b'u', format!("{release}|NA")), (b'm', time_ms.to_string()), (b'i', format!("jar|{time_ms}|100|1|0|1|jar"))]
        {
            // The flags, and a name of one letter.
            bytes.extend([4, 0, 1, name]);
            bytes.extend(u32::try_from(value.len()).unwrap().to_be_bytes());
            bytes.extend(value.bytes());
        }
    }
    gzip(&bytes)
}

fn formatted(at: Timestamp, format: &str) -> String {
    jiff::Timestamp::from_second(at.unix_seconds()).unwrap().strftime(format).to_string()
}
