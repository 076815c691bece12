//! `quorate incident vouch` against a real coordinator: one review, and the releases that come after it.

use quorate_proto::account::{Conclusion, Effect};
use quorate_proto::declaration::Declaration;
use quorate_proto::track_record::{Departure, DepartureKind, Weight};
use quorate_proto::{ArtifactId, Digest, SecretKey, Timestamp};
use quorate_tests::accounts::{account, departing, no_source, policy_v5};
use quorate_tests::{Member, SIGNED_AT, artifact, different, identical};

use crate::advise::key_file;
use crate::consumers::{YOUNG, refusal, registry, wheel};
use crate::gate::Gate;
use crate::network::Network;
use crate::world::{ORIGIN, Ran, World, sign};

/// A coordinator whose reviewer is limited to `click`. The user's policy names the log, and has the reviewer's key at its usual place.
fn network() -> Network {
    let members: Vec<_> = (1..=2).map(Member::new).collect();
    let [reviewer, packer] = [60, 61].map(|seed| SecretKey::from_seed(&[seed; 32]).signer_id());
    let text = format!(
        "{}\n[[person]]\nname = \"reviewer\"\nkey = \"{reviewer}\"\nmay = [\"vouch\"]\npackages = [\"pkg:pypi/click\"]\n\
         [[person]]\nname = \"packer\"\nkey = \"{packer}\"\nmay = [\"pack\"]\n",
        policy_v5(2, &members)
    );
    let network = Network::new(members, &text);
    let log = std::fs::read_to_string(network.world.path("coordinator/log.vkey")).expect("written by `init`");
    network.world.file("policy.toml", format!("{text}\n[log]\norigin = \"{ORIGIN}\"\nkey = \"{}\"\n", log.trim()).as_bytes());
    std::fs::create_dir_all(network.world.path(".config/quorate")).expect("made");
    std::fs::rename(key_file(&network, 60), network.world.path(".config/quorate/person.key")).expect("moved");
    network
}

/// Both operators find this member in a release, and not in its commit.
fn publish(network: &mut Network, (name, version): (&str, &str), member: &str, conclusion: Conclusion, state: &str) -> ArtifactId {
    let file = if version == "1.0" { wheel(name) } else { artifact(name, version, format!("{name} {version}").as_bytes()) };
    let says = |one: &mut Member| one.accounts(&file, different(version, member), account(conclusion, &[(Effect::AddedCode, member)]));
    let items: Vec<_> = network.world.members.iter_mut().map(says).collect();
    network.submit(&items);
    await_logged(network, &file, state);
    file
}

fn await_logged(network: &Network, file: &ArtifactId, state: &str) {
    network.until(&["history", &file.digest.to_string(), "--format", "json"], |ran| {
        ran.json()["artifacts"][0]["verdicts"].as_array().and_then(|all| all.last()).is_some_and(|last| last["state"] == state)
    });
    network.await_state(file, state);
}

#[track_caller]
fn says(ran: &Ran, code: i32, text: &str) {
    assert!(ran.code == code && (ran.stdout.contains(text) || ran.stderr.contains(text)), "{}: {}{}", ran.code, ran.stdout, ran.stderr);
}

