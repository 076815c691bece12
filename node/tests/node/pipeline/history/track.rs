//! The track record of Python releases: what departs from the predecessors, with which weight, and what stays as usual.

use quorate_node::attest::Finding;
use quorate_proto::account::Conclusion;
use quorate_proto::track_record::Weight;

use super::{Answer, COMPILED, PURE, Project, ago, committed, git, source, wheel};

type Members<'a> = &'a [(&'a str, &'a str)];

const EARLIER: [(&str, i64); 3] = [("1.0", 200), ("1.1", 180), ("1.2", 160)];
const REPEATED: [(&str, i64); 4] = [("1.3", 46), ("1.4", 31), ("1.5", 16), ("1.6", 1)];
const LIBRARY: &str = "demo/fast.pyd";

/// The departures with their weights and subjects, or the accusation. Checks what earlier programs rely on.
pub(crate) fn departures(finding: &Finding) -> String {
    let account = finding.account.as_ref().unwrap();
    if account.conclusion.accuses() {
        return account.conclusion.name().to_owned();
    }
    if account.departure() == Some(Weight::Downgraded) {
        assert_eq!((account.conclusion, finding.outcome.reproduces()), (Conclusion::TooDifferent, false));
    }
    let each = account.track_record.as_ref().unwrap().departures.iter().map(|one| {
        let kind = serde_json::to_value(one.kind).unwrap();
        format!("{} {} {}", one.weight.name(), kind.as_str().unwrap(), one.subject.as_deref().unwrap_or_default()).trim().to_owned()
    });
    Some(each.collect::<Vec<_>>().join(", ")).filter(|all| !all.is_empty()).unwrap_or_else(|| "as usual".to_owned())
}

impl Project {
    /// Tags a release and uploads its wheel. `files` are committed, and `uploaded` are only in the wheel.
    fn publish(&mut self, (version, days): (&str, i64), tags: &str, files: Members<'_>, uploaded: Members<'_>) {
        let folder = self.bench.folder.path().join("example");
        let mut all = source("example", version, &[]);
        // The finished wheel in the source would be a changed file of each release.
        all.retain(|(name, _)| tags == PURE || name != "payload.bin");
        all.extend(files.iter().map(|(name, text)| ((*name).to_owned(), text.as_bytes().to_vec())));
        committed(&folder, &all, days + 1);
        git(&folder, &["tag", &format!("v{version}")]);
        self.upload(version, tags, wheel("example", version, uploaded), days);
    }

    /// Three releases with this library, or with one that each build changes.
    fn compiled(library: Option<&str>) -> Self {
        let mut project = Self::new();
        for release in EARLIER {
            project.publish(release, COMPILED, &[("src/fast.c", "int one;")], &[(LIBRARY, library.unwrap_or(&release.1.to_string()))]);
        }
        project
    }

    fn pure() -> Self {
        let mut project = Self::new();
        for release in EARLIER {
            project.publish(release, PURE, &[("docs/example.c", "int main;")], &[]);
        }
        project
    }

    async fn departures(self, version: &str, tags: &str) -> String {
        departures(&self.rebuild(version, tags).await.unwrap())
    }
}

#[tokio::test]
async fn only_a_first_release_has_nothing_to_be_like() {
    assert_eq!(Project::pure().departures("1.0", PURE).await, "notable first-release");
    assert_eq!(Project::pure().departures("1.1", PURE).await, "as usual");
}

#[tokio::test]
async fn a_tagged_start_up_file_is_notable_on_any_branch() {
    for (branch, expected) in
        [("main", "notable startup-file start.pth"), ("next", "notable startup-file start.pth, notable off-branch next")]
    {
        let mut project = Project::pure();
        let (folder, hook) = (project.bench.folder.path().join("example"), [("start.pth", "import demo\n")]);
        git(&folder, &["checkout", "-qB", branch]);
        project.tag("example", "1.3", &hook, 1);
        git(&folder, &["checkout", "-q", "main"]);
        project.upload("1.3", PURE, wheel("example", "1.3", &hook), 1);
        assert_eq!(project.departures("1.3", PURE).await, expected);
    }
}

#[tokio::test]
async fn a_first_library_is_downgraded_unless_the_commit_begins_to_compile() {
    let downgraded = format!("downgraded machine-code {LIBRARY}, downgraded platform-file cp311-win-amd64");
    let notable = format!("notable machine-code {LIBRARY}, notable platform-file cp311-win-amd64");
    for (workflow, expected) in [("run: lint\n", downgraded), ("run: cibuildwheel\n", notable)] {
        let mut project = Project::pure();
        project.publish(("1.3", 1), COMPILED, &[(".github/workflows/release.yml", workflow)], &[(LIBRARY, "new")]);
        assert_eq!(project.departures("1.3", COMPILED).await, expected);
    }
}

