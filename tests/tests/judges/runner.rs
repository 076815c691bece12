//! The scripts behind `tests/run`: a failure, an empty run and an unlisted skip must not pass, and set-up waits for a busy apt.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::bench::{Said, ask};

const MANIFEST: &str = "[package]\nname = 'suite'\nedition = '2024'\n[lib]\npath = 'suite.rs'\n";
const SUITE: &str = r#"
#[test] fn passes() {}
#[test] fn skips() { eprintln!("{}: no browser", "skipped".to_uppercase()) }
#[test] fn fails() { panic!("wrong answer") }
#[test] fn quits() { std::process::exit(0) }
"#;

/// Runs the tests of the crate in `folder` that have one of these names, as `tests/run` runs ours.
fn run_tests(folder: &Path, names: &[&str]) -> Said {
    let script = r#". "$0/deploy/setup" && . "$0/tests/runner/tools" && . "$0/tests/runner/nextest" &&
        CARGO_TARGET_DIR=target nextest --config-file "$0/.config/nextest.toml" -- "$@""#;
    ask(Command::new("bash").args(["-c", script]).arg(root()).args(names).current_dir(folder))
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn count_skips(folder: &Path, output: &str) -> Said {
    fs::write(folder.join("output"), output).unwrap();
    let mut python = Command::new("python3");
    python.arg(root().join("tests/runner/skips.py")).arg("list").current_dir(folder);
    ask(python.stdin(File::open(folder.join("output")).unwrap()))
}

#[test]
fn a_run_passes_only_if_tests_ran_to_their_end_and_every_skip_has_a_reason() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("suite.rs"), SUITE).unwrap();
    fs::write(folder.path().join("Cargo.toml"), MANIFEST).unwrap();
    let run = |names: &[&str]| run_tests(folder.path(), names);
    for (test, words) in [("fails", "wrong answer"), ("quits", "FAILED quits"), ("unknown", "no tests to run")] {
        let said = run(&[test]);
        assert!(!said.accepts && said.words.contains(words), "{said:?}");
    }

    let ran = run(&["passes", "skips"]);
    assert!(ran.accepts, "{ran:?}");
    for (list, accepts, words) in [
        ("", false, "1 skipped, 1 of them not listed"),
        ("skips: no network | offline", false, "NOT LISTED"),
        ("skips: no browser", false, "no reason"),
        ("# comment\r\n\r\nskips: no browser | too large\r\n", true, "1 skipped\n  skips: no browser\n    too large"),
    ] {
        fs::write(folder.path().join("list"), list).unwrap();
        let said = count_skips(folder.path(), &ran.words);
        assert!(said.accepts == accepts && said.words.contains(words), "{list}: {said:?}");
    }
}

#[test]
fn set_up_waits_while_apt_is_locked_and_reports_other_errors_at_once() {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir_all(folder.path().join("lists/partial")).unwrap();
    // This apt has no sources and its own directories, so it contacts no host and changes nothing on the machine.
    let directory = folder.path().display();
    let config = format!("Dir::Etc \"{directory}\"; Dir::Cache \"{directory}\"; Dir::State::lists \"{directory}/lists\";\n");
    fs::write(folder.path().join("private.conf"), config).unwrap();
    let apt = |action: &str| {
        let mut command = Command::new("bash");
        command.args(["-c", r#". "$0/deploy/setup" && with_apt_lock apt-get "$1""#]).arg(root()).arg(action);
        command.env("APT_CONFIG", folder.path().join("private.conf"));
        command
    };
    let hold = "import fcntl, sys; lock = open('lists/lock', 'w'); fcntl.lockf(lock, fcntl.LOCK_EX); print(flush=True); sys.stdin.read()";
    let mut holder = Command::new("python3");
    let mut holder = holder.args(["-c", hold]).current_dir(&folder).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    BufReader::new(holder.stdout.take().unwrap()).lines().next().unwrap().unwrap();

    let mut update = apt("update").stderr(Stdio::piped()).spawn().unwrap();
    let mut messages = BufReader::new(update.stderr.take().unwrap()).lines();
    let first = messages.next().unwrap().unwrap();
    assert!(first.contains("apt is busy") && first.contains("lists/lock"), "{first}");
    // Waiting closes the holder's input, which ends it.
    holder.wait().unwrap();
    assert!(update.wait().unwrap().success());

    let said = ask(&mut apt("no-such-action"));
    assert!(!said.accepts && said.words.contains("Invalid operation") && !said.words.contains("waiting"), "{said:?}");
}
