//! A second scan reuses the facts about settled packages but no decision, and the cache has a size limit and a command.

use std::path::PathBuf;

use quorate_registries::cache::Cache;
use quorate_tests::project::{INJECTED, Lock, World, run};
use quorate_tests::releases::git;
use serde_json::Value;

use crate::{QUORATE, quorate, scan, scan_changes};

/// Returns a project whose two packages have passed a scan, and that scan's JSON report. Version 1.2.0 of each is `days` days old.
fn scanned(lock: Lock, days: i64) -> (World, Value) {
    let mut world = World::new(lock);
    let pins = ["alpha", "bravo"].map(|name| {
        world.release(name, "1.0.0", 300);
        world.release(name, "1.2.0", days)
    });
    world.pin(&pins);
    let report = passing_scan(&world, &[]);
    (world, report)
}

fn passing_scan(world: &World, options: &[&str]) -> Value {
    let (code, report, notes) = scan(world, &[&["--format=json"], options].concat());
    assert_eq!(code, Some(0), "{report}{notes}");
    serde_json::from_str(&report).unwrap()
}

/// Returns the files in the cache's directory `derived` whose names start with `prefix`.
fn derived(world: &World, prefix: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(world.path(".cache/quorate/derived")).unwrap().map(Result::unwrap);
    entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix)).map(|entry| entry.path()).collect()
}

/// Takes all repositories away, so that no package can be inspected again.
fn remove_repositories(world: &World) {
    for directory in derived(world, "git-").into_iter().filter(|path| path.is_dir()).chain([world.path("forge")]) {
        std::fs::remove_dir_all(directory).unwrap();
    }
}

fn cache_command(world: &World, arguments: &[&str]) -> Value {
    let (code, answer, notes) = quorate(world, &[&["cache", "--format=json"], arguments].concat());
    assert_eq!(code, Some(0), "{answer}{notes}");
    serde_json::from_str(&answer).unwrap()
}

fn size_of(answer: &Value, kind: &str) -> u64 {
    answer["contents"].as_array().unwrap().iter().find(|content| content["kind"] == kind).unwrap()["sizeBytes"].as_u64().unwrap()
}

#[test]
fn a_second_scan_needs_no_registry_no_repository_and_no_download() {
    for lock in Lock::ALL {
        let (world, first) = scanned(lock, 100);
        remove_repositories(&world);
        std::fs::remove_dir_all(world.path(".cache/quorate/sha256")).unwrap();
        let requests = world.server.request_count();
        assert_eq!(passing_scan(&world, &[])["packages"], first["packages"], "{lock:?}");
        assert_eq!(world.server.request_count(), requests, "{lock:?}");
    }
}

#[test]
fn a_second_scan_of_an_upgrade_still_shows_its_commits() {
    let (world, _) = World::upgraded(Lock::Npm);
    let first = scan_changes(&world, &["--format=markdown"]);
    assert!(first.0 == Some(0) && first.1.contains("[2 commits]("), "{first:?}");
    remove_repositories(&world);
    assert_eq!(scan_changes(&world, &["--format=markdown"]).1, first.1);
}

#[test]
fn a_young_release_is_inspected_again() {
    let (world, _) = scanned(Lock::Npm, 5);
    assert!(derived(&world, "facts-").is_empty());
    let requests = world.server.request_count();
    passing_scan(&world, &[]);
    assert!(world.server.request_count() > requests);
}

#[test]
fn a_changed_setting_or_a_new_advisory_changes_the_decision() {
    let (world, first) = scanned(Lock::Cargo, 100);
    let lock = std::fs::read_to_string(world.path("project/Cargo.lock")).unwrap();
    let digest = lock.split("checksum = \"").nth(1).unwrap().split('"').next().unwrap();
    let operator = "ed25519:cede9f3425357183b9150c92ec15252fab6c8e3119fb6bafc20cf8194bebe4ed";
    let advisory = format!("[[advisory]]\nid = 'TEAM-9'\nreason = 'malware'\ndigest = 'sha256:{digest}'\n");
    world.write("policy.toml", &format!("version = 5\nthreshold = 1\n[[operator]]\nname = 'one'\nkey = '{operator}'\n{advisory}"));
    let (code, screen, notes) = scan(&world, &["--policy=../policy.toml"]);
    assert!(code == Some(1) && screen.contains("TEAM-9"), "{screen}{notes}");
    assert_eq!(passing_scan(&world, &[])["packages"], first["packages"]);

    world.write("project/quorate.toml", "[cooldown]\nchecked = '150d'\n");
    assert_eq!(scan(&world, &[]).0, Some(3));
}

#[test]
fn another_hash_does_not_find_the_facts() {
    for lock in Lock::ALL {
        let (world, mut pins) = World::upgraded(lock);
        pins.pop();
        world.pin(&pins);
        passing_scan(&world, &[]);
        pins[1].checksum = pins[0].checksum.clone();
        world.pin(&pins);
        let requests = world.server.request_count();
        let (code, screen, notes) = scan(&world, &[]);
        assert!(matches!(code, Some(1 | 3)) && screen.contains("bravo"), "{lock:?}: {screen}{notes}");
        assert!(world.server.request_count() > requests, "{lock:?}");
    }
}

