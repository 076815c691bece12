//! `quorate-node audit` as a person types it, and what others can do with its results.

mod actions;
mod as_scan;
mod stored;
mod target;

use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use quorate_proto::Digest;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;

use super::index::{Answer, Index};
use super::release::{COMMITTED, commit, git, packed_below, wheel_of};

/// The home of a person who has never set anything up.
struct Home(tempfile::TempDir);

impl Home {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.path().join(name), text).unwrap();
    }

    fn command(&self, program: PathBuf, arguments: &[&str]) -> Command {
        let mut command = Command::new(program);
        command.args(arguments).current_dir(self.path()).kill_on_drop(true);
        command
            .env("HOME", self.path())
            .env("USER", "alice")
            .env("QUORATE_GIT_DIRECT", "never")
            .env("QUORATE_OSV", "off")
            .env_remove("RUST_LOG");
        for variable in ["XDG_CACHE_HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME", "QUORATE_CACHE_DIR", "QUORATE_SERVER", "QUORATE_POLICY"] {
            command.env_remove(variable);
        }
        command
    }

    /// `quorate-node audit`, which finds Python packages in `index`, and their repositories in the folder `forge`.
    fn audit(&self, index: &Index, arguments: &[&str]) -> Command {
        let registry = format!("pypi={}", index.url());
        let mirror = format!("--git-mirror=https://github.com/={}/forge/{{name}}", self.path().display());
        let all = [&["audit", "--no-debian", &mirror, "--registry", &registry], arguments].concat();
        self.command(env!("CARGO_BIN_EXE_quorate-node").into(), &all)
    }
}

fn release(home: &Home, name: &str, backend: &str, published: &str, built: &str) -> Vec<(String, Answer)> {
    release_in(&home.path().join("forge"), name, backend, published, built)
}

/// A release in the folder `forge`, whose tag gives `built`, and whose wheel is `published`.
pub(crate) fn release_in(forge: &Path, name: &str, backend: &str, published: &str, built: &str) -> Vec<(String, Answer)> {
    let wheel = format!("{name}-1.0-py3-none-any.whl");
    let copy = format!(
        "{backend}import shutil\ndef build_wheel(out, *_):\n    shutil.copy('payload.bin', out + '/{wheel}')\n    return '{wheel}'\n"
    );
    let pyproject = format!(
        "[build-system]\nrequires = []\nbuild-backend = \"backend\"\nbackend-path = [\".\"]\n[project]\nname = \"{name}\"\nversion = \"1.0\"\n"
    );
    let files =
        vec![("pyproject.toml", pyproject.into_bytes()), ("backend.py", copy.into_bytes()), ("payload.bin", wheel_of(name, "1.0", built))];
    let repository = forge.join(name);
    std::fs::create_dir_all(&repository).unwrap();
    git(&repository, &["init", "--quiet"]);
    for (name, content) in &files {
        std::fs::write(repository.join(name), content).unwrap();
    }
    commit(&repository, COMMITTED);
    git(&repository, &["tag", "--force", "v1.0"]);
    let source = packed_below(&format!("{name}-1.0"), files);
    vec![(wheel, Answer::Bytes(wheel_of(name, "1.0", published))), (format!("{name}-1.0.tar.gz"), Answer::Bytes(source))]
}

