//! The cooldown follows the evidence, and `quorate.toml` changes it.

use quorate_proto::Timestamp;
use quorate_tests::project::{Lock, World};
use quorate_tests::releases::{ago, commit, git};

use crate::{bundle, first_package, scan, scan_changes};

const BUNDLE: [(&str, &str); 1] = [("dist/index.js", "bundled(1);\n")];
const CHANGED_BUNDLE: [(&str, &str); 1] = [("dist/index.js", "bundled(2);\n")];

/// Commits a `quorate.toml` to the project, and leaves the lock file's change uncommitted.
fn commit_settings(world: &World, text: &str) {
    world.write("project/quorate.toml", text);
    git(&world.path("project"), &["add", "quorate.toml"]);
    git(&world.path("project"), &["-c", "user.name=t", "-c", "user.email=t@example.org", "commit", "--quiet", "--message=settings"]);
}

#[test]
fn checked_changes_pass_at_once_in_every_ecosystem() {
    for lock in Lock::ALL {
        let (mut world, mut pins) = World::upgraded(lock);
        pins[0] = world.release("alpha", "1.3.0", 0);
        world.pin(&pins);
        let (code, package) = first_package(&world, &[]);
        assert_eq!((code, package["status"].as_str(), package["evidence"].as_str()), (0, Some("pass"), Some("checked")), "{package}");
    }
}

#[test]
fn unchecked_changes_wait_48_hours_and_are_still_called_unchecked_afterwards() {
    let mut world = bundle::pinned(&BUNDLE);
    bundle::upgrade(&mut world, "1.3.0", &CHANGED_BUNDLE, 1);
    let (code, package) = first_package(&world, &["--allow-unknown"]);
    assert_eq!((code, package["status"].as_str(), package["evidence"].as_str()), (3, Some("hold"), Some("unchecked")), "{package}");
    let seconds = |text: &str| text.parse::<Timestamp>().unwrap().unix_seconds();
    assert_eq!(seconds(package["holdEnds"].as_str().unwrap()) - seconds(package["publicSince"].as_str().unwrap()), 48 * 3600);
    let (_, screen, _) = scan_changes(&world, &[]);
    for part in ["HOLD  sdk 1.2.0 → 1.3.0  (npm, package-lock.json:2)", "1 generated file changed", "+ bundled(2);", "The hold ends on"] {
        assert!(screen.contains(part), "{part}: {screen}");
    }

    let mut world = bundle::pinned(&BUNDLE);
    bundle::upgrade(&mut world, "1.3.0", &CHANGED_BUNDLE, 3);
    let (code, screen, notes) = scan_changes(&world, &[]);
    assert!(code == Some(0) && screen.contains("1 passed with unchecked code: sdk@1.3.0.") && !screen.contains("match"), "{screen}{notes}");
}

#[test]
fn the_cooldown_of_an_unchecked_file_starts_when_its_bytes_were_first_published_unless_a_change_pins_them() {
    for (days_of_first_upload, expected) in [(3, 0), (1, 3)] {
        let mut world = bundle::pinned(&BUNDLE);
        bundle::release(&mut world, "1.3.0", &CHANGED_BUNDLE, days_of_first_upload);
        bundle::upgrade(&mut world, "1.3.1", &CHANGED_BUNDLE, 0);
        assert_eq!(scan(&world, &[]).0, Some(expected));
        let (code, package) = first_package(&world, &[]);
        assert_eq!((code, package["evidence"].as_str()), (3, Some("unchecked")), "{package}");
    }
}

#[test]
fn a_version_file_is_checked_only_if_it_states_nothing_but_the_version() {
    for (added, expected) in [("", 0), ("never_reviewed();\n", 3)] {
        let mut world = World::new(Lock::Npm);
        for (version, days, added) in [("1.0.0", 300, ""), ("1.1.0", 200, ""), ("1.2.0", 0, added)] {
            let text = format!("export const VERSION = '{version}';\n{added}");
            let types = format!("export declare function of{days}(): void;\n");
            bundle::upgrade(&mut world, version, &[("dist/version.js", &text), ("dist/index.d.ts", &types)], days);
        }
        let (code, package) = first_package(&world, &[]);
        assert_eq!(code, expected, "{package}");
    }
}

