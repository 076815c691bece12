//! The audit of a pull request, on a machine that has nothing but git.

mod world;

use world::{Lock, Pin, World};

const INJECTED: &str = "never_reviewed();";

/// A project that has committed 1.0.0 of three packages, and the pins that raise the first two to 1.2.0.
async fn raised(lock: Lock) -> (World, Vec<Pin>) {
    let mut world = World::new(lock).await;
    let mut pins = ["alpha", "bravo", "charlie"].map(|name| world.release(name, "1.0.0", 300)).to_vec();
    world.pin(&pins);
    for pin in &mut pins[..2] {
        world.release(pin.name, "1.1.0", 200);
        *pin = world.release(pin.name, "1.2.0", 100);
    }
    world.pin(&pins);
    (world, pins)
}

/// Publishes `bravo` 1.2.1, which has a tag, and one line that the tag lacks.
fn hijack(world: &mut World, pins: &mut [Pin]) {
    world.tag("bravo", "1.2.1", "fixed();\n", 2);
    pins[1] = world.upload("bravo", "1.2.1", &format!("fixed();\n{INJECTED}\n"), 2);
    world.pin(pins);
}

#[tokio::test]
async fn ordinary_upgrades_pass_without_a_build_and_a_hijacked_one_shows_its_line() {
    for lock in [Lock::Uv, Lock::Npm, Lock::Pnpm, Lock::Cargo, Lock::Go] {
        let (mut world, mut pins) = raised(lock).await;
        let (code, table, notes) = world.audit(&["--no-build"]).await;
        let expected = "passed   2 packages, each with no code besides that of its commit\n\
                        2 of 2 packages as usual, without a build; left out: 1 unchanged since HEAD\n";
        assert_eq!((code, table.as_str()), (Some(0), expected), "{lock:?}: {notes}");
        assert!(!world.path(".local").exists(), "{lock:?}: nothing is signed");

        hijack(&mut world, &mut pins);
        let (code, table, notes) = world.audit(&["--no-build", "--refresh", "--report=json=../report.json"]).await;
        assert!(code == Some(1) && table.contains(&format!("| +{INJECTED}\n")), "{lock:?}: {table}{notes}");
        let json = std::fs::read_to_string(world.path("report.json")).unwrap();
        assert!([&table, &notes, &json].iter().all(|text| !text.contains("rebuilt")), "{lock:?}: {table}{notes}{json}");
    }
}

#[tokio::test]
async fn the_report_has_what_a_reviewer_needs_and_its_command_accepts_only_the_reviewed_bytes() {
    let (mut world, mut pins) = raised(Lock::Npm).await;
    hijack(&mut world, &mut pins);
    let (code, report, notes) = world.audit(&["--no-build", "--format=markdown"]).await;
    assert_eq!(code, Some(1), "{report}{notes}");
    let (findings, rest) = report.split_once("<details>").unwrap();
    for part in ["`pkg:npm/bravo` `1.0.0` → `1.2.1`: suspect", "[3 commits](https://github.com/example/bravo/compare/", INJECTED] {
        assert!(findings.contains(part), "{part}: {report}");
    }
    assert!(rest.contains("| `pkg:npm/alpha` | `1.0.0` → `1.2.0` | as usual") && rest.contains("[2 commits]("), "{report}");

    let command = findings.lines().find_map(|line| line.strip_prefix("quorate-node ")).unwrap();
    let (words, finding) = command.split_once(" '").unwrap();
    let accept: Vec<_> = words.split(' ').chain(finding.strip_suffix('\'')).collect();
    assert_eq!(world.node(&accept).await.0, Some(0));
    let (code, table, notes) = world.audit(&["--no-build"]).await;
    assert!(code == Some(0) && table.contains("accepted pkg:npm/bravo@1.2.1: suspect"), "{table}{notes}");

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
        assert_eq!(world.audit(&["--no-build"]).await.0, Some(expected), "{text}");
    }
}

#[tokio::test]
async fn another_checksum_under_the_same_version_is_compared_with_the_published_file() {
    let (world, mut pins) = raised(Lock::Pnpm).await;
    pins[2].checksum = pins[0].checksum.clone();
    world.pin(&pins);
    let (code, table, notes) = world.audit(&["--no-build"]).await;
    assert!(code == Some(1) && table.contains("charlie@1.0.0  suspect (other-bytes)") && !table.contains("--accept"), "{table}{notes}");
}

#[tokio::test]
async fn stripped_comments_are_left_to_a_build_and_a_stripped_check_accuses() {
    let (mut world, mut pins) = raised(Lock::Npm).await;
    for (version, published, expected) in [("1.2.1", "check();\nfixed();\n", 0), ("1.2.2", "fixed();\n", 1)] {
        world.tag("bravo", version, "// A comment.\ncheck();\nfixed();\n", 30);
        pins[1] = world.upload("bravo", version, published, 30);
        world.pin(&pins);
        let (code, table, notes) = world.audit(&["--no-build", "--refresh"]).await;
        assert!(code == Some(expected) && table.contains("apart    1 package with generated code") == (expected == 0), "{table}{notes}");
    }
}

