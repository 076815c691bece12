//! The project's own files: where its settings are found, and changes that no lock file shows.

use quorate_tests::project::{Lock, Reply, Said, World, run};
use quorate_tests::releases::{committed, git};
use serde_json::{Value, json};

use crate::{QUORATE, scan, scan_changes};

fn scan_in(world: &World, directory: &str, options: &[&str]) -> Said {
    run(world.command(QUORATE).current_dir(world.path(directory)).arg("scan").args(world.locations()).args(options))
}

#[test]
fn the_nearest_settings_apply_and_a_change_cannot_put_its_own_before_them() {
    let mut world = World::new(Lock::Npm);
    world.release("bravo", "1.0.0", 300);
    let pin = world.release("bravo", "1.1.0", 3);
    world.pin(&[pin]);
    let lock = std::fs::read_to_string(world.path("project/package-lock.json")).unwrap();
    std::fs::remove_file(world.path("project/package-lock.json")).unwrap();
    committed(&world.path("project"), &[("quorate.toml", "[cooldown]\nchecked = '7d'\n"), ("web/README.md", "")], 1);
    world.write("project/web/package-lock.json", &lock);
    assert_eq!(scan_in(&world, "project/web", &[]).0, Some(3));

    world.write("project/web/quorate.toml", "");
    let (code, screen, notes) = scan_in(&world, "project/web", &[]);
    assert!(code == Some(0) && notes.contains("the settings in `quorate.toml` do not apply"), "{screen}{notes}");
    assert_eq!(scan_in(&world, "project/web", &["--since=HEAD"]).0, Some(3));
}

#[test]
fn the_settings_exclude_paths_and_the_report_counts_them() {
    let (world, _) = World::upgraded(Lock::Npm);
    committed(&world.path("project"), &[("tests/fixtures/Gemfile.lock", ""), ("tests/fixtures/a/package-lock.json", "{")], 1);
    world.write("project/quorate.toml", "exclude = ['/tests/fixtures']\n");
    for directory in ["project", "project/tests"] {
        let (code, screen, notes) = scan_in(&world, directory, &[]);
        assert!(
            code == Some(0) && screen.contains("Skipped: 2 dependency files in vendored packages or excluded by quorate.toml."),
            "{screen}{notes}"
        );
    }
    let report: Value = serde_json::from_str(&scan(&world, &["--format=json"]).1).unwrap();
    assert_eq!(report["excludedFiles"], 2);
    world.write("project/tests/fixtures/Gemfile.lock", "changed");
    assert_eq!(scan_changes(&world, &[]).0, Some(3), "a change cannot exclude its own files");
}

#[test]
fn a_reviewer_accepts_a_changed_setting_only_with_its_content() {
    let (world, _) = World::upgraded(Lock::Npm);
    world.write("project/.npmrc", "node-options=--require ./setup.js\n");
    git(&world.path("project"), &["add", ".npmrc"]);
    let (code, screen, notes) = scan_changes(&world, &[]);
    assert!(code == Some(3) && screen.contains("`node-options`") && !screen.contains("setup.js"), "{screen}{notes}");
    let finding = quorate_tests::project::first_finding(&screen);
    assert_eq!(run(world.command(QUORATE).args(["scan", "--accept", finding])).0, Some(0));
    let (code, screen, notes) = scan_changes(&world, &[]);
    assert!(code == Some(0) && screen.contains("Newly accepted"), "{screen}{notes}");
    world.write("project/.npmrc", "node-options=--require ./other.js\n");
    assert_eq!(scan_changes(&world, &[]).0, Some(3));
}

