//! A reader keeps the findings and advisories that it has verified, whatever the coordinator answers later.

use quorate_tests::{Member, different};

use crate::advise::{key_file, network};
use crate::gate::{Gate, registry};
use crate::network::Network;
use crate::world::World;

#[test]
fn an_omitted_finding_keeps_its_threshold_after_a_join() {
    let mut world = World::new();
    world.items = (0..3).map(|at| world.members[at].says(&world.artifact, different("other", "click/core.py"))).collect();
    let policy = world.policy_with_log().replace("version = 1", "version = 6").replace("threshold = 3", "threshold = 'majority'");
    world.file("logged.toml", policy.as_bytes());
    let verify = |routes| world.ask_logged(routes, &["verify", &world.wheel(), "--format=json"]).json()["artifacts"][0]["state"].take();
    let state = verify(world.routes_saying(&crate::world::sign(&world.verdict(&policy))));
    assert_eq!(state, "suspect");

    let joined = format!("{policy}\n[[operator]]\nname = 'new'\nkey = '{}'\nsince = 9\n", Member::new(6).operator());
    world.file("logged.toml", joined.as_bytes());
    assert_eq!(verify([].into()), state);
}

#[test]
fn an_omitted_advisory_counts_until_its_signer_retracts_it() {
    let network = network();
    let silent = Network::new(Vec::new(), &std::fs::read_to_string(network.world.path("policy.toml")).expect("written"));
    let codes = || [&network.server, &silent.server].map(|server| network.ask(&["verify", "pkg:pypi/other@1", "--server", server]).code);
    let key = key_file(&network, 60);
    let declare = |what: &[&str]| {
        let ran = network.ask(&[&["declare"], what, &["--id=A-1", "--reason=a test", "--key", &key]].concat());
        assert_eq!(ran.code, 0, "{}", ran.stderr);
    };
    declare(&["advisory", "--package=pkg:pypi/other@1"]);
    network.until(&["verify", "pkg:pypi/other@1"], |ran| ran.code == 1);
    assert_eq!(codes(), [1, 1]);
    declare(&["retraction"]);
    network.until(&["verify", "pkg:pypi/other@1"], |ran| ran.code == 3);
    assert_eq!(codes(), [3, 3]);
}

#[test]
fn during_an_outage_the_gate_uses_an_advisory_that_another_command_has_verified() {
    let mut network = network();
    let registry = registry();
    assert!(Gate::start(&network, &registry).file("unheard").0.contains(" 200 "));
    let key = key_file(&network, 60);
    network.ask(&["declare", "advisory", "--package=pkg:pypi/unheard@1.0", "--id=A-1", "--reason=a test", "--key", &key]);
    network.until(&["verify", "pkg:pypi/unheard@1.0"], |ran| ran.code == 1);
    network.stop();
    let (status, _) = Gate::start(&network, &registry).file("unheard");
    assert!(status.contains("FAIL") && status.contains("A-1"), "{status}");
}
