//! The risk signals of actions, and tags that move.

use quorate_tests::workflows::WorkflowProject;
use serde_json::{Value, json};

use super::{accept, pinned, results, scan, screen};

/// Returns the kind and the strength of each signal of the project's only action.
fn signals(project: &WorkflowProject) -> Vec<String> {
    let (_, report, notes) = scan(project, &["--format=json"]);
    let report: Value = serde_json::from_str(&report).unwrap_or_else(|_| panic!("{report}{notes}"));
    let all = report["packages"][0]["signals"].as_array().into_iter().flatten();
    all.map(|signal| format!("{} {}", signal["kind"].as_str().unwrap(), signal["strength"].as_str().unwrap())).collect()
}

#[test]
fn a_new_capability_an_entry_point_or_hidden_code_is_a_strong_signal() {
    let hidden = format!("greet();{}greet();\n", " ".repeat(300));
    let with_pre = "name: a\nruns:\n  using: node20\n  main: index.js\n  pre: greeting.js\n";
    for (file, expected) in [
        (("greeting.js", "console.log('Welcome');\n"), None),
        (("greeting.js", "require('child_process');\n"), Some("capability strong")),
        (("action.yml", with_pre), Some("capability strong")),
        (("build.config.js", &hidden), Some("hidden-code strong")),
    ] {
        let project = WorkflowProject::default();
        let action = project.host.plain("acme/plain");
        action.publish("v1.1.0", &action.commit(&[file]));
        project.uses(&[&pinned(&action, "v1.1.0")]);
        assert_eq!(signals(&project), Vec::from_iter(expected), "{file:?}");
    }
}

#[test]
fn a_second_release_does_not_remove_the_signal_of_the_first() {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    action.publish("v1.0.1", &action.commit(&[("greeting.js", "require('child_process');\n")]));
    action.publish("v1.0.2", &action.commit(&[("README.md", "Faster.\n")]));
    project.uses(&[&pinned(&action, "v1.0.2")]);
    assert_eq!(signals(&project), ["capability strong"]);
}

#[test]
fn a_bundle_that_changes_in_more_than_a_version_needs_a_changed_input() {
    let bundle = |text| ("dist/index.js", text);
    for (files, expected) in [
        (&[bundle("greet('1.1.1');\n")][..], None),
        (&[bundle("greet('1.1.0'); greet();\n"), ("src/index.js", "greet();\n")], None),
        (&[bundle("greet('1.1.0'); greet();\n"), ("README.md", "Faster.\n")], Some("new-words strong")),
    ] {
        let project = WorkflowProject::default();
        let action = project.host.bundled("acme/greet");
        action.publish("v1.1.0", &action.commit(&[bundle("greet('1.1.0');\n"), ("src/index.js", "greet('1.1.0');\n")]));
        action.publish("v1.1.1", &action.commit(files));
        project.uses(&[&pinned(&action, "v1.1.1")]);
        assert_eq!(signals(&project), Vec::from_iter(expected), "{}", json!(files));
    }
}

#[test]
fn a_release_from_a_branch_that_nobody_merged_has_a_signal() {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    let commit = action.fork_commit();
    action.git(&["branch", "fix", &commit]);
    action.publish("v1.1.0", &commit);
    project.uses(&[&pinned(&action, "v1.1.0")]);
    assert_eq!(signals(&project), ["off-branch weak"]);
}

#[test]
fn a_commit_on_no_branch_is_held_until_somebody_accepts_it() {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    action.publish("v1.1.0", &action.fork_commit());
    project.uses(&[&pinned(&action, "v1.1.0")]);
    project.commit(400);
    assert_eq!(signals(&project), ["off-branch downgrade"]);
    accept(&project, &screen(&project, &[], 3));
    screen(&project, &[], 0);
}

