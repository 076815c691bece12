//! What is known to be bad never passes: advisories without a rebuild, and accusing votes without a quorum.

use std::collections::BTreeMap;

use quorate_proto::account::{Account, Conclusion, Effect, MemberDiff, Report};
use quorate_proto::declaration::Declaration;
use quorate_proto::{Digest, SecretKey};
use quorate_tests::accounts::{account, no_source};
use quorate_tests::{advisory, different, retraction, revocation};
use serde_json::json;

use crate::consumers::{
    OLD, add_to_policy, advise_in_policy, advisory_against, declare, lock, network, pack, refusal, registry, responder, wheel,
};
use crate::gate::Gate;
use crate::web::Reply;
use crate::world::{masked, reply, text};

const SHOWN: &str = "TEAM-9: a backdoor";

#[test]
fn an_advisory_holds_for_a_release_that_nobody_rebuilt() {
    let network = network(2);
    advise_in_policy(&network, "pkg:npm/worm@5.6.1");
    declare(&network, advisory_against("pkg:npm/logged-*@5.6.1"), &responder());
    pack(&network);
    for name in ["worm", "logged-worm"] {
        let (purl, file) = (format!("pkg:npm/{name}@5.6.1"), format!("{name}-5.6.1.tgz"));
        let bom = json!({"bomFormat": "CycloneDX", "components": [{"type": "library", "name": name, "version": "5.6.1", "purl": purl}]});
        network.world.file("bom.json", bom.to_string().as_bytes());
        network.world.file(&file, b"any bytes");
        for arguments in [
            &["audit", "--allow-unknown", "bom.json"][..],
            &["audit", "--allow-unknown", "bom.json", "--pack", "all.pack"],
            &["verify", &purl],
            &["verify", &format!("{name}@5.6.1")],
            &["verify", &file],
            &["explain", &purl],
        ] {
            let ran = network.ask(arguments);
            // A scan names the package on the first line, and its state on the second.
            let state = ran.stdout.lines().nth(usize::from(arguments[0] == "audit")).unwrap_or_default();
            assert!(
                ran.code == 1 && ran.first().starts_with("FAIL ") && state.contains("compromised") && ran.stdout.contains(SHOWN),
                "{arguments:?}: {}{}",
                ran.stdout,
                ran.stderr
            );
        }
    }
    for (target, code) in [("npm:worm", 1), ("npm:worm@5.6.0", 3), ("pypi:worm@5.6.1", 3)] {
        assert_eq!(network.ask(&["verify", target]).code, code, "{target}");
    }
}

#[test]
fn the_gate_obeys_advisories_from_the_moment_they_are_logged_and_while_the_coordinator_is_away() {
    let mut network = network(2);
    let registry = registry(&["ours", "logged", "unhashed", "cleared", "fine"].map(|name| (name, OLD)));
    advise_in_policy(&network, "pkg:pypi/ours@1.0");
    add_to_policy(&network, "[gate]\nunknown = \"warn\"\n");
    let mistake = declare(&network, advisory_against("pkg:pypi/cleared"), &responder());
    let running = Gate::start(&network, &registry);
    assert!(refusal(&running, "cleared").is_some());
    declare(&network, Declaration::Retraction(retraction(responder().signer_id(), mistake)), &responder());
    declare(&network, advisory_against("pkg:pypi/logged@1.0"), &responder());
    declare(&network, advisory_against(&wheel("unhashed").digest.to_string()), &responder());
    let check = |gate: Gate| {
        for name in ["logged", "ours", "unhashed"] {
            let reason = refusal(&gate, name).unwrap_or_default();
            assert!(reason.contains("compromised") && reason.contains(SHOWN), "{name}: {reason}");
        }
        assert_eq!([refusal(&gate, "cleared"), refusal(&gate, "fine")], [None, None]);
    };
    check(running);
    pack(&network);
    network.stop();
    check(Gate::start(&network, &registry));
    check(Gate::start_with(&network, &registry, &["--pack", "all.pack", "--data", "other"]));
}

