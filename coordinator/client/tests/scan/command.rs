//! What `quorate scan` takes as its targets, and what its help and its errors say.

use quorate_tests::project::{INJECTED, Lock, World, run};
use serde_json::{Value, json};

use crate::{QUORATE, quorate, scan};

#[test]
fn a_package_is_scanned_by_name_and_without_a_version_in_its_newest() {
    for (lock, name, prefix) in [
        (Lock::Uv, "pypi:bravo", ""),
        (Lock::Npm, "npm:bravo", ""),
        (Lock::Cargo, "cargo:bravo", ""),
        (Lock::Go, "go:github.com/example/bravo", "v"),
    ] {
        let (mut world, mut pins) = World::upgraded(lock);
        world.hijack(&mut pins);
        let (code, table, notes) = scan(&world, &[&format!("{name}@{prefix}1.2.0")]);
        assert!(code == Some(0) && table.contains("1 package: 1 passed."), "{name}: {table}{notes}");
        let (code, table, notes) = scan(&world, &[name]);
        assert!(code == Some(1) && table.contains("1.2.1") && table.contains(INJECTED), "{name}: {table}{notes}");
        let (code, table, notes) = scan(&world, &[&format!("{name}@{prefix}9.0.0")]);
        assert_eq!(code, Some(3), "{name}: {table}{notes}");
    }
}

#[test]
fn a_project_its_lock_file_and_its_sbom_give_the_same_finding() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    world.hijack(&mut pins);
    let component = json!({ "type": "library", "name": "bravo", "version": "1.2.1", "purl": "pkg:npm/bravo@1.2.1" });
    world.write("bom.json", &json!({ "bomFormat": "CycloneDX", "specVersion": "1.5", "components": [component] }).to_string());
    for target in [".", "package-lock.json", "../bom.json"] {
        let (code, report, notes) = scan(&world, &[target, "--format=json"]);
        assert_eq!(code, Some(1), "{target}: {report}{notes}");
        let report: Value = serde_json::from_str(&report).unwrap();
        let suspects = report["packages"].as_array().unwrap().iter().filter(|row| row["state"] == "suspect");
        assert_eq!(suspects.map(|row| &row["package"]).collect::<Vec<_>>(), ["pkg:npm/bravo@1.2.1"], "{target}");
    }
}

#[test]
fn the_settings_of_other_commands_do_not_disturb_a_scan() {
    let (world, _) = World::upgraded(Lock::Npm);
    let mut command = world.command(QUORATE);
    command.args(["--format=json", "scan", "--since=HEAD"]).args(world.locations());
    let (code, report, notes) = run(command.env("QUORATE_POLICY", "").env("QUORATE_SERVER", ""));
    assert!(code == Some(0) && report.starts_with('{'), "{report}{notes}");
}

#[test]
fn the_help_leads_to_scan_and_has_its_common_options_on_one_screen() {
    let (world, _) = World::upgraded(Lock::Npm);
    let (_, help, _) = quorate(&world, &["--help"]);
    let first_command = help.lines().skip_while(|line| *line != "Commands:").nth(1).unwrap();
    assert!(first_command.trim_start().starts_with("scan "), "{help}");

    let (_, common, _) = run(world.command(QUORATE).args(["scan", "-h"]).env("COLUMNS", "80"));
    assert!(common.lines().count() <= 24, "{common}");
    assert!(["--since", "--rebuild", "--accept", "--format"].iter().all(|option| common.contains(option)), "{common}");

    let (code, _, notes) = quorate(&world, &["audit"]);
    assert!(code == Some(2) && notes.contains("no policy was found") && notes.contains("`quorate scan`"), "{notes}");
}

#[test]
fn a_wrong_format_is_answered_with_the_formats_of_a_scan() {
    let (world, _) = World::upgraded(Lock::Npm);
    let (code, _, notes) = quorate(&world, &["scan", "--format=xml"]);
    assert!(code == Some(2) && notes.contains("human, json, sarif, junit, markdown, csv]"), "{notes}");
}

#[test]
fn a_rebuild_without_the_node_says_how_to_get_it() {
    let (world, _) = World::upgraded(Lock::Npm);
    // The build directory has `quorate-node` beside `quorate`.
    let alone = world.path("quorate").with_extension(std::env::consts::EXE_EXTENSION);
    std::fs::hard_link(QUORATE, &alone).or_else(|_| std::fs::copy(QUORATE, &alone).map(drop)).unwrap();
    let (code, table, notes) = run(world.command(alone).args(["scan", "--rebuild"]));
    let advice = if cfg!(target_os = "linux") { "cargo install --locked --path node" } else { "--rebuild needs Linux" };
    assert!(code == Some(2) && table.is_empty() && notes.contains(advice), "{table}{notes}");
}

