//! The GitLab template.

use std::fs;

use quorate_tests::ci::{Job, Runner};

use super::{HIJACKED, HONEST, INJECTED, NO_BUILD, NO_COMMIT, Team};

fn run(runner: &Runner<'_>, inputs: &[(&str, &str)]) -> Job {
    runner.gitlab("deploy/gitlab/audit.yml", "quorate-audit", inputs)
}

fn push(team: &Team, branch: &str, before: &str) -> Job {
    let runner = team.runner(branch).variable("CI_PIPELINE_SOURCE", "push").variable("CI_DEFAULT_BRANCH", "main");
    run(&runner.variable("CI_COMMIT_BRANCH", branch).variable("CI_COMMIT_BEFORE_SHA", before), NO_BUILD)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merge_request_is_judged_with_or_without_a_sandbox() {
    let team = Team::new().await;
    let merge_request = |pin| {
        team.push("change", pin);
        team.runner("change").variable("CI_MERGE_REQUEST_DIFF_BASE_SHA", &team.first)
    };
    let job = run(&merge_request(HIJACKED), &[]);
    assert!(job.code == 1 && job.log.contains("the audit runs with --no-build"), "{}", job.log);
    let read = |name| fs::read_to_string(team.path("checkout").join(name)).unwrap();
    assert!(read("quorate-audit.md").contains(INJECTED) && read("quorate-audit.junit").contains("<failure"));

    let runner = merge_request(HONEST);
    let cache = team.path("checkout/.quorate/cache");
    fs::create_dir_all(&cache).unwrap();
    fs::write(cache.join("requirements.txt"), HIJACKED).unwrap();
    let job = run(&runner, NO_BUILD);
    assert_eq!(job.code, 0, "the cache is not a part of the project: {}", job.log);
    fs::remove_file(team.path("bin/bwrap")).unwrap();
    let job = run(&runner, &[]);
    assert!(job.code == 0 && job.log.contains("rebuilt from git (1)"), "{}", job.log);
    assert!(Team::has_key(&runner.temporary()) && !Team::has_key(&team.path("checkout")));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_push_is_compared_with_what_was_accepted_before() {
    let team = Team::new().await;
    let failed = team.push("change", HIJACKED);
    team.push("change", &format!("{HIJACKED}# once more\n"));
    let job = push(&team, "change", &failed);
    assert_eq!(job.code, 1, "{}", job.log);
    team.push("main", HONEST);
    let job = push(&team, "main", &team.first);
    assert_eq!(job.code, 0, "{}", job.log);
    let job = push(&team, "main", NO_COMMIT);
    assert!(job.code == 3 && job.log.contains("so all packages are audited"), "{}", job.log);
}
