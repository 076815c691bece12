//! `quorate-node attest` and the jobs in `deploy/` that run it, with a real registry, sandbox and static host.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use quorate_proto::OperatorId;
use quorate_publishers::{FILE_NAME, Publication};
use quorate_tests::ci::{Job, Runner};
use quorate_tests::project::{Reply, Server};
use serde_json::{Value, json};

use super::audit::{release_in, serve};
use super::history::{PURE, ago, committed, source, wheel};
use super::index::{Answer, Index};
use super::release::git;

const NODE: &str = env!("CARGO_BIN_EXE_quorate-node");
const GITHUB: &str = "deploy/github/attest.yml";
const GITLAB: &str = "deploy/gitlab/attest.yml";
const KEY: &str = "QUORATE_PUBLISHER_KEY";
const PRIVATE: &str = "[[private]]\npackages = [\"pypi:NAME\"]\nregistry = \"http://127.0.0.1:1/simple\"\naction = \"skip\"\n";

/// A team with a key, a project and a static host. The registry has `good`, the tampered `evil`, `slow` and the team's own `inhouse`.
struct Team {
    folder: tempfile::TempDir,
    index: Index,
    host: Server,
    key: OperatorId,
}

impl Team {
    async fn new(requirements: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let release = |name, backend, published| release_in(&folder.path().join("forge"), name, backend, published, "x = 1\n");
        let slow = release("slow", "import time\ntime.sleep(3600)\n", "x = 1\n");
        let index =
            serve(&[release("good", "", "x = 1\n"), release("evil", "", "steal()\n"), release("inhouse", "", "x = 1\n"), slow]).await;
        let made = Command::new(NODE).args(["operator", "init", "--name=team", "--format=json", "--dir"]).arg(folder.path()).output();
        let key = serde_json::from_slice::<Value>(&made.unwrap().stdout).unwrap()["operator"].as_str().unwrap().parse().unwrap();
        let team = Self { folder, index, host: Server::start(), key };
        fs::create_dir(team.path("project")).unwrap();
        fs::write(team.path("project/requirements.txt"), requirements).unwrap();
        team
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn declare_private(&self, name: &str) {
        fs::write(self.path("project/quorate.toml"), PRIVATE.replace("NAME", name)).unwrap();
    }

    fn runner(&self) -> Runner<'static> {
        Runner::new(&self.path("project"), Path::new(NODE).parent().unwrap())
    }

    fn gitlab(&self, runner: &Runner<'_>, job: &str, options: &str) -> Job {
        let mirror = format!("--git-mirror=https://github.com/={}/{{name}}", self.path("forge").display());
        let arguments = format!("--no-debian --machine-toolchains {mirror} --registry pypi={} {options}", self.index.url());
        runner.gitlab(GITLAB, job, &[("url", &self.host.url), ("arguments", &arguments)])
    }

    fn sign(&self) -> Job {
        let runner = self.runner().variable(KEY, &fs::read_to_string(self.path("operator.key")).unwrap());
        self.gitlab(&runner, "quorate-attest-sign", "")
    }

    /// Runs both jobs on new machines, and deploys the file. Returns it, and the log of the first job.
    fn pipeline(&self, options: &str) -> (Publication, String) {
        let build = self.gitlab(&self.runner(), "quorate-attest-build", options);
        assert_eq!(build.code, 0, "{}", build.log);
        let sign = self.sign();
        assert_eq!(sign.code, 0, "{}", sign.log);
        let file = fs::read(self.path("project/public").join(FILE_NAME)).unwrap();
        let publication = Publication::verify(&file, self.key, None, SystemTime::now().into()).unwrap();
        self.host.set(FILE_NAME, Reply::Bytes(file));
        (publication, build.log)
    }

    fn public_registry(&self) -> String {
        format!("--public-registry {}", self.index.url())
    }
}

