//! The GitLab template.

use std::fs;

use quorate_tests::ci::{Job, Runner};

use super::{AUDIT_OPTIONS, HIJACKED, HONEST, INJECTED, NO_BUILD, NO_COMMIT, REBUILT, Team, UNCHECKED, WITHOUT_SCAN};

fn run(runner: &Runner<'_>, inputs: &[(&str, &str)]) -> Job {
    runner.gitlab("deploy/gitlab/audit.yml", "quorate-audit", inputs)
}

fn merge_request(team: &Team, pin: &str) -> Runner<'static> {
    team.push("change", pin);
    team.runner("change").variable("CI_MERGE_REQUEST_DIFF_BASE_SHA", &team.first)
}

fn push(team: &Team, branch: &str, before: &str) -> Job {
    let runner = team.runner(branch).variable("CI_PIPELINE_SOURCE", "push").variable("CI_DEFAULT_BRANCH", "main");
    run(&runner.variable("CI_COMMIT_BRANCH", branch).variable("CI_COMMIT_BEFORE_SHA", before), NO_BUILD)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merge_request_is_judged_with_or_without_a_sandbox() {
    let team = Team::new().await;
    let job = run(&merge_request(&team, HIJACKED), &[]);
    assert!(job.code == 1 && job.log.contains("No package is rebuilt"), "{}", job.log);
    let read = |name| fs::read_to_string(team.path("checkout").join(name)).unwrap();
    assert!(read("quorate-audit.md").contains(INJECTED) && read("quorate-audit.junit").contains("<failure"));

    let runner = merge_request(&team, UNCHECKED);
    let cache = team.path("checkout/.quorate/cache");
    fs::create_dir_all(&cache).unwrap();
    fs::write(cache.join("requirements.txt"), HIJACKED).unwrap();
    let job = run(&runner, NO_BUILD);
    assert_eq!(job.code, 0, "the cache is not a part of the project: {}", job.log);
    team.remove("bwrap");
    let job = run(&runner, &[]);
    assert!(job.code == 0 && job.log.contains(REBUILT), "{}", job.log);
    assert!(Team::has_key(&runner.temporary()) && !Team::has_key(&team.path("checkout")));
}

#[tokio::test(flavor = "multi_thread")]
async fn quorate_alone_is_enough_and_the_job_says_that_it_does_not_rebuild() {
    let team = Team::new().await;
    team.remove("quorate-node");
    team.remove("bwrap");
    let job = run(&merge_request(&team, HIJACKED), &[]);
    assert!(job.code == 1 && job.log.contains("No package is rebuilt"), "{}", job.log);
    assert!(fs::read_to_string(team.path("checkout/quorate-audit.md")).unwrap().contains(INJECTED));
}

#[tokio::test(flavor = "multi_thread")]
async fn quorate_node_is_only_compiled_for_a_job_that_can_rebuild() {
    let team = Team::new().await;
    team.remove("quorate-node");
    team.remove("quorate");
    // This cargo names the crate, which is its last argument, and installs a `quorate` that does nothing.
    team.program("cargo", "for crate; do :; done; echo \"compiled $crate\"; mkdir -p .quorate/bin; ln -sf /bin/true .quorate/bin/quorate");
    let runner = team.runner("main");
    let compiled = |arguments: &str| {
        let job = run(&runner, &[("source", "--path quorate"), ("arguments", arguments)]);
        assert_eq!(job.code, 0, "{}", job.log);
        job.log.lines().filter_map(|line| line.strip_prefix("compiled ")).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(compiled(""), "quorate-client");
    team.remove("bwrap");
    assert_eq!(compiled("--no-build"), "quorate-client");
    assert_eq!(compiled(""), "quorate-client quorate-node");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_image_without_quorate_scan_is_told_what_to_install() {
    let team = Team::new().await;
    let runner = team.runner("main");
    team.program("quorate", WITHOUT_SCAN);
    let job = run(&runner, &[]);
    assert!(job.code == 2 && job.log.contains("Install a newer quorate"), "{}", job.log);
    team.remove("quorate");
    let job = run(&runner, &[]);
    assert!(job.code != 0 && job.log.contains("quorate is not installed: include the template of a release"), "{}", job.log);
}

#[tokio::test(flavor = "multi_thread")]
async fn arguments_may_have_the_options_of_quorate_node_audit() {
    let team = Team::new().await;
    let runner = merge_request(&team, UNCHECKED);
    let run_with = |more: &str| run(&runner, &[("arguments", &format!("{AUDIT_OPTIONS} {more}"))]);
    for job in [run_with(""), run_with("--no-build")] {
        assert!(job.code == 0 && !job.log.contains(" rebuilt)"), "{}", job.log);
    }
    team.remove("bwrap");
    let job = run_with("--results signed.results");
    assert!(job.code == 0 && job.log.contains(REBUILT), "{}", job.log);
    assert!(team.path("checkout/signed.results").exists() && Team::has_key(&team.path("data")));
    let job = run_with("--rebuild");
    assert!(job.code == 0 && job.log.contains("Signed results"), "{}", job.log);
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

#[tokio::test(flavor = "multi_thread")]
async fn only_the_change_is_scanned_in_a_checkout_of_another_user() {
    let team = Team::new().await;
    let job = run(&team.as_other_user(merge_request(&team, HONEST)), NO_BUILD);
    assert!(job.code == 0 && !job.log.contains("all packages are audited"), "{}", job.log);
    assert!(!fs::read_to_string(team.path("home/.gitconfig")).unwrap().contains("checkout"));
}
