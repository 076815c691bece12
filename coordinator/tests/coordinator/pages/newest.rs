//! Which release speaks for a package on its page and in its badge, and when none does.

use std::time::{Duration, SystemTime};

use quorate_proto::result::Outcome;
use quorate_proto::source_comparison::CodeStatus;
use quorate_proto::{ArtifactId, Timestamp};

use super::decisions::{Scene, decisions};
use crate::comparisons::{accept, checked};
use crate::fixture::{Network, Node, artifact, backdoored, identical};
use crate::harness::Place;
use crate::shared::text;

impl Scene {
    /// Lets all operators rebuild a release, and waits for its verdict. `days_ago` is `None` if the registry gives no upload time.
    async fn upload(&mut self, file: &ArtifactId, outcome: Outcome, days_ago: Option<i64>) {
        let state = if outcome == identical(file) { "reproduced" } else { "suspect" };
        let uploaded = days_ago.map(|days| Timestamp::from_unix_seconds(self.network.now.unix_seconds() - days * 86_400));
        let sign = |node: &mut Node| node.sign_with(file, outcome.clone(), |result| result.registry.published_at = uploaded);
        let items: Vec<_> = self.network.nodes.iter_mut().map(sign).collect();
        self.running.submit(&items).await.unwrap();
        self.running.await_state(&file.digest, state).await;
    }

    async fn upload_honest(&mut self, name: &str, version: &str, days_ago: Option<i64>) {
        let file = artifact(name, version, "");
        self.upload(&file, identical(&file), days_ago).await;
    }

    async fn upload_hijacked(&mut self, name: &str, version: &str, days_ago: Option<i64>) {
        let file = artifact(name, version, "");
        self.upload(&file, backdoored(&file, None), days_ago).await;
    }

