//! Tests of the risk signals of Go modules, with real repositories and a proxy.
#![expect(clippy::unwrap_used, reason = "tests")]

use serde_json::json;

use crate::git::{BO, FORBIDDEN, Fixture, Project};

const DEMO: &str = "github.com/keeper/demo";
const TAGLESS: &str = "github.com/keeper/tagless";
const NONE: [&str; 0] = [];

fn manifest(path: &str, rest: &str) -> String {
    format!("module {path}\n\ngo 1.21\n{rest}")
}

/// Makes the proxy serve the project's newest commit as `version`. The proxy does not list the version.
fn publish(fixture: &Fixture, project: &Project, version: &str) {
    let path = project.url.trim_start_matches("https://");
    project.git(&format!("archive --prefix={path}@{version}/ --output=../module.zip HEAD"));
    let files = format!("{path}/@v/{version}");
    fixture.serve(&format!("{files}.zip"), without_directories(&std::fs::read(project.folder.with_file_name("module.zip")).unwrap()));
    fixture.serve(&format!("{files}.mod"), std::fs::read(project.folder.join("go.mod")).unwrap());
    fixture.serve(&format!("{files}.info"), json!({ "Time": project.time() }).to_string());
}

fn without_directories(zip: &[u8]) -> Vec<u8> {
    let mut reader = zip::ZipArchive::new(std::io::Cursor::new(zip)).unwrap();
    let mut writer = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    for index in 0..reader.len() {
        let file = reader.by_index(index).unwrap();
        if !file.is_dir() {
            writer.raw_copy_file(file).unwrap();
        }
    }
    writer.finish().unwrap().into_inner()
}

/// Commits a file and publishes the commit as a pseudo-version, which is returned.
fn publish_commit(fixture: &Fixture, project: &Project, path: &str, text: &str) -> String {
    let commit = project.commit(path, text);
    let version = format!("v0.0.0-{}-{}", project.git("log -1 --date=format:%Y%m%d%H%M%S --format=%cd"), &commit[..12]);
    publish(fixture, project, &version);
    version
}

/// Tags and publishes the newest commit of the module `demo`, and lets the proxy list all its tags.
fn release(fixture: &Fixture, demo: &Project, version: &str) {
    demo.git(&format!("tag {version}"));
    publish(fixture, demo, version);
    fixture.serve(&format!("{DEMO}/@v/list"), demo.git("tag"));
}

/// Returns the module `demo`, with a release v1.0.0 that is 400 days old. New commits are made today.
fn established(fixture: &Fixture) -> Project {
    let demo = fixture.project("demo");
    demo.commit("go.mod", &manifest(DEMO, ""));
    release(fixture, &demo, "v1.0.0");
    Project { age_days: 0, ..demo }
}

async fn signals(fixture: &Fixture, version: &str, pinned: Option<&str>) -> Vec<String> {
    fixture.signals(&format!("pkg:golang/{DEMO}@{version}"), pinned).await
}

#[tokio::test]
async fn a_dependency_without_tags_is_as_old_as_its_module_path_in_its_repository() {
    let young = [format!("YoungDependency {TAGLESS}")];
    // In the last history, an old project was copied and got a new module path.
    for (first_path, first_age_days, expected) in [(TAGLESS, 400, &[][..]), (TAGLESS, 20, &young), ("go.example/original", 400, &young)] {
        let fixture = Fixture::new().await;
        let mut tagless = Project { age_days: first_age_days, ..fixture.project("tagless") };
        tagless.commit("go.mod", &manifest(first_path, ""));
        tagless.age_days = 7;
        let version = publish_commit(&fixture, &tagless, "go.mod", &manifest(TAGLESS, "// later\n"));
        let demo = established(&fixture);
        demo.commit("go.mod", &manifest(DEMO, &format!("require {TAGLESS} {version}\n")));
        release(&fixture, &demo, "v1.1.0");
        assert_eq!(signals(&fixture, "v1.1.0", None).await, expected, "{first_path} {first_age_days}");
        std::fs::remove_dir_all(&tagless.folder).unwrap();
        assert_eq!(signals(&fixture, "v1.1.0", None).await, young, "without a repository");
    }
}

