//! The reports of nodes over the real interface: what the owner and a responder learn from them.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::time::{Duration, SystemTime};

use axum::http::StatusCode;
use quorate_proto::node_report::{NodeReport, NodeState};
use quorate_proto::order::Order;
use quorate_proto::order::way::Way;
use quorate_proto::{PackageType, SecretKey, Timestamp};
use serde_json::{Value, json};

use crate::alerts::inbox::{Inbox, configure};
use crate::fixture::{Network, Node};
use crate::harness::{Place, Running, client};
use crate::shared::{command, text, until};

pub(crate) async fn post(running: &Running, route: &str, body: Vec<u8>) -> (u16, Value) {
    let response = client().post(format!("{}/api/v1/{route}", running.http)).body(body).send().await.unwrap();
    (response.status().as_u16(), response.json().await.unwrap())
}

/// Returns the request with a node's report.
pub(crate) fn report(node: &Node, change: impl FnOnce(&mut NodeReport)) -> Vec<u8> {
    let mut state = NodeState::default();
    state.version.push_str("1.0");
    let mut report = NodeReport::new(node.root.operator_id(), node.key.node_id(), SystemTime::now().into(), state);
    change(&mut report);
    report.sign(&node.key, &node.certificate)
}

async fn says(running: &Running, words: &str) {
    until(words, async || text(running, "/readyz").await.contains(words)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_owner_learns_when_too_few_operators_are_active_or_follow_a_registry() {
    let network = Network::new(3);
    let place = Place::new(&network.policy(2));
    let mut running = place.start().await;
    let size = running.quiet().await.size;
    command(&place, "watch follow pypi").unwrap();
    let following = |report: &mut NodeReport| report.state.registries = [PackageType::Pypi].into();
    let first = report(&network.nodes[0], following);
    assert_eq!(post(&running, "reports", first.clone()).await, (200, json!({"calls": []})));
    says(&running, "too few operators are active for a verdict or an alert (1 of 3, and 2 must agree; missing: bravo, charlie)").await;
    let metrics = text(&running, "/metrics").await;
    assert!(metrics.contains("quorate_problem{part=\"quorum\"} 1\n") && metrics.contains("quorate_active_operators 1\n"), "{metrics}");
    assert_eq!(running.get("/readyz").await.0, 200, "a load balancer must let the nodes come back");

    post(&running, "reports", report(&network.nodes[1], |_| ())).await;
    says(&running, "too few operators follow all of pypi (1 of 3").await;
    post(&running, "reports", report(&network.nodes[1], following)).await;
    until("it is ready", async || text(&running, "/readyz").await == "ready").await;

    let late = report(&network.nodes[2], |report| report.signed_at = report.signed_at.plus(Duration::from_hours(1)));
    let stranger = report(&Node::new(9, 9, network.now), |_| ());
    for (body, status) in [(first, 400), (late, 400), (stranger, 403), (b"{}".to_vec(), 400)] {
        assert_eq!(post(&running, "reports", body).await.0, status);
    }
    let (_, listed) = running.json("/api/v1/operators").await;
    assert_eq!(listed["operators"][0]["reports"][0]["registries"], json!(["pypi"]));
    assert_eq!(running.head().await.size, size, "no report is logged");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuild_request_says_why_an_operator_does_not_follow_it() {
    let (network, key) = (Network::new(3), SecretKey::from_seed(&[60; 32]));
    let person = format!("\n[[person]]\nname = \"incidents\"\nkey = \"{}\"\nmay = [\"order\"]\n", key.signer_id());
    let place = Place::new(&(network.policy(2).replace("version = 1", "version = 3") + &person));
    let running = place.start().await;
    for (node, signers) in network.nodes.iter().zip([vec![key.signer_id()], Vec::new()]) {
        let accept = |report: &mut NodeReport| {
            report.state.requests.builds_per_day = 10;
            report.state.requests.signers.extend(signers);
        };
        post(&running, "reports", report(node, accept)).await;
    }
    let (signed_at, packages): (Timestamp, _) = (network.now, vec!["pkg:pypi/click@8.1.8".parse().unwrap()]);
    let until = signed_at.plus(Duration::from_hours(1));
    let order = Order { signer: key.signer_id(), signed_at, until, packages, again: false, way: Way::default(), reason: "a test".into() };
    let order = order.sign(&key).unwrap();
    post(&running, "orders", order.bytes().to_vec()).await;
    let (_, progress) = running.json(&format!("/api/v1/orders/{}", order.digest())).await;
    let refusals: Vec<_> = progress["operators"].as_array().unwrap().iter().map(|operator| operator["refusal"].as_str()).collect();
    let [None, Some(second), Some(third)] = refusals[..] else { panic!("{progress}") };
    assert!(second.contains("does not accept this signer") && third.contains("has sent no report"), "{progress}");
}

/// It takes four minutes, because an alert waits until a change has lasted.
#[tokio::test(flavor = "multi_thread")]
async fn a_lasting_shortage_of_operators_raises_one_alert_and_so_does_its_end() {
    let (network, mut team) = (Network::new(2), Inbox::open(StatusCode::OK).await);
    let place = Place::new(&network.policy(2));
    configure(&place, &format!("[[alerts.webhook]]\nname = \"team\"\nurl = \"{}\"\n", team.url));
    let running = place.start().await;
    for (active, event) in [(1, "operators.missing"), (2, "operators.recovered")] {
        let keep_reporting = async {
            loop {
                for node in &network.nodes[..active] {
                    post(&running, "reports", report(node, |_| ())).await;
                }
                tokio::time::sleep(Duration::from_secs(5)).await;
            }
        };
        let alert = tokio::select! {
            alert = team.next() => alert.json(),
            () = keep_reporting => unreachable!(),
        };
        assert_eq!((alert["type"].as_str(), alert.to_string().contains("missing: bravo")), (Some(event), active == 1), "{alert}");
    }
}
