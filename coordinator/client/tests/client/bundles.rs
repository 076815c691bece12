//! Bundles: written once, and verified later without a server.

use std::process::{Command, Stdio};

use quorate_proto::bundle::{BUNDLE_BYTES_MAX, Bundle};
use quorate_proto::dsse::Envelope;
use quorate_proto::{Digest, SecretKey, Timestamp};
use quorate_tally::{State, Verdict, Verifier};
use quorate_tests::{Member, SIGNED_AT, artifact, different, identical, left};
use quorate_tlog::{Cosigner, TlogProof};

use crate::web::Reply;
use crate::world::{CONTENT, World, log, prove, sign};

fn reproduced() -> World {
    let click = artifact("click", "8.1.8", CONTENT);
    World::with([identical(&click), identical(&click), identical(&click), identical(&click), identical(&click)])
}

#[test]
fn a_bundle_is_verified_when_written_and_later_needs_no_server() {
    let world = reproduced();
    let output = world.path("click.bundle");
    let verdict = sign(&world.verdict(&world.policy_with_log()));
    let made = world.ask_logged(world.routes_saying(&verdict), &["bundle", &world.wheel(), "-o", &output]);
    assert_eq!(made.code, 0, "{}{}", made.stdout, made.stderr);
    let bytes = std::fs::read(&output).expect("written");
    assert!(bytes.len() < 24 * 1024, "{} bytes", bytes.len());
    let ran = world.run(&["verify", "--bundle", &output, &world.wheel(), "--policy", &world.path("logged.toml")]);
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
    assert_eq!(ran.standing(), "reproduced  5 of 5 operators rebuilt the published bytes, threshold 3, log index 1");
}

#[test]
fn a_sigstore_bundle_has_the_summary_that_the_log_of_the_policy_signed() {
    let world = reproduced();
    let verdict = world.verdict(&world.policy_with_log());
    let path = format!("/api/v1/artifacts/{}/summary", world.artifact.digest);
    let output = world.path("click.sigstore.json");
    let ask = |summary: Option<(&Verdict, u8)>| {
        let mut routes = world.routes_saying(&sign(&verdict));
        if let Some((verdict, seed)) = summary {
            let verifier =
                Verifier { id: "urn:quorate:coordinator:x".to_owned(), time: Timestamp::from_unix_seconds(SIGNED_AT), log_size: 1 };
            let payload = verdict.to_summary(&verifier).to_payload();
            routes.insert(path.clone(), Reply::Bytes(Envelope::sign(payload, &SecretKey::from_seed(&[seed; 32])).into_bytes()));
        }
        world.ask_logged(routes, &["bundle", &world.wheel(), "--format", "sigstore", "-o", &output])
    };
    let another = Verdict { agree: 4, ..verdict.clone() };
    for (summary, said) in [
        (None, "the coordinator is too old"),
        (Some((&verdict, 8)), "envelope names key id"),
        (Some((&another, 7)), "it has another verdict than the log"),
    ] {
        let ran = ask(summary);
        assert!(ran.code == 2 && ran.stderr.contains(said), "{said}: {}", ran.stderr);
        assert!(!std::path::Path::new(&output).exists());
    }

    let ran = ask(Some((&verdict, 7)));
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
    let bundle: serde_json::Value = serde_json::from_slice(&std::fs::read(&output).expect("written")).expect("JSON");
    assert_eq!(bundle["mediaType"], "application/vnd.dev.sigstore.bundle.v0.3+json");
    assert_eq!(bundle["dsseEnvelope"]["signatures"][0].as_object().map(serde_json::Map::len), Some(1), "{bundle}");
    let ran = world.run(&["verify", &world.wheel(), "--format", "sigstore"]);
    assert!(ran.code == 2 && ran.stderr.contains("is for `export bundle` only"), "{}", ran.stderr);
}