#[cfg(target_os = "linux")]
#[test]
fn a_node_that_does_not_know_the_command_is_named_as_one_of_another_release() {
    let (world, _) = World::upgraded(Lock::Npm);
    std::fs::hard_link(QUORATE, world.path("quorate")).or_else(|_| std::fs::copy(QUORATE, world.path("quorate")).map(drop)).unwrap();
    std::os::unix::fs::symlink("/bin/false", world.path("quorate-node")).unwrap();
    let (code, table, notes) = run(world.command(world.path("quorate")).args(["scan", "--rebuild=all"]));
    assert!(code == Some(2) && table.is_empty() && notes.contains("is of another release than `quorate`"), "{table}{notes}");
}

#[test]
fn a_failure_has_an_id_but_no_ready_acceptance_and_a_baseline_does_not_hide_it() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    world.hijack(&mut pins);
    let (code, failed, _) = scan(&world, &["--report=json=../known.json"]);
    assert!(code == Some(1) && !failed.contains("--accept"), "{failed}");

    for options in [&["--baseline=../known.json"][..], &["--baseline=../known.json", "--since=HEAD"]] {
        let (code, table, _) = scan(&world, options);
        assert!(code == Some(0) && table.starts_with("WARN  bravo") && table.contains(INJECTED), "{options:?}: {table}");
    }

    let id = failed.lines().find_map(|line| line.trim().strip_prefix("Finding ID: ")).unwrap();
    assert_eq!(quorate(&world, &["scan", "--accept", id.trim_matches('\'')]).0, Some(0));
    assert_eq!(scan(&world, &[]).0, Some(0));
}

#[test]
fn requiring_a_rebuild_holds_a_package_that_only_matches_its_commit_and_still_fails_a_hijack() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    assert_eq!(scan(&world, &[]).0, Some(0));
    let (code, table, _) = scan(&world, &["--require=rebuilt"]);
    assert!(code == Some(3) && table.contains("3 packages: 3 on hold.") && table.contains("--rebuild"), "{table}");
    scan(&world, &["--require=rebuilt", "--report=json=../known.json"]);
    assert_eq!(scan(&world, &["--min-age=9999d", "--accept-holds"]).0, Some(0));
    assert_eq!(scan(&world, &["--require=rebuilt", "--baseline=../known.json"]).0, Some(2));
    let (code, table, _) = scan(&world, &["--require=rebuilt"]);
    assert!(code == Some(3) && table.contains("3 packages: 3 on hold.") && !table.contains("--accept"), "{table}");
    world.hijack(&mut pins);
    let (code, table, _) = scan(&world, &["--require=rebuilt"]);
    assert!(code == Some(1) && table.contains(INJECTED), "{table}");
}

#[test]
fn a_pattern_in_a_list_does_not_clear_the_project() {
    let (world, _) = World::upgraded(Lock::Npm);
    world.write("list.txt", "pkg:npm/br*\n");
    let (code, table, notes) = scan(&world, &["--against=../list.txt"]);
    assert!(code == Some(3) && table.contains("`br*` is a pattern"), "{table}{notes}");
}

#[test]
fn a_search_names_a_package_of_which_the_list_has_another_version_and_gives_each_finding_a_status() {
    let (world, _) = World::upgraded(Lock::Npm);
    world.write("bad.csv", "package,version\nalpha,1.0.9\nbravo,1.2.0\n");
    let (code, report, notes) = scan(&world, &["--against=../bad.csv", "--format=json"]);
    assert!(code == Some(1) && notes.contains("you use alpha 1.2.0, which is not listed, but ../bad.csv:2 has 1.0.9"), "{notes}");
    assert_eq!(serde_json::from_str::<serde_json::Value>(&report).unwrap()["packages"][0]["status"], "fail");
}

#[test]
fn a_missing_revision_gives_only_its_error() {
    let (world, _) = World::upgraded(Lock::Npm);
    world.write("project/quorate.toml", "[cooldown]\nchecked = '24h'\n");
    let (code, _, notes) = scan(&world, &["--since=origin/main"]);
    assert!(code == Some(2) && notes.contains("origin/main") && !notes.contains("note:"), "{notes}");
}
