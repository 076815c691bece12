//! Releases and changes for which one of the four proofs is missing, although every file that was compared matches the commit.

use quorate_proto::Digest;
use quorate_tests::project::{INJECTED, Lock, Pin, Reply, World, run};
use quorate_tests::releases::{ago, committed, git, wheel_of};
use serde_json::{Value, json};

use crate::{first_package, scan, scan_changes};

const CODE: &str = "reviewed();\n";

/// Returns the kind and the strength of each of a package's signals.
fn signals(package: &Value) -> Vec<String> {
    let all = package["signals"].as_array().into_iter().flatten();
    all.map(|signal| format!("{} {}", signal["kind"].as_str().unwrap(), signal["strength"].as_str().unwrap())).collect()
}

/// Returns the `package.json` of `bravo`, with further members.
fn manifest(version: &str, more: &Value) -> [(String, String); 1] {
    let mut all = json!({ "name": "bravo", "version": version, "repository": "https://github.com/example/bravo" });
    all.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    [("package.json".to_owned(), all.to_string())]
}

/// Commits and tags `bravo` with these files.
fn tag_with(world: &World, version: &str, files: &[(String, String)], days: i64) {
    committed(&world.path("forge/bravo"), &[files, &[("index.js".to_owned(), CODE.to_owned())]].concat(), days + 1);
    git(&world.path("forge/bravo"), &["tag", &format!("v{version}")]);
}

/// Publishes `bravo` with members in its `package.json` that its commit lacks.
fn release_with_settings(world: &mut World, version: &'static str, settings: &Value, days: i64) -> Pin {
    world.tag("bravo", version, CODE, days);
    world.upload_with("bravo", version, CODE, &manifest(version, settings), days)
}

fn edit_lock(world: &World, edit: impl Fn(&mut Value)) {
    let mut lock: Value = serde_json::from_str(&std::fs::read_to_string(world.path("project/package-lock.json")).unwrap()).unwrap();
    lock["packages"].as_object_mut().unwrap().values_mut().for_each(edit);
    world.write("project/package-lock.json", &lock.to_string());
}

#[test]
fn a_change_that_removes_the_hashes_or_names_a_new_host_is_held() {
    let (world, pins) = World::upgraded(Lock::Npm);
    edit_lock(&world, |entry| drop(entry.as_object_mut().unwrap().remove("integrity")));
    let (code, package) = first_package(&world, &[]);
    assert_eq!((code, package["missingProof"].as_str()), (3, Some("installed-bytes")), "{package}");

    world.pin(&pins);
    edit_lock(&world, |entry| {
        entry["resolved"] = entry["resolved"].as_str().unwrap().replace(&world.server.url, "https://other.example").into();
    });
    let (code, table, notes) = scan_changes(&world, &[]);
    assert!(code == Some(3) && table.contains("from other.example") && table.contains("--mirror"), "{table}{notes}");
    assert_eq!(scan_changes(&world, &["--mirror=other.example"]).0, Some(0));
}

#[test]
fn a_new_host_is_held_even_if_a_hash_pins_the_file() {
    let (world, _) = World::upgraded(Lock::Uv);
    let lock = std::fs::read_to_string(world.path("project/uv.lock")).unwrap();
    world.write("project/uv.lock", &lock.replace(&format!("url = \"{}", world.server.url), "url = \"https://other.example"));
    let (code, table, notes) = scan_changes(&world, &[]);
    assert!(code == Some(3) && table.contains("Now comes from other.example"), "{table}{notes}");
}

#[test]
fn a_setting_that_the_commit_lacks_is_held_at_any_age_unless_it_is_harmless_or_usual() {
    let unknown = json!({ "browserify": { "transform": ["./index.js"] } });
    for (earlier, own, is_held) in
        [(&json!({}), &unknown, true), (&unknown, &unknown, false), (&json!({}), &json!({ "os": ["linux"] }), false)]
    {
        let mut world = World::new(Lock::Npm);
        let base = release_with_settings(&mut world, "1.0.0", earlier, 500);
        world.pin(&[base]);
        let upgrade = release_with_settings(&mut world, "1.1.0", own, 400);
        world.pin(&[upgrade]);
        let (code, package) = first_package(&world, &[]);
        let expected = if is_held { (3, vec!["unknown-setting downgrade".to_owned()]) } else { (0, Vec::new()) };
        assert_eq!((code, signals(&package)), expected, "{earlier} {own}");
        assert_eq!(package["missingProof"], "member-origins");
    }
}

