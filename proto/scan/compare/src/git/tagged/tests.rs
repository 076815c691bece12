#![expect(clippy::unwrap_used, reason = "tests")]

use quorate_rules::judge::source_status::CommitMatch;

use crate::Inspector;
use crate::definition::Settings;
use crate::git::fixture::{Fixture, Project};
use crate::git::{PublishedMember, VersionRule, Wanted};
use crate::registry::npm::search::NpmManifest;

const DYNAMIC: &str = "0.0.0-development";

fn add_package(project: &Project, directory: &str, name: &str, version: &str) {
    std::fs::create_dir_all(project.folder.join(directory)).unwrap();
    project.commit(&format!("{directory}/package.json"), &format!(r#"{{"name":"{name}","version":"{version}"}}"#));
    project.commit(&format!("{directory}/index.js"), name);
}

/// Searches for a release of `demo-core`. Returns `None` unless the repository gives its version to a commit, and else the commit's tag.
async fn versioned(fixture: &Fixture, project: &Project, version: &str) -> Option<String> {
    let repositories = [project.url.clone()];
    let wanted = Wanted {
        repositories: &repositories,
        directory: None,
        commit: None,
        names: vec!["demo-core".to_owned()],
        version: version.to_owned(),
        published_at: Some(crate::notes::now()),
        members: vec![PublishedMember::of("index.js", b"demo-core", false)],
        versions: VersionRule::Semver,
        manifest: &NpmManifest,
        settings: &Settings::new(),
    };
    let located = Inspector::new(fixture.services.clone()).unwrap().locate(&wanted, None, &repositories).await.unwrap();
    let is_versioned = located.commit_match() == Some(CommitMatch::Versioned);
    is_versioned.then(|| located.candidates[0].source.reference.as_deref().unwrap_or("no tag").replace("refs/tags/", ""))
}

#[tokio::test]
async fn a_component_prefix_is_found_among_the_tags_of_siblings() {
    let fixture = Fixture::new().await;
    let project = fixture.project("demo");
    add_package(&project, "packages/base", "demo-core", DYNAMIC);
    add_package(&project, "packages/other", "core", DYNAMIC);
    project.commit("pyproject.toml", "[project]\nname = 'demo-core'\n");
    project.commit("release-please-config.json", r#"{"packages":{"packages/base":{"component":"engine"}}}"#);
    for tag in ["core-v1.0.0", "packages/base/v1.0.0", "engine-v1.1.0", "core-v2.0.0", "python-v2.1.0", "v2.2.0", "packages/other/v2.3.0"] {
        project.git(&format!("tag --annotate --message=release {tag}"));
    }
    assert_eq!(versioned(&fixture, &project, "1.0.0").await.as_deref(), Some("packages/base/v1.0.0"));
    assert_eq!(versioned(&fixture, &project, "1.1.0").await.as_deref(), Some("engine-v1.1.0"));
    for version in ["2.0.0", "2.1.0", "2.2.0", "2.3.0"] {
        assert_eq!(versioned(&fixture, &project, version).await, None, "{version}");
    }
}

#[tokio::test]
async fn the_version_of_a_sibling_selects_no_commit() {
    let fixture = Fixture::new().await;
    for (name, own_version, tag) in [("dynamic", DYNAMIC, "core-v2.0.0"), ("static", "1.0.0", "core-v2.0.0"), ("plain", "1.0.0", "v2.0.0")]
    {
        let project = fixture.project(name);
        add_package(&project, "base", "demo-core", own_version);
        add_package(&project, "other", "core", "2.0.0");
        project.git(&format!("tag {tag}"));
        add_package(&project, "other", "core", "2.0.1");
        assert_eq!(versioned(&fixture, &project, "2.0.0").await, None, "{name}");
    }
}

#[tokio::test]
async fn an_unknown_prefix_cannot_bring_back_an_older_commit() {
    let fixture = Fixture::new().await;
    let mut project = fixture.project("demo");
    add_package(&project, ".", "demo-core", DYNAMIC);
    for tag in ["image-v9.0.0", "v1.0.0", "js/v1.1.0", "frontend-v1.2.0"] {
        project.age_days -= 1;
        project.commit("CHANGELOG.md", tag);
        project.git(&format!("tag {tag}"));
    }
    for (version, tag) in [("1.0.0", Some("v1.0.0")), ("1.1.0", Some("js/v1.1.0")), ("1.2.0", Some("frontend-v1.2.0")), ("9.0.0", None)] {
        assert_eq!(versioned(&fixture, &project, version).await.as_deref(), tag);
    }
}
