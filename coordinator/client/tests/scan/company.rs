//! The settings that describe a company, and `quorate init`. `tests/services` tries both with real servers.

use std::fs;

use quorate_tests::project::{Lock, World, run};

use crate::{QUORATE, quorate, scan};

const OWN_FILE: &str = ".config/quorate/quorate.toml";
const COMMIT: &str = "0123456789abcdef0123456789abcdef01234567";

fn naming_registry(world: &World, path: &str) -> String {
    format!("[registries]\nnpm = '{}/{path}/'\n", world.server.url)
}

/// Runs a command that has no option for registries, and returns its exit code.
fn without_registries(world: &World, arguments: &[&str]) -> Option<i32> {
    run(world.command(QUORATE).args(arguments).args(world.locations().pop())).0
}

fn git(world: &World, arguments: &str) {
    quorate_tests::releases::git(&world.path("project"), &arguments.split(' ').collect::<Vec<_>>());
}

#[test]
fn an_option_wins_over_the_user_s_file_and_that_over_the_project_s() {
    let (world, _) = World::upgraded(Lock::Pnpm);
    world.write("project/quorate.toml", &naming_registry(&world, "npm"));
    assert_eq!(without_registries(&world, &["scan"]), Some(0));
    world.write(OWN_FILE, &naming_registry(&world, "empty"));
    assert_eq!(without_registries(&world, &["scan"]), Some(3));
    assert_eq!(scan(&world, &[]).0, Some(0));
}

#[test]
fn a_branch_cannot_choose_the_registry_of_its_own_check_or_diff() {
    let (world, _) = World::upgraded(Lock::Pnpm);
    for path in ["npm", "empty"] {
        git(&world, "update-ref refs/remotes/origin/HEAD HEAD");
        world.write("project/quorate.toml", &naming_registry(&world, path));
        git(&world, "add quorate.toml");
        git(&world, "commit --quiet --message=Settings");
    }
    assert_eq!(without_registries(&world, &["scan"]), Some(3));
    assert_eq!(without_registries(&world, &["scan", "--since=origin/HEAD"]), Some(0));
    assert_eq!(without_registries(&world, &["diff", "npm:bravo"]), Some(0));
}

#[test]
fn a_wrong_statement_is_refused_without_quoting_a_secret() {
    for (path, text, cause) in [
        ("project/quorate.toml", "git.tokens.'git.example' = 'hunter2'", "cannot choose tokens"),
        ("project/quorate.toml", "git.hosts = ['https://me:hunter2@git.example']", "git.hosts"),
        ("project/quorate.toml", "registries.npm = 'https://me:hunter2@registry.example'", "credentials"),
        (OWN_FILE, "[registry]", "not `registry`"),
        (OWN_FILE, "git.tokens.'git.example' = 'hunter2'", "token file"),
    ] {
        let (world, _) = World::upgraded(Lock::Pnpm);
        world.write(path, text);
        let (code, _, notes) = scan(&world, &[]);
        assert!(code == Some(2) && notes.contains(cause) && !notes.contains("hunter2"), "{text}: {notes}");
    }
}

#[test]
fn init_writes_the_files_for_the_project_s_host_and_overwrites_nothing() {
    for (remote, hosts, workflow) in [
        ("git@github.com:team/app.git", "[]", ".github/workflows/quorate.yml"),
        ("https://me:hunter2@git.example:3000/team/app", r#"["git.example:3000"]"#, ".github/workflows/quorate.yml"),
        ("ssh://git@gitlab.example:22/team/app.git", r#"["gitlab.example"]"#, ".gitlab-ci.yml"),
    ] {
        let (world, _) = World::upgraded(Lock::Npm);
        let read = |path: &str| fs::read_to_string(world.path("project").join(path)).unwrap();
        git(&world, &format!("remote add origin {remote}"));
        let (code, _, notes) = quorate(&world, &["init", "--ci=github"]);
        assert!(code == Some(2) && notes.contains("--from") && !world.path("project/quorate.toml").exists(), "{notes}");
        let (code, screen, notes) = quorate(&world, &["init"]);
        assert!(code == Some(0) && screen.contains("--from") && !world.path("project").join(workflow).exists(), "{screen}{notes}");

        let (code, screen, notes) = quorate(&world, &["init", &format!("--from=team/quorate@{COMMIT}")]);
        assert!(code == Some(0) && screen.contains("package-lock.json") && !screen.contains("hunter2"), "{screen}{notes}");
        assert!(read("quorate.toml").contains(&format!("hosts = {hosts}")) && read(workflow).contains(COMMIT), "{screen}");
        assert_eq!(scan(&world, &["--no-actions"]).0, Some(0));
        assert!(!scan(&world, &[]).1.contains("github.com/team/quorate"));

        world.write("project/quorate.toml", "# ours\n");
        assert_eq!(quorate(&world, &["init"]).1.matches("Kept ").count(), 2);
        assert_eq!(read("quorate.toml"), "# ours\n");
    }
}

#[test]
fn the_action_that_runs_the_scan_is_skipped_only_at_its_own_commit() {
    let (world, _) = World::upgraded(Lock::Npm);
    let action = format!("team/quorate/deploy/github@{COMMIT}");
    world.write("project/.github/workflows/a.yml", &format!("jobs:\n  a:\n    steps:\n      - uses: {action}\n"));
    for (running, code) in [(action.replace("@0", "@1"), 3), (action, 0)] {
        assert_eq!(run(world.command(QUORATE).arg("scan").args(world.locations()).env("QUORATE_RUNNING_ACTION", running)).0, Some(code));
    }
}

#[test]
fn init_takes_the_port_of_an_ssh_remote_from_the_settings_or_says_that_it_assumes_one() {
    for (own, host) in [("", "git.example"), ("git.hosts = ['git.example:3000']", "git.example:3000")] {
        let (world, _) = World::upgraded(Lock::Npm);
        world.write(OWN_FILE, own);
        git(&world, "remote add origin git@git.example:team/app.git");
        let (_, screen, notes) = quorate(&world, &["init", "--ci=none"]);
        assert!(screen.contains(&format!("hosts = [\"{host}\"]")) && screen.contains("add its port") == own.is_empty(), "{screen}{notes}");
    }
}
