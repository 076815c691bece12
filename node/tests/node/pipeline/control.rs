//! Releases that differ from their rebuild: the predecessor is built as a control, and a build that lacked something says so.

use quorate_node::attest::Finding;

use super::history::{PURE, Project, answer, committed, source, wheel};
use super::release::git;

type Members<'a> = &'a [(&'a str, &'a str)];

const BUNDLE: &str = "demo/bundle.py";

impl Project {
    /// Publishes a release. Its commit has neither list of members, and builds the second one.
    fn release(&mut self, (version, days): (&str, i64), published: Members<'_>, built: Members<'_>) {
        let folder = self.bench.folder.path().join("example");
        let mut files = source("example", version, built);
        files.retain(|(name, _)| built.iter().all(|(made, _)| made != name));
        committed(&folder, &files, days + 1);
        git(&folder, &["tag", &format!("v{version}")]);
        self.upload(version, PURE, wheel("example", version, published), days);
    }
}

/// Rebuilds a release whose predecessor is the first pair of published and built members.
async fn after([published, built]: [Members<'_>; 2], release: [Members<'_>; 2]) -> Finding {
    let mut project = Project::new();
    project.release(("1.0", 90), published, built);
    project.release(("1.1", 1), release[0], release[1]);
    project.rebuild("1.1", PURE).await.unwrap()
}

#[tokio::test]
async fn a_bundle_that_always_differs_accuses_only_with_a_new_line() {
    for (published, expected) in [
        ("# packed 2025\nnew = 2\n", "like-predecessor, generated code bundle.py"),
        ("# packed 2025\nnew = 2\nprint('not reviewed')\n", "unexplained-code, changed code bundle.py"),
        ("# packed 2025\nnew = 3\n", "too-different, generated code bundle.py"),
    ] {
        let control: [Members<'_>; 2] = [&[(BUNDLE, "# packed 2024\nold = 1\n")], &[(BUNDLE, "old = 1\n")]];
        let finding = after(control, [&[(BUNDLE, published)], &[(BUNDLE, "new = 2\n")]]).await;
        assert_eq!(answer(&finding), expected);
        let predecessor = finding.account.unwrap().predecessor.unwrap();
        assert_eq!(predecessor.control, Some(quorate_proto::Digest::of(&wheel("example", "1.0", control[1]))));
    }
}

#[tokio::test]
async fn a_changed_constant_accuses_where_the_control_is_exact() {
    let old: Members<'_> = &[(BUNDLE, "old = 1\n")];
    let finding = after([old, old], [&[(BUNDLE, "new = 3\n")], &[(BUNDLE, "new = 2\n")]]).await;
    assert_eq!(answer(&finding), "unexplained-code, changed code bundle.py");
}

#[tokio::test]
async fn metadata_accuses_only_if_it_installs_something_else() {
    let built: Members<'_> = &[("INFO/METADATA", "Requires-Dist: declared>=1\n")];
    for (published, expected) in [
        ("Requires-Dist: Declared (>=1)\nKeywords: more\n", "other-packing"),
        ("Requires-Dist: declared==0.1\n", "unexplained-code, dependency declared"),
    ] {
        let finding = after([built, built], [&[("INFO/METADATA", published)], built]).await;
        assert_eq!(answer(&finding), expected, "{:?} {:?}", finding.outcome, finding.anomalies);
    }
}

/// Rebuilds a package's first release. Its commit has C code, and a submodule that cannot be had.
async fn first(published: Members<'_>) -> Finding {
    let mut project = Project::new();
    let folder = project.bench.folder.path().join("example");
    committed(&folder, &[("fast.c", "")], 9);
    std::fs::create_dir_all(folder.join("demo/parser")).unwrap();
    git(&folder, &["update-index", "--add", "--cacheinfo", &format!("160000,{},demo/parser", "1".repeat(40))]);
    project.release(("1.0", 1), published, &[]);
    project.rebuild("1.0", PURE).await.unwrap()
}

#[tokio::test]
async fn a_build_without_a_submodule_or_a_compiler_is_not_different() {
    for (member, class, headline) in [
        ("demo/parser/parse.py", "source-unavailable", "1.0 could not be built from a complete source"),
        ("demo/fast.so", "build-failed", "1.0 is not verified: 1 compiled member"),
    ] {
        let finding = first(&[(member, "made")]).await;
        assert_eq!(finding.outcome.class(), class);
        assert!(finding.account.as_ref().unwrap().headline("1.0").starts_with(headline), "{:?}", finding.account);
        let tampered = first(&[(member, "made"), ("demo/__init__.py", "print('not reviewed')\n")]).await;
        assert_eq!(
            answer(&tampered),
            format!("unexplained-code, changed code __init__.py, generated code {}", member.rsplit('/').next().unwrap())
        );
    }
}

#[tokio::test]
async fn a_file_that_the_project_has_stopped_committing_is_generated_if_the_commit_names_it() {
    for (ignored, expected) in [("zones.bin", "incomplete-source, generated code"), ("other", "unexplained-code, changed code")] {
        let mut project = Project::new();
        let (folder, old) = (project.bench.folder.path().join("example"), [("demo/zones.bin", "old")]);
        committed(&folder, &old, 99);
        project.release(("1.0", 90), &old, &old);
        git(&folder, &["rm", "-q", old[0].0]);
        committed(&folder, &[(".gitignore", ignored)], 9);
        project.release(("1.1", 1), &[(old[0].0, "new"), (BUNDLE, "made")], &[(BUNDLE, "made")]);
        assert_eq!(answer(&project.rebuild("1.1", PURE).await.unwrap()), format!("{expected} zones.bin"));
    }
}
