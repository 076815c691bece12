//! A responder asks which workflows use a bad commit of an action, and warns others about it.

use std::fs;

use quorate_proto::action::ActionName;
use quorate_proto::provenance::ResourceDescriptor;
use quorate_proto::{ArtifactId, Digest, SecretKey};
use quorate_tests::actions::ActionHost;
use quorate_tests::releases::git;
use quorate_tests::{Member, identical, policy};
use serde_json::Value;

use crate::advise::key_file;
use crate::affected::provenance_of;
use crate::network::Network;
use crate::world::{Ran, World};

const WORKFLOW: &str = ".github/workflows/ci.yml";

/// Writes a workflow whose first step is in line 5.
fn workflow(world: &World, uses: &[&str]) {
    fs::create_dir_all(world.home.path().join(".github/workflows")).expect("made");
    let steps: Vec<_> = uses.iter().map(|uses| format!("      - uses: {uses}\n")).collect();
    world.file(WORKFLOW, format!("on: push\njobs:\n  test:\n    steps:\n{}", steps.concat()).as_bytes());
}

/// Runs a command in the project. Without a `host`, no repository can be read.
fn run(world: &World, host: Option<&ActionHost>, arguments: &[&str]) -> Ran {
    let mut command = world.command(arguments);
    command.args(host.into_iter().flat_map(|host| ["--git-mirror".to_owned(), host.mirror_rule()]));
    command.env("PATH", "/usr/bin:/bin").env("QUORATE_GIT_DIRECT", "never").output().expect("runs").into()
}

fn against(world: &World, host: Option<&ActionHost>, list: &str, command: &[&str]) -> Ran {
    world.file("bad.txt", list.as_bytes());
    run(world, host, &[command, &["--against", "bad.txt", "--format", "json"]].concat())
}

/// Returns the line and the state of each row about the workflow.
fn states(ran: &Ran) -> Vec<(u64, String)> {
    let report = ran.json();
    let rows = report["packages"].as_array().expect("rows").iter().filter(|row| row["file"] == WORKFLOW);
    let state = |row: &Value| (row["line"].as_u64().expect("a line"), row["state"].as_str().expect("a state").to_owned());
    let mut states: Vec<_> = rows.map(state).collect();
    states.sort();
    states
}

#[track_caller]
fn assert_rows(ran: &Ran, code: i32, expected: &[(u64, &str)]) {
    let expected: Vec<_> = expected.iter().map(|(line, state)| (*line, (*state).to_owned())).collect();
    assert_eq!((ran.code, states(ran)), (code, expected), "{}{}", ran.stdout, ran.stderr);
}

#[test]
fn a_listed_commit_is_found_behind_pins_tags_and_composite_actions() {
    let world = World::new();
    let host = ActionHost::new();
    let greet = host.bundled("acme/greet");
    let good = greet.commit_of("v1.0.0");
    let bad = greet.tampered_release("v1.1.0");
    let both = host.composite("acme/both", &["acme/greet@v1"]).commit_of("v1.0.0");
    let uses = [format!("acme/greet@{bad}"), format!("acme/greet@{good}"), format!("acme/both@{both}"), "acme/greet@v1.0.0".to_owned()];
    workflow(&world, &uses.each_ref().map(String::as_str));
    let list = format!("Acme/Greet@{}\n", &bad[..7]);

    for command in [["scan"].as_slice(), &["audit", "--actions"], &["audit", WORKFLOW]] {
        let ran = against(&world, Some(&host), &list, command);
        assert_rows(&ran, 1, &[(5, "listed"), (7, "listed"), (8, "unclear")]);
        assert!(ran.stdout.contains(&format!("through acme/both@{both}: bad.txt:1 has")), "{}", ran.stdout);
    }
    let record = r#"{"id": "GHSA-1", "affected": [{"package": {"ecosystem": "GitHub Actions", "name": "acme/greet"},
        "ranges": [{"type": "ECOSYSTEM", "events": [{"introduced": "0"}, {"fixed": "1.1.0"}]}]}]}"#;
    assert_rows(&against(&world, Some(&host), record, &["scan"]), 1, &[(6, "listed"), (8, "listed")]);
    assert_rows(&against(&world, Some(&host), "acme/other@v1", &["scan"]), 0, &[]);
}

#[test]
fn a_commit_of_a_fork_is_not_cleared_because_what_it_uses_is_not_read() {
    let world = World::new();
    let host = ActionHost::new();
    workflow(&world, &[&format!("acme/greet@{}", host.bundled("acme/greet").fork_commit())]);
    assert_rows(&against(&world, Some(&host), "acme/other@v1", &["scan"]), 3, &[(5, "unclear")]);
}

