//! Source comparisons from a real coordinator and from packs: in the library, the gate, admission and `quorate explain`.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use quorate_proto::declaration::Declaration;
use quorate_proto::source_comparison::CodeStatus::{self, Checked, Unchecked, Unexplained};
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Timestamp};
use quorate_tally::comparisons::ComparisonAnswer;
use quorate_tests::compared::{findings, signed};
use quorate_tests::{Member, SIGNED_AT, artifact, identical, on_own_registry, revocation};
use quorate_verify::{Lookup, LookupAnswer, Policy, Server, State, Trust, Verifier};
use serde_json::{Value, json};

use crate::consumers::{OLD, YOUNG, add_to_policy, advise_in_policy, declare, lock, network, pack, refusal, registry, wheel};
use crate::gate::Gate;
use crate::image_decisions::{accuse, assert_decided};
use crate::images::installed;
use crate::network::Network;
use crate::web::serve;
use crate::webhook::{Shelf, Webhook, wheel_of};
use crate::world::{ORIGIN, World, log, prove, reply, text};

/// The operators have signed a time of publication in the past, so only a very long cooldown still holds a file.
const ACCEPT: &str = "[comparisons]\naccept = true\n\n[cooldown]\nunchecked = \"36500d\"\n";

/// Signs one comparison by each of the first operators.
fn comparisons(members: &[Member], file: &ArtifactId, statuses: &[CodeStatus]) -> Vec<FeedItem> {
    members.iter().zip(statuses).map(|(member, status)| signed(member, file, findings(*status), SIGNED_AT)).collect()
}

fn compare(network: &mut Network, file: &ArtifactId, statuses: &[CodeStatus]) {
    let items = comparisons(&network.world.members, file, statuses);
    network.submit_comparisons(&items);
}

fn policy_of(network: &Network) -> String {
    std::fs::read_to_string(network.world.path("policy.toml")).expect("written")
}

/// Starts a network whose user has a policy of version 7.
fn network_of_version_7() -> Network {
    let network = network(2);
    network.world.file("policy.toml", policy_of(&network).replace("version = 5", "version = 7").as_bytes());
    network
}

fn look_up(policy: &str, server: &str, files: &[ArtifactId]) -> Vec<LookupAnswer> {
    // Fails only if a provider is installed already.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let trust = Trust::of(Policy::parse(policy).expect("a policy")).expect("a usable log");
    let verifier = Verifier::from_server(trust, Server::at(server).expect("an address"));
    let questions: Vec<_> = files.iter().map(|file| Lookup::Release(file.slot.package.clone())).collect();
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(runtime.spawn(async move { verifier.look_up(&questions).await })).expect("no panic").expect("an answer")
}

fn undisputed(answer: &LookupAnswer) -> Option<ComparisonAnswer> {
    answer.compared.first()?.verdict.undisputed()
}

