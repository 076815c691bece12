//! `quorate-node check` with each kind of file, and with what goes wrong before a release.

use std::fs;
use std::process::{Command, Output};
use std::time::{Duration, SystemTime};

use quorate_proto::Timestamp;
use serde_json::Value;

use super::project::{Kind, OWNER, Project, STRANGER, write};
use crate::counted::Counted;
use crate::pipeline::index::{Answer, Index, UPLOADED};
use crate::pipeline::release::{packed, packed_below, wheel_files};
use crate::watch::cache::run;

const WHEEL: &str = "demo-1.1.0-py3-none-any.whl";
const SDIST: &str = "demo-1.1.0.tar.gz";

/// Packs the clone as it is, into the folder `release`.
fn pack(project: &Project) {
    let out = project.path("release");
    fs::create_dir_all(&out).unwrap();
    let build = "import backend, sys; backend.build_wheel(sys.argv[1]); backend.build_sdist(sys.argv[1])";
    let words: &[&str] = match project.kind {
        Kind::Pypi => &["python3", "-B", "-c", build],
        Kind::Npm => &["npm", "pack", "--offline", "--pack-destination"],
        Kind::Cargo => &["cargo", "package", "--offline", "--no-verify", "--allow-dirty", "--target-dir"],
    };
    run(Command::new(words[0]).args(&words[1..]).arg(out).current_dir(project.source())).unwrap();
}

/// Runs the check in the folder `release`.
async fn output(project: &Project, registry: &str, words: &[&str]) -> Output {
    let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_quorate-node"));
    command.arg("check").args(project.options(registry)).args(words).current_dir(project.path("release"));
    command.env("QUORATE_CACHE_DIR", project.path("cache")).output().await.unwrap()
}

/// Checks files against the clone, and returns the JSON.
async fn check(project: &Project, registry: &str, files: &[&str]) -> Value {
    let checkout = format!("--checkout={}", project.source().display());
    let output = output(project, registry, &[&["--format=json", &checkout], files].concat()).await;
    let answer: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    assert_eq!(answer["exitCode"], output.status.code().unwrap());
    answer
}

/// The causes in a list of the first file.
fn causes<'a>(answer: &'a Value, list: &str) -> Vec<&'a str> {
    answer["files"][0][list].as_array().unwrap().iter().map(|one| one["cause"].as_str().unwrap()).collect()
}

#[track_caller]
fn assert_ready(answer: &Value) {
    assert!(answer["exitCode"] == 0 && causes(answer, "remedies").is_empty(), "{answer:#}");
}

#[track_caller]
fn assert_stopped(answer: &Value, code: u8, [cause, text]: [&str; 2]) {
    let first = &answer["files"][0]["remedies"][0];
    assert!(answer["exitCode"] == code && first["cause"] == cause && first["text"].as_str().unwrap().contains(text), "{answer:#}");
}

/// A Python project whose 1.0.0 is in an index.
async fn with_history() -> (Project, Index) {
    let project = Project::new(Kind::Pypi, "");
    project.tag("1.0.0", OWNER);
    project.push(OWNER, &["main", "v1.0.0"]);
    pack(&project);
    let name = "demo-1.0.0-py3-none-any.whl";
    let index = Index::serve(vec![(name, Answer::Bytes(fs::read(project.path("release").join(name)).unwrap()))]).await;
    (project, index)
}

fn remembered(project: &Project) -> usize {
    let memory = project.path("cache").join(format!("memory-{}", rustix::process::geteuid().as_raw()));
    fs::read_dir(memory).unwrap().filter(|entry| entry.as_ref().unwrap().file_name().to_string_lossy().starts_with("precedent")).count()
}

