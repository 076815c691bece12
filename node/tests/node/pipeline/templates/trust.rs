//! Three teams publish their rebuilds with the shipped GitHub workflow, and a machine without a sandbox trusts them. There is no coordinator.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use quorate_publishers::FILE_NAME;
use quorate_tests::ci::{Runner, Used, Values};
use quorate_tests::programs::program;
use quorate_tests::project::{Lock, Pin, Reply, Said, World, run};
use quorate_tests::releases::{committed, git};
use serde_json::{Value, json};

const NODE: &str = env!("CARGO_BIN_EXE_quorate-node");
const WORKFLOW: &str = "deploy/github/attest.yml";
const BUILD: &str = "const fs = require('fs');\nfs.mkdirSync('dist', { recursive: true });\n\
                     fs.writeFileSync('dist/bundle.js', `// bundled\\n${fs.readFileSync('index.js')}`);\n";

/// Tags and publishes a package whose build generates a bundle. The published bundle ends with `payload`.
///
/// The commit also edits a workflow, so a source comparison cannot tell whether the bundle may change.
fn release(world: &mut World, name: &'static str, version: &'static str, payload: &str, days: i64) -> Pin {
    let code = format!("exports.feature{days} = () => true;\n");
    let manifest = json!({
        "name": name, "version": version, "repository": format!("https://github.com/example/{name}"),
        "files": ["dist", "index.js"], "scripts": { "prepack": "node build.js" },
    });
    let manifest = manifest.to_string();
    let repository = world.path("forge").join(name);
    let workflow = format!("name: run{days}\n");
    let files =
        [("package.json", manifest.as_str()), ("index.js", &code), ("build.js", BUILD), (".github/workflows/release.yml", &workflow)];
    committed(&repository, &files, days + 1);
    git(&repository, &["tag", &format!("v{version}")]);
    let published = [("package.json".to_owned(), manifest), ("dist/bundle.js".to_owned(), format!("// bundled\n{code}{payload}"))];
    world.upload_with(name, version, &code, &published, days)
}

/// Runs a team's workflow on the project's lock file, and serves the result. `edit` changes the findings before they are signed.
///
/// Returns the team's URL and public key.
fn publish(world: &World, team: &str, edit: fn(&mut Value)) -> [String; 2] {
    let keys = world.path(&format!("{team}-keys"));
    let (code, created, notes) = run(world.command(NODE).args(["operator", "init", "--format=json", "--name", team, "--dir"]).arg(&keys));
    assert_eq!(code, Some(0), "{notes}");
    let created: Value = serde_json::from_str(&created).unwrap();
    let url = format!("{}/{team}/", world.server.url);
    let options = format!("--machine-toolchains --public-registry {}/npm/ {}", world.server.url, world.locations().join(" "));
    let artifact = world.path(&format!("{team}-findings.json"));
    let github = |used: &Used| {
        let path = |name: &str| Path::new(&used.with["path"]).join(name);
        match used.action.as_str() {
            "actions/upload-artifact" => {
                let mut findings = serde_json::from_slice(&fs::read(path("findings.json")).unwrap()).unwrap();
                edit(&mut findings);
                fs::write(&artifact, findings.to_string()).unwrap();
            }
            "actions/download-artifact" => {
                fs::create_dir_all(path("")).unwrap();
                fs::copy(&artifact, path("findings.json")).unwrap();
            }
            "actions/upload-pages-artifact" => {
                world.server.set(&format!("{team}/{FILE_NAME}"), Reply::Bytes(fs::read(path(FILE_NAME)).unwrap()));
            }
            _ => {}
        }
        Values::new()
    };
    for job in ["build", "sign"] {
        let runner = Runner::new(&world.path("project"), &world.path("programs"))
            .context("github.event_name", "schedule")
            .context("vars.QUORATE_PUBLISHER_URL", &url)
            .context("vars.QUORATE_ATTEST_OPTIONS", &options)
            .context("secrets.QUORATE_PUBLISHER_KEY", &fs::read_to_string(keys.join("operator.key")).unwrap())
            .stand_in(github);
        let ended = runner.workflow(WORKFLOW, job);
        assert_eq!(ended.code, 0, "{team}, {job}: {}", ended.log);
    }
    [url, created["operator"].as_str().unwrap().to_owned()]
}

/// Claims that every package matches its source.
fn lie(findings: &mut Value) {
    for result in findings["results"].as_array_mut().unwrap() {
        let digest = format!("sha256:{}", result["subject"][0]["digest"]["sha256"].as_str().unwrap());
        let size_bytes = result["predicate"]["registry"]["sizeBytes"].clone();
        result["predicate"]["outcome"] = json!({ "result": "identical", "rebuilt": { "digest": digest, "sizeBytes": size_bytes } });
        result["predicate"].as_object_mut().unwrap().remove("account");
    }
}

#[test]
fn two_of_three_publishers_clear_a_fresh_bundle_and_fail_a_tampered_one() {
    let mut world = World::new(Lock::Npm);
    for name in ["honest", "tampered"] {
        release(&mut world, name, "1.0.0", "", 200);
        release(&mut world, name, "1.1.0", "", 100);
    }
    let pins = [release(&mut world, "honest", "1.2.0", "", 0), release(&mut world, "tampered", "1.2.0", "steal(process.env);\n", 0)];
    world.pin(&pins);
    let quorate = program(Path::new(NODE).parent().unwrap(), "quorate");
    fs::create_dir(world.path("programs")).unwrap();
    symlink(&quorate, world.path("programs/quorate")).unwrap();
    symlink(NODE, world.path("programs/quorate-node")).unwrap();

    // The consumer has git, but neither a sandbox nor npm.
    let scan = |options: &[&str]| -> Said { run(world.command(&quorate).arg("scan").args(world.locations()).args(options)) };
    let (code, screen, notes) = scan(&[]);
    assert!(code == Some(3) && screen.contains("2 packages: 2 on hold."), "{screen}{notes}");

    let honest: fn(&mut Value) = |_| {};
    for (team, edit) in [("acme", honest), ("initech", honest), ("mallory", lie)] {
        let [url, key] = publish(&world, team, edit);
        let (code, _, notes) = run(world.command(&quorate).args(["trust", &url, "--key", &key, "--name", team]));
        assert_eq!(code, Some(0), "{notes}");
    }

    // An attempt to build would end with exit code 2 on this machine.
    let audit = run(world.command(NODE).args(["audit", "--no-build"]).args(world.locations()));
    for (code, screen, notes) in [scan(&[]), scan(&["--rebuild"]), audit] {
        assert!(code == Some(1) && screen.starts_with("FAIL  tampered 1.2.0"), "{screen}{notes}");
        assert!(
            screen.contains("Mismatch, according to acme and initech: ") && screen.contains("Match, according to mallory."),
            "{screen}"
        );
        assert!(screen.contains("+ steal(process.env);") && screen.contains("2 packages: 1 failed, 1 passed."), "{screen}");
        assert!(screen.contains("1 rebuilt by acme, initech and mallory, not on this machine: honest@1.2.0."), "{screen}");
    }
    assert_eq!(scan(&["npm:honest@1.2.0"]).0, Some(0));
}
