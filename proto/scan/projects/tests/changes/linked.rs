//! Local dependencies, whose requirements a client resolves for the lock file of the project that installs them.

use quorate_lockfile::cargo::{Index, IndexAnswer};

use super::{NONE, Repository};

const REGISTRY: &str = "registry+https://registry.example/crates.io-index";
const UV_APP: (&str, &str) = ("app/pyproject.toml", "[project]\nname = 'app'\n[tool.uv.sources]\nhelper = { path = '../helper' }");
const UV_LOCK: (&str, &str) = ("app/uv.lock", "version = 1\n[[package]]\nname = 'app'\nsource = { virtual = '.' }\n");

fn manifest(name: &str, more: &str) -> String {
    format!("[package]\nname = '{name}'\nversion = '1.0.0'\n{more}\n")
}

/// Returns a `Cargo.lock` with these local crates, and `lib` 1.2.0 from a registry.
fn cargo_lock(local: &[&str]) -> String {
    let local: Vec<_> = local.iter().map(|name| format!("[[package]]\nname = \"{name}\"\nversion = \"1.0.0\"\n")).collect();
    format!("version = 4\n{}[[package]]\nname = \"lib\"\nversion = \"1.2.0\"\nsource = \"{REGISTRY}\"\n", local.concat())
}

/// Returns the reasons why a scan of `root` needs a review of the changed manifests.
fn reasons(repository: &Repository, root: &str) -> Vec<String> {
    let items = repository.changes(root).project.items.into_iter();
    items.filter(|item| item.entry.reviewable_digest().is_some()).filter_map(|item| item.entry.unread).collect()
}

#[test]
fn a_crate_outside_the_project_counts_although_it_has_its_own_lock_file() {
    for (more, counts) in [
        ("[dependencies]\nlib = '1'", false),
        ("[dependencies]\nlib = '1.3'", true),
        ("[target.'cfg(unix)'.build-dependencies]\nother = '1'", true),
        ("[dev-dependencies]\nother = '1'", false),
        ("[dependencies]\nother.workspace = true\n[workspace.dependencies]\nother = '1'", true),
        ("[dependencies]\nthird = { path = '../third' }\napp = { path = '../app' }", true),
    ] {
        let repository = Repository::with(&[
            ("app/Cargo.toml", &manifest("app", "[dependencies]\nhelper = { path = '../helper' }")),
            ("app/Cargo.lock", &cargo_lock(&["app", "helper"])),
            ("helper/Cargo.toml", &manifest("helper", "")),
            ("helper/Cargo.lock", &cargo_lock(&["helper"])),
            ("third/Cargo.toml", &manifest("third", "[dependencies]\nother = '1'")),
        ]);
        repository.write(&[("helper/Cargo.toml", &manifest("helper", more))]);
        for root in ["", "app"] {
            let reasons = reasons(&repository, root);
            assert_eq!(
                reasons.iter().any(|reason| reason.contains("app/Cargo.lock`: update the lock file")),
                counts,
                "{more} in `{root}`: {reasons:?}"
            );
        }
        repository.commit();
        assert_eq!(repository.changed("app"), NONE, "{more}");
    }
}

/// Returns whether a scan of `app` needs a review after one text of a file has been replaced.
fn needs_review(files: &[(&str, &str)], (name, old, new): (&str, &str, &str)) -> bool {
    let repository = Repository::with(files);
    let (_, text) = files.iter().find(|(own, text)| *own == name && text.contains(old)).unwrap();
    repository.write(&[(name, &text.replacen(old, new, 1))]);
    !reasons(&repository, "app").is_empty()
}

