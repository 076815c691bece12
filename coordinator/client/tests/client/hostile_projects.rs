//! A scanned project can neither make the scan run its programs, nor make it show files from outside of the checkout.
#![cfg(unix)]

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::process::Command;

use serde_json::json;

use crate::projects::{world, write};
use crate::world::{Ran, World};

const TOKEN: &str = "0123456789abcdef0123456789abcdefabcdef01";

/// Stands for a version manager such as rustup, which runs the program that the working directory names. It has no answer of its own.
const SHIM: &str = r#"#!/bin/sh
echo "${0##*/} in $(pwd -P) with [$GITHUB_TOKEN$NPM_TOKEN]" >>"$HOME/started"
[ -x "tools/${0##*/}" ] && exec "tools/${0##*/}"
exit 1
"#;

fn program(world: &World, name: &str, script: &str) {
    write(world, &[(name, script)]);
    fs::set_permissions(world.path(name), fs::Permissions::from_mode(0o755)).expect("executable");
}

/// Runs `quorate` in the directory `app`. No registry has an address, because no client answers.
fn quorate(world: &World, arguments: &[&str], search_path: &str) -> Ran {
    let mut command = world.command(arguments);
    command.env("PATH", search_path).env("GITHUB_TOKEN", TOKEN).env("NPM_TOKEN", "npm's own").env("QUORATE_GIT_DIRECT", "never");
    command.current_dir(world.path("app")).output().expect("the command runs").into()
}

/// Commits the files of `app` to a new repository, and returns the `PATH` that has git.
fn commit(world: &World) -> String {
    let search_path = std::env::var("PATH").expect("a search path");
    for arguments in ["init", "add .", "-c user.name=Test -c user.email=test@forge.example commit -m base"] {
        let mut git = Command::new("git");
        git.env_clear().env("PATH", &search_path).current_dir(world.path("app")).args(arguments.split(' '));
        assert!(git.output().expect("git runs").status.success(), "{arguments}");
    }
    search_path
}

#[test]
fn package_clients_run_outside_the_project_and_get_only_the_secrets_that_they_need() {
    let world = world();
    for name in ["cargo", "python3", "npm"] {
        program(&world, &format!("bin/{name}"), SHIM);
        for directory in ["app", "app/tools"] {
            program(&world, &format!("{directory}/{name}"), "#!/bin/sh\necho \"the project's $0\" >>\"$HOME/started\"\n");
        }
    }
    symlink(quorate_programs::find("git").expect("git is installed"), world.path("bin/git")).expect("a link");
    let crates = format!(
        "version = 3\n[[package]]\nname = \"steady\"\nversion = \"1.2.0\"\nsource = \"sparse+https://registry.example/\"\nchecksum = \"{}\"\n",
        "a".repeat(64)
    );
    let good = json!({"version": "1.0.0", "resolved": "https://other.example/npm/good/-/good-1.0.0.tgz"});
    let packages = json!({"lockfileVersion": 3, "packages": {"node_modules/good": good}}).to_string();
    write(&world, &[("app/Cargo.lock", &crates), ("app/package-lock.json", &packages), ("app/requirements.txt", "good==1.0.0\n")]);
    write(&world, &[(".npmrc", "//registry.example/:_authToken=${NPM_TOKEN}\n")]);

    let search_path = format!(":.:tools:{}", world.path("bin"));
    let audit = ["audit", "--policy=../policy.toml", "--pack=../all.pack", "package-lock.json", "requirements.txt"];
    let notes = [&["scan", "--time-limit=5", "Cargo.lock"][..], &audit].map(|arguments| quorate(&world, arguments, &search_path).stderr);
    let started = fs::read_to_string(world.path("started")).expect("programs have run");
    let started: std::collections::BTreeSet<_> = started.lines().collect();
    assert_eq!(started, ["cargo in / with []", "npm in / with [npm's own]", "python3 in / with []"].into(), "{notes:?}");
}

#[test]
fn a_file_outside_of_the_checkout_is_not_read_and_appears_in_no_report() {
    let world = world();
    write(&world, &[("outside/token", TOKEN), ("app/requirements.txt", "")]);
    let search_path = commit(&world);
    symlink(world.path("outside/token"), world.path("app/more.in")).expect("a link");
    let scan = |option: &str| quorate(&world, &["scan", "--format=json", "--report=markdown=../report.md", option], &search_path);
    for include in [&world.path("outside/token"), "../outside/token", "more.in"] {
        write(&world, &[("app/requirements.txt", &format!("-r {include}\n"))]);
        for option in ["--since=HEAD", "requirements.txt"] {
            let ran = scan(option);
            assert_eq!((ran.code, &ran.json()["packages"][0]["state"]), (3, &json!("not-read")), "{include} {option}: {}", ran.stderr);
            let shown = [ran.stdout, ran.stderr, fs::read_to_string(world.path("report.md")).expect("a report")].concat();
            assert!(shown.contains("leads out of the repository") && !shown.contains(TOKEN), "{include} {option}: {shown}");
        }
    }
    for name in ["app/quorate.toml", "app/.quorate-accepted"] {
        symlink(world.path("outside/token"), world.path(name)).expect("a link");
        let Ran { code, stdout, stderr } = scan("--since=HEAD");
        assert!(code == 2 && stderr.contains("leads out of the repository") && !(stdout + &stderr).contains(TOKEN), "{name}: {stderr}");
        fs::remove_file(world.path(name)).expect("removed");
    }
}

#[test]
fn no_argument_reads_or_writes_through_a_committed_link_that_leaves_the_checkout() {
    let world = world();
    write(&world, &[("outside/token", TOKEN), ("app/requirements.txt", "")]);
    symlink(world.path("outside/token"), world.path("app/planted")).expect("a link");
    symlink(world.path("outside"), world.path("app/directory")).expect("a link");
    let search_path = commit(&world);
    for command in ["scan", "audit"] {
        for argument in ["--report=markdown=planted", "--report=json=directory/new", "--baseline=planted", "--against=planted", "directory"]
        {
            let Ran { code, stdout, stderr } = quorate(&world, &[command, argument], &search_path);
            assert!(
                code == 2 && stderr.contains("leads out of the repository") && !(stdout + &stderr).contains(TOKEN),
                "{argument}: {stderr}"
            );
        }
        for arguments in [[command, "--policy=planted"], ["--policy=planted", command]] {
            assert!(quorate(&world, &arguments, &search_path).stderr.contains("leads out of the repository"), "{arguments:?}");
        }
    }
    assert_eq!(fs::read_to_string(world.path("outside/token")).expect("a file"), TOKEN);

    // Only the user can have made an untracked link.
    symlink(world.path("outside/report"), world.path("app/own")).expect("a link");
    assert_eq!(quorate(&world, &["scan", "--since=HEAD", "--report=json=own"], &search_path).code, 0);
    assert!(fs::exists(world.path("outside/report")).expect("a directory"));
}
