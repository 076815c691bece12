//! Finding workflows and local actions, and their changes since a revision.

use std::path::Path;

use quorate_lockfile::project::Item;
use quorate_projects::{Search, SearchError, find, project};

use crate::{NONE, Repository, shown};

const CI: &str = ".github/workflows/ci.yml";
const COMMIT: &str = "27d5ce7f107fe9357f9df03efb73ab90386fccae";

fn steps(values: &[&str]) -> String {
    values.iter().map(|value| format!("    - uses: {value}\n")).collect::<Vec<_>>().concat()
}

fn workflow(values: &[&str]) -> String {
    format!("jobs:\n  test:\n    steps:\n{}", steps(values))
}

fn composite(values: &[&str]) -> String {
    format!("runs:\n  using: composite\n  steps:\n{}", steps(values))
}

impl Repository {
    /// Returns `FILE:LINE NAME` for each item of a search with actions, in sorted order.
    fn actions(&self, name: &str, excluded: &[&str]) -> Vec<String> {
        let excluded: Vec<_> = excluded.iter().map(ToString::to_string).collect();
        let items = Search::new(&[self.path(name)], &excluded).with_actions(true).project().unwrap().items;
        let line = |item: &Item| {
            let place = Path::new(&item.place()).strip_prefix(self.path("")).unwrap().to_string_lossy().replace('\\', "/");
            format!("{place} {}", item.entry.name.as_deref().unwrap_or("unread"))
        };
        let mut lines: Vec<_> = items.iter().map(line).collect();
        lines.sort();
        lines
    }

    fn changed_actions(&self) -> Vec<String> {
        shown(&Search::new(&[self.path("")], &[]).with_actions(true).changes("HEAD").unwrap())
    }
}

#[test]
fn workflows_and_manifests_are_found_only_on_request() {
    let repository = Repository::with(&[
        (CI, &workflow(&["a/a@v1"])),
        (".github/workflows/ignored.YAML", &workflow(&["b/b@v1", "broken"])),
        (".gitignore", "ignored.YAML\n"),
        ("deploy/action.yaml", &composite(&["c/c@v1"])),
        (".github/workflows/old/ci.yml", &workflow(&["never/runs@v1"])),
        ("vendor/x/.github/workflows/ci.yml", &workflow(&["never/runs@v1"])),
        ("node_modules/x/action.yml", &composite(&["never/runs@v1"])),
        ("ansible/action.yml", "- name: a task of another tool\n"),
        ("chart/action.yaml", "{{- if .Values.x }}\nkind: [\n"),
    ]);
    let expected = [
        ".github/workflows/ci.yml:4 a/a",
        ".github/workflows/ignored.YAML:4 b/b",
        ".github/workflows/ignored.YAML:5 unread",
        "deploy/action.yaml:4 c/c",
    ];
    assert_eq!(repository.actions("", &[]), expected);
    assert_eq!(repository.actions(".github/workflows", &[]), expected[..3]);
    assert_eq!(repository.actions("", &[".github"]), expected[3..]);
    assert!(matches!(find(&[repository.path("")], &[]), Err(SearchError::NoFile(_))));
}

#[test]
fn a_named_workflow_is_read_without_a_request_and_under_any_name() {
    let repository = Repository::with(&[("templates/build.yml", &workflow(&["./local"])), ("local/action.yml", &composite(&["a/a@v1"]))]);
    let items = project(&[repository.path("templates/build.yml")], &[]).unwrap().items;
    assert_eq!(items.iter().map(|item| item.entry.name.as_deref().unwrap()).collect::<Vec<_>>(), ["a/a"]);
}

#[test]
fn a_workflow_cannot_hide_behind_the_name_of_a_lock_file() {
    let text = format!("lockfileVersion: '9.0'\n{}", workflow(&["a/a@v1"]));
    let repository = Repository::with(&[(".github/workflows/pnpm-lock.yaml", &text)]);
    assert!(repository.actions("", &[]).contains(&".github/workflows/pnpm-lock.yaml:5 a/a".to_owned()));
}