#[test]
fn an_optional_requirement_of_a_local_crate_counts_when_a_feature_switches_it_on() {
    let app = "[dependencies]\nlib = '1'\nhelper = { path = '../libs/helper' }\nfork = '1'\n[patch.crates-io]\nfork = { path = '../fork' }";
    let helper = "[dependencies]\nother = { version = '1', optional = true }\ndeep = { workspace = true }\n[features]\ndefault = []";
    let files = [
        ("app/Cargo.toml", manifest("app", app)),
        ("app/Cargo.lock", cargo_lock(&["app", "helper", "deep", "fork"])),
        ("libs/Cargo.toml", "[workspace.dependencies]\ndeep = { path = 'deep' }".to_owned()),
        ("libs/helper/Cargo.toml", manifest("helper", helper)),
        ("libs/deep/Cargo.toml", manifest("deep", &format!("{OPTIONAL}\n[features]\na = ['dep:other']"))),
        ("fork/Cargo.toml", manifest("fork", "")),
    ];
    let files = files.each_ref().map(|(name, text)| (*name, text.as_str()));
    for (edit, counts) in [
        (("app/Cargo.toml", "lib = '1'", "lib = '1.2'"), false),
        (("libs/helper/Cargo.toml", "1.0.0", "1.0.1"), false),
        (("app/Cargo.toml", "helper' }", "helper', features = ['other'] }"), true),
        (("libs/helper/Cargo.toml", "[]", "['other']"), true),
        (("libs/helper/Cargo.toml", "[]", "[]\nunused = ['other']"), false),
        (("libs/helper/Cargo.toml", ", optional = true", ""), true),
        (("libs/helper/Cargo.toml", "workspace = true", "workspace = true, features = ['a']"), true),
        (("libs/Cargo.toml", "'deep' }", "'deep', features = ['a'] }"), true),
        (("fork/Cargo.toml", "1.0.0", "2.0.0"), true),
    ] {
        assert_eq!(needs_review(&files, edit), counts, "{edit:?}");
    }
}

#[test]
fn an_extra_of_a_local_python_package_counts_when_it_may_be_installed() {
    let files = [
        ("app/pyproject.toml", "[project]\nname = 'app'\ndependencies = ['helper']\n[tool.uv.sources]\nhelper = { path = '../helper' }"),
        (
            "app/uv.lock",
            "version = 1\n[[package]]\nname = \"helper\"\nversion = \"1\"\nsource = { directory = \"../helper\" }\nextras = [\"x\"]\n",
        ),
        ("helper/pyproject.toml", "[project]\nname = 'helper'\nversion = '1'\ndependencies = []\noptional-dependencies.x = ['other']"),
    ];
    for (edit, counts) in [
        (("helper/pyproject.toml", "'1'", "'1'\ndescription = 'Helps'"), false),
        (("helper/pyproject.toml", "[]", "['other']"), true),
        (("app/pyproject.toml", "['helper']", "['helper[x]']"), true),
    ] {
        assert_eq!(needs_review(&files, edit), counts, "{edit:?}");
    }
}

#[test]
fn a_dependency_that_a_member_inherits_from_its_workspace_counts() {
    for (name, counts) in [("lib", false), ("other", true)] {
        let repository = Repository::with(&[
            ("Cargo.toml", "[workspace]\nmembers = ['app']\n[workspace.dependencies]\nlib = '1'\nother = '1'\n"),
            ("Cargo.lock", &cargo_lock(&["app"])),
            ("app/Cargo.toml", &manifest("app", "")),
        ]);
        repository.write(&[("app/Cargo.toml", &manifest("app", &format!("[dependencies]\n{name}.workspace = true")))]);
        assert_eq!(!reasons(&repository, "").is_empty(), counts, "{name}");
    }
}

