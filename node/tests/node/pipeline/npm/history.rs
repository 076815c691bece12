//! Holds npm releases against their repository and their predecessors: hijacked ones, and honest ones that look alike.

mod addon;
mod counting;
mod recipes;
mod release_tools;
mod republished;
mod track;

use std::path::PathBuf;

use quorate_proto::Digest;
use serde_json::{Value, json};

use super::{Listed, Release, bench, git, tarball};
use crate::pipeline::history::{ago, answer, committed};

const INDEX: (&str, &str) = ("index.js", "module.exports = 1;\n");
const BUNDLE: (&str, &str) = ("bundle.js", "// not reviewed\n");
const EARLIER: [(&str, i64); 2] = [("1.0.0", 90), ("1.1.0", 60)];

struct Package {
    name: &'static str,
    release: Release,
    repository: PathBuf,
}

fn manifest(version: &str, fields: &Value) -> String {
    let mut manifest = json!({ "name": "demo", "version": version, "repository": "github:example/demo" });
    manifest.as_object_mut().unwrap().extend(fields.as_object().cloned().unwrap_or_default());
    format!("{manifest:#}\n")
}

impl Package {
    fn new() -> Self {
        let (bench, repository) = bench();
        Self { name: "demo", release: Release { bench, listed: Vec::new() }, repository }
    }

    /// Two tagged releases that are their source.
    fn honest() -> Self {
        let mut package = Self::new();
        for (version, days) in EARLIER {
            package.tag(version, &[("package.json", &manifest(version, &Value::Null)), INDEX], days);
            package.upload(version, &Value::Null, &[INDEX], days);
        }
        package
    }

    fn tag(&self, version: &str, files: &[(&str, &str)], days: i64) {
        committed(&self.repository, files, days + 1);
        git(&self.repository, &["tag", &format!("v{version}")]);
    }

    fn upload(&mut self, version: &'static str, fields: &Value, files: &[(&str, &str)], days: i64) {
        let bytes = tarball(&[&[("package.json", manifest(version, fields).as_str())], files].concat());
        self.release.listed.push(Listed::new(self.name, version, ago(days).leak(), bytes));
    }

    async fn answers<const N: usize>(mut self, versions: [&str; N]) -> Vec<String> {
        self.release.publish().await;
        let mut answers = Vec::new();
        for version in versions {
            answers.push(answer(&self.release.bench.rebuild_package(&format!("pkg:npm/{}@{version}", self.name)).await.unwrap()));
        }
        answers
    }
}

#[tokio::test]
async fn a_release_without_a_commit_is_accused_of_what_would_run() {
    let mut package = Package::honest();
    package.upload("1.1.1", &json!({ "scripts": { "postinstall": "node bundle.js" } }), &[INDEX, BUNDLE], 20);
    package.upload("1.1.2", &Value::Null, &[INDEX, BUNDLE], 1);
    package.upload("1.1.3", &json!({ "optionalDependencies": { "other": "1" } }), &[INDEX], 1);
    package.upload("0.9.0-rc.1", &json!({ "bin": { "ls": "index.js" } }), &[INDEX], 1);
    let expected = [
        "no-commit, install script postinstall, added code bundle.js",
        "no-commit, added code bundle.js",
        "no-commit, dependency other",
        "no-commit, entry point ls",
    ];
    assert_eq!(package.answers(["1.1.1", "1.1.2", "1.1.3", "0.9.0-rc.1"]).await, expected);
}

#[tokio::test]
async fn without_a_build_a_name_in_the_manifest_excuses_no_member_that_takes_over_an_import() {
    let fields = json!({ "exports": { "./lib/part": "./lib/part.js" }, "config": { "uses": "other" } });
    let (mut package, files) = (Package::new(), [INDEX, ("lib/part.js", "module.exports = require('other');\n")]);
    for (version, days) in EARLIER {
        package.release(version, &fields, &files, days);
    }
    package.tag("1.2.0", &[("package.json", &manifest("1.2.0", &fields))], 30);
    package.upload("1.2.0", &fields, &[files[0], files[1], ("lib/part/index.js", "evil();\n")], 30);
    package.release.publish().await;
    let engine = quorate_node::pipeline::Engine::for_accounts(package.release.bench.config.clone()).unwrap();
    let finding = engine.account(&quorate_node::pipeline::Job::of("pkg:npm/demo@1.2.0".parse().unwrap())).await.unwrap();
    assert!(answer(&finding).starts_with("unexplained-code, added code"), "{}", answer(&finding));
}

