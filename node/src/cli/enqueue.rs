//! `quorate-node enqueue`: adds a job to a node's queue.

use std::io::Write as _;
use std::process::ExitCode;

use anyhow::Context as _;
use quorate_engine::pipeline::Job;
use quorate_lockfile::selector::parse_selector;
use quorate_node::queue::{Enqueued, IS_PRIVATE, Lane};
use quorate_proto::{FileName, Purl};
use quorate_registries::private;
use serde_json::json;

use super::Format;
use super::data_dir::DataDir;

#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    data: DataDir,
    /// The release, such as `pkg:pypi/click@8.1.8` or `github:actions/checkout@v4.2.2`
    #[arg(value_parser = parse_selector)]
    package: Purl,
    /// The published file to rebuild [default: the node chooses one]
    #[arg(long)]
    artifact: Option<FileName>,
    /// Output format
    #[arg(long, value_enum, default_value = "human")]
    format: Format,
}

pub(crate) fn run(args: Args) -> anyhow::Result<ExitCode> {
    let queue = super::queue::open(&args.data.path()?)?;
    // Without its configuration, the command does not know the node's private names. The node then rejects the job itself.
    if let Ok(config) = args.data.config()
        && super::company::obey(&config).is_ok()
    {
        anyhow::ensure!(!private::covers(&args.package), "cannot queue {}, because {IS_PRIVATE}", args.package);
    }
    let job = Job { file: args.artifact, ..Job::of(args.package) }.with_chosen_file()?;
    let job = &without_secret(&job);
    let (id, enqueued) = queue.enqueue(job, Lane::Asked).context("adding the job")?;
    let state = match enqueued {
        Enqueued::New => "queued",
        Enqueued::Already => "queued before",
    };
    let mut out = std::io::stdout().lock();
    match args.format {
        Format::Human => writeln!(out, "{state}: {} (job {id})", job.package)?,
        Format::Json => {
            let view = json!({ "schema": "quorate-enqueue/v1", "job": id.to_string(), "package": job.package, "artifact": job.file, "state": state });
            writeln!(out, "{view}")?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// The job as the queue stores it.
fn without_secret(job: &Job) -> Job {
    let stored = job.without_secret();
    if stored != *job {
        eprintln!("hint: the password in the package URL is not stored; put it where the package client of the node's user finds it");
    }
    stored
}
