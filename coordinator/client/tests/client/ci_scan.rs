//! How the files for CI services call `quorate scan`, and how the GitHub action posts its comment.
//!
//! A script stands in for `quorate`, so that each test decides what the report says.

mod events;
mod tokens;
mod workflows;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use quorate_tests::ci::{Job, PullRequest, Runner};
use quorate_tests::releases::{committed, git};

const COMMENT: (&str, &str) = ("comment", "true");
const UNKNOWN_COMMIT: &str = "1111111111111111111111111111111111111111";

/// Records each scan as `GITHUB_TOKEN|OTHER TOKENS|ARGUMENTS`. It writes the file `report` as its report, and exits with the code
/// in the file `code`.
const QUORATE: &str = r#"case "$*" in --version | *--help) exit ;; esac
echo "$GITHUB_TOKEN|$GH_TOKEN$GH_ENTERPRISE_TOKEN$GITHUB_ENTERPRISE_TOKEN$JOB_TOKEN|$*${QUORATE_OLD_FINDINGS:+ --old-findings=$QUORATE_OLD_FINDINGS}" >>../scans
for argument; do case $argument in markdown=*) cp ../report "${argument#*=}" ;; esac; done
exit "$(cat ../code)""#;

/// A machine with a sandbox, and a checkout without a remote.
struct Machine {
    directory: tempfile::TempDir,
    pull: PullRequest,
}

/// One call of `quorate scan`.
#[derive(Debug)]
struct Scan {
    /// `GITHUB_TOKEN`, which the scan sends only to the server that runs the job.
    server_token: String,
    /// The tokens in all other variables, which the scan may send to other hosts.
    other_tokens: String,
    arguments: Vec<String>,
}

impl Scan {
    fn parse(line: &str) -> Self {
        let mut fields = line.splitn(3, '|');
        let mut next = || fields.next().expect("three fields").to_owned();
        Self { server_token: next(), other_tokens: next(), arguments: next().split(' ').map(str::to_owned).collect() }
    }

    fn has_token(&self) -> bool {
        !self.server_token.is_empty() || !self.other_tokens.is_empty()
    }

    /// The argument after an option.
    fn value(&self, option: &str) -> Option<&str> {
        self.arguments.iter().skip_while(|argument| *argument != option).nth(1).map(String::as_str)
    }

    fn count(&self, prefix: &str) -> usize {
        self.arguments.iter().filter(|argument| argument.starts_with(prefix)).count()
    }
}

impl Machine {
    fn new() -> Self {
        let machine = Self { directory: tempfile::tempdir().expect("a directory"), pull: PullRequest::open() };
        committed(&machine.path("checkout"), &[("requirements.txt", "")], 1);
        fs::create_dir(machine.path("bin")).expect("made");
        // This curl records its command lines.
        let curl = r#"echo "$*" >>../command-lines; exec /usr/bin/curl "$@""#;
        for (name, lines) in [("quorate", QUORATE), ("quorate-node", ""), ("bwrap", ""), ("curl", curl)] {
            machine.program(name, lines);
        }
        machine.reports("Scan passed.\n", 0);
        machine
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn program(&self, name: &str, lines: &str) {
        let path = self.path("bin").join(name);
        fs::write(&path, format!("#!/bin/sh\n{lines}\n")).expect("written");
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).expect("executable");
    }

    fn reports(&self, markdown: &str, code: i32) {
        fs::write(self.path("report"), markdown).expect("written");
        fs::write(self.path("code"), code.to_string()).expect("written");
    }

    fn head(&self) -> String {
        git(&self.path("checkout"), &["rev-parse", "HEAD"])
    }

    fn runner(&self) -> Runner<'static> {
        let runner = self.pull.trigger(Runner::new(&self.path("checkout"), &self.path("bin")));
        runner.context("github.server_url", "https://forge.example").context("github.event.pull_request.base.sha", &self.head())
    }

    fn action(&self, inputs: &[(&str, &str)]) -> Job {
        self.runner().action("deploy/github", inputs)
    }

    /// The scans since the last call.
    fn scans(&self) -> Vec<Scan> {
        let lines = fs::read_to_string(self.path("scans")).unwrap_or_default();
        fs::write(self.path("scans"), "").expect("written");
        lines.lines().map(Scan::parse).collect()
    }

    fn only_scan(&self) -> Scan {
        let mut scans = self.scans();
        assert_eq!(scans.len(), 1, "{scans:?}");
        scans.remove(0)
    }

    /// For each scan since the last call, whether it rebuilds and whether it has a token.
    fn builds_and_tokens(&self) -> Vec<(bool, bool)> {
        self.scans().iter().map(|scan| (scan.count("--rebuild") > 0, scan.has_token())).collect()
    }

    fn only_comment(&self) -> String {
        let mut comments = self.pull.comments();
        assert_eq!(comments.len(), 1, "{comments:?}");
        comments.remove(0).body
    }
}

