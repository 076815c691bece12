//! Measures whole rebuilds of Go modules whose repositories and zips are at hand, against `git archive` with Go's own zip code.
//!
//! Run `cargo bench -p quorate-node --bench modules -- LIST.json MIRROR_RULE`, with a list as for `quorate-node rebuild --list`. The peer
//! needs Go. It is told the commit and the folder, and verifies nothing. Goals: a median under 100 ms, and faster than the peer.
#![expect(clippy::disallowed_methods, reason = "a benchmark starts programs of its own choice")]

use std::process::Command;
use std::time::Instant;

use anyhow::{Context as _, ensure};
use quorate_node::pipeline::{Job, Silent};
use quorate_node::resolve::GitAccess;
use quorate_node::resolve::git::location::Location;
use quorate_proto::PackageType;

#[path = "../account/engine.rs"]
mod engine;

const RUNS: usize = 3;

#[derive(serde::Deserialize)]
struct Row {
    ecosystem: String,
    name: String,
    version: String,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let arguments: Vec<_> = std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    let [list, mirror] = &arguments[..] else { anyhow::bail!("pass a list of releases and a mirror rule") };
    let (folder, git) = (tempfile::tempdir()?, GitAccess { mirrors: vec![mirror.parse()?], ..GitAccess::default() });
    std::fs::write(folder.path().join("main.go"), include_str!("peer.go"))?;
    for command in [&["mod", "init", "peer"][..], &["get", "golang.org/x/mod@v0.20.0"], &["build"]] {
        ensure!(Command::new("go").args(command).current_dir(&folder).status()?.success(), "cannot build the peer");
    }
    let (engine, mut own, mut peer) = (engine::engine(folder.path(), git.clone())?, Vec::new(), Vec::new());
    for Row { ecosystem, name, version } in serde_json::from_slice::<Vec<Row>>(&std::fs::read(list)?)? {
        if PackageType::from_alias(&ecosystem) != Some(PackageType::Golang) {
            continue;
        }
        let job = Job::of(PackageType::Golang.purl(&name, Some(&version))?);
        let finding = engine.rebuild(&job, &Silent).await?;
        let source = finding.source.filter(|_| finding.outcome.reproduces()).with_context(|| format!("{name} is not verified"))?;
        let Some(Location::Folder(repository)) = git.location(&source.uri) else { anyhow::bail!("the mirror must be a folder") };
        let job = Job { artifact_path: engine.cache().get(finding.published), ..job };
        let mut command = Command::new(folder.path().join("peer"));
        command.arg(repository).args([source.commit.unwrap_or_default(), source.directory.unwrap_or_default(), name.clone(), version]);
        let (mut best, mut best_peer, mut is_done) = (f64::MAX, f64::MAX, true);
        for _ in 0..RUNS {
            let began = Instant::now();
            engine.rebuild(&job, &Silent).await?;
            best = best.min(began.elapsed().as_secs_f64() * 1000.0);
            let began = Instant::now();
            is_done &= command.output()?.status.success();
            best_peer = best_peer.min(began.elapsed().as_secs_f64() * 1000.0);
        }
        println!("{best:8.1} ms {best_peer:8.1} ms  {}{}", job.package, if is_done { "" } else { ": the peer fails, left out" });
        own.extend(is_done.then_some(best));
        peer.extend(is_done.then_some(best_peer));
    }
    for (who, times) in [("node", &mut own), ("peer", &mut peer)] {
        times.sort_by(f64::total_cmp);
        let median = times.get(times.len() / 2).context("the list has no module")?;
        println!("{who}: {} modules, median {median:.1} ms, {:.0} ms for all", times.len(), times.iter().sum::<f64>());
    }
    Ok(())
}
