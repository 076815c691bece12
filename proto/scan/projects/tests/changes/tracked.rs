//! The search finds every dependency file that git tracks.

use std::fs;

use quorate_projects::{find, project};

use super::{NONE, Repository};

impl Repository {
    /// The dependency files below a directory, as paths from the top of the repository.
    fn found(&self, name: &str, excluded: &[&str]) -> Vec<String> {
        let excluded: Vec<_> = excluded.iter().map(ToString::to_string).collect();
        let files = find(&[self.path(name)], &excluded).unwrap_or_default();
        files.iter().map(|file| file.path.strip_prefix(self.path("")).unwrap().to_string_lossy().replace('\\', "/")).collect()
    }
}

#[test]
fn gitignore_hides_only_untracked_files() {
    let repository = Repository::with(&[("api/requirements.txt", "a==1\n"), ("build/requirements.txt", "b==1\n"), ("old/uv.lock", "")]);
    repository.write(&[(".gitignore", "build/\n"), ("api/.gitignore", "*.txt\n"), ("build/new/requirements.txt", "c==1\n")]);
    fs::remove_file(repository.path("old/uv.lock")).unwrap();
    assert_eq!(repository.found("", &[]), ["api/requirements.txt", "build/requirements.txt"]);
    assert_eq!(repository.found("api", &[]), ["api/requirements.txt"]);
    assert_eq!(repository.found("", &["build"]), ["api/requirements.txt"]);
    assert_eq!(repository.changed(""), NONE);
    repository.write(&[("api/requirements.txt", "a==2\n")]);
    assert_eq!(repository.changed(""), ["a 1>2"]);
    repository.commit();
    repository.write(&[("build/requirements.txt", "b==2\n")]);
    assert_eq!(repository.changed(""), ["b 1>2"]);
}

#[test]
fn tracked_lock_files_among_installed_packages_are_found_but_not_their_manifests() {
    let manifest = r#"{"dependencies": {"b": "1"}}"#;
    let repository = Repository::with(&[("site-packages/requirements.txt", "a==1\n"), ("node_modules/a/package.json", manifest)]);
    repository.write(&[("node_modules/a/yarn.lock", "")]);
    assert_eq!(repository.found("", &[]), ["site-packages/requirements.txt"]);
    assert_eq!(repository.changed(""), NONE);
}

#[test]
fn submodules_and_nested_checkouts_have_their_own_tracked_files() {
    let library = Repository::with(&[("requirements.txt", "a==1\n"), (".gitignore", "*.txt\n")]);
    let repository = Repository::with(&[]);
    repository.git(&["submodule", "add", library.path("").to_str().unwrap(), "vendor/library"]);
    repository.write(&[(".gitignore", "vendor/\n")]);
    repository.commit();
    assert_eq!(repository.changed(""), NONE);
    repository.write(&[("vendor/library/requirements.txt", "a==2\n")]);
    assert_eq!(repository.changed(""), ["a 1>2"]);
    repository.git(&["clone", library.path("").to_str().unwrap(), "nested"]);
    assert_eq!(repository.found("", &[]), ["nested/requirements.txt", "vendor/library/requirements.txt"]);
}

#[test]
fn an_ignored_file_is_reported_if_git_cannot_say_whether_it_is_tracked() {
    let repository = Repository::with(&[("requirements.txt", "a==1\n"), ("api/requirements.txt", "b==1\n"), (".gitignore", "api/\n")]);
    let unread = || project(&[repository.path("")], &[]).unwrap().items.iter().map(|item| item.entry.unread.is_some()).collect::<Vec<_>>();
    fs::write(repository.path(".git/index"), "damaged").unwrap();
    assert_eq!(unread(), [false, true]);
    fs::remove_dir_all(repository.path(".git")).unwrap();
    assert_eq!(unread(), [false]);
}

#[cfg(unix)]
#[test]
fn a_link_to_a_directory_hides_no_file_and_repeats_none() {
    let repository = Repository::with(&[("pins/base.txt", "a==1\n"), ("docs/api/uv.lock", "version = 1\n"), ("web/yarn.lock", "")]);
    for (link, target) in [("requirements", "pins"), ("api", "docs/api"), ("site", "web")] {
        std::os::unix::fs::symlink(target, repository.path(link)).unwrap();
    }
    repository.git(&["add", "--all"]);
    assert_eq!(repository.found("", &["docs"]), ["api/uv.lock", "requirements/base.txt", "web/yarn.lock"]);
    assert_eq!(repository.changed(""), ["a >1"]);
    repository.commit();
    assert_eq!(repository.changed(""), NONE);
}

#[cfg(target_os = "linux")]
#[test]
fn a_directory_whose_name_is_not_unicode_hides_no_file() {
    use std::os::unix::ffi::OsStrExt as _;

    let repository = Repository::with(&[(".gitignore", "*.txt\n"), ("api/requirements.txt", "a==1\n")]);
    fs::rename(repository.path("api"), repository.path("").join(std::ffi::OsStr::from_bytes(b"\xff"))).unwrap();
    repository.commit();
    assert_eq!(repository.found("", &[]), ["\u{fffd}/requirements.txt"]);
}

#[test]
fn the_registry_of_a_scope_marks_its_packages_as_private_and_is_no_change() {
    let lock = "lockfileVersion: '9.0'\npackages:\n  '@own/a@1.0.0':\n    resolution: {}\n  '@other/b@1.0.0':\n    resolution: {}\n";
    let repository = Repository::with(&[("web/pnpm-lock.yaml", lock)]);
    repository.write(&[(".npmrc", "@own:registry=https://user:secret@corp.example/npm/\n")]);
    let items = project(&[repository.path("")], &[]).unwrap().items;
    assert_eq!(items.iter().map(|item| item.entry.private_host()).collect::<Vec<_>>(), [None, Some("corp.example")]);
    assert_eq!(repository.changed(""), NONE);
}