#[test]
fn without_a_hash_the_registry_must_still_publish_the_same_file() {
    let (mut world, _) = scanned(Lock::Npm, 100);
    world.upload("bravo", "1.2.0", &format!("reviewed(\"bravo 1.2.0\");\n{INJECTED}\n"), 100);
    let (code, screen, notes) = scan(&world, &["npm:bravo@1.2.0"]);
    assert!(code == Some(1) && screen.contains(INJECTED), "{screen}{notes}");

    remove_repositories(&world);
    assert_eq!(passing_scan(&world, &["npm:alpha@1.2.0"])["packages"][0]["evidence"], "checked");
}

#[test]
fn all_history_implies_refresh() {
    let (world, _) = scanned(Lock::Npm, 100);
    world.server.set("npm/bravo", quorate_tests::project::Reply::Status(403));
    passing_scan(&world, &[]);
    let (code, table, notes) = scan(&world, &["--all-history"]);
    assert!(code == Some(3) && table.contains("HTTP 403"), "{table}{notes}");
}

#[test]
fn a_finding_of_a_fresh_inspection_replaces_the_facts() {
    for option in ["--refresh", "--all-history"] {
        let mut world = World::new(Lock::Npm);
        world.release("bravo", "1.0.0", 300);
        world.tag("bravo", "1.2.0", INJECTED, 100);
        let pin = world.upload("bravo", "1.2.0", INJECTED, 100);
        world.pin(&[pin]);
        passing_scan(&world, &[]);
        let repository = world.path("forge/bravo");
        git(&repository, &["tag", "--delete", "v1.2.0"]);
        git(&repository, &["reset", "--quiet", "--hard", "v1.0.0"]);
        git(&repository, &["reflog", "expire", "--expire=now", "--all"]);
        git(&repository, &["gc", "--quiet", "--prune=now"]);
        passing_scan(&world, &[]);
        let fresh = scan(&world, &[option]);
        assert!(matches!(fresh.0, Some(1 | 3)), "{option}: {fresh:?}");
        assert_eq!(scan(&world, &[]).0, fresh.0, "{option}");
    }
}

#[test]
fn a_damaged_entry_counts_as_missing() {
    let (world, first) = scanned(Lock::Npm, 100);
    let [truncated, edited] = <[PathBuf; 2]>::try_from(derived(&world, "facts-")).unwrap();
    let text = std::fs::read_to_string(&edited).unwrap();
    assert!(text.contains("\"publishedAt\":\"2"), "{text}");
    std::fs::write(&edited, text.replace("\"publishedAt\":\"2", "\"publishedAt\":\"1")).unwrap();
    std::fs::write(&truncated, &text[..100]).unwrap();
    assert_eq!(passing_scan(&world, &[])["packages"], first["packages"]);
    remove_repositories(&world);
    assert_eq!(passing_scan(&world, &[])["packages"], first["packages"]);
}

#[test]
fn a_scan_enforces_the_limit_unless_the_cache_is_in_use() {
    let (world, _) = scanned(Lock::Npm, 100);
    let before = cache_command(&world, &[]);
    let limit = size_of(&before, "facts") + 100;
    let option = format!("--cache-limit={limit}B");
    let in_use = Cache::open(world.path(".cache/quorate")).unwrap().lock_for_use().unwrap();
    passing_scan(&world, &[&option]);
    assert_eq!(cache_command(&world, &[]), before);
    let (code, _, notes) = quorate(&world, &["cache", "clear"]);
    assert!(code == Some(2) && notes.contains("is using the cache"), "{notes}");

    drop(in_use);
    passing_scan(&world, &[&option]);
    let after = cache_command(&world, &[]);
    assert_eq!(size_of(&after, "downloads"), 0, "{after}");
    assert_eq!(["facts", "remembered"].map(|kind| size_of(&after, kind)), ["facts", "remembered"].map(|kind| size_of(&before, kind)));
}

#[test]
fn the_command_shows_the_cache_and_clears_all_but_what_is_remembered() {
    let (world, _) = scanned(Lock::Go, 100);
    let before = cache_command(&world, &["show"]);
    assert!(["downloads", "facts", "remembered"].iter().all(|kind| size_of(&before, kind) > 0), "{before}");
    assert_eq!(before["limitBytes"], 5_000_000_000_u64);
    let (_, screen, _) = run(world.command(QUORATE).arg("cache").env("QUORATE_CACHE_LIMIT", "200MB"));
    assert!(screen.contains("of its limit of 200.0 MB") && screen.contains("downloaded packages"), "{screen}");

    let (code, screen, notes) = quorate(&world, &["cache", "clear"]);
    assert!(code == Some(0) && screen.starts_with("Removed ") && screen.contains("first-seen times"), "{screen}{notes}");
    let after = cache_command(&world, &[]);
    assert_eq!((&after["sizeBytes"], size_of(&after, "remembered")), (&0.into(), size_of(&before, "remembered")));
    assert!(!derived(&world, "seen-").is_empty());
    passing_scan(&world, &[]);

    assert_eq!(cache_command(&world, &["clear", "--cache-dir=../missing"])["removedBytes"], 0);
    assert!(!world.path("missing").exists());
}