#[test]
fn an_invalid_bundle_is_not_written() {
    let world = reproduced();
    let honest = world.verdict(&world.policy_with_log());
    let lie = sign(&Verdict { state: State::Suspect, ..honest.clone() });
    let mut lacking = reproduced();
    lacking.items.truncate(4);
    let bad_proof = Bundle { proof: prove(b"another leaf", &log(crate::world::ORIGIN, 7)), ..world.bundle() };
    for (bundle, said) in [
        (world.bundle_of(&lie), "its verdict does not follow from its results"),
        (lacking.bundle_of(&sign(&honest)), "it lacks results"),
        (bad_proof, "the proof that its verdict is in the log is not valid"),
        (world.bundle_of("{}"), "its verdict cannot be used"),
    ] {
        let mut routes = world.routes_saying(&sign(&honest));
        routes.insert(format!("/api/v1/artifacts/{}/bundle", world.artifact.digest), Reply::Bytes(bundle.to_bytes()));
        let ran = world.ask_logged(routes, &["bundle", &world.wheel(), "-o", &world.path("bad.bundle")]);
        assert_eq!(ran.code, 1, "{said}: {}", ran.stdout);
        assert!(ran.stdout.contains(said), "{said}: {}", ran.stdout);
        assert!(!std::path::Path::new(&world.path("bad.bundle")).exists());
    }
}

/// Three operators with results, of which two confirm each other's builds. The policies require witnessed votes.
fn witnessed() -> World {
    let mut world = World::new();
    let click = world.artifact.clone();
    world.items = world.members[..3].iter_mut().map(|member| member.builds(&click, identical(&click), &left(1))).collect();
    let pairs = [(0, 1), (1, 0), (2, 0)];
    world.checks = pairs.map(|(whose, by): (usize, usize)| world.members[by].checks(&world.items[whose], &left(1))).to_vec();
    for name in ["policy.toml", "logged.toml"] {
        let text = std::fs::read_to_string(world.path(name)).expect("written");
        world.file(name, text.replacen("threshold = 3\n", "threshold = 3\ngrades = [\"blind\", \"witnessed\"]\n", 1).as_bytes());
    }
    world
}

#[test]
fn a_bundle_contains_the_checks_that_its_grades_need() {
    let world = witnessed();
    let policy = std::fs::read_to_string(world.path("logged.toml")).expect("written");
    let verdict = world.verdict(&policy);
    assert!(verdict.votes[..3].iter().all(|vote| vote.checks.len() == 1));
    let ran = world.ask_logged(world.routes_saying(&sign(&verdict)), &["bundle", &world.wheel(), "-o", &world.path("click.bundle")]);
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
    let bundle = Bundle::parse(&std::fs::read(world.path("click.bundle")).expect("written")).expect("a bundle");
    let ran = world.check_bundle(&bundle.to_bytes());
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
    let ran = world.ask(
        world.routes_saying(&sign(&world.verdict(&std::fs::read_to_string(world.path("policy.toml")).expect("written")))),
        &["verify", &world.wheel()],
    );
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);

    // A check that the verdict does not name may be missing: bundles of very large slots omit them.
    let mut more = witnessed();
    more.checks.extend([0, 1, 2].map(|_| more.members[1].checks(&more.items[0], &left(1))));
    let verdict_of_more = more.verdict(&policy);
    let named = verdict_of_more.rests_on();
    let mut bundle_of_more = more.bundle_of(&sign(&verdict_of_more));
    bundle_of_more.checks.retain(|item| named.contains(&Digest::of(item.envelope.as_bytes())));
    assert_eq!((more.checks.len(), bundle_of_more.checks.len()), (6, 3));
    let ran = more.check_bundle(&bundle_of_more.to_bytes());
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);

    let mut lacking = bundle.clone();
    lacking.checks.pop();
    let ran = world.check_bundle(&lacking.to_bytes());
    assert_eq!(ran.code, 3, "{}{}", ran.stdout, ran.stderr);
    // A verdict that claims the grade without naming a check.
    let mut claimed = verdict.clone();
    claimed.votes[2].checks.clear();
    let ran = world.check_bundle(&world.bundle_of(&sign(&claimed)).to_bytes());
    assert_eq!(ran.code, 1, "{}{}", ran.stdout, ran.stderr);
    // The missing check is replaced by a check of another build.
    let mut world = witnessed();
    world.checks[2] = world.members[4].checks(&world.items[2], &left(2));
    let ran = world.check_bundle(&world.bundle_of(&sign(&world.verdict(&policy))).to_bytes());
    assert_eq!(ran.code, 3, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.first().starts_with("HOLD  ") && ran.standing().starts_with("pending"), "{}", ran.stdout);
    assert!(!ran.stdout.contains("follower: "), "only `explain` shows grades: {}", ran.stdout);
}

