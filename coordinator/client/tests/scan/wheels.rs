//! Changes to a wheel that its manifest only seems to explain. The tests of `quorate_rules::origins` have more cases.

use quorate_tests::project::{INJECTED, Lock, Said, World};
use quorate_tests::releases::{committed, git};

use crate::scan_changes;

const DECLARED: &str = "dependencies = [\"charlie\"]";

/// Scans `bravo` 1.3.0, which requires `charlie`. Its commit has these further lines in `pyproject.toml`, and its wheel has these further files.
fn scan_release(manifest: &str, files: &[(&str, &str)]) -> Said {
    let (mut world, mut pins) = World::upgraded(Lock::Uv);
    let repository = world.path("forge/bravo");
    let manifest = format!("[project]\nname = \"bravo\"\nversion = \"1.3.0\"\n{manifest}\n");
    committed(&repository, &[("pyproject.toml", manifest.as_str()), ("bravo/__init__.py", "fixed()\n")], 31);
    git(&repository, &["tag", "v1.3.0"]);
    let metadata = ("bravo-1.3.0.dist-info/METADATA".to_owned(), "Requires-Dist: charlie\n".to_owned());
    let files: Vec<_> = files.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned())).chain([metadata]).collect();
    pins[1] = world.upload_with("bravo", "1.3.0", "fixed()\n", &files, 2);
    world.pin(&pins);
    scan_changes(&world, &[])
}

#[test]
fn only_a_declared_dependency_explains_a_requirement() {
    for (manifest, expected) in [(DECLARED, 0), ("keywords = [\"charlie\"]", 1)] {
        let (code, table, notes) = scan_release(manifest, &[]);
        assert_eq!(code, Some(expected), "{manifest}: {table}{notes}");
    }
}

#[test]
fn a_module_with_the_name_of_a_dependency_is_not_generated_code() {
    let (code, table, notes) = scan_release(DECLARED, &[("charlie/__init__.py", INJECTED)]);
    assert!(code == Some(1) && table.contains(INJECTED), "{table}{notes}");
}

#[test]
fn an_empty_file_or_a_copy_over_a_dependency_is_held_but_not_suspect() {
    for content in ["", "fixed()\n"] {
        let (code, table, notes) = scan_release(DECLARED, &[("charlie/__init__.py", content)]);
        assert!(code == Some(3) && table.starts_with("HOLD"), "{content:?}: {table}{notes}");
    }
}