#[test]
fn one_short_command_clears_later_releases_until_it_is_withdrawn() {
    let mut network = network();
    let first = publish(&mut network, ("click", "1.1"), "click/extra.py", Conclusion::UnexplainedCode, "suspect");
    says(&network.ask(&["explain", "click==1.1"]), 1, "  quorate incident vouch pkg:pypi/click@1.1\n");
    says(&network.ask(&["vouch", "pkg:pypi/click@1.1"]), 2, "nothing was sent");
    says(&network.ask(&["vouch", "pkg:pypi/click@1.1", "--yes"]), 0, "click/extra.py with content");
    await_logged(&network, &first, "explained");

    let later = publish(&mut network, ("click", "1.2"), "click/extra.py", Conclusion::LikePredecessor, "explained");
    publish(&mut network, ("click", "1.3"), "click/payload.py", Conclusion::UnexplainedCode, "suspect");
    says(&network.ask(&["verify", "click==1.2"]), 0, "found only what the approval click@1.1 covers");
    says(&network.ask(&["vouch", "click==1.2"]), 0, "nothing to clear");
    network.world.file("requirements.txt", b"click==1.2\n");
    says(&network.ask(&["bundle", "click==1.2", "-o", "later.quorate"]), 0, "later.quorate");
    says(&network.ask(&["pack", "--key", &key_file(&network, 61), "-o", "team.pack"]), 0, "team.pack");
    let offline = |arguments: &[&str]| network.world.run(&[arguments, &["--policy", "policy.toml"]].concat());
    says(&offline(&["verify", "--bundle", "later.quorate"]), 0, "explained");
    says(&offline(&["audit", "requirements.txt", "--pack", "team.pack"]), 0, "1 ");
    says(&network.ask(&["audit", "requirements.txt"]), 0, "1 ");

    publish(&mut network, ("click", "1.0"), "click/extra.py", Conclusion::UnexplainedCode, "explained");
    let index = registry(&[("click", YOUNG)]);
    assert_eq!(refusal(&Gate::start(&network, &index), "click"), None);

    says(&network.ask(&["vouch", "click==1.3", "--withdraw"]), 2, "this key has signed no approval of that");
    says(&network.ask(&["vouch", "click==1.2", "--withdraw"]), 0, "1 signed statement of click@1.1 taken back");
    await_logged(&network, &first, "suspect");
    await_logged(&network, &later, "unverified");
    assert!(refusal(&Gate::start_with(&network, &index, &["--server", &network.server, "--data", "other"]), "click").is_some());
    says(&network.ask(&["vouch", "pkg:pypi/click", "--yes"]), 2, "several releases do not pass");
    says(&network.ask(&["monitor", "--once"]), 0, "verdicts");

    // An entry of the user's own policy has the same effect.
    let entry = network.ask(&["vouch", "click==1.1", "--entry"]).stdout;
    let text = policy_v5(2, &network.world.members) + &entry;
    network.world.file("own.toml", text.as_bytes());
    says(&network.ask(&["verify", "click==1.2", "--policy", "own.toml"]), 0, "explained");
    says(&network.ask(&["verify", "click==1.3", "--policy", "own.toml"]), 1, "suspect");
}

#[test]
fn a_vouch_says_when_the_gate_opens_and_the_gate_says_the_same() {
    let mut network = network();
    let policy = std::fs::read_to_string(network.world.path("policy.toml")).expect("written").replace("version = 5", "version = 6");
    // The results are old, so only a long wait holds the file.
    network.world.file("policy.toml", format!("{policy}\n[gate]\nverified_wait_hours = 400000\n").as_bytes());
    publish(&mut network, ("click", "1.0"), "click/extra.py", Conclusion::UnexplainedCode, "suspect");
    let vouched = network.ask(&["vouch", "click==1.0", "--yes"]);
    says(&vouched, 0, "wait_days=14");

    let again = network.ask(&["vouch", "click==1.0", "--format", "json"]).json();
    let file = &again["gate"]["files"][0];
    assert!(file["passes"] == false && file["opensAt"].is_string(), "{again}");
    let (_, opening) = file["reason"].as_str().and_then(|reason| reason.split_once("it waits until ")).expect("a time");
    let time = opening.strip_suffix(" (verified_wait_hours)").expect("the setting");
    says(&vouched, 0, &format!("opens at {time} for "));
    let index = registry(&[("click", YOUNG)]);
    let refused = refusal(&Gate::start(&network, &index), "click").expect("held");
    assert!(refused.contains(opening), "{opening}: {refused}");

    network.world.file("policy.toml", policy.as_bytes());
    says(&network.ask(&["vouch", "click==1.0"]), 0, "opens now for ");
}

#[test]
fn the_command_that_explain_prints_clears_a_notable_and_a_downgraded_file() {
    let mut network = network();
    // The results are old, so only a long wait holds the notable file.
    let policy = std::fs::read_to_string(network.world.path("policy.toml")).expect("written");
    network.world.file("policy.toml", format!("{policy}\n[gate]\nwait_days = 36500\n").as_bytes());
    for (version, weight, state, cleared) in
        [("1.1", Weight::Notable, "reproduced", "reproduced"), ("1.2", Weight::Downgraded, "unverified", "explained")]
    {
        let file = artifact("click", version, version.as_bytes());
        let outcome = if weight == Weight::Notable { identical(&file) } else { no_source() };
        let found =
            departing(account(Conclusion::NoObjection, &[]), vec![Departure::new(weight, DepartureKind::StartupFile).about("a/b.pth")]);
        let items: Vec<_> = network.world.members.iter_mut().map(|one| one.accounts(&file, outcome.clone(), found.clone())).collect();
        network.submit(&items);
        await_logged(&network, &file, state);
        let digest = file.digest.to_string();
        says(&network.ask(&["verify", &digest]), 3, "it is the first release with a start-up file: a/b.pth");
        says(&network.ask(&["bundle", &digest, "-o", &format!("{version}.quorate")]), 3, ".quorate");
        says(&network.world.run(&["verify", "--bundle", &format!("{version}.quorate"), "--policy", "policy.toml"]), 3, "a/b.pth");
        says(&network.ask(&["explain", &digest]), 3, &format!("quorate incident vouch {digest}\n"));
        says(&network.ask(&["vouch", &digest, "--yes"]), 0, "whole file");
        network.until(&["verify", &digest], |ran| ran.code == 0 && ran.stdout.contains(cleared));
        says(&network.ask(&["verify", &digest]), 0, &format!("  approval     click@{version}\n"));
    }
    says(&network.ask(&["monitor", "--once"]), 0, "verdicts");
}

