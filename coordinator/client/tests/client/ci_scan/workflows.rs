//! The workflows that users copy: those in the manual, and those for publishing.

use std::fs;
use std::path::Path;

use quorate_tests::releases::git;

use super::Machine;

fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

/// Returns whether the text after `uses:` names a full commit, with the version as a comment.
fn is_pinned(uses: &str) -> bool {
    let revision = uses.split_once('@').and_then(|(_, revision)| revision.split_once(" # v"));
    revision.is_some_and(|(commit, _)| commit.len() == 40 && commit.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

#[test]
fn every_action_of_another_project_is_pinned_to_a_commit() {
    let places = ["deploy", ".github", "docs", "README.md"];
    let lines = git(root(), &[["grep", "--untracked", "-nE", "(^ *(- )?|[{,] *)uses: ", "--"].as_slice(), &places].concat());
    assert!(lines.contains("deploy/github/setup/action.yml") && lines.contains(".github/workflows/release.yml"), "{lines}");
    for line in lines.lines() {
        let (_, uses) = line.split_once("uses: ").expect("the pattern");
        // Users fill in the revision of Quorate's own actions.
        assert!(uses.starts_with("OWNER/quorate/") || is_pinned(uses), "pin it as ACTION@COMMIT # vVERSION: {line}");
    }
}

#[test]
fn the_workflows_in_the_manual_save_a_cache_on_the_default_branch() {
    let machine = Machine::new();
    machine.program("quorate", "[ -z \"$QUORATE_CACHE_DIR\" ] || mkdir -p \"$QUORATE_CACHE_DIR\"");
    let manual = fs::read_to_string(root().join("docs/ci.md")).expect("readable");
    let workflows: Vec<_> =
        manual.split("```").filter_map(|block| block.strip_prefix("yaml\n")).filter(|yaml| yaml.contains("\njobs:")).collect();
    assert!(!workflows.is_empty());
    for workflow in workflows {
        assert!(workflow.starts_with("on:\n  pull_request:\n  merge_group:\n  push: { branches: [main] }\n"), "{workflow}");
        let file = machine.path("workflow.yml");
        fs::write(&file, workflow).expect("written");
        let runner = machine.runner().context("github.event_name", "push").context("github.event.pull_request.number", "");
        let runner = runner.context("github.ref", "refs/heads/main").context("github.event.repository.default_branch", "main");
        let job = runner.context("github.event.before", &machine.head()).workflow(&file.to_string_lossy(), "audit");
        assert!(job.code == 0 && job.uses_of("actions/cache/save").len() == 1, "{job:?}");
    }
}

#[test]
fn a_release_that_npm_refuses_fails_with_the_settings_to_check() {
    let machine = Machine::new();
    machine.program("tar", "");
    machine.program("node", "echo 1.0.0");
    for code in [0, 1] {
        machine.program("npm", &format!("[ \"$1\" != publish ] || exit {code}"));
        let job = machine.runner().workflow("deploy/github/publish-npm.yml", "publish");
        assert_eq!((job.code, job.log.contains("'Allow npm publish' must be ticked")), (code, code == 1), "{}", job.log);
    }
}
