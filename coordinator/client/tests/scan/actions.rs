//! `quorate scan` on workflows: the replays of known attacks on GitHub Actions, and what honest projects see.

mod locked;
mod nested;
mod reports;
mod signals;

use quorate_tests::actions::ActionRepository;
use quorate_tests::project::{Said, run};
use quorate_tests::workflows::WorkflowProject;
use serde_json::Value;

use crate::QUORATE;

fn scan(project: &WorkflowProject, arguments: &[&str]) -> Said {
    run(project.command(QUORATE, "scan").args(arguments))
}

/// Scans the project, checks the exit code, and returns the terminal's text.
#[track_caller]
fn screen(project: &WorkflowProject, arguments: &[&str], expected: i32) -> String {
    let (code, screen, notes) = scan(project, arguments);
    assert_eq!(code, Some(expected), "{screen}{notes}");
    screen
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "`{part}` is missing in:\n{text}");
    }
}

/// Returns `NAME STATUS KINDS` for each row of the JSON report, sorted. The kinds are those of the findings about the reference.
fn results(project: &WorkflowProject, arguments: &[&str]) -> Vec<String> {
    let (_, report, notes) = scan(project, &[arguments, &["--format=json"]].concat());
    let report: Value = serde_json::from_str(&report).unwrap_or_else(|_| panic!("{report}{notes}"));
    let result = |row: &Value| {
        let kinds = row["action"]["findings"].as_array().into_iter().flatten().map(|finding| &finding["kind"]);
        let words = [&row["action"]["name"], &row["status"]].into_iter().chain(kinds);
        words.map(|word| word.as_str().unwrap_or("-")).collect::<Vec<_>>().join(" ")
    };
    let mut results: Vec<_> = report["packages"].as_array().unwrap().iter().map(result).collect();
    results.sort();
    results
}

/// Runs the first command with which a report offers to accept a finding.
fn accept(project: &WorkflowProject, screen: &str) {
    let finding = quorate_tests::project::first_finding(screen);
    assert_eq!(run(project.world.command(QUORATE).args(["scan", "--accept", finding])).0, Some(0));
}

/// Returns the value of `uses:` that pins a version, as Dependabot writes it.
fn pinned(action: &ActionRepository, version: &str) -> String {
    format!("{}@{} # {version}", action.name(), action.commit_of(version))
}

#[test]
fn tags_that_all_moved_to_a_fork_are_held_with_a_warm_and_with_an_empty_cache() {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    let earlier = action.release("v1.1.0");
    action.release("v1.2.0");
    project.uses(&["acme/plain@v1.1.0", "acme/plain@v1"]);
    project.commit(30);
    assert_has(&screen(&project, &[], 0), &["This scan cannot see moved tags in acme/plain"]);
    assert!(!screen(&project, &[], 0).contains("cannot see"));

    let forked = action.fork_commit();
    action.move_all_tags(&forked);
    let warm = screen(&project, &["--allow-unknown"], 3);
    let moved = format!("The tag v1.1.0 has moved from the commit {} to {}.", &earlier[..7], &forked[..7]);
    assert_has(&warm, &[&moved, "The tag v1 has moved", "harmless payload", &format!("uses: acme/plain@{earlier} # v1.1.0")]);
    assert!(!warm.contains(&format!("uses: acme/plain@{forked}")), "{warm}");
    assert_eq!(results(&project, &["--accept-holds"]), ["acme/plain hold moved-tag"; 2]);

    project.empty_cache();
    assert_has(&screen(&project, &[], 3), &["several versions point to the same commit", "which is on no branch"]);
    assert_eq!(results(&project, &[]), ["acme/plain hold moved-tag"; 2]);
}

#[test]
fn accepting_a_moved_tag_accepts_only_that_commit() {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    project.uses(&["acme/plain@v1.0.0"]);
    screen(&project, &[], 0);
    action.tag("v1.0.0", &action.commit(&[("README.md", "Corrected.\n")]));
    accept(&project, &screen(&project, &[], 3));
    assert_has(&screen(&project, &[], 0), &["1 passed with an accepted finding"]);
    action.tag("v1.0.0", &action.fork_commit());
    assert_eq!(results(&project, &[]), ["acme/plain hold moved-tag"]);
}

