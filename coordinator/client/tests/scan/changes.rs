//! The scan of a pull request, on a machine that has nothing but git.

use quorate_tests::project::{INJECTED, Lock, Reply, World};
use quorate_tests::releases::ago;

use crate::{quorate, scan_changes};

#[test]
fn ordinary_upgrades_pass_without_a_build_and_a_hijacked_one_shows_its_line() {
    for lock in Lock::ALL {
        let (mut world, mut pins) = World::upgraded(lock);
        let (code, table, notes) = scan_changes(&world, &[]);
        let expected = "2 upgrades: 2 passed.
Of those that passed, 2 match their source.
\
                        Skipped: 1 package that did not change since HEAD.
This result holds for a locked installation, as with npm ci, uv sync --locked or cargo --locked.
Scan passed.
";
        assert_eq!((code, table.as_str()), (Some(0), expected), "{lock:?}: {notes}");
        assert!(!world.path(".local").exists(), "{lock:?}: nothing is signed");

        world.hijack(&mut pins);
        let (code, table, notes) = scan_changes(&world, &["--refresh", "--report=json=../report.json"]);
        assert!(code == Some(1) && table.contains(&format!("  + {INJECTED}\n")), "{lock:?}: {table}{notes}");
        let json = std::fs::read_to_string(world.path("report.json")).unwrap();
        assert!([&table, &notes, &json].iter().all(|text| !text.contains("rebuilt")), "{lock:?}: {table}{notes}{json}");
    }
}

#[test]
fn the_report_has_what_a_reviewer_needs_and_its_command_accepts_only_the_reviewed_bytes() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    world.hijack(&mut pins);
    let (code, report, notes) = scan_changes(&world, &["--format=markdown"]);
    assert_eq!(code, Some(1), "{report}{notes}");
    let (findings, rest) = report.split_once("<details>").unwrap();
    for part in
        ["## Quorate scan failed", "### FAIL: `bravo` `1.0.0` → `1.2.1`", "[3 commits](https://github.com/example/bravo/compare/", INJECTED]
    {
        assert!(findings.contains(part), "{part}: {report}");
    }
    assert!(rest.contains("| `alpha` | `1.0.0` → `1.2.0` | PASS: matches its source") && rest.contains("[2 commits]("), "{report}");

    let accept = ["scan", "--accept", quorate_tests::project::first_finding(findings)];
    assert_eq!(quorate(&world, &accept).0, Some(0));
    let (code, table, notes) = scan_changes(&world, &[]);
    assert!(code == Some(0) && table.contains("accepted finding: bravo@1.2.1"), "{table}{notes}");

    let list = world.path("project/.quorate-accepted");
    let line = std::fs::read_to_string(&list).unwrap();
    let (before, digest) = line.split_once("sha256:").unwrap();
    for (text, expected) in [
        (format!("\u{feff}# reviewed\r\n\r\n{} # by Ada\r\n", line.trim()), 0),
        (line.replace(" suspect", " held"), 1),
        (format!("{before}sha256:{}{}", "0".repeat(64), &digest[64..]), 1),
        ("pkg:npm/bravo@1.2.1\n".to_owned(), 2),
    ] {
        std::fs::write(&list, &text).unwrap();
        assert_eq!(scan_changes(&world, &[]).0, Some(expected), "{text}");
    }
}

#[test]
fn another_checksum_under_the_same_version_is_compared_with_the_published_file() {
    let (world, mut pins) = World::upgraded(Lock::Pnpm);
    pins[2].checksum = pins[0].checksum.clone();
    world.pin(&pins);
    let (code, table, notes) = scan_changes(&world, &[]);
    assert!(
        code == Some(1)
            && table.contains("FAIL  charlie 1.0.0")
            && table.contains("The lock file's hash differs")
            && !table.contains("--accept"),
        "{table}{notes}"
    );
}

#[test]
fn stripped_comments_are_checked_and_a_stripped_check_accuses() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    for (version, published, expected) in [("1.2.1", "check();\nfixed();\n", 0), ("1.2.2", "fixed();\n", 1)] {
        world.tag("bravo", version, "// A comment.\ncheck();\nfixed();\n", 30);
        pins[1] = world.upload("bravo", version, published, 30);
        world.pin(&pins);
        let (code, table, notes) = scan_changes(&world, &["--refresh"]);
        assert!(code == Some(expected) && table.contains("2 match their source") == (expected == 0), "{table}{notes}");
    }
}

#[test]
fn a_habit_of_stripping_comments_hides_no_added_line() {
    let mut world = World::new(Lock::Npm);
    let mut pins = Vec::new();
    for (version, added, days) in [("1.0.0", "", 300), ("1.1.0", "", 200), ("1.2.0", INJECTED, 30)] {
        world.tag("alpha", version, &format!("// A comment.\nrun({days});\n"), days);
        pins = vec![world.upload("alpha", version, &format!("run({days});\n{added}"), days)];
        world.pin(&pins);
    }
    let (code, table, notes) = scan_changes(&world, &[]);
    assert!(code == Some(1) && table.contains(INJECTED) && table.contains(pins[0].version), "{table}{notes}");
}

