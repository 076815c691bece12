//! `quorate import`, and what rebuilders outside of this network change in verdicts, bundles and logs.

use std::collections::BTreeMap;

use quorate_proto::outside::OutsideResult;
use quorate_proto::{ArtifactId, RebuilderKey, SecretKey};
use quorate_tests::rebuilders::{OssRebuild, link};
use quorate_tests::{artifact, identical};
use serde_json::{Value, json};

use crate::monitor::{entries, monitor, signed};
use crate::web::{Reply, serve};
use crate::world::{World, reply, sign};

/// What a rebuilderd publishes as its key, with a line end and a NULL of its own.
const PEM: &str =
    "-----BEGIN PUBLIC KEY-----\r\nMCwwBwYDK2VwBQADIQDqSmxj4pxSCr71UHsTLsX5lUd2rr6+e5JCHuppFEbSLA==\r\n-----END PUBLIC KEY-----\r\n";

fn key() -> SecretKey {
    SecretKey::from_seed(&[7; 32])
}

fn debian() -> RebuilderKey {
    RebuilderKey::Ed25519(key().signer_id())
}

/// What the rebuilderd has signed about a file.
pub(crate) fn said(file: &ArtifactId) -> Vec<u8> {
    OutsideResult::assemble(&debian(), &link(&key(), file))
}

/// Adds both services to a policy, as one member.
pub(crate) fn with_rebuilders(policy: &str, service: &OssRebuild) -> String {
    let (debian, oss) = (debian(), service.key());
    let rebuilders = format!(
        "\n[[rebuilder]]\nname = \"debian\"\nkey = \"{debian}\"\n\n[[rebuilder]]\nname = \"oss\"\nkey = \"{oss}\"\n\n\
         [[group]]\nname = \"elsewhere\"\nk = 2\nmembers = [\"debian\", \"oss\"]\n"
    );
    let (operators, log) = policy.split_once("\n[log]").map_or((policy, String::new()), |(head, log)| (head, format!("\n[log]{log}")));
    format!("{}{rebuilders}{log}", operators.replace("version = 1", "version = 4"))
}

/// Two of five operators agree, and so do both services. Three members are needed.
fn world(service: &OssRebuild) -> World {
    let mut world = World::new();
    let click = world.artifact.clone();
    world.items = world.members[..2].iter_mut().map(|member| member.says(&click, identical(&click))).collect();
    for (name, text) in [("policy.toml", world.policy()), ("logged.toml", world.policy_with_log())] {
        world.file(name, with_rebuilders(&text, service).as_bytes());
    }
    let bundle = service.bundle(&click, click.digest);
    world.declarations = vec![said(&click), OutsideResult::assemble(&service.key(), bundle.lines().next().expect("a comparison"))];
    world
}

#[test]
fn rebuilders_are_shown_apart_and_count_as_the_group_that_the_policy_makes_of_them() {
    let service = OssRebuild::new();
    let world = world(&service);
    let under = |world: &World, policy: &str| world.verdict(&std::fs::read_to_string(world.path(policy)).expect("written"));
    let routes = world.routes_saying(&sign(&under(&world, "policy.toml")));
    let ran = world.ask(routes.clone(), &["verify", &world.wheel()]);
    assert!(ran.code == 0 && ran.standing().starts_with("reproduced  3 of 6 groups"), "{}{}", ran.stdout, ran.stderr);
    assert!(
        ran.stdout.contains("  outside      debian: reported an exact match; oss: reported an exact match (not of this network"),
        "{}",
        ran.stdout
    );
    assert!(!ran.stdout.contains("coordinator"), "{}", ran.stdout);
    let ran = world.ask(routes, &["explain", "--format", "json", &world.wheel()]).json();
    assert_eq!(
        (&ran["artifacts"][0]["outside"][0]["name"], &ran["artifacts"][0]["votes"].as_array().map(Vec::len)),
        (&json!("debian"), &Some(5))
    );

    let verdict = under(&world, "logged.toml");
    let bundle = world.bundle_of(&sign(&verdict)).to_bytes();
    let ran = world.check_bundle(&bundle);
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);

    let logged = std::fs::read(world.path("logged.toml")).expect("written");
    let mut all = entries(&world);
    all[0] = [b"quorate-policy/v1\n".as_slice(), &logged].concat();
    all.extend(world.declarations.iter().cloned());
    all.push(signed(&verdict, all.len() as u64));
    let ran = monitor(&world, &all, &[]);
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
}

/// A coordinator that accepts everything and has these outside results.
fn coordinator(world: &World, known: &[&ArtifactId]) -> BTreeMap<String, Reply> {
    let row = |one: &&ArtifactId| json!({"logIndex": 3, "file": one.slot.file, "digest": one.digest});
    let policy = std::fs::read(world.path("policy.toml")).expect("written");
    BTreeMap::from([
        ("/api/v1/policy".to_owned(), Reply::Bytes(policy)),
        ("/api/v1/outside-results".to_owned(), reply(&json!({"results": known.iter().map(row).collect::<Vec<_>>()}))),
        ("/api/v1/declarations".to_owned(), reply(&json!({"outcome": "accepted", "logIndex": 7}))),
    ])
}

