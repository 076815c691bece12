//! Measures the account of members for real releases whose repositories are at hand. Builds nothing, and asks no forge.
//!
//! Run `cargo bench -p quorate-node --bench account -- LIST.json MIRROR_RULE`, with a list as for `quorate-node rebuild --list`. Each
//! release is accounted for twice, and the second time is measured, so that downloads do not count. Goal: a median under 2 s.

mod engine;

use std::process::ExitCode;
use std::time::Instant;

use anyhow::Context as _;
use quorate_node::pipeline::Job;
use quorate_node::resolve::GitAccess;
use quorate_proto::{FileName, Purl};

const MEDIAN_SECONDS_MAX: f64 = 2.0;

#[derive(serde::Deserialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    ecosystem: String,
    name: String,
    version: String,
    artifact: Option<FileName>,
    mirror_ends: Option<String>,
}

#[tokio::main]
async fn main() -> anyhow::Result<ExitCode> {
    let _ = rustls::crypto::ring::default_provider().install_default();
    let arguments: Vec<_> = std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    let [list, mirror] = &arguments[..] else { anyhow::bail!("pass a list of releases and a mirror rule") };
    let folder = tempfile::tempdir()?;
    let mut times = Vec::new();
    for row in serde_json::from_slice::<Vec<Row>>(&std::fs::read(list)?)? {
        let mirror_ends = row.mirror_ends.iter().map(|end| end.parse()).collect::<Result<_, _>>().map_err(anyhow::Error::msg)?;
        let engine = engine::engine(folder.path(), GitAccess { mirrors: vec![mirror.parse()?], mirror_ends, ..GitAccess::default() })?;
        let kind = if row.ecosystem.starts_with("crates") { "cargo" } else { &row.ecosystem };
        let job = Job { file: row.artifact, ..Job::of(Purl::of(kind, &row.name, Some(&row.version))?) };
        if let Err(error) = engine.account(&job).await {
            println!("no account  {}: {:#}", job.package, anyhow::Error::from(error));
            continue;
        }
        let began = Instant::now();
        let finding = engine.account(&job).await?;
        let (seconds, account) = (began.elapsed().as_secs_f64(), finding.account.unwrap_or_default());
        let flag = if account.off_branch { " (off-branch)" } else { "" };
        println!("{seconds:8.2} s  {:<18} {}{flag}", account.conclusion.name(), account.headline(finding.file.as_str()));
        times.extend(account.repository.map(|_| seconds));
    }
    times.sort_by(f64::total_cmp);
    let median = *times.get(times.len() / 2).context("no release has its repository in the mirror")?;
    println!("{} files: median {median:.2} s, longest {:.2} s; goal: under {MEDIAN_SECONDS_MAX} s", times.len(), times[times.len() - 1]);
    Ok(ExitCode::from(u8::from(median >= MEDIAN_SECONDS_MAX)))
}
