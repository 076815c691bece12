//! `quorate incident`: a folder that keeps a question and its answers, and proves them without a server.

use quorate_proto::comparison::Executable;
use quorate_proto::order::way::Way;
use quorate_proto::provenance::ResourceDescriptor;
use quorate_proto::result::{Environment, EnvironmentClass, Outcome, RebuildResult};
use quorate_proto::{Digest, Timestamp};
use quorate_tests::{Member, different, identical};
use serde_json::{Value, json};

use crate::advise::{built, built_in, files, key_file, network};
use crate::world::{Ran, World, text};

fn read(world: &World, name: &str) -> String {
    text(&std::fs::read(world.path(name)).unwrap_or_else(|error| panic!("{name}: {error}")))
}

#[test]
fn the_list_shrinks_as_builds_without_the_tool_arrive() {
    let mut network = network();
    let new = ["incident", "new", "flit", "--advisory", "INC-7", "--tool", "flit-core 3.10.1", "--since", "2000w"];
    let ran = network.ask(&[new.as_slice(), &["--format", "json"]].concat());
    let json = ran.json();
    assert_eq!((ran.code, &json["open"], &json["condemned"], &json["cleared"]), (1, &1.into(), &1.into(), &1.into()), "{json}");
    let again = network.ask(&new);
    assert!(again.code == 2 && again.stderr.contains("quorate incident update flit"), "{}", again.stderr);

    // The advisory of the incident condemns nothing by itself.
    let key = key_file(&network, 60);
    let advise = ["advise", "--yes", "--id", "INC-7", "--reason", "a <b>backdoor</b>", "--key", &key, "--tool", "flit-core 3.10.1"];
    assert_eq!(network.ask(&advise).code, 0);
    for file in &files() {
        network.await_state(file, "compromised");
    }
    let open = &files()[2];
    let rebuilt = (3..=5).map(|seed| built(&Member::with_nodes(seed, 4)[3], open, identical(open), "3.9.0"));
    let (rebuilt, evidence): (Vec<_>, Vec<_>) = rebuilt.unzip();
    network.submit(&rebuilt);
    // As long as nobody knows what these builds used, they clear nothing.
    network.until(&["incident", "update", "flit", "--format", "json"], |ran| {
        ran.stderr.contains("3 signed results not counted") && ran.json()["open"] == 1
    });
    assert!(read(&network.world, "flit/affected.md").contains("`\n\n| package |"), "a table of its own");
    network.submit_evidence(&evidence);
    let order = quorate_proto::Digest::of(b"an order").to_string();
    network.until(&["incident", "update", "flit", "--order", &order, "--format", "json"], |ran| {
        let json = ran.json();
        (&json["open"], &json["condemned"], &json["cleared"]) == (&0.into(), &1.into(), &2.into())
    });
    let record: Value = serde_json::from_str(&read(&network.world, "flit/incident.json")).expect("JSON");
    assert_eq!((&record["question"][0], &record["orders"][0]), (&"--tool=flit-core 3.10.1".into(), &order.as_str().into()));
    let since = record["question"][1].as_str().and_then(|option| option.strip_prefix("--since=")).expect("a time");
    assert!(since.parse::<Timestamp>().is_ok(), "{since}");
    let answers = record["answers"].as_array().expect("answers");
    assert!(answers.len() >= 2 && answers[0]["open"] == 1 && answers[answers.len() - 1]["open"] == 0, "{record}");

    // The report needs no server, and says what strangers wrote as text.
    network.stop();
    let page = read(&network.world, "flit/report.html");
    assert!(page.contains("a &lt;b&gt;backdoor&lt;/b&gt;") && page.contains(&order) && !page.contains("<script"), "{page}");
    let links: Vec<&str> = page.split("href=\"proofs/").skip(1).filter_map(|rest| rest.split('"').next()).collect();
    assert_eq!(links.iter().filter(|link| link.ends_with(".bundle")).count(), 3, "{links:?}");
    for link in links {
        let path = network.world.path(&format!("flit/proofs/{link}"));
        if link.ends_with(".bundle") {
            let ran = network.world.run(&["verify", "--bundle", &path, "--policy", &network.world.path("policy.toml")]);
            assert!(ran.code == 1 && ran.stdout.contains("compromised"), "{}{}", ran.stdout, ran.stderr);
        } else {
            let digest = quorate_proto::Digest::of(&std::fs::read(path).expect("saved")).to_hex();
            assert_eq!(link, format!("{digest}.json"));
        }
    }
}

