//! Holds Python releases against their repository and their predecessors.

mod tools;
pub(crate) mod track;
mod vouched;

use quorate_node::attest::Finding;
use quorate_node::pipeline::{Engine, Job, RebuildError, Silent};
pub(crate) use quorate_tests::releases::{ago, committed};

use super::Bench;
use super::index::{Answer, Index};
use super::release::{git, packed, packed_below, wheel_files};

pub(super) const PURE: &str = "py3-none-any";
const COMPILED: &str = "cp311-cp311-win_amd64";
const EXTRA: (&str, &str) = ("demo/extra.py", "print('not reviewed')\n");
/// A module that Python runs although no member imports it.
const MAIN: (&str, &str) = ("demo/__main__.py", EXTRA.1);

/// The conclusion, whether the file was reproduced, and the changes.
pub(crate) fn answer(finding: &Finding) -> String {
    let account = finding.account.as_ref().unwrap();
    let first = match account.track_record.as_ref().and_then(|record| record.otherwise) {
        Some(otherwise) => format!("downgraded {}", otherwise.name()),
        None if finding.outcome.reproduces() => "reproduced".to_owned(),
        None => account.conclusion.name().to_owned(),
    };
    let changes = account.changes.iter().map(|change| format!("{} {}", change.effect.meaning(), change.label()));
    [first].into_iter().chain(changes).collect::<Vec<_>>().join(", ")
}

pub(super) struct Project {
    pub(super) bench: Bench,
    index: Index,
}

/// A wheel of `owner`, with lines added to members. `INFO` stands for the folder of the metadata.
pub(super) fn wheel(owner: &str, version: &str, added: &[(&str, &str)]) -> Vec<u8> {
    let mut files = wheel_files("demo", version, "x = 1\n");
    files[1].1 = files[1].1.replace("example", owner);
    for (name, text) in added {
        let name = name.replace("INFO", &format!("demo-{version}.dist-info"));
        match files.iter_mut().find(|(known, _)| *known == name) {
            Some((_, known)) => known.push_str(text),
            None => files.push((name, (*text).to_owned())),
        }
    }
    packed(files)
}

/// A source whose build gives that wheel.
pub(super) fn source(owner: &str, version: &str, added: &[(&str, &str)]) -> Vec<(String, Vec<u8>)> {
    let build = "[build-system]\nrequires = []\nbuild-backend = 'backend'\nbackend-path = ['.']\n";
    let manifest = format!("{build}[project]\nname = 'demo'\nversion = '{version}'\ndependencies = ['declared']\n");
    let backend = super::release::COPY.replace("1.0", version);
    let texts = [("pyproject.toml", &*manifest), ("backend.py", &backend), ("demo/__init__.py", "x = 1\n")];
    let texts = texts.iter().chain(added).map(|(name, text)| ((*name).to_owned(), text.as_bytes().to_vec()));
    texts.chain([("payload.bin".to_owned(), wheel(owner, version, added))]).collect()
}

impl Project {
    pub(super) fn new() -> Self {
        let mut bench = Bench::new(None);
        bench.config.git.mirrors = vec![format!("https://github.com/={}/{{owner}}", bench.folder.path().display()).parse().unwrap()];
        Self { bench, index: Index::new(Vec::new()) }
    }

    /// A project with three tagged releases. Each has a wheel for all platforms, and a compiled one.
    fn honest() -> Self {
        let mut project = Self::new();
        for (version, days) in [("1.0", 200), ("1.1", 180), ("1.2", 160)] {
            project.tag("example", version, &[], days);
            project.upload(version, PURE, wheel("example", version, &[]), days);
            project.upload(version, COMPILED, wheel("example", version, &[("demo/fast.pyd", &days.to_string())]), days);
        }
        project
    }

    pub(super) fn tag(&self, owner: &str, version: &str, added: &[(&str, &str)], days: i64) {
        let folder = self.bench.folder.path().join(owner);
        committed(&folder, &source(owner, version, added), days + 1);
        git(&folder, &["tag", &format!("v{version}")]);
    }

