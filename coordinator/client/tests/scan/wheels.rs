//! Changes to a wheel that its manifest only seems to explain.

use quorate_tests::project::{INJECTED, Lock, Said, World};
use quorate_tests::releases::{committed, git};

use crate::scan_changes;

/// Dependencies, each with a path in a wheel that would replace some of its code.
const OVER_A_DEPENDENCY: [(&str, &str); 5] = [
    ("charlie", "charlie/__init__.py"),
    ("charlie", "charlie.py"),
    ("charlie", "Charlie/core.py"),
    ("charlie", "bravo-1.3.0.data/platlib/charlie/core.py"),
    ("shared-charlie", "shared/charlie/core.py"),
];

/// Scans `bravo` 1.3.0. Its commit has these further lines in `pyproject.toml`, and its wheel has these further files.
fn scan_release(manifest: &str, requirement: &str, files: &[(&str, &str)]) -> Said {
    let (mut world, mut pins) = World::upgraded(Lock::Uv);
    let repository = world.path("forge/bravo");
    let manifest = format!("[project]\nname = \"bravo\"\nversion = \"1.3.0\"\n{manifest}\n");
    committed(&repository, &[("pyproject.toml", manifest.as_str()), ("bravo/__init__.py", "fixed()\n")], 31);
    git(&repository, &["tag", "v1.3.0"]);
    let metadata = ("bravo-1.3.0.dist-info/METADATA".to_owned(), format!("Requires-Dist: {requirement}\n"));
    let files: Vec<_> = files.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned())).chain([metadata]).collect();
    pins[1] = world.upload_with("bravo", "1.3.0", "fixed()\n", &files, 2);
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
    for (dependency, path) in OVER_A_DEPENDENCY {
        let (code, table, notes) = scan_release(&format!("dependencies = [\"{dependency}\"]"), dependency, &[(path, INJECTED)]);
        assert!(code == Some(1) && table.contains(INJECTED), "{path}: {table}{notes}");
    }
}

#[test]
fn an_empty_file_or_a_copy_over_a_dependency_is_held_but_not_suspect() {
    for (dependency, path) in OVER_A_DEPENDENCY {
        for content in ["", "fixed()\n"] {
            let (code, table, notes) = scan_release(&format!("dependencies = [\"{dependency}\"]"), dependency, &[(path, content)]);
            assert!(code == Some(3) && table.contains("HELD"), "{path}, {content:?}: {table}{notes}");
        }
    }
}