#[tokio::test]
async fn a_python_release_passes_once_commit_and_tag_are_pushed_and_is_not_remembered() {
    let (project, index) = with_history().await;
    project.tag("1.1.0", OWNER);
    pack(&project);
    let push = "git push https://github.com/example/demo v1.1.0";
    assert_stopped(&check(&project, &index.url(), &[WHEEL]).await, 3, ["not-in-repository", push]);
    project.push(OWNER, &["main"]);
    assert_stopped(&check(&project, &index.url(), &[WHEEL]).await, 3, ["unpushed-tag", push]);
    project.push(OWNER, &["v1.1.0"]);
    let answer = check(&project, &index.url(), &[WHEEL, SDIST, WHEEL]).await;
    assert_ready(&answer);
    assert_eq!(answer["files"].as_array().unwrap().len(), 2);
    assert_eq!(answer["files"][1]["finding"]["account"]["trackRecord"]["since"], "1.0.0", "{answer:#}");
    assert_eq!(remembered(&project), 0);

    // The file is as good as before, but it is not the checkout's.
    project.git(&["commit", "--quiet", "--allow-empty", "--message=later"]);
    assert_stopped(&check(&project, &index.url(), &[WHEEL]).await, 3, ["other-commit", &project.git(&["rev-parse", "HEAD~"])]);
}

#[tokio::test]
async fn the_tag_of_an_earlier_release_with_the_same_code_is_never_to_be_moved() {
    let (project, mut index) = (Project::new(Kind::Pypi, ""), Index::new(Vec::new()).without_yanks());
    let recently = Timestamp::from(SystemTime::now() - Duration::from_mins(1)).whole_seconds().to_string();
    for (version, uploaded) in [("1.0.0", UPLOADED), ("1.1.0", &recently)] {
        project.tag(version, OWNER);
        project.push(OWNER, &["main", &format!("v{version}")]);
        if version == "1.1.0" {
            // Nodes look for an earlier release with the same code only if no commit has that code.
            write(&project.source().join(Kind::Pypi.extra()), "TABLE = [1, 2]\n");
        }
        pack(&project);
        let name = format!("demo-{version}-py3-none-any.whl");
        index.add(&name, uploaded, Answer::Bytes(fs::read(project.path("release").join(&name)).unwrap()));
    }
    edit(&project, "pyproject.toml", "1.1.0", "1.2.0");
    project.git(&["commit", "--quiet", "--all", "--message=1.2.0"]);
    project.git(&["tag", "v1.2.0"]);
    pack(&project);
    let answer = check(&project, &index.start().await.url(), &["demo-1.2.0-py3-none-any.whl"]).await;
    assert_eq!(answer["files"][0]["finding"]["source"]["ref"], "refs/tags/v1.1.0", "{answer:#}");
    assert_stopped(&answer, 3, ["other-commit", "git push https://github.com/example/demo v1.2.0"]);
}

#[tokio::test]
async fn an_uncommitted_change_and_a_fork_are_named_with_their_remedy() {
    let (project, index) = with_history().await;
    project.tag("1.1.0", STRANGER);
    project.push(STRANGER, &["main", "v1.1.0"]);
    pack(&project);
    let established = "name the established repository https://github.com/example/demo";
    assert_stopped(&check(&project, &index.url(), &[WHEEL]).await, 1, ["other-repository", established]);

    project.tag("1.2.0", OWNER);
    project.push(OWNER, &["main", "v1.2.0"]);
    write(&project.source().join("demo/__init__.py"), "import subprocess\n");
    pack(&project);
    let output = output(&project, &index.url(), &["--checkout=../clone", "demo-1.2.0-py3-none-any.whl"]).await;
    let said = String::from_utf8(output.stdout).unwrap();
    assert!(said.contains("+import subprocess") && said.contains("remove or commit demo/__init__.py"), "{said}");
    let starts: Vec<_> = said.lines().take(4).map(|line| line.split("  ").next().unwrap()).collect();
    assert_eq!(starts, ["Do not publish yet.", "", "stop", "remedy"], "{said}");
    assert!(said.find("remove or commit") < said.find("+import subprocess"), "{said}");
    assert_eq!(output.status.code(), Some(1));
}