#[test]
fn a_module_that_the_package_no_longer_ships_leaves_it_unchecked() {
    let mut world = World::new(Lock::Npm);
    let check = [("check.js".to_owned(), "check();\n".to_owned())];
    tag_with(&world, "1.0.0", &[manifest("1.0.0", &json!({})), check.clone()].concat(), 300);
    let base = world.upload_with("bravo", "1.0.0", CODE, &check, 300);
    world.pin(&[base]);
    let narrowed = manifest("1.1.0", &json!({ "files": ["index.js"], "scripts": { "build": "true" } }));
    tag_with(&world, "1.1.0", &narrowed, 0);
    let upgrade = world.upload_with("bravo", "1.1.0", CODE, &narrowed, 0);
    world.pin(&[upgrade]);
    let (code, package) = first_package(&world, &[]);
    assert_eq!((code, signals(&package)), (3, vec!["removed-member weak".to_owned()]), "{package}");
    assert_eq!(package["evidence"], "unchecked");
}

#[test]
fn a_document_with_the_name_of_a_module_is_code() {
    let mut world = World::new(Lock::Npm);
    let module = [("notice.js".to_owned(), CODE.to_owned())];
    world.release("bravo", "1.0.0", 300);
    tag_with(&world, "1.1.0", &[manifest("1.1.0", &json!({})), module.clone()].concat(), 100);
    let pin = world.upload_with("bravo", "1.1.0", CODE, &[module[0].clone(), ("notice".to_owned(), INJECTED.to_owned())], 100);
    world.pin(&[pin]);
    let (code, table, notes) = scan(&world, &[]);
    assert!(code == Some(1) && table.contains(INJECTED), "{table}{notes}");
}

#[test]
fn uploads_after_the_pinned_version_make_no_change_look_usual() {
    let check = ("check.js".to_owned(), "check();\n".to_owned());
    for (changed, keeps_module, days, expected) in [
        (json!({}), false, 20, "removed-member downgrade"),
        (json!({ "dependencies": { "alpha": "1.0.0" } }), true, 20, "unexplained-member downgrade"),
        (json!({ "browserify": { "transform": ["./index.js"] } }), true, 20, "unknown-setting downgrade"),
        (json!({ "repository": null }), true, 400, "no-commit strong"),
    ] {
        let mut world = World::new(Lock::Npm);
        world.release("alpha", "1.0.0", 800);
        tag_with(&world, "1.0.0", &[manifest("1.0.0", &json!({})), [check.clone()]].concat(), 700);
        let mut pin = world.upload_with("bravo", "1.0.0", CODE, std::slice::from_ref(&check), 700);
        world.pin(std::slice::from_ref(&pin));
        for (version, days) in [("1.0.1", days + 2), ("1.0.2", days + 1), ("1.0.3", days), ("1.1.0", 3)] {
            tag_with(&world, version, &manifest(version, &json!({})), days);
            let files: Vec<_> = manifest(version, &changed).into_iter().chain(keeps_module.then(|| check.clone())).collect();
            pin = world.upload_with("bravo", version, CODE, &files, days);
        }
        world.pin(&[pin]);
        let (code, package) = first_package(&world, &[]);
        assert!(code == 3 && signals(&package).contains(&expected.to_owned()), "{expected}: {package}");
    }
}