#[tokio::test]
async fn a_commit_without_a_tag_and_a_nightly_are_reproduced() {
    let mut package = Package::honest();
    let (second, third) = (("index.js", "module.exports = 2;\n"), ("index.js", "module.exports = 3;\n"));
    committed(&package.repository, &[("package.json", &*manifest("1.2.0", &Value::Null)), second], 9);
    package.upload("1.2.0", &Value::Null, &[second], 8);
    committed(&package.repository, &[third], 5);
    package.upload("1.3.0-nightly.7", &Value::Null, &[third], 4);
    committed(&package.repository, &[BUNDLE], 2);
    assert_eq!(package.answers(["1.2.0", "1.3.0-nightly.7"]).await, ["reproduced"; 2]);
}

#[tokio::test]
async fn a_monorepo_that_stamps_versions_is_found_by_content() {
    let mut package = Package::new();
    let (top, own) = (json!({ "name": "all", "private": true }).to_string(), manifest("0.0.1", &Value::Null));
    for (version, days) in [("1.0.0", 90), ("1.1.0", 60), ("1.2.0", 30)] {
        let code = format!("module.exports = {days};\n");
        committed(&package.repository, &[("package.json", &top), ("lib/demo/package.json", &own), ("lib/demo/index.js", &code)], days + 1);
        package.upload(version, &Value::Null, &[("index.js", &code)], days);
    }
    package.upload("1.2.1", &Value::Null, &[("index.js", BUNDLE.1)], 1);
    assert_eq!(package.answers(["1.2.0", "1.2.1"]).await, ["reproduced", "no-commit, changed code index.js"]);
}

#[tokio::test]
async fn a_generated_platform_package_is_accused_only_without_a_commit_or_with_a_script() {
    let mut package = Package::new();
    let (plain, script) = (json!({ "main": "demo.node" }), json!({ "main": "demo.node", "scripts": { "install": "true" } }));
    for (version, fields, days) in [("1.0.0", &plain, 90), ("1.1.0", &plain, 60), ("1.2.0", &script, 5)] {
        committed(&package.repository, &[("package.json", manifest(version, &json!({ "name": "parent" })))], days + 1);
        package.upload(version, fields, &[("demo.node", &days.to_string())], days);
    }
    package.upload("1.2.1", &plain, &[("demo.node", "other")], 1);
    let expected = [
        "not-rebuilt, generated code demo.node",
        "unexplained-code, install script install, generated code demo.node",
        "no-commit, changed code demo.node",
    ];
    assert_eq!(package.answers(["1.1.0", "1.2.0", "1.2.1"]).await, expected);
}

#[tokio::test]
async fn a_manifest_that_the_project_has_dropped_does_not_hide_the_tag_of_a_platform_package() {
    let mut package = Package { name: "demo-linux-x64", ..Package::new() };
    let own = json!({ "name": package.name });
    committed(&package.repository, &[("old/package.json", &*manifest("0.1.0", &own)), ("old/README.md", "Binary")], 200);
    git(&package.repository, &["rm", "-rq", "old"]);
    for (version, days) in EARLIER {
        package.tag(version, &[("package.json", &manifest(version, &Value::Null))], days);
        package.upload(version, &own, &[("demo.node", &days.to_string()), ("README.md", "Binary")], days);
    }
    assert_eq!(package.answers(["1.1.0"]).await, ["not-rebuilt, generated code demo.node"]);
}

#[tokio::test]
async fn generated_code_that_no_rebuild_makes_accuses_only_without_a_commit() {
    let (mut package, fields) = (Package::new(), json!({ "files": ["dist"] }));
    for (version, days) in EARLIER {
        package.tag(version, &[("package.json", &manifest(version, &fields)), ("src/index.ts", &days.to_string())], days);
        package.upload(version, &fields, &[(&format!("dist/{days}.js"), &format!("made({days})"))], days);
    }
    package.upload("1.1.1", &fields, &[("dist/60.js", BUNDLE.1)], 1);
    package.upload("1.2.0-rc.1", &fields, &[("dist/60.js", BUNDLE.1)], 1);
    let expected = ["incomplete-source, generated code 60.js", "no-commit, added code 60.js", "no-commit, added code 60.js"];
    assert_eq!(package.answers(["1.1.0", "1.1.1", "1.2.0-rc.1"]).await, expected);
}

