//! `quorate diff`.

use quorate_tests::project::{INJECTED, Lock, Said, World, run};

use crate::{QUORATE, bundle, printed_diff, scan_changes};

fn diff(world: &World, arguments: &[&str]) -> Said {
    run(world.command(QUORATE).arg("diff").args(arguments).args(world.locations()))
}

#[test]
fn the_command_of_a_report_shows_the_injected_line_first_in_every_ecosystem() {
    for lock in Lock::ALL {
        let (mut world, mut pins) = World::upgraded(lock);
        world.hijack(&mut pins);
        let text = printed_diff(&world, &scan_changes(&world, &[]).1);
        let first_file = text.lines().nth(3).unwrap();
        let first_added = text.lines().find(|line| line.starts_with('+'));
        assert!(first_file.starts_with("unexplained") && first_added == Some(&format!("+{INJECTED}")), "{lock:?}: {text}");
    }
}

#[test]
fn a_suspect_release_is_compared_with_the_previous_one() {
    for (lock, package, version) in [(Lock::Npm, "npm:bravo", "1.2.1"), (Lock::Go, "go:github.com/example/bravo", "v1.2.1")] {
        let (mut world, mut pins) = World::upgraded(lock);
        world.hijack(&mut pins);
        let (_, text, notes) = diff(&world, &[package, version]);
        assert!(text.contains(&format!("1.2.0 → {version}")), "{text}{notes}");
    }
}

#[test]
fn each_file_has_its_origin_and_minified_code_is_formatted() {
    let half = "function f(a){return a+1}f(2);".repeat(100);
    let mut world = bundle::pinned(&[("dist/index.js", &format!("{half}{half}")), ("README.md", "old\n")]);
    bundle::release(&mut world, "1.3.0", &[("dist/index.js", &format!("{half}{INJECTED}{half}")), ("README.md", "new\n")], 30);
    for versions in [&["npm:sdk", "1.2.0", "1.3.0"][..], &["npm:sdk", "1.3.0"], &["npm:sdk@1.3.0"], &["npm:sdk"]] {
        let (code, text, notes) = diff(&world, versions);
        assert!(code == Some(0) && text.starts_with("sdk 1.2.0 → 1.3.0"), "{versions:?}: {text}{notes}");
        let first_words: Vec<_> =
            text.lines().filter(|line| line.contains("compared with")).filter_map(|line| line.split("  (").next()).collect();
        assert_eq!(
            first_words,
            ["unchecked    dist/index.js", "checked      index.js", "checked      package.json", "not-code     README.md"]
        );
        assert!(text.lines().any(|line| line == format!("+{INJECTED}")) && !text.contains("+new"), "{text}");
    }
    assert!(diff(&world, &["npm:sdk", "--all"]).1.contains("+new"));
}

#[test]
fn a_version_that_the_registry_lacks_is_an_error() {
    let (world, _) = World::upgraded(Lock::Npm);
    for versions in [["0.9.0", "1.2.0"], ["1.0.0", "9.0.0"]] {
        let (code, text, notes) = diff(&world, &[&["npm:bravo"][..], &versions].concat());
        assert!(code == Some(2) && text.is_empty() && notes.contains("9.0"), "{text}{notes}");
    }
}
