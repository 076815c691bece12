//! One network counts another one, over the interface that clients of rebuilderd use.

use std::fs;

use crate::network::{Network, Release};
use crate::programs::{Daemon, http, quorate, run, until};
use crate::rebuilders::{address, await_reproduced, coordinator, coordinator_under};

/// A policy whose last member is the coordinator with this key in PEM. All members must agree.
fn counting(enrolled: &str, pem: &str) -> String {
    let operators = enrolled.split("[log]").next().unwrap().replace("version = 1", "version = 4");
    let group = "[[group]]\nname = \"elsewhere\"\nk = 1\nmembers = [\"other network\"]\n";
    format!("{}\n[[rebuilder]]\nname = \"other network\"\nkey = {pem}\n\n{group}", operators.replace("threshold = 2", "threshold = 3"))
}

fn state(coordinator: &Daemon, release: &Release, state: &str) -> Option<String> {
    let answer = http("GET", &format!("{}/api/v1/artifacts/{}/verdict", address(coordinator), release.digest()), "")?.1;
    answer.contains(&format!("\"state\":\"{state}\"")).then_some(answer)
}

#[test]
fn a_network_counts_what_another_one_has_reproduced() {
    let mut network = Network::new(2);
    network.start_nodes();
    let other = coordinator(&network, "127.0.0.1");
    let keys = http("GET", &format!("{}/api/v1/meta/public-keys", address(&other)), "").unwrap().1;
    let keys: serde_json::Value = serde_json::from_str(&keys).unwrap();
    let policy = counting(&fs::read_to_string(network.path("enrolled.toml")).unwrap(), &keys["current"][0].to_string());
    let own = coordinator_under(&network, "127.0.0.2", &policy);
    let content = b"a package".to_vec();
    let release = Release { package: "pkg:deb/debian/honest@1.0?arch=all".to_owned(), file: "honest_1.0_all.deb".to_owned(), content };
    network.release(&release);
    await_reproduced(&other, release.digest());
    until("two of three votes", || state(&own, &release, "pending").filter(|answer| answer.contains("\"agree\":2")));

    let import = || quorate(&["import", "rebuilderd", address(&other), "--server", address(&own), "--yes"]);
    let (code, said) = import();
    assert!(code == 0 && said.contains("1 result imported") && said.contains("honest_1.0_all.deb"), "{said}");
    until("a verdict that counts the other network", || state(&own, &release, "reproduced"));
    let (code, said) = import();
    assert!(code == 0 && said.contains("0 results imported") && said.contains("1 in the log already"), "{said}");

    // Otherwise a third network that asks both would count the other one twice.
    let listed = http("GET", &format!("{}/api/v1/packages/binary?name=honest", address(&own)), "").unwrap().1;
    assert!(listed.contains("\"attestation_log_id\":null"), "{listed}");

    let file = network.write("policy-of-own.toml", &policy);
    let arguments = |command: &'static str| [command, "--server", address(&own), "--policy", file.to_str().unwrap()];
    let digest = release.digest().to_string();
    let said = run("quorate", &[&arguments("verify")[..], &[&digest]].concat());
    assert!(said.contains("other network: reported an exact match"), "{said}");
    let key = fs::read_to_string(network.path("127.0.0.2/log.vkey")).unwrap();
    let with_log = format!("{policy}\n[log]\norigin = \"quorate.example/127.0.0.2\"\nkey = \"{}\"\n", key.trim());
    network.write("policy-of-own.toml", &with_log);
    let said = run("quorate", &[&arguments("monitor")[..], &["--once"]].concat());
    assert!(said.contains("verdicts recomputed"), "{said}");
}
