//! Volunteers over the real interface: what they can do, and what a hundred liars cannot.
#![expect(clippy::unwrap_used, reason = "tests")]

use quorate_proto::ArtifactId;
use quorate_proto::invitation::{Join, Token};
use quorate_proto::node_report::sample::{SampleOutcome, SampleResult};
use serde_json::{Value, json};

use crate::fixture::{Network, Node, artifact, backdoored, identical};
use crate::harness::{Place, Running};
use crate::reports::{post, report};
use crate::shared::{command, text, until};

async fn join(running: &Running, node: &Node) -> u16 {
    let join = Join { operator: node.root.operator_id(), name: node.name.clone(), token: Token::OF_VOLUNTEERS };
    post(running, "volunteers", join.sign(&node.root).into_bytes()).await.0
}

async fn accuse(running: &Running, node: &Node, files: &[ArtifactId]) -> (u16, Value) {
    let results = files.iter().map(|file| SampleResult::new(file.clone(), SampleOutcome::Mismatch)).collect();
    post(running, "reports", report(node, |report| report.results = results)).await
}

async fn calls(running: &Running, voter: &Node) -> Vec<Value> {
    let mut all: Vec<Value> = Vec::new();
    loop {
        let after = all.last().map_or(0, |call| call["serial"].as_u64().unwrap());
        let (_, answer) = post(running, "reports", report(voter, |report| report.calls_after = after)).await;
        match answer["calls"].as_array().unwrap().as_slice() {
            [] => return all,
            more => all.extend_from_slice(more),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mismatch_calls_the_voters_and_is_shown_only_once_they_confirm_it() {
    let mut network = Network::new(2);
    let place = Place::new(&network.policy(2));
    let mut running = place.start().await;
    let helper = Node::new(9, 9, network.now);
    assert_eq!(join(&running, &helper).await, 403);
    command(&place, "volunteer allow --address https://quorate.example").unwrap();
    assert_eq!([join(&running, &helper).await, join(&running, &helper).await], [200, 200]);
    assert_eq!(join(&running, &Node { name: "Alpha".to_owned(), ..Node::new(10, 10, network.now) }).await, 409);

    let files = [artifact("evil", "1.0", ""), artifact("good", "1.0", "")];
    assert_eq!(accuse(&running, &helper, &files).await, (200, json!({"calls": []})));
    assert_eq!(calls(&running, &network.nodes[0]).await.len(), 2);
    for path in ["/api/v1/volunteers", "/api/v1/operators", "/api/v1/verdicts", "/operators", "/"] {
        assert!(!text(&running, path).await.contains("evil"), "{path}");
    }

    for node in &mut network.nodes {
        let votes = [node.sign(&files[0], backdoored(&files[0], None)), node.sign(&files[1], identical(&files[1]))];
        running.submit(&votes).await.unwrap();
    }
    let record = || command(&place, "volunteer show operator-9").unwrap();
    until("both calls have ended", async || record().contains("1 confirmed by the voters, 1 not confirmed")).await;
    let listed = text(&running, "/api/v1/volunteers").await;
    assert!(listed.contains("pkg:pypi/evil@1.0") && !listed.contains("good"), "{listed}");
    assert!(text(&running, "/operators").await.contains("operator-9") && calls(&running, &network.nodes[1]).await.is_empty());

    assert!(command(&place, "volunteer promote operator-9").unwrap().contains("need 2 of 3 operators"));
    assert!(command(&place, "volunteer remove operator-9").unwrap_err().contains("was promoted"));
    let (policy, away) = (place.folder.path().join("policy.toml"), place.folder.path().join("away.toml"));
    std::fs::rename(&policy, &away).unwrap();
    assert!(command(&place, "volunteer remove operator-9").unwrap_err().contains("reading the policy"));
    std::fs::rename(&away, &policy).unwrap();
    command(&place, "remove operator-9").unwrap();
    command(&place, "volunteer remove operator-9").unwrap();
    until("it is refused", async || accuse(&running, &helper, &[]).await.0 == 403).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hundred_liars_change_no_verdict_and_get_half_of_the_allowance() {
    let mut network = Network::new(2);
    let place = Place::new(&network.policy(2));
    let mut running = place.start().await;
    command(&place, "volunteer allow --address https://quorate.example").unwrap();
    let (verified, pending) = (artifact("verified", "1.0", ""), artifact("pending", "1.0", ""));
    for node in &mut network.nodes {
        running.submit(&[node.sign(&verified, identical(&verified))]).await.unwrap();
    }
    running.submit(&[network.nodes[0].sign(&pending, identical(&pending))]).await.unwrap();
    running.await_state(&verified.digest, "reproduced").await;
    running.await_state(&pending.digest, "pending").await;
    let (head, verdicts) = (running.quiet().await, text(&running, "/api/v1/verdicts").await);

    for number in 10..110 {
        let mut liar = Node::new(number, number, network.now);
        assert_eq!(join(&running, &liar).await, 200);
        let invented = (0..8).map(|version| artifact(&format!("p{number}"), &version.to_string(), ""));
        let files: Vec<_> = [verified.clone(), pending.clone()].into_iter().chain(invented).collect();
        assert_eq!(accuse(&running, &liar, &files).await.0, 200);
        let outcomes = running.submit(&[liar.sign(&pending, backdoored(&pending, None))]).await.unwrap();
        assert_eq!(outcomes[0].reason.split(':').next(), Some("unknown-operator"));
    }
    assert_eq!((running.quiet().await, text(&running, "/api/v1/verdicts").await), (head, verdicts));
    let calls = calls(&running, &network.nodes[1]).await;
    assert!(calls.len() == 500 && calls.iter().all(|call| call["package"] != "pkg:pypi/verified@1.0"), "{}", calls.len());
}
