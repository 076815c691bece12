//! Tables for the rules about version tags. A listing is written as `TAG=COMMIT`, with one hex digit for each commit.
#![expect(clippy::unwrap_used, reason = "tests")]

use super::*;

pub(in crate::actions) fn commit(digit: &str) -> CommitId {
    digit.repeat(40).parse().unwrap()
}

fn listing(text: &str) -> KnownTags {
    KnownTags::of(text.split_whitespace().map(|pair| pair.split_once('=').unwrap()).map(|(tag, at)| (tag.to_owned(), commit(at))))
}

/// Observes the listings in order.
pub(in crate::actions) fn seen(listings: &[&str]) -> Tags {
    let nothing = Tags::observe(KnownTags::default(), KnownTags::default()).unwrap();
    listings.iter().fold(nothing, |tags, text| Tags::observe(listing(text), tags.remembered).unwrap())
}

#[test]
fn a_full_tag_never_moves_and_a_moving_tag_only_to_a_newer_release() {
    let table: [(&[&str], &str); 14] = [
        (&["v1.0.0=a v1=a"], ""),
        (&["v1.0.0=a", "v1.0.0=e"], "v1.0.0"),
        (&["v1.0.0=a", "v1.0.0=e", "v1.0.0=e"], "v1.0.0"),
        (&["v1.0.0=a", "v1.0.0=e", "v1.0.0=a"], ""),
        (&["v1.0.0=a", "", "v1.0.0=e"], "v1.0.0"),
        (&["v1.0.0=a v1=a v1.0=a", "v1.0.0=a v1.0.1=b v1=b v1.0=b"], ""),
        (&["v1.0.0=a v1=a v1.0=a", "v1.0.0=a v1.1.0=b v1=b v1.0=b"], "v1.0"),
        (&["v1.0.0=a v1=a", "v1.0.0=a v1=e"], "v1"),
        (&["v1.0.0=a v1=a", "v1.0.0=a v2.0.0=b v1=b"], "v1"),
        (&["v1.0.0=a v1=a", "v1.0.0=a v1.1.0=b v1=b", "v1.0.0=a v1.1.0=b v1=a"], "v1"),
        (&["v1.0.0=a v1.1.0=b v1=a", "v1.0.0=a v1.1.0=e v1=e"], "v1 v1.1.0"),
        (&["v1.0.0=a v1=a", "v1.0.0=a v1=b", "v1.0.0=a v1.1.0=b v1=b"], ""),
        (&["v1.0.0=a v1.1.0=b v1=c", "v1.0.0=a v1.1.0=b v1=b"], ""),
        (&["v1.0.0=a v1.1.0=b v1=c", "v1.0.0=a v1.1.0=b v1=a"], "v1"),
    ];
    for (listings, expected) in table {
        let tags = seen(listings);
        let moved: Vec<_> = tags.current.0.iter().filter_map(|(tag, at)| tags.move_to(tag, at)).map(|moved| moved.tag).collect();
        assert_eq!(moved.join(" "), expected, "{listings:?}");
    }
}

#[test]
fn the_history_decides_only_in_a_line_that_never_had_a_release() {
    assert_eq!(seen(&["v1=a v2.0.0=c", "v1=b v2.0.0=c"]).moves_without_releases().len(), 1);
    assert_eq!(seen(&["v1=a v1.0.0=a", "v1=b"]).moves_without_releases(), [], "deleting the releases does not relax the rule");
    assert_eq!(seen(&["v1.0.0=a", "v1.0.0=b"]).moves_without_releases(), []);
}

#[test]
fn three_versions_on_a_commit_without_a_branch_count_as_moved() {
    let table = [
        ("v1.0.0=e v1.1.0=e v2.0.0=e", false, true),
        ("v1.0.0=e v1.1.0=e v2.0.0=e", true, false),
        ("v1.0.0=e v1.1.0=e v1=e v1.1=e", false, false),
        ("v1.0.0=e 1.0.0=e v1.0.0-rc.1=e v1.0.0-rc.2=e", false, false),
    ];
    for (listing, is_on_branch, is_moved) in table {
        assert_eq!(seen(&[listing, listing]).suspected_move_to("v1.0.0", &commit("e"), is_on_branch).is_some(), is_moved, "{listing}");
    }
}

#[test]
fn a_commit_is_checked_under_the_named_tag_or_else_its_highest_unmoved_one() {
    let tags = seen(&["v1.0.0=a v1.1.0=a v1.10.0=b v3.0.0=c v4=d", "v1.0.0=a v1.1.0=a v1.10.0=a v3.0.0=e v4=d"]);
    let table = [
        ("a", Some("v1.0.0"), Some("v1.0.0")),
        ("a", Some("v1.10.0"), Some("v1.10.0")),
        ("a", Some("v3.0.0"), Some("v1.1.0")),
        ("a", None, Some("v1.1.0")),
        ("e", None, Some("v3.0.0")),
        ("d", Some("v4"), None),
    ];
    for (at, named, version) in table {
        assert_eq!(tags.canonical(&commit(at), named), version, "{at} {named:?}");
    }
}

#[test]
fn earlier_releases_have_another_commit_and_have_not_moved() {
    let rest = "v1.2.0=1 v1.10.0=2 v2.0.0-rc.2=3 v2.0.0-rc.10=4 v1.12.0=a v2.0.0=a v2=a v3.0.0-rc.1=5";
    let tags = seen(&[&format!("{rest} v1.11.0=b"), &format!("{rest} v1.11.0=e")]);
    let earlier: Vec<_> = tags.earlier(VersionTag::of("v2.0.0"), &commit("a")).into_iter().map(|(tag, _)| tag).collect();
    assert_eq!(earlier, ["v1.10.0", "v1.2.0", "v2.0.0-rc.10", "v2.0.0-rc.2"]);
    assert_eq!(tags.newest(), Some("v2.0.0"));
}

#[test]
fn a_moving_tag_is_behind_only_a_higher_release_of_its_own_line() {
    let tags = seen(&["v1.0.0=a v1.1.0=b v1=a v1.0=a v2.0.0=c v2.1.0-rc.1=d v2=c v3=e"]);
    assert_eq!(["v1", "v1.0", "v2", "v3", "v1.0.0"].map(|tag| tags.is_behind_its_line(tag)), [true, false, false, false, false]);
}

#[test]
fn the_memory_is_bounded_and_refuses_what_is_no_version_tag() {
    let many = KnownTags::of((0..TAGS_MAX).map(|number| (format!("v2.0.{number}"), commit("b"))));
    assert_eq!(Tags::observe(many, listing("v1.0.0=a")).err(), Some(TooManyTags));

    let stored = format!(r#"{{"tags":{{"v1.0.0":"{}"}}}}"#, commit("a"));
    assert_eq!(serde_json::to_string(&listing("v1.0.0=a latest=a")).unwrap(), stored);
    assert_eq!(serde_json::from_str::<KnownTags>(&stored).unwrap(), listing("v1.0.0=a"));
    assert!(serde_json::from_str::<KnownTags>(&stored.replace("v1.0.0", "main")).is_err());
    assert!(serde_json::from_str::<KnownTags>(r#"{"tags":{"v1":"--all"}}"#).is_err());
}
