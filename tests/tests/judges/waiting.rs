//! What is not the release's fault never counts against it: a late tag, a busy forge, cloning that is off, a full disk.

use std::process::Command;

use quorate_devnet::upstream::project::Project;
use quorate_devnet::upstream::{Kind, Upload};
use serde_json::Value;

use crate::programs::{program, quorate, until_built};
use crate::world::World;

/// One node, and a project with earlier releases whose files are those of version 1.2.0.
fn before_a_release() -> (World, Project) {
    let world = World::new(1);
    let mut project = Project::new(&world.upstream, Kind::Pypi, "patient").unwrap();
    world.establish(&mut project);
    project.set_version("1.2.0").unwrap();
    project.append(&project.module(), "FEATURE = True").unwrap();
    (world, project)
}

/// Publishes the project's wheel, starts the node, and waits until the job rests. Returns the wheel and the job.
fn until_it_waits(world: &mut World, project: &Project) -> (Upload, Value) {
    let wheel = project.wheel().unwrap();
    world.upstream.publish(std::slice::from_ref(&wheel));
    world.start(&[project.package()]);
    (wheel, until_built("a job that waits", || world.ask_node(&["queue", "--state", "waiting"]).pop()))
}

#[test]
fn a_late_tag_is_found_after_a_restart_and_raises_no_alert() {
    let (mut world, project) = before_a_release();
    let (wheel, job) = until_it_waits(&mut world, &project);
    assert!(job["failures"] == 0 && job["reason"].as_str().unwrap().contains("has no commit"), "{job}");
    assert_eq!(world.verdict(&wheel)["state"], "pending");
    assert!(!world.has_alert(&wheel));
    (world.network.nodes[0].daemon, world.network.coordinator) = (None, None);
    project.tag().unwrap();
    world.start(&[]);
    until_built("the second result", || (world.verdict(&wheel)["state"] == "reproduced").then_some(()));
    until_built("the end of the job", || world.ask_node(&["queue"]).is_empty().then_some(()));
    assert_eq!(world.ask_node(&["feed"]).len(), 2);
    let (server, policy) = (world.network.address(), world.network.policy());
    let (_, history) = quorate(&["history", &wheel.digest().to_string(), "--server", &server, "--policy", &policy]);
    assert!(history.contains("pending") && !history.contains("suspect"), "{history}");
}

#[test]
fn a_busy_forge_delays_the_only_result() {
    let (mut world, project) = before_a_release();
    project.tag().unwrap();
    let (wheel, job) = world.upstream.clone().while_busy(|| until_it_waits(&mut world, &project));
    assert!(job["reason"].as_str().unwrap().contains("503"), "{job}");
    assert_eq!(world.verdict(&wheel)["state"], "reproduced");
    assert_eq!(world.ask_node(&["feed"]).len(), 1);
}

#[test]
fn a_node_that_may_not_clone_says_so_and_signs_nothing() {
    let mut world = World::new(1);
    world.source = "git_forges = [\"elsewhere.example\"]\n";
    let project = Project::new(&world.upstream, Kind::Pypi, "distant").unwrap();
    project.replace("pyproject.toml", ("forge.example", "elsewhere.example")).unwrap();
    let (_, job) = until_it_waits(&mut world, &project);
    assert!(job["reason"].as_str().unwrap().contains("cloning"), "{job}");
    assert!(world.ask_node(&["feed"]).is_empty());
    let log = std::fs::read_to_string(world.network.path("alpha/node.log")).unwrap();
    assert!(log.split_once("node listens").unwrap().0.contains("cloning"), "{log}");
}

#[test]
fn a_full_disk_gives_no_finding_and_a_build_cannot_feign_one() {
    // Both builds leave the disk as they found it.
    let fills = "with tempfile.TemporaryFile(dir='.') as file:\n  for _ in range(160): file.write(bytes(1 << 20)); time.sleep(0.002)";
    let feigns = "raise OSError(28, 'No space left on device')";
    for (build, disk_mib, is_finding) in [(fills, 96, false), (fills, 2, false), (feigns, 128, true)] {
        let (world, project) = before_a_release();
        world.upstream.publish(&[project.wheel().unwrap()]);
        project.append("maker.py", &format!("import time\n{build}")).unwrap();
        project.tag().unwrap();
        let work = world.network.path("work");
        std::fs::create_dir(&work).unwrap();
        let package = format!("{}@1.2.0?repository_url={}", project.package(), world.upstream.registry(Kind::Pypi, "alpha"));
        let mut rebuild = Command::new("bwrap");
        rebuild.args(["--dev-bind", "/", "/", "--size", &(disk_mib << 20).to_string(), "--tmpfs"]).arg(&work);
        rebuild.arg(program("quorate-node").get_program()).args(["rebuild", &package, "--format", "json", "--no-debian"]);
        rebuild.args(["--git-mirror", &world.upstream.mirror_rule("alpha")]).env("QUORATE_GIT_DIRECT", "never").env("QUORATE_OSV", "off");
        let output = rebuild.env("TMPDIR", &work).arg("--cache-dir").arg(world.network.path("cache")).output().unwrap();
        let said = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap()).concat();
        assert_eq!((said.contains("build-failed"), said.contains("the disk is full")), (is_finding, !is_finding), "{disk_mib} MiB: {said}");
    }
}