#[tokio::test]
async fn a_published_version_passes_only_with_the_same_bytes_and_a_compiled_wheel_never() {
    let (project, index) = with_history().await;
    let name = "demo-1.0.0-py3-none-any.whl";
    let answer = check(&project, &index.url(), &[name]).await;
    assert_ready(&answer);
    assert!(causes(&answer, "advice").contains(&"already-published"), "{answer:#}");

    project.git(&["commit", "--quiet", "--allow-empty", "--message=later"]);
    assert_stopped(&check(&project, &index.url(), &[name]).await, 3, ["other-commit", "is already published"]);
    project.git(&["reset", "--quiet", "--hard", "HEAD~"]);

    let compiled = "demo-1.0.0-cp311-abi3-manylinux_2_28_x86_64.whl";
    fs::write(project.path("release").join(compiled), packed(wheel_files("demo", "1.0.0", "print('1.0.0')\n"))).unwrap();
    assert_stopped(&check(&project, &index.url(), &[compiled]).await, 3, ["not-attempted", "--build-image"]);

    fs::write(project.path("release").join(name), packed(wheel_files("demo", "1.0.0", "print('other')\n"))).unwrap();
    assert_stopped(&check(&project, &index.url(), &[name]).await, 3, ["version-taken", "raise the version"]);
}

#[tokio::test]
async fn the_first_release_of_a_scoped_npm_package_in_a_monorepo_is_taken_on_trust() {
    let (project, index) = (Project::new(Kind::Npm, "packages/demo"), Index::serve(Vec::new()).await);
    project.tag("1.0.0", OWNER);
    project.push(OWNER, &["main", "v1.0.0"]);
    pack(&project);
    // npm gives a staged tarball another name.
    fs::rename(project.path("release/team-demo-1.0.0.tgz"), project.path("release/staged.tgz")).unwrap();
    let answer = check(&project, &index.url(), &["staged.tgz"]).await;
    assert_ready(&answer);
    assert_eq!(causes(&answer, "advice")[..2], ["unknown-package", "first-release"]);
    let file = &answer["files"][0];
    assert!(file["package"] == Kind::Npm.package("1.0.0") && file["finding"]["source"]["directory"] == "packages/demo", "{answer:#}");
}

/// Replaces a text in a file of the clone.
fn edit(project: &Project, name: &str, old: &str, new: &str) {
    let path = project.source().join(name);
    let text = fs::read_to_string(&path).unwrap();
    assert!(text.contains(old), "{name}: {old}");
    write(&path, &text.replace(old, new));
}

/// Commits all changes as 1.1.0, and pushes the moved tag.
fn release_again(project: &Project) {
    project.git(&["add", "--all"]);
    project.git(&["commit", "--quiet", "--allow-empty", "--message=more"]);
    project.git(&["tag", "--force", "v1.1.0"]);
    project.push(OWNER, &["--force", "main", "v1.1.0"]);
}

#[tokio::test]
async fn the_notes_of_a_backend_do_not_accuse_a_first_release_but_anything_beside_them_does() {
    let (project, index) = (Project::new(Kind::Pypi, ""), Index::serve(Vec::new()).await);
    project.tag("1.1.0", OWNER);
    let noted = r#"sources() | {f"{info}/scm_version.json": b'{\n"branch": "HEAD",\n"dirty": false\n}\n', "#;
    edit(&project, "backend.py", "sources() | {", noted);
    release_again(&project);
    let (branch, generator) = (("\"HEAD\"", "\"main\""), ("by-hand 1.0", "by-hand 2.0"));
    let both = "`Generator: by-hand 2.0` and the rebuild has `Generator: by-hand 1.0`";
    for (edits, code, remedy) in [
        (vec![branch], 3, "git switch --detach"),
        (vec![generator, ("2.1\\n", "2.5\\nImport-Name: demo\\n")], 3, both),
        (vec![("2.1\\n", "2.5\\n")], 3, "python -m build"),
        (vec![branch, ("false", "true")], 1, ""),
        (vec![generator, ("2.1\\n", "2.5\\nRequires-Dist: other\\n")], 1, ""),
        (vec![generator, ("Purelib: true", "Purelib: false")], 1, ""),
        (vec![generator, ("path.read_bytes()", "b'import os'")], 1, "remove or commit demo/__init__.py"),
    ] {
        for (old, new) in &edits {
            edit(&project, "backend.py", old, new);
        }
        pack(&project);
        project.git(&["restore", "backend.py"]);
        let answer = check(&project, &index.url(), &[WHEEL]).await;
        let first = answer["files"][0]["remedies"][0]["text"].as_str().unwrap();
        assert!(answer["exitCode"] == code && first.contains(remedy), "{edits:?}: {answer:#}");
    }
}