#[test]
fn one_call_returns_the_rebuilds_and_comparisons_of_many_releases() {
    let mut network = network(2);
    let mut files: Vec<_> = (0..120).map(|number| wheel(&format!("package{number}"))).collect();
    let status = |number: usize| if number.is_multiple_of(2) { Checked } else { Unchecked };
    let signed = files.iter().enumerate().flat_map(|(number, file)| comparisons(&network.world.members, file, &[status(number); 2]));
    let signed: Vec<_> = signed.collect();
    network.submit_comparisons(&signed);
    let results: Vec<_> = network.world.members.iter_mut().map(|member| member.says(&files[110], identical(&files[110]))).collect();
    network.submit(&results);
    network.await_state(&files[110], "reproduced");
    files.push(wheel("unheard"));

    let key = std::fs::read_to_string(network.world.path("coordinator/log.vkey")).expect("written by `init`");
    let with_log = |key: &str| format!("{}\n[log]\norigin = \"{ORIGIN}\"\nkey = \"{key}\"\n", policy_of(&network));
    for policy in [policy_of(&network), with_log(key.trim())] {
        let answers = look_up(&policy, &network.server, &files);
        for (number, answer) in answers[..120].iter().enumerate() {
            let expected = if status(number) == Checked { ComparisonAnswer::Checked } else { ComparisonAnswer::Unchecked };
            assert_eq!((undisputed(answer), &answer.compared[0].verdict.artifact), (Some(expected), &files[number]));
            assert_eq!((answer.compared[0].comparisons.len(), answer.rebuilt.conclusions.len()), (2, usize::from(number == 110)));
        }
        assert_eq!(answers[110].rebuilt.conclusions[0].state, State::Reproduced);
        assert!(answers[120].compared.is_empty());
    }
    let of_another_log = look_up(&with_log(&log(ORIGIN, 7).verifier().to_string()), &network.server, &files[..1]);
    assert!(of_another_log[0].compared.is_empty());

    let member = &network.world.members[0];
    declare(&network, Declaration::Revocation(revocation(member.operator().into(), Some(member.node()), 0)), member.root_key());
    let after_revocation = look_up(&policy_of(&network), &network.server, &files[..1]);
    assert_eq!((undisputed(&after_revocation[0]), after_revocation[0].compared[0].comparisons.len()), (None, 1));
}

#[test]
fn the_client_believes_nothing_that_the_coordinator_says() {
    let world = World::new();
    let file = world.artifact.clone();
    let honest = comparisons(&world.members, &file, &[Checked; 3]);
    let answer_of = |policy: &str, items: &[FeedItem], has_proofs: bool, truncated: bool| {
        let row = |(number, item): (usize, &FeedItem)| {
            let proof = has_proofs.then(|| prove(&item.envelope, &log(ORIGIN, 7)));
            json!({ "certificate": number, "envelope": text(&item.envelope), "proof": proof })
        };
        let rows: Vec<Value> = items.iter().enumerate().map(row).collect();
        let certificates: Vec<_> = items.iter().map(|item| text(&item.certificate)).collect();
        let page = json!({ "certificates": certificates, "answers": [{ "rebuilt": [], "comparisons": rows, "truncated": truncated }] });
        let server = serve(BTreeMap::from([("/api/v1/lookup".to_owned(), reply(&page))]));
        // The server answers one question at a time, so the client must ask again for the second.
        look_up(policy, &server, &[wheel("other"), file.clone()]).remove(1)
    };
    assert_eq!(undisputed(&answer_of(&world.policy_with_log(), &honest, true, false)), Some(ComparisonAnswer::Checked));
    assert_eq!(undisputed(&answer_of(&world.policy_with_log(), &honest, false, false)), None);
    assert_eq!(undisputed(&answer_of(&world.policy(), &honest, false, true)), None);

    let flagged = comparisons(&world.members, &file, &[Unexplained]);
    assert_eq!(answer_of(&world.policy_with_log(), &flagged, false, true).compared[0].verdict.objections().count(), 1);

    let next_year = Timestamp::from(SystemTime::now() + Duration::from_hours(365 * 24)).unix_seconds();
    let third = &world.members[2];
    for forged in [
        honest[0].clone(),
        FeedItem { certificate: world.members[3].certificate().to_vec(), ..honest[2].clone() },
        signed(&Member::new(9), &file, findings(Checked), SIGNED_AT),
        signed(third, &artifact("click", "9.0", b"the published wheel"), findings(Checked), SIGNED_AT),
        signed(&Member::with_validity(3, 0, SIGNED_AT, next_year), &file, findings(Checked), next_year - 1),
    ] {
        let answer = answer_of(&world.policy(), &[&honest[..2], &[forged]].concat(), false, false);
        assert_eq!((answer.compared.len(), undisputed(&answer)), (1, None));
    }
}

#[test]
fn a_coordinator_without_the_route_gives_its_rebuilds_and_no_comparisons() {
    let file = World::new().artifact;
    let world = World::with([0; 3].map(|_| identical(&file)));
    let answer = look_up(&world.policy(), &serve(world.routes()), &[file]).remove(0);
    assert_eq!((answer.rebuilt.conclusions[0].state, answer.compared.len()), (State::Reproduced, 0));
}

