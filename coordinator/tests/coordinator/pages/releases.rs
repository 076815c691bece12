//! A release has one decision on every page, whether it was compared or rebuilt, and the front page says what the network is worth.

use std::time::Duration;

use quorate_proto::ArtifactId;
use quorate_proto::account::Conclusion;
use quorate_proto::declaration::Declaration;
use quorate_proto::result::uncounted::UNCOUNTED_BUILD;
use quorate_proto::result::{Assist, RebuildResult};
use quorate_proto::source_comparison::CodeStatus;
use quorate_proto::track_record::{Departure, DepartureKind, Weight};
use quorate_tests::accounts::{account, departing, no_source};
use quorate_tests::compared::findings;
use quorate_tests::vouch;

use super::decisions::{Scene, decisions};
use crate::comparisons::{accept, checked, signed};
use crate::declarations::{declare, person};
use crate::fixture::{Network, artifact, backdoored, identical};
use crate::harness::Place;
use crate::reports::{post, report};
use crate::shared::{command, text, until};

impl Scene {
    /// Lets the first operators compare a file that was uploaded ten minutes ago.
    pub(super) async fn compare(&self, operators: usize, file: &ArtifactId, status: CodeStatus) {
        let items: Vec<_> = self.network.nodes.iter().take(operators).map(|node| signed(node, file, findings(status), 5)).collect();
        accept(&self.running, &items).await;
    }