#[test]
fn a_local_package_of_uv_or_pnpm_counts_but_not_one_that_npm_only_links() {
    let uv = (
        "[project]\nname = 'app'\n[tool.uv.sources]\nhelper = { path = '../helper' }",
        "[project]\nname = 'helper'\ndependencies = ['other']",
    );
    let npm = (r#"{"dependencies": {"helper": "file:../helper"}}"#, r#"{"dependencies": {"other": "1"}}"#);
    for (name, (own, changed), (lock_name, lock), counts) in [
        ("pyproject.toml", uv, ("uv.lock", "version = 1\n[[package]]\nname = 'app'\nsource = { virtual = '.' }\n"), true),
        ("package.json", npm, ("pnpm-lock.yaml", "lockfileVersion: '9.0'\nimporters:\n  .: {}\n"), true),
        ("package.json", (npm.0, r#"{"peerDependencies": {"other": "1"}}"#), ("pnpm-lock.yaml", "lockfileVersion: '9.0'\n"), true),
        ("package.json", (r#"{"dependencies": {"helper": "../helper"}}"#, npm.1), ("yarn.lock", "# yarn lockfile v1\n"), true),
        ("package.json", npm, ("package-lock.json", r#"{"lockfileVersion": 3, "packages": {}}"#), false),
    ] {
        let repository = Repository::with(&[(&format!("app/{name}"), own), (&format!("app/{lock_name}"), lock)]);
        repository.write(&[(&format!("helper/{name}"), changed)]);
        assert_eq!(reasons(&repository, "app").iter().any(|reason| reason.contains("`other`")), counts, "{lock_name}");
    }
}

#[test]
fn a_local_dependency_whose_requirements_cannot_be_read_needs_a_review_when_it_changes() {
    let poetry = "[tool.poetry]\nversion = '1'\n[tool.poetry.dependencies]\nlib = '1'";
    for (name, text, old, new, counts) in [
        ("setup.py", "setup(install_requires=['lib'])", "lib", "other", true),
        ("setup.py", "setup(install_requires=['lib'], version='1')", "1", "2", false),
        ("setup.py", "setup(version='1')", "1", "2", false),
        ("setup.cfg", "[options]\nzip_safe = 1", "zip_safe = 1", "install_requires = other", true),
        ("pyproject.toml", poetry, "lib", "other", true),
        ("pyproject.toml", "[project]\n[build-system]\nrequires = ['wheel']", "wheel", "other", true),
        ("pyproject.toml", poetry, "version = '1'", "version = '2'", false),
        ("pyproject.toml", "[project]\ndependencies = []", "[]", "['other'", true),
        ("pyproject.toml", "[project]\ndependencies = []", "dependencies = []", "\"d\\u0065p\\u0065ndencies\" = ['other'", true),
    ] {
        let helper = format!("helper/{name}");
        let files = [UV_APP, UV_LOCK, (&helper, text)];
        assert_eq!(needs_review(&files, (&helper, old, new)), counts, "{name}: {new}");
        assert!(!needs_review(&files, ("app/pyproject.toml", "'app'", "'app'\nversion = '2'")), "{name}");
    }
}

/// Returns a repository whose application installs a local crate without a lock file.
fn with_helper(helper: &str) -> Repository {
    Repository::with(&[
        ("app/Cargo.toml", &manifest("app", "[dependencies]\nhelper = { path = '../helper' }")),
        ("app/Cargo.lock", &cargo_lock(&["app", "helper"])),
        ("helper/Cargo.toml", &manifest("helper", helper)),
    ])
}

const OPTIONAL: &str = "[dependencies]\nother = { version = '1', optional = true }";

#[test]
fn a_new_default_feature_counts_from_the_top_of_the_repository() {
    let repository = with_helper(OPTIONAL);
    repository.write(&[("helper/Cargo.toml", &manifest("helper", &format!("{OPTIONAL}\n[features]\ndefault = ['other']")))]);
    for root in ["", "app"] {
        assert!(matches!(&reasons(&repository, root)[..], [reason] if reason.contains("`other`")), "{root}");
    }
}

#[test]
fn a_new_optional_requirement_of_a_crate_counts_only_when_it_is_switched_on() {
    let repository = with_helper("");
    repository.write(&[("helper/Cargo.toml", &manifest("helper", OPTIONAL))]);
    assert_eq!(["", "app"].map(|root| repository.changed(root)), [NONE; 2]);
    repository.write(&[("app/Cargo.toml", &manifest("app", "[dependencies]\nhelper = { path = '../helper', features = ['other'] }"))]);
    assert_eq!(["", "app"].map(|root| repository.changed(root)), [["unread Cargo.toml"]; 2]);
}

#[test]
fn a_new_feature_needs_a_review_without_an_index_and_cannot_be_accepted_if_the_index_fails() {
    let repository = with_helper("[dependencies]\nlib = '1'");
    repository.write(&[("helper/Cargo.toml", &manifest("helper", "[dependencies]\nlib = '1'\n[features]\ndefault = ['lib/more']"))]);
    assert!(matches!(&reasons(&repository, "app")[..], [reason] if reason.contains("switches on `lib/more`")));
    let change = repository.changes("app").cargo_changes.pop().unwrap();
    let lib = change.questions(&Index::new()).pop_first().unwrap();
    for (answer, is_reviewable) in
        [(IndexAnswer::NotAsked, true), (IndexAnswer::Absent, false), (IndexAnswer::Failed(String::new()), false)]
    {
        let items = change.findings(&[(lib.clone(), answer)].into()).items;
        assert!(matches!(&items[..], [item] if item.entry.reviewable_digest().is_some() == is_reviewable), "{items:?}");
    }
}

#[test]
fn the_current_lock_file_of_another_project_does_not_hide_an_outdated_one() {
    let repository = with_helper("");
    let lock = cargo_lock(&["helper"]).replace("lib", "other");
    repository.write(&[("Cargo.toml", "[workspace]\nmembers = ['helper']\nexclude = ['app']"), ("Cargo.lock", &lock)]);
    repository.commit();
    repository.write(&[("helper/Cargo.toml", &manifest("helper", "[dependencies]\nlib = '1'"))]);
    assert_eq!(repository.changed(""), ["unread Cargo.toml"]);
}

#[cfg(unix)]
#[test]
fn a_project_with_too_many_local_packages_does_not_pass() {
    let entries = (0..5_001).map(|number| (format!("p{number}"), format!("file:../p{number}")));
    let app = serde_json::json!({ "dependencies": entries.collect::<serde_json::Value>() }).to_string();
    let repository = Repository::with(&[("app/package.json", &app), ("app/yarn.lock", "# yarn lockfile v1\n"), ("one/package.json", "{}")]);
    for number in 0..5_001 {
        std::os::unix::fs::symlink("one", repository.path(&format!("p{number}"))).unwrap();
    }
    let items = repository.changes("app").project.items;
    assert!(matches!(&items[..], [item] if item.entry.unread.as_ref().unwrap().contains("more than 5000")), "{items:?}");
}

#[test]
fn an_acceptance_does_not_cover_the_lock_file_of_another_project() {
    let repository = with_helper("");
    let digests = || repository.changes("").project.items.iter().filter_map(|item| item.entry.reviewable_digest()).collect::<Vec<_>>();
    repository.write(&[("helper/Cargo.toml", &manifest("helper", "[dependencies]\nother = '1'"))]);
    let accepted = digests();
    repository.write(&[
        ("second/Cargo.toml", &manifest("second", "[dependencies]\nhelper = { path = '../helper' }")),
        ("second/Cargo.lock", &cargo_lock(&["second", "helper"])),
    ]);
    assert!(matches!((&accepted[..], &digests()[..]), ([then], [same, new]) if then == same && then != new), "{accepted:?}");
}

#[test]
fn a_local_dependency_needs_its_own_lock_file_only_for_what_its_developers_install() {
    for (more, findings) in [("[dependencies]\nlib = '1'", 0), ("[dependencies]\nother = '1'", 1), ("[dev-dependencies]\nlib = '1'", 1)] {
        let repository = with_helper("");
        repository.write(&[("helper/Cargo.toml", &manifest("helper", more))]);
        assert_eq!(repository.changed("").len(), findings, "{more}");
    }
}

#[test]
fn the_files_from_which_a_local_python_package_may_take_its_requirements_count() {
    let dynamic = "[project]\nname = 'helper'\ndynamic = ['dependencies']\n";
    let setuptools = format!("{dynamic}[tool.setuptools.dynamic]\ndependencies.file = ['lists/runtime']");
    let hatch = format!("{dynamic}[tool.hatch.metadata.hooks.requirements_txt]\nfiles = ['requirements.in']");
    let script = "setup(install_requires=read('../shared/deps.txt'))";
    // The scan ignores a new comment only in a file that it has read.
    for (name, text, list, counts, comment_counts) in [
        ("pyproject.toml", &*setuptools, "helper/lists/runtime", true, false),
        ("pyproject.toml", &hatch, "helper/requirements.in", true, false),
        ("pyproject.toml", dynamic, "helper/any", true, true),
        ("setup.py", script, "helper/deps.py", true, true),
        ("setup.py", script, "shared/deps.txt", true, true),
        ("setup.py", script, "unrelated/deps.txt", false, false),
        ("setup.py", "setup(**settings())", "helper/any", true, true),
        ("setup.py", "from common import setup\nsetup(name='helper')", "helper/common.py", true, true),
        ("setup.py", "import os, common\ncommon.setup(name='helper')", "helper/common.py", true, true),
        ("setup.py", "exec(open('common.py').read())", "helper/common.py", true, true),
        ("setup.py", "import os.path, re\r\nfrom setuptools import setup\r\nsetup(name='helper')", "helper/common.py", false, false),
        ("setup.py", "setup(install_requires=['lib'] + more)", "helper/any", true, true),
        ("setup.py", "setup(install_requires=['lib'], long_description=read('CHANGES.txt'))", "helper/CHANGES.txt", false, false),
        ("setup.cfg", "[options]\ninstall_requires = file: deps", "helper/deps", true, true),
    ] {
        let helper = format!("helper/{name}");
        let files = [UV_APP, UV_LOCK, (&helper, text), (list, "# none")];
        assert_eq!(needs_review(&files, (list, "# none", "other")), counts, "{text}: {list}");
        assert_eq!(needs_review(&files, (list, "# none", "# nothing")), comment_counts, "{text}: {list}");
    }
}

#[test]
fn the_acceptance_of_a_computed_list_ends_when_the_list_or_the_lock_file_changes() {
    let repository = Repository::with(&[UV_APP, UV_LOCK, ("helper/setup.py", "setup(install_requires=read())"), ("helper/deps", "")]);
    let [one, other] = ["one", "other"].map(|name| {
        repository.write(&[("helper/deps", name)]);
        repository.changes("app").project.items[0].entry.reviewable_digest().unwrap()
    });
    assert_ne!(one, other);
    repository.write(&[(UV_LOCK.0, &format!("revision = 2\n{}", UV_LOCK.1))]);
    assert_ne!(repository.changes("app").project.items[0].entry.reviewable_digest(), Some(other));
}

#[test]
fn only_data_files_count_for_the_build_of_the_project_itself() {
    let script = "setup(install_requires=read('deps.txt'), long_description=read('README.md'))";
    for (name, counts) in [("app/deps.txt", true), ("app/README.md", false), ("app/main.py", false), ("app/docs/notes.txt", false)] {
        let files = [("app/pyproject.toml", "[project]\ndynamic = ['dependencies']"), UV_LOCK, ("app/setup.py", script), (name, "one")];
        assert_eq!(needs_review(&files, (name, "one", "other")), counts, "{name}");
    }
}

#[test]
fn a_python_package_is_followed_however_it_is_named() {
    let deep = ("deep/pyproject.toml", "[project]\nname = 'deep'\nversion = '1'\ndependencies = []");
    for naming in [
        ("helper/pyproject.toml", "[tool.poetry.dependencies]\ndeep = { path = '../deep' }"),
        ("helper/pyproject.toml", "[project]\ndependencies = ['deep @ file:///${PROJECT_ROOT}/../deep']"),
        ("helper/pyproject.toml", "[project]\ndependencies = ['deep @ {root:uri}/../deep']"),
        ("app/requirements.txt", "-e ../deep"),
        ("app/requirements/base.txt", "deep @ file:../deep"),
    ] {
        assert!(needs_review(&[UV_APP, UV_LOCK, naming, deep], (deep.0, "[]", "['other']")), "{naming:?}");
        assert!(!needs_review(&[UV_APP, UV_LOCK, naming, deep], (deep.0, "'1'", "'2'")), "{naming:?}");
    }
}

#[test]
fn a_changed_setting_does_not_hide_an_outdated_lock_file() {
    let repository = Repository::with(&[UV_APP, UV_LOCK]);
    repository.write(&[("helper/pyproject.toml", "[project]\ndependencies = ['other']\n[build-system]\nrequires = ['builder']")]);
    repository.git(&["add", "--all"]);
    let found = reasons(&repository, "app");
    assert!(matches!(&found[..], [setting, lock] if setting.contains("it changes") && lock.contains("`other`")), "{found:?}");
}

#[test]
fn a_directory_that_the_settings_of_cargo_patch_in_counts() {
    for (settings, directory) in [("app/.cargo/config.toml", "../fork"), (".cargo/config", "fork")] {
        let (app, fork) = (manifest("app", "[dependencies]\nfork = '1'"), manifest("fork", "[dependencies]"));
        let files = [
            ("app/Cargo.toml", &*app),
            ("app/Cargo.lock", &cargo_lock(&["app", "fork"])),
            (settings, &format!("[patch.crates-io]\nfork.path = '{directory}'")),
            ("fork/Cargo.toml", &fork),
        ];
        for (name, counts) in [("lib", false), ("other", true)] {
            let edit = ("fork/Cargo.toml", "[dependencies]", &*format!("[dependencies]\n{name} = '1'"));
            assert_eq!(needs_review(&files, edit), counts, "{settings}: {name}");
        }
    }
}

#[test]
fn a_workspace_that_reaches_beyond_the_scanned_directory_does_not_pass() {
    let repository = Repository::with(&[
        ("Cargo.toml", "[workspace]\nmembers = ['member']"),
        ("Cargo.lock", &cargo_lock(&["member"])),
        ("member/Cargo.toml", &manifest("member", "[dependencies]\nlib = '1'")),
        ("example/Cargo.toml", &manifest("example", "[dependencies]\nother = '1'")),
        ("apart/Cargo.toml", &manifest("apart", "[workspace]\n[dependencies]\nmember = { path = '../member' }")),
        ("web/pnpm-workspace.yaml", "packages: ['../widgets/*']"),
        ("web/pnpm-lock.yaml", "lockfileVersion: '9.0'\n"),
    ]);
    for (root, reason) in
        [("member", Some("above the scanned directory")), ("web", Some("members outside")), ("example", None), ("apart", None)]
    {
        let found: Vec<_> = repository.changes(root).project.items.into_iter().filter_map(|item| item.entry.unread).collect();
        assert!(found.len() == reason.iter().len() && found.iter().zip(reason).all(|(found, it)| found.contains(it)), "{root}: {found:?}");
    }
}

#[test]
fn a_platform_python_version_or_extra_counts_unless_uv_has_resolved_it() {
    let manifest = r#"[project]
name = "app"
requires-python = ">=3.11"
dependencies = ["lib[one]; sys_platform=='darwin'"]
[dependency-groups]
new = ["lib"]
[tool.uv]
dependency-groups.new.requires-python = ">=3.13"
workspace.members = ["*"]
workspace.exclude = ["apart"]
environments = ["os_name=='posix'"]"#;
    let lock = r#"version = 1
requires-python = ">=3.11"
supported-markers = ["os_name == 'posix'"]
[[package]]
name = "app"
source = { virtual = "." }
metadata.requires-dev.new = [{ name = "lib", marker = "python_full_version >= '3.13'" }]
metadata.requires-dist = [{ name = "lib", extras = ["one"], marker = "sys_platform == 'darwin'" }]
[[package]]
name = "lib"
version = "1"
source = { registry = "https://registry.example/" }"#;
    // An exported requirements file has no effect on what uv installs.
    let files = [
        ("app/pyproject.toml", manifest),
        ("app/uv.lock", lock),
        ("app/requirements.txt", "lib==1"),
        ("app/apart/pyproject.toml", "[project]\ndependencies = ['other']"),
    ];
    for (old, new, counts) in [
        ("; sys_platform=='darwin'", "", true),
        ("'darwin'", "'darwin' and python_version < '3.13'", false),
        ("[one]", "[one,app]", true),
        ("[one]", ">=1", false),
        ("[tool.uv]", "[tool.uv]\noverride-dependencies = ['lib[two]']", true),
        ("sys_platform=='darwin'", "platform_system=='Darwin'", false),
        ("sys_platform=='darwin'", "platform_system!='Windows'", true),
        ("[tool.uv]", "[tool.uv]\nsetting-of-a-later-uv = 1", true),
        ("workspace.exclude", "# exclude", true),
        (">=3.13", ">=3.12", true),
        (">=3.13", ">=3.14", false),
        ("[dependency-groups]", "optional-dependencies.all = ['app[one]']\n[dependency-groups]", false),
        ("[one]; sys_platform=='darwin'", "; python_version >= '3.13'", true),
        ("'darwin'", "'darwin' €", true),
        ("'posix'", "'posix' €", true),
        ("3.11", "3.10", true),
        (">=3.11", "==3.12.*", false),
        ("environments", "# environments", true),
    ] {
        assert_eq!(needs_review(&files, ("app/pyproject.toml", old, new)), counts, "{old} becomes {new}");
    }
}

#[test]
fn a_new_extra_counts_unless_the_requirements_file_names_it_or_gains_a_package() {
    for (pins, more, counts) in [
        ("-e .\nlib==1", "", true),
        ("lib==1", "", true),
        ("-e .\nlib[one,two]==1", "", false),
        ("-e .\nlib==1", "\nother==1", false),
        ("lib==1", "\nother==1", false),
    ] {
        let repository = Repository::with(&[("app/pyproject.toml", "[project]\ndependencies = ['lib']"), ("app/requirements.txt", pins)]);
        repository.write(&[("app/pyproject.toml", "[project]\ndependencies = ['lib[two]']")]);
        repository.write(&[("app/requirements.txt", &format!("{pins}{more}"))]);
        assert_eq!(!reasons(&repository, "app").is_empty(), counts, "{pins}{more}");
    }
    let manifest = "[project]\ndependencies = ['lib[two]']\noptional-dependencies.test = ['lib']";
    let files = [("app/pyproject.toml", manifest), ("app/requirements.txt", "lib==1")];
    assert!(!needs_review(&files, ("app/pyproject.toml", "test", "dev")), "the compiler has left out an earlier extra");
}

#[test]
fn a_forgotten_lock_file_gives_one_finding_that_names_the_package() {
    let repository = with_helper("");
    repository.write(&[("app/Cargo.toml", &manifest("app", "[dependencies]\nother = '1'"))]);
    let found = reasons(&repository, "");
    assert!(matches!(&found[..], [reason] if reason.contains("`other`")), "{found:?}");
}

#[test]
fn a_new_version_of_an_unused_patch_makes_the_scan_ask_about_every_crate() {
    let repository = Repository::with(&[
        ("app/Cargo.toml", &manifest("app", "[dependencies]\nlib = '1'\n[patch.crates-io]\nfork.path = '../fork'")),
        ("app/Cargo.lock", &cargo_lock(&["app"])),
        ("fork/Cargo.toml", &manifest("fork", "")),
    ]);
    repository.write(&[("fork/Cargo.toml", &manifest("fork", "").replace("1.0.0", "2.0.0"))]);
    let questions = repository.changes("app").cargo_changes[0].questions(&Index::new());
    assert_eq!(questions.iter().map(|release| &release.name).collect::<Vec<_>>(), ["lib"]);
}

#[test]
fn a_patch_for_another_registry_does_not_replace_a_public_crate() {
    for (registry, counts) in [("crates-io", false), ("other", true), ("'https://registry.example/crates.io-index'", true)] {
        let repository = with_helper("");
        let tables = format!("[dependencies]\nhelper = '1'\n[patch.{registry}]\nhelper.path = '../helper'");
        repository.write(&[("app/Cargo.toml", &manifest("app", &tables))]);
        assert_eq!(reasons(&repository, "app").iter().any(|reason| reason.contains("`helper`")), counts, "{registry}");
    }
}