#[test]
fn without_git_a_pin_is_found_and_nothing_else_is_cleared() {
    let world = World::new();
    let [bad, other] = ["a", "b"].map(|digit| digit.repeat(40));
    workflow(&world, &[&format!("acme/greet@{bad}"), &format!("acme/both@{other}")]);
    assert_rows(&against(&world, None, &format!("acme/greet@{bad}"), &["scan"]), 1, &[(5, "listed"), (6, "unclear")]);
    assert_rows(&against(&world, None, "acme/other@v1", &["scan"]), 3, &[(5, "unclear"), (6, "unclear")]);
    assert_rows(&against(&world, None, &bad, &["scan"]), 1, &[(5, "listed")]);
    assert_rows(&against(&world, None, "left-pad@1.3.0", &["scan"]), 0, &[]);
}

#[test]
fn an_audit_says_that_it_left_out_the_workflows() {
    let world = World::new();
    workflow(&world, &["acme/greet@v1"]);
    world.file("requirements.txt", b"click==8.1.8\n");
    for (list, command, code) in [
        ("acme/greet@v1", ["audit"].as_slice(), 3),
        ("acme/greet@v1\nleft-pad@1.3.0", &["audit"], 0),
        ("acme/greet@v1", &["scan", "--no-actions"], 0),
    ] {
        let ran = against(&world, None, list, command);
        assert_rows(&ran, code, &[]);
        assert!(format!("{}{}", ran.stdout, ran.stderr).contains("pass --actions"), "{}", ran.stderr);
    }
}

#[test]
fn an_advisory_blocks_an_action_by_its_commit_or_by_any_of_its_tags() {
    let world = World::new();
    let host = ActionHost::new();
    let plain = host.plain("acme/plain");
    let commit = plain.commit_of("v1.0.0");
    plain.tag("v1.0.1", &commit);
    workflow(&world, &[&format!("acme/plain@{commit} # v1.0.0")]);
    for (version, code) in [(commit.as_str(), 1), (&commit[..7], 1), ("1.0.1", 1), ("v1.*", 1), ("v2.*", 0)] {
        let advisory = format!("\n[[advisory]]\nid = \"INC-1\"\npackage = \"pkg:github/acme/plain@{version}\"\nreason = \"hijacked\"\n");
        world.file("policy.toml", (world.policy() + &advisory).as_bytes());
        let ran = run(&world, Some(&host), &["scan", "--policy", "policy.toml"]);
        assert_eq!((ran.code, ran.stdout.contains("INC-1")), (code, code == 1), "{version}: {}{}", ran.stdout, ran.stderr);
    }
}

/// An action at its release v1.0.0.
struct Release {
    artifact: ArtifactId,
    commit: String,
}

impl Release {
    fn of(name: &str, commit: String) -> Self {
        let name: ActionName = name.parse().expect("an action");
        Self { artifact: name.artifact("v1.0.0", &commit.parse().expect("a commit")).expect("an artifact"), commit }
    }
}

/// Starts a network whose three operators have verified an action, and a composite action that uses it.
fn network(used: &Release, composite: &Release) -> Network {
    let operators: Vec<Vec<Member>> = (1..=3).map(|seed| Member::with_nodes(seed, 2)).collect();
    let dependency = ResourceDescriptor::file("used", used.artifact.slot.package.to_string(), used.artifact.digest);
    let dependencies = [Vec::new(), vec![dependency.with("commit", used.commit.as_str())]];
    let mut items = Vec::new();
    let mut evidence = Vec::new();
    for nodes in &operators {
        for ((node, Release { artifact, commit }), dependencies) in nodes.iter().zip([used, composite]).zip(&dependencies) {
            let provenance = provenance_of(dependencies.clone(), artifact.digest, node.key());
            let mut result = node.result(artifact, identical(artifact), node.position());
            result.provenance = Some(Digest::of(&provenance));
            result.source.as_mut().expect("a source").commit = Some(commit.clone());
            items.push(node.sign(artifact, result));
            evidence.push(provenance);
        }
    }
    let members: Vec<Member> = operators.into_iter().flatten().step_by(2).collect();
    let signer = SecretKey::from_seed(&[60; 32]).signer_id();
    let text = policy(2, &members) + &format!("\n[[person]]\nname = \"incidents\"\nkey = \"{signer}\"\nmay = [\"advise\"]\n");
    let mut network = Network::new(members, &text);
    network.submit(&items);
    network.submit_evidence(&evidence);
    network.await_state(&used.artifact, "reproduced");
    network.await_state(&composite.artifact, "reproduced");
    network
}