#[test]
fn attestations_of_a_rebuilderd_are_imported_once() {
    let world = world(&OssRebuild::new());
    let [first, second, third] = ["1.0", "2.0", "3.0"].map(|version| artifact("demo", version, version.as_bytes()));
    let package = |id: u64, about: &ArtifactId, attestation: Value| {
        let url = format!("https://deb.example/pool/{}", about.slot.file);
        json!({"id": id, "name": "demo", "version": "1:1.0-2", "architecture": "all", "url": url, "status": "GOOD",
               "build_id": id, "artifact_id": 1, "attestation_log_id": attestation})
    };
    let records =
        [package(1, &first, json!(1)), package(2, &second, json!(2)), package(3, &third, Value::Null), package(4, &second, json!(2))];
    let path = |id| format!("/api/v1/builds/{id}/artifacts/1/attestation");
    let mut service = BTreeMap::from([
        ("/api/v1/meta/public-keys".to_owned(), reply(&json!({"current": [PEM]}))),
        ("/api/v1/packages/binary".to_owned(), reply(&json!({"total": 4, "records": records}))),
        (path(1), Reply::Bytes(link(&key(), &first).into_bytes())),
        (path(2), Reply::Bytes(link(&key(), &second).into_bytes())),
    ]);
    let server = serve(coordinator(&world, &[&first]));
    let import = |service: &BTreeMap<String, Reply>, more: &[&str]| {
        let address = serve(service.clone());
        world.run(&[&["import", "rebuilderd", &address, "--server", &server, "--format", "json"], more].concat())
    };
    let ran = import(&service, &["--yes"]);
    let said = ran.json();
    assert_eq!((ran.code, &said["known"], &said["refused"]), (0, &json!(1), &json!([])), "{said}");
    assert!(ran.stderr.contains("1 package left out: not reproduced there"), "{}", ran.stderr);
    assert_eq!(said["sent"], json!([{"rebuilder": "debian", "file": second.slot.file, "digest": second.digest, "logIndex": 7}]));
    let ran = import(&service, &[]);
    assert!(ran.code == 2 && ran.json()["sent"] == json!([]) && ran.stderr.contains("`--yes` sends this without asking"), "{}", ran.stderr);
    assert_eq!(import(&service, &["--yes", "deb:demo@1.0"]).json()["sent"], said["sent"]);
    let ran = import(&service, &["--yes", "deb:demo@3.0"]);
    assert!(ran.code == 2 && ran.stderr.contains("lists no pkg:deb/debian/demo@3.0"), "{}", ran.stderr);

    service.insert(path(2), Reply::Bytes(link(&SecretKey::from_seed(&[8; 32]), &second).into_bytes()));
    let ran = import(&service, &["--yes"]);
    assert!(ran.code == 1 && ran.stdout.contains("no valid signature"), "{}", ran.stdout);
    let other = json!({"current": [PEM.replace("qSmxj", "qSmxk")]});
    service.insert("/api/v1/meta/public-keys".to_owned(), reply(&other));
    let ran = import(&service, &["--yes"]);
    assert_eq!(ran.code, 2, "{}", ran.stderr);
}

#[test]
fn all_pages_are_read_whatever_their_order() {
    let world = world(&OssRebuild::new());
    let page = |last: usize, length: usize| {
        let record = |id| json!({"id": id, "name": "demo", "version": "1", "url": format!("https://deb.example/{id}")});
        reply(&json!({"records": (last..last + length).rev().map(record).collect::<Vec<_>>()}))
    };
    let packages = |after: &str| format!("/api/v1/packages/binary?limit=1000{after}");
    let service = serve(BTreeMap::from([
        ("/api/v1/meta/public-keys".to_owned(), reply(&json!({"current": [PEM]}))),
        (packages(""), page(5_000, 1_000)),
        (packages("&after=5000"), page(3_000, 1_000)),
        (packages("&after=3000"), page(1_000, 7)),
    ]));
    let ran = world.run(&["import", "rebuilderd", &service, "--server", &serve(coordinator(&world, &[])), "--yes"]);
    assert!(ran.code == 0 && ran.stderr.contains("2007 packages"), "{}", ran.stderr);
}

#[test]
fn attestation_bundles_of_oss_rebuild_are_imported() {
    let service = OssRebuild::new();
    let world = world(&service);
    let demo = artifact("demo", "1.0", b"demo");
    let own = world.file("rebuild.intoto.jsonl", service.bundle(&demo, demo.digest).as_bytes()).display().to_string();
    let foreign = world.file("foreign.jsonl", OssRebuild::new().bundle(&demo, demo.digest).as_bytes()).display().to_string();
    let server = serve(coordinator(&world, &[]));
    let import = |file: &str| world.run(&["import", "oss-rebuild", "--yes", "--server", &server, file]);
    let ran = import(&own);
    assert_eq!((ran.code, ran.stdout.as_str()), (0, "1 result imported\n  oss          demo-1.0-py3-none-any.whl\n"), "{}", ran.stderr);
    let ran = import(&foreign);
    assert!(ran.code == 2 && ran.stderr.contains("no [[rebuilder]] of the coordinator's policy has signed"), "{}", ran.stderr);
}
