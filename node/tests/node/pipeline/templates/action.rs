//! The GitHub action.

use std::fs;
use std::path::Path;

use quorate_tests::ci::{Job, Runner, Used, Values};

use super::super::release::git;
use super::{AUDIT_OPTIONS, HIJACKED, HONEST, INJECTED, NO_BUILD, NO_COMMIT, REBUILT, Team, UNCHECKED, WITHOUT_SCAN};

const ACTION: &str = "deploy/github";
const SAVE: &str = "actions/cache/save";

fn on(event: &str, runner: Runner<'static>) -> Runner<'static> {
    let runner = runner.context("github.event_name", event).context("github.event.repository.default_branch", "main");
    runner.context("github.server_url", "https://forge.example").context("github.token", "the job's token")
}

fn pull_request(team: &Team, pin: &str) -> Runner<'static> {
    let head = team.push("change", pin);
    let runner = on("pull_request", team.runner("change"));
    runner.context("github.event.pull_request.base.sha", &team.first).context("github.event.pull_request.head.sha", &head)
}

fn push(team: &Team, branch: &str, before: &str) -> Job {
    let runner = on("push", team.runner(branch)).context("github.ref", &format!("refs/heads/{branch}"));
    runner.context("github.event.before", before).action(ACTION, NO_BUILD)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pull_request_is_judged_without_a_sandbox_and_the_action_says_so() {
    let team = Team::new().await;
    let job = pull_request(&team, HONEST).action(ACTION, &[]);
    assert!(job.code == 0 && job.log.contains("::warning::No package is rebuilt"), "{}", job.log);
    assert!(job.summary.contains("no package was rebuilt") && job.summary.contains("demo"), "{}", job.summary);
    assert_eq!(fs::read_to_string(team.path("token")).unwrap(), "the job's token");
    assert_eq!(git(&team.path("checkout"), &["rev-parse", "--is-shallow-repository"]), "true");

    let job = pull_request(&team, HIJACKED).action(ACTION, &[]);
    assert!(job.code == 1 && job.summary.contains(INJECTED), "{job:?}");
    assert_eq!(job.used.iter().map(|used| &*used.action).collect::<Vec<_>>(), ["actions/cache/restore", SAVE]);

    let job = pull_request(&team, "demo==9.9\n").action(ACTION, NO_BUILD);
    assert_eq!(job.code, 3, "{}", job.log);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_runner_of_github_is_prepared_and_then_it_rebuilds() {
    let team = Team::new().await;
    // A test must not change its machine. This `sudo` "installs" bubblewrap by removing the broken one before the real one.
    team.program("sudo", &format!("case $* in *install*bubblewrap*) rm {} ;; esac", team.path("bin/bwrap").display()));
    let runner = pull_request(&team, UNCHECKED).context("runner.environment", "self-hosted");
    let job = runner.action(ACTION, &[]);
    assert!(job.code == 0 && job.summary.contains("no package was rebuilt") && job.log.contains("bwrap: setting up uid map"), "{job:?}");
    let runner = runner.context("runner.environment", "github-hosted");
    let job = runner.action(ACTION, NO_BUILD);
    assert!(job.code == 0 && !job.log.contains("::warning::") && team.path("bin/bwrap").exists(), "{}", job.log);
    let job = runner.action(ACTION, &[]);
    assert!(job.code == 0 && job.log.contains(REBUILT) && !job.log.contains("::warning::"), "{}", job.log);
    let cache = Path::new(&job.uses_of(SAVE)[0]["path"]);
    assert!(Team::has_key(&runner.temporary()) && !Team::has_key(cache) && fs::read_dir(cache).unwrap().count() > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn quorate_alone_is_enough_unless_the_action_rebuilds() {
    let team = Team::new().await;
    team.remove("quorate-node");
    let runner = pull_request(&team, HIJACKED);
    let without_sandbox = runner.action(ACTION, &[]);
    team.remove("bwrap");
    for job in [without_sandbox, runner.action(ACTION, NO_BUILD)] {
        assert!(job.code == 1 && job.summary.contains(INJECTED) && !job.log.contains("is compiled"), "{job:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quorate_without_scan_is_named_as_too_old() {
    let team = Team::new().await;
    team.program("quorate", WITHOUT_SCAN);
    let job = pull_request(&team, HONEST).action(ACTION, NO_BUILD);
    assert!(job.code == 2 && job.log.contains("bin/quorate is too old") && job.log.contains("Install a newer quorate"), "{}", job.log);
}

#[tokio::test(flavor = "multi_thread")]
async fn arguments_may_have_the_options_of_quorate_node_audit() {
    let team = Team::new().await;
    let runner = pull_request(&team, UNCHECKED);
    let run = |more: &str| runner.action(ACTION, &[("arguments", &format!("{AUDIT_OPTIONS} {more}"))]);
    for job in [run(""), run("--no-build")] {
        assert!(job.code == 0 && job.summary.contains("demo") && !job.log.contains(" rebuilt)"), "{job:?}");
    }
    team.remove("bwrap");
    let job = run("--results signed.results");
    assert!(job.code == 0 && job.log.contains(REBUILT), "{}", job.log);
    assert!(team.path("checkout/signed.results").exists() && Team::has_key(&team.path("data")));
    let job = run("--rebuild");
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
    let queued = on("merge_group", team.runner("main")).context("github.event.merge_group.base_sha", &team.first).action(ACTION, NO_BUILD);
    for job in [queued, push(&team, "main", &team.first)] {
        assert_eq!(job.code, 0, "{}", job.log);
    }
    let scheduled = on("schedule", team.runner("main")).action(ACTION, NO_BUILD);
    for job in [scheduled, push(&team, "main", NO_COMMIT), push(&team, "main", &"1".repeat(40))] {
        assert!(job.code == 3 && job.log.contains("so all packages are audited") && job.log.contains("absent"), "{}", job.log);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trial_merge_is_compared_with_its_own_base() {
    let (team, identity) = (Team::new().await, ["-c", "user.name=t", "-c", "user.email=t@example.org"]);
    let origin = team.path("origin");
    let head = team.push("change", "demo==1.1\n# a comment\n");
    team.push("main", HIJACKED);
    git(&origin, &["switch", "--quiet", "--create", "merge"]);
    git(&origin, &[&identity[..], &["merge", "--quiet", "--strategy=ours", "--message=merge", "change"]].concat());
    let run = |event, branch| {
        let runner = on(event, team.runner(branch)).context("github.event.pull_request.base.sha", &team.first);
        runner.context("github.event.pull_request.head.sha", &head).action(ACTION, NO_BUILD)
    };
    let job = run("pull_request", "merge");
    assert_eq!(job.code, 0, "{}", job.log);
    let job = run("pull_request_target", "main");
    assert!(job.code == 2 && job.log.contains("does not have this pull request's changes"), "{}", job.log);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cache_is_uploaded_only_if_it_changed_and_never_above_its_limit() {
    let team = Team::new().await;
    let restored = |key: String, size_bytes: usize| {
        move |Used { action, with }: &Used| -> Values {
            if action != SAVE {
                fs::create_dir_all(Path::new(&with["path"]).join("memory-1")).unwrap();
                let file = fs::File::create(Path::new(&with["path"]).join("download")).unwrap();
                file.set_len(size_bytes as u64).unwrap();
            }
            [("cache-matched-key".to_owned(), key.clone())].into()
        }
    };
    let runner = team.runner("main").stand_in(restored(String::new(), 1));
    let unchanged = [("arguments", "--no-build --since HEAD")];
    let key = runner.action(ACTION, &unchanged).uses_of(SAVE)[0]["key"].clone();
    let runner = runner.stand_in(restored(key.clone(), 1));
    let job = runner.action(ACTION, &unchanged);
    assert!(job.code == 0 && job.uses_of(SAVE).is_empty(), "{job:?}");
    let runner = runner.stand_in(restored(key, 3 << 30));
    let job = runner.action(ACTION, &unchanged);
    let cache = Path::new(&job.uses_of(SAVE)[0]["path"]);
    assert!(cache.join("memory-1").exists() && !cache.join("download").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_change_is_scanned_in_a_checkout_of_another_user() {
    let team = Team::new().await;
    let job = team.as_other_user(pull_request(&team, HONEST)).action(ACTION, NO_BUILD);
    assert!(job.code == 0 && !job.log.contains("all packages are audited"), "{}", job.log);
    assert!(!fs::read_to_string(team.path("home/.gitconfig")).unwrap().contains("checkout"));
}
