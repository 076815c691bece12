//! The files for CI services in `deploy/`: their audits under a policy, and how they get the programs.

use std::fs;
use std::io::{Cursor, Write as _};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::process::Command;

use quorate_proto::Digest;
use quorate_tests::ci::{Job, Runner, Used, Values};

use crate::pack::with_pack;
use crate::web::{Reply, serve};
use crate::world::World;

const SETUP: &str = "deploy/github/setup";

/// Stands for a released program.
const RELEASED: &[u8] = b"#!/bin/sh\necho \"released ${0##*/} $1\"\n";

type Service = fn(&Runner<'_>, &[(&str, &str)]) -> Job;

fn github(runner: &Runner<'_>, inputs: &[(&str, &str)]) -> Job {
    runner.action("deploy/github", inputs)
}

fn gitlab(runner: &Runner<'_>, inputs: &[(&str, &str)]) -> Job {
    runner.gitlab("deploy/gitlab/audit.yml", "quorate-audit", inputs)
}

fn programs() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_quorate")).parent().expect("a folder")
}

/// A machine without Quorate.
fn bare(world: &World) -> Runner<'static> {
    Runner::new(world.home.path(), &world.home.path().join("nothing"))
}

fn wheel() -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for name in ["quorate", "quorate-node"] {
        let options = zip::write::SimpleFileOptions::default().unix_permissions(0o755);
        zip.start_file(format!("quorate-7.0.0.data/scripts/{name}"), options).expect("a member");
        zip.write_all(RELEASED).expect("written");
    }
    zip.finish().expect("written").into_inner()
}

fn write(path: &Path, content: impl AsRef<[u8]>) {
    fs::create_dir_all(path.parent().expect("a folder")).expect("made");
    fs::write(path, content).expect("written");
}

fn printed(folder: &Path, program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program).args(arguments).current_dir(folder).output().expect("it runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("UTF-8").trim().to_owned()
}

