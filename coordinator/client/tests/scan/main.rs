//! `quorate scan` as people type it. The release workflow runs these tests on Linux, macOS and Windows.
#![expect(clippy::unwrap_used, reason = "tests")]

mod changes;
mod command;
mod private;
mod systems;
mod unchecked;
mod wheels;

use quorate_tests::project::{Said, World, run};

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
