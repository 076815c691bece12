//! Release files that no package registry has, with `quorate-node rebuild` and their provenance.

use std::fs;
use std::process::Command;

use data_encoding::HEXLOWER;
use quorate_proto::Digest;
use quorate_tests::images::{Chains, gzip, tar, zip};
use quorate_tests::{Member, accounts};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha512};

use super::release::{COMMITTED, commit, git};
use super::setup::Machine;

const REPOSITORY: &str = "https://github.com/example/tool";
const FILES: [(&str, &str); 4] = [
    ("go.mod", "module github.com/example/tool\n\ngo 1.19\n"),
    ("main.go", "package main\n\nfunc main() {}\n"),
    ("README.md", "A tool.\n"),
    ("docs/README.md->../README.md", ""),
];

struct Publisher {
    machine: Machine,
    chains: Chains,
    commit: String,
}

impl Publisher {
    async fn new() -> Self {
        let (machine, chains) = (Machine::new().await, Chains::default());
        let repository = machine.path("tool");
        tar::Archive::new(&tar(&FILES)[..]).unpack(&repository).unwrap();
        git(&repository, &["init", "--quiet"]);
        let commit = commit(&repository, COMMITTED);
        git(&repository, &["tag", "v1.0"]);
        fs::write(machine.path("policy.toml"), accounts::policy_v5(1, &[Member::new(1)]) + &chains.policy()).unwrap();
        Self { machine, chains, commit }
    }

    /// Rebuilds `bytes` under a name, with provenance for `attested`. Returns the exit code, the conclusion and the provenance.
    async fn rebuild(&self, name: &str, bytes: &[u8], attested: Option<&[u8]>, package: &str) -> (i32, String, Value) {
        fs::write(self.machine.path(name), bytes).unwrap();
        let mut words = format!(
            "rebuild --artifact {name} --policy policy.toml --machine-toolchains --format json {} {package}",
            self.machine.mirror()
        );
        if let Some(attested) = attested {
            let statement = Chains::statement((name, Digest::of(attested)), REPOSITORY, &self.commit);
            fs::write(self.machine.path("provenance.jsonl"), self.chains.sign(&statement)).unwrap();
            words = format!("{} --provenance provenance.jsonl", words.trim_end());
        }
        let said = self.machine.run("quorate-node", &words).await;
        let finding: Value = serde_json::from_str(&said.out).unwrap_or_else(|_| panic!("{said:?}"));
        let answer = format!("{} {}", finding["result"].as_str().unwrap(), finding["account"]["conclusion"].as_str().unwrap());
        (said.code.unwrap(), answer, finding["account"]["attested"].clone())
    }
}

#[tokio::test]
async fn an_archive_of_a_tag_needs_no_definition_and_new_code_contradicts_its_provenance() {
    let (publisher, release) = (Publisher::new().await, "pkg:generic/github.com/example/tool@v1.0");
    git(&publisher.machine.path("tool"), &["archive", "--prefix=tool-1.0/", "-o", "../honest.tar.gz", "v1.0"]);
    let honest = fs::read(publisher.machine.path("honest.tar.gz")).unwrap();
    let (code, answer, attested) = publisher.rebuild("tool.tar.gz", &honest, Some(&honest), "").await;
    assert_eq!(
        (code, &*answer, &attested["state"], &attested["contradicted"]),
        (0, "equivalent no-objection", &"verified".into(), &Value::Null)
    );
    let with = |more: (&str, &str)| gzip(&tar(&FILES.into_iter().filter(|file| file.0 != more.0).chain([more]).collect::<Vec<_>>()));
    for (bytes, expected, is_contradicted) in [
        (with(("init.go", "package main\n")), (1, "different unexplained-code"), true),
        (with(("main.go", "package other\n")), (1, "different unexplained-code"), true),
        (with(("NOTES.md", "More.\n")), (3, "different inert-data"), false),
        (gzip(&tar(&[FILES[1], ("configure*", "#!/bin/sh\n")])), (3, "different too-different"), false),
    ] {
        let (code, answer, attested) = publisher.rebuild("tool.tar.gz", &bytes, Some(&bytes), release).await;
        assert_eq!(((code, &*answer), attested["contradicted"] == true), (expected, is_contradicted));
    }
    // The builder has signed other bytes under this name.
    let (_, _, attested) = publisher.rebuild("tool.tar.gz", &with(FILES[0]), Some(&honest), release).await;
    assert_eq!((&attested["state"], &attested["contradicted"]), (&"hint".into(), &true.into()));
    let (code, _, attested) = publisher.rebuild("tool.zip", &zip(&FILES[..3]), None, release).await;
    assert_eq!((code, &attested["state"]), (0, &"dropped".into()));
}

#[tokio::test]
async fn provenance_may_name_a_file_by_its_sha512() {
    let (publisher, bytes) = (Publisher::new().await, gzip(&tar(&FILES)));
    let mut statement = Chains::statement(("tool.tgz", Digest::of(&bytes)), REPOSITORY, &publisher.commit);
    statement["subject"][0]["digest"] = json!({ "sha512": HEXLOWER.encode(&Sha512::digest(&bytes)) });
    fs::write(publisher.machine.path("sha512.jsonl"), publisher.chains.sign(&statement)).unwrap();
    let (code, _, attested) = publisher.rebuild("tool.tgz", &bytes, None, "--provenance sha512.jsonl").await;
    assert_eq!((code, &attested["state"]), (0, &"verified".into()));
}

#[tokio::test]
async fn a_go_program_needs_no_definition_by_itself_or_in_an_archive() {
    let publisher = Publisher::new().await;
    let mut go = Command::new("go");
    go.args(["build", "-trimpath", "-buildvcs=false", "-o", "../program"]).envs([
        ("CGO_ENABLED", "0"),
        ("GOFLAGS", ""),
        ("GOTOOLCHAIN", "local"),
    ]);
    assert!(go.current_dir(publisher.machine.path("tool")).status().unwrap().success());
    let mut program = fs::read(publisher.machine.path("program")).unwrap();
    let archive = gzip(&tar(&[("tool*", &program[..]), ("README.md", FILES[2].1.as_bytes())]));
    assert_eq!(publisher.rebuild("tool_linux.tar.gz", &archive, Some(&archive), "").await.1, "equivalent no-objection");
    assert_eq!(publisher.rebuild("tool_linux", &program, Some(&program), "").await.1, "identical no-objection");
    program.push(0);
    assert_eq!(publisher.rebuild("tool_linux", &program, Some(&program), "").await.1, "different too-different");
}
