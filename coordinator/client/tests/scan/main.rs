//! `quorate scan` as people type it. The release workflow runs these tests on Linux, macOS and Windows.
#![expect(clippy::unwrap_used, reason = "tests")]

mod actions;
mod bundle;
mod cache;
mod changes;
mod command;
mod company;
mod cooldowns;
mod diff;
mod honest;
mod hosts;
mod injection;
mod maintainers;
mod malware;
mod maven;
mod old_findings;
mod origins;
mod private;
mod private_scopes;
mod project_files;
mod proofs;
mod reviews;
mod settled;
mod systems;
mod trust;
mod unchecked;
mod wheels;

use quorate_tests::project::{Said, World, run};
use serde_json::Value;

const QUORATE: &str = env!("CARGO_BIN_EXE_quorate");

/// Runs `quorate` in the project.
fn quorate(world: &World, arguments: &[&str]) -> Said {
    run(world.command(QUORATE).args(arguments))
}

/// Runs `quorate scan` with the registries and repositories of `world`.
fn scan(world: &World, arguments: &[&str]) -> Said {
    run(world.command(QUORATE).arg("scan").args(world.locations()).args(arguments))
}

/// Scans what has changed since the project's commit.
fn scan_changes(world: &World, options: &[&str]) -> Said {
    scan(world, &[&["--since=HEAD"], options].concat())
}

/// Scans what has changed, and returns the exit code and the JSON of the most urgent package.
fn first_package(world: &World, options: &[&str]) -> (i32, Value) {
    let (code, report, notes) = scan_changes(world, &[&["--format=json", "--refresh"], options].concat());
    let mut report: Value = serde_json::from_str(&report).unwrap_or_else(|_| panic!("{report}{notes}"));
    (code.unwrap(), report["packages"][0].take())
}

/// Runs a `quorate diff` command as a report prints it.
fn printed_diff(world: &World, report: &str) -> String {
    let command = report.lines().find_map(|line| line.trim().strip_prefix("Full diff: quorate ")).unwrap_or_else(|| panic!("{report}"));
    let (code, diff, notes) = run(world.command(QUORATE).args(command.split(' ').map(|word| word.trim_matches('\''))));
    assert_eq!(code, Some(0), "{command}: {notes}");
    diff
}