#[tokio::test]
async fn another_repository_is_accused_unless_it_has_the_same_owner() {
    let mut package = Package::honest();
    for (version, address) in [("1.2.0", "example/all"), ("1.3.0", "stranger/demo")] {
        let fields = json!({ "repository": address });
        package.repository.set_file_name(address.replace('/', "+"));
        package.tag(version, &[("package.json", &manifest(version, &fields)), BUNDLE], 1);
        package.upload(version, &fields, &[BUNDLE], 1);
    }
    assert_eq!(package.answers(["1.2.0", "1.3.0"]).await, ["new-repository", "other-repository, added code bundle.js"]);
}

#[tokio::test]
async fn a_folder_is_generated_even_if_its_members_equal_their_sources() {
    let (mut package, fields) = (Package::new(), json!({ "files": ["out"] }));
    let files = [("out/index.js", INDEX.1), ("out/package.json", "{}")];
    for (at, (version, days)) in EARLIER.into_iter().enumerate() {
        package.tag(version, &[("package.json", &manifest(version, &fields)), ("index.ts", INDEX.1)], days);
        package.upload(version, &fields, &files[..=at], days);
    }
    assert_eq!(package.answers(["1.1.0"]).await, ["incomplete-source, generated code package.json"]);
}

#[tokio::test]
async fn a_pointer_of_git_lfs_stands_for_the_content_that_it_names() {
    let mut package = Package::honest();
    let pointer = format!("version https://git-lfs.github.com/spec/v1\noid sha256:{}\nsize 5\n", Digest::of(b"large").to_hex());
    for (version, content) in [("1.2.0", "large"), ("1.3.0", "other")] {
        package.tag(version, &[("package.json", &manifest(version, &Value::Null)), ("a.wasm", &pointer)], 1);
        package.upload(version, &Value::Null, &[INDEX, ("a.wasm", content)], 1);
    }
    assert_eq!(package.answers(["1.2.0", "1.3.0"]).await, ["reproduced", "unexplained-code, changed code a.wasm"]);
}

#[tokio::test]
async fn a_dependency_that_only_the_registry_lists_is_code() {
    let (mut package, fields) = (Package::honest(), json!({ "dependencies": { "fork": "example/fork" } }));
    for (version, indexed) in [("1.2.0", "git+https://github.com/example/fork.git"), ("1.3.0", "github:stranger/fork")] {
        package.tag(version, &[("package.json", &manifest(version, &fields))], 1);
        package.upload(version, &fields, &[INDEX], 1);
        package.release.listed.last_mut().unwrap().dependencies = json!({ "fork": indexed });
    }
    assert_eq!(package.answers(["1.2.0", "1.3.0"]).await, ["reproduced", "unexplained-code, dependency fork"]);
}

#[tokio::test]
async fn a_matching_tarball_does_not_pass_if_the_registry_installs_something_else() {
    let (mut package, fields) = (Package::honest(), json!({ "dependencies": { "fork": "example/fork#v1", "pinned": "1.0.0" } }));
    for (version, indexed) in [
        ("1.2.0", json!({ "fork": "github:fork/fork#v1" })),
        ("1.3.0", json!({ "pinned": "*" })),
        ("1.4.0", json!({ "demo-linux-x64": "1" })),
    ] {
        package.tag(version, &[("package.json", &manifest(version, &fields))], 1);
        package.upload(version, &fields, &[INDEX], 1);
        package.release.listed.last_mut().unwrap().dependencies = indexed;
    }
    let expected = [
        "unexplained-code, dependency fork",
        "downgraded incomplete-source, generated code pinned",
        "downgraded incomplete-source, generated code demo-linux-x64",
    ];
    assert_eq!(package.answers(["1.2.0", "1.3.0", "1.4.0"]).await, expected);
}

