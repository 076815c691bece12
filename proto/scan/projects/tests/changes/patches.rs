//! Patches that npm, Bun, pnpm and Yarn apply to packages. The files of npm 12.2 and Bun 1.5 are shortened from what those clients wrote.

use quorate_lockfile::FILE_BYTES_MAX;
use quorate_projects::project;

use super::{NONE, Repository};

const PATCH_FILE: &str = "patches/@team%2Fa@1.0.0.patch";
const PATCH: &str = "--- a/index.js\n+++ b/index.js\n@@ -1 +1,2 @@\n run();\n+fixed();\n";
const CHANGED: [&str; 1] = ["@team/a 1.0.0>1.0.0"];
const MANIFEST: &str = r#"{"patchedDependencies":{"@team/a@1.0.0":"patches/@team%2Fa@1.0.0.patch"}}"#;

const NPM_PATCH: &str = r#", "patched": { "integrity": "sha512-AAAA", "path": "patches/@team%2Fa@1.0.0.patch" }"#;
const NPM: &str = r#"{ "name": "app", "lockfileVersion": 4, "requires": true, "packages": {
    "": { "name": "app" },
    "node_modules/@team/a": { "version": "1.0.0"PATCHED },
    "node_modules/alias": { "name": "b", "version": "2.0.0" }
} }"#;

const BUN_PATCH: &str = r#""patchedDependencies": {
    "@team/a@1.0.0": "patches/@team%2Fa@1.0.0.patch",
  },"#;
const BUN: &str = r#"{
  "lockfileVersion": 2,
  "configVersion": 1,
  "workspaces": {
    "": {
      "name": "app",
    },
  },
  PATCHED
  "packages": {
    "@team/a": ["@team/a@1.0.0", "", {}, ""],

    "alias": ["b@2.0.0", "", {}, ""],
  }
}"#;

const PNPM: &str = "lockfileVersion: '9.0'
packages:
  '@team/a@1.0.0':
    resolution: {}
snapshots:
  '@team/a@1.0.0(patch_hash=d12e)': {}
";

fn patched(repository: &Repository) -> Vec<String> {
    let items = project(&[repository.path("")], &[]).unwrap().items.into_iter();
    items.filter(|item| item.entry.patched).filter_map(|item| item.entry.name).collect()
}

/// Asserts that the committed patch file counts by its content, apart from its line endings.
fn assert_content_counts(repository: &Repository, patch_file: &str) {
    assert_eq!(patched(repository), ["@team/a"]);
    assert_eq!(repository.changed(""), NONE);
    repository.write(&[(patch_file, &PATCH.replace("fixed", "injected"))]);
    assert_eq!(repository.changed(""), CHANGED);
    let manifest = std::fs::read_to_string(repository.path("package.json")).unwrap_or_else(|_| "{}".to_owned());
    repository.write(&[(patch_file, &PATCH.replace('\n', "\r\n")), ("package.json", &format!("{manifest}\n"))]);
    assert_eq!(repository.changed(""), NONE);
}

#[test]
fn a_new_or_changed_patch_in_the_lock_file_of_npm_or_bun_is_a_change() {
    for (name, lock, patch) in [("package-lock.json", NPM, NPM_PATCH), ("bun.lock", BUN, BUN_PATCH)] {
        let repository = Repository::with(&[(name, &lock.replace("PATCHED", ""))]);
        assert_eq!(patched(&repository), NONE);
        repository.write(&[(name, &lock.replace("PATCHED", patch)), (PATCH_FILE, PATCH)]);
        assert_eq!(repository.changed(""), CHANGED, "{name}");
        repository.commit();
        assert_content_counts(&repository, PATCH_FILE);
    }
}

#[test]
fn another_hash_of_a_patch_in_the_lock_file_of_npm_is_a_change() {
    let lock = NPM.replace("PATCHED", NPM_PATCH);
    let repository = Repository::with(&[("package-lock.json", &lock), (PATCH_FILE, PATCH)]);
    repository.write(&[("package-lock.json", &lock.replace("AAAA", "BBBB"))]);
    assert_eq!(repository.changed(""), CHANGED);
}

#[test]
fn a_patch_that_only_the_manifest_declares_is_a_change() {
    for (name, lock) in [("package-lock.json", NPM), ("bun.lock", BUN)] {
        let repository = Repository::with(&[(name, &lock.replace("PATCHED", "")), ("package.json", "{}"), (PATCH_FILE, PATCH)]);
        let aliased = ["b 2.0.0>2.0.0"];
        for (selector, expected) in [
            ("@team/a@1.0.0", &CHANGED[..]),
            ("@team/a@^1", &CHANGED),
            ("@team/a", &CHANGED),
            ("@team/a@1.0.1", &NONE),
            ("b@2.0.0", &aliased),
            ("alias", &aliased),
        ] {
            repository.write(&[("package.json", &MANIFEST.replace("@team/a@1.0.0", selector))]);
            assert_eq!(repository.changed(""), expected, "{name}: {selector}");
        }
    }
}

