//! A package that could not be checked completely is never reported as having no findings.

use quorate_tests::project::{Lock, Reply, World};
use quorate_tests::releases::{committed, git};

use crate::scan_changes;

#[test]
fn a_package_that_runs_out_of_time_does_not_pass_as_unknown() {
    let (world, _) = World::upgraded(Lock::Npm);
    world.server.set("npm/bravo", Reply::Silence);
    let (code, table, notes) = scan_changes(&world, &["--allow-unknown", "--time-limit=2"]);
    assert!(code == Some(3) && table.contains("bravo@1.2.0  not verified (not-looked-at): stopped after 2 seconds"), "{table}{notes}");
}

#[test]
fn a_release_whose_history_cannot_be_read_is_held() {
    for lock in [Lock::Npm, Lock::Go] {
        let (mut world, mut pins) = World::upgraded(lock);
        let repository = world.path("forge/bravo");
        committed(&repository, &[("notes/between.txt", "a change between two releases")], 50);
        let lost = git(&repository, &["rev-parse", "HEAD^{tree}"]);
        git(&repository, &["rm", "--quiet", "-r", "notes"]);
        pins[1] = world.release("bravo", "1.3.0", 2);
        world.pin(&pins);
        let (code, table, notes) = scan_changes(&world, &[]);
        assert_eq!(code, Some(0), "{lock:?}: {table}{notes}");

        let object = repository.join(".git/objects").join(&lost[..2]).join(&lost[2..]);
        std::fs::rename(object, world.path("lost")).unwrap();
        let (code, table, notes) = scan_changes(&world, &["--cache-dir=../other-cache"]);
        assert!(code == Some(3) && table.contains("history could not be read"), "{lock:?}: {table}{notes}");
    }
}
