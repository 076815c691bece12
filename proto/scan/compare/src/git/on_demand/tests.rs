//! Inspects the releases of a large repository with files on demand, and again with all files.
#![expect(clippy::unwrap_used, reason = "tests")]

use quorate_rules::upgrade::FileStatus;
use serde_json::json;

use super::FEW_FILES_MAX;
use crate::git::fixture::{Fixture, Project};
use crate::git::{batch, blob_id};
use crate::repository::Repository;
use crate::{Inspection, Inspector};

const UNPUBLISHED: &str = "A page of the website.\n";

/// Creates a repository that has too many files and branches to be fetched whole.
fn large_project(fixture: &Fixture) -> Project {
    let project = fixture.project("demo");
    let first = project.commit(".gitattributes", "index.js ident\n");
    for number in 0..FEW_FILES_MAX {
        std::fs::write(project.folder.join(format!("{number}.md")), UNPUBLISHED).unwrap();
        std::fs::write(project.folder.join(format!(".git/refs/heads/topic-{number}")), &first).unwrap();
    }
    project
}

/// Commits and tags a version, and publishes it with `code` as `index.js`.
fn release(fixture: &Fixture, project: &mut Project, version: &str, code: &str) {
    project.age_days -= 50;
    let manifest = json!({ "name": "demo", "version": version, "repository": project.url });
    project.commit("package.json", &manifest.to_string());
    project.git(&format!("tag v{version}"));
    std::fs::write(project.folder.with_file_name("index.js"), code.replace("VERSION", version)).unwrap();
    project.git("archive --prefix=package/ --add-file=../index.js --output=../demo.tgz HEAD package.json");
    fixture.publish_npm(manifest, &std::fs::read(project.folder.with_file_name("demo.tgz")).unwrap(), project.time());
}

/// Publishes three releases whose commits have `committed` as `index.js`. The last has `published` instead, and the others `usual`.
async fn publish(committed: &str, usual: &str, published: &str) -> Fixture {
    let fixture = Fixture::new().await;
    let mut project = large_project(&fixture);
    project.commit("index.js", committed);
    for (version, code) in [("1.0.0", usual), ("1.1.0", usual), ("1.2.0", published)] {
        release(&fixture, &mut project, version, code);
    }
    fixture
}

async fn inspect(inspector: Inspector) -> Inspection {
    inspector.inspect(&"pkg:npm/demo@1.2.0".parse().unwrap(), None).await.unwrap()
}

#[tokio::test]
async fn unread_files_stay_on_the_host_and_the_result_is_the_same() {
    let stamped = "exports.version = 'VERSION';\n";
    let expanded = &format!("exports.id = '$Id: {} $';\n", blob_id(b"exports.id = '$Id$';\n"));
    for (committed, usual, published, is_checked, fetches_all) in [
        ("reviewed();\n", "reviewed();\n", "reviewed();\n", true, false),
        ("exports.version = '0.0.0';\n", stamped, stamped, true, false),
        ("exports.id = '$Id$';\n", expanded, expanded, true, true),
        ("reviewed();\n", "reviewed();\n", "reviewed();\ninjected();\n", false, true),
    ] {
        let fixture = publish(committed, usual, published).await;
        let has_all = async || fixture.cached_clone().sizes(&[&blob_id(UNPUBLISHED.as_bytes())]).await.unwrap() != [None];
        let on_demand = inspect(fixture.settled_inspector().without_remembering()).await;
        assert_eq!(on_demand.checks.worst().status() < FileStatus::Unchecked, is_checked, "{published}");
        assert_eq!(has_all().await, fetches_all, "{published}");

        let whole = inspect(Inspector::new(fixture.services.clone()).unwrap()).await;
        assert!(has_all().await, "a rebuild needs every file");
        assert_eq!(on_demand.checks.worst(), whole.checks.worst(), "{published}");
        assert_eq!(on_demand.account.unwrap().conclusion, whole.account.unwrap().conclusion, "{published}");
    }
}

#[tokio::test]
async fn a_changed_source_that_the_host_refuses_is_an_error() {
    for is_refused in [false, true] {
        let fixture = Fixture::new().await;
        let mut project = large_project(&fixture);
        let source = |version: &str| format!("export const since: string = 'after {version}';\n");
        for (version, earlier) in [("1.0.0", "0.9"), ("1.1.0", "1.0"), ("1.2.0", "1.1")] {
            project.commit("index.ts", &source(earlier));
            release(&fixture, &mut project, version, &format!("exports.since = 'after {earlier}';\n"));
        }
        if is_refused {
            let id = blob_id(source("1.1").as_bytes());
            std::fs::remove_file(project.folder.join(".git/objects").join(&id[..2]).join(&id[2..])).unwrap();
        }
        let inspection = fixture.settled_inspector().inspect(&"pkg:npm/demo@1.2.0".parse().unwrap(), None).await;
        assert_eq!(inspection.is_err(), is_refused, "{:?}", inspection.err());
    }
}

#[tokio::test]
async fn a_running_reader_stays_in_step_after_missing_large_and_new_objects() {
    let fixture = Fixture::new().await;
    let project = fixture.project("demo");
    let large = "x".repeat(9 << 20);
    project.commit("large", &large);
    project.commit("small", "3\n");
    let repository = Repository::open(&project.folder).unwrap();
    let are_read = async |texts: [&str; 2]| {
        let ids = texts.map(|text| blob_id(text.as_bytes()));
        let found = repository.objects(&[&ids[0], &ids[1]], u64::MAX).await.unwrap();
        [0, 1].map(|at| found[at].as_ref().map(|content| content == texts[at].as_bytes()))
    };
    let questions = async {
        assert_eq!(are_read([&large, "3\n"]).await, [Some(true); 2]);
        assert_eq!(are_read(["later", "3\n"]).await, [None, Some(true)]);
        project.commit("later", "later");
        assert_eq!(are_read(["later", "3\n"]).await, [Some(true); 2]);
    };
    batch::within(Some(&batch::Batch::begin()), questions).await;
}
