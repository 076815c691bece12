//! A scan with registries and git hosts that fail, and with the user's proxy and GitHub login.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use quorate_tests::project::{INJECTED, Lock, Reply, World, run};

use crate::{QUORATE, first_package, scan, scan_changes};

/// Prepares a scan that reads the repositories from the git host at `origin`.
fn scan_with_git_host(world: &World, origin: &str) -> Command {
    let mut command = world.command(QUORATE);
    command.arg("scan").args(world.locations().into_iter().filter(|option| !option.starts_with("--git-mirror")));
    command.arg(format!("--git-mirror=https://github.com/={origin}/{{name}}")).env_remove("no_proxy").env_remove("NO_PROXY");
    for variable in ["http_proxy", "https_proxy", "all_proxy"] {
        command.env_remove(variable).env_remove(variable.to_uppercase());
    }
    command
}

#[test]
fn a_failing_host_gets_one_line_and_json_keeps_the_error_of_each_package() {
    let (world, _) = World::upgraded(Lock::Npm);
    for name in ["alpha", "bravo", "charlie"] {
        world.server.set(&format!("npm/{name}"), Reply::Status(503));
    }
    let (code, table, notes) = scan(&world, &[]);
    let host = world.server.url.trim_start_matches("http://");
    let line = format!("ERROR {host} fails with HTTP 503, so 3 packages were not checked: alpha@1.2.0, bravo@1.2.0, charlie@1.0.0.");
    assert!(code == Some(3) && table.starts_with(&line) && table.matches("ERROR").count() == 1, "{table}{notes}");

    let (_, package) = first_package(&world, &[]);
    assert!(package["reason"].as_str().unwrap().contains("/npm/alpha answered with HTTP status 503"), "{package}");
    assert_eq!(package["failedHost"]["host"], host);
}

#[test]
fn a_package_is_tried_again_at_the_end() {
    let (mut world, _) = World::upgraded(Lock::Npm);
    world.server.set("npm/bravo", Reply::Status(403));
    let mut command = world.command(QUORATE);
    let mut scan = command.arg("scan").args(world.locations()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut notes = BufReader::new(scan.stderr.take().unwrap()).lines().map_while(Result::ok);
    assert!(notes.any(|line| line.contains("trying 1 package again")));
    // An upload restores the package's page.
    world.upload("bravo", "1.3.0", "later();\n", 50);
    let notes: Vec<_> = notes.collect();
    assert_eq!(scan.wait().unwrap().code(), Some(0), "{notes:?}");
}

#[test]
fn a_scan_does_not_wait_for_a_host_that_it_has_given_up_on() {
    let mut world = World::new(Lock::Npm);
    let names = ["alpha", "bravo", "charlie", "delta", "echo", "foxtrot"];
    let pins = names.map(|name| world.release(name, "1.0.0", 300));
    world.pin(&pins);
    for name in names {
        world.server.set(&format!("npm/{name}"), if name == "alpha" { Reply::Silence } else { Reply::Status(503) });
    }
    let (code, table, notes) = scan(&world, &["--time-limit=50"]);
    assert!(code == Some(3) && table.contains("fails with HTTP 503, so 6 packages were not checked"), "{table}{notes}");
}

#[test]
fn progress_names_a_package_that_takes_long() {
    let (world, _) = World::upgraded(Lock::Npm);
    world.server.set("npm/bravo", Reply::Silence);
    let (_, table, notes) = scan_changes(&world, &["--time-limit=12"]);
    assert!(table.contains("pass a longer --time-limit") && !table.contains("Scan again"), "{table}");
    assert!(notes.lines().any(|line| line.starts_with("progress: ") && line.contains(" bravo@1.2.0 (")), "{notes}");
}

#[test]
fn a_package_without_a_version_gets_a_note_or_the_advice_to_name_one() {
    let (world, _) = World::upgraded(Lock::Npm);
    let (code, _, notes) = scan(&world, &["npm:alpha"]);
    assert!(code == Some(0) && notes.contains("note: checking alpha 1.2.0, the newest release"), "{notes}");

    world.server.set("npm/bravo", Reply::Status(403));
    let (code, _, notes) = scan(&world, &["npm:bravo"]);
    assert!(code == Some(2) && notes.contains("add `@VERSION`"), "{notes}");
}

#[test]
fn a_repository_that_git_cannot_read_is_an_error_that_is_not_stored() {
    let mut world = World::new(Lock::Npm);
    let sound = world.release("alpha", "1.0.0", 300);
    world.release("bravo", "1.0.0", 300);
    world.tag("bravo", "1.2.0", "reviewed();\n", 100);
    let hijacked = world.upload("bravo", "1.2.0", &format!("reviewed();\n{INJECTED}\n"), 100);
    world.pin(&[sound, hijacked]);

    // Git cannot list the tags of a repository with this file.
    world.write("forge/bravo/.git/packed-refs", "damaged\n");
    let (code, table, notes) = scan(&world, &[]);
    assert!(code == Some(3) && table.contains("packed-refs"), "{table}{notes}");

    std::fs::remove_file(world.path("forge/bravo/.git/packed-refs")).unwrap();
    let (code, table, notes) = scan(&world, &[]);
    assert!(code == Some(1) && table.contains(INJECTED), "{table}{notes}");
}

#[test]
fn git_uses_the_proxy_of_the_user_and_not_that_of_the_project() {
    let (world, _) = World::upgraded(Lock::Npm);
    let proxy = World::new(Lock::Npm);
    let setting = format!("[http]\nproxy = {}\n", proxy.server.url);
    let mut command = scan_with_git_host(&world, &world.server.url);

    let own = std::fs::read_to_string(world.path("project/.git/config")).unwrap();
    world.write("project/.git/config", &(own + &setting));
    let (code, table, notes) = run(command.env("GIT_CONFIG_GLOBAL", world.path("gitconfig")));
    assert!(code == Some(3) && proxy.server.request_count() == 0, "{table}{notes}");

    world.write("gitconfig", &setting);
    let (code, table, notes) = run(&mut command);
    assert!(code == Some(3) && proxy.server.request_count() > 0, "{table}{notes}");
}

#[cfg(unix)]
#[test]
fn gh_is_asked_once_and_only_about_a_github_host() {
    use std::os::unix::fs::PermissionsExt as _;

    let (world, _) = World::upgraded(Lock::Npm);
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let host = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || listener.incoming().for_each(drop));
    world.write("bin/gh", "#!/bin/sh\necho \"$* $GH_TOKEN\" >>\"$HOME/asked\"\necho token\n");
    std::fs::set_permissions(world.path("bin/gh"), std::fs::Permissions::from_mode(0o755)).unwrap();
    let mut command = scan_with_git_host(&world, &format!("https://{host}"));

    let (code, table, notes) = run(command.env("GH_TOKEN", "for-public-github"));
    assert!(code == Some(3) && !world.path("asked").exists(), "{table}{notes}");
    run(command.env("GH_HOST", &host));
    assert_eq!(std::fs::read_to_string(world.path("asked")).unwrap(), format!("auth token --hostname {host} \n"));
}
