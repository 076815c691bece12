//! `quorate-node audit` and `rebuild` on releases that depart from their package's history, and on a compiled wheel that does not.

use std::fs;

use quorate_devnet::upstream::Kind;
use quorate_devnet::upstream::project::Project;

use crate::programs::program;
use crate::world::World;

/// Runs `quorate-node` without a daemon, in the world's folder. Returns its exit code and all that it has printed.
fn node(world: &World, arguments: &[&str]) -> (i32, String) {
    let registry = format!("--registry=pypi={}", world.upstream.registry(Kind::Pypi, "alpha"));
    let mut node = program("quorate-node");
    node.args(arguments).args(["--no-debian", "--cache-dir=cache", &registry, "--git-mirror", &world.upstream.mirror_rule("alpha")]);
    node.current_dir(world.network.path(""));
    let output = node.env("XDG_CONFIG_HOME", world.network.path("config")).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn a_committed_start_up_file_is_held_by_the_audit_and_only_shown_by_rebuild() {
    let world = World::new(1);
    let mut project = Project::new(&world.upstream, Kind::Pypi, "eager").unwrap();
    world.establish(&mut project);
    project.committer = "Mallory";
    project.append("eager.pth", "import eager").unwrap();
    world.upstream.publish(&[project.release("1.2.0", false).unwrap()]);
    fs::write(world.network.path("requirements.txt"), "eager==1.2.0\n").unwrap();
    for run in ["First answer", "results from earlier runs"] {
        let (code, said) = node(&world, &["audit", "requirements.txt", "--dir=auditor", "--allow-unknown", "--report=csv=report.csv"]);
        assert!(code == 3 && said.starts_with("HOLD  eager 1.2.0"), "{said}");
        let report = fs::read_to_string(world.network.path("report.csv")).unwrap();
        assert!(report.contains("\"1.2.0 is rebuilt"), "{report}");
        assert!(said.contains("start-up file: eager.pth") && said.contains(run), "{said}");
    }
    let (code, said) = node(&world, &["rebuild", "pkg:pypi/eager@1.2.0"]);
    assert!(code == 0 && said.starts_with("notable     1.2.0 is rebuilt") && said.contains("Mallory (new)"), "{said}");
}

#[test]
fn the_audit_of_a_usual_compiled_wheel_rebuilds_and_names_the_pinned_source_distribution() {
    let world = World::new(1);
    let mut project = Project::new(&world.upstream, Kind::Pypi, "fast").unwrap();
    project.append("fast/native.c", "int answer(void) { return 42; }").unwrap();
    let pins: Vec<_> = world.establish(&mut project).iter().map(|file| format!("--hash={}", file.digest())).collect();
    fs::write(world.network.path("requirements.txt"), format!("fast==1.1.0 {}\n", pins.join(" "))).unwrap();
    let (code, said) = node(&world, &["audit", "requirements.txt", "--dir=auditor"]);
    assert!(code == 3 && said.contains("fast-1.1.0.tar.gz is pinned too, and verified: --no-binary fast installs it"), "{said}");
}
