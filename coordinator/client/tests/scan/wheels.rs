//! Changes to a wheel that its manifest only seems to explain.

use quorate_tests::project::{INJECTED, Lock, Said, World};
use quorate_tests::releases::{committed, git};

use crate::scan_changes;

/// Scans `bravo` 1.3.0. Its commit has these further lines in `pyproject.toml`, and its wheel has these further files.
fn scan_release(manifest: &str, requirement: &str, files: &[(&str, &str)]) -> Said {
    let (mut world, mut pins) = World::upgraded(Lock::Uv);
    let repository = world.path("forge/bravo");
    let manifest = format!("[project]\nname = \"bravo\"\nversion = \"1.3.0\"\n{manifest}\n");
    committed(&repository, &[("pyproject.toml", manifest.as_str()), ("bravo/__init__.py", "fixed()\n")], 31);
    git(&repository, &["tag", "v1.3.0"]);
    let metadata = ("bravo-1.3.0.dist-info/METADATA".to_owned(), format!("Requires-Dist: {requirement}\n"));
    let files: Vec<_> = files.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned())).chain([metadata]).collect();
    pins[1] = world.upload_with("bravo", "1.3.0", "fixed()\n", &files, 30);
    world.pin(&pins);
    scan_changes(&world, &[])
}

#[test]
fn only_a_declared_dependency_explains_a_requirement() {
    for (manifest, expected) in [("dependencies = [\"charlie\"]", 0), ("keywords = [\"charlie\"]", 1)] {
        let (code, table, notes) = scan_release(manifest, "charlie", &[]);
        assert_eq!(code, Some(expected), "{manifest}: {table}{notes}");
    }
}

#[test]
fn a_module_with_the_name_of_a_dependency_is_not_generated_code() {
    for path in ["charlie/__init__.py", "charlie.py", "Charlie/core.py"] {
        let (code, table, notes) = scan_release("dependencies = [\"charlie\"]", "charlie", &[(path, INJECTED)]);
        assert!(code == Some(1) && table.contains(INJECTED), "{path}: {table}{notes}");
    }
}

#[test]
fn neither_an_empty_file_nor_a_copy_may_overwrite_a_dependency() {
    for content in ["", "fixed()\n"] {
        let (code, table, notes) = scan_release("dependencies = [\"charlie\"]", "charlie", &[("charlie/core.py", content)]);
        assert!(code == Some(1) && table.contains("charlie/core.py"), "{content:?}: {table}{notes}");
    }
}
