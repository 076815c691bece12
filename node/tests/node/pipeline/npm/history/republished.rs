//! Honest npm releases that a rebuild does not verify: re-releases, unpushed version commits, and bundles with a build time.

use quorate_proto::account::Conclusion;
use serde_json::{Value, json};

use super::{Listed, Package, ago, committed, git, manifest, tarball};
use crate::pipeline::history::track::departures;

const BUILD: &str = "const fs = require('fs'); fs.mkdirSync('dist'); \
    fs.writeFileSync('dist/index.js', 'start();' + fs.readFileSync('src.txt', 'utf8').replace('TIME', new Date().toISOString()));";

fn fields() -> Value {
    json!({ "files": ["dist"], "scripts": { "build": "node build.js" } })
}

impl Package {
    /// One tagged release of a bundle that a node can rebuild.
    fn built() -> Self {
        let mut package = Self::new();
        package.tag("1.0.0", &[("package.json", &manifest("1.0.0", &fields())), ("build.js", BUILD), ("src.txt", "first();")], 60);
        package.upload_bundle("1.0.0", "first();", 60);
        package
    }

    fn tag_source(&self, version: &str, source: &str, days: i64) {
        self.tag(version, &[("package.json", &manifest(version, &fields())), ("src.txt", source)], days);
    }

    fn upload_bundle(&mut self, version: &'static str, code: &str, days: i64) {
        self.upload(version, &fields(), &[("dist/index.js", &format!("start();{code}"))], days);
    }
}

#[tokio::test]
async fn a_rerelease_is_flagged_only_if_its_original_is() {
    for (code, expected) in [("second();", "notable no-commit"), ("second();steal();", "unexplained-code")] {
        let mut package = Package::built();
        package.tag_source("1.1.0", "second();", 6);
        package.upload_bundle("1.1.0", code, 6);
        committed(&package.repository, &[("src.txt", "third();")], 4);
        package.upload_bundle("1.1.1", "hijacked();", 2);
        package.upload_bundle("1.1.2", code, 1);
        assert_eq!(package.departures(["1.1.1", "1.1.2"]).await, ["no-commit", expected]);
    }
}

#[tokio::test]
async fn a_rerelease_of_an_older_tag_is_flagged() {
    let mut package = Package::built();
    for (version, code, days) in [("1.1.0", "second();", 8), ("1.2.0", "fixed();", 5)] {
        package.tag_source(version, code, days);
        package.upload_bundle(version, code, days);
    }
    package.upload_bundle("1.2.1", "second();", 1);
    assert_eq!(package.departures(["1.2.1"]).await, ["no-commit"]);
}

#[tokio::test]
async fn a_release_that_matches_the_rebuild_of_a_commit_lacks_only_its_version_commit() {
    let mut package = Package::built();
    committed(&package.repository, &[("src.txt", "second();")], 2);
    package.upload_bundle("1.0.1", "second();", 1);
    package.release.listed[1].commit = Some(git(&package.repository, &["rev-parse", "HEAD"]));
    assert_eq!(package.departures(["1.0.1"]).await, ["notable no-commit"]);
}

#[tokio::test]
async fn a_bundle_that_begins_to_state_its_build_time_has_no_code_of_its_own() {
    let mut package = Package::built();
    package.tag_source("1.1.0", "built('TIME', 'dev');", 1);
    let commit = git(&package.repository, &["rev-parse", "--short", "HEAD"]);
    package.upload_bundle("1.1.0", &format!("built('2026-01-02T03:04:05.678Z', '{commit}');"), 1);
    let finding = package.findings(["1.1.0"]).await.remove(0);
    assert_eq!(finding.account.as_ref().unwrap().conclusion, Conclusion::OtherPacking, "{}", departures(&finding));
}

#[tokio::test]
async fn an_install_script_below_a_new_dependency_is_notable() {
    let mut package = Package::honest();
    for name in ["outer", "inner"] {
        let bytes = tarball(&[("package.json", &json!({ "name": name, "version": "1.0.0" }).to_string())]);
        package.release.listed.push(Listed::new(name, "1.0.0", ago(40).leak(), bytes));
    }
    package.release.listed[2].dependencies = json!({ "inner": "^1" });
    package.release.listed[3].scripts = json!({ "postinstall": "true" });
    package.release("1.2.0", &json!({ "dependencies": { "outer": "1" } }), &[super::INDEX], 1);
    assert_eq!(package.departures(["1.2.0"]).await, ["notable dependency-script outer (postinstall of inner)"]);
}