#[test]
fn a_hijack_of_this_minute_is_blocked_and_a_patch_is_named() {
    let (mut world, mut pins) = World::upgraded(Lock::Pnpm);
    pins[1] = world.upload("bravo", "1.2.1", INJECTED, 0);
    world.pin(&pins);
    let lock = std::fs::read_to_string(world.path("project/pnpm-lock.yaml")).unwrap();
    world.write("project/pnpm-lock.yaml", &format!("{lock}snapshots:\n  charlie@1.0.0(patch_hash=d12e): {{}}\n"));
    let (code, table, notes) = scan_changes(&world, &[]);
    assert!(
        code == Some(1) && table.contains("only minutes old") && table.contains("charlie@1.0.0: the project patches it"),
        "{table}{notes}"
    );
    assert!(table.contains("charlie@1.0.0 (patched)"), "a patched package must count as unchecked: {table}");
}

#[test]
fn the_wait_of_a_notable_go_module_counts_from_the_first_look() {
    let (mut world, mut pins) = World::upgraded(Lock::Go);
    pins.push(world.release("delta", "1.0.0", 300));
    world.pin(&pins);
    assert_eq!(scan_changes(&world, &[]).0, Some(3));
    let cache = quorate_registries::cache::Cache::open(world.path(".cache/quorate")).unwrap();
    let notes = std::fs::read_dir(cache.derived("")).unwrap().map(|entry| entry.unwrap());
    for seen in notes.filter(|entry| entry.file_name().to_string_lossy().starts_with("seen-")) {
        std::fs::write(seen.path(), ago(15)).unwrap();
    }
    let (code, table, notes) = scan_changes(&world, &[]);
    assert_eq!(code, Some(0), "{table}{notes}");
}

#[test]
fn neither_an_archive_in_the_project_nor_a_package_for_other_machines_passes_unseen() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    world.hijack(&mut pins);
    let path = world.path("project/package-lock.json");
    let mut lock: serde_json::Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    lock["packages"]["node_modules/alpha"]["resolved"] = "file:vendor/alpha.tgz".into();
    lock["packages"]["node_modules/bravo"]["os"] = ["win32"].into();
    lock["packages"]["node_modules/bravo"]["optional"] = true.into();
    std::fs::write(path, lock.to_string()).unwrap();
    let (code, table, notes) = scan_changes(&world, &[]);
    assert!(code == Some(1) && table.contains(INJECTED) && table.contains("Comes from the archive"), "{table}{notes}");
}

#[test]
fn no_option_passes_a_package_that_could_not_be_looked_at() {
    let (world, _) = World::upgraded(Lock::Cargo);
    std::fs::write(world.path("plain.txt"), "alpha==1.0\n").unwrap();
    let (code, table, notes) = quorate(&world, &["scan", "--allow-unknown", "../plain.txt"]);
    assert!(code == Some(3) && table.starts_with("ERROR alpha 1.0") && table.contains("no registry address"), "{table}{notes}");

    world.server.set("cargo/br/av/bravo", Reply::Status(503));
    let (code, table, notes) = scan_changes(&world, &["--allow-unknown", "--report=json=../known.json"]);
    assert!(code == Some(3) && table.contains("so 1 package was not checked: bravo@1.2.0"), "{table}{notes}");
    assert_eq!(scan_changes(&world, &["--baseline=../known.json", "--min-age=1d"]).0, Some(3));
}

#[test]
fn an_age_and_a_list_work_as_in_the_other_audit() {
    let (world, _) = World::upgraded(Lock::Uv);
    std::fs::write(world.path("bad.txt"), "pkg:pypi/alpha@1.2.0\n").unwrap();
    for (option, expected) in [("--min-age=50d", 0), ("--min-age=150d", 3), ("--against=../bad.txt", 1)] {
        let (code, table, notes) = scan_changes(&world, &[option]);
        assert_eq!(code, Some(expected), "{option}: {table}{notes}");
    }
}

#[test]
fn accepting_the_finding_of_the_published_file_does_not_accept_another_hash() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    world.hijack(&mut pins);
    let (_, table, _) = scan_changes(&world, &[]);
    let finding = quorate_tests::project::first_finding(&table);
    assert_eq!(quorate(&world, &["scan", "--accept", finding]).0, Some(0));
    assert_eq!(scan_changes(&world, &[]).0, Some(0));

    pins[1].checksum = pins[0].checksum.clone();
    world.pin(&pins);
    let (code, table, notes) = scan_changes(&world, &[]);
    assert!(code == Some(1) && table.contains("The lock file's hash differs") && !table.contains("--accept"), "{table}{notes}");
}