#[test]
fn the_action_posts_one_comment_on_request_and_updates_it() {
    let machine = Machine::new();
    assert_eq!(machine.action(&[]).code, 0);
    assert_eq!(machine.runner().context("github.event.pull_request.number", "").action("deploy/github", &[COMMENT]).code, 0);
    assert_eq!(machine.pull.comments(), []);

    machine.reports("Scan failed: \"a\\b\" → c\n", 1);
    let job = machine.action(&[COMMENT]);
    assert!(job.code == 1 && job.summary.contains("Scan failed"), "{job:?}");
    assert!(machine.only_comment().contains("Scan failed: \"a\\b\" → c\n"));

    machine.reports("Scan passed.\n", 0);
    assert_eq!(machine.action(&[COMMENT]).code, 0);
    assert!(machine.only_comment().contains("Scan passed") && !machine.only_comment().contains("Scan failed"));

    machine.reports("", 2);
    fs::remove_file(machine.path("report")).expect("removed");
    assert_eq!(machine.action(&[COMMENT]).code, 2);
    assert!(machine.only_comment().contains("without a report"));
    assert!(!fs::read_to_string(machine.path("command-lines")).expect("written").contains(PullRequest::TOKEN));
}

#[test]
fn each_job_and_each_set_of_arguments_has_its_own_comment() {
    let machine = Machine::new();
    for _ in 0..2 {
        for (job, arguments) in [("web", ""), ("api", ""), ("api", "tools")] {
            machine.runner().variable("GITHUB_JOB", job).action("deploy/github", &[COMMENT, ("arguments", arguments)]);
        }
        assert_eq!(machine.pull.comments().len(), 3);
    }
}

#[test]
fn the_comment_is_found_on_any_page_and_a_copy_of_its_marker_is_left_alone() {
    let earlier = Machine::new();
    earlier.action(&[COMMENT]);
    let passed = earlier.only_comment();

    let machine = Machine::new();
    machine.pull.add("mallory", &passed);
    machine.pull.add(PullRequest::BOT, &format!("Another tool quotes this:\n{passed}"));
    for _ in 0..200 {
        machine.pull.add("alice", "Looks good.");
    }
    let others = machine.pull.comments();
    machine.pull.add(PullRequest::BOT, &passed);
    machine.reports("Scan failed.\n", 1);
    machine.action(&[COMMENT]);
    let mut comments = machine.pull.comments();
    assert!(comments.pop().expect("a comment").body.contains("Scan failed"));
    assert_eq!(comments, others);
}

#[test]
fn a_long_report_is_cut_and_its_open_blocks_are_closed() {
    let machine = Machine::new();
    let code = "+ é\n```\n".repeat(20_000);
    machine.reports(&format!("```sh\nfirst\n```\n\n<details><summary>more</summary>\n\n````diff\n{code}````\n\n</details>\nThe end.\n"), 1);
    let job = machine.action(&[COMMENT]);
    let comment = machine.only_comment();
    assert!(comment.len() > 65_000 && comment.contains("\n````\n\n</details>\n\n**The report is cut here.**"), "{}", job.log);
    assert!(!comment.contains("The end.") && job.summary.ends_with("The end.\n"));
}

#[test]
fn a_refused_comment_does_not_change_the_result() {
    let machine = Machine::new();
    for (status, code, level) in [(403, 0, "notice"), (404, 3, "notice"), (500, 0, "warning")] {
        machine.pull.refuse(status);
        machine.reports("The report.\n", code);
        let job = machine.action(&[COMMENT]);
        assert!(job.code == code && job.log.contains(&format!("::{level}::The report was not posted")), "{job:?}");
        assert!(job.summary.contains("The report.") && machine.pull.comments().is_empty());
    }
}

#[test]
fn a_scan_that_rebuilds_never_has_a_token_that_can_comment() {
    let machine = Machine::new();
    machine.action(&[]);
    assert_eq!(machine.builds_and_tokens(), [(true, true)]);
    machine.action(&[COMMENT, ("arguments", "--no-build")]);
    assert_eq!(machine.builds_and_tokens(), [(false, true)]);
    for arguments in ["", "--rebuild", "--rebuild=all --results signed"] {
        let runner = machine.runner().variable("GH_TOKEN", PullRequest::TOKEN).variable("GH_ENTERPRISE_TOKEN", PullRequest::TOKEN);
        runner.action("deploy/github", &[COMMENT, ("arguments", arguments)]);
        let scans = machine.scans();
        let [download, rebuild] = scans.as_slice() else { panic!("{scans:?}") };
        assert_eq!(download.arguments, ["scan", "--since", machine.head().as_str(), "--no-actions"]);
        assert!(download.has_token() && !rebuild.has_token() && rebuild.count("--rebuild") == 1, "{scans:?}");
    }
}

