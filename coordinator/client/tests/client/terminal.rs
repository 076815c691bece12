//! Behaviour in a shell: wrong arguments, policy files, pipes, proxies and colours.

use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_tests::identical;

use crate::web::Reply;
use crate::world::{World, log};

fn reproduced() -> World {
    let same = identical(&World::new().artifact);
    World::with([same.clone(), same.clone(), same])
}

#[test]
fn wrong_arguments_give_exit_code_2_and_advice() {
    let world = World::new();
    let policy = world.path("policy.toml");
    for (arguments, said) in [
        (vec!["verify"], "required"),
        (vec!["verify", "x", "--format", "xml"], "xml"),
        (vec!["frobnicate"], "frobnicate"),
        (vec!["verify", "x"], "hint: a policy lists the operators that you trust"),
        (vec!["audit"], "hint: to check packages without a network of operators, run `quorate scan`"),
        (vec!["audit"], "hint: a policy lists the operators that you trust"),
        (vec!["verify", "x", "--policy", "/nonexistent"], "cannot be read"),
        (vec!["verify", "x", "--policy", &policy], "hint: pass --server URL"),
        (vec!["verify", "x", "--policy", &policy, "--server", "ftp://x"], "not a valid http or https URL"),
        (vec!["verify", "missing.whl", "--policy", &policy, "--server", "http://127.0.0.1:9"], "missing.whl"),
        (vec!["verify", "sha256:12", "--policy", &policy, "--server", "http://127.0.0.1:9"], "malformed digest"),
        (vec!["verify", "pkg:", "--policy", &policy, "--server", "http://127.0.0.1:9"], "package URL"),
        (vec!["verify", "--bundle", "missing.bundle", "--policy", &policy], "missing.bundle"),
    ] {
        let ran = world.run(&arguments);
        assert_eq!(ran.code, 2, "{arguments:?}: {}", ran.stderr);
        assert_eq!(ran.stdout, "", "{arguments:?}");
        assert!(ran.stderr.contains(said), "{said}: {}", ran.stderr);
    }
}

#[test]
fn an_unreachable_server_gives_exit_code_2() {
    let world = World::new();
    let wheel = world.wheel();
    let ran = world.run(&["verify", &wheel, "--policy", &world.path("policy.toml"), "--server", "http://127.0.0.1:1"]);
    assert_eq!(ran.code, 2);
    assert!(ran.stderr.contains("no answer from http://127.0.0.1:1/") && ran.stderr.contains("hint:"), "{}", ran.stderr);
}

#[test]
fn a_busy_server_is_asked_again_when_it_says() {
    let world = reproduced();
    let mut routes = world.routes();
    let asked = Arc::new(AtomicBool::new(false));
    for reply in routes.values_mut() {
        if let Reply::Bytes(body) = reply {
            *reply = Reply::BusyAtFirst(Arc::clone(&asked), std::mem::take(body));
        }
    }
    let ran = world.ask(routes, &["verify", &world.wheel()]);
    assert_eq!((ran.code, ran.stderr.as_str()), (0, ""), "{}", ran.stdout);
    assert!(asked.load(Ordering::Relaxed));
}

#[test]
fn an_invalid_policy_is_refused() {
    let world = World::new();
    let other_key = log("other.example/log", 7).verifier().to_string();
    for (text, said) in [
        ("version = 1\n".to_owned(), "malformed policy"),
        (format!("{}\n[log]\norigin = \"quorate.example/log\"\nkey = \"{other_key}\"\n", world.policy()), "belongs to `other.example/log`"),
        (format!("{}\n[log]\norigin = \"x\"\nkey = \"x+00000000+AAAA\"\n", world.policy()), "not a valid verifier key"),
        (format!("{}\n[alow]\n", world.policy()), "malformed policy"),
        ("#".repeat(300_000), "limit 262144"),
    ] {
        let path = world.file("bad.toml", text.as_bytes()).display().to_string();
        let ran = world.run(&["verify", &world.wheel(), "--policy", &path, "--server", "http://127.0.0.1:9"]);
        assert_eq!(ran.code, 2);
        assert!(ran.stderr.contains(said), "{said}: {}", ran.stderr);
    }
}

#[test]
fn policy_and_server_are_found_without_options() {
    let world = reproduced();
    let server = crate::web::serve(world.routes());
    let by_environment =
        world.command(&["verify", &world.wheel()]).env("QUORATE_POLICY", world.path("policy.toml")).env("QUORATE_SERVER", &server).output();
    assert_eq!(by_environment.expect("runs").status.code(), Some(0));
    std::fs::create_dir_all(world.path(".config/quorate")).expect("made");
    std::fs::copy(world.path("policy.toml"), world.path(".config/quorate/policy.toml")).expect("copied");
    let by_place = world.command(&["verify", &world.wheel(), "--server", &server]).output();
    assert_eq!(by_place.expect("runs").status.code(), Some(0));
}

