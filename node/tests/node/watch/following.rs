//! The watches of a node follow the registries that its network asks for, drive a list by the feed, and say what they cannot see.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use axum::http::StatusCode;
use quorate_node::queue::{Lane, Queue};
use quorate_node::watch::settings::WatchConfig;
use quorate_node::watch::source::{Places, registry_address};
use quorate_node::watch::{self, IsSigned, Watches};
use quorate_proto::PackageType as Kind;
use quorate_proto::network::WatchList;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::watch::feeds::Feeds;

const WITH_FEED: [Kind; 5] = [Kind::Pypi, Kind::Npm, Kind::Cargo, Kind::Golang, Kind::Maven];

/// A data folder, and the registries that its watches use.
struct Scene {
    dir: TempDir,
    queue: Queue,
    feeds: Feeds,
    places: Places,
}

impl Scene {
    fn new(watch: WatchConfig) -> Self {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let (dir, feeds) = (tempfile::tempdir().unwrap(), Feeds::start());
        let registries = WITH_FEED.map(|kind| (kind.as_str().to_owned(), feeds.registry(kind))).into();
        Self { queue: Queue::open(dir.path()).unwrap(), dir, feeds, places: Places { watch, registries, python: "python3".into() } }
    }

    /// A network's list that names only the feed of npm.
    fn list(&self) -> WatchList {
        WatchList { feeds: [("npm".to_owned(), self.feeds.url(Kind::Npm))].into(), ..WatchList::default() }
    }

    fn start(&self, list: &WatchList) -> Watches {
        let is_signed: IsSigned = Arc::new(|_| false);
        Watches::start_with(list, self.dir.path(), &self.places, &self.queue, &is_signed).unwrap()
    }

    /// Announces a version of `demo` in these registries, and returns the releases.
    fn announce(&self, kinds: &[Kind], version: &str) -> BTreeSet<String> {
        let release = |kind: &Kind| match kind {
            Kind::Golang => format!("pkg:golang/forge.example/team/demo@v{version}"),
            Kind::Maven => format!("pkg:maven/org.example/demo@{version}"),
            kind => format!("pkg:{}/demo@{version}", kind.as_str()),
        };
        kinds.iter().map(release).inspect(|release| self.feeds.announce(release, &format!("demo-{version}.tar.gz"))).collect()
    }

    fn jobs(&self, lane: Lane) -> BTreeSet<String> {
        let pending = self.queue.pending(SystemTime::now().into()).unwrap();
        pending.iter().filter(|pending| pending.lane == lane).map(|pending| pending.job.package.to_string()).collect()
    }

    fn status(&self) -> Value {
        serde_json::from_str(&watch::status(self.dir.path()).unwrap().render_json()).unwrap()
    }

    fn text(&self) -> String {
        watch::status(self.dir.path()).unwrap().render_human()
    }

    /// The number of watches in the status with this property.
    fn count(&self, has: impl Fn(&Value) -> bool) -> usize {
        self.status()["watches"].as_array().unwrap().iter().filter(|watch| has(watch)).count()
    }

