//! The findings about actions in every format.

use quorate_tests::project::run;
use quorate_tests::workflows::WorkflowProject;
use serde_json::Value;

use super::{assert_has, pinned, scan, screen};

/// Returns a project with 15 workflows that each use an unpinned action and a commit of a fork, and the line that pins the former.
fn large_project() -> (WorkflowProject, String) {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    let forked = format!("acme/other@{}", project.host.plain("acme/other").fork_commit());
    for number in 10..25 {
        project.write_workflow(&format!(".github/workflows/{number}.yml"), &["acme/plain@v1", &forked]);
    }
    let line = format!("uses: acme/plain@{} # v1.0.0", action.commit_of("v1.0.0"));
    (project, line)
}

#[test]
fn people_see_each_action_and_each_warning_once() {
    let (project, line) = large_project();
    for format in ["--format=human", "--format=markdown"] {
        let text = screen(&project, &[format], 1);
        for part in ["may come from a fork", "is not pinned to a commit", &line, "This scan cannot see moved tags in 2 repositories"] {
            assert_eq!(text.matches(part).count(), 1, "{part}: {text}");
        }
        assert_has(&text, &["workflows/12.yml:7, and 12 more", "2 packages: 1 failed, 1 passed.", "from 15 dependency files"]);
        assert!(text.lines().count() < 50, "{text}");
        project.empty_cache();
    }
}

#[test]
fn programs_get_every_mention_and_a_warning_fails_nothing() {
    let (project, line) = large_project();
    let sarif: Value = serde_json::from_str(&screen(&project, &["--format=sarif"], 1)).unwrap();
    let results = sarif["runs"][0]["results"].as_array().unwrap();
    for (rule, level, line) in [("fork-commit", "error", 7), ("unpinned-action", "note", 6)] {
        let is_it = |result: &&Value| {
            result["ruleId"] == rule
                && result["level"] == level
                && result["locations"][0]["physicalLocation"]["region"]["startLine"] == line
        };
        assert_eq!(results.iter().filter(is_it).count(), 15, "{sarif}");
        assert!(sarif["runs"][0]["tool"]["driver"]["rules"].as_array().unwrap().iter().any(|known| known["id"] == rule), "{sarif}");
    }
    assert_has(&screen(&project, &["--format=junit"], 1), &["tests=\"30\" failures=\"15\"", "may come from a fork", &line]);
    let report: Value = serde_json::from_str(&screen(&project, &["--format=json"], 1)).unwrap();
    assert_eq!(report["packages"][29]["action"]["findings"][0]["replacement"], line);
}

#[test]
fn a_commit_that_may_disappear_or_has_a_risk_signal_is_not_offered_as_a_pin() {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    let tip = action.commit(&[("README.md", "Not released yet.\n")]);
    action.git(&["update-ref", "refs/heads/stable", &action.fork_commit()]);
    action.tag("v1.1.0", &action.fork_commit());
    project.uses(&["acme/plain@main"]);
    assert_has(&screen(&project, &[], 0), &[&format!("uses: acme/plain@{tip}")]);
    for (reference, flaw) in [("acme/plain@stable", "is not on the default branch"), ("acme/plain@v1.1.0", "has a risk signal")] {
        project.uses(&[reference]);
        let (_, text, _) = scan(&project, &[]);
        assert_has(&text, &[flaw, "Pin another release, or a commit of the default branch."]);
        assert!(!text.contains("uses: acme/plain@"), "{text}");
    }
}

#[test]
fn the_report_does_not_offer_to_accept_an_off_branch_commit_with_other_holds() {
    let project = WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    action.tag("v1.1.0", &action.fork_commit());
    project.uses(&["acme/plain@v1.1.0", &pinned(&project.host.docker("acme/boxed"), "v1.0.0")]);
    let text = screen(&project, &[], 3);
    assert_has(&text, &["Do not run it until somebody has reviewed", "Review each commit that is on no branch"]);
    assert!(!text.contains("--accept-holds"), "{text}");
}

#[test]
fn a_held_bundle_without_a_base_is_only_named_and_no_file_of_an_image_is_called_checked() {
    let project = WorkflowProject::default();
    let bundled = project.host.bundled("acme/greet");
    bundled.release("v1.1.0");
    project.uses(&[&pinned(&bundled, "v1.1.0")]);
    let text = screen(&project, &[], 3);
    assert_has(&text, &["Changed: dist/index.js", "Full diff: quorate diff"]);
    assert!(!text.contains("\n      + "), "{text}");

    project.uses(&[&pinned(&project.host.docker("acme/boxed"), "v1.0.0")]);
    let text = screen(&project, &[], 3);
    assert!(text.contains("(unchecked") && !text.contains("(checked"), "{text}");
}

#[test]
fn no_environment_variable_conflicts_with_accepting_a_finding() {
    let project = WorkflowProject::default();
    project.uses(&[&pinned(&project.host.docker("acme/boxed"), "v1.0.0")]);
    let text = screen(&project, &[], 3);
    let finding = quorate_tests::project::first_finding(&text);
    let mut command = project.world.command(crate::QUORATE);
    command.env("QUORATE_CACHE_DIR", project.world.path("cache")).env("QUORATE_CACHE_LIMIT", "1GB");
    let (code, _, notes) = run(command.env("QUORATE_SERVER", &project.world.server.url).args(["scan", "--accept", finding]));
    assert_eq!(code, Some(0), "{notes}");
    screen(&project, &[], 0);
}
