//! Every page leads with the decision, and attributes to the network only what a quorum has found.

use std::time::{Duration, Instant};

use quorate_proto::account::{Account, Conclusion, Effect, MemberDiff, Report};
use quorate_proto::api::SubmitBlobsRequest;
use quorate_proto::result::{Outcome, SourceKind};
use quorate_proto::track_record::{Departure, DepartureKind, Weight};
use quorate_proto::{ArtifactId, Digest};
use quorate_tests::accounts::{account, departing, no_source};

use crate::fixture::{Network, artifact, backdoored, differences, identical};
use crate::harness::{PATIENCE, Place, Running};

/// Five operators, of which three are a quorum, and their coordinator.
pub(super) struct Scene {
    pub(super) running: Running,
    pub(super) network: Network,
    pub(super) place: Place,
}

impl Scene {
    pub(super) async fn start() -> Self {
        let network = Network::new(5);
        let place = Place::new(&network.policy(3));
        Self { running: place.start().await, network, place }
    }

    /// Submits the same result for the first `operators` operators, and waits until all results are counted.
    pub(super) async fn say(&mut self, operators: usize, about: &ArtifactId, outcome: &Outcome, found: Option<&Account>) {
        let nodes = self.network.nodes.iter_mut().take(operators);
        let items: Vec<_> =
            nodes.map(|node| node.sign_with(about, outcome.clone(), |result| result.account = found.cloned().map(Into::into))).collect();
        self.running.submit(&items).await.unwrap();
        let began = Instant::now();
        loop {
            let (_, body) = self.running.json(&format!("/api/v1/artifacts/{}/verdict", about.digest)).await;
            if (0..operators).all(|seat| body["verdict"]["votes"][seat]["results"][0].is_string()) {
                break;
            }
            assert!(began.elapsed() < PATIENCE, "some votes are missing: {body}");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Returns the content of a page, without its frame and stylesheet.
    pub(super) async fn page(&self, path: &str) -> String {
        let (status, body) = self.running.get(path).await;
        assert_eq!(status, 200, "{path}");
        String::from_utf8(body).unwrap().split_once("<main").unwrap().1.to_owned()
    }
}

fn path(file: &ArtifactId) -> String {
    format!("/artifact/{}", file.digest)
}

/// Returns the decisions in the badges of a page, in their order.
pub(super) fn decisions(page: &str) -> Vec<&str> {
    page.split("badge decision d-").skip(1).map(|rest| &rest[..4]).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_lead_with_the_decision_and_a_held_release_is_never_green() {
    let mut scene = Scene::start().await;
    let [good, bad, held, waiting] = ["good", "bad", "held", "waiting"].map(|name| artifact(name, "1.0", ""));
    let script = Departure::new(Weight::Notable, DepartureKind::InstallScript).about("setup.py");
    scene.say(5, &good, &identical(&good), None).await;
    scene.say(5, &bad, &backdoored(&bad, None), None).await;
    scene.say(5, &held, &identical(&held), Some(&departing(account(Conclusion::NoObjection, &[]), vec![script]))).await;
    scene.say(1, &waiting, &identical(&waiting), None).await;

    for (file, decision) in [(&good, "pass"), (&bad, "fail"), (&held, "hold"), (&waiting, "hold")] {
        let package = &file.slot.package;
        for path in [path(file), format!("/package/{package}"), format!("/package/{}", package.without_version())] {
            let page = scene.page(&path).await;
            assert!(
                decisions(&page).first() == Some(&decision) && decisions(&page).iter().all(|shown| *shown == decision),
                "{path}: {page}"
            );
            assert!(page.find("class=\"state\"").is_none_or(|state| page.find("badge decision").unwrap() < state), "{path}: {page}");
            let is_green = ["d-pass", "v-agree", "✓"].iter().any(|part| page.contains(part));
            assert_eq!(is_green, decision == "pass", "{path}: {page}");
        }
    }
    let list = scene.page("/verdicts").await;
    assert!(list.contains("5 of 5 found a mismatch") && !list.contains("/5 agree"), "{list}");
    assert_eq!(decisions(&scene.page("/").await), ["fail", "hold"]);
    assert_eq!(decisions(&scene.page("/?decision=hold").await), ["hold", "hold"]);
    assert_eq!(decisions(&scene.page("/?decision=pass").await), ["pass"]);
    assert_eq!(decisions(&scene.page("/operator/alpha").await), ["hold", "hold", "fail", "pass"]);
    assert_eq!(scene.running.get("/?decision=maybe").await.0, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backdoor_is_shown_once_and_is_followed_by_what_to_do() {
    let mut scene = Scene::start().await;
    let bad = artifact("click", "8.2.0", "bad");
    let difference = &differences()[1];
    let comparison = crate::http::report();
    let mut found = account(Conclusion::UnexplainedCode, &[(Effect::AddedCode, &difference.member)]);
    let diffs = vec![MemberDiff { member: difference.member.clone(), diff: "@@ -0,0 +1 @@\n+import os\n".to_owned() }];
    let report = serde_json::to_vec(&Report { changes: found.changes.clone(), diffs }).unwrap();
    found.report = Some(Digest::of(&report));
    scene.say(5, &bad, &backdoored(&bad, Some(Digest::of(&comparison))), Some(&found)).await;
    scene.running.client.submit_blobs(SubmitBlobsRequest { blobs: vec![report.into(), comparison.into()] }).await.unwrap();

    let page = scene.page(&path(&bad)).await;
    assert_eq!(page.matches("import os").count(), 1, "{page}");
    let parts = [
        "+import os",
        "lines are shown under",
        "Do not install it.",
        "Check whether you are affected",
        "Report the release to the registry",
    ];
    assert!(parts.map(|part| page.find(part).expect(part)).is_sorted(), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_that_lies_is_shown_and_its_claims_reach_no_headline() {
    let mut scene = Scene::start().await;
    let [good, bad, framed] = ["good", "bad", "framed"].map(|name| artifact(name, "1.0", ""));
    for (file, outcome) in [(&good, identical(&good)), (&bad, backdoored(&bad, None))] {
        let invented = scene.network.nodes[4].sign_with(file, identical(file), |result| {
            result.source.as_mut().unwrap().kind = SourceKind::SourceArchive;
        });
        scene.running.submit(&[invented]).await.unwrap();
        scene.say(4, file, &outcome, None).await;
    }
    scene.say(1, &framed, &no_source(), Some(&account(Conclusion::NoCommit, &[(Effect::StartupFile, "invented.pth")]))).await;

    let operators = scene.page("/operators").await;
    let named: Vec<_> = operators.split("<tr>").filter(|row| row.contains("disagreed with the quorum on 1 file<")).collect();
    assert!(named.len() == 1 && named[0].contains(">echo<"), "{operators}");
    let echo = scene.page("/operator/echo").await;
    let table = echo.split("id=\"dissent\"").nth(1).unwrap().split("</table>").next().unwrap();
    assert!(table.contains(&path(&bad)) && table.contains("4 of 5 found a mismatch") && !table.contains(&path(&good)), "{echo}");
    assert!(!scene.page("/operator/bravo").await.contains("id=\"dissent\""));
    assert_eq!(scene.page(&path(&bad)).await.matches("disagrees with the quorum").count(), 1);

    for path in ["/".to_owned(), "/package/pkg:pypi/framed".to_owned(), path(&good), path(&bad), path(&framed)] {
        let page = scene.page(&path).await;
        let headlines = if path.starts_with("/artifact/") { page.split("class=\"since\"").next().unwrap() } else { &page };
        assert!(!headlines.contains("source archive") && !headlines.contains("invented.pth"), "{path}: {page}");
    }
}
