//! An order, from a person's key to a node's answer at the coordinator.

use std::process::Stdio;
use std::time::{Duration, SystemTime};

use quorate_proto::order::Order;
use quorate_proto::order::way::Way;
use quorate_proto::{Digest, SecretKey, Timestamp};
use serde_json::Value;
use tokio::process::Child;

use super::setup::{Machine, PATIENCE, terminate};

/// Orders a release, and returns the digest of the order.
async fn order(coordinator: &str, key: &SecretKey, without: &[&str], reason: &str) -> Digest {
    let signed_at = Timestamp::from(SystemTime::now()).whole_seconds();
    let (until, packages) = (signed_at.plus(Duration::from_hours(1)), vec!["pkg:pypi/demo@1.0".parse().unwrap()]);
    let without = without.iter().map(|release| release.parse().unwrap()).collect();
    let (way, reason) = (Way { without, ..Way::default() }, reason.to_owned());
    let order = Order { signer: key.signer_id(), signed_at, until, packages, again: false, way, reason }.sign(key).unwrap();
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    let answer = client.post(format!("{coordinator}/api/v1/orders")).body(order.bytes().to_vec()).send().await.unwrap();
    assert!(answer.status().is_success(), "{}", answer.text().await.unwrap());
    order.digest()
}

async fn get(url: &str) -> Value {
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    client.get(url).send().await.unwrap().json().await.unwrap()
}

/// What the coordinator shows of the ordered file.
async fn shown(coordinator: &str, order: Digest) -> Value {
    get(&format!("{coordinator}/api/v1/orders/{order}")).await["releases"][0]["files"][0].clone()
}

async fn until(what: &str, mut reached: impl AsyncFnMut() -> bool) {
    let wait = async {
        while !reached().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(PATIENCE, wait).await.unwrap_or_else(|_| panic!("timed out waiting for {what}"));
}

fn start(machine: &Machine) -> Child {
    let mut node = machine.command("quorate-node");
    node.args(["run", "--config", "n/node.toml"]).stdout(Stdio::null()).stderr(Stdio::inherit()).spawn().unwrap()
}

/// What the node has written about orders.
fn followed(machine: &Machine) -> Value {
    let read = std::fs::read(machine.path("n/data/orders.json")).unwrap_or_default();
    serde_json::from_slice(&read).unwrap_or_default()
}

#[tokio::test]
async fn an_ordered_release_is_built_once_and_the_coordinator_shows_the_result() {
    let (machine, key) = (Machine::new().await, SecretKey::from_seed(&[60; 32]));
    let person = format!("[[person]]\nname = \"incidents\"\nkey = \"{}\"\nmay = [\"order\"]\n", key.signer_id());
    let (_coordinator, address) = machine.coordinator_under(|policy| policy.replace("version = 1", "version = 3") + &person).await;
    let join = machine.invitation().await;
    let joined = machine.run("quorate-node", &format!("setup --yes --dir n --no-start --name alpha {join} {}", machine.mirror())).await;
    assert_eq!(joined.code, Some(0), "{joined:?}");

    let first = order(&address, &key, &[], "a backdoor").await;
    let mut node = start(&machine);
    until("the ordered result", async || {
        let file = shown(&address, first).await;
        (&file["state"], &file["new"]) == (&"reproduced".into(), &1.into())
    })
    .await;
    assert_eq!(followed(&machine)["builds"], 1);
    terminate(&node);
    node.wait().await.unwrap();

    // After a restart the first order is done, and the second one asks for a result that is there.
    let second = order(&address, &key, &[], "the same again").await;
    let mut node = start(&machine);
    until("the second order", async || !followed(&machine)["orders"][second.to_string()].is_null()).await;
    assert_eq!(followed(&machine)["builds"], 1);

    terminate(&node);
    node.wait().await.unwrap();

    // A build without a tool that reproduces the file again is evidence, and is signed.
    let third = order(&address, &key, &["pkg:pypi/flit-core@3.10.1"], "without the backdoor").await;
    let mut node = start(&machine);
    let file = shown(&address, third).await;
    let results = format!("{address}/api/v1/artifacts/{}/results", file["digest"].as_str().unwrap());
    until("the result of a build without a tool", async || get(&results).await["results"].as_array().unwrap().len() == 2).await;
    assert_eq!(shown(&address, third).await["state"], "reproduced");
    assert_eq!(followed(&machine)["builds"], 2);
    terminate(&node);
    node.wait().await.unwrap();
}

#[tokio::test]
async fn a_node_hands_back_the_orders_and_the_watch_list_that_its_coordinator_has_lost() {
    let (machine, key) = (Machine::new().await, SecretKey::from_seed(&[60; 32]));
    let person = format!("[[person]]\nname = \"incidents\"\nkey = \"{}\"\nmay = [\"order\"]\n", key.signer_id());
    let (_coordinator, address) = machine.coordinator_under(|policy| policy.replace("version = 1", "version = 3") + &person).await;
    let join = machine.invitation().await;
    let joined = machine.run("quorate-node", &format!("setup --yes --dir n --no-start --name alpha {join} {}", machine.mirror())).await;
    assert_eq!(joined.code, Some(0), "{joined:?}");
    let watch = async |words: &str| machine.run("quorate-coordinator", &format!("watch {words} --config c/coordinator.toml")).await.out;
    watch("add pkg:pypi/lost").await;
    let ordered = order(&address, &key, &[], "a backdoor").await;
    let mut node = start(&machine);
    let holds = |file: &str, text: &str| std::fs::read_to_string(machine.path(file)).is_ok_and(|held| held.contains(text));
    until("the node's copies", async || holds("n/data/held-orders.json", "payload") && holds("n/data/network.json", "payload")).await;
    terminate(&node);
    node.wait().await.unwrap();

    // The backup had neither, and the owner goes on before the node is back.
    std::fs::remove_dir_all(machine.path("c/data/orders")).unwrap();
    std::fs::remove_file(machine.path("c/data/watch-list.json")).unwrap();
    let second = |time: SystemTime| Timestamp::from(time).unix_seconds();
    let signed_at = second(SystemTime::now());
    until("a later serial", async || second(SystemTime::now()) > signed_at).await;
    watch("add pkg:pypi/third").await;
    let mut node = start(&machine);
    until("the order", async || get(&format!("{address}/api/v1/orders")).await["orders"][0]["digest"] == ordered.to_string()).await;
    until("the merged list", async || watch("list").await == "pkg:pypi/lost\npkg:pypi/third\n").await;
    terminate(&node);
    node.wait().await.unwrap();
}
