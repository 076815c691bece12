//! Findings that are older than every cooldown, and the commands that accept many findings at once.

use quorate_tests::project::{INJECTED, Lock, World};
use quorate_tests::releases::committed;
use serde_json::{Value, json};

use crate::{quorate, scan};

const CODE: &str = "reviewed();\n";

/// Returns a project that has run `quorate init`, and pins a mismatching release of each name and age without having committed that.
fn with_mismatches(releases: &[(&'static str, i64)]) -> World {
    let mut world = World::new(Lock::Npm);
    let (mut before, mut pins) = (Vec::new(), Vec::new());
    for &(name, days) in releases {
        before.push(world.release(name, "1.0.0", 700));
        world.tag(name, "1.1.0", CODE, days);
        pins.push(world.upload(name, "1.1.0", INJECTED, days));
    }
    world.pin(&before);
    assert_eq!(quorate(&world, &["init", "--ci=none"]).0, Some(0));
    commit(&world);
    world.pin(&pins);
    world
}

fn commit(world: &World) {
    committed::<&str, &str>(&world.path("project"), &[], 0);
}

#[test]
fn an_old_mismatch_is_a_warning_only_in_a_whole_scan_of_a_committed_lock_file() {
    let world = with_mismatches(&[("bravo", 15)]);
    let (code, screen, _) = scan(&world, &[]);
    assert!(code == Some(1) && screen.contains("it counts as a change") && screen.contains("rotate"), "{screen}");

    commit(&world);
    let (code, screen, notes) = scan(&world, &["--report=json=../report.json", "--report=sarif=../report.sarif"]);
    assert!(code == Some(0) && screen.contains("WARN  bravo 1.1.0") && screen.contains("+ never_reviewed"), "{screen}{notes}");
    assert!(screen.contains("1 package: 1 with a warning.") && !screen.contains("rotate"), "{screen}");
    let read = |name| serde_json::from_str::<Value>(&std::fs::read_to_string(world.path(name)).unwrap()).unwrap();
    let package = &read("report.json")["packages"][0];
    assert_eq!(json!([package["status"], package["state"], package["oldFinding"]]), json!(["warn", "suspect", true]));
    assert_eq!(read("report.sarif")["runs"][0]["results"][0]["level"], "warning");

    for strict in ["--since=HEAD~1", "npm:bravo@1.1.0", "--min-age=20d", "--require=rebuilt", "--old-findings=block", "--no-config"] {
        assert_eq!(scan(&world, &[strict]).0, Some(1), "{strict}");
    }
    assert!(scan(&world, &["--since=HEAD~1"]).1.contains("rotate"));
    assert!(scan(&world, &["--no-config"]).1.trim_end().ends_with("under [findings] in quorate.toml."));
}

#[test]
fn an_old_mismatch_outside_git_says_why_it_blocks() {
    let world = with_mismatches(&[("bravo", 15)]);
    std::fs::remove_dir_all(world.path("project/.git")).unwrap();
    let (code, screen, _) = scan(&world, &[]);
    assert!(code == Some(1) && screen.contains("the lock file pins its hash") && !screen.contains("rotate"), "{screen}");
}

#[test]
fn a_young_failure_comes_first_and_needs_its_own_acceptance() {
    let world = with_mismatches(&[("alpha", 400), ("bravo", 400), ("charlie", 13)]);
    commit(&world);
    for (options, old_label) in [(&[][..], "WARN"), (&["--old-findings=block"], "FAIL")] {
        let (code, screen, _) = scan(&world, options);
        let places =
            ["FAIL  charlie", "Likely packaging mistakes: 2", &format!("{old_label}  alpha")].map(|text| screen.find(text).unwrap());
        assert!(code == Some(1) && places.is_sorted() && !screen.contains("--accept-all"), "{screen}");
    }
}

#[test]
fn one_step_accepts_the_reviewed_findings_but_none_that_has_appeared_since() {
    let mut world = with_mismatches(&[("alpha", 400), ("bravo", 400)]);
    let (_, screen, _) = scan(&world, &[]);
    let option = screen.split_whitespace().find(|word| word.starts_with("--accept-all=")).unwrap_or_else(|| panic!("{screen}"));
    let [alpha, bravo] = ["alpha", "bravo"].map(|name| world.upload(name, "1.1.0", INJECTED, 400));

    world.pin(std::slice::from_ref(&alpha));
    let (code, _, notes) = scan(&world, &[option]);
    assert!(code == Some(2) && notes.contains("nothing was accepted"), "{notes}");

    world.release("charlie", "1.0.0", 700);
    world.tag("charlie", "1.1.0", CODE, 0);
    let hijack = world.upload("charlie", "1.1.0", INJECTED, 0);
    world.pin(&[alpha, bravo, hijack]);
    let (code, screen, _) = scan(&world, &[option]);
    assert!(code == Some(1) && screen.contains("1 failed, 2 passed"), "{screen}");
}

#[test]
fn one_step_leaves_out_a_young_release_with_a_strong_signal() {
    let mut world = with_mismatches(&[("alpha", 400), ("bravo", 400)]);
    let (_, screen, _) = scan(&world, &[]);
    let option = screen.split_whitespace().find(|word| word.starts_with("--accept-all=")).unwrap_or_else(|| panic!("{screen}"));
    let [alpha, bravo] = ["alpha", "bravo"].map(|name| world.upload(name, "1.1.0", INJECTED, 400));
    let first_release = world.release("delta", "1.0.0", 1);
    world.pin(&[alpha, bravo, first_release]);
    let (code, screen, _) = scan(&world, &[option]);
    assert!(code == Some(3) && screen.contains("HOLD  delta") && screen.contains("2 passed"), "{screen}");
}
