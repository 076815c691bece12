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
fn every_setting_counts_unless_it_is_known_to_be_harmless() {
    let pnpm = "lockfileVersion: '9.0'\nimporters: {}\n";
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
        ("pyproject.toml", "[build-system]\nrequires = ['ours>=1']", "[build-system]\nrequires = ['Ours>=2', 'flit_core<4']", false),
        ("pyproject.toml", "", "[build-system]\nrequires = ['hatchling', 'other']", true),
        ("pyproject.toml", "", "[build-system]\nrequires = 'other'", true),
        ("pyproject.toml", "", "[build-system]\nrequires = ['hatchling @ https://files.example/a.whl']", true),
        ("pip.conf", "[global]\nfind-links =\n  a", "[global]\nfind-links =\n  b", true),
        ("uv.toml", "", "not TOML", true),
        ("uv.toml", "exclude-dependencies = ['lib']", "", true),
        (".npmrc", "", "setting-of-next-year=true", true),
        (".cargo/config.toml", "", "[resolver]\nlockfile-path = 'target/Cargo.lock'", true),
        ("uv.toml", "", "override-dependencies = [{ package = { name = 'lib' }, dependencies = ['other'] }]", true),
        ("uv.toml", "sources = { lib = { index = 'ours' } }", "", true),
        ("uv.lock", "version = 1", "version = 1\n[options]\nfork-strategy = 'fewest'", true),
        ("uv.lock", "version = 1", "version = 1\nrevision = 3", false),
        ("package.json", "{}", r#"{"pnpm": {"configDependencies": {"hooks": "1.0.0+sha512-AAAA"}}}"#, true),
        ("package.json", "{}", r#"{"onlyNodeParses": 1e999, "pnpm": {"configDependencies": {"hooks": "1"}}}"#, true),
        ("package.json", "{}", r#"{"pnpm": {"onlyBuiltDependencies": ["lib"]}, "jest": {}}"#, false),
        ("web/pnpm-lock.yaml", pnpm, &format!("{pnpm}nextYear: 1"), true),
        ("web/pnpm-lock.yaml", pnpm, &format!("{pnpm}settings: {{nextYear: 1}}"), true),
        ("web/pnpm-lock.yaml", pnpm, &format!("{pnpm}settings: {{autoInstallPeers: true}}"), false),
        ("web/pnpm-lock.topic.yaml", pnpm, &format!("{pnpm}nextYear: 1"), true),
        ("web/bun.lock", r#"{"lockfileVersion": 1,}"#, r#"{"lockfileVersion": 1, "nextYear": 1,}"#, true),
        ("web/bun.lock", r#"{"lockfileVersion": 1,}"#, r#"{"lockfileVersion": 1, "configVersion": 1, "workspaces": {},}"#, false),
        ("package-lock.json", &lock, &lock.replacen('{', r#"{"nextYear": 1,"#, 1), true),
        ("package-lock.json", &lock, &lock.replacen('{', r#"{"name": "app", "requires": true,"#, 1), false),
        (".env", "", "REGISTRY=images.example", false),
        (".env", "", "export BUN_CONFIG_REGISTRY=https://registry.example/", true),
    ] {
        assert_eq!(is_reported(&[("package-lock.json", &lock)], path, before, after), counts, "{path}: {after}");
    }
}

#[test]
fn an_unread_file_beside_a_manifest_counts_if_it_is_named_like_a_lock_file_or_a_client() {
    let files = [("package.json", "{}"), ("package-lock.json", &npm_lock("1.2.0", ""))];
    for path in ["aube-lock.yaml", "Other.LOCK", ".npm-extension.mjs", "package.yaml", "yarn.config.cjs", ".pnp.cjs", ".yarn/cache/lib.zip"]
    {
        assert!(is_reported(&files, path, "one", "two"), "{path}");
    }
    for path in [".npmignore", "lock.js", "block.json", "bundle.json", "package.md", "docs/aube-lock.yaml"] {
        assert!(!is_reported(&files, path, "one", "two"), "{path}");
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
        (
            json!({ "peerDependencies": { "lib": "2", "other": "1" }, "peerDependenciesMeta": { "other": { "optional": true } } }),
            false,
            true,
        ),
        (json!({ "peerDependencies": { "other": "1" } }), true, true),
        (json!({ "peerDependencies": { "twin": "npm:lib@1" } }), true, true),
        (json!({ "pnpm": { "packageExtensions": { "lib": { "dependencies": { "other": "1" } } } } }), true, true),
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
fn a_version_that_only_other_packages_get_does_not_cover_a_direct_dependency() {
    let packages = json!({ "node_modules/lib": { "version": "2.0.0" }, "node_modules/a/node_modules/lib": { "version": "1.2.0" } });
    let npm = json!({ "lockfileVersion": 3, "packages": packages }).to_string();
    let entry =
        |key, version| format!("{key}:\n  version \"{version}\"\n  resolved \"https://registry.example/lib/-/lib-{version}.tgz\"\n");
    let yarn = &*format!("# yarn lockfile v1\n{}{}", entry("lib@^1.0.0-0", "1.2.0"), entry("lib@2, lib@^2.0.0", "2.0.0"));
    let requiring = |dependencies| json!({ "dependencies": dependencies }).to_string();
    for lock in [("package-lock.json", npm.as_str()), ("yarn.lock", yarn)] {
        for (after, counts) in
            [(json!({ "lib": "^2.0.0" }), false), (json!({ "lib": "^1.0.0" }), true), (json!({ "lib": "2", "twin": "npm:lib@2" }), true)]
        {
            let before = requiring(json!({ "lib": "2" }));
            assert_eq!(is_reported(&[lock], "package.json", &before, &requiring(after.clone())), counts, "{}: {after}", lock.0);
        }
    }
}

#[test]
fn a_member_of_a_yarn_1_workspace_may_depend_on_the_version_that_its_sibling_has() {
    let files = [("yarn.lock", "# yarn lockfile v1\n"), ("core/package.json", r#"{"name": "core", "version": "1.0.0"}"#)];
    for (range, counts) in [("^1.0.0", false), ("^2.0.0", true)] {
        let after = json!({ "dependencies": { "core": range } }).to_string();
        assert_eq!(is_reported(&files, "app/package.json", "{}", &after), counts, "{range}");
    }
}

#[test]
fn a_lock_file_counts_if_it_no_longer_answers_a_dependency() {
    let npm = json!({ "lockfileVersion": 3, "packages": {
        "node_modules/lib": { "version": "1.2.0", "dependencies": { "core": "VERSION" } },
        "node_modules/core": { "version": "1.0.0" },
    } });
    let pnpm = pnpm_lock(".", "core@1.0.0", "integrity: a") + "snapshots:\n  core@1.0.0:\n    dependencies:\n      core: VERSION\n";
    let yarn = "__metadata:\n  version: 8\n\"core@npm:1.0.0\":\n  version: 1.0.0\n  resolution: \"core@npm:1.0.0\"\n  dependencies:\n    core: \"npm:VERSION\"\n";
    let overriding = [("package.json", r#"{"overrides": {"core": "1.0.0"}}"#)];
    for (path, form) in [("package-lock.json", npm.to_string()), ("pnpm-lock.yaml", pnpm), ("yarn.lock", yarn.to_owned())] {
        let [answered, open] = ["1.0.0", "1.0.1"].map(|version| form.replace("VERSION", version));
        assert!(is_reported(&[], path, &answered, &open), "{path}");
        assert!(!is_reported(&[], path, &open, &format!("{open}\n")), "{path}");
        // pnpm records what an override has chosen.
        assert_eq!(is_reported(&overriding, path, &answered, &open), path == "pnpm-lock.yaml", "{path}");
    }
}

#[test]
fn a_direct_dependency_of_pnpm_needs_both_its_package_and_its_snapshot() {
    let (package, snapshot) = ("lib@1.2.0: {resolution: {integrity: a}}", "lib@1.2.0(peer@1.0.0): {}");
    let project = "{devDependencies: {lib: {specifier: ^1.0.0, version: 1.2.0(peer@1.0.0)}}}";
    let lock = format!("lockfileVersion: '9.0'\nimporters:\n  .: {project}\npackages: {{{package}}}\nsnapshots: {{{snapshot}}}\n");
    for (lost, counts) in [("specifier: ^1.0.0, ", false), (package, true), (snapshot, true)] {
        let repository = Repository::with(&[("pnpm-lock.yaml", &lock)]);
        repository.write(&[("pnpm-lock.yaml", &lock.replace(lost, ""))]);
        assert_eq!(repository.changed("").contains(&"unread pnpm-lock.yaml".to_owned()), counts, "{lost}");
    }
}

#[test]
fn a_manifest_counts_if_only_its_lock_file_changes() {
    let manifest = ("package.json", r#"{"dependencies": {"lib": "1"}}"#);
    let nested = npm_lock("1.2.0", "").replace("node_modules/", "node_modules/a/node_modules/");
    for change in [("package-lock.json", nested.as_str()), ("npm-shrinkwrap.json", r#"{"lockfileVersion": 3, "packages": {}}"#)] {
        let repository = Repository::with(&[manifest, ("package-lock.json", &npm_lock("1.2.0", ""))]);
        repository.write(&[change]);
        assert_eq!(repository.changed(""), ["unread package.json"], "{}", change.0);
    }
}

#[test]
fn a_directory_counts_once_a_manifest_installs_it() {
    let example = ("examples/a/package.json", r#"{"dependencies": {"other": "1"}}"#);
    for (manifest, expected) in [
        (json!({ "workspaces": ["./examples/*"] }), &["unread package.json"][..]),
        (json!({ "dependencies": { "a": "file:examples/b/../a" } }), &["unread package.json"]),
        (json!({ "workspaces": ["examples/*", "!examples/a"] }), &NONE),
    ] {
        let lock = npm_lock("1.2.0", "").replace("/lib", "/a");
        let repository = Repository::with(&[example, ("package.json", "{}"), ("package-lock.json", &lock)]);
        repository.write(&[("package.json", &manifest.to_string())]);
        assert_eq!(repository.changed(""), expected, "{manifest}");
    }
}

#[test]
fn an_address_in_a_comment_covers_nothing() {
    let repository = Repository::with(&[("package.json", "{}"), ("pnpm-lock.yaml", &pnpm_lock(".", "lib@1.2.0", "integrity: a"))]);
    let address = "https://files.example/lib.tgz";
    let lock = pnpm_lock(".", "lib@1.2.0", "integrity: a").replace("packages:", &format!("packages: # {address}"));
    repository.write(&[("package.json", &json!({ "dependencies": { "lib": address } }).to_string()), ("pnpm-lock.yaml", &lock)]);
    assert_eq!(repository.changed(""), ["unread package.json"]);
}

#[test]
fn a_new_extra_counts_for_uv() {
    let uv = "version = 1\n[[package]]\nname = 'lib'\nversion = '1.2.0'\nsource = { registry = 'https://registry.example/' }\n";
    let [before, after] = ["lib", "lib[socks]"].map(|line| format!("[project]\ndependencies = ['{line}']"));
    assert!(is_reported(&[("uv.lock", uv)], "pyproject.toml", &before, &after));
}

#[test]
fn a_local_package_covers_only_a_dependency_that_leads_to_it() {
    let cargo = [
        ("Cargo.lock", "version = 3\n[[package]]\nname = 'lib'\nversion = '1.2.0'\n"),
        ("lib/Cargo.toml", "[package]\nname = 'lib'\nversion = '1.2.0'"),
    ];
    let local = "[dependencies]\nlib = { path = 'lib', version = '1' }";
    assert!(is_reported(&cargo, "Cargo.toml", local, "[dependencies]\nlib = '1'"));
    assert!(!is_reported(&cargo, "Cargo.toml", local, "[dependencies]\nlib = '1'\n[patch.crates-io]\nlib = { path = 'lib' }"));

    assert!(is_reported(&cargo, "Cargo.toml", local, "[dependencies]\nlib = '0.4'\n[patch.crates-io]\nlib = { path = 'lib' }"));

    let uv = [("uv.lock", "version = 1\n[[package]]\nname = 'lib'\nversion = '1.2.0'\nsource = { directory = 'lib' }\n")];
    let requiring = "[project]\ndependencies = ['lib']\n";
    assert!(is_reported(&uv, "pyproject.toml", &format!("{requiring}[tool.uv.sources]\nlib = {{ path = 'lib' }}"), requiring));

    let lock =
        "lockfileVersion: '9.0'\nimporters:\n  .:\n    dependencies:\n      lib:\n        specifier: ^1.1.0\n        version: link:lib\n";
    let pnpm = [("pnpm-lock.yaml", lock), ("lib/package.json", r#"{"name": "lib", "version": "1.2.0"}"#)];
    let [before, linked, other] =
        ["workspace:^1.0.0", "^1.1.0", "^1.0.0"].map(|range| json!({ "dependencies": { "lib": range } }).to_string());
    assert!(!is_reported(&pnpm, "package.json", &before, &linked));
    assert!(is_reported(&pnpm, "package.json", &before, &other));
    let old = "lockfileVersion: 5.3\nimporters:\n  .:\n    specifiers:\n      lib: ^1.1.0\n    dependencies:\n      lib: link:lib\n";
    assert!(!is_reported(&[("pnpm-lock.yaml", old), pnpm[1]], "package.json", &before, &linked));
}

#[test]
fn only_an_override_that_the_client_reads_replaces_a_requirement() {
    let lock = pnpm_lock(".", "lib@1.2.0", "integrity: a");
    for (overrides, counts) in
        [(json!({ "pnpm": { "overrides": { "lib": "1.2.0" } } }), false), (json!({ "overrides": { "lib": "1.2.0" } }), true)]
    {
        let mut after = overrides.clone();
        after["dependencies"] = json!({ "lib": "2.0.0" });
        assert_eq!(is_reported(&[("pnpm-lock.yaml", &lock)], "package.json", "{}", &after.to_string()), counts, "{overrides}");
    }
    let yarn = [("yarn.lock", "__metadata:\n  version: 8\n\"lib@npm:1.2.0\":\n  version: 1.2.0\n  resolution: \"lib@npm:1.2.0\"\n")];
    assert!(is_reported(&yarn, "package.json", "{}", r#"{"resolutions": {"lib": "^1.2.0"}}"#));
}

#[test]
fn a_requirement_for_a_python_that_the_project_does_not_support_needs_no_entry() {
    let form = "[project]\nrequires-python = '>=3.11'\ndependencies = ['other; python_version < \"X\"']";
    for (version, counts) in [("3.11", false), ("3.12", true)] {
        assert_eq!(
            is_reported(&[("requirements.txt", "lib==1.2.0")], "pyproject.toml", "", &form.replace('X', version)),
            counts,
            "{version}"
        );
    }
}

#[test]
fn an_override_counts_if_the_lock_file_cannot_be_read() {
    let locks = [("package-lock.json", r#"{"lockfileVersion": 99}"#)];
    assert!(is_reported(&locks, "package.json", "{}", r#"{"overrides": {"lib": "1.2.1"}}"#));
}

#[test]
fn every_lock_format_names_a_new_key_that_is_not_known() {
    let package = "name = 'lib'\nversion = '1.2.0'\n";
    let source = "source = { registry = 'https://registry.example/simple' }";
    let cargo_source = "source = 'sparse+https://registry.example/'";
    for (path, form) in [
        ("Cargo.lock", format!("version = 3\n[[package]]\n{package}{cargo_source}\nKEY = []")),
        ("uv.lock", format!("version = 1\n[[package]]\n{package}{source}\nKEY = []")),
        ("poetry.lock", format!("[[package]]\n{package}KEY = []")),
        ("pdm.lock", format!("[[package]]\n{package}KEY = []")),
        ("pylock.toml", format!("lock-version = '1.0'\n[[packages]]\n{package}KEY = []")),
        ("Pipfile.lock", json!({ "_meta": {}, "default": { "lib": { "version": "==1.2.0", "KEY": [] } } }).to_string()),
        ("bun.lock", json!({ "lockfileVersion": 1, "packages": { "lib": ["lib@1.2.0", "", { "KEY": [] }, ""] } }).to_string()),
    ] {
        let repository = Repository::with(&[(path, &form.replace("KEY", "dependencies"))]);
        repository.write(&[(path, &form.replace("KEY", "extras"))]);
        assert_eq!(repository.changed(""), NONE, "{path}");
        repository.write(&[(path, &form.replace("KEY", "hook"))]);
        assert!(repository.changed("").contains(&format!("unread {path}")), "{path}");
    }
}

#[test]
fn an_entry_counts_if_its_client_could_install_another_version() {
    let yarn = "# yarn lockfile v1\nlib@^1.0.0:\n  version \"1.2.0\"\n  resolved \"https://registry.example/lib/-/lib-1.2.0.tgz\"\n";
    let pnpm = "lockfileVersion: '9.0'\npackages: {lib@1.2.0: {resolution: {}}}\nsnapshots: {lib@1.2.0: {}}";
    for (path, before, after) in [
        ("yarn.lock", yarn, yarn.replace("  resolved", "  # resolved")),
        ("yarn.lock", yarn, yarn.replace("https://registry.example/lib/-/lib-1.2.0.tgz", "")),
        ("pnpm-lock.yaml", pnpm, pnpm.replace("lib@1.2.0: {}", "lib@1.2.0: {version: 1.2.1}")),
        ("pnpm-lock.yaml", pnpm, pnpm.replace("lib@1.2.0: {}", "lib@1.2.0: {id: lib@1.2.1}")),
        ("pnpm-lock.yaml", pnpm, pnpm.replace("lib@1.2.0: {}", "lib@1.2.0(x)y: {}")),
    ] {
        let repository = Repository::with(&[(path, before)]);
        repository.write(&[(path, &after)]);
        assert_ne!(repository.changed(""), NONE, "{after}");
    }
}

#[test]
fn settings_that_a_sparse_checkout_leaves_out_have_not_been_removed() {
    let repository = Repository::with(&[("web/package-lock.json", &npm_lock("1.2.0", "")), (".cargo/config.toml", "paths = ['a']")]);
    repository.git(&["sparse-checkout", "set", "--cone", "web"]);
    assert_eq!(repository.changed("web"), NONE);
}

#[test]
fn manifests_of_cargo_and_python_count_in_the_same_way() {
    let cargo = "version = 3\n[[package]]\nname = 'lib'\nversion = '1.2.0'\nsource = 'registry+https://registry.example/crates.io-index'\n";
    let locks = [("Cargo.lock", cargo), ("requirements.txt", "my_lib==1.2.0\n")];
    for (path, form, before, after, counts) in [
        ("Cargo.toml", "[dependencies]\nlib = X", "'1'", "{ version = '1.1', default-features = false }", false),
        ("Cargo.toml", "[dependencies]\nlib = X", "'1'", "{ version = '1', registry = 'other' }", true),
        ("Cargo.toml", "[dependencies]\nlib = X", "'1'", "'1.2.1'", true),
        ("cargo.toml", "[dependencies]\nlib = X", "'1'", "'1.2.1'", true),
        ("Cargo.toml", "[dependencies]\nlib = X", "'1'", "{ git = 'https://git.example/lib' }", true),
        ("pyproject.toml", "[project]\ndependencies = ['X']", "my-lib", "My.Lib >=1.1, <2", false),
        ("pyproject.toml", "[project]\ndependencies = ['X']", "my-lib", "my-lib==1.2.1; os_name == \"posix\"", true),
        ("uv.toml", "constraint-dependencies = ['X']", "my-lib", "my-lib<1.2", true),
        ("uv.toml", "override-dependencies = ['X']", "my-lib", "absent==1", false),
        ("uv.toml", "X", "", "exclude-newer = '2024-01-01'", true),
        ("uv.toml", "override-dependencies = ['X']", "my-lib", "my-lib==1.2.1", true),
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
    let (workspace, stale) = (pnpm_lock("web", "lib@1.2.1", "") + "aliases: [npm:lib@next]\n", npm_lock("1.2.0", ""));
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

#[test]
fn dynamic_dependencies_count_like_any_others() {
    let lock = ("requirements.txt", "lib==1.2.0");
    let dynamic = "[project]\ndynamic = ['dependencies']\n";
    assert!(is_reported(&[lock], "pyproject.toml", "[project]\ndependencies = ['lib']", dynamic));
    let in_table = |lines: &str| format!("{dynamic}[tool.hatch.metadata.hooks.uv-dynamic-versioning]\ndependencies = {lines}");
    for (lines, counts) in [("['lib>=1']", false), ("['other']", true), ("['lib']\n[tool.hatch.metadata.hooks.custom]", true)] {
        assert_eq!(is_reported(&[lock], "pyproject.toml", &in_table("['lib']"), &in_table(lines)), counts, "{lines}");
    }
    let manifest = format!("{dynamic}[tool.setuptools.dynamic]\ndependencies = {{ file = ['deps.list'] }}");
    for (list, expected) in [
        ("# Ours.\nlib>=1\n", &NONE[..]),
        ("lib\nother\n", &["unread pyproject.toml"]),
        ("lib\n-r more.list\n", &["unread pyproject.toml"]),
    ] {
        let repository = Repository::with(&[lock, ("pyproject.toml", &manifest), ("deps.list", "lib\n")]);
        repository.write(&[("deps.list", list)]);
        assert_eq!(repository.changed(""), expected, "{list}");
    }
}

#[test]
fn removing_an_override_counts_while_the_lock_file_records_it() {
    let pnpm = pnpm_lock(".", "lib@1.2.0", "integrity: a") + "overrides:\n  lib: 1.2.0\n";
    assert!(is_reported(&[("pnpm-lock.yaml", &pnpm)], "package.json", r#"{"pnpm": {"overrides": {"lib": "1.2.0"}}}"#, "{}"));

    let uv = [("uv.lock", "version = 1\n[manifest]\noverrides = [{ name = 'lib', marker = \"os_name == 'none'\" }]\n")];
    let overriding = |line: &str| format!("[tool.uv]\noverride-dependencies = [\"{line}\"]");
    assert!(!is_reported(&uv, "pyproject.toml", "", &overriding("Lib; os_name=='none'")));
    assert!(is_reported(&uv, "pyproject.toml", &overriding("lib; os_name=='none'"), &overriding("lib")));
}

#[test]
fn a_version_from_a_catalog_counts_where_a_manifest_uses_it() {
    let lock = pnpm_lock(".", "lib@1.2.0", "integrity: a");
    let catalogs = "catalog: {lib: 1.2.0}\ncatalogs: {old: {lib: 1.1.0}}";
    let using = |spec: &str| json!({ "dependencies": { "lib": spec } }).to_string();
    for (change, counts) in [
        (("pnpm-workspace.yaml", "catalog: {lib: 1.1.0}"), true),
        (("pnpm-workspace.yaml", "catalog: {lib: 1.1.0}\noverrides: {lib: 1.2.0}"), false),
        (("pnpm-workspace.yaml", "catalog: {lib: ^1.0.0, unused: 1.0.0}"), false),
        (("package.json", &using("catalog:old")), true),
    ] {
        let repository =
            Repository::with(&[("pnpm-lock.yaml", &lock), ("pnpm-workspace.yaml", catalogs), ("package.json", &using("catalog:"))]);
        repository.write(&[change]);
        assert_eq!(repository.changed(""), Vec::from_iter(counts.then_some("unread package.json")), "{change:?}");
    }
}

#[test]
fn a_python_script_is_compared_with_its_own_lock_file() {
    let lock = "version = 1\n[[package]]\nname = 'lib'\nversion = '1.2.0'\nsource = { registry = 'https://registry.example/' }\n";
    let locks = [("tool.py.lock", lock), ("tool.lock", lock), ("flake.lock", "{}"), ("requirements.txt", "lib==1.2.1")];
    let script = |line: &str| format!("# /// script\r\n# {line}\r\n# ///\r\nimport lib\r\n");
    for (line, counts) in [
        ("dependencies = ['lib>=1']", false),
        ("dependencies = ['lib==1.2.1']", true),
        ("tool.uv.index = [{ url = 'https://other.example/' }]", true),
    ] {
        for name in ["tool.py", "tool"] {
            assert_eq!(is_reported(&locks, name, &script("dependencies = ['lib']"), &script(line)), counts, "{name}: {line}");
        }
    }
    let repository = Repository::with(&[&locks[..], &[("tool", &script("dependencies = ['lib']"))]].concat());
    repository.git(&["rm", "tool.lock"]);
    assert_eq!(repository.changed(""), ["unread tool"]);
    repository.git(&["reset", "--hard"]);
    repository.git(&["mv", "tool", "renamed"]);
    assert_eq!(repository.changed(""), ["unread tool.lock"]);
}

#[test]
fn an_upgrade_does_not_stop_for_an_example_that_its_lock_file_never_covered() {
    let example = ("examples/a/package.json", r#"{"dependencies": {"lib": "1"}}"#);
    let repository = Repository::with(&[example, ("package.json", "{}"), ("package-lock.json", &npm_lock("1.2.0", ""))]);
    repository.write(&[("package-lock.json", &npm_lock("2.0.0", ""))]);
    assert_eq!(repository.changed(""), ["lib 1.2.0>2.0.0"]);
}

#[test]
fn removing_a_package_that_another_one_may_need_counts() {
    let bun = r#"{"lockfileVersion": 1, "packages": {"lib": ["lib@1.0.0", "", {"dependencies": {"core": "^1"}}, ""], CORE}}"#;
    let own_of_bun = r#"{"lockfileVersion": 1, "workspaces": {"": {"devDependencies": {"core": "^1"}}}, "packages": {CORE}}"#;
    let core_of_bun = r#""core": ["core@1.0.0", "", {}, ""]"#;
    let of_cargo = |name| format!("[[package]]\nname = '{name}'\nversion = '1.0.0'\nsource = 'sparse+https://registry.example/'\n");
    let two_versions = format!("version = 3\n{}dependencies = ['core 2.0.0']\n{}CORE", of_cargo("lib"), of_cargo("core"));
    let hashed = format!("lib==1.0 --hash=sha256:{}\nCORE", "0".repeat(64));
    for (path, form, core, counts) in [
        ("bun.lock", bun, r#""lib/core": ["core@1.0.0", "", {}, ""]"#, true),
        ("Cargo.lock", &format!("version = 3\n{}CORE", of_cargo("lib")), &of_cargo("core"), true),
        ("requirements.txt", "lib==1.0\nCORE", "core==1.0\n    # via lib\n", true),
        ("Cargo.lock", &two_versions, &of_cargo("core").replace("1.0.0", "2.0.0"), true),
        ("bun.lock", &bun.replace("dependencies", "peerDependencies"), core_of_bun, true),
        ("bun.lock", &bun.replace("dependencies", r#"optionalPeers": ["core"], "peerDependencies"#), core_of_bun, false),
        ("bun.lock", own_of_bun, core_of_bun, true),
        ("requirements.txt", "# This file was autogenerated by uv\nlib==1.0\nCORE", "core==1.0\n", true),
        ("requirements.lock", "lib==1.0\nCORE", "core==1.0\n    # via lib\n", true),
        ("requirements.txt", "lib==1.0\nCORE", "core==1.0\n", false),
        ("requirements.txt", &hashed, "core==1.0\n    # via lib\n", false),
    ] {
        assert_eq!(is_reported(&[], path, &form.replace("CORE", core), &form.replace("CORE", "")), counts, "{form}");
    }
    let of_npm = [("package.json", r#"{"overrides": {"core": "1"}}"#), ("package-lock.json", &npm_lock("1.2.0", ""))];
    let before = two_versions.replace("CORE", &of_cargo("core").replace("1.0.0", "2.0.0"));
    assert!(is_reported(&of_npm, "Cargo.lock", &before, &two_versions.replace("CORE", "")));
}

#[test]
fn a_removal_that_a_manifest_may_explain_gets_a_note() {
    let repository = Repository::with(&[("requirements.in", "lib\ncore\n"), ("requirements.txt", "lib==1.0\ncore==1.0\n  # via -r\n")]);
    repository.write(&[("requirements.in", "lib\n"), ("requirements.txt", "lib==1.0\n")]);
    let project = repository.changes("").project;
    assert!(project.items.is_empty() && project.notes.iter().any(|note| note.contains("drops `core`")), "{project:?}");
}

#[test]
fn a_marker_removes_a_pin_too_and_a_comment_in_the_manifest_explains_nothing() {
    let repository = Repository::with(&[("requirements.in", "lib\n"), ("requirements.txt", "lib==1.0\ncore==1.0\n  # via lib\n")]);
    repository.write(&[("requirements.in", "lib # ours\n"), ("requirements.txt", "lib==1.0\ncore==1.0 ; python_version < '3'\n")]);
    assert!(repository.changes("").project.items.iter().any(|item| item.entry.reviewable_digest().is_some()));
}

#[test]
fn an_upgrade_can_explain_a_removal_and_an_added_package_cannot() {
    for (now, counts) in [("lib==2.0\n", false), ("lib==1\n", true), ("lib==1.0\nother==1.0\n", true)] {
        let repository = Repository::with(&[("requirements.txt", "lib==1.0\ncore==1.0\n  # via lib\n")]);
        repository.write(&[("requirements.txt", now)]);
        assert_eq!(repository.changes("").project.items.iter().any(|item| item.entry.reviewable_digest().is_some()), counts, "{now}");
    }
}

#[test]
fn an_unrelated_change_does_not_explain_a_removal() {
    let has_row = |before: &[(&str, &str)], after: &[(&str, &str)]| {
        let repository = Repository::with(before);
        repository.write(after);
        repository.changes("").project.items.iter().any(|item| item.entry.reviewable_digest().is_some())
    };
    for via in ["  # via lib", "\n    # via\n    #   other\n    #   lib"] {
        let before = format!("core==1.0{via}\nlib==1.0\nother==1.0\n");
        assert!(has_row(&[("requirements.txt", &before)], &[("requirements.txt", "lib==1.0\nother==2.0\n")]), "{via}");
    }
    let with_extra = [("requirements.in", "lib[more]"), ("requirements.txt", "lib[more]==1.0\ncore==1.0  # via lib\n")];
    assert!(has_row(&with_extra, &[("requirements.in", "lib"), ("requirements.txt", "lib[more]==1.0\n")]));
    for (earlier, comment, counts) in
        [("lib[more]", "via lib", false), ("lib\notherlib[more]", "via lib", true), ("Lib", "autogenerated", true)]
    {
        let before = [("requirements.in", earlier), ("requirements.txt", &format!("lib==1.0\ncore==1.0  # {comment}\n"))];
        assert_eq!(has_row(&before, &[("requirements.in", "lib"), ("requirements.txt", "lib==1.0\n")]), counts, "{earlier}");
    }
    let lock = "version = 3\n[[package]]\nname = 'lib'\nversion = '1.0.0'\nsource = 'sparse+https://registry.example/'\n";
    let longer = format!("{lock}dependencies = ['core']{}", lock.replace("version = 3", "").replace("lib", "core"));
    for (table, counts) in [("[package]\ndescription = 'old'", true), ("[features]\nmore = ['old']", false)] {
        let manifest = format!("{table}\n[dependencies]\nlib = {{ version = '1', registry = 'own' }}");
        let after = [("Cargo.lock", lock), ("Cargo.toml", &manifest.replace("old", "new"))];
        assert_eq!(has_row(&[("Cargo.lock", &longer), ("Cargo.toml", &manifest)], &after), counts, "{manifest}");
    }
}