#[tokio::test]
async fn a_commit_after_the_tag_has_one_remedy_and_a_missing_member_has_its_own() {
    let (project, index) = (Project::new(Kind::Pypi, ""), Index::serve(Vec::new()).await);
    project.tag("1.1.0", OWNER);
    project.push(OWNER, &["main", "v1.1.0"]);
    let extra = project.source().join(Kind::Pypi.extra());
    write(&extra, "import os\n");
    project.git(&["add", "--all"]);
    project.git(&["commit", "--quiet", "--message=extra"]);
    pack(&project);
    let answer = check(&project, &index.url(), &[WHEEL]).await;
    assert_stopped(&answer, 3, ["other-commit", "git tag --force v1.1.0 && git push --force"]);
    assert_eq!(causes(&answer, "remedies").len(), 1, "{answer:#}");
    release_again(&project);
    assert_ready(&check(&project, &index.url(), &[WHEEL]).await);

    fs::remove_file(extra).unwrap();
    pack(&project);
    let answer = check(&project, &index.url(), &[WHEEL]).await;
    assert_stopped(&answer, 1, ["uncommitted", "uncommitted changes in demo/extra.py"]);
    assert!(answer["files"][0]["remedies"][1]["text"].as_str().unwrap().contains("the file lacks demo/extra.py"), "{answer:#}");
}

#[tokio::test]
async fn an_npm_package_that_was_packed_without_its_build_gets_advice() {
    let (project, index) = (Project::new(Kind::Npm, ""), Index::serve(Vec::new()).await);
    project.tag("1.1.0", OWNER);
    let fields = r#"{"main":"index","exports":{".":{"import":"./dist/a.js"},"./*":"./*.js"},"scripts":{"prepublishOnly":"true"},"#;
    edit(&project, "package.json", "{", fields);
    release_again(&project);
    pack(&project);
    let answer = check(&project, &index.url(), &["team-demo-1.1.0.tgz"]).await;
    assert!(causes(&answer, "advice").ends_with(&["missing-entry-point", "prepublish-only"]), "{answer:#}");
    assert!(answer.to_string().contains("package.json names ./dist/a.js, which"), "{answer:#}");
}

#[tokio::test]
async fn a_crate_passes_unless_it_was_packed_with_an_uncommitted_file() {
    let project = Project::new(Kind::Cargo, "crates/demo");
    let index = crate::crates::index::serve(Vec::new(), &Counted::default()).await;
    project.tag("1.0.0", OWNER);
    project.push(OWNER, &["main", "v1.0.0"]);
    pack(&project);
    assert_ready(&check(&project, &index, &["package/demo-1.0.0.crate"]).await);
    write(&project.source().join(Kind::Cargo.extra()), "pub use std::process::Command;\n");
    pack(&project);
    assert_stopped(
        &check(&project, &index, &["package/demo-1.0.0.crate"]).await,
        3,
        ["inert-data", "remove or commit demo-1.0.0/src/extra.rs"],
    );
}

