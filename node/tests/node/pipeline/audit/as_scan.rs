//! `quorate-node audit` and `quorate scan` are the same check.

use std::path::{Path, PathBuf};

use quorate_tests::programs::program;
use quorate_tests::project::{Lock, World, run};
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
    for option in options {
        let (_, _, notes) = run(world.command(quorate()).args(["scan", option, "--unknown-option"]));
        assert!(!notes.is_empty() && !notes.contains(&format!("unexpected argument '{option}'")), "{notes}");
    }
}

#[test]
fn a_rebuild_without_a_sandbox_fails_in_both_commands() {
    let (world, _) = World::upgraded(Lock::Cargo);
    for (program, command) in [(NODE.into(), &["audit"][..]), (quorate(), &["scan", "--rebuild"])] {
        let (code, table, notes) = run(world.command(program).args(command).args(world.locations()).arg("--allow-unknown"));
        assert!(code == Some(2) && table.is_empty() && notes.contains("bwrap is not in PATH"), "{table}{notes}");
    }
}