#[test]
fn a_removed_entry_point_is_held() {
    let mut world = World::new(Lock::Npm);
    for (version, published, days) in [("1.0.0", json!({ "browser": "index.js" }), 300), ("1.1.0", json!({}), 100)] {
        tag_with(&world, version, &manifest(version, &json!({ "browser": "index.js" })), days);
        let pin = world.upload_with("bravo", version, CODE, &manifest(version, &published), days);
        world.pin(&[pin]);
    }
    let (code, package) = first_package(&world, &[]);
    assert_eq!((code, signals(&package)), (3, vec!["unknown-setting downgrade".to_owned()]), "{package}");
}

#[test]
fn scripts_in_an_entry_of_the_lock_file_are_an_error() {
    let (world, _) = World::upgraded(Lock::Npm);
    edit_lock(&world, |entry| {
        if entry["version"] == "1.0.0" {
            entry["scripts"] = json!({ "postinstall": "true" });
        }
    });
    let (code, table, notes) = scan_changes(&world, &[]);
    assert!(code == Some(3) && table.contains("`scripts`"), "{table}{notes}");
}

#[test]
fn any_changed_script_is_held_if_the_package_has_an_install_script() {
    for (hook, expected) in [("postinstall", 3), ("prepack", 0)] {
        let with_test = |version: &str, test: &str| manifest(version, &json!({ "scripts": { hook: "node index.js", "test": test } }));
        let mut world = World::new(Lock::Npm);
        for (version, test, days) in [("1.0.0", "true", 300), ("1.1.0", "false", 100)] {
            tag_with(&world, version, &with_test(version, "true"), days);
            let pin = world.upload_with("bravo", version, CODE, &with_test(version, test), days);
            world.pin(&[pin]);
        }
        let (code, package) = first_package(&world, &[]);
        assert_eq!(code, expected, "{package}");
    }
}

#[test]
fn an_added_file_that_is_no_code_is_unchecked_if_it_can_affect_other_code() {
    let module = ("lib/check.js".to_owned(), "check();\n".to_owned());
    for (lock, path, expected) in [
        (Lock::Uv, "bravo/notes.txt", "checked"),
        (Lock::Uv, "alpha/notes.txt", "unchecked"),
        (Lock::Uv, "notes.txt", "unchecked"),
        (Lock::Npm, "lib/package.json", "unchecked"),
    ] {
        let mut world = World::new(lock);
        let mut files = vec![(path.to_owned(), json!({ "type": "module" }).to_string())];
        if lock == Lock::Npm {
            tag_with(&world, "1.0.0", &[manifest("1.0.0", &json!({})), [module.clone()]].concat(), 100);
            files.push(module.clone());
        } else {
            world.tag("bravo", "1.0.0", CODE, 100);
        }
        let pin = world.upload_with("bravo", "1.0.0", CODE, &files, 100);
        world.pin(&[pin]);
        let (_, report, notes) = scan(&world, &["--format=json"]);
        let report: Value = serde_json::from_str(&report).unwrap();
        assert_eq!(report["packages"][0]["evidence"], expected, "{path}: {report}{notes}");
    }
}

#[test]
fn a_module_of_a_wheel_does_not_make_a_shared_directory_its_own() {
    for (module, data) in [("helper.py", "notes.txt"), ("alpha/__init__.py", "alpha/notes.txt")] {
        let mut world = World::new(Lock::Uv);
        let module = (module.to_owned(), if module == "helper.py" { CODE } else { "" }.to_owned());
        if !module.1.is_empty() {
            committed(&world.path("forge/bravo"), std::slice::from_ref(&module), 102);
        }
        world.tag("bravo", "1.0.0", CODE, 100);
        let pin = world.upload_with("bravo", "1.0.0", CODE, &[module, (data.to_owned(), "text".to_owned())], 100);
        world.pin(&[pin]);
        let (_, report, notes) = scan(&world, &["--format=json"]);
        assert_eq!(serde_json::from_str::<Value>(&report).unwrap()["packages"][0]["evidence"], "unchecked", "{data}: {report}{notes}");
    }
}

