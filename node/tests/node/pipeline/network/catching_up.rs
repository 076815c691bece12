//! A real node joins a real coordinator, whose founders have judged some releases. Their results come from this process.

use quorate_normalize::{Input, Limits};
use quorate_proto::result::Outcome;
use quorate_tests::accounts::policy_v5;
use quorate_tests::{Member, artifact, different, identical};

use super::*;
use crate::peer;

#[tokio::test(flavor = "multi_thread")]
async fn a_newcomer_builds_earlier_releases_of_the_list_and_accusations_first() {
    let (machine, mut founders) = (Machine::new().await, [1, 2, 3].map(Member::new));
    let policy = policy_v5(2, &founders).replace("threshold = 2", "threshold = \"majority\"");
    let (_coordinator, _) = machine.coordinator_under(|_| policy.clone()).await;
    let addresses: Vec<String> = serde_json::from_value(ready(&machine, "c").await["mesh"].take()).unwrap();
    let relay = Member::new(9);
    let feeds = peer::open(&machine.path("relay"), &relay, &founders);
    for (name, version) in [("old", "1"), ("old", "2"), ("unlisted", "1")] {
        let file = artifact(name, version, version.as_bytes());
        let outcome = if version == "1" { different("x", "setup.py") } else { identical(&file) };
        peer::take(&feeds, &founders.each_mut().map(|founder| founder.says(&file, outcome.clone())));
    }
    let near = addresses.iter().filter(|address| address.contains("127.0.0.1/tcp")).map(|address| address.parse().unwrap());
    let _mesh = peer::serve(&feeds, &relay, near.collect());
    logged(&machine, "coordinator", "package=pkg:pypi/unlisted@1").await;
    machine.run("quorate-coordinator", "watch add pkg:pypi/old --config c/coordinator.toml").await;
    machine.run("quorate-node", &format!("setup --yes --dir alpha --name alpha --no-start {}", machine.invitation().await)).await;

    // The index has none of them, so the work on each only begins.
    let _node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    logged(&machine, "alpha", "earlier releases of the network are queued files=2").await;
    logged(&machine, "alpha", "account begins package=pkg:pypi/old@2").await;
    logged(&machine, "alpha", "build begins package=pkg:pypi/old@1").await;
    let log = read(&machine, "alpha.log");
    assert!(log.split("account begins package=").nth(1).unwrap().starts_with("pkg:pypi/old@1") && !log.contains("unlisted"), "{log}");
    assert!(read(&machine, "alpha/data/catch-up.json").contains("\"since\""));

    // Founders that were behind accuse a release from before the join. They are too few now.
    let late = artifact("old", "3", b"3");
    let accusations = [0, 1].map(|founder| founders[founder].says(&late, different("x", "setup.py")));
    peer::take(&feeds, &accusations);
    logged(&machine, "alpha", "build begins package=pkg:pypi/old@3").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lone_mismatch_becomes_an_alert_although_a_thousand_verdicts_followed_while_the_node_was_down() {
    let folder = tempfile::tempdir().unwrap();
    let index = serve(&[release_in(folder.path(), "evil", "", "steal()\n", CODE)]).await;
    let (machine, mut founders) = (Machine::with(folder, index), [Member::new(1)]);
    // The policy is written by hand, so it has no `since`, and the node's copy names no log.
    let entry = machine.run("quorate-node", &format!("setup --yes --dir alpha --name alpha --no-start {}", machine.mirror())).await.out;
    let policy = format!("{}\n{entry}", policy_v5(2, &founders));
    let (_coordinator, address) = machine.coordinator_under(|_| policy.clone()).await;
    let config = read(&machine, "alpha/node.toml").replace("[watch]\n", "[watch]\nfeeds = [\"pypi\"]\n");
    std::fs::write(machine.path("alpha/node.toml"), format!("{config}\n[coordinator]\nsubmit = \"{address}\"\n")).unwrap();
    std::fs::write(machine.path("alpha/data/calls.json"), r#"{"format":"quorate-calls/1","index":0}"#).unwrap();
    let network = Network { machine: &machine, address, client: reqwest::Client::builder().no_proxy().build().unwrap() };

    let addresses: Vec<String> = serde_json::from_value(ready(&machine, "c").await["mesh"].take()).unwrap();
    let (relay, hijacked) = (Member::new(9), wheel_of("evil", "1.0", "steal()\n"));
    let feeds = peer::open(&machine.path("relay"), &relay, &founders);
    // Two mismatches make a release suspect only if both operators have rebuilt the same file.
    let (file, mut mismatch) = (artifact("evil", "1.0", &hijacked), different("x", "evil/__init__.py"));
    let input = Input { published: &hijacked, rebuilt: &wheel_of("evil", "1.0", CODE), file_name: file.slot.file.as_str() };
    let Outcome::Different { rebuilt, .. } = &mut mismatch else { unreachable!() };
    rebuilt.normal = quorate_normalize::compare(&input, &Limits::default()).unwrap().rebuilt.shared();
    peer::take(&feeds, &[founders[0].says(&file, mismatch)]);
    let near = addresses.iter().filter(|address| address.contains("127.0.0.1/tcp")).map(|address| address.parse().unwrap());
    let _mesh = peer::serve(&feeds, &relay, near.collect());
    network.verdict(&hijacked, "pending", 1).await;
    let others: Vec<_> = (0..1_000).map(|number| artifact("other", &number.to_string(), format!("{number}").as_bytes())).collect();
    peer::take(&feeds, &others.iter().map(|file| founders[0].says(file, identical(file))).collect::<Vec<_>>());
    until(&machine, "too few verdicts", async || (read(&machine, "coordinator.log").matches("pypi/other@").count() >= 1_000).then_some(()))
        .await;

    let _node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    network.verdict(&hijacked, "suspect", 2).await;
    assert!(!read(&machine, "alpha.log").contains("pypi/other"), "an unlisted match calls nobody");
}
