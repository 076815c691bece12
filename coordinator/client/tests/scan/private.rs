//! Packages that may be private, and dependency files that `.gitignore` matches.

use quorate_tests::project::{Lock, World};
use quorate_tests::releases::git;
use serde_json::Value;

use super::{scan, scan_changes};

/// The exit code of a scan, and the state of a package.
fn outcome(world: &World, package: &str, options: &[&str]) -> (Option<i32>, String) {
    let (code, stdout, stderr) = scan(world, &[&["--format=json"], options].concat());
    let report: Value = serde_json::from_str(&stdout).expect(&stderr);
    let row = report["packages"].as_array().unwrap().iter().find(|row| row["package"].as_str().unwrap().contains(package)).unwrap();
    (code, row["state"].as_str().unwrap().to_owned())
}

fn append(world: &World, name: &str, text: &str) {
    world.write(name, &(std::fs::read_to_string(world.path(name)).unwrap() + text));
}

#[test]
fn a_crate_from_another_registry_is_held_and_not_looked_up() {
    let (mut world, _) = World::upgraded(Lock::Cargo);
    // The public registry has the same bytes, so the crate passes as soon as the scan asks for it.
    let checksum = world.release("delta", "1.0.0", 300).checksum;
    let source = "sparse+https://corp.example/index/";
    append(
        &world,
        "project/Cargo.lock",
        &format!("[[package]]\nname = 'delta'\nversion = '1.0.0'\nsource = '{source}'\nchecksum = '{checksum}'\n"),
    );
    assert_eq!(outcome(&world, "delta", &["--allow-unknown"]), (Some(3), "other-host".to_owned()));
    assert_eq!(outcome(&world, "delta", &["--mirror=corp.example"]).0, Some(0));
}

#[test]
fn a_scope_with_its_own_registry_is_held() {
    let (world, _) = World::upgraded(Lock::Pnpm);
    append(&world, "project/pnpm-lock.yaml", "  '@corp/widgets@1.0.0':\n    resolution: {}\n");
    world.write("project/.npmrc", "@corp:registry=https://corp.example/npm/\n");
    assert_eq!(outcome(&world, "widgets", &[]), (Some(3), "other-host".to_owned()));
}

#[test]
fn a_tracked_lock_file_is_scanned_although_it_is_ignored() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    world.hijack(&mut pins);
    std::fs::create_dir(world.path("project/web")).unwrap();
    git(&world.path("project"), &["mv", "package-lock.json", "web"]);
    world.write("project/.gitignore", "web/\n");
    assert_eq!([scan(&world, &[]).0, scan_changes(&world, &[]).0], [Some(1), Some(1)]);
}
