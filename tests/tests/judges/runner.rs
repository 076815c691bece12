//! The scripts behind `tests/run`: a failure, an empty run and an unlisted skip must not pass.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use serde_json::json;

use crate::bench::{Said, ask};

const SUITE: &str = r#"
#[test] fn passes() {}
#[test] fn skips() { eprintln!("{}: no browser", "skipped".to_uppercase()) }
#[test] fn fails() { panic!("wrong answer") }
#[test] fn quits() { std::process::exit(0) }
"#;

fn script(name: &str, arguments: &[&str], input: &str, folder: &Path) -> Said {
    fs::write(folder.join("input"), input).unwrap();
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("runner").join(name);
    ask(Command::new("python3").arg(script).args(arguments).current_dir(folder).stdin(File::open(folder.join("input")).unwrap()))
}

#[test]
fn a_run_passes_only_if_tests_ran_to_their_end_and_every_skip_has_a_reason() {
    let folder = tempfile::tempdir().unwrap();
    let (source, binary) = (folder.path().join("suite.rs"), folder.path().join("suite"));
    fs::write(&source, SUITE).unwrap();
    assert!(Command::new("rustc").arg("--test").arg(&source).arg("-o").arg(&binary).status().unwrap().success());
    let built = json!({"executable": binary, "profile": {"test": true}, "target": {"name": "suite"}, "manifest_path": source});
    let run = |tests: &[&str]| script("binaries.py", tests, &built.to_string(), folder.path());
    for (test, words) in [("fails", "wrong answer"), ("quits", "FAILED  suite"), ("unknown", "no test ran")] {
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
        let said = script("skips.py", &["list"], &ran.words, folder.path());
        assert!(said.accepts == accepts && said.words.contains(words), "{list}: {said:?}");
    }
}