#[tokio::test]
async fn a_library_may_change_unless_it_was_constant_and_its_sources_are() {
    for (library, source, expected) in [
        (None, "int one;", "as usual".to_owned()),
        (Some("constant"), "int two;", "as usual".to_owned()),
        (Some("constant"), "int one;", format!("downgraded constant-member {LIBRARY}")),
    ] {
        let mut project = Project::compiled(library);
        project.publish(("1.3", 1), COMPILED, &[("src/fast.c", source), ("tool.py", "new = 1")], &[(LIBRARY, "other")]);
        assert_eq!(project.departures("1.3", COMPILED).await, expected);
    }
}

#[tokio::test]
async fn a_wheel_for_a_new_python_is_as_usual() {
    let mut project = Project::compiled(Some("constant"));
    project.publish(("1.3", 1), "cp314-cp314-win_amd64", &[], &[("demo/fast.cp314-win_amd64.pyd", "other")]);
    assert_eq!(project.departures("1.3", "cp314-cp314-win_amd64").await, "as usual");
}

#[tokio::test]
async fn three_hijacks_do_not_become_usual() {
    let (mut added, mut swapped) = (Project::pure(), Project::compiled(Some("constant")));
    for release in REPEATED {
        added.publish(release, COMPILED, &[], &[(LIBRARY, "hijacked")]);
        swapped.publish(release, COMPILED, &[], &[(LIBRARY, "hijacked")]);
    }
    assert!(added.departures("1.6", COMPILED).await.starts_with("downgraded machine-code"));
    assert_eq!(swapped.departures("1.6", COMPILED).await, format!("downgraded constant-member {LIBRARY}"));
}

#[tokio::test]
async fn a_library_without_the_usual_tag_is_downgraded_until_the_tag_comes() {
    let mut project = Project::compiled(None);
    project.publish(("1.3", 1), COMPILED, &[], &[(LIBRARY, "other")]);
    git(&project.bench.folder.path().join("example"), &["tag", "-d", "v1.3"]);
    let finding = project.rebuild("1.3", COMPILED).await.unwrap();
    assert_eq!(departures(&finding), "downgraded no-tag");
    assert!(finding.account.unwrap().awaits_commit());
}

#[tokio::test]
async fn an_untagged_library_is_held_if_any_release_of_the_past_year_has_a_tag() {
    let tags = ["v1.4", "v1.2", "v1.1", "v1.0", "v1.3"];
    for (untagged, expected) in [(2, "notable no-tag"), (4, "notable no-tag"), (5, "as usual")] {
        let mut project = Project::compiled(None);
        project.publish(("1.3", 5), COMPILED, &[], &[(LIBRARY, "recent")]);
        project.publish(("1.4", 1), COMPILED, &[], &[(LIBRARY, "other")]);
        git(&project.bench.folder.path().join("example"), &[&["tag", "-d"], &tags[..untagged]].concat());
        assert_eq!(project.departures("1.4", COMPILED).await, expected, "{untagged}");
    }
}

#[tokio::test]
async fn what_the_commit_newly_generates_is_notable_if_it_can_run() {
    for (file, member, expected) in [
        (("demo/fast.pyx", "def one(): pass"), ("demo/fast.cpp", "int translated;"), "as usual"),
        (("setup.py", "write('start.pth')"), ("start.pth", "import demo"), "notable startup-file start.pth"),
    ] {
        let mut project = Project::compiled(None);
        project.publish(("1.3", 1), COMPILED, &[file], &[(LIBRARY, "other"), member]);
        assert_eq!(project.departures("1.3", COMPILED).await, expected);
    }
}

/// The tests of `quorate_rules::origins` have more ways to reach a file.
#[tokio::test]
async fn an_added_member_is_stray_only_if_nothing_reaches_it() {
    let added = ("demo/scratch.py", "print('not reviewed')\n");
    for (code, expected) in [("import os\n", "notable stray-member demo/scratch.py"), ("load('demo.scratch')\n", "unexplained-code")] {
        let (mut project, loader) = (Project::new(), ("demo/loader.py", code));
        project.publish(("1.0", 90), COMPILED, &[loader], &[loader]);
        project.publish(("1.1", 1), COMPILED, &[loader], &[loader, added]);
        assert_eq!(project.departures("1.1", COMPILED).await, expected, "{code}");
    }
}

