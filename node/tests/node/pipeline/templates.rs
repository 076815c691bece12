//! The GitHub action, the GitLab template and the pre-commit hook without any input: the files in `deploy/`, with the real programs.

mod action;
mod gitlab;
mod hook;
mod trust;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use quorate_tests::ci::Runner;
use quorate_tests::programs::program;

use super::audit::release_in;
use super::history::{PURE, ago, committed, source, wheel};
use super::index::{Answer, Index};
use super::release::{COMMITTED, commit, git};

const HIJACKED: &str = "demo==1.3\n";
const HONEST: &str = "demo==1.2\n";
/// Also adds a package with generated code, which is the only one that needs a rebuild.
const UNCHECKED: &str = "demo==1.2\ngenerated==1.0\n";
/// What the summary says if that package matches its rebuild.
const REBUILT: &str = "2 match their source (1 rebuilt)";
/// Pins a package that the registry does not have. So an audit of everything fails, and one of a change to `demo` does not.
const ABSENT: &str = "absent==1.0\n";
const INJECTED: &str = "print('not reviewed')\n";
/// Saves the seconds of `quorate-node doctor` in tests that are not about the sandbox.
const NO_BUILD: &[(&str, &str)] = &[("arguments", "--no-build")];
/// Options of `quorate-node audit` that a job may pass whether or not it rebuilds.
const AUDIT_OPTIONS: &str = "--allow-unverified --again --machine-toolchains --jobs 1 --dir ../data requirements.txt";
/// A `quorate` from before `scan` existed.
const WITHOUT_SCAN: &str = "[ \"$1\" != scan ] || exit 2";
/// What a push event names as the earlier commit of a new branch.
const NO_COMMIT: &str = "0000000000000000000000000000000000000000";

/// A registry with the packages `demo` and `generated`, a project that uses `demo`, and a machine without a sandbox.
struct Team {
    folder: tempfile::TempDir,
    index: Index,
    /// The project's first commit, which pins `demo` 1.1.
    first: String,
}

impl Team {
    async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (forge, origin) = (folder.path().join("demo"), folder.path().join("origin"));
        let generated = release_in(folder.path(), "generated", "", "x = 1\n", "x = 1\n");
        let mut index = Index::new(generated.iter().map(|(name, answer)| (name.as_str(), answer.clone())).collect());
        for (version, days) in [("1.0", 200), ("1.1", 180), ("1.2", 160)] {
            committed(&forge, &source("example", version, &[]), days + 1);
            git(&forge, &["tag", &format!("v{version}")]);
            index.add(&format!("demo-{version}-{PURE}.whl"), &ago(days), Answer::Bytes(wheel("example", version, &[])));
        }
        index.add(&format!("demo-1.3-{PURE}.whl"), &ago(1), Answer::Bytes(wheel("example", "1.3", &[("demo/extra.py", INJECTED)])));
        committed(&origin, &[("requirements.txt", format!("{ABSENT}demo==1.1\n"))], 2);
        let team = Self { first: git(&origin, &["rev-parse", "HEAD"]), index: index.start().await, folder };
        fs::create_dir(team.path("bin")).unwrap();
        // A job without inputs cannot name the test's registry and forge, so the machine's program adds them.
        let places = format!(
            "--no-debian --registry pypi={} --git-mirror 'https://github.com/={}/{{name}}'",
            team.index.url(),
            team.folder.path().display()
        );
        let node = env!("CARGO_BIN_EXE_quorate-node");
        let quorate = program(Path::new(node).parent().unwrap(), "quorate");
        let record = format!("printf %s \"$GITHUB_TOKEN\" >{}", team.path("token").display());
        team.program(
            "quorate",
            &format!("[ \"$1\" != scan ] || {{ {record}; set -- \"$@\" {places}; }}\nexec {} \"$@\"", quorate.display()),
        );
        team.program("quorate-node", &format!("exec {node} \"$@\""));
        team.program("bwrap", "echo 'bwrap: setting up uid map: Permission denied' >&2; exit 1");
        team
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn program(&self, name: &str, lines: &str) {
        let path = self.path("bin").join(name);
        fs::write(&path, format!("#!/bin/sh\n{lines}\n")).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Removes a program from the machine. Without the broken `bwrap`, jobs find the real one and have a sandbox.
    fn remove(&self, name: &str) {
        fs::remove_file(self.path("bin").join(name)).unwrap();
    }

    /// Commits another pin of `demo` to a branch, which is made from `main` if it is new. Returns the commit.
    fn push(&self, branch: &str, pin: &str) -> String {
        let origin = self.path("origin");
        if git(&origin, &["branch", "--list", branch]).is_empty() {
            git(&origin, &["branch", branch, "main"]);
        }
        git(&origin, &["switch", "--quiet", branch]);
        fs::write(origin.join("requirements.txt"), format!("{ABSENT}{pin}")).unwrap();
        commit(&origin, COMMITTED)
    }

    /// A runner with a new checkout that has only the last commit of a branch.
    fn runner(&self, branch: &str) -> Runner<'static> {
        let checkout = self.path("checkout");
        if checkout.exists() {
            fs::remove_dir_all(&checkout).unwrap();
        }
        let origin = format!("file://{}", self.path("origin").display());
        git(self.folder.path(), &["clone", "--quiet", "--depth=1", "--branch", branch, &origin, "checkout"]);
        Runner::new(&checkout, &self.path("bin"))
    }

    /// Makes git treat the checkout as another user's. The user's own configuration trusts only the remote, which is a local directory.
    fn as_other_user(&self, runner: Runner<'static>) -> Runner<'static> {
        let remote = self.path("origin").canonicalize().unwrap();
        fs::create_dir_all(self.path("home")).unwrap();
        fs::write(self.path("home/.gitconfig"), format!("[safe]\ndirectory = {0}\ndirectory = {0}/.git\n", remote.display())).unwrap();
        let runner = runner.variable("HOME", &self.path("home").to_string_lossy());
        runner.variable("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1").variable("GIT_CONFIG_NOSYSTEM", "1")
    }

    /// Whether a folder has a private key, at any depth.
    fn has_key(folder: &Path) -> bool {
        let mut paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
        paths.any(|path| if path.is_dir() { Self::has_key(&path) } else { path.extension().is_some_and(|ending| ending == "key") })
    }
}