#[test]
fn a_closed_pipe_does_not_change_the_exit_code() {
    let world = reproduced();
    let bundle = world.file("click.bundle", &world.bundle().to_bytes()).display().to_string();
    let policy = world.path("logged.toml");
    let mut child = world
        .command(&["verify", "--bundle", &bundle, "--policy", &policy, "--format", "json"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("starts");
    drop(child.stdout.take());
    let output = child.wait_with_output().expect("ends");
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
}

#[test]
fn a_proxy_from_the_environment_is_not_used_for_loopback() {
    let world = reproduced();
    let server = crate::web::serve(world.routes());
    let output = world
        .command(&["verify", &world.wheel(), "--policy", &world.path("policy.toml"), "--server", &server])
        .env("http_proxy", "http://127.0.0.1:1")
        .env("HTTP_PROXY", "http://127.0.0.1:1")
        .output();
    assert_eq!(output.expect("runs").status.code(), Some(0));
}

#[test]
fn without_ca_certificates_http_works_and_https_gives_a_hint() {
    let world = reproduced();
    let server = crate::web::serve(world.routes());
    let (wheel, policy) = (world.wheel(), world.path("policy.toml"));
    let ask = |server: &str| {
        let mut command = world.command(&["verify", &wheel, "--policy", &policy, "--server", server]);
        command.env("SSL_CERT_FILE", "/nonexistent").env("SSL_CERT_DIR", "/nonexistent").output().expect("runs")
    };
    assert_eq!(ask(&server).status.code(), Some(0));
    let https = ask("https://127.0.0.1:1");
    assert_eq!(https.status.code(), Some(2));
    let said = String::from_utf8_lossy(&https.stderr).into_owned();
    assert!(said.contains("ca-certificates"), "{said}");
}

#[test]
fn output_to_a_pipe_has_no_colours() {
    let world = reproduced();
    let ran = world.ask(world.routes(), &["explain", &world.wheel()]);
    assert!(!ran.stdout.contains('\u{1b}'));
}

#[test]
fn help_lists_only_the_current_commands() {
    let world = World::new();
    for arguments in [&["--help"][..], &["-h"], &["help"], &[]] {
        let ran = world.run(arguments);
        assert_eq!(
            commands_in(&(ran.stdout + &ran.stderr)).join(" "),
            "scan init diff verify trust gate publish incident log export cache"
        );
    }
    assert!(world.run(&["verfy"]).stderr.contains("'verify'"));
}

#[test]
fn help_gives_exit_code_0() {
    let ran = World::new().run(&["--help"]);
    assert_eq!(ran.code, 0);
    assert!(ran.stdout.contains("Exit codes") && ran.stdout.contains("[env: QUORATE_POLICY=]"), "{}", ran.stdout);
}

#[test]
fn options_that_the_environment_provides_are_not_listed_as_missing() {
    let world = World::new();
    for command in ["verify", "explain", "bundle"] {
        let output = world.command(&[command]).env("QUORATE_POLICY", "policy.toml").env("QUORATE_SERVER", "http://127.0.0.1:9").output();
        let said = String::from_utf8(output.expect("runs").stderr).expect("UTF-8");
        assert!(
            said.contains("required arguments were not provided") && !said.contains("--server") && !said.contains("--policy"),
            "{said}"
        );
    }
}

fn commands_in(help: &str) -> Vec<&str> {
    let list = help.split_once("Commands:\n").map_or("", |(_, rest)| rest).lines().take_while(|line| line.starts_with("  "));
    list.filter(|line| !line.starts_with("   ")).filter_map(|line| line.split_whitespace().next()).filter(|name| *name != "help").collect()
}

#[test]
fn every_help_text_fits_into_80_columns_without_breaking_an_example() {
    let world = World::new();
    let mut open = vec![String::new(), "scan --verdicts-only".to_owned(), "diff --files".to_owned()];
    let mut faults = Vec::new();
    while let Some(path) = open.pop() {
        let words: Vec<_> = path.split_whitespace().chain(["--help"]).collect();
        let [narrow, wide] = ["80", "400"]
            .map(|columns| String::from_utf8(world.command(&words).env("COLUMNS", columns).output().expect("runs").stdout).expect("UTF-8"));
        assert!(narrow.contains(format!("Usage: quorate {}", path.trim()).as_str()), "{path}: {narrow}");
        faults.extend(narrow.lines().filter(|line| line.chars().count() > 80 && !line.starts_with("Usage: ")).map(str::to_owned));
        faults.extend(wide.lines().filter(|line| line.starts_with("  quorate ") && !narrow.contains(line)).map(str::to_owned));
        open.extend(commands_in(&narrow).iter().map(|command| format!("{path} {command}")));
    }
    assert_eq!(faults, [""; 0]);
}

#[test]
fn the_advice_about_an_advisory_for_an_unknown_file_applies_the_advisory_and_names_no_placeholder() {
    let world = reproduced();
    let digest = quorate_proto::Digest::of(b"unknown").to_string();
    let policy = format!("{}\n[[advisory]]\nid = 'A'\ndigest = '{digest}'\nreason = 'steals'\n", world.policy());
    let policy = world.file("advised.toml", policy.as_bytes()).display().to_string();
    let ran = world.run(&["verify", &digest, "--policy", &policy, "--server", &crate::web::serve(world.routes())]);
    assert!(ran.code == 1 && ran.stdout.contains("quorate scan --verdicts-only") && !ran.stdout.contains("unpublished"), "{}", ran.stdout);
}

#[test]
fn the_manual_states_the_default_threshold_of_publishers() {
    let threshold = World::new().run(&["trust", "--format", "json"]).json()["threshold"].to_string();
    assert_eq!(threshold, quorate_tests::example::documented_default("`[trust]` in quorate.toml", "threshold"));
}

#[test]
fn a_package_without_a_verdict_is_shown_as_held_beside_one_that_passes() {
    let world = reproduced();
    let ran = world.ask(world.routes(), &["verify", "pkg:pypi/click@8.1.8", "pkg:pypi/unheard@1.0"]);
    assert!(ran.code == 3 && ran.stdout.contains("\nHOLD  There is no verdict on pkg:pypi/unheard@1.0. "), "{}", ran.stdout);
}