#[test]
fn the_gate_passes_compared_files_only_if_the_policy_accepts_them() {
    let mut network = network_of_version_7();
    for name in ["checked", "accused", "advised"] {
        compare(&mut network, &wheel(name), &[Checked, Checked]);
    }
    compare(&mut network, &on_own_registry(&wheel("mirrored")), &[Checked, Checked]);
    compare(&mut network, &wheel("unchecked"), &[Checked, Unchecked]);
    compare(&mut network, &wheel("flagged"), &[Checked, Checked, Unexplained]);
    compare(&mut network, &wheel("alone"), &[Checked]);
    compare(&mut network, &artifact("unhashedswap", "1.0", b"what the operators got"), &[Checked, Checked]);
    accuse(&mut network, &wheel("accused"), 1);
    network.await_state(&wheel("accused"), "pending");
    advise_in_policy(&network, "pkg:pypi/advised");
    pack(&network);
    let cases = [
        ("checked", YOUNG, None),
        ("mirrored", YOUNG, None),
        ("unchecked", YOUNG, Some("by 2 operators: some of its code is unchecked; it has unchecked changes, so it waits until 21")),
        ("flagged", OLD, Some("operator-2 compared flagged-1.0-py3-none-any.whl with its source and flagged it")),
        ("alone", YOUNG, Some("passes from 2099-01-15")),
        ("unhashedswap", YOUNG, Some("not the file that others got from the registry")),
        ("accused", YOUNG, Some("voted against its release")),
        ("advised", YOUNG, Some("advisory TEAM-9")),
    ];
    let registry = registry(&cases.map(|(name, published, _)| (name, published)));
    let gate = Gate::start_with(&network, &registry, &["--server", &network.server, "--data=before"]);
    assert!(refusal(&gate, "checked").is_some_and(|refusal| refusal.contains("nobody has rebuilt it yet")));
    assert_eq!(refusal(&gate, "flagged"), None);

    add_to_policy(&network, ACCEPT);
    let unreachable = format!("http://127.0.0.1:{}", quorate_tests::free_port());
    // The last gate has no coordinator, so it decides by what the first one has remembered.
    for source in [["--server", network.server.as_str()], ["--pack", "all.pack"], ["--server", &unreachable]] {
        let data = if source[0] == "--pack" { "--data=packed" } else { "--data=asked" };
        let gate = Gate::start_with(&network, &registry, &[source[0], source[1], data]);
        for (name, _, reason) in cases {
            let refusal = refusal(&gate, name);
            assert_eq!(refusal.is_some(), reason.is_some(), "{name} with {source:?}: {refusal:?}");
            assert!(refusal.as_ref().zip(reason).is_none_or(|(refusal, reason)| refusal.contains(reason)), "{name}: {refusal:?}");
        }
    }
    let decisions = std::fs::read_to_string(network.world.path("asked/decisions.jsonl")).expect("written");
    let first: Value = serde_json::from_str(decisions.lines().next().expect("a line")).expect("JSON");
    assert_eq!(first["reason"], "compared with its source by 2 operators: its commit confirms all of its code");
    assert_eq!((&first["action"], &first["state"]), (&"pass".into(), &Value::Null));
}

#[test]
fn the_index_of_the_gate_offers_a_young_release_that_was_compared() {
    let mut network = network_of_version_7();
    add_to_policy(&network, ACCEPT);
    let files = ["1.0", "2.0", "3.0"].map(|version| artifact("tool", version, version.as_bytes()));
    compare(&mut network, &files[1], &[Checked, Checked]);
    let listed = files.iter().zip([OLD, YOUNG, YOUNG]).map(|(ArtifactId { slot, digest }, published)| {
        json!({ "filename": slot.file, "url": format!("/files/{}", slot.file), "hashes": { "sha256": digest.to_hex() }, "upload-time": published })
    });
    let page = json!({ "meta": { "api-version": "1.1" }, "files": listed.collect::<Vec<_>>() });
    let gate = Gate::start(&network, &serve(BTreeMap::from([("/simple/tool/".to_owned(), reply(&page))])));
    let index = text(&gate.get("/pypi/simple/tool/").1);
    assert_eq!(index.matches("nobody has rebuilt it yet").count(), 1, "{index}");
}