#[test]
fn local_actions_and_workflows_are_followed_and_those_that_cannot_be_checked_are_listed() {
    let calls = workflow(&["./node_modules/one", "./missing", "./../outside", "./image", "./built"]);
    let repository = Repository::with(&[
        (CI, &format!("{calls}  call:\n    uses: ./.github/workflows/called.yml\n")),
        (".github/workflows/called.yml", &workflow(&["a/a@v1"])),
        ("node_modules/one/action.yaml", &composite(&["b/b@v1", "./two"])),
        ("two/action.yml", &composite(&["c/c@v1", "./node_modules/one"])),
        ("image/action.yml", "runs: { using: docker, image: 'docker://alpine:3' }"),
        ("built/action.yml", "runs: { using: docker, image: Dockerfile }"),
    ]);
    let expected = [
        ".github/workflows/called.yml:4 a/a",
        ".github/workflows/ci.yml:5 ./missing",
        ".github/workflows/ci.yml:6 ./../outside",
        "built/action.yml ./built",
        "image/action.yml docker://alpine:3",
        "node_modules/one/action.yaml:4 b/b",
        "two/action.yml:4 c/c",
    ];
    assert_eq!(repository.actions(CI, &[]), expected);
    assert_eq!(repository.actions("", &[]), expected);
    assert_eq!(repository.actions("", &["node_modules", "two/", "/built", "image", "missing"]), [expected[0], expected[2]]);
}

#[test]
fn local_actions_that_are_nested_too_deeply_are_reported() {
    let repository = Repository::with(&[(CI, &workflow(&["./1"]))]);
    for level in 1..=11 {
        repository.write(&[(&format!("{level}/action.yml"), &composite(&[&format!("./{}", level + 1)]))]);
    }
    assert_eq!(repository.actions(CI, &[]), ["10/action.yml:4 unread"]);
}

#[test]
fn since_selects_changed_references_and_comments_with_the_earlier_version() {
    let text = workflow(&[&format!("a/a@{COMMIT} # v1.2.0"), &format!("b/b@{COMMIT} # v1"), "c/c@v3", "./missing", "docker://alpine:3"]);
    let repository = Repository::with(&[(CI, &text)]);
    let other = COMMIT.replace('2', "3");
    let table: [(&str, &str, &[&str]); 8] = [
        ("    steps:", "    # a remark\n    steps:", &[]),
        ("# v1.2.0", "# tag=v1.2.0", &[]),
        (&format!("{COMMIT} # v1.2.0"), &format!("{other} # v1.2.1"), &["a/a v1.2.0>v1.2.1"]),
        (&format!("a/a@{COMMIT}"), &format!("a/a@{other}"), &["a/a v1.2.0>v1.2.0"]),
        ("# v1\n", "# v2\n", &[&format!("b/b {COMMIT}>{COMMIT}")]),
        ("c/c@v3", "c/c@v4.0.0", &["c/c v3>v4.0.0"]),
        ("c/c@v3", "c/c", &["unread ci.yml"]),
        ("alpine:3", "alpine:4", &["docker://alpine:4 >"]),
    ];
    assert_eq!(repository.changed_actions(), NONE);
    for (old, new, expected) in table {
        repository.write(&[(CI, &text.replace(old, new))]);
        assert_eq!(repository.changed_actions(), expected, "{old} becomes {new}");
    }
}

#[test]
fn since_sees_a_change_inside_a_local_action_that_only_a_workflow_leads_to() {
    let manifest = "node_modules/local/action.yaml";
    let repository =
        Repository::with(&[(CI, &workflow(&["./node_modules/local", "a/a@v1"])), (manifest, &composite(&["b/b@v1.0.0", "c/c@v1"]))]);
    repository.write(&[(manifest, &composite(&["b/b@v1.0.1", "c/c@v1"]))]);
    assert_eq!(repository.changed_actions(), ["b/b v1.0.0>v1.0.1"]);
}