#[test]
fn builds_from_an_ordered_commit_clear_a_file_only_if_the_user_calls_its_source_good() {
    let mut network = network();
    assert_eq!(network.ask(&["incident", "new", "flit", "--tool", "flit-core 3.10.1"]).code, 1);
    // All results here name this commit as their source.
    let (commit, open) = ("934813e4d421071a1b3db3973c02fe2721359a6e", &files()[2]);
    let way = Way { commit: Some(commit.to_owned()), ..Way::default() };
    let rebuilt = (3..=5).map(|seed| built_in(&way, &Member::with_nodes(seed, 4)[3], open, identical(open), "3.9.0"));
    let (rebuilt, evidence): (Vec<_>, Vec<_>) = rebuilt.unzip();
    network.submit(&rebuilt);
    network.submit_evidence(&evidence);
    network.until(&["incident", "update", "flit", "--format", "json"], |ran| {
        ran.stderr.contains(&format!("`--good-commit {commit}` counts them")) && ran.json()["open"] == 1
    });
    // The folder remembers it.
    for good in [&["--good-commit", &commit.to_uppercase()][..], &[]] {
        let ran = network.ask(&[&["incident", "update", "flit", "--format", "json"], good].concat());
        assert_eq!((&ran.json()["open"], &ran.json()["cleared"]), (&0.into(), &2.into()), "{}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn a_question_about_something_unknown_makes_no_folder() {
    let network = network();
    let ran = network.ask(&["incident", "new", "none", "--tool", "nonsense"]);
    assert!(ran.code == 2 && ran.stderr.contains("knows no tool `nonsense`"), "{}", ran.stderr);
    assert!(!std::path::Path::new(&network.world.path("none")).exists());
}

#[test]
fn results_of_a_revoked_node_clear_nothing() {
    let network = network();
    let new = ["incident", "new", "flit", "--tool", "flit-core 3.10.1", "--format", "json"];
    assert_eq!(network.ask(&new).json()["cleared"], 1);
    let ran = network.ask(&["declare", "revocation", "--all-nodes", "--reason", "stolen", "--key", &key_file(&network, 3)]);
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    network.until(&["incident", "update", "flit", "--format", "json"], |ran| {
        let json = ran.json();
        (&json["open"], &json["cleared"]) == (&3.into(), &0.into())
    });
}

/// Two operators used the tool. A question about one of them does not make the other's build one without it.
#[test]
fn a_build_with_the_tool_clears_nothing_whoever_signed_it() {
    let network = network();
    network.world.file("one.toml", read(&network.world, "policy.toml").replace("threshold = 3", "threshold = 1").as_bytes());
    let question = ["incident", "new", "one", "--tool", "flit-core 3.10.1", "--operator", "operator-0"];
    let json = network.ask(&[question.as_slice(), &["--policy", "one.toml", "--format", "json"]].concat()).json();
    assert_eq!((&json["open"], &json["condemned"], &json["cleared"]), (&1.into(), &1.into(), &1.into()), "{json}");
}

#[test]
fn an_advisory_in_the_users_own_policy_condemns_nothing_by_itself() {
    let network = network();
    let advisory = format!("\n[[advisory]]\nid = \"INC-7\"\ndigest = \"{}\"\nreason = \"blocked for now\"\n", files()[0].digest);
    network.world.file("blocking.toml", (read(&network.world, "policy.toml") + &advisory).as_bytes());
    let new = ["incident", "new", "flit", "--tool", "flit-core 3.10.1", "--policy", "blocking.toml", "--format", "json"];
    let json = network.ask(&new).json();
    assert_eq!((&json["open"], &json["condemned"], &json["cleared"]), (&1.into(), &1.into(), &1.into()), "{json}");
}

#[test]
fn a_question_without_a_full_answer_does_not_look_clean() {
    let network = network();
    let ran = network.ask(&["incident", "new", "none", "--tool", "flit-core>=4", "--tool", "nonsense"]);
    assert!(ran.code == 2 && ran.stderr.contains("knows no tool `nonsense`"), "{}{}", ran.stdout, ran.stderr);
    let page = read(&network.world, "none/report.html");
    assert!(page.contains("verdict unsure") && !page.contains("verdict good"), "{page}");
}

#[test]
fn files_of_others_are_not_overwritten() {
    let network = network();
    std::fs::create_dir(network.world.path("mine")).expect("made");
    network.world.file("mine/report.html", b"mine");
    let ran = network.ask(&["incident", "new", "mine", "--tool", "flit-core 3.10.1"]);
    assert!(ran.code == 2 && ran.stderr.contains("`mine` is not empty"), "{}", ran.stderr);
    assert_eq!(read(&network.world, "mine/report.html"), "mine");
    let ran = network.ask(&["incident", "update", "mine"]);
    assert!(ran.code == 2 && ran.stderr.contains("`mine` is not an incident"), "{}", ran.stderr);
}

#[test]
fn what_was_built_with_a_cleared_file_is_cleared_and_an_advisory_says_how_it_ends() {
    let mut network = network();
    let users =
        files().map(|used| (quorate_tests::artifact(&format!("with-{}", used.slot.package.name()), "1.0", used.digest.as_bytes()), used));
    for (node, (user, used)) in Member::with_nodes(1, 6)[3..].iter().zip(&users) {
        let dependency = ResourceDescriptor::file(used.slot.file.as_str(), used.slot.package.to_string(), used.digest);
        let provenance = crate::affected::provenance_of(vec![dependency], user.digest, node.key());
        let environment = Environment { class: EnvironmentClass::Host, digest: Digest::of(b"{}") };
        let result =
            RebuildResult { provenance: Some(Digest::of(&provenance)), environment, ..node.result(user, identical(user), node.position()) };
        network.submit(&[node.sign(user, result)]);
        network.submit_evidence(&[provenance]);
    }
    network.until(&["affected", "--tool", "flit-core 3.10.1"], |ran| ran.stdout.contains("6 artifacts affected"));
    let (key, digest) = (key_file(&network, 60), files()[0].digest.to_string());
    assert_eq!(
        network.ask(&["advise", "--id", "INC-7", "--reason", "blocked", "--key", &key, "-y", "--direct", "--digest", &digest]).code,
        0
    );
    network.await_state(&files()[0], "compromised");
    let ran = network.ask(&["incident", "new", "flit", "--advisory", "INC-7", "--tool", "flit-core 3.10.1", "--format", "json"]);
    assert_eq!([&ran.json()["cleared"], &ran.json()["condemned"], &ran.json()["open"]], [2, 1, 3], "{}", ran.stderr);
    let (_, command) = ran.stderr.split_once("advisory INC-7 still blocks it: incidents ends that with `quorate ").expect("advice");
    let command = command.split('`').next().expect("a command").replace("FILE", &key);
    assert_eq!(network.ask(&command.split(' ').collect::<Vec<_>>()).code, 0);
    network.await_state(&files()[0], "reproduced");
}

#[test]
fn requested_builds_taint_a_file_only_if_they_differ_in_code() {
    for (executable, condemned) in [(Executable::Code, 2), (Executable::Data, 1)] {
        let mut network = network();
        let (open, way) = (&files()[2], Way { without: vec!["pkg:pypi/flit-core@3.10.1".parse().expect("a release")], ..Way::default() });
        let mut outcome = different("clean", "open/_gen.py");
        let Outcome::Different { differences, .. } = &mut outcome else { panic!("a difference") };
        differences.members[0].executable = executable;
        let detail = json!({ "diff": "--- published\n+++ rebuilt\n@@ -1,2 +1 @@\n NAME = 1\n-print('<added>')\n" });
        let report = json!({ "differences": [{ "difference": differences.members[0], "detail": detail }] }).to_string().into_bytes();
        differences.report = Some(Digest::of(&report));
        let rebuilt = (3..=5).map(|seed| built_in(&way, &Member::with_nodes(seed, 4)[3], open, outcome.clone(), "3.9.0"));
        let (rebuilt, evidence): (Vec<_>, Vec<_>) = rebuilt.unzip();
        network.submit(&rebuilt);
        network.submit_evidence(&[evidence, vec![report]].concat());
        network.ask(&["incident", "new", "flit", "--tool", "flit-core 3.10.1"]);
        let is_decided = |ran: &Ran| ran.json()["condemned"] == 2 || ran.stderr.contains("but not in code");
        network.until(&["incident", "update", "flit", "--format", "json"], is_decided);

        assert_eq!(network.ask(&["incident", "update", "flit", "--format", "json"]).json()["condemned"], condemned);
        let (shown, page) = (network.ask(&["incident", "update", "flit"]).stdout, read(&network.world, "flit/report.html"));
        let command = format!("quorate incident advise --digest {} --direct", open.digest);
        let found = [shown.contains("| +print('<added>')"), shown.contains(&command), page.contains("+print('&lt;added&gt;')")];
        assert_eq!(found, [executable == Executable::Code; 3], "{shown}");
    }
}