#[test]
fn a_commit_on_no_branch_must_not_change_the_bundle_that_the_branch_has() {
    let project = WorkflowProject::default();
    let action = project.host.bundled("acme/greet");
    action.publish("v1.1.0", &action.fork_commit());
    project.uses(&[&pinned(&action, "v1.1.0")]);
    project.commit(400);
    assert!(signals(&project).contains(&"off-branch downgrade".to_owned()), "{:?}", signals(&project));
}

#[test]
fn a_version_comment_with_a_prefix_is_checked() {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    let commit = action.release("v1.1.0");
    action.tag("save/v2.0.0", &commit);
    action.tag("save/v2.1.0", &action.commit(&[]));
    for (comment, code) in [("save/v2.0.0", 0), ("release/v1.1.0", 0), ("save/v2.1.0", 3), ("save-v9.0.0", 3)] {
        project.uses(&[&format!("acme/plain@{commit} # {comment}")]);
        assert_eq!(screen(&project, &[], code).contains("The comment says"), code == 3, "{comment}");
    }
}

#[test]
fn a_tag_with_a_prefix_may_move_only_like_any_other() {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    let tag = |names: &[&str], commit: &str| names.iter().for_each(|name| action.tag(name, commit));
    tag(&["save/v1.0.0", "save/v1"], &action.commit(&[]));
    project.uses(&["acme/plain@save/v1", "acme/plain@save/v1.0.0"]);
    screen(&project, &[], 0);
    tag(&["save/v1.1.0", "save/v1"], &action.commit(&[]));
    screen(&project, &[], 0);
    tag(&["save/v1.0.0", "save/v1", "other/v1.2.0"], &action.commit(&[]));
    assert_eq!(results(&project, &[]), ["acme/plain hold moved-tag"; 2]);
}

#[test]
fn a_pin_of_an_annotated_tag_that_was_replaced_means_its_commit() {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    action.git(&["tag", "--force", "--annotate", "--message=Release", "v1", "v1.0.0^{commit}"]);
    project.uses(&[&format!("acme/plain@{} # v1", action.git(&["rev-parse", "v1"]))]);
    action.release("v1.1.0");
    assert_eq!(results(&project, &[]), ["acme/plain pass"]);
}

#[test]
fn a_reference_that_did_not_change_is_checked_if_its_tag_has_moved() {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    project.uses(&["acme/plain@v1"]);
    project.commit(30);
    screen(&project, &[], 0);
    assert!(results(&project, &["--since=HEAD"]).is_empty());
    action.tag("v1", &action.fork_commit());
    for _ in 0..2 {
        assert_eq!(results(&project, &["--since=HEAD"]), ["acme/plain hold moved-tag"]);
    }
}

#[test]
fn a_tag_that_has_moved_to_a_newer_release_is_checked_by_a_second_scan_too() {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    project.uses(&["acme/plain@v1"]);
    project.commit(30);
    screen(&project, &[], 0);
    action.publish("v1.1.0", &action.commit(&[("greeting.js", "require('child_process');\n")]));
    screen(&project, &[], 3);
    for _ in 0..2 {
        screen(&project, &["--since=HEAD"], 3);
    }
    action.tag("v1", &action.commit_of("v1.0.0"));
    let restored = screen(&project, &[], 3);
    assert!(!restored.contains(&format!("uses: acme/plain@{}", action.commit_of("v1.1.0"))), "{restored}");
}

#[test]
fn a_reference_that_did_not_change_is_checked_if_a_nested_tag_has_moved() {
    for is_pinned in [false, true] {
        let project = WorkflowProject::default();
        let inner = project.host.plain("acme/plain");
        let commit = project.host.composite("acme/both", &["acme/plain@v1"]).commit_of("v1");
        project.uses(&[&format!("acme/both@{}", if is_pinned { &commit } else { "v1" })]);
        project.commit(30);
        screen(&project, &[], 0);
        assert!(results(&project, &["--since=HEAD"]).is_empty());
        inner.tag("v1", &inner.fork_commit());
        screen(&project, &["--since=HEAD"], 3);
    }
}