#[tokio::test]
async fn a_pinned_version_is_the_previous_version_if_neither_the_proxy_nor_a_tag_names_one() {
    let fixture = Fixture::new().await;
    let demo = established(&fixture);
    demo.git("tag --delete v1.0.0");
    demo.commit("run.go", "package demo\n\nimport _ \"os/exec\"\n");
    release(&fixture, &demo, "v1.1.0");
    fixture.serve(&format!("{DEMO}/@v/list"), "v1.1.0\n");
    assert_eq!(signals(&fixture, "v1.1.0", None).await, ["FirstRelease"]);
    assert_eq!(signals(&fixture, "v1.1.0", Some("v1.2.0")).await, ["FirstRelease"]);
    assert_eq!(signals(&fixture, "v1.1.0", Some("v1.0.0")).await, ["Capability run.go starts processes"]);
    assert_eq!(signals(&fixture, "v1.1.0", Some("v1.0.1")).await, ["RewrittenHistory v1.0.1"]);
}

#[tokio::test]
async fn tags_complete_a_list_that_is_refused_or_has_only_cached_versions() {
    for list in [FORBIDDEN, "", "v1.2.0\n", "v1.0.0\nv1.2.0\n"] {
        let fixture = Fixture::new().await;
        let demo = Project { age_days: 100, ..established(&fixture) };
        demo.commit("web.go", "package demo\n\nimport _ \"net/http\"\n");
        release(&fixture, &demo, "v1.1.0");
        let demo = Project { age_days: 0, ..demo };
        demo.commit("run.go", "package demo\n\nimport _ \"os/exec\"\n");
        release(&fixture, &demo, "v1.2.0");
        fixture.serve(&format!("{DEMO}/@v/list"), list);
        assert_eq!(signals(&fixture, "v1.2.0", None).await, ["Capability run.go starts processes"], "{list}");
        assert_eq!(signals(&fixture, "v1.0.0", None).await, ["FirstRelease"], "{list}");
    }
}

#[tokio::test]
async fn a_tag_counts_only_if_the_proxy_serves_it_as_a_version_of_this_module() {
    for (first_path, refused) in [(DEMO, None), (DEMO, Some("info")), (DEMO, Some("zip")), ("go.example/original", Some("mod"))] {
        let fixture = Fixture::new().await;
        let demo = fixture.project("demo");
        demo.commit("go.mod", &manifest(first_path, ""));
        demo.git("tag v1.0.0");
        if let Some(ending) = refused {
            publish(&fixture, &demo, "v1.0.0");
            fixture.serve(&format!("{DEMO}/@v/v1.0.0.{ending}"), FORBIDDEN);
        }
        demo.commit("go.mod", &manifest(DEMO, "// later\n"));
        release(&fixture, &demo, "v1.1.0");
        fixture.serve(&format!("{DEMO}/@v/list"), FORBIDDEN);
        assert_eq!(signals(&fixture, "v1.1.0", None).await, ["FirstRelease"], "{first_path} {refused:?}");
    }
}

#[tokio::test]
async fn tags_that_the_proxy_does_not_serve_hide_no_listed_version() {
    let fixture = Fixture::new().await;
    let demo = established(&fixture);
    demo.commit("run.go", "package demo\n\nimport _ \"os/exec\"\n");
    release(&fixture, &demo, "v1.1.0");
    for tag in ["v0.1.0", "v1.0.1", "v1.0.2", "v1.0.3", "v1.0.4", "v1.0.5"] {
        demo.git(&format!("tag {tag}"));
    }
    assert_eq!(signals(&fixture, "v1.1.0", None).await, ["Capability run.go starts processes"]);
}