    /// Returns the text in the badge of a package.
    async fn badge(&self, name: &str) -> String {
        let image = text(&self.running, &format!("/badge/pkg:pypi/{name}")).await;
        image.split_once("aria-label=\"quorate: ").unwrap().1.split_once('"').unwrap().0.to_owned()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_package_begins_with_its_newest_release_although_only_an_older_one_was_rebuilt() {
    let mut scene = Scene::start().await;
    let [old, new] = ["1.9", "1.10"].map(|version| artifact("shop", version, version));
    scene.say(3, &old, &identical(&old), None).await;
    scene.compare(3, &new, CodeStatus::Unexplained).await;
    let page = scene.page("/package/pkg:pypi/shop").await;
    assert!(page.contains("Newest release: 1.10") && decisions(&page) == ["fail", "fail", "pass"], "{page}");

    // An installer passes over a pre-release, so an honest one must not hide the hijack.
    let early = artifact("shop", "2.0rc1", "2.0rc1");
    scene.say(3, &early, &identical(&early), None).await;
    let page = scene.page("/package/pkg:pypi/shop").await;
    assert!(page.contains("Newest release: 1.10") && decisions(&page) == ["fail", "pass", "fail", "pass"], "{page}");
    assert_eq!(scene.badge("shop").await, "1.10 fail");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flagged_release_speaks_for_its_package_if_it_was_uploaded_after_the_highest() {
    let mut scene = Scene::start().await;
    for (name, highest_days_ago, hijacked, hijacked_days_ago, shown) in [
        ("lower", Some(20), "1.1", Some(10), "1.1 fail"),
        ("early", Some(20), "4.0rc1", Some(10), "4.0rc1 fail"),
        ("mended", Some(10), "1.1", Some(20), "3.0 pass"),
        ("undated", None, "1.1", Some(20), "newest release unknown"),
        ("timeless", Some(10), "1.1", None, "newest release unknown"),
    ] {
        scene.upload_honest(name, "3.0", highest_days_ago).await;
        scene.upload_hijacked(name, hijacked, hijacked_days_ago).await;
        assert_eq!(scene.badge(name).await, shown, "{name}");
    }
    let page = scene.page("/package/pkg:pypi/timeless").await;
    assert!(page.contains("a held or failed release may have been uploaded after") && decisions(&page) == ["pass", "fail"], "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_upload_speaks_for_its_package_as_soon_as_comparisons_hold_it() {
    let mut scene = Scene::start().await;
    for (name, later, status, shown) in [
        ("hijacked", "1.1", CodeStatus::Unexplained, "1.1 fail"),
        ("generated", "1.1", CodeStatus::Unchecked, "1.1 hold"),
        ("backported", "1.1", CodeStatus::Checked, "3.0 pass"),
        ("nightly", "4.0.dev1", CodeStatus::Unchecked, "3.0 pass"),
    ] {
        scene.upload_honest(name, "3.0", Some(20)).await;
        scene.compare(3, &artifact(name, later, ""), status).await;
        assert_eq!(scene.badge(name).await, shown, "{name}");
    }
    assert!(scene.page("/package/pkg:pypi/nightly").await.contains("also has 1 held or failed release"));
    scene.upload_honest("generated", "3.1", Some(0)).await;
    assert_eq!(scene.badge("generated").await, "3.1 pass");
}

#[tokio::test(flavor = "multi_thread")]
async fn verdicts_on_older_releases_cannot_hide_a_flagged_later_upload() {
    let mut scene = Scene::start().await;
    scene.upload_honest("shop", "3.0", Some(20)).await;
    scene.upload_hijacked("shop", "1.0", Some(10)).await;
    for minor in 1..20 {
        scene.upload_hijacked("shop", &format!("2.{minor}"), Some(30)).await;
    }
    assert_eq!(scene.badge("shop").await, "1.0 fail");
    scene.upload_hijacked("shop", "2.20", Some(30)).await;
    assert_eq!(scene.badge("shop").await, "newest release unknown");

    // Verdicts from before an upload do not count towards the limit, so the next honest release ends the doubt.
    tokio::time::sleep(Duration::from_secs(1)).await;
    scene.network.now = Timestamp::from(SystemTime::now());
    scene.upload_honest("shop", "3.1", Some(0)).await;
    assert_eq!(scene.badge("shop").await, "3.1 pass");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_advisory_speaks_for_a_package_only_if_operators_have_seen_the_later_upload() {
    let network = Network::new(5);
    let advisory = |name| format!("\n[[advisory]]\nid = \"{name}\"\npackage = \"pkg:pypi/{name}@1.1\"\nreason = \"a worm\"\n");
    let place = Place::new(&[network.policy(3), advisory("seen"), advisory("unseen")].concat());
    let mut scene = Scene { running: place.start().await, network, place };
    scene.compare(3, &artifact("seen", "1.1", ""), CodeStatus::Checked).await;
    for (name, shown) in [("seen", "1.1 fail"), ("unseen", "3.0 pass")] {
        scene.upload_honest(name, "3.0", Some(20)).await;
        assert_eq!(scene.badge(name).await, shown);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_package_with_over_a_thousand_releases_has_no_newest() {
    let mut scene = Scene::start().await;
    scene.upload_honest("nightly", "2.0", Some(0)).await;
    let compare = |minor| checked(&scene.network.nodes[0], &artifact("nightly", &format!("1.{minor}"), ""), 5);
    for batch in (0..1_000).map(compare).collect::<Vec<_>>().chunks(200) {
        accept(&scene.running, batch).await;
    }
    assert_eq!(scene.badge("nightly").await, "2.0 pass");
    accept(&scene.running, &[compare(1_000)]).await;
    assert_eq!(scene.badge("nightly").await, "newest release unknown");
    assert!(scene.page("/package/pkg:pypi/nightly").await.contains("this package has too many releases"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_newest_release_is_found_behind_a_thousand_files_of_older_ones() {
    let mut scene = Scene::start().await;
    // The store orders a package's releases by their hashes, and that of 2.0 comes after that of 1.0.
    let wheel = |number| {
        let mut file = artifact("wheels", "1.0", &format!("{number}"));
        file.slot.file = format!("wheels-1.0-{number}-py3-none-any.whl").parse().unwrap();
        file
    };
    for batch in (0..1_010).map(wheel).collect::<Vec<_>>().chunks(101) {
        let items: Vec<_> = batch.iter().map(|file| scene.network.nodes[0].sign(file, identical(file))).collect();
        scene.running.submit(&items).await.unwrap();
    }
    let newest = artifact("wheels", "2.0", "2.0");
    scene.say(3, &newest, &backdoored(&newest, None), None).await;
    assert_eq!(scene.badge("wheels").await, "2.0 fail");
}
