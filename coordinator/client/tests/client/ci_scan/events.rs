//! Which pipelines run the scan, and which commit it compares with.

use quorate_tests::ci::Runner;
use quorate_tests::releases::{committed, git};

use super::{COMMENT, Machine};

const TEMPLATE: &str = "deploy/gitlab/audit.yml";
const JOB: &str = "quorate-audit";
/// What a push event names as the earlier commit of a new branch or tag.
const NO_COMMIT: &str = "0000000000000000000000000000000000000000";

fn with_other_owner(runner: Runner<'static>) -> Runner<'static> {
    runner.variable("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1").variable("GIT_CONFIG_NOSYSTEM", "1")
}

#[test]
fn the_gitlab_job_is_in_every_kind_of_pipeline_and_in_the_chosen_stage() {
    let machine = Machine::new();
    for variables in [
        [("CI_PIPELINE_SOURCE", "merge_request_event"), ("CI_MERGE_REQUEST_IID", "7")],
        [("CI_PIPELINE_SOURCE", "push"), ("CI_COMMIT_BRANCH", "main")],
        [("CI_OPEN_MERGE_REQUESTS", "team/app!7"), ("CI_COMMIT_BRANCH", "change")],
        [("CI_PIPELINE_SOURCE", "schedule"), ("CI_COMMIT_BRANCH", "main")],
        [("CI_PIPELINE_SOURCE", "push"), ("CI_COMMIT_TAG", "v1.0.0")],
    ] {
        let runner = variables.iter().fold(machine.runner(), |runner, (name, value)| runner.variable(name, value));
        assert_eq!(runner.gitlab_stage(TEMPLATE, JOB, &[]).as_deref(), Some("test"), "{variables:?}");
        assert_eq!(runner.gitlab_stage(TEMPLATE, JOB, &[("stage", "verify")]).as_deref(), Some("verify"), "{variables:?}");
    }
}

#[test]
fn a_new_branch_is_compared_with_the_default_branch_and_a_tag_with_nothing() {
    let machine = Machine::new();
    let origin = machine.path("origin");
    committed(&origin, &[("requirements.txt", "# on the default branch\n")], 1);
    git(&origin, &["branch", "--move", "trunk"]);
    git(&machine.path("checkout"), &["remote", "add", "origin", &origin.to_string_lossy()]);
    let trunk = git(&origin, &["rev-parse", "HEAD"]);
    let earlier = machine.head();
    for (reference, before, expected) in [
        ("refs/heads/change", NO_COMMIT, Some(trunk.as_str())),
        ("refs/heads/change", earlier.as_str(), Some(trunk.as_str())),
        ("refs/heads/trunk", earlier.as_str(), Some(earlier.as_str())),
        ("refs/heads/trunk", NO_COMMIT, None),
        ("refs/tags/v1.0.0", NO_COMMIT, None),
        ("refs/tags/v1.0.0", earlier.as_str(), None),
    ] {
        let github = machine.runner().context("github.event_name", "push").context("github.event.repository.default_branch", "trunk");
        github.context("github.ref", reference).context("github.event.before", before).action("deploy/github", &[]);
        assert_eq!(machine.only_scan().value("--since"), expected, "GitHub, {reference} after {before}");

        let branch = reference.strip_prefix("refs/heads/").unwrap_or_default();
        let gitlab = machine.runner().variable("CI_PIPELINE_SOURCE", "push").variable("CI_DEFAULT_BRANCH", "trunk");
        gitlab.variable("CI_COMMIT_BRANCH", branch).variable("CI_COMMIT_BEFORE_SHA", before).gitlab(TEMPLATE, JOB, &[]);
        assert_eq!(machine.only_scan().value("--since"), expected, "GitLab, {reference} after {before}");
    }
}

#[test]
fn the_base_is_found_in_a_checkout_of_another_user() {
    let machine = Machine::new();
    let head = machine.head();
    let runner = with_other_owner(machine.runner()).variable("CI_MERGE_REQUEST_DIFF_BASE_SHA", &head);
    runner.action("deploy/github", &[]);
    assert_eq!(machine.only_scan().value("--since"), Some(head.as_str()));
    runner.gitlab(TEMPLATE, JOB, &[]);
    assert_eq!(machine.only_scan().value("--since"), Some(head.as_str()));
}

#[test]
fn a_stored_token_is_noticed_in_a_checkout_of_another_user() {
    let machine = Machine::new();
    git(&machine.path("checkout"), &["config", "http.https://forge.example/.extraheader", "AUTHORIZATION: basic c2VjcmV0"]);
    with_other_owner(machine.runner()).action("deploy/github", &[COMMENT]);
    assert_eq!(machine.builds_and_tokens(), [(false, true)]);
}
