//! `quorate order`, against a real coordinator.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::time::SystemTime;

use quorate_proto::order::way::Way;
use quorate_proto::result::{RebuildResult, Tool};
use quorate_proto::{Digest, SecretKey, Timestamp};
use quorate_tests::{Member, artifact, identical, policy};
use serde_json::json;

use crate::network::Network;

/// Two operators have rebuilt `click` 8.1.8 with flit-core 3.10.1. The owner of `team.key` may order.
fn network() -> Network {
    let key = SecretKey::from_seed(&[60; 32]);
    let members: Vec<Member> = (1..=2).map(Member::new).collect();
    let person = format!("\n[[person]]\nname = \"incidents\"\nkey = \"{}\"\nmay = [\"order\"]\n", key.signer_id());
    let text = policy(2, &members).replace("version = 1", "version = 3") + &person;
    let click = artifact("click", "8.1.8", b"click");
    let flit = Tool { name: "flit-core".to_owned(), version: "3.10.1".to_owned(), digest: None };
    let built = |member: &Member| {
        let result = member.result(&click, identical(&click), member.position());
        member.sign(&click, RebuildResult { toolchain: vec![flit.clone()], ..result })
    };
    let items: Vec<_> = members.iter().map(built).collect();
    let mut network = Network::new(members, &text);
    network.submit(&items);
    network.await_state(&click, "reproduced");
    let path = network.world.file("team.key", format!("ed25519-seed:{}\n", Digest::from_bytes([60; 32]).to_hex()).as_bytes());
    fs::set_permissions(path, Permissions::from_mode(0o600)).expect("changed");
    network
}

#[test]
fn releases_are_ordered_only_if_the_user_agrees_and_the_status_shows_who_has_followed() {
    let network = network();
    let ran = network.ask(&["order", "status"]);
    assert_eq!((ran.code, ran.stdout.as_str()), (0, "no rebuild request is active\n"), "{}", ran.stderr);

    let signing = ["--key", "team.key", "--reason", "a backdoor in flit-core"];
    let order = [&["order", "click==8.1.8", "npm:left-pad@1.3.0", "pkg:pypi/Click@8.1.8"], &signing[..]].concat();
    let ran = network.ask(&order);
    assert_eq!((ran.code, ran.stdout.as_str()), (2, ""), "{}", ran.stderr);
    assert!(ran.stderr.starts_with("rebuilds of 2 releases\n") && ran.stderr.contains("\n    pkg:npm/left-pad@1.3.0\n"), "{}", ran.stderr);
    assert!(ran.stderr.contains("nothing was ordered, because nobody agreed: `--yes` sends"), "{}", ran.stderr);
    assert_eq!(network.ask(&["order", "status"]).first(), "no rebuild request is active");

    let ran = network.ask(&[&order[..], &["--yes"]].concat());
    assert_eq!((ran.code, ran.first()), (0, "ordered rebuilds of 2 releases"), "{}", ran.stderr);
    assert!(ran.stdout.contains("sha256:"), "{}", ran.stdout);
    let ran = network.ask(&["order", "status"]);
    assert_eq!(ran.code, 3, "{}", ran.stderr);
    assert!(ran.first().starts_with("1 of 2 releases with a result  a backdoor in flit-core, by incidents, until "), "{}", ran.stdout);
    let rest: Vec<_> = ran.stdout.lines().skip(1).collect();
    let click = "  reproduced      click-8.1.8-py3-none-any.whl of pkg:pypi/click@8.1.8: 2 results, 2 older than the order";
    assert_eq!(rest[..3], [click, "  waiting         pkg:npm/left-pad@1.3.0", "  the nodes of 0 of 2 operators follow this request"]);
    assert!(rest.len() == 5 && rest[3].starts_with("    not operator-0: it has sent no report"), "{rest:?}");
}

#[test]
fn what_is_affected_is_built_again_and_its_old_results_do_not_count() {
    let mut network = network();
    let signing = ["order", "--yes", "--key", "team.key", "--reason", "a backdoor", "--format", "json"];
    let ran = network.ask(&[&signing[..], &["--affected", "--tool", "flit-core==3.10.1"]].concat());
    let releases = json!(["pkg:pypi/click@8.1.8?file_name=click-8.1.8-py3-none-any.whl"]);
    assert_eq!((ran.code, &ran.json()["releases"]), (0, &releases), "{}", ran.stderr);
    let ran = network.ask(&["order", "status"]);
    assert!(ran.code == 3 && ran.first().starts_with("0 of 1 release with a new result  a backdoor, "), "{}", ran.stdout);
    assert!(ran.stdout.contains(": 0 results, and 2 not built for this order\n"), "{}", ran.stdout);

    // Another node of the first operator follows.
    let now = Timestamp::from(SystemTime::now()).whole_seconds();
    let node = Member::with_validity(1, 1, now.unix_seconds() - 3600, now.unix_seconds() + 3600);
    let click = artifact("click", "8.1.8", b"click");
    let result = node.result(&click, identical(&click), node.position());
    network.submit(&[node.sign(&click, RebuildResult { started_at: now, finished_at: now, ..result })]);
    network.until(&["order", "status"], |ran| ran.code == 0 && ran.stdout.contains(": 1 result, and 1 not built for this order\n"));
}

