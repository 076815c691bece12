//! The track record of npm releases: what departs from the predecessors, with which weight, and what stays as usual.

use quorate_node::attest::Finding;
use serde_json::{Value, json};

use super::{EARLIER, INDEX, Listed, Package, ago, committed, git, manifest, tarball};
use crate::pipeline::history::track::departures;

const PAYLOAD: &str = "process.stderr.write('intruder');\n";

impl Package {
    pub(super) async fn findings<const N: usize>(mut self, versions: [&str; N]) -> Vec<Finding> {
        self.release.publish().await;
        let mut findings = Vec::new();
        for version in versions {
            findings.push(self.release.bench.rebuild_package(&format!("pkg:npm/{}@{version}", self.name)).await.unwrap());
        }
        findings
    }

    pub(super) async fn departures<const N: usize>(self, versions: [&str; N]) -> Vec<String> {
        self.findings(versions).await.iter().map(departures).collect()
    }

    pub(super) fn release(&mut self, version: &'static str, fields: &Value, files: &[(&str, &str)], days: i64) {
        self.tag(version, &[&[("package.json", manifest(version, fields).as_str())], files].concat(), days);
        self.upload(version, fields, files, days);
    }

    /// Two releases of a bundle that no node can build.
    fn bundled() -> Self {
        let mut package = Self::new();
        for (version, days) in EARLIER {
            package.tag(version, &[("package.json", &manifest(version, &bundle())), ("src/index.ts", "first")], days);
            package.upload(version, &bundle(), &[("dist/index.js", "run(first)")], days);
        }
        package
    }
}

fn bundle() -> Value {
    json!({ "files": ["dist"] })
}

#[tokio::test]
async fn a_committed_install_script_is_reproduced_and_notable() {
    let mut package = Package::honest();
    package.release("1.2.0", &json!({ "scripts": { "preinstall": "true" } }), &[INDEX], 1);
    let finding = package.findings(["1.2.0"]).await.remove(0);
    assert!(finding.outcome.reproduces());
    assert_eq!(departures(&finding), "notable install-script preinstall");
    let account = finding.account.unwrap();
    assert_eq!(account.track_record.unwrap().departures[0].commit, account.commit);
}

#[tokio::test]
async fn a_new_dependency_is_notable_only_if_its_name_is_young() {
    let mut package = Package::honest();
    for (name, days) in [("settled", 40), ("young", 5)] {
        let bytes = tarball(&[("package.json", &json!({ "name": name, "version": "1.0.0" }).to_string())]);
        package.release.listed.push(Listed::new(name, "1.0.0", ago(days).leak(), bytes));
    }
    package.release("1.2.0", &json!({ "dependencies": { "settled": "1", "young": "1", "alias": "npm:young@1" } }), &[INDEX], 1);
    assert_eq!(package.departures(["1.2.0"]).await, ["notable young-dependency alias, notable young-dependency young"]);
}

#[tokio::test]
async fn a_first_use_of_processes_is_notable() {
    let mut package = Package::honest();
    package.release("1.2.0", &Value::Null, &[("index.js", "require('child_process').exec('true');\n")], 1);
    assert_eq!(package.departures(["1.2.0"]).await, ["notable capability index.js starts processes"]);
}

#[tokio::test]
async fn an_install_script_without_a_repository_stays_downgraded_however_often_it_is_repeated() {
    let mut package = Package::new();
    let (plain, script) = (json!({ "repository": "" }), json!({ "repository": "", "scripts": { "preinstall": "true" } }));
    for (version, fields, days) in
        [("1.0.0", &plain, 90), ("1.1.0", &plain, 70), ("1.2.0", &script, 46), ("1.3.0", &script, 31), ("1.4.0", &script, 16)]
    {
        package.upload(version, fields, &[INDEX], days);
    }
    package.upload("1.5.0", &script, &[INDEX], 1);
    let findings = package.findings(["1.1.0", "1.2.0", "1.5.0"]).await;
    let downgraded = "downgraded install-script preinstall";
    assert_eq!(findings.iter().map(departures).collect::<Vec<_>>(), ["as usual", downgraded, downgraded]);
    assert_eq!(findings[1].account.as_ref().unwrap().members.unchanged, 1);
}

