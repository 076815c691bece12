//! What a reviewer sees of a finding, and how findings are accepted.

use quorate_tests::project::{INJECTED, Lock, World};
use quorate_tests::releases::{ago, commit};

use crate::{bundle, quorate, scan, scan_changes};

/// Runs the `--accept` command that a report prints.
fn accept(world: &World, report: &str) {
    let finding = quorate_tests::project::first_finding(report);
    assert_eq!(quorate(world, &["scan", "--accept", finding]).0, Some(0));
}

#[test]
fn a_failed_upgrade_starts_with_the_decision_and_ends_with_the_result() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    world.hijack(&mut pins);
    let (code, screen, notes) = scan_changes(&world, &[]);
    let lines: Vec<_> = screen
        .lines()
        .filter(|line| !line.contains("--accept") && !line.contains("Finding ID"))
        .filter_map(|line| line.split(" --registry").next())
        .collect();
    let expected = [
        "FAIL  bravo 1.0.0 → 1.2.1  (npm, package-lock.json:3)",
        "      The package contains code that is not in its git tag v1.2.1.",
        "      index.js  (unexplained, compared with the source)",
        "      + never_reviewed();",
        "      The full diff has 1 other changed file.",
        "      Do not install it.",
        "      Check whether you are affected: echo pkg:npm/bravo@1.2.1 > affected.txt && quorate scan --against affected.txt",
        "      If it was installed, rotate the credentials that those machines could reach.",
        "      Report the release to the registry, so that the registry can remove it.",
        "      Full diff: quorate diff npm:bravo 1.0.0 1.2.1",
        "",
        "2 upgrades: 1 failed, 1 passed.",
        "Of those that passed, 1 matches its source.",
        "Skipped: 1 package that did not change since HEAD.",
        "This result holds for a locked installation, as with npm ci, uv sync --locked or cargo --locked.",
        "Scan failed.",
    ];
    assert_eq!((code, lines), (Some(1), expected.to_vec()), "{notes}");
}

#[test]
fn the_search_that_a_failure_recommends_finds_the_release() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    world.hijack(&mut pins);
    let (_, screen, _) = scan_changes(&world, &[]);
    let (release, _) = screen.split_once(": echo ").and_then(|(_, rest)| rest.split_once(" > affected.txt")).unwrap();
    world.write("project/affected.txt", &format!("{release}\n"));
    let (code, found, notes) = scan(&world, &["--against", "affected.txt"]);
    assert!(code == Some(1) && found.contains("bravo"), "{found}{notes}");
}

#[test]
fn honest_changes_that_the_project_already_has_do_not_bury_a_payload() {
    let paths: Vec<_> = (0..20).map(|number| format!("dist/part{number}.js")).collect();
    let files = |text, last| paths.iter().map(|path| (path.as_str(), text)).chain([("dist/wallet.js", last)]).collect::<Vec<_>>();
    let mut world = bundle::pinned(&files("size(1);\n", "pay();\n"));
    bundle::upgrade(&mut world, "1.2.1", &files("size(2);\n", "pay();\n"), 6);
    commit(&world.path("project"), &ago(0));

    let payload = format!("pay();\n{INJECTED}\n");
    let hijacked: Vec<_> = files("size(2);\n", &payload).into_iter().map(|(path, text)| (path.to_owned(), text.to_owned())).collect();
    let pin = world.upload_with(bundle::NAME, "1.2.2", "reviewed(6);\n", &hijacked, 0);
    world.pin(&[pin]);
    let (code, screen, notes) = scan_changes(&world, &[]);
    let first_added = screen.lines().find(|line| line.trim_start().starts_with("+ "));
    assert!(code != Some(0) && first_added.is_some_and(|line| line.ends_with(INJECTED)), "{screen}{notes}");
}

#[test]
fn every_unexplained_file_is_named_before_the_id_that_accepts_it() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    let added: Vec<_> = (0..6).map(|number| (format!("a{number}.js"), format!("exports.a = {number};\n"))).collect();
    let imports = added.iter().map(|(path, _)| ["require('./", path, "');\n"].concat()).collect::<String>();
    world.tag("bravo", "1.2.1", "fixed();\n", 2);
    pins[1] = world.upload_with("bravo", "1.2.1", &format!("fixed();\n{imports}{INJECTED}\n"), &added, 2);
    world.pin(&pins);
    for format in ["--format=human", "--format=markdown"] {
        let (code, report, notes) = scan_changes(&world, &[format]);
        let (before, _) = report.split_once("Finding ID").unwrap();
        let (_, files) = before.split_once("index.js").unwrap();
        let (_, after_first) = files.split_once(INJECTED).unwrap();
        assert!(code == Some(1) && added.iter().all(|(path, _)| after_first.contains(path)), "{report}{notes}");
    }
}

#[test]
fn a_finding_that_the_change_itself_accepts_is_printed_in_full() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    world.hijack(&mut pins);
    accept(&world, &scan_changes(&world, &[]).1);
    for format in ["--format=human", "--format=markdown"] {
        let (code, report, notes) = scan_changes(&world, &[format]);
        let is_complete = ["WARN", "Newly accepted", ".quorate-accepted", INJECTED].iter().all(|part| report.contains(part));
        assert!(code == Some(0) && is_complete && !report.contains("FAIL"), "{report}{notes}");
    }
    let (code, screen, notes) = scan(&world, &[]);
    assert!(code == Some(0) && screen.contains("accepted finding: bravo@1.2.1") && !screen.contains(INJECTED), "{screen}{notes}");
}

#[test]
fn one_command_accepts_the_holds_that_would_expire_and_nothing_else() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    pins.extend([world.release("delta", "1.0.0", 5), world.release("echo", "1.0.0", 1)]);
    world.pin(&pins);
    world.hijack(&mut pins);
    for options in [&["--accept-holds"][..], &[]] {
        let (code, screen, notes) = scan(&world, options);
        assert!(code == Some(1) && screen.contains("5 packages: 1 failed, 4 passed."), "{screen}{notes}");
    }
    let list = std::fs::read_to_string(world.path("project/.quorate-accepted")).unwrap();
    assert_eq!(list.lines().map(|line| line.split(' ').next().unwrap()).collect::<Vec<_>>(), ["pkg:npm/delta@1.0.0", "pkg:npm/echo@1.0.0"]);
}

#[test]
fn the_first_word_of_an_entry_agrees_with_the_exit_code() {
    let (world, _) = World::upgraded(Lock::Uv);
    world.write("more.txt", &format!("one @ git+https://forge.example/team/one.git@{}\ntheme\n", "a".repeat(40)));
    for (options, expected, word) in [(&["../more.txt"][..], 3, "HOLD "), (&["../more.txt", "--allow-unknown"], 0, "WARN ")] {
        let (code, screen, notes) = scan(&world, options);
        assert_eq!((code, screen.lines().filter(|line| line.starts_with(word)).count()), (Some(expected), 2), "{screen}{notes}");
        assert_eq!(screen.matches("quorate scan --accept '").count(), if expected == 3 { 2 } else { 0 }, "{screen}");
    }
}
