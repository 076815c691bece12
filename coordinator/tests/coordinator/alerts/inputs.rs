//! Alerts and pages about a compromised build input: the releases that were built with it, and a file that it has changed.

use axum::http::StatusCode;
use quorate_proto::api::SubmitBlobsRequest;
use quorate_proto::comparison::Executable;
use quorate_proto::result::{Assist, Outcome};
use quorate_tests::{Member, artifact, identical, policy};
use serde_json::json;

use super::inbox::{Inbox, configure};
use super::{altered, decide, text};
use crate::fixture::{self, Network};
use crate::harness::Place;

const TOOL: &str = "pkg:pypi/packaging@24.2";

async fn with_inbox(policy: &str) -> (Place, Inbox) {
    let (place, team) = (Place::new(policy), Inbox::open(StatusCode::OK).await);
    configure(&place, &format!("[[alerts.webhook]]\nname = \"team\"\nurl = \"{}\"\n", team.url));
    (place, team)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flagged_package_lists_the_releases_whose_matches_installed_it() {
    let mut network = Network::new(1);
    let (place, mut team) = with_inbox(&network.policy(1)).await;
    let mut running = place.start().await;
    let node = &mut network.nodes[0];
    // The provenance of each of these builds names the tool.
    let [verified, waiting, ordered, tool] = [("verified", "1"), ("waiting", "1"), ("ordered", "1"), ("packaging", "24.2")]
        .map(|(name, version)| fixture::artifact(name, version, name));
    let assist = |name: &str| vec![Assist { name: name.to_owned(), value: TOOL.to_owned(), reason: "a reason".to_owned() }];
    let items = [
        node.sign(&verified, fixture::identical(&verified)),
        node.sign_with(&waiting, fixture::identical(&waiting), |result| {
            (result.outcome, result.assists) = (Outcome::SourceUnavailable { summary: String::new() }, assist("uncounted-build"));
        }),
        node.sign_with(&ordered, fixture::identical(&ordered), |result| result.assists = assist("ordered-tools")),
    ];
    running.submit(&items).await.unwrap();
    let blobs = [&verified, &waiting, &ordered].map(|file| node.provenance(file).into()).into();
    assert_eq!(running.client.submit_blobs(SubmitBlobsRequest { blobs }).await.unwrap().into_inner().taken.len(), 3);
    running.quiet().await;
    assert!(!text(&running, "/package/pkg:pypi/verified@1").await.contains("built-with"));

    running.submit(&[node.sign(&tool, fixture::backdoored(&tool, None))]).await.unwrap();
    let builds = team.next().await.json()["data"]["builtWith"].take();
    assert_eq!(builds["releases"], json!(["pkg:pypi/waiting@1", "pkg:pypi/verified@1"]), "{builds}");
    assert!(builds["command"].as_str().unwrap().ends_with(&format!("--without {TOOL} --affected --purl {TOOL}")), "{builds}");
    for path in [format!("/package/{TOOL}"), format!("/artifact/{}", tool.digest)] {
        let page = text(&running, &path).await;
        assert!(page.contains(">pkg:pypi/verified@1</a>") && page.contains("quorate incident order --key FILE"), "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quorum_of_builds_without_a_tool_taints_a_file_once_and_changes_no_verdict() {
    let mut members: Vec<_> = (1..=3).map(Member::new).collect();
    let (place, mut team) = with_inbox(&policy(2, &members)).await;
    let mut running = place.start().await;
    let [harmless, lone, changed, later] = ["harmless", "lone", "changed", "later"].map(|name| artifact(name, "1", name.as_bytes()));
    let mut in_metadata = altered();
    if let Outcome::Different { differences, .. } = &mut in_metadata {
        differences.members[0].executable = Executable::Data;
    }
    for (file, outcomes) in [
        (&harmless, [in_metadata.clone(), in_metadata.clone(), in_metadata]),
        (&lone, [altered(), identical(&lone), identical(&lone)]),
        (&changed, [altered(), altered(), altered()]),
    ] {
        decide(&mut running, &mut members, file, "reproduced").await;
        let items: Vec<_> = members.iter_mut().zip(outcomes).map(|(member, outcome)| member.says_without(TOOL, file, outcome)).collect();
        running.submit(&items).await.unwrap();
    }
    decide(&mut running, &mut members, &later, "suspect").await;

    let alert = team.next().await.json();
    assert_eq!((&alert["type"], &alert["data"]["package"]), (&json!("taint.found"), &json!("pkg:pypi/changed@1")), "{alert}");
    assert_eq!((&alert["data"]["taint"]["without"], &alert["data"]["taint"]["members"]), (&json!([TOOL]), &json!(["main.py"])));
    assert_eq!(team.next().await.json()["data"]["package"], "pkg:pypi/later@1", "the third build repeats nothing");
    running.await_state(&changed.digest, "reproduced").await;
    for (file, is_tainted) in [(&harmless, false), (&lone, false), (&changed, true)] {
        let page = text(&running, &format!("/artifact/{}", file.digest)).await;
        assert_eq!(page.contains(&format!("quorate incident advise --digest {}", file.digest)), is_tainted, "{}", file.slot.package);
    }
}
