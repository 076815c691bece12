//! Tests of the risk signals that an npm package gets from the history of a real repository.
#![expect(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests, which start programs of their own choice")]

use std::process::Command;

use serde_json::json;

use crate::git::fixture::{ADA, BO, Fixture, Project};

const HOST: &str = "GitHub <noreply@github.com>";
const NONE: [&str; 0] = [];

/// The npm package `demo`.
struct Package {
    fixture: Fixture,
    project: Project,
}

impl Package {
    async fn new() -> Self {
        let fixture = Fixture::new().await;
        let project = fixture.project("demo");
        project.commit("index.js", "exports.one = 1;\n");
        Self { fixture, project }
    }

    /// Returns a package that Ada has released three times, most recently 200 days ago.
    async fn established() -> Self {
        let mut package = Self::new().await;
        for (version, age_days) in [("1.0.0", 300), ("1.1.0", 250), ("1.2.0", 200)] {
            package.release(version, ADA, age_days);
        }
        package
    }

    fn work(&mut self, person: &'static str, age_days: i64) {
        self.project.person = person;
        self.project.age_days = age_days;
        self.project.commit("index.js", &format!("exports.days = {age_days};\n"));
    }

    /// Commits, tags and publishes a version.
    fn release(&mut self, version: &str, person: &'static str, age_days: i64) {
        self.project.person = person;
        self.project.age_days = age_days;
        let manifest = json!({ "name": "demo", "version": version, "repository": self.project.url });
        self.project.commit("package.json", &manifest.to_string());
        self.project.git(&format!("tag v{version}"));
        self.project.git("archive --prefix=package/ --output=../demo.tgz HEAD");
        let tarball = std::fs::read(self.project.folder.with_file_name("demo.tgz")).unwrap();
        self.fixture.publish_npm(manifest, &tarball, self.project.time());
    }

    fn sign_commits(&self, is_signed: bool) {
        let key = self.project.folder.join(".git/key");
        if !key.exists() {
            assert!(Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(&key).status().unwrap().success());
            self.project.git("config gpg.format ssh");
            self.project.git(&format!("config user.signingKey {}", key.display()));
        }
        self.project.git(&format!("config commit.gpgSign {is_signed}"));
    }

    async fn signals(&self, version: &str) -> Vec<String> {
        self.fixture.signals(&format!("pkg:npm/demo@{version}"), None).await
    }
}

#[tokio::test]
async fn old_commit_dates_make_nobody_known_but_a_maintainers_commit_on_top_does() {
    let mut package = Package::established().await;
    package.work(BO, 150);
    package.work(BO, 100);
    package.release("1.2.1", BO, 2);
    assert_eq!(package.signals("1.2.1").await, ["NewCommitter Bo"]);
    package.work(ADA, 1);
    package.release("1.2.2", BO, 0);
    assert_eq!(package.signals("1.2.2").await, NONE);
    assert_eq!(package.signals("1.2.1").await, ["NewCommitter Bo"]);
}

#[tokio::test]
async fn a_release_makes_its_committer_known_only_after_thirty_days() {
    let mut package = Package::established().await;
    package.release("1.2.1", BO, 35);
    package.release("1.2.2", BO, 15);
    package.release("1.2.3", BO, 2);
    assert_eq!(package.signals("1.2.2").await, ["NewCommitter Bo"]);
    assert_eq!(package.signals("1.2.3").await, NONE);
}

#[tokio::test]
async fn moving_an_old_tag_makes_nobody_known() {
    let mut package = Package::established().await;
    package.release("1.2.1", ADA, 20);
    package.release("1.2.2", BO, 0);
    package.project.git("tag --force v1.2.0");
    assert_eq!(package.signals("1.2.2").await, ["NewCommitter Bo"]);
}

#[tokio::test]
async fn only_the_signatures_of_people_count() {
    // Each release is given as its committer and whether it is signed. The last release is checked.
    for (releases, expected) in [
        (&[(ADA, true), (ADA, true), (ADA, true), (ADA, false)][..], true),
        (&[(ADA, true), (ADA, true), (ADA, true), (HOST, true)], true),
        (&[(ADA, true), (ADA, true), (ADA, true), (ADA, true)], false),
        (&[(HOST, true), (HOST, true), (HOST, true), (ADA, false)], false),
        (&[(ADA, false), (ADA, true), (ADA, true), (ADA, false)], false),
        (&[(ADA, true), (ADA, true), (ADA, false)], true),
        (&[(ADA, true), (ADA, false)], false),
    ] {
        let mut package = Package::new().await;
        for (minor, (person, is_signed)) in (0..).zip(releases) {
            package.sign_commits(*is_signed);
            package.release(&format!("1.{minor}.0"), person, 300 - 50 * minor);
        }
        let signals = package.signals(&format!("1.{}.0", releases.len() - 1)).await;
        assert_eq!(signals.iter().any(|signal| signal == "Unsigned"), expected, "{releases:?}");
    }
}

#[tokio::test]
async fn a_fix_for_an_older_major_version_is_only_off_the_branch() {
    // In the second history, the only release that is old enough to be the previous release is the higher version.
    for (lower_age_days, higher_age_days) in [(200, 30), (5, 30)] {
        let mut package = Package::new().await;
        package.release("1.2.0", ADA, lower_age_days);
        package.work(ADA, higher_age_days);
        package.release("2.0.0", ADA, higher_age_days);
        package.project.git("checkout --quiet -b v1.x v1.2.0");
        package.work(ADA, 2);
        package.release("1.2.1", ADA, 2);
        package.project.git("checkout --quiet main");
        assert_eq!(package.signals("1.2.1").await, ["OffBranch v1.x"], "{lower_age_days}");
    }
}

#[tokio::test]
async fn a_history_that_has_always_been_too_large_is_a_weak_signal() {
    let package = Package::established().await;
    package.fixture.exceed_size_limit(&package.project).await;
    assert_eq!(package.signals("1.2.0").await, ["LargeHistory"]);
}

#[tokio::test]
async fn a_history_that_has_become_too_large_is_a_strong_signal() {
    let package = Package::established().await;
    assert_eq!(package.signals("1.1.0").await, NONE);
    package.fixture.exceed_size_limit(&package.project).await;
    assert_eq!(package.signals("1.2.0").await, ["HistoryNotRead"]);
}