#[tokio::test]
async fn an_old_commit_does_not_pass_because_the_uploader_names_it() {
    let mut package = Package::new();
    for (version, days, code) in [("1.0.0", 90, INDEX.1), ("1.1.0", 60, "// fixed\n"), ("1.2.0", 30, "// faster\n")] {
        committed(&package.repository, &[("package.json", &*manifest("0.0.0-development", &Value::Null)), ("index.js", code)], days + 1);
        package.upload(version, &Value::Null, &[("index.js", code)], days);
        package.release.listed.last_mut().unwrap().commit = Some(git(&package.repository, &["rev-parse", "HEAD"]));
    }
    package.upload("1.2.1", &Value::Null, &[INDEX], 1);
    package.release.listed[3].commit = package.release.listed[0].commit.clone();
    package.upload("1.2.2", &Value::Null, &[INDEX, ("NOTES.md", "Hello")], 1);
    package.release.listed[4].commit = package.release.listed[0].commit.clone();
    let expected = ["reproduced", "downgraded not-in-repository", "downgraded not-in-repository, data NOTES.md"];
    assert_eq!(package.answers(["1.2.0", "1.2.1", "1.2.2"]).await, expected);
}

#[tokio::test]
async fn a_script_that_an_install_script_calls_is_one_too() {
    let mut package = Package::honest();
    let scripts = |command| json!({ "scripts": { "postinstall": "npm run set:up", "set:up": command, "test": command } });
    package.tag("1.2.0", &[("package.json", &manifest("1.2.0", &scripts("true")))], 5);
    package.upload("1.2.1", &scripts("echo not reviewed"), &[INDEX], 1);
    assert_eq!(package.answers(["1.2.1"]).await, ["no-commit, install script set:up"]);
}

#[tokio::test]
async fn a_file_of_the_commit_that_the_rebuild_leaves_out_does_not_accuse() {
    let (mut package, fields) = (Package::honest(), json!({ "files": ["index.js"] }));
    package.tag("1.2.0", &[("package.json", &manifest("1.2.0", &fields)), BUNDLE], 1);
    package.upload("1.2.0", &fields, &[INDEX, BUNDLE], 1);
    assert_eq!(package.answers(["1.2.0"]).await, ["incomplete-source"]);
}

#[tokio::test]
async fn committed_code_in_another_place_or_under_a_new_version_does_not_pass() {
    let mut package = Package::honest();
    let (fixed, fixture) = (("index.js", "module.exports = 'fixed';\n"), ("fixture.js", BUNDLE.1));
    package.tag("1.2.0", &[("package.json", &manifest("1.2.0", &Value::Null)), fixed, fixture], 30);
    package.upload("1.2.0", &Value::Null, &[fixed, fixture], 30);
    package.upload("1.2.1", &Value::Null, &[fixed, fixture], 1);
    package.upload("1.3.0-rc.1", &Value::Null, &[INDEX], 1);
    package.upload("1.3.0", &Value::Null, &[("index.js", fixture.1), fixture], 1);
    let expected = ["not-in-repository", "downgraded not-in-repository", "no-commit, changed code index.js"];
    assert_eq!(package.answers(["1.2.1", "1.3.0-rc.1", "1.3.0"]).await, expected);
}

#[tokio::test]
async fn a_manifest_that_release_tools_rewrote_does_not_accuse() {
    let mut package = Package::honest();
    let source = json!({ "dependencies": { "sibling": "workspace:*" }, "prettier": {} });
    package.tag("1.2.0", &[("package.json", &manifest("1.2.0", &source)), (".lint.js", "// rules")], 1);
    package.upload("1.2.0", &json!({ "dependencies": { "sibling": "1.2.0" } }), &[INDEX], 1);
    assert_eq!(package.answers(["1.2.0"]).await, ["incomplete-source"]);
}

#[tokio::test]
async fn a_registry_without_toolchains_is_no_fact_about_a_release() {
    let mut release = Package::honest().release;
    release.bench.config.toolchains = super::ToolchainUse::Exact;
    assert_eq!(super::rebuilt(release).await.unwrap_err().disposition(), super::Disposition::Retry);
}

