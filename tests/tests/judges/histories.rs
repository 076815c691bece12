//! Known compromises, replayed with harmless packages before nodes that watch them. The tables in `docs/why.md` must say
//! what the network, its alerts, a gate and a scan said.
//!
//! [`attacks`] has the histories, and [`scans`] the ways to scan them.

mod attacks;
mod scans;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use quorate_devnet::gate::{Gate, READER};
use quorate_devnet::upstream::project::Project;
use quorate_devnet::upstream::{Kind, Upload};
use serde_json::Value;

use crate::network::text;
use crate::programs::{http, program, quorate, run, until, until_built};
use crate::world::World;
use attacks::{HISTORIES, History, PYTHON, Scene};

/// Hijacked uploads are dated back by this much, so that the default grace time for late tags is over.
const AFTER_GRACE: Duration = Duration::from_mins(16);

#[test]
fn the_table_of_known_compromises_says_what_the_network_said() {
    let mut world = World::new(2);
    let upstream = world.upstream.clone();
    let (mut scenes, mut honest) = (Vec::new(), Vec::new());
    for History { name, kind, prepare, .. } in HISTORIES {
        let mut scene = Scene { project: Project::new(&upstream, *kind, name).unwrap(), upstream: &upstream, published: Vec::new() };
        prepare(&mut scene);
        honest.extend(world.establish(&mut scene.project));
        scenes.push(scene);
    }
    world.start(&scenes.iter().map(|scene| scene.project.package()).collect::<Vec<_>>());
    for file in &honest {
        let said = world.verdict(file);
        let expected: &[&str] = if file.file.contains("abi3") { &["unverified"] } else { &["reproduced", "equivalent"] };
        assert!(expected.contains(&said["state"].as_str().unwrap()) && !world.has_alert(file), "{said}");
    }
    assert_eq!(scans::by_name(&upstream, &honest), "**pass**");
    for (history, scene) in HISTORIES.iter().zip(&mut scenes) {
        scene.project.age = AFTER_GRACE;
        (history.attack)(scene);
    }
    let mut replays: Vec<_> = HISTORIES.iter().zip(scenes).map(|(history, scene)| (history.row, scene.published)).collect();
    replays.push(("A tag is moved", vec![move_a_tag_between_two_builds(&world)]));
    let verdicts: Vec<Vec<_>> = replays.iter().map(|(_, files)| files.iter().map(|file| world.verdict(file)).collect()).collect();

    let (server, policy) = (world.network.address(), world.network.policy());
    let gate = Gate::start(program("quorate"), &server, Path::new(&policy), &upstream).unwrap();
    let document = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/why.md")).unwrap();
    let rows: Vec<_> = document.split_once("## Replayed attacks").unwrap().1.lines().filter(|line| line.contains(" | `")).collect();
    let mut wrong = Vec::new();
    for ((row, files), verdicts) in replays.iter().zip(&verdicts) {
        let alert = all(files.iter().map(|file| if world.has_alert(file) { "yes" } else { "no" }.to_owned()));
        let (said, action) = (all(verdicts.iter().map(words)), all(files.iter().map(|file| download(&gate, file))));
        let decisions = scans::by_name(&upstream, files);
        let in_project = scans::in_project(&upstream, files);
        // `quorate init` also sets a cooldown, so a project may hold a release that passes by name.
        if decisions != "**pass**" && in_project.iter().any(|others| *others != decisions) {
            wrong.push(format!("{row}: {decisions} by name, but {in_project:?} in a project and in a pull request"));
        }
        let cells = format!("| {} | {said} | {alert} | {action} | {decisions} |", files.len());
        if !rows.iter().any(|line| line.trim_start_matches(['|', ' ', '[']).starts_with(row) && line.ends_with(&cells)) {
            wrong.push(format!("{row} {cells}"));
            wrong.extend(files.iter().zip(verdicts).map(|(file, said)| format!("    {} {}: {}", file.file, words(said), said["reason"])));
        }
    }
    assert!(wrong.is_empty(), "the document says something else than:\n{}", wrong.join("\n"));
    assert_eq!(rows.len(), replays.len(), "every row is replayed");

    // A registry can show its file to one person only. That person finds it.
    let shown = world.network.write("startup-1.1.0-py3-none-any.whl", PYTHON);
    let (code, printed) = quorate(&["verify", text(&shown), "--server", &server, "--policy", &policy]);
    assert!(code == 1 && printed.contains("not the published file"), "{printed}");

    // Every rebuild with the changed tool is equal. The tool's name finds them.
    let (code, printed) = quorate(&["affected", "--tool", "maker@1.0.0", "--server", &server, "--policy", &policy]);
    assert!(code == 1 && printed.contains("shipped-1.2.0") && !printed.contains("shipped-1.1.0"), "{printed}");
}