    async fn until(&self, what: &str, reached: impl Fn() -> bool) {
        let began = Instant::now();
        while !reached() {
            assert!(began.elapsed() < quorate_tests::PATIENCE, "waited in vain for {what}\n{}", self.text());
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}

#[tokio::test]
async fn registries_are_followed_whole_while_the_network_asks_and_the_owner_allows() {
    let scene = Scene::new(WatchConfig { network_registries: WITH_FEED.into(), every_seconds: 1, ..WatchConfig::default() });
    let list = WatchList { registries: Kind::ALL.into(), ..scene.list() };
    let work = scene.places.watch.work(Some(&list)).unwrap();
    assert!(work.contains("5 whole registries (pypi, npm, cargo, golang, maven); the network asks for all of deb"), "{work}");
    assert!(WatchConfig::default().work(Some(&list)).unwrap_err().contains("watch.network_registries"));
    let mut watches = scene.start(&list);
    scene.until("cursors", || scene.count(|watch| watch["whole"] == true && !watch["cursor"].is_null()) == 5).await;
    assert_eq!(scene.text().matches("warning: Maven Central").count(), 1);
    assert_eq!(scene.status()["notAllowed"], json!(["deb"]));
    scene.feeds.announce("pkg:golang/forge.example/team/demo@v0.0.0-20180830191138-d8f796af33cc", "");
    let mut expected = scene.announce(&WITH_FEED, "1.0.0");
    scene.until("a job of each registry", || scene.jobs(Lane::Feed) == expected).await;
    scene.until("a conditional poll", || scene.feeds.statuses("/cargo/rss/").ends_with(&[StatusCode::NOT_MODIFIED])).await;
    assert_eq!(["/npm/", "/cargo/de/", "/golang/forge"].map(|page| scene.feeds.statuses(page).len()), [1, 1, 0]);
    assert!(watches.health().iter().all(|health| health.failing.is_none()), "{:?}", watches.health());

    watches.stop().await;
    assert_eq!((scene.start(&scene.list()).health().len(), scene.count(|watch| watch["stopped"] == true)), (0, 5));
    scene.announce(&[Kind::Maven], "2.0.0");
    let _watches = scene.start(&WatchList { registries: [Kind::Maven].into(), ..scene.list() });
    scene.until("a new cursor", || scene.count(|watch| watch["cursor"]["token"] == "2 1318") == 1).await;
    expected.extend(scene.announce(&[Kind::Maven], "3.0.0"));
    scene.until("only the release of the time in which Maven was followed", || scene.jobs(Lane::Feed) == expected).await;
}

#[tokio::test]
async fn descriptions_and_file_names_neither_blind_a_feed_nor_hide_a_release() {
    let scene = Scene::new(WatchConfig { feeds: vec![Kind::Pypi, Kind::Cargo], feed_seconds: 1, ..WatchConfig::default() });
    let _watches = scene.start(&WatchList::default());
    scene.until("cursors", || scene.count(|watch| !watch["cursor"].is_null()) == 2).await;
    let forged = "]]></description><crates:name>forged</crates:name><crates:version>1.0.0</crates:version>\
                  <pubDate>Fri, 01 Jan 2100 00:00:00 GMT</pubDate></item><item><description><![CDATA[";
    let descriptions = [("control", "\u{8}"), ("closer", "--><![CDATA["), ("victim", ""), ("opener", "]]><!--"), ("forger", forged)];
    let mut expected = BTreeSet::new();
    for (name, description) in descriptions {
        let release = format!("pkg:cargo/{name}@1.0.0");
        scene.feeds.announce_described(&release, "", description);
        expected.insert(release);
    }
    scene.feeds.announce("pkg:pypi/broken@1.0", "]]><\u{8}");
    expected.extend(scene.announce(&[Kind::Pypi], "1.0.0"));
    scene.until("every real release", || scene.jobs(Lane::Feed) == expected).await;
    let remarks = ["the changelog has an unreadable entry", "pkg:cargo/forged@1.0.0"];
    scene.until("both remarks", || remarks.iter().all(|remark| scene.text().contains(remark))).await;
    expected.extend(scene.announce(&[Kind::Pypi, Kind::Cargo], "2.0.0"));
    scene.until("the next releases", || scene.jobs(Lane::Feed) == expected).await;
    assert_eq!(scene.count(|watch| watch["ok"] == true), 2, "{}", scene.text());
}

#[tokio::test]
async fn pypi_without_xmlrpc_is_followed_by_rss_and_the_list_fills_an_overflow() {
    let mut scene = Scene::new(WatchConfig { feeds: vec![Kind::Pypi], feed_seconds: 1, every_seconds: 3600, ..WatchConfig::default() });
    let feeds = &scene.feeds;
    let publish = |name: &str| {
        let release = format!("pkg:pypi/{name}@1.0");
        feeds.announce_described(&release, &format!("{name}-1.0.tar.gz"), "\u{8}&#8;]]>");
        release
    };
    feeds.end_xmlrpc();
    let mut watches = scene.start(&WatchList::default());
    scene.until("a cursor", || scene.count(|watch| !watch["cursor"].is_null()) == 1).await;
    let mut expected = BTreeSet::from([publish("first")]);
    scene.until("the release in the feed", || scene.jobs(Lane::Feed) == expected).await;
    let polls = feeds.statuses("/pypi/rss/").len();
    scene.until("further polls", || feeds.statuses("/pypi/rss/").len() > polls + 1).await;
    assert_eq!((feeds.project_lists(), feeds.statuses("/pypi/simple/first/").len()), (1, 1));

    watches.stop().await;
    expected.extend(["a", "b", "c", "d", "e"].map(publish));
    scene.places.watch.every_seconds = 1;
    let _watches = scene.start(&WatchList::default());
    scene.until("the releases that have left the feed", || scene.jobs(Lane::Feed) == expected).await;
}

#[tokio::test]
async fn listed_packages_come_by_the_feed_and_a_missing_one_is_named() {
    let scene = Scene::new(WatchConfig { feed_seconds: 1, ..WatchConfig::default() });
    let fresh = &WITH_FEED[..4];
    let mut expected = scene.announce(&WITH_FEED, "1.0.0");
    let listed = expected.iter().map(|release| release.split('@').next().unwrap()).chain(["pkg:pypi/dmeo"]);
    let watches = scene.start(&WatchList { packages: listed.map(|text| text.parse().unwrap()).collect(), ..scene.list() });
    scene.until("the backlog", || scene.jobs(Lane::Watched) == expected && scene.count(|watch| watch["ok"] == true) == 5).await;
    scene.feeds.announce("pkg:npm/unlisted@1.0.0", "unlisted-1.0.0.tgz");
    // The next turn of these packages is in five minutes.
    expected.extend(scene.announce(fresh, "1.1.0"));
    scene.until("the new releases", || scene.jobs(Lane::Watched) == expected).await;
    assert_eq!((scene.jobs(Lane::Feed).len(), scene.feeds.statuses("/npm/unlisted").len(), scene.feeds.requests(Kind::Maven)), (0, 0, 0));
    assert_eq!(scene.count(|watch| watch["missing"] == json!(["pkg:pypi/dmeo"])), 1);
    assert!(scene.text().contains("the registry lacks pkg:pypi/dmeo"), "{}", scene.text());
    let told: Vec<_> = watches.health().into_iter().map(|health| (health.missing, health.failing)).collect();
    assert_eq!(told, [(1, None), (0, None), (0, None), (0, None), (0, None)]);
}

#[tokio::test]
async fn a_watch_fails_without_an_address_a_feed_any_page_or_its_files() {
    let packages = ["pkg:cargo/demo", "pkg:pypi/a", "pkg:pypi/b", "pkg:pypi/c", "pkg:maven/org.example/demo"];
    let packages = packages.map(|text| text.parse().unwrap()).into();
    let mut scene = Scene::new(WatchConfig { packages, feeds: vec![Kind::Npm], ..WatchConfig::default() });
    scene.places.registries.insert("cargo".to_owned(), "no address".to_owned());
    assert!(registry_address(Kind::Cargo, &scene.places).await.is_err());
    let address = registry_address(Kind::Maven, &scene.places).await.unwrap().to_string();
    let damaged = watch::store::Watched { kind: "maven".to_owned(), address, suite: None }.file_stem();
    std::fs::create_dir_all(scene.dir.path().join("watch")).unwrap();
    std::fs::write(scene.dir.path().join(format!("watch/{damaged}.json")), "{").unwrap();
    let watches = scene.start(&WatchList::default());
    scene.until("four failures", || watches.health().iter().all(|health| health.failing.is_some())).await;
    let reasons = [
        "serves none of the packages",
        "has no address, and the registry does not serve one: set `watch.npm.changes_url`",
        "is not an http",
        "is damaged",
    ];
    assert_eq!((watches.health().len(), scene.count(|watch| watch["ok"] == false)), (4, 4));
    for (health, reason) in watches.health().iter().zip(reasons) {
        assert!(health.failing.as_ref().unwrap().contains(reason) && scene.text().contains(reason), "{health:?}\n{}", scene.text());
    }
}