#[test]
fn the_manifest_of_a_vendored_package_is_not_the_project_s_own() {
    let manifest = ("vendor/widget/package.json", r#"{"dependencies": {"other": "1"}}"#);
    let damaged = ("vendor/widget/Cargo.lock", "[");
    for (files, passes) in [
        (&[manifest][..], true),
        (
            &[
                ("vendor/z/setup.py", "setup(install_requires=['other'])"),
                ("requirements.txt", "-r vendor/a.txt\n"),
                ("vendor/a.txt", "./vendor/z\n"),
            ],
            false,
        ),
        (&[("vendor/z/pyproject.toml", "[project]\ndependencies = ['other']"), ("requirements.txt", "./vendor/z\n")], false),
        (&[manifest, ("vendor/widget/package-lock.json", r#"{"lockfileVersion": 3, "packages": {}}"#)], false),
        (&[manifest, ("package.json", r#"{"workspaces": ["vendor/*"]}"#)], false),
        (&[damaged, ("vendor/widget/.cargo-checksum.json", "{}")], false),
        (
            &[
                damaged,
                ("vendor/widget/.cargo-checksum.json", "{}"),
                ("Cargo.lock", "version = 3\n[[package]]\nname = 'app'\nversion = '1.0.0'"),
            ],
            true,
        ),
    ] {
        let (world, _) = World::upgraded(Lock::Npm);
        committed(&world.path("project"), files, 1);
        let (code, screen, notes) = scan(&world, &["--since=HEAD^"]);
        assert_eq!(code == Some(0), passes, "{files:?}: {screen}{notes}");
    }
}

#[test]
fn a_change_cannot_hide_a_lock_file_by_making_it_look_vendored() {
    let (world, _) = World::upgraded(Lock::Npm);
    committed(&world.path("project"), &[("vendor/web/package-lock.json", r#"{"lockfileVersion": 3, "packages": {}}"#)], 2);
    committed(&world.path("project"), &[("go.mod", "module app\ngo 1.20\n"), ("vendor/modules.txt", "")], 1);
    let (code, screen, notes) = scan(&world, &["--since=HEAD^"]);
    assert!(code == Some(3) && screen.contains("counts as vendored"), "{screen}{notes}");
}

#[test]
fn a_vendored_member_of_the_workspace_needs_the_lock_file() {
    let (world, _) = World::upgraded(Lock::Npm);
    let member = ("vendor/widget/package.json", r#"{"dependencies": {"other": "1"}}"#);
    committed(&world.path("project"), &[member, ("package.json", r#"{"workspaces": ["vendor/*"]}"#)], 1);
    let (code, screen, notes) = scan(&world, &[]);
    assert!(code == Some(3) && screen.contains(member.0), "{screen}{notes}");
}

#[test]
fn the_index_decides_whether_a_new_feature_needs_a_crate_that_the_lock_file_lacks() {
    let mut world = World::new(Lock::Cargo);
    let pin = world.release("bravo", "1.0.0", 300);
    let dependencies = json!([{ "name": "delta", "req": "^1", "optional": true }]);
    let features = json!({ "plain": [], "more": ["dep:delta"] });
    let line = json!({ "name": "bravo", "vers": "1.0.0", "cksum": pin.checksum, "deps": dependencies, "features": features });
    world.server.set("cargo/br/av/bravo", Reply::Bytes(line.to_string().into()));
    world.pin(&[pin]);
    let manifest = |features: &str| format!("[dependencies]\nbravo = {{ version = '1', registry = 'own', features = [{features}] }}");
    committed(&world.path("project"), &[("Cargo.toml", manifest("").as_str())], 1);
    let expect = |features: &str, expected: i32, text: &str| {
        world.write("project/Cargo.toml", &manifest(features));
        let (code, screen, notes) = scan_changes(&world, &[]);
        assert!(code == Some(expected) && screen.contains(text), "{features}: {screen}{notes}");
    };
    expect("'plain'", 0, "since HEAD");
    expect("'more'", 3, "lacks a version of `delta` for `bravo`");
    for status in [403, 404, 503] {
        world.server.set("cargo/br/av/bravo", Reply::Status(status));
        expect("'plain'", 3, "needs the registry's index");
    }

    let settings = format!("[[private]]\npackages = ['cargo:bravo']\nregistry = '{}/cargo/'\naction = 'skip'", world.server.url);
    committed(&world.path("project"), &[("Cargo.toml", manifest("").as_str()), ("quorate.toml", &settings)], 1);
    let requests = world.server.request_count();
    expect("'plain'", 3, "switches on `bravo/plain`");
    assert_eq!(world.server.request_count(), requests, "the name of a skipped crate is sent nowhere");
}