/// This also shows that the project in which the replays are scanned would turn an old finding into a warning.
#[test]
fn a_hijack_fails_a_whole_scan_for_14_days_and_a_pull_request_at_any_age() {
    let world = World::new(1);
    for (name, days, in_whole_scan) in [("recent", 13, "fail"), ("forgotten", 15, "warn")] {
        let mut project = Project::new(&world.upstream, Kind::Pypi, name).unwrap();
        world.establish(&mut project);
        project.age = Duration::from_hours(24 * days);
        let files = [project.release("1.1.1", true).unwrap()];
        world.upstream.publish(&files);
        assert_eq!(scans::in_project(&world.upstream, &files), [in_whole_scan, "fail"], "after {days} days");
    }
}

/// The nodes do not watch this package, because one must build it after the other.
fn move_a_tag_between_two_builds(world: &World) -> Upload {
    let mut project = Project::new(&world.upstream, Kind::Pypi, "rewritten").unwrap();
    let wheel = world.establish(&mut project).remove(0);
    let package = wheel.package.to_string();
    world.ask_node(&["enqueue", &package]);
    until_built("the first build", || world.ask_node(&["queue", &project.name, "--state", "built"]).pop());
    project.git(&["reset", "--soft", "HEAD~"]).unwrap();
    project.append(&project.module(), PYTHON).unwrap();
    project.tag().unwrap();
    run("quorate-node", &["enqueue", "--dir", text(&world.network.nodes[1].data()), &package]);
    wheel
}

/// Asks the gate for a file, as a package client does. Returns what the gate did.
fn download(gate: &Gate, upload: &Upload) -> String {
    let (name, file) = (upload.package.name(), &upload.file);
    let path = match upload.package.package_type() {
        "pypi" => format!("pypi/files/{READER}/files/{file}"),
        "npm" => format!("npm/{name}/-/{file}"),
        _ => format!("cargo/files/{name}/{}/download", upload.version()),
    };
    let answer = http("GET", &format!("{}/{path}", gate.address), "");
    let action = until(&format!("a decision on {file} after {answer:?}"), || gate.action(file));
    assert_eq!(matches!(answer, Some((403, _))), action != "pass", "{file}: {action}, {answer:?}");
    if action == "pass" { "**pass**".to_owned() } else { action }
}

/// Returns a verdict as in the table: its flags, or else its state and severity, and then the weight of its departures.
fn words(said: &Value) -> String {
    let flags = all(said["flags"].as_array().into_iter().flatten().map(|flag| format!("`{}`", flag.as_str().unwrap())));
    let severity = said["severity"].as_str().map_or_default(|severity| format!(", {severity}"));
    // Whether the bytes are equal too depends on this machine's versions of npm and cargo.
    let state = said["state"].as_str().unwrap().replace("equivalent", "reproduced");
    let weight = said["departure"].as_str().filter(|_| state != "suspect").map_or_default(|weight| format!(", {weight}"));
    if flags.is_empty() { format!("`{state}`{severity}{weight}") } else { flags + &weight }
}

/// Joins the different answers about the files of one history.
fn all(answers: impl Iterator<Item = String>) -> String {
    Vec::from_iter(answers.collect::<BTreeSet<_>>()).join("; ")
}
