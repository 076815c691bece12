//! `quorate advise`: one step for everything that a question finds, and one step back.

use quorate_proto::dsse::Envelope;
use quorate_proto::order::way::Way;
use quorate_proto::result::{Environment, EnvironmentClass, Outcome, RESULT_ENVELOPE_BYTES_MAX, RebuildResult};
use quorate_proto::statement::Statement;
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest, SecretKey};
use quorate_tests::{Member, artifact, different, identical, policy};

use crate::affected::provenance_with;
use crate::network::Network;
use crate::world::Ran;

/// A result, and the evidence of its build with this version of flit-core. Those with 3.10.1 have an environment of their own.
pub(crate) fn built(node: &Member, file: &ArtifactId, outcome: Outcome, flit: &str) -> (FeedItem, Vec<u8>) {
    built_in(&Way::default(), node, file, outcome, flit)
}

/// The same, of a build in an ordered way.
pub(crate) fn built_in(way: &Way, node: &Member, file: &ArtifactId, outcome: Outcome, flit: &str) -> (FeedItem, Vec<u8>) {
    let rebuilt = outcome.rebuilt().expect("a file").digest;
    let provenance = provenance_with(flit, rebuilt, node.key());
    let inventory = if flit == "3.10.1" { BAD_ENVIRONMENT } else { GOOD_ENVIRONMENT };
    let environment = Environment { class: EnvironmentClass::Host, digest: Digest::of(inventory) };
    let signed = node.result(file, outcome, node.position());
    (
        node.sign(file, RebuildResult { provenance: Some(Digest::of(&provenance)), environment, assists: way.assists(), ..signed }),
        provenance,
    )
}

const BAD_ENVIRONMENT: &[u8] = b"[]";
const GOOD_ENVIRONMENT: &[u8] = b"{}";

/// Three releases that two of five operators built with flit-core 3.10.1. The others built with an older one: they give the published
/// file of `cleared`, another file for `condemned`, and nothing for `open`.
pub(crate) fn network() -> Network {
    let files = files();
    // Each node signs one result.
    let operators: Vec<Vec<Member>> = (1..=5).map(|seed| Member::with_nodes(seed, 3)).collect();
    let (mut items, mut evidence) = (Vec::new(), vec![BAD_ENVIRONMENT.to_vec(), GOOD_ENVIRONMENT.to_vec()]);
    for (at, nodes) in operators.iter().enumerate() {
        for (node, file) in nodes.iter().zip(&files) {
            let (item, provenance) = match at {
                0 | 1 => built(node, file, identical(file), "3.10.1"),
                _ if *file == files[0] => built(node, file, identical(file), "3.9.0"),
                _ if *file == files[1] => built(node, file, different("other", "m"), "3.9.0"),
                _ => continue,
            };
            items.push(item);
            evidence.push(provenance);
        }
    }
    let members: Vec<Member> = operators.into_iter().flatten().step_by(3).collect();
    let person = format!("\n[[person]]\nname = \"incidents\"\nkey = \"{}\"\nmay = [\"advise\"]\n", person().signer_id());
    let text = policy(3, &members) + &person;
    let mut network = Network::new(members, &text);
    network.submit(&items);
    evidence.chunks(8).for_each(|evidence| network.submit_evidence(evidence));
    network.await_state(&files[0], "reproduced");
    network.await_state(&files[1], "suspect");
    network.await_state(&files[2], "pending");
    network
}

/// The releases of [`network`].
pub(crate) fn files() -> [ArtifactId; 3] {
    ["cleared", "condemned", "open"].map(|name| artifact(name, "1.0", name.as_bytes()))
}

fn person() -> SecretKey {
    SecretKey::from_seed(&[60; 32])
}

/// Writes the key file of a seed.
pub(crate) fn key_file(network: &Network, seed: u8) -> String {
    let text = format!("ed25519-seed:{}\n", Digest::from_bytes([seed; 32]).to_hex());
    let path = network.world.file(&format!("{seed}.key"), text.as_bytes());
    #[cfg(unix)]
    std::fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o600)).expect("mine");
    path.display().to_string()
}

fn advise(network: &Network, key: &str, more: &[&str]) -> Ran {
    let about = ["advise", "--id", "INC-7", "--reason", "a backdoor in flit-core", "--key", key, "--tool", "flit-core 3.10.1"];
    network.ask(&[about.as_slice(), more].concat())
}

#[test]
fn everything_that_a_question_finds_is_declared_and_taken_back_in_one_step() {
    let network = network();
    let key = key_file(&network, 60);
    let shown = advise(&network, &key, &[]);
    assert_eq!((shown.code, shown.stdout.as_str()), (2, ""), "{}", shown.stderr);
    for said in ["criteria     tool flit-core", "condemned-1.0-py3-none-any.whl", "nothing was sent, because nobody agreed: `--yes` sends"]
    {
        assert!(shown.stderr.contains(said), "{said}: {}", shown.stderr);
    }
    network.await_state(&files()[0], "reproduced");

    let sent = advise(&network, &key, &["--yes", "--format", "json"]).json();
    assert_eq!(
        (&sent["artifacts"], &sent["already"], sent["declared"].as_array().map(Vec::len)),
        (&3.into(), &0.into(), Some(3)),
        "{sent}"
    );
    for file in &files() {
        network.await_state(file, "compromised");
    }
    // Each is an advisory on one file, as every reader of the log knows it.
    let explained = network.ask(&["explain", &files()[2].digest.to_string()]).stdout;
    assert!(explained.contains("advisory INC-7 by incidents") && explained.contains("a backdoor in flit-core"), "{explained}");
    let again = advise(&network, &key, &["--yes"]);
    assert!(again.code == 0 && again.stderr.contains("INC-7 names all of these files already"), "{}{}", again.stdout, again.stderr);

    let back = ["declare", "retraction", "--id", "INC-7", "--reason", "a false alarm", "--key", &key];
    let ran = network.ask(&back);
    assert_eq!((ran.code, ran.stdout.as_str()), (0, "3 signed statements of INC-7 taken back\n"), "{}", ran.stderr);
    network.await_state(&files()[0], "reproduced");
    network.await_state(&files()[1], "suspect");
    let ran = network.ask(&back);
    assert!(ran.code == 2 && ran.stderr.contains("has taken it back already"), "{}", ran.stderr);
}