#[test]
fn evidence_against_an_artifact_is_kept_like_evidence_for_it() {
    let world = World::with([different("other", "m"), different("other", "m"), different("other", "m")]);
    let verdict = sign(&world.verdict(&world.policy_with_log()));
    let output = world.path("suspect.bundle");
    let ran = world.ask_logged(world.routes_saying(&verdict), &["bundle", &world.wheel(), "-o", &output]);
    assert_eq!(ran.code, 1);
    assert!(world.check_bundle(&std::fs::read(&output).expect("written")).standing().starts_with("suspect"));
}

#[test]
fn a_forged_verdict_in_a_bundle_does_not_improve_the_outcome() {
    let click = artifact("click", "8.1.8", CONTENT);
    let world = World::with([identical(&click), different("x", "m"), different("x", "m"), different("x", "m")]);
    let honest = world.verdict(&world.policy_with_log());
    let forged = sign(&Verdict { state: State::Reproduced, agree: 4, differ: 0, ..honest });
    let ran = world.check_bundle(&world.bundle_of(&forged).to_bytes());
    assert_eq!(ran.code, 1);
    assert!(ran.standing().starts_with("suspect"), "{}", ran.stdout);
    assert!(ran.stdout.contains("DISAGREES: says `reproduced`"), "{}", ran.stdout);
}

#[test]
fn results_with_damaged_certificates_count_as_withheld() {
    let click = artifact("click", "8.1.8", CONTENT);
    let mut world = World::with([identical(&click), identical(&click), different("other", "m"), different("other", "m")]);
    // The result is `contested` for a reader who requires two operators, but not for the coordinator, which requires
    // three.
    let bundle = world.bundle();
    world.file("logged.toml", world.policy_with_log().replacen("threshold = 3", "threshold = 2", 1).as_bytes());
    assert!(world.check_bundle(&bundle.to_bytes()).standing().starts_with("contested"));
    let stranger = Member::new(77).certifies(&world.members[2]);
    let expired = Member::with_validity(3, 0, SIGNED_AT - 2000, SIGNED_AT - 1000).certificate().to_vec();
    for certificate in [b"{}".to_vec(), bundle.results[0].certificate.clone().into_bytes(), stranger, expired] {
        let mut spoilt = bundle.clone();
        for dissent in &mut spoilt.results[2..] {
            dissent.certificate = String::from_utf8(certificate.clone()).expect("text");
        }
        let ran = world.check_bundle(&spoilt.to_bytes());
        assert_eq!(ran.code, 3, "{}{}", ran.stdout, ran.stderr);
        assert!(ran.stdout.contains("does not provide 2 results that its verdict names"), "{}", ran.stdout);
        // Damaged copies beside good ones do no harm.
        spoilt.results.extend(bundle.results.clone());
        assert!(world.check_bundle(&spoilt.to_bytes()).standing().starts_with("contested"));
    }
    // Damaged statements of operators outside the policy do not matter.
    world.members.truncate(2);
    world.file("logged.toml", world.policy_with_log().replacen("threshold = 3", "threshold = 2", 1).as_bytes());
    let mut spoilt = bundle;
    spoilt.results[3].certificate = "{}".to_owned();
    let ran = world.check_bundle(&spoilt.to_bytes());
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
}

#[test]
fn a_verdict_about_another_artifact_is_not_used() {
    let world = reproduced();
    let mut other = reproduced();
    other.artifact.digest = Digest::of(b"other");
    let about_other = sign(&other.verdict(&world.policy_with_log()));
    let ran = world.check_bundle(&world.bundle_of(&about_other).to_bytes());
    assert_eq!(ran.code, 1, "{}", ran.stdout);
    assert!(ran.stdout.contains("its verdict cannot be used: it is about"), "{}", ran.stdout);
}

#[test]
fn a_bundle_about_another_file_is_a_violation() {
    let world = reproduced();
    let bundle = world.file("click.bundle", &world.bundle().to_bytes()).display().to_string();
    let other = world.file("other.whl", b"other bytes").display().to_string();
    for target in [other.as_str(), "pkg:pypi/flask@1.0"] {
        let ran = world.run(&["verify", "--bundle", &bundle, target, "--policy", &world.path("logged.toml")]);
        assert_eq!(ran.code, 1, "{}", ran.stdout);
        assert!(ran.stderr.contains("the bundle is about another artifact"), "{}", ran.stderr);
    }
}

