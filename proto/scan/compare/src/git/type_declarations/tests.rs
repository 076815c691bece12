//! Inspects `@types` packages whose repository has a directory for each package and no tags.
#![expect(clippy::unwrap_used, reason = "tests")]

use quorate_rules::upgrade::FileStatus;
use serde_json::{Value, json};

use crate::git::blob_id;
use crate::git::fixture::{Fixture, Project};
use crate::git::target::TOO_SLOW_MARK;
use crate::{Inspection, Inspector};

const OTHER_PACKAGE: &str = "export const other: 1;\n";

struct Publisher {
    fixture: Fixture,
    project: Project,
}

impl Publisher {
    /// Publishes 1.0.0 of `@types/demo`, and leaves the clock 100 days later.
    async fn new() -> Self {
        let fixture = Fixture::new().await;
        let project = fixture.project("DefinitelyTyped");
        for folder in ["types/demo/v1", "types/other"] {
            std::fs::create_dir_all(project.folder.join(folder)).unwrap();
        }
        project.commit("types/other/index.d.ts", OTHER_PACKAGE);
        let mut publisher = Self { fixture, project };
        publisher.merge("types/demo", "1.0.9999", "export const a: 1;\n");
        publisher.publish("1.0.0", &json!({}), &[("index.d.ts", "export const a: 1;\n")]);
        publisher.project.age_days = 300;
        publisher
    }

    fn merge(&self, folder: &str, version: &str, declarations: &str) -> String {
        let manifest = json!({ "private": true, "name": "@types/demo", "version": version, "owners": [] });
        std::fs::write(self.project.folder.join(folder).join("package.json"), manifest.to_string()).unwrap();
        self.project.commit(&format!("{folder}/index.d.ts"), declarations)
    }

    fn publish(&self, version: &str, settings: &Value, files: &[(&str, &str)]) {
        let repository = json!({ "url": self.project.url, "directory": "types/demo" });
        let mut manifest = json!({ "name": "@types/demo", "version": version, "main": "", "scripts": {}, "repository": repository });
        manifest.as_object_mut().unwrap().extend(settings.as_object().unwrap().clone());
        let text = manifest.to_string();
        let mut tar = tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast()));
        for (path, content) in files.iter().copied().chain([("package.json", text.as_str()), ("README.md", version)]) {
            let mut header = tar::Header::new_ustar();
            header.set_size(content.len() as u64);
            header.set_mode(0o644);
            tar.append_data(&mut header, format!("demo/{path}"), content.as_bytes()).unwrap();
        }
        self.fixture.publish_npm(manifest, &tar.into_inner().unwrap().finish().unwrap(), self.project.time());
    }

    async fn inspect(&self, version: &str) -> Inspection {
        let inspector = Inspector::new(self.fixture.services.clone()).unwrap();
        inspector.inspect(&format!("pkg:npm/%40types/demo@{version}").parse().unwrap(), None).await.unwrap()
    }
}

fn alerts(inspection: &Inspection) -> bool {
    let account = inspection.account.as_ref().unwrap();
    account.conclusion.accuses() || account.track_record.as_ref().unwrap().alerts()
}

#[tokio::test]
async fn a_release_is_compared_with_the_last_change_to_its_directory_and_nothing_else_is_fetched() {
    let mut publisher = Publisher::new().await;
    let commit = publisher.merge("types/demo", "1.0.9999", "export const a: 2;\n");
    publisher.project.commit("README.md", "unrelated");
    publisher.publish("1.0.1", &json!({}), &[("index.d.ts", "export const a: 2;\n")]);
    publisher.project.age_days = 200;
    publisher.merge("types/demo", "1.0.9999", "export const a: 3;\n");

    let inspection = publisher.inspect("1.0.1").await;
    assert_eq!(inspection.source.as_ref().unwrap().commit, Some(commit));
    assert!(!alerts(&inspection) && inspection.checks.worst().status() < FileStatus::Unchecked, "{inspection:?}");
    assert_eq!(publisher.fixture.cached_clone().sizes(&[&blob_id(OTHER_PACKAGE.as_bytes())]).await.unwrap(), [None]);
}