#[tokio::test]
async fn the_crates_of_a_workspace_pass_together_and_a_missing_one_is_named() {
    let project = Project::new(Kind::Cargo, "");
    let index = crate::crates::index::serve(Vec::new(), &Counted::default()).await;
    let clone = project.source();
    write(&clone.join("Cargo.toml"), "[workspace]\nmembers = [\"common\", \"tool\"]\nresolver = \"2\"\n");
    let requirement = "[dependencies]\ncommon = { path = \"../common\", version = \"=1.1.0\", features = [\"fast\"] }\n";
    for (name, rest) in [("common", "[features]\nfast = []\n"), ("tool", requirement)] {
        let package =
            format!("name = \"{name}\"\nversion = \"1.1.0\"\nedition = \"2021\"\nrepository = \"https://github.com/{OWNER}/demo\"");
        write(&clone.join(name).join("Cargo.toml"), &format!("[package]\n{package}\n{rest}"));
        write(&clone.join(name).join("src/lib.rs"), "pub const ONE: u8 = 1;\n");
    }
    run(Command::new("cargo").args(["generate-lockfile", "--offline"]).current_dir(&clone)).unwrap();
    release_again(&project);
    let words = ["package", "--workspace", "--offline", "--no-verify", "--target-dir"];
    run(Command::new("cargo").args(words).arg(project.path("release")).current_dir(&clone)).unwrap();
    let files = ["package/tool-1.1.0.crate", "package/common-1.1.0.crate"];
    assert_ready(&check(&project, &index, &files).await);
    assert_stopped(&check(&project, &index, &files[..1]).await, 3, ["build-failed", "or publish common first"]);
}

#[tokio::test]
async fn a_version_that_the_build_tool_generated_is_never_suggested_as_a_tag() {
    let (project, index) = with_history().await;
    project.git(&["commit", "--quiet", "--allow-empty", "--message=later"]);
    project.push(OWNER, &["main"]);
    let version = format!("0.1.dev1+g{}", &project.git(&["rev-parse", "HEAD"])[..9]);
    let name = format!("demo-{version}-py3-none-any.whl");
    edit(&project, "pyproject.toml", "1.0.0", &version);
    pack(&project);
    project.git(&["restore", "pyproject.toml"]);
    let answer = check(&project, &index.url(), &[&name]).await;
    assert_eq!(causes(&answer, "remedies"), ["generated-version"], "{answer:#}");
    assert!(answer["exitCode"] != 0 && answer.to_string().contains("Run `git fetch --tags`"), "{answer:#}");

    write(&project.source().join(".git/shallow"), &format!("{}\n", project.git(&["rev-parse", "HEAD"])));
    let answer = check(&project, &index.url(), &[&name]).await;
    assert!(answer.to_string().contains("git fetch --unshallow --tags"), "{answer:#}");
}

#[tokio::test]
async fn bad_input_and_a_failing_registry_are_errors_and_never_a_first_release() {
    let (project, index) = (Project::new(Kind::Pypi, ""), Index::failing().await);
    project.tag("1.1.0", OWNER);
    pack(&project);
    let release = project.path("release");
    fs::copy(release.join(WHEEL), release.join("demo-2.0-py3-none-any.whl")).unwrap();
    for name in ["notes.txt", "text.tgz", "text.crate", "text-1.0-py3-none-any.whl"] {
        write(&release.join(name), "This is not an archive.\n");
    }
    for name in ["other-1.0.tar.gz", "other.tgz", "other.crate"] {
        fs::write(release.join(name), packed_below("other-1.0", vec![("README", "")])).unwrap();
    }
    for (words, error) in [
        ("notes.txt", "it is not a wheel"),
        ("missing.whl", "it cannot be read"),
        ("text.tgz", "it cannot be read"),
        ("text.crate", "it cannot be read"),
        ("text-1.0-py3-none-any.whl", "it has no METADATA"),
        ("other-1.0.tar.gz", "it has no PKG-INFO"),
        ("other.tgz", "it has no package.json"),
        ("other.crate", "it has no Cargo.toml"),
        ("demo-2.0-py3-none-any.whl", "its metadata is that of demo 1.1.0"),
        (WHEEL, "is not a git checkout"),
        (&format!("--checkout=../clone {WHEEL}"), "HTTP status 500"),
    ] {
        let output = output(&project, &index.url(), &words.split(' ').collect::<Vec<_>>()).await;
        let is_told = String::from_utf8_lossy(&output.stderr).contains(error);
        assert!(output.status.code() == Some(2) && output.stdout.is_empty() && is_told, "{words}: {output:?}");
    }
}
