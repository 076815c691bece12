//! A package that could not be checked completely is never reported as having no findings.

use quorate_tests::project::{Lock, Reply, World};
use quorate_tests::releases::{ago, git};

use crate::{first_package, scan_changes};

#[test]
fn a_package_that_runs_out_of_time_does_not_pass_as_unknown() {
    let (world, _) = World::upgraded(Lock::Npm);
    world.server.set("npm/bravo", Reply::Silence);
    let (code, table, notes) = scan_changes(&world, &["--allow-unknown", "--time-limit=2"]);
    assert!(code == Some(3) && table.starts_with("ERROR bravo") && table.contains("Stopped after 2 seconds"), "{table}{notes}");
}

#[test]
fn an_outdated_mirror_with_an_early_commit_of_the_version_does_not_flag_the_release() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    world.tag("bravo", "1.3.0", "begun();\n", 60);
    git(&world.path("forge/bravo"), &["tag", "--delete", "v1.3.0"]);
    pins[1] = world.upload("bravo", "1.3.0", "finished();\n", 20);
    world.pin(&pins);

    let (code, package) = first_package(&world, &[&format!("--git-mirror-ends={}", ago(40))]);
    assert_eq!((code, package["status"].as_str()), (3, Some("error")), "{package}");
    let (code, package) = first_package(&world, &[]);
    assert_eq!((code, package["status"].as_str()), (1, Some("fail")), "{package}");
}

#[test]
fn a_release_whose_history_cannot_be_read_is_held() {
    // Whoever can push a commit can make git's list of earlier authors longer than the 64 MiB that a scan reads.
    for (lock, name_bytes, expected) in [(Lock::Npm, 1, 0), (Lock::Npm, 65 << 20, 3), (Lock::Go, 1, 0), (Lock::Go, 65 << 20, 3)] {
        let (mut world, mut pins) = World::upgraded(lock);
        let repository = world.path("forge/bravo");
        let tree = git(&repository, &["rev-parse", "HEAD^{tree}"]);
        let parent = git(&repository, &["rev-parse", "HEAD"]);
        let time = git(&repository, &["log", "-1", "--format=%ct"]);
        let people = format!("author t <{}@example.org> {time} +0000\ncommitter t <t@example.org> {time} +0000", "t".repeat(name_bytes));
        world.write("commit", &format!("tree {tree}\nparent {parent}\n{people}\n\nwork\n"));
        let commit = git(&repository, &["hash-object", "-t", "commit", "-w", "--no-filters", "../../commit"]);
        git(&repository, &["update-ref", "HEAD", &commit]);
        world.release("bravo", "1.2.1", 60);
        pins[1] = world.release("bravo", "1.3.0", 2);
        world.pin(&pins);
        let (code, table, notes) = scan_changes(&world, &[]);
        assert_eq!((code, table.contains("history could not be read")), (Some(expected), expected == 3), "{lock:?}: {table}{notes}");
    }
}