#[tokio::test]
async fn a_stray_member_keeps_a_rebuilt_wheel_from_being_verified() {
    let mut project = Project::pure();
    project.publish(("1.3", 1), PURE, &[], &[("demo/scratch.py", "print('not reviewed')\n")]);
    let finding = project.rebuild("1.3", PURE).await.unwrap();
    assert_eq!(departures(&finding), "notable stray-member demo/scratch.py");
    assert_eq!(finding.account.unwrap().conclusion, Conclusion::InertData);
}

#[tokio::test]
async fn a_move_weighs_by_what_the_old_repository_says() {
    for (readme, expected) in [
        ("Moved to https://github.com/heir/demo", "notable new-repository https://github.com/heir/demo"),
        ("See also https://github.com/heir/demo", "downgraded new-repository https://github.com/heir/demo"),
        ("See also https://github.com/heir/other", "other-repository"),
    ] {
        let mut project = Project::pure();
        let (old, new) = (project.bench.folder.path().join("example"), project.bench.folder.path().join("heir"));
        git(&old, &["clone", "-q", ".", new.to_str().unwrap()]);
        git(&new, &["remote", "remove", "origin"]);
        committed(&old, &[("README.md", readme)], 30);
        project.tag("heir", "1.3", &[("demo/more.py", "y = 1\n")], 1);
        project.upload("1.3", PURE, wheel("heir", "1.3", &[("demo/more.py", "y = 1\n")]), 1);
        assert_eq!(project.departures("1.3", PURE).await, expected);
    }
}

#[tokio::test]
async fn a_file_that_is_padded_past_the_size_limit_is_downgraded() {
    let mut project = Project::pure();
    project.index.add("demo-1.3-py3-none-any.whl", &ago(1), Answer::Sized(wheel("example", "1.3", &[]), (300 << 20).into()));
    assert_eq!(project.departures("1.3", PURE).await, "downgraded not-rebuilt over 256 MiB");
}

#[tokio::test]
async fn another_name_frees_no_library_and_no_version_file() {
    let (old_tags, new_tags) = ("cp39-abi3-manylinux_2_17_x86_64.manylinux2014_x86_64", "cp311-cp311-manylinux_2_28_x86_64");
    let library = ("demo/fast.abi3.so", "constant");
    for (uploaded, expected) in [
        ([("demo/fast.abi3.so", "other"), ("demo/_version.py", "")], "downgraded constant-member demo/fast.abi3.so"),
        ([library, ("demo/fast.cpython-311.so", "other")], "downgraded unexplained-member demo/fast.cpython-311.so"),
        ([library, ("demo/__init__.cpython-311.so", "other")], "downgraded unexplained-member demo/__init__.cpython-311.so"),
        (
            [library, ("demo/_version.py", "print('intruder')\n")],
            "downgraded constant-member demo/_version.py, downgraded code-in-version-file demo/_version.py",
        ),
    ] {
        let mut project = Project::new();
        for release in EARLIER {
            project.publish(release, old_tags, &[], &[library, ("demo/_version.py", &format!("parts = ({},)\n", release.1))]);
        }
        let members = [&[("demo/_version.py", "parts = (1,)\n")], &uploaded[..]].concat();
        project.publish(("1.3", 1), new_tags, &[("tool.py", "new = 1")], &members);
        assert_eq!(project.departures("1.3", new_tags).await, expected);
    }
}

#[tokio::test]
async fn a_start_up_file_is_not_new_for_the_python_in_its_name() {
    for (added, expected) in [
        (("demo-1.1-py3.9-nspkg.pth", "import sys"), "as usual"),
        (
            ("demo-1.1-py3.9-nspkg.pth", "import intruder"),
            "downgraded unexplained-member demo-1.1-py3.9-nspkg.pth, notable changed-install-file demo-1.1-py3.9-nspkg.pth",
        ),
        (("other-1.1-py3.9-nspkg.pth", "import sys"), "unexplained-code"),
    ] {
        let mut project = Project::new();
        project.publish(("1.0", 90), COMPILED, &[], &[("demo-1.0-py3.8-nspkg.pth", "import sys")]);
        project.publish(("1.1", 1), COMPILED, &[], &[added]);
        assert_eq!(project.departures("1.1", COMPILED).await, expected);
    }
    let mut project = Project::new();
    project.publish(("1.0", 90), COMPILED, &[], &[("demo-1.0-py3.8-nspkg.pth", "import sys")]);
    project.publish(("1.1", 1), COMPILED, &[], &[("demo-1.1-py3.8-nspkg.pth", "import sys"), ("demo-1.1-py3.9-nspkg.pth", "import os")]);
    assert_eq!(project.departures("1.1", COMPILED).await, "unexplained-code");
}
