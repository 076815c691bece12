//! File names and git settings that differ between operating systems do not change the result of a scan.

use std::path::Path;

use quorate_tests::project::{INJECTED, Lock, World};
use quorate_tests::releases::git;

use crate::scan_changes;

/// Names that collide where case is ignored, or that Windows reserves.
const AWKWARD: [&str; 4] = ["lib/Marker.js", "lib/marker.js", "lib/aux.js", "lib/marker:stream.js"];

/// Publishes and pins `bravo` 1.3.0. Its commit has files with these `names`, and `published` gives their contents in the package.
fn release_with(lock: Lock, names: &[&str], published: impl Fn(&str, &str) -> String) -> World {
    let (mut world, mut pins) = World::upgraded(lock);
    let repository = world.path("forge/bravo");
    world.tag("bravo", "1.3.0", "fixed();\n", 30);
    let mut files = Vec::new();
    // The files go straight into git's index, because this test could not write them to disk on every system either.
    for (number, name) in names.iter().enumerate() {
        let committed = format!("first({number});\nsecond({number});\n");
        world.write("content", &committed);
        let blob = git(&repository, &["hash-object", "-w", "--no-filters", "../../content"]);
        let entry = format!("100644,{blob},{name}");
        git(&repository, &["-c", "core.ignoreCase=false", "-c", "core.protectNTFS=false", "update-index", "--add", "--cacheinfo", &entry]);
        files.push(((*name).to_owned(), published(name, &committed)));
    }
    git(&repository, &["-c", "user.name=t", "-c", "user.email=t@example.org", "commit", "--quiet", "--amend", "--no-edit"]);
    git(&repository, &["tag", "--force", "v1.3.0"]);
    pins[1] = world.upload_with("bravo", "1.3.0", "fixed();\n", &files, 30);
    world.pin(&pins);
    world
}

/// The names of all files and directories below `directory`.
fn names_below(directory: &Path) -> Vec<String> {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(directory).unwrap().map(Result::unwrap) {
        names.push(entry.file_name().to_string_lossy().to_lowercase());
        if entry.file_type().unwrap().is_dir() {
            names.extend(names_below(&entry.path()));
        }
    }
    names
}

#[test]
fn files_that_differ_only_in_case_are_compared_one_by_one() {
    let world = release_with(Lock::Npm, &AWKWARD, |_, committed| committed.to_owned());
    let (code, table, notes) = scan_changes(&world, &[]);
    assert_eq!(code, Some(0), "{table}{notes}");
    for changed in AWKWARD {
        let inject = |name: &str, committed: &str| if name == changed { format!("{committed}{INJECTED}\n") } else { committed.to_owned() };
        let (code, table, notes) = scan_changes(&release_with(Lock::Npm, &AWKWARD, inject), &[]);
        assert!(code == Some(1) && table.contains(INJECTED), "{changed}: {table}{notes}");
    }
}

#[test]
fn a_name_with_the_separator_of_windows_is_held_because_it_is_installed_elsewhere_there() {
    let world = release_with(Lock::Npm, &["lib/marker\\part.js"], |_, committed| committed.to_owned());
    let (code, table, notes) = scan_changes(&world, &[]);
    assert!(code == Some(3) && table.contains("backslash in the name"), "{table}{notes}");
}

#[test]
fn the_users_git_settings_change_nothing_and_no_file_of_a_package_reaches_the_disk() {
    for (lock, names) in [(Lock::Npm, &AWKWARD[..]), (Lock::Go, &AWKWARD[..1])] {
        let world = release_with(lock, names, |_, committed| committed.to_owned());
        let usual = scan_changes(&world, &["--cache-dir=../first-cache"]);
        assert_eq!(usual.0, Some(0), "{lock:?}: {usual:?}");
        world.write(".gitconfig", "[core]\nautocrlf = true\neol = crlf\nignoreCase = true\nsymlinks = false\n");
        let configured = scan_changes(&world, &[]);
        assert_eq!((configured.0, configured.1), (usual.0, usual.1), "{lock:?}");
        let written = names_below(&world.path(".cache"));
        assert!(!written.is_empty() && written.iter().all(|name| !name.contains("marker") && name != "lib"), "{lock:?}: {written:?}");
    }
}

#[cfg(unix)]
#[test]
fn a_diff_works_with_the_small_main_stack_of_windows() {
    let (world, _) = World::upgraded(Lock::Npm);
    let limited = ["-c", r#"ulimit -s 1024 && exec "$0" "$@""#, crate::QUORATE, "diff", "npm:bravo"];
    let (code, _, notes) = quorate_tests::project::run(world.command("/bin/sh").args(limited).args(world.locations()));
    assert_eq!(code, Some(0), "{notes}");
}