#[test]
fn nothing_is_rebuilt_while_the_checkout_stores_a_token_that_can_comment() {
    let machine = Machine::new();
    git(&machine.path("checkout"), &["config", "http.https://forge.example/.extraheader", "AUTHORIZATION: basic c2VjcmV0"]);
    let job = machine.action(&[COMMENT]);
    assert!(job.code == 0 && machine.only_comment().contains("persist-credentials: false"), "{job:?}");
    assert_eq!(machine.builds_and_tokens(), [(false, true)]);
    let job = machine.action(&[COMMENT, ("arguments", "--rebuild")]);
    assert!(job.code == 2 && job.log.contains("persist-credentials: false") && machine.scans().is_empty(), "{job:?}");
    machine.action(&[]);
    assert_eq!(machine.builds_and_tokens(), [(true, true)]);
}

#[test]
fn a_pull_request_without_its_base_is_scanned_with_the_default_settings() {
    let machine = Machine::new();
    let options = || machine.scans().iter().map(|scan| [scan.count("--since"), scan.count("--no-config")]).collect::<Vec<_>>();
    for (event, context, expected) in [
        ("pull_request", "github.event.pull_request.base.sha", [0, 1]),
        ("merge_group", "github.event.merge_group.base_sha", [0, 1]),
        ("push", "github.event.before", [0, 0]),
    ] {
        let runner = machine.runner().context("github.event_name", event).context("github.ref", "refs/heads/main");
        runner.context("github.event.repository.default_branch", "main").context(context, UNKNOWN_COMMIT).action("deploy/github", &[]);
        assert_eq!(options(), [expected], "{event}");
    }
    machine.action(&[]);
    assert_eq!(options(), [[1, 0]]);

    let head = machine.head();
    for (base, expected) in [(UNKNOWN_COMMIT, [0, 1]), (head.as_str(), [1, 0]), ("", [0, 0])] {
        machine.runner().variable("CI_MERGE_REQUEST_DIFF_BASE_SHA", base).gitlab("deploy/gitlab/audit.yml", "quorate-audit", &[]);
        assert_eq!(options(), [expected], "{base}");
    }
}

#[test]
fn a_push_whose_base_cannot_be_fetched_blocks_old_findings() {
    let machine = Machine::new();
    for (base, expected) in [(UNKNOWN_COMMIT, 1), (machine.head().as_str(), 0), (&"0".repeat(40), 0)] {
        let runner = machine.runner().context("github.event_name", "push").context("github.ref", "refs/heads/main");
        runner.context("github.event.repository.default_branch", "main").context("github.event.before", base).action("deploy/github", &[]);
        let runner = machine.runner().variable("CI_PIPELINE_SOURCE", "push").variable("CI_COMMIT_BEFORE_SHA", base);
        runner.variable("CI_COMMIT_BRANCH", "main").variable("CI_DEFAULT_BRANCH", "main").gitlab(
            "deploy/gitlab/audit.yml",
            "quorate-audit",
            &[],
        );
        let counts: Vec<_> = machine.scans().iter().map(|scan| scan.count("--old-findings=block")).collect();
        assert_eq!(counts, [expected; 2], "{base}");
    }
}

#[test]
fn a_request_to_rebuild_everything_is_passed_on_unchanged() {
    let machine = Machine::new();
    let inputs = [("arguments", "--rebuild=all")];
    machine.action(&inputs);
    machine.runner().gitlab("deploy/gitlab/audit.yml", "quorate-audit", &inputs);
    let counts: Vec<_> = machine.scans().iter().map(|scan| [scan.count("--rebuild"), scan.count("--rebuild=all")]).collect();
    assert_eq!(counts, [[1, 1], [1, 1]]);
}

#[test]
fn actions_are_included_only_on_request() {
    let machine = Machine::new();
    let options = || machine.scans().iter().map(|scan| [scan.count("--actions"), scan.count("--no-actions")]).collect::<Vec<_>>();
    let asked = ("actions", "true");
    let policy = ("policy", "policy.toml");
    let table: [(&[_], &[_]); 6] = [
        (&[], &[[0, 1]]),
        (&[asked], &[[1, 0]]),
        (&[("arguments", "--actions")], &[[1, 0]]),
        (&[asked, COMMENT], &[[1, 0], [1, 0]]),
        (&[policy], &[[0, 0]]),
        (&[policy, asked], &[[1, 0]]),
    ];
    for (inputs, expected) in table {
        machine.action(inputs);
        assert_eq!(options(), expected, "{inputs:?}");
    }
    let job = machine.action(&[("actions", "yes")]);
    assert!(job.code == 2 && job.log.contains("The input actions must be true or false"), "{job:?}");
    for (arguments, expected) in [("", [0, 1]), ("--actions", [1, 0])] {
        machine.runner().gitlab("deploy/gitlab/audit.yml", "quorate-audit", &[("arguments", arguments)]);
        assert_eq!(options(), [expected], "{arguments}");
    }
}
