//! Measures the first scan of a project whose npm packages a real coordinator knows, and counts the scan's git and registry requests.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use data_encoding::{BASE64, HEXLOWER};
use quorate_proto::account::{Account, Conclusion};
use quorate_proto::source_comparison::{CodeStatus, ComparedFiles, ComparisonFindings, PATHS_LISTED_MAX};
use quorate_proto::{ArtifactId, ArtifactSlot, Digest};
use quorate_tests::accounts::{account, departing, policy_v5};
use quorate_tests::compared::{findings, signed};
use quorate_tests::project::{Lock, Pin, World, run as run_command};
use quorate_tests::{Member, SIGNED_AT, identical};
use serde_json::Value;
use sha2::{Digest as _, Sha512};

use crate::network::Network;
use crate::world::ORIGIN;

const GOAL: Duration = Duration::from_secs(2);
const RUNS: usize = 3;
/// One of so many packages has rebuild attestations too.
const REBUILT_EVERY: usize = 10;
/// One of so many packages has unchecked code.
const UNCHECKED_EVERY: usize = 3;
/// The number of comparisons in one submission.
const BATCH: usize = 300;

/// Runs the benchmark with the `programs` in this directory. Returns whether the goal is met.
pub(crate) fn run(programs: &Path, packages: usize) -> bool {
    let members: Vec<_> = (1..=3).map(Member::new).collect();
    let policy = policy_v5(3, &members);
    let mut network = Network::with_program(&programs.join("quorate-coordinator"), members, &policy);
    let pins = publish(&mut network, packages);
    // With a log in the policy, the scan also verifies an inclusion proof for each attestation.
    let key = std::fs::read_to_string(network.world.path("coordinator/log.vkey")).unwrap();
    let logged = format!("{policy}\n[log]\norigin = \"{ORIGIN}\"\nkey = \"{}\"\n", key.trim());
    let logged = network.world.file("logged.toml", logged.as_bytes());

    let world = World::new(Lock::Npm);
    world.pin(&pins);
    count_git_starts(&world);
    let mut times = Vec::new();
    for place in 0..RUNS {
        let mut command = world.command(programs.join("quorate"));
        command.args(["scan", "--format=json", "--server", &network.server, "--policy"]).arg(&logged).args(world.locations());
        command.arg("--cache-dir").arg(world.path(&format!("cache-{place}")));
        let began = Instant::now();
        let (code, report, notes) = run_command(&mut command);
        times.push(began.elapsed());
        let report: Value = serde_json::from_str(&report).expect(&notes);
        assert_eq!((code, &report["network"]["answered"]), (Some(0), &packages.into()), "{}\n{notes}", report["network"]);
        assert_eq!(report["totals"]["reproduced"], packages.div_ceil(REBUILT_EVERY));
    }
    // Every scan lists the project's own tracked files, which is no request.
    let git_starts = std::fs::read_to_string(world.path("git.log")).unwrap().lines().filter(|line| !line.contains("ls-files")).count();
    let requests = world.server.request_count();
    let seconds: Vec<_> = times.iter().map(|time| format!("{:.2} s", time.as_secs_f64())).collect();
    println!(
        "scan of {packages} npm packages that three operators have compared, and {} of them rebuilt, with an empty cache: {} (goal: under \
         {} s); {git_starts} git commands for packages (goal 0); {requests} registry requests",
        packages.div_ceil(REBUILT_EVERY),
        seconds.join(", "),
        GOAL.as_secs()
    );
    times.iter().all(|time| *time < GOAL) && git_starts == 0
}

/// Submits the attestations of all operators, and returns the packages as a lock file pins them.
fn publish(network: &mut Network, packages: usize) -> Vec<Pin> {
    let mut pins = Vec::new();
    let mut comparisons = Vec::new();
    let mut results = Vec::new();
    let mut last_rebuilt = None;
    for place in 0..packages {
        let name: &str = format!("package-{place}").leak();
        let package = format!("pkg:npm/{name}@1.2.0").parse().unwrap();
        let slot = ArtifactSlot { package, file: format!("{name}-1.2.0.tgz").parse().unwrap() };
        let artifact = ArtifactId { slot, digest: Digest::of(name.as_bytes()) };
        let sha512 = Sha512::digest(name);
        pins.push(Pin { name, version: "1.2.0", checksum: format!("sha512-{}", BASE64.encode(&sha512)) });
        for member in &mut network.world.members {
            let mut found = realistic_findings(place % UNCHECKED_EVERY == 0);
            found.source = member.result(&artifact, identical(&artifact), member.position()).source;
            found.checksums = [format!("sha512:{}", HEXLOWER.encode(&sha512)), format!("sha1:{}", HEXLOWER.encode(&sha512[..20]))].into();
            let account = found.account.clone();
            comparisons.push(signed(member, &artifact, found, SIGNED_AT));
            if place % REBUILT_EVERY == 0 {
                results.push(member.accounts(&artifact, identical(&artifact), account));
                last_rebuilt = Some(artifact.clone());
            }
        }
    }
    for batch in comparisons.chunks(BATCH) {
        network.submit_comparisons(batch);
    }
    network.submit(&results);
    network.await_state(&last_rebuilt.unwrap(), "reproduced");
    pins
}

/// Returns findings that list as many paths as an attestation may.
fn realistic_findings(has_bundle: bool) -> ComparisonFindings {
    let mut found = findings(CodeStatus::Checked);
    found.account = departing(Account { commit: found.account.commit, ..account(Conclusion::NoObjection, &[]) }, Vec::new());
    found.files = ComparedFiles::new(CodeStatus::Checked);
    for place in 0..PATHS_LISTED_MAX {
        found.files.add(&format!("package/lib/internal/module-{place}.js"), CodeStatus::Checked);
        if has_bundle {
            found.files.add(&format!("package/dist/esm/internal/chunk-{place}.mjs"), CodeStatus::Unchecked);
        }
    }
    found
}

/// Replaces git with a script that adds its arguments to `git.log`. A scan reaches git hosts only through git.
fn count_git_starts(world: &World) {
    let git = std::fs::read_link(world.path("bin/git")).unwrap();
    std::fs::remove_file(world.path("bin/git")).unwrap();
    world.write("git.log", "");
    world.write("bin/git", &format!("#!/bin/sh\necho \"$*\" >> '{}'\nexec '{}' \"$@\"\n", world.path("git.log").display(), git.display()));
    std::fs::set_permissions(world.path("bin/git"), std::fs::Permissions::from_mode(0o755)).unwrap();
}