#[test]
fn results_of_a_bundle_that_were_tampered_with_are_refused() {
    let world = reproduced();
    let mut bundle = world.bundle();
    for item in &mut bundle.results {
        item.envelope = item.envelope.replace("\"sig\":\"", "\"sig\":\"AAAA");
    }
    let ran = world.check_bundle(&bundle.to_bytes());
    assert_eq!(ran.code, 3);
    assert!(ran.standing().starts_with("pending  0 matched"), "{}", ran.stdout);
    assert!(ran.stdout.contains("5 malformed-envelope"), "{}", ran.stdout);
}

#[test]
fn truncated_oversized_and_garbage_bundles_are_refused_by_name() {
    let world = reproduced();
    let good = world.bundle().to_bytes();
    let other_format = String::from_utf8(good.clone()).expect("UTF-8").replace("quorate-bundle/v1", "quorate-bundle/v9");
    for (bytes, said) in [
        (good[..good.len() / 2].to_vec(), "malformed bundle"),
        (Vec::new(), "malformed bundle"),
        (b"\x00\xff\xfegarbage".to_vec(), "malformed bundle"),
        (vec![b' '; BUNDLE_BYTES_MAX + 1], "limit 16777216"),
        (other_format.into_bytes(), "quorate-bundle/9 comes from a newer release"),
    ] {
        let ran = world.check_bundle(&bytes);
        assert_eq!(ran.code, 2, "{said}: {}", ran.stdout);
        assert_eq!(ran.stdout, "");
        assert!(ran.stderr.contains(said), "{said}: {}", ran.stderr);
    }
}

#[test]
fn every_truncation_of_a_bundle_is_refused() {
    let bundle = reproduced().bundle().to_bytes();
    for cut in (0..bundle.len()).step_by(97) {
        assert!(Bundle::parse(&bundle[..cut]).is_err(), "cut at {cut}");
    }
}

#[test]
fn a_bundle_that_cannot_be_written_gives_exit_code_2() {
    let world = reproduced();
    let verdict = sign(&world.verdict(&world.policy_with_log()));
    let ran = world.ask_logged(world.routes_saying(&verdict), &["bundle", &world.wheel(), "-o", &world.path("no/such/folder/x")]);
    assert_eq!(ran.code, 2);
    assert!(ran.stderr.contains("writing"), "{}", ran.stderr);
}

/// The script in the specification. It uses only other people's tools.
fn foreign_verifier() -> Option<String> {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/spec/bundle.md")).expect("the page");
    let script = page.split("```sh\n").nth(1).and_then(|rest| rest.split("```").next()).expect("a script in the page");
    let tools = ["jq --version", "openssl version", "xxd -v"];
    let present = tools.iter().all(|tool| {
        let tried = Command::new("sh").args(["-c", tool]).stdout(Stdio::null()).stderr(Stdio::null()).status();
        tried.is_ok_and(|status| status.success())
    });
    present.then(|| script.to_owned())
}

#[test]
fn standard_tools_accept_our_bundles_and_refuse_forged_ones() {
    let Some(script) = foreign_verifier() else {
        eprintln!("SKIPPED: jq, openssl and xxd are needed");
        return;
    };
    let world = reproduced();
    let key = log(crate::world::ORIGIN, 7).verifier().to_string();
    let run = |bundle: &Bundle, key: &str| {
        let path = world.file("foreign.bundle", &bundle.to_bytes());
        Command::new("sh").arg("-c").arg(&script).arg("check").arg(path).arg(key).output().expect("sh runs")
    };
    let good = run(&world.bundle(), &key);
    let output = String::from_utf8_lossy(&good.stdout).into_owned();
    assert!(good.status.success(), "{output}{}", String::from_utf8_lossy(&good.stderr));
    assert_eq!(output.matches(&format!(" identical {}", world.artifact.digest.to_hex())).count(), 5, "{output}");
    assert!(output.contains("verdict logged at index 1 of quorate.example/log"), "{output}");

    let other_leaf = Bundle { proof: prove(b"another leaf", &log(crate::world::ORIGIN, 7)), ..world.bundle() };
    let mut tampered = world.bundle();
    tampered.results[2].envelope = tampered.results[1].envelope.clone();
    assert!(!run(&other_leaf, &key).status.success());
    assert!(!run(&tampered, &key).status.success());
    assert!(!run(&world.bundle(), &log(crate::world::ORIGIN, 8).verifier().to_string()).status.success());
}