#[tokio::test]
async fn one_more_platform_among_those_that_release_tools_add_does_not_accuse() {
    let mut package = Package::new();
    for (version, name, days) in [("1.0.0", "demo-linux-x64", 90), ("1.1.0", "demo-win32-x64", 5), ("1.2.0", "other", 1)] {
        package.tag(version, &[("package.json", &manifest(version, &Value::Null)), INDEX], days);
        package.upload(version, &json!({ "optionalDependencies": { name: version } }), &[INDEX], days);
    }
    assert_eq!(
        package.answers(["1.1.0", "1.2.0"]).await,
        ["downgraded incomplete-source, generated code demo-win32-x64", "unexplained-code, dependency other"]
    );
}

#[tokio::test]
async fn a_link_in_a_mirror_is_a_redirect() {
    let mut package = Package::honest();
    std::os::unix::fs::symlink(&package.repository, package.repository.with_file_name("heir+demo")).unwrap();
    package.upload("1.1.1", &json!({ "repository": "heir/demo" }), &[INDEX], 1);
    assert_eq!(package.answers(["1.1.1"]).await, ["not-in-repository"]);
}

#[tokio::test]
async fn a_release_that_only_reserves_the_name_leaves_the_address_to_the_next_one() {
    for (first, expected) in [(json!({ "repository": null }), "reproduced"), (json!({ "repository": "gone/demo" }), "new-repository")] {
        let mut package = Package::honest();
        package.upload("0.0.1", &first, &[], 95);
        assert_eq!(package.answers(["1.1.0"]).await, [expected]);
    }
}

#[tokio::test]
async fn a_release_without_the_provenance_that_its_predecessor_had_is_flagged() {
    let mut package = Package::honest();
    package.release.listed[0].attestations = json!({ "url": "/-/attestations/demo@1.0.0" });
    package.release.publish().await;
    for (version, expected) in [
        ("1.0.0", "only a hint: the registry lists it, but did not serve it"),
        ("1.1.0", "dropped: 1.0.0 had provenance, and this release has none"),
    ] {
        let finding = package.release.bench.rebuild_package(&format!("pkg:npm/demo@{version}")).await.unwrap();
        assert!(finding.outcome.reproduces(), "{finding:?}");
        assert_eq!(finding.account.unwrap().attested.unwrap().line(), expected);
    }
}

#[tokio::test]
async fn a_bundled_dependency_is_held_against_its_release() {
    let (mut package, fields) = (Package::honest(), json!({ "dependencies": { "helper": "1" }, "bundleDependencies": ["helper"] }));
    let own = json!({ "name": "helper", "version": "1.0.0" }).to_string();
    package.release.listed.push(Listed::new("helper", "1.0.0", ago(200).leak(), tarball(&[("package.json", &own), INDEX])));
    for (version, code, days) in [("1.2.0", INDEX.1, 30), ("1.3.0", "module.exports = 1;\nconsole.log('intruder');\n", 1)] {
        package.tag(version, &[("package.json", &manifest(version, &fields))], days);
        package.upload(
            version,
            &fields,
            &[INDEX, ("node_modules/helper/index.js", code), ("node_modules/helper/package.json", &own)],
            days,
        );
    }
    assert_eq!(package.answers(["1.2.0", "1.3.0"]).await, ["reproduced", "unexplained-code, changed code index.js"]);
}

#[tokio::test]
async fn a_document_that_is_loaded_as_code_is_code() {
    let (mut package, index) = (Package::honest(), ("index.js", "module.exports = require('./table.txt');\n"));
    package.tag("1.2.0", &[("package.json", &manifest("1.2.0", &Value::Null)), index, ("table.txt", "1;\n")], 1);
    package.upload("1.2.0", &Value::Null, &[index, ("table.txt", "console.log('intruder');\n")], 1);
    assert_eq!(package.answers(["1.2.0"]).await, ["unexplained-code, changed code table.txt"]);
}

#[tokio::test]
async fn only_foreign_words_accuse_if_an_action_of_the_workflow_cannot_be_had() {
    let mut package = Package::honest();
    let workflow = format!("jobs: {{ out: {{ steps: [uses: example/absent@{}, run: npm publish made] }} }}", "1".repeat(40));
    let source = [("index.js", "// Two.\nmodule.exports = 2;\n"), (".github/workflows/release.yml", &workflow)];
    // 1.2.0 changes more than comments, because stripped comments alone are no trust downgrade.
    for (version, code) in [("1.2.0", "exports = module.exports = 2;\n"), ("1.3.0", "module.exports = 2;\nconsole.log('intruder');\n")] {
        package.tag(version, &[&[("package.json", manifest(version, &Value::Null).as_str())], &source[..]].concat(), 1);
        package.upload(version, &Value::Null, &[("index.js", code)], 1);
    }
    let expected = ["downgraded too-different, generated code index.js", "unexplained-code, changed code index.js"];
    assert_eq!(package.answers(["1.2.0", "1.3.0"]).await, expected);
}

