//! Tests that no description hides a release, and that a forged item is reported.
#![expect(clippy::unwrap_used, reason = "tests")]

use proptest::prelude::*;

use super::*;

const NOW: u64 = 1_700_000_000;
const HOUR: u64 = 3600;

fn identify(name: &str, version: &str) -> Option<Release> {
    let package = format!("pkg:cargo/{name}").parse().ok()?;
    version.starts_with('1').then(|| (package, version.to_owned()))
}

fn link(name: &str) -> String {
    format!("<link>https://registry.example/crates/{name}/1.0.0</link>")
}

fn date(at: u64) -> String {
    let at = jiff::Timestamp::from_second(at.try_into().unwrap()).unwrap();
    format!("<pubDate>{}</pubDate>", at.strftime("%a, %d %b %Y %H:%M:%S +0000"))
}

/// The elements that cargo's registry writes after a description.
fn tail(name: &str, at: u64) -> String {
    format!("{}<crates:name>{name}</crates:name><crates:version>1.0.0</crates:version>", date(at))
}

/// An item whose description is copied into a CDATA section without escaping.
fn item(name: &str, at: u64, description: &[u8]) -> Vec<u8> {
    let before = format!("<item><title>{name}</title>{}<description><![CDATA[", link(name));
    let after = format!("]]></description>{}</item>", tail(name, at));
    [before.as_bytes(), description, after.as_bytes()].concat()
}

fn document(items: &[Vec<u8>]) -> Vec<u8> {
    [b"<?xml version='1.0'?><rss version=\"2.0\"><channel><title>t</title>", items.concat().as_slice(), b"</channel></rss>\n"].concat()
}

fn read(items: &[Vec<u8>]) -> Feed {
    let now = Timestamp::from_unix_seconds(NOW.try_into().unwrap());
    Feed::read(&document(items), identify).unwrap().without_future_dates(now)
}

/// A feed in which an honest release lies between two releases with these descriptions.
fn around_victim(upper: &[u8], lower: &[u8]) -> Feed {
    read(&[item("upper", NOW, upper), item("victim", NOW - 1, b"x"), item("lower", NOW - 2, lower), item("old", NOW - HOUR, b"x")])
}

fn new_names(feed: &Feed, since: u64) -> Vec<String> {
    feed.changes_after(since).iter().map(|change| change.package.name().to_owned()).collect()
}

#[test]
fn a_description_that_breaks_xml_changes_nothing() {
    let oversized = vec![b'a'; 17 << 20];
    let nested = "]]>".to_owned() + &"<a>".repeat(100);
    let descriptions: [&[u8]; 11] = [
        b"\x08\x00",
        b"\xff\xc3",
        "\u{ffff}".as_bytes(),
        b"]]>",
        b"]]>&#8;&#xD800;&unknown;&",
        b"]]></channel></rss>",
        b"]]><!DOCTYPE a><x:y z='",
        b"<![CDATA[",
        b"a <link> tag",
        nested.as_bytes(),
        &oversized,
    ];
    for (number, description) in descriptions.into_iter().enumerate() {
        let feed = around_victim(description, b"x");
        assert_eq!(new_names(&feed, NOW - 2), ["lower", "upper", "victim"], "{number}");
        assert_eq!((feed.newest(), feed.remarks.len()), (Some(NOW), 0), "{number}");
    }
}

#[test]
fn two_descriptions_cannot_hide_the_items_between_them() {
    for (open, close) in [("<!--", "-->"), ("<?hide ", "?>"), ("<a b='", "'/>"), ("<a>", "</a>"), ("<![CDATA[", "]]>")] {
        let feed = around_victim(format!("]]>{open}").as_bytes(), format!("{close}<![CDATA[").as_bytes());
        assert_eq!(new_names(&feed, NOW - 2), ["lower", "upper", "victim"], "{open}");
    }
}

#[test]
fn a_forged_item_is_reported_and_hides_no_release() {
    for at in [NOW - 9 * HOUR, NOW + 9 * HOUR] {
        let forged = format!("<item>{}{}</item>", link("forged"), tail("forged", at));
        let description = format!("]]></description>{}</item>{forged}<item>{}<description><![CDATA[", tail("upper", at), link("upper"));
        let feed = around_victim(description.as_bytes(), b"x");
        assert_eq!(new_names(&feed, NOW - 2), ["forged", "lower", "upper", "victim"]);
        assert_eq!(feed.newest(), Some(NOW));
        assert!(matches!(feed.remarks.as_slice(), [remark] if remark.contains("pkg:cargo/upper@1.0.0")), "{:?}", feed.remarks);
    }
}