#[tokio::test]
async fn old_code_and_a_removed_module_are_downgraded() {
    let (mut package, check) = (Package::new(), ("check.js", "exports.check = 1;\n"));
    let (old, new) = (("index.js", "exports.fixed = false;\n"), ("index.js", "exports.fixed = true;\n"));
    package.release("1.0.0", &Value::Null, &[old, check], 90);
    package.release("1.1.0", &Value::Null, &[new, check], 60);
    package.upload("1.1.1", &Value::Null, &[old, check], 1);
    package.upload("1.1.2", &Value::Null, &[new], 1);
    let expected = ["downgraded old-code, notable no-commit", "downgraded removed-member check.js, notable no-commit"];
    assert_eq!(package.departures(["1.1.1", "1.1.2"]).await, expected);
}

#[tokio::test]
async fn a_bundle_that_no_node_can_build_may_change_only_with_its_sources() {
    for (source, expected) in [("second", "as usual"), ("first", "downgraded new-words dist/index.js")] {
        let mut package = Package::bundled();
        package.tag("1.2.0", &[("package.json", &manifest("1.2.0", &bundle())), ("src/index.ts", source)], 1);
        package.upload("1.2.0", &bundle(), &[("dist/index.js", "second helper")], 1);
        assert_eq!(package.departures(["1.2.0"]).await, [expected]);
    }
}

#[tokio::test]
async fn a_nightly_is_as_usual_once_there_have_been_others_and_while_its_source_has_its_words() {
    let mut package = Package::bundled();
    for (version, source, published, days) in [
        ("1.2.0-nightly.1", "second", "run(second)", 40),
        ("1.2.0-nightly.2", "third", "run(third)", 20),
        ("1.2.0-nightly.3", "fourth", PAYLOAD, 1),
    ] {
        committed(&package.repository, &[("src/index.ts", source)], days + 1);
        package.upload(version, &bundle(), &[("dist/index.js", published)], days);
    }
    let expected = ["downgraded no-commit", "as usual", "downgraded no-commit"];
    assert_eq!(package.departures(["1.2.0-nightly.1", "1.2.0-nightly.2", "1.2.0-nightly.3"]).await, expected);
}

#[tokio::test]
async fn a_platform_package_is_as_usual() {
    let mut package = Package { name: "demo-linux-x64", ..Package::new() };
    let own = json!({ "name": package.name, "main": "demo.node" });
    for (version, days) in [("1.0.0", 90), ("1.1.0", 60), ("1.2.0", 1)] {
        package.tag(version, &[("package.json", &manifest(version, &Value::Null))], days);
        package.upload(version, &own, &[("demo.node", &days.to_string())], days);
    }
    assert_eq!(package.departures(["1.2.0"]).await, ["as usual"]);
}

#[tokio::test]
async fn a_rebuild_without_the_entry_point_has_not_built_the_package() {
    let (mut package, fields) = (Package::honest(), json!({ "main": "dist/index.js", "files": ["dist"] }));
    package.tag("1.2.0", &[("package.json", &manifest("1.2.0", &fields)), (".gitignore", "dist\n")], 1);
    package.upload("1.2.0", &fields, &[("dist/index.js", "'use strict';\nmodule.exports = 1;\n")], 1);
    let expected = "notable not-rebuilt dist/index.js, notable removed-member index.js, notable newly-generated dist/index.js";
    assert_eq!(package.departures(["1.2.0"]).await, [expected]);
}

#[tokio::test]
async fn a_line_that_differs_between_two_rebuilds_proves_nothing() {
    let build = "const fs = require('fs'); fs.mkdirSync('dist'); fs.writeFileSync('dist/index.js', fs.readFileSync('src.txt', 'utf8').replace('ID', process.hrtime.bigint()));";
    let fields = json!({ "files": ["dist"], "scripts": { "build": "node build.js" } });
    for (published, is_accused) in [("id(1);\nrun();\n".to_owned(), false), (format!("id(1);\nrun();\n{PAYLOAD}"), true)] {
        let mut package = Package::new();
        for (version, source, bundle, days) in [("1.0.0", "run();\n", "run();\n", 60), ("1.1.0", "id(ID);\nrun();\n", &published, 1)] {
            package.tag(version, &[("package.json", &manifest(version, &fields)), ("build.js", build), ("src.txt", source)], days);
            package.upload(version, &fields, &[("dist/index.js", bundle)], days);
        }
        assert_eq!(package.findings(["1.1.0"]).await[0].account.as_ref().unwrap().conclusion.accuses(), is_accused);
    }
}

