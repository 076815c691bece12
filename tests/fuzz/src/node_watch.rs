//! Feeds of registries: XML-RPC changelogs, change feeds, RSS, and the indexes of Go, Maven and Debian suites. The first byte
//! selects the parser.

use std::time::Duration;

use quorate_node::archive::release::ReleaseFile;
use quorate_node::cargo::watch as cargo;
use quorate_node::changes::listing::{Artifact, Position};
use quorate_node::changes::wire;
use quorate_node::changes::xml::{Piece, Reader};
use quorate_node::deb::watch as debian;
use quorate_node::golang::watch::index as modules;
use quorate_node::maven::watch::index as maven;
use quorate_node::npm::watch as npm;
use quorate_node::pypi::watch::{self as pypi, changelog};
use quorate_node::watch::store;
use quorate_proto::Timestamp;
use quorate_registries::cargo::index::parse_whole;
use quorate_registries::npm::packument;

pub(super) fn run(bytes: &[u8]) {
    let Some((kind, bytes)) = bytes.split_first() else { return };
    let text = String::from_utf8_lossy(bytes);
    match kind % 7 {
        0 => pieces(bytes),
        1 => {
            let _ = changelog::last_serial(bytes);
            let changes = changelog::entries(bytes).map(|entries| (entries.len(), changelog::changes(&entries)));
            assert!(changes.is_ok_and(|(entries, changes)| changes.len() <= entries) || changelog::entries(bytes).is_err());
        }
        2 => {
            let _ = npm::database(bytes);
            let _ = modules::entries(bytes);
            assert!(npm::changes(bytes).is_ok_and(|page| page.changes.len() <= page.rows) || npm::changes(bytes).is_err());
            let document = packument::parse(bytes, &"https://registry.example/demo".parse().expect("an address"));
            let listing = document.and_then(|document| npm::listing(&document, &"demo".parse().expect("a name"), None));
            plain(listing.iter().flat_map(|listing| &listing.artifacts));
        }
        3 => {
            let _ = cargo::updates(bytes);
            description(bytes);
            let lines = parse_whole(bytes, &"demo".parse().expect("a name"));
            if let Ok(lines) = &lines {
                plain(&cargo::listing(lines, None).artifacts);
            }
        }
        4 => {
            let _ = pypi::projects(bytes);
            let base = "https://registry.example/simple/demo/".parse().expect("an address");
            let listing = pypi::listing(bytes, &base, &"demo".parse().expect("a name"), None);
            plain(listing.iter().flat_map(|listing| &listing.artifacts));
        }
        5 => {
            let _ = maven::Properties::parse(bytes);
            assert!(maven::changes(bytes, &Position::at(0)).iter().flatten().all(|change| !change.versions.is_empty()));
            let _ = ReleaseFile::parse(&text).map(|release| release.packages("main/binary-amd64"));
            plain(debian::artifacts(bytes, "debian", None).iter().flatten());
        }
        _ => times(bytes, &text),
    }
}

/// No description hides a release or its date, even if the registry copies it into the feed without escaping.
fn description(text: &[u8]) {
    let item = |name: &str| {
        let start = format!("<item><link>https://registry.example/crates/{name}/1.0.0</link><description><![CDATA[");
        let names = format!("<crates:name>{name}</crates:name><crates:version>1.0.0</crates:version>");
        let end = format!("]]></description><pubDate>Tue, 14 Nov 2023 22:13:20 +0000</pubDate>{names}</item>");
        [start.as_bytes(), text, end.as_bytes()].concat()
    };
    let feed = [b"<rss><channel>".to_vec(), item("upper"), item("lower"), b"</channel></rss>".to_vec()].concat();
    let updates = cargo::updates(&feed).expect("a feed");
    for name in ["upper", "lower"] {
        assert!(updates.iter().any(|update| update.package.name() == name && update.at.unix_seconds() >= 1_700_000_000), "{name}");
    }
}

/// Every element that begins also ends, in the right order.
fn pieces(bytes: &[u8]) {
    let Ok(mut reader) = Reader::new(bytes) else { return };
    let mut open = Vec::new();
    loop {
        match reader.piece() {
            Ok(Some(Piece::Open(name))) => open.push(name),
            Ok(Some(Piece::Close(name))) => assert_eq!(open.pop(), Some(name)),
            Ok(Some(Piece::Text(text))) => assert!(text.len() <= bytes.len() && !open.is_empty()),
            Ok(None) => break assert!(open.is_empty()),
            Err(error) => break assert!(error.offset <= bytes.len()),
        }
    }
}

/// A file that becomes a job has one version, and its package URL survives a round trip.
fn plain<'a>(artifacts: impl IntoIterator<Item = &'a Artifact>) {
    for artifact in artifacts {
        assert!(artifact.package.version().is_some(), "{}", artifact.package);
        assert_eq!(artifact.package.to_string().parse().as_ref(), Ok(&artifact.package));
        assert_eq!(artifact.key(), artifact.clone().key());
    }
}

/// The pause that a registry asks for is kept, up to one day.
fn times(bytes: &[u8], text: &str) {
    let now = Timestamp::from_unix_seconds(1_700_000_000);
    if let Some(then) = wire::retry_after(text, now) {
        assert!(then >= now && then <= now.plus(Duration::from_hours(24)));
    }
    if let Some(state) = store::read_state(bytes) {
        let again = serde_json::to_vec(&state).expect("JSON");
        assert!(store::read_state(&again).is_some());
    }
}