#[test]
fn an_item_inside_an_intact_description_is_reported_and_ignored() {
    let feed = around_victim(format!("<item>{}{}</item>", link("forged"), date(NOW)).as_bytes(), b"x");
    assert_eq!(new_names(&feed, NOW - 2), ["lower", "upper", "victim"]);
    assert_eq!(feed.remarks, ["a description in the feed contains an item, which was ignored"]);
}

#[test]
fn a_backdated_item_is_new_and_an_old_item_of_an_ascending_feed_is_not() {
    let backdated = [item("backdated", NOW - HOUR, b""), item("recent", NOW, b""), item("old", NOW - HOUR, b"")];
    assert_eq!(new_names(&read(&backdated), NOW), ["backdated", "recent"]);
    assert_eq!(new_names(&read(&backdated[..2]), NOW), ["recent"]);
}

#[test]
fn an_unreadable_item_is_reported_and_an_undated_one_is_new() {
    let undated = format!("<item>{}<pubDate>\u{8}</pubDate></item>", link("undated"));
    let feed = read(&[item("first", NOW, b""), b"<item><link>x</link></item>".to_vec(), undated.into_bytes()]);
    assert_eq!(new_names(&feed, NOW), ["first", "undated"]);
    assert!(feed.remarks[0].contains("unreadable item after pkg:cargo/first@1.0.0"), "{:?}", feed.remarks);
    assert!(feed.remarks[1].contains("pkg:cargo/undated@1.0.0 is damaged"), "{:?}", feed.remarks);
}

#[test]
fn a_flood_of_forged_items_leaves_the_real_ones() {
    let forged: Vec<_> = (0..10_000).map(|number| format!("<item>{}</item>", link(&format!("forged{number}")))).collect();
    let feed = around_victim(b"x", format!("]]>{}", forged.concat()).as_bytes());
    let names = new_names(&feed, NOW - 2);
    assert!(["lower", "upper", "victim"].iter().all(|name| names.iter().any(|other| other == name)));
    assert_eq!(feed.items.len(), 2 * END_RELEASES_MAX);
    assert!(feed.remarks.last().unwrap().contains("too long"));
}

#[test]
fn a_slow_clock_or_a_cursor_in_the_future_hides_nothing() {
    let ahead = read(&[item("new", NOW + 3 * HOUR, b""), item("old", NOW + 2 * HOUR, b"")]);
    assert_eq!(ahead.newest(), Some(NOW + 3 * HOUR));
    assert_eq!(new_names(&ahead, NOW + 99 * HOUR), ["new"]);
}

#[test]
fn a_truncated_feed_is_an_error() {
    let whole = document(&[item("first", NOW, b"</rss>"), item("second", NOW, b"")]);
    let after_description = memmem::find(&whole, CDATA_END).unwrap() + CDATA_END.len();
    for length in [0, after_description, whole.len() - 3] {
        assert!(Feed::read(&whole[..length], identify).is_err(), "{length}");
    }
}

fn hostile_description() -> impl Strategy<Value = String> {
    let markup = ["]]>", "<![CDATA[", "<!--", "-->", "<item>", "</item>", "</description>", "</rss>", "<link>", "<pubDate>", "<", "]", "'"];
    let mut parts = markup.map(str::to_owned).to_vec();
    parts.extend([link("victim"), link("forged"), tail("upper", 1), tail("lower", NOW + HOUR), date(1)]);
    prop::collection::vec(prop::sample::select(parts), 0..12).prop_map(|parts| parts.concat())
}

proptest! {
    #[test]
    fn every_real_release_is_new_whatever_the_descriptions_are(upper in hostile_description(), lower in hostile_description()) {
        let feed = around_victim(upper.as_bytes(), lower.as_bytes());
        let names = new_names(&feed, NOW - 2);
        prop_assert!(["lower", "upper", "victim"].iter().all(|name| names.iter().any(|other| other == name)), "{names:?}");
        prop_assert!(feed.newest() <= Some(NOW));
        prop_assert!(!names.iter().any(|name| name == "forged") || !feed.remarks.is_empty());
    }
}