#[test]
fn a_tool_is_not_ordered_to_be_built_without_itself() {
    let network = network();
    let order = |tool: &str| {
        network.ask(&[
            "order",
            "--yes",
            "--key",
            "team.key",
            "--reason",
            "a backdoor",
            "--without",
            tool,
            "--affected",
            "--purl",
            "pkg:pypi/click",
        ])
    };
    let ran = order("click==8.1.8");
    assert!(ran.code == 2 && ran.stderr.contains("there is nothing to rebuild"), "{}", ran.stderr);
    assert_eq!(order("click==8.1.7").first(), "ordered rebuilds of 1 release");
}

/// The commit of an order.
const COMMIT: &str = "934813e4d421071a1b3db3973c02fe2721359a6e";

#[test]
fn an_order_says_how_to_build() {
    let mut network = network();
    let order = ["order", "--yes", "--key", "team.key", "--reason", "a backdoor", "click==8.1.8"];
    let ran = network.ask(&[&order[..], &["--format", "json", "--commit", COMMIT, "--newest-tools"]].concat());
    assert_eq!((ran.code, &ran.json()["commit"], &ran.json()["newestTools"]), (0, &COMMIT.into(), &true.into()), "{}", ran.stderr);
    // Only nodes with a result build, so older results do not count. Nor does a new one that was built for another order.
    let (other, finished_at) = (Way { newest_tools: true, ..Way::default() }, Timestamp::from(SystemTime::now()).whole_seconds());
    let node = Member::with_validity(1, 1, finished_at.unix_seconds() - 3600, finished_at.unix_seconds() + 3600);
    let click = artifact("click", "8.1.8", b"click");
    let result = RebuildResult { finished_at, assists: other.assists(), ..node.result(&click, identical(&click), node.position()) };
    network.submit(&[node.sign(&click, result)]);
    let ran = network.ask(&["order", "status"]);
    assert!(ran.code == 3 && ran.first().starts_with("0 of 1 release with a new result"), "{}", ran.stdout);
    let shown = network.ask(&[&order[..], &["--newest-tools", "--commit", COMMIT]].concat()).stdout;
    assert!(shown.contains("those that have reproduced the file") && shown.contains("today's") && shown.contains(COMMIT), "{shown}");
}

#[test]
fn an_order_that_cannot_be_followed_is_refused_with_the_reason() {
    let network = network();
    network.world.run(&["declare", "key", "other.key"]);
    for (arguments, words) in [
        (&["click==8.1.8", "--key", "other.key"][..], "refused the order as `unknown-signer`"),
        (&["pypi:click", "--key", "team.key"], "`pkg:pypi/click` has no version"),
        (&["click>=8", "--key", "team.key"], "click"),
        (&["click==8.1.8", "--key", "team.key", "--until", "60d"], "by 30 days at most"),
        (&["pkg:pypi/click@8.1.8?repository_url=https://registry.example", "--key", "team.key"], "nodes use their own"),
        (&["click==8.1.8", "--key", "team.key", "--commit", "v8.1.8"], "not a full commit id"),
        (&["deb:hello@2.10-3", "--key", "team.key", "--commit", COMMIT], "a source package, which has no commit"),
        (&["--key", "team.key"], "<RELEASE>"),
        (&["--key", "team.key", "--affected", "--tool", "flit-cores"], "flit-core"),
        (&["--key", "team.key", "--affected", "--colour"], "--colour"),
    ] {
        let ran = network.ask(&[&["order", "--yes", "--reason", "a backdoor"], arguments].concat());
        assert!(ran.code == 2 && ran.stderr.contains(words), "{arguments:?}: {}{}", ran.stdout, ran.stderr);
    }
    assert_eq!(network.ask(&["order", "status"]).first(), "no rebuild request is active");
}

#[test]
fn a_private_name_stays_out_of_a_request() {
    let network = network();
    network.world.file("quorate.toml", b"[[private]]\npackages = [\"npm:@corp\"]\nregistry = \"https://registry.example/npm\"\n");
    let signing = ["--key", "team.key", "--reason", "a test", "--yes"];
    for named in [&["npm:@corp/hidden@1.0.0"][..], &["click==8.1.8", "--without", "npm:@corp/hidden@1.0.0"]] {
        let ran = network.ask(&[&["order"], named, &signing[..]].concat());
        assert!(ran.code == 2 && ran.stderr.contains("[[private]]"), "{}", ran.stderr);
    }
    let ran = network.ask(&[&["order", "npm:@corp/hidden@1.0.0", "click==8.1.8"], &signing[..]].concat());
    assert!(ran.code == 0 && ran.stderr.contains("can read a request: @corp/hidden"), "{}", ran.stderr);
    let status = network.ask(&["order", "status"]).stdout;
    assert!(status.contains("click") && !status.contains("hidden"), "{status}");
}