#[test]
fn verify_shows_an_advisory_against_a_release_once_for_each_file_and_for_each_release_without_a_file() {
    let network = network();
    network.world.file("bad.txt", b"pkg:pypi/cleared@1.0\npkg:pypi/cleared@2.0\n");
    let key = key_file(&network, 60);
    let sent = network.ask(&["incident", "advise", "--list", "bad.txt", "--id", "INC-8", "--reason", "steals", "--key", &key, "--yes"]);
    assert_eq!(sent.code, 0, "{}", sent.stderr);
    for (target, entries) in [("pkg:pypi/cleared@1.0", 1), ("pkg:pypi/cleared@2.0", 1), ("pkg:pypi/cleared", 2)] {
        let ran = network.ask(&["verify", target]);
        assert_eq!((ran.code, ran.stdout.matches("FAIL  ").count()), (1, entries), "{target}: {}", ran.stdout);
        assert!(!ran.stdout.contains("HOLD  "), "{target}: {}", ran.stdout);
    }
}

#[test]
fn an_update_names_the_option_that_adopts_the_signers_whom_the_policy_lacks() {
    let network = network();
    let policy = std::fs::read_to_string(network.world.path("policy.toml")).expect("written");
    network.world.file("plain.toml", policy.split_once("[[person]]").expect("a signer").0.as_bytes());
    for (options, has_note) in [(&[][..], true), (&["--people"], false), (&[], false)] {
        let ran = network.ask(&[&["trust", "update", "--yes", "--policy", "plain.toml"], options].concat());
        assert_eq!((ran.code, ran.stderr.contains("pass --people")), (0, has_note), "{options:?}: {}", ran.stderr);
    }
}

#[test]
fn an_advisory_by_a_stranger_is_refused() {
    let network = network();
    let ran = advise(&network, &key_file(&network, 61), &["--yes"]);
    assert!(ran.code == 2 && ran.stderr.contains("unknown-signer"), "{}{}", ran.stdout, ran.stderr);
}

#[test]
fn the_results_of_a_node_a_tool_or_an_environment_can_be_ignored_for_all_artifacts() {
    let network = network();
    let node = network.world.members[2].node().to_string();
    let (later, environment) = (format!("{node}@5"), Digest::of(BAD_ENVIRONMENT).to_string());
    // Five operators reproduced `cleared`, two of them with the tool. Three must agree.
    for (ignored, changed) in [
        (vec!["--without-tool", "flit-core 3.10.1"], 0),
        (vec!["--without-node", &node], 0),
        (vec!["--without-tool", "flit-core 3.10.1", "--without-node", &later], 0),
        (vec!["--without-tool", "flit-core 3.10.1", "--without-node", &node], 1),
        (vec!["--without-environment", &environment, "--without-node", &node], 1),
        (vec!["--without-environment", &environment, "--without", "operator-2"], 1),
    ] {
        let ran = network.ask(&[&["what-if", "--format", "json"], ignored.as_slice()].concat());
        let json = ran.json();
        let changes = json["changes"].as_array().expect("changes");
        let about_cleared = changes.iter().filter(|change| change["artifact"]["package"] == "pkg:pypi/cleared@1.0");
        assert_eq!((ran.code == 1, about_cleared.count()), (!changes.is_empty(), changed), "{ignored:?}: {json}");
        assert!(json["lookedAt"].as_u64() >= Some(1), "{json}");
    }
    let unused = network.ask(&["what-if", "--without-tool", "flit-core>=4"]);
    assert!(unused.code == 0 && unused.stderr.contains("known versions: "), "{}{}", unused.stdout, unused.stderr);
}

/// Without the builds by the tool, the ordered ones would be the only results of their nodes.
#[test]
fn builds_from_an_ordered_commit_do_not_stand_in_for_ignored_ones() {
    let mut network = network();
    let (file, way) = (&files()[0], Way { commit: Some("a".repeat(40)), ..Way::default() });
    let again = (3..=5).map(|seed| {
        let mut node = Member::with_nodes(seed, 3).swap_remove(0);
        let first = built(&node, file, identical(file), "3.9.0").0;
        let envelope = Envelope::parse(&first.envelope, RESULT_ENVELOPE_BYTES_MAX).expect("an envelope");
        let result = Statement::<RebuildResult>::parse(envelope.payload()).expect("a result").predicate;
        assert_eq!(node.enters(file, result), first, "the entry that the network has");
        built_in(&way, &node, file, identical(file), "3.8.0")
    });
    let (again, evidence): (Vec<_>, Vec<_>) = again.unzip();
    network.submit(&again);
    network.submit_evidence(&evidence);
    let then = network.ask(&["what-if", "--without-tool", "flit-core 3.9.0"]);
    assert!(then.stdout.contains("PASS -> HOLD  cleared-1.0"), "{}{}", then.stdout, then.stderr);
}
