//! Runs a whole network on one machine: one coordinator, several operators with one node each, and real packages.
//!
//! All parts are separate processes on loopback with the same programs, commands and files as anywhere else. Read [`cases`] first
//! (releases and expected verdicts), then [`network`] and [`operator`] (keys, policy, configuration, processes), [`lie`] (the
//! operator that signs without building), [`story`] (two attacks), [`sample`] (a volunteer's finding), [`report`] (progress, table,
//! commands to try) and [`workspace`] (the files that the manual uses).

mod backdoor;
mod cases;
mod lie;
mod network;
mod operator;
mod report;
mod sample;
mod story;
mod workspace;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Instant;

use anyhow::Context as _;
use clap::{Parser, ValueEnum};
use quorate_devnet::upstream::Upstream;
use quorate_proto::Purl;
use sha2_previous as _;
use tokio::signal::unix::{SignalKind, signal};

use crate::network::Network;
use crate::report::Row;
use crate::story::Story;

/// Runs the demo network on this machine: a coordinator, and five operators who rebuild real packages. An attacker then publishes
/// two releases, and the gate refuses to serve them to pip. A volunteer finds a third, whose payload is in generated code.
#[derive(Parser)]
#[command(name = "deploy/devnet/run", version)]
struct Args {
    /// Stop after the verdicts. The exit code is 0 if all are as expected, and 1 if one is not.
    #[arg(long)]
    once: bool,
    /// The output format. `json` prints one line for each artifact.
    #[arg(long, value_enum, default_value = "human")]
    format: Format,
    /// Another release to rebuild, such as `pkg:pypi/idna@3.10`. Any verdict on it is accepted. The demo does not clone from public git
    /// hosts, so the release gets no verdict if only such a host has its source.
    #[arg(long = "package", value_name = "PURL")]
    packages: Vec<Purl>,
    /// The directory to work in, which must not exist. Default: a new temporary directory.
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Number of operators. The threshold is a majority of them.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(3..=25))]
    operators: u8,
    /// Do not install system packages. Missing ones are listed instead.
    #[arg(long)]
    no_install: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    Human,
    Json,
}

fn main() -> ExitCode {
    // Fails only if a provider is installed already, which works too.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let args = Args::parse();
    let ran = tokio::runtime::Runtime::new().context("starting the runtime").and_then(|runtime| runtime.block_on(run_until_stopped(args)));
    match ran {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::from(2)
        }
    }
}

/// Returns whether everything was as expected.
async fn run_until_stopped(args: Args) -> anyhow::Result<bool> {
    let mut stopped = std::pin::pin!(until_stopped());
    let (_network, as_expected) = tokio::select! {
        ran = run(&args) => ran?,
        stopped = &mut stopped => return stopped.map(|()| false),
    };
    if !args.once {
        stopped.await?;
    }
    Ok(as_expected)
}

async fn run(args: &Args) -> anyhow::Result<(Network, bool)> {
    let started = Instant::now();
    let dir = report::new_folder(args.dir.clone())?;
    let upstream = Upstream::start(&dir.join("repositories"))?;
    let mut cases = cases::prepare(&dir, &upstream, &args.packages).await?;
    let mut story = Story::new(&upstream)?;
    let honest = story.establish()?;
    let network = Network::start(&dir, usize::from(args.operators), &upstream, &cases).await?;
    eprintln!(
        "the network is ready: {} operators, {} witnesses of which {} must cosign; started in {:.1} s; files in {}",
        args.operators,
        network.witnesses.len(),
        network.quorum,
        started.elapsed().as_secs_f64(),
        dir.display()
    );
    let ready = Instant::now();
    let sampled = sample::hijack(&upstream, &network).await?;
    cases.extend_from_slice(&honest);
    let mut rows = report::until_all_have_answered(&network, &cases).await?;
    let [wheel, sdist] = story.hijack(&network).await?;
    let attacks = [wheel, sdist, story.commit_an_install_script()?, sampled];
    rows.extend(report::until_all_have_answered(&network, &attacks).await?);
    sample::until_credited(&network, &attacks[3]).await?;
    let seconds = ready.elapsed().as_secs_f64();
    let is_guarded = story.install(&network, [&honest[0], &attacks[0], &attacks[2]]).await?;
    match args.format {
        Format::Human => report::print_table(&rows),
        Format::Json => rows.iter().try_for_each(Row::print_json)?,
    }
    eprintln!("the verdicts took {seconds:.1} s, mostly for builds; the whole demo took {:.1} s", started.elapsed().as_secs_f64());
    let as_expected = is_guarded && rows.iter().all(Row::is_as_expected) && report::until_drill_names_the_liar(&network).await?;
    if !args.once {
        report::print_what_to_try(&network, &workspace::create(&dir, &upstream, &network)?);
    }
    Ok((network, as_expected))
}

/// Waits for Ctrl-C or SIGTERM. If a signal killed this process, the network's processes would stay.
async fn until_stopped() -> anyhow::Result<()> {
    let mut terminated = signal(SignalKind::terminate()).context("waiting for a signal")?;
    tokio::select! {
        interrupted = tokio::signal::ctrl_c() => interrupted.context("waiting for a signal"),
        _ = terminated.recv() => Ok(()),
    }
}