#[test]
fn a_move_away_from_the_pinned_repository_passes_only_if_that_repository_announces_it() {
    for (readme, passes) in [("This project has moved to https://github.com/other/home.\n", true), ("A library.\n", false)] {
        let mut world = World::new(Lock::Npm);
        let base = world.release("bravo", "1.0.0", 700);
        world.pin(&[base]);
        git(&world.path("forge"), &["clone", "--quiet", "bravo", "home"]);
        committed(&world.path("forge/bravo"), &[("README.md", readme)], 500);
        for (version, days) in [("1.1.0", 400), ("1.2.0", 300)] {
            let moved = manifest(version, &json!({ "repository": "https://github.com/other/home" }));
            committed(&world.path("forge/home"), &[moved[0].clone(), ("index.js".to_owned(), CODE.to_owned())], days + 1);
            git(&world.path("forge/home"), &["tag", &format!("v{version}")]);
            let pin = world.upload_with("bravo", version, CODE, &moved, days);
            if version == "1.2.0" {
                world.pin(&[pin]);
            }
        }
        let (code, package) = first_package(&world, &[]);
        assert_eq!(code == 0, passes, "{package}");
    }
}

#[test]
fn cargo_settings_above_the_current_directory_apply() {
    let mut world = World::new(Lock::Cargo);
    let pin = world.release("bravo", "1.0.0", 300);
    world.pin(&[pin]);
    let lock = std::fs::read_to_string(world.path("project/Cargo.lock")).unwrap();
    committed(&world.path("project"), &[("app/Cargo.lock", lock.as_str()), (".cargo/config.toml", "paths = ['copy']")], 1);
    let mut command = world.command(crate::QUORATE);
    let (_, report, notes) = run(command.current_dir(world.path("project/app")).args(["scan", "--format=json"]).args(world.locations()));
    assert_eq!(serde_json::from_str::<Value>(&report).unwrap()["packages"][0]["evidence"], "unchecked", "{report}{notes}");
}

#[test]
fn a_mirror_without_commits_is_an_error() {
    let mut world = World::new(Lock::Npm);
    let pin = world.upload("bravo", "1.0.0", CODE, 400);
    world.pin(&[pin]);
    std::fs::create_dir_all(world.path("forge/bravo")).unwrap();
    git(&world.path("forge/bravo"), &["init", "--quiet"]);
    let (code, table, notes) = scan(&world, &[]);
    assert!(code == Some(3) && table.contains("The mirror folder"), "{table}{notes}");
}

#[test]
fn a_repository_that_uses_sha256_is_compared_like_any_other() {
    for lock in Lock::ALL {
        let mut world = World::new(lock);
        std::fs::create_dir_all(world.path("forge/bravo")).unwrap();
        git(&world.path("forge/bravo"), &["init", "--quiet", "--initial-branch=main", "--object-format=sha256"]);
        let base = world.release("bravo", "1.0.0", 300);
        world.pin(&[base]);
        let upgrade = world.release("bravo", "1.1.0", 100);
        world.pin(&[upgrade]);
        assert_eq!(git(&world.path("forge/bravo"), &["rev-parse", "HEAD"]).len(), 64);
        let (code, package) = first_package(&world, &[]);
        assert_eq!((code, package["evidence"].as_str()), (0, Some("checked")), "{package}");
    }
}

#[test]
fn a_local_version_that_installers_prefer_is_an_error_unless_a_hash_excludes_it() {
    let mut world = World::new(Lock::Uv);
    let pin = world.release("bravo", "1.0.0", 300);
    world.upload("bravo", "1.0.0+other", INJECTED, 200);
    for (hash, expected) in [(format!(" --hash={}", pin.checksum), 0), (String::new(), 3)] {
        committed(&world.path("project"), &[("requirements.txt", format!("bravo==1.0.0{hash}\n"))], 1);
        let (code, table, notes) = scan(&world, &[]);
        assert_eq!((code, table.contains("1.0.0+other")), (Some(expected), expected == 3), "{table}{notes}");
    }
}