/// A policy that requires two of three witnesses.
fn policy_with_witnesses(world: &World) -> String {
    let witness = |n: u8| format!("witness w{n} {}\n", cosigner(n).verifier());
    let witnesses = format!("{}{}{}group two 2 w1 w2 w3\nquorum two\n", witness(1), witness(2), witness(3));
    format!("{}witnesses = '''\n{witnesses}'''\n", world.policy_with_log())
}

fn cosigner(n: u8) -> Cosigner {
    Cosigner::from_seed(format!("witness.example/w{n}").parse().expect("a name"), &[60 + n; 32])
}

/// The bundle with cosignatures of these witnesses.
fn cosigned(bundle: &Bundle, by: &[u8]) -> Bundle {
    let proof = TlogProof::parse(bundle.proof.as_bytes()).expect("a proof");
    let text = proof.checkpoint().unverified_text().to_owned();
    let line = |n: &u8| cosigner(*n).cosign(&text, 1_700_000_000).expect("a time");
    let note = by.iter().fold(proof.checkpoint().clone(), |note, n| note.with_signature(line(n)).expect("room"));
    Bundle { proof: TlogProof::new(proof.inclusion().clone(), note).expect("a proof").to_string(), ..bundle.clone() }
}

#[test]
fn a_bundle_needs_the_cosignatures_that_the_policy_requires() {
    let world = reproduced();
    let policy = policy_with_witnesses(&world);
    world.file("witnessed.toml", policy.as_bytes());
    let plain = world.bundle_of(&sign(&world.verdict(&policy)));
    let check = |bundle: &Bundle, arguments: &[&str]| {
        let path = world.file("some.bundle", &bundle.to_bytes()).display().to_string();
        let policy = world.path("witnessed.toml");
        world.run(&[&["verify", "--bundle", &path, "--policy", &policy], arguments].concat())
    };
    for by in [&[1, 2][..], &[3, 1], &[1, 9, 2, 3]] {
        let ran = check(&cosigned(&plain, by), &[]);
        assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
        assert!(ran.standing().contains("log index 1, cosigned by w1"), "{}", ran.stdout);
    }
    for (by, said) in
        [(&[][..], "cosigned by nobody, not by w1, w2, w3"), (&[2], "cosigned by w2, not by w1, w3"), (&[2, 8, 9], "cosigned by w2")]
    {
        let ran = check(&cosigned(&plain, by), &[]);
        assert_eq!(ran.code, 3, "{}{}", ran.stdout, ran.stderr);
        assert!(ran.stdout.contains(said), "{}", ran.stdout);
    }
    let log = check(&cosigned(&plain, &[2]), &["--format", "json"]).json()["artifacts"][0]["log"].clone();
    assert_eq!(log["witnesses"], serde_json::json!({"met": false, "cosigned": ["w2"], "lacking": ["w1", "w3"]}));

    // A cosignature for another checkpoint is a violation, not a lack of evidence.
    let other = cosigner(1).cosign("another text\n", 1).expect("a time");
    let forged = cosigned(&plain, &[2, 3]);
    let ran = check(&Bundle { proof: format!("{}{other}\n", forged.proof), ..forged }, &[]);
    assert_eq!(ran.code, 1, "{}", ran.stdout);
    assert!(ran.stdout.contains("witness.example/w1"), "{}", ran.stdout);
}

#[test]
fn a_policy_whose_witnesses_cannot_be_read_is_refused() {
    let world = reproduced();
    let policy = policy_with_witnesses(&world).replace("group two 2", "group two 4");
    world.file("witnessed.toml", policy.as_bytes());
    let bundle = world.file("some.bundle", &world.bundle().to_bytes()).display().to_string();
    let ran = world.run(&["verify", "--bundle", &bundle, "--policy", &world.path("witnessed.toml")]);
    assert_eq!(ran.code, 2);
    assert!(ran.stderr.contains("log.witnesses") && ran.stderr.contains("threshold"), "{}", ran.stderr);
}