#[tokio::test]
async fn an_unlisted_dependency_is_as_old_as_its_lowest_tag_that_the_proxy_serves() {
    const HELPER: &str = "github.com/keeper/helper";
    let young = [format!("YoungDependency {HELPER}")];
    for (is_served, expected) in [(true, &[][..]), (false, &young)] {
        let fixture = Fixture::new().await;
        let mut helper = fixture.project("helper");
        helper.commit("go.mod", &manifest(HELPER, ""));
        helper.git("tag v1.0.0");
        if is_served {
            publish(&fixture, &helper, "v1.0.0");
        }
        helper.age_days = 2;
        helper.commit("helper.go", "package helper\n");
        helper.git("tag v1.1.0");
        publish(&fixture, &helper, "v1.1.0");
        fixture.serve(&format!("{HELPER}/@v/list"), FORBIDDEN);
        let demo = established(&fixture);
        demo.commit("go.mod", &manifest(DEMO, &format!("require {HELPER} v1.1.0\n")));
        release(&fixture, &demo, "v1.1.0");
        assert_eq!(signals(&fixture, "v1.1.0", None).await, expected);
    }
}

#[tokio::test]
async fn a_pinned_pseudo_version_precedes_the_first_tag() {
    let fixture = Fixture::new().await;
    let demo = fixture.project("demo");
    let served = publish_commit(&fixture, &demo, "go.mod", &manifest(DEMO, ""));
    let unserved = format!("v0.0.0-20200101000000-{}", &demo.commit("a.go", "package demo\n")[..12]);
    demo.commit("b.go", "package demo\n");
    release(&fixture, &demo, "v1.0.0");
    for pinned in [served, unserved] {
        assert_eq!(signals(&fixture, "v1.0.0", Some(&pinned)).await, NONE, "{pinned}");
    }
}

#[tokio::test]
async fn a_version_makes_its_committer_known_only_after_thirty_days() {
    let fixture = Fixture::new().await;
    let mut demo = Project { person: BO, ..established(&fixture) };
    for (version, age_days) in [("v1.0.1", 35), ("v1.0.2", 15), ("v1.0.3", 2)] {
        demo.age_days = age_days;
        demo.commit("demo.go", &format!("package demo // {version}\n"));
        release(&fixture, &demo, version);
    }
    assert_eq!(signals(&fixture, "v1.0.2", None).await, ["NewCommitter Bo"]);
    assert_eq!(signals(&fixture, "v1.0.3", None).await, NONE);
}

#[tokio::test]
async fn a_mod_file_that_differs_from_the_zip_is_a_trust_downgrade() {
    let fixture = Fixture::new().await;
    let demo = established(&fixture);
    demo.commit("demo.go", "package demo\n");
    release(&fixture, &demo, "v1.1.0");
    assert_eq!(signals(&fixture, "v1.1.0", None).await, NONE);
    fixture.serve(&format!("{DEMO}/@v/v1.1.0.mod"), manifest(DEMO, "require go.example/added v1.0.0\n"));
    assert_eq!(signals(&fixture, "v1.1.0", None).await, ["RegistryEntry require go.example/added v1.0.0"]);
}

#[tokio::test]
async fn an_oversized_history_hides_no_strong_signal_that_the_zips_show() {
    let fixture = Fixture::new().await;
    let demo = established(&fixture);
    demo.commit("demo.go", "package demo\n");
    release(&fixture, &demo, "v1.1.0");
    fixture.serve("go.example/young/@v/v1.0.0.info", json!({ "Time": demo.time() }).to_string());
    demo.commit("go.mod", &manifest(DEMO, "require go.example/young v1.0.0\n"));
    demo.commit("run.go", "package demo\n\nimport _ \"os/exec\"\n");
    release(&fixture, &demo, "v1.2.0");
    fixture.exceed_size_limit(&demo).await;
    assert_eq!(signals(&fixture, "v1.1.0", None).await, ["LargeHistory"]);
    let expected = ["YoungDependency go.example/young", "Capability run.go starts processes", "LargeHistory"];
    assert_eq!(signals(&fixture, "v1.2.0", None).await, expected);
}

#[tokio::test]
async fn a_history_that_has_become_too_large_is_a_strong_signal() {
    let fixture = Fixture::new().await;
    let demo = established(&fixture);
    demo.commit("demo.go", "package demo\n");
    release(&fixture, &demo, "v1.1.0");
    assert_eq!(signals(&fixture, "v1.1.0", None).await, NONE);
    fixture.exceed_size_limit(&demo).await;
    assert_eq!(signals(&fixture, "v1.1.0", None).await, ["HistoryNotRead"]);
}