#[test]
fn admission_accepts_compared_packages_and_says_so() {
    let mut network = network_of_version_7();
    add_to_policy(&network, ACCEPT);
    compare(&mut network, &wheel_of("checked"), &[Checked, Checked]);
    compare(&mut network, &wheel_of("flagged"), &[Checked, Checked, Unexplained]);
    let mut shelf = Shelf::default();
    let images = ["checked", "flagged", "unheard"].map(|name| {
        shelf.publish(name, YOUNG.parse().expect("a time"));
        shelf.push(&network.world, name, installed(name))
    });
    let lines = Webhook::start(&network.world, &shelf.serve(), &["--server", &network.server]).validate(&images);
    assert_decided(&lines[0], "pass", "1 package only compared with the source");
    assert_decided(&lines[1], "hold", "with its source and flagged it");
    assert_decided(&lines[2], "hold", "nobody has rebuilt it yet");
}

#[test]
fn explain_lists_comparisons_and_no_command_counts_them() {
    let mut network = network_of_version_7();
    add_to_policy(&network, ACCEPT);
    compare(&mut network, &wheel("checked"), &[Checked, Checked, Unchecked]);
    compare(&mut network, &wheel("flagged"), &[Unexplained; 3]);
    for name in ["checked", "flagged"] {
        lock(&network, &[(name, OLD)]);
        let packed = network.ask(&["pack", "uv.lock", "--key", "team.key", "-o", "own.pack", "--format", "json"]).json();
        assert_eq!((&packed["files"], &packed["compared"]), (&0.into(), &1.into()));
        let release = format!("{name}==1.0");
        for arguments in [&["verify", &release][..], &["explain", &release], &["audit"], &["audit", "--pack", "own.pack"]] {
            assert_eq!(network.ask(arguments).code, 3, "{name} with {arguments:?}");
        }
    }
    let shown = network.ask(&["explain", "checked==1.0"]).stdout;
    for part in ["source comparisons of checked-1.0-py3-none-any.whl", "checked; 2 must agree", "operator-2: unchecked", "sample/main.py"] {
        assert!(shown.contains(part), "{part}: {shown}");
    }
    let file = wheel("flagged").slot.file;
    network.world.file(file.as_str(), b"flagged");
    let json = network.ask(&["explain", file.as_str(), "--format", "json"]).json();
    assert_eq!(json["comparisons"][0]["state"], "flagged");
    assert_eq!(json["comparisons"][0]["attestations"].as_array().map(Vec::len), Some(3));
}

#[test]
fn the_route_refuses_too_many_questions_and_those_without_a_version() {
    let network = network(2);
    // Fails only if a provider is installed already.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let http = reqwest::Client::builder().no_proxy().build().expect("a client");
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let ask = |questions: Value| {
        let request = http.post(format!("{}/api/v1/lookup", network.server)).json(&json!({ "questions": questions }));
        runtime.block_on(async { request.send().await.expect("answered").text().await.expect("text") })
    };
    assert!(ask(json!(vec!["pkg:pypi/a@1"; 101])).contains("send at most 100 at once"));
    assert!(ask(json!(["pkg:pypi/a@1", "pkg:pypi/a"])).contains("`questions[1]` must be a package URL with a version"));
    let empty = json!({ "certificates": [], "answers": [{ "rebuilt": [], "comparisons": [], "truncated": false }] });
    assert_eq!(serde_json::from_str::<Value>(&ask(json!([wheel("a").digest]))).expect("JSON"), empty);
}