    async fn shows(&self, path: &str, words: &str) {
        until(words, async || self.page(path).await.contains(words)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_package_the_release_and_the_badge_give_the_decision_of_a_scan() {
    let mut scene = Scene::start().await;
    let file = |name| artifact(name, "1.0", name);
    for (name, operators, status) in [
        ("checked", 3, CodeStatus::Checked),
        ("sampled", 3, CodeStatus::Checked),
        ("few", 2, CodeStatus::Checked),
        ("generated", 3, CodeStatus::Unchecked),
        ("verified", 3, CodeStatus::Unchecked),
        ("hidden", 3, CodeStatus::Checked),
        ("called", 3, CodeStatus::Checked),
        ("hijacked", 3, CodeStatus::Unexplained),
        ("doubted", 1, CodeStatus::Unexplained),
        ("cleared", 3, CodeStatus::Unexplained),
    ] {
        scene.compare(operators, &file(name), status).await;
    }
    for (name, operators) in [("sampled", 1), ("verified", 3), ("cleared", 3), ("framed", 3)] {
        scene.say(operators, &file(name), &identical(&file(name)), None).await;
    }
    for (name, operators) in [("hidden", 3), ("called", 1)] {
        scene.say(operators, &file(name), &backdoored(&file(name), None), None).await;
    }
    // One operator flags other bytes under the name of a verified file.
    scene.compare(1, &artifact("framed", "1.0", "invented"), CodeStatus::Unexplained).await;
    let mut risky = findings(CodeStatus::Checked);
    risky.account = departing(risky.account, vec![Departure::new(Weight::Notable, DepartureKind::InstallScript).about("setup.py")]);
    let items: Vec<_> = scene.network.nodes.iter().map(|node| signed(node, &file("risky"), risky.clone(), 5)).collect();
    accept(&scene.running, &items).await;

    for (name, decision, words) in [
        ("checked", "pass", "Compared by alpha, bravo, charlie"),
        ("sampled", "pass", "Rebuilt by alpha<"),
        ("few", "hold", "Too few operators"),
        ("generated", "hold", "not checked: <code>sample/main.py"),
        ("verified", "pass", "an inferred recipe"),
        ("hidden", "fail", "Push the tag."),
        ("called", "hold", "See the evidence"),
        ("hijacked", "fail", "unexplained: <code>sample/main.py"),
        ("doubted", "hold", "flagged by 1 of 1"),
        ("cleared", "pass", "Rebuilt by alpha, bravo, charlie"),
        ("framed", "pass", "Rebuilt by alpha, bravo, charlie"),
        ("risky", "hold", "install script: setup.py"),
    ] {
        for path in [format!("/package/pkg:pypi/{name}"), format!("/package/pkg:pypi/{name}@1.0")] {
            let page = scene.page(&path).await;
            assert!(decisions(&page) == [decision; 2] && page.contains(words), "{path} is not {decision} with `{words}`: {page}");
        }
        assert!(text(&scene.running, &format!("/badge/pkg:pypi/{name}")).await.contains(&format!(">1.0 {decision}<")), "{name}");
    }
    assert!(scene.page(&format!("/artifact/{}", file("sampled").digest)).await.contains("the whole release</a> gives <strong>Pass"));
    assert!(text(&scene.running, "/badge/pkg:pypi/unknown").await.contains(">not checked<"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_front_page_counts_the_watch_list_and_the_operators_that_work() {
    let mut scene = Scene::start().await;
    let names = ["verified", "checked", "generated", "hijacked", "unknown"];
    command(&scene.place, &format!("watch add pkg:pypi/{}", names.join(" pkg:pypi/"))).unwrap();
    let [verified, only_checked, generated, hijacked, _] = names.map(|name| artifact(name, "1.0", name));
    scene.say(3, &verified, &identical(&verified), None).await;
    accept(&scene.running, &scene.network.nodes.iter().map(|node| checked(node, &only_checked, 40)).collect::<Vec<_>>()).await;
    scene.compare(3, &generated, CodeStatus::Unchecked).await;
    scene.compare(3, &hijacked, CodeStatus::Unexplained).await;
    for (node, stopped) in scene.network.nodes.iter().zip([None, Some("its <disk> is full")]) {
        assert_eq!(post(&scene.running, "reports", report(node, |report| report.state.stopped = stopped.map(str::to_owned))).await.0, 200);
    }

    scene.shows("/", "<strong>1</strong> failed").await;
    let page = scene.page("/").await;
    for words in [
        "20.0%",
        "verified 1 of 5 entries",
        "<strong>1</strong> passed without a matching rebuild",
        "<strong>1</strong> on hold",
        "<strong>1</strong> without a result yet",
        "<strong>5 s</strong> until compared",
        // The last three send no reports, but have signed something.
        "4 of 5 operators",
        "<rect class=\"compared\"",
    ] {
        assert!(page.contains(words), "no `{words}` in {page}");
    }
    assert!(decisions(&page) == ["fail"] && page.contains("href=\"/package/pkg:pypi/hijacked@1.0\""), "{page}");
    let page = scene.page("/operators").await;
    let row = |name: &str| page.split("<tr>").find(|row| row.contains(&format!(">{name}<"))).unwrap();
    assert!(row("alpha").contains(">working<") && row("alpha").contains("\"Compared\" class=\"num\">3<"), "{page}");
    assert!(row("bravo").contains("its &lt;disk&gt; is full") && row("echo").contains("\"Compared\" class=\"num\">1<"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_maintainer_learns_why_a_matching_rebuild_does_not_count() {
    let mut scene = Scene::start().await;
    let file = artifact("shop", "1.0", "");
    let doubt = |result: &mut RebuildResult| {
        result.account = Some(account(Conclusion::NotRebuilt, &[]).into());
        result.assists = vec![Assist { name: UNCOUNTED_BUILD.into(), value: "recipe".into(), reason: "its recipe has changed".into() }];
    };
    let items: Vec<_> = scene.network.nodes.iter_mut().take(3).map(|node| node.sign_with(&file, no_source(), doubt)).collect();
    scene.running.submit(&items).await.unwrap();
    scene.running.await_state(&file.digest, "unverified").await;
    let page = scene.page("/package/pkg:pypi/shop").await;
    assert!(page.contains("Rebuilt by alpha, bravo, charlie") && page.contains("not count, because its recipe has changed"), "{page}");
    let evidence = scene.page(&format!("/artifact/{}", file.digest)).await;
    assert!(!page.contains("without a rebuild by") && !evidence.contains("kind that is not rebuilt"), "{page}{evidence}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_approved_mismatch_passes_but_does_not_count_as_verified() {
    let (network, key) = (Network::new(5), person());
    let reviewer = format!("\n[[person]]\nname = \"reviewer\"\nkey = \"{}\"\nmay = [\"vouch\"]\n", key.signer_id());
    let place = Place::new(&(network.policy(3) + &reviewer));
    let mut scene = Scene { running: place.start().await, network, place };
    command(&scene.place, "watch add pkg:pypi/shop").unwrap();
    let file = artifact("shop", "1.0", "");
    let mismatch = backdoored(&file, None);
    scene.say(3, &file, &mismatch, None).await;
    let mut approval = vouch(key.signer_id(), "V-1", file.digest, &mismatch.rebuilt().unwrap().normal.unwrap().to_string());
    (approval.signed_at, approval.until) = (scene.network.now, scene.network.now.plus(Duration::from_hours(24)));
    assert_eq!(declare(&scene.running, Declaration::Vouch(approval).sign(&key).unwrap().bytes()).await.0, 200);
    scene.shows("/", "<strong>1</strong> passed without a matching rebuild").await;
    assert!(scene.page("/").await.contains("verified 0 of 1 entries"));
}

#[tokio::test(flavor = "multi_thread")]
async fn visitors_learn_how_to_join_and_how_to_get_a_package_watched() {
    let scene = Scene::start().await;
    let page = scene.page("/join").await;
    assert!(["3 of 5 operators", "no contact", "takes no volunteers"].iter().all(|words| page.contains(words)), "{page}");
    command(&scene.place, "contact owner@quorate.example").unwrap();
    command(&scene.place, "volunteer allow").unwrap();
    let (page, contact) = (scene.page("/join").await, "href=\"mailto:owner@quorate.example\"");
    assert!(page.contains(contact) && page.contains(&format!("setup --volunteer {} --name", scene.running.http)), "{page}");

    let (status, page) = scene.running.get("/package/pkg:npm/left-pad@1.3.0").await;
    let page = String::from_utf8(page).unwrap();
    assert!(status == 404 && page.contains("watch add 'pkg:npm/left-pad'") && page.contains(contact), "{page}");
    assert!(scene.page("/search?q=left-pad").await.contains("quorate-coordinator watch add"));
    command(&scene.place, "contact <b>javascript:alert(1)</b>").unwrap();
    assert!(scene.page("/join").await.contains("<span class=\"break\">&lt;b&gt;javascript:alert(1)&lt;/b&gt;</span>"));
}