#[test]
fn tags_that_each_moved_to_their_own_fork_commit_are_held_with_an_empty_cache() {
    let project = WorkflowProject::default();
    let action = project.host.composite("acme/steps", &[]);
    action.release("v1.1.0");
    action.tag("v1.0.0", &action.fork_commit());
    action.tag("v1.1.0", &action.fork_commit());
    action.tag("v1", &action.commit_of("v1.1.0"));
    project.uses(&["acme/steps@v1", "acme/steps@v1.0.0"]);
    let held = screen(&project, &[], 3);
    assert_has(&held, &["Its commit is on no branch", "from a fork or a moved tag"]);
    assert!(!held.contains("earlier releases"), "{held}");
    assert!(!held.contains("github:acme/steps v1.0.0 v1.1.0"), "the previous release is no base, because it has moved too: {held}");
    let results = results(&project, &[]);
    assert_eq!(results.iter().filter(|result| result.starts_with("acme/steps hold")).count(), 2, "{results:?}");
}

#[test]
fn a_pin_protects_the_project_from_a_moved_tag() {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    project.uses(&[&pinned(&action, "v1.0.0")]);
    assert_eq!(results(&project, &[]), ["acme/plain pass"]);
    action.move_all_tags(&action.fork_commit());
    assert_has(&screen(&project, &[], 0), &["WARN  1 tag no longer at the pinned commit", "The tag v1.0.0 of acme/plain"]);
}

#[test]
fn a_major_tag_may_move_forward_but_not_back() {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    project.uses(&["acme/plain@v1"]);
    screen(&project, &[], 0);
    let newer = action.release("v1.1.0");
    assert_has(&screen(&project, &[], 0), &[&format!("uses: acme/plain@{newer} # v1.1.0\n")]);
    // The older commit passes under its own version, and its facts are stored.
    screen(&project, &["github:acme/plain@v1.0.0"], 0);
    action.tag("v1", &action.commit_of("v1.0.0"));
    assert_eq!(results(&project, &[]), ["acme/plain hold moved-tag"]);
}

#[test]
fn a_pinned_commit_that_only_a_fork_has_fails() {
    let project = WorkflowProject::default();
    let forked = project.host.plain("acme/plain").fork_commit();
    project.uses(&[&format!("acme/plain@{forked} # v1.0.0")]);
    project.commit(30);
    let cause = format!("No branch or tag of the action's repository contains the commit {}. It may come from a fork", &forked[..7]);
    assert_has(&screen(&project, &[], 1), &["FAIL  acme/plain", "ci.yml:6", &cause]);
    assert_eq!(results(&project, &[]), ["acme/plain fail fork-commit"]);
}

#[test]
fn a_wrong_comment_is_held_even_if_the_commit_was_accepted_before() {
    let project = WorkflowProject::default();
    let action = project.host.bundled("acme/greet");
    let old = action.commit_of("v1.0.0");
    action.release("v1.1.0");
    project.uses(&[&pinned(&action, "v1.0.0")]);
    screen(&project, &["--accept-holds"], 0);
    for (comment, cause) in [("v1.1.0", "but that tag points to the commit"), ("v9.0.0", "has no such tag")] {
        project.uses(&[&format!("acme/greet@{old} # {comment}")]);
        assert_has(&screen(&project, &[], 3), &[&format!("The comment says {comment}"), cause, "is v1.0.0."]);
    }
    accept(&project, &screen(&project, &[], 3));
    screen(&project, &[], 0);
}

#[test]
fn a_line_added_to_the_bundle_is_held_on_the_clock_of_its_commit() {
    let project = WorkflowProject::default();
    let action = project.host.bundled("acme/greet");
    project.uses(&[&pinned(&action, "v1.0.0")]);
    project.commit(30);
    assert_has(&screen(&project, &[], 0), &["1 passed with unchecked code: acme/greet@v1.0.0"]);
    screen(&project, &["--no-config"], 3);

    action.tampered_release("v1.1.0");
    project.uses(&[&pinned(&action, "v1.1.0")]);
    // The author of a pull request chooses the dates of its commits.
    project.commit(20);
    let held = screen(&project, &["--since=HEAD~1"], 3);
    assert_has(&held, &["HOLD  acme/greet v1.0.0 → v1.1.0", "committed bundle", "harmless payload", "quorate scan --rebuild"]);
    let command = held.lines().find_map(|line| line.trim().strip_prefix("Full diff: quorate diff ")).unwrap();
    let (command, _) = command.split_once(" '--git-mirror=").unwrap();
    let command = command.split(" --").next().unwrap();
    assert_eq!(command, "github:acme/greet v1.0.0 v1.1.0");
    let (code, diff, notes) = run(project.command(QUORATE, "diff").args(command.split(' ')));
    assert_eq!(code, Some(0), "{diff}{notes}");
    assert_has(&diff, &["unchecked    dist/index.js", "harmless payload"]);
}

