//! A check of an image that fails, or reaches a limit, gives no better answer than the check itself would.

use std::collections::BTreeMap;

use quorate_proto::{ArtifactId, ArtifactSlot, Digest, Timestamp};
use quorate_tests::images::tar;
use quorate_tests::{artifact, different, identical};
use serde_json::Value;

use crate::consumers::{add_to_policy, advise_in_policy, network};
use crate::images::installed;
use crate::network::Network;
use crate::web::{Reply, serve};
use crate::webhook::{Shelf, Webhook, registry_options, wheel_of};
use crate::world::{Ran, World};

fn program(name: &str) -> String {
    format!("\x7fELF {name}")
}

/// A layer with as many programs as are looked up, and then this one.
fn after_the_limit(last: &str) -> Vec<u8> {
    let mut programs: Vec<_> = (0..1024).map(|number| (format!("opt/a{number}"), program(&number.to_string()))).collect();
    programs.push((format!("opt/z-{last}"), program(last)));
    tar(&programs)
}

/// Lets the first operators vote against a file.
pub(crate) fn accuse(network: &mut Network, file: &ArtifactId, operators: usize) {
    let items: Vec<_> = network.world.members[..operators].iter_mut().map(|one| one.says(file, different("other", "a.py"))).collect();
    network.submit(&items);
}

pub(crate) fn audit(network: &Network, shelf: &str, options: &[&str]) -> Ran {
    let registries = registry_options(shelf);
    network.ask(&[&["audit"], &registries.each_ref().map(String::as_str)[..], options].concat())
}

#[track_caller]
pub(crate) fn assert_decided(line: &Value, action: &str, reason: &str) {
    assert!(line["action"] == action && line["reason"].as_str().expect("a reason").contains(reason), "{line}");
}

#[test]
fn an_accused_package_is_held_also_if_its_files_were_not_compared() {
    let mut network = network(2);
    add_to_policy(&network, "[gate]\nunknown = \"warn\"\n");
    accuse(&mut network, &wheel_of("accused"), 1);
    // The index has neither wheel.
    let mut shelf = Shelf::default();
    let images = ["accused", "unknown"].map(|name| shelf.push(&network.world, name, installed(name)));
    let lines = Webhook::start(&network.world, &shelf.serve(), &["--server", &network.server]).validate(&images);
    assert_decided(&lines[0], "hold", "voted against its release");
    assert_decided(&lines[1], "warn", "its files were not compared");
}

#[test]
fn a_program_whose_look_up_fails_is_undecided() {
    let world = World::new();
    let mut shelf = Shelf::default();
    let images = ["failing", "own"].map(|name| shelf.push(&world, name, tar(&[("opt/tool", program(name))])));
    let shelf = shelf.serve();
    let failing = format!("/api/v1/artifacts/{}", Digest::of(program("failing").as_bytes()));
    let server = serve(BTreeMap::from([(failing, Reply::Bytes(b"damaged".to_vec()))]));
    let lines = Webhook::start(&world, &shelf, &["--server", &server]).validate(&images);
    assert_decided(&lines[0], "hold", "no verdict was looked up for 1 program, such as /opt/tool: nobody can be asked");
    assert_decided(&lines[1], "warn", "no package explains 1 file");
    // Accepting what is undecided does not accept what `--strict` refuses.
    let policy = world.policy().replacen("version = 1", "version = 3", 1) + "\n[gate]\nunknown = \"warn\"\n";
    world.file("policy.toml", policy.as_bytes());
    assert_eq!(Webhook::start(&world, &shelf, &["--server", &server, "--strict"]).validate(&images)[0]["action"], "hold");
}

#[test]
fn a_program_after_the_limit_is_undecided() {
    let mut network = network(2);
    let slot = ArtifactSlot { package: "pkg:generic/tool@1.0".parse().expect("a name"), file: "tool".parse().expect("a name") };
    accuse(&mut network, &ArtifactId { slot, digest: Digest::of(program("suspect").as_bytes()) }, 2);
    let mut shelf = Shelf::default();
    let late = shelf.push(&network.world, "late", after_the_limit("suspect"));
    // Copies of one program need one look-up.
    let mut copies: Vec<_> = (0..1024).map(|number| (format!("opt/a{number}"), program("own"))).collect();
    copies.push(("opt/z".to_owned(), program("suspect")));
    let copies = shelf.push(&network.world, "copies", tar(&copies));
    let lines = Webhook::start(&network.world, &shelf.serve(), &["--server", &network.server]).validate(&[late, copies]);
    assert_decided(&lines[0], "hold", "such as /opt/z-suspect: only the first 1024 programs");
    assert_decided(&lines[1], "block", "/opt/z: tool is suspect");
}

#[test]
fn an_advisory_blocks_a_program_after_the_limit() {
    let network = network(2);
    advise_in_policy(&network, &Digest::of(program("advised").as_bytes()).to_string());
    let mut shelf = Shelf::default();
    let image = shelf.push(&network.world, "image", after_the_limit("advised"));
    let shelf = shelf.serve();
    let ran = audit(&network, &shelf, &["--image=./image", "--allow-unknown"]);
    let lines = Webhook::start(&network.world, &shelf, &["--server", &network.server]).validate(&[image]);
    assert!(
        ran.code == 1
            && ran.first().starts_with("FAIL  ./image")
            && ran.first_entry().contains("/opt/z-advised is its file; advisory TEAM-9"),
        "{} {}",
        ran.first(),
        lines[0]
    );
    assert_decided(&lines[0], "block", "advisory TEAM-9");
}

#[test]
fn a_wheel_that_a_quorum_got_with_other_bytes_is_blocked_by_the_audit_as_by_admission() {
    let mut network = network(2);
    let seen = artifact("swapped", "1.0", b"the wheel that operators got");
    let items: Vec<_> = network.world.members.iter_mut().map(|one| one.says(&seen, identical(&seen))).collect();
    network.submit(&items);
    let mut shelf = Shelf::default();
    shelf.publish("swapped", Timestamp::from_unix_seconds(0));
    let image = shelf.push(&network.world, "image", installed("swapped"));
    let shelf = shelf.serve();
    let lines = Webhook::start(&network.world, &shelf, &["--server", &network.server]).validate(&[image]);
    assert_decided(&lines[0], "block", "not the file that others got");
    let ran = audit(&network, &shelf, &["--image=./image", "--min-age=14d"]);
    assert!(ran.code == 1 && ran.first_entry().contains("other-bytes"), "{}{}", ran.stdout, ran.stderr);
}
