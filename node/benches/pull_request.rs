//! Measures `quorate-node audit --no-build --since` on ten real upgrades of each ecosystem. Asks no forge.
//!
//! Run `cargo bench -p quorate-node --bench pull_request -- MIRROR_RULE`, with mirrors of the repositories in `tests/projects/upgrades.txt`.
//! Each ecosystem begins with an empty cache, and writes the report for reviewers.
//!
//! Goals: the ten pass within 10 s, and no change takes under 0.3 s.
#![expect(clippy::disallowed_methods, reason = "a benchmark starts programs of its own choice")]

use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Instant;

use anyhow::Context as _;
use serde_json::json;

const UPGRADES: &str = include_str!("../../tests/projects/upgrades.txt");
const CHANGED_SECONDS_MAX: f64 = 10.0;
const UNCHANGED_SECONDS_MAX: f64 = 0.3;

struct Upgrade<'t> {
    package: &'t str,
    old: &'t str,
    new: &'t str,
}

fn main() -> anyhow::Result<ExitCode> {
    let mirror = std::env::args().skip(1).find(|argument| argument != "--bench").context("pass a mirror rule")?;
    let mut projects: BTreeMap<&str, Vec<Upgrade<'_>>> = BTreeMap::new();
    for line in UPGRADES.lines().filter(|line| !line.starts_with('#')) {
        let [package, old, new] = line.split(' ').collect::<Vec<_>>()[..] else {
            anyhow::bail!("`{line}` is not a package and two versions")
        };
        projects.entry(package.split('/').next().unwrap_or_default()).or_default().push(Upgrade { package, old, new });
    }
    let mut is_met = true;
    for (ecosystem, upgrades) in projects {
        let folder = tempfile::tempdir()?;
        let project = folder.path();
        lock(project, upgrades.iter().map(|one| (one.package, one.old)))?;
        for arguments in ["init --quiet", "add .", "-c user.name=bench -c user.email=bench@registry.example commit --quiet --message=lock"]
        {
            anyhow::ensure!(Command::new("git").args(arguments.split(' ')).current_dir(project).status()?.success(), "git failed");
        }
        let unchanged = audit(project, &mirror)?;
        lock(project, upgrades.iter().map(|one| (one.package, one.new)))?;
        let changed = audit(project, &mirror)?;
        println!(
            "{ecosystem:<11} {} upgrades {changed:5.2} s, goal {CHANGED_SECONDS_MAX}; no change {unchanged:.3} s, goal {UNCHANGED_SECONDS_MAX}",
            upgrades.len()
        );
        is_met &= changed < CHANGED_SECONDS_MAX && unchanged < UNCHANGED_SECONDS_MAX;
    }
    Ok(ExitCode::from(u8::from(!is_met)))
}

/// Writes a bill of materials with these releases.
fn lock<'t>(project: &Path, releases: impl Iterator<Item = (&'t str, &'t str)>) -> std::io::Result<()> {
    let component =
        |(package, version): (&str, &str)| json!({ "type": "library", "name": package, "purl": format!("{package}@{version}") });
    let components: Vec<_> = releases.map(component).collect();
    std::fs::write(
        project.join("bom.json"),
        json!({ "bomFormat": "CycloneDX", "specVersion": "1.5", "components": components }).to_string(),
    )
}

/// The seconds of an audit that passes.
fn audit(project: &Path, mirror: &str) -> anyhow::Result<f64> {
    let (home, mut command) = (tempfile::tempdir()?, Command::new(env!("CARGO_BIN_EXE_quorate-node")));
    command.args(["audit", "--no-build", "--since=HEAD", "--format=markdown", "--no-git-direct", "--git-mirror", mirror]);
    command.arg("--cache-dir").arg(home.path().join("cache")).arg("--dir").arg(home.path().join("audit")).current_dir(project);
    let began = Instant::now();
    let ended = command.output()?;
    let seconds = began.elapsed().as_secs_f64();
    anyhow::ensure!(ended.status.success(), "{}{}", String::from_utf8_lossy(&ended.stdout), String::from_utf8_lossy(&ended.stderr));
    Ok(seconds)
}