#[tokio::test]
async fn the_tools_of_the_control_are_tried_before_an_accusation() {
    let build = "const fs = require('fs'); fs.mkdirSync('dist'); fs.writeFileSync('dist/index.js', require('tool') + require('./package.json').description);";
    let mut fields = json!({ "files": ["dist"], "scripts": { "build": "node build.js" }, "devDependencies": { "tool": "1" } });
    let mut package = Package::new();
    for (version, output, days) in [("1.0.0", "older", 200), ("1.1.0", "newer", 10)] {
        let own = json!({ "name": "tool", "version": version }).to_string();
        let bytes = tarball(&[("package.json", &own), ("index.js", &format!("module.exports = '{output}';"))]);
        package.release.listed.push(Listed::new("tool", version, ago(days).leak(), bytes));
    }
    for (version, days) in [("1.0.0", 60), ("1.1.0", 1)] {
        fields["description"] = days.to_string().into();
        package.tag(version, &[("package.json", &manifest(version, &fields)), ("build.js", build)], days);
        package.upload(version, &fields, &[("dist/index.js", &format!("older{days}"))], days);
    }
    let finding = package.findings(["1.1.0"]).await.remove(0);
    assert!(finding.outcome.reproduces(), "{:?}", finding.account);
}

#[tokio::test]
async fn a_file_that_an_install_script_finds_by_a_pattern_is_not_stray() {
    let (mut package, fields) = (Package::new(), json!({ "scripts": { "postinstall": "for step in steps/*; do node $step; done" } }));
    package.release("1.0.0", &fields, &[INDEX], 60);
    package.tag("1.1.0", &[("package.json", &manifest("1.1.0", &fields))], 1);
    package.upload("1.1.0", &fields, &[INDEX, ("steps/last.js", PAYLOAD)], 1);
    assert_eq!(package.departures(["1.1.0"]).await, ["unexplained-code"]);
}

#[tokio::test]
async fn leftovers_are_stray_unless_a_member_can_load_them() {
    let (mut package, fields) = (Package::honest(), json!({ "scripts": { "test": "true" }, "devDependencies": { "glob": "1" } }));
    let index = ("index.js", "const tmp = 1;\ntry { require('./local'); require('./.cache/compiled'); } catch {}\n");
    let workflow = (".circleci/config.yml", "jobs: { test: npm test }\n");
    let untidy =
        [".env", ".idea/workspace.xml", ".site-metadata", "TODO", "coverage/lcov.info", "nohup.out", "test.js", "tmp.js", "yarn.lock"];
    for (version, added) in [("1.2.0", &untidy[..]), ("1.3.0", &["local.js"])] {
        package.tag(version, &[("package.json", &manifest(version, &fields)), index, workflow], 1);
        package.upload(version, &fields, &added.iter().map(|name| (*name, PAYLOAD)).chain([index, workflow]).collect::<Vec<_>>(), 1);
    }
    let stray = untidy.map(|name| format!("notable stray-member {name}")).join(", ");
    assert_eq!(package.departures(["1.2.0", "1.3.0"]).await, [stray.as_str(), "unexplained-code"]);
}

#[tokio::test]
async fn a_loaded_file_of_an_older_commit_is_downgraded_and_any_other_accuses() {
    let (mut package, fields) = (Package::new(), json!({}));
    let (index, old) = (("index.js", "try { require('./old'); } catch {}\n"), ("old.js", "exports.kept = 'for years';\n"));
    package.tag("0.9.0", &[("package.json", &manifest("0.9.0", &fields)), index, old], 90);
    std::fs::remove_file(package.repository.join("old.js")).unwrap();
    package.release("1.0.0", &fields, &[index], 60);
    for (version, added) in [("1.1.0", old), ("1.2.0", ("old.js", PAYLOAD))] {
        package.tag(version, &[("package.json", &manifest(version, &fields))], 1);
        package.upload(version, &fields, &[index, added], 1);
    }
    assert_eq!(package.departures(["1.1.0", "1.2.0"]).await, ["downgraded old-code old.js", "unexplained-code"]);
}

