//! Revoking one stolen key: what happens to the votes of everybody else.

use quorate_proto::result::Outcome;
use quorate_tests::{Member, artifact, identical, left, policy};
use serde_json::Value;

use crate::network::Network;
use crate::world::CONTENT;

/// Five operators that committed before they revealed. Two others saw each commitment, so with its own operator that is just enough
/// for `blind`. The policy counts no copies.
fn network() -> Network {
    let mut members: Vec<Member> = (1..=5).map(Member::new).collect();
    let click = artifact("click", "8.1.8", CONTENT);
    let outcome: Outcome = identical(&click);
    let commitments: Vec<_> = members.iter_mut().map(|member| member.commits(&click, &outcome, 2)).collect();
    let seen = |at: usize| [1, 2].map(|after| commitments[(at + after) % 5].clone());
    let reveal = |(at, member): (usize, &mut Member)| member.reveals(&click, outcome.clone(), 0, &seen(at));
    let results: Vec<_> = members.iter_mut().enumerate().map(reveal).collect();
    let text = format!("grades = [\"blind\"]\n{}", policy(3, &members));
    let mut network = Network::new(members, &text);
    network.submit(&commitments);
    network.submit(&results);
    network.await_state(&click, "reproduced");
    network
}

fn key_file(network: &Network, name: &str, member: usize) -> String {
    let seed = quorate_proto::Digest::from_bytes(network.world.members[member].root_key().seed());
    let path = network.world.file(name, format!("ed25519-seed:{}\n", seed.to_hex()).as_bytes());
    #[cfg(unix)]
    std::fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o600)).expect("mine");
    path.display().to_string()
}

#[test]
fn revoking_one_key_hurts_no_other_operators_votes() {
    for whose in ["--node", "--all-nodes"] {
        let network = network();
        let (key, node) = (key_file(&network, "operator.key", 0), network.world.members[0].node().to_string());
        let bundle = network.world.path("before");
        assert_eq!(network.ask(&["bundle", "click==8.1.8", "-o", &bundle]).code, 0);
        let whose = if whose == "--node" { vec![whose, node.as_str()] } else { vec![whose] };
        let ran = network.ask(&[&["declare", "revocation", "--reason", "stolen", "--key", &key], whose.as_slice()].concat());
        assert_eq!((ran.code, ran.stderr.as_str()), (0, ""), "{}", ran.stdout);
        // The coordinator and the user's own count agree: four votes remain, and all are still blind.
        network.until(&["verify", "click==8.1.8", "--format", "json"], |ran| ran.json()["artifacts"][0]["agree"] == 4);
        network.await_state(&network.world.artifact, "reproduced");
        let ran = network.ask(&["explain", "click==8.1.8", "--format", "json"]);
        let artifact = &ran.json()["artifacts"][0];
        let grades: Vec<_> = artifact["votes"].as_array().expect("votes").iter().map(|vote| vote["grade"].clone()).collect();
        assert_eq!((ran.code, &artifact["flags"]), (0, &Value::from(Vec::<Value>::new())));
        assert_eq!(grades, [Value::Null, "blind".into(), "blind".into(), "blind".into(), "blind".into()]);
        // A bundle from before, and a new one, say the same without a server.
        let after = network.world.path("after");
        assert_eq!(network.ask(&["bundle", "click==8.1.8", "-o", &after]).code, 0);
        for bundle in [&bundle, &after] {
            let ran =
                network.world.run(&["verify", "--bundle", bundle, "--policy", &network.world.path("policy.toml"), "--format", "json"]);
            assert_eq!((ran.code, &ran.json()["artifacts"][0]["coordinator"]["status"]), (0, &"follows".into()), "{}", ran.stdout);
        }
    }
}

#[test]
fn declarations_without_an_effect_say_so() {
    let network = network();
    let (operator, other) = (key_file(&network, "operator.key", 0), key_file(&network, "other.key", 1));
    let person = network.world.path("person.key");
    assert_eq!(network.world.run(&["declare", "key", &person]).code, 0);
    let (node, unknown) = (network.world.members[0].node().to_string(), Member::new(99).node().to_string());
    let nothing = quorate_proto::Digest::of(b"nothing").to_string();
    let revocation = ["declare", "revocation", "--reason", "r", "--node"];
    let retraction = ["declare", "retraction", "--reason", "r", "--statement"];
    for (command, value, key, code, said) in [
        (revocation, &node, &person, 2, "only the root key of an operator can revoke"),
        (revocation, &node, &other, 2, "the node belongs to operator-0: only the root key of that operator can revoke it"),
        (revocation, &unknown, &operator, 0, "no effect so far: no entry of this node is known here"),
        (retraction, &nothing, &operator, 0, "no declaration or rebuild of this key has this digest here"),
    ] {
        let ran = network.ask(&[command.as_slice(), &[value, "--key", key]].concat());
        assert_eq!(ran.code, code, "{said}: {}{}", ran.stdout, ran.stderr);
        assert!(ran.stderr.contains(said), "{said}: {}", ran.stderr);
    }
}

#[test]
fn an_advisory_on_a_tool_offers_what_was_built_with_it() {
    let members: Vec<Member> = (1..=3).map(Member::new).collect();
    let person = quorate_proto::SecretKey::from_seed(&[60; 32]);
    let listed = format!("\n[[person]]\nname = \"incidents\"\nkey = \"{}\"\nmay = [\"advise\"]\n", person.signer_id());
    let text = format!("{}{listed}", policy(2, &members));
    let mut network = Network::new(members, &text);
    let click = network.world.artifact.clone();
    let items: Vec<_> = network.world.members.iter_mut().map(|member| member.builds(&click, identical(&click), &left(1))).collect();
    network.submit(&items);
    network.await_state(&click, "reproduced");
    let path =
        network.world.file("person.key", format!("ed25519-seed:{}\n", quorate_proto::Digest::from_bytes([60; 32]).to_hex()).as_bytes());
    #[cfg(unix)]
    std::fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o600)).expect("mine");
    let advise = |package: &str| {
        network.ask(&[
            "declare",
            "advisory",
            "--id",
            "A-1",
            "--reason",
            "a backdoor",
            "--key",
            &path.display().to_string(),
            "--package",
            package,
        ])
    };
    for (package, said) in [
        ("flit-core==3.10.1", "everything that was built with it: quorate incident affected --purl pkg:pypi/flit-core@3.10.1"),
        ("pkg:pypi/flit*", "everything that was built with a package: quorate incident affected --purl PACKAGE"),
    ] {
        let ran = advise(package);
        assert!(ran.code == 0 && ran.stderr.contains(said), "{said}: {}", ran.stderr);
    }
    let ran = advise("click==8.1.8");
    assert_eq!((ran.code, ran.stderr.as_str()), (0, ""));
    network.await_state(&click, "compromised");
    let ran = network.ask(&["explain", "click==8.1.8"]);
    let declared = "declared\n  advisory A-1 by incidents\n    reason     a backdoor\n    signed as  sha256:";
    assert!(ran.code == 1 && ran.stdout.contains(declared), "{}", ran.stdout);
}
