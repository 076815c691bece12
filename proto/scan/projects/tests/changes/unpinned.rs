//! Changes after which a Python client may install packages that no requirements file pins.

use super::{NONE, Repository};

#[test]
fn a_changed_requirements_file_gets_a_note_even_if_it_is_compiled_or_has_hashes() {
    let with_hash = format!("lib==2 --hash=sha256:{}", "0".repeat(64));
    for (now, has_note) in [("lib==1", false), ("lib==2", true), ("lib==2  # via app", true), (&with_hash, true)] {
        let repository = Repository::with(&[("requirements.txt", "lib==1")]);
        repository.write(&[("requirements.txt", now)]);
        assert_eq!(repository.changes("").project.notes.iter().any(|note| note.contains("indirect")), has_note, "{now}");
    }
}

#[test]
fn a_new_extra_of_a_pinned_package_needs_a_review_unless_the_file_gains_a_package() {
    for (now, counts) in [
        ("lib[one,two]==1\ncore==1", true),
        ("lib[one]==1\nlib[two]==1\ncore==1", true),
        ("lib[one,two]==1\ncore==2", true),
        ("lib[one,two]==1\ncore==1\nother==1", false),
        ("lib[One]==1\ncore==2", false),
        ("lib==1\ncore==1", false),
    ] {
        let repository = Repository::with(&[("requirements.txt", "lib[one]==1\ncore==1")]);
        repository.write(&[("requirements.txt", now)]);
        let reviewable = repository.changes("").project.items.into_iter().filter(|item| item.entry.reviewable_digest().is_some());
        let reasons: Vec<_> = reviewable.filter_map(|item| item.entry.unread).collect();
        assert_eq!(reasons.iter().any(|reason| reason.contains("`lib[two]`")), counts, "{now}: {reasons:?}");
        assert_eq!(reasons.len(), usize::from(counts), "{now}: {reasons:?}");
    }
}

#[test]
fn a_common_build_requirement_gets_a_note_when_it_is_added_or_changed() {
    let manifest = |version: u8, requires: &str| format!("[project]\nversion = '{version}'\n[build-system]\nrequires = [{requires}]");
    for (requires, has_note) in [("'hatchling'", false), ("", false), ("'hatchling==1'", true), ("'hatchling', 'hatch-vcs'", true)] {
        let repository = Repository::with(&[("pyproject.toml", &manifest(1, "'hatchling'")), ("requirements.txt", "lib==1")]);
        repository.write(&[("pyproject.toml", &manifest(2, requires))]);
        assert_eq!(repository.changes("").project.notes.iter().any(|note| note.contains("build requirements")), has_note, "{requires}");
    }
}

#[test]
fn a_deleted_compiled_file_needs_a_review_unless_its_input_is_gone_too() {
    let repository = Repository::with(&[("requirements.in", "lib==1"), ("requirements.txt", "lib==1\ncore==1"), ("yarn.lock", "")]);
    repository.git(&["rm", "requirements.txt"]);
    assert_eq!(repository.changed(""), ["unread requirements.in"]);
    repository.git(&["rm", "requirements.in"]);
    assert_eq!(repository.changed(""), NONE);
}

#[test]
fn a_requirements_file_that_stays_as_it_is_gets_a_note_when_its_input_changes() {
    let manifest = "[project]\nversion = '1'\ndependencies = ['lib']\n[dependency-groups]\ndev = ['core']";
    let files = [
        ("pyproject.toml", manifest),
        ("requirements.in", "lib"),
        ("requirements.txt", "lib==1"),
        ("requirements-dev.txt", "lib==1\ncore==1"),
    ];
    for (edits, has_note) in [
        (&[("pyproject.toml", &*manifest.replace("'lib'", "'lib', 'core'"))][..], true),
        (&[("pyproject.toml", &manifest.replace("'1'", "'2'"))], false),
        (&[("requirements.in", "lib\ncore")], true),
        (&[("requirements.in", "lib\ncore"), ("requirements.txt", "lib==1\ncore==1")], false),
    ] {
        let repository = Repository::with(&files);
        repository.write(edits);
        let notes = repository.changes("").project.notes;
        assert_eq!(notes.iter().any(|note| note.contains("requirements.txt` still pins")), has_note, "{edits:?}: {notes:?}");
    }
}

#[test]
fn a_new_version_of_a_project_that_lists_its_requirements_in_a_file_gets_no_note() {
    let manifest = "[project]\nversion = '1'\ndynamic = ['dependencies']\n[tool.setuptools.dynamic]\ndependencies.file = ['deps']";
    let repository = Repository::with(&[("pyproject.toml", manifest), ("deps", "lib"), ("requirements.txt", "lib==1")]);
    repository.write(&[("pyproject.toml", &manifest.replace("'1'", "'2'"))]);
    assert_eq!(repository.changes("").project.notes, NONE);
}