#[test]
fn a_change_cannot_loosen_its_own_cooldown() {
    let mut world = bundle::pinned(&BUNDLE);
    bundle::upgrade(&mut world, "1.3.0", &CHANGED_BUNDLE, 1);
    let loose = "\u{feff}[cooldown]\r\nunchecked = \"12h\"\r\n";
    world.write("project/quorate.toml", loose);
    let (code, screen, notes) = scan_changes(&world, &[]);
    assert!(code == Some(3) && notes.contains("this change edits `quorate.toml`"), "{screen}{notes}");
    assert_eq!(scan(&world, &[]).0, Some(0));
    assert_eq!(scan(&world, &["--no-config"]).0, Some(3));
    commit_settings(&world, loose);
    assert_eq!(scan_changes(&world, &[]).0, Some(0));
}

#[test]
fn a_mistake_in_the_settings_is_named() {
    let world = bundle::pinned(&BUNDLE);
    for (text, cause) in [
        ("[cooldown]\nunchecked = 48\n", "line 2: expected a whole number and a unit"),
        ("[cooldown]\nuncheked = '1d'\n", "unknown field `uncheked`"),
        ("[signals]\nunsinged = 'warn'\n", "`unsinged` is not a risk signal"),
    ] {
        world.write("project/quorate.toml", text);
        let (code, _, notes) = scan_changes(&world, &[]);
        assert!(code == Some(2) && notes.contains("quorate.toml") && notes.contains(cause), "{notes}");
    }
}

#[test]
fn a_signal_can_become_a_warning() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    pins.push(world.release("delta", "1.0.0", 5));
    world.pin(&pins);
    let (code, package) = first_package(&world, &[]);
    assert_eq!((code, &package["signals"]), (3, &serde_json::json!([{ "kind": "first-release", "strength": "strong" }])));
    commit_settings(&world, "[signals]\nfirst-release = 'warn'\n");
    let (code, screen, notes) = scan_changes(&world, &[]);
    assert!(code == Some(0) && screen.starts_with("WARN  delta 1.0.0") && screen.ends_with("Scan passed.\n"), "{screen}{notes}");
}

#[test]
fn a_minimum_age_holds_checked_releases_too_and_needs_no_hashes() {
    let (world, _) = World::upgraded(Lock::Uv);
    world.write("plain.txt", "alpha==1.2.0\n");
    for (option, expected) in [("--min-age=50d", 0), ("--min-age=150d", 3)] {
        assert_eq!(scan_changes(&world, &[option]).0, Some(expected), "{option}");
        assert_eq!(scan(&world, &[option, "../plain.txt"]).0, Some(expected), "{option}");
    }
}

#[test]
fn the_cooldown_of_a_go_module_starts_at_the_first_commit_that_pinned_it() {
    let (mut world, mut pins) = World::upgraded(Lock::Go);
    pins[2] = world.release("delta", "1.0.0", 300);
    world.pin(&pins);
    assert_eq!(scan(&world, &[]).0, Some(3));
    commit(&world.path("project"), &ago(15));
    assert_eq!(scan(&world, &[]).0, Some(0));
    // The author of a pull request chooses the dates of its commits.
    assert_eq!(scan(&world, &["--since=HEAD~1"]).0, Some(3));
    assert_eq!(scan(&world, &["--no-config"]).0, Some(3));
}

#[test]
fn a_release_that_is_only_too_new_needs_no_review() {
    let (world, _) = World::upgraded(Lock::Npm);
    let (code, screen, notes) = scan_changes(&world, &["--min-age=150d"]);
    assert!(code == Some(3) && screen.contains("you only need to wait") && !screen.contains("somebody has reviewed"), "{screen}{notes}");
}