/// Makes a repository of version 7.0.0 with the real actions, whose two programs compile in a moment. Returns its commit.
fn small_quorate(folder: &Path) -> String {
    let workspace =
        "[workspace]\nresolver = \"3\"\nmembers = [\"node\", \"coordinator/client\"]\n[workspace.package]\nversion = \"7.0.0\"\n";
    write(&folder.join("Cargo.toml"), workspace);
    for (member, name) in [("node", "quorate-node"), ("coordinator/client", "quorate")] {
        write(&folder.join(member).join("Cargo.toml"), format!("[package]\nname = \"{name}\"\nedition = \"2024\"\n"));
        write(&folder.join(member).join("src/main.rs"), "fn main() {}\n");
    }
    symlink(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy"), folder.join("deploy")).expect("a link");
    printed(folder, env!("CARGO"), &["generate-lockfile", "--offline"]);
    let identity = ["-c", "user.name=t", "-c", "user.email=t@example.org"];
    for words in ["init --quiet", "commit --quiet --allow-empty --message one", "tag --message one v7.0.0"] {
        printed(folder, "git", &[&identity[..], &words.split(' ').collect::<Vec<_>>()].concat());
    }
    printed(folder, "git", &["rev-parse", "HEAD"])
}

/// Runs the release workflow for a tag of version 7.0.0. Its packaging script, which has a test of its own, only names a small wheel.
fn release(workspace: &Path, wheel_name: &str, tag: &str) -> Job {
    let script = workspace.join("deploy/packages/build");
    write(&workspace.join("Cargo.toml"), "version = \"7.0.0\"\n");
    write(&workspace.join(wheel_name), wheel());
    write(&workspace.join(format!("{wheel_name}.sha256")), "");
    write(&script, "#!/bin/sh\nls quorate-*\n");
    fs::set_permissions(script, fs::Permissions::from_mode(0o755)).expect("executable");
    Runner::new(workspace, programs()).context("github.ref_name", tag).workflow(".github/workflows/release.yml", "packages")
}

#[test]
fn a_job_with_a_policy_fails_for_what_is_new() {
    let network = with_pack();
    let runner = Runner::new(network.world.home.path(), programs());
    let read = |name: &str| fs::read_to_string(network.world.path(name)).expect("written");
    for (service, format, report) in
        [(github as Service, "sarif", "\"ruleId\":\"suspect\""), (gitlab, "junit", "<failure type=\"suspect\">")]
    {
        let run = |inputs: &[_]| service(&runner, &[&[("policy", "policy.toml")], inputs].concat());
        let job = run(&[("server", &network.server)]);
        assert!(job.code == 1 && job.log.contains("FAIL  evil 1.0"), "{}", job.log);
        assert!(read(&format!("quorate-audit.{format}")).contains(report));
        assert!(job.used.is_empty(), "{:?}", job.used);
        // The report of a job without a server is the baseline of the next.
        let offline = ("arguments", "--pack team.pack requirements.txt");
        assert_eq!(run(&[offline, ("format", "json")]).code, 1);
        let job = run(&[offline, ("baseline", "quorate-audit.json")]);
        assert_eq!(job.code, 0, "{}", job.log);
        let job = run(&[]);
        assert!(job.code == 2 && job.log.contains("no coordinator is configured"), "{}", job.log);
    }
}

#[test]
fn the_action_uploads_sarif_on_request_and_only_if_the_audit_wrote_it() {
    let network = with_pack();
    let api = serve([("/repos/team/app/code-scanning/sarifs".to_owned(), Reply::Bytes(b"upload-accepted".to_vec()))].into());
    let runner =
        Runner::new(network.world.home.path(), programs()).context("github.repository", "team/app").variable("GITHUB_API_URL", &api);
    let job = github(&runner, &[("policy", "policy.toml"), ("server", &network.server), ("format", "sarif")]);
    assert!(job.code == 1 && job.log.contains("upload-accepted"), "{job:?}");
    assert!(job.summary.contains("pkg:pypi/evil@1.0"), "{}", job.summary);
    let job = github(&runner, &[("policy", "absent.toml"), ("server", &network.server), ("format", "sarif")]);
    assert!(job.code == 2 && !job.log.contains("upload-accepted") && job.summary.contains("without a report"), "{job:?}");
}

#[test]
fn a_job_takes_a_released_file_only_with_its_digest() {
    let world = World::new();
    let runner = bare(&world);
    for (input, file, policy, arguments, command) in [
        ("binary", RELEASED.to_vec(), "policy.toml", "", "audit"),
        ("binary", RELEASED.to_vec(), "", "--no-build", "scan"),
        ("wheel", wheel(), "", "", "scan"),
    ] {
        let (right, wrong) = (Digest::of(&file).to_hex(), Digest::of(b"other").to_hex());
        let address = serve([("/file".to_owned(), Reply::Bytes(file))].into()) + "/file";
        for service in [github as Service, gitlab] {
            let run =
                |digest: &str| service(&runner, &[("policy", policy), ("arguments", arguments), (input, &address), ("sha256", digest)]);
            for job in [run(&wrong), run("")] {
                assert!(job.code != 0 && !job.log.contains("released") && job.path.is_empty(), "{}", job.log);
            }
            let job = run(&right);
            assert!(job.code == 0 && job.log.contains(&format!("released quorate {command}")), "{}", job.log);
        }
    }
    let job = gitlab(&runner, &[]);
    assert!(job.code != 0 && job.log.contains("include the template of a release"), "{}", job.log);
}

#[test]
fn an_action_at_a_release_takes_its_wheel() {
    let world = World::new();
    let repository = world.home.path().join("owner/quorate");
    let commit = small_quorate(&repository);
    let (workspace, name) =
        (world.home.path().join("tagged"), format!("quorate-7.0.0-py3-none-manylinux_2_36_{}.whl", std::env::consts::ARCH));
    let job = release(&workspace, &name, "v7.0.1");
    assert!(job.code == 1 && job.log.contains("tag it as v7.0.0") && job.uses_of("actions/upload-artifact").is_empty(), "{job:?}");
    let job = release(&workspace, &name, "v7.0.0");
    assert_eq!(job.code, 0, "{}", job.log);
    let release = repository.join("releases/download/v7.0.0");
    fs::create_dir_all(&release).expect("made");
    fs::rename(workspace.join(&job.uses_of("actions/upload-artifact")[0]["path"]), &release).expect("published");
    let at = |revision: &str| {
        let runner = bare(&world).project(&repository).context("github.server_url", &format!("file://{}", world.home.path().display()));
        runner.context("github.action_repository", "owner/quorate").context("github.action_ref", revision).action(SETUP, &[])
    };
    for job in [at("v7.0.0"), at(&commit)] {
        assert!(job.code == 0 && job.log.contains("released quorate-node") && job.used.is_empty(), "{job:?}");
        assert_eq!(job.outputs["sandbox"], "true");
    }
    for job in [at("main"), at(&"1".repeat(40))] {
        assert!(job.log.contains("Quorate is compiled") && !job.log.contains("released quorate"), "{}", job.log);
    }
    write(&release.join(&name), "another file");
    let job = at("v7.0.0");
    assert!(job.code == 2 && job.log.contains("has the SHA-256"), "{}", job.log);
}

#[test]
fn an_action_at_another_revision_compiles_once() {
    let world = World::new();
    let (repository, kept) = (world.home.path().join("quorate"), world.home.path().join("kept"));
    small_quorate(&repository);
    fs::create_dir(&kept).expect("made");
    let cache = |Used { action, with }: &Used| -> Values {
        let copy = |from: &str, to: &str| printed(&kept, "cp", &["-aT", from, to]);
        let is_known = kept.join(&with["key"]).exists();
        if action == "actions/cache/save" {
            copy(&with["path"], &with["key"]);
        } else if is_known {
            copy(&with["key"], &with["path"]);
        }
        [("cache-hit".to_owned(), is_known.to_string())].into()
    };
    let toolchain = Path::new(env!("CARGO")).parent().expect("a folder");
    let runner = Runner::new(world.home.path(), toolchain).project(&repository).stand_in(cache);
    let compiles = || {
        let job = runner.action(SETUP, &[]);
        assert!(job.code == 0 && ["quorate", "quorate-node"].iter().all(|name| Path::new(&job.path[0]).join(name).exists()), "{job:?}");
        job.log.contains("Compiling quorate-node")
    };
    assert_eq!([compiles(), compiles()], [true, false]);
    write(&repository.join("node/src/main.rs"), "fn main() { println!(); }\n");
    assert!(compiles());
}

#[test]
fn an_action_that_does_not_rebuild_compiles_only_quorate() {
    let world = World::new();
    let repository = world.home.path().join("quorate");
    small_quorate(&repository);
    let toolchain = Path::new(env!("CARGO")).parent().expect("a folder");
    let runner = Runner::new(world.home.path(), toolchain).project(&repository);
    let job = github(&runner, &[("arguments", "--no-build")]);
    assert!(job.code == 0 && job.log.contains("Compiling quorate ") && !job.log.contains("quorate-node"), "{}", job.log);
}

#[test]
fn the_hook_asks_the_network_for_people_with_a_policy() {
    let network = with_pack();
    let (home, hook) = (network.world.home.path(), Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/pre-commit/audit"));
    let check = |arguments: &[&str], variables: &[(&str, &str)]| {
        let mut command = Command::new(&hook);
        command.args(arguments).args(["--pack", "team.pack", "requirements.txt"]).current_dir(home).env_clear().env("HOME", home);
        command.env("QUORATE_OSV", "off");
        let output = command.env("PATH", format!("{}:/usr/bin:/bin", programs().display())).envs(variables.iter().copied()).output();
        let direct = network.world.run(&["audit", "--policy", "policy.toml", "--pack", "team.pack", "requirements.txt"]);
        let ran = crate::world::Ran::from(output.expect("it runs"));
        assert_eq!((ran.code, ran.stdout, ran.stderr), (1, direct.stdout, direct.stderr));
    };
    check(&["--policy", "policy.toml"], &[]);
    check(&[], &[("QUORATE_POLICY", "policy.toml")]);
    write(&home.join(".config/quorate/policy.toml"), fs::read(home.join("policy.toml")).expect("written"));
    check(&[], &[]);
}
