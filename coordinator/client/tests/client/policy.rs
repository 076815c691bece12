//! `quorate policy` and `quorate incident what-if`.

use quorate_tests::{different, identical, policy};
use serde_json::json;

use crate::web::Reply;
use crate::world::World;

fn reproduced() -> World {
    let same = identical(&World::new().artifact);
    World::with([same.clone(), same.clone(), same, different("other", "m")])
}

/// The coordinator's answers, with a list of all verdicts.
fn listed(world: &World) -> std::collections::BTreeMap<String, Reply> {
    let mut routes = world.routes();
    let page = json!({"verdicts": [world.artifact], "truncated": false});
    routes.insert("/api/v1/verdicts".to_owned(), Reply::Bytes(page.to_string().into_bytes()));
    routes
}

/// Replaces keys.
fn masked(text: &str) -> String {
    text.split_inclusive(' ').map(|word| if word.starts_with("ed25519:") { "ed25519:<hex> " } else { word }).collect()
}

#[test]
fn the_doctor_needs_no_server_and_names_the_smallest_sets() {
    let world = World::new();
    let ran = world.run(&["policy", "doctor", "--policy", &world.path("policy.toml")]);
    assert_eq!((ran.code, ran.stderr.as_str()), (0, ""));
    insta::assert_snapshot!(ran.stdout, @r"
    3 of 5 operators are enough for every package
      can fool it  3 operators
                   any 3 of (operator-0, operator-1, operator-2, operator-3, operator-4)
      can stall it 3 operators
                   any 3 of (operator-0, operator-1, operator-2, operator-3, operator-4)
      weak source  a match with the source distribution counts, which a stolen token can upload too
                   set `version = 5`, and leave `source-distribution` out of `allow.sources`
    ");
    let json = world.run(&["policy", "doctor", "--format", "json", "--policy", &world.path("policy.toml")]).json();
    assert_eq!(json["rules"][0]["fool"]["sets"][0][0]["any"], 3);
    assert_eq!((&json["rules"][0]["stall"]["size"], &json["rules"][0]["stall"]["known"]), (&json!(3), &json!("all")));
}

#[test]
fn the_doctor_lists_people_and_omits_revoked_operators() {
    let world = World::new();
    let key = quorate_proto::SecretKey::from_seed(&[60; 32]).signer_id();
    let more = format!("[[person]]\nname = \"p\"\nkey = \"{key}\"\nmay = [\"advise\", \"vouch\"]\n");
    let revoked = "[[revocation]]\noperator = \"operator-4\"\nreason = \"gone\"\n";
    let path = world.file("more.toml", format!("{}\n{more}{revoked}", world.policy()).as_bytes()).display().to_string();
    insta::assert_snapshot!(world.run(&["policy", "doctor", "--policy", &path]).stdout, @r"
    3 of 5 operators are enough for every package
      can fool it  3 operators
                   any 3 of (operator-0, operator-1, operator-2, operator-3)
      can stall it 2 operators
                   any 2 of (operator-0, operator-1, operator-2, operator-3)
      can approve  differences that operators found; each of them alone: p
      can block    any artifact with an advisory; each of them alone: p
      weak source  a match with the source distribution counts, which a stolen token can upload too
                   set `version = 5`, and leave `source-distribution` out of `allow.sources`
    ");
    let many: Vec<_> = (1..=30).map(quorate_tests::Member::new).collect();
    let many = world.file("many.toml", policy(20, &many).as_bytes()).display().to_string();
    let ran = world.run(&["policy", "doctor", "--policy", &many]);
    assert!(ran.code == 0 && ran.stdout.contains("any 20 of"), "{}", ran.stderr);
    assert!((0..30).all(|number| ran.stdout.contains(&format!("operator-{number}"))), "{}", ran.stdout);
}

#[test]
fn a_policy_that_one_operator_can_fool_is_a_finding() {
    let world = World::new();
    let weak = world.file("weak.toml", policy(1, &world.members).as_bytes()).display().to_string();
    let ran = world.run(&["policy", "doctor", "--policy", &weak]);
    assert_eq!(ran.code, 1);
    assert!(ran.stderr.contains("one operator alone can fool this policy"), "{}", ran.stderr);
}

#[test]
fn a_check_shows_every_step_from_the_results_to_the_exit_code() {
    let world = reproduced();
    let ran = world.ask(world.routes(), &["policy", "check", &world.wheel()]);
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    let steps = ran.stdout.split_once("\n1. ").expect("steps").1;
    insta::assert_snapshot!(masked(steps), @r"
    the policy's rules for all packages

    2. how each result counts
       operator-0       ed25519:<hex> #0  identical            follower   counts
       operator-1       ed25519:<hex> #0  identical            follower   counts
       operator-2       ed25519:<hex> #0  identical            follower   counts
       operator-3       ed25519:<hex> #0  different            follower   counts

    3. each operator's vote
       operator-0       reported an exact match
       operator-1       reported an exact match
       operator-2       reported an exact match
       operator-3       reported a mismatch, and built sha256:d9298a10d1b0
       operator-4       no result

    4. the first state that applies
       no compromised            no advisory names it
       no contested              3 of 5 agree or are explained, threshold 3, and 1 of 5 share one other result, severity critical, threshold 3
       => reproduced             3 of 5 rebuilt the published bytes, threshold 3
          equivalent             3 of 5 rebuilt the published bytes or contents, threshold 3
          explained              3 of 5 agree, or differ as a vouch says, threshold 3
          suspect                1 of 5 share one other result, severity critical, threshold 3
          environment-dependent  4 of 5 built it, threshold 3; not a matter of environments
          unreproducible         1 of 5 got another result, threshold 3
          unbuildable            0 of 5 could not build it, threshold 3
          inconclusive           1 of 5 operators could still answer
          pending                what remains

    5. the result
       reproduced: allow, so the policy is met
    ");
}

#[test]
fn a_check_of_a_bundle_asks_no_server() {
    let world = reproduced();
    let bundle = world.file("some.bundle", &world.bundle().to_bytes()).display().to_string();
    let ran = world.run(&["policy", "check", "--bundle", &bundle, "--format", "json", "--policy", &world.path("logged.toml")]);
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    let artifact = &ran.json()["artifacts"][0];
    assert_eq!((&artifact["consequence"], &artifact["outcome"]), (&json!("allow"), &json!("met")));
    assert_eq!(artifact["results"].as_array().expect("a list").len(), 4);
    assert_eq!(
        artifact["states"][2],
        json!({"state": "reproduced", "applies": true, "because": "3 of 5 rebuilt the published bytes, threshold 3"})
    );
}

#[test]
fn without_an_operator_that_is_needed_the_policy_is_no_longer_met() {
    let world = reproduced();
    let ran = world.ask(listed(&world), &["what-if", "--without", "operator-0"]);
    assert_eq!(ran.code, 1, "{}", ran.stderr);
    insta::assert_snapshot!(ran.stdout, @r"
    PASS -> HOLD  click-8.1.8-py3-none-any.whl of pkg:pypi/click@8.1.8
      today        reproduced: 3 of 5 operators rebuilt the published bytes, threshold 3
      then         pending: 2 matched, 1 mismatched, 0 could not build; 3 of 5 operators have answered, threshold 3
    1 of 1 artifact would change: 1 would no longer meet the policy, 0 would newly meet it
    ");
    let key = world.members[3].operator().to_string();
    let ran = world.ask(world.routes(), &["what-if", "--without", &key, &world.wheel()]);
    assert_eq!((ran.code, ran.first()), (0, "0 of 1 artifact would change: 0 would no longer meet the policy, 0 would newly meet it"));
}

#[test]
fn another_policy_is_compared_with_the_current_one() {
    let world = reproduced();
    let strict = world.file("strict.toml", policy(4, &world.members).as_bytes()).display().to_string();
    let server = crate::web::serve(listed(&world));
    let base = world.path("policy.toml");
    let ran = world.run(&["what-if", "--policy", &strict, "--base", &base, "--server", &server, "--format", "json"]);
    assert_eq!(ran.code, 1, "{}", ran.stderr);
    let json = ran.json();
    assert_eq!((&json["lookedAt"], &json["changes"][0]["then"]["state"]), (&json!(1), &json!("pending")));
    for (arguments, said) in [
        (vec!["what-if", "--policy", &base, "--base", &base], "nothing to compare"),
        (vec!["what-if", "--policy", &base, "--without", "nobody"], "is not the name or key of an operator"),
    ] {
        let ran = world.run(&[arguments, vec!["--server", &server]].concat());
        assert_eq!(ran.code, 2);
        assert!(ran.stderr.contains(said), "{}", ran.stderr);
    }
}

#[test]
fn a_state_that_the_policy_allows_with_a_warning_passes_with_a_note() {
    let world = World::with([different("a", "m"), different("a", "m"), different("a", "m")]);
    let lenient = format!("{}\n[states]\nsuspect = \"warn\"\n", world.policy());
    let lenient = world.file("lenient.toml", lenient.as_bytes()).display().to_string();
    let server = crate::web::serve(world.routes());
    let ran = world.run(&["verify", &world.wheel(), "--policy", &lenient, "--server", &server]);
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    assert!(ran.stdout.contains("but          the policy lets `suspect` pass with a warning"), "{}", ran.stdout);
}

#[test]
fn the_log_and_the_witnesses_of_a_policy_are_written_as_a_tlog_policy() {
    let world = World::new();
    let log = crate::world::log(crate::world::ORIGIN, 7).verifier().to_string();
    let ran = world.run(&["policy", "tlog", "--policy", &world.path("logged.toml")]);
    assert_eq!((ran.code, ran.stdout), (0, format!("log {log}\nquorum none\n")));

    let cosigner = quorate_tlog::Cosigner::from_seed("witness.example/w1".parse().expect("a name"), &[61; 32]);
    let witnesses = format!("witness w1 {} https://w1.example/\nquorum w1\n", cosigner.verifier());
    let policy = format!("{}witnesses = '''\n{witnesses}'''\n", world.policy_with_log());
    let policy = world.file("witnessed.toml", policy.as_bytes()).display().to_string();
    let json = world.run(&["policy", "tlog", "--policy", &policy, "--format", "json"]).json();
    assert_eq!((&json["tlogPolicy"], &json["witnesses"]), (&json!(format!("log {log}\n{witnesses}")), &json!(1)));

    let output = world.path("tlog.policy");
    let ran = world.run(&["policy", "tlog", "--policy", &policy, "-o", &output]);
    assert_eq!((ran.code, ran.stdout.as_str()), (0, ""));
    assert_eq!(std::fs::read_to_string(&output).expect("written"), format!("log {log}\n{witnesses}"));
    assert_eq!(world.run(&["policy", "tlog", "--policy", &world.path("policy.toml")]).code, 2);
}

#[test]
fn the_key_of_the_log_is_written_as_other_tools_read_it() {
    let world = World::new();
    // openssl's form of this key, whose seed is 32 times 7.
    let pem = "-----BEGIN PUBLIC KEY-----\nMCowBQYDK2VwAyEA6kpsY+KcUgq+9VB7Ey7F+ZVHdq6+vnuSQh7qaRRG0iw=\n-----END PUBLIC KEY-----\n";
    let ran = world.run(&["policy", "key", "--policy", &world.path("logged.toml")]);
    assert_eq!((ran.code, ran.stdout.as_str()), (0, pem));
    let json = world.run(&["policy", "key", "--policy", &world.path("logged.toml"), "--format", "json"]).json();
    assert_eq!((&json["pem"], &json["origin"]), (&json!(pem), &json!(crate::world::ORIGIN)));
    assert_eq!(world.run(&["policy", "key", "--policy", &world.path("policy.toml")]).code, 2);
}

/// A policy with a log and one witness.
fn witnessed(world: &World) -> String {
    let cosigner = quorate_tlog::Cosigner::from_seed("witness.example/w1".parse().expect("a name"), &[61; 32]);
    format!("{}witnesses = '''\nwitness w1 {}\nquorum w1\n'''\n", world.policy_with_log(), cosigner.verifier())
}

#[test]
fn a_policy_saved_on_windows_works_or_says_what_to_change() {
    let world = World::new();
    let text = witnessed(&world).replace("operator-0", "Zürich");
    let check = |bytes: &[u8]| {
        let path = world.file("policy.toml", bytes).display().to_string();
        world.run(&["policy", "tlog", "--policy", &path])
    };
    let expected = check(text.as_bytes());
    assert_eq!((expected.code, expected.stderr.as_str()), (0, ""));
    let windows = text.replace('\n', "\r\n");
    for same in [windows.clone(), format!("\u{feff}{windows}"), text.replace("Zürich", "Zu\u{308}rich")] {
        let ran = check(same.as_bytes());
        assert_eq!((ran.code, &ran.stdout), (0, &expected.stdout), "{}", ran.stderr);
    }
    let utf_16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let quoted = text.replacen("\"operator-1\"", "“operator-1”", 1);
    let line = 1 + quoted.lines().position(|line| line.contains('“')).expect("a quote");
    for (bytes, said) in [
        (utf_16, "is saved as UTF-16: save it as UTF-8".to_owned()),
        (b"version = \xff".to_vec(), "is saved as something else than UTF-8".to_owned()),
        (quoted.into_bytes(), format!("line {line} of policy `{}` has the typographic quote “", world.path("policy.toml"))),
    ] {
        let ran = check(&bytes);
        assert!(ran.code == 2 && ran.stderr.contains(&said), "{said}: {}", ran.stderr);
    }
}

#[test]
fn an_error_in_a_policy_shows_the_place_in_the_file() {
    let world = World::new();
    let path = world.file("bad.toml", format!("{}\n[alow]\n", world.policy()).as_bytes()).display().to_string();
    let ran = world.run(&["policy", "doctor", "--policy", &path]);
    let lines: Vec<_> = ran.stderr.lines().collect();
    assert!(lines.len() > 3 && lines.iter().any(|line| line.ends_with("| [alow]")), "{}", ran.stderr);
    assert!(lines[lines.len() - 1].starts_with("unknown field `alow`"), "{}", ran.stderr);
}

#[test]
fn a_first_policy_is_written_for_the_user() {
    let world = World::new();
    let missing = world.run(&["policy", "doctor"]);
    assert!(missing.code == 2 && missing.stderr.contains("quorate trust init --server"), "{}", missing.stderr);

    let operators: Vec<_> =
        ["alpha", "bravo", "charlie"].iter().zip(&world.members).map(|(name, it)| format!("{name}={}", it.operator())).collect();
    let named: Vec<_> = operators.iter().flat_map(|operator| ["--operator", operator.as_str()]).collect();
    let ran = world.run(&[&["policy", "init"], named.as_slice()].concat());
    assert!(ran.code == 0 && ran.first() == "2 of 3 members must agree", "{}{}", ran.stdout, ran.stderr);
    let usual = world.path(".config/quorate/policy.toml");
    let text = std::fs::read_to_string(&usual).expect("written");
    assert!(text.contains("# more than half") && text.contains("# pending = \"warn\""), "{text}");
    assert!(text.contains("\nverified_wait_hours = 24\n"), "{text}");
    let doctor = world.run(&["policy", "doctor"]);
    assert!(text.contains("\nversion = 6\n") && doctor.code == 0 && !doctor.stdout.contains("weak source"), "{}", doctor.stdout);
    assert_eq!(world.run(&[&["policy", "init"], named.as_slice()].concat()).code, 2, "no policy is overwritten");

    let server = crate::web::serve(world.routes());
    let path = world.path("theirs.toml");
    let ran = world.run(&["policy", "init", "--server", &server, "--policy", &path, "--format", "json"]);
    assert_eq!((ran.code, &ran.json()["operators"], &ran.json()["threshold"]), (0, &json!(5), &json!(3)), "{}", ran.stderr);
    let text = std::fs::read_to_string(&path).expect("written");
    assert!(text.starts_with("# Whose results count") && text.contains(&world.policy().replace("version = 1", "version = 6")), "{text}");
    assert!(text.contains("\nverified_wait_hours = 24\n"), "{text}");
    assert!(ran.stderr.contains("compare each key"), "{}", ran.stderr);
    for (policy, said) in [("version = 1\n", "would not be valid"), ("# \u{202e}\nversion = 1\n", "hidden characters")] {
        let mut routes = world.routes();
        routes.insert("/api/v1/policy".to_owned(), Reply::Bytes(policy.into()));
        let ran = world.run(&["policy", "init", "--server", &crate::web::serve(routes), "-o", "other.toml"]);
        assert!(ran.code == 2 && ran.stderr.contains(said), "{said}: {}", ran.stderr);
    }
}

#[test]
fn a_comment_in_the_policy_does_not_change_what_happens_without_an_operator() {
    let world = reproduced();
    let mut routes = listed(&world);
    let logged = crate::world::sign(&world.verdict(&world.policy_with_log()));
    routes.extend(world.routes_saying(&logged));
    routes.insert("/api/v1/policy".to_owned(), Reply::Bytes(world.policy_with_log().into_bytes()));
    let server = crate::web::serve(routes);
    world.file("commented.toml", format!("# a comment\n{}", world.policy_with_log()).as_bytes());
    let ask = |policy: &str| world.run(&["what-if", "--without", "operator-0", "--server", &server, "--policy", &world.path(policy)]);
    let (own, commented) = (ask("logged.toml"), ask("commented.toml"));
    assert_eq!((own.code, &own.stdout), (1, &commented.stdout), "{}{}", own.stderr, commented.stderr);
    assert!(own.stdout.contains("PASS -> HOLD"), "{}", own.stdout);
    let json = world
        .run(&["what-if", "--without", "operator-0", "--server", &server, "--policy", &world.path("logged.toml"), "--format", "json"])
        .json();
    assert_eq!(json["policy"], json["otherPolicy"]);
}

#[test]
fn a_bundle_gives_the_same_answer_next_year() {
    let world = reproduced();
    let text = format!("max_age_days = 30\n{}", world.policy_with_log());
    let policy = world.file("aged.toml", text.as_bytes()).display().to_string();
    let bundle = world.file("some.bundle", &world.bundle().to_bytes()).display().to_string();
    let verify = |more: &[&str]| world.run(&[&["verify", "--bundle", &bundle, "--policy", &policy], more].concat());
    let now = verify(&[]);
    assert!(now.code == 3 && now.stdout.contains("0 matched"), "the results are older than 30 days: {}", now.stdout);
    for (as_of, code) in [("2026-01-20", 0), ("2026-02-14T00:00:00Z", 0), ("2026-02-15", 3)] {
        assert_eq!(verify(&["--as-of", as_of]).code, code, "{as_of}");
    }
}

#[test]
fn the_steps_show_a_logged_advisory_about_a_release_that_nobody_rebuilt() {
    let (members, world) = (vec![quorate_tests::Member::new(1)], World::new());
    let key = world.path("person.key");
    let made = world.run(&["declare", "key", &key]).stdout;
    let public = &made[made.find("ed25519:").expect("a key")..][..72];
    let text = format!("{}[[person]]\nname = \"p\"\nkey = \"{public}\"\nmay = [\"advise\"]\n", policy(1, &members));
    let network = crate::network::Network::new(members, &text);
    let worm = "pkg:npm/worm@5.6.1";
    let declared = network.ask(&["declare", "advisory", "--package", worm, "--id", "A-1", "--reason", "it spreads", "--key", &key]);
    assert_eq!(declared.code, 0, "{}", declared.stderr);
    let ran = network.ask(&["policy", "check", worm]);
    assert!(ran.code == 1 && ran.stdout.contains("=> compromised") && !ran.stdout.contains("no advisory names it"), "{}", ran.stdout);
}