    pub(super) fn upload(&mut self, version: &str, tags: &str, wheel: Vec<u8>, days: i64) {
        self.index.add(&format!("demo-{version}-{tags}.whl"), &ago(days), Answer::Bytes(wheel));
    }

    pub(super) async fn rebuild(mut self, version: &str, tags: &str) -> Result<Finding, RebuildError> {
        self.bench.config.registries.insert("pypi".to_owned(), self.index.start().await.url());
        let package = format!("pkg:pypi/demo@{version}?file_name=demo-{version}-{tags}.whl");
        Engine::new(self.bench.config.clone()).unwrap().rebuild(&Job::of(package.parse().unwrap()), &Silent).await
    }

    async fn answer(self, version: &str, tags: &str) -> String {
        answer(&self.rebuild(version, tags).await.unwrap())
    }

    /// Adds 1.3 without a commit: a wheel with one more module, and the source distribution that builds it.
    fn hijacked() -> Self {
        let mut project = Self::honest();
        project.upload("1.3", PURE, wheel("example", "1.3", &[EXTRA]), 1);
        project.index.add("demo-1.3.tar.gz", &ago(1), Answer::Bytes(packed_below("demo-1.3", source("example", "1.3", &[EXTRA]))));
        project
    }
}

#[tokio::test]
async fn a_tagged_release_is_reproduced() {
    assert_eq!(Project::honest().answer("1.2", PURE).await, "reproduced");
}

#[tokio::test]
async fn a_wheel_without_a_commit_is_accused_although_its_source_distribution_builds_it() {
    let finding = Project::hijacked().rebuild("1.3", PURE).await.unwrap();
    assert_eq!(answer(&finding), "no-commit, added code extra.py");
    assert!(String::from_utf8_lossy(finding.blobs.last().unwrap()).contains("+print('not reviewed')"));
    assert_eq!(finding.account.unwrap().headline("1.3"), "1.3 has no commit; the 3 releases before it had one. New since 1.2: extra.py");
}

#[tokio::test]
async fn a_setting_of_the_node_is_no_fact_about_a_release() {
    let (mut off, mut ended) = (Project::hijacked(), Project::hijacked());
    off.bench.config.git.mirrors.clear();
    ended.bench.config.git.mirror_ends = vec![ago(30).parse().unwrap()];
    for project in [off, ended] {
        assert!(matches!(project.rebuild("1.3", PURE).await, Err(RebuildError::Waiting(_))));
    }
}

/// Lets a forge answer that the established repository is gone.
fn delete_repository(project: &mut Project) {
    std::fs::remove_dir_all(project.bench.folder.path().join("example")).unwrap();
    project.bench.config.git.mirrors[0].template.insert_str(0, "file://");
}

#[tokio::test]
async fn a_missing_mirror_folder_gives_no_result_unless_only_the_uploader_names_it() {
    let mut project = Project::honest();
    project.upload("1.3", PURE, wheel("stranger", "1.3", &[EXTRA]), 1);
    assert_eq!(project.answer("1.3", PURE).await, "other-repository, added code extra.py");
    let project = Project::hijacked();
    std::fs::remove_dir_all(project.bench.folder.path().join("example")).unwrap();
    assert!(matches!(project.rebuild("1.3", PURE).await, Err(RebuildError::Waiting(_))));
}

#[tokio::test]
async fn a_match_with_the_upload_is_no_pass_where_the_repository_is_gone() {
    let mut project = Project::hijacked();
    delete_repository(&mut project);
    assert!(project.answer("1.3", PURE).await.starts_with("not-in-repository"));
}

#[tokio::test]
async fn repeating_another_repository_does_not_establish_it() {
    let mut project = Project::honest();
    for (version, days) in [("1.3", 120), ("1.4", 90), ("1.5", 60), ("1.6", 30)] {
        project.tag("stranger", version, &[EXTRA], days);
        project.upload(version, PURE, wheel("stranger", version, &[EXTRA]), days);
    }
    assert_eq!(project.answer("1.6", PURE).await, "other-repository, added code extra.py");
}

