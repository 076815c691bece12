//! Changes that can decide what is installed although they add no package to a lock file.

use serde_json::json;

use super::{NONE, Repository};

fn npm_lock(version: &str, more: &str) -> String {
    format!(r#"{{"lockfileVersion": 3, "packages": {{"node_modules/lib": {{"version": "{version}"{more}}}}}}}"#)
}

fn pnpm_lock(project: &str, key: &str, resolution: &str) -> String {
    format!("lockfileVersion: '9.0'\nimporters:\n  {project}: {{}}\npackages:\n  {key}:\n    resolution: {{{resolution}}}\n")
}

/// Returns whether changing the file at `path` is reported, in a project with these further `files`.
fn is_reported(files: &[(&str, &str)], path: &str, before: &str, after: &str) -> bool {
    let repository = Repository::with(&[files, &[(path, before)]].concat());
    repository.write(&[(path, after)]);
    let items = repository.changes("").project.items;
    assert!(items.iter().all(|item| item.file.ends_with(path) && item.entry.reviewable_digest().is_some()), "{items:?}");
    !items.is_empty()
}

#[test]
fn only_the_settings_that_choose_sources_patches_or_hooks_count() {
    let lock = npm_lock("1.2.0", "");
    for (path, before, after, counts) in [
        (".npmrc", "", "save-exact=true\nfund = false\npublic-hoist-pattern[]=*\n//registry.example/:_authToken=${TOKEN}", false),
        (".npmrc", "registry=https://registry.example/\n", "# ours\r\nregistry = https://registry.example/\r\n", false),
        (".npmrc", "", "@corp:registry=https://registry.example/", true),
        (".npmrc", "registry=https://registry.example/", "", true),
        (".npmrc", "[off]\ngit=./run", "git=./run", true),
        (".npmrc", "", "regi${NOTHING?}stry=https://registry.example/", true),
        ("web/.yarnrc", "", "yarn-path \"./run.js\"", true),
        (".yarnrc.yml", "", "nodeLinker: node-modules\nenableGlobalCache: false", false),
        (".yarnrc.yml", "", "plugins:\n  - path: a.cjs", true),
        (".yarn/plugins/@yarnpkg/a.cjs", "one()", "two()", true),
        (".pnpmfile.cjs", "one()", "two()", true),
        ("pnpm-workspace.yaml", "", "packages: [a]\nminimumReleaseAge: 5\nallowBuilds: {url-parse: true}", false),
        ("pnpm-workspace.yaml", "", "pnpmfile: a.cjs", true),
        ("bunfig.toml", "", "[install]\nexact = true", false),
        ("bunfig.toml", "", "[install.scopes]\ncorp = 'https://registry.example/'", true),
        (".cargo/config.toml", "", "[alias]\nsource = 'run'", false),
        (".cargo/config.toml", "", "[build]\nrustc-wrapper = './run'", true),
        ("pyproject.toml", "", "[tool.poetry.urls]\na = 'b'\n[tool.uv]\npackage = false", false),
        ("pyproject.toml", "", "[[tool.uv.index]]\nurl = 'https://registry.example/'", true),
        ("pip.conf", "[global]\nfind-links =\n  a", "[global]\nfind-links =\n  b", true),
        ("uv.toml", "", "not TOML", true),
    ] {
        assert_eq!(is_reported(&[("package-lock.json", &lock)], path, before, after), counts, "{path}: {after}");
    }
}

#[test]
fn only_tracked_settings_count_and_also_above_the_searched_directory() {
    let repository = Repository::with(&[("web/package-lock.json", &npm_lock("1.2.0", ""))]);
    repository.write(&[(".npmrc", "registry=https://registry.example/")]);
    assert_eq!([repository.changed(""), repository.changed("web")], [NONE; 2]);
    repository.git(&["add", ".npmrc"]);
    for root in ["web", "web/package-lock.json"] {
        assert_eq!(repository.changed(root), ["unread .npmrc"]);
    }
}

#[test]
fn a_package_json_counts_if_its_lock_file_does_not_have_what_it_requires() {
    let lock = npm_lock("1.2.0", "");
    let before = json!({ "dependencies": { "lib": "^1.0.0" } });
    for (more, counts, counts_without_lock) in [
        (json!({ "version": "2.0.0", "scripts": { "patch": "true" } }), false, false),
        (json!({ "dependencies": { "lib": "^1.2.0" } }), false, true),
        (json!({ "overrides": { "absent": "1.0.0", "lib": "$lib" } }), false, true),
        (json!({ "packageManager": "pnpm@9.0.0" }), false, true),
        (json!({ "dependencies": { "lib": "1.2.1" } }), true, true),
        (json!({ "dependencies": { "lib": "npm:other@1.2.0" } }), true, true),
        (json!({ "dependencies": { "lib": "https://files.example/lib.tgz" } }), true, true),
        (json!({ "overrides": { "parent": { "lib": { ".": "1.2.1" } } } }), true, true),
        (json!({ "pnpm": { "overrides": { "parent>lib@>=1": "1.2.1" } } }), true, true),
        (json!({ "resolutions": { "**/lib": "npm:other@1" } }), true, true),
        (json!({ "packageManager": "pnpm@https://files.example/pnpm.tgz" }), true, true),
    ] {
        let mut after = before.clone();
        after.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let (before, after) = (before.to_string(), after.to_string());
        assert_eq!(is_reported(&[("package-lock.json", &lock)], "package.json", &before, &after), counts, "{more}");
        assert_eq!(is_reported(&[], "package.json", &before, &after), counts_without_lock, "{more}");
    }
}

#[test]
fn manifests_of_cargo_and_python_count_in_the_same_way() {
    let cargo = "version = 3\n[[package]]\nname = 'lib'\nversion = '1.2.0'\nsource = 'sparse+https://registry.example/'\n";
    let locks = [("Cargo.lock", cargo), ("requirements.txt", "my_lib==1.2.0\n")];
    for (path, form, before, after, counts) in [
        ("Cargo.toml", "[dependencies]\nlib = X", "'1'", "{ version = '1.1', features = ['a'] }", false),
        ("Cargo.toml", "[dependencies]\nlib = X", "'1'", "'1.2.1'", true),
        ("Cargo.toml", "[dependencies]\nlib = X", "'1'", "{ git = 'https://git.example/lib' }", true),
        ("pyproject.toml", "[project]\ndependencies = ['X']", "my-lib", "My.Lib[a] >=1.1, <2", false),
        ("pyproject.toml", "[project]\ndependencies = ['X']", "my-lib", "my-lib==1.2.1; os_name == \"posix\"", true),
        ("pyproject.toml", "[project]\ndependencies = ['X']", "my-lib", "my-lib @ https://files.example/a.whl", true),
    ] {
        assert_eq!(is_reported(&locks, path, &form.replace('X', before), &form.replace('X', after)), counts, "{after}");
    }
}

#[test]
fn a_changed_entry_with_a_key_that_cannot_be_checked_is_named() {
    let repository = Repository::with(&[("package-lock.json", &npm_lock("1.2.0", r#", "bin": {"lib": "./cli.js"}"#))]);
    for (version, more, expected) in [
        ("1.2.0", r#", "bin": {"lib": "cli.js"}, "license": "MIT""#, &NONE[..]),
        ("1.3.0", r#", "bin": {"other": "cli.js"}"#, &["lib 1.2.0>1.3.0"]),
        ("1.2.0", r#", "bin": {"node": "cli.js"}"#, &["unread package-lock.json", "lib 1.2.0>1.2.0"]),
        ("1.2.0", r#", "gypfile": true"#, &["unread package-lock.json", "lib 1.2.0>1.2.0"]),
    ] {
        repository.write(&[("package-lock.json", &npm_lock(version, more))]);
        assert_eq!(repository.changed(""), expected, "{more}");
    }
}

#[test]
fn files_outside_of_a_sparse_checkout_are_read_from_git() {
    let manifest = r#"{"dependencies": {"lib": "1"}}"#;
    let repository = Repository::with(&[("web/package-lock.json", &npm_lock("1.2.0", "")), ("web/package.json", manifest)]);
    repository.write(&[("web/package-lock.json", &npm_lock("1.2.1", "")), ("web/.npmrc", "git=./run")]);
    repository.git(&["add", "--all"]);
    repository.git(&["sparse-checkout", "set", "--cone", "tools"]);
    assert!(!repository.path("web/package-lock.json").exists());
    assert_eq!(repository.changed(""), ["lib 1.2.0>1.2.1", "unread .npmrc"]);
}

#[test]
fn pnpm_s_branch_lock_files_named_registries_and_runtimes_are_read() {
    let runtime =
        |hash: &str| format!("type: variations, variants: [{{resolution: {{url: 'https://files.example/a', integrity: {hash}}}}}]");
    let repository = Repository::with(&[
        ("pnpm-lock.yaml", &pnpm_lock(".", "node@runtime:24.1.0", &runtime("a"))),
        ("pnpm-workspace.yaml", "namedRegistries:\n  work: https://work.example/npm/\n"),
    ]);
    repository.write(&[
        ("pnpm-lock.yaml", &pnpm_lock(".", "node@runtime:24.1.0", &runtime("b"))),
        ("pnpm-lock.feature.yaml", &pnpm_lock(".", "lib@work:1.2.1", "")),
    ]);
    let items = repository.changes("").project.items;
    let [lib, node] = items.as_slice() else { panic!("{items:?}") };
    assert_eq!((lib.entry.version.as_deref(), lib.entry.private_host()), (Some("1.2.1"), Some("work.example")));
    assert_eq!(node.entry.location.as_deref(), Some("https://files.example/a"));
}

#[test]
fn a_workspace_s_lock_file_counts_for_a_member_that_has_a_stale_one() {
    let (workspace, stale) = (pnpm_lock("web", "lib@1.2.1", "") + "# npm:lib@next\n", npm_lock("1.2.0", ""));
    let locks = [("pnpm-lock.yaml", workspace.as_str()), ("web/package-lock.json", &stale)];
    let after = json!({ "dependencies": { "lib": "1.2.1", "alias": "npm:lib@next" } }).to_string();
    assert!(!is_reported(&locks, "web/package.json", "{}", &after));
}

#[test]
fn the_lock_file_of_rush_stands_for_its_projects() {
    let lock = pnpm_lock("../../apps/web", "lib@1.2.0", "");
    let manifest = |range: &str| json!({ "dependencies": { "lib": range } }).to_string();
    for path in ["common/config/rush/pnpm-lock.yaml", "common/config/subspaces/default/pnpm-lock.yaml"] {
        for (range, counts) in [("^1.1.0", false), ("1.2.1", true)] {
            assert_eq!(is_reported(&[(path, &lock)], "apps/web/package.json", &manifest("1"), &manifest(range)), counts, "{path} {range}");
        }
    }
}

#[test]
fn the_lock_file_of_yarn_6_is_read() {
    let lock = |resolution: &str| {
        let entry = json!({ "checksum": null, "resolution": { "resolution": resolution, "version": "1.2.0", "dependencies": {} } });
        json!({ "__metadata": { "version": 9 }, "entries": { "lib@npm:^1.0.0": entry } }).to_string()
    };
    let repository = Repository::with(&[("yarn.lock", &lock("lib@npm:1.2.0"))]);
    for (resolution, expected) in [
        ("lib@npm:1.2.1", "lib 1.2.0>1.2.1"),
        ("lib@npm:other@1.2.0", "other >1.2.0"),
        ("lib@npm:lib@1.2.0#https://files.example/a.tgz", "lib 1.2.0>1.2.0"),
    ] {
        repository.write(&[("yarn.lock", &lock(resolution))]);
        assert_eq!(repository.changed(""), [expected]);
    }
}
