//! Includes, workspace members, patches, local actions and links stay within the project.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use quorate_lockfile::project::{Item, Refusal};
use quorate_projects::{Search, open, open_from};

use crate::Repository;

const SECRET: &str = "secret==1\n";

/// The name of each package that a search finds, and `refused FILE` for each file that leads out.
fn found(path: &Path) -> Vec<String> {
    let items = Search::new(&[path.to_owned()], &[]).with_actions(true).project().unwrap().items;
    let line = |Item { file, entry }: &Item| match &entry.unread {
        Some(reason) if reason.contains("leads out") => format!("refused {}", Path::new(file).file_name().unwrap().display()),
        reason => reason.clone().or_else(|| entry.name.clone()).unwrap(),
    };
    items.iter().map(line).collect()
}

#[test]
fn an_include_that_leaves_the_repository_is_refused_and_the_rest_is_read() {
    let outside = Repository::with(&[("token", SECRET)]);
    let repository = Repository::with(&[("requirements.txt", "")]);
    symlink(outside.path(""), repository.path("linked")).unwrap();
    repository.write(&[(".git/token", SECRET)]);
    let absolute = outside.path("token").display().to_string();
    let relative = format!("../{}/token", outside.0.path().file_name().unwrap().display());
    for include in [&absolute, &relative, "linked/token", ".git/token", "../missing/token"] {
        for option in ["-r", "-c"] {
            repository.write(&[("requirements.txt", &format!("a==1\n{option} {include}\n"))]);
            for name in ["", "requirements.txt"] {
                assert_eq!(found(&repository.path(name)), ["a", "refused token"], "{option} {include}");
                assert_eq!(repository.changed(name), ["a >1", "unread token"], "{option} {include}");
            }
        }
    }
}

#[test]
fn members_patches_manifests_and_local_actions_stay_in_the_repository() {
    let outside = Repository::with(&[("go.mod", "module a\ngo 1.22\n"), ("action.yml", "runs: {}"), ("secret", SECRET)]);
    let lock = r#"{"lockfileVersion": 4, "packages": {"node_modules/a": {"version": "1.0.0",
        "patched": {"integrity": "sha512-AAAA", "path": "out/secret"}}}}"#;
    for (name, text, expected) in [
        ("go.work", "go 1.22\nuse ./out\n", "refused go.mod"),
        ("package-lock.json", lock, "refused secret"),
        (".github/workflows/ci.yml", "jobs:\n  test:\n    steps:\n    - uses: ./out\n", "refused action.yml"),
    ] {
        let repository = Repository::with(&[(name, text)]);
        symlink(outside.path(""), repository.path("out")).unwrap();
        let found = found(&repository.path(name));
        assert!(found.iter().any(|line| line == expected), "{name}: {found:?}");
    }
    let repository = Repository::with(&[]);
    symlink(outside.path("secret"), repository.path("package.json")).unwrap();
    assert_eq!(found(&repository.path("")), ["refused package.json"]);
}

#[test]
fn a_named_path_may_be_anywhere_unless_a_link_of_a_repository_leads_there() {
    let outside = Repository::with(&[("requirements.txt", SECRET)]);
    let repository = Repository::with(&[]);
    symlink(outside.path("requirements.txt"), repository.path("requirements.txt")).unwrap();
    symlink(outside.path(""), repository.path("committed")).unwrap();
    repository.commit();
    // Build tools such as Bazel and Nix make such links to their results.
    let results = Repository::with(&[("requirements.txt", "built==1\n")]);
    symlink(results.path(""), repository.path("result")).unwrap();
    for name in ["", "requirements.txt", "committed/", "committed/requirements.txt"] {
        assert_eq!(found(&repository.path(name)), ["refused requirements.txt"], "{name}");
    }
    assert_eq!(found(&repository.path("result/requirements.txt")), ["built"]);
    assert_eq!(found(&outside.path("requirements.txt")), ["secret"]);
}

#[test]
fn a_dangling_link_that_leads_out_is_not_a_missing_file() {
    let repository = Repository::with(&[]);
    symlink("../missing", repository.path(".quorate-accepted")).unwrap();
    symlink("missing", repository.path("quorate.toml")).unwrap();
    let is_refused = |name: &str| Refusal::of(&open(&repository.path(name)).unwrap_err()).is_some();
    assert!(is_refused(".quorate-accepted") && !is_refused("quorate.toml"));
}

#[test]
fn a_member_of_a_go_workspace_that_is_a_link_out_of_the_repository_is_reported() {
    let outside = tempfile::tempdir().unwrap();
    fs::write(outside.path().join("go.mod"), "module demo\n").unwrap();
    let repository = Repository::with(&[("go.work", "go 1.21\nuse ./member\n")]);
    symlink(outside.path(), repository.path("member")).unwrap();
    let found = found(&repository.path(""));
    assert!(found.contains(&"refused go.mod".to_owned()), "{found:?}");
}

#[test]
fn a_gitignore_that_is_a_link_ignores_nothing() {
    let repository = Repository::with(&[("patterns", "build/\n")]);
    repository.write(&[("build/requirements.txt", "demo==1\n")]);
    symlink("patterns", repository.path(".gitignore")).unwrap();
    assert_eq!(found(&repository.path("")), ["demo"]);
    fs::rename(repository.path("patterns"), repository.path(".gitignore")).unwrap();
    repository.write(&[("requirements.txt", "other==1\n")]);
    assert_eq!(found(&repository.path("")), ["other"]);
}

#[test]
fn without_a_repository_only_dependency_files_beside_the_project_are_read() {
    let directory = Repository::with(&[("far.txt", SECRET), ("work/token", SECRET), ("work/notes/token.txt", SECRET)]);
    directory.write(&[("work/base.txt", "a==1\n"), ("work/lib/requirements.txt", "a==1\n")]);
    fs::remove_dir_all(directory.path(".git")).unwrap();
    for (include, expected) in [
        ("../base.txt", "a"),
        ("../lib/requirements.txt", "a"),
        ("../token", "refused token"),
        ("../notes/token.txt", "refused token.txt"),
        ("../../far.txt", "refused far.txt"),
    ] {
        directory.write(&[("work/app/requirements.txt", &format!("-r {include}\n"))]);
        assert_eq!(found(&directory.path("work/app")), [expected]);
    }
    let settings = directory.path("work/app/quorate.toml");
    symlink("../token", &settings).unwrap();
    assert!(Refusal::of(&open_from(&directory.path("work/app"), &settings).unwrap_err()).is_some());
}