#[tokio::test]
async fn a_new_address_is_not_verified_where_the_old_one_is_gone() {
    let mut project = Project::honest();
    delete_repository(&mut project);
    project.tag("stranger", "1.3", &[EXTRA], 1);
    project.upload("1.3", PURE, wheel("stranger", "1.3", &[EXTRA]), 1);
    assert_eq!(project.answer("1.3", PURE).await, "new-repository");
}

#[tokio::test]
async fn a_transferred_repository_is_followed() {
    let mut project = Project::honest();
    git(&project.bench.folder.path().join("example"), &["remote", "add", "origin", "https://github.com/heir/demo"]);
    project.tag("heir", "1.3", &[EXTRA], 1);
    project.upload("1.3", PURE, wheel("heir", "1.3", &[EXTRA]), 1);
    assert_eq!(project.answer("1.3", PURE).await, "reproduced");
}

#[tokio::test]
async fn a_compiled_wheel_is_accounted_for_without_a_build() {
    for (added, expected) in [
        (("INFO/METADATA", "Requires-Dist: Declared>=1\n"), "not-rebuilt"),
        (("demo/__init__.py", "print('not reviewed')\n"), "unexplained-code, changed code __init__.py"),
        (MAIN, "unexplained-code, added code __main__.py"),
        (("start.pth", "import demo\n"), "unexplained-code, start-up file start.pth"),
        (("INFO/METADATA", "requires-dist:\n other\n"), "unexplained-code, dependency other"),
        (("INFO/METADATA", "Requires-Dist: declared @ https://registry.example/a.whl\n"), "unexplained-code, dependency declared"),
        (("INFO/entry_points.txt", "[console_scripts]\nls = demo:x\n"), "unexplained-code, entry point ls"),
    ] {
        let mut project = Project::honest();
        project.tag("example", "1.3", &[], 1);
        project.upload("1.3", COMPILED, wheel("example", "1.3", &[("demo/fast.pyd", "new"), added]), 1);
        assert_eq!(project.answer("1.3", COMPILED).await, format!("{expected}, generated code fast.pyd"));
    }
}

#[tokio::test]
async fn a_file_added_to_an_old_release_is_held_against_its_commit() {
    for tags in ["1-py3-none-any", "cp313-cp313-win_amd64"] {
        let mut project = Project::honest();
        project.upload("1.0", tags, wheel("example", "1.0", &[MAIN]), 0);
        assert_eq!(project.answer("1.0", tags).await, "unexplained-code, added code __main__.py");
    }
}

#[tokio::test]
async fn code_that_one_predecessor_was_clean_of_stays_new() {
    let mut project = Project::honest();
    for (version, days) in [("1.3", 90), ("1.4", 60), ("1.5", 30)] {
        project.tag("example", version, &[], days);
        project.upload(version, COMPILED, wheel("example", version, &[MAIN]), days);
    }
    assert_eq!(project.answer("1.5", COMPILED).await, "unexplained-code, added code __main__.py");
}

#[tokio::test]
async fn a_rebuilt_wheel_is_accused_of_a_dependency_and_not_of_a_note() {
    for (added, expected) in [
        (("INFO/METADATA", "Requires-Dist: other\n"), "unexplained-code, dependency other"),
        (("demo/NOTES.md", "Hello\n"), "inert-data, data NOTES.md"),
    ] {
        let mut project = Project::honest();
        project.tag("example", "1.3", &[], 1);
        project.upload("1.3", PURE, wheel("example", "1.3", &[added]), 1);
        assert_eq!(project.answer("1.3", PURE).await, expected);
    }
}

#[tokio::test]
async fn a_release_that_leaves_the_default_branch_is_flagged() {
    for (branch, is_flagged) in [("idea", true), ("release/1.x", true), ("main", false)] {
        let mut project = Project::honest();
        let folder = project.bench.folder.path().join("example");
        git(&folder, &["checkout", "--quiet", "-B", branch]);
        project.tag("example", "1.3", &[], 1);
        git(&folder, &["checkout", "--quiet", "main"]);
        project.upload("1.3", COMPILED, wheel("example", "1.3", &[]), 1);
        assert_eq!(project.rebuild("1.3", COMPILED).await.unwrap().account.unwrap().off_branch, is_flagged);
    }
}
