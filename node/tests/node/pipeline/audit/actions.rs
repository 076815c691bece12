//! `quorate scan --rebuild` and `quorate-node audit --actions` on workflows.

use std::path::Path;

use quorate_tests::actions::ActionRepository;
use quorate_tests::programs::program;
use quorate_tests::project::run;
use quorate_tests::workflows::WorkflowProject;

const NODE: &str = env!("CARGO_BIN_EXE_quorate-node");

/// Runs `quorate scan --rebuild` with this machine's sandbox and Node.js, checks the exit code, and returns the terminal's text.
#[track_caller]
fn rebuild(project: &WorkflowProject, options: &[&str], expected: i32) -> String {
    let mut command = project.command(program(Path::new(NODE).parent().unwrap(), "quorate"), "scan");
    command.env("PATH", std::env::var_os("PATH").unwrap()).args(["--rebuild", "--machine-toolchains"]);
    let (code, screen, notes) = run(command.args(options));
    assert_eq!(code, Some(expected), "{screen}{notes}");
    screen
}

fn pinned(action: &ActionRepository, version: &str) -> String {
    format!("{}@{} # {version}", action.name(), action.commit_of(version))
}

/// Returns a project that has pinned version 1.0.0 of an action with a bundle for a month.
fn project_with_bundle() -> (WorkflowProject, ActionRepository) {
    let project = WorkflowProject::default();
    let action = project.host.bundled("acme/greet");
    project.uses(&[&pinned(&action, "v1.0.0")]);
    project.commit(30);
    (project, action)
}

#[test]
fn an_ordinary_upgrade_passes_with_a_rebuild_even_if_its_bundle_is_unchanged() {
    let (project, action) = project_with_bundle();
    action.publish("v1.0.1", &action.commit(&[("README.md", "Better documentation.\n")]));
    action.release("v1.1.0");
    for version in ["v1.0.1", "v1.1.0"] {
        project.uses(&[&pinned(&action, version)]);
        let screen = rebuild(&project, &["--since=HEAD"], 0);
        assert!(screen.contains("1 upgrade: 1 passed.") && screen.contains("(1 rebuilt)"), "{version}: {screen}");
    }
}

#[test]
fn an_unpinned_action_is_rebuilt_although_it_is_not_held() {
    let (project, action) = project_with_bundle();
    action.tampered_release("v1.1.0");
    project.uses(&["acme/greet@v1"]);
    rebuild(&project, &[], 1);
}

#[test]
fn a_line_added_to_the_bundle_fails_directly_and_through_a_composite_action() {
    let (project, action) = project_with_bundle();
    action.tampered_release("v1.1.0");
    let outer = project.host.composite("acme/outer", &[&pinned(&action, "v1.1.0")]);
    for (value, chain) in [(pinned(&action, "v1.1.0"), false), (pinned(&outer, "v1.0.0"), true)] {
        project.uses(&[&value]);
        let screen = rebuild(&project, &["--since=HEAD"], 1);
        for part in ["FAIL  acme/greet", "a rebuild from its source and lock file does not produce", "dist/index.js", "harmless payload"] {
            assert!(screen.contains(part), "{part}: {screen}");
        }
        assert_eq!(screen.contains("It is used through acme/outer@"), chain, "{screen}");
    }
}

#[test]
fn a_finding_of_a_rebuild_fails_later_scans_until_it_is_accepted_or_a_rebuild_withdraws_it() {
    let (project, action) = project_with_bundle();
    action.tampered_release("v1.1.0");
    project.uses(&[&pinned(&action, "v1.1.0")]);
    project.commit(20);
    let quorate = program(Path::new(NODE).parent().unwrap(), "quorate");
    let scan = |options: &[&str]| run(project.command(&quorate, "scan").args(options));
    let (code, screen, notes) = scan(&["--rebuild"]);
    let advice = "1 package passed with unchecked code, because the cooldown is over. `--rebuild=all` checks that code";
    assert!(code == Some(0) && notes.contains(advice), "{screen}{notes}");

    let mut command = project.command(&quorate, "scan");
    let (code, found, notes) = run(command.env("PATH", std::env::var_os("PATH").unwrap()).args(["--rebuild=all", "--machine-toolchains"]));
    assert_eq!(code, Some(1), "{found}{notes}");
    assert_eq!(run(project.world.command(&quorate).args(["cache", "clear", "--cache-dir"]).arg(project.world.path("cache"))).0, Some(0));
    for options in [&[][..], &["--accept-holds"], &["--refresh"]] {
        let (code, screen, notes) = scan(options);
        assert!(code == Some(1) && screen.contains("harmless payload") && screen.contains("An earlier rebuild"), "{screen}{notes}");
    }
    rebuild(&project, &[], 1);

    let finding = quorate_tests::project::first_finding(&found);
    assert_eq!(scan(&["--accept", finding]).0, Some(0));
    assert_eq!(scan(&[]).0, Some(0));
    std::fs::remove_file(project.world.path("project").join(".quorate-accepted")).unwrap();
    assert_eq!(scan(&[]).0, Some(1));

    // Without a previous release no control build is possible, so a new rebuild does not flag the bundle.
    action.git(&["tag", "--delete", "v1.0.0"]);
    assert!(rebuild(&project, &["--again", "--refresh"], 0).contains("(differs from its rebuild)"));
    assert_eq!(scan(&[]).0, Some(0));
}

