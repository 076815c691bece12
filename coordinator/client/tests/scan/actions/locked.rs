//! Workflows whose commits are in `.github/workflows/actions.lock`.

use std::fmt::Write as _;

use quorate_tests::workflows::WorkflowProject;

use super::{assert_has, results, screen};

/// Locks the project's workflow to the first of `pins`. Each is a reference with its commit, and uses the next one.
fn lock(project: &WorkflowProject, pins: &[(&str, &str)]) {
    let mut text = format!("version: 'v0.0.2'\nworkflows:\n  '.github/workflows/ci.yml':\n    - '{}'\ndependencies:\n", pins[0].0);
    for (place, (reference, commit)) in pins.iter().enumerate() {
        let uses = pins.get(place + 1).map_or("", |(next, _)| next);
        writeln!(text, "  '{reference}':\n    commit: 'sha1-{commit}'\n    uses: ['{uses}']").unwrap();
    }
    project.world.write("project/.github/workflows/actions.lock", &text);
}

#[test]
fn the_locked_commit_is_checked_and_counts_as_pinned_since_it_was_committed() {
    let project = WorkflowProject::default();
    let action = project.host.bundled("acme/greet");
    project.uses(&["acme/greet@v1"]);
    lock(&project, &[("Acme/greet@v1", &action.commit_of("v1"))]);
    project.commit(30);
    action.tampered_release("v1.1.0");
    assert_eq!(results(&project, &[]), ["acme/greet pass"]);

    lock(&project, &[("acme/greet@v1", &action.fork_commit())]);
    assert_has(&screen(&project, &["--since=HEAD"], 1), &["actions.lock:6"]);
}

#[test]
fn a_change_to_the_locked_commit_of_a_nested_action_is_checked() {
    let project = WorkflowProject::default();
    let inner = project.host.plain("acme/inner");
    let outer = project.host.composite("acme/outer", &["acme/inner@v1"]).commit_of("v1");
    project.uses(&["acme/outer@v1"]);
    lock(&project, &[("acme/outer@v1", &outer), ("acme/inner@v1", &inner.commit_of("v1"))]);
    project.commit(30);
    assert_eq!(results(&project, &[]), ["acme/inner pass", "acme/outer pass"]);
    lock(&project, &[("acme/outer@v1", &outer), ("acme/inner@v1", &inner.fork_commit())]);
    assert_eq!(results(&project, &["--since=HEAD"]), ["acme/inner fail fork-commit", "acme/outer pass"]);
}

#[test]
fn a_lock_file_that_cannot_be_read_is_an_error() {
    let project = WorkflowProject::default();
    project.host.plain("acme/plain");
    project.uses(&["acme/plain@v1"]);
    project.commit(30);
    project.world.write("project/.github/workflows/actions.lock", "version: 'v9'\n");
    assert_has(&screen(&project, &["--since=HEAD"], 3), &["actions.lock:1", "upgrade Quorate"]);
}
