//! The `[[private]]` tables of `quorate.toml`. The public registry has each private name too, so a lookup there would pass.

use quorate_tests::project::{Lock, Reply, World, run};
use serde_json::Value;

use crate::malware::{Osv, report_with};
use crate::{QUORATE, scan};

fn declare(world: &World, pattern: &str, registry: &str, action: &str) {
    world.write("project/quorate.toml", &format!("[[private]]\npackages = ['{pattern}']\nregistry = '{registry}'\naction = '{action}'\n"));
}

fn bravo(report: &Value) -> &Value {
    report["packages"].as_array().unwrap().iter().find(|row| row["package"].as_str().unwrap().contains("bravo")).unwrap()
}

#[test]
fn a_private_package_is_scanned_in_its_own_registry_and_hidden_from_osv() {
    for (lock, pattern, path) in [
        (Lock::Pnpm, "npm:bra*", "npm"),
        (Lock::Uv, "pypi:bra*", "simple"),
        (Lock::Cargo, "cargo:bra*", "cargo"),
        (Lock::Go, "go:github.com/example/bravo", "go"),
    ] {
        let (world, _) = World::upgraded(lock);
        declare(&world, pattern, &format!("{}/{path}/", world.server.url), "scan");
        let osv = Osv::start();
        let report = report_with(&world, &osv.url, &[]);
        assert_eq!(bravo(&report)["evidence"], "checked", "{report}");
        assert!(bravo(&report)["package"].as_str().unwrap().contains("repository_url="), "{report}");
        assert_eq!(osv.asked(), ["alpha", "charlie"]);
    }
}

#[test]
fn the_public_registry_does_not_stand_in_for_the_private_one() {
    let (world, _) = World::upgraded(Lock::Pnpm);
    declare(&world, "npm:bravo", &format!("{}/own/", world.server.url), "scan");
    assert_eq!(bravo(&report_with(&world, "off", &[]))["status"], "error");
    let (code, _, notes) = scan(&world, &["npm:bravo"]);
    assert!(code == Some(2) && notes.contains("/own/bravo"), "{notes}");
    let (code, _, notes) = run(world.command(QUORATE).args(["diff", "npm:bravo"]).args(world.locations()));
    assert!(code == Some(2) && notes.contains("/own/bravo"), "{notes}");
}

#[test]
fn a_skipped_package_is_counted_and_never_called_checked() {
    let (world, _) = World::upgraded(Lock::Npm);
    world.server.set("npm/bravo", Reply::Status(500));
    declare(&world, "npm:bravo", &format!("{}/npm/", world.server.url), "skip");
    let (code, screen, notes) = scan(&world, &[]);
    let expected = "2 packages: 2 passed.\nOf those that passed, 2 match their source.\n\
        1 skipped as private, without any check: bravo@1.2.0.\nScan passed.\n";
    assert_eq!((code, screen.as_str()), (Some(0), expected), "{notes}");
}

#[test]
fn a_private_name_from_another_host_is_held() {
    let (world, _) = World::upgraded(Lock::Npm);
    for action in ["scan", "skip"] {
        declare(&world, "npm:bravo", "http://127.0.0.1:1/npm/", action);
        let osv = Osv::start();
        let report = report_with(&world, &osv.url, &["--allow-unknown"]);
        assert_eq!(bravo(&report)["status"], "hold", "{report}");
        assert!(bravo(&report)["reason"].as_str().unwrap().contains("dependency confusion"), "{report}");
        assert_eq!(osv.asked(), ["alpha", "charlie"]);
    }
}

#[test]
fn a_change_cannot_declare_its_own_package_private() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    world.hijack(&mut pins);
    declare(&world, "npm:bravo", &format!("{}/npm/", world.server.url), "skip");
    for option in ["--since=HEAD", "--no-config"] {
        assert_withheld(&world, &[option, "--allow-unknown"]);
    }
}

fn assert_withheld(world: &World, arguments: &[&str]) {
    let osv = Osv::start();
    let report = report_with(world, &osv.url, arguments);
    assert_eq!(bravo(&report)["status"], "hold", "{report}");
    assert!(bravo(&report)["reason"].as_str().unwrap().contains("does not apply to this scan"), "{report}");
    assert!(osv.asked().iter().all(|name| name != "bravo"));
}

#[test]
fn a_table_in_another_directory_or_a_misnamed_file_withholds_its_names() {
    let table = "[[private]]\npackages = ['npm:bravo']\nregistry = 'http://127.0.0.1:1/npm/'\naction = 'skip'\n";
    for file in ["web/quorate.toml", "web/app/quorate.toml", ".quorate.toml"] {
        let (world, _) = World::upgraded(Lock::Npm);
        std::fs::create_dir_all(world.path("project/web/app")).unwrap();
        std::fs::rename(world.path("project/package-lock.json"), world.path("project/web/app/package-lock.json")).unwrap();
        world.write(&format!("project/{file}"), table);
        assert_withheld(&world, &["web/app"]);
    }
}

#[test]
fn outside_a_repository_a_table_in_any_parent_withholds_its_names() {
    let (world, _) = World::upgraded(Lock::Npm);
    std::fs::rename(world.path("project/.git"), world.path("history")).unwrap();
    world.write("quorate.toml", "[[private]]\npackages = ['npm:bravo']\nregistry = 'http://127.0.0.1:1/npm/'\n");
    assert_withheld(&world, &[]);
}

#[test]
fn single_brackets_get_advice() {
    let (world, _) = World::upgraded(Lock::Npm);
    world.write("project/quorate.toml", "[private]\npackages = ['npm:bravo']\n");
    let (code, _, notes) = scan(&world, &["--no-config"]);
    assert!(code == Some(2) && notes.contains("write `[[private]]`"), "{notes}");
}

#[test]
fn a_new_dependency_with_a_private_name_is_not_looked_up() {
    let (mut world, _) = World::upgraded(Lock::Npm);
    let repository = "https://github.com/example/alpha";
    let manifest = serde_json::json!({ "name": "alpha", "version": "1.3.0", "repository": repository, "dependencies": { "bravo": "1" } });
    let files = [("package.json".to_owned(), manifest.to_string()), ("index.js".to_owned(), "reviewed();\n".to_owned())];
    quorate_tests::releases::committed(&world.path("forge/alpha"), &files, 2);
    quorate_tests::releases::git(&world.path("forge/alpha"), &["tag", "v1.3.0"]);
    world.upload_with("alpha", "1.3.0", "reviewed();\n", &files[..1], 1);
    // A lookup would end the comparison with an error.
    world.server.set("npm/bravo", Reply::Status(500));
    declare(&world, "npm:bravo", "http://127.0.0.1:1/npm/", "skip");
    let report = report_with(&world, "off", &["npm:alpha@1.3.0"]);
    assert_eq!(report["packages"][0]["status"], "hold", "{report}");
    assert_eq!(report["packages"][0]["signals"][0]["kind"], "young-dependency", "{report}");
}
