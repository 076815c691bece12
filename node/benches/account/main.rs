//! Measures the account of real releases whose repositories are at hand. Asks no forge.
//!
//! Run `cargo bench -p quorate-node --bench account -- LIST.json MIRROR_RULE`, with a list as for `quorate-node rebuild --list`. That
//! times the listed files. With `--releases 15`, it counts how many releases of their packages are accused, downgraded or notable.

mod engine;
mod listing;
mod row;
mod shares;
mod survey;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Instant;

use anyhow::Context as _;
use clap::Parser;
use quorate_node::pipeline::Job;
use quorate_node::resolve::GitAccess;
use quorate_node::resolve::git::{Mirror, MirrorEnd};
use quorate_proto::{FileName, Purl};

const MEDIAN_SECONDS_MAX: f64 = 2.0;

/// Measures the account of real releases
#[derive(Parser)]
struct Arguments {
    /// List of files, as for `quorate-node rebuild --list`
    list: PathBuf,
    /// Mirror for repositories, as PREFIX=TEMPLATE
    mirror: Mirror,
    #[command(flatten)]
    survey: survey::Options,
    /// Cargo passes this to every benchmark
    #[arg(long = "bench", hide = true)]
    _bench: bool,
}

/// A file of the list.
#[derive(serde::Deserialize)]
#[serde(rename_all = "camelCase")]
struct Entry {
    ecosystem: String,
    name: String,
    version: String,
    artifact: Option<FileName>,
    mirror_ends: Option<String>,
}

#[tokio::main]
async fn main() -> anyhow::Result<ExitCode> {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let Arguments { list, mirror, survey, .. } = Arguments::parse();
    let text = std::fs::read(&list).with_context(|| format!("reading {}", list.display()))?;
    let entries: Vec<Entry> = serde_json::from_slice(&text).with_context(|| format!("reading {} as a list of files", list.display()))?;
    let git = GitAccess { mirrors: vec![mirror], ..GitAccess::default() };
    let meets_goals = match survey.releases {
        Some(_) => survey::run(&entries, git, survey).await?,
        None => time_listed(&entries, &git).await?,
    };
    Ok(ExitCode::from(u8::from(!meets_goals)))
}

/// Accounts for each file twice, and measures the second time, so that downloads do not count. Returns whether the goal is met.
async fn time_listed(entries: &[Entry], git: &GitAccess) -> anyhow::Result<bool> {
    let folder = tempfile::tempdir()?;
    let mut times = Vec::new();
    for entry in entries {
        let engine = engine::engine(folder.path(), GitAccess { mirror_ends: entry.end()?.into_iter().collect(), ..git.clone() })?;
        let job = Job { file: entry.artifact.clone(), ..Job::of(Purl::of(entry.kind(), &entry.name, Some(&entry.version))?) };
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
    Ok(median < MEDIAN_SECONDS_MAX)
}

impl Entry {
    /// The type of its package URL.
    fn kind(&self) -> &str {
        if self.ecosystem.starts_with("crates") { "cargo" } else { &self.ecosystem }
    }

    fn end(&self) -> anyhow::Result<Option<MirrorEnd>> {
        Ok(self.mirror_ends.as_deref().map(str::parse).transpose()?)
    }
}
