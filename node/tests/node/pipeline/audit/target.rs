//! `quorate-node audit` judges the files that a machine installs, and answers before it builds.

use std::process::Stdio;

use quorate_proto::Digest;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader};

use super::{Answer, COMMITTED, Home, commit, git, release, said, serve, wheel_of};

const WINDOWS: &str = "good-1.0-cp312-cp312-win_amd64.whl";

/// A release of `good` whose commit has the module that its wheel should have.
fn with_module(home: &Home, backend: &str, published: &str) -> Vec<(String, Answer)> {
    let files = release(home, "good", backend, published, "x = 1\n");
    let repository = home.path().join("forge/good");
    std::fs::create_dir(repository.join("good")).unwrap();
    std::fs::write(repository.join("good/__init__.py"), "x = 1\n").unwrap();
    commit(&repository, COMMITTED);
    git(&repository, &["tag", "--force", "v1.0"]);
    files
}

#[tokio::test]
async fn new_code_is_shown_before_a_build_that_never_ends() {
    let home = Home::new();
    let index = serve(&[with_module(&home, "import time\ntime.sleep(600)\n", "steal()\n")]).await;
    home.write("requirements.txt", "good==1.0\n");
    let mut running = home.audit(&index, &[]).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(running.stderr.take().unwrap()).lines();
    for begin in ["UNCLEAR  pkg:pypi/good@1.0  1.0 has code that its commit lacks", "First answer", "    1 with new code"] {
        let line = lines.next_line().await.unwrap().unwrap();
        assert!(line.starts_with(begin), "{line}");
    }
}

#[tokio::test]
async fn a_file_for_another_machine_is_listed_apart_and_blocks_only_once_it_is_known_to_be_bad() {
    let home = Home::new();
    let mut files = with_module(&home, "", "x = 1\n");
    files.push((WINDOWS.to_owned(), Answer::Bytes(wheel_of("good", "1.0", "steal()\n"))));
    let digests: Vec<_> =
        files.iter().filter_map(|(_, answer)| if let Answer::Bytes(bytes) = answer { Some(Digest::of(bytes)) } else { None }).collect();
    let pins = digests.iter().fold("good==1.0".to_owned(), |line, digest| line + " --hash=" + &digest.to_string());
    home.write("requirements.txt", &format!("{pins}\nabsent==1.0 ; sys_platform == 'darwin'\n"));
    let index = serve(&[files]).await;
    let audit = async |arguments: &[&str]| said(&home.audit(&index, arguments).output().await.unwrap());

    let (code, table, notes) = audit(&["--platform=linux", "--python=3.12"]).await;
    let passed = "1 package: 1 passed.\nOf those that passed, 1 matches its source (1 rebuilt).";
    let skipped = "Skipped: 1 package and 2 other pinned files not installed on linux-x86_64, Python 3.12";
    assert_eq!(table, format!("{passed}\n{skipped}. To check them too, pass --all-files\nScan passed.\n"), "{notes}");
    assert!(code == Some(0) && notes.trim_end().ends_with("--ask-index"), "{notes}");
    let (first, built) = notes.split_once("[1 of 1, done]").unwrap();
    assert!(first.contains("None is verified before it is built") && built.contains("identical"), "{notes}");
    let report: Value = serde_json::from_str(&audit(&["--format=json"]).await.1).unwrap();
    let others = report["packages"].as_array().unwrap().iter().find_map(|package| package["otherFiles"].as_array()).unwrap();
    assert!(others.contains(&json!({"name": WINDOWS, "digest": digests[2], "state": "unknown"})), "{report}");
    for (format, part) in [("sarif", WINDOWS), ("junit", WINDOWS), ("csv", WINDOWS), ("markdown", "good@1.0`: 2 other files")] {
        assert!(audit(&["--format", format]).await.1.contains(part), "{format}");
    }

    // A colleague's results do not say what the other hashes are, but the index does.
    let operator = notes.lines().find_map(|line| line.trim().strip_prefix("quorate trust init --operator ")).unwrap();
    let folder = std::path::Path::new(env!("CARGO_BIN_EXE_quorate-node")).parent().unwrap();
    let quorate = quorate_tests::programs::program(folder, "quorate");
    let colleague = async |arguments: &[&str]| said(&home.command(quorate.clone(), arguments).output().await.unwrap());
    assert_eq!(colleague(&["policy", "init", "--operator", operator]).await.0, Some(0));
    let (results, ask) = ("--results=.local/share/quorate/audit/audit.results", format!("--ask-index={}", index.url()));
    let (code, table, notes) = colleague(&["audit", results]).await;
    assert!(code == Some(3) && table.contains("(partly): 2 of its 3 files") && notes.contains("--ask-index"), "{table}{notes}");
    assert_eq!(colleague(&["audit", results, &ask]).await.0, Some(0));
    assert_eq!(colleague(&["audit", results, &ask, "--all-files"]).await.0, Some(3));

    let (code, table, notes) = audit(&["--platform=windows", "--python=3.12"]).await;
    assert!(code == Some(1) && table.starts_with("FAIL  good 1.0"), "{table}{notes}");
    assert!(notes.find("SUSPECT  pkg:pypi/good@1.0").unwrap() < notes.find("First answer").unwrap(), "{notes}");
    for (code, table, notes) in [audit(&[]).await, colleague(&["audit", results, &ask, "--allow-unknown"]).await] {
        assert!(code == Some(1) && table.contains(&format!("{WINDOWS} is not installed here, but blocks")), "{table}{notes}");
    }
}
