//! `quorate-node audit` and `quorate scan` are the same check.

use std::path::{Path, PathBuf};

use quorate_tests::programs::program;
use quorate_tests::project::{Lock, Reply, World, run};
use serde_json::Value;

const NODE: &str = env!("CARGO_BIN_EXE_quorate-node");

fn quorate() -> PathBuf {
    program(Path::new(NODE).parent().unwrap(), "quorate")
}

/// The packages of a JSON report, without `publicSince`, which is the time of the run for a Go module.
fn packages(report: &str) -> Value {
    let mut packages = serde_json::from_str::<Value>(report).unwrap()["packages"].take();
    for package in packages.as_array_mut().unwrap() {
        package.as_object_mut().unwrap().remove("publicSince");
    }
    packages
}

/// The long options that a help text lists.
fn options_in(help: &str) -> Vec<&str> {
    let listed = help.lines().filter(|line| line.starts_with("      --"));
    listed.filter_map(|line| line.split_whitespace().next()).map(|option| option.split(['[', '=']).next().unwrap()).collect()
}

#[test]
fn an_audit_without_builds_gives_the_report_of_a_scan() {
    for lock in Lock::ALL {
        let (mut world, mut pins) = World::upgraded(lock);
        world.hijack(&mut pins);
        let options = [world.locations(), vec!["--format=json".to_owned()]].concat();
        let (code, audited, notes) = run(world.command(NODE).args(["audit", "--no-build"]).args(&options));
        assert_eq!(code, Some(1), "{lock:?}: {audited}{notes}");
        let (code, scanned, notes) = run(world.command(quorate()).arg("scan").args(&options));
        assert_eq!(code, Some(1), "{lock:?}: {scanned}{notes}");
        assert_eq!(packages(&audited.replace("quorate-node audit", "quorate scan")), packages(&scanned), "{lock:?}");
    }
}

#[test]
fn a_scan_accepts_every_option_of_an_audit() {
    let (world, _) = World::upgraded(Lock::Npm);
    let (_, help, _) = run(world.command(NODE).args(["audit", "--help"]));
    let options = options_in(&help);
    assert!(options.len() > 40, "{help}");
    let (common, _) = help.split_once("\nSelecting packages:").expect("a heading");
    assert!(options_in(common).len() <= 8, "most options are under a heading: {help}");
    for option in options {
        let (_, _, notes) = run(world.command(quorate()).args(["scan", option, "--unknown-option"]));
        assert!(!notes.is_empty() && !notes.contains(&format!("unexpected argument '{option}'")), "{notes}");
    }
}

#[test]
fn a_rebuild_without_a_sandbox_fails_in_both_commands() {
    let (world, _) = World::upgraded(Lock::Cargo);
    for (program, command) in [(NODE.into(), &["audit"][..]), (quorate(), &["scan", "--rebuild=all"])] {
        let (code, table, notes) = run(world.command(program).args(command).args(world.locations()).arg("--allow-unknown"));
        assert!(code == Some(2) && table.is_empty() && notes.contains("bwrap is not in PATH"), "{table}{notes}");
    }
}

/// The machine of a `World` has no sandbox, so the exit code 2 shows that a package was selected for a rebuild.
#[test]
fn a_scan_rebuilds_only_what_a_build_could_settle() {
    let table = [
        ("a new and checked release", "old", 0, &["--since=HEAD"][..], 0),
        ("a hold for unchecked changes", "new", 0, &[], 2),
        ("old unchecked changes in a project", "new", 30, &[], 0),
        ("old unchecked changes in an upgrade", "new", 30, &["--since=HEAD"], 2),
    ];
    for (what, bundle, days, options, expected) in table {
        let mut world = World::new(Lock::Npm);
        for (version, bundle, days) in [("1.0.0", "old", 300), ("1.1.0", bundle, days)] {
            let code = format!("reviewed({days});\n");
            world.tag("alpha", version, &code, days);
            let pin = world.upload_with("alpha", version, &code, &[("dist/index.js".to_owned(), format!("{bundle}();\n"))], days);
            world.pin(&[pin]);
        }
        let (code, screen, notes) = run(world.command(quorate()).args(["scan", "--rebuild"]).args(world.locations()).args(options));
        assert_eq!((code, notes.contains("bwrap is not in PATH")), (Some(expected), expected == 2), "{what}: {screen}{notes}");
    }
}

#[test]
fn a_stored_rebuild_does_not_count_for_other_bytes_of_the_same_version() {
    let mut world = World::new(Lock::Npm);
    world.pin(&[]);
    world.tag("alpha", "1.0.0", "reviewed();\n", 300);
    let table = [("first();\n", true, false), ("first();\n", true, true), ("second();\n", false, false), ("second();\n", true, false)];
    for (bundle, is_served, is_stored) in table {
        world.unlist("alpha");
        world.upload_with("alpha", "1.0.0", "reviewed();\n", &[("dist/index.js".to_owned(), bundle.to_owned())], 300);
        if !is_served {
            world.server.set("npm/alpha/-/alpha-1.0.0.tgz", Reply::Status(503));
        }
        let mut scan = world.command(quorate());
        scan.env("PATH", std::env::var_os("PATH").unwrap()).args(["scan", "npm:alpha@1.0.0", "--rebuild=all", "--refresh"]);
        let (code, screen, notes) = run(scan.args(["--machine-toolchains", "--no-debian"]).args(world.locations()));
        assert_eq!(code, Some(if is_served { 0 } else { 3 }), "{bundle}{screen}{notes}");
        assert!(!is_served || notes.contains("results from earlier runs") == is_stored, "{bundle}{screen}{notes}");
    }
}

#[test]
fn the_minimum_age_of_an_audit_blocks_young_packages_and_needs_no_hashes() {
    let (world, _) = World::upgraded(Lock::Uv);
    world.write("plain.txt", "alpha==1.2.0\n");
    for (option, expected) in [("--min-age=50d", 0), ("--min-age=150d", 1)] {
        let (code, screen, notes) = run(world.command(NODE).args(["audit", "--no-build", "../plain.txt", option]).args(world.locations()));
        assert_eq!(code, Some(expected), "{option}: {screen}{notes}");
    }
}