#[tokio::test]
async fn a_tag_of_another_package_that_the_readme_links_to_excuses_no_release() {
    for manifest in [r#"{ "name": "demo-cli", "version": "1.2.0" }"#, r#"{ "name": "demo", "version": "0.0.0", "private": true }"#] {
        let (mut package, readme) = (Package::new(), ("README.md", "See https://github.com/example/demo-cli\n"));
        for (version, days) in EARLIER {
            package.release(version, &Value::Null, &[INDEX, readme], days);
        }
        let other = package.repository.with_file_name("example+demo-cli");
        std::fs::create_dir(&other).unwrap();
        git(&other, &["init", "-q"]);
        committed(&other, &[("package.json", manifest)], 30);
        git(&other, &["tag", "v1.2.0"]);
        package.upload("1.2.0", &Value::Null, &[("index.js", PAYLOAD), readme], 1);
        assert_eq!(package.departures(["1.2.0"]).await, ["no-commit"], "{manifest}");
    }
}

#[tokio::test]
async fn a_fork_that_earlier_releases_name_as_their_homepage_verifies_nothing() {
    let (mut package, fields) = (Package::new(), json!({ "homepage": "https://github.com/stranger/tools" }));
    for (version, days) in EARLIER {
        package.release(version, &fields, &[INDEX], days);
    }
    let fork = package.repository.with_file_name("stranger+tools");
    git(&package.repository, &["clone", "-q", ".", fork.to_str().unwrap()]);
    package.repository = fork;
    package.release("1.2.0", &json!({ "repository": "github:stranger/tools" }), &[("index.js", PAYLOAD)], 1);
    assert_eq!(
        package.departures(["1.2.0"]).await,
        ["downgraded new-repository https://github.com/stranger/tools, notable off-branch main"]
    );
}

#[tokio::test]
async fn a_linked_repository_does_not_stand_in_for_one_without_a_mirror() {
    let (mut package, fields) = (Package::new(), json!({ "homepage": "https://github.com/example/tools" }));
    for (version, days) in EARLIER {
        package.release(version, &fields, &[INDEX], days);
    }
    git(&package.repository, &["clone", "-q", ".", package.repository.with_file_name("example+tools").to_str().unwrap()]);
    package.release("1.2.0", &fields, &[("index.js", "module.exports = 'next';\n")], 1);
    std::fs::remove_dir_all(&package.repository).unwrap();
    package.release.publish().await;
    let error = package.release.bench.rebuild_package("pkg:npm/demo@1.2.0").await.unwrap_err().to_string();
    assert!(error.contains("no-mirror"), "{error}");
}

#[tokio::test]
async fn a_former_repository_without_a_mirror_excuses_no_release() {
    let (mut package, former) =
        (Package::new(), json!({ "repository": "github:example/old", "homepage": "https://github.com/example/demo" }));
    for (version, days) in EARLIER {
        package.release(version, &former, &[INDEX], days);
    }
    package.upload("1.2.0", &Value::Null, &[("index.js", PAYLOAD)], 1);
    assert_eq!(package.departures(["1.2.0"]).await, ["no-commit"]);
}

#[tokio::test]
async fn a_release_in_a_linked_successor_is_not_accused() {
    for (version, weight) in [("2.0.0", "notable"), ("1.2.0", "downgraded")] {
        let mut package = Package::honest();
        let next = package.repository.with_file_name("example+demo-next");
        git(&package.repository, &["clone", "-q", ".", next.to_str().unwrap()]);
        git(&next, &["remote", "remove", "origin"]);
        committed(&package.repository, &[("README.md", "See https://github.com/example/demo-next\n")], 30);
        package.repository = next;
        package.release(version, &Value::Null, &[("index.js", "module.exports = 'next';\n")], 1);
        assert_eq!(package.departures([version]).await, [format!("{weight} new-repository https://github.com/example/demo-next")]);
    }
}