fn audit(network: &Network, host: &ActionHost, options: &[&str]) -> Ran {
    let arguments = ["audit", "--policy", "policy.toml", "--server", &network.server, "--format", "json"];
    run(&network.world, Some(host), &[&arguments, options].concat())
}

#[test]
fn a_network_traces_a_bad_commit_and_its_advisory_reaches_an_audit() {
    let host = ActionHost::new();
    let used = Release::of("acme/plain", host.plain("acme/plain").commit_of("v1.0.0"));
    let composite = Release::of("acme/both", host.composite("acme/both", &["acme/plain@v1"]).commit_of("v1.0.0"));
    let network = network(&used, &composite);
    workflow(&network.world, &[&format!("acme/both@{}", composite.commit)]);
    assert_rows(&audit(&network, &host, &["--actions"]), 0, &[(5, "reproduced"), (5, "reproduced")]);

    let named = format!("acme/plain@{}", used.commit);
    for question in [["--purl", &named], ["--purl", "acme/plain@1.0.0"], ["--commit", &used.commit]] {
        let ran = network.ask(&[["affected"].as_slice(), &question].concat());
        let are_listed = [&used, &composite].map(|release| ran.stdout.contains(&release.artifact.slot.package.to_string()));
        assert_eq!((ran.code, are_listed), (1, [true, true]), "{question:?}: {}{}", ran.stdout, ran.stderr);
    }

    let key = key_file(&network, 60);
    let declared = network.ask(&["declare", "advisory", "--package", &named, "--id", "INC-1", "--reason", "hijacked", "--key", &key]);
    assert_eq!(declared.code, 0, "{}", declared.stderr);
    network.await_state(&used.artifact, "compromised");
    let ran = audit(&network, &host, &["--actions"]);
    assert_rows(&ran, 1, &[(5, "compromised"), (5, "reproduced")]);
    assert!(ran.stdout.contains("through acme/both@"), "{}", ran.stdout);

    let unseen = "c".repeat(40);
    network.world.file("bad.txt", format!("acme/plain@{unseen}\ngithub:acme/plain@v1\n").as_bytes());
    let ran = network.ask(&["advise", "--list", "bad.txt", "--id", "INC-2", "--reason", "hijacked", "--key", &key, "--yes"]);
    assert!(ran.stdout.contains(&format!("pkg:github/acme/plain@{unseen}")) && ran.stderr.contains("NOT signed"), "{}", ran.stderr);
}

#[test]
fn an_audit_without_memory_holds_a_tag_that_has_moved_since_the_network_saw_it() {
    let host = ActionHost::new();
    let plain = host.plain("acme/plain");
    let used = Release::of("acme/plain", plain.commit_of("v1.0.0"));
    let network = network(&used, &Release::of("acme/both", "b".repeat(40)));
    plain.tag("v1.0.0", &plain.commit(&[("index.js", "console.log('moved');\n")]));
    workflow(&network.world, &["acme/plain@v1.0.0"]);
    let ran = audit(&network, &host, &["--actions", "--allow-unknown"]);
    assert!(ran.code == 3 && ran.stdout.contains("its tag has moved"), "{}{}", ran.stdout, ran.stderr);

    network.world.file("requirements.txt", b"click==8.1.8\n");
    assert_rows(&audit(&network, &host, &["--allow-unknown"]), 0, &[]);
}

#[test]
fn a_scan_of_a_change_holds_an_unchanged_tag_that_has_moved_since_the_network_saw_it() {
    let host = ActionHost::new();
    let plain = host.plain("acme/plain");
    let network = network(&Release::of("acme/plain", plain.commit_of("v1.0.0")), &Release::of("acme/both", "b".repeat(40)));
    workflow(&network.world, &["acme/plain@v1.0.0"]);
    for arguments in [["init", "--quiet"].as_slice(), &["add", WORKFLOW], &["commit", "--quiet", "--message=Test"]] {
        git(network.world.home.path(), arguments);
    }
    // Each scan has a new cache, so only the network can know the tag.
    let scan = |cache: &str| {
        let arguments =
            ["scan", "--since=HEAD", "--policy=policy.toml", "--server", &network.server, "--format=json", "--cache-dir", cache];
        run(&network.world, Some(&host), &arguments)
    };
    assert_rows(&scan("first"), 0, &[]);
    plain.tag("v1.0.0", &plain.commit(&[("index.js", "console.log('moved');\n")]));
    let ran = scan("second");
    assert!(ran.code == 3 && ran.stdout.contains("moved-tag"), "{}{}", ran.stdout, ran.stderr);
}