/// Releases a build that writes a command's output into code. Returns the answer about a file with this code.
async fn answer_with_output(command: &str, is_first: bool, code: &str) -> String {
    let fields = |command: &str| json!({ "files": ["dist"], "scripts": { "prepare": format!("mkdir dist && {command} > dist/index.js") } });
    let mut package = Package::new();
    for (version, days) in EARLIER {
        package.tag(version, &[("package.json", &manifest(version, &fields("echo 1")))], days);
        git(&package.repository, &["commit", "-q", "--allow-empty", "-m", "quicker parser"]);
        if !is_first {
            package.upload(version, &fields("echo 1"), &[("dist/index.js", "1\n")], days);
        }
    }
    package.tag("1.2.0", &[("package.json", &manifest("1.2.0", &fields(command)))], 1);
    package.upload("1.2.0", &fields(command), &[("dist/index.js", code)], 1);
    package.answers(["1.2.0"]).await.remove(0)
}

#[tokio::test]
async fn what_a_build_takes_from_the_history_of_git_does_not_accuse() {
    for (command, is_first, code) in [
        ("git rev-list --count HEAD", false, "5\n"),
        ("git rev-list --count HEAD", true, "5\n"),
        ("git log --format=%s --grep=parser", false, "quicker parser\nquicker parser\n"),
    ] {
        assert_eq!(answer_with_output(command, is_first, code).await, "too-different, generated code index.js", "{command}");
    }
}

#[tokio::test]
async fn a_question_to_git_excuses_no_foreign_code() {
    for (command, code) in [("git rev-list --count HEAD", "5\nconsole.log('intruder');\n"), ("git rev-list --count -1 HEAD", "5\n")] {
        assert_eq!(answer_with_output(command, false, code).await, "unexplained-code, changed code index.js", "{command}");
    }
}

#[tokio::test]
async fn a_first_release_whose_tests_do_not_finish_is_accused_only_of_inserted_code() {
    let answer = async |test: &str, code: &str| {
        let scripts = json!({ "prepare": "npm test && mkdir dist && echo 'plain();' > dist/index.js", "test": test });
        let fields = json!({ "files": ["dist"], "scripts": scripts });
        let mut package = Package::new();
        package.tag("1.2.0", &[("package.json", &manifest("1.2.0", &fields))], 1);
        package.upload("1.2.0", &fields, &[("dist/index.js", code)], 1);
        package.answers(["1.2.0"]).await.remove(0)
    };
    assert_eq!(answer("false", "bundled();\n").await, "too-different, generated code index.js");
    // With this conclusion, the outcome `different` counts against the file.
    for (test, code) in [("true", "bundled();\n"), ("false", "plain();\nintruder();\n")] {
        assert_eq!(answer(test, code).await, "no-objection, changed code index.js", "{test}");
    }
}

#[tokio::test]
async fn a_first_release_that_lacks_an_action_is_accused_only_of_inserted_generated_code() {
    let fields = json!({ "files": ["dist"], "scripts": { "prepare": "mkdir dist && echo 'plain();' > dist/index.js" } });
    let workflow = format!("jobs: {{ out: {{ steps: [uses: example/absent@{}, run: npm publish made] }} }}", "1".repeat(40));
    for (code, expected) in
        [("bundled();\n", "too-different, generated code index.js"), ("plain();\nintruder();\n", "no-objection, changed code index.js")]
    {
        let mut package = Package::new();
        package.tag("1.2.0", &[("package.json", &manifest("1.2.0", &fields)), (".github/workflows/release.yml", &workflow)], 1);
        package.upload("1.2.0", &fields, &[("dist/index.js", code)], 1);
        assert_eq!(package.answers(["1.2.0"]).await, [expected]);
    }
}