#[test]
fn an_unpinned_action_is_held_only_for_a_risk_signal_however_old_its_line_is() {
    let project = WorkflowProject::default();
    let action = project.host.bundled("acme/greet");
    project.uses(&["acme/greet@v1"]);
    project.commit(300);
    assert_eq!(results(&project, &[]), ["acme/greet pass unpinned-action"]);
    action.publish("v1.0.1", &action.commit(&[("dist/index.js", "other();\n")]));
    project.empty_cache();
    assert_eq!(results(&project, &[]), ["acme/greet hold unpinned-action"]);
}

#[test]
fn images_are_unchecked_and_wait_like_a_bundle() {
    let project = WorkflowProject::default();
    let boxed = project.host.docker("acme/boxed");
    project.uses(&["docker://registry.example/tool:3", &pinned(&boxed, "v1.0.0"), "./checked-out-later"]);
    let held = screen(&project, &[], 3);
    assert_eq!(held.matches("the contents of images are not checked").count(), 2, "{held}");
    assert!(!held.contains("--rebuild"), "{held}");
    project.commit(3);
    let names = ["docker://registry.example/tool:3 (image)", "acme/boxed@v1.0.0 (image)", "./checked-out-later (local)"];
    assert_has(&screen(&project, &[], 0), &[&["3 passed with unchecked code"], &names[..]].concat());
}

#[test]
fn an_action_that_cannot_be_resolved_is_an_error_and_a_private_one_is_skipped() {
    let project = WorkflowProject::default();
    project.host.plain("acme/plain");
    project.uses(&["acme/plain@v7", "Corp/deploy@v1"]);
    assert_eq!(results(&project, &[]), ["acme/plain error", "corp/deploy error"]);
    project.world.write("project/quorate.toml", "[[private]]\npackages = ['github:corp']\nregistry = 'https://github.com'\n");
    assert_eq!(results(&project, &[]), ["acme/plain error", "corp/deploy skipped"]);
    assert_has(&screen(&project, &[], 3), &["no tag or branch of that name", "1 skipped as private"]);
    let (code, _, notes) = scan(&project, &["github:corp/deploy@v1"]);
    assert!(code == Some(2) && notes.contains("[[private]]"), "{notes}");
}

#[test]
fn an_action_is_scanned_by_name_and_without_a_version_in_its_newest() {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    action.release("v1.1.0");
    for name in ["github:acme/plain", "github:Acme/Plain@v1", "acme/plain@v1.1.0", "pkg:githubactions/acme/plain@main"] {
        let report: Value = serde_json::from_str(&screen(&project, &[name, "--format=json"], 0)).unwrap();
        assert_eq!(report["packages"][0]["package"], "pkg:github/acme/plain@v1.1.0", "{name}");
        assert_eq!(report["packages"][0]["action"]["findings"], Value::Null, "{name}");
    }
    screen(&project, &[&format!("github:acme/plain@{}", action.fork_commit())], 1);
}

#[test]
fn the_actions_of_one_repository_have_separate_results() {
    let project = WorkflowProject::default();
    let action = project.host.bundled("acme/greet");
    let manifest = "runs:\n  using: composite\n  steps:\n    - run: echo hello\n      shell: bash\n";
    action.publish("v1.1.0", &action.commit(&[("hello/action.yml", manifest)]));
    let commit = action.commit_of("v1.1.0");
    project.uses(&[&format!("acme/greet@{commit}"), &format!("acme/greet/hello@{commit}")]);
    for _ in ["inspected", "from stored facts"] {
        assert_eq!(results(&project, &[]), ["acme/greet hold", "acme/greet/hello pass"]);
    }
}