#[test]
fn every_page_of_declarations_is_read_and_only_the_policys_people_count() {
    let network = network(2);
    let page = |declaration: Declaration, key: &SecretKey, next: Option<u64>| {
        reply(&json!({"declarations": [{"envelope": text(declaration.sign(key).expect("allowed").bytes())}], "next": next}))
    };
    let stranger = SecretKey::from_seed(&[61; 32]);
    let first = page(Declaration::Advisory(advisory(stranger.signer_id(), "X-1", wheel("worm").digest)), &stranger, Some(7));
    lock(&network, &[("worm", OLD)]);
    for (second, code) in [
        (page(advisory_against("pkg:pypi/other"), &responder(), None), 0),
        (page(advisory_against("pkg:pypi/worm"), &responder(), None), 1),
        (Reply::Status(500), 2),
        (first.clone(), 2),
    ] {
        let routes =
            [("", first.clone()), ("?limit=500&before=7", second)].map(|(query, page)| (format!("/api/v1/declarations{query}"), page));
        let ran = network.world.ask(BTreeMap::from(routes), &["audit", "--allow-unknown"]);
        assert_eq!(ran.code, code, "{}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn revoking_one_of_three_accusers_does_not_let_an_old_file_pass() {
    let mut network = network(3);
    let (evil, releases) = (wheel("evil"), [("evil", OLD)]);
    let items: Vec<_> = network.world.members.iter_mut().map(|member| member.says(&evil, different("other", "evil.py"))).collect();
    network.submit(&items);
    network.await_state(&evil, "suspect");
    let key = network.world.members[0].root_key();
    declare(&network, Declaration::Revocation(revocation(key.signer_id(), None, 0)), key);
    network.await_state(&evil, "pending");
    lock(&network, &releases);
    let pending = json!({"file": "", "package": evil.slot.package, "state": "pending", "outcome": "not-enough-evidence", "reason": ""});
    network.world.file("earlier.json", json!({"packages": [pending]}).to_string().as_bytes());
    for excuse in ["--allow-unknown", "--min-age=14d", "--baseline=earlier.json"] {
        let ran = network.ask(&["audit", excuse]);
        assert!(ran.code == 3 && ran.stdout.starts_with("HOLD "), "{excuse}: {}{}", ran.stdout, ran.stderr);
    }
    assert!(
        refusal(&Gate::start(&network, &registry(&releases)), "evil").is_some_and(|reason| reason.contains("until a reviewer approves it"))
    );
}

#[test]
fn a_hijacked_release_is_explained_by_what_is_new_and_held_during_its_grace_time() {
    let mut network = network(2);
    let (evil, releases) = (wheel("evil"), [("evil", OLD)]);
    let found = account(Conclusion::NoCommit, &[(Effect::ChangedCode, "evil/__init__.py")]);
    let diff = "--- 1.0.0\n+++ published\n@@ -1 +1,2 @@\n x = 1\n+print('\u{1b}[2Jnot reviewed')\n".to_owned();
    let report = Report { changes: found.changes.clone(), diffs: vec![MemberDiff { member: "evil/__init__.py".to_owned(), diff }] };
    let report = serde_json::to_vec(&report).expect("JSON");
    let found = Account { report: Some(Digest::of(&report)), ..found };
    let items: Vec<_> = network.world.members.iter_mut().map(|member| member.accounts(&evil, no_source(), found.clone())).collect();
    network.submit(&items);
    network.submit_evidence(&[report]);
    network.await_state(&evil, "suspect");
    let explained = masked(&network.ask(&["explain", "evil==1.0"]).stdout);
    let headline = "1.0 has no commit; the 12 releases before it had one. New since 1.0.0: __init__.py";
    assert!(explained.starts_with(&format!("FAIL  pkg:pypi/evil@1.0: {headline}\n  state        suspect\n")), "{explained}");
    for part in ["source       none", "changed code    evil/__init__.py", "| +print('\\u{1b}[2Jnot reviewed')", "the release has no commit"]
    {
        assert!(explained.lines().take(24).any(|line| line.contains(part)), "{part}: {explained}");
    }
    lock(&network, &releases);
    let table = network.ask(&["audit"]).stdout;
    assert!(table.starts_with(&format!("FAIL  evil 1.0  (pypi, uv.lock:2)\n      Suspect (high): {headline}")), "{table}");

    // A grace time that has not ended yet, and rules that let every unknown file pass.
    add_to_policy(&network, "[[package]]\nmatch = \"pkg:*\"\ngrace_minutes = 50000000\n[gate]\nunknown = \"warn\"\nwait_days = 0\n");
    assert_eq!(network.ask(&["audit", "--allow-unknown"]).code, 3);
    assert!(refusal(&Gate::start(&network, &registry(&releases)), "evil").is_some_and(|reason| reason.contains("pending: 1.0 has no")));
}

#[test]
fn an_audit_says_which_advisories_it_could_not_check() {
    let network = network(2);
    network.world.file("requirements.txt", b"worm==1.0\n");
    let says_so = || network.ask(&["audit", "--allow-unknown", "requirements.txt"]).stderr.contains("not checked for 1 of the packages");
    assert!(!says_so());
    declare(&network, advisory_against(&wheel("worm").digest.to_string()), &responder());
    assert!(says_so());
}