pub(crate) async fn serve(releases: &[Vec<(String, Answer)>]) -> Index {
    Index::serve(releases.iter().flatten().map(|(name, answer)| (name.as_str(), answer.clone())).collect()).await
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn said(output: &Output) -> (Option<i32>, String, String) {
    (output.status.code(), text(&output.stdout), text(&output.stderr))
}

#[tokio::test]
async fn a_person_without_any_setup_audits_a_file_and_hands_the_results_on() {
    let home = Home::new();
    let index = serve(&[release(&home, "good", "", "x = 1\n", "x = 1\n"), release(&home, "evil", "", "steal()\n", "x = 1\n")]).await;
    let digest = Digest::of(&wheel_of("good", "1.0", "x = 1\n")).to_hex();
    home.write("requirements.txt", &format!("good==1.0 --hash=sha256:{digest}\nevil==1.0\n-e .\n"));
    let (code, table, notes) = said(&home.audit(&index, &["requirements.txt"]).output().await.unwrap());
    assert!(table.contains(" + steal()\n") && table.contains("Finding ID: "), "{table}");
    assert!(table.contains("Its rebuild differs in evil/__init__.py, evil-1.0.dist-info/RECORD"), "{table}");
    assert_eq!(
        table.split_inclusive('\n').filter(|line| !line.starts_with(' ')).collect::<String>(),
        "FAIL  evil 1.0  (pypi, requirements.txt:2)\n\n2 packages: 1 failed, 1 passed.\n\
         Of those that passed, 1 matches its source (1 rebuilt).\nScan failed.\n",
        "{notes}"
    );
    assert_eq!(code, Some(1), "{notes}");
    assert!(notes.contains("[2 of 2, done]"), "{notes}");
    assert!(notes.find("First answer").unwrap() < notes.find("[1 of 2").unwrap(), "{notes}");

    // The printed commands, word by word.
    let commands: Vec<_> = notes.lines().filter_map(|line| line.trim().strip_prefix("quorate ")).collect();
    let [policy, audit] = commands[..] else { panic!("{notes}") };
    assert!(policy.starts_with("trust init --operator alice=ed25519:"), "{policy}");
    let folder = Path::new(env!("CARGO_BIN_EXE_quorate-node")).parent().unwrap();
    let quorate = quorate_tests::programs::program(folder, "quorate");
    let colleague = |words: &str| home.command(quorate.clone(), &words.split(' ').collect::<Vec<_>>());
    let (code, _, notes) = said(&colleague(policy).output().await.unwrap());
    assert_eq!(code, Some(0), "{notes}");
    let (code, table, notes) = said(&colleague(audit).output().await.unwrap());
    assert_eq!(code, Some(1), "{notes}");
    assert!(table.starts_with("FAIL  evil 1.0  (pypi, requirements.txt:2)\n      Suspect (high): 1 of 1 operator"), "{table}");
    assert!(table.contains("1 of 2 packages verified; 1 suspect.\nRebuilt from git (1).\nScan failed. Remove"), "{table}");
}

#[tokio::test]
async fn a_scan_with_rebuilds_hands_its_arguments_to_the_node() {
    let home = Home::new();
    let index = serve(&[release(&home, "good", "", "x = 1\n", "x = 1\n"), release(&home, "evil", "", "steal()\n", "x = 1\n")]).await;
    home.write("-with a space.txt", "good==1.0\nevil==1.0\n");
    let quorate = quorate_tests::programs::program(Path::new(env!("CARGO_BIN_EXE_quorate-node")).parent().unwrap(), "quorate");
    let registry = format!("--registry=pypi={}", index.url());
    let mirror = format!("--git-mirror=https://github.com/={}/forge/{{name}}", home.path().display());
    let arguments =
        ["--format=csv", "scan", "--rebuild=all", "--no-debian", &registry, &mirror, "--report=human=table", "--", "-with a space.txt"];
    let (code, csv, notes) = said(&home.command(quorate, &arguments).output().await.unwrap());
    assert!(code == Some(1) && csv.contains("\"pkg:pypi/good@1.0\",\"reproduced\""), "{csv}{notes}");
    let table = std::fs::read_to_string(home.path().join("table")).unwrap();
    assert!(table.contains(" + steal()\n") && table.contains("1 matches its source (1 rebuilt)"), "{table}");
}

#[tokio::test]
async fn a_plain_scan_fails_the_package_that_an_audit_has_flagged() {
    let home = Home::new();
    let index = serve(&[release(&home, "evil", "", "steal()\n", "x = 1\n")]).await;
    home.write("requirements.txt", "evil==1.0\n");
    let quorate = quorate_tests::programs::program(Path::new(env!("CARGO_BIN_EXE_quorate-node")).parent().unwrap(), "quorate");
    let registry = format!("--registry=pypi={}", index.url());
    let mirror = format!("--git-mirror=https://github.com/={}/forge/{{name}}", home.path().display());
    let mut scan = home.command(quorate, &["scan", &registry, &mirror]);
    let (code, table, notes) = said(&scan.output().await.unwrap());
    assert!(matches!(code, Some(0 | 3)), "{table}{notes}");
    assert_eq!(home.audit(&index, &[]).output().await.unwrap().status.code(), Some(1));
    let (code, table, notes) = said(&scan.output().await.unwrap());
    assert!(code == Some(1) && table.contains(" + steal()\n") && table.contains("An earlier rebuild"), "{table}{notes}");
}

#[tokio::test]
async fn an_interrupted_audit_goes_on_where_it_stopped() {
    let home = Home::new();
    let hangs = release(&home, "second", "import time\ntime.sleep(600)\n", "x = 1\n", "x = 1\n");
    let index = serve(&[release(&home, "first", "", "x = 1\n", "x = 1\n"), hangs]).await;
    home.write("requirements.txt", "first==1.0\nsecond==1.0\n");
    let mut running = home.audit(&index, &["--jobs", "1"]).stderr(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    let mut lines = BufReader::new(running.stderr.take().unwrap()).lines();
    while !lines.next_line().await.unwrap().expect("the first package ends").starts_with("[1 of 2") {}
    let id = rustix::process::Pid::from_raw(running.id().unwrap().cast_signed()).unwrap();
    rustix::process::kill_process(id, rustix::process::Signal::INT).unwrap();
    let last = lines.next_line().await.unwrap().unwrap();
    assert!(last.contains("run the same command again to go on"), "{last}");
    assert_eq!(running.wait().await.unwrap().code(), Some(2));

    // This index does not have the first package: what stands is not asked for again.
    let index = serve(&[release(&home, "second", "", "x = 1\n", "x = 1\n")]).await;
    let (code, table, notes) = said(&home.audit(&index, &["requirements.txt"]).output().await.unwrap());
    let summary = "2 packages: 2 passed.\nOf those that passed, 2 match their source (2 rebuilt).\nScan passed.\n";
    assert_eq!((code, table.as_str()), (Some(0), summary), "{notes}");
    assert!(notes.contains("1 of 2 packages have results from earlier runs"), "{notes}");
    assert!(notes.contains("[1 of 1, done]"), "{notes}");
}

#[tokio::test]
async fn an_interrupted_scan_stops_its_rebuilds_and_says_so_once() {
    let home = Home::new();
    let hangs = release(&home, "second", "import time\ntime.sleep(600)\n", "x = 1\n", "x = 1\n");
    let index = serve(&[release(&home, "first", "", "x = 1\n", "x = 1\n"), hangs]).await;
    home.write("requirements.txt", "first==1.0\nsecond==1.0\n");
    let quorate = quorate_tests::programs::program(Path::new(env!("CARGO_BIN_EXE_quorate-node")).parent().unwrap(), "quorate");
    let registry = format!("--registry=pypi={}", index.url());
    let mirror = format!("--git-mirror=https://github.com/={}/forge/{{name}}", home.path().display());
    let mut scan = home.command(quorate, &["scan", "--rebuild=all", "--no-debian", "--jobs=2", &registry, &mirror]);
    let mut running = scan.stderr(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    let mut lines = BufReader::new(running.stderr.take().unwrap()).lines();
    while !lines.next_line().await.unwrap().expect("the first package is rebuilt").contains("first@1.0  identical") {}
    let id = rustix::process::Pid::from_raw(running.id().unwrap().cast_signed()).unwrap();
    rustix::process::kill_process(id, rustix::process::Signal::INT).unwrap();
    // The node writes to the same pipe, so the pipe ends only when both programs have ended.
    let mut errors = Vec::new();
    while let Some(line) = lines.next_line().await.unwrap() {
        errors.extend(line.starts_with("error").then_some(line));
    }
    assert_eq!(errors, ["error: stopped: run the same command again to go on"]);
    assert_eq!(running.wait().await.unwrap().code(), Some(2));
}

#[tokio::test]
async fn a_job_that_runs_out_of_time_neither_passes_nor_accuses() {
    let home = Home::new();
    let index = serve(&[release(&home, "slow", "import time\ntime.sleep(600)\n", "x = 1\n", "x = 1\n")]).await;
    home.write("requirements.txt", "slow==1.0\n");
    let (code, table, notes) = said(&home.audit(&index, &["--time-limit", "5", "--allow-unknown"]).output().await.unwrap());
    assert_eq!(code, Some(3), "{table}{notes}");
    assert!(table.starts_with("ERROR slow 1.0") && table.contains("Stopped after 5 seconds, so it is not known"), "{table}");

    let (registry, mirror) = (format!("pypi={}", index.url()), format!("https://github.com/={}/forge/{{name}}", home.path().display()));
    let words = ["rebuild", "pkg:pypi/slow@1.0", "--time-limit=3", "--no-debian", "--registry", &registry, "--git-mirror", &mirror];
    let (code, report, notes) = said(&home.command(env!("CARGO_BIN_EXE_quorate-node").into(), &words).output().await.unwrap());
    assert_eq!((code, report.as_str()), (Some(3), ""), "{notes}");
    assert!(notes.contains("stopped after 3 seconds, so it is not known"), "{notes}");
}

#[tokio::test]
async fn what_cannot_be_rebuilt_says_why_and_is_tried_again_only_on_request() {
    let home = Home::new();
    let broken = "raise SystemExit('no luck today')\n";
    let index = serve(&[release(&home, "broken", broken, "x = 1\n", "x = 1\n")]).await;
    home.write("requirements.txt", "broken==1.0\nabsent==1.0\n");
    let (code, table, notes) = said(&home.audit(&index, &[]).output().await.unwrap());
    assert_eq!(code, Some(3), "{notes}");
    assert!(
        table.starts_with("HOLD  broken 1.0")
            && table.contains("1.0 could not be built, and it is the package's first release; build failed in"),
        "{table}"
    );
    assert!(table.contains("ERROR absent 1.0") && table.contains("Cannot find pkg:pypi/absent@1.0 in its registry"), "{table}");
    let (_, same, notes) = said(&home.audit(&index, &[]).output().await.unwrap());
    assert!(notes.contains("no result for 1 package; `--again` tries now") && !notes.contains("done]"), "{notes}");
    assert_eq!(same, table);
    let (_, _, notes) = said(&home.audit(&index, &["--again"]).output().await.unwrap());
    assert!(notes.contains("[2 of 2, done]"), "{notes}");
}

#[tokio::test]
async fn a_package_waits_while_its_repository_cannot_be_asked() {
    let home = Home::new();
    let index = serve(&[release(&home, "good", "", "x = 1\n", "x = 1\n")]).await;
    home.write("requirements.txt", "good==1.0\n");
    let arguments = ["audit", "--no-debian", "--registry", &format!("pypi={}", index.url())];
    let (code, table, notes) = said(&home.command(env!("CARGO_BIN_EXE_quorate-node").into(), &arguments).output().await.unwrap());
    assert!(code == Some(3) && table.contains("cloning is off") && !notes.contains("Signed results"), "{table}{notes}");
    let (code, table, notes) = said(&home.audit(&index, &[]).output().await.unwrap());
    assert_eq!(code, Some(0), "{table}{notes}");
}