#[tokio::test]
async fn a_release_of_an_older_line_is_found_in_its_subdirectory() {
    let publisher = Publisher::new().await;
    publisher.merge("types/demo", "2.0.9999", "export const b: 1;\n");
    publisher.merge("types/demo/v1", "1.0.9999", "export const a: 2;\n");
    publisher.publish("1.0.1", &json!({}), &[("index.d.ts", "export const a: 2;\n")]);
    let inspection = publisher.inspect("1.0.1").await;
    assert!(!alerts(&inspection), "{inspection:?}");
    assert_eq!(inspection.source.unwrap().directory.as_deref(), Some("types/demo/v1"));
}

#[tokio::test]
async fn added_code_is_flagged_whatever_the_version_and_the_stated_repository() {
    for (version, settings) in [
        ("1.0.1", json!({ "main": "index.js" })),
        ("1.0.1", json!({ "scripts": { "postinstall": "node index.js" } })),
        ("9.0.0", json!({ "main": "index.js" })),
        ("1.0.1", json!({ "main": "index.js", "repository": null })),
    ] {
        let publisher = Publisher::new().await;
        publisher.publish(version, &settings, &[("index.d.ts", "export const a: 1;\n"), ("index.js", "never_reviewed();\n")]);
        let inspection = publisher.inspect(version).await;
        assert!(alerts(&inspection), "{version} {settings}: {inspection:?}");
    }
}

#[tokio::test]
async fn a_stub_may_depend_only_on_the_library_that_the_repository_lists_for_it() {
    for (dependency, listed_version, is_flagged) in
        [("demo", Some("2.0.0"), false), ("stranger", Some("2.0.0"), true), ("demo", Some("1.5.0"), true), ("demo", None, true)]
    {
        let publisher = Publisher::new().await;
        let library = json!({ "name": dependency, "versions": { "1.0.0": {} }, "time": { "1.0.0": "2020-01-01T00:00:00Z" } });
        publisher.fixture.serve(dependency, library.to_string());
        if let Some(version) = listed_version {
            publisher.project.git("rm -r --quiet types/demo");
            let entry = |library: &str| json!({ "libraryName": library, "asOfVersion": version });
            let list = json!({ "packages": { "demo": entry("demo"), "stranger": entry("stranger") } });
            publisher.project.commit("notNeededPackages.json", &list.to_string());
        }
        publisher.publish("2.0.0", &json!({ "repository": null, "deprecated": "a stub", "dependencies": { dependency: "*" } }), &[]);
        let inspection = publisher.inspect("2.0.0").await;
        assert_eq!(alerts(&inspection), is_flagged, "{dependency} {listed_version:?}: {inspection:?}");
        assert!(is_flagged || inspection.checks.worst().status() < FileStatus::Unchecked, "{inspection:?}");
    }
}

#[tokio::test]
async fn only_the_history_since_an_old_upload_is_fetched_and_a_timeout_is_remembered() {
    let mut publisher = Publisher::new().await;
    let early = publisher.merge("types/demo", "1.0.9999", "export const a: 2;\n");
    publisher.publish("1.0.1", &json!({}), &[("index.d.ts", "export const a: 2;\n")]);
    publisher.project.age_days = 200;
    for _ in 0..super::DEPTHS[0] {
        publisher.project.git("commit --quiet --allow-empty --message=other");
    }
    publisher.project.age_days = 100;
    let late = publisher.merge("types/demo", "1.0.9999", "export const a: 3;\n");
    publisher.publish("1.0.2", &json!({}), &[("index.d.ts", "export const a: 3;\n")]);
    let inspector = publisher.fixture.settled_inspector();
    let commit_of = async |version: &str| {
        let package = format!("pkg:npm/%40types/demo@{version}").parse().unwrap();
        inspector.inspect(&package, None).await.map(|inspection| inspection.source.unwrap().commit.unwrap())
    };

    assert_eq!(commit_of("1.0.2").await.unwrap(), late);
    let clone = publisher.fixture.cached_clone();
    std::fs::write(clone.path().join(TOO_SLOW_MARK), "").unwrap();
    assert!(commit_of("1.0.1").await.is_err());
    assert_eq!(clone.sizes(&[&early]).await.unwrap(), [None]);
    std::fs::remove_file(clone.path().join(TOO_SLOW_MARK)).unwrap();
    assert_eq!(commit_of("1.0.1").await.unwrap(), early);
}
