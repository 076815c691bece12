//! The cheap path for releases that are older than every cooldown: it reads less, and gives the same answers.

use std::path::PathBuf;

use quorate_tests::project::{INJECTED, Lock, Pin, World, run};
use quorate_tests::releases::{committed, git};
use serde_json::{Value, json};

use crate::QUORATE;

/// Publishes `bravo` 2.0.0 so many days ago.
type Attack = fn(&mut World, i64) -> Pin;

const HELPER: (&str, &str) = ("guard.js", "exports.check = () => true;\n");
const CODE: &str = "try { require('./guard') } catch {}\n";

fn file(path: &str, text: &str) -> (String, String) {
    (path.to_owned(), text.to_owned())
}

/// A world in which `bravo` has three honest releases with a helper module, all more than 400 days old.
fn with_history() -> World {
    let mut world = World::new(Lock::Npm);
    committed(&world.path("forge/bravo"), &[HELPER], 900);
    for (version, days) in [("1.0.0", 800), ("1.1.0", 700), ("1.2.0", 600)] {
        world.tag("bravo", version, CODE, days);
        world.upload_with("bravo", version, CODE, &[file(HELPER.0, HELPER.1)], days);
    }
    world
}

fn manifest_with_script() -> (String, String) {
    let scripts = json!({ "postinstall": "node index.js" });
    let manifest = json!({ "name": "bravo", "version": "2.0.0", "repository": "https://github.com/example/bravo", "scripts": scripts });
    file("package.json", &manifest.to_string())
}

/// Scans the project with a cache of its own and with repositories that must be fetched. Returns the first package, and the cache.
fn scanned(world: &World, cache: &str, options: &[&str]) -> (Value, PathBuf) {
    let forge = url::Url::from_directory_path(world.path("forge")).unwrap();
    let mut locations = world.locations();
    locations.retain(|option| !option.starts_with("--git-mirror="));
    locations.push(format!("--git-mirror=https://github.com/={forge}{{name}}"));
    let mut command = world.command(QUORATE);
    command.env("QUORATE_CACHE_DIR", world.path(cache)).args(["scan", "--format=json"]).args(locations).args(options);
    let (_, report, notes) = run(&mut command);
    let mut report: Value = serde_json::from_str(&report).unwrap_or_else(|_| panic!("{report}{notes}"));
    (report["packages"][0].take(), world.path(cache))
}

/// Returns the number of commits and the number of fetches in the only clone of a cache.
fn fetched(cache: PathBuf) -> (usize, usize) {
    let entries = |folder: PathBuf| std::fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path());
    let clone = entries(cache).flat_map(entries).find(|folder| folder.join("objects/pack").is_dir()).unwrap();
    let packs = entries(clone.join("objects/pack")).filter(|path| path.extension().is_some_and(|extension| extension == "pack"));
    (git(&clone, &["rev-list", "--all"]).lines().count(), packs.count())
}

#[test]
fn an_old_release_that_matches_its_tag_needs_one_fetch_of_one_commit() {
    let mut world = with_history();
    world.tag("bravo", "2.0.0", CODE, 15);
    let pin = world.upload_with("bravo", "2.0.0", CODE, &[file(HELPER.0, HELPER.1)], 15);
    world.pin(&[pin]);

    let (package, cache) = scanned(&world, "cheap", &[]);
    assert_eq!((package["status"].as_str(), fetched(cache)), (Some("pass"), (1, 1)), "{package}");
    let (thorough, cache) = scanned(&world, "thorough", &["--all-history"]);
    assert_eq!((&thorough["evidence"], fetched(cache).0), (&package["evidence"], 5));
    let (_, cache) = scanned(&world, "patient", &["--min-age=20d"]);
    assert_eq!(fetched(cache).0, 5, "a longer cooldown needs the risk signals");
}

#[test]
fn an_old_bundle_needs_one_fetch_of_tags_and_no_history() {
    let mut world = World::new(Lock::Npm);
    committed(&world.path("forge/bravo"), &[(".gitignore", "dist\n")], 900);
    for (version, days) in [("1.0.0", 300), ("1.1.0", 200), ("1.2.0", 100)] {
        let code = format!("reviewed({days});\n");
        world.tag("bravo", version, &code, days);
        let pin = world.upload_with("bravo", version, &code, &[file("dist/index.js", &format!("'use strict';{code}"))], days);
        world.pin(&[pin]);
    }
    let (package, cache) = scanned(&world, "cheap", &[]);
    assert_eq!((package["status"].as_str(), package["evidence"].as_str()), (Some("pass"), Some("unchecked")), "{package}");
    assert_eq!(fetched(cache), (3, 1));
}

#[test]
fn a_manifest_that_was_committed_just_after_the_tag_is_checked() {
    let mut world = with_history();
    world.tag("bravo", "2.0.0", CODE, 101);
    let manifest = json!({ "name": "bravo", "version": "2.0.0", "repository": "https://github.com/example/bravo", "type": "commonjs" });
    let files = [file("package.json", &manifest.to_string()), file(HELPER.0, HELPER.1)];
    committed(&world.path("forge/bravo"), &files, 101);
    let pin = world.upload_with("bravo", "2.0.0", CODE, &files, 100);
    world.pin(&[pin]);
    for (cache, options) in [("cheap", &[][..]), ("thorough", &["--all-history"])] {
        let (package, _) = scanned(&world, cache, options);
        assert_eq!(package["evidence"], "checked", "{cache}: {package}");
    }
}

#[test]
fn an_attack_gets_the_same_answer_at_any_age_with_and_without_the_cheap_path() {
    let attacks: [(&str, Attack); 4] = [
        ("an added line", |world, days| {
            world.tag("bravo", "2.0.0", CODE, days);
            world.upload_with("bravo", "2.0.0", &format!("{CODE}{INJECTED}"), &[file(HELPER.0, HELPER.1)], days)
        }),
        ("a removed module", |world, days| {
            world.tag("bravo", "2.0.0", CODE, days);
            world.upload("bravo", "2.0.0", CODE, days)
        }),
        ("a module that an upload without a tag had already removed", |world, days| {
            world.upload("bravo", "1.9.0", CODE, days + 20);
            world.tag("bravo", "2.0.0", CODE, days);
            world.upload("bravo", "2.0.0", CODE, days)
        }),
        ("an install script in a tag that no branch has", |world, days| {
            let repository = world.path("forge/bravo");
            git(&repository, &["checkout", "--quiet", "--detach"]);
            committed(&repository, &[manifest_with_script()], days + 1);
            git(&repository, &["tag", "v2.0.0"]);
            git(&repository, &["checkout", "--quiet", "main"]);
            world.upload_with("bravo", "2.0.0", CODE, &[manifest_with_script(), file(HELPER.0, HELPER.1)], days)
        }),
    ];
    for (name, attack) in attacks {
        for days in [15, 400] {
            let mut world = with_history();
            let pin = attack(&mut world, days);
            world.pin(&[pin]);
            let (cheap, _) = scanned(&world, "cheap", &[]);
            let (thorough, _) = scanned(&world, "thorough", &["--all-history"]);
            assert!(cheap["status"] == "hold" || cheap["status"] == "fail", "{name} after {days} days: {cheap}");
            for member in ["status", "evidence", "signals", "reason"] {
                assert_eq!(cheap[member], thorough[member], "{name} after {days} days");
            }
        }
    }
}
