//! A real node and coordinator among five more operators, whose results come from this process.

use quorate_proto::network::Network as Answer;
use quorate_proto::result::Outcome;
use quorate_tally::Policy;
use quorate_tally::crew::Sharing;
use quorate_tests::{Member, artifact, different, identical};

use super::*;
use crate::peer;

#[tokio::test(flavor = "multi_thread")]
async fn a_node_builds_its_share_steps_in_and_is_called_by_a_dissent() {
    let (machine, mut others) = (Machine::new().await, [1, 2, 3, 4, 5].map(Member::new));
    let (_coordinator, address) = machine.coordinator_under(|_| quorate_tests::policy(1, &others)).await;
    ready(&machine, "c").await;
    machine.run("quorate-node", &format!("setup --yes --dir alpha --name alpha --no-start {}", machine.invitation().await)).await;
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    let asked = async || {
        serde_json::from_slice::<Answer>(&client.get(format!("{address}/api/v1/network")).send().await.ok()?.bytes().await.ok()?).ok()
    };
    let network = until(&machine, "no sixth operator", async || asked().await.filter(|network| network.policy.contains("alpha"))).await;
    let policy = Policy::parse(&network.policy).unwrap();
    let sharing = Sharing { policy: &policy, beacon: network.beacon.unwrap().value, deadline: Duration::ZERO };
    let order = |name: &str| sharing.roster(&format!("pkg:pypi/{name}").parse().unwrap()).unwrap().order;
    let named = |stem: &str, is_crew: bool| {
        (0..1000).map(|n| format!("{stem}{n}")).find(|name| order(name)[..3].contains(&policy.named("alpha").unwrap()) == is_crew).unwrap()
    };
    let [own, neglected, agreed, disputed] = ["own", "neglected", "agreed", "disputed"].map(|stem| named(stem, false));
    let share = named("share", true);

    let settings =
        read(&machine, "alpha/node.toml").replace("packages = []", &format!("packages = [\"pkg:pypi/{own}@2\"]\nstep_in_seconds = 4"));
    std::fs::write(machine.path("alpha/node.toml"), settings).unwrap();
    let node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    let addresses: Vec<String> = serde_json::from_value(ready(&machine, "alpha").await["addresses"].take()).unwrap();
    let near = addresses.iter().filter(|address| address.contains("127.0.0.1/tcp")).map(|address| address.parse().unwrap());
    let relay = Member::new(9);
    let feeds = peer::open(&machine.path("relay"), &relay, &others);
    let mesh = peer::serve(&feeds, &relay, near.collect());
    let mut say = async |name: &str, place: usize, outcome: Outcome| {
        let member = others.iter_mut().find(|member| member.operator() == order(name)[place]).unwrap();
        let item = member.says(&artifact(name, "1", b"a"), outcome);
        peer::take(&feeds, std::slice::from_ref(&item));
        mesh.publish(&item);
        let has_arrived =
            || quorate_node::feed::read(&machine.path("alpha/data"), member.node()).unwrap().len() as u64 == member.position().sequence;
        until(&machine, "no result", async || has_arrived().then_some(())).await;
    };
    for name in [&own, &agreed, &disputed, &share] {
        let place = order(name).iter().position(|operator| Some(*operator) != policy.named("alpha")).unwrap();
        say(name, place, identical(&artifact(name, "1", b"a"))).await;
    }
    let releases = [&own, &neglected, &agreed, &disputed, &share].map(|name| format!("pkg:pypi/{name}@1")).join(" ");
    machine.run("quorate-coordinator", &format!("watch add {releases} --config c/coordinator.toml")).await;

    // The index has none of them, so a build only begins.
    let begins = |name: &str| format!("build begins package=pkg:pypi/{name}@1");
    for name in [&own, &share, &neglected] {
        logged(&machine, "alpha", &begins(name)).await;
    }
    let standing_by = async |count| {
        let queue = machine.run("quorate-node", "queue --dir alpha/data").await.out;
        (queue.matches("other operators have reached a quorum").count() == count).then_some(())
    };
    until(&machine, "no standby", async || standing_by(2).await).await;
    say(&disputed, 1, different("x", "setup.py")).await;
    logged(&machine, "alpha", &begins(&disputed)).await;
    assert!(standing_by(1).await.is_some() && !read(&machine, "alpha.log").contains(&begins(&agreed)));
    assert!(["standing by", "stepping in", "somebody dissents"].iter().all(|words| read(&machine, "alpha.log").contains(words)));
    let examined = machine.run("quorate-node", "doctor --config alpha/node.toml").await;
    assert!(examined.out.contains("shared out: about 3 of 6 operators build a release"), "{examined:?}");

    drop(node);
    std::fs::write(machine.path("alpha/node.toml"), read(&machine, "alpha/node.toml").replace("step_in_seconds = 4", "share = false"))
        .unwrap();
    let _node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    logged(&machine, "alpha", &begins(&agreed)).await;
}
