//! The soak run: operators rebuild a steady stream of releases, while processes are killed, disks fill up, clocks jump, the forge is
//! busy, others join, the log and the database are restored, and the database fails over. Every release must get its right verdict and
//! keep it, no founding node may miss a release, and memory must stay below its ceilings.
//!
//! Start it with `tests/run soak`. It mounts small file systems, so it needs root and a mount namespace of its own.

mod backup;
mod clock;
mod faults;
mod memory;
mod network;
mod probe;
mod releases;
mod services;

use std::collections::VecDeque;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use clap::Parser;
use quorate_devnet::upstream::Upstream;

use faults::{FIRST_FAULTS, Fault, REPEATED_FAULTS};
use network::{COORDINATOR, Network};
use releases::{Plan, Publisher, Release};

/// The run fails if verdicts are missing and the log does not grow for this long. It is longer than a node holds back a result.
const PATIENCE: Duration = Duration::from_mins(12);

#[derive(Parser)]
#[command(name = "tests/run soak --")]
struct Args {
    /// Cause every fault once, with few releases. This changes the defaults of the other options.
    #[arg(long)]
    short: bool,
    /// The time over which the releases are published.
    #[arg(long, default_value_t = 30, default_value_if("short", "true", "8"))]
    minutes: u64,
    /// The number of releases. More follow at the same rate until every fault has happened once.
    #[arg(long, default_value_t = 2000, default_value_if("short", "true", "24"), value_parser = clap::value_parser!(u32).range(1..))]
    releases: u32,
    /// The least time from one fault to the next.
    #[arg(long, default_value_t = 45, default_value_if("short", "true", "12"))]
    fault_seconds: u64,
}

impl Args {
    /// A short run has fewer packages, so that most releases have a predecessor, and more of its releases are hijacked.
    fn plan(&self) -> Plan {
        let interval = Duration::from_mins(self.minutes) / self.releases;
        if self.short {
            Plan { releases: self.releases, interval, packages: 4, hijack_every: 5 }
        } else {
            Plan { releases: self.releases, interval, packages: 100, hijack_every: 49 }
        }
    }

    /// The time between two polls of a node.
    fn poll_interval(&self) -> Duration {
        Duration::from_secs(if self.short { 10 } else { 30 })
    }
}

#[tokio::main]
async fn main() -> ExitCode {
    match run(&Args::parse()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            println!("FAILED  soak: {error:#}");
            ExitCode::FAILURE
        }
    }
}

async fn run(args: &Args) -> anyhow::Result<()> {
    let dir = tempfile::Builder::new().prefix("quorate-soak-").tempdir()?.keep();
    println!("the logs are in {}", dir.display());
    let upstream = Upstream::start(&dir.join("repositories"))?;
    let plan = args.plan();
    let mut network = Network::start(&dir, &upstream, &plan.package_names(), args.poll_interval()).await?;
    let began = Instant::now();
    let mut publisher = Publisher::start(&upstream, plan);
    let mut fault_count = 0;
    for fault in FIRST_FAULTS.into_iter().chain(REPEATED_FAULTS.into_iter().cycle()) {
        let next_fault = Instant::now() + Duration::from_secs(args.fault_seconds);
        println!("{:>5} s  {fault:?}", began.elapsed().as_secs());
        let outcome = if fault_count < FIRST_FAULTS.len() {
            keeps_verdicts(fault, &mut network, &upstream, publisher.published()).await
        } else {
            fault.cause(&mut network, &upstream).await
        };
        outcome.with_context(|| format!("{fault:?}"))?;
        fault_count += 1;
        network.supervise(next_fault).await?;
        if fault_count == FIRST_FAULTS.len() {
            network.measure_memory("alpha", memory::NODE_MIB_MAX)?;
            network.measure_memory(COORDINATOR, memory::COORDINATOR_MIB_MAX)?;
        }
        if fault_count >= FIRST_FAULTS.len() + REPEATED_FAULTS.len() && publisher.has_met(plan) {
            break;
        }
    }
    let releases = publisher.finish()?;
    let hijacked = releases.iter().filter(|release| release.is_hijacked).count();
    ensure!(hijacked > 0, "the run is too short to publish a hijacked release");
    println!("{:>5} s  {} releases, {hijacked} of them hijacked, with {fault_count} faults", began.elapsed().as_secs(), releases.len());
    await_verdicts(&mut network, releases.into(), began).await?;
    println!("{:>5} s  all releases have their right verdicts, with the votes of all founders", began.elapsed().as_secs());
    network.audit_log().await?;
    network.check_backup().await?;
    network.check_memory()?;
    network.end().await
}

/// Causes a fault. Every verdict that a consumer got before it must be there as soon as the coordinator is ready.
async fn keeps_verdicts(fault: Fault, network: &mut Network, upstream: &Upstream, published: &[Release]) -> anyhow::Result<()> {
    let (judged, _) = releases::divide(network, published).await?;
    fault.cause(network, upstream).await?;
    network.await_ready(COORDINATOR).await?;
    let (kept, lost) = releases::divide(network, &judged).await?;
    ensure!(lost.is_empty(), "{} verdicts were taken back, such as that on {:?}", lost.len(), lost[0]);
    println!("         all {} verdicts are kept", kept.len());
    Ok(())
}

async fn await_verdicts(network: &mut Network, mut open: VecDeque<Release>, began: Instant) -> anyhow::Result<()> {
    let mut progress = Instant::now();
    let mut logged = 0;
    while !open.is_empty() {
        network.supervise(Instant::now() + Duration::from_secs(10)).await?;
        let has_settled = releases::settle(network, &mut open).await?;
        if has_settled {
            println!("{:>5} s  waiting for votes on the last {} releases", began.elapsed().as_secs(), open.len());
        }
        // A job that met a fault waits behind all newer ones, so the oldest release may be the last to get its verdict.
        let size = network.log_size()?;
        if has_settled || logged < size {
            progress = Instant::now();
        }
        logged = size;
        ensure!(progress.elapsed() < PATIENCE, "{} releases lack a verdict or a founder's vote, such as {:?}", open.len(), open.front());
    }
    Ok(())
}