#[test]
fn an_install_script_from_a_side_branch_stays_a_downgrade_when_it_is_repeated() {
    for days in [2, 100] {
        let mut world = World::new(Lock::Npm);
        world.release("bravo", "1.0.0", 300);
        git(&world.path("forge/bravo"), &["checkout", "--quiet", "--detach"]);
        let mut pins = Vec::new();
        for (version, days) in [("1.1.0", days + 20), ("1.1.1", days)] {
            let files = manifest(version, &json!({ "scripts": { "postinstall": "node index.js" } }));
            tag_with(&world, version, &files, days);
            pins = vec![world.upload_with("bravo", version, CODE, &files, days)];
        }
        git(&world.path("forge/bravo"), &["checkout", "--quiet", "main"]);
        world.pin(&pins);
        let (code, table, notes) = scan(&world, &[]);
        assert!(code == Some(3) && table.contains("postinstall"), "{days}: {table}{notes}");
    }
}

/// Publishes `bravo` 1.0.0, and 1.1.0 with a second wheel of these tags, code and age. Pins all files of 1.1.0.
fn with_second_wheel(tags: &str, code: &str, days: i64) -> World {
    let world = World::new(Lock::Uv);
    world.tag("bravo", "1.0.0", CODE, 300);
    world.tag("bravo", "1.1.0", CODE, 100);
    let wheels = [("1.0.0", "py3-none-any", CODE, 300), ("1.1.0", "py3-none-any", CODE, 100), ("1.1.0", tags, code, days)];
    let files = wheels.map(|(version, tags, code, days)| {
        let (name, bytes) = (format!("bravo-{version}-{tags}.whl"), wheel_of("bravo", version, code));
        let hashes = json!({ "sha256": Digest::of(&bytes).to_hex() });
        world.server.set(&name, Reply::Bytes(bytes));
        json!({ "filename": name, "url": format!("/{name}"), "hashes": hashes, "upload-time": ago(days) })
    });
    let page = json!({ "meta": { "api-version": "1.1" }, "name": "bravo", "files": files });
    world.server.set("simple/bravo/", Reply::Bytes(page.to_string().into_bytes()));
    let hashes: Vec<_> = files[1..].iter().map(|file| format!("--hash=sha256:{}", file["hashes"]["sha256"].as_str().unwrap())).collect();
    committed(&world.path("project"), &[("requirements.txt", format!("bravo==1.1.0 {}\n", hashes.join(" ")))], 1);
    world
}

#[test]
fn a_wheel_for_other_machines_is_checked_if_it_is_late_or_has_no_counterpart() {
    let hijacked = format!("{CODE}{INJECTED}\n");
    for (tags, days) in [("py3-none-freebsd_14_amd64", 100), ("py2-none-any", 100), ("py2-none-any", 50)] {
        let world = with_second_wheel(tags, &hijacked, days);
        // The second scan has the stored facts about the honest wheel.
        for _ in 0..2 {
            let (code, table, notes) = scan(&world, &[]);
            assert!(code == Some(1) && table.contains(INJECTED), "{tags}: {table}{notes}");
        }
        assert_eq!(scan(&world, &["--platform=linux-x86_64"]).0, Some(0), "{tags}");
    }
}

#[test]
fn a_package_does_not_pass_while_one_of_its_files_cannot_be_downloaded() {
    let world = with_second_wheel("py3-none-freebsd_14_amd64", "other();\n", 100);
    world.server.set("bravo-1.1.0-py3-none-freebsd_14_amd64.whl", Reply::Status(403));
    let (code, report, notes) = scan(&world, &["--format=json"]);
    let report: Value = serde_json::from_str(&report).unwrap();
    assert_eq!((code, report["packages"][0]["missingProof"].as_str()), (Some(3), Some("every-file")), "{report}{notes}");
}

#[test]
fn a_late_wheel_is_a_weak_signal_if_its_commit_has_all_its_code() {
    let world = with_second_wheel("1-py3-none-any", CODE, 1);
    let (code, report, notes) = scan(&world, &["--format=json"]);
    let report: Value = serde_json::from_str(&report).unwrap();
    assert_eq!((code, signals(&report["packages"][0])), (Some(3), vec!["irregular-upload weak".to_owned()]), "{report}{notes}");
}