#[test]
fn the_patch_files_of_pnpm_and_yarn_count_too() {
    let in_manifest = format!(r#"{{"pnpm":{MANIFEST}}}"#);
    let in_workspace = format!("patchedDependencies:\n  '@team/a@1.0.0': {PATCH_FILE}\n");
    for (name, declaration) in [("package.json", in_manifest), ("pnpm-workspace.yaml", in_workspace)] {
        assert_content_counts(&Repository::with(&[("pnpm-lock.yaml", PNPM), (name, &declaration), (PATCH_FILE, PATCH)]), PATCH_FILE);
    }
    for selector in ["~/app/a.patch::version=1.0.0", "optional!builtin<compat/a>&./a.patch::version=1.0.0&locator=app%40workspace%3Aapp"] {
        let resolution = format!("@team/a@patch:@team/a@npm%3A1.0.0#{selector}");
        let lock = format!("__metadata:\n  version: 8\n\"{resolution}\":\n  version: 1.0.0\n  resolution: \"{resolution}\"\n");
        assert_content_counts(&Repository::with(&[("yarn.lock", &lock), ("app/a.patch", PATCH)]), "app/a.patch");
    }
}

#[test]
fn a_patch_or_a_declaration_that_cannot_be_read_is_a_change() {
    let repository = Repository::with(&[("bun.lock", &BUN.replace("PATCHED", BUN_PATCH))]);
    repository.write(&[("package.json", &format!("// A comment.\n{MANIFEST}"))]);
    assert_eq!(repository.changed("bun.lock"), ["unread package.json"]);
    repository.write(&[("package.json", "{}"), (PATCH_FILE, &" ".repeat(FILE_BYTES_MAX + 1))]);
    assert_eq!(repository.changed("bun.lock"), CHANGED);
}

#[test]
fn a_changed_manifest_does_not_report_the_unread_entries_of_an_unchanged_lock_file() {
    let lock = NPM.replace("PATCHED", NPM_PATCH).replace("\"2.0.0\"", "2");
    let repository = Repository::with(&[("package-lock.json", &lock), ("package.json", "{}"), (PATCH_FILE, PATCH)]);
    repository.write(&[("package.json", r#"{"private":true}"#)]);
    let changes = repository.changes("");
    assert!(changes.project.items.is_empty() && changes.unread.len() == 1, "{changes:?}");
}

#[test]
fn a_crate_is_patched_if_the_projects_cargo_settings_may_replace_it_with_a_directory() {
    let lock = "version = 3\n[[package]]\nname = 'a'\nversion = '1.0.0'\nsource = 'sparse+https://registry.example/'\n";
    let mirror = "[source.crates-io]\nreplace-with = 'other'\n[source.other]\nregistry = 'sparse+https://registry.example/'\n";
    for (path, settings, is_patched) in [
        ("app/.cargo/config.toml", "[alias]\nx = 'run'", false),
        ("app/.cargo/config.toml", mirror, false),
        ("app/.cargo/config.toml", &mirror.replace("registry =", "directory ="), true),
        ("app/.cargo/config.toml", "not TOML", true),
        (".cargo/config", "paths = ['copy']", true),
    ] {
        let repository = Repository::with(&[("app/Cargo.lock", lock)]);
        repository.write(&[(path, settings)]);
        assert_eq!(patched(&repository).len(), usize::from(is_patched), "{settings}");
        for root in ["", "app", "app/Cargo.lock"] {
            assert_eq!(repository.changed(root).len(), usize::from(is_patched), "{root}: {settings}");
        }
    }
}

#[test]
fn a_go_module_is_patched_if_the_project_has_a_vendor_directory() {
    let repository = Repository::with(&[("go.mod", "module app\ngo 1.20\nrequire git.example/a v1.0.0\n"), ("vendor", "")]);
    assert_eq!(patched(&repository).len(), 0);
    let repository = Repository::with(&[("go.mod", "module app\ngo 1.20\nrequire git.example/a v1.0.0\n")]);
    repository.write(&[("vendor/modules.txt", "# git.example/a v1.0.0\n")]);
    assert_eq!((patched(&repository).len(), repository.changed("").len()), (1, 1));
}