#[test]
fn a_bundle_that_differs_without_a_finding_shows_the_lines_that_its_rebuild_lacks() {
    let (project, action) = project_with_bundle();
    action.tampered_release("v1.1.0");
    action.publish("v1.1.1", &action.commit(&[("README.md", "Better documentation.\n")]));
    project.uses(&[&pinned(&action, "v1.1.1")]);
    let screen = rebuild(&project, &[], 3);
    let cause = "The bundle contains code that its source and lock file do not produce. The previous release does not match";
    for part in [cause, "dist/index.js  (unchecked, compared with the rebuild)", "harmless payload"] {
        assert!(screen.contains(part), "{part}: {screen}");
    }
    assert!(!screen.contains("quorate diff"), "{screen}");
    let table = rebuild(&project, &["--format=csv"], 3);
    assert!(table.contains("that is not a failure") && !table.contains("of a kind"), "{table}");
    let (code, later, _) = run(project.command(program(Path::new(NODE).parent().unwrap(), "quorate"), "scan").arg("--accept-holds"));
    assert!(code == Some(3) && later.contains(cause), "no cooldown ends this hold: {later}");
}

#[test]
fn an_audit_of_a_project_with_only_workflows_names_the_option_for_them() {
    let (project, _) = project_with_bundle();
    let (code, screen, notes) = run(project.command(NODE, "audit").arg("--no-build"));
    assert!(code == Some(2) && notes.contains("no lock file") && notes.contains("pass --actions"), "{screen}{notes}");
}

#[test]
fn a_moved_tag_stays_held_after_a_matching_rebuild() {
    let (project, action) = project_with_bundle();
    project.uses(&["acme/greet@v1.0.0"]);
    rebuild(&project, &[], 0);
    action.tag("v1.0.0", &action.release("v1.1.0"));
    let screen = rebuild(&project, &[], 3);
    assert!(screen.contains("The tag v1.0.0 has moved from the commit"), "{screen}");
}

#[test]
fn an_image_is_not_built() {
    let project = WorkflowProject::default();
    project.uses(&[&pinned(&project.host.docker("acme/boxed"), "v1.0.0")]);
    // Only git is in `PATH`, so a build would end the scan for lack of a sandbox.
    let (code, screen, notes) = run(project.command(program(Path::new(NODE).parent().unwrap(), "quorate"), "scan").arg("--rebuild"));
    assert!(code == Some(3) && notes.contains("nothing was rebuilt"), "{screen}{notes}");
}

#[test]
fn an_audit_checks_workflows_only_on_request_and_a_scan_passes_its_choice_on() {
    let (world, _) = quorate_tests::project::World::upgraded(quorate_tests::project::Lock::Npm);
    let mut project = WorkflowProject::default();
    project.world = world;
    project.uses(&[&format!("acme/plain@{}", project.host.plain("acme/plain").fork_commit())]);
    let quorate = program(Path::new(NODE).parent().unwrap(), "quorate");
    let table: [(&Path, &[&str], i32); 4] = [
        (NODE.as_ref(), &["audit", "--no-build"], 0),
        (NODE.as_ref(), &["audit", "--no-build", "--actions"], 1),
        (&quorate, &["scan", "--rebuild", "--no-actions"], 0),
        (&quorate, &["scan", "--rebuild"], 1),
    ];
    for (program, arguments, expected) in table {
        let mut command = project.world.command(program);
        let mirror = format!("--git-mirror=https://github.com/acme/={}/acme/{{name}}", project.host.path().display());
        let (code, screen, notes) = run(command.args(arguments).arg(mirror).args(project.world.locations()));
        assert_eq!((code, screen.contains("acme/plain")), (Some(expected), expected == 1), "{arguments:?}: {screen}{notes}");
    }
}

#[test]
fn an_audit_with_builds_passes_only_verified_actions() {
    let (project, action) = project_with_bundle();
    let plain = pinned(&project.host.plain("acme/plain"), "v1.0.0");
    let audit = || {
        let mut command = project.command(NODE, "audit");
        run(command.env("PATH", std::env::var_os("PATH").unwrap()).args(["--actions", "--machine-toolchains"]))
    };
    project.uses(&[&pinned(&action, "v1.0.0"), &plain]);
    let (code, screen, notes) = audit();
    assert!(code == Some(0) && screen.contains("2 packages: 2 passed."), "{screen}{notes}");
    project.uses(&[&plain, "docker://registry.example/tool:3"]);
    project.commit(30);
    let (code, screen, notes) = audit();
    assert!(code == Some(3) && screen.contains("HOLD  docker://registry.example/tool:3"), "{screen}{notes}");
}