fn outcomes(publication: &Publication) -> Vec<(&str, &str)> {
    publication.results().map(|result| (result.result().package.name(), result.result().outcome.class())).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_gitlab_jobs_publish_public_packages_once_and_no_private_name() {
    let team = Team::new("good==1.0\nevil==1.0\ninhouse==1.0\n").await;
    team.declare_private("inhouse");
    let (first, log) = team.pipeline(&team.public_registry());
    assert_eq!(outcomes(&first), [("evil", "different"), ("good", "identical")], "{log}");
    let findings = fs::read_to_string(team.path("project/quorate-findings.json")).unwrap();
    for secret in ["inhouse", "127.0.0.1", team.folder.path().to_str().unwrap()] {
        assert!(!findings.contains(secret), "{secret}: {findings}");
    }
    let page = fs::read_to_string(team.path("project/public/index.html")).unwrap();
    assert!(page.contains(&format!("quorate trust {}/ --key {}", team.host.url, team.key)), "{page}");

    let (second, log) = team.pipeline(&team.public_registry());
    assert!(log.contains("Wrote 0 unsigned results") && !log.contains("identical"), "{log}");
    assert_eq!(second.results().collect::<Vec<_>>(), first.results().collect::<Vec<_>>());
    assert!(second.signed_at() > first.signed_at());

    team.declare_private("evil");
    fs::write(team.path("project/requirements.txt"), "good==1.0\n").unwrap();
    let (third, log) = team.pipeline(&team.public_registry());
    assert_eq!((outcomes(&third), third.runs().len()), (vec![("good", "identical")], 1), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_published_from_an_internal_registry_that_is_not_declared_public() {
    let team = Team::new("inhouse==1.0\n").await;
    let build = team.gitlab(&team.runner(), "quorate-attest-build", "");
    assert!(build.code == 3 && build.log.contains("may serve private packages") && build.log.contains("Wrote 0 "), "{}", build.log);
}

#[tokio::test(flavor = "multi_thread")]
async fn actions_are_published_on_request_and_only_from_a_mirror_that_is_declared_public() {
    let team = Team::new("").await;
    let host = quorate_tests::actions::ActionHost::new();
    host.plain("acme/plain");
    fs::create_dir_all(team.path("project/.github/workflows")).unwrap();
    let workflow = "on: push\njobs:\n  build:\n    steps:\n      - uses: acme/plain@v1\n";
    fs::write(team.path("project/.github/workflows/ci.yml"), workflow).unwrap();
    fs::write(team.path("project/requirements.txt"), "-e .\n").unwrap();
    let is_published = |options: &[&str]| {
        let mut command = Command::new(NODE);
        command.args(["attest", "build", "--no-debian", "--out=findings.json", "--dir=../data", "--cache-dir=../cache"]);
        command.arg(format!("--git-mirror={}", host.mirror_rule())).args(options).current_dir(team.path("project"));
        let output = command.env("HOME", team.folder.path()).env("QUORATE_GIT_DIRECT", "never").env("QUORATE_OSV", "off").output().unwrap();
        let findings = fs::read_to_string(team.path("project/findings.json")).unwrap();
        assert_eq!(output.status.code(), Some(if findings.contains("pkg:") { 0 } else { 3 }), "{output:?}");
        assert!(!findings.contains(host.path().to_str().unwrap()), "{findings}");
        findings.contains("pkg:github/acme/plain@v1.0.0")
    };
    let public = "--public-registry=https://github.com/acme";
    assert!(!is_published(&[public]));
    assert!(!is_published(&["--actions"]));
    assert!(is_published(&["--actions", public]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_reaches_its_time_limit_publishes_what_it_has() {
    let team = Team::new("good==1.0\n").await;
    // The stored result of `good` is there at once, however busy this machine is.
    let build = |options: &[&str]| {
        let mut command = Command::new(NODE);
        command.args(["attest", "build", "--no-debian", "--out=quorate-findings.json", "--dir=../data", "--cache-dir=../cache"]);
        command.arg(format!("--git-mirror=https://github.com/={}/{{name}}", team.path("forge").display()));
        command.args([format!("--registry=pypi={}", team.index.url()), format!("--public-registry={}", team.index.url())]);
        command.env("HOME", team.folder.path()).env("QUORATE_GIT_DIRECT", "never").env("QUORATE_OSV", "off");
        let output = command.args(options).current_dir(team.path("project")).output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
    };
    assert_eq!(build(&[]).0, Some(0));
    fs::write(team.path("project/requirements.txt"), "good==1.0\nslow==1.0\n").unwrap();
    let (code, log) = build(&["--stop-after=10"]);
    assert!(code == Some(0) && log.contains("`--stop-after` is over") && log.contains("Wrote 1 unsigned result"), "{log}");
    assert!(team.sign().log.contains("Wrote 1 result (1 new)"));
    let (code, log) = build(&["--since=HEAD"]);
    assert!(code == Some(2) && log.contains("cannot be used with"), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_signed_from_bad_findings_or_during_an_outage_and_the_build_refuses_the_key() {
    let team = Team::new("").await;
    let findings = team.path("project/quorate-findings.json");
    let refusal = |job: Job| {
        assert!(job.code == 2 && !team.path("project/public").exists(), "{}", job.log);
        job.log
    };
    std::os::unix::fs::symlink(team.path("operator.key"), &findings).unwrap();
    assert!(refusal(team.sign()).contains("not a regular file"));
    fs::remove_file(&findings).unwrap();
    fs::write(&findings, "{}").unwrap();
    assert!(refusal(team.sign()).contains("the findings are not valid"));
    fs::write(&findings, r#"{"format":"quorate-findings/1","results":[]}"#).unwrap();
    assert!(refusal(team.gitlab(&team.runner(), "quorate-attest-sign", "")).contains("there is no key"));
    team.host.set(FILE_NAME, Reply::Status(503));
    assert!(refusal(team.sign()).contains("would be lost"));
    team.host.set(FILE_NAME, Reply::Bytes(b"quorate-publication/1\ndamaged\n".to_vec()));
    assert!(refusal(team.sign()).contains("To start over"));
    team.host.set(FILE_NAME, Reply::Status(404));
    fs::write(&findings, r#"{"format":"quorate-findings/1","results":[],"continues":true}"#).unwrap();
    assert!(refusal(team.sign()).contains("would be lost"));
    assert!(refusal(team.gitlab(&team.runner().variable(KEY, "x"), "quorate-attest-build", "")).contains("must not have the key"));
}

#[test]
fn on_github_no_pull_request_starts_a_job_and_only_the_signing_step_has_the_key() {
    let folder = tempfile::tempdir().unwrap();
    let workflow = Runner::new(folder.path(), folder.path()).parsed_workflow(GITHUB);
    assert_eq!(workflow["on"].as_object().unwrap().keys().collect::<Vec<_>>(), ["schedule", "workflow_dispatch"]);
    assert_eq!(workflow["permissions"], json!({}));
    assert_eq!(workflow.to_string().matches("secrets").count(), 1);
    let jobs = &workflow["jobs"];
    assert_eq!((&jobs["build"]["environment"], &jobs["build"]["permissions"]), (&Value::Null, &json!({ "contents": "read" })));
    assert_eq!(jobs["sign"]["environment"], "quorate-publisher");
    let signing: Vec<_> = jobs["sign"]["steps"].as_array().unwrap().iter().filter(|step| step["run"].is_string()).collect();
    assert!(matches!(signing[..], [step] if step["env"][KEY] == "${{ secrets.QUORATE_PUBLISHER_KEY }}"));
    assert!(signing[0]["run"].as_str().unwrap().starts_with("quorate publish attest sign "));

    // Without programs on the machine, the setup action goes the way on which it could use a cache. This `cargo` ends the job there.
    std::os::unix::fs::symlink("/bin/false", folder.path().join("cargo")).unwrap();
    for job in ["build", "sign"] {
        let ended = Runner::new(folder.path(), folder.path()).workflow(GITHUB, job);
        assert!(ended.log.contains("Quorate is compiled") && ended.uses_of("actions/cache/restore").is_empty(), "{}", ended.log);
        for step in jobs[job]["steps"].as_array().unwrap() {
            let action = step["uses"].as_str().unwrap_or_default();
            assert!(!action.contains("cache") && (job == "build" || !action.contains("checkout")), "{step}");
            assert!(step["with"].get("run-id").is_none() && step["with"].get("ref").is_none(), "{step}");
        }
    }
}

#[test]
fn on_gitlab_only_a_schedule_of_the_protected_default_branch_starts_a_job() {
    let folder = tempfile::tempdir().unwrap();
    let runner = || Runner::new(folder.path(), folder.path()).variable("CI_DEFAULT_BRANCH", "main");
    let jobs = ["quorate-attest-build", "quorate-attest-sign"];
    for (source, branch, protected, expected) in [
        ("schedule", "main", "true", true),
        ("schedule", "main", "false", false),
        ("schedule", "change", "true", false),
        ("push", "main", "true", false),
        ("merge_request_event", "", "true", false),
        ("external_pull_request_event", "main", "true", false),
    ] {
        let runner = runner().variable("CI_PIPELINE_SOURCE", source).variable("CI_COMMIT_BRANCH", branch);
        let runner = runner.variable("CI_COMMIT_REF_PROTECTED", protected);
        assert_eq!(jobs.map(|job| runner.gitlab_stage(GITLAB, job, &[]).is_some()), [expected; 2], "{source} {branch} {protected}");
    }
    let [build, sign] = jobs.map(|job| runner().included(GITLAB, job, &[]));
    assert_eq!((&build["environment"], &sign["environment"]), (&Value::Null, &json!("quorate-publisher")));
    assert_eq!((&build["needs"], &sign["needs"]), (&json!([]), &json!([jobs[0]])));
    assert_eq!(sign["variables"]["GIT_STRATEGY"], "empty");
    for job in [build, sign] {
        assert_eq!((&job["cache"], &job["inherit"]["default"]), (&json!([]), &json!(["tags"])));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_newest_release_of_a_dependency_is_published_once_before_the_team_pins_it() {
    let (mut team, mut index) = (Team::new("demo==1.0\n").await, Index::new(Vec::new()));
    for (version, days) in [("1.0", 30), ("1.1", 0)] {
        committed(&team.path("forge/demo"), &source("example", version, &[]), days + 1);
        git(&team.path("forge/demo"), &["tag", &format!("v{version}")]);
        index.add(&format!("demo-{version}-{PURE}.whl"), &ago(days), Answer::Bytes(wheel("example", version, &[])));
    }
    team.index = index.without_yanks().start().await;
    let versions = |publication: &Publication| {
        let matches = publication.results().filter(|result| result.result().outcome.reproduces());
        matches.map(|result| result.result().package.version().unwrap().to_owned()).collect::<std::collections::BTreeSet<_>>()
    };
    let (pinned, log) = team.pipeline(&team.public_registry());
    assert_eq!(versions(&pinned), ["1.0".to_owned()].into(), "{log}");
    let options = format!("--newest {}", team.public_registry());
    let (newest, log) = team.pipeline(&options);
    assert_eq!(versions(&newest), ["1.0".to_owned(), "1.1".to_owned()].into(), "{log}");
    let (an_hour_later, log) = team.pipeline(&options);
    assert!(log.contains("Wrote 0 unsigned results") && an_hour_later.runs().len() == newest.runs().len(), "{log}");
}