#[tokio::test]
async fn a_habit_of_stripping_comments_hides_no_added_line() {
    let mut world = World::new(Lock::Npm).await;
    let mut pins = Vec::new();
    for (version, added, days) in [("1.0.0", "", 300), ("1.1.0", "", 200), ("1.2.0", INJECTED, 30)] {
        world.tag("alpha", version, &format!("// A comment.\nrun({days});\n"), days);
        pins = vec![world.upload("alpha", version, &format!("run({days});\n{added}"), days)];
        world.pin(&pins);
    }
    let (code, table, notes) = world.audit(&["--no-build"]).await;
    assert!(code == Some(1) && table.contains(INJECTED) && table.contains(pins[0].version), "{table}{notes}");
}

#[tokio::test]
async fn a_hijack_of_this_minute_is_blocked_and_a_patch_is_named() {
    let (mut world, mut pins) = raised(Lock::Pnpm).await;
    pins[1] = world.upload("bravo", "1.2.1", INJECTED, 0);
    world.pin(&pins);
    let lock = std::fs::read_to_string(world.path("project/pnpm-lock.yaml")).unwrap();
    world.home.write("project/pnpm-lock.yaml", &format!("{lock}snapshots:\n  charlie@1.0.0(patch_hash=d12e): {{}}\n"));
    let (code, table, notes) = world.audit(&["--no-build"]).await;
    assert!(
        code == Some(1) && table.contains("only minutes old") && table.contains("charlie@1.0.0: the project patches it"),
        "{table}{notes}"
    );
}

#[tokio::test]
async fn the_wait_of_a_notable_go_module_counts_from_the_first_look() {
    let (mut world, mut pins) = raised(Lock::Go).await;
    pins.push(world.release("delta", "1.0.0", 300));
    world.pin(&pins);
    assert_eq!(world.audit(&["--no-build"]).await.0, Some(3));
    let cache = quorate_registries::cache::Cache::open(world.path(".cache/quorate")).unwrap();
    let notes = std::fs::read_dir(cache.derived("")).unwrap().map(|entry| entry.unwrap());
    for seen in notes.filter(|entry| entry.file_name().to_string_lossy().starts_with("seen-")) {
        std::fs::write(seen.path(), crate::pipeline::history::ago(15)).unwrap();
    }
    let (code, table, notes) = world.audit(&["--no-build"]).await;
    assert_eq!(code, Some(0), "{table}{notes}");
}

#[tokio::test]
async fn neither_an_archive_in_the_project_nor_a_package_for_other_machines_passes_unseen() {
    let (mut world, mut pins) = raised(Lock::Npm).await;
    hijack(&mut world, &mut pins);
    let path = world.path("project/package-lock.json");
    let mut lock: serde_json::Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    lock["packages"]["node_modules/alpha"]["resolved"] = "file:vendor/alpha.tgz".into();
    lock["packages"]["node_modules/bravo"]["os"] = ["win32"].into();
    lock["packages"]["node_modules/bravo"]["optional"] = true.into();
    std::fs::write(path, lock.to_string()).unwrap();
    let (code, table, notes) = world.audit(&["--no-build"]).await;
    assert!(code == Some(1) && table.contains(INJECTED) && table.contains("comes from the archive"), "{table}{notes}");
}

#[tokio::test]
async fn no_option_passes_a_package_that_could_not_be_looked_at() {
    let (world, _) = raised(Lock::Cargo).await;
    let (code, table, notes) = world.audit(&["--allow-unknown"]).await;
    assert!(
        code == Some(2) && table.is_empty() && notes.contains("bwrap is not in PATH") && notes.contains("--no-build"),
        "{table}{notes}"
    );

    std::fs::write(world.path("plain.txt"), "alpha==1.0\n").unwrap();
    let (code, table, notes) = world.node(&["audit", "--no-build", "--allow-unknown", "../plain.txt"]).await;
    assert!(code == Some(3) && table.contains("(not-looked-at)") && table.contains("no registry address"), "{table}{notes}");

    world.put("cargo/br/av/bravo", "");
    let (code, table, notes) = world.audit(&["--no-build", "--allow-unknown", "--report=json=../known.json"]).await;
    assert!(code == Some(3) && table.contains("bravo@1.2.0  not verified (not-looked-at)"), "{table}{notes}");
    assert_eq!(world.audit(&["--no-build", "--baseline=../known.json", "--min-age=1d"]).await.0, Some(3));
}

#[tokio::test]
async fn an_age_and_a_list_work_as_in_the_other_audit() {
    let (world, _) = raised(Lock::Uv).await;
    std::fs::write(world.path("bad.txt"), "pkg:pypi/alpha@1.2.0\n").unwrap();
    for (option, expected) in [("--min-age=50d", 0), ("--min-age=150d", 1), ("--against=../bad.txt", 1)] {
        let (code, table, notes) = world.audit(&["--no-build", option]).await;
        assert_eq!(code, Some(expected), "{option}: {table}{notes}");
    }
}