#[test]
fn the_outlook_says_that_it_may_change_while_the_logged_verdict_has_an_approved_risk_signal() {
    let mut world = World::new();
    let (file, reviewer) = (world.artifact.clone(), SecretKey::from_seed(&[60; 32]));
    let signal = Departure::new(Weight::Notable, DepartureKind::StartupFile).about("a/b.pth");
    let found = departing(account(Conclusion::NoObjection, &[]), vec![signal]);
    world.items = world.members.iter_mut().map(|one| one.accounts(&file, identical(&file), found.clone())).collect();
    let person = format!("[[person]]\nname = \"reviewer\"\nkey = \"{}\"\nmay = [\"vouch\"]\n", reviewer.signer_id());
    let policy = world.policy_with_log().replace("version = 1", "version = 5") + &person;
    world.file("logged.toml", policy.as_bytes());
    let outdated = sign(&world.verdict(&policy));
    world.declarations.push(approval(&reviewer, &file));

    for (logged, may_change) in [(outdated, true), (sign(&world.verdict(&policy)), false)] {
        let ran = world.ask_logged(world.routes_saying(&logged), &["incident", "vouch", "pkg:pypi/click@8.1.8"]);
        says(&ran, 0, "nothing to clear");
        assert_eq!(ran.stderr.contains("has not logged a current verdict yet"), may_change, "{}{}", ran.stdout, ran.stderr);
    }
}

/// Signs an approval of a whole file.
fn approval(key: &SecretKey, file: &ArtifactId) -> Vec<u8> {
    let predicate = serde_json::json!({
        "signer": key.signer_id(), "signedAt": Timestamp::from_unix_seconds(SIGNED_AT), "id": "R-1", "reason": "reviewed",
        "package": file.slot.package.without_version(), "digest": file.digest,
    });
    Declaration::PackageVouch(serde_json::from_value(predicate).expect("an approval")).sign(key).expect("signed").bytes().to_vec()
}

#[test]
fn a_vouch_that_would_have_no_effect_is_refused_with_what_is_right() {
    let mut network = network();
    let own = publish(&mut network, ("click", "1.1"), "click/extra.py", Conclusion::NoObjection, "suspect");
    let unverified = publish(&mut network, ("click", "1.2"), "click/extra.py", Conclusion::LikePredecessor, "unverified");
    let other = publish(&mut network, ("flask", "1.1"), "flask/extra.py", Conclusion::NoObjection, "suspect");
    let declare = |file: &ArtifactId, rebuilt: &str| {
        let (digest, rebuilt) = (file.digest.to_string(), Digest::of(rebuilt.as_bytes()).to_string());
        let usual = ["--until", "9d", "--id", "V", "--reason", "r", "--key", ".config/quorate/person.key"];
        network.ask(&[&["declare", "vouch", "--digest", &digest, "--rebuilt", &rebuilt][..], &usual].concat())
    };
    says(&declare(&own, "wrong"), 2, &format!("Pass --rebuilt {}, or run `quorate incident vouch {}`", Digest::of(b"1.1"), own.digest));
    says(&declare(&unverified, "1.2"), 2, &format!("run `quorate incident vouch {}`", unverified.digest));
    says(&declare(&other, "1.1"), 2, "limited to pkg:pypi/click");
    says(&network.ask(&["vouch", "flask==1.1", "--yes"]), 2, "limited to pkg:pypi/click");
    says(&network.ask(&["vouch", "click==9", "--yes"]), 2, "too few operators");
    says(&declare(&own, "1.1"), 0, "log index");
    await_logged(&network, &own, "explained");
}
