//! `audit --since` in real git checkouts. The tests of `quorate-projects` say what counts as a change.

use std::process::Command;

use serde_json::json;

use crate::projects::{world, write};
use crate::world::{Ran, World};

/// A checkout in `shop`, whose first commit has `good` 0.9.0 and `bad` 1.0.0, and whose second one raises `good`.
fn checkout() -> World {
    let world = world();
    git(&world, &["init", "shop"]);
    for version in ["0.9.0", "1.0.0"] {
        write(&world, &[("shop/api/requirements.txt", &format!("good=={version}\nbad==1.0.0\n")), ("shop/api/pom.xml", "")]);
        git(&world, &["-C", "shop", "add", "."]);
        git(&world, &["-C", "shop", "commit", "-m", version]);
    }
    world
}

fn git(world: &World, arguments: &[&str]) {
    let mut git = Command::new("git");
    git.env_clear().env("PATH", std::env::var_os("PATH").expect("a path")).current_dir(world.path(""));
    let output = git.args(["-c", "user.name=Test", "-c", "user.email=test@forge.example"]).args(arguments).output().expect("git runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// `quorate audit` in a folder, with git on its path.
fn audit(world: &World, folder: &str, arguments: &[&str]) -> Command {
    let mut command = world.command(&["audit", "--policy", &world.path("policy.toml")]);
    command.args(arguments).env("PATH", std::env::var_os("PATH").expect("a path")).current_dir(world.path(folder));
    command
}

fn ran(command: &mut Command) -> Ran {
    command.output().expect("the command runs").into()
}

#[test]
fn only_the_changes_are_judged_from_any_folder() {
    let world = checkout();
    let arguments = ["--pack", &world.path("all.pack"), "--since", "HEAD~1", "--format", "json"];
    for (folder, paths) in [("shop", &[][..]), ("shop/api", &[]), ("shop/api", &[".."]), ("", &["shop/api"])] {
        // A hook inherits this variable.
        let ran = ran(audit(&world, folder, &arguments).args(paths).env("GIT_DIR", ".git"));
        let report = ran.json();
        assert_eq!((ran.code, &report["since"]), (0, &json!({"revision": "HEAD~1", "leftOut": 1})), "{folder}: {report}");
        let [row] = report["packages"].as_array().expect("rows").as_slice() else { panic!("{report}") };
        assert_eq!((&row["package"], &row["before"]), (&json!("pkg:pypi/good@1.0.0"), &json!(["0.9.0"])));
        assert!(
            ran.stderr.contains("left out 1 file that cannot be read in full, and in which no dependency changed since HEAD~1"),
            "{}",
            ran.stderr
        );
    }
    write(&world, &[("shop/package-lock.json", r#"{"lockfileVersion": 3, "packages": {"node_modules/bad": {"version": "1.0.0"}}}"#)]);
    assert_eq!(ran(&mut audit(&world, "shop", &arguments)).code, 1);
}

#[test]
fn without_a_change_no_server_is_asked() {
    let world = checkout();
    let closed = std::net::TcpListener::bind("127.0.0.1:0").expect("a port").local_addr().expect("an address");
    let ran =
        ran(&mut audit(&world, "shop", &["--server", &format!("http://{closed}"), "--since", "HEAD", "--report", "json=../out.json"]));
    assert_eq!((ran.code, ran.first()), (0, "no package was added or changed since HEAD; 2 left out."), "{}", ran.stderr);
    assert!(std::fs::read_to_string(world.path("out.json")).expect("a report").contains("\"leftOut\":2"));
}

#[test]
fn a_list_is_held_against_the_changes_only() {
    let world = checkout();
    write(&world, &[("list.txt", "pypi:good==1.0.0\npypi:bad==1.0.0\n")]);
    let against = |revision: &str| ran(&mut audit(&world, "shop", &["--against", "../list.txt", "--format", "json", "--since", revision]));
    let (raised, same) = (against("HEAD~1"), against("HEAD"));
    assert_eq!((raised.code, &raised.json()["totals"]), (1, &json!({"listed": 1})));
    assert_eq!(raised.json()["packages"][0]["before"], json!(["0.9.0"]));
    assert_eq!((same.code, &same.json()["since"]["leftOut"]), (0, &json!(2)));
}

#[test]
fn a_revision_that_cannot_be_read_is_an_error_with_advice() {
    let world = checkout();
    git(&world, &["clone", "--depth", "1", &format!("file://{}", world.path("shop")), "shallow"]);
    write(&world, &[("plain/requirements.txt", "good==1.0.0\n")]);
    let since = |folder: &str, revision: &str| audit(&world, folder, &["--pack", &world.path("all.pack"), &format!("--since={revision}")]);
    for (ran, said) in [
        (ran(&mut since("shop", "missing")), "has no revision `missing`: check its spelling, or run `git fetch`"),
        (ran(&mut since("shop", "^HEAD")), "has no revision"),
        (ran(&mut since("shop", "--all")), "`--all` is not a git revision"),
        (ran(&mut since("shop", "")), "is not a git revision"),
        (ran(&mut since("shallow", "HEAD~1")), "is shallow and lacks the revision `HEAD~1`: fetch it"),
        (ran(since("shop", "HEAD").arg("../plain").env("GIT_CEILING_DIRECTORIES", world.path(""))), "is not in a git checkout"),
        (ran(since("shop", "HEAD").env("PATH", world.path("plain"))), "needs the program `git`"),
        (ran(since("shop", "HEAD").env("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1").env("GIT_CONFIG_NOSYSTEM", "1")), "--add safe.directory '"),
        (ran(since("shop", "HEAD").args(["--installed", "pip"])), "cannot be used with"),
        (ran(since("shop", "HEAD").args(["--image", &world.path("all.pack")])), "cannot be used with"),
        (ran(since("shop", "HEAD").arg("-")), "cannot be used with '-'"),
    ] {
        assert_eq!((ran.code, ran.stdout.as_str()), (2, ""), "{said}: {}", ran.stderr);
        assert!(ran.stderr.contains(said), "{said}: {}", ran.stderr);
    }
}

#[test]
fn a_newer_go_passes_and_a_replacement_in_a_workspace_is_a_change() {
    let world = checkout();
    write(&world, &[("shop/web/go.mod", "module a\ngo 1.22\nrequire go.example/good v1.0.0\n"), ("shop/go.work", "go 1.22\nuse ./web\n")]);
    git(&world, &["-C", "shop", "add", "."]);
    git(&world, &["-C", "shop", "commit", "-m", "Go"]);
    for (line, code) in [("toolchain go1.23.6", 0), ("replace go.example/good => go.example/bad v1.0.0", 1)] {
        write(&world, &[("shop/go.work", &format!("go 1.22\nuse ./web\n{line}\n"))]);
        for path in [".", "go.work"] {
            let ran = ran(&mut audit(&world, "shop", &["--pack", &world.path("all.pack"), "--since", "HEAD", path]));
            assert_eq!(ran.code, code, "{line} in {path}: {}{}", ran.stdout, ran.stderr);
        }
    }
}
